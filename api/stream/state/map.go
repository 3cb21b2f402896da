package state

import (
	"iter"
	"reflect"

	"github.com/flink-go/flink-go/graph/keyed"
)

// Map is keyed state that holds a map from K to V.
type Map[K comparable, V any] struct{ handle }

// NewMap returns the handle of a map state. K must be a valid key type for KeyBy.
func NewMap[K comparable, V any](name string, opts ...Option) *Map[K, V] {
	s := new(Map[K, V])
	initHandle(&s.handle, name, shapeOf[V](keyed.KindMap), opts)
	s.key = reflect.TypeFor[K]()
	return s
}

// Get returns a deep copy of the value of k in the map of the current key; ok reports whether there is one.
func (s *Map[K, V]) Get(ctx Context, k K) (v V, ok bool) {
	b := bindingOf(&s.handle, ctx)
	*b.key.(*K) = k
	if p, ok := b.copyOut(b.getEntry()).(*V); ok {
		return *p, true
	}
	return v, false
}

// Put stores a deep copy of v under k.
func (s *Map[K, V]) Put(ctx Context, k K, v V) {
	b := bindingOf(&s.handle, ctx)
	*b.key.(*K), *b.scratch.(*V) = k, v
	b.entries.Set(b.key, b.toStore())
}

// Ref returns the value of k to be changed in place, a new zero one if there was none. The pointer is valid until
// the next call of the state. It copies nothing; see Value.Ref.
func (s *Map[K, V]) Ref(ctx Context, k K) (v *V, isNew bool) {
	b := bindingOf(&s.handle, ctx)
	*b.key.(*K) = k
	p, isNew := b.refEntry()
	return p.(*V), isNew
}

// Delete removes k from the map of the current key and reports whether it was there.
func (s *Map[K, V]) Delete(ctx Context, k K) bool {
	b := bindingOf(&s.handle, ctx)
	*b.key.(*K) = k
	return b.deleteEntry()
}

// All ranges over deep copies of the current key's entries. Their order is unspecified and depends on the backend. The
// loop may put new values under existing keys and delete the current entry. It may or may not see added entries.
func (s *Map[K, V]) All(ctx Context) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		bindingOf(&s.handle, ctx).eachEntry(func(k, v any) bool { return yield(*k.(*K), *v.(*V)) })
	}
}

// Len returns the number of entries in the map of the current key. With a time to live it looks at each.
func (s *Map[K, V]) Len(ctx Context) int { return bindingOf(&s.handle, ctx).countEntries() }

// Clear removes the map of the current key.
func (s *Map[K, V]) Clear(ctx Context) { bindingOf(&s.handle, ctx).entries.Clear() }

// getEntry returns the value of b.key without copying it, nil if there is none.
func (b *binding) getEntry() any {
	if b.ttl == nil {
		return b.entries.Get(b.key)
	}
	b.sweep()
	switch t := b.entries.Get(b.key); {
	case t == nil:
		return nil
	case b.isExpired(t):
		v := b.lastRead(t)
		b.entries.Delete(b.key)
		return v
	case b.onRead:
		t, _ = b.entries.Ref(b.key)
		return b.renew(t)
	default:
		return b.unwrap(t)
	}
}

func (b *binding) refEntry() (v any, isNew bool) {
	if b.ttl == nil {
		return b.entries.Ref(b.key)
	}
	b.sweep()
	return b.renewRef(b.entries.Ref(b.key))
}

func (b *binding) deleteEntry() bool {
	expired := false
	if b.hidesExpired() {
		t := b.entries.Get(b.key)
		expired = t != nil && b.isExpired(t)
	}
	return b.entries.Delete(b.key) && !expired
}

func (b *binding) eachEntry(yield func(k, v any) bool) {
	if b.hidesExpired() {
		b.sweep()
	}
	b.loops++
	defer func() { b.loops-- }() // an error policy may continue after a panic in the loop
	b.entries.Each(func(k, stored any) bool {
		if !b.visible(stored) {
			if b.loops == 1 { // An outer loop allows only its current entry to be deleted.
				b.entries.Delete(k)
			}
			return true
		}
		if b.ttl != nil && b.onRead {
			stored, _ = b.entries.Ref(k)
			b.renew(stored)
		}
		return yield(k, b.copyOut(b.unwrap(stored)))
	})
}

func (b *binding) countEntries() (n int) {
	if !b.hidesExpired() {
		return b.entries.Len()
	}
	b.sweep()
	for k, t := range b.entries.Each {
		if !b.isExpired(t) {
			n++
		} else if b.loops == 0 {
			b.entries.Delete(k)
		}
	}
	return n
}
