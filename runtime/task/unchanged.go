package task

import (
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
)

const (
	// The pause between two reviews that find nothing doubles within these bounds, since a source may be polled often.
	minReviewPause, maxReviewPause = 10 * time.Millisecond, time.Second
	// stuckAfter is how long an unchanged task may work without waiting. It may then be blocked in user code, which
	// only a checkpoint would reveal.
	stuckAfter = time.Second
)

// changes tracks whether the task differs from its last checkpoint. Once that is final, an unchanged task tells the
// JobMaster so, and later reports its first change. Only the task's goroutine uses it.
type changes struct {
	barrier   int64 // the last one
	final     int64 // the latest checkpoint that is known to be final
	unchanged bool  // nothing is known to have changed since the barrier
	reported  bool  // the JobMaster was told that
	promised  bool  // the JobMaster expects to hear of the next change

	watches  []watch
	touched  bool // a watched operator has run since the last review
	needed   bool // that review has found a change
	reviewAt time.Duration
	pause    time.Duration
	stuck    *time.Timer // runs while a task that has reported is not waiting
}

type watch struct {
	operator        int
	needsCheckpoint func() bool
}

// Changed implements services.Activity.
func (h handle) Changed() { h.t.changed() }

// Watch implements services.Activity.
func (h handle) Watch(needsCheckpoint func() bool) {
	h.t.changes.watches = append(h.t.changes.watches, watch{h.index, needsCheckpoint})
}

// RunUnchanged implements services.Activity.
func (h handle) RunUnchanged(fn func()) { h.t.action(noOperator, fn) }

// noOperator stands for the operator of an action that changes nothing.
const noOperator = -1

// restartChanges begins anew at a barrier.
func (t *Task) restartChanges(barrier int64) {
	c := &t.changes
	still := c.unchanged && !c.needed
	c.stopWatchdog()
	clear(c.watches)
	*c = changes{barrier: barrier, final: c.final, unchanged: true, promised: still, watches: c.watches[:0]}
	if still {
		t.sendFlow(flowcontrol.Still, barrier)
	}
}

func (c *changes) stopWatchdog() {
	if c.stuck != nil {
		c.stuck.Stop()
	}
}

func (t *Task) changed() {
	c := &t.changes
	c.unchanged = false
	if c.promised {
		c.reported, c.promised = false, false
		c.stopWatchdog()
		t.sendFlow(flowcontrol.Changed, c.barrier)
	}
}

// ran follows a timer or an action of an operator.
func (t *Task) ran(operator int) {
	c := &t.changes
	switch {
	case !c.unchanged || operator == noOperator:
	case slices.ContainsFunc(c.watches, func(w watch) bool { return w.operator == operator }):
		c.touched = true
	default:
		t.changed()
	}
}

// review asks the watched operators before the task waits. It returns the end of that wait, which may be earlier now.
func (t *Task) review(end time.Time) time.Time {
	c := &t.changes
	if !c.unchanged || !c.touched || c.final < c.barrier {
		return end
	}
	now := t.elapsed()
	if now < c.reviewAt {
		if at := t.start.Add(c.reviewAt); end.IsZero() || at.Before(end) {
			return at
		}
		return end
	}
	c.touched, c.reviewAt = false, now+c.pause
	c.pause = min(max(2*c.pause, minReviewPause), maxReviewPause)
	c.needed = slices.ContainsFunc(c.watches, func(w watch) bool {
		t.active = int32(w.operator)
		return w.needsCheckpoint()
	})
	if c.needed && c.promised {
		t.changed()
	} else if !c.needed && !c.reported {
		c.reported, c.promised = true, true
		t.sendFlow(flowcontrol.Unchanged, c.barrier)
	}
	return end
}

// startWatchdog follows a wait.
func (t *Task) startWatchdog() {
	switch c := &t.changes; {
	case !c.reported:
	case c.stuck == nil:
		barrier := c.barrier
		c.stuck = time.AfterFunc(stuckAfter, func() { t.sendFlow(flowcontrol.Changed, barrier) })
	default:
		c.stuck.Reset(stuckAfter)
	}
}
