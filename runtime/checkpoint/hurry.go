package checkpoint

import "time"

// RequestSettling asks the tasks of Provisional sources to have their upstream jobs take a checkpoint now.
type RequestSettling struct{ Tasks []Task }

func (RequestSettling) effect() {}

// Hurry asks for an early checkpoint. This job or a connected one holds records that it can release only when a
// checkpoint later than `after` is final, so that no upstream job can roll it back. Unless such a checkpoint is in
// progress, one is triggered ahead of the interval. The minimum pause still applies.
func (c *Coordinator) Hurry(now time.Time, after int64) []Effect {
	c.advanceClock(now)
	if n := len(c.pending); n > 0 && c.pending[n-1].id > after {
		c.pending[n-1].hurried = true
	} else {
		c.hurry = c.cfg.Settings.Interval > 0
	}
	if c.tooManyUnsettled() || c.awaitsFinality() { // no checkpoint can begin before an earlier one is final
		c.requestSettling(c.nextID - 1)
	}
	return c.takeEffects()
}

// Remind asks upstream jobs for a checkpoint if a pending one only waits to become final; see needsFinality.
// The caller repeats the call while waits is true: an upstream job that restarts forgets the request, and a source
// paused at the barrier learns of a rollback only through this request.
func (c *Coordinator) Remind(now time.Time, checkpoint int64) (effects []Effect, waits bool) {
	p := c.find(checkpoint)
	if p == nil || !p.written || !c.needsFinality(p) || c.isSettled(p.id) {
		return nil, false
	}
	c.advanceClock(now)
	c.requestSettling(p.id)
	return c.takeEffects(), true
}

func (c *Coordinator) requestSettling(checkpoint int64) {
	if tasks := c.unsettledBy(checkpoint, -1); len(tasks) > 0 {
		c.emit(RequestSettling{tasks})
	}
}
