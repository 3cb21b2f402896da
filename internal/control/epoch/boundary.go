package epoch

import (
	"maps"
	"time"
)

// Boundary makes the reader of a database's log wait for a barrier before the first transaction of each period. The
// commit times decide, so the readers in different jobs stop at the same transaction. The zero value never waits.
type Boundary struct {
	Completed // the latest

	latest     Tick // the latest commit time
	checkpoint int64
	stamp      Stamp     // at its barrier
	barrierAt  time.Time // zero if a transaction has followed that barrier
	hold       Hold      // the latest
	heldAt     time.Time
	heldUntil  time.Time // zero unless it waits
}

// lagPatience is how long the Pacer lets a log wait for the job's other inputs.
func lagPatience(period Tick) time.Duration {
	return max(patience, min(period, maxStretch).duration()/2)
}

// Before is called before a transaction is read, and again while it returns a time until which to wait. The caller
// sends the Hold. stamp returns the reader's current one.
func (b *Boundary) Before(now, committed time.Time, stamp func() Stamp) (until time.Time, hold *Hold) {
	at := tickAt(committed)
	if b.endsEpoch(now, committed) && !b.restsAtBarrier(stamp()) {
		hold = &Hold{After: b.checkpoint, Tick: at.floor(b.Period), Stamp: stamp(), Lasts: b.Mark.Torn}
		b.hold, b.heldAt = *hold, now
		b.heldUntil = now.Add(max(lagPatience(b.Period), lockstepPatience(hold.Tick)) + patience)
	}
	if at > b.latest || at < b.latest-second { // Commit times are not quite in order, and a clock may be set back.
		b.latest = at
	}
	if now.Before(b.heldUntil) {
		return b.heldUntil, hold
	}
	b.heldUntil, b.barrierAt = time.Time{}, time.Time{}
	return time.Time{}, nil
}

func (b *Boundary) endsEpoch(now, committed time.Time) bool {
	if b.Period == 0 {
		return false
	}
	end := tickAt(committed).floor(b.Period)
	if end <= b.latest {
		return false
	}
	catchesUp := now.Sub(b.heldAt) < b.Period.duration()/2 && !b.isAwaited(now, committed)
	hadBarrier := b.barrierAt.Add(-now.Sub(committed)).After(end.time()) // by the clock of the log
	return !catchesUp && (!hadBarrier || b.Mark.Torn)
}

// isAwaited reports whether a transaction is the first after a recent tick at which tables with long periods meet. A
// log that is only a little behind must not skip that one, because those tables would stay torn until their next.
func (b *Boundary) isAwaited(now, committed time.Time) bool {
	return tickAt(committed).floor(lockstepPeriod) > b.latest && now.Sub(committed).Abs() < maxStretch.duration()
}

// restsAtBarrier reports whether the last barrier already ends the epoch, as it does after an idle time.
func (b *Boundary) restsAtBarrier(now Stamp) bool {
	return !b.barrierAt.IsZero() && !b.Mark.Torn && maps.Equal(now, b.stamp)
}

// Barrier ends a wait, unless the table is torn. The barrier may then have been on its way before the other inputs
// could reach the log, and the table would stay torn for another period.
func (b *Boundary) Barrier(now time.Time, checkpoint int64, stamp Stamp) {
	b.checkpoint, b.stamp, b.barrierAt = checkpoint, stamp, now
	if !b.hold.Lasts {
		b.heldUntil = time.Time{}
	}
}

// Complete takes the outcome of a checkpoint, which may end a wait that has outlasted its barrier.
func (b *Boundary) Complete(c Completed) {
	b.Completed = c
	if b.hold.After < c.Mark.Checkpoint && !c.KeepsHold {
		b.heldUntil = time.Time{}
	}
}
