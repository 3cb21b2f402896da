package file

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/format/hive"
	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/timetext"
)

// Record is a value with the file that it was read from.
type Record[T any] struct {
	Value T
	// Path is the file's path as the source found it, or its URL without the query.
	Path string
}

// Partition returns the value of the innermost directory column=value in the path, and whether there is one. The value
// of Hive's default partition is empty.
func (r Record[T]) Partition(column string) (string, bool) {
	c, ok := partitionOf(r.Path).Find(func(name string) bool { return name == column })
	return c.Value, ok
}

// WithPath makes a source of this package, or a bulk format such as parquet.Read, tell the file of each record. The
// source's state stays the same.
func WithPath[T any](src stream.Source[T]) stream.Source[Record[T]] {
	errOtherSource := stream.Permanent(errors.New("file.WithPath takes a source that reads files"))
	with := stream.Source[Record[T]]{
		Name: src.Name, Bounded: src.Bounded, Parallelism: src.Parallelism, Faults: src.Faults,
		Enumerate: src.Enumerate, FullListings: src.FullListings, FreshRecords: src.FreshRecords,
	}
	switch {
	case src.OpenSubtask != nil:
		with.OpenSubtask = func(ctx *stream.RuntimeContext) (stream.SubtaskReader[Record[T]], error) {
			subtask, err := src.OpenSubtask(ctx)
			if err != nil {
				return nil, err
			}
			w, ok := subtask.(typedWatcher[T])
			if !ok {
				return nil, errors.Join(errOtherSource, subtask.Close())
			}
			format := w.format
			w.format = func(parts *partReader) splitReader { return pathReader[T]{format(parts)} }
			return typedWatcher[Record[T]](w), nil
		}
	case src.OpenSplit != nil:
		with.OpenSplit = func(ctx *stream.RuntimeContext, split stream.Split) (stream.Reader[Record[T]], error) {
			reader, err := src.OpenSplit(ctx, split)
			if err != nil {
				return nil, err
			}
			r, ok := reader.(*typedReader[T])
			if !ok {
				return nil, errors.Join(errOtherSource, reader.Close())
			}
			return &typedReader[Record[T]]{pathReader[T]{r.splitReader}}, nil
		}
	default:
		with.Faults = []string{errOtherSource.Error()}
	}
	return with
}

type pathReader[T any] struct{ splitReader }

func (r pathReader[T]) read(v any) (int64, stream.Status, error) {
	record := v.(*Record[T])
	ts, status, err := r.splitReader.read(&record.Value)
	record.Path = r.path()
	return ts, status, err
}

func partitionOf(location string) hive.Partition {
	if isRemote(location) {
		if u, err := url.Parse(location); err == nil {
			location = u.Path
		}
	}
	return hive.Parse(location)
}

// partitionField is a field of a record that has the name of a partition column.
type partitionField struct {
	hive.Column
	name  string // in the format
	index []int
}

// partitionFields matches a struct with the partition of a file. tag is the key of the format's struct tags.
func partitionFields(record reflect.Type, tag, location string) (fields []partitionField) {
	partition := partitionOf(location)
	if record = dereference(record); partition == nil || record.Kind() != reflect.Struct {
		return nil
	}
	plain := func(name string) string { return strings.ReplaceAll(name, "_", "") }
	for _, f := range candidateFields(record, tag) {
		if !f.IsExported() || f.Anonymous || f.Tag.Get(tag) == "-" {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get(tag), ",")
		name = cmp.Or(name, f.Name)
		matches := func(column string) bool { return strings.EqualFold(plain(column), plain(name)) }
		if c, ok := partition.Find(matches); ok {
			fields = append(fields, partitionField{c, name, f.Index})
		}
	}
	return fields
}

// candidateFields returns the fields that Go promotes to a struct, and for JSON also those that a tag embeds.
func candidateFields(record reflect.Type, tag string) []reflect.StructField {
	fields := reflect.VisibleFields(record)
	if tag != "json" {
		return fields
	}
	fields = slices.DeleteFunc(fields, jsonfields.Embeds)
	for _, f := range jsonfields.Of(record).Fields {
		isSame := func(other reflect.StructField) bool { return slices.Equal(other.Index, f.Index) }
		if !slices.ContainsFunc(fields, isSame) {
			fields = append(fields, f.StructField)
		}
	}
	return fields
}

func namesOf(fields []partitionField) (names []string) {
	for _, f := range fields {
		names = append(names, f.name)
	}
	return names
}

// of returns the field in the record that v points to. It is invalid if a nil pointer is in the way.
func (f *partitionField) of(v any) reflect.Value {
	record := reflect.ValueOf(v)
	for record.Kind() == reflect.Pointer {
		record = record.Elem()
	}
	if !record.IsValid() {
		return record
	}
	field, _ := record.FieldByIndexErr(f.index)
	return field
}

func (f *partitionField) fill(v any, times *timetext.Parser) error {
	field := f.of(v)
	if !field.IsValid() {
		return fmt.Errorf("the field for partition column %q is behind a nil pointer", f.Name)
	}
	return f.Store(field, times)
}
