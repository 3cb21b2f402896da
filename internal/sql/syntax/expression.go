package syntax

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/flink-go/flink-go/internal/sql/types"
)

func call(at Pos, name string, args ...*Expr) *Expr {
	return &Expr{Kind: Call, Pos: at, Text: name, Args: args}
}

func negated(not bool, e *Expr) *Expr {
	if not {
		return call(e.Pos, "NOT", e)
	}
	return e
}

func (p *parser) expr() *Expr {
	defer p.nest()()
	return p.junction("OR", func() *Expr { return p.junction("AND", p.negation) })
}

func (p *parser) junction(word string, operand func() *Expr) *Expr {
	first := operand()
	if !p.at(word) {
		return first
	}
	e := call(p.pos(), word, first)
	for p.accept(word) {
		e.Args = append(e.Args, operand())
	}
	return e
}

func (p *parser) negation() *Expr {
	if p.source.Postgres {
		return p.operation(levelNot)
	}
	if at := p.pos(); p.accept("NOT") {
		defer p.nest()()
		return call(at, "NOT", p.negation())
	}
	e := p.sum()
	for n := 0; ; p.chain(&n) {
		predicate := p.predicate(e)
		if predicate == nil {
			return e
		}
		e = predicate
	}
}

var opposite = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

// predicate parses a comparison or test of left, if one follows.
func (p *parser) predicate(left *Expr) *Expr {
	at := p.pos()
	if op := strings.Replace(p.acceptOne("=", "<>", "!=", "<", "<=", ">", ">="), "!=", "<>", 1); op != "" {
		switch p.acceptOne("ANY", "SOME", "ALL") {
		case "":
			return call(at, op, left, p.sum())
		case "ALL":
			return negated(true, p.quantified(at, opposite[op], left, "ANY OF"))
		default:
			return p.quantified(at, op, left, "ANY OF")
		}
	}
	if p.accept("IS") {
		return p.is(at, left)
	}
	if p.accept("OVERLAPS") {
		right := p.sum()
		if left.Text != "ROW" || right.Text != "ROW" || len(left.Args) != 2 || len(right.Args) != 2 {
			p.failAt(at, "OVERLAPS compares two periods, each written as (start, end)")
		}
		return call(at, "OVERLAPS", left.Args[0], left.Args[1], right.Args[0], right.Args[1])
	}
	not := p.at("NOT") && p.ahead(1).key != "NULL" && p.accept("NOT")
	switch word := p.acceptOne("IN", "BETWEEN", "LIKE", "SIMILAR"); word {
	case "IN":
		return negated(not, p.quantified(at, "=", left, "IN"))
	case "BETWEEN":
		if p.acceptOne("SYMMETRIC", "ASYMMETRIC") == "SYMMETRIC" {
			word = "BETWEEN SYMMETRIC"
		}
		low := p.sum()
		p.expect("AND")
		return negated(not, call(at, word, left, low, p.sum()))
	case "LIKE", "SIMILAR":
		if word == "SIMILAR" {
			p.expect("TO")
		}
		e := call(at, word, left, p.sum())
		if p.accept("ESCAPE") {
			e.Args = append(e.Args, p.sum())
		}
		return negated(not, e)
	}
	if not {
		p.unexpected("IN, BETWEEN, LIKE or SIMILAR TO")
	}
	return nil
}

// quantified parses the subquery or list that left is compared with. A list gives a call of name: IN, or ANY OF, whose
// last argument is the operator.
func (p *parser) quantified(at Pos, op string, left *Expr, name string) *Expr {
	if p.atQuery() && (p.ahead(1).key != "(" || name != "IN" && !p.atJoinOfSubquery()) {
		return anyOf(at, op, left, p.subquery())
	}
	items := parenthesized(p, p.expr)
	if len(items) == 1 && items[0].Kind == Subquery {
		return anyOf(at, op, left, items[0].Query)
	}
	if name != "IN" {
		items = append(items, symbol(at, op))
	}
	return call(at, name, append([]*Expr{left}, items...)...)
}

func anyOf(at Pos, op string, left *Expr, q *Query) *Expr {
	e := &Expr{Kind: Any, Pos: at, Text: op, Args: []*Expr{left}, Query: q}
	if left.Kind == Call && left.Text == "ROW" {
		e.Args = left.Args
	}
	return e
}

func (p *parser) is(at Pos, left *Expr) *Expr {
	not := p.accept("NOT")
	switch word := p.expectOne("NULL", "UNKNOWN", "TRUE", "FALSE", "DISTINCT", "JSON"); word {
	case "NULL", "UNKNOWN":
		if not {
			return call(at, "IS NOT NULL", left)
		}
		return call(at, "IS NULL", left)
	case "DISTINCT":
		p.expect("FROM")
		return negated(!not, call(at, "IS NOT DISTINCT FROM", left, p.sum()))
	case "JSON":
		return negated(not, p.isJSON(at, left))
	default:
		return negated(not, call(at, "IS "+word, left))
	}
}

func (p *parser) sum() *Expr {
	if p.source.Postgres {
		return p.operation(levelOther)
	}
	return p.binary(func() *Expr { return p.binary(p.unary, "*", "/", "%", "||") }, "+", "-")
}

func (p *parser) binary(operand func() *Expr, operators ...string) *Expr {
	e := operand()
	for n := 0; ; p.chain(&n) {
		at := p.pos()
		op := p.acceptOne(operators...)
		if op == "" {
			return e
		}
		e = call(at, op, e, operand())
	}
}

func (p *parser) unary() *Expr {
	at := p.pos()
	if op := p.acceptOne("-", "+"); op != "" {
		if p.peek().kind == tokenNumber {
			return &Expr{Kind: Number, Pos: at, Text: op + p.next().text}
		}
		defer p.nest()()
		return call(at, op, p.unary())
	}
	e := p.primary()
	for n := 0; ; p.chain(&n) {
		switch at := p.pos(); {
		case p.accept("["):
			e = call(at, "ITEM", e, p.expr())
			p.expect("]")
		case p.accept("."):
			e = &Expr{Kind: Field, Pos: p.pos(), Text: p.fieldName(), Args: []*Expr{e}}
		default:
			return e
		}
	}
}

var niladic = wordSet("CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP")

// reservedFunctions are reserved words that may be called.
var reservedFunctions = wordSet("LEFT RIGHT UNNEST")

func (p *parser) primary() *Expr {
	if e := p.literal(); e != nil {
		return e
	}
	t := p.peek()
	at, opens := t.pos, p.ahead(1).key == "("
	switch {
	case p.atQuery() && p.ahead(1).key != "(" && t.key == "(":
		return &Expr{Kind: Subquery, Pos: at, Query: p.subquery()}
	case t.key == "(":
		items := parenthesized(p, p.expr)
		if len(items) > 1 {
			return call(at, "ROW", items...)
		}
		return items[0]
	case p.accept("EXISTS"):
		return &Expr{Kind: Exists, Pos: at, Query: p.subquery()}
	case p.accept("CASE"):
		return p.caseExpr(at)
	case opens && (t.key == "CAST" || t.key == "TRY_CAST"):
		p.expect(t.key, "(")
		e := &Expr{Kind: Cast, Pos: at, Text: t.key, Args: []*Expr{p.expr()}}
		p.expect("AS")
		e.Type = p.dataType()
		p.expect(")")
		return e
	case p.accept("ARRAY", "["), p.accept("MAP", "["):
		e := call(at, t.key, list(p, p.expr)...)
		p.expect("]")
		return e
	case niladic[t.key]:
		p.next()
		p.accept("(", ")")
		return call(at, t.key)
	case opens && (p.atName() || reservedFunctions[t.key]):
		return p.function()
	case p.atName():
		e := &Expr{Kind: Name, Pos: at, Path: []string{p.name()}}
		for p.accept(".") {
			if p.accept("*") {
				e.Kind = Star
				break
			}
			e.Path = append(e.Path, p.fieldName())
		}
		return e
	case t.key == "VALUE":
		p.name() // explains the reserved word
	}
	p.unexpected("an expression")
	return nil
}

// literal parses a literal, if one follows.
func (p *parser) literal() *Expr {
	t := p.peek()
	e := &Expr{Pos: t.pos, Text: t.text}
	beforeString := p.ahead(1).kind == tokenString
	switch {
	case t.kind == tokenNumber:
		e.Kind = Number
	case t.kind == tokenString:
		e.Kind = String
	case t.key == "TRUE", t.key == "FALSE":
		e.Kind, e.Text = Boolean, t.key
	case t.key == "NULL":
		e.Kind = Null
	case t.key == "?":
		return p.parameter()
	case p.numbered(t) != nil:
		p.next()
		return p.numbered(t)
	case t.key == "INTERVAL":
		return p.interval()
	case beforeString && timeLiterals[t.key] != types.Null:
		p.next()
		e.Kind, e.Type, e.Text = TimeLiteral, types.Of(timeLiterals[t.key]), p.peek().text
	case beforeString && t.key == "X" && p.ahead(1).pos == t.end:
		p.next()
		raw, err := hex.DecodeString(p.peek().text)
		if err != nil {
			p.failAt(t.pos, "a binary string consists of pairs of hexadecimal digits")
		}
		e.Kind, e.Text = Bytes, string(raw)
	case beforeString && t.key == "U&":
		p.next()
		e.Kind, e.Text = String, p.unicodeString(t.pos)
		return e
	default:
		return nil
	}
	p.next()
	return e
}

var timeLiterals = map[string]types.Kind{"DATE": types.Date, "TIME": types.Time, "TIMESTAMP": types.Timestamp}

func (p *parser) unicodeString(at Pos) string {
	text, escape := p.str(), `\`
	if p.accept("UESCAPE") {
		if escape = p.str(); len(escape) != 1 {
			p.failAt(at, "UESCAPE takes one character")
		}
	}
	var runes []rune
	for {
		plain, rest, found := strings.Cut(text, escape)
		runes = append(runes, []rune(plain)...)
		if !found {
			return string(runes)
		}
		if text, found = strings.CutPrefix(rest, escape); found {
			runes = append(runes, rune(escape[0]))
			continue
		}
		digits := 4
		if rest, found = strings.CutPrefix(rest, "+"); found {
			digits = 6
		}
		code, err := strconv.ParseUint(rest[:min(digits, len(rest))], 16, 21)
		if err != nil || len(rest) < digits {
			p.failAt(at, "%s must be followed by four hexadecimal digits, or by + and six", escape)
		}
		runes, text = append(runes, rune(code)), rest[digits:]
		if last := len(runes) - 1; last > 0 {
			if pair := utf16.DecodeRune(runes[last-1], runes[last]); pair != unicode.ReplacementChar {
				runes = append(runes[:last-1], pair)
			}
		}
	}
}

func (p *parser) interval() *Expr {
	e := &Expr{Kind: Interval, Pos: p.next().pos}
	sign := p.acceptOne("-", "+")
	var count *Expr
	switch {
	case p.peek().kind == tokenNumber:
		e.Text = p.next().text
	case p.atName(), p.at("("):
		e.Text, count = "1", p.intervalCount()
	default:
		e.Text = p.intervalString()
	}
	e.Path = []string{p.intervalUnit(), ""}
	if count != nil {
		e = call(e.Pos, "*", count, e)
	} else if p.accept("TO") {
		e.Path[1] = p.intervalUnit()
	}
	if sign == "-" {
		return call(e.Pos, "-", e)
	}
	return e
}

// intervalString parses the string after INTERVAL. PostgreSQL has the unit within it, as in '24 hours'.
func (p *parser) intervalString() string {
	at, text := p.pos(), p.str()
	letter := strings.IndexFunc(text, unicode.IsLetter)
	if letter < 0 || unitNamed(p.peek().key) != "" {
		return text
	}
	count, unit := strings.TrimSpace(text[:letter]), unitNamed(strings.ToUpper(strings.TrimSpace(text[letter:])))
	if _, err := strconv.Atoi(count); err != nil || unit == "" {
		p.failAt(at, "the unit of an interval follows its string, as in INTERVAL '90' MINUTE")
	}
	p.failAt(at, "the unit of an interval follows its string: write INTERVAL '%s' %s", count, unit)
	return ""
}

// intervalCount parses the column or the expression in parentheses of INTERVAL n MINUTE.
func (p *parser) intervalCount() *Expr {
	if p.atName() {
		return &Expr{Kind: Name, Pos: p.pos(), Path: p.path()}
	}
	return p.primary()
}

var intervalUnits = []string{"YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND"}

// unitNamed returns the unit that a word in upper case names in the singular or plural, or "".
func unitNamed(word string) string {
	if unit := strings.TrimSuffix(word, "S"); slices.Contains(intervalUnits, unit) {
		return unit
	}
	return ""
}

func (p *parser) intervalUnit() string {
	unit := unitNamed(p.peek().key)
	if unit != "" {
		p.next()
	} else {
		p.expectOne(intervalUnits...)
	}
	if p.at("(") && p.ahead(1).kind == tokenNumber {
		parenthesized(p, func() int { return p.integer(0, 9) }) // a precision changes no value
	}
	return unit
}

// caseExpr returns conditions and results in turn, and then the result of ELSE.
func (p *parser) caseExpr(at Pos) *Expr {
	var operand *Expr
	if !p.at("WHEN") {
		operand = p.expr()
	}
	e := call(at, "CASE")
	if operand != nil {
		e.Text, e.Args = "CASE OF", []*Expr{operand}
	}
	for p.expect("WHEN"); ; {
		condition := p.expr()
		if operand != nil {
			condition = call(condition.Pos, "WHEN", condition)
			for p.accept(",") {
				condition.Args = append(condition.Args, p.expr())
			}
		}
		p.expect("THEN")
		e.Args = append(e.Args, condition, p.expr())
		if !p.accept("WHEN") {
			break
		}
	}
	otherwise := &Expr{Kind: Null, Pos: p.pos()}
	if p.accept("ELSE") {
		otherwise = p.expr()
	}
	p.expect("END")
	e.Args = append(e.Args, otherwise)
	return e
}

func (p *parser) function() *Expr {
	t := p.next()
	e := call(t.pos, strings.ToUpper(t.text))
	p.expect("(")
	var order []SortKey
	special := p.specialArguments
	if p.source.Postgres {
		special = p.postgresArguments
		if repeating[e.Text] {
			defer func() { p.repeating-- }()
			if p.repeating++; p.repeating > maxRepeating {
				p.failAt(e.Pos, "aggregate functions are nested too deeply: move parts into WITH")
			}
		}
	}
	if !special(e) && !p.at(")") {
		e.Distinct = p.acceptOne("DISTINCT", "ALL") == "DISTINCT"
		e.Args = list(p, p.argument)
		p.nullTreatment(e)
		order = p.orderBy()
	}
	p.expect(")")
	p.nullTreatment(e)
	if order == nil && p.accept("WITHIN", "GROUP", "(") {
		order = p.orderBy()
		p.expect(")")
	}
	if p.accept("FILTER", "(", "WHERE") {
		e.Filter = p.expr()
		p.expect(")")
	}
	if p.accept("OVER") {
		if p.at("(") {
			e.Over = p.window()
		} else {
			e.Over = &Window{Pos: p.pos(), Base: p.name()}
		}
	}
	if p.source.Postgres {
		return labeled(strings.ToLower(e.Text), p.postgresAggregate(e, order))
	}
	if order != nil {
		return p.orderedAggregate(e, order)
	}
	return e
}

// nullTreatment makes IGNORE NULLS or RESPECT NULLS the last argument.
func (p *parser) nullTreatment(e *Expr) {
	for _, word := range []string{"IGNORE", "RESPECT"} {
		if at := p.pos(); p.accept(word, "NULLS") {
			e.Args = append(e.Args, symbol(at, word+" NULLS"))
		}
	}
}

func (p *parser) argument() (e *Expr) {
	parameter := ""
	if p.ahead(1).key == "=>" {
		parameter = strings.ToUpper(p.fieldName())
		p.next()
	}
	switch at := p.pos(); {
	case p.accept("*"):
		e = &Expr{Kind: Star, Pos: at}
	case p.atModel() && p.accept("MODEL"):
		e = &Expr{Kind: Model, Pos: at, Path: p.path()}
	case p.at("TABLE"):
		e = &Expr{Kind: Relation, Pos: at, Query: p.queryPrimary()}
		if p.accept("PARTITION", "BY") {
			e.Args = p.partitionKeys()
		}
	default:
		e = p.expr()
	}
	e.Parameter = parameter
	return e
}

// partitionKeys are those of a table argument, where a comma also begins the next argument.
func (p *parser) partitionKeys() []*Expr {
	if p.at("(") {
		return parenthesized(p, p.nameExpr)
	}
	keys := []*Expr{p.nameExpr()}
	for p.at(",") && p.ahead(2).key == "," && p.accept(",") {
		keys = append(keys, p.nameExpr())
	}
	return keys
}

func (p *parser) window() *Window {
	w := &Window{Pos: p.pos()}
	p.expect("(")
	if p.atName() && !p.at("ROWS") && !p.at("RANGE") {
		w.Base = p.name()
	}
	if p.accept("PARTITION") {
		p.expect("BY")
		w.PartitionBy = list(p, p.expr)
	}
	w.OrderBy = p.orderBy()
	if unit := p.acceptOne("ROWS", "RANGE"); unit != "" {
		w.Frame = &Frame{Rows: unit == "ROWS"}
		between := p.accept("BETWEEN")
		w.Frame.Start = p.bound()
		if between {
			p.expect("AND")
			w.Frame.End = p.bound()
		}
	}
	p.expect(")")
	return w
}

func (p *parser) bound() (b Bound) {
	if p.accept("CURRENT", "ROW") {
		return b
	}
	if !p.accept("UNBOUNDED") {
		b.Distance = p.sum()
	}
	b.Direction = 1
	if p.expectOne("PRECEDING", "FOLLOWING") == "PRECEDING" {
		b.Direction = -1
	}
	return b
}

func (p *parser) orderBy() []SortKey {
	if !p.accept("ORDER") {
		return nil
	}
	p.expect("BY")
	return list(p, func() SortKey {
		k := SortKey{Expr: p.expr(), Descending: p.acceptOne("ASC", "DESC") == "DESC"}
		k.NullsLast, k.DefaultNulls = k.Descending != p.source.Postgres, !p.at("NULLS")
		if p.accept("NULLS") {
			k.NullsLast = p.expectOne("FIRST", "LAST") == "LAST"
		}
		return k
	})
}
