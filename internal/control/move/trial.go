package move

import (
	"fmt"
	"strings"
	"time"
)

const (
	// mostRestarts is how often a rescaled job may restart before all of its tasks run. Restart strategies have no
	// limit by default.
	mostRestarts = 3
	// trialCheckpoint is how long an upgraded job runs before it is asked for the checkpoint that ends its trial.
	// Asking at once would pass a program that fails at its first record.
	trialCheckpoint = 5 * time.Second
	// namedTasks is how many tasks a message lists.
	namedTasks = 3
)

// Trial judges the new graph of a move: a Rescale until all tasks run, an Upgrade until its first checkpoint. An error
// from any method fails the trial. The Seat stops calling it when a checkpoint counts.
type Trial struct {
	kind     Kind
	limits   Limits
	restarts int
	running  bool
	proven   bool
	extended bool
	deadline time.Time
	ask      time.Time // for a checkpoint; zero: not
}

// NewTrial begins a trial.
func NewTrial(now time.Time, kind Kind, limits Limits) *Trial {
	return &Trial{kind: kind, limits: limits, deadline: now.Add(limits.Step)}
}

// Proven says that the program has processed its input before, in the filling job of a refill. Its output waits for the
// first checkpoint, which is therefore requested at once.
func (t *Trial) Proven() { t.proven = true }

// Running says that all tasks run, and tells whether that passes the trial.
func (t *Trial) Running(now time.Time) (passed bool) {
	t.running, t.ask, t.deadline = true, now.Add(trialCheckpoint), now.Add(t.limits.firstCheckpoint())
	if t.proven {
		t.ask = now
	}
	return t.kind == Rescale
}

// Restarted takes a failure after which the job would restart.
func (t *Trial) Restarted(cause error) error {
	t.restarts++
	switch {
	case t.kind == Upgrade:
		return fmt.Errorf("it failed before its first checkpoint: %w", cause)
	case t.restarts >= mostRestarts:
		return fmt.Errorf("it has restarted %d times before all of its tasks ran: %w", t.restarts, cause)
	}
	return nil
}

// NextTick is when to call Tick.
func (t *Trial) NextTick() time.Time {
	if !t.ask.IsZero() {
		return t.ask
	}
	return t.deadline
}

// Tick tells whether a checkpoint is to be requested now. starting names the tasks that are deployed and do not run.
func (t *Trial) Tick(now time.Time, lacksSlots bool, starting []string) (checkpoint bool, err error) {
	const setting = "execution.rescale.timeout"
	switch {
	case now.Before(t.NextTick()):
		return false, nil
	case !t.ask.IsZero():
		t.ask = time.Time{}
		return true, nil
	case t.running:
		return false, fmt.Errorf("it completed no checkpoint within %s (%s)", t.limits.firstCheckpoint(), setting)
	case len(starting) > 0:
		return false, fmt.Errorf("its tasks did not start within %s (%s): %s",
			t.limits.Step, setting, strings.Join(starting[:min(len(starting), namedTasks)], ", "))
	case lacksSlots && !t.extended: // slots have a limit of their own
		t.extended, t.deadline = true, t.deadline.Add(t.limits.Slots)
		return false, nil
	}
	return false, fmt.Errorf("its tasks did not start within %s (%s)", t.limits.Step, setting)
}
