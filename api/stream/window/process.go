package window

import (
	"iter"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/engine/windowing"
)

// Processor is a window function. When a window fires, it receives all records or the result of an aggregate. Each
// subtask works on its own copy of the object. It may also implement stream.Opener, io.Closer and these methods:
//
//	WindowState() []state.Descriptor
//	GlobalState() []state.Descriptor
//	Clear(ctx *window.Context[K, U]) error
//
// WindowState declares state per key and window, which lasts from the window's first firing until it expires. Merging
// windows do not support it. GlobalState declares state per key, which lasts until the function clears it. Both are
// accessed through the Context.
//
// Clear is called when a window expires, whether or not it has fired, and may emit records. The window's state is
// cleared afterwards. An error fails the attempt.
type Processor[K comparable, V, U any] interface {
	Process(ctx *Context[K, U], v V) error
}

// Context is passed to a Processor and is valid during the call. It embeds stream.RuntimeContext, and OutputTag.Emit
// accepts it.
type Context[K comparable, U any] struct {
	*stream.RuntimeContext
	stream.SideOutputs
	impl *windowing.Context
	out  *U // scratch for Emit
}

// Key is the key of the window.
func (c *Context[K, U]) Key() K { return *c.impl.Key().(*K) }

// Window is the window that fires.
func (c *Context[K, U]) Window() Window { return Window(c.impl.Window()) }

// Watermark is the event time up to which the input is complete, stream.NoTimestamp before the first watermark.
func (c *Context[K, U]) Watermark() int64 { return c.impl.Watermark() }

// Emit sends v to the main output. Its event time is the last millisecond of the window.
func (c *Context[K, U]) Emit(v U) {
	if c.impl.BeginEmit() {
		*c.out = v
		c.impl.Emit(c.out)
	}
}

// WindowState returns the context for the per-window states that the Processor declares.
func (c *Context[K, U]) WindowState() state.Context { return c.impl.WindowState() }

// GlobalState returns the context for the per-key states that the Processor declares.
func (c *Context[K, U]) GlobalState() state.Context { return c.impl.GlobalState() }

// Process calls p with the records of each window when it fires, in arrival order; merged sessions follow one another.
// p may range over the records repeatedly during the call. It receives copies, which it may change and keep.
func Process[K comparable, T, U any](
	in stream.Input[K, T], spec Spec, p Processor[K, iter.Seq[T], U],
) *stream.Stream[U] {
	return addProcessor(describe(in, "WindowProcess", spec), p, func(ctx *Context[K, U], own any) func() error {
		p, records := own.(Processor[K, iter.Seq[T], U]), recordsOf[T](ctx.impl, 0)
		return func() error { return p.Process(ctx, records) }
	})
}

// ProcessFunc is Process for a function.
func ProcessFunc[K comparable, T, U any](
	in stream.Input[K, T], spec Spec, f func(ctx *Context[K, U], records iter.Seq[T]) error,
) *stream.Stream[U] {
	return Process(in, spec, processorFunc[K, iter.Seq[T], U](f))
}

// processorFunc is a Processor of a function.
type processorFunc[K comparable, V, U any] func(ctx *Context[K, U], v V) error

// Process implements Processor.
func (f processorFunc[K, V, U]) Process(ctx *Context[K, U], v V) error { return f(ctx, v) }

// AggregateWith aggregates each window incrementally, like Aggregate, and calls p with the result. p has access to the
// key, the window and state, while the window stores only an accumulator.
func AggregateWith[K comparable, T, A, R, U any](
	in stream.Input[K, T], spec Spec, agg stream.Aggregator[T, A, R], p Processor[K, R, U],
) *stream.Stream[U] {
	nextCalls(untyped(in), agg)
	return AggregateRefWith(in, spec, agg.Ref(), p)
}

// AggregateRefWith is AggregateWith for hot paths: accumulators are changed in place.
func AggregateRefWith[K comparable, T, A, R, U any](
	in stream.Input[K, T], spec Spec, agg stream.AggregatorRef[T, A, R], p Processor[K, R, U],
) *stream.Stream[U] {
	nextCalls(untyped(in), agg)
	return aggregateWith(describe(in, "WindowAggregate", spec), foldOf(agg), p)
}

// AggregateWithFunc is AggregateWith for a function.
func AggregateWithFunc[K comparable, T, A, R, U any](
	in stream.Input[K, T], spec Spec, agg stream.Aggregator[T, A, R], f func(ctx *Context[K, U], r R) error,
) *stream.Stream[U] {
	return AggregateWith(in, spec, agg, processorFunc[K, R, U](f))
}

// ReduceWith reduces each window as Reduce does and calls p with the result.
func ReduceWith[K comparable, T, U any](
	in stream.Input[K, T], spec Spec, f func(sum, v T) T, p Processor[K, T, U],
) *stream.Stream[U] {
	t := describe(in, "WindowReduce", spec)
	return aggregateWith(t, reduceFold(t, f), p)
}

// ReduceWithFunc is ReduceWith for a function.
func ReduceWithFunc[K comparable, T, U any](
	in stream.Input[K, T], spec Spec, f func(sum, v T) T, with func(ctx *Context[K, U], r T) error,
) *stream.Stream[U] {
	return ReduceWith(in, spec, f, processorFunc[K, T, U](with))
}

func aggregateWith[K comparable, R, U any](
	t *windowing.Transformation, f *windowing.Fold, p Processor[K, R, U],
) *stream.Stream[U] {
	t.Fold = f
	return addProcessor(t, p, func(ctx *Context[K, U], own any) func() error {
		p := own.(Processor[K, R, U])
		return func() error { return p.Process(ctx, *ctx.impl.Value().(*R)) }
	})
}

// cleaner is the optional method Clear of a Processor.
type cleaner[K comparable, U any] interface {
	Clear(ctx *Context[K, U]) error
}

// addProcessor adds a transformation that runs a Processor or CoProcessor. bind returns the call of the Process method
// of one subtask's own copy.
func addProcessor[K comparable, U any](
	t *windowing.Transformation, processor any, bind func(ctx *Context[K, U], own any) func() error,
) *stream.Stream[U] {
	nextCalls(t.Inputs[0], processor)
	_, clears := processor.(cleaner[K, U])
	t.Function = &windowing.Function{Object: processor, Clears: clears}
	t.Function.Bind = func(c *windowing.Context, own any) (onFire, onExpiry func() error) {
		ctx := &Context[K, U]{RuntimeContext: c.Runtime(), SideOutputs: c.SideOutputs(), impl: c, out: new(U)}
		if p, ok := own.(cleaner[K, U]); ok {
			onExpiry = func() error { return p.Clear(ctx) }
		}
		return bind(ctx, own), onExpiry
	}
	return add[U](t)
}

// recordsOf ranges over copies of the records that one input has in the firing window.
func recordsOf[T any](c *windowing.Context, input int) iter.Seq[T] {
	return func(yield func(T) bool) {
		c.Records(input, func(v any) bool { return yield(*c.Unshared(input, v).(*T)) })
	}
}
