package stream

import (
	"cmp"
	"reflect"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/operators"
)

// Distinct lets the first record of each key through and drops the others. It remembers keys for ever unless a time to
// live is given: stream.Distinct(events, state.TTL(time.Hour)) lets another one through an hour after the last one that
// went through.
func Distinct[K comparable, T any](in *Keyed[K, T], options ...state.Option) *Stream[T] {
	return (*Stream[T])(in.flow().distinct(options))
}

func (f *flow) distinct(options []state.Option) *flow {
	spec := operators.Spec{Verb: "Distinct", Output: f.typ, Emits: operators.Owned, New: operators.Distinct}
	if len(options) > 0 {
		seen := state.NewValue[bool]("seen", options...)
		f.checkStates(spec.Verb, seen)
		spec.New = func(b *operators.Base) (operators.Operator, error) { return operators.ExpiringDistinct(b, seen), nil }
	}
	return f.transform(spec)
}

// Earliest is Distinct in event time: of each key it lets the record with the least event time through, the first to
// come of equal ones, once the watermark has reached that time. A record before the watermark is late: it is dropped
// and counted (numLateRecordsDropped), or goes to LateFirst, unless its key has been through anyway.
func Earliest[K comparable, T any](in *Keyed[K, T], options ...state.Option) *Stream[T] {
	return (*Stream[T])(in.flow().earliest(reflect.TypeFor[timed[T]](), options))
}

func (f *flow) earliest(entry reflect.Type, options []state.Option) *flow {
	done := state.NewValue[bool]("done", options...)
	f.checkStates("Earliest", done)
	create := func(b *operators.Base) (operators.Operator, error) { return operators.Earliest(b, done, entry), nil }
	return f.transform(operators.Spec{Verb: "Earliest", Output: f.typ, Emits: operators.Stored, New: create})
}

// Latest keeps the record with the greatest event time of each key, the last to come of equal ones or if they have no
// event time. It emits each record that becomes the latest, or with AtEnd one per key when a bounded input has ended;
// in mode Batch AtEnd is the default.
func Latest[K comparable, T any](in *Keyed[K, T], when ...When) *Stream[T] {
	return (*Stream[T])(in.flow().latest("Latest", when, operators.Latest{Timed: reflect.TypeFor[timed[T]]()}))
}

// LatestBy is Latest by what by returns instead of event time.
func LatestBy[K comparable, T any, O cmp.Ordered](in *Keyed[K, T], by func(T) O, when ...When) *Stream[T] {
	in.flow().requireFunction("LatestBy", by)
	return (*Stream[T])(in.flow().latest("LatestBy", when, operators.Latest{
		Timed:    reflect.TypeFor[timed[T]](),
		Replaces: func(v, stored any) bool { return !cmp.Less(by(*v.(*T)), by(*stored.(*T))) },
	}))
}

func (f *flow) latest(verb string, when []When, latest operators.Latest) *flow {
	create := func(b *operators.Base) (operators.Operator, error) { return latest.New(b, f.env.emitsAtEnd(when)), nil }
	return f.transform(operators.Spec{Verb: verb, Output: f.typ, Emits: operators.Owned, New: create})
}
