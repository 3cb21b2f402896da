package session

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// plainRead returns the only statement of a planned script as a read that needs no job, or nil.
func (p *Plan) plainRead() *sqljob.PlainRead {
	q, ok := p.statements[0].Body.(*syntax.Query)
	if !ok || len(p.statements) > 1 || !onlyPicks(q) {
		return nil
	}
	settings, _ := p.parseSettings() // Planning has checked them, and the name.
	t, _ := p.binder(settings).Materialized(q.Select.From.Table)
	if t == nil {
		return nil
	}
	topic := slices.IndexFunc(t.Options, func(o syntax.Option) bool { return o.Key == "topic" })
	read := &sqljob.PlainRead{Topic: t.Options[topic].Value, Limit: -1}
	if q.Limit != nil {
		var err error
		if read.Limit, err = strconv.ParseInt(q.Limit.Text, 10, 64); err != nil || q.Limit.Kind != syntax.Number {
			return nil
		}
	}
	for _, c := range t.Columns {
		read.Stored = append(read.Stored, sqljob.Column{Name: c.Name, Type: c.Type.WithNotNull(false).String()})
	}
	for _, item := range q.Select.Items {
		before := len(read.Columns)
		for i, c := range t.Columns {
			if item.Expr.Kind == syntax.Star && item.Expr.Path == nil || isColumn(item.Expr, c.Name) {
				read.Columns = append(read.Columns, i)
			}
		}
		if len(read.Columns) == before {
			return nil
		}
	}
	if where := q.Select.Where; where != nil {
		if read.Key = p.wholeKey(t, where); read.Key == nil {
			return nil
		}
	}
	return read
}

func onlyPicks(q *syntax.Query) bool {
	s := q.Select
	return s != nil && q.With == nil && q.OrderBy == nil && q.Offset == nil &&
		!s.Distinct && s.GroupBy == nil && s.Having == nil && s.Qualify == nil && s.From != nil &&
		len(s.From.Table) == 1 && !s.From.File && s.From.Columns == nil && s.From.Options == nil && s.From.AsOf == nil
}

func isColumn(e *syntax.Expr, name string) bool {
	return e.Kind == syntax.Name && slices.Equal(e.Path, []string{name})
}

var parameterName = regexp.MustCompile(`^\$(\d+)\b`)

// wholeKey returns nil unless a condition is one equality with a parameter for each column of the primary key.
func (p *Plan) wholeKey(t *syntax.CreateTable, where *syntax.Expr) (key []sqljob.KeyPart) {
	terms := []*syntax.Expr{where}
	if where.Kind == syntax.Call && where.Text == "AND" {
		terms = where.Args
	}
	if len(terms) != len(t.PrimaryKey) {
		return nil
	}
	for _, name := range t.PrimaryKey {
		part := sqljob.KeyPart{Column: name.Path[0]}
		i := slices.IndexFunc(terms, func(e *syntax.Expr) bool {
			return e.Kind == syntax.Call && e.Text == "=" && isColumn(e.Args[0], part.Column)
		})
		column := t.Columns[slices.IndexFunc(t.Columns, func(c syntax.Column) bool { return c.Name == part.Column })]
		if part.Integer = column.Type.IsInteger(); i < 0 || !part.Integer && column.Type.Kind != types.Varchar {
			return nil
		}
		value := terms[i].Args[1]
		named := parameterName.FindStringSubmatch(p.source.Text[value.Pos:])
		suits := value.Type.IsInteger() && part.Integer || value.Type.IsText() && !part.Integer
		if named == nil || value.Kind != syntax.Untyped && (value.Kind != syntax.Cast || !suits) {
			return nil
		}
		part.Parameter, _ = strconv.Atoi(named[1]) // The parser has read it.
		key = append(key, part)
	}
	return key
}
