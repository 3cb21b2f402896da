package stream

import (
	"time"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/operators"
)

// Processor is a function with everything: error, side outputs, the key, state, timers, and fields of its own. Each
// subtask works on a shallow copy of the object that the program gave. A Processor may also be an Opener, an
// io.Closer, and have any of
//
//	State() []state.Descriptor
//	OnTimer(ctx *stream.Context[K, U], at time.Time) error
//	OnProcessingTimer(ctx *stream.Context[K, U], at time.Time) error
//	Finish(ctx *stream.Context[K, U]) error
//
// State lists the handles of the state that the object uses, see package state. OnTimer is called when the watermark
// reaches a timer of Context.SetTimer, OnProcessingTimer when the clock reaches one of Context.SetProcessingTimer, each
// with the key that set it. Finish is called after the last record and timer of a bounded input, or before the savepoint of
// stop --drain; it has no key and may emit. An error of any of them fails the attempt.
type Processor[K comparable, T, U any] interface {
	Process(ctx *Context[K, U], v T) error
}

// Input is a Stream or a Keyed: what Process and Connect read. K is NoKey for a stream without key.
type Input[K comparable, T any] interface {
	keyed() *Keyed[K, T]
	flow() *flow
}

// NoKey is the key of streams that have none.
type NoKey struct{}

func (s *Stream[T]) keyed() *Keyed[NoKey, T] { return &Keyed[NoKey, T]{stream: s} }

// Context is what a Processor may use while it processes a record or a timer, besides the RuntimeContext. It is valid
// during the call only.
type Context[K comparable, U any] struct {
	*RuntimeContext
	base   *operators.Base
	out    U // scratch of Emit
	key    K
	rows   *keyed.Rows[K] // nil: neither state nor timers
	timers timerSet
}

// Key is the key of the record or timer; the zero key where there is none, as in Finish.
func (c *Context[K, U]) Key() K { return c.key }

// Emit sends v to the main output, with the event time of the record or event timer.
func (c *Context[K, U]) Emit(v U) {
	c.out = v
	c.base.Emit(&c.out, c.base.Timestamp)
}

// Timestamp is the event time of the record or event timer in milliseconds, NoTimestamp if it has none.
func (c *Context[K, U]) Timestamp() int64 { return c.base.Timestamp }

// EventTime is Timestamp as a time. A record that has none fails the attempt.
func (c *Context[K, U]) EventTime() time.Time {
	if c.base.Timestamp == NoTimestamp {
		c.fail(c.op.AtKey(errNoEventTime))
	}
	return time.UnixMilli(c.base.Timestamp)
}

// Watermark is the event time up to which the input is complete, NoTimestamp before the first watermark and
// MaxWatermark at the end of a bounded input.
func (c *Context[K, U]) Watermark() int64 { return c.base.CurrentWatermark }

// Scope is the keyed state of the operator in this subtask, for the handles of package state; nil if it has none.
func (c *Context[K, U]) Scope() *keyed.Scope {
	if c.rows != nil {
		return &c.rows.Scope
	}
	if _, unkeyed := any(c.key).(NoKey); unkeyed {
		return nil
	}
	return new(keyed.Scope) // in which a handle finds that it was not declared
}

func (c *Context[K, U]) outputs() *operators.Base { return c.base }

// Process runs an object on each record of a stream, or of a keyed stream.
func Process[K comparable, T, U any](in Input[K, T], p Processor[K, T, U]) *Stream[U] {
	out := Transform(in, "Process", func(s *Setup[K, U], key func(*T) K) (Operator[T], error) {
		o := &processOperator[K, T, U]{p: clone(p), key: key}
		o.object = newObject(s, o.p)
		return o, nil
	})
	declare[K, U](out.flow().made(), p, in.keyed().key != nil)
	return out
}

// ProcessFunc is Process for a function, with the state that it uses.
func ProcessFunc[K comparable, T, U any](in Input[K, T], f func(ctx *Context[K, U], v T) error, states ...state.Descriptor) *Stream[U] {
	if f == nil {
		return Process(in, Processor[K, T, U](nil))
	}
	return Process(in, Processor[K, T, U](processorFunc[K, T, U]{f, states}))
}

type processorFunc[K comparable, T, U any] struct {
	f      func(ctx *Context[K, U], v T) error
	states []state.Descriptor
}

func (p processorFunc[K, T, U]) Process(ctx *Context[K, U], v T) error { return p.f(ctx, v) }

func (p processorFunc[K, T, U]) State() []state.Descriptor { return p.states }

type processOperator[K comparable, T, U any] struct {
	*object[K, U]
	p   Processor[K, T, U]
	key func(*T) K // nil: no key
}

func (n *processOperator[K, T, U]) Record(v *T, ts int64) {
	n.begin(ts)
	if n.key != nil {
		n.ctx.key = n.key(v)
		n.enterKey()
	}
	n.done(n.p.Process(n.ctx, *v))
}

func newContext[K comparable, U any](b *operators.Base) *Context[K, U] {
	return &Context[K, U]{RuntimeContext: b.Runtime.(*RuntimeContext), base: b}
}
