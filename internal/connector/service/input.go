package service

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// Input describes a pushed input.
type Input[T any] struct {
	Name string
	Host any            // see plan.Plan.Host
	ID   func(T) string // nil if records have none
	// Remembers is how long the operator after the source drops a repeated ID.
	Remembers time.Duration
	// Timestamps is plan.Node.TimestampFunctions of the stream that the program gets.
	Timestamps func() []any
}

// Source returns the source, which has one subtask so that the records of a call keep their order.
func (in *Input[T]) Source() stream.Source[T] {
	name := servicewire.Name{Kind: servicewire.Input, Text: in.Name}
	shape, badType := servicewire.ShapeOf(reflect.TypeFor[T]())
	open := func(ctx *stream.RuntimeContext) (stream.Reader[T], error) {
		if err := checkPosition(ctx, name); err != nil {
			return nil, err
		}
		decode := func(body string) (any, error) { return decodeChecked(body, in.check) }
		q := newQueue(newEndpoint(function.Operator(ctx)), decode)
		if err := q.open(in.Host, name, servicewire.Description{Value: shape, Remembers: in.Remembers}, q); err != nil {
			_ = q.Close() // It cannot fail.
			return nil, err
		}
		return &inputReader[T]{queue: q}, nil
	}
	return stream.Source[T]{
		Name: "Input " + in.Name, Parallelism: 1, Faults: faults(name.Check(), badType),
		FreshRecords: true, NoEventTime: true, Open: open,
	}
}

func newQueue(e *endpoint, decode func(string) (any, error)) *queue {
	q := &queue{endpoint: e, decode: decode, account: memory.Open(e.life, "records that wait for their checkpoint")}
	e.op.Services.Completions.Listen(q.release) // A task under backpressure is late to read its notifications.
	return q
}

// position is the state of an input. It is a stored format.
type position struct {
	Format int        `json:"format"`
	Job    core.JobID `json:"job"`
}

const positionFormat = 1

// checkPosition refuses state that is not that of an input.
func checkPosition(ctx *stream.RuntimeContext, name servicewire.Name) error {
	if ctx.RestoredPosition() == nil {
		return nil
	}
	var p position
	if json.Unmarshal(ctx.RestoredPosition(), &p) != nil || p.Format != positionFormat {
		return stream.Permanent(fmt.Errorf("the state of %s is of another source, or of a later release", name))
	}
	return nil
}

// Position implements stream.Positioner.
func (q *queue) Position() ([]byte, error) { return json.Marshal(position{positionFormat, q.op.Job}) }

// SnapshotState implements stream.CheckpointedFunction.
func (q *queue) SnapshotState(ctx *stream.SnapshotContext) error {
	q.noteBarrier(q.tokenOf(function.BarrierOf(ctx)))
	return nil
}

// NotifyCheckpointComplete implements stream.CheckpointListener.
func (q *queue) NotifyCheckpointComplete(checkpoint int64) error {
	q.release(checkpoint)
	return nil
}

// Close fails the calls that wait.
func (q *queue) Close() error {
	q.close()
	q.account.Close()
	return nil
}

// inputReader is a sources.PushReader, so that no barrier divides the records of a call.
type inputReader[T any] struct {
	*queue
	records []T  // the rest of the current call
	pausing bool // a barrier waits for those
}

func (r *inputReader[T]) Next(v *T) (int64, stream.Status, error) {
	for len(r.records) == 0 {
		if r.pausing {
			r.wake() // The next call follows the barrier.
			return 0, stream.Idle, nil
		}
		var ok bool
		r.records, ok = r.take().([]T)
		if !ok {
			return 0, stream.Idle, nil
		}
	}
	*v, r.records = r.records[0], r.records[1:]
	return stream.NoTimestamp, stream.Record, nil
}

func (r *inputReader[T]) PauseQueue() bool {
	r.pausing = len(r.records) > 0
	return !r.pausing
}

func (r *inputReader[T]) ResumeQueue() {}

func (r *inputReader[T]) Function() any { return r.queue }
