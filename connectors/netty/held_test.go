package netty

import (
	"slices"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// A publisher's checkpoint omits records that all subscriber subtasks hold in a complete checkpoint, provided they were
// sent before this checkpoint and after the last restart. The live log retains them until they are acknowledged.
func TestCheckpointOmitsHeldRecords(t *testing.T) {
	r := newRig(t, nil)
	job := core.NewJobID()
	var subtasks [2]*client
	for i := range subtasks {
		subtasks[i] = r.subscribe("billing", func(h *hello) {
			h.Job, h.Subtask, h.Parallelism, h.Delivery, h.Start.Earliest = job, i, 2, ExactlyOnce, true
		})
	}
	r.until("it has come", func() bool { return len(r.handlers) == 2 })
	r.write(1000)
	says := func(subtask int, in topicwire.Holding) {
		r.mu.Lock()
		h := r.subscribers["billing"].connected[subtask]
		r.mu.Unlock()
		in.Streams = []topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{{From: 2 * subtask, To: 2 * (subtask + 1), Generation: 1, Number: 600}}}}
		r.recordHold(h, &in)
	}
	has := func(what string, checkpoint, unbroken int64, want uint64) *serverSnapshot {
		t.Helper()
		s := r.snapshot(checkpoint, unbroken)
		if got := s.streams[0].entries[0].from; got != want {
			t.Errorf("%s: the log of the checkpoint begins with record %d, want %d", what, got, want)
		}
		return s
	}
	has("nothing is held", 5, 3, 1).release()
	says(0, topicwire.Holding{Checkpoint: 7, From: 4, To: 5})
	has("one subtask has told", 6, 3, 1).release()
	says(1, topicwire.Holding{Checkpoint: 7, From: 3, To: 5})
	has("all have told", 7, 3, 601).release()
	has("a subtask of the publisher has begun anew since", 8, 4, 1).release()
	has("it is a savepoint", 9, 0, 1).release()
	says(0, topicwire.Holding{Checkpoint: 8, From: 9, To: 10})
	says(1, topicwire.Holding{Checkpoint: 8, From: 9, To: 9})
	has("a stream was read beyond the checkpoint", 10, 3, 1).release()
	if first := r.journals[0].entries[0].from; first != 1 {
		t.Errorf("the log begins with record %d before anything is acknowledged", first)
	}

	from := has("all were read before it", 11, 3, 601)
	if at := from.subscribers[0].Positions[0].Shares; !slices.Equal(at, []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 600}}) {
		t.Errorf("the subscriber is known to have %v", at)
	}
	r.restart(from, 2)
	for _, c := range subtasks {
		c.leave()
	}
	again := r.subscribe("billing", func(h *hello) { h.Job, h.Delivery, h.Attempt, h.Restored = job, ExactlyOnce, 1, true })
	again.read(t, 400, false)
	if again.got[0] != 601 {
		t.Errorf("it goes on with record %d", again.got[0])
	}
}

// A subscriber is notified of each publisher checkpoint except the first it sees, which may have started long ago.
func TestSubscriberIsNotifiedOfCheckpoints(t *testing.T) {
	r := newRig(t, nil)
	c := r.client("billing", func(h *hello) { h.Delivery, h.Start.Earliest = ExactlyOnce, true })
	heard := 0
	c.onBarrier = func() { heard++ } // called under the inbox lock
	c.connect(r)
	// A late welcome has the first checkpoint's final line, which would end the wait before a frame has named it.
	c.until(r, "it has connected", func(*subscription.Received) bool { return true })
	for checkpoint := range int64(4) {
		r.write(100)
		r.snapshot(checkpoint+1, 0).release()
		r.complete(checkpoint + 1)
		c.until(r, "the checkpoint is final", func(got *subscription.Received) bool { return got.Final == r.next })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if heard != 3 {
		t.Errorf("it has heard of %d checkpoints after the first, want 3", heard)
	}
}
