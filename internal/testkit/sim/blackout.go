package sim

import "slices"

// Blackouts take the leader and some TaskManagers at once. Independent faults hardly ever coincide within one step.
type Blackouts struct {
	After  Step // a message of which starts the countdown
	Within int  // messages that belong to any Step
	Most   int

	countdown int
}

func (c *cluster) mayBlackOut(step Step) error {
	b := &c.plan.Blackouts
	if !c.faults || b.Most == 0 || step == "" || b.countdown == 0 && step != b.After {
		return nil
	}
	if b.countdown == 0 {
		b.countdown = 1 + c.rng.IntN(b.Within)
	}
	b.countdown--
	if b.countdown > 0 {
		return nil
	}
	b.Most--
	for i := range slices.Backward(c.tms) {
		if c.rng.IntN(2) == 0 {
			if err := c.kill(i); err != nil {
				return err
			}
		}
	}
	return c.failover()
}
