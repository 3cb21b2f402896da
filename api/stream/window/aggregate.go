package window

import (
	"cmp"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/windowing"
)

// Aggregate folds the records of each window into one result. in is a keyed stream, or a non-keyed one for windows over
// all records.
func Aggregate[K comparable, T, A, R any](
	in stream.Input[K, T], spec Spec, agg stream.Aggregator[T, A, R],
) *stream.Stream[Result[K, R]] {
	nextCalls(untyped(in), agg)
	return AggregateRef(in, spec, agg.Ref())
}

// AggregateRef is Aggregate for hot paths: accumulators are changed in place.
func AggregateRef[K comparable, T, A, R any](
	in stream.Input[K, T], spec Spec, agg stream.AggregatorRef[T, A, R],
) *stream.Stream[Result[K, R]] {
	nextCalls(untyped(in), agg)
	return aggregate[K, A, R](describe(in, "WindowAggregate", spec), foldOf(agg))
}

// Reduce combines the records of each window with f(accumulated, record), starting from the first record. f must be
// associative, because parts of a window may be reduced separately.
func Reduce[K comparable, T any](in stream.Input[K, T], spec Spec, f func(sum, v T) T) *stream.Stream[Result[K, T]] {
	t := describe(in, "WindowReduce", spec)
	return aggregate[K, T, T](t, reduceFold(t, f))
}

// Counts counts the records of each window.
func Counts[K comparable, T any](in stream.Input[K, T], spec Spec) *stream.Stream[Result[K, int64]] {
	return aggregate[K, int64, int64](describe(in, "WindowCount", spec), countFold)
}

var countFold = sumFold[int64](func(n, _ any) { *n.(*int64)++ })

// Sums adds up a numeric value of the records in each window.
func Sums[K comparable, T any, N stream.Number](
	in stream.Input[K, T], spec Spec, number func(T) N,
) *stream.Stream[Result[K, N]] {
	t := describe(in, "WindowSum", spec)
	requireFunction(t, number)
	return aggregate[K, N, N](t, sumFold[N](func(sum, v any) { *sum.(*N) += number(*v.(*T)) }))
}

// MinBy returns the record with the smallest value in each window. Among equal values it keeps the first to arrive,
// unless parts of the window are aggregated separately, as in sliding windows, sessions and Combine. Any number is
// preferred to NaN.
func MinBy[K comparable, T any, V cmp.Ordered](
	in stream.Input[K, T], spec Spec, value func(T) V,
) *stream.Stream[Result[K, T]] {
	t := describe(in, "WindowMinBy", spec)
	return aggregate[K, T, T](t, extremeFold(t, value, false))
}

// MaxBy is MinBy for the largest value.
func MaxBy[K comparable, T any, V cmp.Ordered](
	in stream.Input[K, T], spec Spec, value func(T) V,
) *stream.Stream[Result[K, T]] {
	t := describe(in, "WindowMaxBy", spec)
	return aggregate[K, T, T](t, extremeFold(t, value, true))
}

func aggregate[K comparable, A, R any](t *windowing.Transformation, f *windowing.Fold) *stream.Stream[Result[K, R]] {
	t.Fold, t.Partial = f, operators.TypeOf[partial[K, A]]()
	return add[Result[K, R]](t)
}

func foldOf[T, A, R any](agg stream.AggregatorRef[T, A, R]) *windowing.Fold {
	f := &windowing.Fold{Acc: pointee((*A)(nil)), Value: pointee((*R)(nil))}
	f.LastSession = pointee((*lastSession[A])(nil))
	if agg.Add != nil {
		f.Add = func(acc, v any) { agg.Add(acc.(*A), v.(*T)) }
	}
	if agg.Merge != nil {
		f.Merge = func(into, from any) { agg.Merge(into.(*A), from.(*A)) }
	}
	if agg.Result != nil {
		f.Result = func(value, acc any) { *value.(*R) = agg.Result(acc.(*A)) }
	}
	return f
}

// plainFold completes a Fold whose accumulator is its result.
func plainFold[A any](f windowing.Fold) *windowing.Fold {
	f.Acc, f.LastSession = pointee((*A)(nil)), pointee((*lastSession[A])(nil))
	f.Value, f.Result = f.Acc, func(value, acc any) { *value.(*A) = *acc.(*A) }
	return &f
}

func sumFold[N stream.Number](addRecord func(sum, v any)) *windowing.Fold {
	merge := func(into, from any) { *into.(*N) += *from.(*N) }
	return plainFold[N](windowing.Fold{Add: addRecord, Merge: merge, ReadsOnly: true})
}

func reduceFold[T any](t *windowing.Transformation, f func(sum, v T) T) *windowing.Fold {
	requireFunction(t, f)
	reduce := func(sum, v any) { *sum.(*T) = f(*sum.(*T), *v.(*T)) }
	return plainFold[T](windowing.Fold{Add: reduce, Merge: reduce, Reduces: true})
}

func extremeFold[T any, V cmp.Ordered](t *windowing.Transformation, value func(T) V, largest bool) *windowing.Fold {
	requireFunction(t, value)
	choose := func(best, v any) {
		have, next := value(*best.(*T)), value(*v.(*T))
		// cmp.Less orders NaN before every number, and < does not order it at all.
		replacesNaN := cmp.Less(have, next) != (have < next)
		if replacesNaN || largest && next > have || !largest && next < have {
			*best.(*T) = *v.(*T)
		}
	}
	return plainFold[T](windowing.Fold{Add: choose, Merge: choose, Reduces: true, ReadsOnly: true})
}
