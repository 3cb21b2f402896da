package window

import (
	"reflect"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/windowing"
)

// Generic functions of this package are compiled again for each record type of a program. They only collect types and
// wrap the program's functions; the rest is in package windowing.

// describe starts the description of a transformation of one input.
func describe[K comparable, T any](in stream.Input[K, T], verb string, spec Spec) *windowing.Transformation {
	return &windowing.Transformation{
		Verb: verb, Spec: spec.impl, Inputs: []operators.Stream{untyped(in)},
		Key: pointee((*K)(nil)), RowKey: pointee((*keyWindow[K])(nil)), Stamped: pointee((*stamped[T])(nil)),
	}
}

// pointee is reflect.TypeFor without an instantiation.
func pointee(p any) reflect.Type { return reflect.TypeOf(p).Elem() }

// add adds a transformation with results of type U to the program.
func add[U any](t *windowing.Transformation) *stream.Stream[U] {
	t.Output = operators.TypeOf[U]()
	unkeyed := t.Inputs[0].Key() == nil
	out := stream.Typed[U](t.Add()) //nolint:staticcheck // deprecated for jobs; it exists for this package
	if unkeyed {
		out.Parallelism(1)
	}
	return out
}

// requireFunction reports a function argument that is nil.
func requireFunction(t *windowing.Transformation, f any) {
	if function.IsNil(f) {
		t.Fault("the function is nil")
	}
	nextCalls(t.Inputs[0], f)
}

// nextCalls is plan.Plan.NextCalls.
func nextCalls(in operators.Stream, f any) { in.(*plan.Stream).Plan().NextCalls(f) }

func untyped[K comparable, T any](in stream.Input[K, T]) operators.Stream {
	return stream.Untyped(in) //nolint:staticcheck // deprecated for jobs; it exists for this package
}
