package iceberg

import (
	"errors"
	"maps"
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/iceberg"
	"github.com/flink-go/flink-go/internal/connector/iceberg/icebergsink"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// Append adds each record to a table, exactly once. Each checkpoint makes one commit for all subtasks, and so does the
// end of a bounded input. A table with identifier fields gets upserts, for which Append needs parallelism 1.
//
// The sink creates a missing table and its namespace, and adds missing columns. A field without a tag then gets a name
// such as customer_id. Pointers, slices and maps make columns that may be null. The sink also merges its small files,
// and expires its snapshots.
func Append[T any](catalog Catalog, table string, options ...WriteOption) stream.Sink[T] {
	config, record := configure(catalog, table, reflect.TypeFor[T](), nil, options)
	return icebergsink.New(config, func(v *T, rows *icebergsink.Rows) error {
		return record.Write(rows, reflect.ValueOf(v).Elem(), false)
	})
}

// Upsert is like [Append], but each record replaces the row that has its key, in whichever partition. key names columns
// or fields, and becomes the identifier fields of a new table. The sink sends the records of a key to one subtask, so
// they keep their order if they come from one.
func Upsert[T any](catalog Catalog, table string, key []string, options ...WriteOption) stream.Sink[T] {
	config, record := configureKeyed(catalog, table, reflect.TypeFor[T](), key, options)
	config.ByKey = byKey(record, func(v any) any { return v })
	return icebergsink.New(config, func(v *T, rows *icebergsink.Rows) error {
		return record.Write(rows, reflect.ValueOf(v).Elem(), false)
	})
}

// Mirror is like [Upsert] for the changes of another table, which may also delete. A Truncate, or an Update whose
// Before has another key, needs parallelism 1: with more it fails the job, which can then be restored with that.
func Mirror[T any](
	catalog Catalog, table string, key []string, options ...WriteOption,
) stream.Sink[changelog.Change[T]] {
	config, record := configureKeyed(catalog, table, reflect.TypeFor[T](), key, options)
	config.ByKey = byKey(record, func(v any) any { return &v.(*changelog.Change[T]).Row })
	return icebergsink.New(config, func(c *changelog.Change[T], rows *icebergsink.Rows) error {
		return record.Apply(rows, c.Op, reflect.ValueOf(&c.Row).Elem(), reflect.ValueOf(c.Before).Elem())
	})
}

// WriteOption is an option of [Append], [Upsert] and [Mirror].
type WriteOption func(*writeConfig)

type writeConfig struct {
	icebergsink.Config
	partitioning []string
}

// PartitionBy partitions a new table. A term is a column, or one of year(c), month(c), day(c), hour(c), bucket(n, c)
// and truncate(n, c). A table that exists keeps its partitioning.
func PartitionBy(terms ...string) WriteOption { return func(c *writeConfig) { c.partitioning = terms } }

// Properties are those of a new table, such as format-version. A table that exists keeps its own.
func Properties(properties map[string]string) WriteOption {
	return func(c *writeConfig) { c.Properties = maps.Clone(properties) }
}

// Overwrite replaces the partitions that get a record, or all rows of a table without partitions, in one commit. It
// needs a batch job without checkpoints.
func Overwrite() WriteOption { return func(c *writeConfig) { c.Overwrite = true } }

// CommitInterval lets the rows of several checkpoints wait for one commit, which follows the last by at least this
// time. A savepoint, the end of the job and a restore commit at once.
func CommitInterval(interval time.Duration) WriteOption {
	return func(c *writeConfig) { c.CommitInterval = interval }
}

// BufferMemory sets the bytes of rows that a subtask holds before it writes files. The default is 64 MiB.
// What exceeds its share of the worker's memory waits on local disk, or is written early.
func BufferMemory(bytes int64) WriteOption { return func(c *writeConfig) { c.BufferMemory = bytes } }

// IndexMemory limits the memory for the index of the table's keys, whose rest is on local disk. The default is 2 GiB.
// The index takes less in a small worker.
func IndexMemory(bytes int64) WriteOption { return func(c *writeConfig) { c.IndexMemory = bytes } }

func configure(
	catalog Catalog, table string, t reflect.Type, key []string, options []WriteOption,
) (icebergsink.Config, *icebergsink.Record) {
	c := writeConfig{Catalog: catalog.config, IgnoresUnderscores: true}
	for _, apply := range options {
		apply(&c)
	}
	name, nameErr := iceberg.ParseName(table)
	record, err := icebergsink.NewRecord(t, key)
	if c.Table = name; err == nil {
		c.Schema = record.Schema
		c.Spec, err = record.Spec(c.partitioning)
	}
	if err := errors.Join(nameErr, err); err != nil {
		c.Faults = append(c.Faults, err.Error())
	}
	return c.Config, record
}

func configureKeyed(
	catalog Catalog, table string, t reflect.Type, key []string, options []WriteOption,
) (icebergsink.Config, *icebergsink.Record) {
	config, record := configure(catalog, table, t, key, options)
	if len(key) == 0 {
		config.Faults = append(config.Faults, "the key has no column: name one, or use Append")
	}
	return config, record
}

// byKey partitions records by the key of the struct that row points to.
func byKey(record *icebergsink.Record, row func(any) any) *operators.Key {
	return &operators.Key{Type: reflect.TypeFor[uint64](), Select: func(key, v any) {
		*key.(*uint64) = record.KeyHash(reflect.ValueOf(row(v)).Elem())
	}}
}
