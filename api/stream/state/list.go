package state

import (
	"iter"

	"github.com/flink-go/flink-go/graph/keyed"
)

// List is keyed state that holds a list of V.
type List[V any] struct{ handle }

// NewList returns the handle of a list state.
func NewList[V any](name string, opts ...Option) *List[V] {
	s := new(List[V])
	initHandle(&s.handle, name, shapeOf[V](keyed.KindList), opts)
	return s
}

// Add appends a deep copy of v to the list of the current key.
func (s *List[V]) Add(ctx Context, v V) {
	b := bindingOf(&s.handle, ctx)
	*b.scratch.(*V) = v
	b.list.Append(b.toStore())
}

// Set replaces the list of the current key by deep copies of vs.
func (s *List[V]) Set(ctx Context, vs []V) {
	s.Clear(ctx)
	for _, v := range vs {
		s.Add(ctx, v)
	}
}

// All ranges over deep copies of the current key's elements, in the order of Add. The loop must not change the list.
func (s *List[V]) All(ctx Context) iter.Seq[V] {
	return func(yield func(V) bool) {
		bindingOf(&s.handle, ctx).eachElement(func(v any) bool { return yield(*v.(*V)) })
	}
}

// Len returns the length of the list of the current key. With a time to live it looks at each element.
func (s *List[V]) Len(ctx Context) int { return bindingOf(&s.handle, ctx).countElements() }

// Clear removes the list of the current key.
func (s *List[V]) Clear(ctx Context) { bindingOf(&s.handle, ctx).list.Clear() }

func (b *binding) eachElement(yield func(v any) bool) {
	expired := false
	defer func() { b.afterListRead(expired) }()
	if b.hidesExpired() && b.onRead {
		b.list.Filter(func(t any) bool {
			drop := b.isExpired(t)
			b.renew(t)
			return drop
		})
	}
	b.loops++
	defer func() { b.loops-- }() // an error policy may continue after a panic in the loop
	b.list.Each(func(stored any) bool {
		if !b.visible(stored) {
			expired = true
			return true
		}
		return yield(b.copyOut(b.unwrap(stored)))
	})
}

// afterListRead removes the expired elements that a read has found, and examines other keys.
func (b *binding) afterListRead(foundExpired bool) {
	if foundExpired && b.loops == 0 {
		b.list.Filter(b.isExpired)
	}
	if b.hidesExpired() {
		b.sweep()
	}
}

func (b *binding) countElements() (n int) {
	if !b.hidesExpired() {
		return b.list.Len()
	}
	expired := false
	for t := range b.list.Each {
		if b.isExpired(t) {
			expired = true
		} else {
			n++
		}
	}
	b.afterListRead(expired)
	return n
}
