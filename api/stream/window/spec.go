package window

import (
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/windowing"
)

// Spec says which windows there are and when they fire. Its methods return a changed copy. What is wrong with it is
// reported by the verb that uses it.
type Spec struct{ impl windowing.Spec }

// Tumbling is windows of one size, one after the other.
func Tumbling(size time.Duration) Spec {
	return Spec{windowing.Spec{Shape: windowing.Tumbling, Size: size, Slide: size}}
}

// Sliding is windows of one size that begin every slide: overlapping if slide is smaller than size, with gaps if it
// is larger. Records in gaps belong to no window and are reported as dropped.
func Sliding(size, slide time.Duration) Spec {
	return Spec{windowing.Spec{Shape: windowing.Sliding, Size: size, Slide: slide}}
}

// CalendarDay is the days of a time zone. A day lasts from the first instant of its date to that of the next date, so
// it has 23 or 25 hours when daylight saving time changes. Where midnight is skipped the day starts when the clocks
// jump, and where it is repeated, at the first one. time.Local is refused, because it differs between machines.
func CalendarDay(loc *time.Location) Spec {
	return Spec{windowing.Spec{Shape: windowing.CalendarDay, Calendar: windowing.Calendar{Location: loc}}}
}

// CalendarWeek is the weeks of a time zone that start on the weekday first: time.Monday for ISO weeks. See CalendarDay.
func CalendarWeek(loc *time.Location, first time.Weekday) Spec {
	calendar := windowing.Calendar{Location: loc, FirstDay: first}
	return Spec{windowing.Spec{Shape: windowing.CalendarWeek, Calendar: calendar}}
}

// CalendarMonth is the months of a time zone. See CalendarDay.
func CalendarMonth(loc *time.Location) Spec {
	return Spec{windowing.Spec{Shape: windowing.CalendarMonth, Calendar: windowing.Calendar{Location: loc}}}
}

// Session is windows of activity: a session of a key grows as long as no two records are more than gap apart. It ends
// gap after its last record, and a record at just that time still belongs to it.
func Session(gap time.Duration) Spec {
	return Spec{windowing.Spec{Shape: windowing.Session, Size: gap}}
}

// SessionBy is Session with a gap that depends on the record. T must be the record type of the input.
func SessionBy[T any](gap func(v *T) time.Duration) Spec {
	described := windowing.Spec{Shape: windowing.SessionBy}
	if gap != nil {
		described.Gap = &windowing.Gap{
			Record: reflect.TypeFor[T](),
			Of:     func(v any) time.Duration { return gap(v.(*T)) },
		}
	}
	return Spec{described}
}

// Global is one window of all records, which never fires unless a trigger says so.
func Global() Spec { return Spec{windowing.Spec{Shape: windowing.Global}} }

// Count is windows of n records of a key, one after the other. What is left at the end of input has no result and is
// reported as dropped.
func Count(n int) Spec {
	return Spec{windowing.Spec{Shape: windowing.Count, Count: int64(n), Step: int64(n)}}
}

// CountSliding fires each time that slide more records of a key have come, with the last size of them.
func CountSliding(size, slide int) Spec {
	return Spec{windowing.Spec{Shape: windowing.CountSliding, Count: int64(size), Step: int64(slide)}}
}

// Assigner gives records their windows: for windows that no function of this package makes. One object serves all
// subtasks.
type Assigner interface {
	// Assign appends the windows of a record to dst. v points to it: a *T of the stream's record type T, valid during
	// the call. ts is its event time in milliseconds since 1970, or when it came if the Spec says ProcessingTime.
	Assign(dst []Window, v any, ts int64) []Window
	// Merges tells whether windows of a key that overlap or touch become one, as sessions do.
	Merges() bool
}

// Assign is windows that an Assigner makes.
func Assign(a Assigner) Spec {
	described := windowing.Spec{Shape: windowing.Custom}
	if !stream.IsNil(a) {
		described.Assigner = customAssigner{a}
	}
	return Spec{described}
}

// Offset moves the start of tumbling or sliding windows: Tumbling(24*time.Hour).Offset(-8*time.Hour) is the days of
// UTC+8. Its size must be less than that of the slide.
func (s Spec) Offset(d time.Duration) Spec {
	s.impl.Offset, s.impl.HasOffset = d, true
	return s
}

// Lateness keeps windows for d of event time after they have fired, for records that come late. The default is 0.
func (s Spec) Lateness(d time.Duration) Spec {
	s.impl.Lateness, s.impl.HasLateness = d, true
	return s
}

// ProcessingTime makes windows of the time at which records come, by the clock of the machine. Event time and
// watermarks do not count.
func (s Spec) ProcessingTime() Spec {
	s.impl.Processing = true
	return s
}

// EarlyEvery fires open windows every d, of the time that the windows are in, with what they have so far, besides at
// their end.
func (s Spec) EarlyEvery(d time.Duration) Spec {
	s.impl.Early, s.impl.HasEarly = d, true
	return s
}

// Combine aggregates in two phases: each subtask before the exchange adds up its own records, slice by slice, and
// sends one accumulator per key and slice. That saves most of the exchange where keys repeat, above all between
// machines and where few keys have most records; where they hardly repeat it costs. Results are the same. Within
// the allowed lateness, a window fires once more per accumulator, not per record.
func (s Spec) Combine() Spec {
	s.impl.Combine = true
	return s
}

// Trigger replaces the trigger that windows of this kind have: EventTimeTrigger, ProcessingTimeTrigger,
// CountTrigger for CountSliding, that and PurgingTrigger for Count, NeverTrigger for Global.
func (s Spec) Trigger(t Trigger) Spec {
	s.impl.Trigger, s.impl.HasTrigger = importTrigger(t), true
	return s
}

// Evictor removes records from windows when they fire. The windows then keep all of their records, also for an
// aggregate.
func (s Spec) Evictor(e Evictor) Spec {
	s.impl.Evictor, s.impl.HasEvictor = importEvictor(e), true
	return s
}

func (s Spec) String() string { return s.impl.String() }
