package scheduler

import (
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/slots"
)

// Effect is an action that the owner of an ExecutionGraph must carry out, in order. This file has all its types.
type Effect interface{ effect() }

// RequestSlots asks the SlotPool for slots. The ids of the requests are the numbers of shared slots.
type RequestSlots struct{ Requests []slots.PoolRequest }

// AdoptSlots lists shared slots that were allocated to the job before a takeover. The SlotPool must treat them as
// requested and assigned.
type AdoptSlots struct{ Slots []Assigned }

// ReturnSlots gives shared slots back to the SlotPool, or withdraws their requests.
type ReturnSlots struct{ Slots []int }

// Deploy starts subtasks: one call per TaskManager. Locations and Workers are the same for all of them and read-only.
type Deploy struct {
	TaskManagers []Deployment
	Workers      []string          // data addresses, which Locations refer to
	Locations    []VertexLocations // by vertex index; locates the subtasks of this Deploy and those with partitions
	Commits      Commits           // the attempts of these vertices only commit
	Abort        bool              // those attempts abort the transactions instead, or resolve them
}

// Deployment is the part of a Deploy that one TaskManager gets.
type Deployment struct {
	Resource core.ResourceID
	Tasks    []TaskDeployment
}

// TaskDeployment is one subtask to start. Vertex is its index in the JobGraph.
type TaskDeployment struct {
	Vertex, Subtask, Attempt int
	Allocation               core.AllocationID
	Lineage                  uint64 // identifies the attempts whose partitions it reads
}

// VertexLocations says where each subtask of a vertex runs, in parallel arrays indexed by subtask. Worker is an index
// into Deploy.Workers, or -1 for a subtask that has no location in this Deploy.
type VertexLocations struct {
	Worker, Attempt []int32
	Parallelism     int  // number of subtasks that run, if the vertex is adaptive; 0 means all
	Released        bool // its partitions can be deleted
}

// StoreCommit says that all tasks of a staged job have finished. Its transactions must be stored where the next leader
// finds them; then CommitStored lets the job commit.
type StoreCommit struct{ Commits Commits }

// CancelTasks cancels attempts on a TaskManager.
type CancelTasks struct {
	Resource core.ResourceID
	Attempts []core.ExecutionAttemptID
}

// RestartAt asks for a Tick at this time, or soon after.
type RestartAt struct{ At time.Time }

// SubtasksReset announces that new attempts of these source subtasks will start from the beginning, so the splits of
// their earlier attempts must be assigned again. It precedes their Deploy.
type SubtasksReset struct {
	Vertex   core.VertexID
	Subtasks []int
}

// FailureRecorded reports a failure for logging. Restart is zero if the failure does not lead to a restart.
type FailureRecorded struct {
	Entry   ExceptionEntry
	Tasks   int // subtasks that restart
	Restart time.Time
}

// RequestVerdict says that a job without stages is ending, and may have left transactions. The answer is Judged.
type RequestVerdict struct{ End core.JobStatus }

// TransactionsLeft reports ArchivedJob.Leftovers for logging.
type TransactionsLeft struct{ Message string }

// StatusChanged reports a transition of the job's status.
type StatusChanged struct {
	From, To core.JobStatus
	At       time.Time
	Cause    *FailureInfo // set for FAILING, FAILED and RESTARTING
}

func (RequestSlots) effect()     {}
func (AdoptSlots) effect()       {}
func (ReturnSlots) effect()      {}
func (Deploy) effect()           {}
func (StoreCommit) effect()      {}
func (CancelTasks) effect()      {}
func (RestartAt) effect()        {}
func (SubtasksReset) effect()    {}
func (FailureRecorded) effect()  {}
func (RequestVerdict) effect()   {}
func (TransactionsLeft) effect() {}
func (StatusChanged) effect()    {}
