package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
)

// partitionFilters moves conditions on the keys of PARTITION BY below OVER and Top-N. That changes what those keep, so
// it depends on the version of the planner.
type partitionFilters struct {
	Move  bool `stored:"Move"`
	Found bool `stored:"Found"` // there is such a condition, whether it has moved or not
}

// pushedDown is pushDown for a whole plan.
func (f *partitionFilters) pushedDown(plan *Node) *Node {
	return pushDown(rewrite(plan, func(n *Node) *Node {
		switch op := n.Op.(type) {
		case Over:
			// Below a Top-N, a condition on the bounds of windows would keep it from reading slices.
			mayBeTopN := len(op.Calls) == 1 && op.Calls[0].Name == "ROW_NUMBER"
			_, keys := partition(op.Keys, func(key int) bool { return mayBeTopN && isWindowBound(n.Inputs[0], key) })
			return n.with(partitions{Keys: keys, Filters: f}, n)
		case Rank:
			return n.with(partitions{Keys: op.Keys, Filters: f}, n)
		default:
			return n
		}
	}), nil)
}

// isWindowBound reports whether a column is one that a window table function has appended.
func isWindowBound(n *Node, column int) bool {
	switch op := n.Op.(type) {
	case Window:
		return column >= len(n.Inputs[0].Columns)
	case Filter:
		return isWindowBound(n.Inputs[0], column)
	case Project:
		e := op.Exprs[column]
		return e.Kind == expr.KindColumn && isWindowBound(n.Inputs[0], e.Index)
	default:
		return false
	}
}

// partitions stands above such an operator, until pushDown removes it.
type partitions struct {
	probe   `stored:"Probe"`  // for the other methods, which no plan calls
	Keys    []int             `stored:"Keys"`
	Filters *partitionFilters `stored:"Filters"`
}

func (op partitions) pushDown(n *Node, conditions []*expr.Expr) *Node {
	in := n.Inputs[0]
	below, above := splitInOrder(conditions, func(c *expr.Expr) bool {
		columns := ColumnsOf(c)
		return c.Deterministic() && len(columns) > 0 &&
			!slices.ContainsFunc(columns, func(i int) bool { return !slices.Contains(op.Keys, i) })
	})
	if op.Filters.Found = op.Filters.Found || len(below) > 0; !op.Filters.Move {
		return pushDown(in, conditions)
	}
	return pushDown(in.with(in.Op, in.Inputs[0].Filter(below...)), above)
}
