package stream

import (
	"time"

	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/operators"
)

// BroadcastProcessor is a Processor beside which every subtask gets all records of a second stream: rules that change
// while the job runs. What it keeps of them is a state.Broadcast, which Process can read and ProcessBroadcast can
// change. It may have the same optional methods as a Processor.
type BroadcastProcessor[K comparable, A, B, U any] interface {
	Process(ctx *Context[K, U], v A) error
	ProcessBroadcast(ctx *BroadcastContext[K, U], v B) error
}

// BroadcastProcess runs an object on the records of a stream, or of a keyed stream, and on those of rules, each of
// which goes to every subtask. Records of the two have no order between them, except in mode Batch, where all rules
// come first.
func BroadcastProcess[K comparable, A, B, U any](in Input[K, A], rules *Stream[B], p BroadcastProcessor[K, A, B, U]) *Stream[U] {
	spec := operators.Spec{Verb: "BroadcastProcess", Second: Broadcast(rules).flow(), Order: operators.SecondFirst}
	return process(in.flow(), spec, p, func(ctx *Context[K, U], f *operators.ProcessFunction) {
		p, rulesCtx := f.Object.(BroadcastProcessor[K, A, B, U]), &BroadcastContext[K, U]{ctx.RuntimeContext, ctx}
		f.First = func(v any) error { return p.Process(ctx, *v.(*A)) }
		f.Second = func(v any) error { return p.ProcessBroadcast(rulesCtx, *v.(*B)) }
	})
}

// BroadcastContext is what a BroadcastProcessor may use while it processes a record of the second stream, besides the
// RuntimeContext. It has no key, and it alone can change a state.Broadcast. It is valid during the call only.
type BroadcastContext[K comparable, U any] struct {
	*RuntimeContext
	ctx *Context[K, U]
}

// Emit sends v to the main output, with the event time of the record.
func (c *BroadcastContext[K, U]) Emit(v U) { c.ctx.Emit(v) }

// Timestamp is as Context.Timestamp.
func (c *BroadcastContext[K, U]) Timestamp() int64 { return c.ctx.Timestamp() }

// EventTime is as Context.EventTime.
func (c *BroadcastContext[K, U]) EventTime() time.Time { return c.ctx.EventTime() }

// Watermark is as Context.Watermark.
func (c *BroadcastContext[K, U]) Watermark() int64 { return c.ctx.Watermark() }

// BroadcastSide implements state.BroadcastWriter.
func (c *BroadcastContext[K, U]) BroadcastSide() {}

func (c *BroadcastContext[K, U]) outputs() *operators.Base { return c.ctx.base }

// ForEachKey calls f for every key of this subtask that has something in s, a state that State lists, with a context
// in which it is the current key: Flink's applyToKeyedState. f may change all state of the key and set timers. The order
// of the keys is not defined.
func (c *BroadcastContext[K, U]) ForEachKey(s state.Descriptor, f func(ctx *Context[K, U]) error) error {
	return c.ctx.process.ForEachKey(s.Name(), func() error { return f(c.ctx) })
}
