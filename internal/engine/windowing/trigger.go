package windowing

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/function"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// Decision is a set of actions that a trigger requests for a window.
type Decision uint8

// The actions.
const (
	Continue Decision = 0
	Fire     Decision = 1
	Purge    Decision = 2
)

// triggerPrefix begins the names of the states of built-in triggers.
const triggerPrefix = "trigger-"

// TriggerCallbacks are the calls that the general operator makes; the Trigger of the API documents them.
type TriggerCallbacks interface {
	OnRecord(c *TriggerContext, v any, ts int64) Decision
	OnEventTime(c *TriggerContext, at int64) Decision
	OnProcessingTime(c *TriggerContext, at int64) Decision
	OnMerge(c *TriggerContext)
	Clear(c *TriggerContext)
}

// Trigger decides when windows fire.
type Trigger interface {
	TriggerCallbacks
	// CheckMerge returns an error if the trigger cannot serve windows that merge.
	CheckMerge() error
	// bind returns the trigger of one subtask. The names of its states begin with prefix.
	bind(sc *backend.Scope, prefix string) (Trigger, error)
	fault(u usage) error
	// unfired says what to do with records that come after the last firing of a window of s.
	unfired(s Spec) unfiredPolicy
}

func triggerFault(t Trigger, u usage) error {
	if t == nil {
		return errors.New("the trigger is nil")
	}
	if err := t.CheckMerge(); u.merging && err != nil {
		return fmt.Errorf("the windows merge, which needs a trigger with OnMerge; %w", err)
	}
	return t.fault(u)
}

// CustomTrigger returns a trigger that calls object, a trigger of the program, through callbacks.
func CustomTrigger(object any, callbacks TriggerCallbacks, merges bool) Trigger {
	return customTrigger{callbacks, object, merges}
}

type customTrigger struct {
	TriggerCallbacks
	object any
	merges bool
}

func (t customTrigger) CheckMerge() error {
	if !t.merges {
		return fmt.Errorf("%T has none", t.object)
	}
	return nil
}

func (t customTrigger) bind(sc *backend.Scope, _ string) (Trigger, error) {
	if o, ok := t.object.(interface{ State() []backend.Descriptor }); ok {
		return t, bindStates(sc, o.State(), fmt.Sprintf("State of %T", t.object))
	}
	return t, nil
}

func (t customTrigger) fault(usage) error {
	m := function.Methods{Object: t.object}
	m.Expect("State() []state.Descriptor", function.Is[interface{ State() []backend.Descriptor }](t.object))
	m.Unsupported("a trigger", "Open", "SnapshotState", "NotifyCheckpointComplete")
	if len(m.Faults) > 0 {
		return errors.New(strings.Join(m.Faults, "; "))
	}
	return nil
}

func (customTrigger) unfired(Spec) unfiredPolicy { return reportUnfired }

// TriggerContext is the window that a call of a trigger is about, with its timers and states.
type TriggerContext struct {
	op      *generalOperator
	window  Window
	merged  []Window
	cleanUp int64 // when the window expires: a timer of the operator, which a trigger must not cancel
	first   bool  // the window was empty before the record
}

// Window returns the window.
func (c *TriggerContext) Window() Window { return c.window }

// Watermark returns the current watermark.
func (c *TriggerContext) Watermark() int64 { return c.op.watermark }

// Now returns the processing time.
func (c *TriggerContext) Now() int64 { return c.op.now() }

// Scope implements state.Context.
func (c *TriggerContext) Scope() *backend.Scope { return &c.op.rows.Scope }

// SetTimer sets an event-time timer.
func (c *TriggerContext) SetTimer(at int64) { c.op.event.Set(at) }

// CancelTimer cancels an event-time timer.
func (c *TriggerContext) CancelTimer(at int64) {
	if c.op.byClock || at != c.cleanUp {
		c.op.event.Cancel(at)
	}
}

// SetProcessingTimer sets a processing-time timer.
func (c *TriggerContext) SetProcessingTimer(at int64) { c.op.processing.Set(at) }

// CancelProcessingTimer cancels a processing-time timer.
func (c *TriggerContext) CancelProcessingTimer(at int64) {
	if !c.op.byClock || at != c.cleanUp {
		c.op.processing.Cancel(at)
	}
}

// Merged calls yield with each window that was merged, while the trigger's states are those of that window.
func (c *TriggerContext) Merged(yield func(Window) bool) {
	for _, w := range c.merged {
		c.op.enter(w)
		if !yield(w) {
			break
		}
	}
	c.op.enter(c.window)
}

// passed reports whether the watermark has reached the end of the window.
func (c *TriggerContext) passed() bool { return c.window.MaxTimestamp() <= c.op.watermark }

var int64Type = reflect.TypeFor[int64]()

// intState is a state of a trigger: one int64 per window.
type intState struct {
	*backend.Value
	name string
}

func newIntState(sc *backend.Scope, name string) (intState, error) {
	v, err := backend.NewValue(sc, name, int64Type)
	return intState{v, name}, err
}

// get returns nil if the window has no value.
func (s intState) get() *int64 {
	n, _ := s.Get().(*int64)
	return n
}

func (s intState) ref() *int64 {
	n, _ := s.Ref()
	return n.(*int64)
}

// addMerged adds the counts of the merged windows to that of the resulting window.
func (s intState) addMerged(c *TriggerContext) {
	sum := int64(0)
	for range c.Merged {
		if n := s.get(); n != nil {
			sum += *n
		}
	}
	if sum > 0 {
		*s.ref() += sum
	}
}
