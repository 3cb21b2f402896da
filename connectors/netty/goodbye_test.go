package netty

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/flink-go/flink-go/core"
)

// scriptedWatch is a registry whose Watch runs a script.
type scriptedWatch struct {
	RegisterServerHandler
	script func(changed func(Publisher, bool))
}

func (w scriptedWatch) Watch(_ context.Context, _ string, changed func(Publisher, bool)) error {
	w.script(changed)
	return nil
}

// A publisher that restarts after a source's goodbye may restore a state in which that source still reads. It would
// wait for the source until the subscriber timeout, so the source says goodbye to the new attempt too.
func TestGoodbyeReachesARestartedPublisher(t *testing.T) {
	attempts := make([]*rig, 2)
	for i := range attempts {
		// At most once, a publisher acknowledges a goodbye without waiting for a checkpoint.
		attempts[i] = newRig(t, func(c *serverConfig) { c.generation, c.delivery = int64(i+1), AtMostOnce })
	}
	in := attempts[0].client("billing", func(h *hello) { h.Delivery = AtMostOnce }).inbox
	in.wakeTask = func() {}
	in.finish()
	dial := in.dial
	var dialed atomic.Value
	in.dial = func(ctx context.Context, address string, secret []byte) (net.Conn, error) {
		dialed.Store(address)
		return dial(ctx, address, secret)
	}
	source := &NettySource[uint64]{in: in}
	source.handler = scriptedWatch{script: func(changed func(Publisher, bool)) {
		for i, r := range attempts {
			p := Publisher{
				Subtasks:    []RegisterRecord{*r.record()},
				Parallelism: 1,
			}
			changed(p, true)
			r.until("the publisher acknowledges the goodbye", in.goodbyesDone)
			source.clients.Wait()
			if dialed.Load() != r.record().address() {
				t.Errorf("attempt %d of the publisher got no goodbye", i)
			}
		}
	}}
	in.clientStarted() // the watch counts as a client until its first result
	source.watch(t.Context())
	if in.err != nil {
		t.Error(in.err)
	}
}

// sayGoodbye connects a subtask that has finished reading, and waits until the publisher has received its goodbye.
func (r *rig) sayGoodbye(job core.JobID, subtask int, again bool) *client {
	c := r.client("billing", func(h *hello) { h.Job, h.Subtask, h.Parallelism = job, subtask, 2 })
	c.wakeTask, c.receiver.EndFinal = func() {}, again
	c.finish()
	c.connect(r)
	r.until("the goodbye", func() bool {
		x := r.subscribers["billing"]
		return x != nil && x.Done[subtask]
	})
	return c
}

// A subtask that has missed the answer to its goodbye repeats it, although the others have ended.
func TestRepeatedGoodbyeDoesNotKeepThePublisher(t *testing.T) {
	r, job := newRig(t, nil), core.NewJobID()
	confirm := func(checkpoint int64) {
		r.snapshot(checkpoint, 0).release()
		r.complete(checkpoint)
		r.until("all have left", func() bool { return len(r.handlers) == 0 })
	}
	r.sayGoodbye(job, 0, false)
	confirm(1)
	if r.finished() {
		t.Error("the publisher does not wait for the second subtask")
	}
	r.sayGoodbye(job, 1, false)
	confirm(2)
	r.sayGoodbye(job, 1, true)
	confirm(3)
	if !r.finished() {
		t.Error("the publisher waits for a subtask that has ended")
	}
}

// A publisher that ended earlier could fail and restore a state in which it waits for the last subtask.
func TestPublisherEndsWhenACheckpointHasAllGoodbyes(t *testing.T) {
	r, job := newRig(t, nil), core.NewJobID()
	for subtask := range 2 {
		r.sayGoodbye(job, subtask, false)
		r.snapshot(int64(subtask+1), 0).release()
	}
	r.complete(1)
	if r.finished() {
		t.Error("the publisher ends before the second goodbye is stored")
	}
	r.complete(2)
	if !r.finished() {
		t.Error("the publisher does not end")
	}
}
