// Package jobmasterapi is the contract between the Dispatcher and its JobMasters, so that neither imports the other.
// Both packages export its types as aliases.
package jobmasterapi

import (
	"context"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// JobMaster is what the Dispatcher needs of the component that runs one job. Its methods may be called from any
// goroutine; runtime/jobmaster has the implementation.
type JobMaster interface {
	Start() error
	// Address is where TaskManagers reach it.
	Address() rpc.Address
	// Cancel asks for the end of the job and returns when the request is taken.
	Cancel(ctx context.Context) error
	// Snapshot is a picture of the job as it is now.
	Snapshot(ctx context.Context) (*scheduler.ArchivedJob, error)
	// Wait returns the final picture when the job has ended.
	Wait(ctx context.Context) (*scheduler.ArchivedJob, error)
	// Trigger begins a checkpoint or savepoint, as jobmaster.JobMaster says; so do the methods that follow.
	Trigger(ctx context.Context, in *pb.TriggerCheckpointRequest) error
	CheckpointOperation(ctx context.Context, trigger string) (scheduler.CheckpointOperation, error)
	Checkpoints(ctx context.Context) (*core.CheckpointStatistics, error)
	Checkpoint(ctx context.Context, id int64) (*core.CheckpointStats, error)
	// GoesBackTo tells whether the job would start from this folder after a failure, and which job it is.
	GoesBackTo(ctx context.Context, folder string) (core.JobID, bool)
	// Suspend ends the tasks and keeps the checkpoints, for a successor to go on from.
	Suspend(ctx context.Context) error
	// Settled returns when the graph is established; see move.Established.
	Settled(ctx context.Context) error
	// Recorded says that the end of the job is stored: what it does not keep may be deleted.
	Recorded()
	// Done is closed when the job has ended, its slots were given back, and what it does not keep is deleted.
	Done() <-chan struct{}
	// Dissolve ends the tasks of a job that nobody will go on with, before Close.
	Dissolve(ctx context.Context)
	// Close ends the JobMaster, whatever its job does: a later one goes on.
	Close() error
}

// Switch is a planned change to another graph of a job.
type Switch struct {
	ID  string // unique within the job
	Job *graph.JobGraph
	// Upgrade says that the program changes. Its trial then lasts until its first checkpoint, and ends at any failure.
	Upgrade bool
	// Leaves lists the TaskManagers whose slots the job gives up.
	Leaves []core.ResourceID
	// Recovers says that the graph is stored before it starts, and has no trial.
	Recovers bool
	// Joined is where a refill will put the checkpoint that the graph restores in place of the job's latest one.
	Joined string
	// Provisional says that Joined has state whose input another job may still roll back.
	Provisional bool
}

// Movable is a JobMaster with all that the steps of a move ask of it. It is apart from JobMaster only because that is
// exported, and so cannot get more methods.
type Movable interface {
	JobMaster
	// MoveLimits are the settings that bound the steps of a move.
	MoveLimits() move.Limits
	// TakeCheckpoint is like Trigger, but returns when the checkpoint is complete or has failed.
	TakeCheckpoint(ctx context.Context, in *pb.TriggerCheckpointRequest) (scheduler.CheckpointOperation, error)
	// Reserve returns when the job holds enough slots for the next graph.
	Reserve(ctx context.Context, next Switch) error
	// Prepare starts the workers of the next graph beside the running ones, and returns when they are ready.
	Prepare(ctx context.Context, next Switch) error
	// Preload makes the workers that Prepare has started load the latest checkpoint. A further call loads what has
	// changed since. The outcome has no effect on what the tasks restore.
	Preload(ctx context.Context, next Switch) (move.Preloaded, error)
	// Abandon frees the slots and stops the workers of a move that does not take place.
	Abandon(id string)
	// Halt is like Suspend, but the tasks stop exactly at a new checkpoint, which it returns, and commit it first.
	// After an error the job continues, unless it has ended.
	Halt(ctx context.Context, id string) (scheduler.CheckpointOperation, error)
	// Interrupt makes Halt fail, unless the checkpoint is being stored just now. Tasks that have committed it restart.
	// A JobMaster on trial fails that instead.
	Interrupt(id string, cause error)
	// HandOver creates the successor, after Close. One on trial keeps the checkpoints if it fails.
	HandOver(job *graph.JobGraph, trial bool) (JobMaster, error)
	// StandBack makes a job that waits for slots give up those that it has and ask for none, or ends that.
	StandBack(does bool)
	// Show replaces the graph of its snapshots by one with the same tasks.
	Show(job *graph.JobGraph)
	// Unaligned tells whether the job takes unaligned checkpoints. That of Halt is always aligned.
	Unaligned() bool
	// CheckpointFolder is the URL below which the job's checkpoints are.
	CheckpointFolder() string
	// RestorePoint returns the checkpoint that the tasks would restore, if there is one. It also answers after Close.
	RestorePoint(ctx context.Context) (move.Checkpoint, error)
}
