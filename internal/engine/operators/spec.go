package operators

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/records"
)

// Receiver is an input or output of an operator.
type Receiver = records.Receiver

// Control is the part of a Receiver that takes no records.
type Control = records.Control

// Batch is what an operator can preview.
type Batch = records.Batch

// Stream is a stream of api/stream without its type parameters, while the program is built.
type Stream interface {
	Type() *Type
	// Key is nil if the stream is not keyed.
	Key() *Key
	KeyBy(key *Key) Stream
	// Unkeyed returns the records where they are produced, upstream of the exchange by key.
	Unkeyed() Stream
	// Fault reports a validation error at the line of the program that called the API.
	Fault(format string, args ...any)
	// Transform adds an operator that reads the stream, and returns its main output.
	Transform(spec Spec) Stream
}

// Spec describes an operator to add to a program.
type Spec struct {
	Verb   string // the default name; the operator's id is derived from it
	Second Stream // nil if the operator has one input
	Output *Type
	Emits  Ownership
	Order  InputOrder
	// KeyAtATime says that the operator is one, and so gets its input key by key in batch mode.
	KeyAtATime bool
	// EmitsPerKey says that in batch mode it emits only when a key ends, so the order between keys cannot matter.
	EmitsPerKey bool
	// WholeInput sorts the input in every mode, by the key if KeyAtATime is set, and by Input.SortKey.
	WholeInput bool
	// Alongside takes over the parallelism of the upstream operator, so that the two can be chained.
	Alongside bool
	// InFront extends the error policy and the dead letters to the upstream operator.
	InFront bool
	// Stamps says that results have a timestamp even if the records have none.
	Stamps bool
	// NeedsEventTime says that a record without a timestamp fails the job.
	NeedsEventTime bool
	// New makes the operator of one subtask.
	New func(b *Base) (Operator, error)
}

// InputOrder is the order in which an operator needs merged streams in batch mode.
type InputOrder uint8

// The input orders.
const (
	TimeOrder   InputOrder = iota // by event time; at equal times the second input goes first
	SecondFirst                   // all of the second input, then the first, each by event time
	AnyOrder                      // the set of results does not depend on the order
)

// Operator is an operator in one subtask. It is also a Receiver or a TwoInputs, and may have the optional methods of an
// operator.Lifecycle.
type Operator interface {
	operator.Lifecycle
	Control
}

// TwoInputs takes the records of two inputs. Its Control methods are called for both together.
type TwoInputs interface {
	First(v any, ts int64)
	Second(v any, ts int64)
	Control
}

// InputEnder is a TwoInputs that is also told when one of its inputs ends.
type InputEnder interface{ EndInput(input int) }

// Instance connects an operator to the task.
func Instance(b *Base, o Operator) operator.Instance {
	if len(b.Inputs) == 1 {
		return operator.Instance{Inputs: []any{b.Inputs[0].Node(o.(Receiver))}, Lifecycle: o}
	}
	two, j := o.(TwoInputs), newJoint(o)
	for i := range j.inputs {
		j.inputs[i].idle = b.Inputs[i].OnlyUntimed
	}
	first, second := &firstInput{side{j, 0}, two}, &secondInput{side{j, 1}, two}
	return operator.Instance{Inputs: []any{b.Inputs[0].Node(first), b.Inputs[1].Node(second)}, Lifecycle: o, Joint: j}
}
