package service

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

const (
	// An input is busy while its calls have maxWaitingBytes, or the oldest has waited for maxWaitingTime. Each counts
	// as callBytes more than its JSON.
	maxWaitingBytes, callBytes = 16 << 20, 4 << 10
	maxWaitingTime             = 5 * time.Second
	// remindEvery is how often a call repeats the request for its checkpoint, which may be lost.
	remindEvery = time.Second
)

// call is one Send. The lock of its queue guards it.
type call struct {
	records any // a slice, until the task takes it
	bytes   int64
	arrived time.Time
	after   int64             // the last barrier before the task took it
	token   servicewire.Token // set before done is closed
	done    chan struct{}
}

// queue holds the calls of an input until a final checkpoint has their records.
type queue struct {
	*endpoint
	decode  func(body string) (records any, _ error)
	account *memory.Account

	mu       sync.Mutex
	queued   []*call
	taken    []*call // by the task
	bytes    int64
	barriers []servicewire.Token // whose checkpoints are not known to be final
	barrier  int64               // the last one
}

// Handle implements servicewire.Handler.
func (q *queue) Handle(ctx context.Context, r *servicewire.Request) (reply servicewire.Reply, err error) {
	if r.Op != servicewire.Send {
		return reply, servicewire.Invalid.Because("an input does not know request %d", r.Op)
	}
	c := &call{bytes: int64(len(r.Body) + callBytes), done: make(chan struct{})}
	if c.records, err = q.decode(r.Body); err != nil {
		return reply, err
	}
	if err := q.checkLease(ctx); err != nil {
		return reply, err
	}
	if err := q.add(c); err != nil {
		return reply, err
	}
	return q.outcome(c, q.await(ctx, c, time.Duration(r.Limit)*time.Millisecond))
}

func (q *queue) add(c *call) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	c.arrived = time.Now()
	stalled := func(calls []*call) bool { return len(calls) > 0 && c.arrived.Sub(calls[0].arrived) > maxWaitingTime }
	if q.bytes+c.bytes > maxWaitingBytes || stalled(q.taken) || stalled(q.queued) {
		return servicewire.Busy.Because("%d earlier calls are waiting for the job or its checkpoints",
			len(q.queued)+len(q.taken))
	}
	q.queued = append(q.queued, c)
	q.count(c.bytes)
	if len(q.queued) == 1 {
		q.wake()
	}
	return nil
}

func (q *queue) wake() { q.op.Task.Run(func() {}) }

func (q *queue) count(bytes int64) {
	q.bytes += bytes
	q.account.Add(bytes)
}

// await returns when the call is done, or says why it waits no longer.
func (q *queue) await(ctx context.Context, c *call, limit time.Duration) (why string) {
	for time.Since(c.arrived) < limit {
		select {
		case <-c.done:
			return ""
		case <-q.life.Done():
		case <-ctx.Done():
		case <-time.After(remindEvery):
		}
		if q.checkLease(ctx) != nil {
			return "its task has ended or is cut off"
		} else if ctx.Err() != nil {
			return "the call was canceled"
		}
		q.remind(c)
	}
	return "no checkpoint has completed in time"
}

func (q *queue) remind(c *call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.records == nil {
		q.op.Services.Flow.RequestCheckpoint(c.after)
	}
}

// outcome answers a call. One that the task has not taken is withdrawn, so that its sender can safely repeat it.
func (q *queue) outcome(c *call, why string) (servicewire.Reply, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case c.token.Checkpoint != 0:
		return servicewire.Reply{Token: c.token}, nil
	case c.records == nil:
		return servicewire.Reply{}, servicewire.Unknown.Because("%s", why)
	}
	q.queued = slices.DeleteFunc(q.queued, func(other *call) bool { return other == c })
	q.count(-c.bytes)
	return servicewire.Reply{}, servicewire.Unavailable.Because("%s", why)
}

// take returns the records of the next call, or nil. The task must emit them all before its next barrier.
func (q *queue) take() (records any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queued) == 0 {
		return nil
	}
	if len(q.taken) == 0 || q.taken[len(q.taken)-1].after != q.barrier {
		q.op.Services.Flow.RequestCheckpoint(q.barrier)
	}
	c := q.queued[0]
	q.queued, q.taken = q.queued[1:], append(q.taken, c)
	records, c.records, c.after = c.records, nil, q.barrier
	return records
}

func (q *queue) noteBarrier(at servicewire.Token) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.barriers, q.barrier = append(q.barriers, at), at.Checkpoint
}

// release answers the calls that a final checkpoint has.
func (q *queue) release(checkpoint int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.barriers, func(t servicewire.Token) bool { return t.Checkpoint == checkpoint })
	if i < 0 {
		return
	}
	q.renewLease()
	for ; len(q.taken) > 0 && q.taken[0].after < checkpoint; q.taken = q.taken[1:] {
		c := q.taken[0]
		c.token = q.barriers[i]
		q.count(-c.bytes)
		close(c.done)
	}
	q.barriers = q.barriers[i+1:]
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer.
func (q *queue) NeedsCheckpoint() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.taken) > 0
}
