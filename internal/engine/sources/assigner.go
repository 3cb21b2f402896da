package sources

import (
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// Upstream describes the input of an EventTime operator.
type Upstream struct {
	Links      []*Link // of the sources with splits from which records arrive without event time
	Bounded    bool    // all input comes from bounded sources without event time
	Sequential bool    // all input comes from one source subtask, in its order
	Pushed     bool    // all input comes from pushed inputs, which have only the watermarks that a test gives them
	Untimed    bool    // records keep coming from an untimed edge while the input says that it is idle
}

// Assigner is the EventTime operator anywhere but in a source. It works in one of three ways:
//
//   - In the chain of a source with splits, the source drives its Clock.
//   - Elsewhere downstream of bounded splits, any record may be followed by an earlier split. It sends no watermark
//     before the end of input or lastSplitMark.
//   - Otherwise its input is one split. It looks at the clock when the task has nothing to do, and by a timer that runs
//     as long as records arrive.
type Assigner struct {
	Clock *Clock

	host     host
	upstream Upstream
	split    *SplitClock // nil unless the input is one split
	attached bool

	timer   time.Time // when it fires, zero: it is not set
	stop    func()
	suspect bool // the split seems idle
}

// newAssigner returns the operator of one subtask.
func newAssigner(host host, strategy *Strategy, pace Pace, upstream Upstream) *Assigner {
	n := &Assigner{host: host, upstream: upstream, stop: func() {}}
	n.Clock = newClock(&n.host, strategy, pace)
	return n
}

// Open implements operator.Lifecycle.
func (n *Assigner) Open() error {
	if n.Clock.pace.Batch {
		return nil
	}
	splits := false
	for _, l := range n.upstream.Links {
		splits = l.offer(n) || splits
	}
	if !splits || !n.upstream.Bounded {
		n.beginSplit()
	}
	n.host.Op.Task.OnIdle(n.rest)
	states, err := readStates(n.host.Op, eventTimeSection)
	if err != nil {
		return n.host.Failed("restore", err)
	}
	n.Clock.resume(states.watermark())
	if n.split != nil && states.own != nil && states.own.Reader != nil {
		n.split.resume(states.own.Reader)
	}
	return nil
}

// beginSplit treats all further input as one split.
func (n *Assigner) beginSplit() {
	n.split = n.Clock.newSplit("")
	n.Clock.add(n.split)
	n.Clock.listen(n.split)
	n.Clock.onHeard = func() {
		n.suspect = false
		n.wakeAt(n.host.Op.Task.Now().Add(n.period()))
	}
}

// attach hands the clock over to the source, before the first record.
func (n *Assigner) attach(onHeard func()) {
	n.split, n.attached = nil, true
	n.Clock.splits, n.Clock.onHeard = nil, onHeard
	n.Clock.listen(n.Clock.nowhere)
	n.Clock.show()
}

// period is that of the timer while records arrive.
func (n *Assigner) period() time.Duration {
	if n.Clock.pace.Off {
		return busyWatermarks
	}
	return n.Clock.pace.Busy
}

// eventTimeSection is Raw and holds the sourceState of each subtask, whose one reader is its input.
const eventTimeSection = "event time"

// Declare implements operator.Declarer.
func (n *Assigner) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Raw, Name: eventTimeSection})
	return nil
}

// BeforeBarrier implements operator.Forwarder.
func (n *Assigner) BeforeBarrier() {
	if n.split != nil {
		n.Clock.beforeBarrier()
	}
}

// Snapshot implements operator.Snapshotter.
func (n *Assigner) Snapshot(w snapshot.Writer, _ *operator.Barrier) error {
	if n.Clock.pace.Batch {
		return nil
	}
	state := sourceState{Format: sourceFormat, Watermark: n.Clock.sent}
	n.host.Op.Services.Watch(func() bool { return n.Clock.sent != state.Watermark })
	if n.split != nil {
		state.Reader = new(n.split.state())
	}
	section := w.Section(snapshot.Section{Operator: n.host.Op.Operator, Kind: snapshot.Raw, Name: eventTimeSection})
	if err := writeJSON(w, section, state); err != nil {
		return n.host.Failed("snapshot", err)
	}
	return nil
}

// Close implements operator.Lifecycle.
func (n *Assigner) Close() error {
	n.stop()
	for _, l := range n.upstream.Links {
		l.take(n.host.Op)
	}
	return nil
}

// keepsTime repeats a restored watermark and tells whether the operator drives its clock.
func (n *Assigner) keepsTime() bool {
	n.Clock.repeat()
	return n.split != nil && n.Clock.sent != maxWatermark
}

// rest is called when the task has nothing to do.
func (n *Assigner) rest() {
	if !n.keepsTime() {
		return
	}
	now := n.host.Op.Task.Now()
	n.Clock.listen(n.split)
	due := n.Clock.quiet(n.split, now)
	n.wakeAt(earlier(due, n.Clock.tick(now, true)))
}

// wakeAt sets the timer unless it fires earlier anyway; zero: no matter when.
func (n *Assigner) wakeAt(at time.Time) {
	if at.IsZero() || !n.timer.IsZero() && !at.Before(n.timer) {
		return
	}
	n.stop()
	n.timer = at
	n.stop = n.host.Op.Task.At(at, n.fire)
}

// fire is the timer: the task may have been busy all the time.
func (n *Assigner) fire() {
	n.timer = time.Time{}
	if !n.keepsTime() {
		return
	}
	now := n.host.Op.Task.Now()
	var due time.Time
	switch {
	case n.Clock.heard:
		n.Clock.listen(n.split)
		due = now.Add(n.period())
	case n.idleSoon(now) && !n.suspect:
		// Records may be waiting because the task could not read them: it reads some before the next timer.
		n.suspect = true
		due = now.Add(time.Millisecond)
	default:
		due = n.Clock.quiet(n.split, now)
	}
	n.wakeAt(earlier(due, n.Clock.tick(now, false)))
}

// idleSoon tells whether the split is about to be idle.
func (n *Assigner) idleSoon(now time.Time) bool {
	c, timeout := n.split, n.Clock.strategy.Idle
	return !c.idle && timeout > 0 && !c.silent.IsZero() && !now.Before(c.silent.Add(timeout))
}

// Watermark implements Control. Upstream watermarks end here, except that of the end of input and those of tests.
func (n *Assigner) Watermark(ts int64) {
	switch {
	case ts == maxWatermark:
		n.Clock.now, n.Clock.restored = ts, false
		n.Clock.send()
	case n.upstream.Pushed && n.keepsTime():
		n.Clock.now = max(n.Clock.now, ts)
		n.Clock.flush()
	case n.split == nil && !n.attached && n.upstream.Sequential && !n.Clock.pace.Batch:
		n.beginSplit()
	}
}

// Idle implements Control: if upstream expects no record, there is no need to wait for the timeout.
func (n *Assigner) Idle() {
	if n.keepsTime() && n.Clock.strategy.Idle > 0 && !n.split.idle && !n.upstream.Untimed {
		n.Clock.rest(n.split)
		n.wakeAt(n.Clock.tick(n.host.Op.Task.Now(), true))
	}
}

// End implements Control.
func (n *Assigner) End() {
	n.stop()
	n.host.Out.End()
}
