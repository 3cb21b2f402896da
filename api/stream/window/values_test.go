package window_test

import (
	"iter"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
)

// basket is a record with mutable memory.
type basket struct{ Items []int }

func basketKey(basket) string { return "k" }

// consume sums a basket and overwrites it.
func consume(b basket) (sum int) {
	for i, n := range b.Items {
		sum, b.Items[i] = sum+n, -1000
	}
	return sum
}

// pour adds a to b in place, so that the accumulator keeps the memory of its second argument.
func pour(a, b basket) basket {
	b.Items[0] += consume(a)
	return b
}

// sumsOf feeds a transformation from one reused buffer, with late records, and returns its sorted results.
func sumsOf(t *testing.T, verb func(in *stream.Keyed[string, basket]) *stream.Stream[int]) []int {
	t.Helper()
	h := streamtest.Operator(t, func(in *stream.Stream[int]) *stream.Stream[int] {
		buffer := make([]int, 1)
		baskets := stream.Map(in, func(n int) basket {
			buffer[0] = n
			return basket{buffer}
		})
		return verb(stream.KeyBy(baskets, basketKey))
	})
	for at := range int64(30) {
		h.SendAt(second(at), int(at), 100)
		if at%15 == 14 {
			h.Watermark(second(at + 1))
			h.SendAt(second(at-2), 1000, 2000)
		}
	}
	h.End()
	return slices.Sorted(slices.Values(h.Output()))
}

// Functions that overwrite all they get must see what functions see that only read.
func TestWindowsShareNoMemoryWithFunctions(t *testing.T) {
	type (
		input   = *stream.Keyed[string, basket]
		output  = *stream.Stream[int]
		context = *window.Context[string, int]
	)
	values := func(s *stream.Stream[window.Result[string, int]]) output {
		return stream.Map(s, func(r window.Result[string, int]) int { return r.Value })
	}
	total := func(records iter.Seq[basket]) (sum int) {
		for b := range records {
			sum += consume(b)
		}
		return sum
	}
	const s = time.Second
	sliding := window.Sliding(3*s, s)
	for _, spec := range []window.Spec{
		window.Tumbling(5 * s), sliding, window.Sliding(12*s, s), window.Session(s), sliding.EarlyEvery(s),
		sliding.Evictor(window.CountEvictor(5)), window.Session(s).Trigger(window.CountTrigger(2)),
	} {
		spec = spec.Lateness(time.Minute)
		want := sumsOf(t, func(in input) output {
			return values(window.Sums(in, spec, func(b basket) int { return b.Items[0] }))
		})
		for name, verb := range map[string]func(in input) output{
			"Reduce": func(in input) output {
				sums := window.Reduce(in, spec, pour)
				return stream.Map(sums, func(r window.Result[string, basket]) int { return consume(r.Value) })
			},
			"ReduceWith": func(in input) output {
				return window.ReduceWithFunc(in, spec, pour, func(ctx context, b basket) error {
					ctx.Emit(consume(b))
					return nil
				})
			},
			"Aggregate": func(in input) output {
				return values(window.Aggregate(in, spec, stream.Aggregator[basket, int, int]{
					Add:    func(sum int, b basket) int { return sum + consume(b) },
					Merge:  func(a, b int) int { return a + b },
					Result: func(sum int) int { return sum },
				}))
			},
			"Process": func(in input) output {
				return window.ProcessFunc(in, spec, func(ctx context, records iter.Seq[basket]) error {
					total(records)
					ctx.Emit(total(records))
					return nil
				})
			},
		} {
			if got := sumsOf(t, verb); len(got) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s over %v:\ngot  %v\nwant %v", name, spec, got, want)
			}
		}
		join := func(f func(a, b basket) int) []int {
			return sumsOf(t, func(in input) output { return window.Join(in, in, spec, f) })
		}
		want = join(func(a, b basket) int { return a.Items[0] + b.Items[0] })
		if got := join(func(a, b basket) int { return consume(a) + consume(b) }); !slices.Equal(got, want) {
			t.Errorf("Join over %v: a pair saw the changes to another", spec)
		}
	}
}

// Copying the accumulator for each record would take quadratic time.
func TestAccumulatorsAreNotCopiedPerRecord(t *testing.T) {
	type set = map[string]bool
	tens, sessions := window.Tumbling(10*time.Millisecond), window.Session(10*time.Millisecond)
	for _, spec := range []window.Spec{tens, sessions, tens.Trigger(window.CountTrigger(1))} {
		original, copies := set{}, 0
		size := func(s set) int64 {
			if reflect.ValueOf(s).Pointer() != reflect.ValueOf(original).Pointer() {
				copies++
			}
			return int64(len(s))
		}
		distinct := stream.Aggregator[word, set, int64]{Result: size, Merge: func(a, _ set) set { return a },
			Add: func(s set, w word) set {
				if s == nil {
					s = original
				}
				s[w.Text] = true
				return s
			}}
		h := streamtest.Operator(t, func(in *stream.Stream[word]) *stream.Stream[window.Result[string, int64]] {
			return window.Aggregate(stream.KeyBy(in, word.key), spec.Lateness(time.Hour), distinct)
		})
		h.SendAt(second(0), word{"k", "a"}, word{"k", "b"})
		h.Watermark(second(1))
		h.SendAt(second(0), word{"k", "a"}, word{"k", "c"})
		if got := h.Output(); got[len(got)-1].Value != 3 || copies > 0 {
			t.Errorf("%v: results %v from %d copies, want 3 at last and no copy", spec, got, copies)
		}
	}
}
