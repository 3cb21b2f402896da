package checkpoint

import "time"

// idleness tracks whether the job is idle, that is, equal to its latest checkpoint. Settings.IdleInterval then takes
// the place of the interval. Tasks of an earlier release never report that they are unchanged.
type idleness struct {
	checkpoint int64         // the latest complete one; 0 if another has begun, or a task has changed since
	began      time.Time     // of that checkpoint
	silent     map[Task]bool // its tasks that have not reported yet

	// A checkpoint that takes longer than the interval is followed by the next before any task can report. So that an
	// overloaded cluster comes to rest, the next waits until patience if the tasks had nothing new for this one.
	stillAt  int64
	still    map[Task]bool // the tasks that checkpoint stillAt has found unchanged
	patience time.Time

	since time.Time // zero unless the job is idle
	ended time.Time // when it last ceased to be
}

// expect waits for the reports of the tasks of a checkpoint that has just completed. likely says that they will
// probably be unchanged, even if they have not said so.
func (i *idleness) expect(p *pending, now time.Time, likely bool) {
	i.checkpoint, i.began, i.silent = p.id, p.began, map[Task]bool{}
	i.patience = now.Add(2 * now.Sub(p.began))
	for _, t := range p.tasks() {
		i.silent[t] = true
		if !likely && (i.stillAt != p.id || !i.still[t]) {
			i.patience = time.Time{}
		}
	}
}

// Still records that the barrier of a checkpoint has found a task unchanged, and that the task will report whether it
// stays so.
func (c *Coordinator) Still(t Task, checkpoint int64) {
	i := &c.idle
	if checkpoint > i.stillAt {
		i.stillAt, i.still = checkpoint, map[Task]bool{}
	}
	if checkpoint == i.stillAt && checkpoint > 0 {
		i.still[t] = true
	}
}

// Unchanged records that a task has not changed since a final checkpoint, and that it will report when it does.
func (c *Coordinator) Unchanged(now time.Time, t Task, checkpoint int64) []Effect {
	c.advanceClock(now)
	if checkpoint == c.idle.checkpoint {
		delete(c.idle.silent, t)
	}
	return c.takeEffects()
}

// Changed records that a task has changed since a checkpoint.
func (c *Coordinator) Changed(now time.Time, checkpoint int64) []Effect {
	if checkpoint == c.idle.stillAt {
		clear(c.idle.still)
	}
	if checkpoint != c.idle.checkpoint {
		return nil
	}
	return c.MayHaveChanged(now)
}

// MayHaveChanged is Changed for when the reports of some tasks may have been lost.
func (c *Coordinator) MayHaveChanged(now time.Time) []Effect {
	c.advanceClock(now)
	c.idle.checkpoint = 0
	return c.takeEffects()
}

// Renew asks for a checkpoint without waiting for the interval, because the latest may be lost. It does nothing for a
// job that has never wanted one.
func (c *Coordinator) Renew(now time.Time) []Effect {
	if len(c.pending) == 0 && (c.cfg.Settings.Interval > 0 || len(c.store.own) > 0) {
		c.retryDue = true
	}
	return c.MayHaveChanged(now)
}

// unchanged reports whether neither the tasks nor the coordinator need another checkpoint.
// Tasks that are likely to report that count as unchanged for a while.
func (c *Coordinator) unchanged() bool {
	s, i := &c.cfg.Settings, &c.idle
	return i.checkpoint != 0 && (len(i.silent) == 0 || c.now.Before(i.patience)) && c.steady && s.Interval > 0 &&
		s.IdleInterval > s.Interval && !c.hurry && len(c.queue) == 0 && len(c.sweep.unknown) == 0
}

func (c *Coordinator) quiet() bool { return c.unchanged() && (!c.paced() || c.pacer.Quiet()) }

func (c *Coordinator) noteIdleness() {
	i := &c.idle
	switch idle := c.quiet() && len(i.silent) == 0; {
	case idle && i.since.IsZero():
		i.since = c.now
	case !idle && !i.since.IsZero():
		i.since, i.ended = time.Time{}, c.now
	}
}

// periodicDue returns when the next periodic checkpoint is due.
func (c *Coordinator) periodicDue() time.Time {
	switch {
	case !c.idle.since.IsZero():
		return c.idle.began.Add(c.cfg.Settings.IdleInterval)
	case c.quiet():
		return later(c.nextPeriodic, c.idle.patience)
	}
	return c.nextPeriodic
}
