package parquet

import (
	"io"
	"reflect"

	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
)

// NewValueReader reads one file for file.Bulk, into a struct type that is made at run time. Next takes a value of that
// type that can be set. Pointers, slices and maps without a column are nil, even if that is so for all fields.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func NewValueReader(record reflect.Type, f io.ReaderAt, size, row int64) (file.BulkReader[reflect.Value], error) {
	r, err := openMatching(matcher{someFields: true}, record, f, size, row)
	return valueReader{r}, err
}

// NewValueWriters returns the function with which file.WriteBulk begins a file of a struct type made at run time.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func NewValueWriters(record reflect.Type) (func(io.Writer) (file.BulkWriter[reflect.Value], error), error) {
	schema, shredder, err := schemaOf(record)
	return func(w io.Writer) (file.BulkWriter[reflect.Value], error) {
		return valueWriter{newWriter(w, schema, shredder)}, nil
	}, err
}

type valueReader struct{ *reader }

func (r valueReader) Next(v *reflect.Value) error { return r.read(*v) }

type valueWriter struct{ *writer }

func (w valueWriter) Write(v *reflect.Value) error { return w.write(*v) }

// UseLayout applies the options of a SQL table, before the first row.
func (w valueWriter) UseLayout(layout parquetfile.Layout) { w.layout = layout }
