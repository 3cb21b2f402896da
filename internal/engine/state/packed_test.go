package state

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
)

type stringList interface {
	Append(v any)
	Each(yield func(v any) bool)
	Len() int
	Clear()
}

// The lists change while each snapshot is written, and either kind of list restores what the other has written.
func TestPackedListsAgreeWithAMap(t *testing.T) {
	random, model := rand.New(rand.NewPCG(4, 1)), map[int][]string{}
	var restored *snapshot.Restored
	for _, packed := range []bool{true, true, false, true, false} {
		b := onHeap()
		b.Restore(restored)
		rows := must(NewRows(b, intType))
		var list stringList
		if packed {
			list = must(NewPackedList(&rows.Scope, "list"))
		} else {
			list = must(NewList(&rows.Scope, "list", reflect.TypeFor[string]()))
		}
		if err := b.Load(); err != nil {
			t.Fatal(err)
		}
		const keys = 40
		compare := func() {
			for key := range keys {
				rows.SetKey(&key, rows.hashOf(&key))
				var got []string
				list.Each(func(v any) bool { got = append(got, *v.(*string)); return true })
				if !slices.Equal(got, model[key]) || list.Len() != len(got) {
					t.Fatalf("key %d has %d elements and the length %d, want %d", key, len(got), list.Len(), len(model[key]))
				}
			}
		}
		change := func(model map[int][]string) {
			key := random.IntN(2) * random.IntN(keys) // the list of key 0 outgrows a cell
			rows.SetKey(&key, rows.hashOf(&key))
			if key > 0 && random.IntN(50) == 0 {
				list.Clear()
				delete(model, key)
				return
			}
			s := strings.Repeat(string(rune('a'+random.IntN(26))), random.IntN(3<<(key%14)))
			list.Append(&s)
			model[key] = append(model[key], s)
		}
		compare()
		for range 10_000 {
			change(model)
		}
		compare()
		m := &snapshot.Memory{Groups: b.KeyGroups()}
		for capture := must(b.Snapshot(core.OperatorID{}, m, true)); !capture.AdvanceRows(1); {
			change(map[int][]string{})
		}
		if err := m.Finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		restored = snapshot.Restore(1, core.OperatorID{}, []*snapshot.Memory{m})
	}
}
