package stream

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/operators"
	"github.com/flink-go/flink-go/internal/serde"
)

// Keyed is a stream in which all records of one key go to the same subtask.
type Keyed[K comparable, T any] struct {
	stream   *Stream[T]
	key      func(*T) K     // nil if K is NoKey: no exchange
	selector *operators.Key // key without type parameters
}

// KeyBy gives each record a key. K must mean the same in every process: no pointers, interfaces or channels.
func KeyBy[T any, K comparable](s *Stream[T], key func(T) K) *Keyed[K, T] {
	s.flow().requireFunction("KeyBy", key)
	k := keyedBy(key)
	k.stream = (*Stream[T])(s.flow().shipByKey(k.selector))
	return k
}

// KeyByRef is KeyBy without a copy of the record: for large records.
func KeyByRef[T any, K comparable](s *Stream[T], key func(*T) K) *Keyed[K, T] {
	s.flow().requireFunction("KeyBy", key)
	selector := &operators.Key{Type: reflect.TypeFor[K](), Select: func(k, v any) { *k.(*K) = key(v.(*T)) }}
	return &Keyed[K, T]{(*Stream[T])(s.flow().shipByKey(selector)), key, selector}
}

// keyedBy returns a Keyed that still lacks its stream.
func keyedBy[T any, K comparable](key func(T) K) *Keyed[K, T] {
	selector := &operators.Key{Type: reflect.TypeFor[K](), Select: func(k, v any) { *k.(*K) = key(*v.(*T)) }}
	return &Keyed[K, T]{key: func(v *T) K { return key(*v) }, selector: selector}
}

// ReinterpretAsKeyed is KeyBy for a stream whose records are in the subtask of their key already, as Flink's reinterpretAsKeyedStream: they stay where
// they are, and no network is between. So are those of a pipeline whose publisher has a netty.KeyedSink of the same key. The type of the key and the
// number of key groups (MaxParallelism) must be those by which the stream was divided, and the source, this and what reads the result one chain.
// A record that belongs to another subtask fails the job.
func ReinterpretAsKeyed[T any, K comparable](s *Stream[T], key func(T) K) *Keyed[K, T] {
	k := keyedBy(key)
	k.stream = (*Stream[T])(s.flow().checkKeyGroups(key, k.selector))
	return k
}

func (f *flow) checkKeyGroups(function any, key *operators.Key) *flow {
	const verb = "ReinterpretAsKeyed"
	hasher, err := serde.HasherOf(key.Type)
	if err != nil {
		f.env.fault("%s: %v", verb, err)
	}
	create := func(b *operators.Base) any { return f.typ.Node(operators.CheckKeyGroups(b, key, hasher)) }
	checked := f.ship(graph.Forward, nil).stateless(verb, function, f.typ, operator.EmissionOne, create)
	checked.made().emits = operators.Owned
	return checked.ship(graph.Forward, nil)
}

func (k *Keyed[K, T]) flow() *flow { return k.stream.flow().withKey(k.selector) }

func (k *Keyed[K, T]) keyed() *Keyed[K, T] { return k }

// Stream returns the records partitioned by key, for verbs that do not ask for the key.
func (k *Keyed[K, T]) Stream() *Stream[T] { return k.stream }

// Pair is a key with a value: what aggregates emit.
type Pair[K, V any] struct {
	Key   K
	Value V
}

func (p Pair[K, V]) String() string { return fmt.Sprintf("%v %v", p.Key, p.Value) }

// Number is what Sum adds up.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64
}

// When says when a keyed aggregate emits.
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
	return aggregate(k, "Count", when, func(n *int64, _ *T, _ bool) { *n++ }, pairOf[K, int64])
}

// Sum adds up a number of each record per key.
func Sum[K comparable, T any, N Number](k *Keyed[K, T], number func(T) N, when ...When) *Stream[Pair[K, N]] {
	if number == nil {
		k.stream.env.fault("Sum: the function is nil")
	}
	return aggregate(k, "Sum", when, func(sum *N, v *T, _ bool) { *sum += number(*v) }, pairOf[K, N])
}

// Reduce combines the records of each key into one: the first as it is, each further one by f(so far, record).
func Reduce[K comparable, T any](k *Keyed[K, T], f func(sum, v T) T, when ...When) *Stream[T] {
	if f == nil {
		k.stream.env.fault("Reduce: the function is nil")
	}
	// What state keeps must not hold the network frame that it came in.
	detach, _ := codec.DetachFor[T]() // an error is that of TypeOf, reported for the output
	// f may change the sum in place, which others must not see: neither who else has the first record nor who gets a result.
	unshare, _ := codec.UnshareFor[T]()
	return aggregate(k, "Reduce", when, func(sum, v *T, first bool) {
		if first {
			*sum = *v
			if unshare != nil {
				unshare(sum)
			}
		} else {
			*sum = f(*sum, *v)
		}
		if detach != nil {
			detach(sum)
		}
	}, func(out *T, _ *K, sum *T) {
		*out = *sum
		if unshare != nil {
			unshare(out)
		}
	})
}

// Aggregate keeps an accumulator per key, which takes in each of its records, and emits results. Unlike Reduce it stores
// only what the accumulator holds. The aggregator's Merge is not used.
func Aggregate[K comparable, T, A, R any](k *Keyed[K, T], agg Aggregator[T, A, R], when ...When) *Stream[Pair[K, R]] {
	return AggregateRef(k, agg.Ref(), when...)
}

// AggregateRef is Aggregate for hot paths.
func AggregateRef[K comparable, T, A, R any](k *Keyed[K, T], agg AggregatorRef[T, A, R], when ...When) *Stream[Pair[K, R]] {
	if agg.Add == nil || agg.Result == nil {
		k.stream.env.fault("Aggregate: the aggregator has no Add or no Result")
	}
	detach, err := codec.DetachFor[A]()
	if err != nil {
		k.stream.env.fault("Aggregate: accumulator: %v", err)
	}
	unshare, _ := codec.UnshareFor[R]() // the result may be part of an accumulator that goes on changing
	return aggregate(k, "Aggregate", when, func(acc *A, v *T, _ bool) {
		agg.Add(acc, v)
		if detach != nil {
			detach(acc)
		}
	}, func(out *Pair[K, R], k *K, acc *A) {
		out.Key, out.Value = *k, agg.Result(acc)
		if unshare != nil {
			unshare(&out.Value)
		}
	})
}

func pairOf[K comparable, V any](out *Pair[K, V], k *K, v *V) { out.Key, out.Value = *k, *v }

// aggregate keeps one A per key: add takes a record in, result makes what is emitted of it.
func aggregate[K comparable, T, A, U any](k *Keyed[K, T], verb string, when []When, add func(*A, *T, bool), result func(*U, *K, *A)) *Stream[U] {
	n := k.stream.env.add(graph.Transform, verb, verb)
	n.Stateful, n.Emission = true, operator.EmissionCounted
	n.link(k.flow())
	env := k.stream.env
	n.New = func(ctx *operator.Context, outs []any) (operator.Instance, error) {
		c := newRuntimeContext(ctx)
		atEnd := env.config.RuntimeMode == string(Batch)
		if len(when) > 0 {
			atEnd = when[len(when)-1] == AtEnd
		}
		o := &aggregateOperator[K, T, A, U]{pass: pass[U]{outs[0].(operator.Node[U])}, user: c.user(), ctx: c, key: k.key,
			add: add, result: result, atEnd: atEnd, emitted: c.emitted()}
		ctx.Key = func() any {
			if !o.inKey {
				return nil
			}
			return o.k
		}
		return operator.Instance{Inputs: []any{operator.Node[T](o)}, Lifecycle: o}, nil
	}
	return newStream[U](n)
}

type aggregateOperator[K comparable, T, A, U any] struct {
	pass[U]
	user
	ctx    *RuntimeContext
	key    func(*T) K
	hash   func(*K) uint64
	table  keyed.Store[K, A]
	add    func(sum *A, v *T, first bool)
	result func(out *U, k *K, sum *A)
	atEnd  bool
	k      K
	inKey  bool // user code works on k
	tmp    U

	emitted *operator.Counter
}

func (n *aggregateOperator[K, T, A, U]) Open() (err error) {
	if n.hash, err = codec.HashFor[K](); err != nil {
		return n.ctx.failed("open", err)
	}
	if n.table, err = keyed.NewStore[K, A](n.ctx.op.KeyedState(), "value"); err != nil {
		return n.ctx.failed("open", err)
	}
	return nil
}

func (n *aggregateOperator[K, T, A, U]) Close() error {
	n.table = nil // tens of megabytes, perhaps, while the rest of the job goes on
	return nil
}

func (n *aggregateOperator[K, T, A, U]) Record(v *T, ts int64) {
	n.enter()
	n.inKey = false // the key selector may fail
	n.k = n.key(v)
	n.inKey = true
	sum, first := n.table.Ref(&n.k, n.hash(&n.k))
	n.add(sum, v, first)
	if !n.atEnd {
		n.result(&n.tmp, &n.k, sum)
		n.emitted.Add(1)
		n.out.Record(&n.tmp, ts)
	}
}

// Watermark emits at the end of event time, if that was asked for: a job that is drained hears of no other end.
func (n *aggregateOperator[K, T, A, U]) Watermark(ts int64) {
	if n.atEnd && ts == operator.MaxWatermark {
		for k, sum := range n.table.All() {
			n.result(&n.tmp, k, sum)
			n.emitted.Add(1)
			n.out.Record(&n.tmp, NoTimestamp)
		}
	}
	n.out.Watermark(ts)
}
