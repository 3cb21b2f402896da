package exec

import (
	"sync"

	"github.com/flink-go/flink-go/internal/sql/batch"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// RuntimeFilter implements physical.Builder.
func (b *builder) RuntimeFilter(n *physical.Node, op physical.RuntimeFilter) physical.Streams {
	shared := new(lateBounds)
	if op.Source != nil {
		b.late[op.Source] = append(b.late[op.Source], shared)
	}
	probe, keys := b.feeds(n.Inputs[0]), b.feeds(op.Values)[0]
	return b.consume(streaming.Label(n.Rows), probe, &keys, func(t *batch.Task) batch.Operator {
		filter := batch.NewRuntimeFilter(t, n.Rows)
		return &boundingFilter{RuntimeFilter: filter, stored: op.Stored, share: op.Share, shared: shared}
	})
}

// lateBounds passes what a runtime filter knows to the source before it, in the same process. All subtasks of a filter
// know the same. Nothing is kept beyond them, because the build side may differ after a restart.
type lateBounds struct {
	mu      sync.Mutex
	bounds  []connect.Bound
	filters int
}

func currentBounds(late []*lateBounds) (all []connect.Bound) {
	for _, l := range late {
		l.mu.Lock()
		all = append(all, l.bounds...)
		l.mu.Unlock()
	}
	return all
}

type boundingFilter struct {
	*batch.RuntimeFilter
	stored    []int
	share     float64
	shared    *lateBounds
	published bool
}

func (f *boundingFilter) FinishBuild() {
	f.RuntimeFilter.FinishBuild()
	var bounds []connect.Bound
	for k, column := range f.stored {
		if r := f.Ranges[k]; r.Known && column >= 0 {
			bounds = append(bounds, connect.Bound{
				Column: column, Min: vector.Value{Int: r.Min}, Max: vector.Value{Int: r.Max}, Test: f.Test(),
			})
			if len(f.stored) == 1 { // of several keys, only the ranges are tested
				bounds[0].Share = f.share
			}
		}
	}
	f.shared.mu.Lock()
	defer f.shared.mu.Unlock()
	f.shared.bounds, f.shared.filters, f.published = bounds, f.shared.filters+1, true
}

func (f *boundingFilter) withdraw() {
	f.shared.mu.Lock()
	defer f.shared.mu.Unlock()
	if f.published {
		f.shared.filters--
	}
	if f.shared.filters == 0 {
		f.shared.bounds = nil
	}
}
