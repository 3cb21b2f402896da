package netty

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// NettyClient connects one source subtask to one sink subtask. It follows the sink subtask when that moves, and
// reconnects when the connection is lost.
type NettyClient struct {
	in      *inbox
	subtask int
	where   chan RegisterRecord // capacity 1; the sink subtask's latest address
	// first is closed if this is the lowest running sink subtask. The other clients wait until it has accepted the
	// source. So if two jobs subscribe under one name at once, one of them gets all subtasks.
	first chan struct{}
	begin func()        // closes first
	left  chan struct{} // closed when run has returned
}

func newClient(in *inbox, subtask int) *NettyClient {
	c := &NettyClient{in: in, subtask: subtask, where: make(chan RegisterRecord, 1), first: make(chan struct{}), left: make(chan struct{})}
	c.begin = sync.OnceFunc(func() { close(c.first) })
	return c
}

// hasLeft reports whether run has returned, because the publisher confirmed the goodbye or refused the source.
func (c *NettyClient) hasLeft() bool {
	select {
	case <-c.left:
		return true
	default:
		return false
	}
}

// move gives the client the sink subtask's new address. Only one goroutine may call it.
func (c *NettyClient) move(to RegisterRecord) {
	select {
	case <-c.where: // discard an address that run has not read yet
	default:
	}
	c.where <- to
}

// Bounds of the backoff between connection attempts.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = 2 * time.Second

	// nameTakenGrace is how long to retry a name that is in use, since its owner may have died without disconnecting.
	nameTakenGrace = heartbeatTimeout + 2*heartbeatInterval

	// firstSubtaskWait is how long the other clients wait for the first publisher subtask, which may be down.
	firstSubtaskWait = 5 * time.Second
)

// await blocks until the client may connect (see NettyClient.first) or ctx ends.
func (c *NettyClient) await(ctx context.Context) {
	for {
		select {
		case <-c.first:
			return
		case <-c.in.admitted:
			return
		case <-ctx.Done():
			return
		case <-time.After(firstSubtaskWait):
			if !c.in.refused.Load() {
				return
			}
		}
	}
}

// run keeps the client connected until ctx ends, the goodbye is confirmed or the publisher refuses the source.
func (c *NettyClient) run(ctx context.Context) {
	c.await(ctx)
	var at RegisterRecord
	select {
	case at = <-c.where:
	case <-ctx.Done():
		return
	}
	backoff := retry.NewBackoff(minBackoff, maxBackoff).WithJitter()
	var taken time.Time // when the publisher first reported the name as in use
	defer c.in.setReachable(c.subtask, true)
	for {
		life, end := context.WithCancelCause(ctx)
		moved := make(chan RegisterRecord, 1)
		var watch sync.WaitGroup
		watch.Go(func() {
			select {
			case to := <-c.where:
				moved <- to
				end(errMoved)
			case <-life.Done():
			}
		})
		connected, err := connect(life, c.in, &at)
		end(nil)
		watch.Wait()
		if ctx.Err() != nil || errors.Is(err, errGoodbye) {
			return
		}
		refused, ok := errors.AsType[*refusedError](err)
		if ok && refused.why == topicwire.RefusedTaken {
			c.in.refused.Store(true)
		}
		switch {
		case !ok:
			taken = time.Time{}
		case refused.why == topicwire.RefusedOld:
		case refused.why == topicwire.RefusedTaken && taken.IsZero():
			taken = time.Now()
			c.in.log.Warn("the job reads nothing while its subscriber name is in use, and fails if that lasts",
				"topic", c.in.hello.Topic, "limit", nameTakenGrace, "cause", refused)
		case refused.why == topicwire.RefusedTaken && time.Since(taken) < nameTakenGrace:
		case refused.why == topicwire.RefusedTaken: // not permanent, because the other job may end
			c.in.fail(refused)
			return
		default:
			c.in.fail(stream.Permanent(refused))
			return
		}
		if connected {
			backoff.Reset()
		} else {
			c.in.setReachable(c.subtask, false)
		}
		select {
		case at = <-moved:
			backoff.Reset()
			continue
		default:
		}
		pause := backoff.Next()
		c.in.log.Info("no connection to the publisher, it will be tried again", "topic", c.in.hello.Topic, "publisherSubtask", c.subtask,
			"address", at.address(), "in", pause, "reason", err)
		select {
		case <-ctx.Done():
			return
		case at = <-c.where:
			backoff.Reset()
		case <-time.After(pause):
		}
	}
}

var errMoved = errors.New("the publisher has moved")
