package sources

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/sys/memory"
)

// Clock derives the watermark of a subtask: the least of its open splits that are not idle, and of its pending splits.
type Clock struct {
	Current *SplitClock     // the split whose records arrive
	Head    *Head           // while it is set, records go there and are not emitted
	heads   *memory.Account // counts all heads; nil before the first

	host     *host
	strategy *Strategy
	pace     Pace
	limit    int64        // splits further than that are not read
	horizon  int64        // the wall clock plus MaxAhead or maxClockSkew, when it was last read
	pending  func() int64 // the least watermark of splits that are not open; maxWatermark: there are none
	onHeard  func()       // called at the first record since listen; may be nil

	splits    []*SplitClock // the open ones
	none      *SplitClock   // measures idleness while there is no split
	nowhere   *SplitClock   // Current for records that advance no watermark
	heard     bool          // records came since listen
	steady    bool          // the next record needs no more than Track
	generated bool          // splits have periodic generators
	fresh     bool          // records came since their last periodic call
	now       int64         // event time, never going back
	floor     int64         // the watermark while there is no split; see follower
	sent      int64         // the last watermark
	restored  bool          // sent comes from a checkpoint and is yet to be repeated
	mute      bool          // the first watermark waits for a record; see Divider.RowFirst
	sentAt    time.Time
	asked     time.Time // the last periodic call
	resting   bool      // Idle was sent last
	stall     stall

	// For any goroutine:
	shown  atomic.Int64 // sent
	active atomic.Int64 // splits that count
	idlers atomic.Int64 // splits that are idle
	paused atomic.Int64 // splits that are too far ahead

	sawZeroTime, sawFuture bool
}

// newClock returns a clock without splits. In batch mode it gets none, and only checks timestamps.
func newClock(host *host, strategy *Strategy, pace Pace) *Clock {
	e := &Clock{
		host: host, strategy: strategy, pace: pace, limit: maxWatermark, horizon: noTimestamp,
		pending: func() int64 { return maxWatermark }, none: newSplitClock(""), nowhere: newSplitClock(""),
		now: noTimestamp, floor: noTimestamp, sent: noTimestamp,
	}
	e.Current = e.nowhere
	if pace.Batch {
		return e
	}
	e.shown.Store(e.sent)
	for name, n := range map[string]*atomic.Int64{
		"currentOutputWatermark": &e.shown, "numActiveSplits": &e.active,
		"numIdleSplits": &e.idlers, "numPausedSplits": &e.paused,
	} {
		host.Op.Task.Metrics(host.Op.Operator).Gauge(name, func() float64 { return float64(n.Load()) })
	}
	return e
}

// newSplit returns the clock of a split, which counts once it is added.
func (e *Clock) newSplit(id string) *SplitClock {
	c := newSplitClock(id)
	switch {
	case e.strategy.NewGenerator != nil:
		e.host.enter()
		c.Generator = e.strategy.NewGenerator()
		e.generated = c.Generator.Periodic != nil
	case !e.pace.Off:
		c.lag = e.strategy.Delay + 1
		if e.pace.Exact {
			c.lateBy = uint64(c.lag)
		}
	}
	return c
}

func (e *Clock) add(c *SplitClock) {
	e.splits = append(e.splits, c)
	e.show()
	e.stir()
}

// remove takes out a split that has ended or is pending again.
func (e *Clock) remove(c *SplitClock) {
	e.advance()
	e.splits = slices.DeleteFunc(e.splits, func(x *SplitClock) bool { return x == c })
	e.none.silent, e.none.idle = time.Time{}, e.resting
	e.listen(e.nowhere)
	e.show()
}

// resume sets event time to that of a checkpoint. Records before it are late, as they were.
func (e *Clock) resume(watermark int64) {
	e.now, e.sent, e.restored = watermark, watermark, watermark != noTimestamp
	e.shown.Store(watermark)
}

// repeat sends the restored watermark, once.
func (e *Clock) repeat() {
	if e.restored {
		e.restored = false
		e.host.Out.Watermark(e.sent)
	}
}

// wake ends the idleness of a split that has a record.
func (e *Clock) wake(c *SplitClock) {
	c.idle = false
	e.host.log().Debug("split counts again for event time", "split", c.id)
	e.show()
	e.stir()
}

// stir ends the idleness of the subtask.
func (e *Clock) stir() {
	if !e.resting {
		return
	}
	e.resting = false
	if e.sent != noTimestamp {
		e.host.Out.Watermark(e.sent) // tells all consumers, not only that of the next record
	}
}

// quiet notes that a split had nothing to read at now. It returns when the split will be idle; zero: it is or never
// will be.
func (e *Clock) quiet(c *SplitClock, now time.Time) time.Time {
	if c.idle || e.strategy.Idle == 0 {
		return time.Time{}
	}
	if c.silent.IsZero() {
		c.silent = now
	}
	at := c.silent.Add(e.strategy.Idle)
	if now.Before(at) {
		return at
	}
	e.rest(c)
	return time.Time{}
}

// rest makes a split idle.
func (e *Clock) rest(c *SplitClock) {
	e.advance()
	c.idle = true
	e.listen(e.Current)
	e.host.log().Debug("split is idle and no longer holds back event time", "split", c.id, "watermark", c.watermark())
	e.show()
}

// hold tells whether a split is too far ahead of its group to be read.
func (e *Clock) hold(c *SplitClock) bool {
	held := c.watermark() > e.limit
	if held != c.held {
		c.held, c.silent = held, time.Time{}
		e.host.log().Debug("split is paused or resumed by its alignment group",
			"split", c.id, "watermark", c.watermark(), "limit", e.limit, "paused", held)
		e.show()
	}
	return held
}

// show counts the splits for metrics.
func (e *Clock) show() {
	var idle, held int64
	for _, c := range e.splits {
		if c.idle {
			idle++
		}
		if c.held {
			held++
		}
	}
	e.active.Store(int64(len(e.splits)) - idle)
	e.idlers.Store(idle)
	e.paused.Store(held)
}

// empty tells whether the subtask has no split, open or pending.
func (e *Clock) empty() bool { return len(e.splits) == 0 && e.pending() == maxWatermark }

// least is the least watermark of the splits that count, and whether there are any.
func (e *Clock) least() (least int64, counts bool) {
	if e.empty() && !e.none.idle {
		return e.floor, true // the split that it may get could be the oldest
	}
	least = e.pending()
	for _, c := range e.splits {
		if !c.idle {
			least = min(least, c.watermark())
		}
	}
	return least, least != maxWatermark
}

// advance brings event time up to date and tells whether a watermark is due.
func (e *Clock) advance() bool {
	if least, counts := e.least(); counts {
		e.now = max(e.now, least)
	}
	return e.now > e.sent && (!e.mute || e.sent != noTimestamp)
}

// flush sends a watermark that is due, regardless of the pace.
func (e *Clock) flush() {
	if e.advance() {
		e.send()
	}
}

func (e *Clock) send() {
	e.sent = e.now
	e.shown.Store(e.sent)
	e.host.Out.Watermark(e.sent)
}

// tick sends a watermark if one is due, and Idle if no split counts. waiting says that there is nothing more to read.
// It returns when it wants to be called again; zero: when something has changed.
func (e *Clock) tick(now time.Time, waiting bool) (next time.Time) {
	if e.generated {
		next = e.generate(now, waiting)
	}
	if e.advance() {
		gap := e.pace.Busy
		if waiting {
			gap = e.pace.Waiting
		}
		if at := e.sentAt.Add(gap); now.Before(at) {
			return earlier(next, at)
		}
		e.sentAt = now
		e.send()
	}
	if _, counts := e.least(); !counts && !e.resting {
		e.sleep()
	}
	return earlier(next, e.nameHolder(now))
}

// beforeBarrier sends what the pace has put off, if the checkpoint must have all results of its records.
func (e *Clock) beforeBarrier() {
	if e.pace.Prompt && e.sent != maxWatermark {
		e.repeat()
		e.asked, e.sentAt = time.Time{}, time.Time{}
		e.tick(e.host.Op.Task.Now(), false)
	}
}

// sleep sends Idle. The furthest watermark goes first, so that it does not matter which split became idle last.
func (e *Clock) sleep() {
	for _, c := range e.splits {
		e.now = max(e.now, c.watermark())
	}
	if e.now > e.sent {
		e.send()
	}
	e.resting = true
	e.host.Out.Idle()
}

// generate makes the periodic call of the generators if it is time.
func (e *Clock) generate(now time.Time, waiting bool) (next time.Time) {
	gap := e.pace.Busy
	switch {
	case e.pace.Off:
		return time.Time{}
	case waiting && e.fresh:
		gap = e.pace.Waiting
	case waiting:
		gap = e.pace.Poll
	}
	if at := e.asked.Add(gap); now.Before(at) {
		return at
	}
	e.asked, e.fresh = now, false
	for _, c := range e.splits {
		if c.idle {
			continue
		}
		e.periodic(c)
		if c.out.idle {
			c.out.idle = false
			e.rest(c)
		}
	}
	return now.Add(e.pace.Poll)
}

func (e *Clock) periodic(c *SplitClock) {
	if c.Generator.Periodic != nil && !e.pace.Off {
		e.host.enter()
		c.Generator.Periodic(&c.out)
	}
}
