package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// The pause between two searches for colliding keys grows with what they cost the source.
	searchPause   = 5 * time.Second
	pausePerTable = time.Second / 2
	pausePerRow   = time.Second / 2000
	// Cascades read at most so many rows a second of a source, on average.
	cascadeRate = 5000
	verifyTries = 3
)

// schedule decides when a table is compared. It belongs to the goroutine of compareAll.
type schedule struct {
	*run
	covered           int64 // the value of wanted at the start of the last synchronization
	tries             int   // of the verification that is asked for
	countAt, searchAt time.Time
	cascadeAt         time.Time
	timer             *time.Timer // for those
	hasError          bool        // the status may show one that the next comparison ends
}

// synchronize asks for a comparison that writes the differences.
func (r *run) synchronize() {
	r.hasDrifted.Store(true)
	r.fallBehind()
}

// fallBehind asks for a comparison of at least the suspects.
func (r *run) fallBehind() {
	r.wanted.Add(1)
	r.dirty.Store(true)
	signal(r.asked)
}

// compareAll takes the sources of a restored run, whose target may be ahead of the log.
func (r *run) compareAll(restored []*input) error {
	if err := r.distrustTarget(restored); err != nil {
		return err
	}
	s := &schedule{run: r, searchAt: time.Now().Add(searchPause), timer: time.AfterFunc(0, func() { signal(r.asked) })}
	defer s.timer.Stop()
	s.hasError = true // An earlier run may have failed.
	for r.await(r.asked) == nil {
		for _, step := range []func() error{s.catchUp, s.verifyIfAsked, s.reviewIfDue} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *schedule) isBehind() bool { return s.wanted.Load() != s.covered }

func (s *schedule) catchUp() error {
	for s.isBehind() {
		began := time.Now()
		if began.Before(s.cascadeAt) && !s.hasDrifted.Load() && s.verify.Load() == nil {
			s.timer.Reset(time.Until(s.cascadeAt))
			return nil
		}
		c, err := s.synchronizeOnce()
		if err == nil && c.shape.foldsKeys {
			err = s.checkStoredKeys(s.covered)
		}
		if err == nil {
			err = s.do(s.completeLayout)
		}
		if err != nil {
			return err
		}
		s.postponeSearch(c)
		s.endError()
		s.report(func(t *rest.MirroredTable) { t.Phase = live })
		if s.verify.Load() != nil || !s.isBehind() {
			break
		}
		// A table that keeps drifting takes at most half of the time.
		if err := retry.Sleep(s.ctx, time.Since(began)); err != nil {
			return err
		}
	}
	return nil
}

// synchronizeOnce compares only the suspects, if that is enough.
func (s *schedule) synchronizeOnce() (c *comparison, err error) {
	s.covered = s.wanted.Load()
	hasDrifted, taken := s.hasDrifted.Swap(false), newSuspects()
	err = s.do(func() error {
		taken = cmp.Or(s.suspects, taken)
		s.suspects, s.searched = nil, taken
		return nil
	})
	if err == nil && !hasDrifted {
		err = s.awaitParents(taken)
	}
	if err != nil {
		return nil, err
	}
	needsAll := hasDrifted || taken.areAll
	if !needsAll {
		c, err = s.compareOnly(taken, toSynchronize, s.covered)
	}
	s.jobs.add(0, func() error { s.searched = nil; return nil })
	if needsAll || errors.Is(err, errNeedsAllRows) {
		taken.publish(nil)
		c, err = s.compare(toSynchronize, s.covered)
	}
	if err == nil && hasDrifted {
		return c, s.distrustTarget(c.inputs)
	}
	s.cascadeAt = time.Now().Add(time.Duration(c.rowsRead) * (time.Second / cascadeRate))
	return c, err
}

func (s *schedule) endError() {
	if s.hasError {
		s.report(clearError)
	}
	s.hasError = false
}

func (s *schedule) postponeSearch(c *comparison) {
	cost := time.Duration(len(c.inputs))*pausePerTable + time.Duration(c.rowsRead)*pausePerRow
	s.searchAt = time.Now().Add(max(searchPause, cost, s.m.target.CommitInterval))
}

func (s *schedule) verifyIfAsked() error {
	asked := s.verify.Load()
	if asked == nil {
		return nil
	}
	result, err := s.verifyOnce(*asked)
	if errors.Is(err, errOvertaken) || err == nil && s.isBehind() {
		signal(s.asked)
		s.tries++
		if s.tries < verifyTries {
			return nil
		}
		result, err = rest.Verification{Error: errOvertaken.Error()}, nil
	}
	if err != nil {
		return err
	}
	result.Done, s.tries = true, 0
	s.verify.Store(nil)
	s.report(func(t *rest.MirroredTable) { t.Phase, t.Verification = live, &result })
	return nil
}

// verifyOnce reads a repaired table again, because the target may not store what it is given.
func (s *schedule) verifyOnce(p purpose) (rest.Verification, error) {
	c, err := s.compare(p, s.covered)
	if err != nil || p != toRepair || c.result.Differ == 0 {
		return c.result, err
	}
	after, err := s.compare(toVerify, s.covered)
	if after.result.Differ == 0 {
		return c.result, err
	}
	after.result.Error = fmt.Sprintf("%d keys still differ after the repair: look for triggers and other writers in the "+
		"target", after.result.Differ)
	return after.result, err
}

// reviewIfDue counts the rows that the source has removed, and searches for colliding keys. Other errors do not end the
// run, which may have the last rows of a source that is gone.
func (s *schedule) reviewIfDue() error {
	counts, due := s.uncounted.Load(), s.searchAt
	if counts {
		due = s.countAt
	}
	if s.isBehind() || !counts && !s.unsearched.Load() {
		return nil
	}
	if time.Now().Before(due) {
		s.timer.Reset(time.Until(due))
		return nil
	}
	began := time.Now()
	c, err := s.compare(toReview, s.covered)
	s.postponeSearch(c)
	s.countAt = time.Now().Add(time.Since(began))
	switch {
	case errors.Is(err, errCollision) || s.ctx.Err() != nil:
		return err
	case errors.Is(err, errOvertaken):
	case err != nil:
		s.m.noteError(s.t, "a table could not be compared, and is tried again", err)
		s.countAt, s.hasError = s.countAt.Add(patience), true
		s.askForCount()
	case c.result.Differ > 0 && c.shape.mayCollide: // The deletion of a row may have hit another with the same key.
		s.synchronize()
	default:
		s.endError()
	}
	return nil
}

func (r *run) askForCount() {
	r.uncounted.Store(true)
	signal(r.asked)
}
