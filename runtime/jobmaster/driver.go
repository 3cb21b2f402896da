package jobmaster

import (
	"errors"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// explainStart records why the driver cannot start TaskManagers while the job waits for slots. A fatal problem fails a
// new job, a trial or a slot reservation. A job that has state to lose keeps waiting.
func (m *JobMaster) explainStart(c slots.PoolCluster) {
	if m.cfg.Driver == nil {
		return
	}
	problem, fatal := m.cfg.Driver.StartProblem()
	if problem == "" {
		return
	}
	c.Refusal = "it cannot start a slot: " + problem
	m.pool.SetCluster(c)
	m.rm.refused = true
	isNew := m.seat.Origin == move.Submitted && m.seat.Phase() == move.Launching
	if fatal && (isNew || m.seat.OnTrial() || m.awaitsOnlyReserved()) {
		m.applyPool(m.pool.GiveUp(errors.New(problem)))
	}
}

// explainExits adds a lost TaskManager's exit cause to its failures. The driver learns the cause only after the loss.
func (m *JobMaster) explainExits(job *scheduler.ArchivedJob) {
	if m.cfg.Driver == nil {
		return
	}
	explain := func(f *scheduler.FailureInfo, on core.ResourceID) {
		if cause := m.cfg.Driver.ExitCause(on); cause != "" && !strings.Contains(f.Message, cause) {
			f.Message = "TaskManager " + string(on) + " exited (" + cause + "): " + f.Message
		}
	}
	for i := range job.Exceptions {
		root := &job.Exceptions[i]
		latest := job.Failure != nil && *job.Failure == root.FailureInfo
		entries := []*scheduler.ExceptionEntry{root}
		for k := range root.Concurrent {
			entries = append(entries, &root.Concurrent[k])
		}
		for _, e := range entries {
			// A TaskManager that is ended with SIGTERM cancels its tasks.
			if e.Kind != core.Unavailable.String() && e.Kind != core.Canceled.String() {
				continue
			}
			explain(&e.FailureInfo, e.Resource)
			if latest {
				explain(job.Failure, e.Resource)
			}
		}
	}
}
