package window_test

import (
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/graph/keyed"
)

func TestTimeTriggersFireForEveryRecord(t *testing.T) {
	const ms = time.Millisecond
	tens, slow := window.Tumbling(10*ms), window.ContinuousProcessingTimeTrigger(time.Hour)
	byClock := tens.ProcessingTime()
	for name, c := range map[string]struct {
		spec   window.Spec
		events string
		want   []string
	}{
		"replay":         {tens.Trigger(slow), "a1 b11 w9 !", []string{"k 0-10 a @9", "k 10-20 b @19"}},
		"purging":        {tens.Trigger(window.PurgingTrigger(slow)), "a1 w9", []string{"k 0-10 a @9"}},
		"session":        {window.Session(10 * ms).Trigger(slow), "a0 b20 c10 w29", []string{"k 0-30 abc @29"}},
		"global":         {window.Global().Trigger(slow), "a b !", []string{"k all ab @9223372036854775806"}},
		"no late record": {tens.Lateness(5 * ms).Trigger(slow), "a1 w9 w14", []string{"k 0-10 a @9"}},
		"late record": {tens.Lateness(5 * ms).Trigger(slow), "a1 w9 b2 w14",
			[]string{"k 0-10 a @9", "k 0-10 ab @9"}},
		"late trigger": {tens.Lateness(5 * ms).Trigger(window.EarlyTrigger(slow, slow)), "a1 w9 b2 w14",
			[]string{"k 0-10 a @9", "k 0-10 ab @9"}},
		"watermark first": {tens.Trigger(window.ProcessingTimeTrigger()), "a1 w9 #99", []string{"k 0-10 a @9"}},
		"clock first":     {byClock.Trigger(window.EventTimeTrigger()), "a1 #10 w99", []string{"k 0-10 a @9"}},
		"clock first, continuous": {byClock.Trigger(window.ContinuousEventTimeTrigger(ms)), "a1 #10 w99",
			[]string{"k 0-10 a @9"}},
		"global by the clock": {window.Global().Trigger(window.ProcessingTimeTrigger()), "a !",
			[]string{"k all a @9223372036854775806"}},
	} {
		t.Run(name, func(t *testing.T) {
			bothBackends(t, func(t *testing.T, disk keyed.KeyValue) {
				s := play(t, disk, c.spec).send(c.events).want(c.want...)
				s.wantCount("numUnfiredRecordsDropped", 0)
				if !strings.HasPrefix(name, "global") {
					s.wantEmpty()
				}
			})
		})
	}
}

func (s *script) wantCount(metric string, want int64) {
	s.t.Helper()
	if got := s.task.Counter(metric).Value(); got != want {
		s.t.Errorf("%s is %d, want %d", metric, got, want)
	}
}

func TestRecordsInNoResultAreReported(t *testing.T) {
	const ms, unfired = time.Millisecond, "numUnfiredRecordsDropped"
	tens, three := window.Tumbling(10*ms), window.CountTrigger(3)
	for name, c := range map[string]struct {
		spec           window.Spec
		events, metric string
		want           int64
	}{
		"count trigger":  {tens.Trigger(three), "a1 b1 c1 d1 e1 w9", unfired, 2},
		"count windows":  {window.Count(3), "a b c d x/a x/b !", unfired, 3},
		"drained":        {window.Count(3), "a w9223372036854775807", unfired, 0},
		"global":         {window.Global(), "a b !", unfired, 2},
		"merged":         {window.Session(10 * ms).Trigger(window.NeverTrigger()), "a0 b20 c10 w29", unfired, 3},
		"custom trigger": {tens.Trigger(newWeight(3, 99)), "a1 b1 a1 w9", unfired, 1},
		"late trigger":   {tens.Lateness(ms).Trigger(window.EarlyTrigger(three, three)), "a1 w9 b1 w10", unfired, 1},
		"by the clock":   {tens.ProcessingTime().Trigger(three), "a #10 b !", unfired, 2},
		"gap":            {window.Sliding(ms, 10*ms), "a0 b1 c9", "numUnassignedRecordsDropped", 2},
		"earlier window": {window.Assign(fiscal{}), "w89 a99", "numLateRecordsDropped", 1},
	} {
		t.Run(name, func(t *testing.T) {
			bothBackends(t, func(t *testing.T, disk keyed.KeyValue) {
				play(t, disk, c.spec).send(c.events).wantCount(c.metric, c.want)
			})
		})
	}
}

// A skipped first record must leave neither an empty window nor one without timers.
func TestSkippedRecordsLeaveWindowsIntact(t *testing.T) {
	tens, sessions, early := window.Tumbling(10*time.Second), window.Session(10*time.Second), time.Hour
	for _, spec := range []window.Spec{
		tens, tens.Combine(), tens.EarlyEvery(early), sessions, sessions.EarlyEvery(early),
	} {
		h := streamtest.Operator(t, func(in *stream.Stream[word]) *stream.Stream[window.Result[string, int64]] {
			firstByte := func(w word) int64 { return int64(w.Text[0]) }
			return window.Sums(stream.KeyBy(in, word.key), spec, firstByte).OnError(stream.Skip).UID("it")
		})
		h.SendAt(second(0), word{"k", ""}, word{"k", "a"}, word{"x", ""})
		h.End()
		h.Want(window.Result[string, int64]{Key: "k", Window: window.Window{End: 10_000}, Value: 'a'})
		if n := h.StateEntries("it") + h.Timers("it"); n != 0 {
			t.Errorf("%v: %d state entries and timers are left", spec, n)
		}
	}
}
