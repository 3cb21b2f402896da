package operators

import (
	"context"
	"fmt"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// Writer is an open writer of a sink. It also has the method Write of a recordWriter.
type Writer interface {
	Flush() error
	Close() error
}

// Adapter is embedded by a Writer that wraps a function object, which has the optional methods in its place.
type Adapter struct{ Object any }

func (a Adapter) adapted() any { return a.Object }

// The methods of writers that the sink looks for. api/stream documents them. P is a pointer to a record, see
// records.Output.
type (
	recordWriter[P any] interface{ Write(v P) error }
	timedWriter[P any]  interface {
		WriteTimed(v P, ts int64) error
		watermarkWriter
	}
	watermarkWriter interface {
		WriteWatermark(ts int64) error
		WriteIdle() error
	}
	latencyWriter interface{ WriteLatency(*operator.LatencyMarker) }
	patientWriter interface{ Unfinished() bool }
	finisher      interface{ Finish() error }
	transactional interface {
		Prepare() ([]function.Prepared, error)
		Commit(ctx context.Context, t function.Transaction) error
	}
	transactionAborter interface {
		AbortTransaction(ctx context.Context, t function.Transaction) error
	}
	checkpointPreparer interface {
		PrepareCheckpoint(checkpoint int64) ([]function.Prepared, error)
	}
)

// Stager is a Writer whose output a committer makes visible for all subtasks at once. That is a second sink, with
// parallelism 1, which reads the main output of this one.
type Stager interface {
	// Stage makes the records since its last call durable, and emits what the committer must know of them. It is called
	// before each checkpoint and after the last record.
	Stage(emit func([]byte)) error
}

// earlyPublisher is a transactional writer whose output can become visible without Prepare. Any goroutine asks it.
type earlyPublisher interface{ PublishesEarly() bool }

// Resolved is a Writer with its optional methods. Whoever drives a writer calls them through it, so that the same rules
// hold everywhere.
type Resolved struct {
	Writer
	// Stager is nil if the writer is none.
	Stager Stager

	object any // the writer, or the function object that it adapts

	// Each of these is nil if the object lacks the methods.
	flusher  interface{ Flush() error }
	finisher finisher
	latency  latencyWriter
	patient  patientWriter
	tx       transactional
	preparer checkpointPreparer
	aborter  transactionAborter
	early    earlyPublisher
	onDemand function.OnDemand
}

// Resolve finds the optional methods of a writer.
func Resolve(w Writer) *Resolved {
	r := &Resolved{Writer: w, object: w}
	adapter, ok := w.(interface{ adapted() any })
	if ok {
		r.object = adapter.adapted()
	}
	r.finisher, _ = w.(finisher) // An adapter has a Finish of its own.
	r.Stager, _ = r.object.(Stager)
	r.flusher, _ = r.object.(interface{ Flush() error })
	r.latency, _ = r.object.(latencyWriter)
	r.patient, _ = r.object.(patientWriter)
	r.tx, _ = r.object.(transactional)
	r.preparer, _ = r.object.(checkpointPreparer)
	r.aborter, _ = r.object.(transactionAborter)
	r.early, _ = r.object.(earlyPublisher)
	r.onDemand, _ = r.object.(function.OnDemand)
	return r
}

// Finish has the writer write what it has held back, if it has that method.
func (r *Resolved) Finish() error {
	if r.finisher == nil {
		return nil
	}
	return r.finisher.Finish()
}

// Transactional reports whether Prepare and Commit may be called.
func (r *Resolved) Transactional() bool { return r.tx != nil }

// Prepare ends the open transactions for a checkpoint, which is 0 at the end of a job without checkpoints.
func (r *Resolved) Prepare(checkpoint int64) (prepared []function.Prepared, err error) {
	if r.preparer != nil {
		prepared, err = r.preparer.PrepareCheckpoint(checkpoint)
	} else {
		prepared, err = r.tx.Prepare()
	}
	if err != nil {
		return nil, fmt.Errorf("prepare: %w", err)
	}
	return prepared, nil
}

// Commit commits a prepared transaction. It may run beside the other methods.
func (r *Resolved) Commit(ctx context.Context, t function.Transaction) error {
	return r.tx.Commit(ctx, t)
}
