package scheduler

import (
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// This file keeps an adaptive job from being worse off than a fixed one. Its state may not fit into fewer slots, and
// only a try can tell. A job that fails after a shrink therefore returns to its earlier size, and waits for slots as a
// fixed job does. The failure may have had another cause, so the smaller size is tried again after a pause.

const (
	// repeatedCrashes is the number from which a job counts as failing.
	repeatedCrashes = 2
	// provenAfter is how long a job must run with its slots until they count as sufficient.
	provenAfter = time.Minute
	// The pause before a size that has failed is tried again doubles within these limits.
	firstSizePause, longestSizePause = 30 * time.Second, 5 * time.Minute
)

// sizing is what the Adapter remembers of the sizes at which a job has failed. Sizes are numbers of slots.
type sizing struct {
	crashes  int // since the latest move began
	crashed  time.Time
	earlier  int // the size before the shrinks that are not proven yet; 0 if there are none
	shrinkTo int // the target of the latest move, if that is a shrink

	tooFew     int // the size that has failed
	tryAgain   time.Time
	rejections int // in a row
}

// Crashed notes that Condition.Crashes has risen. Decide would miss that in a trial, which ends at once.
func (a *Adapter) Crashed(now time.Time, job core.JobID) {
	j := a.jobs[job]
	if j != nil {
		j.forgive(now)
		j.crashes, j.crashed, j.steady = j.crashes+1, now, time.Time{}
	}
}

// forgive forgets the doubts about a job that has run for long enough.
func (j *adaptation) forgive(now time.Time) {
	if j.steady.IsZero() {
		return
	}
	if now.Sub(j.steady) >= provenAfter {
		j.earlier = 0
	}
	if now.Sub(j.steady) >= flapMemory {
		j.crashes, j.rejections = 0, 0
	}
}

// review returns the largest size that the job must not be given now, or 0.
func (d *round) review(c *Claim, j *adaptation) (tooFew int) {
	j.forgive(d.now)
	_, most := c.Bounds.Slots()
	fails := j.crashes >= repeatedCrashes || j.crashes > 0 && c.LastTry
	switch {
	case !c.Enabled || c.Move != nil && !c.Move.Own: // A client's change may alter what the job needs.
		j.sizing = sizing{}
	case c.Move == nil && fails && c.Has < min(j.earlier, most):
		j.reject(d.now, c.Has)
	}
	if !d.now.Before(j.tryAgain) || j.tooFew >= most {
		return 0
	}
	d.wakeAt(j.tryAgain)
	return j.tooFew
}

func (s *sizing) reject(now time.Time, size int) {
	s.tooFew, s.tryAgain = size, now.Add(retry.Delay(firstSizePause, longestSizePause, s.rejections))
	s.rejections, s.crashes = s.rejections+1, 0
}

// resize notes the beginning of a move. A job that has never run has no size to return to.
func (s *sizing) resize(c *Claim, to int) {
	s.crashes, s.shrinkTo = 0, 0
	if to < c.Has && c.Ran {
		s.earlier, s.shrinkTo = max(s.earlier, c.Has), to
	}
}

// isFailing reports whether the job keeps failing, so that a planned move would not get its checkpoint.
func (s *sizing) isFailing(now time.Time, c *Claim) bool {
	return s.crashes >= repeatedCrashes && (!c.Steady || now.Sub(s.crashed) < unsteadyPatience)
}

// isStranded reports whether the job cannot run because of a blocked TaskManager. Tasks that wait for a connection
// count as running, so that alone proves nothing.
func (c *Claim) isStranded(now time.Time) bool {
	return !c.Stranded.IsZero() && (!c.Steady || now.Sub(c.Stranded) < provenAfter)
}

// enlarge decides for a job that fails at its size. n is a larger one for which there are slots, or 0.
func (d *round) enlarge(c *Claim, j *adaptation, n int) Decision {
	v := Decision{Action: Recover, Slots: n}
	v.Reason = fmt.Sprintf("it fails with %s, and can have %d", countSlots(c.Has), n)
	if n == 0 {
		v.Slots = c.Bounds.Usable(j.earlier)
		v.Reason = fmt.Sprintf("it fails with %s, and waits for more", countSlots(c.Has))
	}
	return d.act(c, j, v, d.now)
}

// sizePause explains why the job does not shrink.
func (s *sizing) sizePause() string {
	return fmt.Sprintf("it has failed with %s, so it waits for more, and tries again at %s",
		countSlots(s.tooFew), s.tryAgain.UTC().Format(clockTime))
}
