package scheduler

import "github.com/flink-go/flink-go/core"

// created is the state of a job before its start.
type created struct{ x *ExecutionGraph }

func (created) status() core.JobStatus { return core.JobCreated }
func (created) schedules() bool        { return false }
func (created) proceed()               {}

// start moves to RUNNING. As in Flink, a job is already RUNNING while it waits for slots.
func (s created) start() {
	s.x.enter(running{s.x}, nil)
	if s.x.stages != nil {
		return // advance schedules the regions as their inputs become complete
	}
	regions := make([]*region, len(s.x.regions))
	for i := range s.x.regions {
		regions[i] = &s.x.regions[i]
	}
	s.x.schedule(regions)
}

func (s created) cancel() { s.x.toCancelling() }

func (s created) failed(failures []failed) { s.x.toFailing(failures) }
