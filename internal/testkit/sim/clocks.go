package sim

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// clocks makes the wall clocks of JobManagers and TaskManagers differ and jump; see simtest.Clock. It has its own
// random numbers, so a run that ignores the wall clock takes the same steps with and without it.
type clocks struct {
	rng   *rand.Rand
	nodes []*Node
}

// leap is between milliseconds and days, in either direction. Waiting for a long one would outlast the simulation.
func (k *clocks) leap() time.Duration {
	const most = 48 * time.Hour
	return time.Duration(k.rng.Int64N(int64(2*most))-int64(most)) >> (4 * k.rng.IntN(7))
}

// boot gives the clock of a new process to the goroutines that start until done is called.
func (c *cluster) boot(node *Node) (done func()) {
	if c.plan.ClockJumps > 0 {
		node.clock.Jump(c.clocks.leap())
		c.clocks.nodes = append(c.clocks.nodes, node)
	}
	return node.clock.Use()
}

// jumpClock may set the clock of some process.
func (c *cluster) jumpClock() {
	k := &c.clocks
	if !c.faults || k.rng.IntN(1000) >= c.plan.ClockJumps {
		return
	}
	node, leap := k.nodes[k.rng.IntN(len(k.nodes))], k.leap()
	_, _ = fmt.Fprintf(c.trace, "the clock of %s jumps by %s\n", node.name, leap)
	node.clock.Jump(leap)
}
