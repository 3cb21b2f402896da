package stream

import (
	"fmt"
	"runtime"

	"google.golang.org/protobuf/proto"

	pb "github.com/flink-go/flink-go/rpc/proto"
)

// ProvisionalReader is for the Readers of a Provisional source. What a reader has read stays provisional until the job that
// sent it cannot take it back any more. The reader keeps the positions that it had in checkpoints for which that is not so, in
// memory and in what Position returns, and says of each what became of it, by RuntimeContext.Settle or RuntimeContext.GoBack.
//
// A reader that begins at a RestoredPosition does so, too, for the checkpoints that it finds there, also if they were settled before.
// Next returns End only when all that was read is settled.
type ProvisionalReader interface {
	Positioner
	// Taken says that the next call of Position is for this checkpoint. It may never be complete; then a later one is.
	// It is called even if the source is not Provisional.
	Taken(checkpoint int64)
	// Held says that a checkpoint is complete and not settled, and that the job goes back behind it only if this source says so: it has no other
	// Provisional one. A notice may be lost.
	Held(checkpoint int64)
}

// Settle says, for a Provisional source, that nothing that this subtask had read when the checkpoint, or an earlier one, was taken
// will be taken back. Any goroutine: while a job stops with a savepoint, which waits for this, its readers are not called.
func (c *RuntimeContext) Settle(checkpoint int64) {
	c.tellOfCheckpoint(&pb.SourceEvent{Event: &pb.SourceEvent_Settled{Settled: &pb.CheckpointSettled{Checkpoint: checkpoint}}})
}

// UpstreamCheckpoint says that another job, which this source reads, has just begun a checkpoint. This job takes its own shortly before the next ones of that job: what
// it has read need not be kept for it then. Only one of its sources is listened to. Any goroutine.
func (c *RuntimeContext) UpstreamCheckpoint() {
	c.tellOfCheckpoint(&pb.SourceEvent{Event: &pb.SourceEvent_Upstream{Upstream: &pb.UpstreamCheckpoint{}}})
}

// GoBack says, for a Provisional source, that this subtask has read what was taken back. The job forgets all checkpoints later than
// this one, which is the latest for which that is not so, and restarts from the latest complete one that is left; 0: from where
// the job began. GoBack waits for the end of this attempt and does not return: it ends the goroutine that called it, which is that of the task or one
// of the reader's own.
func (c *RuntimeContext) GoBack(checkpoint int64) {
	c.tellOfCheckpoint(&pb.SourceEvent{Event: &pb.SourceEvent_Void{Void: &pb.CheckpointVoid{After: checkpoint}}})
	<-c.Context().Done()
	runtime.Goexit()
}

// FinalCheckpoint is the latest checkpoint that was final when this attempt began, RestoredCheckpoint or an earlier one; 0: none. What it covers is
// to be committed at once, the rest when CheckpointListener hears that it is complete.
func (c *RuntimeContext) FinalCheckpoint() int64 {
	restored, _ := c.RestoredCheckpoint()
	return min(restored, c.op.Restored.Final())
}

func (c *RuntimeContext) tellOfCheckpoint(e *pb.SourceEvent) {
	b, err := proto.Marshal(e)
	if err != nil {
		panic(fmt.Sprintf("stream: a SourceEvent cannot be written: %v", err))
	}
	c.op.Task.SendEvent(c.op.Operator, b)
}
