package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// factorConditions turns (a AND x) OR (a AND y) into a AND (x OR y), so that a is tested once, and as early as it can.
func factorConditions(n *Node) *Node {
	switch op := n.Op.(type) {
	case Filter:
		if condition := factored(op.Condition); condition != nil {
			return n.with(Filter{condition}, n.Inputs...)
		}
	case Join:
		op.Condition = factored(op.Condition)
		return n.with(op, n.Inputs...)
	}
	return n
}

func factored(condition *expr.Expr) *expr.Expr {
	return And(mapped(conjuncts(condition), func(c *expr.Expr) *expr.Expr {
		if !isCall(c, "OR") {
			return c
		}
		common, rests := commonFactors(mapped(c.Args, conjuncts))
		return And(append(common, anyOf(rests)))
	}))
}

// commonFactors returns the movable conditions that all of some lists have, and what remains of each.
func commonFactors(lists [][]*expr.Expr) (common []*expr.Expr, rests [][]*expr.Expr) {
	common, _ = partition(lists[0], func(c *expr.Expr) bool {
		lacks := func(list []*expr.Expr) bool { return !slices.ContainsFunc(list, c.Equal) }
		return movable(c) && !slices.ContainsFunc(lists[1:], lacks)
	})
	return common, mapped(lists, func(list []*expr.Expr) []*expr.Expr {
		_, rest := partition(list, func(c *expr.Expr) bool { return slices.ContainsFunc(common, c.Equal) })
		return rest
	})
}

// anyOf returns the condition that all of at least one list hold, or nil if that is always so.
func anyOf(lists [][]*expr.Expr) *expr.Expr {
	branches := mapped(lists, And)
	if slices.Contains(branches, nil) {
		return nil
	}
	return Apply("OR", branches...)
}

// dropEmptyBranches decides the conditions that pushDown has made constant, and removes the inputs of a union that
// they leave without rows. A view often tags each branch with a constant, by which its readers then choose.
func dropEmptyBranches(n *Node) *Node {
	switch op := n.Op.(type) {
	case Filter:
		return n.Inputs[0].Filter(mapped(conjuncts(op.Condition), decided)...)
	case Union:
		_, inputs := partition(n.Inputs, isEmpty)
		if len(inputs) == 1 {
			return n.with(Project{inputs[0].Refs()}, inputs[0])
		}
		if len(inputs) > 1 {
			return n.with(op, inputs...)
		}
	}
	return n
}

// decided returns TRUE or FALSE in place of a condition that depends on nothing.
func decided(c *expr.Expr) *expr.Expr {
	if len(ColumnsOf(c)) > 0 || c.Dependencies() != 0 || c.CanFail() {
		return c
	}
	holds, err := expr.Compile(c, new(expr.Runtime)).Eval(&vector.Batch{Len: 1})
	if err != nil {
		return c
	}
	return boolean(holds.IsTrue(0))
}

func isEmpty(n *Node) bool {
	switch op := n.Op.(type) {
	case Filter:
		return slices.ContainsFunc(conjuncts(op.Condition), boolean(false).Equal) || isEmpty(n.Inputs[0])
	case Project, Expand, Over, Rank:
		return isEmpty(n.Inputs[0])
	case Aggregate:
		return len(op.Keys) > 0 && isEmpty(n.Inputs[0])
	case Join:
		return !op.Kind.Pads(1) && isEmpty(n.Inputs[0]) || !op.Kind.Pads(0) && isEmpty(n.Inputs[1])
	default:
		return false
	}
}

// dropRepeatedDistinct removes a DISTINCT of rows that are distinct already, as around INTERSECT and EXCEPT.
func dropRepeatedDistinct(n *Node) *Node {
	if op, ok := n.Op.(Aggregate); ok && len(op.Calls) == 0 && len(op.Keys) > 0 && isUnique(n.Inputs[0], op.Keys) {
		return n.with(Project{pick(n.Inputs[0].Refs(), op.Keys)}, n.Inputs[0])
	}
	return n
}

// isUnique reports whether some columns are exactly the keys of an aggregation, whose rows are not repeated.
func isUnique(n *Node, columns []int) bool {
	switch op := n.Op.(type) {
	case Aggregate:
		return slices.Equal(sortedSet(columns), Range(0, len(op.Keys)))
	case Filter:
		return isUnique(n.Inputs[0], columns)
	case Project:
		exprs := pick(op.Exprs, columns)
		return !slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e.Kind != expr.KindColumn }) &&
			isUnique(n.Inputs[0], mapped(exprs, func(e *expr.Expr) int { return e.Index }))
	case Join:
		return (op.Kind == Semi || op.Kind == Anti) && isUnique(n.Inputs[0], columns)
	default:
		return false
	}
}
