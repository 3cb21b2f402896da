package move

// Route is the way that a move takes through the steps.
type Route uint8

// The routes.
const (
	// Planned moves a job that can run: for a rescale, a drain, a rollout, an upgrade or a rollback.
	Planned Route = iota
	// Recover moves a job that cannot run with its graph. The new one restores what a failover would. There is nothing
	// to revert to, so it is stored first and has no trial.
	Recover
	// Refill is an upgrade whose state comes from a second job, which reads the history of the sources.
	Refill
	// Rerun moves a staged job. That has no checkpoints and has committed nothing, so it starts from the beginning. Its
	// slots come and go with the stages, so none is reserved.
	Rerun
	// Store installs a graph with the same tasks, such as one with other bounds for its parallelism.
	Store
)

// routes lists the steps of each route in their order. Discarding, Reverting and TakingOver are on none, because only a
// failure leads there.
var routes = [...][]Step{
	Planned: {
		Inspecting, Checkpointing, Verifying, Reserving, Preparing, Preloading,
		Halting, Suspending, Closing, Starting, OnTrial, Storing,
	},
	Recover: {Inspecting, Verifying, Preparing, Suspending, Closing, Storing, Starting},
	Refill: {
		Inspecting, Checkpointing, Verifying, Filling, Reserving, Preparing,
		Halting, Suspending, Closing, Joining, Starting, OnTrial, Storing, Reconciling,
	},
	Rerun: {Inspecting, Preparing, Suspending, Closing, Starting, OnTrial, Storing},
	Store: {Storing},
}

// needs tells whether this move has any work for a step of its route.
func (m *Move) needs(s Step) bool {
	switch s {
	case Verifying:
		return m.from != Checkpoint{}
	case Reserving:
		return !m.still && (m.plan.Needs > m.plan.Has || len(m.plan.Leaves) > 0)
	case Preloading:
		return m.plan.Preloads
	case Halting:
		return m.halts
	case Suspending:
		return !m.halts
	default:
		return true
	}
}

// advance enters the first step of the route that is needed and not done, or ends the move.
func (m *Move) advance() {
	for _, s := range routes[m.plan.Route] {
		switch {
		case m.done[s] || !m.needs(s):
			continue
		case s == Preloading:
			m.beginRound()
		default:
			m.enter(s)
		}
		return
	}
	m.release()
}

// repeat makes steps due again.
func (m *Move) repeat(due ...Step) {
	for _, s := range due {
		m.done[s] = false
		if s == Checkpointing {
			m.from = Checkpoint{}
		}
	}
}
