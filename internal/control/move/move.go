package move

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Kind says what changes. A rollback is an Upgrade to the previous version.
type Kind string

// The kinds of moves.
const (
	Rescale Kind = "rescale"
	Upgrade Kind = "upgrade"
)

// Plan is what is known of a move before it begins.
type Plan struct {
	Kind       Kind
	Route      Route
	Job        core.JobID
	Has, Needs int // slots of the old and the new graph
	// Halts says that the tasks are to stop exactly at a checkpoint, so that no record is repeated. Otherwise they
	// are canceled.
	Halts bool
	// DropsState says that the new graph may lack a sink, whose output only the old tasks can commit.
	DropsState bool
	// Dormant says that the job has neither tasks nor slots, and only holds a checkpoint.
	Dormant bool
	// Leaves lists the TaskManagers that the job leaves, so that it needs slots on others.
	Leaves []core.ResourceID
	// Preloads says that the new workers can load their state while the old tasks run.
	Preloads bool
	Limits   Limits
}

// ErrApart fails Joining if a refill must go on exactly where the job has stopped, and the filling job is elsewhere.
var ErrApart = errors.New("an append-only sink would miss rows or get them twice")

// mostSwitches is how often the job of a refill is stopped in the hope that the filling job is at the same place.
const mostSwitches = 5

// Result is what the work of a step has found.
type Result struct {
	Job        Job               // Inspecting
	Slots      *Slots            // Inspecting; nil if the cluster can get more
	Checkpoint Checkpoint        // Checkpointing, Halting and Joining
	Stored     bool              // TakingOver: the registry has the new graph
	Leaves     []core.ResourceID // Inspecting: more for Plan.Leaves
	Preloaded  Preloaded         // Preloading
}

// Slots are those of a cluster of fixed size.
type Slots struct{ Total, Free int }

// End is how a JobMaster has ended.
type End struct {
	Status core.JobStatus // of its job, if that has ended
	Cause  error          // why the job failed, or the JobMaster
	Passed bool           // it had passed its Trial
	Broken bool           // by a fault that another JobMaster may not have
}

// Move is one change of a job to another graph. Each method that takes the time is an event.
type Move struct {
	plan          Plan
	step          Step
	entered, done [len(steps)]bool // by Step

	from      Checkpoint // that the new graph resumes from
	halts     bool       // see Halts
	failsOver bool       // the job gives no checkpoint, so from is what a failover would restore
	still     bool       // no task runs, so waiting for slots later costs nothing
	restarts  int        // of the job, when the move began
	switches  int        // that ended with ErrApart
	preload   preload

	hangs       hangDetector
	hung        bool  // a task, while the job was to halt
	unfinished  error // why the running tasks gave no checkpoint
	interrupted error // why the move no longer waits for one
	end         *End  // of the JobMaster, while it is not known whether the move has caused it
	fault       error // that led to TakingOver
	superseded  bool
	installed   bool
	reported    bool

	now      time.Time
	deadline time.Time // of the step
	observe  time.Time // zero: the job is not being observed
	out      []Effect
}

// Begin starts a move.
func Begin(now time.Time, plan Plan) (*Move, []Effect) {
	m := &Move{plan: plan, halts: plan.Halts && slices.Contains(routes[plan.Route], Halting), now: now}
	m.advance()
	return m, m.effects()
}

// Step is where the move is.
func (m *Move) Step() Step { return m.step }

// From is the checkpoint that the new graph resumes from, as far as that is known.
func (m *Move) From() Checkpoint { return m.from }

// Leaves lists the TaskManagers that the new graph does without.
func (m *Move) Leaves() []core.ResourceID { return m.plan.Leaves }

// Retries counts how often the switch of a refill has failed.
func (m *Move) Retries() int { return m.switches }

// Halts tells whether the tasks are to stop at a checkpoint that follows From.
func (m *Move) Halts() bool { return m.halts }

// Installed tells whether the new graph has passed its trial or finished the job.
func (m *Move) Installed() bool { return m.installed }

// Between tells whether the job is between two JobMasters, and so is shown as restarting.
func (m *Move) Between() bool {
	return steps[m.step].stage == between || m.step == Storing && m.plan.Route == Recover
}

// NextTick is when to call Tick; ok is false when the move is over.
func (m *Move) NextTick() (at time.Time, ok bool) {
	if !m.observe.IsZero() && m.observe.Before(m.deadline) {
		return m.observe, true
	}
	return m.deadline, m.step != Over
}

// Succeeded takes the result of the current step.
func (m *Move) Succeeded(now time.Time, r Result) []Effect {
	m.now, m.done[m.step] = now, true
	switch m.step {
	case Inspecting:
		if err := m.inspected(&r); err != nil {
			m.giveUp(err)
		} else {
			m.advance()
		}
	case Discarding:
		m.enter(Reverting)
	case Reverting:
		m.reverted()
	case TakingOver:
		m.installed = r.Stored
		if r.Stored {
			m.report(nil)
		} else {
			m.report(m.failure(core.Unavailable, m.fault))
		}
		m.release()
	case Over:
	default:
		m.note(&r)
		m.advance()
	}
	return m.effects()
}

// note keeps the result of a step on the route. Some results make earlier steps due again.
func (m *Move) note(r *Result) {
	switch m.step {
	case Checkpointing, Halting:
		m.from = r.Checkpoint
	case Filling:
		// The filling job may be waiting at the job's last checkpoint, and would have to read the rest during the switch.
		m.repeat(Checkpointing, Verifying)
		if m.failsOver {
			m.inspectAgain()
		}
	case Reserving:
		// All that was processed since the checkpoint would be repeated, so take another if the tasks can.
		if !m.halts && m.plan.Kind == Rescale && m.unfinished == nil {
			m.repeat(Checkpointing)
		}
	case Preloading:
		m.preloaded(r.Preloaded)
	case Closing:
		m.end = nil
	case Joining: // It has verified the checkpoint, which a failing job may not have had before.
		m.from, m.done[Verifying] = cmp.Or(r.Checkpoint, m.from), true
	case OnTrial:
		m.installed = true
	case Storing:
		m.installed = true
		m.report(nil)
	default:
	}
}

// reverted ends a move that has failed, or tries the switch of a refill again with the same filling job.
func (m *Move) reverted() {
	if m.reported {
		m.release()
		return
	}
	m.repeat(routes[Refill]...)
	m.done[Filling] = true
	m.inspectAgain()
	m.advance()
}

// Failed takes the error of the current step.
func (m *Move) Failed(now time.Time, err error) []Effect {
	m.now = now
	switch m.step {
	case Checkpointing, Halting:
		m.noCheckpoint(cmp.Or(m.interrupted, err))
	case Inspecting, Verifying, Filling, Reserving, Preparing, Suspending:
		m.giveUp(err)
	case Preloading:
		m.preloaded(Preloaded{Skipped: err.Error()})
		m.advance()
	case Joining:
		if m.switches++; !errors.Is(err, ErrApart) || m.switches >= mostSwitches || m.plan.Dormant {
			m.report(m.failure(core.Conflict, fmt.Errorf("the job continues with its old version: %w", err)))
		}
		m.enter(Reverting)
	case Starting:
		if m.plan.Route == Recover { // The graph is stored already.
			m.takeOver(err)
			break
		}
		m.report(m.failure(core.KindOf(err), err))
		m.enter(Reverting)
	case OnTrial: // the end of the JobMaster tells why
	case Storing:
		// Otherwise the job or this leader has ended, and the graph may have been stored nevertheless.
		if kind := core.KindOf(err); kind != core.Fenced && kind != core.Unavailable && kind != core.Canceled {
			m.takeOver(fmt.Errorf("the change was not saved: %w", err))
		}
	case Closing, Discarding, Reverting:
		m.takeOver(err)
	case Reconciling, TakingOver:
		m.release()
	case Over:
	}
	return m.effects()
}

// Supersedable tells whether the move can still be given up. A refill has come too far for that.
func (m *Move) Supersedable() bool {
	undoable := m.step.LeavesJobRunning() || m.step == Halting || m.step == OnTrial
	return undoable && !m.superseded && m.plan.Route != Refill && m.plan.Route != Recover
}

// Supersede gives the move up, if that is possible, because another one is needed.
func (m *Move) Supersede(now time.Time, cause error) []Effect {
	m.now = now
	if !m.Supersedable() {
		return nil
	}
	m.superseded = true
	switch m.step {
	case Halting:
		m.interrupt(cause)
	case OnTrial:
		m.emit(Interrupt{cause})
	default:
		m.giveUp(m.failure(core.Conflict, cause))
	}
	return m.effects()
}

// Observed takes the answer to Observe.
func (m *Move) Observed(now time.Time, job Job) []Effect {
	m.now = now
	if m.observe.IsZero() || m.interrupted != nil {
		return nil
	}
	hangs := m.hangs.observe(&job)
	switch {
	case m.plan.Route == Refill: // it needs tasks that commit all their output
	case hangs == nil || job.Latest == Checkpoint{}: // with nothing to resume from, a slow task keeps its chance
	case m.step == Checkpointing:
		m.unfinished = hangs
		m.resumeFrom(job.Latest)
		m.advance()
	case !m.plan.DropsState: // else it may be a slow commit that nobody would repeat
		m.hung = true
		m.interrupt(hangs)
	}
	return m.effects()
}

// Ended takes the end of the JobMaster that runs the job.
func (m *Move) Ended(now time.Time, end End) []Effect {
	m.now = now
	switch m.step {
	case Halting, Suspending: // their result tells whether that was wanted
		m.end = &end
	case Inspecting, Checkpointing, Verifying, Filling, Reserving, Preparing, Preloading, OnTrial, Storing, Reconciling:
		m.ended(end)
	default: // of a JobMaster that is being replaced
	}
	return m.effects()
}

// Tick does what is due. Calling it early or again does no harm.
func (m *Move) Tick(now time.Time) []Effect {
	m.now = now
	switch {
	case m.step == Over:
	case !now.Before(m.deadline):
		m.overdue()
	case m.observe.IsZero() || now.Before(m.observe):
	case m.interrupted != nil:
		m.observe = now.Add(observeEvery)
		m.emit(Interrupt{m.interrupted})
	default:
		m.observe = now.Add(observeEvery)
		m.emit(Observe{})
	}
	return m.effects()
}

// noCheckpoint goes on after Checkpointing or Halting has failed. Another program may cure any cause, and new tasks
// cure a hang.
func (m *Move) noCheckpoint(cause error) {
	switch {
	case (m.plan.Kind == Upgrade || m.hung) && m.end == nil && !m.superseded:
		m.unfinished = cause
		m.enter(Inspecting)
	case m.interrupted != nil:
		m.giveUp(m.failure(core.Unavailable, m.interrupted))
	default:
		m.giveUp(cause)
	}
}

func (m *Move) overdue() {
	limit := m.plan.Limits.of(m.step)
	late := fmt.Errorf("%s took more than %s (%s)", m.step, limit, m.step.setting())
	switch m.step {
	case Checkpointing:
		m.interrupted = late
		m.noCheckpoint(late)
	case Halting:
		if m.interrupted == nil {
			m.interrupt(late)
		} else {
			m.takeOver(m.interrupted)
		}
	case Preparing:
		if m.plan.Kind == Upgrade {
			m.giveUp(m.failure(core.Unavailable, late))
			return
		}
		m.done[Preparing] = true // the program is known to work, but may be unable to run twice on one machine
		m.advance()
	case Preloading:
		if m.preload.late(m.now) {
			late = errors.New(tooLate)
		}
		m.preloaded(Preloaded{Skipped: late.Error()})
		m.advance()
	case Inspecting, Verifying, Filling, Reserving:
		m.giveUp(m.failure(core.Unavailable, late))
	case Joining:
		m.report(m.failure(core.Unavailable, late))
		m.enter(Reverting)
	case Reconciling: // the job goes on with that by itself
		m.release()
	case Storing, TakingOver:
		m.deadline = m.now.Add(limit)
		m.emit(Warn{late})
	default:
		m.takeOver(late)
	}
}

func (m *Move) interrupt(cause error) {
	m.interrupted = cause
	m.deadline, m.observe = m.now.Add(lastResort), m.now.Add(observeEvery)
	m.emit(Interrupt{cause})
}

// ended handles an end of the JobMaster that the move has not asked for.
func (m *Move) ended(end End) {
	tried := steps[m.step].stage == after
	switch {
	case end.Broken:
		m.takeOver(end.Cause)
	case m.step == OnTrial && end.Status == core.JobFailed && !end.Passed:
		outcome := "the job continues unchanged"
		if m.plan.Kind == Upgrade {
			outcome = "the new version failed, and the job continues with the old one"
		}
		cause := cmp.Or(end.Cause, errors.New("its tasks did not run"))
		m.report(m.failure(core.Conflict, fmt.Errorf("%s: %w", outcome, cause)))
		m.enter(Discarding)
	default: // the outcome is stored with the job's result
		m.installed = tried && end.Status.Terminal() && (end.Passed || end.Status == core.JobFinished)
		m.release()
	}
}

// giveUp ends a move that has not stopped the job.
func (m *Move) giveUp(cause error) {
	m.emit(Abandon{})
	m.report(cause)
	m.release()
}

func (m *Move) takeOver(cause error) {
	m.fault, m.installed = cause, false
	m.enter(TakingOver)
}

func (m *Move) enter(s Step) {
	m.step, m.deadline, m.observe = s, m.now.Add(m.plan.Limits.of(s)), time.Time{}
	if s == Checkpointing || s == Halting {
		m.observe, m.hangs = m.now.Add(observeEvery), hangDetector{}
	}
	m.entered[s] = true
	m.emit(Run{s})
}

func (m *Move) report(failure error) {
	if !m.reported {
		m.reported = true
		m.emit(Report{failure})
	}
}

func (m *Move) release() {
	if m.entered[Filling] {
		m.emit(Dismiss{})
	}
	m.step, m.observe = Over, time.Time{}
	m.emit(Release{})
}

func (m *Move) failure(kind core.Kind, err error) error {
	return core.E(string(m.plan.Kind)+" job", kind, m.plan.Job.String(), err)
}

func (m *Move) emit(e Effect) { m.out = append(m.out, e) }

func (m *Move) effects() []Effect {
	out := m.out
	m.out = nil
	return out
}
