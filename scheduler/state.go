package scheduler

import "github.com/flink-go/flink-go/core"

// jobState is one state of the job. Each state is a type whose methods handle the events, and its file holds all of its
// transitions.
//
//	CREATED -> RUNNING <-> RESTARTING      RUNNING, RESTARTING -> FAILING -> FAILED
//	CREATED -> RECONCILING -> RUNNING
//	                RUNNING -> FINISHED    any that has not ended -> CANCELLING -> CANCELED
type jobState interface {
	status() core.JobStatus
	schedules() bool          // whether slots are requested and subtasks deployed
	start()                   // handles Start
	cancel()                  // handles Cancel
	failed(failures []failed) // handles the failures of one event; the first is the root cause
	proceed()                 // makes the transitions that are due after an event
}

func (x *ExecutionGraph) enter(s jobState, cause *FailureInfo) {
	from := x.state.status()
	x.state = s
	x.stamps[s.status()] = x.now.UnixMilli()
	x.out = append(x.out, StatusChanged{From: from, To: s.status(), At: x.now, Cause: cause})
}

// toCancelling moves a job that has not ended to CANCELLING, and cancels all its attempts.
func (x *ExecutionGraph) toCancelling() {
	x.enter(cancelling{x}, nil)
	x.stopAll()
}
