package jobmaster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// reservation holds the additional slots of the next graph while this one runs. Its requests are numbered after the
// scheduler's, which ignores them.
type reservation struct {
	move     string
	requests []int
	held     map[int]slots.PoolSlot
	done     chan error // buffered; receives only the first outcome
}

func (r *reservation) has(request int) bool { return r != nil && slices.Contains(r.requests, request) }

func (r *reservation) finish(err error) {
	select {
	case r.done <- err:
	default:
	}
}

// Reserve implements jobmasterapi.Movable.
func (m *JobMaster) Reserve(ctx context.Context, next jobmasterapi.Switch) error {
	const op = "reserve slots"
	if err := m.canResume(next.Job); err != nil { // check before any TaskManager is started for the new graph
		return err
	}
	r := &reservation{move: next.ID, held: map[int]slots.PoolSlot{}, done: make(chan error, 1)}
	_, err := rpc.Call(ctx, m.ep, func() (struct{}, error) {
		if err := m.suspendable(op); err != nil {
			return struct{}{}, err
		}
		m.cancelReservation()
		first, kept := scheduler.SlotsOf(m.cfg.Job), m.pool.Counts().Needed
		if next.Leaves != nil {
			kept = m.vacate(&next)
		}
		for i := range scheduler.SlotsOf(next.Job) - kept {
			r.requests = append(r.requests, first+i)
		}
		m.reservation = r
		m.requestReserved(r)
		return struct{}{}, nil
	})
	if err != nil {
		return err
	}
	select {
	case err := <-r.done:
		if err != nil {
			return core.E(op, core.NoResource, m.cfg.Job.ID.String(), err)
		}
		return nil
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
	}
}

// requestReserved asks for the slots that a reservation lacks.
func (m *JobMaster) requestReserved(r *reservation) {
	if m.reservation != r || m.exec.Status().Terminal() {
		return
	}
	requests := make([]slots.PoolRequest, len(r.requests))
	for i, id := range r.requests {
		requests[i].ID = id
	}
	m.applyPool(m.pool.Request(time.Now(), requests))
}

// followReservation updates the reservation from the slot pool's effects.
func (m *JobMaster) followReservation(effects []slots.PoolEffect) {
	r := m.reservation
	if r == nil {
		return
	}
	for _, e := range effects {
		switch e := e.(type) {
		case slots.PoolAssigned:
			if r.has(e.Request) {
				r.held[e.Request] = e.Slot
			}
		case slots.PoolLost:
			if r.has(e.Request) {
				delete(r.held, e.Request)
				m.ep.Run(func() { m.requestReserved(r) })
			}
		case slots.PoolFailed:
			if slices.ContainsFunc(e.Requests, r.has) {
				r.finish(e.Err)
			}
		}
	}
	if len(r.held) == len(r.requests) {
		r.finish(nil)
	}
}

// yieldReservation leaves the reserved slots to the running graph, which has lost some of its own.
func (m *JobMaster) yieldReservation() {
	if r := m.reservation; r != nil {
		m.reservation = nil
		r.finish(errors.New("the job lost slots meanwhile, and restarts unchanged"))
		m.applyPool(m.pool.Return(time.Now(), r.requests))
	}
}

// cancelReservation frees the reserved slots at once, as other jobs may wait for them.
func (m *JobMaster) cancelReservation() {
	r := m.reservation
	if r == nil {
		return
	}
	m.reservation = nil
	const cause = "the rescale or upgrade was aborted"
	pending := slices.DeleteFunc(slices.Clone(r.requests), func(id int) bool { _, held := r.held[id]; return held })
	m.applyPool(m.pool.Return(time.Now(), pending))
	for _, id := range slices.Sorted(maps.Keys(r.held)) {
		s := r.held[id]
		m.applyPool(m.pool.FailSlot(s.Slot.Resource, s.Alloc, errors.New(cause)))
		m.freeSlot(s, cause)
	}
}

// awaitsOnlyReserved reports whether the running graph has all its slots, so that only reserved slots can be pending.
func (m *JobMaster) awaitsOnlyReserved() bool {
	r := m.reservation
	return r != nil && m.pool.Counts().Pending <= len(r.requests)-len(r.held)
}
