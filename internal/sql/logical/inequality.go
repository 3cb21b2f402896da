package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Inequality is a part of a join's condition that compares a number or time of one input with one of the other.
type Inequality struct {
	Sides   [2]*expr.Expr // each over the columns of its input
	Greater int           // the input whose side must be the greater one
	Strict  bool
}

// Inequalities returns those of a join whose sides can be computed for any row, if overflows are allowed, and whether
// they are its whole condition. That decides what the state of a semi join means, so it must hold for no fewer joins.
func Inequalities(n *Node, j Join) (all []Inequality, whole bool) {
	if j.Condition == nil {
		return nil, true
	}
	width := len(n.Inputs[0].Columns)
	var safe func(e *expr.Expr) bool
	safe = func(e *expr.Expr) bool {
		return (!e.CanFailItself() || isCall(e, "+", "-", "*")) &&
			!slices.ContainsFunc(e.Args, func(arg *expr.Expr) bool { return !safe(arg) })
	}
	isSide := func(e *expr.Expr, from, to int) bool {
		class := vector.ClassOf(e.Type)
		return (class == vector.Ints || class == vector.Floats) && len(ColumnsOf(e)) > 0 && within(e, from, to) &&
			e.Dependencies()&^expr.OnOverflow == 0 && safe(e)
	}
	parts := conjuncts(j.Condition)
	for _, c := range parts {
		for left := 0; left < 2 && isCall(c, "<", "<=", ">", ">="); left++ {
			a, b := c.Args[left], c.Args[1-left]
			if !isSide(a, 0, width) || !isSide(b, width, width+len(n.Inputs[1].Columns)) {
				continue
			}
			q := Inequality{Sides: [2]*expr.Expr{a, Shift(b, -width)}, Greater: left, Strict: len(c.Name) == 1}
			if c.Name[0] == '<' {
				q.Greater = 1 - left
			}
			all = append(all, q)
		}
	}
	return all, len(all) == len(parts)
}

// WithDirectSemiJoins makes the correlated conditions of EXISTS and IN those of their joins, as batch mode does. The
// domain of a subquery that is correlated by an inequality is paired with all its partners, which takes quadratic time,
// but the state of release 98e56cd is that of such a plan.
func WithDirectSemiJoins(n *Node) *Node { return rewrite(n, withoutDomainJoin) }
