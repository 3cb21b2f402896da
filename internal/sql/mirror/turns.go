package mirror

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// stillTime is how long a table may wait for an answer before it is taken for locked.
const stillTime = 3 * time.Second

// turns limits how many tables do one kind of work at a time. Some further ones may have stepped aside.
type turns struct {
	taken, aside chan struct{}
	waiting      atomic.Int64
}

func newTurns(n, aside int) *turns {
	return &turns{taken: make(chan struct{}, n), aside: make(chan struct{}, aside)}
}

// turn is that of one table.
type turn struct {
	*turns
	place chan struct{} // taken or aside
}

// stepAside lets the next table begin, if one waits and there is room.
func (t *turn) stepAside() {
	if t.place == t.aside || t.waiting.Load() == 0 {
		return
	}
	select {
	case t.aside <- struct{}{}:
		<-t.taken
		t.place = t.aside
	default:
	}
}

// limited does some work when it is its turn among the tables.
func (r *run) limited(t *turns, work func(*turn) error) error {
	t.waiting.Add(1)
	select {
	case t.taken <- struct{}{}:
		t.waiting.Add(-1)
		own := &turn{t, t.taken}
		defer func() { <-own.place }()
		return work(own)
	case <-r.ctx.Done():
		t.waiting.Add(-1)
		return context.Cause(r.ctx)
	}
}

// inTurn is limited for the goroutine of work, which does not count as busy while it waits.
func (r *run) inTurn(t *turns, work func(*turn) error) error {
	r.busySince.Store(0)
	return r.limited(t, func(own *turn) error {
		r.busySince.Store(time.Now().UnixNano())
		return work(own)
	})
}

// watched does a part of a turn's work, which calls moved whenever it gets on. A few locked tables must not take all
// turns. So one that stands still steps aside, and its run ends if others still wait when its patience is over.
func (r *run) watched(t *turn, work func(moved func()) error) error {
	moves, done := make(chan struct{}, 1), make(chan struct{})
	var watcher sync.WaitGroup
	defer watcher.Wait() // It must not end the run after the work is done.
	defer close(done)
	watcher.Go(func() {
		defer r.standsStill.Store(false)
		for still := time.Duration(0); ; r.standsStill.Store(still > 0) {
			select {
			case <-done:
				return
			case <-moves:
				still = 0
			case <-time.After(stillTime):
				still += stillTime
				t.stepAside()
			}
			if still >= r.patience && t.place == t.taken && t.waiting.Load() > 0 {
				r.cancel(fmt.Errorf("its source or its target has not answered for %s: look for a lock", r.patience))
			}
		}
	})
	return work(func() { signal(moves) })
}
