package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// maxApart bounds the aggregations that distinctApart makes of one, each of which has its own exchanges.
const maxApart = 6

// distinctApart gives each set of distinct arguments an aggregation of its own, and the other calls one, which all read
// the same rows. Their keys are then much narrower than those of splitDistinct. A last aggregation puts the results of
// a group side by side. The input must be pruned.
func distinctApart(n *Node) *Node {
	op, ok := n.Op.(Aggregate)
	if !ok {
		return n
	}
	var parts [][]int // of calls
	for i, c := range op.Calls {
		k := slices.IndexFunc(parts, func(part []int) bool { return sameDistinctValues(c, op.Calls[part[0]]) })
		if k < 0 {
			k, parts = len(parts), append(parts, nil)
		}
		parts[k] = append(parts[k], i)
	}
	distinct, _ := partition(parts, func(part []int) bool { return op.Calls[part[0]].SplitsDistinct() })
	if len(distinct) < 2 || len(parts) > maxApart || reuses(n) { // the size of nested shared plans would multiply
		return n
	}
	in, keys := n.Inputs[0], len(op.Keys)
	columns := slices.Concat(n.Columns[:keys], nullable(n.Columns[keys:], true))
	branches := mapped(parts, func(part []int) *Node {
		groups := New(in.Pos, reuse{in}, in.Columns).Aggregate(op.Keys, pick(op.Calls, part)...)
		row := groups.Refs()[:keys:keys]
		for i, c := range columns[keys:] {
			row = append(row, nullOf(c.Type))
			if slices.Contains(part, i) {
				row[keys+i] = groups.Ref(keys + slices.Index(part, i))
			}
		}
		return New(n.Pos, Project{row}, columns, groups)
	})
	calls := mapped(Range(keys, len(columns)), func(i int) aggregate.Call {
		only, _ := aggregate.New("MIN", []int{i}, []types.Type{columns[i].Type}) // one row of a group has a value
		return only
	})
	all := New(n.Pos, Union{}, columns, branches...).Aggregate(Range(0, keys), calls...)
	return n.with(Project{all.Refs()}, all)
}

func sameDistinctValues(a, b aggregate.Call) bool {
	return a.SplitsDistinct() == b.SplitsDistinct() &&
		(!a.SplitsDistinct() || slices.Equal(a.Args, b.Args) && a.Filter == b.Filter)
}

func reuses(n *Node) bool { return is[reuse](n) || slices.ContainsFunc(n.Inputs, reuses) }
