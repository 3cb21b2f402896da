package stream

import (
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Keyed is a stream in which all records of one key go to the same subtask.
type Keyed[K comparable, T any] struct {
	stream   *Stream[T]
	key      func(*T) K     // nil if K is NoKey: no exchange
	selector *operators.Key // key without type parameters
}

// KeyBy partitions a stream by key. K must have the same meaning in every process, so it cannot contain pointers,
// interfaces or channels.
func KeyBy[T any, K comparable](s *Stream[T], key func(T) K) *Keyed[K, T] {
	s.flow().RefuseNil("KeyBy", key)
	k := keyedBy(key)
	k.stream = (*Stream[T])(s.flow().ShipByKey(k.selector))
	return k
}

// KeyByRef is KeyBy without a copy of the record: for large records.
func KeyByRef[T any, K comparable](s *Stream[T], key func(*T) K) *Keyed[K, T] {
	s.flow().RefuseNil("KeyBy", key)
	selector := &operators.Key{Type: reflect.TypeFor[K](), Select: func(k, v any) { *k.(*K) = key(v.(*T)) }}
	selector.Function = key
	return &Keyed[K, T]{(*Stream[T])(s.flow().ShipByKey(selector)), key, selector}
}

// keyedBy returns a Keyed that still lacks its stream.
func keyedBy[T any, K comparable](key func(T) K) *Keyed[K, T] {
	selector := &operators.Key{Type: reflect.TypeFor[K](), Select: func(k, v any) { *k.(*K) = key(*v.(*T)) }}
	selector.Function = key
	return &Keyed[K, T]{key: func(v *T) K { return key(*v) }, selector: selector}
}

// ReinterpretAsKeyed is KeyBy without a shuffle, for a stream that is already partitioned by key, like Flink's
// reinterpretAsKeyedStream. An example is a pipeline whose publisher uses a netty.KeyedSink with the same key. The key
// type and MaxParallelism must match the original partitioning. A record that belongs to another subtask fails the job.
func ReinterpretAsKeyed[T any, K comparable](s *Stream[T], key func(T) K) *Keyed[K, T] {
	k := keyedBy(key)
	k.stream = (*Stream[T])(s.flow().CheckKeyGroups(key, k.selector))
	return k
}

func (k *Keyed[K, T]) flow() *plan.Stream { return k.stream.flow().WithKey(k.selector) }

func (k *Keyed[K, T]) keyed() *Keyed[K, T] { return k }

// Stream returns the partitioned records, for transformations that take no key.
func (k *Keyed[K, T]) Stream() *Stream[T] { return k.stream }
