package operators

import (
	"errors"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/records"
)

// DeadLetters is the output for the rejected records of one input.
type DeadLetters struct {
	Output int
	Type   *Type
	// New returns the letter of a record.
	New func(record any, r Rejection) any
}

// Rejection says where and why an operator failed on a record.
type Rejection struct {
	Op                *operator.Context
	Number, Timestamp int64
	Err               error
	Stack             string
}

// Guarded returns a factory whose operator survives failures on the records of inputs with dead letters, and with skip
// on those of all inputs.
func Guarded(create operator.Factory, inputs []Input, skip bool) operator.Factory {
	return func(op *operator.Context, outs []any) (operator.Instance, error) {
		if op.Active == nil {
			op.Active = new(int32)
		}
		task := &guarding{Task: op.Task, op: op, skipped: drops.New(op, "numRecordsSkipped")}
		task.dead = op.Task.Metrics(op.Operator).Counter("numDeadLetters")
		op.Task, op.Services.Policy = task, task
		instance, err := create(op, outs)
		if err != nil {
			return instance, err
		}
		for i, in := range inputs {
			g := &guard{task: task, input: in, reason: drops.Failed}
			if l := in.DeadLetters; l != nil {
				g.letters, g.original = l.Type.Receiver(outs[l.Output]), in.New()
			} else if !skip {
				continue
			}
			switch {
			case instance.Source == nil:
				instance.Inputs[i] = in.Node(g.protect(in.Receiver(instance.Inputs[i])))
			case i == 0:
				task.source, g.reason = g, drops.Malformed
			case g.letters != nil:
				task.detailed = g
			}
		}
		return instance, nil
	}
}

// RejectInput applies the error policy of a source to input that it cannot parse, and reports whether there is one.
// record is nil, or points to the input in the source's own type for bad records.
func RejectInput(op *operator.Context, raw []byte, record any, err error) (handled bool) {
	return op.Services.Policy != nil && op.Services.Policy.RejectInput(raw, record, err)
}

// guarding is the task as an operator under a policy sees it: a failure while the operator has a record goes to the
// guard before its input, not to the task.
type guarding struct {
	operator.Task
	op      *operator.Context
	skipped *drops.Reporter
	dead    *operator.Counter
	inside  bool  // the operator has a record
	fault   error // what the operator failed with
	logged  int
	source  *guard // of a source's bad records; nil if it has none
	// detailed takes them in the source's own type; nil if the program does not read those dead letters.
	detailed *guard

	current   *guard // that has the record while inside
	timestamp int64  // of that record
}

// loggedRejects bounds what a subtask logs of an operator's failed records.
const loggedRejects = 10

// Fail implements operator.Task.
func (g *guarding) Fail(err error) {
	if g.inside {
		g.fault = err
		panic(g)
	}
	g.Task.Fail(err)
}

// RejectInput implements services.ErrorPolicy.
func (g *guarding) RejectInput(raw []byte, record any, err error) (handled bool) {
	reject := func(in *guard, input any) {
		in.number, handled = in.number+1, true
		in.reject(input, in.number, operator.NoTimestamp, err)
	}
	if g.detailed != nil && record != nil {
		reject(g.detailed, record)
	}
	if g.source != nil && (g.source.letters != nil || !handled) {
		reject(g.source, &raw)
	}
	return handled
}

// DeferRejection implements services.ErrorPolicy.
func (g *guarding) DeferRejection() func(error) {
	in := g.current
	if !g.inside || in == nil || in.letters == nil {
		return nil
	}
	record, number, ts := in.input.New(), in.number, g.timestamp
	in.input.Copy(record, in.original)
	return func(err error) {
		inside, active := g.inside, *g.op.Active
		g.inside = false // a failure downstream is not that of the record which the operator has now
		in.reject(record, number, ts, err)
		g.inside, *g.op.Active = inside, active
	}
}

// Yield implements operator.Task. What runs meanwhile has nothing to do with the record that waits.
func (g *guarding) Yield() {
	was := g.inside
	g.inside = false
	g.Task.Yield()
	g.inside = was
}

// A program's own operator looks for these two interfaces on its task.
var (
	_ operator.Throttled        = (*guarding)(nil)
	_ operator.LatencyForwarder = (*guarding)(nil)
)

// Throttle implements operator.Throttled.
func (g *guarding) Throttle(full func() bool) {
	if t, ok := g.Task.(operator.Throttled); ok {
		t.Throttle(full)
	}
}

// ForwardLatency implements operator.LatencyForwarder.
func (g *guarding) ForwardLatency(m *operator.LatencyMarker) {
	if t, ok := g.Task.(operator.LatencyForwarder); ok {
		t.ForwardLatency(m)
	}
}

// catch is deferred around a record: it keeps failures of this operator, and lets those of others and the end of the
// attempt pass.
func (g *guarding) catch() {
	if !g.inside || g.fault == nil && *g.op.Active != g.op.Index {
		g.inside = false
		return
	}
	g.inside = false
	switch p := recover().(type) {
	case nil: // user code ends the goroutine
	case *guarding:
		if p != g {
			panic(p)
		}
	case operator.Unwound:
		panic(p)
	default:
		g.fault = panicFailure(g.op, p)
	}
}

// guard applies the error policy to one input.
type guard struct {
	records.Controls
	task     *guarding
	input    Input
	reason   drops.Reason
	in       Receiver
	letters  Receiver // nil: failed records are skipped
	number   int64    // of records so far
	original any      // the current record as it arrived, for its letter
}

// LateFailer is an operator whose records may fail after Record has returned.
type LateFailer interface {
	FailsLate() bool
	// RejectBy hands it the error policy. Unless letters is nil, it must get the watermarks and the end of the output.
	RejectBy(letters Control, reject func(record any, ts int64, err error))
}

// protect returns the receiver that takes the place of in.
func (g *guard) protect(in Receiver) Receiver {
	if async, ok := in.(*asyncOperator); ok { // its calls fail after Record has returned
		async.guardedBy(g)
		return in
	}
	if late, ok := in.(LateFailer); ok && late.FailsLate() {
		late.RejectBy(g.letters, func(record any, ts int64, err error) {
			g.number++
			g.reject(record, g.number, ts, err)
		})
		return in
	}
	g.in, g.Controls = in, records.Controls{in}
	if g.letters != nil {
		g.Controls = append(g.Controls, g.letters)
	}
	return g
}

func (g *guard) Record(v any, ts int64) {
	g.number++
	if g.letters != nil {
		g.input.Copy(g.original, v) // the operator may change the record before it fails
	}
	g.task.fault, g.task.inside, g.task.current, g.task.timestamp = nil, true, g, ts
	g.try(v, ts)
	if g.task.fault != nil {
		g.reject(g.original, g.number, ts, g.task.fault)
	}
}

func (g *guard) try(v any, ts int64) {
	defer g.task.catch()
	g.in.Record(v, ts)
	g.task.fault, g.task.inside = nil, false
}

// reject reports a failed record as dropped, or sends its letter.
func (g *guard) reject(record any, number, ts int64, err error) {
	task := g.task
	r := Rejection{Op: task.op, Number: number, Timestamp: ts, Err: err}
	if f, ok := errors.AsType[*operator.Failure](err); ok {
		r.Err, r.Stack = f.Err, f.Stack
	}
	if task.logged++; task.logged <= loggedRejects && task.op.Log != nil {
		drops.Detail(task.op.Log, "record rejected", "record", number, "reason", r.Err)
	}
	if g.letters == nil {
		task.skipped.Add(g.reason, 1, r.Err)
		return
	}
	task.dead.Add(1)
	g.letters.Record(g.input.DeadLetters.New(record, r), ts)
}
