package identity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// exact is the scheme of the current version. Things that differ get different IDs, and a value keeps its ID when its
// type is widened. Savepoints store these IDs, so whatever goes into one must stay as it is.
type exact struct{}

func (exact) table(t *connect.Table) term {
	return term{id: hashOf(t.Database, t.Name), text: t.QualifiedName()}
}

func (exact) tableColumn(column term, of *connect.Table, c connect.Column, changes connect.Changes) term {
	column.id = hashOf(column.id, form(c.Type))
	if of.UsesZone(c) {
		column.id = hashOf(column.id, of.Zone.String())
	}
	if changes == connect.InsertOnly {
		return column
	}
	// A source rounds values to their type. After that has changed, a retraction can differ from its row.
	column.revised = true
	switch t := c.Type; {
	case t.IsNested() || t.IsFloat():
		column.id = hashOf(column.id, fractions(t, true))
	case fraction(t) > 0:
		column.unrounded, column.digits = column.id, fraction(t)
		column.id = hashOf(column.id, fmt.Sprint(column.digits))
	}
	return column
}

func (exact) literal(e *expr.Expr) string {
	if !isExact(e.Type) || e.Value.Null {
		return hashOf("literal", form(e.Type), fractions(e.Type, false),
			string(vector.Pack(nil, vector.ClassOf(e.Type), e.Value)))
	}
	number := string(display.Append(nil, e.Type, e.Value, time.UTC)) // it takes the type of what it is compared with
	if strings.Contains(number, ".") {
		number = strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
	}
	return hashOf("number", number)
}

func (exact) typeName(t types.Type) string { return string(t.AppendKey(nil)) }

func (exact) usesZone(e *expr.Expr) bool { return e.Dependencies()&expr.OnZone != 0 }

func (exact) widens(from, to types.Type) bool {
	if from.IsText() {
		return released{}.widens(from, to)
	}
	return sizes(from) != nil && !from.IsNested() && form(from) == form(to) && sqlstate.Fits(sizes(from), sizes(to))
}

// byValue are the functions whose result depends only on the values of their arguments, and not on their types.
var byValue = []string{
	"=", "<>", "<", "<=", ">", ">=", "+", "-", "*", "IS NULL", "IS NOT NULL", "IN", "CASE", "IF", "COALESCE", "IFNULL",
	"NULLIF", "ABS", "GREATEST", "LEAST", "FIELD", "ROW", "ARRAY", "DATE_FORMAT",
}

func (exact) signature(e *expr.Expr, revised bool) string {
	prints := slices.ContainsFunc(e.Type.Leaves(), func(t types.Type) bool { return vector.ClassOf(t) == vector.Strings })
	if e.Name == "CAST" || e.Name == "TRY_CAST" {
		if !prints {
			return e.Definition()
		}
	} else if slices.Contains(byValue, e.Name) {
		prints = false
		if !revised {
			return ""
		}
	}
	parts := []string{e.Definition(), fractions(e.Type, false)}
	for _, arg := range e.Args {
		parts = append(parts, fractions(arg.Type, prints))
	}
	if revised && e.Type.IsInteger() && slices.Contains([]string{"+", "-", "*"}, e.Name) { // it can wrap around
		parts = append(parts, e.Type.Kind.String())
	}
	return hashOf(parts...)
}

func (exact) definition(c aggregate.Call) string { return c.Definition() }

func (exact) knowsPatterns() bool { return true }

// A result that is retracted must be computed as it was emitted, also from a widened accumulator.
func (exact) result(value term, c aggregate.Call, updating bool) term {
	keepsValue := c.Name == "MIN" || c.Name == "MAX" || c.Name == "SUM" && c.Type.Kind == types.Decimal
	value.revised = value.revised || updating
	if updating && !keepsValue {
		value.id = hashOf(value.id, c.Type.Kind.String(), fractions(c.Type, false))
	}
	return value
}

func (exact) stored(t term, c logical.Column) sqlstate.Term {
	described := keyTerm(t, c)
	described.ID, described.Digits = hashOf(t.withoutDigits().id, form(c.Type)), t.digits
	described.Layout, described.Sizes = storage(c.Type), sizes(c.Type)
	return described
}

func (exact) accumulator(t term, c aggregate.Call, args []types.Type) sqlstate.Term {
	described := keyTerm(t, logical.Column{Name: c.Name, Type: c.Type})
	described.ID, described.Digits = hashOf(append(mapped(args, form), t.id)...), t.digits
	described.Layout, described.Sizes = strings.Join(mapped(args, storage), ", "), slices.Concat(mapped(args, sizes)...)
	return described
}

func isExact(t types.Type) bool { return t.IsInteger() || t.Kind == types.Decimal }

// form names a type and all that it can be widened to.
func form(t types.Type) string {
	switch {
	case isExact(t):
		return "number"
	case t.IsFloat():
		return "float"
	default:
		return nameBy(form, t)
	}
}

// sizes returns the numbers in a type that grow when it is widened.
func sizes(t types.Type) (all []int) {
	for _, t := range t.Leaves() {
		switch {
		case t.IsInteger(): // in half digits, because it has only some of the numbers with its most digits
			all = append(all, 2*[...]int{3, 5, 10, 19}[t.Kind-types.TinyInt]-1, 0)
		case t.Kind == types.Decimal:
			all = append(all, 2*(t.Precision-t.Scale), t.Scale)
		case t.IsFloat():
			all = append(all, int(t.Kind))
		case isTime(t):
			all = append(all, t.Precision)
		}
	}
	return all
}

func isTime(t types.Type) bool { return t.IsTimestamp() || t.Kind == types.Time }

// fraction returns the digits after the point of a number or a time.
func fraction(t types.Type) int {
	if isTime(t) {
		return t.Precision
	}
	return t.Scale
}

// fractions says how fine the numbers in a type are, and maybe its times.
func fractions(t types.Type, withTimes bool) (all string) {
	for _, t := range t.Leaves() {
		switch {
		case t.IsInteger():
			all += "whole "
		case t.IsFloat():
			all += t.Kind.String() + " "
		case t.Kind == types.Decimal, isTime(t) && withTimes:
			all += fmt.Sprint(fraction(t), " ")
		}
	}
	return all
}
