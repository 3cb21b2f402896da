package logical

import (
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Inequality compares a number or time of one input of a join with one of the other. The condition implies it.
type Inequality struct {
	Sides   [2]*expr.Expr // each over the columns of its input
	Greater int           // the input whose side must be the greater one
	Strict  bool
	// An inequality that follows from a bound on a difference has Offset added to its greater side, and the sides of
	// the join's first inequality. It holds only while those are less than Span apart, because the difference may wrap
	// around.
	Offset, Span int64
}

// Inequalities returns those of a join whose sides can be computed for any row, if overflows are allowed, and whether
// they are its whole condition. That decides what the state of a semi join means, so it must hold for no fewer joins.
func Inequalities(n *Node, j Join) (all []Inequality, whole bool) {
	if j.Condition == nil {
		return nil, true
	}
	var plain, distances []Inequality
	parts := conjuncts(j.Condition)
	for _, c := range parts {
		if isCall(c, "<", "<=", ">", ">=") {
			if sides, first, ok := n.sides(c.Args[0], c.Args[1]); ok {
				if c.Name[0] == '<' {
					first = 1 - first
				}
				plain = append(plain, Inequality{Sides: sides, Greater: first, Strict: len(c.Name) == 1})
			}
		}
		for _, q := range n.distanceBounds(c) {
			if len(distances) == 0 || slices.EqualFunc(q.Sides[:], distances[0].Sides[:], (*expr.Expr).Equal) {
				distances = append(distances, q)
			}
		}
	}
	return append(distances, plain...), len(plain) == len(parts)
}

// onlyOverflows reports whether a value can be computed for any row, if overflows are allowed.
func onlyOverflows(e *expr.Expr) bool {
	return (!e.CanFailItself() || isCall(e, "+", "-", "*")) &&
		!slices.ContainsFunc(e.Args, func(arg *expr.Expr) bool { return !onlyOverflows(arg) })
}

// sides returns two values of a join's condition as the Sides of an Inequality, and the input of the first value.
func (n *Node) sides(a, b *expr.Expr) (sides [2]*expr.Expr, first int, ok bool) {
	width := len(n.Inputs[0].Columns)
	isSide := func(e *expr.Expr, from, to int) bool {
		class := vector.ClassOf(e.Type)
		return (class == vector.Ints || class == vector.Floats) && len(ColumnsOf(e)) > 0 && within(e, from, to) &&
			e.Dependencies()&^expr.OnOverflow == 0 && onlyOverflows(e)
	}
	if !within(a, 0, width) {
		a, b, first = b, a, 1
	}
	if !isSide(a, 0, width) || !isSide(b, width, width+len(n.Inputs[1].Columns)) {
		return sides, 0, false
	}
	return [2]*expr.Expr{a, Shift(b, -width)}, first, true
}

// distanceBounds returns what follows from a condition such as a.x - b.x < 9, ABS(a.x - b.x) <= 9 or
// TIMESTAMPDIFF(SECOND, a.t, b.t) >= 9.
func (n *Node) distanceBounds(c *expr.Expr) (all []Inequality) {
	comparison, operand, literal, ok := comparesToLiteral(c)
	if !ok || vector.ClassOf(literal.Type) != vector.Ints || literal.Type.Scale != operand.Type.Scale {
		return nil
	}
	absolute := isCall(operand, "ABS")
	if absolute {
		operand = operand.Args[0]
	}
	d, ok := operand.AsDifference()
	if !ok {
		return nil
	}
	sides, minuend, ok := n.sides(d.Minuend, d.Subtrahend)
	bound := literal.Value.Int
	if limit := math.MaxInt64 / 2 / d.Unit; !ok || bound > limit || bound < -limit {
		return nil
	}
	// exceeds notes by how many whole units at most the side of an input is above the other.
	exceeds := func(input int, most int64) {
		if comparison == "<" || comparison == ">" {
			most--
		}
		all = append(all, Inequality{Sides: sides, Greater: 1 - input, Offset: (most+1)*d.Unit - 1, Span: d.Span})
	}
	if comparison[0] != '>' {
		exceeds(minuend, bound)
		if absolute {
			exceeds(1-minuend, bound)
		}
	}
	if comparison[0] != '<' && !absolute {
		exceeds(1-minuend, -bound)
	}
	return all
}

// withDirectSemiJoins makes the correlated conditions of EXISTS and IN those of their joins, as batch mode does. The
// first version of the planner keeps their domain, whose pairs take quadratic time if they come of an inequality.
//
// With further, it also does so for a subquery that selects a sum or product, or that ends in DISTINCT, as that of
// NOT IN does. changed says that some version would change the plan.
func withDirectSemiJoins(n *Node, further bool) (direct *Node, changed bool) {
	direct = rewrite(n, func(n *Node) *Node {
		if without := withoutDomainJoin(n); without != n {
			changed = true
			return without
		}
		repeating := withoutDistinct(n)
		canMove := func(e *expr.Expr) bool { return e.Deterministic() && onlyOverflows(e) }
		without := withoutDomainBelow(repeating, canMove)
		if changed = changed || without != repeating; without != repeating && further {
			return without
		}
		return n
	})
	return direct, changed
}

// withoutDistinct removes a DISTINCT from the top of the subquery of EXISTS or IN, to which repeated rows mean nothing.
func withoutDistinct(n *Node) *Node {
	var without func(n *Node) *Node
	without = func(n *Node) *Node {
		switch op := n.Op.(type) {
		case Project, Filter:
			return n.with(op, without(n.Inputs[0]))
		case Aggregate:
			if len(op.Calls) == 0 && len(op.Keys) > 0 {
				return n.with(Project{pick(n.Inputs[0].Refs(), op.Keys)}, without(n.Inputs[0]))
			}
		}
		return n
	}
	if j, ok := n.Op.(Join); ok && !j.Kind.Pairs() {
		return n.with(j, n.Inputs[0], without(n.Inputs[1]))
	}
	return n
}
