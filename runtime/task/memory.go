package task

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/heapguard"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/memory"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// The size of keyed state is estimated at most once per weighEvery, and with at most 1/weighShare of the task's time.
const (
	weighEvery = 2 * time.Second
	weighShare = 200
)

const (
	heapRemedy = "keep state on disk with state.backend.type: pebble, give it a TTL, or " + memory.MoreMemory
	diskRemedy = "a value is read and written whole, so keep large collections in list or map state, lower " +
		"taskmanager.memory.managed.fraction, or " + memory.MoreMemory
)

// holdings is what a task knows of its memory.
type holdings struct {
	scope    *memory.Scope
	hold     atomic.Pointer[heapguard.Hold] // that the task has yet to obey
	estimate atomic.Pointer[func()]         // to call after the estimate that the guard has asked for
	next     time.Duration                  // when keyed state is weighed again; only for the task's goroutine
}

// contextOf returns the context of operator i, which makes it the owner of the accounts that are opened with it.
func (t *Task) contextOf(i int) context.Context {
	return t.memory.scope.Context(t.ctx, t.vertex.Operators[i].Name, i)
}

// weighState brings the accounts of keyed state up to date.
func (t *Task) weighState(exact bool) {
	// A value may be measured through its own MarshalBinary. If that panics, the next checkpoint reports it.
	defer func() { _ = recover() }()
	for i, n := range t.nodes {
		if n == nil || n.keyedState() == nil {
			continue
		}
		switch {
		case n.memory != nil:
		case t.disk == nil:
			n.memory = memory.Track(t.contextOf(i), "keyed state on the heap", heapRemedy)
		default:
			n.memory = memory.Track(t.contextOf(i), "the cache of keyed state on disk", diskRemedy)
		}
		n.memory.Set(state.Footprint(n.keyedState(), exact))
	}
}

// weighIfDue is called between two records.
func (t *Task) weighIfDue(now time.Duration) {
	if now < t.memory.next {
		return
	}
	t.weighState(false)
	t.memory.next = now + max(weighEvery, weighShare*(t.elapsed()-now))
}

// obeyGuard does what the guard of the worker's memory has asked for.
func (t *Task) obeyGuard() {
	done := t.memory.estimate.Swap(nil)
	if done != nil {
		t.weighState(false)
		(*done)()
	}
	t.obeyHold()
}

// obeyHold waits while the worker's guard collects garbage, and weighs the state if that was not enough.
func (t *Task) obeyHold() {
	h := t.memory.hold.Swap(nil)
	if h == nil {
		return
	}
	for measure := h.Measure; ; measure = nil {
		select {
		case <-measure:
			t.weighState(true)
			close(h.Measured)
		case <-h.Release:
			return
		case <-t.ctx.Done(): // Closing the operators frees memory.
			return
		}
	}
}

// obeyHoldsIn makes the task obey the guard between the blocks of keyed state that it restores from r.
func (t *Task) obeyHoldsIn(r *snapshot.Restored) {
	r.Parts = slices.Clone(r.Parts) // The subtasks of a worker may share them.
	for i := range r.Parts {
		read := r.Parts[i].Read
		r.Parts[i].Read = func(section int, groups core.KeyGroupRange, each func(int, []byte) error) error {
			return read(section, groups, func(group int, payload []byte) error {
				t.obeyGuard()
				if t.ending.Load() {
					return context.Cause(t.ctx)
				}
				return each(group, payload)
			})
		}
	}
}

// Guarded returns the view that the guard of the worker's memory has of the task.
func (t *Task) Guarded() heapguard.Task { return guarded{t} }

type guarded struct{ t *Task }

func (g guarded) Hold(h *heapguard.Hold) {
	g.t.memory.hold.Store(h)
	g.t.gate.Run(g.t.obeyGuard)
}

func (g guarded) Estimate(done func()) {
	if g.t.memory.estimate.Swap(&done) == nil { // A task that is stuck in a record collects no further requests.
		g.t.gate.Run(g.t.obeyGuard)
	}
}

func (g guarded) Holdings() []memory.Holding { return g.t.memory.scope.Holdings() }

func (g guarded) Done() <-chan struct{} { return g.t.done }

// memoryMetrics returns a group for each holder of memory in each operator.
func (t *Task) memoryMetrics() (groups []MetricGroup) {
	all := t.memory.scope.Holdings()
	slices.SortFunc(all, func(a, b memory.Holding) int { return cmp.Or(a.Index-b.Index, cmp.Compare(a.What, b.What)) })
	for i, h := range all {
		if i == 0 || h.Index != all[i-1].Index || h.What != all[i-1].What {
			groups = append(groups, MetricGroup{
				Operator: t.vertex.Operators[h.Index].ID, Name: h.Operator, Path: []MetricPath{{"holder", h.What}},
				Metrics: []*pb.Metric{{Name: "memoryBytes", Kind: kindGauge}},
			})
		}
		groups[len(groups)-1].Metrics[0].Value += float64(h.Bytes)
	}
	return groups
}
