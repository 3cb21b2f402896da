package task

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/transport/frame"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/statefile"
)

// phase says what keeps a task from reading its input as usual. Only the task's goroutine uses it.
type phase struct {
	yielding bool     // an operator waits in the middle of a record
	later    []func() // checkpoint events deferred until that record is done

	halted  int64    // ID of the stop-with-savepoint that the task has halted for, or 0
	delayed []func() // actions deferred while the task is halted
	drained bool     // the final watermark was emitted before that savepoint
	stopped bool     // that savepoint has completed

	inputEnded    bool // the input has ended, and End was sent downstream
	restoredEnded bool // the input had ended, or the subtask had finished, in the restored checkpoint
}

// TriggerCheckpoint starts a checkpoint at a task that has no running upstream task. If input is still queued, the task
// reads it before the snapshot. The call does not block and is safe from any goroutine.
func (t *Task) TriggerCheckpoint(b *operator.Barrier) {
	if b.Unaligned || b.AlignedTimeout > 0 {
		t.gate.Barrier().Announce(b.ID)
	}
	t.event(func() {
		if h := t.phase.halted; h != 0 && b.ID > h {
			t.aborted(h, errors.New("a later checkpoint began")) // The abort notification was lost.
		} else if h != 0 && b.ID != h {
			t.snapshots.decline(b, errors.New("the task has stopped for a savepoint"))
			return
		}
		t.barriers.trigger(b)
	})
}

// CheckpointStored reports a checkpoint that is complete but provisional: nothing is committed, but later checkpoints
// may share its files. held means that only one source can still make the job roll back past it. The call does not
// block and is safe from any goroutine.
func (t *Task) CheckpointStored(checkpoint int64, held bool) {
	t.event(func() {
		t.snapshots.stored(checkpoint)
		for i, n := range t.nodes {
			if h, ok := n.instance.Lifecycle.(operator.Holder); ok && held {
				t.active = int32(i)
				h.CheckpointHeld(checkpoint)
			}
		}
	})
}

// CheckpointCompleted tells the task to commit a completed checkpoint and all earlier ones. If stop is set, it was a
// stop-with-savepoint and the task ends. The call does not block and is safe from any goroutine.
func (t *Task) CheckpointCompleted(checkpoint int64, stop bool) {
	t.event(func() { t.completed(checkpoint, stop) })
	t.completions.Notify(checkpoint)
}

// CheckpointAborted reports a failed checkpoint. The call does not block and is safe from any goroutine.
func (t *Task) CheckpointAborted(checkpoint int64, cause error) {
	t.gate.Barrier().Pass(checkpoint)
	t.snapshots.cancel(checkpoint, cause) // Cancel right away, since the task may be blocked on the storage.
	t.event(func() {
		t.aborted(checkpoint, cause)
		t.announceAbort(checkpoint)
	})
}

// event runs fn on the task's goroutine, but not while an operator yields in the middle of a record.
func (t *Task) event(fn func()) { t.gate.Run(t.notice(fn)) }

// notice wraps fn in a mailbox action that is deferred while an operator yields in the middle of a record.
func (t *Task) notice(fn func()) func() {
	return func() {
		if t.phase.yielding {
			t.phase.later = append(t.phase.later, fn)
			return
		}
		fn()
	}
}

// action runs fn on the task's goroutine for an operator. Since fn may emit records, it is deferred while the task is
// halted for a stop-with-savepoint.
func (t *Task) action(index int, fn func()) {
	t.gate.Run(func() {
		if t.phase.halted != 0 {
			t.phase.delayed = append(t.phase.delayed, fn)
			return
		}
		fn()
		t.ran(index)
	})
}

// events runs the checkpoint events that were deferred during a yield.
func (t *Task) events() {
	for len(t.phase.later) > 0 {
		fn := t.phase.later[0]
		t.phase.later = t.phase.later[1:]
		fn()
	}
}

// message passes an input message through the barrier aligner, and delivers it unless its channel is blocked.
func (t *Task) message(m *operator.Message) {
	v := t.barriers.align.message(m, t.elapsed(), t.meter.bytesIn())
	switch {
	case !v.read:
		if t.barriers.flight != nil {
			t.barriers.overtaken(m)
		}
	case !t.phase.restoredEnded:
		t.read(m)
		t.phase.inputEnded = t.phase.inputEnded || m.Kind == frame.End && t.source == nil && t.inputEnded()
	case m.Kind == frame.Data:
		t.unwind(core.E("restore task", core.Invalid, t.vertex.Name, errEnded))
	}
	t.barriers.apply(v)
	if t.barriers.postponed && (m.Kind == frame.Barrier || m.Kind == frame.End) {
		t.barriers.lookAhead()
	}
}

// awaiter is an operator whose work in progress some checkpoints must not contain. It may block and emit.
type awaiter interface{ AwaitPending(b *operator.Barrier) }

func (t *Task) passBarrier(b *operator.Barrier) {
	if b.Kind == operator.Drain && !t.phase.inputEnded {
		t.drain()
	}
	for i, n := range t.nodes {
		a, ok := n.instance.Lifecycle.(awaiter)
		if ok {
			t.active = int32(i)
			a.AwaitPending(b)
		}
	}
	if b.Kind.Stops() && !t.phase.inputEnded {
		t.halt(b)
	}
	for i, n := range t.nodes {
		if f, ok := n.instance.Lifecycle.(operator.Forwarder); ok {
			t.active = int32(i)
			f.BeforeBarrier()
		}
	}
	for _, o := range t.outputs {
		o.Barrier(b)
	}
	t.restartChanges(b.ID)
	t.gate.Barrier().Pass(b.ID)
	for i, n := range t.nodes {
		if k := n.keyedState(); k != nil && b.Preloading && b.Kind.Stops() {
			t.active = int32(i)
			state.WriteBack(k)
		}
	}
}

func (t *Task) finishedSnapshot() *pb.TaskSnapshot {
	if len(t.nodes) > 0 {
		return nil
	}
	return &pb.TaskSnapshot{Subtask: int32(t.cfg.Attempt.Subtask), Finished: true, Accumulators: t.snapshotAccumulators()}
}

// keyedState returns the operator's backend, or nil if it has no keyed state. A restore gives every operator a backend.
// On disk, even an empty one would be recorded as state.
func (n *node) keyedState() *keyed.Backend {
	if k := n.context.Keyed(); k != nil && (n.stream.Stateful || len(k.States()) > 0) {
		return k
	}
	return nil
}

// beginIncremental begins the snapshots of all keyed state if it is on the heap and the checkpoint can be incremental.
func (t *Task) beginIncremental(c *contribution) bool {
	w, ok := c.snapshot.(*statefile.Writer)
	if !ok || t.snapshots.disk != nil {
		return false
	}
	var heaps []statefile.Heap
	for i, n := range t.nodes {
		if k := n.keyedState(); k != nil {
			heaps = append(heaps, statefile.Heap{Operator: t.vertex.Operators[i].ID, Backend: k})
		}
	}
	captures := t.snapshots.chain.Snapshot(w, c.barrier, heaps)
	for _, capture := range captures {
		c.add(capture)
	}
	return captures != nil
}

func (t *Task) writeState(c *contribution) error {
	incremental := t.beginIncremental(c)
	t.writeInputState(c.snapshot)
	for i, n := range t.nodes {
		t.active = int32(i)
		if k := n.keyedState(); k != nil && !incremental {
			state.WriteThrough(k, c.barrier.Preloading)
			capture, err := k.Snapshot(t.vertex.Operators[i].ID, c.snapshot, c.barrier.Canonical)
			if err != nil {
				return fmt.Errorf("operator %q: keyed state: %w", n.stream.Name, err)
			}
			c.add(capture)
		}
		if s, ok := n.instance.Lifecycle.(operator.Snapshotter); ok {
			if err := s.Snapshot(c.snapshot, c.barrier); err != nil {
				return fmt.Errorf("operator %q: %w", n.stream.Name, err)
			}
		}
	}
	c.epoch = t.epochs.Part()
	// This comes last, since functions may update accumulators in SnapshotState.
	c.accumulators = t.snapshotAccumulators()
	return nil
}

// encode calls the input's Encode and turns a panic into an error. Records that stay in the process may not be
// serializable.
func (t *Task) encode(m *operator.Message, begun bool, emit func(frame []byte)) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a record in flight to %s cannot be encoded: %v", t.vertex.Name, p)
		}
	}()
	return t.inputs[m.Input].Encode(m, begun, emit)
}

func (t *Task) readsInput() bool { return !t.phase.restoredEnded && t.phase.halted == 0 }

// completed tells the operators to commit everything up to a completed checkpoint.
func (t *Task) completed(checkpoint int64, stop bool) {
	for i, n := range t.nodes {
		c, ok := n.instance.Lifecycle.(operator.Committer)
		if !ok {
			continue
		}
		t.active = int32(i)
		if err := c.CheckpointCompleted(checkpoint); err != nil {
			t.unwind(t.failureOf(n, fmt.Errorf("commit checkpoint %d: %w", checkpoint, err)))
		}
	}
	t.snapshots.stored(checkpoint)
	t.changes.final, t.changes.touched = max(t.changes.final, checkpoint), true
	if stop && (t.phase.halted == checkpoint || t.phase.inputEnded) {
		t.phase.stopped = true
	}
}

// announceAbort tells the operators that a checkpoint has failed.
func (t *Task) announceAbort(checkpoint int64) {
	for i, n := range t.nodes {
		if a, ok := n.instance.Lifecycle.(operator.Aborter); ok {
			t.active = int32(i)
			if err := a.CheckpointAborted(checkpoint); err != nil {
				t.unwind(t.failureOf(n, err))
			}
		}
	}
}

// aborted cleans up after a failed checkpoint, and resumes the task if it had halted for it.
func (t *Task) aborted(checkpoint int64, cause error) {
	t.barriers.abort(checkpoint, cause)
	if t.phase.halted == checkpoint {
		t.resume(cause)
	}
}

// halt pauses processing after the barrier of a stop-with-savepoint. Network failures are deferred meanwhile, because
// neighboring tasks may learn of the savepoint's completion first and shut down.
func (t *Task) halt(b *operator.Barrier) {
	t.phase.halted = b.ID
	t.mu.Lock()
	t.deferFailures = true
	t.mu.Unlock()
}

// drain advances event time to the final watermark.
func (t *Task) drain() {
	t.phase.drained = true
	for _, s := range t.sinks {
		s.Watermark(operator.MaxWatermark)
	}
	for _, in := range t.inputs {
		if !in.Ended() {
			in.Resume(operator.MaxWatermark)
		}
	}
}

// resume continues processing after a stop-with-savepoint has failed. A task that has already drained fails instead.
func (t *Task) resume(cause error) {
	id := t.phase.halted
	t.phase.halted = 0
	t.mu.Lock()
	t.deferFailures = false
	lost := t.deferredFailure
	t.deferredFailure = nil
	t.mu.Unlock()
	if lost != nil {
		t.unwind(lost)
	}
	if t.phase.drained {
		t.unwind(core.E("drain task", core.Unavailable, t.cfg.Attempt.String(), fmt.Errorf(
			"savepoint %d failed after event time had ended, the job resumes from its latest checkpoint: %w", id, cause)))
	}
	delayed := t.phase.delayed
	t.phase.delayed = nil
	for _, fn := range delayed {
		fn()
	}
}

// awaitStopOutcome blocks until the savepoint that the task has halted for completes or fails. Messages that arrive
// meanwhile stay in the inbox.
func (t *Task) awaitStopOutcome() {
	for t.phase.halted != 0 && !t.phase.stopped {
		if slices.ContainsFunc(t.inbox.unread(), t.upstreamResumed) {
			t.aborted(t.phase.halted, errors.New("its upstream tasks resumed"))
			return
		}
		t.waitWithoutEmitting()
		t.inbox.takeMore()
		t.act(t.gate.Actions())
	}
}

// upstreamResumed reports whether m shows that its producer has resumed after a failed stop-with-savepoint. Otherwise
// only end-of-channel messages and barriers up to the savepoint's own can follow.
func (t *Task) upstreamResumed(m operator.Message) bool {
	switch m.Kind {
	case frame.End:
		return false
	case frame.Barrier:
		return m.Arg > t.phase.halted
	default:
		return true
	}
}

// waitWithoutEmitting waits for messages and actions. It fires no timers and reads no records, since the task must not
// emit anything.
func (t *Task) waitWithoutEmitting() {
	if !t.snapshots.capturing() {
		t.publish()
		t.meter.idling(true)
		t.gate.Wait(time.Time{})
		t.meter.idling(false)
	}
}

// waitAndRunActions waits like waitWithoutEmitting, then refills the inbox and runs the mailbox actions.
func (t *Task) waitAndRunActions() {
	t.waitWithoutEmitting()
	t.act(t.inbox.take())
}

// uncommitted reports whether an operator has output that only a completed checkpoint can commit.
func (t *Task) uncommitted() bool {
	return slices.ContainsFunc(t.nodes, func(n *node) bool {
		c, ok := n.instance.Lifecycle.(operator.Committer)
		return ok && c.Uncommitted()
	})
}

// awaitFinalCommit runs after the end of input. It waits until the task's pending output is committed and its snapshots
// are durable. Timers no longer fire.
func (t *Task) awaitFinalCommit() {
	if t.phase.stopped {
		return
	}
	t.phase.inputEnded = true
	t.changed()
	t.events() // Run the events that were deferred while operators yielded in End.
	requested := false
	for {
		waits := t.cfg.Checkpointing.Periodic && !t.phase.stopped && t.uncommitted()
		if !waits && !t.snapshots.busy() && t.barriers.flight == nil {
			return
		}
		if waits && !requested {
			requested = true
			t.snapshots.report(CheckpointReport{Waits: true})
		}
		if t.inbox.empty() {
			t.waitAndRunActions()
		}
		for !t.inbox.empty() {
			t.message(t.inbox.next()) // Producers that also wait for a final checkpoint still send barriers.
		}
	}
}
