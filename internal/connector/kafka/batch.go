package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/refill"
)

// maxRowBytes ends a batch of rows when its records have this size.
const maxRowBytes = 512 << 10

// BatchFormat describes records whose rows are read in batches of type T, such as columns.
type BatchFormat[T any] struct {
	MaxRows    int // of a batch
	NewDecoder func() BatchDecoder[T]
	SkipBad    bool // records that cannot be decoded are counted and left out, but never for formats.ErrUnavailable
}

// BatchDecoder gathers the rows of some records. One serves all partitions of a subtask. If it or a BatchEncoder has a
// method UseContext(context.Context), that is called first, with a context that ends with the subtask.
type BatchDecoder[T any] interface {
	// Add adds the rows of a message, which it borrows, or none if it fails. It returns how many there are since Reset.
	// The bytes of the key and value never change, so rows may refer to them.
	Add(m *RawMessage) (rows int, err error)
	// Rows sets *v to the rows [from, to).
	Rows(v *T, from, to int)
	Reset()
}

// BulkDecoder is a BatchDecoder that is faster with many messages at once, if each of them is one row.
type BulkDecoder interface {
	// Stage takes a message as Add does, but only for the next AddStaged. It may refuse it.
	Stage(m *RawMessage) bool
	// AddStaged adds the rows of the first n staged messages. The others are left to Add.
	AddStaged() (n int)
}

// TargetChecker is a BatchDecoder that a filling job asks to check the records of its target.
type TargetChecker interface {
	CheckTarget(context.Context, *refill.Filling)
}

// RecordAttributes are what a Kafka record has besides its message. A decoder of batches with a method
// UseAttributes(*RecordAttributes) first gets the place where those of each message are while it is added.
type RecordAttributes struct {
	TimestampType string // CreateTime, LogAppendTime or NoTimestampType
	LeaderEpoch   int32  // negative if the record's format has none
}

const createTime, logAppendTime = "CreateTime", "LogAppendTime"

var timestampTypes = [...]string{"NoTimestampType", createTime, logAppendTime} // from -1 on

func withContext[C any](ctx context.Context, codec C) C {
	if user, ok := any(codec).(interface{ UseContext(context.Context) }); ok {
		user.UseContext(ctx)
	}
	return codec
}

// ReadBatches is like ReadMessages for batches of rows. A batch has what one partition had without waiting, and no
// timestamp.
func ReadBatches[T any](config SourceConfig, format BatchFormat[T]) stream.Source[T] {
	format.MaxRows = max(format.MaxRows, 1)
	src := newSource[T](&config, format.NewDecoder == nil, false, nil)
	src.FreshRecords = false
	src.OpenSubtask = func(ctx *stream.RuntimeContext) (stream.SubtaskReader[T], error) {
		c, err := newConsumer(ctx, &config, false)
		if err != nil {
			return nil, err
		}
		d := &decoding[T]{format: format, decoder: withContext(ctx.Context(), format.NewDecoder())}
		if user, ok := d.decoder.(interface {
			UseAttributes(*RecordAttributes)
		}); ok {
			user.UseAttributes(&d.attributes)
		}
		if checker, ok := d.decoder.(TargetChecker); ok && c.filling {
			checker.CheckTarget(ctx.Context(), function.FillingOf(ctx))
		}
		d.bulk, _ = d.decoder.(BulkDecoder)
		return &batchSubtask[T]{c, d}, nil
	}
	return src
}

type batchSubtask[T any] struct {
	*consumer
	decoding *decoding[T]
}

// decoding is what the partitions of a subtask share, so that its memory does not grow with their number.
type decoding[T any] struct {
	format     BatchFormat[T]
	decoder    BatchDecoder[T]
	bulk       BulkDecoder // the decoder, or nil
	attributes RecordAttributes
	bytes      int // of the records since Reset
}

// begunRecord is a record that did not fit into a batch. It is a part of the position while that is not behind it.
type begunRecord struct {
	Offset int64 `json:"begunOffset,omitempty"`
	Rows   int   `json:"begunRows,omitempty"` // that were read
}

func (s *batchSubtask[T]) OpenSplit(split stream.Split) (stream.Reader[T], error) {
	r := &batchReader[T]{decoding: s.decoding}
	if split.Position != nil {
		if err := json.Unmarshal(split.Position, &r.begun); err != nil {
			return nil, fmt.Errorf("position in split %s: %w", split.ID, err)
		}
	}
	var err error
	if r.partition, err = s.open(split); err != nil {
		return nil, err
	}
	return r, nil
}

type batchReader[T any] struct {
	*partition
	*decoding[T]
	begun  begunRecord
	singly int // records for Add before the next are staged
}

func (r *batchReader[T]) Next(v *T) (int64, stream.Status, error) {
	r.decoder.Reset()
	r.bytes = 0
	for from, to := 0, 0; ; {
		if to += r.addInBulk(r.format.MaxRows - (to - from)); to-from == r.format.MaxRows ||
			to > from && r.bytes >= maxRowBytes {
			return stream.NoTimestamp, r.emit(v, from, to), nil
		}
		record, status := r.nextRecord()
		if record == nil && to == from {
			r.ended = status == stream.End
			return 0, status, nil
		}
		if record == nil {
			return stream.NoTimestamp, r.emit(v, from, to), nil
		}
		r.attributes, r.bytes = r.batch.RecordAttributes, r.bytes+record.size
		rows, err := r.decoder.Add(&record.RawMessage)
		if err == nil && record.Offset == r.begun.Offset && to == 0 {
			from = min(max(r.begun.Rows, 0), rows)
		}
		switch {
		case err != nil && r.format.SkipBad && !errors.Is(err, formats.ErrUnavailable):
			r.consumer.task.ReportMalformed(1, undecodable(record, err))
		case err != nil && to == from:
			return 0, stream.Record, undecodable(record, err)
		case err != nil:
			r.rewind(r.before)
			return stream.NoTimestamp, r.emit(v, from, to), nil //nolint:nilerr // the next call reports it
		case rows-from < r.format.MaxRows:
			to = rows
		default:
			if rows-from > r.format.MaxRows {
				r.rewind(r.before)
				r.begun = begunRecord{record.Offset, from + r.format.MaxRows - to}
			}
			return stream.NoTimestamp, r.emit(v, from, from+r.format.MaxRows), nil
		}
	}
}

// addInBulk adds up to room records of the current chunk, each of which is one row, and returns their number.
func (r *batchReader[T]) addInBulk(room int) int {
	if r.singly > 0 {
		r.singly--
		return 0
	}
	// A refill must not look ahead: a partition that has met its limit counts as read up to there.
	if r.bulk == nil || r.following != nil || r.begun.Rows > 0 && r.position.Offset <= r.begun.Offset {
		return 0
	}
	staged, first := 0, bookmark{r.cursor, r.position.Offset, r.position.Epoch}
	for staged < room && r.bytes < maxRowBytes && r.cursor.batch < len(r.current.batches) {
		record, _ := r.nextRecord()
		if record == nil {
			break
		}
		if r.attributes = r.batch.RecordAttributes; !r.bulk.Stage(&record.RawMessage) {
			r.rewind(r.before)
			break
		}
		staged, r.bytes = staged+1, r.bytes+record.size
	}
	if staged == 0 {
		return 0
	}
	n := r.bulk.AddStaged()
	if n < staged {
		r.rewind(first)
		for range n {
			r.nextRecord()
		}
		r.singly = staged - n - 1 // so no record is staged twice
	}
	return n
}

func (r *batchReader[T]) emit(v *T, from, to int) stream.Status {
	r.decoder.Rows(v, from, to)
	return stream.Record
}

// Position implements stream.Positioner.
func (r *batchReader[T]) Position() ([]byte, error) {
	if r.position.Offset > r.begun.Offset {
		r.begun = begunRecord{}
	}
	return json.Marshal(struct {
		position
		begunRecord
	}{r.stored(), r.begun})
}

// BatchEncoder makes a message of each row of a batch. One that keeps operator state is a stream.CheckpointedFunction,
// and gets its subtask through a method UseTask(*stream.RuntimeContext).
type BatchEncoder[T any] interface {
	Len(v *T) int
	// Message returns the message of a row, which is valid until the next call. An error fails the task.
	Message(v *T, row int) (*RawMessage, error)
}

// WriteBatches is like WriteMessages for the rows of batches, which it borrows. Each subtask calls newEncoder.
func WriteBatches[T any](config SinkConfig, newEncoder func() BatchEncoder[T]) stream.Sink[T] {
	info := config.describe(config.faults(false))
	return stream.DescribeSink(info, func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		p, err := openProducer(ctx, &config)
		if err != nil {
			return nil, err
		}
		encoder := withContext(ctx.Context(), newEncoder())
		if user, ok := encoder.(interface{ UseTask(*stream.RuntimeContext) }); ok {
			user.UseTask(ctx)
		}
		w := &batchWriter[T]{producer: p, encoder: encoder, topics: topicChooser{config: &config}}
		if config.ExactlyOnce {
			return transactionalBatchWriter[T]{w, p.transactions}, nil
		}
		return w, nil
	})
}

type batchWriter[T any] struct {
	*producer
	encoder BatchEncoder[T]
	topics  topicChooser
}

type transactionalBatchWriter[T any] struct {
	*batchWriter[T]
	twoPhase
}

// SnapshotState implements stream.CheckpointedFunction.
func (w *batchWriter[T]) SnapshotState(ctx *stream.SnapshotContext) error {
	if stateful, ok := w.encoder.(stream.CheckpointedFunction); ok {
		if err := stateful.SnapshotState(ctx); err != nil {
			return err
		}
	}
	return w.producer.SnapshotState(ctx)
}

// Write fails the attempt on any error, because a policy could only drop the rest of the batch.
func (w *batchWriter[T]) Write(v *T) error {
	now := time.Now() // the sender would read the clock for each message
	for row := range w.encoder.Len(v) {
		m, err := w.encoder.Message(v, row)
		if err == nil {
			err = w.send(&w.record, stream.NoTimestamp, w.refer(m, now))
		}
		if err != nil {
			w.fail(err)
			return context.Cause(w.ctx)
		}
	}
	return nil
}

// refer makes w.record refer to the bytes of a message.
func (w *batchWriter[T]) refer(m *RawMessage, now time.Time) error {
	r := &w.record
	r.Key, r.Value, r.Timestamp = nullIf(m.NoKey, m.Key), nullIf(m.Tombstone, m.Value), m.Time
	if m.Time.IsZero() {
		r.Timestamp = now
	}
	r.Headers = r.Headers[:0]
	for _, h := range m.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	return w.topics.address(r, m.Topic, m.Partition)
}

// nullIf returns nil only if null is set.
func nullIf(null bool, b []byte) []byte {
	if null {
		return nil
	} else if b == nil {
		return []byte{}
	}
	return b
}
