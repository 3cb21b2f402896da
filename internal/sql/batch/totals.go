package batch

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// NewWindow returns the operator of a logical.Over.
func NewWindow(task *Task, n *logical.Node) Operator {
	op, of := n.Op.(logical.Over), n.Inputs[0].Types()
	needsOrder := func(c logical.OverCall) bool { return !c.IsResolved() || !c.HasColumn() }
	if len(op.Order) > 0 || !framesPartitions(op) || slices.ContainsFunc(op.Calls, needsOrder) {
		return newSortedWindow(task, n)
	}
	return &partitionTotals{
		task: task, node: n, held: newSorter(task, of, nil), groups: newGroups(task, of, op.Keys, aggregatesOf(op)),
	}
}

func aggregatesOf(op logical.Over) (calls []aggregate.Call) {
	for _, c := range op.Calls {
		if c.IsResolved() {
			calls = append(calls, c.Call)
		}
	}
	return calls
}

// partitionTotals computes aggregates of whole partitions in a hash table, and holds the rows in the order of their
// arrival. It sorts them only if the table outgrows the budget.
type partitionTotals struct {
	task    *Task
	node    *logical.Node
	held    *sorter
	groups  *groups
	sorting *sortedWindow // that has taken over
}

// Add implements Operator.
func (t *partitionTotals) Add(b *vector.Batch) {
	if t.sorting == nil && len(t.groups.columns) > 0 && !t.groups.hasRoom(b.Len) {
		t.groups.memory.resize(0)
		t.groups, t.sorting = nil, newSortedWindow(t.task, t.node)
		t.held.each(t.sorting.Add)
		t.held.close()
	}
	if t.sorting != nil {
		t.sorting.Add(b)
		return
	}
	t.held.add(b)
	groups := t.groups.insert(b)
	for _, a := range t.groups.accumulators {
		a.add(b, groups, t.groups.keys.len)
	}
}

// Finish implements Operator.
func (t *partitionTotals) Finish() {
	if t.sorting != nil {
		t.sorting.Finish()
		return
	}
	out, width := vector.NewBatch(t.node.Types()), len(t.held.types)
	totals := slices.Clone(out.Columns[width:])
	for i, a := range t.groups.accumulators {
		for group := range t.groups.keys.len {
			v, err := a.Result(group)
			frameCall{a.call, &totals[i]}.append(t.task, v, err)
		}
	}
	t.groups.accumulators = nil
	t.held.each(func(b *vector.Batch) {
		groups := t.groups.insert(b)
		for i := range totals {
			out.Columns[width+i].Gather(&totals[i], groups)
		}
		out.Len = b.Len
		copy(out.Columns, b.Columns)
		t.task.Emit(out)
	})
}
