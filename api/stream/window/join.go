package window

import (
	"iter"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/windowing"
)

// Join calls f with each pair of records of a and b that have the same key and are in the same window, when the window
// fires. Records of a key that has none on the other side have no result. A result has the event time of the last
// millisecond of its window.
//
// The event time of the two is that of the slower one. Late records are counted, or go to what LateFirst and
// LateSecond return. Sessions grow by records of both sides.
func Join[K comparable, A, B, U any](
	a stream.Input[K, A], b stream.Input[K, B], spec Spec, f func(a A, b B) U,
) *stream.Stream[U] {
	return add[U](joining(describePair(a, b, "WindowJoin", spec), f, func(c *windowing.Context) func(a, b any) error {
		out := new(U)
		return func(a, b any) error {
			*out = f(*c.Unshared(0, a).(*A), *c.Unshared(1, b).(*B))
			c.Emit(out)
			return nil
		}
	}))
}

// JoinRef is Join without a copy of the records, for a function that may emit any number of results per pair, or
// return an error, which fails the attempt. a and b must not be changed and are valid during the call only.
func JoinRef[K comparable, A, B, U any](
	a stream.Input[K, A], b stream.Input[K, B], spec Spec, f func(a *A, b *B, emit func(U)) error,
) *stream.Stream[U] {
	return add[U](joining(describePair(a, b, "WindowJoin", spec), f, func(c *windowing.Context) func(a, b any) error {
		out := new(U)
		emit := func(v U) {
			*out = v
			c.Emit(out)
		}
		return func(a, b any) error { return f(a.(*A), b.(*B), emit) }
	}))
}

// joining makes t a join. bind returns one subtask's call of f, the function of the program, for a pair of records.
func joining(
	t *windowing.Transformation, f any, bind func(c *windowing.Context) func(a, b any) error,
) *windowing.Transformation {
	requireFunction(t, f)
	t.Function = &windowing.Function{Object: bind}
	t.Function.Bind = func(c *windowing.Context, _ any) (onFire, onExpiry func() error) {
		pair := bind(c)
		return func() error { return c.Pairs(pair) }, nil
	}
	return t
}

// CoProcessor is a Processor of the records that two streams have in a window of a key, with the same optional
// methods. Either side may be without records.
type CoProcessor[K comparable, A, B, U any] interface {
	Process(ctx *Context[K, U], a iter.Seq[A], b iter.Seq[B]) error
}

// CoGroup calls p with the records of a and b in each window of each key that either of them has records in: what a
// Join is when records without a partner count too. See Join for time and late records.
func CoGroup[K comparable, A, B, U any](
	a stream.Input[K, A], b stream.Input[K, B], spec Spec, p CoProcessor[K, A, B, U],
) *stream.Stream[U] {
	return addProcessor(describePair(a, b, "WindowCoGroup", spec), p, func(ctx *Context[K, U], own any) func() error {
		p, first, second := own.(CoProcessor[K, A, B, U]), recordsOf[A](ctx.impl, 0), recordsOf[B](ctx.impl, 1)
		return func() error { return p.Process(ctx, first, second) }
	})
}

// CoGroupFunc is CoGroup for a function.
func CoGroupFunc[K comparable, A, B, U any](
	a stream.Input[K, A], b stream.Input[K, B], spec Spec,
	f func(ctx *Context[K, U], a iter.Seq[A], b iter.Seq[B]) error,
) *stream.Stream[U] {
	return CoGroup(a, b, spec, coProcessorFunc[K, A, B, U](f))
}

type coProcessorFunc[K comparable, A, B, U any] func(ctx *Context[K, U], a iter.Seq[A], b iter.Seq[B]) error

// Process implements CoProcessor.
func (f coProcessorFunc[K, A, B, U]) Process(ctx *Context[K, U], a iter.Seq[A], b iter.Seq[B]) error {
	return f(ctx, a, b)
}

// describePair starts the description of a transformation of two inputs.
func describePair[K comparable, A, B any](
	a stream.Input[K, A], b stream.Input[K, B], verb string, spec Spec,
) *windowing.Transformation {
	t := describe(a, verb, spec)
	t.Inputs = append(t.Inputs, stream.Untyped(b))
	t.Stamped = pointee((*stamped[either[A, B]])(nil))
	return t
}
