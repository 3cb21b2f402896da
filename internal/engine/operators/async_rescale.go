package operators

import (
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/serde"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// This file keeps each key in order when Async is restored with another parallelism. A pending call follows its key if
// that is known. Otherwise the barrier waits for it, so that there is nothing to move.

// Route is what the plan knows of how the records of an input are divided among the subtasks.
type Route struct {
	Key *Key // the owner of its key group gets a record; nil if there is no such key, or it is unknown
	// Sticky says that related records come to one subtask, and that a rescale can change which one that is.
	Sticky bool
	// Ordered says that a keyed sink relies on their order, and Placed that ReinterpretAsKeyed relies on their subtask.
	Ordered, Placed bool
	// Awaited says that they lead from a pushed input to a view, which must have their results at the next barrier.
	Awaited bool
}

// savepointPatience limits the wait for calls on whose order nothing is known to rely, so that a job can be stopped or
// upgraded while the service that it calls is down.
const savepointPatience = 5 * time.Second

// blockNumbers returns the function that numbers the block of a record in a checkpoint: its key group plus one, or 0
// without a key. The group is stored so that all restoring subtasks agree on it, even if the key is random.
func (b *Base) blockNumbers(selector *Key) (func(v any) int, error) {
	if selector == nil {
		return func(any) int { return 0 }, nil
	}
	hasher, err := serde.HasherOf(selector.Type)
	key := rawmem.NewScratch(selector.Type)
	return func(v any) int {
		selector.Select(key, v)
		return 1 + core.KeyGroup(hasher.Hash(key), b.Op.MaxParallelism)
	}, err
}

// heirs returns the function that chooses the subtask for each stored record in turn, by the number of its block.
func (n *asyncOperator) heirs() func(block int) int {
	op, dealt := n.base.Op, 0
	return func(block int) int {
		if block > 0 {
			return core.SubtaskOfKeyGroup((block-1)%op.MaxParallelism, op.MaxParallelism, op.Parallelism)
		}
		if dealt == 0 && op.Subtask == 0 && op.Parallelism > 1 && n.subtaskMatters() {
			op.Log.Warn("calls that were pending in the checkpoint have no key to follow, so later records may " +
				"overtake them: if their order matters, put a KeyBy directly before Async")
		}
		dealt++
		return (dealt - 1) % op.Parallelism
	}
}

// subtaskMatters reports whether the output can show which subtask has repeated a call.
func (n *asyncOperator) subtaskMatters() bool {
	route := n.base.Inputs[0].Route
	return route.Sticky && (n.call.Ordered || route.Placed)
}

// AwaitPending emits the results of the calls that could not follow their key in a rescale. It does so for savepoints
// and moves, and for every checkpoint if an operator downstream relies on it.
func (n *asyncOperator) AwaitPending(b *operator.Barrier) {
	route := n.base.Inputs[0].Route
	switch {
	case route.Awaited:
		n.awaitCalls(nil)
	case route.Key != nil || !n.subtaskMatters():
	case route.Ordered || route.Placed:
		n.awaitCalls(nil)
	case b.Kind != operator.Checkpoint:
		n.awaitCalls(time.After(savepointPatience))
	}
}

// BeforeBarrier implements operator.Forwarder, for what the chain has emitted since AwaitPending.
func (n *asyncOperator) BeforeBarrier() {
	if n.base.Inputs[0].Route.Awaited {
		n.awaitCalls(nil)
	}
}

// awaitCalls waits until nothing is under way. It cannot yield to the mailbox, from which the barrier may have come.
func (n *asyncOperator) awaitCalls(giveUp <-chan time.Time) {
	if n.again != nil {
		n.resume(false)
	}
	for !n.queue.empty() || n.again != nil {
		var timeout <-chan time.Time
		if n.alarm != nil {
			timeout = time.After(n.alarmAt.Sub(n.base.Op.Task.Now()))
		}
		select {
		case <-n.anyFinished:
		case <-n.life.Done():
		case <-timeout:
			n.alarm()
			n.expireSlots()
		case <-giveUp:
			return
		}
		failIfCanceled(n.base.Op.Task)
		n.collectFinished()
	}
}
