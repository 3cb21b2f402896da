package scheduler

import "github.com/flink-go/flink-go/slots"

// A rollout drains the outdated TaskManagers. Their replacements are on their way, so a job waits for those, and moves
// once. In any other drain it makes do with the slots that there are.

// growthLimit keeps a running job from growing onto outdated TaskManagers, or into the slots that other jobs need to
// leave them.
func (d *round) growthLimit(c *Claim, h slots.Holding) int {
	return max(c.Has, c.fit(h.Held+d.free-d.cluster.Outdated.Slots))
}

// leavesOutdated returns the slots with which a job is to leave the outdated TaskManagers now, or 0.
func (d *round) leavesOutdated(c *Claim, h slots.Holding) int {
	outdated := &d.cluster.Outdated
	kept := h.Held - outdated.Held[c.Job]
	n := min(c.Has, c.fit(kept+max(0, d.free-outdated.Free)))
	switch {
	case !c.RollsOut || !c.Live || kept == h.Held || h.Needed == 0 || h.Needed > h.Held+h.Leaving:
		return 0
	case d.relocating: // Jobs move one after the other, because they compete for the free slots.
		return 0
	case kept >= c.Has: // It has moved, and its old workers are about to free their slots.
		return 0
	case n < c.Has && d.cluster.Slots < 2*outdated.Slots: // Not all replacements are there.
		return 0
	}
	return n
}

// rollOut decides for a job that leavesOutdated.
func (d *round) rollOut(c *Claim, j *adaptation, n int) Decision {
	v, at := Decision{Action: Move, Slots: n, RollsOut: true, Reason: "its TaskManagers are being replaced"}, d.now
	if c.Movable { // A staged job is never steady, and runs again from its beginning.
		v, at = j.forced(v, at)
	}
	v = d.act(c, j, v, at)
	d.relocating = v.Action != Stay
	return v
}

// relocates reports whether the Adapter is moving the job off some TaskManagers.
func relocates(c Claim) bool { return c.Move != nil && c.Move.Own && c.Move.Leaves }
