package streamtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
)

// MaxConformParallelism is the highest parallelism at which Conform runs a program.
const MaxConformParallelism = 4

// Conform runs script against the program and then ends all sources. It repeats this with records fed singly and in
// batches, with tiny channels that block operators in the middle of their output, chained and unchained, at default
// parallelism 1 to MaxConformParallelism, and with random checkpoints, crashes and rescaling. The sinks must receive
// the same records each time, and in the same order if each operator has one subtask and one input.
//
// The script only sends input and advances time. Conform returns the sinks' records by UID, in the order of the first
// run.
//
// In batches, the records between two calls of Watermark, Idle, Advance or End are read together. The program must
// therefore not depend on automatically generated watermarks, or on the order between keys. Operators must keep their
// data in state, since anything else is lost in a crash. A timer behind the watermark fires with the next watermark,
// and a restore repeats the watermark.
func Conform(t testing.TB, build func(env *stream.Env), script func(h *Harness)) map[string][]any {
	t.Helper()
	var first map[string][]any
	for _, w := range ways() {
		got := w.run(t, build, script)
		if first == nil {
			first = got.sinks
			continue
		}
		for uid, want := range first {
			if text := difference(got.sinks[uid], want, got.ordered); text != "" {
				t.Errorf("%s: sink %q: %s", w.name, uid, text)
			}
		}
	}
	return first
}

// ConformOperator is Conform for a fragment with one input, to which script sends, and one output, which is returned.
func ConformOperator[T, U any](t testing.TB, fragment func(in *stream.Stream[T]) *stream.Stream[U], script func(h *OperatorHarness[T, U])) []U {
	t.Helper()
	all := Conform(t, around(fragment), func(h *Harness) { script(&OperatorHarness[T, U]{h}) })
	out := make([]U, len(all[outputUID]))
	for i, v := range all[outputUID] {
		out[i] = v.(U) // the sink's type
	}
	return out
}

// way is one way to run a program that must not matter.
type way struct {
	name    string
	options []Option
}

func ways() []way {
	var all []way
	for p := 1; p <= MaxConformParallelism; p++ {
		for _, unchain := range []bool{false, true} {
			for _, hold := range []bool{false, true} {
				for _, narrow := range []bool{false, true} {
					name := fmt.Sprintf("parallelism %d", p)
					name += choose(unchain, ", unchained", "") + choose(hold, ", in batches", ", one by one") + choose(narrow, ", little room", "")
					all = append(all, way{name, []Option{Parallelism(p), func(o *options) {
						o.unchain, o.hold, o.narrow = unchain, hold, narrow
					}}})
				}
			}
		}
	}
	for seed := range uint64(crashSeeds) {
		for _, rescale := range []bool{false, true} {
			for _, unchain := range []bool{false, true} {
				name := fmt.Sprintf("crashes, seed %d", seed) + choose(rescale, ", rescaled", "") + choose(unchain, ", unchained", "")
				all = append(all, way{name, []Option{Parallelism(1), func(o *options) {
					o.unchain, o.crashes = unchain, &crashes{rand.New(rand.NewPCG(seed, 0)), rescale}
				}}})
			}
		}
	}
	return all
}

// crashSeeds is how many random ways to crash there are.
const crashSeeds = 4

func choose(is bool, yes, no string) string {
	if is {
		return yes
	}
	return no
}

// outcome is what came to each sink.
type outcome struct {
	ordered bool // nothing in the program changes the order
	sinks   map[string][]any
}

func (w way) run(t testing.TB, build func(env *stream.Env), script func(h *Harness)) outcome {
	t.Helper()
	h := New(t, build, w.options...)
	script(h)
	h.alive()
	h.End()
	defer h.close()
	got := outcome{ordered: h.options.crashes == nil, // keys may have another order when they were restored
		sinks: map[string][]any{}}
	for _, v := range h.runner.compiled.Job.Vertices {
		got.ordered = got.ordered && v.Parallelism == 1 && len(v.Inputs) <= 1
	}
	for uid := range h.sinks {
		got.sinks[uid] = h.taken(uid).got
	}
	return got
}

// difference says what is not as wanted, in order or not, "" if all is.
func difference(got, want []any, ordered bool) string {
	if !ordered {
		got, want = sorted(got), sorted(want)
	}
	if slices.EqualFunc(got, want, equal) {
		return ""
	}
	if !ordered && len(got) == len(want) { // equal records may print, and so sort, differently
		if extra, _ := unmatched(got, want); len(extra) == 0 {
			return ""
		}
	}
	i := 0
	for i < min(len(got), len(want)) && equal(got[i], want[i]) {
		i++
	}
	some := func(values []any) string { return list(values[i:min(i+5, len(values))]) }
	return fmt.Sprintf("%d records, at first %d; from number %d on\n%s\nat first\n%s", len(got), len(want), i, some(got), some(want))
}

// sorted orders records by their text.
func sorted(values []any) []any {
	type printed struct {
		text  string
		value any
	}
	all := make([]printed, len(values))
	for i, v := range values {
		all[i] = printed{fmt.Sprintf("%+v", v), v}
	}
	slices.SortFunc(all, func(a, b printed) int { return strings.Compare(a.text, b.text) })
	out := make([]any, len(all))
	for i, p := range all {
		out[i] = p.value
	}
	return out
}
