package jobmaster

import (
	"fmt"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

const (
	// mostRestarts is how often a rescaled job may restart before all of its tasks run.
	mostRestarts = 3
	// firstCheckpoint bounds how long an upgraded job runs before it takes the checkpoint that ends its trial. Taking
	// it at once would pass a program that fails at its first record.
	firstCheckpoint = 5 * time.Second
)

// onTrial tells whether the previous graph of the job resumes if this one fails.
func (m *JobMaster) onTrial() bool { return m.cfg.trial && !m.settled }

// pass ends the trial, if there is one.
func (m *JobMaster) pass() {
	if !m.settled {
		m.settled = true
		close(m.settles)
	}
}

// allRun is called when all tasks run for the first time.
func (m *JobMaster) allRun() {
	m.ran = true
	c := m.checkpoints
	if m.cfg.resume != nil { // what the predecessor has left
		c.deleteAgain()
		c.nextDelete()
	}
	if !m.cfg.upgrade {
		m.pass()
		return
	}
	m.ep.After(firstCheckpoint, func() {
		if m.onTrial() {
			// It is refused only while the job ends.
			effects, _ := c.core.Request(time.Now(), checkpoint.Request{ID: "trial-" + m.cfg.prepared, Kind: checkpoint.Periodic})
			c.run(effects)
		}
	})
}

// failTrial fails the job, whatever its restart strategy.
func (m *JobMaster) failTrial(cause error) {
	m.apply(m.exec.Fail(time.Now(), m.failure(core.E("run job", core.Invalid, m.cfg.Job.ID.String(), cause))))
}

// tried counts a restart on trial: restart strategies have no limit by default.
func (m *JobMaster) tried() {
	if m.restarts++; m.cfg.upgrade {
		m.failTrial(fmt.Errorf("it failed before its first checkpoint: %w", m.exec.Failure()))
	} else if m.restarts == mostRestarts {
		m.failTrial(fmt.Errorf("it has restarted %d times before all of its tasks ran: %w", m.restarts, m.exec.Failure()))
	}
}

// limitTrial ends a trial whose tasks neither succeed nor fail, because they hang in Open, say.
func (m *JobMaster) limitTrial() {
	if !m.onTrial() {
		return
	}
	m.ep.After(m.cfg.RescaleTimeout, func() {
		if !m.onTrial() {
			return
		}
		within := fmt.Sprintf("within %s (execution.rescale.timeout)", m.cfg.RescaleTimeout)
		switch starting := m.startingTasks(); {
		case len(starting) > 0:
			m.failTrial(fmt.Errorf("its tasks did not start %s: %s", within, strings.Join(starting[:min(len(starting), 3)], ", ")))
		case m.ran && m.cfg.RescaleTimeout > firstCheckpoint:
			m.failTrial(fmt.Errorf("it completed no checkpoint %s", within))
		default: // it waits for slots, a restart or a checkpoint, which have limits of their own
			m.limitTrial()
		}
	})
}

func (m *JobMaster) startingTasks() (names []string) {
	for n, v := range m.exec.Archive(time.Now(), "").Vertices {
		for i, s := range v.Subtasks {
			if state := s.Current.State; state == core.ExecutionDeploying || state == core.ExecutionInitializing {
				names = append(names, fmt.Sprintf("%s (%d/%d) is %s", m.cfg.Job.Vertices[n].Name, i+1, len(v.Subtasks), state))
			}
		}
	}
	return names
}
