package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// maxAlternatives bounds how often an index holds a row.
const maxAlternatives = 64

// Alternative is what an index can look for of one way in which two rows satisfy the condition of a join, such as a
// branch of an OR. Its arrays are by input, and each expression is over the columns of its input.
type Alternative struct {
	Filters  [2]*expr.Expr // nil if any row will do
	Equal    [2][]*expr.Expr
	NullSafe []bool
	// Bounds has, for each input, an inequality in which that is the greater one, or nil.
	Bounds [2]*Inequality
}

// Selectivity says how much of a join's condition an index can look for. It grows with each part.
type Selectivity int

const (
	// OneSided is that of one inequality, or of a condition on one input. Either leaves a share of all rows.
	OneSided Selectivity = 1
	// Narrow is that of a band. An equality has more.
	Narrow     = 2 * OneSided
	byEquality = 2 * Narrow
)

// Alternatives returns some of which each pair of partners satisfies at least one. It returns none unless they rule out
// more than the join's Inequalities do. The selectivity is that of the better of the two.
func Alternatives(n *Node, j Join) (best []Alternative, selectivity Selectivity) {
	inequalities, _ := Inequalities(n, j)
	selectivity = boundsOf(inequalities).selectivity()
	consider := func(all []Alternative) {
		if least := slices.Min(mapped(all, Alternative.selectivity)); least > selectivity {
			best, selectivity = all, least
		}
	}
	parts := conjuncts(j.Condition)
	// The join's keys have its equalities, and a condition on one input is not worth an index.
	common := n.inequalitiesOf(parts)
	consider([]Alternative{boundsOf(common)})
	for _, c := range parts {
		if branches := disjuncts(c); len(branches) > 1 && len(branches) <= maxAlternatives && n.RelatesInputs(c) {
			consider(mapped(branches, func(b *expr.Expr) Alternative { return n.alternativeOf(conjuncts(b), common) }))
		}
	}
	return best, selectivity
}

func (a Alternative) selectivity() (s Selectivity) {
	for _, has := range []bool{a.Bounds[0] != nil, a.Bounds[1] != nil, a.Filters != [2]*expr.Expr{}} {
		if has {
			s += OneSided
		}
	}
	if len(a.NullSafe) > 0 {
		s += byEquality
	}
	return s
}

// RelatesInputs reports whether a part of a join's condition reads both inputs.
func (n *Node) RelatesInputs(c *expr.Expr) bool {
	width := len(n.Inputs[0].Columns)
	return !within(c, 0, width) && !within(c, width, width+len(n.Inputs[1].Columns))
}

// disjuncts returns conditions of which one holds exactly when e does.
func disjuncts(e *expr.Expr) []*expr.Expr {
	switch {
	case isCall(e, "OR"):
		return slices.Concat(mapped(e.Args, disjuncts)...)
	case isCall(e, "IN") && len(e.Args) <= maxAlternatives+1 && !e.Args[0].Type.IsNested():
		return mapped(e.Args[1:], func(item *expr.Expr) *expr.Expr { return Apply("=", e.Args[0], item) })
	default:
		return []*expr.Expr{e}
	}
}

// isIndexable reports whether a value depends only on its row, so that it may be stored.
func isIndexable(e *expr.Expr) bool { return e.Dependencies()&^expr.OnOverflow == 0 }

// operands returns those of a comparison of the two inputs by input, and the input of the first.
func (n *Node) operands(c *expr.Expr) (sides [2]*expr.Expr, first int, ok bool) {
	a, b, width := c.Args[0], c.Args[1], len(n.Inputs[0].Columns)
	if !within(a, 0, width) {
		a, b, first = b, a, 1
	}
	ok = n.RelatesInputs(c) && within(a, 0, width) && !n.RelatesInputs(b) && isIndexable(c) && !a.Type.IsNested() &&
		vector.ClassOf(a.Type) == vector.ClassOf(b.Type)
	return [2]*expr.Expr{a, Shift(b, -width)}, first, ok
}

func (n *Node) alternativeOf(parts []*expr.Expr, common []Inequality) Alternative {
	a, width := boundsOf(append(n.inequalitiesOf(parts), common...)), len(n.Inputs[0].Columns)
	for _, c := range parts {
		switch {
		case !isIndexable(c):
		case within(c, 0, width):
			a.Filters[0] = And([]*expr.Expr{a.Filters[0], c})
		case !n.RelatesInputs(c):
			a.Filters[1] = And([]*expr.Expr{a.Filters[1], Shift(c, -width)})
		case isCall(c, "=", "IS NOT DISTINCT FROM"):
			if sides, _, ok := n.operands(c); ok {
				a.Equal = [2][]*expr.Expr{append(a.Equal[0], sides[0]), append(a.Equal[1], sides[1])}
				a.NullSafe = append(a.NullSafe, c.Name != "=")
			}
		}
	}
	return a
}

// inequalitiesOf returns those that some conditions imply, whatever the type of their sides.
func (n *Node) inequalitiesOf(parts []*expr.Expr) (all []Inequality) {
	for _, c := range slices.Concat(parts, slices.Concat(mapped(parts, bandAround)...)) {
		if !isCall(c, "<", "<=", ">", ">=") {
			continue
		}
		if sides, greater, ok := n.operands(c); ok {
			if c.Name[0] == '<' {
				greater = 1 - greater
			}
			all = append(all, Inequality{Sides: sides, Greater: greater, Strict: len(c.Name) == 1})
		}
	}
	return all
}

// bandAround returns two inequalities that follow from ABS(x - y) < 9, for numbers that never wrap around. They allow
// twice the distance, which covers what the subtraction and the addition round away.
func bandAround(c *expr.Expr) []*expr.Expr {
	comparison, operand, distance, ok := comparesToLiteral(c)
	if !ok || comparison[0] != '<' {
		return nil
	}
	if isCall(operand, "CAST") && (operand.Type.Kind == types.Double && operand.Args[0].Type.IsFloat() ||
		keepsValues(operand.Args[0].Type, operand.Type)) {
		operand = operand.Args[0]
	}
	if !isCall(operand, "ABS") || !isCall(operand.Args[0], "-") || len(operand.Args[0].Args) != 2 {
		return nil
	}
	least := 0.0
	switch {
	case operand.Type.Kind == types.Decimal:
		least = 1e-5 // A sum of decimals keeps at least six digits after the point.
	case !operand.Type.IsFloat():
		return nil
	}
	covers := Apply(">", distance, expr.Literal(types.Of(types.Double), vector.Value{Float: least}))
	if !covers.Equal(boolean(true)) {
		return nil
	}
	x, y, twice := operand.Args[0].Args[0], operand.Args[0].Args[1], Apply("+", distance, distance)
	if twice.Kind != expr.KindLiteral || twice.Value.Null {
		return nil
	}
	return []*expr.Expr{Apply("<=", x, Apply("+", y, twice)), Apply("<=", y, Apply("+", x, twice))}
}

// boundsOf chooses an inequality in each direction. It prefers two that bound one value.
func boundsOf(all []Inequality) (a Alternative) {
	for i, q := range all {
		opposite := slices.IndexFunc(all, func(r Inequality) bool {
			return r.Greater != q.Greater && (r.Sides[0].Equal(q.Sides[0]) || r.Sides[1].Equal(q.Sides[1]))
		})
		if opposite >= 0 {
			a.Bounds[q.Greater], a.Bounds[1-q.Greater] = &all[i], &all[opposite]
			return a
		}
		if a.Bounds[q.Greater] == nil {
			a.Bounds[q.Greater] = &all[i]
		}
	}
	return a
}
