package move

import (
	"cmp"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Origin is how a JobMaster came by its job.
type Origin uint8

// The origins.
const (
	Submitted  Origin = iota // the job is new
	TakenOver                // from the registry, after its JobMaster was lost; its tasks may still run
	HandedOver               // by its predecessor in a move, after that has stopped the tasks
)

// Phase is how far the graph of a JobMaster has come.
type Phase uint8

// The phases. A JobMaster begins in one of the first two, and goes from there to the last.
const (
	Launching   Phase = iota // a failure is one of the job
	Trying                   // after a failure, the previous graph resumes
	Established              // it has passed its Trial or, without one, its tasks have run or begun to commit
)

// Terms are what a move has prepared for the next graph.
type Terms struct {
	ID       string            // of the prepared workers
	Upgrade  bool              // the program changes
	Recovers bool              // the route is Recover
	Leaves   []core.ResourceID // see Plan.Leaves
	// Joined is the location of a refill's checkpoint, which the graph restores in place of the job's latest one.
	Joined      string
	Provisional bool // Joined has state whose input another job may still roll back
}

// Arrival is how a JobMaster began. It does not change, so any goroutine may read it.
type Arrival struct {
	Origin    Origin
	Tried     bool       // the graph began on trial
	AsPlanned bool       // it is the one that the predecessor has prepared, and not one that is reverted to
	Terms     Terms      // zero unless AsPlanned
	Replaced  Checkpoint // that Terms.Joined stands in for; it has the ID 1 if the job had none
	RanBefore bool       // under an earlier JobMaster
}

// Seat is a JobMaster's half of the move that began it, and of the one that ends it.
type Seat struct {
	Arrival
	phase   Phase
	trial   *Trial // nil unless Tried
	expired bool   // the trial has missed its deadline
	staged  bool   // see Start
	ran     bool   // all tasks of this graph have run

	next      Terms  // the latest that were prepared
	abandoned string // their ID, if that move does not take place
	suspended bool   // the tasks stop for a successor
}

// The time that canceled tasks get in a move before their worker is killed. It is short because the job's output is
// paused meanwhile, and their work is repeated from a checkpoint anyway.
const (
	failedTrialGrace = time.Second
	suspensionGrace  = 5 * time.Second
)

// FirstSeat returns the Seat of a JobMaster without a predecessor.
func FirstSeat(origin Origin) Seat {
	return Seat{Origin: origin, RanBefore: origin == TakenOver}
}

// Successor returns the Seat of the next JobMaster. latest is the checkpoint that the job would restore.
func (s *Seat) Successor(trial bool, latest Checkpoint) Seat {
	next := Seat{
		Origin: HandedOver, Tried: trial, AsPlanned: trial || s.next.Recovers, RanBefore: s.ran || s.RanBefore,
	}
	if trial {
		next.phase = Trying
	}
	if next.AsPlanned {
		next.Terms = s.next
	}
	if next.Terms.Joined != "" {
		next.Replaced = cmp.Or(latest, Checkpoint{ID: 1})
	}
	return next
}

// Phase is how far the graph has come.
func (s *Seat) Phase() Phase { return s.phase }

// OnTrial tells whether the previous graph resumes if this one fails.
func (s *Seat) OnTrial() bool { return s.phase == Trying }

// Ran tells whether Running was called.
func (s *Seat) Ran() bool { return s.ran }

// Start begins the trial, if there is one. staged says that the job takes no checkpoints.
func (s *Seat) Start(now time.Time, limits Limits, staged bool) {
	if !s.OnTrial() {
		return
	}
	kind := Rescale
	if s.Terms.Upgrade {
		kind = Upgrade
	}
	s.trial, s.staged = NewTrial(now, kind, limits), staged
	if s.Terms.Joined != "" {
		s.trial.Proven()
	}
}

// Running says that all tasks run for the first time.
func (s *Seat) Running(now time.Time) SeatEffect {
	s.ran = true
	if s.OnTrial() && !s.trial.Running(now) {
		return nil
	}
	return s.establish()
}

// Committing says that a checkpoint, or the output of a staged job, may count from now on. The previous graph would
// repeat what this one commits, so it can no longer resume.
func (s *Seat) Committing() SeatEffect { return s.establish() }

// Restarting takes a failure after which the job restarts.
func (s *Seat) Restarting(cause error) SeatEffect {
	if !s.OnTrial() {
		return nil
	}
	if err := s.trial.Restarted(cause); err != nil {
		return FailTrial{err}
	}
	return nil
}

// CheckpointFailed takes a checkpoint that a fault has aborted.
func (s *Seat) CheckpointFailed(cause string) SeatEffect {
	if !s.OnTrial() || !s.Terms.Upgrade {
		return nil
	}
	return FailTrial{fmt.Errorf("its first checkpoint failed: %s", cause)}
}

// NextTick is when to call Tick; ok is false if no trial has a deadline.
func (s *Seat) NextTick() (at time.Time, ok bool) {
	if s.OnTrial() && s.trial != nil && !s.expired {
		return s.trial.NextTick(), true
	}
	return at, false
}

// Tick does what is due; see Trial.Tick.
func (s *Seat) Tick(now time.Time, lacksSlots bool, starting []string) SeatEffect {
	_, ticks := s.NextTick()
	if !ticks {
		return nil
	}
	switch due, err := s.trial.Tick(now, lacksSlots, starting); {
	case err != nil:
		s.expired = true
		return FailTrial{err}
	case due && s.staged: // Running this long is all that it can show.
		return s.establish()
	case due:
		return RequestCheckpoint{"trial-" + s.Terms.ID}
	}
	return nil
}

func (s *Seat) establish() SeatEffect {
	if s.phase == Established {
		return nil
	}
	s.phase = Established
	return Establish{}
}

// Prepare takes the terms of a move in its step Preparing.
func (s *Seat) Prepare(next Terms) { s.next = next }

// Next returns the terms that were prepared last.
func (s *Seat) Next() Terms { return s.next }

// Abandon takes the Move's effect of that name.
func (s *Seat) Abandon(id string) SeatEffect {
	if s.next.ID != id {
		return nil
	}
	s.abandoned = id
	return StopWorkers{id}
}

// Abandoned tells whether the workers of a move were stopped again.
func (s *Seat) Abandoned(id string) bool { return s.abandoned == id }

// Interrupt takes the Move's effect of that name, which reaches the old JobMaster in Halting and the new one in
// OnTrial.
func (s *Seat) Interrupt(id string, cause error) SeatEffect {
	if s.OnTrial() {
		return FailTrial{cause}
	}
	return WithdrawHalt{id, cause}
}

// Suspend begins the step Suspending.
func (s *Seat) Suspend() SeatEffect {
	s.suspended = true
	return CancelTasks{}
}

// CancelAtSavepoint says that a savepoint is complete with which the user cancels the job. That overrides a suspension,
// because the user may start another job from it.
func (s *Seat) CancelAtSavepoint() SeatEffect {
	s.suspended = false
	return CancelTasks{}
}

// Finished says that all tasks have finished: at the checkpoint of the step Halting, or else for good.
func (s *Seat) Finished(halted bool) { s.suspended = halted }

// Suspended tells whether the tasks are canceled, or have finished, to make way for a successor.
func (s *Seat) Suspended() bool { return s.suspended }

// HandsOver tells whether a successor resumes the job after its tasks have ended with this status. The job then keeps
// its slots, checkpoints and transactions.
func (s *Seat) HandsOver(end core.JobStatus) bool {
	if end == core.JobFailed {
		return s.OnTrial()
	}
	return s.suspended
}

// CancelGrace is how long canceled tasks may take to end; 0 leaves that to task.cancellation.timeout.
func (s *Seat) CancelGrace(job core.JobStatus) time.Duration {
	switch {
	case s.suspended:
		return suspensionGrace
	case s.OnTrial() && job == core.JobFailing:
		return failedTrialGrace
	}
	return 0
}
