package window_test

import (
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
)

// spelled emits what a window holds, and says when it is forgotten.
type spelled struct{}

func (spelled) Process(ctx *window.Context[int, string], words iter.Seq[word]) error {
	var text strings.Builder
	for w := range words {
		text.WriteString(w.Text)
	}
	ctx.Emit(text.String())
	return nil
}

func (spelled) Clear(ctx *window.Context[int, string]) error {
	ctx.Emit("over")
	return nil
}

// second is an event time.
func second(s int64) time.Time { return time.UnixMilli(s * 1000) }

// upgraded is a program that comes back from its checkpoint with other windows. There are two records of one key in them, and event
// time has come to watermark.
func upgraded(t *testing.T, was, now window.Spec, watermark int64) *streamtest.OperatorHarness[word, string] {
	t.Helper()
	spec := was
	h := streamtest.Operator(t, func(in *stream.Stream[word]) *stream.Stream[string] {
		return window.Process(stream.KeyBy(in, func(word) int { return 0 }), spec, window.Processor[int, iter.Seq[word], string](spelled{})).UID("it")
	})
	h.SendAt(second(1), word{Text: "a"})
	h.SendAt(second(5), word{Text: "b"})
	h.Watermark(second(watermark))
	h.Checkpoint()
	spec = now
	h.Crash(0)
	return h
}

// TestOpenWindowsOfAnotherKindAreRefused: nobody would ever find them.
func TestOpenWindowsOfAnotherKindAreRefused(t *testing.T) {
	sessions, hours := window.Session(10*time.Second), window.Tumbling(time.Hour)
	purging := sessions.Trigger(window.PurgingTrigger(window.EventTimeTrigger()))
	for name, c := range map[string]struct {
		was, now window.Spec
		want     string
	}{
		"trigger added to sessions":     {sessions, purging, "the checkpoint has open windows that merge, with the default trigger, and they are windows that merge, with another"},
		"trigger removed from sessions": {purging, sessions, "the checkpoint has open windows that merge, with another trigger"},
		"windows become sessions":       {hours, sessions, "the checkpoint has open windows that do not merge, and"},
		"evictor added":                 {hours, hours.Evictor(window.CountEvictor(9)), "the operator now stores other data with each record"},
		"evictor removed":               {hours.Evictor(window.CountEvictor(9)), hours, "the operator now stores other data with each record"},
	} {
		t.Run(name, func(t *testing.T) { upgraded(t, c.was, c.now, 0).WantError(c.want, "give") })
	}
}

// TestAnotherLatenessIsThatOfOpenWindows, whose timers are those of the one before.
func TestAnotherLatenessIsThatOfOpenWindows(t *testing.T) {
	minute := window.Tumbling(time.Minute)
	longer := upgraded(t, minute, minute.Lateness(time.Minute), 0)
	longer.Watermark(second(60))
	longer.Want("ab")
	longer.SendAt(second(7), word{Text: "c"})
	longer.Want("abc")
	longer.Watermark(second(120))
	longer.Want("over")

	shorter := upgraded(t, minute.Lateness(time.Hour), minute, 0)
	shorter.Watermark(second(60))
	shorter.Want("ab", "over")
	shorter.Watermark(second(7200))
	shorter.Want()

	fired := upgraded(t, minute.Lateness(time.Hour), minute, 60)
	fired.Want("ab")
	fired.Watermark(second(7200))
	fired.Want("over")
}
