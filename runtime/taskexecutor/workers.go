package taskexecutor

import (
	"context"
	"net"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Workers starts workers: as child processes (package process) or inside this process (InProcess).
type Workers interface {
	// Start starts a worker and returns immediately. A failure to start is reported through the Exited event.
	Start(spec WorkerSpec, events WorkerEvents) Worker
	// JobGone is called when the job has no slot here any more and its last worker has exited. It removes the local
	// state that workers keep for their successors. It does not block.
	JobGone(job core.JobID)
}

// WorkerSpec describes a worker to be started.
type WorkerSpec struct {
	Job      core.JobID
	Graph    []byte // JSON of graph.JobGraph, as it was submitted
	Blobs    rpc.BlobGateway
	Slots    int // the job's slots here, which determine its share of CPU and memory
	Profile  core.ResourceProfile
	Settings map[string]string
	Number   int // counts the workers of this job here, from 0
	// Listener accepts the job's data connections. The TaskExecutor owns it and keeps it open after the worker exits,
	// so that the next worker has the same address. A child process inherits a duplicate.
	Listener    net.Listener
	DataAddress string // where peers reach Listener, as it was put into the slot offers
	// Registry is the part of the cluster's registry that the job may use, or nil.
	Registry registry.Registry
	Secret   []byte // authenticates peers at Listener; keep it out of logs, arguments and environments
	// Predecessor is the running worker whose tasks this one is to replace, or nil.
	Predecessor Worker
}

// WorkerEvents receives the events of a worker. Its methods may be called from any goroutine. They do not block, and
// the events of one worker keep their order.
type WorkerEvents interface {
	// TaskState reports a state change of an attempt.
	TaskState(*pb.TaskState)
	// OperatorEvent carries an event from an operator to its coordinator in the JobMaster.
	OperatorEvent(*pb.OperatorEvent)
	// Checkpoint carries a task's report on a checkpoint.
	Checkpoint(*pb.CheckpointReport)
	// Exited is the last event: the worker and all its tasks have ended. cause is nil after a successful Stop.
	Exited(cause *pb.ErrorInfo)
}

// Resizable is a Worker whose limits follow the slots of its job.
type Resizable interface {
	// Resize sets the number of slots that the job holds. It is ordered with the calls of Worker's methods.
	Resize(slots int)
}

// Worker runs the subtasks of one job. Its methods may be called from any goroutine; those without a context do not
// block and keep their order. After Exited all of them do nothing.
type Worker interface {
	// Deploy starts the tasks of the request.
	Deploy(*pb.SubmitTasksRequest)
	// Cancel asks attempts to end.
	Cancel([]*pb.ExecutionAttemptID)
	// Deliver hands events of coordinators to operators.
	Deliver([]*pb.OperatorEvent)
	// Checkpoint triggers a checkpoint at attempts, or notifies them that one has completed or was aborted.
	Checkpoint(*pb.CheckpointTasksRequest)
	// Report returns the state and the counters of all attempts, and metrics.
	Report(ctx context.Context) (*pb.WorkerReport, error)
	// Stacks returns the stacks of the worker's goroutines.
	Stacks(ctx context.Context) (string, error)
	// Inspect samples the tasks of a vertex for the duration given in the request.
	Inspect(ctx context.Context, in *pb.InspectTasksRequest) (*pb.InspectTasksResponse, error)
	// Stop cancels all tasks and stops the worker gracefully, or kills it if it does not comply. Exited follows in
	// bounded time. over means that the job has terminated and will not continue elsewhere.
	Stop(over bool)
	// Kill ends the worker immediately. Exited reports cause.
	Kill(cause error)
}
