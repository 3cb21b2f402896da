package stream

import (
	"context"
	"fmt"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// CheckpointedFunction is for an object of the program, such as a Processor, a rich sink or source or a Writer, that
// keeps in fields what a checkpoint must have. SnapshotState puts it into handles of operator state (state.OperatorList
// and the like); Open of a later attempt finds it there again:
//
//	func (s *numbers) Open(ctx *stream.RuntimeContext) error {
//		for n := range s.next.All(ctx) { // one element, or none at the first start
//			s.n = n
//		}
//		return nil
//	}
//
//	func (s *numbers) SnapshotState(ctx *stream.SnapshotContext) error {
//		s.next.Set(ctx, []int{s.n})
//		return nil
//	}
//
// It is called on the task's goroutine between two records; after an error there is no such checkpoint. What is kept in
// states already, of a key or not, needs no SnapshotState.
type CheckpointedFunction interface {
	SnapshotState(ctx *SnapshotContext) error
}

// SnapshotContext is what SnapshotState may use: the operator state, above all.
type SnapshotContext struct {
	*RuntimeContext
	barrier *operator.Barrier
	w       snapshot.Writer
}

// CheckpointID is the number of the checkpoint. Numbers rise within a job and are not used again.
func (c *SnapshotContext) CheckpointID() int64 { return c.barrier.ID }

// Unbroken is the first checkpoint since which no task of the job has begun anew; 0: that is not known, or this is a savepoint.
func (c *SnapshotContext) Unbroken() int64 { return c.barrier.Unbroken }

// Attach makes what write adds, in pieces of any content, a part of the checkpoint. write is called soon, on another goroutine, while the
// task goes on: it must use nothing that the task changes. Its error declines the checkpoint; ctx ends when that is aborted. It is for
// large state that is not made of records; later attempts read it with Attachments.
func (c *SnapshotContext) Attach(name string, write func(ctx context.Context, add func([]byte) error) error) {
	section := c.w.Section(snapshot.Section{Operator: c.op.Operator, Kind: snapshot.Raw, Name: attached + name})
	c.w.Later(func(ctx context.Context, block func(int, int, []byte) error) error {
		return write(ctx, func(piece []byte) error { return block(section, 0, piece) })
	})
}

const attached = "attached/"

// Attachment is what a subtask had attached to a checkpoint.
type Attachment struct {
	Subtask int // of the attempt that wrote it
	// Read calls each with all pieces, in order; a piece is valid during the call.
	Read func(each func(piece []byte) error) error
}

// Attachments are, for Open, those of a name that the checkpoint has of all subtasks, in their order. If the parallelism
// has changed, the subtasks share them as they agree.
func (c *RuntimeContext) Attachments(name string) []Attachment {
	var all []Attachment
	// The function returns no error.
	_ = c.op.Restored.Find(snapshot.Raw, attached+name, func(p *snapshot.Part, section int) error {
		all = append(all, Attachment{p.Subtask, func(each func([]byte) error) error {
			return p.Read(section, core.KeyGroupRange{}, func(_ int, piece []byte) error { return each(piece) })
		}})
		return nil
	})
	return all
}

// RestoredParallelism is the parallelism that the operator had in the checkpoint that this attempt goes on from; 0 if there is none.
func (c *RuntimeContext) RestoredParallelism() int {
	if c.op.Restored == nil {
		return 0
	}
	return len(c.op.Restored.Parts)
}

// CheckpointListener is for an object of the program that wants to know when a checkpoint, and with it every earlier one, is
// complete, such as to acknowledge what was read. It is called on the task's goroutine between two records. A notice
// may be lost: a later one stands for it. Whoever makes something visible to others implements Transactional.
type CheckpointListener interface {
	NotifyCheckpointComplete(checkpoint int64) error
}

// CheckpointAbortListener is for a Writer, Reader, SubtaskReader or Processor that wants to know when a checkpoint has
// failed or expired. A notice may be lost, and may be of a checkpoint that the subtask never saw. The next completed
// checkpoint covers the aborted one, so prepared transactions must be kept.
type CheckpointAbortListener interface {
	NotifyCheckpointAborted(checkpoint int64) error
}

// Checkpointing tells whether the job takes checkpoints by itself.
func (c *RuntimeContext) Checkpointing() bool { return c.op.Checkpointing }

// RestoredCheckpoint is the number of the checkpoint or savepoint that this attempt goes on from; ok is false if it
// starts from nothing.
func (c *RuntimeContext) RestoredCheckpoint() (id int64, ok bool) {
	if c.op.Restored == nil {
		return 0, false
	}
	return c.op.Restored.Checkpoint, true
}

// snapshotObject calls SnapshotState of an object that has it.
func (c *RuntimeContext) snapshotObject(w snapshot.Writer, b *operator.Barrier, object any) error {
	if f, ok := object.(CheckpointedFunction); ok {
		c.Enter()
		if err := f.SnapshotState(&SnapshotContext{c, b, w}); err != nil {
			return c.failed("snapshot state", err)
		}
	}
	return nil
}

// snapshot writes the operator state, after object had its say; object may be nil.
func (c *RuntimeContext) snapshot(w snapshot.Writer, b *operator.Barrier, object any) error {
	if err := c.snapshotObject(w, b, object); err != nil || c.states == nil {
		return err
	}
	if err := c.states.Snapshot(c.op.Operator, w); err != nil {
		return c.failed("snapshot state", err)
	}
	return nil
}

// opened says that what is opened has found its operator state.
func (c *RuntimeContext) opened() error {
	if c.states == nil && c.op.Restored == nil {
		return nil
	}
	if err := c.OperatorState().Opened(); err != nil {
		return c.failed("restore operator state", err)
	}
	return nil
}

// completed tells object of a checkpoint if it listens.
func (c *RuntimeContext) completed(checkpoint int64, object any) error {
	l, ok := object.(CheckpointListener)
	if !ok {
		return nil
	}
	c.Enter()
	if err := l.NotifyCheckpointComplete(checkpoint); err != nil {
		return c.failed(fmt.Sprintf("completion of checkpoint %d", checkpoint), err)
	}
	return nil
}

// aborted tells object of an aborted checkpoint if it listens.
func (c *RuntimeContext) aborted(checkpoint int64, object any) error {
	l, ok := object.(CheckpointAbortListener)
	if !ok {
		return nil
	}
	c.Enter()
	if err := l.NotifyCheckpointAborted(checkpoint); err != nil {
		return c.failed(fmt.Sprintf("abort of checkpoint %d", checkpoint), err)
	}
	return nil
}
