package move

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
)

// inspected decides where the state comes from: at the beginning, or after the tasks gave no checkpoint. An error ends
// the move.
func (m *Move) inspected(r *Result) error {
	job := &r.Job
	m.still = m.plan.Dormant || job.standsStill()
	if m.unfinished != nil {
		// A checkpoint that failed in a steady job points to its storage, on which the new version depends as well.
		if job.alive() && (job.Restarts > m.restarts || !job.steady() || m.interrupted != nil) {
			return m.withoutNewCheckpoint(job)
		}
		return m.unfinished
	}
	m.plan.Leaves = slices.Concat(m.plan.Leaves, r.Leaves)
	if m.plan.Route == Recover {
		return m.withoutNewCheckpoint(job)
	}
	if err := m.checkSlots(r.Slots); err != nil || m.plan.Route == Rerun {
		return err
	}
	m.restarts = job.Restarts
	// A job that keeps failing takes no checkpoint, and an upgrade may be its cure.
	takesNone := m.still || m.plan.Kind == Upgrade && job.Status == core.JobRestarting
	if takesNone && (m.mayFailOver() || job.Latest != Checkpoint{} || job.Waiting != "") {
		return m.withoutNewCheckpoint(job)
	}
	m.still = false // or it is about to run, which the checkpoint waits for
	return nil
}

// inspectAgain gives the job of a refill another chance to stop at a checkpoint, because it may have recovered.
func (m *Move) inspectAgain() {
	m.halts, m.failsOver, m.unfinished, m.interrupted = m.plan.Halts, false, nil, nil
	m.repeat(Inspecting)
}

// checkSlots refuses a graph for which a cluster of fixed size is too small.
func (m *Move) checkSlots(slots *Slots) error {
	if slots == nil {
		return nil
	}
	beside, there := m.plan.Needs, min(m.plan.Has+slots.Free, slots.Total)
	if m.plan.Dormant { // The filling job keeps its slots until the new graph runs.
		beside *= 2
	}
	switch {
	case m.plan.Route == Refill && !m.entered[Filling] && beside > slots.Free:
		return m.failure(core.NoResource, fmt.Errorf(
			"a refill runs beside the job and needs %d free slots, but there are %d: start more TaskManagers",
			beside, slots.Free))
	case m.plan.Needs > there:
		return m.failure(core.NoResource, fmt.Errorf(
			"it would need %d slots, and there are %d for it: start more TaskManagers", m.plan.Needs, there))
	}
	return nil
}

// mayFailOver tells whether the new graph can resume from whatever a failover would restore, even from nothing. Other
// moves need a final checkpoint of the job itself: their graph does not name what the job was started from, and the
// registry has no pointer to that.
func (m *Move) mayFailOver() bool {
	return m.plan.Route == Recover || m.plan.Route == Refill || m.plan.Dormant
}

// withoutNewCheckpoint chooses among the checkpoints that the job has.
func (m *Move) withoutNewCheckpoint(job *Job) error {
	switch {
	case m.mayFailOver():
		m.failsOver = true
		m.resumeFrom(job.Restores)
	case job.Latest != Checkpoint{}:
		m.resumeFrom(job.Latest)
	case m.unfinished != nil:
		return m.failure(core.Conflict,
			fmt.Errorf("%w; the job's latest checkpoint is missing or not final", m.unfinished))
	case job.Restores != Checkpoint{}: // Its user must not conclude that there is no state to lose.
		return m.failure(core.Conflict, fmt.Errorf("nothing of it runs, and the snapshot that it will restore is no "+
			"final checkpoint of its own: try again when it runs; it waits for %s", job.Waiting))
	default:
		return m.failure(core.Conflict,
			fmt.Errorf("nothing of it runs, and it has no checkpoint to resume from; it waits for %s", job.Waiting))
	}
	return nil
}

// resumeFrom takes an earlier checkpoint, so the tasks will be canceled. There is no output for Preloading to keep up.
func (m *Move) resumeFrom(at Checkpoint) {
	m.from, m.halts = at, false
	m.done[Checkpointing], m.done[Preloading] = true, true
	m.repeat(Verifying)
}
