package stream

import (
	"context"
	"fmt"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// CheckpointedFunction is an optional interface for a Processor, rich source, rich sink or Writer whose fields must be
// checkpointed. SnapshotState copies them into operator state, such as a state.OperatorList, and Open restores them:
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
// SnapshotState runs on the task's goroutine between records. An error declines the checkpoint. Data that is already in
// keyed or operator state needs no SnapshotState.
type CheckpointedFunction interface {
	SnapshotState(ctx *SnapshotContext) error
}

// SnapshotContext is passed to SnapshotState and gives access to operator state.
type SnapshotContext struct {
	*RuntimeContext
	barrier *operator.Barrier
	w       snapshot.Writer
}

// CheckpointID is the checkpoint's ID. IDs increase within a job and are never reused.
func (c *SnapshotContext) CheckpointID() int64 { return c.barrier.ID }

// Unbroken is the earliest checkpoint since which no task of the job has restarted. It is 0 if that is unknown, and for
// savepoints.
func (c *SnapshotContext) Unbroken() int64 { return c.barrier.Unbroken }

// Attach adds large unstructured state to the checkpoint, in pieces that later attempts read with Attachments. write
// runs asynchronously on another goroutine, so it must not use anything that the task changes. Its error declines the
// checkpoint, and ctx ends if the checkpoint is aborted.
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

// Attachments returns, for use in Open, the attachments of that name from all subtasks, in subtask order. After a
// rescale, the operator must redistribute them itself.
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

// RestoredParallelism is the operator's parallelism in the restored checkpoint, or 0 if there is none.
func (c *RuntimeContext) RestoredParallelism() int {
	if c.op.Restored == nil {
		return 0
	}
	return len(c.op.Restored.Parts)
}

// CheckpointListener is an optional interface for objects that act on a completed checkpoint, for example by committing
// offsets. It is called on the task's goroutine between records. A notification may be lost, and covers all earlier
// checkpoints. For exactly-once output, implement Transactional instead.
type CheckpointListener interface {
	NotifyCheckpointComplete(checkpoint int64) error
}

// CheckpointAbortListener is for a Writer, Reader, SubtaskReader or Processor that wants to know when a checkpoint has
// failed or expired. A notice may be lost, and may be of a checkpoint that the subtask never saw. The next completed
// checkpoint covers the aborted one, so prepared transactions must be kept.
type CheckpointAbortListener interface {
	NotifyCheckpointAborted(checkpoint int64) error
}

// Checkpointing reports whether the job takes periodic checkpoints.
func (c *RuntimeContext) Checkpointing() bool { return c.op.Checkpointing }

// RestoredCheckpoint is the ID of the checkpoint or savepoint that this attempt resumes from. ok is false if it starts
// without state.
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
