package operators

import (
	"iter"
	"reflect"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/records"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// The stateless operators are generic: they cost so little that a conversion per record would show. Their scratch
// values are fields, because a local variable whose address goes to an interface is an allocation. Each constructor
// returns an operator.Node[T]. They repeat the body of Base.Enter, because they are compiled in the job's package,
// which does not inline the functions of this one.

// Bypass takes a pointer to an operator's reference to its output, see records.Bypass.
func Bypass(output any) { records.Bypass(output) }

func forward(b *Base) records.Forward { return records.Forward{To: b.Node.(Control)} }

type mapOperator[T, U any] struct {
	records.Forward
	base   *Base
	out    operator.Node[U]
	f      func(T) U
	result U
}

// Map implements stream.Map.
func Map[T, U any](b *Base, f func(T) U) any {
	n := &mapOperator[T, U]{Forward: forward(b), base: b, out: b.Node.(operator.Node[U]), f: f}
	Bypass(&n.out)
	return n
}

func (n *mapOperator[T, U]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	n.result = n.f(*v)
	n.out.Record(&n.result, ts)
}

func (n *mapOperator[T, U]) ReadsOnly() bool { return true }

type mapRefOperator[T, U any] struct {
	records.Forward
	base   *Base
	out    operator.Node[U]
	f      func(*T) U
	result U
}

// MapRef implements stream.MapRef.
func MapRef[T, U any](b *Base, f func(*T) U) any {
	n := &mapRefOperator[T, U]{Forward: forward(b), base: b, out: b.Node.(operator.Node[U]), f: f}
	Bypass(&n.out)
	return n
}

func (n *mapRefOperator[T, U]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	n.result = n.f(v)
	n.out.Record(&n.result, ts)
}

type filterOperator[T any] struct {
	records.Forward
	base *Base
	out  operator.Node[T]
	keep func(T) bool
}

// Filter implements stream.Filter.
func Filter[T any](b *Base, keep func(T) bool) any {
	n := &filterOperator[T]{forward(b), b, b.Node.(operator.Node[T]), keep}
	Bypass(&n.out)
	return n
}

func (n *filterOperator[T]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	if n.keep(*v) {
		*n.base.emitted++
		n.out.Record(v, ts)
	}
}

func (n *filterOperator[T]) ReadsOnly() bool { return records.ReadsOnly(n.out) }

type filterRefOperator[T any] struct {
	records.Forward
	base *Base
	out  operator.Node[T]
	keep func(*T) bool
}

// FilterRef implements stream.FilterRef.
func FilterRef[T any](b *Base, keep func(*T) bool) any {
	n := &filterRefOperator[T]{forward(b), b, b.Node.(operator.Node[T]), keep}
	Bypass(&n.out)
	return n
}

func (n *filterRefOperator[T]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	if n.keep(v) {
		*n.base.emitted++
		n.out.Record(v, ts)
	}
}

type updateOperator[T any] struct {
	records.Forward
	base   *Base
	out    operator.Node[T]
	change func(*T)
}

// Update implements stream.Update.
func Update[T any](b *Base, change func(*T)) any {
	n := &updateOperator[T]{forward(b), b, b.Node.(operator.Node[T]), change}
	Bypass(&n.out)
	return n
}

func (n *updateOperator[T]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	n.change(v)
	n.out.Record(v, ts)
}

type pickOperator[T, U any] struct {
	records.Forward
	base *Base
	out  operator.Node[U]
	part func(*T) *U
}

// Pick implements stream.Pick.
func Pick[T, U any](b *Base, part func(*T) *U) any {
	n := &pickOperator[T, U]{forward(b), b, b.Node.(operator.Node[U]), part}
	Bypass(&n.out)
	return n
}

func (n *pickOperator[T, U]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	if u := n.part(v); u != nil {
		*n.base.emitted++
		n.out.Record(u, ts)
	}
}

// Emitter returns the emit function that the program's functions get. Records have the Timestamp of b.
//
//go:noinline // each inlined call would compile the closure again
func Emitter[U any](b *Base) func(U) {
	out, result := b.Node.(operator.Node[U]), rawmem.NewScratch(reflect.TypeFor[U]()).(*U)
	Bypass(&out)
	return func(u U) {
		if !b.BeginEmit() {
			return
		}
		*result = u
		*b.emitted++
		out.Record(result, b.Timestamp)
		*b.active = b.index
		b.AllowEmits()
	}
}

type flatMapOperator[T, U any] struct {
	records.Forward
	base   *Base
	out    operator.Node[U]
	f      func(T) iter.Seq[U]
	result U
}

// FlatMap implements stream.FlatMap.
func FlatMap[T, U any](b *Base, f func(T) iter.Seq[U]) any {
	n := &flatMapOperator[T, U]{Forward: forward(b), base: b, out: b.Node.(operator.Node[U]), f: f}
	Bypass(&n.out)
	return n
}

func (n *flatMapOperator[T, U]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	for n.result = range n.f(*v) {
		*n.base.emitted++
		n.out.Record(&n.result, ts)
		*n.base.active = n.base.index
	}
}

func (n *flatMapOperator[T, U]) ReadsOnly() bool { return true }

type flatMapRefOperator[T, U any] struct {
	records.Forward
	base *Base
	f    func(*T, func(U)) error
	emit func(U)
}

// FlatMapRef implements stream.FlatMapRef.
func FlatMapRef[T, U any](b *Base, f func(*T, func(U)) error) any {
	b.GuardEmits()
	return &flatMapRefOperator[T, U]{forward(b), b, f, Emitter[U](b)}
}

func (n *flatMapRefOperator[T, U]) Record(v *T, ts int64) {
	*n.base.active = n.base.index
	n.base.Timestamp = ts
	// The job's package instantiates this method, and the compiler would not inline AllowEmits and ForbidEmits there.
	n.base.guard.forbidden = false
	if err := n.f(v, n.emit); err != nil {
		n.base.Fail(err)
	}
	n.base.guard.forbidden = true
}

func (n *flatMapRefOperator[T, U]) End() {
	n.base.endEmits()
	n.Forward.End()
}
