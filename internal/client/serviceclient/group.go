package serviceclient

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

const (
	// While manySends are in flight, further small ones wait for their answers, but at most for maxGroupWait.
	manySends, maxGroupWait = 24, 20 * time.Millisecond
	// A group always fits into one request.
	smallSend = 2 << 10
	maxGroup  = servicewire.MaxSend / (smallSend + 1)
)

type sendFunc func(context.Context, *servicewire.Request) (servicewire.Reply, error)

// grouper makes one request of many concurrent Sends. Callers that send in a loop would otherwise each cost a round
// trip, just miss the next barrier, and so wait for two checkpoints. The zero value is ready for use.
type grouper struct {
	mu       sync.Mutex
	inFlight int    // calls whose callers wait for an answer
	next     *group // takes further calls; may be nil
}

type group struct {
	due  chan struct{} // has a value when no call is in flight
	done chan struct{} // closed when reply and err are set

	// Guarded by grouper.mu:
	requests []*servicewire.Request // of the callers that still wait
	cancel   context.CancelFunc     // nil until it is sent

	reply servicewire.Reply
	err   error
}

// send is do(ctx, q), with the same outcomes.
func (g *grouper) send(ctx context.Context, q *servicewire.Request, do sendFunc) (servicewire.Reply, error) {
	joined := g.join(ctx, q, do)
	if joined == nil {
		defer g.leave(nil, q)
		return do(ctx, q)
	}
	select {
	case <-joined.done:
		g.leave(joined, q)
	case <-ctx.Done():
		if g.leave(joined, q) {
			return servicewire.Reply{}, servicewire.Unknown.Because("the call was canceled")
		}
		return servicewire.Reply{}, servicewire.Unavailable.Because("the call was canceled")
	}
	if servicewire.CodeOf(joined.err) == servicewire.Invalid { // The bad record may be another caller's.
		return do(ctx, q)
	}
	return joined.reply, joined.err
}

// join returns nil for a call that goes alone.
func (g *grouper) join(ctx context.Context, q *servicewire.Request, do sendFunc) *group {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(q.Body) > smallSend || g.next == nil && g.inFlight < manySends {
		g.inFlight++
		return nil
	}
	if g.next == nil || len(g.next.requests) == maxGroup {
		g.hurry()
		g.next = &group{due: make(chan struct{}, 1), done: make(chan struct{})}
		go g.run(context.WithoutCancel(ctx), g.next, do) // It ends with the answer, or after its last caller.
	}
	g.next.requests = append(g.next.requests, q)
	return g.next
}

// leave reports whether the call has been sent. from is the result of join.
func (g *grouper) leave(from *group, q *servicewire.Request) (sent bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if from != nil {
		from.requests = slices.DeleteFunc(from.requests, func(other *servicewire.Request) bool { return other == q })
		if from.cancel == nil {
			return false
		} else if len(from.requests) == 0 {
			from.cancel()
		}
	}
	g.inFlight--
	if g.inFlight == 0 {
		g.hurry()
	}
	return true
}

// hurry ends the wait of the next group. The lock is held.
func (g *grouper) hurry() {
	if g.next != nil && len(g.next.due) == 0 {
		g.next.due <- struct{}{}
	}
}

func (g *grouper) run(ctx context.Context, of *group, do sendFunc) {
	defer close(of.done)
	select {
	case <-of.due:
		runtime.Gosched() // The last callers may be about to send again.
	case <-time.After(maxGroupWait):
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all, bodies := servicewire.Request{Op: servicewire.Send}, []string{}
	g.mu.Lock()
	for _, q := range of.requests {
		all.Limit, bodies = min(cmp.Or(all.Limit, q.Limit), q.Limit), append(bodies, q.Body)
	}
	of.cancel, g.inFlight = cancel, g.inFlight+len(bodies)
	if g.next == of {
		g.next = nil
	}
	g.mu.Unlock()
	if len(bodies) > 0 {
		all.Body = strings.Join(bodies, "\n")
		of.reply, of.err = do(ctx, &all)
	}
}
