package plan

import (
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/serde"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// Stream is the output of an operator, or of several after Union, with its partitioning toward the next operator. It
// implements operators.Stream.
type Stream struct {
	plan    *Plan
	parts   []part
	typ     *operators.Type
	key     *operators.Key // nil in a Stream
	sortKey *operators.Key // see SortedBy
}

// part is one output of an operator and how its records travel on.
type part struct {
	node      *Node
	output    int
	strategy  graph.ShipStrategy
	partition any            // operator.Partition[T] or nil
	key       *operators.Key // by which partition chooses; nil if it is custom, or that of a sink
}

// Type describes the records.
func (f *Stream) Type() *operators.Type { return f.typ }

// Key is nil if the stream is not keyed.
func (f *Stream) Key() *operators.Key { return f.key }

// Fault is Plan.Fault.
func (f *Stream) Fault(format string, args ...any) { f.plan.Fault(format, args...) }

// KeyBy implements operators.Stream.
func (f *Stream) KeyBy(key *operators.Key) operators.Stream { return f.ShipByKey(key).WithKey(key) }

// Unkeyed implements operators.Stream.
func (f *Stream) Unkeyed() operators.Stream {
	if f.key == nil {
		return f
	}
	return f.Ship("", nil)
}

// Transform is Add for operators.Stream.
func (f *Stream) Transform(spec operators.Spec) operators.Stream { return f.Add(spec) }

// Plan returns the plan that the stream belongs to.
func (f *Stream) Plan() *Plan { return f.plan }

// Made is the operator of a stream that a transformation has just returned.
func (f *Stream) Made() *Node { return f.parts[0].node }

// RequireFunction is Plan.NextCalls for a function or processor that must not be nil.
func (f *Stream) RequireFunction(verb string, fn any) {
	f.RefuseNil(verb, fn)
	f.plan.NextCalls(fn)
}

// RefuseNil reports a function that is nil.
func (f *Stream) RefuseNil(verb string, fn any) {
	if function.IsNil(fn) {
		f.plan.Fault("%s: the function is nil", verb)
	}
}

// CheckStates reports what is wrong with the keyed states of a built-in operator.
func (f *Stream) CheckStates(verb string, states ...backend.Descriptor) {
	scope := operators.TrialScope(f.key)
	if scope == nil {
		return
	}
	for _, s := range states {
		if err := s.Bind(scope); err != nil {
			f.plan.Fault("%s: %v", verb, err)
			return // they have the same options
		}
	}
}

// Configurable returns the operator that a setting applies to. It reports a fault and returns nil if there is none.
func (f *Stream) Configurable(setting string) *Node {
	if len(f.parts) != 1 || f.parts[0].strategy != "" || f.parts[0].output != 0 {
		f.plan.Fault("%s: set it on what the operator's verb returned, before Union, an exchange or SideOutput", setting)
		return nil
	}
	return f.Made()
}

// Ship returns the stream with another way to the next operator, and without a key.
func (f *Stream) Ship(strategy graph.ShipStrategy, partition any) *Stream {
	shipped := &Stream{plan: f.plan, typ: f.typ}
	for _, p := range f.parts {
		p.strategy, p.partition, p.key = strategy, partition, nil
		shipped.parts = append(shipped.parts, p)
	}
	return shipped
}

// Partitioned reports whether the program has chosen how the records travel to the next operator.
func (f *Stream) Partitioned() bool {
	return slices.ContainsFunc(f.parts, func(p part) bool { return p.strategy != "" && p.strategy != graph.Forward })
}

// ShipByKey sends each record to the subtask that owns its key group. The result has no key until WithKey.
func (f *Stream) ShipByKey(key *operators.Key) *Stream {
	hasher, err := serde.HasherOf(key.Type)
	if err != nil {
		f.plan.Fault("KeyBy: %v", err)
	}
	return f.shipKeyed(graph.Hash, key, hasher)
}

// shipKeyed is Ship for an edge after which each record is at the owner of its key group.
func (f *Stream) shipKeyed(strategy graph.ShipStrategy, key *operators.Key, hasher *serde.Hasher) *Stream {
	shipped := f.Ship(strategy, f.typ.ByKey(key, hasher))
	for i := range shipped.parts {
		shipped.parts[i].key = key
	}
	return shipped
}

// WithKey gives the next operator keyed state. The records must be partitioned by that key.
func (f *Stream) WithKey(key *operators.Key) *Stream {
	return &Stream{plan: f.plan, parts: f.parts, typ: f.typ, key: key}
}

// Factory makes the operator of one subtask.
type Factory func(b *operators.Base) (operator.Instance, error)

// Consume adds an operator that reads f, and second unless that is nil.
func (f *Stream) Consume(kind graph.NodeKind, verb string, second *Stream, create Factory) *Node {
	n := f.plan.add(kind, verb, verb)
	n.Stateful = f.key != nil
	n.link(f)
	if second != nil {
		n.link(second)
	}
	n.New = func(op *operator.Context, outs []any) (operator.Instance, error) {
		b, err := n.newBase(op, outs)
		if err != nil {
			return operator.Instance{}, err
		}
		return create(b)
	}
	return n
}

// Add adds an operator that reads f, and returns its main output.
func (f *Stream) Add(spec operators.Spec) *Stream {
	second, _ := spec.Second.(*Stream)
	n := f.Consume(graph.Transform, spec.Verb, second, func(b *operators.Base) (operator.Instance, error) {
		o, err := spec.New(b)
		if err != nil {
			return operator.Instance{}, err
		}
		return operators.Instance(b, o), nil
	})
	n.Emission, n.emits, n.Order, n.sides = operator.EmissionCounted, spec.Emits, spec.Order, new([]sideTag)
	n.keyAtATime, n.emitsPerKey, n.wholeInput = spec.KeyAtATime && f.key != nil, spec.EmitsPerKey, spec.WholeInput
	n.Stateful = n.Stateful || spec.WholeInput
	n.needsEventTime = spec.NeedsEventTime
	if spec.Stamps {
		n.timing = stamped
	}
	if spec.InFront {
		n.inFront = f.Made()
	}
	out := n.AddOutput(spec.Output)
	if spec.Alongside {
		out.Alongside(f)
	}
	return out
}

// Stateless adds an operator that only calls a function. create returns its operator.Node.
func (f *Stream) Stateless(
	verb string, fn any, output *operators.Type, emission operator.Emission, create func(*operators.Base) any,
) *Stream {
	f.RequireFunction(verb, fn)
	n := f.Consume(graph.Transform, verb, nil, func(b *operators.Base) (operator.Instance, error) {
		return operator.Instance{Inputs: []any{create(b)}}, nil
	})
	n.Emission = emission
	return n.AddOutput(output)
}

// CheckKeyGroups returns a stream that is already partitioned by key, after an operator that verifies this.
func (f *Stream) CheckKeyGroups(fn any, key *operators.Key) *Stream {
	const verb = "ReinterpretAsKeyed"
	hasher, err := serde.HasherOf(key.Type)
	if err != nil {
		f.plan.Fault("%s: %v", verb, err)
	}
	create := func(b *operators.Base) any { return f.typ.Node(operators.CheckKeyGroups(b, key, hasher)) }
	checked := f.shipKeyed(graph.Forward, key, hasher).Stateless(verb, fn, f.typ, operator.EmissionOne, create)
	checked.Made().emits = operators.Owned
	return checked.shipKeyed(graph.Forward, key, hasher)
}

// Union merges streams of one type.
func (f *Stream) Union(others ...*Stream) *Stream {
	u := &Stream{plan: f.plan, typ: f.typ, parts: slices.Clone(f.parts)}
	for _, other := range others {
		u.parts = append(u.parts, other.parts...)
	}
	return u
}

// Alongside gives the operator that made f the parallelism of the one that made in, so that the two can be chained.
func (f *Stream) Alongside(in *Stream) {
	if len(in.parts) == 1 {
		f.Made().Parallelism = in.Made().Parallelism
	}
}
