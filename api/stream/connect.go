package stream

import (
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Connected is two streams of different types that one operator reads.
type Connected[K comparable, A, B any] struct {
	first  *Keyed[K, A]
	second *Keyed[K, B]
}

// Connect pairs two streams for a two-input operator. Both must have the same key type, or both no key.
func Connect[K comparable, A, B any](first Input[K, A], second Input[K, B]) *Connected[K, A, B] {
	return &Connected[K, A, B]{first.keyed(), second.keyed()}
}

// CoProcessor is a Processor of two inputs, with the same optional methods. Finish is called when both have ended.
type CoProcessor[K comparable, A, B, U any] interface {
	ProcessFirst(ctx *Context[K, U], v A) error
	ProcessSecond(ctx *Context[K, U], v B) error
}

// CoProcess runs an object on the records of both streams. State and timers of a key are shared by them.
func CoProcess[K comparable, A, B, U any](c *Connected[K, A, B], p CoProcessor[K, A, B, U]) *Stream[U] {
	spec := operators.Spec{Verb: "CoProcess", Second: c.second.flow()}
	return process(c.first.flow(), spec, p, func(ctx *Context[K, U], f *operators.ProcessFunction) {
		p := f.Object.(CoProcessor[K, A, B, U])
		f.First = func(v any) error { return p.ProcessFirst(ctx, *v.(*A)) }
		f.Second = func(v any) error { return p.ProcessSecond(ctx, *v.(*B)) }
	})
}

// CoMap turns each record of either stream into one of the common type.
func CoMap[K comparable, A, B, U any](c *Connected[K, A, B], first func(A) U, second func(B) U) *Stream[U] {
	bind := func(p *operators.Process) {
		emit := operators.Emitter[U](p.Base)
		p.Function.First = func(v any) error { emit(first(*v.(*A))); return nil }
		p.Function.Second = func(v any) error { emit(second(*v.(*B))); return nil }
	}
	spec := operators.Spec{Verb: "CoMap", Second: c.second.flow(), Output: operators.TypeOf[U]()}
	c.first.flow().Plan().NextCalls(first, second)
	return (*Stream[U])(coFunctions(c.first.flow(), spec, first == nil || second == nil, bind))
}

// CoFlatMap turns each record of either stream into any number of the common type. An error fails the attempt.
func CoFlatMap[K comparable, A, B, U any](c *Connected[K, A, B], first func(v A, emit func(U)) error, second func(v B, emit func(U)) error) *Stream[U] {
	bind := func(p *operators.Process) {
		emit := operators.Emitter[U](p.Base)
		p.Function.First = func(v any) error { return first(*v.(*A), emit) }
		p.Function.Second = func(v any) error { return second(*v.(*B), emit) }
	}
	spec := operators.Spec{Verb: "CoFlatMap", Second: c.second.flow(), Output: operators.TypeOf[U]()}
	c.first.flow().Plan().NextCalls(first, second)
	return (*Stream[U])(coFunctions(c.first.flow(), spec, first == nil || second == nil, bind))
}

// coFunctions adds an operator of two plain functions, which need no Context.
func coFunctions(f *plan.Stream, spec operators.Spec, missing bool, bind func(*operators.Process)) *plan.Stream {
	if missing {
		f.Fault("%s: the function or processor is nil", spec.Verb)
	}
	spec.Order = operators.AnyOrder
	spec.New = func(b *operators.Base) (operators.Operator, error) {
		p := operators.NewProcess(b, nil)
		bind(p)
		return p, nil
	}
	out := f.Add(spec)
	out.Made().Stateful = false
	return out
}
