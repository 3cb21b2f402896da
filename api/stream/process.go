package stream

import (
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Processor is Flink's process function: an object with access to the key, state, timers and side outputs. Each subtask
// works on its own copy; see CloneObject. A Processor may also implement Opener, io.Closer and any of
//
//	State() []state.Descriptor
//	OnTimer(ctx *stream.Context[K, U], at time.Time) error
//	OnProcessingTimer(ctx *stream.Context[K, U], at time.Time) error
//	Finish(ctx *stream.Context[K, U]) error
//
// State declares the object's state handles; see package state. OnTimer and OnProcessingTimer are called for the timers
// of Context.SetTimer and Context.SetProcessingTimer, with the key that set them. Finish is called after the last
// record and timer of bounded input, or before the savepoint of stop --drain; it has no key and may emit. An error from
// any of them fails the attempt.
type Processor[K comparable, T, U any] interface {
	Process(ctx *Context[K, U], v T) error
}

// Input is a Stream or a Keyed: what Process and Connect read. K is NoKey for a stream without key.
type Input[K comparable, T any] interface {
	keyed() *Keyed[K, T]
	flow() *plan.Stream
}

// NoKey is the key of streams that have none.
type NoKey struct{}

func (s *Stream[T]) keyed() *Keyed[NoKey, T] { return &Keyed[NoKey, T]{stream: s} }

// Context is passed to a Processor for each record or timer, and is valid during the call. It embeds RuntimeContext.
type Context[K comparable, U any] struct {
	*RuntimeContext
	sides
	base    *operators.Base
	out     U // scratch of Emit
	key     K
	process *operators.Process
}

// Key is the key of the record or timer; the zero key where there is none, as in Finish.
func (c *Context[K, U]) Key() K { return c.key }

// Emit sends v to the main output, with the event time of the record or event timer. A goroutine that emits after the
// call has returned, or at the same time as another, fails the job; see Async for concurrent work.
func (c *Context[K, U]) Emit(v U) {
	if c.base.BeginEmit() {
		c.out = v
		c.base.Emit(&c.out, c.base.Timestamp)
		c.base.AllowEmits()
	}
}

// Timestamp is the event time of the record or event timer in milliseconds, NoTimestamp if it has none.
func (c *Context[K, U]) Timestamp() int64 { return c.base.Timestamp }

// EventTime is Timestamp as a time. A record that has none fails the attempt.
func (c *Context[K, U]) EventTime() time.Time {
	c.base.RequireEventTime()
	return time.UnixMilli(c.base.Timestamp)
}

// Watermark is the event time up to which the input is complete, NoTimestamp before the first watermark and
// MaxWatermark at the end of a bounded input.
func (c *Context[K, U]) Watermark() int64 { return c.base.CurrentWatermark }

// Scope is the keyed state of the operator in this subtask, for the handles of package state; nil if it has none.
func (c *Context[K, U]) Scope() *keyed.Scope { return c.process.Scope() }

// Process runs an object on each record of a stream, or of a keyed stream.
func Process[K comparable, T, U any](in Input[K, T], p Processor[K, T, U]) *Stream[U] {
	return process(in.flow(), operators.Spec{Verb: "Process"}, p, func(ctx *Context[K, U], f *operators.ProcessFunction) {
		p := f.Object.(Processor[K, T, U])
		f.First = func(v any) error { return p.Process(ctx, *v.(*T)) }
	})
}

// ProcessFunc is Process for a function, with the state that it uses.
func ProcessFunc[K comparable, T, U any](in Input[K, T], f func(ctx *Context[K, U], v T) error, states ...state.Descriptor) *Stream[U] {
	var object any // stays nil for a nil function, which is a fault
	if f != nil {
		object = stateList(states)
		in.flow().Plan().NextCalls(f)
	}
	bind := func(ctx *Context[K, U], to *operators.ProcessFunction) {
		to.First = func(v any) error { return f(ctx, *v.(*T)) }
	}
	return process(in.flow(), operators.Spec{Verb: "Process"}, object, bind)
}

// stateList is the function object of ProcessFunc.
type stateList []state.Descriptor

func (l stateList) State() []state.Descriptor { return l }

// The optional methods of a process function that take its Context.
type (
	finisher[K comparable, U any] interface {
		Finish(ctx *Context[K, U]) error
	}
	eventTimerHandler[K comparable, U any] interface {
		OnTimer(ctx *Context[K, U], at time.Time) error
	}
	processingTimerHandler[K comparable, U any] interface {
		OnProcessingTimer(ctx *Context[K, U], at time.Time) error
	}
)

// process adds the operator of a function object. bind sets the callbacks for records in each subtask.
func process[K comparable, U any](
	in *plan.Stream, spec operators.Spec, object any, bind func(*Context[K, U], *operators.ProcessFunction),
) *Stream[U] {
	spec.Output = operators.TypeOf[U]()
	spec.New = func(b *operators.Base) (operators.Operator, error) {
		ctx := newContext[K, U](b)
		ctx.process.Function = optionalCallbacks(ctx, operators.CloneObject(object))
		bind(ctx, &ctx.process.Function)
		return ctx.process, nil
	}
	callbacks := optionalCallbacks[K, U](nil, object)
	spec.KeyAtATime = callbacks.OnProcessingTimer == nil // those timers need the state until they fire
	in.Plan().NextCalls(object)
	out := in.Add(spec)
	checkObject(in, out, callbacks, reflect.TypeFor[K]())
	return (*Stream[U])(out)
}

func optionalCallbacks[K comparable, U any](ctx *Context[K, U], object any) operators.ProcessFunction {
	f := operators.ProcessFunction{Object: object}
	if o, ok := object.(eventTimerHandler[K, U]); ok {
		f.OnTimer = func(at time.Time) error { return o.OnTimer(ctx, at) }
	}
	if o, ok := object.(processingTimerHandler[K, U]); ok {
		f.OnProcessingTimer = func(at time.Time) error { return o.OnProcessingTimer(ctx, at) }
	}
	if o, ok := object.(finisher[K, U]); ok {
		f.Finish = func() error { return o.Finish(ctx) }
	}
	return f
}

func newContext[K comparable, U any](b *operators.Base) *Context[K, U] {
	c := &Context[K, U]{RuntimeContext: b.Runtime, sides: operators.SidesOf(b), base: b}
	c.process = operators.NewProcess(b, &c.key)
	return c
}
