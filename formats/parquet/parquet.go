// Package parquet reads and writes Apache Parquet files through package file.
//
// A record is a struct. Each exported field belongs to the column named by its `parquet` tag, or else to the column of
// its name, which readers match apart from case and underscores. `parquet:"-"` excludes a field. Structs, slices and
// maps nest, and nil is null.
//
// A time.Time is written as a timestamp in microseconds, unless the tag has the option millis, nanos or date. With the
// option local, which may follow a unit, it is written as its clock shows it, without a zone. A time.Duration with the
// option time is a time of day. With the option decimal(PRECISION,SCALE), a string or big.Rat is written as a decimal:
//
//	Price string `parquet:"price,decimal(12,2)"`
//
// Readers take units and scales from the file. This package maps records to columns itself, because the library's
// mapping silently changes times after 2262, decimals of another scale and integers that do not fit.
package parquet

import (
	"io"
	"reflect"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
)

// Read reads Parquet files, each by one subtask, and fetches only the columns of T. A field without a column takes the
// value of a directory column=value in the file's path; without that it must be a pointer. A row with a value that does
// not fit its field follows the error policy. Paths and options are as for file.Lines.
func Read[T any](path string, options ...file.Option) stream.Source[T] {
	source := file.Bulk("Parquet", path, func(f io.ReaderAt, size, row int64) (file.BulkReader[T], error) {
		r, err := openReader(reflect.TypeFor[T](), f, size, row)
		return typedReader[T]{r}, err
	}, options...)
	if _, _, err := schemaOf(reflect.TypeFor[T]()); err != nil {
		source.Faults = append(source.Faults, err.Error())
	}
	return source
}

// Write writes Snappy-compressed Parquet files exactly once. Every checkpoint completes a file. Paths and options are
// as for file.WriteLines. A column whose value is in the directory's name through file.PartitionBy is left out of the
// schema, and stored once in the file's metadata, from which Read takes it.
func Write[T any](dir string, options ...file.SinkOption) stream.Sink[T] {
	schema, shredder, err := schemaOf(reflect.TypeFor[T]())
	if err != nil {
		return stream.DescribeSink[T](stream.SinkInfo{Name: "Parquet", Faults: []string{err.Error()}}, nil)
	}
	return file.WriteBulk(dir, ".parquet", func(w io.Writer) (file.BulkWriter[T], error) {
		return typedWriter[T]{newWriter(w, schema, shredder)}, nil
	}, options...)
}

type typedReader[T any] struct{ *reader }

func (r typedReader[T]) Next(v *T) error { return r.read(reflect.ValueOf(v).Elem()) }

type typedWriter[T any] struct{ *writer }

func (w typedWriter[T]) Write(v *T) error { return w.write(reflect.ValueOf(v).Elem()) }

func fieldsOf(t reflect.Type) []parquetfile.Field { return parquetfile.FieldsOf(t, "parquet") }
