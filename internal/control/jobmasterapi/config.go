package jobmasterapi

import (
	"context"
	"log/slog"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// DriverNews is what the cluster's driver has reported. Its methods do not block.
type DriverNews interface {
	// StartProblem says why TaskManagers do not start, "" if nothing is known, and whether waiting is useless.
	StartProblem() (message string, fatal bool)
	// ExitCause says why a TaskManager has ended unexpectedly, "" if that is not known.
	ExitCause(core.ResourceID) string
}

// Observer is told each change of a job's condition, on the JobMaster's main goroutine. It must not block.
type Observer interface{ Observe(scheduler.Condition) }

// Config is what a JobMaster needs to know. Job, Service, ResourceManager and Log must be set; a zero duration or
// count is replaced by Flink's default.
type Config struct {
	Job     *graph.JobGraph // read-only from now on
	Service rpc.Service     // hosts the endpoint and connects to others
	Log     *slog.Logger

	// ResourceManager finds the active ResourceManager. It is asked before each registration, so it may give another
	// address after a change of leader; an error is retried with backoff. It must watch ctx.
	ResourceManager func(ctx context.Context) (rpc.Address, error)

	// Driver explains TaskManagers that do not start or have ended; may be nil.
	Driver DriverNews

	Observer Observer // may be nil

	// BlobAddress is the RPC server from which TaskManagers fetch the program, "" for embedded jobs.
	BlobAddress string

	// Restart is the cluster's restart strategy for a job that sets none; zero: exponential-delay without limit.
	Restart graph.RestartStrategy
	// RestartIsDefault says that nobody configured Restart. A job without periodic checkpoints and without a strategy
	// of its own then fails at the first error in user code or data, as in Flink.
	RestartIsDefault bool
	// Failover is the cluster's failover strategy for a job that sets none: "region" (default) or "full".
	Failover string
	// Balance is taskmanager.load-balance.mode.
	Balance slots.Rule
	// OnDemand says that the cluster starts TaskManagers, and releases idle ones.
	OnDemand bool

	Adaptive bool // the job runs with the slots that there are; it affects only messages

	SlotRequestTimeout time.Duration // slot.request.timeout, 5 min
	SlotIdleTimeout    time.Duration // slot.idle.timeout, 50 s
	HeartbeatInterval  time.Duration // heartbeat.interval, 10 s
	HeartbeatTimeout   time.Duration // heartbeat.timeout, 50 s
	RPCTimeout         time.Duration // of one call, 10 s
	ExceptionHistory   int           // web.exception-history-size, 16

	// Storage opens the folders of checkpoints; nil: files only.
	Storage *storage.Registry
	// Checkpointing is what holds for a job that says nothing about its checkpoints. Its Directory must be set for a job
	// that takes any; the zero value of everything else is Flink's default, but failures are tolerated without limit.
	Checkpointing graph.Checkpointing
	// Nearby says that other machines may not reach the Directory, as when nobody has named it.
	Nearby bool
	// AcceptsLoss lets checkpoints complete whose files the JobMaster cannot see.
	AcceptsLoss bool
	// RestoreAtOnce bounds how many subtasks read their state at the same time; see scheduler.Config.
	// execution.state-recovery.max-concurrent-restores, 256.
	RestoreAtOnce int
	// RescaleTimeout limits each step of a rescale or an upgrade: execution.rescale.timeout, 5 min.
	RescaleTimeout time.Duration
	// NoPreload says that execution.rescale.preload is off.
	NoPreload bool
	// Resumes says that the next process continues the job from its checkpoint folder alone.
	Resumes bool
	// CheckpointHistory is how many checkpoints are remembered for people: web.checkpoints.history, 10.
	CheckpointHistory int
	// StateBackend is the cluster's choice, and Release the version of flink-go, both for people.
	StateBackend string
	Release      string

	// Journal keeps what another JobMaster needs; nil: nothing of the job survives this one. With it, the job has ended, and files of
	// its checkpoints are deleted, only when Recorded was called.
	Journal Journal
	// Recover makes this a JobMaster that takes the job over from one that was lost; nil: the job is new.
	Recover *Recovery
	// Graph is the id of the attempts of the job's first leader session, by which the job knows its folder again; zero: a new one.
	Graph core.GraphID

	// Epoch is that of the leader session, which rises from one to the next, and with it the ids of attempts; 0: there are none.
	Epoch int64
	// Run tells JobMasters of the job in one leader session apart: it rises from one to the next.
	Run uint32

	// OnStatus is told every change of the job's status, in order, on the main goroutine: it must not block and must
	// not call the JobMaster. May be nil.
	OnStatus func(from, to core.JobStatus, at time.Time)
}
