package windowing

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// subtask is what the window operators have in common: inputs, output, the program's functions and their life cycle.
type subtask struct {
	*operators.Base
	inputs   []input
	key      any // of the current record or timer
	keyType  *backend.Type
	byClock  bool // the windows are in processing time
	lateness int64
	fold     *folder // nil: windows keep their records

	def        *Transformation
	watermark  int64
	alarm      operators.Alarm
	late       *drops.Reporter
	unassigned *drops.Reporter // nil until needed

	function *Context // nil: results are emitted
	object   any      // this subtask's copy of the program's function
	result   windowed // emitted if there is no function
	value    any      // where the result of an aggregate is computed
}

// input is an input of an operator.
type input struct {
	selectKey func(key, record any)
	record    reflect.Type
	late      *operators.Side // nil: the program does not read late records
}

// windowed is a struct with the fields Key and Window, and pointers to its parts.
type windowed struct {
	whole, key any
	start, end *int64
}

func windowedOf(v any) windowed {
	return windowed{v, fieldOf(v, "Key"), fieldOf(v, "Window", "Start").(*int64), fieldOf(v, "Window", "End").(*int64)}
}

// fieldOf returns a pointer to a field of the struct that v points to. It is too slow to call for each record.
func fieldOf(v any, path ...string) any {
	f := rawmem.FieldOf(reflect.TypeOf(v).Elem(), path...)
	return f.Of(v)
}

func newSubtask(b *operators.Base, t *Transformation) subtask {
	s := subtask{
		Base: b, def: t, keyType: backend.TypeOf(t.Inputs[0].Key().Type),
		byClock: t.Spec.Processing, lateness: t.Spec.Lateness.Milliseconds(), watermark: operator.NoTimestamp,
	}
	s.key = s.keyType.NewScratch()
	lateOutputs := []string{LateOutput}
	if len(t.Inputs) == 2 {
		lateOutputs = []string{LateFirstOutput, LateSecondOutput}
	}
	for i, in := range t.Inputs {
		s.inputs = append(s.inputs, input{in.Key().Select, in.Type().Go, b.Side(lateOutputs[i])})
	}
	if t.Fold != nil {
		s.fold = newFolder(t.Fold, s.inputs[0].record)
	}
	if t.Function != nil {
		s.object = operators.CloneObject(t.Function.Object)
	}
	return s
}

// open opens the program's function, after the operator has registered its states. ring serves the alarm.
func (s *subtask) open(ring func()) error {
	s.late = drops.NewLate(s.Op)
	if !s.byClock && !s.def.Spec.endless() {
		s.UsesEventTime()
	}
	s.alarm = operators.NewAlarm(s.Op, ring)
	if s.def.Function == nil {
		s.result = windowedOf(s.def.Output.New())
		s.value = fieldOf(s.result.whole, "Value")
	} else {
		s.function = newContext(s)
		s.value = s.function.value
	}
	return function.Open(s.Runtime, s.object)
}

func (s *subtask) close() error {
	s.alarm.Clear()
	return function.Close(s.Runtime, s.object)
}

// Snapshot implements operator.Snapshotter.
func (s *subtask) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	return function.Snapshot(s.Runtime, w, b, s.object)
}

// CheckpointCompleted implements operator.Committer.
func (s *subtask) CheckpointCompleted(checkpoint int64) error {
	return function.Completed(s.Runtime, checkpoint, s.object)
}

// CheckpointAborted implements operator.Aborter.
func (s *subtask) CheckpointAborted(checkpoint int64) error {
	return function.Aborted(s.Runtime, checkpoint, s.object)
}

// Uncommitted implements operator.Committer.
func (s *subtask) Uncommitted() bool { return false }

// Idle implements operators.Operator.
func (s *subtask) Idle() { s.PassIdle() }

// End implements operators.Operator.
func (s *subtask) End() {
	s.alarm.Clear()
	s.PassEnd()
}

// now is the processing time in milliseconds.
func (s *subtask) now() int64 { return s.Op.Task.Now().UnixMilli() }

// emitAggregate emits the result of acc with event time ts, or passes it to the program's function.
func (s *subtask) emitAggregate(key any, w Window, acc any, ts int64) {
	s.Begin(ts)
	s.About(key)
	s.fold.Result(s.value, acc)
	if s.function != nil {
		s.function.fire(key, w)
		return
	}
	s.keyType.Assign(s.result.key, key)
	*s.result.start, *s.result.end = w.Start, w.End
	s.Emit(s.result.whole, ts)
}

// lateAt returns the time by which the current record is late, given the time that the operator has reached.
func (s *subtask) lateAt(passed int64) int64 {
	if s.byClock {
		return passed
	}
	return s.RecordWatermark(passed)
}

// dropLate sends v to the late output of its input, or reports it. v stands for count records.
func (s *subtask) dropLate(in *input, v any, count, ts, watermark int64) {
	if in.late != nil {
		in.late.Emit(v)
	} else {
		s.late.Late(count, ts, watermark)
	}
}

var errUnassigned = errors.New("no window contains the record")

// dropUnassigned reports records that are on time but belong to no window.
func (s *subtask) dropUnassigned(count int64) {
	if s.unassigned == nil {
		s.unassigned = drops.New(s.Op, "numUnassignedRecordsDropped")
	}
	s.unassigned.Add(drops.Unassigned, count, errUnassigned)
}

// noTimestamp is the error for a record without event time.
func (s Spec) noTimestamp() error {
	return fmt.Errorf("a record has no event time, which %v windows need: "+
		"give it one with stream.EventTime, or use ProcessingTime", s)
}
