package window_test

import (
	"testing"
	"time"
	_ "time/tzdata" // for machines without a time zone database

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
)

func TestCalendarWindowsAcrossDSTAndRestores(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	type result = window.Result[string, int64]
	midnight := func(day int) time.Time { return time.Date(2024, time.October, day, 0, 0, 0, 0, berlin) }
	hours := func(from, to int, n int64) result {
		w := window.Window{Start: midnight(from).UnixMilli(), End: midnight(to).UnixMilli()}
		return result{Key: "k", Window: w, Value: n}
	}
	var spec window.Spec
	start := func() *streamtest.OperatorHarness[word, result] {
		h := streamtest.Operator(t, func(in *stream.Stream[word]) *stream.Stream[result] {
			return window.Counts(stream.KeyBy(in, word.key), spec).UID("it")
		})
		for at := midnight(26); at.Before(midnight(29)); at = at.Add(time.Hour) {
			h.SendAt(at, word{Key: "k"})
		}
		h.Checkpoint()
		return h
	}
	for calendar, want := range map[window.Spec][]result{
		window.CalendarDay(berlin):               {hours(26, 27, 24), hours(27, 28, 25), hours(28, 29, 24)},
		window.CalendarWeek(berlin, time.Monday): {hours(21, 28, 49), hours(28, 35, 24)},
		window.CalendarWeek(berlin, time.Sunday): {hours(20, 27, 24), hours(27, 34, 49)},
		window.CalendarMonth(berlin):             {hours(1, 32, 73)},
	} {
		calendar = calendar.Lateness(1000 * time.Hour)
		for _, spec = range []window.Spec{calendar, calendar.Combine(), calendar.Trigger(window.EventTimeTrigger())} {
			h := start()
			h.Crash(2)
			h.Watermark(midnight(40))
			h.Want(want...)
			h.SendAt(midnight(26), word{Key: "k"})
			h.End()
			h.Want(result{Key: "k", Window: want[0].Window, Value: want[0].Value + 1})
		}
	}
	spec = window.CalendarDay(berlin)
	h := start()
	spec = window.CalendarDay(time.UTC)
	h.Crash(0)
	h.WantError("open CalendarDay(Europe/Berlin) windows, and they are CalendarDay(UTC) windows now")
}
