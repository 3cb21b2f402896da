package stream

import (
	"errors"
	"time"

	"github.com/flink-go/flink-go/internal/engine/sources"
)

// DefaultIdle is the default idleness timeout: the time without records after which a split stops holding back the
// watermark. See WatermarkStrategy.Idle.
const DefaultIdle = time.Minute

// WatermarkStrategy assigns timestamps and generates watermarks. Create one with Timestamps, TimestampsMillis or
// SourceTime; its methods return a modified copy. By default it expects ascending timestamps within each split.
type WatermarkStrategy[T any] struct {
	millis func(*T) int64 // nil: the source's own
	rules  *watermarkRules
}

// WatermarkGenerator generates custom watermarks. Each split of a source has its own generator, which runs on the
// task's goroutine.
//
// A watermark declares that no record with an earlier or equal timestamp will follow. One that does not advance is
// ignored. operator.MaxWatermark, which marks the end of input, is lowered by one, because more records may follow.
type WatermarkGenerator[T any] interface {
	// OnRecord is called with each record of the split and its timestamp, before the record goes downstream. A
	// watermark that it emits directly follows the record.
	OnRecord(v *T, ts int64, out *WatermarkOutput)
	// OnPeriodic is called periodically; see Env.AutoWatermarkInterval.
	OnPeriodic(out *WatermarkOutput)
}

// WatermarkOutput receives the watermarks and idleness of a WatermarkGenerator's split. Emit(watermark int64) advances
// the watermark, in Unix milliseconds. After Idle(), the split does not hold back the watermark until its next record.
type WatermarkOutput = sources.GeneratorOutput

// Timestamps extracts the event time from each record.
func Timestamps[T any](of func(T) time.Time) WatermarkStrategy[T] {
	if of == nil {
		return TimestampsMillis[T](nil)
	}
	s := TimestampsMillis(func(v *T) int64 { return of(*v).UnixMilli() })
	s.rules.Function = of
	return s
}

// TimestampsMillis is Timestamps for Unix milliseconds, without copying the record.
func TimestampsMillis[T any](of func(*T) int64) WatermarkStrategy[T] {
	s := SourceTime[T]()
	s.millis, s.rules.Function, s.rules.SourceTime = of, of, false
	s.rules.require(of != nil, "the function that gives the timestamps is nil")
	return s
}

// SourceTime keeps the event time that the source gave the record, such as the time of a message in its log. A record
// without one fails the attempt.
func SourceTime[T any]() WatermarkStrategy[T] {
	rules := &watermarkRules{SourceTime: true, Idle: DefaultIdle, made: true}
	return WatermarkStrategy[T]{rules: rules}
}

// OutOfOrder sets bounded out-of-orderness: the watermark trails the highest timestamp by d plus one millisecond.
func (s WatermarkStrategy[T]) OutOfOrder(d time.Duration) WatermarkStrategy[T] {
	s.rules = s.rules.withDelay(d)
	return s
}

// MaxAhead bounds how far one record may advance the watermark, so that a wrong timestamp does not make all later
// records late. A record more than d ahead of the latest one of its split advances the watermark only when the next
// record confirms the jump, and so does the first record. A record more than d ahead of the wall clock never does. All
// records are still emitted with their own timestamps.
//
// Without it, only the records of a pushed input have a bound: one minute ahead of the wall clock.
func (s WatermarkStrategy[T]) MaxAhead(d time.Duration) WatermarkStrategy[T] {
	s.rules = s.rules.withMaxAhead(d)
	return s
}

// Punctuated takes watermarks from records that carry them: f returns the watermark that follows v and whether there is
// one.
func (s WatermarkStrategy[T]) Punctuated(f func(v *T, ts int64) (watermark int64, ok bool)) WatermarkStrategy[T] {
	s.rules = s.rules.withGenerator("Punctuated", f, func() sources.Generator {
		return sources.Generator{Typed: punctuated[T](f)}
	})
	return s
}

type punctuated[T any] func(v *T, ts int64) (int64, bool)

func (f punctuated[T]) OnRecord(v *T, ts int64, out *WatermarkOutput) {
	if watermark, ok := f(v, ts); ok {
		out.Emit(watermark)
	}
}

func (punctuated[T]) OnPeriodic(*WatermarkOutput) {}

// Generator uses a custom WatermarkGenerator, one per split.
func (s WatermarkStrategy[T]) Generator(generator func() WatermarkGenerator[T]) WatermarkStrategy[T] {
	s.rules = s.rules.withGenerator("Generator", generator, func() sources.Generator {
		return periodicGenerator(generator())
	})
	return s
}

func periodicGenerator(g interface{ OnPeriodic(*WatermarkOutput) }) sources.Generator {
	if IsNil(g) {
		panic(errors.New("the function given to Generator returned nil: want a generator for each split"))
	}
	return sources.Generator{Typed: g, Periodic: g.OnPeriodic}
}

// Idle sets the idleness timeout, after which a split without records stops holding back the watermark; 0 disables it.
// Backpressure and alignment pauses do not count. If the split resumes behind the watermark, its records are late.
func (s WatermarkStrategy[T]) Idle(after time.Duration) WatermarkStrategy[T] {
	s.rules = s.rules.withIdle(after)
	return s
}

// Align enables watermark alignment. It pauses each split whose watermark is more than maxDrift ahead of the minimum
// over all splits of the sources in the group. This bounds the state of an operator that joins a fast and a slow
// source. Idle and ended splits do not count.
func (s WatermarkStrategy[T]) Align(group string, maxDrift time.Duration) WatermarkStrategy[T] {
	s.rules = s.rules.withAlignment(group, maxDrift)
	return s
}

// EventTime assigns timestamps and generates watermarks.
//
// Directly after From it becomes part of the source, for all its consumers, and settings on the result apply to the
// source. Each split then has a watermark, and a subtask emits the minimum.
//
// Elsewhere, or when applied a second time, it is an operator that replaces upstream timestamps and watermarks. While
// chained to the source, as after a Map or Filter, it still has a watermark per split. In another task it cannot tell
// splits apart, and holds the watermark back while a bounded source has several left.
//
// A new watermark is emitted as soon as no records are ready, and before a record that is late for it; see
// Env.AutoWatermarkInterval. Batch mode emits only the final watermark, so no record is late.
func EventTime[T any](s *Stream[T], strategy WatermarkStrategy[T]) *Stream[T] {
	if adjust, _ := s.flow().SourceWatermarks().(func(WatermarkStrategy[T]) WatermarkStrategy[T]); adjust != nil {
		strategy = adjust(strategy)
	}
	rules := strategy.rules.clone()
	rules.check(s.flow().Plan())
	rules.Millis = strategy.millis
	return (*Stream[T])(s.flow().EventTime(&rules.Strategy, sources.NewEventTime[*T]))
}

// AutoWatermarkInterval sets the time between watermarks, like pipeline.auto-watermark-interval. 0 leaves only
// punctuated watermarks, from WatermarkStrategy.Punctuated or a generator's OnRecord. By default a watermark is emitted
// when no records are ready, at most every millisecond, and every 5 ms during a backlog. It is also emitted before a
// record that is late for it. With an interval it is not, so which records are late depends on timing.
func (e *Env) AutoWatermarkInterval(d time.Duration) *Env {
	if d < 0 {
		e.fault("auto watermark interval %v: want at least 0", d)
		return e
	}
	e.plan().SetWatermarkInterval(d)
	return e
}
