package stream

import (
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/operators"
)

// Sink opens one subtask's end of where records go. Connectors are such functions or return one; a generic function
// needs no type argument: stream.To(counts, stdio.Print). It runs on the task's goroutine when the task starts.
type Sink[T any] func(ctx *RuntimeContext) (Writer[T], error)

// Writer writes the records of one subtask. All methods run on the task's goroutine; an error fails the attempt. One
// that is nothing else writes at least once: what came after the last checkpoint before a failure comes again. See
// Transactional for exactly once, and CheckpointedFunction for one that keeps state.
type Writer[T any] interface {
	// Write takes one record. The pointer is valid during the call only; a copy of *v may be kept.
	Write(v *T) error
	// Flush makes what was written visible as far as the sink ever does that before Finish. It is called when the
	// task has nothing else to do, before each checkpoint unless the Writer is Transactional, and after the last record.
	Flush() error
	// Close frees what Write uses. It is called once, also after a failure or a cancellation, when what is not
	// flushed may be lost.
	Close() error
}

// Finisher is for a Writer that has something to complete after the last record of a bounded input, such as moving
// a file to its final name. Finish follows the last Flush; it is not called after a failure or a cancellation.
type Finisher interface {
	Finish() error
}

// BorrowingWriter is for a Writer, or the object of RichSink, that neither changes a record nor keeps its slices, maps
// and pointers after Write, such as one that encodes it at once. Returning true saves a deep copy of each record.
type BorrowingWriter interface {
	BorrowsRecords() bool
}

// TimedWriter is for a Writer, or the object of RichSink, that passes event time on, such as to another job.
type TimedWriter[T any] interface {
	// WriteTimed is called in place of Write. ts is the event time in milliseconds, or NoTimestamp.
	WriteTimed(v *T, ts int64) error
	// WriteWatermark says that no record of an earlier or equal event time will follow.
	WriteWatermark(ts int64) error
	// WriteIdle says that event time need not wait for this subtask until its next record or watermark.
	WriteIdle() error
}

// LatencyWriter is for a TimedWriter that takes latency markers on, too, behind the records that it has.
type LatencyWriter interface {
	WriteLatency(m *operator.LatencyMarker)
}

// PatientWriter is for a Writer, or the object of RichSink, that has something to do after the last record and checkpoint, such as to
// wait for who reads it. While Unfinished is true the task goes on with checkpoints and does not end. It is asked again whenever a function
// given to RuntimeContext.Run has run. An attempt that begins after the last record calls Finish again. In a job without checkpoints Finish has to wait instead.
type PatientWriter interface {
	Unfinished() bool
}

// To writes a stream to a sink: an end of the program.
func To[T any](s *Stream[T], sink Sink[T]) *StreamSink {
	var n *node
	n = s.flow().consume(graph.Sink, "To", nil, func(b *operators.Base) (operator.Instance, error) {
		return operators.Sink[T](b, func() (operators.Writer, error) {
			w, err := sink(n.sinkContext(b))
			return withOptionalMethods(operators.Writer{Output: w, Object: w}), err
		}), nil
	})
	return n.describeSink(sinkInfo(sink))
}

func (n *node) describeSink(info SinkInfo) *StreamSink {
	n.Name, n.Emission = cleanName(info.Name, "Sink"), operator.EmissionOne
	for _, f := range info.Faults {
		n.fault("sink %q: %s", n.Name, f)
	}
	if info.Claim != "" {
		n.env.claims = append(n.env.claims, info.Claim)
	}
	return &StreamSink{n}
}

func (n *node) sinkContext(b *operators.Base) *RuntimeContext {
	ctx := b.Runtime.(*RuntimeContext)
	ctx.claims = n.env.claims
	return ctx
}

func withOptionalMethods(w operators.Writer) operators.Writer {
	if wrapper, ok := w.Output.(interface{ object() any }); ok {
		w.Object = wrapper.object()
	}
	if t, ok := w.Object.(Transactional); ok {
		w.Transactional = twoPhaseCommit{t}
	}
	return w
}
