package stream

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// Pair is a key with a value, as emitted by keyed aggregates.
type Pair[K, V any] struct {
	Key   K
	Value V
}

func (p Pair[K, V]) String() string { return fmt.Sprintf("%v %v", p.Key, p.Value) }

// Number is the constraint for the values of Sum.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// When selects when a keyed aggregate emits.
type When uint8

const (
	// EachUpdate emits the new value of a key after each of its records: Flink's streaming behavior, and the default
	// in mode Streaming.
	EachUpdate When = iota
	// AtEnd emits one value per key when a bounded input has ended, or the job is stopped with --drain: the default in
	// mode Batch.
	AtEnd
)

// Count counts the records of each key.
func Count[K comparable, T any](k *Keyed[K, T], when ...When) *Stream[Pair[K, int64]] {
	return sum[K, int64](k.flow(), "Count", when, func(n, _ any, _ bool) { *n.(*int64)++ })
}

// Sum adds up a numeric value of the records of each key.
func Sum[K comparable, T any, N Number](k *Keyed[K, T], number func(T) N, when ...When) *Stream[Pair[K, N]] {
	k.flow().RequireFunction("Sum", number)
	return sum[K, N](k.flow(), "Sum", when, func(sum, v any, _ bool) { *sum.(*N) += number(*v.(*T)) })
}

func sum[K comparable, N Number](in *plan.Stream, verb string, when []When, add func(sum, v any, _ bool)) *Stream[Pair[K, N]] {
	a := operators.Aggregate{
		Accumulator: reflect.TypeFor[N](),
		Add:         add,
		Result:      func(out, key, sum any) { *out.(*Pair[K, N]) = Pair[K, N]{*key.(*K), *sum.(*N)} },
	}
	if integer := N(1)/2 == 0; integer && !slices.Contains(when, EachUpdate) { // unlike the rounding of floats
		a.Merge = func(sum, other any) { *sum.(*N) += *other.(*N) }
	}
	out := aggregate(in, verb, when, operators.TypeOf[Pair[K, N]](), a)
	return (*Stream[Pair[K, N]])(out)
}

// Reduce combines the records of each key with f(accumulated, record), starting from the first record.
func Reduce[K comparable, T any](k *Keyed[K, T], f func(sum, v T) T, when ...When) *Stream[T] {
	k.flow().RequireFunction("Reduce", f)
	return reduce(k.flow(), "Reduce", when, f)
}

// MinBy is a Reduce that keeps each key's record with the smallest value, and the first of equal ones. Any number is
// preferred to NaN.
func MinBy[K comparable, T any, V cmp.Ordered](k *Keyed[K, T], value func(T) V, when ...When) *Stream[T] {
	k.flow().RequireFunction("MinBy", value)
	return reduce(k.flow(), "MinBy", when, func(best, v T) T {
		a, b := value(v), value(best)
		if a < b || cmp.Less(b, a) != (b < a) { // the two orders differ only if b alone is NaN
			return v
		}
		return best
	})
}

// MaxBy is MinBy for the largest value.
func MaxBy[K comparable, T any, V cmp.Ordered](k *Keyed[K, T], value func(T) V, when ...When) *Stream[T] {
	k.flow().RequireFunction("MaxBy", value)
	return reduce(k.flow(), "MaxBy", when, func(best, v T) T {
		if cmp.Less(value(best), value(v)) {
			return v
		}
		return best
	})
}

func reduce[T any](in *plan.Stream, verb string, when []When, f func(sum, v T) T) *Stream[T] {
	return (*Stream[T])(aggregate(in, verb, when, in.Type(), operators.Aggregate{
		Accumulator: in.Type().Go,
		Add: func(acc, v any, first bool) {
			if sum := acc.(*T); first {
				*sum = *v.(*T)
			} else {
				*sum = f(*sum, *v.(*T))
			}
		},
		Result: func(out, _, sum any) { *out.(*T) = *sum.(*T) },
	}))
}

// Aggregate adds each record to its key's accumulator and emits the results. Unlike in Reduce, the stored type can
// differ from the record type. The aggregator's Merge is not used.
func Aggregate[K comparable, T, A, R any](k *Keyed[K, T], agg Aggregator[T, A, R], when ...When) *Stream[Pair[K, R]] {
	k.flow().Plan().NextCalls(agg)
	return AggregateRef(k, agg.Ref(), when...)
}

// AggregateRef is Aggregate for hot paths.
func AggregateRef[K comparable, T, A, R any](k *Keyed[K, T], agg AggregatorRef[T, A, R], when ...When) *Stream[Pair[K, R]] {
	if agg.Add == nil || agg.Result == nil {
		k.flow().Fault("Aggregate: the aggregator has no Add or no Result")
	}
	if _, err := serde.Of(reflect.TypeFor[A]()); err != nil {
		k.flow().Fault("Aggregate: accumulator: %v", err)
	}
	k.flow().Plan().NextCalls(agg)
	out := aggregate(k.flow(), "Aggregate", when, operators.TypeOf[Pair[K, R]](), operators.Aggregate{
		Accumulator: reflect.TypeFor[A](),
		Add:         func(acc, v any, _ bool) { agg.Add(acc.(*A), v.(*T)) },
		Result:      func(out, key, acc any) { *out.(*Pair[K, R]) = Pair[K, R]{*key.(*K), agg.Result(acc.(*A))} },
	})
	return (*Stream[Pair[K, R]])(out)
}

func aggregate(f *plan.Stream, verb string, when []When, output *operators.Type, a operators.Aggregate) *plan.Stream {
	create := func(b *operators.Base) (operators.Operator, error) { return a.New(b, emitsAtEnd(f.Plan(), when)), nil }
	out := f.Add(operators.Spec{
		Verb: verb, Output: output, Emits: operators.Stored, KeyAtATime: true, EmitsPerKey: finalInBatchMode(when),
		New: create,
	})
	out.Made().AllowSideOutputs(false)
	if a.Merge != nil {
		out.Made().Order = operators.AnyOrder
	}
	return out
}

func finalInBatchMode(when []When) bool { return len(when) == 0 || when[len(when)-1] == AtEnd }

// emitsAtEnd tells when an aggregate emits.
func emitsAtEnd(p *plan.Plan, when []When) bool {
	if len(when) > 0 {
		return when[len(when)-1] == AtEnd
	}
	return p.IsBatch()
}
