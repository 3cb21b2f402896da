package cep_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/cep"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var seeds = flag.Uint64("seeds", prereq.Size[uint64](120, 600), "number of generated patterns")

// generated is a pattern with the events of two keys, in an order of arrival that keeps that of equal times.
func generated(seed uint64) (r *rand.Rand, text string, arrivals []event, want []string) {
	r = rand.New(rand.NewPCG(seed, 0))
	text = randomPattern(r)
	c, most, delays := parse(text), 12, map[int64]int64{}
	if c.within > 0 && !strings.Contains(text, "combinations") {
		most = 80 // enough for compactions
	}
	for _, key := range []string{"x", "y"} {
		events := randomEvents(r, key, 1+r.IntN(most))
		results, _ := c.expected(events)
		arrivals, want = append(arrivals, events...), append(want, results...)
	}
	for _, e := range arrivals {
		delays[e.At] = r.Int64N(6)
	}
	slices.SortStableFunc(arrivals, func(a, b event) int { return cmp.Compare(a.At+delays[a.At], b.At+delays[b.At]) })
	return r, text, arrivals, want
}

// watermarkBefore returns the highest watermark that makes none of some events late.
func watermarkBefore(events []event) int64 {
	return slices.MinFunc(events, func(a, b event) int { return cmp.Compare(a.At, b.At) }).At - 1
}

func TestResultsEqualTheOracleThroughRestores(t *testing.T) {
	for seed := range *seeds {
		r, text, arrivals, want := generated(seed)
		d := drive(t, parse(text))
		d.must(d.start(r.IntN(backends), nil))
		for i, e := range arrivals {
			if r.IntN(3) == 0 {
				d.Watermark(watermarkBefore(arrivals[i:]))
			}
			if r.IntN(len(arrivals)) < 3 {
				d.must(d.start(r.IntN(backends), d.snapshot()))
			}
			d.send(e)
		}
		if got := d.finish(); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %s\n%v\ngot  %v\nwant %v", seed, text, arrivals, got, want)
		}
	}
}

// program has the source "in", and the sink "out" for matches and timeouts.
func (c *script) program(env *stream.Env) {
	out := c.apply(stream.From(env, streamtest.Source[event]()).UID("in"))
	if c.within > 0 {
		out = stream.Union(out, stream.Map(cep.TimedOut[event](out), c.spellTimeout))
	}
	stream.Discard(out).UID("out")
}

func wantWithoutTimes(t *testing.T, name string, h *streamtest.Harness, results []string) {
	t.Helper()
	var want []string
	for _, r := range results {
		text, _, _ := strings.Cut(r, "@")
		want = append(want, text)
	}
	got := streamtest.Output[string](h, "out")
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Fatalf("%s\ngot  %v\nwant %v", name, got, want)
	}
}

func TestResultsEqualTheOracleThroughRescales(t *testing.T) {
	for seed := range *seeds / 20 {
		for _, mode := range []stream.RuntimeMode{stream.Streaming, stream.Batch} {
			r, text, arrivals, want := generated(seed)
			c := parse(text)
			h := streamtest.New(t, func(env *stream.Env) { c.program(env.RuntimeMode(mode)) }, streamtest.Parallelism(2))
			for i, e := range arrivals {
				h.SendAt("in", time.UnixMilli(e.At), e)
				if i+1 < len(arrivals) {
					h.Watermark("in", time.UnixMilli(watermarkBefore(arrivals[i+1:])))
				}
				if r.IntN(len(arrivals)) < 2 {
					h.Checkpoint()
					h.Crash(1 + r.IntN(3))
				}
			}
			h.End()
			wantWithoutTimes(t, fmt.Sprint("seed ", seed, " in mode ", mode, ": ", text), h, want)
		}
	}
}

func TestProcessingTimeEqualsTheOracle(t *testing.T) {
	for seed := range *seeds / 20 {
		r, text, arrivals, want := generated(seed)
		slices.SortStableFunc(arrivals, func(a, b event) int { return cmp.Compare(a.At, b.At) })
		c := parse(text)
		c.pattern = c.pattern.InProcessingTime()
		h, now := streamtest.New(t, c.program), arrivals[0].At
		for _, e := range arrivals {
			h.Advance(time.Duration(e.At-now) * time.Millisecond)
			now = e.At
			h.Send("in", e)
			if r.IntN(len(arrivals)) < 2 {
				h.Checkpoint()
				h.Crash(1 + r.IntN(3))
			}
		}
		if h.Advance(time.Second); c.within == 0 {
			h.End()
		} else if n := h.StateEntries("it") + h.Timers("it"); n > 0 {
			t.Errorf("seed %d: %d entries and timers have outlived the time limit", seed, n)
		}
		wantWithoutTimes(t, fmt.Sprint("seed ", seed, ": ", text), h, want)
	}
}
