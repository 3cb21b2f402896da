package state_test

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream/state"
)

// basket has every kind of mutable memory, and no strings that would force a copy for another reason.
type basket struct {
	Items  []int
	Counts map[int][]int
	Total  *int
}

func newBasket(n int) basket { return basket{[]int{n}, map[int][]int{0: {n}}, &n} }

func (b basket) overwrite(n int) { b.Items[0], b.Counts[0][0], *b.Total = n, n, n }

func first(v basket, _ bool) basket { return v }

// access writes and reads one kind of state.
type access struct {
	write func(basket)
	read  func() basket
}

// checkValues writes a reused buffer under several keys and changes all that it reads.
func checkValues(t *testing.T, kinds map[string]access, keys int, setKey func(int)) {
	t.Helper()
	for kind, a := range kinds {
		buffer := newBasket(0)
		for i := range 2 * keys {
			setKey(i % keys)
			buffer.overwrite(i % keys)
			a.write(buffer)
			buffer.overwrite(-1)
		}
		for i := range 2 * keys {
			setKey(i / 2)
			got := a.read()
			if want := newBasket(i / 2); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s, read %d: %v, want %v", kind, i, got, want)
			}
			got.overwrite(-2)
		}
	}
}

func TestKeyedStateSharesNoMemory(t *testing.T) {
	for name, disk := range backends {
		for suffix, opts := range map[string][]state.Option{"": nil, ", ttl": {state.TTL(time.Hour, state.OnRead())}} {
			t.Run(name+suffix, func(t *testing.T) {
				latest := func(_, v basket) basket { return v }
				v, l := state.NewValue[basket]("v", opts...), state.NewList[basket]("l", opts...)
				m, r := state.NewMap[int, basket]("m", opts...), state.NewReducing("r", latest, opts...)
				a := state.NewAggregating("a", latest, func(acc basket) basket { return acc }, opts...)
				ctx := newSubtaskOn(t, disk(), v, l, m, r, a)
				put := func(b basket) { m.Put(ctx, 0, b) }
				element := func() basket { return slices.Collect(l.All(ctx))[0] }
				checkValues(t, map[string]access{
					"Value":       {func(b basket) { v.Set(ctx, b) }, func() basket { return first(v.Get(ctx)) }},
					"List.Add":    {func(b basket) { l.Clear(ctx); l.Add(ctx, b) }, element},
					"List.Set":    {func(b basket) { l.Set(ctx, []basket{b}) }, element},
					"Map.Get":     {put, func() basket { return first(m.Get(ctx, 0)) }},
					"Map.All":     {put, func() basket { return maps.Collect(m.All(ctx))[0] }},
					"Reducing":    {func(b basket) { r.Add(ctx, b) }, func() basket { return first(r.Get(ctx)) }},
					"Aggregating": {func(b basket) { a.Add(ctx, b) }, func() basket { return first(a.Get(ctx)) }},
				}, 3, ctx.key)

				ctx.key(0)
				value, _ := v.Ref(ctx)
				value.overwrite(7)
				entry, _ := m.Ref(ctx, 0)
				entry.overwrite(8)
				ctx.key(0)
				if *first(v.Get(ctx)).Total != 7 || *first(m.Get(ctx, 0)).Total != 8 {
					t.Error("a change through Ref was lost")
				}
			})
		}
	}
}

func TestOperatorStateSharesNoMemory(t *testing.T) {
	ctx, l, m := new(unkeyed), state.NewOperatorList[basket]("l"), state.NewBroadcast[int, basket]("m")
	put := func(b basket) { m.Put(ctx, 0, b) }
	element := func() basket { return slices.Collect(l.All(ctx))[0] }
	checkValues(t, map[string]access{
		"OperatorList.Add": {func(b basket) { l.Clear(ctx); l.Add(ctx, b) }, element},
		"OperatorList.Set": {func(b basket) { l.Set(ctx, []basket{b}) }, element},
		"Broadcast.Get":    {put, func() basket { return first(m.Get(ctx, 0)) }},
		"Broadcast.All":    {put, func() basket { return maps.Collect(m.All(ctx))[0] }},
	}, 1, func(int) {})
	if total := m.Peek(ctx, 0).Total; total != m.Peek(ctx, 0).Total || m.Peek(ctx, 1) != nil {
		t.Error("Peek copies the value or finds a missing key")
	}
}

// Copying or decoding a map of pointers allocates per entry, so allocations show whether a record touches them all.
func TestAddDoesNotVisitTheAccumulator(t *testing.T) {
	type set = map[string]*int
	add := func(s set, user string) set {
		if s == nil {
			s = set{}
		}
		s[user] = new(int)
		return s
	}
	for name, disk := range backends {
		t.Run(name, func(t *testing.T) {
			distinct := state.NewAggregating("distinct", add, func(s set) int { return len(s) })
			union := state.NewReducing("union", func(all, s set) set { maps.Copy(all, s); return all })
			pages := state.NewMap[int, set]("pages")
			ctx := newSubtaskOn(t, disk(), distinct, union, pages)
			n := 0
			record := func() {
				user := strings.Repeat("u", 100) + strconv.Itoa(n)
				ctx.key(n % 3)
				switch n % 3 {
				case 0:
					distinct.Add(ctx, user)
					if got, _ := distinct.Get(ctx); got != n/3+1 {
						t.Fatalf("%d users, want %d", got, n/3+1)
					}
				case 1:
					union.Add(ctx, add(nil, user))
				default:
					s, _ := pages.Ref(ctx, 0)
					*s = add(*s, user)
				}
				n++
			}
			for range 1500 {
				record()
			}
			if allocs := testing.AllocsPerRun(90, record); allocs > 20 {
				t.Errorf("%v allocations per record with 500 entries per accumulator", allocs)
			}
		})
	}
}

// The disk backend keeps a part of a large map in memory, and must not show a stale entry after replacing that part.
func TestMapLoopSeesItsOwnWrites(t *testing.T) {
	const entries = 5000
	for name, disk := range backends {
		m := state.NewMap[int, int]("m")
		ctx := newSubtaskOn(t, disk(), m)
		ctx.key(0)
		fill := func(v int) {
			for k := range entries {
				m.Put(ctx, k, v)
			}
		}
		fill(1)
		total := 0
		for _, v := range m.All(ctx) {
			if total == 0 {
				fill(2)
			}
			total += v
		}
		if want := 2*entries - 1; total != want {
			t.Errorf("%s: sum %d, want %d", name, total, want)
		}
	}
}
