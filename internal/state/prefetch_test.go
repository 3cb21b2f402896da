package state

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/rawmem"
)

func TestPrefetchLeavesTheStoreUnchanged(t *testing.T) {
	type name string
	const keys = 3 * prefetchFrom
	s, err := NewTable(core.KeyGroupRange{To: 4096}, 4096, reflect.TypeFor[name](), reflect.TypeFor[int]())
	if err != nil {
		t.Fatal(err)
	}
	key := func(i int) *name { return new(name(strconv.Itoa(i)[1:] + strconv.Itoa(i)[:min(i, 1)])) } // 0 is ""
	var p Prefetcher
	if p.Begin(s) {
		t.Error("an empty store is prefetched")
	}
	for i := 0; i < keys; i += 2 {
		v, _ := s.Ref(key(i), s.key.Hash(key(i)))
		*v.(*int) = i
	}
	round := func(all []*name) {
		if !p.Begin(s) {
			t.Fatal("a large store is not prefetched")
		}
		for _, k := range all {
			p.Add(k)
		}
		p.Load(func(k rawmem.Pointer) uint64 { return s.key.Hash((*name)(k)) })
	}
	var all []*name // present and absent ones, also of empty key groups
	for i := range keys {
		all = append(all, key(i))
	}
	if allocations := testing.AllocsPerRun(3, func() { round(all) }); allocations > 0 {
		t.Errorf("a round allocates %v times", allocations)
	}
	for i, k := range all {
		if v, present := s.Get(k, s.key.Hash(k)).(*int); present != (i%2 == 0) || present && *v != i {
			t.Fatalf("key %q: present %v, value %v", *k, present, v)
		}
	}
}
