package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
	"github.com/flink-go/flink-go/graph/snapshot"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
)

type (
	narrow struct {
		N    int32
		Note string
	}
	wide struct {
		Text string `state:"was=Note"`
		N    int64
		New  bool
	}
	other struct{ N string }
)

// scope holds the keyed rows of a program, independently of the key type.
type scope struct {
	backend *keyed.Backend
	rows    *keyed.Scope
	enter   func()
}

func rowsOf[K comparable](b *keyed.Backend, k K) (*scope, error) {
	r, err := keyed.NewRows[K](b)
	if err != nil {
		return nil, err
	}
	hash, err := codec.HashFor[K]()
	return &scope{b, &r.Scope, func() { r.SetKey(&k, hash(&k)) }}, err
}

// declare is a state declaration. make registers the state and returns a function that fills it for the current key.
type declare struct {
	text string
	make func(s *scope, name string) (fill func(), err error)
}

func value[V any](v V) declare {
	return declare{fmt.Sprintf("value of %T", v), func(s *scope, name string) (func(), error) {
		st, err := keyed.NewValue[V](s.rows, name)
		return func() { st.Set(&v) }, err
	}}
}

func list[V any](v V) declare {
	return declare{fmt.Sprintf("list of %T", v), func(s *scope, name string) (func(), error) {
		st, err := keyed.NewList[V](s.rows, name)
		return func() { st.Append(&v); st.Append(&v) }, err
	}}
}

func mapOf[K comparable, V any](k K, v V) declare {
	return declare{fmt.Sprintf("map of %T to %T", k, v), func(s *scope, name string) (func(), error) {
		st, err := keyed.NewMap[K, V](s.rows, name)
		return func() { st.Set(&k, &v) }, err
	}}
}

func store[K comparable, V any](k K, v V) declare {
	return declare{fmt.Sprintf("store of %T to %T", k, v), func(s *scope, name string) (func(), error) {
		st, err := keyed.NewStore[K, V](s.backend, name)
		hash, _ := codec.HashFor[K]()
		return func() {
			to, _ := st.Ref(&k, hash(&k))
			*to = v
		}, err
	}}
}

func timers() declare {
	return declare{"timers", func(s *scope, name string) (func(), error) {
		st, err := keyed.NewTimers(s.rows, name)
		return func() { st.Set(5) }, err
	}}
}

var menu = []declare{
	value(narrow{1, "one"}), value(wide{"one", 1, true}), value(other{"x"}), value(int32(5)), value(int64(5)), value("text"),
	list(narrow{1, "one"}), list(wide{"one", 1, true}), list(int64(7)),
	mapOf(narrow{1, "k"}, int32(1)), mapOf(wide{"k", 1, false}, int64(1)), mapOf(int32(1), "v"), mapOf(int64(1), "v"), mapOf("k", 1),
	store("k", narrow{2, "two"}), store("k", wide{}), store(int32(3), narrow{}), store(int64(3), narrow{}), timers(),
}

// program is a set of named states. Its rows have int64 keys if numbers is set, and otherwise string keys.
type program struct {
	numbers bool
	states  map[string]int // indexes into menu
}

func drawProgram(t *rapid.T) program {
	p := program{rapid.IntRange(0, 9).Draw(t, "numbers") == 0, map[string]int{}}
	for _, name := range []string{"a", "b", "c"} {
		if rapid.Bool().Draw(t, "has "+name) {
			p.states[name] = rapid.SampledFrom(slices.Collect(indices(menu))).Draw(t, name)
		}
	}
	return p
}

func indices[E any](s []E) func(func(int) bool) {
	return func(yield func(int) bool) {
		for i := range s {
			if !yield(i) {
				return
			}
		}
	}
}

// change generates a later version of p, mostly with the same states.
func change(t *rapid.T, p program) program {
	n := program{p.numbers, map[string]int{}}
	for _, name := range []string{"a", "b", "c"} {
		i, ok := p.states[name]
		switch rapid.IntRange(0, 5).Draw(t, "change "+name) {
		case 0:
			i, ok = rapid.SampledFrom(slices.Collect(indices(menu))).Draw(t, name), true
		case 1:
			ok = false
		case 2: // the next one in the menu is often a change of type
			i = min(i+1, len(menu)-1)
		}
		if ok {
			n.states[name] = i
		}
	}
	return n
}

// open registers the states of the program in b.
func (p program) open(t interface{ Fatal(...any) }, b *keyed.Backend) (fill []func(), enter func()) {
	var s *scope
	var err error
	if p.numbers {
		s, err = rowsOf(b, int64(17))
	} else {
		s, err = rowsOf(b, "key")
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, i := range p.states {
		f, err := menu[i].make(s, name)
		if err != nil {
			t.Fatal(err)
		}
		fill = append(fill, f)
	}
	return fill, s.enter
}

func (p program) String() string {
	var texts []string
	for name, i := range p.states {
		texts = append(texts, name+": "+menu[i].text)
	}
	return fmt.Sprint(p.numbers, texts)
}

func newBackend() *keyed.Backend { return keyed.NewBackend(core.KeyGroupRange{To: 4}, 4, nil, nil) }

var op = core.HashOperatorID("test")

// jobOf is the graph of a job with one operator.
func jobOf(p program, t interface{ Fatal(...any) }, maxParallelism int) *graph.JobGraph {
	b := newBackend()
	p.open(t, b)
	states := []graph.State{}
	for _, s := range b.Declared() {
		states = append(states, graph.State{Kind: string(s.Kind), Name: s.Name, Meta: s.Meta})
	}
	return &graph.JobGraph{UndoesRenames: true, Vertices: []graph.JobVertex{{
		MaxParallelism: maxParallelism,
		Operators:      []graph.Operator{{ID: op, UID: "counter", Stateful: true, States: states}},
	}}}
}

// `flink-go check` accepts a checkpoint if and only if the restore succeeds.
func TestCheckAgreesWithRestore(t *testing.T) {
	yes, no := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		was := drawProgram(rt)
		now := was
		if rapid.IntRange(0, 9).Draw(rt, "changed") > 0 {
			now = change(rt, was)
		}
		b := newBackend()
		fill, enter := was.open(rt, b)
		enter()
		for _, f := range fill {
			f()
		}
		w := &keyedtest.Snapshot{Groups: b.KeyGroups()}
		c, err := b.Snapshot(op, w, true)
		if err != nil {
			rt.Fatal(err)
		}
		for !c.Advance(1) {
		}
		report := Check([]Operator{{ID: op, UID: "counter", MaxParallelism: 4, Sections: w.Sections}}, jobOf(now, rt, 4))
		for _, allow := range []bool{false, true} {
			after := newBackend()
			from := keyedtest.Restore(w)
			from.AllowNonRestored = allow
			after.Restore(from)
			now.open(rt, after)
			restored := after.Load()
			checked := report.Err(allow)
			if (restored == nil) != (checked == nil) {
				rt.Fatalf("%v to %v, dropping allowed: %v:\nthe check says %v\nthe restore says %v", was, now, allow, checked, restored)
			}
			if restored == nil {
				yes++
			} else {
				no++
			}
		}
	})
	t.Logf("%d accepted, %d refused", yes, no)
}

func sections(t *testing.T, p program) []snapshot.Section {
	t.Helper()
	b := newBackend()
	p.open(t, b)
	return b.Declared()
}

func TestReportGivesTheOutcomeOfEachState(t *testing.T) {
	was := program{false, map[string]int{"a": 0, "b": 3, "c": 6}}
	now := program{false, map[string]int{"a": 1, "b": 3, "d": 8}}
	job := jobOf(now, t, 4)
	job.Vertices[0].Operators = append(job.Vertices[0].Operators, graph.Operator{ID: core.HashOperatorID("unknown"), Name: "async", Stateful: true})
	r := Check([]Operator{
		{ID: op, UID: "counter", MaxParallelism: 4, Sections: slices.Concat(sections(t, was), sections(t, was))},
		{ID: core.HashOperatorID("gone"), UID: "gone", MaxParallelism: 4, Sections: sections(t, was)},
		{ID: core.HashOperatorID("unknown"), Name: "async", MaxParallelism: 4, Sections: sections(t, program{false, map[string]int{"x": 3}})},
	}, job)
	got := map[string]Outcome{}
	for _, s := range r.States {
		key := s.Operator + "." + s.Name
		if got[key] != "" {
			t.Errorf("%s twice", key)
		}
		got[key] = s.Outcome
	}
	for key, want := range map[string]Outcome{"counter.a": Migrated, "counter.b": Kept, "counter.c": Dropped, "counter.d": Added, "gone.": Dropped, "async.x": Unchecked} {
		if got[key] != want {
			t.Errorf("%s: %q, want %q", key, got[key], want)
		}
	}
	if r.Count(Dropped) != 2 {
		t.Errorf("%d dropped", r.Count(Dropped))
	}
	if err := r.Err(true); err != nil {
		t.Error(err)
	}
	if err := r.Err(false); err == nil || !strings.Contains(err.Error(), `operator "counter": state "c": dropped`) {
		t.Error(err)
	}
	text := fmt.Sprint(r.States)
	if !strings.Contains(text, "renamed from Note") || !strings.Contains(text, "int32 becomes int64") {
		t.Error(text)
	}

	r = Check([]Operator{{ID: op, UID: "counter", MaxParallelism: 8, Sections: sections(t, was)}}, job)
	if err := r.Err(true); err == nil || !strings.Contains(err.Error(), "max parallelism was 8 and is 4 now") {
		t.Error(err)
	}
	refused := program{false, map[string]int{"a": 2}}
	r = Check([]Operator{{ID: op, UID: "counter", MaxParallelism: 4, Sections: sections(t, program{false, map[string]int{"a": 0}})}}, jobOf(refused, t, 4))
	if err := r.Err(true); err == nil || !strings.Contains(err.Error(), `operator "counter": state "a": refused: compat.other.N: int32 cannot become string`) {
		t.Error(err)
	}
	broken := []snapshot.Section{{Kind: snapshot.Keyed, Name: "rows", Meta: []byte(`{"version":9}`)}}
	r = Check([]Operator{{ID: op, UID: "counter", MaxParallelism: 4, Sections: broken}}, job)
	if err := r.Err(true); err == nil || !strings.Contains(err.Error(), "newer release") {
		t.Error(err)
	}
}
