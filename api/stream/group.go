package stream

import (
	"iter"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Grouped is a Keyed, whose groups are in the order of event time, or the result of SortGroups.
type Grouped[K comparable, T any] interface {
	groups() (*plan.Stream, *Keyed[K, T])
}

func (k *Keyed[K, T]) groups() (*plan.Stream, *Keyed[K, T]) { return k.flow(), k }

// SortedGroups is a keyed stream with an order within each key, for GroupReduce and CoGroup.
type SortedGroups[K comparable, T any] plan.Stream

func (g *SortedGroups[K, T]) groups() (*plan.Stream, *Keyed[K, T]) { return (*plan.Stream)(g), nil }

// SortGroups orders the records of each key by a sort key, as described at SortBy.
func SortGroups[K comparable, T, O any](in *Keyed[K, T], key func(T) O) *SortedGroups[K, T] {
	in.flow().RefuseNil("SortGroups", key)
	return (*SortedGroups[K, T])(in.flow().SortedBy("SortGroups", sortKey(key)))
}

// GroupReduce calls f once for each key of a bounded stream, when the input has ended. It works in both runtime modes.
//
// A group may be larger than memory. f may range over it any number of times, but only during the call. An error from f
// fails the attempt, whatever the error policy. The results have no event time.
func GroupReduce[K comparable, T, U any](
	in Grouped[K, T], f func(key K, group iter.Seq[T], emit func(U)) error,
) *Stream[U] {
	flow, _ := in.groups()
	bind := func(b *operators.Base) operators.GroupFunction {
		emit := operators.Emitter[U](b)
		return func(key any, group, _ *operators.Group) error { return f(*key.(*K), recordsOf[T](group), emit) }
	}
	return (*Stream[U])(addGroups("GroupReduce", f, flow, nil, operators.TypeOf[U](), bind))
}

// CoGroup is GroupReduce for two streams. It calls f for each key of either, so one of the groups may be empty.
func CoGroup[K comparable, A, B, U any](
	first Grouped[K, A], second Grouped[K, B], f func(key K, first iter.Seq[A], second iter.Seq[B], emit func(U)) error,
) *Stream[U] {
	firstFlow, _ := first.groups()
	secondFlow, _ := second.groups()
	bind := func(b *operators.Base) operators.GroupFunction {
		emit := operators.Emitter[U](b)
		return func(key any, as, bs *operators.Group) error {
			return f(*key.(*K), recordsOf[A](as), recordsOf[B](bs), emit)
		}
	}
	return (*Stream[U])(addGroups("CoGroup", f, firstFlow, secondFlow, operators.TypeOf[U](), bind))
}

func recordsOf[T any](g *operators.Group) iter.Seq[T] {
	return func(yield func(T) bool) { g.Each(func(v any) bool { return yield(*v.(*T)) }) }
}

// LeftJoin is the left outer join of two bounded streams: f gets each pair of records with equal keys, and nil for a
// record of the first stream that has no partner. It emits when both have ended; see GroupReduce.
func LeftJoin[K comparable, A, B, U any](first *Keyed[K, A], second *Keyed[K, B], f func(A, *B) U) *Stream[U] {
	return outerJoin("LeftJoin", f, [2]bool{true, false}, first, second, func(a *A, b *B) U { return f(*a, b) })
}

// RightJoin is LeftJoin that keeps the records of the second stream.
func RightJoin[K comparable, A, B, U any](first *Keyed[K, A], second *Keyed[K, B], f func(*A, B) U) *Stream[U] {
	return outerJoin("RightJoin", f, [2]bool{false, true}, first, second, func(a *A, b *B) U { return f(a, *b) })
}

// FullJoin is LeftJoin that keeps the records of both streams.
func FullJoin[K comparable, A, B, U any](first *Keyed[K, A], second *Keyed[K, B], f func(*A, *B) U) *Stream[U] {
	return outerJoin("FullJoin", f, [2]bool{true, true}, first, second, f)
}

func outerJoin[K comparable, A, B, U any](
	verb string, fn any, preserves [2]bool, first *Keyed[K, A], second *Keyed[K, B], f func(*A, *B) U,
) *Stream[U] {
	result := func(out, first, second any) {
		a, _ := first.(*A)
		b, _ := second.(*B)
		*out.(*U) = f(a, b)
	}
	bind := func(b *operators.Base) operators.GroupFunction { return operators.OuterJoin(b, preserves, result) }
	return (*Stream[U])(addGroups(verb, fn, first.flow(), second.flow(), operators.TypeOf[U](), bind))
}

func addGroups(
	verb string, fn any, first, second *plan.Stream, output *operators.Type, bind func(*operators.Base) operators.GroupFunction,
) *plan.Stream {
	first.RequireFunction(verb, fn)
	out := first.Add(operators.Spec{
		Verb: verb, Second: second, Output: output, WholeInput: true, KeyAtATime: true,
		New: func(b *operators.Base) (operators.Operator, error) { return operators.Groups(b, bind(b)), nil },
	})
	out.Made().AllowSideOutputs(false)
	return out
}
