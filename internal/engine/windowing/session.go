package windowing

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operators"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// sessionOperator keeps the sessions of each key, nearly always one. A record costs one look-up: it extends its
// session in place and leaves the key's timer alone. That one goes off when the session would have ended without the
// record, and is set anew for the time when it really does.
type sessionOperator struct {
	subtask
	gap      sessionGap
	rows     *backend.Rows
	sessions sessionList
	timers   *backend.Timers
	timer    func(at int64) // made once: a method value is an allocation
	passed   int64          // sessions up to this time have fired
	acc      any            // scratch
	batch    backend.KeyBatch
}

func newSessionOperator(s subtask) operators.Operator {
	n := &sessionOperator{subtask: s, gap: gapOf(s.def.Spec), passed: operator.NoTimestamp, acc: s.fold.acc.New()}
	n.timer = n.onTimer
	return n
}

// Open implements operator.Lifecycle.
func (n *sessionOperator) Open() (err error) {
	if n.rows, err = backend.NewRows(n.Op.KeyedState(), n.def.Inputs[0].Key().Type); err != nil {
		return err
	}
	n.key = n.rows.Key()
	if err := n.sessions.register(&n.rows.Scope, n.fold.LastSession); err != nil {
		return err
	}
	if n.timers, err = backend.NewTimers(&n.rows.Scope, "session-timers"); err != nil {
		return err
	}
	return n.open(func() {
		n.advance(n.now() - 1)
		n.arm()
	})
}

// Declare implements operator.Declarer.
func (n *sessionOperator) Declare(snapshot.Writer) error { return n.Open() }

// AfterRestore implements operator.Restorer.
func (n *sessionOperator) AfterRestore() error {
	n.arm()
	return nil
}

// Close implements operator.Lifecycle.
func (n *sessionOperator) Close() error {
	n.rows, n.sessions, n.timers, n.batch = nil, sessionList{}, nil, backend.KeyBatch{}
	return n.close()
}

// Preview implements records.Previewer.
func (n *sessionOperator) Preview(batch operators.Batch) {
	n.Begin(n.Timestamp) // The key selector is user code.
	n.batch.LookupRows(n.rows, batch, n.inputs[0].selectKey)
}

// Record adds a record to its session.
func (n *sessionOperator) Record(v any, ts int64) {
	n.Begin(ts)
	batched := !n.batch.Empty() && n.batch.Enter(v, rawmem.Address(n.key)) // It must also see a record that fails.
	switch {
	case n.byClock:
		ts = n.now()
	case ts == operator.NoTimestamp:
		n.Fail(n.def.Spec.noTimestamp())
	}
	end, err := n.gap.end(v, ts)
	if err != nil {
		n.Fail(err)
	}
	if !batched {
		n.inputs[0].selectKey(n.key, v)
		n.rows.SetKey(n.key, n.HashOwn(n.key))
	}
	n.About(n.key)
	switch last, isNew := n.sessions.load(); {
	case isNew && n.gone(end):
		n.sessions.clear()
		n.dropLate(&n.inputs[0], v, 1, ts, n.passed)
	case isNew:
		n.fold.startStored(last.acc, v, n.sessions.clear)
		*last.start, *last.end = ts, end
		n.setTimer(n.due(end))
		n.changed(last)
	case ts >= *last.start && ts <= *last.end:
		n.fold.add(last.acc, v)
		fired := *last.end-1 <= n.passed
		*last.end = max(*last.end, end)
		if fired { // otherwise the timer is early enough
			n.changed(last)
		}
	default:
		n.insert(v, Window{ts, end})
	}
}

// insert adds a record, whose own session is w, that does not just extend the last session of its key.
func (n *sessionOperator) insert(v any, w Window) {
	l := &n.sessions
	i := l.search(w.Start)
	touches := func(i int) bool { return i < l.len() && *l.at(i).start <= w.End }
	if !touches(i) {
		n.insertNew(i, v, w)
		return
	}
	for touches(i + 1) {
		s, next := l.at(i), l.at(i+1)
		n.fold.Merge(s.acc, next.acc)
		*s.end = *next.end
		l.remove(i + 1)
	}
	s := l.at(i)
	n.fold.add(s.acc, v)
	*s.start, *s.end = min(*s.start, w.Start), max(*s.end, w.End)
	n.changed(s)
}

// insertNew starts session i.
func (n *sessionOperator) insertNew(i int, v any, w Window) {
	if n.gone(w.End) {
		n.dropLate(&n.inputs[0], v, 1, w.Start, n.passed)
		return
	}
	defer n.fold.acc.Zero(n.acc)
	n.fold.start(n.acc, v)
	s := n.sessions.insert(i)
	*s.start, *s.end = w.Start, w.End
	n.fold.acc.Assign(s.acc, n.acc)
	n.changed(s)
}

// changed moves the key's timer if it would come too late for s, and fires s if its end has passed.
func (n *sessionOperator) changed(s session) {
	if at := n.due(*s.end); at < *n.sessions.timer {
		n.timers.Cancel(*n.sessions.timer)
		n.setTimer(at)
	}
	if *s.end-1 <= n.passed {
		n.emit(s)
	}
}

// gone tells whether a session that ends at end is over, lateness included.
func (n *sessionOperator) gone(end int64) bool { return addTime(end-1, n.lateness) <= n.passed }

// due returns when a session that ends at end fires or, if it has fired, expires.
func (n *sessionOperator) due(end int64) int64 {
	if end-1 > n.passed {
		return end - 1
	}
	return addTime(end-1, n.lateness)
}

func (n *sessionOperator) setTimer(at int64) {
	*n.sessions.timer = at
	n.timers.Set(at)
	n.arm()
}

// onTimer does what is due for the sessions of the current key.
func (n *sessionOperator) onTimer(at int64) {
	n.passed = at
	l := &n.sessions
	l.load()
	next := operator.MaxWatermark
	for i := l.search(at); i < l.len(); i++ {
		s := l.at(i)
		if *s.end-1 > at {
			next = *s.end - 1
			break
		}
		if *s.end-1 == at {
			n.emit(s)
		}
	}
	for n.gone(*l.at(0).end) {
		if l.len() == 1 {
			l.clear()
			return
		}
		l.removeFirst()
	}
	n.setTimer(min(next, n.due(*l.at(0).end)))
}

func (n *sessionOperator) emit(s session) {
	n.emitAggregate(n.key, Window{*s.start, *s.end}, s.acc, *s.end-1)
}

// Watermark implements operators.Operator.
func (n *sessionOperator) Watermark(ts int64) {
	n.watermark = max(n.watermark, ts)
	if !n.byClock || ts == operator.MaxWatermark {
		n.advance(ts)
	}
	n.Pass(ts)
}

func (n *sessionOperator) advance(t int64) {
	if t > n.passed {
		n.timers.Fire(t, n.timer)
		n.passed = t
	}
}

// arm sets the alarm for when the next session in processing time may be over.
func (n *sessionOperator) arm() {
	if !n.byClock {
		return
	}
	if at, ok := n.timers.Next(); ok {
		n.alarm.Set(at + 1)
	}
}
