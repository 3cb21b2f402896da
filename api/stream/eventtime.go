package stream

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/operators"
	"github.com/flink-go/flink-go/internal/sources"
)

// DefaultIdle is how long a split may be silent before it no longer holds back event time, unless set by
// WatermarkStrategy.Idle.
const DefaultIdle = time.Minute

// WatermarkStrategy says what the event time of a record is and how far event time has come. Make one with Timestamps,
// TimestampsMillis or SourceTime; its methods return a changed copy. As it is, event time never goes back within a
// split: the watermark follows the latest record.
type WatermarkStrategy[T any] struct {
	millis func(*T) int64 // nil: the source's own
	rules  watermarkRules
}

// watermarkRules is the part of a WatermarkStrategy that does not depend on the record type.
type watermarkRules struct {
	sources.Strategy
	made    bool // by one of the functions that make strategies
	delayed bool // OutOfOrder was called
	faults  []string
}

// require notes a fault unless ok, which it returns.
func (r *watermarkRules) require(ok bool, format string, args ...any) bool {
	if !ok {
		r.faults = append(slices.Clip(r.faults), faultText(format, args...))
	}
	return ok
}

// WatermarkGenerator is an own rule for watermarks. Each split of a source has a generator, so that its fields are of
// one split; it runs on the task's goroutine.
//
// A watermark says that no record of an earlier or equal event time will follow. One that is not later than those
// before it is ignored: event time never goes back. operator.MaxWatermark, which means the end of input, counts as the
// instant before it, because more records may follow.
type WatermarkGenerator[T any] interface {
	// OnRecord sees each record of the split before it travels on; ts is its event time. What it emits follows the
	// record at once.
	OnRecord(v *T, ts int64, out *WatermarkOutput)
	// OnPeriodic is called from time to time, see Env.AutoWatermarkInterval.
	OnPeriodic(out *WatermarkOutput)
}

// WatermarkOutput takes what a WatermarkGenerator has to say about its split.
type WatermarkOutput sources.GeneratorOutput

// Emit says that event time has come to watermark, in milliseconds since 1970.
func (o *WatermarkOutput) Emit(watermark int64) { (*sources.GeneratorOutput)(o).Emit(watermark) }

// Idle says that the split does not hold back event time until its next record.
func (o *WatermarkOutput) Idle() { (*sources.GeneratorOutput)(o).Idle() }

// Timestamps takes the event time of a record from the record.
func Timestamps[T any](of func(T) time.Time) WatermarkStrategy[T] {
	if of == nil {
		return TimestampsMillis[T](nil)
	}
	return TimestampsMillis(func(v *T) int64 { return of(*v).UnixMilli() })
}

// TimestampsMillis is Timestamps for records that hold milliseconds since 1970, and without a copy of the record.
func TimestampsMillis[T any](of func(*T) int64) WatermarkStrategy[T] {
	s := SourceTime[T]()
	s.millis, s.rules.SourceTime = of, false
	s.rules.require(of != nil, "the function that gives the timestamps is nil")
	return s
}

// SourceTime keeps the event time that the source gave the record, such as the time of a message in its log. A record
// without one fails the attempt.
func SourceTime[T any]() WatermarkStrategy[T] {
	rules := watermarkRules{Strategy: sources.Strategy{SourceTime: true, Idle: DefaultIdle}, made: true}
	return WatermarkStrategy[T]{rules: rules}
}

// OutOfOrder lets records come up to d later than the latest one: the watermark stays d and a millisecond behind it.
func (s WatermarkStrategy[T]) OutOfOrder(d time.Duration) WatermarkStrategy[T] {
	s.rules.delayed = s.rules.require(d >= 0, "OutOfOrder(%v): want at least 0", d)
	s.rules.Delay = d.Milliseconds()
	if d%time.Millisecond > 0 { // a part of a millisecond counts as one
		s.rules.Delay++
	}
	return s
}

// MaxAhead bounds how far one record may advance the watermark, so that a wrong timestamp does not make all later
// records late. A record more than d ahead of the latest one of its split advances the watermark only when the next
// record confirms the jump, and so does the first record. A record more than d ahead of the wall clock never does. All
// records are still emitted with their own timestamps.
func (s WatermarkStrategy[T]) MaxAhead(d time.Duration) WatermarkStrategy[T] {
	s.rules.require(d >= time.Millisecond, "MaxAhead(%v): want at least 1ms", d)
	s.rules.MaxAhead = d.Milliseconds()
	return s
}

// Punctuated takes watermarks from records that carry them: f returns the watermark that follows v and whether there is
// one.
func (s WatermarkStrategy[T]) Punctuated(f func(v *T, ts int64) (watermark int64, ok bool)) WatermarkStrategy[T] {
	s.rules.require(f != nil, "Punctuated: the function is nil")
	s.rules.NewGenerator = func() sources.Generator { return sources.Generator{Typed: punctuated[T](f)} }
	return s
}

type punctuated[T any] func(v *T, ts int64) (int64, bool)

func (f punctuated[T]) OnRecord(v *T, ts int64, out *WatermarkOutput) {
	if watermark, ok := f(v, ts); ok {
		out.Emit(watermark)
	}
}

func (punctuated[T]) OnPeriodic(*WatermarkOutput) {}

// Generator makes watermarks by an own rule: one generator for each split.
func (s WatermarkStrategy[T]) Generator(generator func() WatermarkGenerator[T]) WatermarkStrategy[T] {
	s.rules.require(generator != nil, "Generator: the function is nil")
	s.rules.NewGenerator = func() sources.Generator { return periodicGenerator(generator()) }
	return s
}

func periodicGenerator(g interface{ OnPeriodic(*WatermarkOutput) }) sources.Generator {
	if IsNil(g) {
		panic(errors.New("the function given to Generator returned nil: want a generator for each split"))
	}
	periodic := func(out *sources.GeneratorOutput) { g.OnPeriodic((*WatermarkOutput)(out)) }
	return sources.Generator{Typed: g, Periodic: periodic}
}

// Idle sets how long a split may be silent before it no longer holds back event time; 0: it holds it back for ever.
// Time that the split could not be read, because what follows is slow or because it is ahead of its group, does not
// count. Records of a split that wakes behind the watermark are late.
func (s WatermarkStrategy[T]) Idle(after time.Duration) WatermarkStrategy[T] {
	s.rules.require(after >= 0, "Idle(%v): want at least 0", after)
	s.rules.Idle = after
	return s
}

// Align stops reading splits while their watermark is more than maxDrift ahead of the earliest in the group: that of
// all splits, in all subtasks, of all sources of the job that name the group. What joins a fast and a slow source then
// keeps little of the fast one. Silent splits do not count once they are idle, nor do those that have ended.
func (s WatermarkStrategy[T]) Align(group string, maxDrift time.Duration) WatermarkStrategy[T] {
	s.rules.require(group != "", "Align: the group has no name")
	s.rules.require(maxDrift >= time.Millisecond, "Align(%s, %v): want a drift of at least 1ms", group, maxDrift)
	s.rules.Group, s.rules.Drift = group, maxDrift.Milliseconds()
	return s
}

// EventTime gives records their event time and the stream its watermarks.
//
// Directly after From it changes the source, as its settings do, and so for all who read it: there is a watermark for
// each split, and that of a subtask is the least of its splits. Settings of what EventTime returns are then those of
// the source. Anywhere else, and the second time, it is an operator: event time and watermarks from further up end
// there. While the operator is chained to the source, as after a Map or Filter, it also has a watermark for each split.
// In another task it cannot tell splits apart, and holds the watermark back while a bounded source has several left.
//
// A watermark follows when event time has moved: at once when there is nothing more to read, but not more often than
// Env.AutoWatermarkInterval says. In mode Batch there is only the last one, at the end: no record is late.
func EventTime[T any](s *Stream[T], strategy WatermarkStrategy[T]) *Stream[T] {
	rules, millis := &strategy.rules, strategy.millis
	rules.check(s.env)
	if n := sourceOf(s.parts); n != nil && n.source.strategy == nil {
		n.source.strategy, n.source.millis = &rules.Strategy, millis
		n.Coordinated = n.Coordinated || rules.Group != ""
		return s
	}
	if rules.Group != "" {
		s.env.fault("EventTime: Align needs splits to stop: call EventTime directly after From")
	}
	n := s.env.add(graph.Transform, eventTimeVerb, eventTimeVerb)
	link(n, 0, s)
	n.emits = operators.Owned
	for _, l := range upstreamOf(n).Links {
		l.Assigners++
	}
	n.New = func(op *operator.Context, outs []any) (operator.Instance, error) {
		ctx, out := newRuntimeContext(op), outs[0].(operator.Node[T])
		host := ctx.sourceHost(reflect.TypeFor[T](), out, func(v any, ts int64) { out.Record(v.(*T), ts) })
		assigner := sources.NewAssigner(host, &rules.Strategy, n.env.pace(), upstreamOf(n))
		o := &eventTimeOperator[T]{user: ctx.user(), out: out, millis: millis, assigner: assigner}
		operators.Bypass(&o.out)
		return operator.Instance{Inputs: []any{operator.Node[T](o)}, Lifecycle: assigner}, nil
	}
	return newStream[T](n)
}

// check reports the faults of the strategy.
func (r *watermarkRules) check(env *Env) {
	const builtIn = "%s belongs to the built-in rule, the strategy has another: Punctuated or Generator"
	r.require(r.made, "the strategy is empty: begin with Timestamps, TimestampsMillis or SourceTime")
	r.require(r.NewGenerator == nil || !r.delayed, builtIn, "OutOfOrder")
	r.require(r.NewGenerator == nil || r.MaxAhead == 0, builtIn, "MaxAhead")
	for _, f := range r.faults {
		env.fault("EventTime: %s", f)
	}
}

// sourceOf returns the source whose main output a stream is, as From returned it, or nil.
func sourceOf(parts []part) *node {
	if len(parts) == 1 && parts[0].node.source != nil && parts[0].output == 0 && parts[0].strategy == "" {
		return parts[0].node
	}
	return nil
}

func (e *Env) pace() sources.Pace {
	return sources.PaceOf(e.watermarkInterval, e.config.RuntimeMode == string(Batch))
}

// AutoWatermarkInterval sets the time between two watermarks of a source or EventTime, as pipeline.auto-watermark-interval
// does. 0 leaves only those that records carry (WatermarkStrategy.Punctuated and OnRecord of a generator). Unless set,
// a watermark is sent when there is nothing more to read, at most every millisecond, and every 5 ms while there is.
func (e *Env) AutoWatermarkInterval(d time.Duration) *Env {
	if d < 0 {
		e.fault("auto watermark interval %v: want at least 0", d)
		return e
	}
	e.watermarkInterval = d
	return e
}
