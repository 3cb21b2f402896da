package streamtest_test

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream/streamtest"
)

func TestStateEntriesAndTimersAreCounted(t *testing.T) {
	h := streamtest.New(t, watch, streamtest.Parallelism(2))
	want := func(n int) {
		t.Helper()
		all, named, timers := h.StateEntries("silence"), h.StateEntries("silence", "last-seen"), h.Timers("silence")
		if all != n || named != n || timers != n {
			t.Errorf("%d entries, %d in last-seen and %d timers, want %d of each", all, named, timers, n)
		}
	}
	want(0)
	h.Send("beats", Beat{"pump", start}, Beat{"fan", start}, Beat{"valve", start}, Beat{"fan", start.Add(time.Minute)})
	want(3)
	h.Checkpoint()
	h.Crash(3)
	want(3)
	h.Watermark("beats", start.Add(10*time.Minute))
	h.WantUnordered("alerts", Alert{"pump", start}, Alert{"valve", start}) // in UTC, where timers are in local time
	want(1)
	h.End()
	h.Want("alerts", Alert{"fan", start.Add(time.Minute)})
	want(0)
}
