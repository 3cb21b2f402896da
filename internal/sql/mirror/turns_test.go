package mirror

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestATableThatStandsStillGivesUpItsTurn(t *testing.T) {
	const works = 10 * patience
	for name, c := range map[string]struct {
		moves, othersWait bool
		ends              time.Duration
	}{
		"stuck beside others": {false, true, patience},
		"stuck alone":         {false, false, works},
		"slow beside others":  {true, true, works},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, other, scans, began := &run{patience: patience}, &run{ctx: t.Context()}, newTurns(1, 0), time.Now()
				r.ctx, r.cancel = context.WithCancelCause(t.Context())
				err := r.limited(scans, func(own *turn) error {
					if c.othersWait {
						go func() { _ = other.limited(scans, func(*turn) error { return nil }) }()
					}
					return r.watched(own, func(moved func()) error {
						for time.Since(began) < works && r.ctx.Err() == nil {
							select {
							case <-r.ctx.Done():
							case <-time.After(patience / 3):
							}
							if c.moves {
								moved()
							}
						}
						return context.Cause(r.ctx)
					})
				})
				if took := time.Since(began); took != c.ends || (err == nil) != (took == works) {
					t.Errorf("it has ended after %s with %v, want %s", took, err, c.ends)
				}
			})
		})
	}
}

func TestALockedTableStepsAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, scans, began := &run{ctx: t.Context(), patience: patience}, newTurns(1, 1), time.Now()
		unlocked := make(chan struct{})
		go func() {
			_ = r.limited(scans, func(own *turn) error {
				return r.watched(own, func(func()) error { return r.await(unlocked) })
			})
		}()
		synctest.Wait()
		err := r.limited(scans, func(*turn) error { close(unlocked); return nil })
		synctest.Wait()
		if err != nil || time.Since(began) != stillTime || len(scans.taken)+len(scans.aside) > 0 {
			t.Errorf("the next table has waited %s, with %v, and left %+v", time.Since(began), err, scans)
		}
	})
}
