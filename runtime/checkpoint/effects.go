package checkpoint

import pb "github.com/flink-go/flink-go/rpc/proto"

// Effect is an action that the owner of a Coordinator must carry out. Effects are carried out in order.
type Effect interface{ effect() }

// Task is one attempt of a subtask. Vertex is its index in the JobGraph.
type Task struct{ Vertex, Subtask, Attempt int }

// Trigger tells tasks to start a checkpoint; barriers carry it to the other tasks. The owner reports a failed call as a
// Decline by its tasks.
type Trigger struct {
	Barrier *pb.CheckpointBarrier
	Tasks   []Task
}

// WriteMetadata writes the metadata file of a checkpoint. The owner reports the outcome to Coordinator.Written.
type WriteMetadata struct {
	Folder   string // URL of the checkpoint
	Metadata *pb.CheckpointMetadata
}

// StorePointers replaces the job's checkpoint pointers in the high-availability registry, from which a new JobMaster
// takes the job over. The owner calls Coordinator.Stored once the write is durable; until then its outcome is unknown.
// Only one write is in flight at a time. Checkpoints that it drops are deleted after Stored.
type StorePointers struct{ Pointers *pb.CheckpointPointers }

// NotifyCompleted tells tasks that a checkpoint is complete. If it is Final they commit; otherwise they only learn that
// later checkpoints may share its files. The notification may be lost unless Stop is set.
type NotifyCompleted struct {
	Checkpoint int64
	Final      bool
	Held       bool // it is not final, and the job has exactly one source that can cause a rollback
	Stop       bool
	Tasks      []Task
}

// NotifyAborted tells tasks that a checkpoint will never complete. Fault means that the checkpoint failed, as opposed
// to being superseded or interrupted by a restart.
type NotifyAborted struct {
	Checkpoint int64
	Cause      string
	Fault      bool
	Tasks      []Task
}

// Discard deletes a complete or partial checkpoint: its folder and the files that the job wrote there. It is
// idempotent.
type Discard struct{ Folder string }

// DeleteFiles deletes files that no checkpoint refers to. They are URLs, or relative to the job's folder.
type DeleteFiles struct{ Files []string }

// ListShared lists the folder of shared files, for Coordinator.Listed. The owner passes an empty list, which is
// harmless, if the storage does not answer or the job's folder holds unknown completed checkpoints. A checkpoint is
// known if it is in Kept, the retained ones, or if this JobMaster triggered it.
type ListShared struct{ Kept []int64 }

// Clean empties the folder of a job that has ended, except for the Kept checkpoints and the files they refer to.
type Clean struct{ Kept []int64 }

// DropFallback removes the Fallback of the final checkpoint in Folder, if it has one.
type DropFallback struct{ Folder string }

// GoBack restarts all tasks from an earlier checkpoint, now the latest, because an upstream job rolled back records
// that this job had read. It bypasses the restart strategy. Sources is that checkpoint's split assigner state.
type GoBack struct {
	Cause   error
	Sources []*pb.CoordinatorSnapshot
}

// Restart restarts all tasks from the latest checkpoint, bypassing the restart strategy. The job is healthy, but some
// tasks have drained or stopped for a savepoint or halt that was then aborted.
type Restart struct{ Cause error }

// FailJob fails all tasks. The restart strategy decides whether they restart.
type FailJob struct{ Cause error }

// CancelJob cancels the job after the savepoint of a cancel-with-savepoint request has completed.
type CancelJob struct{}

func (Trigger) effect()         {}
func (WriteMetadata) effect()   {}
func (StorePointers) effect()   {}
func (NotifyCompleted) effect() {}
func (NotifyAborted) effect()   {}
func (Discard) effect()         {}
func (DeleteFiles) effect()     {}
func (ListShared) effect()      {}
func (Clean) effect()           {}
func (DropFallback) effect()    {}
func (GoBack) effect()          {}
func (Restart) effect()         {}
func (FailJob) effect()         {}
func (CancelJob) effect()       {}
