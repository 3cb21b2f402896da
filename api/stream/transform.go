package stream

import (
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Operator is an operator of one input in one subtask, as Transform runs it. Its Node methods pass on to Setup.Out
// what follows from them: watermarks, idleness and the end included.
type Operator[T any] interface {
	operator.Node[T]
	operator.Lifecycle
}

// Operator2 is an operator of two inputs in one subtask, as Transform2 runs it.
type Operator2[A, B any] interface {
	operator.Lifecycle
	First(v *A, ts int64)
	Second(v *B, ts int64)
	// Watermark reports the minimum watermark of both inputs.
	Watermark(ts int64)
	// Idle reports that both inputs are idle.
	Idle()
	// End reports the end of both inputs, after a last Watermark(operator.MaxWatermark).
	End()
}

// Setup holds the outputs, state and context of a custom operator in one subtask. K is NoKey for a non-keyed input.
type Setup[K comparable, U any] struct {
	*Context[K, U]
	Out  operator.Node[U]
	Hash func(*K) uint64 // of keys; nil for NoKey
	// State is the keyed state of this operator in this subtask; nil for NoKey.
	State *keyed.Backend

	outer *operators.Base // knows the key for messages; differs from that of the Context after Inner
}

// OperatorID is the id of the operator, which sections of a checkpoint are about.
func (s *Setup[K, U]) OperatorID() core.OperatorID { return s.base.Op.Operator }

// Restored is the operator's restored state, or nil if it starts without state.
func (s *Setup[K, U]) Restored() *snapshot.Restored { return s.base.Op.Restored }

// Begin sets the timestamp, or NoTimestamp, of the records that user code emits next, including to side outputs.
func (s *Setup[K, U]) Begin(ts int64) {
	s.outer.About(nil)
	s.base.Begin(ts)
}

// About sets the key that error messages name, until the next Begin.
func (s *Setup[K, U]) About(k *K) { s.outer.About(k) }

// NamesKeys is an alternative to About: key returns the current key for error messages, or nil.
func (s *Setup[K, U]) NamesKeys(key func() any) { s.base.Op.Key = key }

// Pass forwards a watermark to all outputs.
func (s *Setup[K, U]) Pass(watermark int64) { s.base.Pass(watermark) }

// PassIdle forwards idleness to all outputs.
func (s *Setup[K, U]) PassIdle() { s.base.PassIdle() }

// PassEnd forwards the end of input to all outputs.
func (s *Setup[K, U]) PassEnd() { s.base.PassEnd() }

// Transform adds a custom operator. verb is its default name in plans, and its ID derives from it. make is called once
// per subtask, with the input's key selector or nil for NoKey. To avoid allocations per record, keep scratch values in
// fields. Declare side outputs with SideOutput on the result, and emit to them with OutputTag.Emit(setup, v).
func Transform[K comparable, T, U any](in Input[K, T], verb string, make func(s *Setup[K, U], key func(*T) K) (Operator[T], error)) *Stream[U] {
	in.flow().Plan().NextCalls(make)
	n := in.flow().Consume(graph.Transform, verb, nil, func(b *operators.Base) (operator.Instance, error) {
		o, err := make(newSetup[K, U](b), in.keyed().key)
		if err == nil {
			err = operators.CheckCustom(b, o)
		}
		return operator.Instance{Inputs: []any{o}, Lifecycle: o}, err
	})
	return (*Stream[U])(customOutput(n, operators.TypeOf[U]()))
}

// Transform2 is Transform for a two-input operator. Both inputs must have the same key type, or both no key.
func Transform2[K comparable, A, B, U any](c *Connected[K, A, B], verb string, make func(s *Setup[K, U], first func(*A) K, second func(*B) K) (Operator2[A, B], error)) *Stream[U] {
	create := func(b *operators.Base) (operator.Instance, error) {
		o, err := make(newSetup[K, U](b), c.first.key, c.second.key)
		if err == nil {
			err = operators.CheckCustom(b, o)
		}
		if err != nil {
			return operator.Instance{}, err
		}
		instance := operators.Instance(b, &twoInputs{
			Operator: o,
			first:    func(v any, ts int64) { o.First(v.(*A), ts) },
			second:   func(v any, ts int64) { o.Second(v.(*B), ts) },
		})
		instance.Lifecycle = o // with its optional methods
		return instance, nil
	}
	c.first.flow().Plan().NextCalls(make)
	n := c.first.flow().Consume(graph.Transform, verb, c.second.flow(), create)
	return (*Stream[U])(customOutput(n, operators.TypeOf[U]()))
}

func customOutput(n *plan.Node, t *operators.Type) *plan.Stream {
	n.AllowSideOutputs(true)
	n.Order = operators.TimeOrder
	n.MayMakeWatermarks()
	return n.AddOutput(t)
}

// twoInputs is an Operator2 without type parameters.
type twoInputs struct {
	operators.Operator
	first, second func(v any, ts int64)
}

func (t *twoInputs) First(v any, ts int64) { t.first(v, ts) }

func (t *twoInputs) Second(v any, ts int64) { t.second(v, ts) }

func newSetup[K comparable, U any](b *operators.Base) *Setup[K, U] {
	s := &Setup[K, U]{Context: newContext[K, U](b), Out: b.Node.(operator.Node[U]), outer: b}
	if b.Hash != nil {
		s.Hash, s.State = func(k *K) uint64 { return b.Hash(k) }, b.Op.KeyedState()
	}
	return s
}
