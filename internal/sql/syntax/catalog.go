package syntax

import (
	"math"
	"strings"
)

// CreateCatalog is CREATE CATALOG.
type CreateCatalog struct {
	Pos         Pos
	Name        string
	IfNotExists bool
	Options     []Option
}

func (p *parser) createCatalog() *CreateCatalog {
	c := &CreateCatalog{IfNotExists: p.accept("IF", "NOT", "EXISTS"), Pos: p.pos(), Name: p.name()}
	p.comment()
	p.expect("WITH")
	c.Options = parenthesized(p, p.option)
	return c
}

// partition parses an item of PARTITIONED BY: a column, or a transform of one. The width of a transform may stand
// before the column, as in Spark, or after it, as in Trino.
func (p *parser) partition() *Expr {
	if p.ahead(1).key != "(" {
		return p.nameExpr()
	}
	word := p.expectOne("YEAR", "YEARS", "MONTH", "MONTHS", "DAY", "DAYS", "HOUR", "HOURS", "BUCKET", "TRUNCATE")
	transform, width := strings.ToLower(strings.TrimSuffix(word, "S")), 0
	hasWidth := word == "BUCKET" || word == "TRUNCATE"
	p.expect("(")
	if hasWidth && p.peek().kind == tokenNumber {
		width = p.integer(1, math.MaxInt32)
		p.expect(",")
	}
	e := p.nameExpr()
	if hasWidth && width == 0 {
		p.expect(",")
		width = p.integer(1, math.MaxInt32)
	}
	p.expect(")")
	e.Text, e.Number = transform, width
	return e
}
