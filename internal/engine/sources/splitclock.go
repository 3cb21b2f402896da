package sources

import (
	"math"
	"time"
)

// SplitClock is the event time of one split. Its exported members, and those of Clock in this file, are the per-record
// path.
type SplitClock struct {
	Latest    int64 // event time of the latest record
	Generator Generator

	id      string
	lateBy  uint64 // a record so far behind Latest must follow the watermark
	lag     int64  // of the watermark behind Latest; 0: the watermark is out.mark
	out     GeneratorOutput
	before  int64 // out.mark before the current record
	ceiling int64 // keeps the watermark behind records that were peeked and not emitted yet
	outlier int64 // event time of the previous record if MaxAhead set it aside

	silent time.Time // since when it had nothing to read; zero: it had
	idle   bool
	held   bool // too far ahead of its group
}

func newSplitClock(id string) *SplitClock {
	return &SplitClock{
		id: id, Latest: noTimestamp, out: GeneratorOutput{mark: noTimestamp}, before: noTimestamp,
		ceiling: maxWatermark, outlier: noTimestamp, lateBy: math.MaxUint64,
	}
}

// watermark is how far the split has come, noTimestamp if that is unknown.
func (c *SplitClock) watermark() int64 {
	switch {
	case c.lag == 0:
		return min(c.out.mark, c.ceiling)
	case c.Latest <= math.MinInt64+c.lag:
		return noTimestamp
	default:
		return min(c.Latest-c.lag, c.ceiling)
	}
}

// Output returns the output for one call of the generator's OnRecord.
func (c *SplitClock) Output() *GeneratorOutput {
	c.before, c.out.idle = c.out.mark, false
	return &c.out
}

// Track notes a record of the current split in the common case, and is inlined. If it returns false, call Observe.
func (e *Clock) Track(ts int64) bool {
	if !e.steady || ts == noTimestamp {
		return false
	}
	return e.Current.note(ts)
}

// note advances the split to a record, and tells whether that is on time. Noting a record twice does no harm.
func (c *SplitClock) note(ts int64) (onTime bool) {
	c.Latest = max(c.Latest, ts)
	return uint64(c.Latest-ts) < c.lateBy
}

// zeroTime is the zero time.Time in milliseconds.
const zeroTime = -62_135_596_800_000

func missingTimeWarning(ts int64, pushed bool) string {
	what := "a record has the zero time.Time as its event time, so it is late or in a window of the year 1: "
	if ts == 0 {
		what = "a record has the Unix time 0 as its event time, so it is late or in a window of 1970: "
	}
	if pushed {
		return what + "call EventTime directly after the input, which then refuses such a record; with " +
			"input.Distinct, its corrected copy needs a new ID"
	}
	return what + "check that its field is set and decoded, or filter such records before EventTime"
}

// Observe notes a record of the current split, before the record is emitted.
func (e *Clock) Observe(ts int64) {
	if ts == noTimestamp {
		e.host.Fail(e.strategy.untimed())
	}
	if (ts == zeroTime || ts == 0 && e.strategy.Pushed) && !e.sawZeroTime {
		e.sawZeroTime = true
		e.host.log().Warn(missingTimeWarning(ts, e.strategy.Pushed))
	}
	c := e.Current
	if !e.heard {
		e.hear(c)
	}
	proven := ts
	if e.strategy.MaxAhead > 0 {
		proven = e.plausible(c, ts)
	} else if e.strategy.Pushed && e.isInFuture(ts) {
		proven = noTimestamp
	}
	c.Latest = max(c.Latest, proven)
	// Otherwise the pace would decide whether the record is late.
	if c.lateBy != math.MaxUint64 && ts <= c.watermark() && e.advance() && ts <= e.now {
		e.send()
	}
}

// hear handles the first record since listen.
func (e *Clock) hear(c *SplitClock) {
	e.heard, e.fresh, e.steady = true, true, !e.strategy.guarded()
	e.repeat()
	c.silent = time.Time{}
	if c.idle {
		e.wake(c)
	}
	if e.onHeard != nil {
		e.onHeard()
	}
}

// listen attributes the next records to a split.
func (e *Clock) listen(c *SplitClock) { e.Current, e.heard, e.steady = c, false, false }

// plausible returns the event time that a record proves under MaxAhead. A longer jump takes two records in a row, so
// that a real gap in the input delays the watermark by one record only.
func (e *Clock) plausible(c *SplitClock, ts int64) int64 {
	if ts > e.horizon {
		if e.horizon = plus(e.host.Op.Task.Now().UnixMilli(), e.strategy.MaxAhead); ts > e.horizon {
			e.warnOfFuture(ts, time.Duration(e.strategy.MaxAhead)*time.Millisecond)
			return noTimestamp
		}
	}
	previous := c.outlier
	if ts <= plus(c.Latest, e.strategy.MaxAhead) {
		c.outlier = noTimestamp
		return ts
	}
	c.outlier = ts
	return min(previous, ts)
}

// maxClockSkew is how far a pushed record may be ahead of the wall clock, and still move the watermark.
const maxClockSkew = time.Minute

// isInFuture finds the pushed record that would make all later ones late. Checkpoints keep the watermark, so no restart
// would mend that.
func (e *Clock) isInFuture(ts int64) bool {
	if ts > e.horizon { // The clock of a test begins in the past, while its records may have today's date.
		now := max(e.host.Op.Task.Now().UnixMilli(), time.Now().UnixMilli())
		e.horizon = now + maxClockSkew.Milliseconds()
	}
	if ts > e.horizon {
		e.warnOfFuture(ts, maxClockSkew)
	}
	return ts > e.horizon
}

func (e *Clock) warnOfFuture(ts int64, allowed time.Duration) {
	if !e.sawFuture {
		e.sawFuture = true
		e.host.log().Warn("a record has an event time in the future, so it closes no windows: check its unit and its "+
			"sender's clock; only if all records are meant to be that far ahead, allow it with MaxAhead",
			"eventTime", time.UnixMilli(ts).UTC().String(), "allowed", allowed)
	}
}

// Punctuate sends the watermark that the generator emitted for the record, after that record.
func (e *Clock) Punctuate() {
	e.mute = false
	// A split that was ahead of event time holds nothing back.
	if c := e.Current; c.out.mark > c.before && c.before <= e.now {
		e.flush()
	}
}

// Ahead tells whether the current split has passed the limit of its alignment group.
func (e *Clock) Ahead() bool { return e.limit != maxWatermark && e.Current.watermark() > e.limit }
