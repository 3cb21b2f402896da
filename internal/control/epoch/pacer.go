package epoch

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// patience is how long a checkpoint waits for the end of a step. Inputs in lockstep get at least as long.
	patience = 2 * time.Second
	// deliveryPatience replaces it while no subscriber has answered. A barrier would only queue behind the goal.
	deliveryPatience = 10 * time.Second
	// linger is how long a step waits for the other inputs, so that one checkpoint serves them all.
	linger = 100 * time.Millisecond
	// logDelay is the time in which the transactions of an epoch usually arrive.
	logDelay = 50 * time.Millisecond
	// A table whose inputs have disagreed for demandAfter makes a demand, which shortens periods for demandLease.
	demandAfter, demandLease = time.Second, 10 * time.Second

	lockstepPeriod, longestLockstep = 8 * second, 32 * second
	maxStretch                      = 32 * second
)

// Task is an attempt of a subtask.
type Task struct{ Vertex, Subtask, Attempt int }

func (t Task) compare(other Task) int {
	return cmp.Or(cmp.Compare(t.Vertex, other.Vertex), cmp.Compare(t.Subtask, other.Subtask))
}

// Delivery is a message for a task.
type Delivery struct {
	To      Task
	Message Message
}

// Pacer decides how far the job of a materialized table reads its inputs, and when it takes checkpoints. It stores
// nothing: its successor learns all that it needs at the next barrier. Call Plan after each event, and at Wake.
type Pacer struct {
	own Tick // the period of the table's freshness
	now time.Time

	subscribers map[Task]*Status
	step        *step
	unanswered  bool // no subscriber has reported since the goals of step were sent
	lingerFrom  time.Time
	lingerUntil time.Time // zero unless a step waits

	logs       int // the number of tasks that read one
	holds      map[Task]*Hold
	heldAt     time.Time     // of the first one
	lastHeldAt time.Time     // of the latest, even if a barrier has overtaken it
	awaitsLags time.Duration // how long the logs wait for an input that has yet to reach them, or 0
	waited     time.Duration // the logs, for the latest checkpoint
	stretch    Tick          // the period that gives the inputs enough time for that
	awaited    int64         // the latest mark on offer of the input for which the logs wait, or 0
	missed     int64         // the same, when they last gave up

	checkpoint int64 // the latest that has begun
	completed  int64
	began      time.Time
	led        bool // a step or a hold has caused it
	ledByLog   bool
	whole      bool             // the latest complete one is not torn
	took       [2]time.Duration // the latest complete ones

	quiet bool

	blockedAt   time.Time // zero unless the inputs disagree
	demandedAt  time.Time
	forwardedAt time.Time
	awakeUntil  time.Time // the end of the latest demand that was not a reader's
}

// NewPacer returns one for a job with a checkpoint interval.
func NewPacer(now time.Time, interval time.Duration) *Pacer {
	return &Pacer{
		own: periodOf(interval), now: now, began: now, subscribers: map[Task]*Status{}, holds: map[Task]*Hold{},
	}
}

// Handle takes a message from a task.
func (p *Pacer) Handle(now time.Time, from Task, m *Message) {
	switch {
	case m.Status != nil:
		p.subscribers[from], p.unanswered = m.Status, false
	case m.Hold != nil:
		p.lastHeldAt = now
		if m.Hold.After < p.completed || m.Hold.After < p.checkpoint && !m.Hold.Lasts { // A barrier has ended it.
			return
		}
		if len(p.holds) == 0 {
			p.heldAt = now
		}
		p.holds[from] = m.Hold
	case m.Demand:
		p.demandedAt = now
		if !m.ByReader {
			p.awakeUntil = now.Add(demandLease)
		}
	}
}

// Forget drops the tasks that have ended.
func (p *Pacer) Forget(ended func(Task) bool) {
	maps.DeleteFunc(p.subscribers, func(t Task, _ *Status) bool { return ended(t) })
	maps.DeleteFunc(p.holds, func(t Task, _ *Hold) bool { return ended(t) })
}

func (p *Pacer) demanded() bool { return p.now.Sub(p.demandedAt) < demandLease }

// keptAwake reports whether a demand calls for a checkpoint even if nothing has changed. A reader's does so only once
// in a while, in case the sink has missed the last mark. The tables that have caught up would otherwise take the
// processors from those that the reader waits for.
func (p *Pacer) keptAwake() bool {
	return p.now.Before(p.awakeUntil) || p.demanded() && (p.logs > 0 || p.demandedAt.Sub(p.began) >= demandLease)
}

func (p *Pacer) period() Tick {
	period := p.own
	if p.demanded() {
		period = min(period, second)
	}
	if p.logs > 0 { // A log must not wait for the checkpoint before.
		period = max(period, p.stretch, periodAbove(2*min(p.took[0], p.took[1])))
	}
	return period
}

// Plan returns the messages to send. hurry says that a checkpoint is wanted ahead of its time, and unchanged that
// no task differs from the latest one.
func (p *Pacer) Plan(now time.Time, hurry, unchanged bool) (out []Delivery) {
	p.now = now
	tasks := slices.SortedFunc(maps.Keys(p.subscribers), Task.compare)
	inputs := p.inputs(tasks)
	if s := p.step; s != nil && (!s.follow(inputs) || s.done && s.holds != len(p.holds)) {
		p.step = nil
	}
	p.quiet = unchanged && p.whole && p.step == nil && len(p.holds) == 0 && !p.keptAwake() &&
		!slices.ContainsFunc(inputs, func(in input) bool { return in.hasNews() })
	if p.quiet {
		p.blockedAt, p.lingerUntil = time.Time{}, time.Time{}
	} else if p.step == nil {
		p.choose(inputs, hurry)
	}
	if s := p.step; s != nil && !s.sent {
		s.sent, p.unanswered = true, true
		for _, t := range tasks {
			if goal := s.goals[t.Vertex]; goal != 0 {
				out = append(out, Delivery{t, Message{Goal: goal}})
			}
		}
	}
	if p.demandedAt.Sub(p.forwardedAt) >= demandAfter {
		demand := Message{Demand: true, ByReader: !p.awakeUntil.After(p.forwardedAt.Add(demandLease))}
		p.forwardedAt = p.demandedAt
		for _, t := range tasks {
			if t.Subtask == 0 {
				out = append(out, Delivery{t, demand})
			}
		}
	}
	return out
}

// inputs returns those whose subtasks have all reported.
func (p *Pacer) inputs(tasks []Task) (all []input) {
	subtasks := map[int][]*Status{}
	for _, t := range tasks {
		s := p.subscribers[t]
		if subtasks[t.Vertex] = append(subtasks[t.Vertex], s); len(subtasks[t.Vertex]) == s.Parallelism {
			all = append(all, inputOf(t.Vertex, subtasks[t.Vertex]))
		}
	}
	return all
}

// choose begins a step, if one is possible and due.
func (p *Pacer) choose(inputs []input, hurry bool) {
	var s *step
	blocked := !p.whole && len(inputs) > 0
	if len(p.holds) > 0 {
		s, p.lingerUntil = p.joinLogs(inputs), time.Time{}
	} else {
		var wanted bool
		s, wanted = p.followInputs(inputs, hurry)
		blocked = blocked || wanted && s == nil
		if p.lingers(s, whole(inputs), hurry) {
			return
		}
	}
	if s == nil || !s.partial {
		p.noteBlocked(blocked)
	}
	if p.step = cmp.Or(s, forcedStep(inputs)); p.step != nil {
		p.step.began, p.step.holds = p.now, len(p.holds)
	}
}

// followInputs is nextStep for the epochs that the table needs now.
func (p *Pacer) followInputs(inputs []input, hurry bool) (s *step, wanted bool) {
	pressed := slices.ContainsFunc(inputs, func(in input) bool { return in.pressure != Relaxed })
	switch {
	case p.awaitsHold() && !pressed: // A step might pass the place where the logs will be held.
		return nil, false
	case hurry || pressed || !p.now.Before(p.scheduled()):
		return nextStep(inputs, 1)
	case p.ledByLog: // A checkpoint before its next hold would match no other table.
		return nil, false
	case !p.whole:
		return nextStep(inputs, 1)
	}
	return nextStep(inputs, p.period())
}

// awaitsHold reports whether the table is torn, and its logs are active. It can then be whole only at their next hold.
func (p *Pacer) awaitsHold() bool {
	return !p.whole && p.JoinsLog() && p.now.Before(p.lastHeldAt.Add(p.period().duration()+p.slack()))
}

// lingers reports whether a step, which may be nil, waits for the other inputs.
func (p *Pacer) lingers(s *step, inputs []input, hurry bool) bool {
	if s != nil && s.partial && !hurry {
		if p.lingerUntil.IsZero() {
			p.lingerFrom = p.now
		}
		var wait time.Duration
		for _, in := range inputs {
			if latest := in.latest(); latest < s.tick && latest >= s.tick-2*max(p.period(), second) { // Else it is idle.
				wait = max(wait, linger)
			}
			wait = max(wait, p.lockstepWait(s.tick, &in))
		}
		if p.lingerUntil = p.lingerFrom.Add(wait); p.now.Before(p.lingerUntil) {
			return true
		}
	}
	p.lingerUntil = time.Time{}
	return false
}

// inLockstep reports whether unrelated inputs wait for each other at a tick. Otherwise two tables that both combine
// them might never do so alike.
func (p *Pacer) inLockstep(tick Tick) bool { return p.demanded() && tick%lockstepPeriod == 0 }

// lockstepWait returns how long the others wait at a tick for an input, which has whole marks.
func (p *Pacer) lockstepWait(tick Tick, in *input) time.Duration {
	switch latest := in.latest(); {
	case !p.inLockstep(tick) || latest >= tick:
		return 0
	case latest < tick-lockstepSpan(tick): // It may be suspended.
		return patience
	}
	return lockstepPatience(tick)
}

func lockstepSpan(tick Tick) Tick {
	return Tick(1) << min(tick.roundness(), longestLockstep.roundness())
}

// lockstepPatience is longer at the rarer ticks, so that an input with a long way still meets the others at some.
func lockstepPatience(tick Tick) time.Duration { return lockstepSpan(tick).duration() / 4 }

// joinLogs returns the step to where the logs are held, or nil.
func (p *Pacer) joinLogs(inputs []input) *step {
	var logs [][]Mark
	upTo := Tick(math.MaxInt64)
	inputs, p.awaitsLags, p.awaited = whole(inputs), 0, 0
	for _, h := range p.holds {
		if logs = append(logs, []Mark{{Stamp: h.Stamp}}); p.inLockstep(h.Tick) {
			upTo = min(upTo, h.Tick)
		}
		for _, in := range inputs {
			if wait := p.lockstepWait(h.Tick, &in); wait > 0 || h.Stamp.Ahead(in.marks[len(in.marks)-1].Stamp) {
				p.awaitsLags = max(p.awaitsLags, wait, lagPatience(p.period()))
				p.awaited = in.marks[len(in.marks)-1].Checkpoint
			}
		}
	}
	if p.awaitsLags > 0 && p.now.Before(p.scheduled()) {
		return nil
	}
	return cmp.Or(stepTo(upTo, inputs, logs), stepTo(math.MaxInt64, inputs, logs))
}

// noteBlocked demands epochs of inputs that disagree, because one of them may have a longer period.
func (p *Pacer) noteBlocked(blocked bool) {
	switch {
	case !blocked:
		p.blockedAt = time.Time{}
	case p.blockedAt.IsZero():
		p.blockedAt = p.now
	case p.now.Sub(p.blockedAt) >= demandAfter:
		p.blockedAt, p.demandedAt, p.awakeUntil = p.now, p.now, p.now.Add(demandLease)
	}
}

// Wake returns when to call Plan, or zero.
func (p *Pacer) Wake() time.Time {
	if p.step != nil || !p.lingerUntil.IsZero() || p.blockedAt.IsZero() {
		return p.lingerUntil
	}
	return p.blockedAt.Add(demandAfter)
}

// Quiet reports whether the table is unchanged, and neither its inputs nor its readers need a checkpoint.
func (p *Pacer) Quiet() bool { return p.quiet }

// Stepped reports whether the end of a step has caused the latest checkpoint. The tasks then usually stay unchanged
// until the next step.
func (p *Pacer) Stepped() bool { return p.led && p.logs == 0 }

// Moving reports whether a checkpoint would now be within a step.
func (p *Pacer) Moving() bool { return p.step != nil && !p.step.done }

// JoinsLog reports whether the job reads a log beside other inputs, which agree with it only at Due.
func (p *Pacer) JoinsLog() bool { return p.logs > 0 && p.logs+len(p.subscribers) > 1 }

// NotBefore returns the time until which even a checkpoint that is due or hurried should wait, or zero.
func (p *Pacer) NotBefore() time.Time {
	switch {
	case p.Moving() && p.unanswered && p.logs == 0:
		return p.step.began.Add(deliveryPatience)
	case p.Moving():
		return p.step.began.Add(patience)
	case !p.whole && len(p.holds) > 0: // The other inputs have yet to reach the held log.
		return p.scheduled()
	case p.awaitsHold(): // Checkpoints before the next hold are torn, and would only delay the one that it leads.
		return p.began.Add(p.slack())
	}
	return time.Time{}
}

// Due returns the time of the next checkpoint.
func (p *Pacer) Due() time.Time {
	if at := p.scheduled(); at.After(p.lingerUntil) {
		return at
	}
	return p.lingerUntil
}

// slack is how long a checkpoint waits for an event that is expected at the end of a period.
func (p *Pacer) slack() time.Duration { return min(p.period().duration()/2, patience) }

func (p *Pacer) scheduled() time.Time {
	period, slack := p.period(), p.slack()
	switch held := len(p.holds); {
	case held > 0 && p.awaitsLags > 0:
		return p.heldAt.Add(p.awaitsLags)
	case held > 0 && held < p.logs:
		return p.heldAt.Add(slack)
	case held > 0:
		return p.heldAt
	case p.step != nil && p.step.done:
		return p.step.began
	case p.led: // The next one will probably be led too.
		return p.began.Add(period.duration() + slack)
	}
	next := (tickAt(p.began).floor(period) + period).time()
	next = p.began.Add(next.Sub(p.began)) // By the monotonic clock, since the wall clock may be set back.
	if p.logs > 0 {
		return next.Add(min(logDelay, slack))
	}
	return next
}

// Begin records that a checkpoint is triggered, and returns its tick.
func (p *Pacer) Begin(now time.Time, checkpoint int64) Tick {
	var ticks []Tick
	for _, h := range p.holds {
		ticks = append(ticks, h.Tick)
	}
	if p.Moving() {
		p.step.sent = false // A goal may have come while a subscriber was reconnecting.
	} else if p.step != nil {
		ticks, p.step = append(ticks, p.step.tick), nil
	}
	if p.led = len(ticks) > 0; !p.led {
		ticks = append(ticks, p.ownTick(now))
	}
	if p.ledByLog, p.waited = len(p.holds) > 0, 0; p.ledByLog {
		p.waited = now.Sub(p.heldAt)
	}
	clear(p.holds)
	p.checkpoint, p.began = checkpoint, now
	return slices.MaxFunc(ticks, byRoundness)
}

// ownTick returns that of a checkpoint which no input has caused. It passes no tick of the lockstep ahead of an input,
// because the tables downstream would then not wait for that.
func (p *Pacer) ownTick(now time.Time) Tick {
	clock := roundest(tickAt(p.began), tickAt(now), p.period())
	tick := clock
	for _, s := range p.subscribers {
		if len(s.Marks) == 0 || !p.demanded() {
			continue
		}
		next := s.Marks[0].Tick.floor(lockstepPeriod) + lockstepPeriod
		if next <= clock && clock < next+longestLockstep {
			tick = min(tick, next-second)
		}
	}
	return tick
}

// Complete records a complete checkpoint, and returns the messages that must precede its notification. The tick is
// from Begin, or 0 if the checkpoint is older than the Pacer.
func (p *Pacer) Complete(checkpoint int64, tick Tick, took time.Duration, parts map[Task]Part) (out []Delivery) {
	all := Combine(slices.Collect(maps.Values(parts)))
	p.completed, p.whole, p.took, p.logs = checkpoint, !all.Torn, [...]time.Duration{p.took[1], took}, 0
	for _, part := range parts {
		if part.ReadsLog {
			p.logs++
		}
	}
	if p.whole {
		p.stretch = min(p.stretch, periodAbove(3*p.waited))
		maps.DeleteFunc(p.holds, func(_ Task, h *Hold) bool { return h.After < checkpoint })
	} else if p.ledByLog {
		p.stretchAfterMiss()
	}
	mark := Mark{checkpoint, cmp.Or(tick, tickAt(p.now)), all.Stamp, all.Torn}
	for _, t := range slices.SortedFunc(maps.Keys(parts), Task.compare) {
		if parts[t].ReadsLog || parts[t].Publishes {
			done := &Completed{Mark: mark, Period: p.period(), KeepsHold: p.holds[t] != nil}
			out = append(out, Delivery{t, Message{Completed: done}})
		}
	}
	return out
}

// stretchAfterMiss gives the inputs more time, because they have not met the logs. Each further miss then costs a whole
// period, so only an input that is late but goes on gets a long one. One that is down or has passed the logs does not.
func (p *Pacer) stretchAfterMiss() {
	limit := max(p.stretch, lockstepPeriod)
	if p.awaited != 0 && p.awaited != p.missed {
		limit = maxStretch
	}
	p.stretch, p.missed = min(periodAbove(2*p.period().duration()), limit), p.awaited
}
