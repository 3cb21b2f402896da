package window_test

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/collection"
)

// There are enough keys for those of a batch to be looked up together, while watermarks between its records end
// sessions and free their rows.
func TestSessionsOfManyKeysAgreeWithALoop(t *testing.T) {
	type event struct{ Key, Time int64 }
	type session = window.Result[int64, int64]
	const keys, gap = 60_000, 50_000
	random := rand.New(rand.NewPCG(1, 2))
	events, open, want := make([]event, 300_000), map[int64]session{}, map[session]int{}
	for i := range events {
		e := event{random.Int64N(keys), int64(i)}
		s, known := open[e.Key]
		if !known || e.Time > s.Window.End {
			s = session{Key: e.Key, Window: window.Window{Start: e.Time}}
		}
		delete(want, s)
		s.Window.End, s.Value = e.Time+gap, s.Value+1
		events[i], open[e.Key], want[s] = e, s, 1
	}
	got := map[session]int{}
	_, err := job.Execute(t.Context(), "sessions", func(env *stream.Env) {
		env.Parallelism(1)
		times := stream.Timestamps(func(e event) time.Time { return time.UnixMilli(e.Time) }).
			OutOfOrder(time.Millisecond)
		timed := stream.EventTime(stream.From(env, collection.From(events)), times)
		byKey := stream.KeyBy(timed, func(e event) int64 { return e.Key })
		counts := window.Counts(byKey, window.Session(gap*time.Millisecond))
		stream.Discard(stream.Map(counts, func(s session) bool { got[s]++; return true }))
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the %d sessions differ from the %d of the loop: %v", len(got), len(want), err)
	}
}
