package mysqlcdc

import (
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dbbuffer"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// Row is a change or a row of the snapshot. The bytes of its values are never overwritten.
type Row struct {
	Op              changelog.Op
	Reader          int // an index of Config.Tables
	Database, Table string
	Columns         []mysql.Column
	// Values and Before are as in changelog.Change. They may have further values after those of Columns.
	Values, Before [][]byte
	Committed      int64 // in milliseconds since 1970; 0 for a row of the snapshot
	// Remnant marks the Delete that follows an Update whose error was skipped: the old row is gone all the same.
	Remnant bool
}

// BatchDecoder gathers rows in batches of type T, such as columns.
type BatchDecoder[T any] interface {
	// Add adds a row, or nothing if it fails. It reports whether the batch is full. An error follows the error policy,
	// unless it is stream.Permanent.
	Add(r *Row) (full bool, err error)
	// Take sets *v to the batch and begins the next, or returns false if it is empty.
	Take(v *T) bool
}

func newSource[T any](c *Config, wrap func(*reader) stream.Reader[T]) stream.Source[T] {
	name := "MySQL changes"
	if len(c.Tables) == 1 {
		name += " of " + c.Tables[0].Name
	}
	return stream.Source[T]{
		Name: name, Parallelism: 1, Bounded: c.Start.Mode == SnapshotOnly, ResolvesStart: c.resolvesStart(),
		Open: func(ctx *stream.RuntimeContext) (stream.Reader[T], error) {
			r, err := openReader(ctx, ctx.Log(), c, ctx.RestoredPosition())
			if err != nil {
				return nil, err
			}
			r.epochs = dblog.JoinEpochs(ctx, r.stamp)
			r.addMetrics(ctx)
			return wrap(r), nil
		},
	}
}

// Batches returns a source of batches, which have no timestamp.
func Batches[T any](c Config, newDecoder func() BatchDecoder[T]) stream.Source[T] {
	return newSource(&c, func(r *reader) stream.Reader[T] { return &batchReader[T]{reader: r, decoder: newDecoder()} })
}

type batchReader[T any] struct {
	*reader
	decoder BatchDecoder[T]
	row     Row
}

// Next fills a batch from the records at hand. A bad row waits until those before it are emitted.
func (r *batchReader[T]) Next(v *T) (int64, stream.Status, error) {
	for text := 0; ; {
		next, status, err := r.peek()
		full := false
		if next != nil {
			t := next.shape.table
			r.row = Row{
				next.op, t.reader, t.Database, t.Name, next.shape.columns, next.values, next.before, next.time, next.remnant,
			}
			if full, err = r.decoder.Add(&r.row); err == nil {
				text += dbbuffer.Text(next.values) + dbbuffer.Text(next.before)
				if r.advance(); !full && text < dbbuffer.MaxRecordText {
					continue
				}
			}
		}
		if r.decoder.Take(v) {
			return stream.NoTimestamp, stream.Record, nil
		}
		if next == nil {
			return 0, status, err
		}
		if text = 0; err == nil { // The decoder has skipped all rows.
			continue
		}
		if err = next.failed(err); next.op == changelog.Update {
			next.op, next.values, next.before, next.remnant, r.isPast = changelog.Delete, next.before, nil, true, true
		} else {
			r.advance()
		}
		return 0, status, err
	}
}
