package move

import "time"

// Preloaded is what the new workers have loaded while the old tasks ran.
type Preloaded struct {
	Bytes   int64
	Skipped string // why some state is loaded only after the tasks have stopped; empty if none is
}

// Each round of Preloading fetches what has changed during an earlier one, so the rounds get shorter. They are judged
// in pairs, because a change of state on disk reaches the files one checkpoint late.
const (
	// muchState is the size from which a further checkpoint is worth its time.
	muchState = 1 << 20
	// shortPair is the time in which too little changes for another round.
	shortPair  = 100 * time.Millisecond
	mostRounds = 10
)

// preload is the progress of the rounds.
type preload struct {
	Preloaded
	began time.Time       // of the current round
	took  []time.Duration // by the earlier ones
	ended time.Time       // the latest of those
	pause time.Duration   // between that and the current one, mostly for a checkpoint
	until time.Time       // see Hurry; zero: there is no limit
}

// tooLate is the reason for ending the rounds at the time of Hurry.
const tooLate = "a TaskManager shuts down before it is loaded (taskmanager.handoff-timeout)"

func (p *preload) late(now time.Time) bool { return !p.until.IsZero() && !now.Before(p.until) }

// Hurry ends the rounds of Preloading at some time at the latest, after which the tasks may be lost. That can change
// NextTick.
func (m *Move) Hurry(at time.Time) {
	if !m.preload.late(at) {
		m.preload.until = at
	}
	if m.step == Preloading && m.preload.late(m.deadline) {
		m.deadline = m.preload.until
	}
}

// gains tells whether another round is likely to shorten the pause.
func (p *preload) gains() bool {
	n := len(p.took)
	if n < 2 {
		return true
	}
	pair := p.took[n-1] + p.took[n-2]
	if pair < p.pause/2 { // Under backpressure, another checkpoint costs far more time than it saves.
		return false
	}
	return n < mostRounds && pair > shortPair && (n < 4 || pair < (p.took[n-3]+p.took[n-4])*3/4)
}

// Preloaded returns the outcome of the latest round of Preloading.
func (m *Move) Preloaded() Preloaded { return m.preload.Preloaded }

// beginRound enters Preloading, or goes on without if it is too late for that.
func (m *Move) beginRound() {
	p := &m.preload
	if p.late(m.now) {
		m.done[Preloading] = true
		if len(p.took) == 0 {
			p.Skipped = tooLate
		}
		m.advance()
		return
	}
	p.began, p.pause = m.now, m.now.Sub(p.ended)
	m.enter(Preloading)
	if p.late(m.deadline) {
		m.deadline = p.until
	}
}

// preloaded ends a round, and may make another one due, with a checkpoint before it.
func (m *Move) preloaded(outcome Preloaded) {
	p := &m.preload
	took := m.now.Sub(p.began)
	p.Preloaded, p.took, p.ended = outcome, append(p.took, took), m.now
	m.done[Preloading] = outcome.Skipped != "" || outcome.Bytes < muchState || !p.gains()
	// Tasks that are canceled would repeat all that they have processed during a long round.
	if !m.done[Preloading] || !m.halts && took > shortPair {
		m.repeat(Checkpointing)
	}
}
