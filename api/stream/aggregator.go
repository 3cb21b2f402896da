package stream

// Aggregator folds records of type T into an accumulator of type A and derives a result of type R. The zero A is the
// empty accumulator. A is kept as state, so it must be serializable. A type without pointers is fastest, because the
// garbage collector does not scan it.
type Aggregator[T, A, R any] struct {
	// Add returns acc with v added.
	Add func(acc A, v T) A
	// Merge combines two accumulators. Sessions and Combine require it, and it speeds up sliding windows.
	Merge func(a, b A) A
	// Result computes the result. It may be called repeatedly.
	Result func(acc A) R
}

// AggregatorRef is Aggregator for hot paths: it changes accumulators in place and copies no record. The pointers are
// valid during the call only.
type AggregatorRef[T, A, R any] struct {
	// Add adds v to acc.
	Add func(acc *A, v *T)
	// Merge adds from to into, and must not change from.
	Merge func(into, from *A)
	// Result computes the result. It may be called repeatedly and must not change acc.
	Result func(acc *A) R
}

// Ref converts the aggregator to an AggregatorRef. Nil functions stay nil.
func (a Aggregator[T, A, R]) Ref() AggregatorRef[T, A, R] {
	var r AggregatorRef[T, A, R]
	if a.Add != nil {
		r.Add = func(acc *A, v *T) { *acc = a.Add(*acc, *v) }
	}
	if a.Merge != nil {
		r.Merge = func(into, from *A) { *into = a.Merge(*into, *from) }
	}
	if a.Result != nil {
		r.Result = func(acc *A) R { return a.Result(*acc) }
	}
	return r
}
