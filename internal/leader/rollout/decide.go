// Package rollout lets a cluster replace all its TaskManagers with one restart of each job.
//
// JobManagers and TaskManagers have a revision. Those TaskManagers whose revision is not the leader's are outdated. A
// new TaskManager reports that it is ready only when the rollout of its revision is complete, so Kubernetes keeps the
// outdated ones until then. Meanwhile the outdated ones are drained. This package only says when that begins and when
// it is complete; scheduler.Adapter moves the jobs, as in any drain. See docs/design/moves.md.
//
// decide.go is pure. Run belongs to one goroutine of a leader session, and any goroutine may call the other functions.
package rollout

import (
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// leastPatience is the time that the Dispatcher always gets to begin the move of a job that has room.
const leastPatience = time.Second

// facts are one observation of the cluster.
type facts struct {
	agreed    bool         // most JobManagers have the leader's manifest
	upgrading bool         // the application is about to move by itself
	unplaced  bool         // it is not known yet where some job runs
	outdated  []core.JobID // of the others, those with slots on outdated TaskManagers

	moving bool         // a job is leaving them
	over   []core.JobID // the jobs that have done so, or have failed to
}

// drains returns the jobs that are to leave the outdated TaskManagers now.
func (f *facts) drains() []core.JobID {
	if !f.agreed || f.upgrading {
		return nil
	}
	return f.outdated
}

// decider says when one rollout is complete.
type decider struct {
	patience time.Duration
	since    time.Time // of the wait for slots
	held     time.Time // when the drain last could not begin a move
}

// complete tells whether the outdated TaskManagers may stop. A job that cannot move is left to their shutdown.
func (d *decider) complete(now time.Time, f *facts) bool {
	if d.since.IsZero() || !f.agreed || f.moving {
		d.since = now
	}
	held := !f.agreed || f.upgrading || f.moving
	if held || d.held.IsZero() {
		d.held = now
	}
	due := func(id core.JobID) bool { return !slices.Contains(f.over, id) }
	waits := f.unplaced || slices.ContainsFunc(f.outdated, due)
	return !held && (!waits || now.Sub(d.since) >= d.patience && now.Sub(d.held) >= leastPatience)
}
