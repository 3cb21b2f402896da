package exec

import (
	"sync"

	"github.com/flink-go/flink-go/internal/sql/batch"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// demand passes what the subtasks of a physical.Demand know to their source, in the same process. Nothing is kept
// beyond a subtask, because it starts without rows after a restart.
type demand struct {
	column int
	// bySubtask has a connect.Bound outside of which no subtask needs rows, or nil if that subtask needs no more.
	bySubtask sync.Map
}

// addDemand must be called before the source is built. It returns nil for nil.
func (b *builder) addDemand(of *physical.Demand) *demand {
	if of == nil {
		return nil
	}
	b.demands[of.Source] = &demand{column: of.Column}
	return b.demands[of.Source]
}

func (d *demand) isMet(subtask int) bool {
	_, met := d.bySubtask.Load(subtask)
	return met
}

// bounds returns none for nil.
func (d *demand) bounds() (all []connect.Bound) {
	if d != nil && d.column >= 0 {
		d.bySubtask.Range(func(_, bound any) bool {
			all = append(all, bound.(connect.Bound))
			return true
		})
	}
	return all
}

// demanding is an operator that tells its demand after each batch.
type demanding struct {
	batch.Operator
	tell func()
}

func (o demanding) Add(b *vector.Batch) {
	o.Operator.Add(b)
	o.tell()
}

// watch returns an operator that does what the first step of a Rank does, and publishes what that wants.
func (d *demand) watch(h *host, local batch.Operator) batch.Operator {
	if d == nil {
		return local
	}
	subtask := h.Op.Subtask
	h.onClose = func() { d.bySubtask.Delete(subtask) }
	if limit, ok := local.(*batch.Limit); ok {
		return demanding{local, func() {
			if limit.IsFull() {
				d.bySubtask.Store(subtask, nil)
			}
		}}
	}
	var told connect.Bound
	return demanding{local, func() {
		if bound, ok := local.(*batch.LocalRank).Bound(); ok && (bound.Min != told.Min || bound.Max != told.Max) {
			told, bound.Column = bound, d.column
			d.bySubtask.Store(subtask, bound)
		}
	}}
}
