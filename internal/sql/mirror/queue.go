package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The task waits for a run that has more than fewJobs, so that their rows take little memory. It goes on without one
	// that has been at one step for stuckTime, while the jobs of all tables have at most maxBacklog bytes.
	fewJobs    = 2
	stuckTime  = time.Second
	maxBacklog = 32 << 20
	// patience is how long a step may take before its table fails. It doubles with the first failures.
	patience = 30 * time.Second
	// lastRowsPatience takes its place for rows that no comparison could restore, while they hold up no other table.
	lastRowsPatience = time.Hour
)

// queue has the jobs of a run. Any goroutine may add one.
type queue struct {
	ready, moved  chan struct{} // signal that there is a job, and that one was taken or done
	length, bytes atomic.Int64

	mu   sync.Mutex
	jobs []func() error
}

func newQueue() *queue { return &queue{ready: make(chan struct{}, 1), moved: make(chan struct{}, 1)} }

func (q *queue) add(bytes int, job func() error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.length.Add(1)
	q.bytes.Add(int64(bytes))
	q.jobs = append(q.jobs, func() error {
		q.bytes.Add(-int64(bytes))
		return job()
	})
	signal(q.ready)
}

// take follows a signal of ready.
func (q *queue) take() func() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	job := q.jobs[0]
	if q.jobs[0], q.jobs = nil, q.jobs[1:]; q.length.Add(-1) > 0 {
		signal(q.ready)
	}
	signal(q.moved)
	return job
}

// send gives the run of a table a job with some bytes of rows, unless it has ended.
func (m *mirror) send(t *target, bytes int, job func() error) {
	if r := t.run; r != nil {
		r.dirty.Store(true)
		r.jobs.add(bytes, job)
		m.await(t, func() bool { return r.jobs.length.Load() <= fewJobs })
	}
}

// await waits until a run has done something, is over, or is stuck and can be left behind. Meanwhile it fails the
// tables that stay stuck, because those may hold the turn of this one.
func (m *mirror) await(t *target, isDone func() bool) bool {
	for r := t.run; r != nil && t.run == r; {
		switch busy := r.busyFor(); {
		case isDone():
			return true
		case busy < stuckTime || m.stopsAt != 0 || t.hasLastRows && m.hasTransactions():
		case m.backlog() <= maxBacklog:
			return false
		case busy > r.patience, busy > 5*stuckTime && !t.hasLastRows && m.isStuckAlone(t):
			m.fail(t, errors.New("too many of its changes wait for the target: look for a lock"))
			return false
		}
		select {
		case <-r.jobs.moved:
		case <-r.ctx.Done():
			m.fail(t, context.Cause(r.ctx))
		case <-time.After(stuckTime / 4):
			for _, other := range m.targets {
				m.failIfStuck(other)
			}
		}
	}
	return false
}

// hasTransactions reports whether the target shows rows only after a checkpoint that has passed them.
func (m *mirror) hasTransactions() bool { return m.target.Sessions == 0 }

// isStuckAlone is false if the whole target may be away, or if no other table could go on.
func (m *mirror) isStuckAlone(t *target) bool {
	if time.Since(time.Unix(0, m.flushedAt.Load())) < t.run.busyFor()-stuckTime {
		return true
	}
	for _, other := range m.targets {
		if other != t && other.run != nil && other.run.busyFor() > stuckTime {
			return false
		}
	}
	return len(m.targets) > 1 && !m.hasTransactions()
}

// busyFor returns the time of the present step, or 0.
func (r *run) busyFor() time.Duration {
	now := time.Now().UnixNano()
	return time.Duration(now - cmp.Or(r.busySince.Load(), now))
}

func (m *mirror) backlog() (bytes int64) {
	for _, t := range m.targets {
		if t.run != nil {
			bytes += t.run.jobs.bytes.Load()
		}
	}
	return bytes
}

func (m *mirror) failIfStuck(t *target) {
	r := t.run
	if r == nil || !r.accepts.Load() {
		return
	}
	limit := r.patience
	if t.hasLastRows && !m.hasTransactions() && m.stopsAt == 0 {
		limit = lastRowsPatience
	}
	if r.busyFor() > limit {
		m.fail(t, fmt.Errorf("its target has not answered for %s: look for a lock", limit))
	}
}
