package aggregate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Store holds the values of large accumulators of MIN, MAX, FIRST_VALUE and LAST_VALUE outside them. It may be nil.
type Store = ordered.Store[ordered.Value]

// maxUnsorted is the most values that a function scans for its result.
const maxUnsorted = 64

// Storing returns the call for one subtask. Its accumulators must be released before they are dropped.
func (c *Call) Storing(s *Store) Call {
	own := *c
	own.store = s
	return own
}

// Release removes what an accumulator has in a store.
func (a *Accumulator) Release(s *Store) {
	if m := a.More; m != nil {
		if m.Sorted != nil {
			m.Sorted.In(s).Clear()
		}
		m.bag(s).Clear()
	}
}

// Gather moves the values of an accumulator back into Counts and List.
func (a *Accumulator) Gather(s *Store) {
	m := a.More
	if m == nil {
		return
	}
	m.bag(s).Shorten()
	if m.Sorted != nil {
		for v := range m.Sorted.In(s).All() {
			count(&m.Counts, v.Packed, v.N)
		}
		m.Sorted.In(s).Clear()
		m.Sorted = nil
	}
}

// Clone returns a copy that can change on its own. What a has in a store must have been gathered.
func (a *Accumulator) Clone() Accumulator {
	a.Gather(nil)
	clone := *a
	if a.More != nil {
		m := *a.More
		m.Distinct, m.Counts, m.DistinctInts = maps.Clone(m.Distinct), maps.Clone(m.Counts), maps.Clone(m.DistinctInts)
		m.SeenInts.Slots, m.List = slices.Clone(m.SeenInts.Slots), slices.Clone(m.List)
		clone.More = &m
	}
	return clone
}

func (m *Collections) bag(s *Store) ordered.Bag {
	return ordered.Bag{Store: s, Short: &m.List, Long: &m.Arrivals}
}

// listed returns the values of a function that uses addListed.
func (m *Collections) listed() []string {
	if m.Arrivals == nil {
		return m.List
	}
	return slices.Collect(m.bag(nil).All())
}

// compareValues also tells -0.0 from 0.0, as the keys of Counts do.
func compareValues(a, b string) int {
	if vector.Class(a[0]-1) == vector.Ints && a[0] == b[0] {
		x, _ := vector.UnpackInt(a)
		y, _ := vector.UnpackInt(b)
		return cmp.Compare(x, y)
	}
	return cmp.Or(vector.ComparePacked(a, b), strings.Compare(a, b))
}

// sortCounts moves Counts into the list of Sorted.
func (m *Collections) sortCounts(sorted ordered.List[ordered.Value]) {
	for _, packed := range slices.SortedFunc(maps.Keys(m.Counts), compareValues) {
		sorted.Append(ordered.Value{Packed: packed, N: m.Counts[packed], Hint: hintOf(packed)})
	}
	m.Counts = nil
}

func hintOf(packed string) (hint int64) {
	if vector.Class(packed[0]-1) == vector.Ints {
		hint, _ = vector.UnpackInt(packed)
	}
	return hint
}

// countSorted is count for a sorted list.
func countSorted(sorted ordered.List[ordered.Value], packed string, weight int64) int64 {
	hint := hintOf(packed)
	i, v, ok := sorted.Find(func(v ordered.Value) bool {
		if hint != 0 && v.Hint != 0 {
			return v.Hint >= hint
		}
		return compareValues(v.Packed, packed) >= 0
	})
	switch {
	case !ok || v.Packed != packed:
		sorted.Insert(i, ordered.Value{Packed: strings.Clone(packed), N: weight, Hint: hint})
		return weight
	case v.N+weight == 0:
		sorted.Delete(i, i+1)
	default:
		sorted.Set(i, ordered.Value{Packed: v.Packed, N: v.N + weight, Hint: hint})
	}
	return v.N + weight
}
