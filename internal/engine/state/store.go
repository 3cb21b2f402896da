package state

import (
	"fmt"
	"math"
	"reflect"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Store maps keys to values: the state of an operator with one value per key. Methods take the key's hash with the key.
// On disk a pointer is valid until the next call, on the heap until its entry is removed. Only the result of Ref may be
// changed, and only until the next barrier: other changes would be lost on disk and in checkpoints.
type Store struct {
	table   // without groups if the store is on disk
	value   *Type
	capture *storeCapture // of a snapshot in progress on the heap, else nil
	changed []bitmap      // by key group: the entries that have changed since Changes.Collect
	disk    *diskStore    // nil: heap
	backend *Backend      // nil for NewTable
	name    string
	drops   uint64 // changes whenever entries are removed
}

// NewStore registers a store of b.
func NewStore(b *Backend, name string, keyType, valueType reflect.Type) (*Store, error) {
	key, err := KeyTypeOf(keyType)
	if err != nil {
		return nil, fmt.Errorf("state %q: key: %w", name, err)
	}
	value, err := ValueTypeOf(valueType)
	if err != nil {
		return nil, fmt.Errorf("state %q: value: %w", name, err)
	}
	s := &Store{key: key, owned: b.owned, value: value, backend: b, name: name}
	if err := b.register(s.state()); err != nil {
		return nil, err
	}
	if b.disk != nil {
		s.disk, err = newDiskStore(b, name, key, value)
	} else {
		s.table, err = newTable(b.owned, b.maxParallelism, key, valueType)
	}
	if err != nil {
		return nil, fmt.Errorf("state %q: %w", name, err)
	}
	b.parts = append(b.parts, s)
	return s, nil
}

// NewTable returns a store on the heap that is in no checkpoint. Its values need not be serializable.
func NewTable(owned core.KeyGroupRange, maxParallelism int, keyType, valueType reflect.Type) (*Store, error) {
	key, err := KeyTypeOf(keyType)
	if err != nil {
		return nil, err
	}
	t, err := newTable(owned, maxParallelism, key, valueType)
	if err != nil {
		return nil, err
	}
	return &Store{table: t, value: TypeOf(valueType)}, nil
}

func (s *Store) valueOf(entry rawmem.Pointer) any {
	return s.value.layout.Box(rawmem.Add(entry, s.valueOffset))
}

// Ref returns the value of *k, a new zero one if there was none. The store copies a new key, and owns whatever the
// caller stores in the value; see Type.Own.
func (s *Store) Ref(k any, hash uint64) (v any, isNew bool) {
	if s.disk != nil {
		return s.disk.Ref(k, hash)
	}
	g, key := s.groupOf(hash), s.key.layout.Unbox(k)
	if group := &s.groups[g]; s.key.layout.IsWord() && s.capture == nil && group.live > 0 {
		// The usual case of find, without a call: the key is in the first slot that it may be in.
		if slot := group.slots[hash&uint64(len(group.slots)-1)]; slot != 0 && slot>>32 == hash&math.MaxUint32 {
			if e := group.at(uint32(slot) - 1); *(*uint64)(e) == *(*uint64)(key) {
				s.mark(g, uint32(slot)-1)
				return s.valueOf(e), false
			}
		}
	}
	number, e := s.groups[g].find(&s.key.layout, key, uint32(hash))
	isNew = e == nil
	if s.capture != nil {
		s.capture.before(g, number, !isNew)
	}
	if isNew {
		number, e = s.insert(g, key, hash)
	}
	s.mark(g, number)
	return s.valueOf(e), isNew
}

// Get returns the value of *k, nil if there is none.
func (s *Store) Get(k any, hash uint64) any {
	if s.disk != nil {
		return s.disk.Get(k, hash)
	}
	if _, e := s.groups[s.groupOf(hash)].find(&s.key.layout, s.key.layout.Unbox(k), uint32(hash)); e != nil {
		return s.valueOf(e)
	}
	return nil
}

// Delete removes *k and reports whether it was there.
func (s *Store) Delete(k any, hash uint64) bool {
	if s.disk != nil {
		return s.disk.Delete(k, hash)
	}
	g := s.groupOf(hash)
	number, e := s.groups[g].find(&s.key.layout, s.key.layout.Unbox(k), uint32(hash))
	if e == nil {
		return false
	}
	if s.capture != nil {
		s.capture.before(g, number, true)
	}
	s.mark(g, number)
	s.remove(g, number, hash)
	s.drops++
	return true
}

// Len returns the number of keys.
func (s *Store) Len() int {
	if s.disk != nil {
		return s.disk.live
	}
	return s.live
}

// OnDisk reports whether the store is on disk.
func (s *Store) OnDisk() bool { return s.disk != nil }

// KeyGroups returns the key groups that the store holds.
func (s *Store) KeyGroups() core.KeyGroupRange { return s.owned }

// Each ranges over all entries, one key group after the other. The loop may Ref and Delete the current entry. It may
// or may not see added keys. yield escapes to the heap, so a hot path creates it once.
func (s *Store) Each(yield func(k, v any) bool) {
	if s.disk != nil {
		s.disk.Each(yield)
		return
	}
	s.EachOnHeap(s.owned, yield)
}

// EachOnHeap is Each for some key groups of a store on the heap; yield does not escape. The entries of a key group come
// in insertion order, except that a new key takes the place of a deleted one.
func (s *Store) EachOnHeap(groups core.KeyGroupRange, yield func(k, v any) bool) {
	for i := groups.From; i < groups.To; i++ {
		g := &s.groups[i-s.owned.From]
		for chunk, number := 0, uint32(0); number < g.used; chunk++ {
			first, n := g.chunks[chunk], chunkSize(chunk)
			for j := 0; j < n && number < g.used; j, number = j+1, number+1 {
				if e := g.elem.Index(first, j); g.has(number) && !yield(s.key.layout.Box(e), s.valueOf(e)) {
					return
				}
			}
		}
	}
}

// Clear removes all keys. The heap keeps as much memory as was needed both this time and the time before.
func (s *Store) Clear() {
	if s.disk != nil {
		s.disk.Clear()
		return
	}
	for g, changed := range s.changed {
		s.groups[g].inUse(changed, 0)
	}
	if s.capture != nil {
		s.capture.beforeClear()
	}
	for i := range s.groups {
		s.groups[i].clear()
	}
	s.live, s.drops = 0, s.drops+1
}

// ClearAndPassOn is Clear for a store from NewTable whose keys all belong to one key group. The next key group gets the
// memory of this one.
func (s *Store) ClearAndPassOn(keyGroup int) {
	i := keyGroup - s.owned.From
	this, next := &s.groups[i], &s.groups[(i+1)%len(s.groups)]
	if s.live > 0 {
		this.clear()
	}
	*this, *next, s.live, s.drops = *next, *this, 0, s.drops+1
}

func (s *Store) state() State {
	return State{Name: s.name, Kind: KindStore, Key: s.key.Schema(), Value: s.value.Schema()}
}
