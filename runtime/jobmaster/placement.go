package jobmaster

import (
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// placement carries the decision where the next graph runs from a JobMaster to its successor.
type placement struct {
	next scheduler.Placement
	held []slots.PoolSlot // the slots that the job had when its tasks ended
}

// place decides where the subtasks of the next graph run, and returns those of each TaskManager. The successor follows
// the latest decision. Subtasks for which the job has no slot yet, and those of a staged job, are left out. It must be
// called on the main goroutine.
func (m *JobMaster) place(next *jobmasterapi.Switch) map[core.ResourceID][]scheduler.Subtask {
	m.placement.next = m.exec.Place(next.Job, usable(m.pool.Slots(), next.Leaves), m.stateSizes())
	return m.placement.next.Subtasks()
}

func usable(held []slots.PoolSlot, leaves []core.ResourceID) []slots.PoolSlot {
	left := func(slot slots.PoolSlot) bool { return slices.Contains(leaves, slot.Slot.Resource) }
	return slices.DeleteFunc(slices.Clone(held), left)
}

// stateSizes returns the statistics of the latest checkpoint, or nil if there are none.
func (m *JobMaster) stateSizes() *core.CheckpointStats {
	if l := m.checkpoints.core.Latest(); l != nil {
		return m.checkpoints.core.Details(time.Now(), l.ID)
	}
	return nil
}

// placeSuccessor returns the placement of the successor of a closed JobMaster, and the slots that it must give up.
func (m *JobMaster) placeSuccessor(job *graph.JobGraph, a *move.Arrival) (scheduler.Placement, []slots.PoolSlot) {
	p, held := m.placement.next, usable(m.placement.held, a.Terms.Leaves)
	if !a.AsPlanned || !p.Fits(job) {
		p = m.exec.Place(job, held, m.stateSizes())
	}
	return p.Amend(held)
}

// vacate releases the idle slots on the TaskManagers that a switch leaves, so that it does not reserve those. It
// returns how many slots the running graph uses on the others.
func (m *JobMaster) vacate(next *jobmasterapi.Switch) (kept int) {
	for _, tm := range slices.Sorted(maps.Keys(m.tms)) {
		if slices.Contains(next.Leaves, tm) {
			m.applyPool(m.pool.Vacate(tm, "the job leaves the TaskManager"))
		} else {
			kept += m.pool.SlotsOn(tm)
		}
	}
	return kept - m.pool.Counts().Free
}
