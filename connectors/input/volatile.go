package input

import (
	"iter"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Channel adds a source that emits what it receives, and ends when records is closed. The sender must not change what a
// record refers to. After a failure, the records that no checkpoint has are lost.
//
// With job.Resume, a stop first takes what is in the channel's buffer. Closing the channel then ends neither event time
// nor the state, and the next process reads its own channel. A job with only such sources stops when all have ended.
//
// It is meant for embedded jobs. On a cluster, only goroutines of the worker can send to it.
func Channel[T any](env *stream.Env, records <-chan T) *stream.Stream[T] {
	p := (*plan.Plan)(env)
	if records == nil {
		p.Fault("Channel: the channel is nil")
	} else if p.Host() == nil {
		p.Warn("on a cluster, input.Channel reads the channel of the worker's process, not that of the client: " +
			"send records from another process to input.From")
	}
	read := func(ctx *stream.SourceContext[T], closing <-chan struct{}) error {
		for ctx.Context().Err() == nil { // A select alone may go on taking values, which nobody would emit.
			select {
			case record, open := <-records:
				if !open {
					return nil
				}
				ctx.Collect(record)
			case <-closing:
				collectBuffered(ctx, records)
				return nil
			case <-ctx.Context().Done():
			}
		}
		return nil
	}
	return addVolatile(env, "Channel", "a channel gives each value once", read)
}

func collectBuffered[T any](ctx *stream.SourceContext[T], records <-chan T) {
	for range len(records) {
		select {
		case record, open := <-records:
			if open {
				ctx.Collect(record)
			}
		default: // Another receiver has taken it.
		}
	}
}

// Seq adds a source that emits a sequence, and ends with it. It has no position: each attempt ranges over the sequence
// again, on a goroutine of its own. The end of an attempt does not wait for a sequence that blocks. With
// job.Resume, its end is like the closing of a Channel.
func Seq[T any](env *stream.Env, records iter.Seq[T]) *stream.Stream[T] {
	if records == nil {
		(*plan.Plan)(env).Fault("Seq: the sequence is nil")
	}
	read := func(ctx *stream.SourceContext[T], closing <-chan struct{}) error {
		ended := make(chan error, 1) // Nobody may be left to receive.
		go func() {                  // It ends at the next element after the attempt.
			ended <- operators.Catch(func() error {
				records(func(record T) bool {
					ctx.Collect(record)
					return ctx.Context().Err() == nil
				})
				return nil
			})
		}()
		select {
		case err := <-ended:
			return err
		case <-closing:
			return nil
		case <-ctx.Context().Done():
			return nil
		}
	}
	return addVolatile(env, "Seq", "a sequence has no position", read)
}

// addVolatile adds a source that calls read in each attempt. closing is closed when a job that resumes is to stop.
func addVolatile[T any](
	env *stream.Env, name, why string, read func(ctx *stream.SourceContext[T], closing <-chan struct{}) error,
) *stream.Stream[T] {
	p := (*plan.Plan)(env)
	run := runFunc[T](func(ctx *stream.SourceContext[T]) error { return read(ctx, nil) })
	if p.Resumes {
		setReading, closing := p.Intake().Add(), p.Intake().Closing()
		run = func(ctx *stream.SourceContext[T]) error {
			setReading(true)
			if err := read(ctx, closing); err != nil || ctx.Context().Err() != nil {
				return err
			}
			setReading(false)
			<-ctx.Context().Done() // A source that has finished would not be read by the next process.
			return nil
		}
	}
	source := stream.RichSource[T](name, run)
	source.Parallelism, source.Unrepeatable, source.NoEventTime = 1, why, true
	return stream.From(env, source)
}

// runFunc is a stream.RichParallelSourceFunction that watches its context.
type runFunc[T any] func(*stream.SourceContext[T]) error

func (f runFunc[T]) Run(ctx *stream.SourceContext[T]) error {
	if err := f(ctx); err != nil {
		return err
	}
	return ctx.Context().Err() // A cancellation must not pass for the end of the input.
}

func (runFunc[T]) Open(*stream.RuntimeContext) error { return nil }
func (runFunc[T]) Cancel()                           {}
func (runFunc[T]) Close() error                      { return nil }
