package job_test

import (
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
)

// keyedBy adds one kind of keyed operator with keys of type K.
func keyedBy[K comparable](kind string, key func(uint64) K) func(*stream.Stream[uint64]) {
	return func(s *stream.Stream[uint64]) {
		at := stream.Timestamps(func(n uint64) time.Time { return time.UnixMilli(int64(n)) })
		in := stream.KeyBy(stream.EventTime(stream.Map(s, func(n uint64) uint64 { return n }), at).UID("time"), key)
		switch kind {
		case "count":
			stream.Discard(stream.Count(in).UID("keyed"))
		case "tumbling":
			stream.Discard(window.Counts(in, window.Tumbling(time.Hour)).UID("keyed"))
		case "session":
			stream.Discard(window.Counts(in, window.Session(time.Hour)).UID("keyed"))
		}
	}
}

func TestChangedKeyIsRefusedBeforeTheStart(t *testing.T) {
	for _, kind := range []string{"count", "tumbling", "session"} {
		t.Run(kind, func(t *testing.T) {
			retained(t, keyedBy(kind, func(n uint64) int64 { return int64(n % 10) }))
			for _, changed := range []func(*stream.Stream[uint64]){
				keyedBy(kind, func(n uint64) string { return strconv.Itoa(int(n % 10)) }),
				keyedBy(kind, func(n uint64) uint64 { return n % 10 }),
			} {
				err := readNumbers(t, 1, changed)
				if _, refused := errors.AsType[*job.InvocationError](err); !refused || !strings.Contains(err.Error(), "key was") {
					t.Errorf("got %v, want a refusal that names the key", err)
				}
			}
		})
	}
}

func sumsOfOpenWindows[K comparable, V int64 | float64](s *stream.Stream[uint64]) {
	at := stream.Timestamps(func(n uint64) time.Time { return time.UnixMilli(int64(n % 5)) }).OutOfOrder(time.Hour)
	timed := stream.EventTime(stream.Map(s, func(n uint64) uint64 { return n }), at).UID("time")
	in := stream.KeyBy(timed, func(uint64) (key K) { return key })
	stream.Discard(window.Sums(in, window.Tumbling(time.Millisecond), func(uint64) V { return 1 }).UID("sums"))
}

func TestChangedTypeOfManyWindowsIsRefusedOnceWithARemedy(t *testing.T) {
	retained(t, sumsOfOpenWindows[string, int64])
	for reason, changed := range map[string]func(*stream.Stream[uint64]){
		"key was": sumsOfOpenWindows[int64, int64],
		`operator "sums": refused: int64 cannot become float64`: sumsOfOpenWindows[string, float64],
	} {
		err := readNumbers(t, 1, changed)
		if err == nil || strings.Count(err.Error(), reason) != 1 || strings.Count(err.Error(), "another uid") != 1 {
			t.Errorf("got %v, want %q once, and a remedy", err, reason)
		}
	}
}

// A job that sets no max parallelism keeps that of its state, although it would derive another one.
func TestMaxParallelismIsInherited(t *testing.T) {
	var counted atomic.Int64
	counter := func(parallelism int) func(*stream.Stream[uint64]) {
		return func(s *stream.Stream[uint64]) {
			counts := stream.Count(stream.KeyBy(s, func(uint64) string { return "all" })).UID("count").Parallelism(parallelism)
			stream.ForEach(counts, func(c stream.Pair[string, int64]) error { counted.Store(c.Value); return nil })
		}
	}
	for _, c := range []struct{ from, to int }{{1, 100}, {100, 1}} {
		t.Run(strconv.Itoa(c.from), func(t *testing.T) {
			retained(t, counter(c.from))
			records := counted.Load() + 5000
			if err := readNumbers(t, uint64(records), counter(c.to)); err != nil || counted.Load() != records {
				t.Errorf("counted %d of %d: %v", counted.Load(), records, err)
			}
			if err := readNumbers(t, 1, counter(300)); err == nil || !strings.Contains(err.Error(), "a parallelism of at most") {
				t.Errorf("above the max parallelism: %v", err)
			}
			t.Setenv("FLINKGO_PIPELINE_MAX_PARALLELISM", "512")
			if err := readNumbers(t, 1, counter(c.to)); err == nil || !strings.Contains(err.Error(), "now has 512") {
				t.Errorf("with an explicit max parallelism: %v", err)
			}
		})
	}
}
