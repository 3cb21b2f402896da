package sources

import (
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// Source is the operator that polls the readers of one subtask.
type Source struct {
	cfg     config
	subtask Subtask // zero without Spec.OpenSubtask

	own *Clock // nil: no Strategy
	// clocks send watermarks: own, or those of chained EventTime operators. The first decides the order of reading.
	clocks   []*Clock
	align    *alignment // nil: the source is in no group
	backfill *backfill  // nil: the subtask may run ahead of the others without bound
	follower *follower  // nil: without a split, the subtask holds the watermark back
	marks    readerMarks

	open    []*split
	turn    int          // index of the open split that is polled next
	pending splitQueue   // assigned and not open
	added   int          // splits so far
	numOpen atomic.Int64 // len(open), for any goroutine

	assignment assignment
	discovery  discovery
	gate       startGate
	filling    *filling  // nil unless the job fills the state of a refill
	flush      *flushing // nil before the first
	postponed  bool      // the discovery waits for a complete checkpoint

	// Of the Poll in progress:
	polling     bool
	polled      int
	furtherRows int64     // of polled records that are records.Rows
	now         time.Time // zero until it is needed
	wakeAt      time.Time // when to poll again if there is nothing to read; zero: after an event

	paused  bool // readers are paused for a checkpoint
	warned  bool
	checked reflect.Type // of the last reader whose methods were checked
	taken   int64        // the last checkpoint that was taken or restored

	eventTimeEnded bool // see AwaitPending
}

// config is a Spec in one subtask.
type config struct {
	host
	Spec
	Pace Pace
	// Read emits records until there are limit of them, Next returns something else, or the split is Ahead. The clock
	// is nil without a Strategy. simple says that only Latest of the current split needs to be kept up to date.
	Read func(r Reader, limit int, clock *Clock, simple bool) outcome
}

func newSource(h host, spec *Spec, pace Pace) *Source {
	n := &Source{cfg: config{host: h, Spec: *spec, Pace: pace}, marks: readerMarks{sent: noTimestamp}}
	if spec.Strategy != nil {
		n.own = newClock(&n.cfg.host, spec.Strategy, pace)
	}
	return n
}

func (n *Source) hasSplits() bool { return n.cfg.Enumerate != nil }

// timed tells whether watermarks depend on which splits the subtask is yet to read.
func (n *Source) timed() bool { return n.hasSplits() && (len(n.clocks) > 0 || n.marks.announcesLast) }

// opensAll tells whether all splits of the subtask are open at once.
func (n *Source) opensAll() bool { return !n.cfg.Bounded || n.cfg.Interleaved }

// backfills tells whether the source reads bounded splits with watermarks.
func (n *Source) backfills() bool { return n.hasSplits() && n.cfg.Bounded && len(n.clocks) > 0 }

// ordered tells whether splits are peeked at and read in the order of event time.
func (n *Source) ordered() bool { return n.backfills() && !n.opensAll() }

// Open implements operator.Lifecycle.
func (n *Source) Open() error {
	op := n.cfg.Op
	n.findClocks()
	n.cfg.enter()
	err := n.beginFilling()
	if err == nil && n.filling != nil && n.filling.kept {
		n.assignment.noMore = true
		return function.Open(n.cfg.ctx, nil)
	}
	if err == nil {
		err = n.openSubtask()
	}
	if err != nil {
		return err
	}
	n.gate.closed = n.needsDurableStart()
	if op.Restored != nil {
		err = n.restore()
	} else if !n.hasSplits() {
		err = n.openReader(nil, nil)
	}
	if err != nil {
		return err
	}
	if err := function.Open(n.cfg.ctx, nil); err != nil {
		return err
	}
	if !n.hasSplits() {
		n.assignment.noMore = true
		return nil
	}
	if !n.cfg.Bounded { // more subtasks than such splits do not help
		op.Task.Metrics(op.Operator).Gauge("numOpenSplits", func() float64 { return float64(n.numOpen.Load()) })
		op.Task.Metrics(op.Operator).Gauge("numFailingListings", func() float64 {
			return float64(n.discovery.failures.Load())
		})
	}
	n.assignment.partial = true
	if op.Subtask == 0 && !n.discovery.complete {
		if n.postponed = n.readsTarget(); !n.postponed {
			n.discover()
		}
	}
	if !op.Passes { // else nobody would read what it gets
		n.request()
	}
	return nil
}

func (n *Source) findClocks() {
	switch {
	case n.cfg.Pace.Batch:
	case n.own != nil:
		n.clocks = []*Clock{n.own}
	case n.hasSplits():
		n.attachAssigners()
	}
	for i, e := range n.clocks {
		e.pending = func() int64 { return n.pendingWatermark(i) }
		e.mute = e.strategy.Divider.RowFirst && n.ordered()
	}
	if len(n.clocks) == 1 && n.cfg.FullListings && !n.cfg.Bounded {
		n.follower = &follower{clock: n.clocks[0], send: n.send, shared: noTimestamp}
	}
	switch {
	case len(n.clocks) > 0 && n.clocks[0].strategy.Group != "":
		n.align = newAlignment(n.clocks[0].strategy.Group, n.clocks[0], n.send)
	case n.backfills() && n.cfg.Op.Parallelism > 1:
		n.align = newAlignment("backfill of "+n.cfg.Op.Operator.String(), n.clocks[0], n.send)
		n.backfill = &backfill{milestone: noTimestamp, finished: noTimestamp}
	}
}

func (n *Source) openSubtask() error {
	if n.cfg.OpenSubtask == nil {
		return nil
	}
	subtask, err := n.cfg.OpenSubtask(n.cfg.ctx)
	if err != nil {
		return n.cfg.Failed("open source", err)
	}
	n.subtask = subtask
	n.cfg.OpenSplit = func(_ *function.RuntimeContext, s Split) (Reader, error) { return subtask.OpenSplit(s) }
	return n.checkSubtask()
}

// openReader opens the one reader of a source without splits, with its own restored position and those of all.
func (n *Source) openReader(own []byte, all [][]byte) error {
	restored := function.SourceOf(n.cfg.ctx)
	restored.Position, restored.Positions = own, all
	r, err := n.cfg.Open(n.cfg.ctx)
	if err == nil {
		err = n.checkReader(r)
	}
	if err != nil {
		return n.cfg.Failed("open source", err)
	}
	if _, ok := r.(provisionalReader); n.cfg.Provisional && !ok {
		err := fmt.Errorf("it is Provisional, and its reader is a %T, which is no ProvisionalReader", r)
		return n.cfg.Failed("open source", errors.Join(err, r.Close()))
	}
	n.activate(n.newSplit(Split{}), r)
	return nil
}

// Poll implements operator.Source.
func (n *Source) Poll(limit int) operator.Next {
	n.now, n.wakeAt, n.polling = time.Time{}, time.Time{}, true
	if n.paused { // a checkpoint that was begun, but not taken
		n.resumeReaders()
	}
	n.marks.repeat(n.cfg.Out)
	for _, e := range n.clocks {
		e.repeat()
	}
	n.endFirstRound()
	next := operator.Next{State: n.poll(limit)}
	next.Records, n.polled, n.furtherRows, n.polling = n.polled+int(n.furtherRows), 0, 0, false
	n.noteCatchUp(next.State == operator.NextEnd)
	n.followFlush(next.State == operator.NextEnd)
	if next.State == operator.NextEnd {
		n.align.end()
		return next
	}
	if n.backfill != nil {
		n.backfill.records += next.Records
	}
	waiting := next.State != operator.NextNow
	if len(n.clocks) > 0 {
		now := n.cfg.Op.Task.Now()
		for _, e := range n.clocks {
			n.wake(e.tick(now, waiting))
		}
		n.wake(n.align.report(now))
		n.wake(n.follower.report(now))
	}
	if waiting && !n.wakeAt.IsZero() {
		next.State, next.At = operator.NextAt, n.wakeAt
	}
	return next
}

// time is the processing time of this Poll.
func (n *Source) time() time.Time {
	if n.now.IsZero() {
		n.now = n.cfg.Op.Task.Now()
	}
	return n.now
}

func (n *Source) wake(at time.Time) { n.wakeAt = earlier(n.wakeAt, at) }

// due tells whether a deadline has come, and asks for a Poll at the deadline if not.
func (n *Source) due(deadline time.Time) bool {
	if n.time().Before(deadline) {
		n.wake(deadline)
		return false
	}
	return true
}

func (n *Source) poll(limit int) operator.NextState {
	if len(n.open)+len(n.pending) == 0 {
		if n.assignment.noMore {
			return operator.NextEnd
		}
		n.request()
		n.awaitsStart()
		for _, e := range n.clocks {
			n.wake(e.quiet(e.none, n.time()))
		}
		n.warnIfEmpty()
		return operator.NextEvent
	}
	if n.waitsForSplits() || n.awaitsStart() {
		return operator.NextEvent
	}
	crowded := n.admit()
	n.forwardMarks()
	if n.aligns(crowded) {
		return operator.NextEvent
	}
	return n.takeTurn(limit)
}

// read emits at most limit records of a split and returns the reader's last status.
func (n *Source) read(s *split, limit int) Status {
	for i, e := range n.clocks {
		e.listen(s.clocks[i])
	}
	if s.peeking {
		return n.peek(s, limit)
	}
	if len(s.head.records) > 0 {
		n.clocks[0].release(&s.head, s.clocks[0])
	}
	return n.pull(s, limit)
}

// pull runs the per-record loop and handles everything that interrupts it.
func (n *Source) pull(s *split, limit int) Status {
	e := n.own
	simple := e != nil && e.Head == nil && e.Current.Generator.Typed == nil && !e.strategy.guarded() &&
		e.limit == maxWatermark
	for limit > 0 {
		o := n.cfg.Read(s.reader, limit, e, simple)
		n.polled += o.Records
		s.records += int64(o.Records)
		s.resting = s.resting && o.Records == 0
		limit -= o.Records + 1
		switch {
		case o.Err != nil:
			bad, ok := errors.AsType[*BadRecord](o.Err)
			if !ok || !operators.RejectInput(n.cfg.Op, bad.Raw, bad.Record, o.Err) {
				n.cfg.Fail(o.Err)
			}
		case o.Status == Mark || o.Status == Rest:
			n.mark(s, o)
		default:
			return o.Status
		}
	}
	return Record
}

// Close implements operator.Lifecycle.
func (n *Source) Close() error {
	n.discovery.close()
	n.cfg.enter()
	var errs []error
	for _, s := range n.open {
		errs = append(errs, s.reader.Close())
	}
	if n.subtask.Object != nil {
		errs = append(errs, n.subtask.Object.Close())
	}
	n.open, n.subtask = nil, Subtask{}
	if err := errors.Join(errs...); err != nil {
		return n.cfg.Failed("close source", err)
	}
	return nil
}
