package file

import (
	"errors"
	"fmt"
	"io"

	"github.com/flink-go/flink-go/api/stream"
)

// BulkReader reads the rows of one file in a format that needs random access, such as Parquet.
type BulkReader[T any] interface {
	// Next replaces *v with the next row, which shares no memory with earlier ones. It returns io.EOF after the last. A
	// *stream.BadRecord counts as one row and follows the error policy; any other error ends the file.
	Next(v *T) error
	Close() error
}

// Bulk reads files in a bulk format, each by one subtask. open returns a reader that starts at the given row, counted
// from 0. On an object store every ReadAt is a request. name is shown in plans. Paths are as for Lines.
func Bulk[T any](
	name, path string, open func(f io.ReaderAt, size, row int64) (BulkReader[T], error), opts ...Option,
) stream.Source[T] {
	c := newConfig(path, opts)
	c.whole = true
	return sourceOf[T](c, name, func(parts partReader) splitReader {
		return &bulkReader[T]{partReader: parts, openRows: open}
	})
}

type bulkReader[T any] struct {
	partReader
	openRows func(f io.ReaderAt, size, row int64) (BulkReader[T], error)
	rows     BulkReader[T]
	row      int64
}

func (r *bulkReader[T]) read(v any) (int64, stream.Status, error) {
	for {
		var err error
		if r.rows == nil {
			if err = r.next(); errors.Is(err, errNoMoreParts) {
				return 0, stream.End, nil
			}
			if err == nil {
				r.row = max(r.resumed(), 0)
				if r.rows, err = r.openRows(r.open.file, r.open.Size, r.row); err == nil {
					continue
				}
				r.rows, err = nil, fmt.Errorf("%s: %w", r.open.Path, err)
			}
			err = r.bad(err)
		} else {
			r.row++
			if err = r.rows.Next(v.(*T)); err == nil {
				return stream.NoTimestamp, stream.Record, nil
			}
			if bad, ok := errors.AsType[*stream.BadRecord](err); ok {
				err = r.badRecord(fmt.Errorf("%s, row %d: %w", r.open.Path, r.row, bad.Err), string(bad.Raw))
			} else if _ = r.Close(); err == io.EOF { //nolint:errorlint // a wrapped one is a truncated file
				err = nil
			} else {
				err = r.bad(fmt.Errorf("row %d: %w", r.row, err))
			}
		}
		if err != nil {
			return 0, 0, err
		}
	}
}

func (r *bulkReader[T]) Position() ([]byte, error) { return r.position(r.rows != nil, r.row) }

func (r *bulkReader[T]) Close() error {
	if r.rows != nil {
		_ = r.rows.Close()
		r.rows = nil
	}
	return r.partReader.Close()
}

// BulkWriter writes the rows of one part file in a format that ends with a footer, such as Parquet.
type BulkWriter[T any] interface {
	// Write adds a row. It may keep a copy of *v. An error fails the task.
	Write(v *T) error
	// Close writes what is buffered and the footer.
	Close() error
}

// WriteBulk writes part files in a bulk format. create is called for each of them. RollSize counts the bytes that have
// reached w. Files are as for WriteLines.
func WriteBulk[T any](
	dir, suffix string, create func(w io.Writer) (BulkWriter[T], error), opts ...SinkOption,
) stream.Sink[T] {
	c := &sinkConfig{dir: dir, rollSize: DefaultRollSize, suffix: suffix}
	for _, o := range opts {
		o(c)
	}
	return func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		p, err := openParts(ctx, c, nil)
		if err != nil {
			return nil, err
		}
		return &bulkWriter[T]{parts: p, create: create}, nil
	}
}

type bulkWriter[T any] struct {
	*parts
	create func(w io.Writer) (BulkWriter[T], error)
	rows   BulkWriter[T]
}

type partBuffer struct{ *parts }

func (b partBuffer) Write(p []byte) (int, error) {
	b.buf = append(b.buf, p...)
	return len(p), nil
}

func (w *bulkWriter[T]) Write(v *T) (err error) {
	if err := w.begin(); err != nil {
		return err
	}
	if w.footer == nil {
		if w.rows, err = w.create(partBuffer{w.parts}); err != nil {
			return w.fail(err)
		}
		w.footer = w.rows
	}
	if err := w.rows.Write(v); err != nil {
		return w.fail(err)
	}
	return w.end()
}
