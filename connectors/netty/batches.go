package netty

import (
	"context"
	"io"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// BatchFormat describes how the rows of batches of type T, such as columns, are published as records.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
type BatchFormat[T any] struct {
	// Schema is the schema of the records in JSON, as package codec describes it.
	Schema     []byte
	NewEncoder func() BatchEncoder[T]
	// RequestSnapshot makes the topic a table: its records are upserts with a key, and a new subscriber first gets
	// the current rows. It asks the input of a subtask to send them, between a SnapshotBegin and a SnapshotEnd. It is
	// called from any goroutine and must not block.
	RequestSnapshot func(subtask int)
	// ServeReads, if it is set, takes over the connections of clients that read the table's rows instead of
	// subscribing. It runs on a goroutine of the connection, which is closed when ctx ends.
	ServeReads func(ctx context.Context, sink *stream.RuntimeContext, conn io.ReadWriter) error
}

// RowKind distinguishes the rows of a batch from the markers around a snapshot.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
type RowKind uint8

// The kinds of rows.
const (
	Row RowKind = iota
	SnapshotBegin
	SnapshotEnd
)

// BatchEncoder encodes the rows of batches.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
type BatchEncoder[T any] interface {
	Len(v *T) int
	// Encode returns a row as a record, which is valid until the next call. key is nil unless the topic is a table. An
	// error fails the task.
	Encode(v *T, row int) (kind RowKind, record, key []byte, ts int64, err error)
	// Timed reports whether the watermarks of the input apply to the records.
	Timed() bool
}

// encoded is one encoded row of a batch.
type encoded struct{ record, key []byte }

type verbatim struct{}

func (verbatim) Append(dst []byte, v *encoded) []byte { return append(dst, v.record...) }

// BatchSink is like Sink, but publishes the rows of batches. It does not retain a batch after writing it.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func BatchSink[T any](topic string, format BatchFormat[T], opts ...Option) stream.Sink[T] {
	o := newOptions(opts)
	info := o.describe("Sink", topic, format.Schema)
	return stream.DescribeSink(info, func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		s := &NettySink[encoded]{topic: topic, o: o, codec: verbatim{}, schemaJSON: format.Schema}
		if format.RequestSnapshot != nil {
			groups, subtask := ctx.MaxParallelism(), ctx.SubtaskIndex()
			s.key, s.requestSnapshot = "primary key", func() { format.RequestSnapshot(subtask) }
			s.group = func(v *encoded) uint32 { return uint32(core.KeyGroup(codec.Bytes(v.key), groups)) }
		}
		if format.ServeReads != nil {
			s.serveReads = func(running context.Context, conn io.ReadWriter) error {
				return format.ServeReads(running, ctx, conn)
			}
		}
		rows := format.NewEncoder()
		s.epochs, _ = rows.(epochEncoder)
		return stream.RichSink[T](&batchSink[T]{NettySink: s, rows: rows})(ctx)
	})
}

type batchSink[T any] struct {
	*NettySink[encoded]
	rows       BatchEncoder[T]
	row        encoded
	discarding bool
}

// Invoke implements stream.RichParallelSinkFunction.
func (s *batchSink[T]) Invoke(v T) error { return s.WriteTimed(&v, stream.NoTimestamp) }

// BorrowsRecords implements stream.BorrowingWriter.
func (*batchSink[T]) BorrowsRecords() bool { return true }

// WriteTimed implements stream.TimedWriter. Any error fails the task, because an error policy could only drop the rest
// of the batch.
func (s *batchSink[T]) WriteTimed(v *T, _ int64) error {
	for row := range s.rows.Len(v) {
		kind, record, key, ts, err := s.rows.Encode(v, row)
		switch {
		case err != nil || s.discarding:
		case kind == Row:
			s.row = encoded{record, key}
			err = s.NettySink.WriteTimed(&s.row, ts)
		case s.server.inputEnded(): // an attempt restored after the end of input must not add a snapshot
			s.discarding = true
		case kind == SnapshotBegin:
			s.markSnapshot(topicwire.SnapshotBegins)
		default:
			s.markSnapshot(topicwire.SnapshotEnds)
		}
		if err != nil {
			s.ctx.Fail(err)
		}
	}
	return nil
}

// WriteWatermark implements stream.TimedWriter.
func (s *batchSink[T]) WriteWatermark(ts int64) error {
	if !s.rows.Timed() {
		return nil
	}
	return s.NettySink.WriteWatermark(ts)
}

// BatchDecoder collects records into batches of type T. If it has a Lost() method, an AtMostOnce source that has lost
// changes of a table calls that method and continues instead of failing.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
type BatchDecoder[T any] interface {
	// ReaderFor returns a reader that adds records of this schema to the batch and ignores its *T argument. earlier is
	// true if the publisher has since changed its schema.
	ReaderFor(schema []byte, earlier bool) (codec.Reader[T], error)
	// Rows sets *v to the batch, or returns false if it is empty.
	Rows(v *T) bool
	Reset()
}

// BatchSource is like Source, but emits batches of up to maxRows records, without timestamps. With AtMostOnce, its
// subscriber name is unique to the job unless As sets one.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func BatchSource[T any](topic string, maxRows int, newDecoder func() BatchDecoder[T], opts ...Option) stream.Source[T] {
	shared := newOptions(opts)
	described, isDescribed := newDecoder().(describedDecoder)
	if isDescribed {
		shared.reading = described.Reading()
	}
	src := newSource[T](topic, shared)
	src.Open = func(ctx *stream.RuntimeContext) (stream.Reader[T], error) {
		o := *shared
		filling := function.FillingOf(ctx)
		if filling != nil {
			o = o.forRefill(filling.Pins)
		}
		if o.name == "" && o.delivery == AtMostOnce {
			o.name = ctx.JobID().String() + "/" + ctx.OperatorName()
		}
		batches := newDecoder()
		o.epochs, _ = batches.(epochDecoder)
		s, err := openSource[T](ctx, topic, &o)
		if err != nil {
			return nil, err
		}
		s.batches = batches
		return &batchSource[T]{NettySource: s, maxRows: maxRows, filling: filling != nil}, nil
	}
	return src
}

type batchSource[T any] struct {
	*NettySource[T]
	maxRows  int
	filling  bool                                     // the job refills the state of another
	followed map[topicwire.StreamID][]topicwire.Share // read positions of the job whose state this job refills
}

// Next implements stream.Reader. A batch never spans frames, so no watermark falls inside it.
func (s *batchSource[T]) Next(v *T) (int64, stream.Status, error) {
	for {
		s.batches.Reset()
		for rows := 0; rows == 0 || rows < s.maxRows && s.left > 0; rows++ {
			if ts, status, err := s.NettySource.Next(v); status != stream.Record || err != nil {
				if status == stream.Idle && s.filling && !s.reader.Loaded() { // It has not caught up.
					status = stream.Waiting
				}
				return ts, status, err
			}
		}
		if s.batches.Rows(v) {
			return stream.NoTimestamp, stream.Record, nil
		}
	}
}
