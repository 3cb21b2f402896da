package stream

import (
	"iter"
	"os"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sys/statusline"
)

// Map turns each record into one other.
func Map[T, U any](s *Stream[T], f func(T) U) *Stream[U] {
	create := func(b *operators.Base) any { return operators.Map(b, f) }
	return (*Stream[U])(s.flow().Stateless("Map", f, operators.TypeOf[U](), operator.EmissionOne, create))
}

// MapRef is Map without a copy of the input: for large records.
func MapRef[T, U any](s *Stream[T], f func(*T) U) *Stream[U] {
	create := func(b *operators.Base) any { return operators.MapRef(b, f) }
	return (*Stream[U])(s.flow().Stateless("Map", f, operators.TypeOf[U](), operator.EmissionOne, create))
}

// TryMap is Map for a function that can fail: stream.TryMap(lines, strconv.Atoi). An error fails the attempt, unless
// the operator has OnError or DeadLetters.
func TryMap[T, U any](s *Stream[T], f func(T) (U, error)) *Stream[U] {
	try := func(v *T, emit func(U)) error {
		result, err := f(*v)
		if err == nil {
			emit(result)
		}
		return err
	}
	create := func(b *operators.Base) any { return operators.FlatMapRef(b, try) }
	return (*Stream[U])(s.flow().Stateless("Map", f, operators.TypeOf[U](), operator.EmissionCounted, create))
}

// Filter keeps the records for which keep is true.
func Filter[T any](s *Stream[T], keep func(T) bool) *Stream[T] {
	create := func(b *operators.Base) any { return operators.Filter(b, keep) }
	return (*Stream[T])(s.flow().Stateless("Filter", keep, s.flow().Type(), operator.EmissionCounted, create))
}

// FilterRef is Filter without a copy of the input: for large records.
func FilterRef[T any](s *Stream[T], keep func(*T) bool) *Stream[T] {
	create := func(b *operators.Base) any { return operators.FilterRef(b, keep) }
	return (*Stream[T])(s.flow().Stateless("Filter", keep, s.flow().Type(), operator.EmissionCounted, create))
}

// Update changes each record in place.
func Update[T any](s *Stream[T], change func(*T)) *Stream[T] {
	create := func(b *operators.Base) any { return operators.Update(b, change) }
	return (*Stream[T])(s.flow().Stateless("Update", change, s.flow().Type(), operator.EmissionOne, create))
}

// Pick emits the part of each record that of points to, without a copy. nil drops the record:
//
//	bids := stream.Pick(events, func(e *Event) *Bid { ... })
func Pick[T, U any](s *Stream[T], of func(*T) *U) *Stream[U] {
	create := func(b *operators.Base) any { return operators.Pick(b, of) }
	return (*Stream[U])(s.flow().Stateless("Pick", of, operators.TypeOf[U](), operator.EmissionCounted, create))
}

// FlatMap turns each record into any number of others: stream.FlatMap(lines, strings.FieldsSeq). An iterator costs
// about three allocations per input record; FlatMapRef costs none.
func FlatMap[T, U any](s *Stream[T], f func(T) iter.Seq[U]) *Stream[U] {
	create := func(b *operators.Base) any { return operators.FlatMap(b, f) }
	return (*Stream[U])(s.flow().Stateless("FlatMap", f, operators.TypeOf[U](), operator.EmissionCounted, create))
}

// FlatMapRef turns each record into those that f emits, without copies and allocations: for hot paths. An error
// fails the attempt.
func FlatMapRef[T, U any](s *Stream[T], f func(v *T, emit func(U)) error) *Stream[U] {
	create := func(b *operators.Base) any { return operators.FlatMapRef(b, f) }
	return (*Stream[U])(s.flow().Stateless("FlatMap", f, operators.TypeOf[U](), operator.EmissionCounted, create))
}

// ForEach is a sink that calls f with each record. An error fails the attempt.
func ForEach[T any](s *Stream[T], f func(v T) error) *StreamSink {
	if f == nil {
		s.flow().Fault("ForEach: the function is nil")
	}
	return To(s, func(*RuntimeContext) (Writer[T], error) { return forEachWriter[T]{f: f}, nil }).rename("ForEach")
}

// Discard is a sink that drops all records, as for benchmarks.
func Discard[T any](s *Stream[T]) *StreamSink {
	return To(s, func(*RuntimeContext) (Writer[T], error) { return forEachWriter[T]{}, nil }).rename("Discard")
}

func (s *StreamSink) rename(name string) *StreamSink {
	s.node.Name = name
	return s
}

// forEachWriter writes to a function; nil discards.
type forEachWriter[T any] struct {
	operators.Adapter // of no object: there is nothing to flush
	f                 func(v T) error
}

func (w forEachWriter[T]) Write(v *T) error {
	if w.f == nil {
		return nil
	}
	statusline.Yield(os.Stdout) // the function may print
	return w.f(*v)
}

func (forEachWriter[T]) Flush() error { return nil }

func (forEachWriter[T]) Close() error { return nil }

func (w forEachWriter[T]) BorrowsRecords() bool { return w.f == nil }
