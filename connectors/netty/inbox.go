package netty

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// inbox is what a source subtask's clients share with its task. It serializes their calls to the state machines of
// package subscription, and carries out the effects.
type inbox struct {
	hello     hello // handshake template, without Streams
	wakeTask  func()
	review    func() // makes the task process new connections even while it is backpressured; may be nil
	settle    func(checkpoint int64)
	onBarrier func() // called when the publisher starts a checkpoint; may be nil
	log       *slog.Logger
	dial      func(ctx context.Context, address string, secret []byte) (net.Conn, error)
	spare     spares // reusable payload buffers
	port      *epoch.Port
	account   *memory.Account // has the credit of all connections
	warned    []string        // see checkFields; only the task uses it

	mu          sync.Mutex
	receiver    *subscription.Receiver
	gate        *subscription.Gate // nil, for good, unless the source reads in epochs
	publishers  subscription.Publishers
	changed     chan struct{} // closed at the next change of publishers; nil if nobody waits for that
	taskWaiting bool          // the task found the queue empty and must be woken
	err         error         // fails the task
	secret      []byte        // TLS secret of the topic; nil without TLS

	admitted  chan struct{} // closed when a publisher subtask first accepts the source; see NettyClient.first
	admit     sync.Once
	loaded    atomic.Bool // see subscription.Reader.Loaded
	settled   atomic.Bool // see settled.go
	maySettle bool        // is set before any client runs
	refused   atomic.Bool // another job uses the subscriber name
}

func (in *inbox) lock() { in.mu.Lock() }

// unlock first carries out the receiver's effects, so that they happen in the order in which they were decided.
func (in *inbox) unlock() {
	defer in.mu.Unlock()
	in.carryOut()
}

func (in *inbox) carryOut() {
	effects := in.receiver.TakeEffects()
	if effects.Barrier && in.onBarrier != nil {
		in.onBarrier()
	}
	if in.gate != nil {
		if status := in.gate.TakeStatus(); status != nil {
			in.port.Send(epoch.Message{Status: status})
			in.noteStatus(status)
		}
	}
	if effects.Settle > 0 {
		in.settle(effects.Settle)
	}
	if in.taskWaiting && in.receiver.Queued() > 0 {
		in.taskWaiting = false
		in.wakeTask()
	}
	if effects.Review && in.review != nil {
		in.review()
	}
}

// take swaps the queue for an empty slice. If nothing is queued, the next item will wake the task.
func (in *inbox) take(empty []subscription.Item) ([]subscription.Item, error) {
	in.lock()
	defer in.unlock()
	if in.err != nil {
		return nil, in.err
	}
	items := in.receiver.Take(empty)
	in.taskWaiting = in.taskWaiting || len(items) == 0
	return items, nil
}

// fail makes the task fail the next time it takes items from the inbox.
func (in *inbox) fail(err error) {
	in.lock()
	defer in.unlock()
	if in.err == nil {
		in.err = err
	}
	in.taskWaiting = false
	in.wakeTask()
	if in.review != nil {
		in.review()
	}
}

// helloFor returns the handshake message for a new connection, which resumes at the received positions.
func (in *inbox) helloFor(to *RegisterRecord) hello {
	in.lock()
	defer in.unlock()
	if in.gate != nil {
		in.gate.Reconnect(to.Subtask)
	}
	h := in.hello
	h.Streams, h.Met, h.Over = in.receiver.Positions(), in.receiver.JoinedEra, in.receiver.EndFinal
	h.Snapshot, h.Publisher, h.PublisherSubtask = !in.loaded.Load(), to.Job, to.Subtask
	return h
}

func (in *inbox) connected(c *subscription.Conn) {
	in.lock()
	defer in.unlock()
	in.admitAll()
	if in.gate != nil {
		in.gate.Connected(c)
	} else {
		in.receiver.Connected(c)
	}
}

// admitAll lets all clients connect without waiting for the first publisher subtask.
func (in *inbox) admitAll() {
	in.admit.Do(func() {
		if in.admitted != nil {
			close(in.admitted)
		}
	})
}

func (in *inbox) frame(h frame.Header, payload []byte, from *NettyClientHandler) error {
	in.lock()
	defer in.unlock()
	if in.receiver.EndFinal { // a restarted publisher resends the end of input to at-least-once subscribers
		from.consumed(&h)
	}
	if in.gate != nil {
		return in.gate.Frame(&from.peer, h, payload)
	}
	return in.receiver.Frame(&from.peer, h, payload)
}

func (in *inbox) marker(m *operator.LatencyMarker) {
	in.lock()
	defer in.unlock()
	in.receiver.Marker(m)
}

// subtasksEnded records which publisher subtasks have finished. It returns an error if records of theirs are lost.
func (in *inbox) subtasksEnded(all map[topicwire.StreamID]subscription.End) error {
	in.lock()
	defer in.unlock()
	switch lost := in.receiver.SubtasksEnded(all); {
	case lost == nil:
		return nil
	case lost.Restarted:
		return errRestarted(in.hello.Topic)
	default:
		return errNotRetained("the last records", lost.Stream.Subtask, in.hello.Topic)
	}
}

// reportLosses tells the user of the losses since the last call. It runs on the task's goroutine.
func (in *inbox) reportLosses(ctx *stream.RuntimeContext) {
	in.lock()
	losses := in.receiver.TakeLosses()
	in.unlock()
	for _, l := range losses {
		ctx.ReportMissing(int64(l.Entries), fmt.Errorf(
			"records are missing: subtask %d of topic %q has not kept those up to number %d",
			l.Stream.Subtask, in.hello.Topic, l.Last))
	}
}

// isEndFinal reports whether the end of input is in a final checkpoint.
func (in *inbox) isEndFinal() bool {
	in.lock()
	defer in.unlock()
	return in.receiver.EndFinal
}

// updatePublishers changes the state of the clients. A task that waits for its goodbyes then checks them again.
func (in *inbox) updatePublishers(change func(*subscription.Publishers)) {
	in.lock()
	defer in.unlock()
	change(&in.publishers)
	if in.changed != nil {
		close(in.changed)
		in.changed = nil
	}
	if in.publishers.Leaving() {
		in.wakeTask()
	}
}

// until waits for a condition of the publishers, and reports whether it had to.
func (in *inbox) until(ctx context.Context, holds func(*subscription.Publishers) bool) (delayed bool, err error) {
	for ; ; delayed = true {
		in.mu.Lock()
		if in.changed == nil {
			in.changed = make(chan struct{})
		}
		ok, changed := holds(&in.publishers), in.changed
		in.mu.Unlock()
		if ok {
			return delayed, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return delayed, context.Cause(ctx)
		}
	}
}

func (in *inbox) clientStarted() { in.updatePublishers((*subscription.Publishers).ClientStarted) }
func (in *inbox) clientStopped() { in.updatePublishers((*subscription.Publishers).ClientStopped) }

// setReachable records whether the last attempt to connect to a publisher subtask succeeded.
func (in *inbox) setReachable(subtask int, ok bool) {
	in.updatePublishers(func(p *subscription.Publishers) { p.SetReachable(subtask, ok) })
}

// countConnection adds n, which is 1 or -1, to the number of open connections.
func (in *inbox) countConnection(n int) {
	in.updatePublishers(func(p *subscription.Publishers) { p.Connections += n })
}

// updateTopic applies a registry update. there is false if the topic is not registered.
func (in *inbox) updateTopic(topic *Publisher, there bool) {
	in.updatePublishers(func(p *subscription.Publishers) {
		if !there {
			p.Absent(time.Now())
			return
		}
		ended := 0
		for _, r := range topic.Subtasks {
			if r.End != nil {
				ended++
			}
		}
		in.secret = topic.Secret
		p.Registered(topic.Parallelism, len(topic.Subtasks), ended)
	})
}

// finish records that the source has read all its input. The clients then say goodbye, reconnecting if necessary.
func (in *inbox) finish() {
	in.updatePublishers(func(p *subscription.Publishers) { p.Leave(time.Now()) })
}

func (in *inbox) finished() bool {
	in.lock()
	defer in.unlock()
	return in.publishers.Leaving()
}

func (in *inbox) goodbyesDone() bool {
	in.lock()
	defer in.unlock()
	return in.publishers.Left()
}
