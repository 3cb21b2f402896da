package windowing

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/operators"
)

// Names of the side outputs for late records.
const (
	LateOutput       = "late"
	LateFirstOutput  = "late-first"
	LateSecondOutput = "late-second"
)

// Transformation describes one call of the window API.
type Transformation struct {
	Verb   string
	Spec   Spec
	Inputs []operators.Stream // one or two
	// Output is a struct of Key, Window and Value, unless there is a Function.
	Output   *operators.Type
	Fold     *Fold     // nil: windows keep their records
	Function *Function // nil: the result of Fold is emitted

	// Key is the type of keys, which for a stream without keys has one value.
	Key reflect.Type
	// RowKey is a struct of Key and Window: the key of the general operator's state.
	RowKey reflect.Type
	// Stamped is a struct of At and Record, which windows with an evictor store. With two inputs, Record is a struct of
	// Second, A and B.
	Stamped reflect.Type
	// Partial is a struct of Key, Acc and Records, which Combine sends; nil if there is a Function.
	Partial *operators.Type
}

// Add validates the transformation and adds its operators to the program.
func (t *Transformation) Add() operators.Stream {
	t.validate()
	for i, in := range t.Inputs {
		if in.Key() == nil { // one key for all records, so that one subtask sees them
			t.Inputs[i] = in.KeyBy(&operators.Key{Type: t.Key, Select: func(_, _ any) {}})
		}
	}
	switch {
	case t.needsGeneral():
		spec := t.operator(newGeneralOperator)
		if len(t.Inputs) == 2 {
			spec.Second = t.Inputs[1]
		}
		return t.Inputs[0].Transform(spec)
	case t.Spec.sessions():
		return t.Inputs[0].Transform(t.operator(newSessionOperator))
	case t.Spec.Combine && t.Partial != nil:
		return t.addCombined()
	default:
		return t.Inputs[0].Transform(t.operator(newSliceOperator))
	}
}

func (t *Transformation) operator(open func(subtask) operators.Operator) operators.Spec {
	return operators.Spec{Verb: t.Verb, Output: t.Output, Emits: operators.Stored, KeyAtATime: !t.Spec.Processing,
		EmitsPerKey: !t.Spec.needsGeneral(), Stamps: true, NeedsEventTime: !t.Spec.Processing && !t.Spec.endless(),
		New: func(b *operators.Base) (operators.Operator, error) { return open(newSubtask(b, t)), nil }}
}

func (t *Transformation) needsGeneral() bool {
	return t.Fold == nil || t.Spec.needsGeneral() || t.Fold.Merge == nil && t.Spec.overlaps() ||
		t.Function != nil && t.Function.needsGeneral()
}

// Fault reports a validation error of the transformation.
func (t *Transformation) Fault(format string, args ...any) {
	t.Inputs[0].Fault("%s: %s", t.Verb, fmt.Sprintf(format, args...))
}

func (t *Transformation) validate() {
	var records []reflect.Type
	for _, in := range t.Inputs {
		record := in.Type().Go
		records = append(records, record)
		if gap := t.Spec.Gap; gap != nil && gap.Record != record {
			t.Fault("the gap of SessionBy is of %s, the records are of %s", gap.Record, record)
		}
	}
	for _, text := range append(t.Spec.faults(), t.Spec.firingFaults(records)...) {
		t.Fault("%v: %s", t.Spec, text)
	}
	if t.Fold != nil {
		t.validateFold()
	}
	if t.Function != nil {
		t.validateFunction()
	}
}
