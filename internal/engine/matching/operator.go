package matching

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/pattern"
	"github.com/flink-go/flink-go/internal/engine/spill"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// The side outputs.
const (
	LateOutput     = "late"
	TimedOutOutput = "timed-out"
)

// Definition describes the operator.
type Definition struct {
	pattern.Sequence
	ProcessingTime bool
	// The types of state: Partials holds the Progress and the events of a key, and Waiting its events of one time.
	Partials, Waiting reflect.Type
}

// Progress is the part of a key's state that does not depend on the type of events. Its fields are stored.
type Progress struct {
	Search pattern.Search
	Now    int64 // the time that the search has reached
	Timer  int64 // if Armed; not after any deadline
	Armed  bool
}

// Program is the typed part of the operator in one subtask. Events and states are pointers to their types.
type Program interface {
	// Wait adds an event to a value of type Waiting, and returns where it is stored.
	Wait(waiting any, isNew bool, event any) any
	// Waiting returns one of the events in such a value, or nil after the last.
	Waiting(waiting any, i int) any
	// Enter selects the value of type Partials that the following methods work on.
	Enter(partials any) *Progress
	// Add stores an event under the next number, and returns where.
	Add(event any) any
	// Keep removes all events but those with the given numbers, which rise, and numbers these from 0.
	Keep(numbers []int32)
	// Test is a pattern.Condition.
	Test(element int, until bool, event any, so pattern.Trail) (fits, lookedBack bool, err error)
	// Report emits a result.
	Report(r pattern.Result) error
}

// A few states of keys that became idle are kept for their memory, unless they had grown large.
const spareStates, smallSearch = 64, 256

type matcher struct {
	*operators.Base
	Definition
	program Program
	finder  *pattern.Finder
	key     any

	rows                         *backend.Rows
	waiting                      *backend.Map
	partials                     *backend.Value
	timers                       *backend.Timers // of waiting events and deadlines
	keyType, eventType, keyState *backend.Type
	alarm                        operators.Alarm // in processing time
	fire                         func(at int64)  // made once: a method value is an allocation
	late                         *operators.Side
	dropped                      *drops.Reporter

	time           int64 // scratch: a key of waiting
	state          any   // of the current key
	progress       *Progress
	event, scratch any // what conditions see, and a copy for events with mutable memory
	spare          [spareStates]any
	spares         int
}

// New makes the operator of one subtask. It stores the current key in *key.
func New(b *operators.Base, d Definition, p Program, key any) operators.Operator {
	n := &matcher{
		Base: b, Definition: d, program: p, key: key, late: b.Side(LateOutput), dropped: drops.NewLate(b.Op),
		keyType: backend.TypeOf(b.Inputs[0].Key.Type), eventType: backend.TypeOf(b.Inputs[0].Go),
		keyState: backend.TypeOf(d.Partials), scratch: b.Inputs[0].New(),
	}
	if !d.ProcessingTime {
		b.UsesEventTime()
	}
	n.finder, n.fire = pattern.NewFinder(d.Sequence, n.test), n.onTimer
	n.alarm = operators.NewAlarm(b.Op, func() {
		n.timers.Fire(b.Op.Task.Now().UnixMilli(), n.fire)
		n.setNextAlarm()
	})
	return n
}

// Open implements operator.Lifecycle.
func (n *matcher) Open() error { return n.Failed("open", n.open()) }

func (n *matcher) open() (err error) {
	if n.rows, err = backend.NewRows(n.Op.KeyedState(), n.Inputs[0].Key.Type); err != nil {
		return err
	}
	var errs [3]error
	n.waiting, errs[0] = backend.NewMap(&n.rows.Scope, "waiting events", reflect.TypeFor[int64](), n.Waiting)
	n.partials, errs[1] = backend.NewValue(&n.rows.Scope, "partial matches", n.Partials)
	n.timers, errs[2] = backend.NewTimers(&n.rows.Scope, "timers")
	return errors.Join(errors.Join(errs[:]...), n.checkRestored())
}

// Record implements operators.Receiver.
func (n *matcher) Record(v any, ts int64) {
	n.Begin(ts)
	n.Inputs[0].Key.Select(n.key, v)
	n.About(n.key)
	n.rows.SetKey(n.key, n.HashOwn(n.key))
	if n.ProcessingTime {
		n.process(v)
		return
	}
	n.RequireEventTime()
	if watermark := n.RecordWatermark(n.CurrentWatermark); ts <= watermark {
		n.divert(v, watermark)
		return
	}
	n.time = ts
	waiting, isNew := n.waiting.Ref(&n.time)
	n.eventType.Own(n.program.Wait(waiting, isNew, v))
	if isNew {
		n.timers.Set(ts)
	}
}

// divert handles a late event.
func (n *matcher) divert(v any, watermark int64) {
	if n.late != nil {
		n.late.Emit(v)
	} else {
		n.dropped.Late(1, n.Timestamp, watermark)
	}
}

// process handles an event in processing time.
func (n *matcher) process(v any) {
	n.Timestamp = operator.NoTimestamp
	n.enter(n.Op.Task.Now().UnixMilli())
	defer n.leave() // The operator continues after a failure if it has an error policy.
	n.report(n.finder.Expire(&n.progress.Search, n.progress.Now))
	n.feed(v, true)
}

func (n *matcher) onTimer(at int64) {
	n.Begin(at)
	n.keyType.Assign(n.key, n.rows.Key())
	n.About(n.key)
	before := n.enter(at)
	p := n.progress
	p.Armed = p.Armed && p.Timer > at
	switch {
	case n.ProcessingTime:
		n.Timestamp = operator.NoTimestamp
	case at == operator.MaxWatermark: // No window holds that time.
		n.Timestamp = max(before, min(n.CurrentWatermark, at-1)+1)
	}
	n.report(n.finder.Expire(&p.Search, p.Now))
	n.time = at
	if waiting := n.waiting.Get(&n.time); waiting != nil {
		for i := 0; ; i++ {
			v := n.program.Waiting(waiting, i)
			if v == nil {
				break
			}
			if at < before { // The watermark has started anew after a restore.
				n.divert(n.lend(v), before)
			} else {
				n.feed(v, n.rows.OnDisk())
			}
		}
		n.waiting.Delete(&n.time)
	}
	n.leave()
}

// enter loads the state of the current key and moves its time forward. It returns the time that the key had.
func (n *matcher) enter(now int64) (before int64) {
	state, isNew := n.partials.Ref()
	if isNew && n.spares > 0 {
		n.spares--
		n.keyState.Assign(state, n.spare[n.spares])
		n.keyState.Zero(n.spare[n.spares])
	}
	n.state, n.progress = state, n.program.Enter(state)
	if before = n.progress.Now; isNew {
		before = operator.NoTimestamp
	}
	n.progress.Now = max(before, now)
	return before
}

// leave sets the timer of the current key, or forgets the key.
func (n *matcher) leave() {
	p := n.progress
	if !p.Search.Open() {
		n.forget()
		return
	}
	if !p.Armed {
		p.Timer, p.Armed = n.finder.Deadline(&p.Search), true
		n.timers.Set(p.Timer)
		n.setAlarm(p.Timer)
	}
	n.compact()
}

func (n *matcher) compact() {
	kept, err := n.finder.Compact(&n.progress.Search, n.progress.Now)
	if kept != nil {
		n.program.Keep(kept)
	}
	n.checkLimit(err)
}

func (n *matcher) forget() {
	p := n.progress
	if n.time = p.Timer; p.Armed && n.waiting.Get(&n.time) == nil {
		n.timers.Cancel(p.Timer)
	}
	if links := cap(p.Search.Links); links > 0 && links <= smallSearch && n.spares < spareStates {
		p.Search.Reset()
		p.Armed = false
		n.program.Keep(nil)
		if n.spare[n.spares] == nil {
			n.spare[n.spares] = n.keyState.New()
		}
		n.keyState.Assign(n.spare[n.spares], n.state)
		n.spares++
	}
	n.partials.Clear()
}

// feed shows an event to the search of the current key. The memory of a borrowed event is not the state's.
func (n *matcher) feed(v any, borrowed bool) {
	s := &n.progress.Search
	events := len(s.Times)
	n.event = v
	results, err := n.finder.Feed(s, n.progress.Now)
	n.checkLimit(err)
	if len(s.Times) > events {
		if stored := n.program.Add(v); borrowed {
			n.eventType.Own(stored)
		}
	}
	n.report(results)
	if s.Open() {
		n.compact()
	}
}

// lend returns an event that user code may change.
func (n *matcher) lend(v any) any {
	if !n.eventType.Mutable() {
		return v
	}
	n.Inputs[0].Copy(n.scratch, v)
	return n.scratch
}

func (n *matcher) test(element int, until bool, so pattern.Trail) (fits, lookedBack bool) {
	fits, lookedBack, err := n.program.Test(element, until, n.lend(n.event), so)
	if err != nil {
		n.Fail(n.Op.AtKey(fmt.Errorf("condition of step %q: %w", n.Elements[element].Name, err)))
	}
	return fits, lookedBack
}

func (n *matcher) report(results []pattern.Result) {
	for _, r := range results {
		if err := n.program.Report(r); err != nil {
			n.Fail(n.Op.AtKey(err))
		}
	}
}

// checkLimit fails for good, because a restart would meet the same events again.
func (n *matcher) checkLimit(err error) {
	if err != nil {
		n.Fail(&operator.PermanentError{Err: n.Op.AtKey(fmt.Errorf("%w: add or shorten Within, make repeated steps "+
			"Consecutive or Greedy, narrow the conditions, or raise MaxPartialMatches", err))})
	}
}

func (n *matcher) setAlarm(at int64) {
	if n.ProcessingTime && at != operator.MaxWatermark {
		n.alarm.Set(at)
	}
}

func (n *matcher) setNextAlarm() {
	if at, ok := n.timers.Next(); ok {
		n.setAlarm(at)
	}
}

// Watermark implements operators.Control. The end of the input also ends processing time.
func (n *matcher) Watermark(ts int64) {
	if !n.ProcessingTime || ts == operator.MaxWatermark {
		n.timers.Fire(ts, n.fire)
	}
	n.Pass(ts)
}

// Idle implements operators.Control.
func (n *matcher) Idle() { n.PassIdle() }

// End implements operators.Control.
func (n *matcher) End() {
	n.alarm.Clear()
	n.PassEnd()
}

// Close implements operator.Lifecycle.
func (n *matcher) Close() error {
	n.alarm.Clear()
	return nil
}

// BeginKeys implements operators.KeyAtATime.
func (n *matcher) BeginKeys(*spill.Account) {}

// AdvanceKey implements operators.KeyAtATime.
func (n *matcher) AdvanceKey(ts int64) { n.Watermark(ts - 1) }

// FinishKey implements operators.KeyAtATime.
func (n *matcher) FinishKey(key any) {
	n.Watermark(operator.MaxWatermark)
	n.rows.ClearKeyGroup(n.HashOwn(key))
}
