package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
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
	// Timestamps is plan.Node.TimestampPaths of the stream that the program gets.
	Timestamps func() []plan.TimestampPath
}

// Source returns the source, which has one subtask so that the records of a call keep their order.
func (in *Input[T]) Source() stream.Source[T] {
	name := servicewire.Name{Kind: servicewire.Input, Text: in.Name}
	shape, badType := servicewire.ShapeOf(reflect.TypeFor[T]())
	open := func(ctx *stream.RuntimeContext) (stream.Reader[T], error) {
		if err := checkPosition(ctx, name); err != nil {
			return nil, err
		}
		check := in.checker()
		decode := func(body string) (any, error) { return decodeChecked(body, check) }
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

// decodeChecked runs outside the task, so that a bad record fails its call and not the job.
func decodeChecked[T any](body string, check func(T) error) (any, error) {
	var records []T
	err := operators.Catch(func() (err error) {
		records, err = servicewire.DecodeRecords[T](strings.NewReader(body), false)
		for i, record := range records {
			if err := check(record); err != nil {
				return fmt.Errorf("record %d %w", i+1, err)
			}
		}
		return err
	})
	if err != nil && servicewire.CodeOf(err) == 0 {
		err = servicewire.Invalid.Because("%v", err)
	}
	return records, err
}

// Check says why the input would refuse a record, in words that follow "the record". It passes one of another type.
func (in *Input[T]) Check(record any) error {
	typed, ok := record.(T)
	if !ok {
		return nil
	}
	return in.checker()(typed)
}

func (in *Input[T]) checker() func(T) error {
	paths := in.Timestamps()
	return func(record T) error {
		if in.ID != nil && in.ID(record) == "" {
			return errors.New("has no ID")
		}
		for _, path := range paths { // Such a record would be acknowledged, and then dropped as late.
			if passes(record, path.Filters) && lacksTime(record, path.Timestamps) {
				return errors.New("has no event time: set the field that the job's Timestamps reads")
			}
		}
		return nil
	}
}

func passes[T any](record T, filters []any) bool {
	defer func() { _ = recover() }() // The filter's error policy decides about a record that makes it panic.
	for _, filter := range filters {
		keeps, _ := apply[bool](filter, record)
		if !keeps {
			return false
		}
	}
	return true
}

func lacksTime[T any](record T, timestamps any) bool {
	at, isTime := apply[time.Time](timestamps, record)
	millis, _ := apply[int64](timestamps, record)
	return isTime && at.IsZero() || time.UnixMilli(millis).IsZero()
}

// apply calls a function that takes a record, or a pointer to it, and returns an R. It reports false for any other.
func apply[R, T any](function any, record T) (result R, ok bool) {
	switch f := function.(type) {
	case func(T) R:
		return f(record), true
	case func(*T) R:
		return f(new(record)), true
	}
	return result, false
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
