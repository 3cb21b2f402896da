package netty

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// restart simulates a publisher failover: it restores a checkpoint as a new generation on a new port.
func (r *rig) restart(from *serverSnapshot, generation int64) {
	r.t.Helper()
	r.close()
	var pieces [][]byte
	if err := from.write(r.t.Context(), func(b []byte) error { pieces = append(pieces, slices.Clone(b)); return nil }); err != nil {
		r.t.Fatal(err)
	}
	log := restoredLog{maxMemory: r.cfg.memory / 2, dir: r.cfg.dir}
	defer log.close()
	state, journals, err := log.read(stream.Attachment{Read: func(each func([]byte) error) error {
		for _, b := range pieces {
			if err := each(b); err != nil {
				return err
			}
		}
		return nil
	}}, true)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, j := range journals {
		j.begin(generation)
	}
	cfg := r.cfg
	cfg.generation = generation
	if cfg.listener, err = new(net.ListenConfig).Listen(r.t.Context(), "tcp", "127.0.0.1:0"); err != nil {
		r.t.Fatal(err)
	}
	r.NettyServer, r.next = newServer(context.Background(), cfg, journals, state.Subscribers), journals[0].last()
	r.t.Cleanup(r.close)
}

// until waits for a condition on the received state, which it evaluates under the lock.
func (c *client) until(r *rig, what string, ok func(*subscription.Received) bool) {
	r.t.Helper()
	r.until(what, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		got := c.receiver.Streams[topicwire.StreamID{}]
		return got != nil && ok(got)
	})
}

// has waits until the client has received all records up to number n.
func (c *client) has(r *rig, n uint64) {
	r.t.Helper()
	c.until(r, "all was received", func(got *subscription.Received) bool { return topicwire.MinNumber(got.Shares) == n })
}

// The publisher fails twice while a subscriber subtask that is in no checkpoint stays disconnected. The second attempt
// invalidates that subtask's records, and the third must still report this, although all other clients have moved on.
func TestPositionFromBeforeTwoFailures(t *testing.T) {
	r := newRig(t, nil)
	known := r.subscribe("known", nil)
	r.until("the known subscriber has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	first := r.snapshot(1, 0)
	job := core.NewJobID()
	var subtasks [2]*client
	for i := range subtasks {
		subtasks[i] = r.subscribe("new", func(h *hello) {
			h.Job, h.Subtask, h.Parallelism, h.Delivery, h.Start.Earliest = job, i, 2, ExactlyOnce, true
		})
	}
	r.until("both subtasks have come", func() bool { return len(r.handlers) == 3 })
	r.write(200)
	subtasks[1].has(r, 300)

	r.restart(first, 2)
	r.write(400)
	r.restart(r.snapshot(2, 0), 3)
	subtasks[0].connect(r)
	known.connect(r)
	r.until("all but one have come", func() bool { return len(r.handlers) == 2 })
	r.mu.Lock()
	h := r.subscribers["known"].connected[0]
	r.mu.Unlock()
	r.acknowledge(h, []topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{{From: 0, To: 4, Generation: 3, Number: 500}}}})
	r.snapshot(3, 0)
	had := subtasks[1].helloFor(r.record()).Streams
	subtasks[1].connect(r)
	subtasks[1].until(r, "the last one has come", func(got *subscription.Received) bool { return got.Generation == 3 })
	subtasks[1].until(r, "it hears that records after 100 were taken back", func(got *subscription.Received) bool { return !topicwire.AllValid(got.Generations, had[0].Shares) })
}

// An at-least-once subscriber may acknowledge rolled-back records if its checkpoint completes after the rollback. The
// publisher must retain their replacements, which the subscriber has yet to read.
func TestAcknowledgingRolledBackRecordsKeepsReplacements(t *testing.T) {
	r := newRig(t, nil)
	c := r.subscribe("late", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	first := r.snapshot(1, 0)
	r.write(100)
	c.has(r, 200)
	r.restart(first, 2)
	c.connect(r)
	r.until("it has come again", func() bool { return len(r.handlers) == 1 })
	r.write(200)
	r.mu.Lock()
	h := r.subscribers["late"].connected[0]
	r.mu.Unlock()
	r.acknowledge(h, []topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 200}}}})
	c.leave()
	c.receiver.Streams[topicwire.StreamID{}].Shares = []topicwire.Share{{From: 0, To: 4, Generation: 2, Number: 100}} // its task resumes from the next checkpoint
	c.connect(r)
	c.has(r, 300)
}

// A journal keeps a bounded number of generations and omits redundant ones. It refuses a position older than that
// history instead of assuming that it is valid.
func TestGenerationsAreBounded(t *testing.T) {
	j := newJournal(topicwire.StreamID{})
	for g := range int64(3 * maxGenerations) {
		j.begin(g + 1)
	}
	if len(j.generations) != 1 || j.forgotten != 0 {
		t.Errorf("after attempts that all began at 0 there are %d generations, the oldest is after %d", len(j.generations), j.forgotten)
	}
	for g := range int64(3 * maxGenerations) {
		j.next += 10
		j.begin(1000_000 + g)
	}
	if len(j.generations) != maxGenerations {
		t.Errorf("there are %d generations, want %d", len(j.generations), maxGenerations)
	}
	again := j.state()
	j = again.journal()
	r := newRig(t, func(c *serverConfig) { c.generation = 2000_000 })
	r.mu.Lock()
	r.journals[0] = j
	r.mu.Unlock()
	c := r.subscribe("late", func(h *hello) { h.Delivery = ExactlyOnce })
	c.until(r, "it has come", func(*subscription.Received) bool { return true })
	c.leave()
	c.receiver.Streams[topicwire.StreamID{}].Shares = []topicwire.Share{{From: 0, To: 4, Generation: 1000_000, Number: 10}}
	c.connect(r)
	c.ended.Wait()
	if refused, ok := errors.AsType[*refusedError](c.err); !ok || refused.why != topicwire.RefusedGone || !strings.Contains(refused.reason, "has failed more than") {
		t.Errorf("the subscriber was told %v", c.err)
	}
}

// A sealed journal's shortened history still tells subscribers whether their positions are valid.
func TestEndedStreamsAreRemembered(t *testing.T) {
	var all []*journal
	for subtask := range 20 {
		j := newJournal(topicwire.StreamID{Subtask: subtask})
		for g := range int64(50) {
			j.begin(g + 1)
			j.next += 10
		}
		j.begin(51) // this generation writes nothing
		j.sealed = true
		all = append(all, j)
	}
	if all = forgetEnded(all, 10); len(all) != 20 {
		t.Fatalf("%d of 20 streams are left, of whose end nobody has heard", len(all))
	}
	j := all[0]
	j.begin(60)
	for _, x := range []struct {
		at   topicwire.Share
		want uint64
	}{{topicwire.Share{Generation: 50, Number: 500}, 500}, {topicwire.Share{Generation: 51, Number: 500}, 500}, {topicwire.Share{Generation: 51, Number: 510}, 500}, {topicwire.Share{Generation: 49, Number: 500}, 490}} {
		if got := topicwire.ValidUpTo(j.generations, &x.at); got != x.want || len(j.generations) > 2 {
			t.Errorf("of record %d of generation %d all up to %d holds, want %d; there are %d generations", x.at.Number, x.at.Generation, got, x.want, len(j.generations))
		}
	}
	for era := range int64(30) {
		all = append([]*journal{{id: topicwire.StreamID{Era: era + 1}, next: 1, sealed: true}}, all...)
	}
	if all = forgetEnded(all, 10); len(all) != 10 || all[9].id.Era != 21 {
		t.Errorf("%d streams are left, want the latest 10", len(all))
	}
}

// Rolled-back frames that the task has not read yet are discarded, including Line frames that refer to them. The task
// then reads nothing invalid and need not roll back.
func TestUnreadRecordsAreDiscardedOnRollback(t *testing.T) {
	r := newRig(t, nil)
	c := r.subscribe("slow", func(h *hello) { h.Delivery = ExactlyOnce })
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	first := r.snapshot(1, 0)
	r.write(100)
	c.has(r, 200)
	r.complete(1) // sends a Line frame with the final line and the sent position
	c.until(r, "record 100 is final", func(got *subscription.Received) bool { return got.Final == 100 })
	r.restart(first, 2)
	c.connect(r)
	c.until(r, "it is connected again", func(got *subscription.Received) bool { return got.Generation == 2 })
	items, err := c.take(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range items {
		if last := i.Head.Seq + uint64(max(i.Head.Records, 1)) - 1; i.Kind == subscription.Frame && i.From.Generation == 1 && last > 100 {
			t.Errorf("the task reads a %s frame up to record %d, those after 100 were taken back", i.Head.Kind, last)
		}
	}
}

// A restored publisher retains records for a subscriber that joined after its checkpoint, until that reconnects.
func TestRecordsAreRetainedForUncheckpointedSubscriber(t *testing.T) {
	r := newRig(t, nil)
	r.write(100)
	first := r.snapshot(1, 0)
	c := r.subscribe("new", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	c.has(r, 200)
	r.mu.Lock()
	r.cfg.graceUntil = time.Now().Add(time.Hour)
	r.mu.Unlock()
	r.restart(first, 2)
	r.write(1000)
	r.restart(r.snapshot(2, 0), 3) // the publisher fails again before the subscriber reconnects
	r.write(1000)
	if r.finished() {
		t.Error("a publisher whose input has ended would not wait for it")
	}
	c.connect(r)
	c.has(r, 2100)
}

// Records retained during the reconnect grace period are never spilled.
func TestGracePeriodDoesNotSpill(t *testing.T) {
	r := newRig(t, func(c *serverConfig) { c.memory, c.graceUntil = 64<<10, time.Now().Add(time.Hour) })
	r.write(100_000)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.spilling || r.spill != nil || r.memory == 0 || r.memory > r.cfg.memory {
		t.Errorf("%d bytes are in memory, want some and at most %d; on disk: %t", r.memory, r.cfg.memory, r.spilling || r.spill != nil)
	}
}

// A restored log that is larger than the memory buffer is spilled while it is read.
func TestLogIsRestoredToDisk(t *testing.T) {
	const records = 1_000_000
	r := newRig(t, func(c *serverConfig) { c.memory = 64 << 10 })
	c := r.subscribe("away", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	c.has(r, 100)
	c.leave()
	r.until("it is away", func() bool { return len(r.handlers) == 0 })
	r.write(records - 100)
	r.restart(r.snapshot(1, 0), 2)
	r.mu.Lock()
	memory, disk := r.memory, r.disk
	r.mu.Unlock()
	if memory > r.cfg.memory || disk < 8*(records-10_000) {
		t.Errorf("%d bytes are in memory and %d on disk, want at most %d in memory", memory, disk, r.cfg.memory)
	}
	c.connect(r)
	c.read(t, records, true)
	r.until("all was dropped", func() bool { return r.memory == 0 && r.disk == 0 })
}

// Generation IDs rise even when the publisher moves to a registry with lower revisions.
func TestGenerationsRiseAcrossRegistries(t *testing.T) {
	last := int64(0)
	for _, revision := range []int64{7, 5000, 5001, 30, 31, 9000, 2, 3} {
		g := generationAt(revision, last)
		if g <= last {
			t.Errorf("revision %d gives generation %d, after %d", revision, g, last)
		}
		last = g
	}
}
