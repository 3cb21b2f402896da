package stream

import (
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/operators"
)

// Join calls f for each pair of records of one key, whenever they come: each record meets all of the other input that
// came before it. Both inputs are kept for ever unless a time to live is given: stream.Join(a, b, f, state.TTL(time.Hour)).
// A pair has the event time of the record that came last.
func Join[K comparable, A, B, U any](first *Keyed[K, A], second *Keyed[K, B], f func(A, B) U, options ...state.Option) *Stream[U] {
	in := first.flow()
	in.requireFunction("Join", f)
	join := operators.Join{
		Buffers: [2]operators.JoinBuffer{joinBuffer[A]("first", options), joinBuffer[B]("second", options)},
		Result:  func(out, a, b any) { *out.(*U) = f(*a.(*A), *b.(*B)) },
	}
	in.checkStates("Join", join.Buffers[0].State, join.Buffers[1].State)
	spec := operators.Spec{Verb: "Join", Second: second.flow(), Output: operators.TypeOf[U](), New: join.New}
	return (*Stream[U])(in.transform(spec))
}

func joinBuffer[T any](name string, options []state.Option) operators.JoinBuffer {
	list := state.NewList[T](name, options...)
	return operators.JoinBuffer{
		State: list,
		Add:   func(ctx state.Context, v any) { list.Add(ctx, *v.(*T)) },
		Each: func(ctx state.Context, element any, visit func()) {
			for v := range list.All(ctx) {
				*element.(*T) = v
				visit()
			}
		},
	}
}
