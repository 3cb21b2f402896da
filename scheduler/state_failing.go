package scheduler

import "github.com/flink-go/flink-go/core"

// failing is the state of a job that will not be restarted, until all of its attempts have ended.
type failing struct{ x *ExecutionGraph }

func (failing) status() core.JobStatus { return core.JobFailing }
func (failing) schedules() bool        { return false }
func (failing) start()                 {}

// cancel is ignored after a failed commit, because CANCELED would imply that the job left no output.
func (s failing) cancel() {
	if !s.x.Committing() {
		s.x.toCancelling()
	}
}

func (s failing) failed(failures []failed) {
	for _, f := range failures {
		s.x.history.join(s.x.entry(f.task, f.info))
	}
}

func (s failing) proceed() {
	if s.x.windUp() {
		s.x.enter(ended{s.x, core.JobFailed}, s.x.failure)
	}
}

// toFailing records the failures, moves the job to FAILING and cancels all its attempts.
func (x *ExecutionGraph) toFailing(failures []failed) {
	root := failures[0]
	for _, f := range failures { // the root cause is the first failure that forbids a restart
		if !x.restartable(f) {
			root = f
			break
		}
	}
	x.failure = &root.info
	entry := x.entry(root.task, root.info)
	x.history.add(entry)
	for _, f := range failures {
		if f != root {
			x.history.join(x.entry(f.task, f.info))
		}
	}
	x.out = append(x.out, FailureRecorded{Entry: entry})
	x.enter(failing{x}, x.failure)
	x.stopAll()
}
