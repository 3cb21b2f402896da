package ordered

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// copyingNodes behaves as the disk backend at its worst: a change that is not made through the latest Ref is lost.
type copyingNodes struct {
	stored   map[uint64]*Node[Value]
	accesses int
}

func (m *copyingNodes) Get(id uint64) *Node[Value] {
	m.accesses++
	if n := m.stored[id]; n != nil {
		return new(n.part(0, n.size()))
	}
	return nil
}

func (m *copyingNodes) Ref(id uint64) *Node[Value] {
	m.accesses++
	m.stored[id] = new(Node[Value])
	return m.stored[id]
}

func (m *copyingNodes) Delete(id uint64) { delete(m.stored, id) }

func newNodes() *copyingNodes { return &copyingNodes{stored: map[uint64]*Node[Value]{}} }

// eachSeed runs a test with narrow nodes, with and without a store. The test must leave no node behind.
func eachSeed(t *testing.T, test func(t *testing.T, r *rand.Rand, restore func() *Store[Value])) {
	defer func(was int) { width = was }(width)
	seeds := prereq.Size(4, 24)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			width = 4 << (seed / 2 % 2)
			nodes := newNodes()
			test(t, rand.New(rand.NewPCG(uint64(seed), 0)), func() *Store[Value] {
				if seed%2 == 0 {
					return nil
				}
				return NewStore(nodes)
			})
			if len(nodes.stored) > 0 {
				t.Errorf("%d nodes are left", len(nodes.stored))
			}
		})
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	if got != want {
		t.Helper()
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func weight(v Value) int64 { return v.N }

func TestListAgreesWithSlice(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand, restore func() *Store[Value]) {
		var states [2]Values // they share the store
		var models [2][]Value
		for i := range r.IntN(100) { // as an earlier release has left it
			models[0] = append(models[0], Value{Packed: fmt.Sprintf("%03d", i), N: 1})
		}
		states[0].Tail = slices.Clone(models[0])
		store := restore()
		for step := range 3000 {
			which := r.IntN(2)
			l, model := states[which].In(store).Weighted(weight), models[which]
			v := Value{Packed: fmt.Sprintf("%03d", r.IntN(300)), N: r.Int64N(4)}
			isAfter := func(other Value) bool { return other.Packed > v.Packed }
			place := len(model)
			if i := slices.IndexFunc(model, isAfter); i >= 0 {
				place = i
			}
			equal(t, "Search", l.Search(isAfter), place)
			switch action, shrinks := r.IntN(100), step/750%2 == 1; {
			case len(model) == 0 || action < 25 || action < 75 && !shrinks:
				equal(t, "Add", l.Add(v, isAfter), place)
				model = slices.Insert(model, place, v)
			case action < 80:
				from := r.IntN(len(model)) * min(r.IntN(4), 1)
				to := from + 1
				if r.IntN(30) == 0 {
					to = from + r.IntN(len(model)-from+1)
				}
				l.Delete(from, to)
				model = slices.Delete(model, from, to)
			case action < 90:
				v.Packed = l.Last().Packed
				l.Append(v)
				model = append(model, v)
			case action < 98:
				i := r.IntN(len(model))
				model[i].N = v.N
				l.Set(i, model[i])
			case action < 99:
				store = restore()
			default:
				l.Rewrite(func(v Value) Value { return Value{Packed: v.Packed, N: 3 - v.N} })
				for i := range model {
					model[i].N = 3 - model[i].N
				}
			}
			models[which] = model
			equal(t, "Len", l.Len(), len(model))
			if step%10 == 0 {
				compareList(t, r, l, model)
			}
		}
		states[0].In(store).Clear()
		states[1].In(store).Delete(0, len(models[1]))
	})
}

func compareList(t *testing.T, r *rand.Rand, l List[Value], model []Value) {
	if got := slices.Collect(l.All()); !slices.Equal(got, model) {
		t.Fatalf("got %v, want %v", got, model)
	}
	var repeated []Value
	for _, v := range model {
		for range v.N {
			repeated = append(repeated, v)
		}
	}
	equal(t, "Weight", l.Weight(), int64(len(repeated)))
	if len(repeated) > 0 {
		i, place := r.IntN(len(model)), r.IntN(len(repeated))
		equal(t, "At", l.At(i), model[i])
		equal(t, "Last", l.Last(), model[len(model)-1])
		equal(t, "AtWeight", l.AtWeight(int64(place)), repeated[place])
	}
}

func TestBagAgreesWithSlice(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand, restore func() *Store[Value]) {
		model := slices.Repeat([]string{"1", "2"}, r.IntN(20))
		b := Bag{restore(), new(slices.Clone(model)), new(*Arrivals)}
		for step := range 1500 {
			s := fmt.Sprint(r.IntN(40))
			switch action, shrinks := r.IntN(100), step/250%2 == 1; {
			case len(model) == 0 || action < 20 || action < 70 && !shrinks:
				b.Add(s)
				model = append(model, s)
			case action < 99:
				if step/500 == 0 || action%2 == 0 {
					s = model[0]
				}
				i := slices.Index(model, s)
				equal(t, "Remove", b.Remove(s), i)
				if i >= 0 {
					model = slices.Delete(model, i, i+1)
				}
			default:
				last := func(s string) string { return s[len(s)-1:] }
				b.Rewrite(last)
				for i := range model {
					model[i] = last(model[i])
				}
			}
			equal(t, "Len", b.Len(), len(model))
			if got := slices.Collect(b.All()); !slices.Equal(got, model) {
				t.Fatalf("got %v, want %v", got, model)
			}
			if len(model) > 0 {
				equal(t, "At", b.At(len(model)/2), model[len(model)/2])
			}
		}
		b.Clear()
	})
}

func TestLongListsTouchFewNodes(t *testing.T) {
	const n = 20_000
	nodes, r := newNodes(), rand.New(rand.NewPCG(1, 2))
	l := new(Values).In(NewStore(nodes))
	for range n {
		l.Append(Value{})
	}
	if nodes.accesses > n/10 {
		t.Errorf("%d accesses to append %d items", nodes.accesses, n)
	}
	nodes.accesses = 0
	for l.Len() > n/20 {
		i := r.IntN(l.Len())
		l.Delete(i, i+1)
	}
	if nodes.accesses > 6*n || len(nodes.stored) > l.Len()/(width/4) {
		t.Errorf("%d accesses leave %d nodes for %d items", nodes.accesses, len(nodes.stored), l.Len())
	}
}

func TestWideItemsGetSmallNodes(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand, _ func() *Store[Value]) {
		const widest = maxNodeBytes * 3 / 2
		size := func(v Value) int { return int(v.Hint) }
		nodes, state := newNodes(), new(Values)
		var model []Value
		for step := range prereq.Size(600, 1500) {
			l := state.In(NewStore(nodes).Sized(size))
			v := Value{N: r.Int64N(500), Hint: r.Int64N(widest) * int64(r.IntN(2))}
			isAfter := func(other Value) bool { return other.N > v.N }
			switch action, i := r.IntN(10), r.IntN(len(model)+1); {
			case i == len(model) || action < 3 || action < 7 && step/300%2 == 0:
				place := sort.Search(len(model), func(i int) bool { return isAfter(model[i]) })
				equal(t, "Add", l.Add(v, isAfter), place)
				model = slices.Insert(model, place, v)
			case action < 9:
				l.Delete(i, i+1)
				model = slices.Delete(model, i, i+1)
			default:
				model[i].Hint = v.Hint
				l.Set(i, model[i])
			}
			if got := slices.Collect(l.All()); !slices.Equal(got, model) || len(got) > 0 && l.Last() != got[len(got)-1] {
				t.Fatalf("got %v, want %v", got, model)
			}
			for _, n := range append(slices.Collect(maps.Values(nodes.stored)), &Node[Value]{Items: state.Tail}) {
				bytes := 0
				for _, item := range n.Items {
					bytes += size(item)
				}
				for _, c := range n.Children {
					bytes += size(c.Last)
				}
				if bytes > maxNodeBytes+widest+width*WideItem {
					t.Fatalf("a node has %d bytes: %v", bytes, n)
				}
			}
		}
		state.In(NewStore(nodes)).Clear()
		equal(t, "nodes", len(nodes.stored), 0)
	})
}
