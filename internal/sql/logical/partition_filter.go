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
			return n.with(partitions{Keys: op.Keys, Filters: f}, n)
		case Rank:
			return n.with(partitions{Keys: op.Keys, Filters: f}, n)
		default:
			return n
		}
	}), nil)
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
