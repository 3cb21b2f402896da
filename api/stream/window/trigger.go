package window

import (
	"iter"
	"time"

	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/windowing"
)

// Decision is what a Trigger wants done with a window.
type Decision uint8

// The decisions of a Trigger.
const (
	Continue     Decision = 0            // nothing
	Fire         Decision = 1            // emit the result and keep the contents
	Purge        Decision = 2            // drop the contents without a result
	FireAndPurge Decision = Fire | Purge // emit the result and drop the contents
)

// Trigger decides when a window emits its result. One object serves all keys, windows and subtasks, so what belongs to
// a window is not in its fields but in states that it declares by an optional method
//
//	State() []state.Descriptor
//
// and finds through the TriggerContext: each window of each key has its own. A trigger for windows that merge is a
// MergingTrigger. Records that enter a window after its last firing or purge are reported as dropped when it expires.
type Trigger interface {
	// OnRecord is called for each record that entered the window. v points to it: it is a *T of the stream's record
	// type T, read-only and valid during the call. ts is its event time, stream.NoTimestamp if it has none.
	OnRecord(c *TriggerContext, v any, ts int64) Decision
	// OnEventTime is called when the watermark has reached a time that was given to SetTimer.
	OnEventTime(c *TriggerContext, at int64) Decision
	// OnProcessingTime is called when the clock has reached a time that was given to SetProcessingTimer.
	OnProcessingTime(c *TriggerContext, at int64) Decision
	// Clear is called when the window is over: it clears the trigger's states and cancels its timers. Purge does not
	// call it.
	Clear(c *TriggerContext)
}

// MergingTrigger is a Trigger for windows that merge, such as sessions.
type MergingTrigger interface {
	Trigger
	// OnMerge is called for the window that came out of a merge, before Clear is called for those that it was made
	// of. TriggerContext.Merged ranges over them.
	OnMerge(c *TriggerContext)
}

// TriggerContext is what a Trigger may use during a call: the window and its timers. It is the state.Context of the
// states that the trigger declared. Times are milliseconds since 1970.
type TriggerContext windowing.TriggerContext

func (c *TriggerContext) impl() *windowing.TriggerContext { return (*windowing.TriggerContext)(c) }

// Window is the window that the call is about.
func (c *TriggerContext) Window() Window { return Window(c.impl().Window()) }

// Watermark is the event time up to which the input is complete, stream.NoTimestamp before the first watermark.
func (c *TriggerContext) Watermark() int64 { return c.impl().Watermark() }

// Now is the processing time.
func (c *TriggerContext) Now() int64 { return c.impl().Now() }

// Scope implements state.Context.
func (c *TriggerContext) Scope() *keyed.Scope { return c.impl().Scope() }

// SetTimer asks for a call of OnEventTime when the watermark reaches at: with the next watermark if it already has.
// A window has one timer per time.
func (c *TriggerContext) SetTimer(at int64) { c.impl().SetTimer(at) }

// CancelTimer takes SetTimer(at) back.
func (c *TriggerContext) CancelTimer(at int64) { c.impl().CancelTimer(at) }

// SetProcessingTimer asks for a call of OnProcessingTime when the clock reaches at. At the end of a bounded input such
// timers are dropped.
func (c *TriggerContext) SetProcessingTimer(at int64) { c.impl().SetProcessingTimer(at) }

// CancelProcessingTimer takes SetProcessingTimer(at) back.
func (c *TriggerContext) CancelProcessingTimer(at int64) { c.impl().CancelProcessingTimer(at) }

// Merged ranges, in OnMerge, over the windows that were merged. Within the loop the states of the trigger are those of
// the merged window, afterwards those of the window that came out.
func (c *TriggerContext) Merged() iter.Seq[Window] {
	return func(yield func(Window) bool) {
		c.impl().Merged(func(w windowing.Window) bool { return yield(Window(w)) })
	}
}

// EventTimeTrigger fires when the watermark passes the end of the window, and then for each late record that is still
// allowed. It is the default of windows in event time.
func EventTimeTrigger() Trigger { return exportTrigger(windowing.EventTimeTrigger()) }

// ProcessingTimeTrigger fires when the clock passes the end of the window. It is the default of windows in processing
// time.
func ProcessingTimeTrigger() Trigger { return exportTrigger(windowing.ProcessingTimeTrigger()) }

// CountTrigger fires whenever n more records have entered the window. It does not fire at the end of the window;
// EarlyTrigger(CountTrigger(n), nil) does.
func CountTrigger(n int) Trigger { return exportTrigger(windowing.CountTrigger(n)) }

// DeltaTrigger fires when a record is more than threshold away from the record that fired last, at first from the
// first record of the window. It is not for windows that merge.
func DeltaTrigger[T any](threshold float64, delta func(last, v T) float64) Trigger {
	return exportTrigger(windowing.DeltaTrigger(deltaOf(threshold, delta)))
}

// ContinuousEventTimeTrigger fires whenever the watermark passes a multiple of every, once if it passes several, and
// at the end of the window; then, as EventTimeTrigger, for each late record that is still allowed.
func ContinuousEventTimeTrigger(every time.Duration) Trigger {
	return exportTrigger(windowing.ContinuousTrigger(every, false))
}

// ContinuousProcessingTimeTrigger fires whenever the clock passes a multiple of every after a record came, and at the
// end of the window, in the time that the window is in. Global windows end with a bounded input.
func ContinuousProcessingTimeTrigger(every time.Duration) Trigger {
	return exportTrigger(windowing.ContinuousTrigger(every, true))
}

// PurgingTrigger drops the contents of the window whenever t fires, so that a result speaks of the records since the
// one before.
func PurgingTrigger(t Trigger) Trigger {
	return exportTrigger(windowing.PurgingTrigger(importTrigger(t)))
}

// NeverTrigger never fires. It is the default of Global windows.
func NeverTrigger() Trigger { return exportTrigger(windowing.NeverTrigger()) }

// EarlyTrigger is EventTimeTrigger with results before and after the end of the window: before it as early decides,
// at it once, and after it, for late records that are still allowed, as late decides. With a late of nil each late
// record fires.
//
//	window.Tumbling(time.Hour).Trigger(window.EarlyTrigger(window.ContinuousProcessingTimeTrigger(time.Minute), nil))
func EarlyTrigger(early, late Trigger) Trigger {
	return exportTrigger(windowing.EarlyTrigger(importTrigger(early), importTrigger(late)))
}
