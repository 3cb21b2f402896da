package scheduler

import "github.com/flink-go/flink-go/core"

// cancelling is the state of a canceled job until all of its attempts have ended.
type cancelling struct{ x *ExecutionGraph }

func (cancelling) status() core.JobStatus { return core.JobCancelling }
func (cancelling) schedules() bool        { return false }
func (cancelling) start()                 {}
func (cancelling) cancel()                {}

// failed ignores failures, because the attempts are meant to end anyway.
func (cancelling) failed([]failed) {}

func (s cancelling) proceed() {
	if s.x.windUp() {
		end := core.JobCanceled
		if s.x.stages != nil && s.x.stages.stopped {
			end = core.JobFinished
		}
		s.x.enter(ended{s.x, end}, nil)
	}
}
