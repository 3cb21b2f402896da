package sources

import (
	"time"
)

const (
	// startRequestInterval is the time between two requests for the checkpoint of a start, since one may be lost.
	startRequestInterval = 5 * time.Second
	// startWarningDelay is how long a subtask waits for that checkpoint before it says so.
	startWarningDelay = 30 * time.Second
)

// startGate keeps a new source from reading until a complete checkpoint has the place where it begins. Without it, a
// failure before the first checkpoint would resolve a start such as "the latest offset" again, and skip the input in
// between. The zero value is open.
type startGate struct {
	closed   bool
	resolved time.Time // when the subtask had its share of the first discovery; zero: not yet
	after    int64     // the last checkpoint that it took before that
	asked    time.Time
	warned   bool
}

// unresolved tells whether a checkpoint that is taken now may lack the start.
func (g *startGate) unresolved() bool { return g.closed && g.resolved.IsZero() }

// needsDurableStart tells whether a second start could begin later in the input than the first. Full listings do not
// depend on which one is the first.
func (n *Source) needsDurableStart() bool {
	c := &n.cfg
	resolves := c.ResolvesStart || n.hasSplits() && !c.Bounded && !c.FullListings
	return resolves && c.Op.Checkpointing && !c.Pace.Batch && c.Op.Services.Flow != nil
}

// awaitsStart tells whether the gate is closed, and asks for the checkpoint that opens it.
func (n *Source) awaitsStart() bool {
	g := &n.gate
	if !g.closed || g.unresolved() && n.expectsSplits() {
		return g.closed
	}
	if g.resolved.IsZero() {
		g.resolved, g.after = n.time(), n.taken
	}
	if g.asked.IsZero() || n.due(g.asked.Add(startRequestInterval)) {
		g.asked = n.time()
		n.wake(g.asked.Add(startRequestInterval))
		n.cfg.ctx.RequestCheckpoint(g.after)
	}
	if !g.warned && n.due(g.resolved.Add(startWarningDelay)) {
		g.warned = true
		n.cfg.log().Warn("the source reads nothing until a checkpoint has stored its start position: "+
			"check that all tasks run and that checkpoints succeed", "source", n.cfg.Name)
	}
	return true
}

// openGate takes the notice of a complete checkpoint.
func (n *Source) openGate(checkpoint int64) {
	if n.postponed {
		n.postponed = false
		n.discover()
	}
	if g := &n.gate; g.closed && !g.unresolved() && checkpoint > g.after && n.taken > g.after {
		g.closed = false
		n.cfg.Op.Task.Run(func() {}) // for a Poll
	}
}
