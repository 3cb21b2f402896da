package stream

import (
	"reflect"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Opener is an optional interface for function objects. Open runs in each subtask before the first record.
type Opener interface {
	Open(ctx *RuntimeContext) error
}

// checkObject validates the optional methods and the states of a process function.
func checkObject(in, out *plan.Stream, f operators.ProcessFunction, key reflect.Type) {
	n, object, hasKey := out.Made(), f.Object, in.Key() != nil
	n.Stateful = false
	if function.IsNil(object) {
		n.Fault("%s: the function or processor is nil", n.Verb)
		return
	}
	ctx := "ctx *stream.Context[" + key.String() + "," + out.Type().Go.String() + "]"
	onTimer, onProcessing := f.OnTimer != nil, f.OnProcessingTimer != nil
	d, declares := object.(operators.StateDeclarer)
	m := function.Methods{Object: object}
	m.Expect("OnTimer("+ctx+", at time.Time) error", onTimer)
	m.Expect("OnProcessingTimer("+ctx+", at time.Time) error", onProcessing)
	m.Expect("Finish("+ctx+") error", f.Finish != nil)
	m.ExpectLifeCycle()
	m.ExpectCheckpoints()
	m.Expect("State() []state.Descriptor", declares)
	for _, text := range m.Faults {
		n.Fault("%s: %s", n.Verb, text)
	}

	if !hasKey && (onTimer || onProcessing) {
		n.Fault("%s: timers belong to a key, but the stream has none: use KeyBy first", n.Verb)
	}
	n.Stateful = hasKey && (onTimer || onProcessing)
	if !declares {
		return
	}
	states := d.State()
	var scope *keyed.Scope
	if hasKey {
		scope = operators.TrialScope(in.Key())
	}
	var operatorState state.Operator
	for i, s := range states {
		if function.IsNil(s) {
			n.Fault("%s: state %d that State returns is nil: make it before the program is built, with state.NewValue and the like", n.Verb, i)
			continue
		}
		if of, ok := s.(state.OperatorDescriptor); ok {
			if err := of.BindOperator(&operatorState); err != nil {
				n.Fault("%s: %v", n.Verb, err)
			}
			n.Stateful, n.OperatorStates = true, operatorState.States()
			continue
		}
		switch {
		case !hasKey:
			n.Fault("%s: state %q belongs to a key, but the stream has none: use KeyBy first", n.Verb, s.Name())
		case scope != nil:
			if err := s.Bind(scope); err != nil {
				n.Fault("%s: %v", n.Verb, err)
			}
		}
		n.Stateful = true
	}
}

// checkJoinProcessor validates the optional methods of a JoinProcessor.
func checkJoinProcessor(in *plan.Stream, object any) {
	m := function.Methods{Object: object}
	m.ExpectLifeCycle()
	m.ExpectCheckpoints()
	m.Unsupported("an interval join", "OnTimer", "OnProcessingTimer", "Finish")
	for _, text := range m.Faults {
		in.Fault("IntervalJoin: %s", text)
	}
}
