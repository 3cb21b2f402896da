package state_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operatorstate"
	"github.com/flink-go/flink-go/internal/sys/memory"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
)

// unkeyed is the context of one subtask of an operator.
type unkeyed struct{ state.Operator }

func (u *unkeyed) OperatorState() *state.Operator { return &u.Operator }

func (u *unkeyed) BroadcastSide() {}

var anOperator = core.OperatorID{1}

// write takes a checkpoint of subtasks.
func write(t interface{ Fatal(args ...any) }, all []*unkeyed) (parts []*snapshot.Memory) {
	for i, u := range all {
		m := &snapshot.Memory{Subtask: i}
		if err := u.Snapshot(anOperator, m); err != nil {
			t.Fatal(err)
		}
		parts = append(parts, m)
	}
	return parts
}

// read begins subtasks with a checkpoint.
func read(parts []*snapshot.Memory, parallelism int) (all []*unkeyed, from *snapshot.Restored) {
	from = snapshot.Restore(1, anOperator, parts)
	for i := range parallelism {
		u := new(unkeyed)
		u.Restore(from, i, parallelism)
		all = append(all, u)
	}
	return all, from
}

// TestOperatorStateUnderAnyParallelism: lists are dealt out, union lists and broadcasts are everywhere, whatever the
// parallelism was and is.
func TestOperatorStateUnderAnyParallelism(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		list, union := state.NewOperatorList[string]("list"), state.NewUnionList[int]("union")
		rules := state.NewBroadcast[string, int]("rules")
		var inList []string
		var inUnion []int
		inRules := map[string]int{}
		all := []*unkeyed{{}}
		for range rapid.IntRange(1, 5).Draw(rt, "attempts") {
			for range rapid.IntRange(0, 10).Draw(rt, "changes") {
				u := all[rapid.IntRange(0, len(all)-1).Draw(rt, "subtask")]
				n := rapid.IntRange(0, 100).Draw(rt, "n")
				switch rapid.IntRange(0, 2).Draw(rt, "state") {
				case 0:
					list.Add(u, fmt.Sprint(n))
					inList = append(inList, fmt.Sprint(n))
				case 1:
					union.Add(u, n)
					inUnion = append(inUnion, n)
				case 2:
					for _, each := range all {
						rules.Put(each, fmt.Sprint(n%7), n)
					}
					inRules[fmt.Sprint(n%7)] = n
				}
			}
			parts := write(rt, all)
			all, _ = read(parts, rapid.IntRange(1, 4).Draw(rt, "parallelism"))
			var got []string
			for i, u := range all {
				got = slices.AppendSeq(got, list.All(u))
				if u := slices.Sorted(union.All(u)); !slices.Equal(u, slices.Sorted(slices.Values(inUnion))) {
					rt.Fatalf("subtask %d has the union %v, want %v", i, u, inUnion)
				}
				if rules.Len(u) != len(inRules) {
					rt.Fatalf("subtask %d has %d rules, want %d", i, rules.Len(u), len(inRules))
				}
				for k, v := range rules.All(u) {
					if inRules[k] != v {
						rt.Fatalf("subtask %d has the rule %s=%d, want %d", i, k, v, inRules[k])
					}
				}
				// The next attempt has the union of the unions.
				if i > 0 {
					union.Clear(u)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, slices.Sorted(slices.Values(inList))) {
				rt.Fatalf("list %q, want %q", got, inList)
			}
		}
	})
}

// TestStateThatIsNotAskedFor: what Open does not use is for the runtime to refuse; what was used later before is kept.
func TestStateThatIsNotAskedFor(t *testing.T) {
	early, late := state.NewOperatorList[int]("early"), state.NewOperatorList[int]("late")
	u := new(unkeyed)
	early.Add(u, 1)
	if err := u.Opened(); err != nil {
		t.Fatal(err)
	}
	late.Add(u, 2)
	for range 2 { // the second time nobody has used it in between
		all, from := read(write(t, []*unkeyed{u}), 1)
		u = all[0]
		if left := from.Unread(); len(left) != 2 {
			t.Errorf("unread before Open: %v", left)
		}
		if got := slices.Collect(early.All(u)); !slices.Equal(got, []int{1}) {
			t.Errorf("early %v", got)
		}
		if err := u.Opened(); err != nil {
			t.Fatal(err)
		}
		if left := from.Unread(); len(left) != 0 {
			t.Errorf("unread after Open: %v", left)
		}
	}
	if got := slices.Collect(late.All(u)); !slices.Equal(got, []int{2}) {
		t.Errorf("late %v", got)
	}
	all, from := read(write(t, []*unkeyed{u}), 1)
	if err := all[0].Opened(); err != nil {
		t.Fatal(err)
	}
	if left := from.Unread(); len(left) != 1 || left[0].Name != "state:early" {
		t.Errorf("unread: %v", left)
	}
}

// restarted is the subtasks of an attempt, each with what it was given of the checkpoint.
type restarted struct {
	all  []*unkeyed
	from []*snapshot.Restored
}

func restart(parts []*snapshot.Memory, parallelism int) (r restarted) {
	for i := range parallelism {
		all, from := read(parts, parallelism)
		r.all, r.from = append(r.all, all[i]), append(r.from, from)
	}
	return r
}

// opened says that the subtasks were opened, and wants each to have taken all that there is.
func (r restarted) opened(t *testing.T) {
	t.Helper()
	for i, u := range r.all {
		if err := u.Opened(); err != nil {
			t.Fatalf("subtask %d: %v", i, err)
		}
		if left := r.from[i].Unread(); len(left) > 0 {
			t.Errorf("subtask %d does not want %v", i, left)
		}
	}
}

// TestAUnionThatNobodyUsesStaysAsItIs, whatever the parallelism.
func TestAUnionThatNobodyUsesStaysAsItIs(t *testing.T) {
	list := state.NewUnionList[int]("late")
	r := restart(nil, 3)
	r.opened(t)
	list.Add(r.all[0], 10)
	list.Add(r.all[2], 12)
	for _, parallelism := range []int{3, 3, 2, 4, 1, 3} {
		r = restart(write(t, r.all), parallelism)
		r.opened(t)
	}
	for i, u := range r.all {
		if got := slices.Sorted(list.All(u)); !slices.Equal(got, []int{10, 12}) {
			t.Errorf("subtask %d has %v", i, got)
		}
	}
}

// TestStateThatSomeSubtasksUse in Open: which of them do is the program's to decide, at each start.
func TestStateThatSomeSubtasksUse(t *testing.T) {
	for name, list := range map[string]*state.OperatorList[int]{"split": state.NewOperatorList[int]("it"), "union": state.NewUnionList[int]("it")} {
		t.Run(name, func(t *testing.T) {
			r := restart(nil, 2)
			for range 3 {
				list.Set(r.all[0], []int{7})
				r.opened(t)
				r = restart(write(t, r.all), 2)
			}
			if got := slices.Collect(list.All(r.all[0])); !slices.Equal(got, []int{7}) {
				t.Errorf("got %v", got)
			}
			list.Set(r.all[1], nil) // all use it once, and then none does
			r.opened(t)
			r = restart(write(t, r.all), 2)
			r.opened(t)
			if got := slices.Collect(list.All(r.all[0])); !slices.Equal(got, []int{7}) {
				t.Errorf("got %v after nobody had used it in Open", got)
			}
		})
	}
}

// TestTypesOfOperatorStateEvolve as those of keyed state do; what cannot is refused with both types.
func TestTypesOfOperatorStateEvolve(t *testing.T) {
	type v1 struct {
		A int32
		B string
	}
	type v2 struct {
		B string
		C bool
		A int64
	}
	u := new(unkeyed)
	state.NewOperatorList[v1]("list").Add(u, v1{7, "x"})
	parts := write(t, []*unkeyed{u})
	all, _ := read(parts, 1)
	if got := slices.Collect(state.NewOperatorList[v2]("list").All(all[0])); !slices.Equal(got, []v2{{"x", false, 7}}) {
		t.Errorf("%v", got)
	}
	for name, of := range map[string]state.OperatorDescriptor{
		"int32":     state.NewOperatorList[struct{ A string }]("list"),
		"was split": state.NewUnionList[v1]("list"),
	} {
		all, _ := read(parts, 1)
		if err := of.BindOperator(&all[0].Operator); err == nil || !strings.Contains(err.Error(), `state "list"`) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestTypesOfStateThatIsUsedLateEvolve in each subtask when it uses it: until then a checkpoint has both types.
func TestTypesOfStateThatIsUsedLateEvolve(t *testing.T) {
	type v1 struct{ A, B int32 }
	type v2 struct{ B, A int32 }
	was, now := state.NewOperatorList[v1]("list"), state.NewOperatorList[v2]("list")
	opened := func(all []*unkeyed) []*unkeyed {
		for _, u := range all {
			if err := u.Opened(); err != nil {
				t.Fatal(err)
			}
		}
		return all
	}
	all := opened([]*unkeyed{{}, {}})
	for i, u := range all {
		was.Add(u, v1{int32(i), 100})
	}
	all, _ = read(write(t, all), 2)
	now.Add(opened(all)[0], v2{A: 2, B: 100})
	mixed := write(t, all)

	later, _ := read(mixed, 2)
	for i, want := range [][]v2{{{100, 0}, {100, 2}}, {{100, 1}}} {
		if got := slices.Collect(now.All(opened(later)[i])); !slices.Equal(got, want) {
			t.Errorf("subtask %d: %v, want %v", i, got, want)
		}
	}
	rescaled, _ := read(mixed, 1)
	if got, want := slices.Collect(now.All(rescaled[0])), []v2{{100, 0}, {100, 2}, {100, 1}}; !slices.Equal(got, want) {
		t.Errorf("rescaled: %v, want %v", got, want)
	}
	unused, _ := read(mixed, 1)
	if err := unused[0].Opened(); err == nil || !strings.Contains(err.Error(), `state "list" is of two types in the checkpoint`) {
		t.Errorf("rescaled before it is used: %v", err)
	}
}

func TestOperatorStateIsTrackedByName(t *testing.T) {
	scope := memory.NewBudget(1<<20, 1).NewScope()
	u := &unkeyed{*operatorstate.New(func() context.Context { return scope.Context(t.Context(), "op", 0) }, nil)}
	rules, waiting := state.NewBroadcast[int, string]("rules"), state.NewOperatorList[string]("waiting")
	doc := strings.Repeat("x", 1<<20)
	want := func(name string, docs int64) {
		t.Helper()
		if h := scope.Holdings()[0]; h.Bytes>>20 != docs || docs > 0 && !strings.Contains(h.What, name) {
			t.Errorf("the largest holder is %+v, want %d MiB of %s", h, docs, name)
		}
	}
	for i := range 6 {
		rules.Put(u, i%3, doc)
	}
	want("rules", 3)
	rules.Delete(u, 0)
	want("rules", 2)
	rules.Clear(u)
	waiting.Set(u, []string{doc, doc})
	waiting.Add(u, doc)
	want("waiting", 3)
	waiting.Clear(u)
	want("", 0)
}
