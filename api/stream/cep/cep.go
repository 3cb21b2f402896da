package cep

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/matching"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Select calls f for each match of a pattern in the events of a key. A result has the time at which its match became
// certain: that of an event, or the end of a time limit. The end of the input, or stop --drain, ends all time limits.
func Select[K comparable, T, U any](in *stream.Keyed[K, T], p Pattern[T], f func(m *Match[T]) U) *stream.Stream[U] {
	return apply(in, p, "Select", f, func(ctx *Context[K, U], m *Match[T]) error {
		ctx.Emit(f(m))
		return nil
	})
}

// ProcessFunc is Select with a function that may emit any number of records, to side outputs too. An error fails the
// attempt.
func ProcessFunc[K comparable, T, U any](
	in *stream.Keyed[K, T], p Pattern[T], f func(ctx *Context[K, U], m *Match[T]) error,
) *stream.Stream[U] {
	return apply(in, p, "ProcessFunc", f, f)
}

// Context is passed to the function of ProcessFunc and is valid during the call. It embeds stream.RuntimeContext, and
// OutputTag.Emit accepts it.
type Context[K comparable, U any] struct {
	*stream.RuntimeContext
	stream.SideOutputs
	base *operators.Base
	key  K
	out  U // scratch for Emit
}

// Key is the key of the match.
func (c *Context[K, U]) Key() K { return c.key }

// Timestamp is the event time of what is emitted in milliseconds, or stream.NoTimestamp in processing time.
func (c *Context[K, U]) Timestamp() int64 { return c.base.Timestamp }

// Emit sends v to the main output.
func (c *Context[K, U]) Emit(v U) {
	if c.base.BeginEmit() {
		c.out = v
		c.base.Emit(&c.out, c.base.Timestamp)
		c.base.AllowEmits()
	}
}

// TimedOut returns the partial matches that reached the time limit, each with the end of that limit as its time:
// abandoned := cep.TimedOut[Event](matches). result must come from Select or ProcessFunc.
func TimedOut[T, U any](result *stream.Stream[U]) *stream.Stream[Timeout[T]] {
	if f := flow(result); f.Configurable("TimedOut") != nil {
		if p, ok := f.Made().Definition.(Pattern[T]); !ok {
			f.Fault("TimedOut: the stream is not the result of a pattern over events of type %s", reflect.TypeFor[T]())
		} else if p.sequence.Within == 0 {
			f.Fault("TimedOut: the pattern has no time limit: add Within")
		}
	}
	return stream.SideOutput(result, stream.NewOutputTag[Timeout[T]](matching.TimedOutOutput))
}

// Late returns the events whose time the watermark had already reached: late := cep.Late[Event](matches). result must
// come from Select or ProcessFunc. Late events that the program does not read are reported as dropped.
func Late[T, U any](result *stream.Stream[U]) *stream.Stream[T] {
	return stream.LateOutput("Late", result, 0, stream.NewOutputTag[T](matching.LateOutput))
}

func flow[K comparable, T any](in stream.Input[K, T]) *plan.Stream {
	return stream.Untyped(in).(*plan.Stream) //nolint:staticcheck // It exists for the operator packages of this module.
}

// apply adds the operator. Its verb does not depend on the function, so that a program can switch to the other one.
func apply[K comparable, T, U any](
	in *stream.Keyed[K, T], p Pattern[T], verb string, given any, f func(*Context[K, U], *Match[T]) error,
) *stream.Stream[U] {
	input := flow(in)
	input.RequireFunction(verb, given)
	p.complete()
	for _, text := range p.faults {
		input.Fault("%s: %s", verb, text)
	}
	p.warnOfDelay(input.Plan())
	d := matching.Definition{
		Sequence: p.sequence, ProcessingTime: p.processingTime,
		Partials: reflect.TypeFor[partials[T]](), Waiting: reflect.TypeFor[waiting[T]](),
	}
	spec := operators.Spec{Verb: "Pattern", Output: operators.TypeOf[U](), KeyAtATime: true}
	spec.New = func(b *operators.Base) (operators.Operator, error) {
		ctx := &Context[K, U]{RuntimeContext: b.Runtime, SideOutputs: operators.SidesOf(b), base: b}
		b.GuardEmits()
		matched := func(m *Match[T]) error {
			b.AllowEmits()
			defer b.ForbidEmits()
			return f(ctx, m)
		}
		return matching.New(b, d, newProgram(b, p, matched), &ctx.key), nil
	}
	out := input.Add(spec)
	out.Made().Definition = p
	return (*stream.Stream[U])(out)
}

// warnOfDelay is for a last step that only the time limit can complete.
func (d *definition) warnOfDelay(job *plan.Plan) {
	if len(d.faults) > 0 {
		return
	}
	last := d.sequence.Elements[len(d.sequence.Elements)-1]
	if takesAll(last) {
		job.Warn(fmt.Sprintf("the last step %q of a pattern is Greedy, so a match is reported only when its time limit "+
			"ends: remove Greedy to report it at once, as Flink does", last.Name))
	}
}
