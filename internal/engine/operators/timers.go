package operators

import (
	"fmt"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// SetTimer sets an event-time timer of the current key.
func (n *Process) SetTimer(at time.Time) { n.require(n.event, "SetTimer", "OnTimer").Set(millis(at)) }

// CancelTimer removes an event-time timer of the current key.
func (n *Process) CancelTimer(at time.Time) {
	n.require(n.event, "CancelTimer", "OnTimer").Cancel(millis(at))
}

// SetProcessingTimer sets a processing-time timer of the current key.
func (n *Process) SetProcessingTimer(at time.Time) {
	n.require(n.processing, "SetProcessingTimer", "OnProcessingTimer").Set(millis(at))
	n.alarm.Set(millis(at))
}

// CancelProcessingTimer removes a processing-time timer of the current key.
func (n *Process) CancelProcessingTimer(at time.Time) {
	n.require(n.processing, "CancelProcessingTimer", "OnProcessingTimer").Cancel(millis(at))
}

func (n *Process) require(timers *backend.Timers, called, callback string) *backend.Timers {
	if timers == nil {
		n.Fail(fmt.Errorf(
			"%s: the processor has no method %s(ctx *stream.Context[K, U], at time.Time) error that the timer could call",
			called, callback))
	}
	return timers
}

func (n *Process) openTimers() (err error) {
	if n.Function.OnTimer != nil {
		n.UsesEventTime()
		n.fireEvent = func(at int64) { n.onTimer(at, at, n.Function.OnTimer) }
		if n.event, err = backend.NewTimers(n.Scope(), "event-time timers"); err != nil {
			return err
		}
	}
	if n.Function.OnProcessingTimer != nil {
		fire := func(at int64) { n.onTimer(at, operator.NoTimestamp, n.Function.OnProcessingTimer) }
		n.alarm = Alarm{op: n.Op, ring: func() {
			n.processing.Fire(n.Op.Task.Now().UnixMilli(), fire)
			n.setAlarm()
		}}
		n.processing, err = backend.NewTimers(n.Scope(), "processing-time timers")
	}
	return err
}

func (n *Process) setAlarm() {
	if at, ok := n.processing.Next(); ok {
		n.alarm.Set(at)
	}
}

// AfterRestore implements operator.Restorer.
func (n *Process) AfterRestore() error {
	if n.processing != nil {
		n.setAlarm()
	}
	return nil
}

func (n *Process) onTimer(at, ts int64, callback func(time.Time) error) {
	n.enterRow(ts)
	if n.fired++; n.fired%1024 == 0 { // timers that set themselves again must end with the attempt, in any Task
		failIfCanceled(n.Op.Task)
	}
	n.AllowEmits()
	if err := callback(time.UnixMilli(at)); err != nil {
		n.failAtKey(fmt.Errorf("timer of %s: %w", time.UnixMilli(at).UTC().Format(time.RFC3339Nano), err))
	}
	n.ForbidEmits()
	n.about = nil
}

// millis is t in milliseconds, rounded up: a timer never fires early.
func millis(t time.Time) int64 {
	ms := t.UnixMilli()
	if t.Nanosecond()%int(time.Millisecond) != 0 {
		ms++
	}
	return ms
}

// Alarm is the one wake-up of an operator: that of its earliest timer or window in processing time.
type Alarm struct {
	op     *operator.Context // nil: it never rings
	ring   func()
	at     int64
	forget func() // nil: not set
}

// NewAlarm returns an alarm that calls ring on the goroutine of the task.
func NewAlarm(op *operator.Context, ring func()) Alarm { return Alarm{op: op, ring: ring} }

// Set makes the alarm ring at a time in milliseconds, unless it rings earlier anyway.
func (a *Alarm) Set(at int64) {
	if a.op == nil || a.forget != nil && a.at <= at {
		return
	}
	a.Clear()
	a.at = at
	a.forget = a.op.Task.At(time.UnixMilli(at), func() {
		a.forget = nil
		a.op.Services.Changed() // The user's object may be watched, but does not answer for keyed state.
		a.ring()
	})
}

// Clear keeps the alarm from ringing until it is set again.
func (a *Alarm) Clear() {
	if a.forget != nil {
		a.forget()
		a.forget = nil
	}
}

// stop clears the alarm for good.
func (a *Alarm) stop() {
	a.Clear()
	a.op = nil
}
