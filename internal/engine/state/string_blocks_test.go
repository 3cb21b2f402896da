package state

import (
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// Neither the keys nor the elements are visible to the garbage collector, which runs while they are in use.
func TestHiddenStringsLastAsLongAsTheirLists(t *testing.T) {
	rows, err := NewRows(NewBackend(core.KeyGroupRange{To: 4}, 4, nil, nil), reflect.TypeFor[string]())
	if err != nil {
		t.Fatal(err)
	}
	rows.InlineKeys(8, true)
	list, err := NewPackedList(&rows.Scope, "list")
	if err != nil {
		t.Fatal(err)
	}
	r, want := rand.New(rand.NewPCG(1, 2)), map[string][]string{}
	enter := func(key string) { rows.SetKey(&key, serde.HashString(key)) }
	for i := range 6000 {
		key := strings.Repeat("k", r.IntN(24))
		enter(key)
		switch r.IntN(20) {
		case 0:
			list.Clear()
			delete(want, key)
		default:
			s := strings.Repeat(strconv.Itoa(i), r.IntN(1<<r.IntN(14)))
			list.Append(&s)
			want[key] = append(want[key], s)
		}
		if i%500 == 0 {
			runtime.GC()
		}
		var got []string
		list.Each(func(v any) bool {
			got = append(got, *v.(*string))
			return true
		})
		if !slices.Equal(got, want[key]) {
			t.Fatalf("step %d: the %d strings of key %q are not the %d that it got", i, len(got), key, len(want[key]))
		}
	}
	for key := range want {
		enter(key)
		list.Clear()
	}
	for _, g := range list.groups {
		if len(g.bytes.free) < len(g.bytes.blocks)-1 {
			t.Errorf("%d of %d blocks are free, want all but the current one", len(g.bytes.free), len(g.bytes.blocks))
		}
	}
}
