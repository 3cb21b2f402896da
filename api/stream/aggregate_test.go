package stream_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
)

func TestAggregateKeepsAnAccumulatorPerKey(t *testing.T) {
	longest := stream.Aggregator[string, int, string]{
		Add:    func(n int, v string) int { return max(n, len(v)) },
		Result: func(n int) string { return strings.Repeat("x", n) },
	}
	var each, last []string
	run(t, func(env *stream.Env) {
		words := stream.KeyBy(from(env, "a", "bb", "abc", "b"), func(v string) string { return v[:1] })
		stream.ForEach(stream.Aggregate(words, longest), func(p stream.Pair[string, string]) error { each = append(each, fmt.Sprint(p)); return nil })
		stream.ForEach(stream.Aggregate(words, longest, stream.AtEnd), func(p stream.Pair[string, string]) error { last = append(last, fmt.Sprint(p)); return nil })
	})
	wantSame(t, each, "a x", "b xx", "a xxx", "b xx")
	wantSame(t, last, "a xxx", "b xx")
	env := stream.NewEnv("test", nil)
	stream.Discard(stream.Aggregate(stream.KeyBy(from(env, "a"), strings.ToUpper), stream.Aggregator[string, int, int]{}))
	if _, err := env.StreamGraph(); err == nil || !strings.Contains(err.Error(), "the aggregator has no Add or no Result") {
		t.Error(err)
	}
}

// What is emitted may be with another task while the accumulator takes in the next record.
func TestResultsShareNothingWithAccumulators(t *testing.T) {
	type counts = map[string]int
	add := func(acc counts, v string) counts {
		if acc == nil {
			acc = counts{}
		}
		acc[v]++
		return acc
	}
	var aggregated, reduced []counts
	records := []counts{{"a": 1}, {"a": 1}, {"a": 1}}
	run(t, func(env *stream.Env) {
		words := stream.KeyBy(from(env, "a", "a", "a"), strings.ToUpper)
		result := func(acc counts) counts { return acc }
		stream.ForEach(stream.Aggregate(words, stream.Aggregator[string, counts, counts]{Add: add, Result: result}),
			func(p stream.Pair[string, counts]) error { aggregated = append(aggregated, p.Value); return nil })
		sums := stream.Reduce(stream.KeyBy(from(env, records...), func(counts) int { return 0 }), func(sum, _ counts) counts { return add(sum, "a") })
		stream.ForEach(sums, func(c counts) error { reduced = append(reduced, c); return nil })
	})
	wantSame(t, aggregated, "map[a:1]", "map[a:2]", "map[a:3]")
	wantSame(t, reduced, "map[a:1]", "map[a:2]", "map[a:3]")
	wantSame(t, records, "map[a:1]", "map[a:1]", "map[a:1]")
}

func TestMinByAndMaxBy(t *testing.T) {
	values := []float64{math.NaN(), 2, 2, math.NaN(), 1, 3, 1, 3}
	value := func(i int) float64 { return values[i] }
	var least, most, final []int
	run(t, func(env *stream.Env) {
		indexes := stream.KeyBy(from(env, 0, 1, 2, 3, 4, 5, 6, 7), func(int) int { return 0 })
		collect(stream.MinBy(indexes, value), &least)
		collect(stream.MaxBy(indexes, value), &most)
		collect(stream.MaxBy(indexes, value, stream.AtEnd), &final)
	})
	if got, want := fmt.Sprint(least, most, final), "[0 1 1 1 4 4 4 4] [0 1 1 1 1 5 5 5] [5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
