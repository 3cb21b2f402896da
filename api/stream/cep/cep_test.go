package cep_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/cep"
	"github.com/flink-go/flink-go/api/stream/streamtest"
)

type pattern = cep.Pattern[event]

func is(letter string) func(event) bool { return func(e event) bool { return e.Letter == letter } }

func firstOfA(m *cep.Match[event]) int { return m.First("A").N }

func wantFault(t *testing.T, want string, build func(in *stream.Keyed[string, event]) *stream.Stream[int]) {
	t.Helper()
	env := stream.NewEnv("test", nil)
	stream.Discard(build(stream.KeyBy(stream.From(env, streamtest.Source[event]()), event.key)))
	_, err := env.StreamGraph()
	if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "cep/cep_test.go:") {
		t.Errorf("got %v, want %q with a place in this file", err, want)
	}
}

// Without this gauge, explain would not name the input that keeps a pattern from getting its first watermark.
func TestPatternSaysThatItWaitsForWatermarks(t *testing.T) {
	a := cep.Begin[event]("A")
	for want, p := range map[bool]pattern{true: a, false: a.InProcessingTime()} {
		d := drive(t, script{pattern: p})
		if d.must(d.start(heap, nil)); slices.Contains(d.gauges, "usesEventTime") != want {
			t.Errorf("in event time: %v, with the gauges %q", want, d.gauges)
		}
	}
}

func TestInvalidPatternsAreRefused(t *testing.T) {
	a, long := cep.Begin[event]("A"), cep.Begin[event]("A")
	for i := range 63 {
		long = long.Next(fmt.Sprint(i))
	}
	for want, p := range map[string]pattern{
		"no first step":                             {},
		"Times: there is no step yet":               pattern{}.Times(2),
		"start it with Begin":                       pattern{}.NotNext("A"),
		`step "A": each step needs a name`:          a.Next("A"),
		`step "": each step needs a name`:           a.Next(""),
		"Where: the condition is nil":               a.Where(nil),
		"Until needs OneOrMore":                     a.Times(2).Until(is("a")),
		"such a condition already":                  a.OneOrMore().Until(is("a")).Until(is("b")),
		"a quantifier already":                      a.Times(2).OneOrMore(),
		"Times: want numbers from 0 to 10000":       a.Times(0),
		"TimesBetween: want numbers":                a.TimesBetween(3, 2),
		"TimesOrMore: want numbers":                 a.TimesOrMore(10_001),
		"Greedy needs a quantifier":                 a.Greedy(),
		"Consecutive and AllowCombinations exclude": a.OneOrMore().Consecutive().AllowCombinations(),
		"Greedy and AllowCombinations exclude":      a.OneOrMore().Greedy().AllowCombinations().Next("B"),
		"a time limit already":                      a.Within(time.Second).Next("B").Within(time.Second),
		"whole milliseconds, not 0s":                a.Within(0),
		"two skip strategies":                       a.SkipToNext().SkipPastLastEvent(),
		`names "B", which is no step`:               a.SkipToFirst("B"),
		`names "C", which is no step`:               a.NotNext("C").SkipToLast("C"),
		"MaxPartialMatches: want 1 to":              a.MaxPartialMatches(0),
		"at most 63 steps":                          long,
		"all steps are optional":                    a.Optional().Next("B").TimesBetween(0, 2),
		"a negated step takes no events":            a.NotNext("B").OneOrMore(),
		"cannot follow an optional one":             a.Next("B").Optional().NotNext("C"),
		"cannot follow a greedy one":                a.OneOrMore().Greedy().Next("B").Optional(),
		"NotFollowedBy at the end of a pattern":     a.NotFollowedBy("B"),
		"Greedy at the end of a pattern":            a.OneOrMore().Greedy(),
	} {
		wantFault(t, want, func(in *stream.Keyed[string, event]) *stream.Stream[int] {
			return cep.Select(in, p, firstOfA)
		})
	}
	wantFault(t, "Select: the function is nil", func(in *stream.Keyed[string, event]) *stream.Stream[int] {
		return cep.Select[string, event, int](in, a, nil)
	})
	wantFault(t, "TimedOut: the pattern has no time limit", func(in *stream.Keyed[string, event]) *stream.Stream[int] {
		out := cep.Select(in, a, firstOfA)
		stream.Discard(cep.TimedOut[event](out))
		return out
	})
	wantFault(t, "over events of type int", func(in *stream.Keyed[string, event]) *stream.Stream[int] {
		out := cep.Select(in, a.Within(time.Second), firstOfA)
		stream.Discard(cep.TimedOut[int](out))
		return out
	})
}

// run applies a pattern to the events of key k. The sinks are "out" and "late".
func run(t *testing.T, p pattern, events string, policy ...stream.ErrorPolicy) *streamtest.Harness {
	t.Helper()
	h := streamtest.New(t, func(env *stream.Env) {
		in := stream.KeyBy(stream.From(env, streamtest.Source[event]()).UID("in"), event.key)
		out := cep.Select(in, p, firstOfA).UID("it").Name("fraud")
		for _, p := range policy {
			out.OnError(p)
		}
		stream.Discard(out).UID("out")
		stream.Discard(cep.Late[event](out)).UID("late")
	})
	for _, e := range parseEvents("k", events) {
		h.SendAt("in", time.UnixMilli(e.At), e)
	}
	return h
}

func TestFailuresNameTheOperatorAndTheKey(t *testing.T) {
	a := cep.Begin[event]("A")
	for want, p := range map[string]pattern{
		"out of order": a.Where(func(event) bool { panic("out of order") }),
		`condition of step "B": no rate`: a.Next("B").WhereMatch(func(event, *cep.Match[event]) (bool, error) {
			return true, errors.New("no rate")
		}),
		`there is no step "A" in the pattern Begin("X")`:     cep.Begin[event]("X"),
		"more than 3 partial matches: add or shorten Within": a.FollowedBy("B").Where(is("b")).MaxPartialMatches(3),
		"more than 20 events: add or shorten Within": a.Where(is("c")).
			Next("B").OneOrMore().Consecutive().Next("C").Where(is("b")).MaxPartialMatches(1),
	} {
		h := run(t, p, "c0@1"+strings.Repeat(" a0@1", 40))
		h.Watermark("in", time.UnixMilli(1))
		h.WantError("fraud", "key k", want)
	}
}

func TestTheLimitAllowsAsManyAsItSays(t *testing.T) {
	h := run(t, cep.Begin[event]("A").Where(is("a")).FollowedBy("B").Where(is("b")).MaxPartialMatches(3),
		"a0@1 a0@2 a0@3 b0@4")
	h.End()
	h.Want("out", 0, 1, 2)
}

func TestASkippedEventLeavesThePartialMatchesAsTheyWere(t *testing.T) {
	p := cep.Begin[event]("A").Where(is("a")).FollowedBy("B").Where(is("b")).
		WhereMatch(func(e event, m *cep.Match[event]) (bool, error) {
			if e.Value == 9 && m.First("A").N == 1 {
				panic("bad event")
			}
			return true, nil
		})
	h := run(t, p.InProcessingTime(), "a0@1 a0@1 b9@1 b0@1", stream.Skip)
	h.Want("out", 0, 1)
	if n := h.StateEntries("it") + h.Timers("it"); n > 0 {
		t.Errorf("%d entries and timers are left", n)
	}
}

func TestLateEventsTakeNoPart(t *testing.T) {
	h := run(t, cep.Begin[event]("A").Where(is("a")).Next("B").Where(is("b")), "a0@5 b0@7")
	h.Watermark("in", time.UnixMilli(6))
	late := event{Key: "k", Letter: "c", At: 6}
	h.SendAt("in", time.UnixMilli(6), late)
	h.End()
	h.Want("late", late)
	h.Want("out", 0)
}

func TestAnEventBeforeTheRestoredTimeOfItsKeyIsLate(t *testing.T) {
	d := drive(t, parse("begin:a followedBy:b"))
	events := parseEvents("", "a0@5 b0@3 b0@6")
	d.must(d.start(heap, nil)).send(events[0])
	d.Watermark(5)
	d.must(d.start(heap, d.snapshot())).send(events[1:]...)
	if got := fmt.Sprint(d.finish()); got != "[A0B2@6]" {
		t.Errorf("got %s", got)
	}
}

func TestEventsNeedEventTime(t *testing.T) {
	h := run(t, cep.Begin[event]("A"), "")
	h.Send("in", event{Key: "k"})
	h.WantError("fraud", "key k", "no event time")
}

// An event costs a few tests of conditions, however many partial matches wait, and expired events leave the state.
func TestAHotKeyTakesLinearWorkAndBoundedState(t *testing.T) {
	const events = 20_000
	c, tests := parse("begin:a followedBy:b"), 0
	count := func(event) bool { tests++; return true }
	c.within, c.pattern = 1000, cep.Begin[event]("A").Where(count).Where(is("a")).
		FollowedBy("B").Where(count).Where(is("b")).
		WhereMatch(func(event, *cep.Match[event]) (bool, error) { return true, nil }).Within(time.Second)
	d := drive(t, c)
	d.must(d.start(heap, nil))
	var sizes []int
	for i := range events {
		d.send(event{Letter: "a", At: int64(i)})
		if d.Watermark(int64(i)); i == 999 || i == events-1 {
			size := 0
			for _, blocks := range d.snapshot().Blocks {
				for _, b := range blocks {
					size += len(b.Payload)
				}
			}
			sizes = append(sizes, size)
		}
	}
	if n := len(d.finish()); n != events || tests > 2*events || sizes[1] > 3*sizes[0] {
		t.Errorf("%d timeouts, %d tests, and states of %d bytes", n, tests, sizes)
	}
}

func TestAGreedyEndWarnsOfItsDelay(t *testing.T) {
	three := cep.Begin[event]("A").TimesOrMore(3)
	for want, p := range []pattern{three.Consecutive().Greedy(), three.Greedy()} {
		env := stream.NewEnv("test", nil)
		in := stream.KeyBy(stream.From(env, streamtest.Source[event]()), event.key)
		stream.Discard(cep.Select(in, p.Within(time.Minute), firstOfA))
		g, err := env.StreamGraph()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Count(fmt.Sprint(g.Warnings), "remove Greedy") != want {
			t.Errorf("got %q, want %d about Greedy", g.Warnings, want)
		}
	}
}
