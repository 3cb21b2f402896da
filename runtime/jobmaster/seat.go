package jobmaster

import (
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// applySeat executes what the Seat has decided.
func (m *JobMaster) applySeat(effect move.SeatEffect) {
	c, now := m.checkpoints, time.Now()
	switch e := effect.(type) {
	case nil:
	case move.Establish:
		close(m.established)
	case move.FailTrial:
		m.apply(m.exec.Fail(now, m.failure(core.E("run job", core.Invalid, m.cfg.Job.ID.String(), e.Cause))))
	case move.RequestCheckpoint:
		request := checkpoint.Request{ID: e.Trigger, Kind: checkpoint.Periodic}
		effects, _ := c.core.Request(now, request) // refused only while the job ends
		c.run(effects)
	case move.StopWorkers:
		m.stopPrepared(e.ID)
	case move.WithdrawHalt:
		c.run(c.core.Withdraw(now, haltTrigger(e.ID), e.Cause))
	case move.CancelTasks:
		m.apply(m.exec.Cancel(now))
	default:
		panic(fmt.Sprintf("jobmaster: unknown effect %T", e))
	}
}

func (m *JobMaster) startSeat() {
	m.seat.Start(time.Now(), m.MoveLimits(), m.cfg.Job.Config.Staged())
	m.armSeat()
}

// onAllRunning is called when all tasks run for the first time.
func (m *JobMaster) onAllRunning() {
	m.handOver.holders = nil // the predecessors' slots are its own, or gone
	m.applySeat(m.seat.Running(time.Now()))
	m.armSeat()
	if m.seat.Origin == move.HandedOver { // retry the deletions inherited from the predecessor
		m.checkpoints.requeueFailedDeletes()
		m.checkpoints.nextDelete()
	}
}

// armSeat sets a timer for the Seat's next tick. The timer does nothing if that has changed meanwhile.
func (m *JobMaster) armSeat() {
	at, ok := m.seat.NextTick()
	if !ok {
		return
	}
	m.ep.After(time.Until(at), func() {
		next, _ := m.seat.NextTick()
		if next.Equal(at) {
			m.applySeat(m.seat.Tick(time.Now(), m.pool.Counts().Pending > 0, m.startingTasks()))
			m.armSeat()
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
