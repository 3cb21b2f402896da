package postgres

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/api/stream"
)

// Append inserts each record as a row, by COPY. Columns without a field get their defaults. Rows are committed in
// batches and may be repeated after a failure, unless [ExactlyOnce] is set.
func Append[T any](dsn, table string, options ...AppendOption) stream.Sink[T] {
	record := reflect.TypeFor[T]()
	c := newConfig(record, dsn, table, options)
	return describeSink(c, record, func(w *writer) (stream.Writer[T], error) {
		rows := &copier{
			writer: w, scratch: make([]byte, 0, 256),
			statement: fmt.Sprintf("COPY %s (%s) FROM STDIN", w.table.name, list(w.encoder.columns)),
		}
		if c.exactlyOnce == "" {
			return appendWriter[T]{rows}, nil
		}
		transactions, err := openTwoPhase(rows)
		return twoPhaseWriter[T]{transactions}, err
	})
}

// copier collects rows in COPY's text format.
type copier struct {
	*writer
	statement string
	rows      []byte
	scratch   []byte
}

// add appends a whole row or, after an error, nothing.
func (c *copier) add(record reflect.Value) error {
	rows := c.rows
	for i := range c.encoder.columns {
		value, err := c.encoder.append(c.scratch[:0], record, i)
		if err != nil {
			return c.config.failed(err)
		}
		if value != nil {
			c.scratch = value
		}
		if i > 0 {
			rows = append(rows, '\t')
		}
		rows = appendCopyText(rows, value)
	}
	c.rows = append(rows, '\n')
	return nil
}

func (c *copier) full() bool { return len(c.rows) >= batchBytes }

// Flush implements stream.Writer.
func (c *copier) Flush() error {
	if len(c.rows) == 0 || c.err != nil {
		return c.err
	}
	_, err := c.conn.PgConn().CopyFrom(c.rt.Context(), bytes.NewReader(c.rows), c.statement)
	c.rows = c.rows[:0]
	return c.lose(err)
}

var copyEscapes = [256]byte{'\\': '\\', '\t': 't', '\n': 'n', '\r': 'r'}

func appendCopyText(dst, value []byte) []byte {
	if value == nil {
		return append(dst, `\N`...)
	}
	start := 0
	for i, b := range value {
		if escape := copyEscapes[b]; escape != 0 {
			dst = append(append(dst, value[start:i]...), '\\', escape)
			start = i + 1
		}
	}
	return append(dst, value[start:]...)
}

type appendWriter[T any] struct{ *copier }

func (w appendWriter[T]) Write(v *T) error {
	if err := w.add(reflect.ValueOf(v).Elem()); err != nil || !w.full() {
		return err
	}
	return w.Flush()
}
