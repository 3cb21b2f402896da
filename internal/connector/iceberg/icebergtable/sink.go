package icebergtable

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/iceberg"
	"github.com/flink-go/flink-go/internal/connector/iceberg/icebergsink"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

var sinkOptions = option.Declare("iceberg sink", "These may also be properties of a table in a catalog.",
	free(option.Integer("write-parallelism", "", 1, 1<<15, "The same as `sink.parallelism`")),
	free(option.Flag("upsert-enabled", "", "It changes nothing, because a primary key always means upserts")),
	free(option.Size("target-file-size-bytes", "", "The size at which a file ends. Unset: the table's "+
		"`write.target-file-size-bytes`, or 512 MB")),
	free(option.Choice("compression-codec", "", "Unset: the table's `write.parquet.compression-codec`, or `zstd`",
		"zstd", "snappy", "gzip", "brotli", "lz4", "uncompressed")),
	free(option.Size("sink.buffer-memory", "64 MB", "The rows that a subtask holds before it writes files; not "+
		"in Flink")),
	free(option.Size("sink.index-memory", "2 GB", "The most memory for the index of the keys, whose rest is on local "+
		"disk; not in Flink")),
	free(option.Duration("sink.commit-interval", "0 s", "The least time between the commits of periodic checkpoints; "+
		"not in Flink")),
	option.Harmless("each subtask writes its own files, and small ones are merged", "distribution-mode=none",
		"range-distribution-*"),
	option.Harmless("files are always written as Parquet", "write-format=parquet"),
	option.Harmless("the fastest level is used", "compression-level", "compression-strategy"),
	option.Harmless("the sink merges its files and expires its snapshots", "compaction-enabled=true",
		"flink-maintenance.*"),
	option.Refused("write INSERT OVERWRITE", "overwrite-enabled=false"),
)

type sinkSettings struct {
	parallelism               int
	wantsUpserts              bool
	overrides                 map[string]string
	bufferMemory, indexMemory int64
	commitInterval            time.Duration
}

func readSinkOptions(o *option.Values) sinkSettings {
	s := sinkSettings{
		parallelism: int(o.Integer("write-parallelism")), wantsUpserts: o.Flag("upsert-enabled"),
		overrides:    map[string]string{icebergsink.CompressionProperty: o.Choice("compression-codec")},
		bufferMemory: o.Size("sink.buffer-memory"), indexMemory: o.Size("sink.index-memory"),
		commitInterval: o.Duration("sink.commit-interval"),
	}
	if size := o.Size("target-file-size-bytes"); size > 0 {
		s.overrides[icebergsink.FileSizeProperty] = strconv.FormatInt(size, 10)
	}
	return s
}

func (t *table) Sink(overwrite bool) (*connect.Sink, error) {
	switch {
	case t.branch != "":
		return nil, option.Errorf("branch", "only the main branch can be written: remove the option 'branch'")
	case t.sink.wantsUpserts && len(t.PrimaryKey) == 0:
		return nil, option.Errorf("upsert-enabled", "upserts need a key: declare a PRIMARY KEY for table `%s`", t.Name)
	}
	schema, err := t.newSchema()
	if err != nil {
		return nil, err
	}
	partitioning, err := t.spec(schema)
	if err != nil {
		return nil, err
	}
	config := icebergsink.Config{
		Catalog: t.server.config(), Table: t.qualified(), FromCatalog: t.mustExist, Overrides: t.sink.overrides,
		Schema: schema, Spec: partitioning, Properties: t.properties,
		Overwrite: overwrite, Omitted: t.Omitted, Static: map[string]ice.Literal{},
		BufferMemory: t.sink.bufferMemory, IndexMemory: t.sink.indexMemory, CommitInterval: t.sink.commitInterval,
	}
	for name, value := range t.StaticPartition {
		column, _ := fieldNamed(schema.Fields(), name)
		if literal := literalOf(column.Type, value); literal != nil || value.Null {
			config.Static[name] = literal
		}
	}
	s := &connect.Sink{Open: icebergsink.New(config, t.encode), Parallelism: t.sink.parallelism, ExactlyOnce: true}
	if len(t.PrimaryKey) > 0 {
		s.Changes = connect.Upsert
	}
	place := t.Place()
	s.Directory = &connect.Directory{Path: place.Name + " at " + place.Address, Overwrites: overwrite}
	return s, nil
}

func (t *table) Target() connect.Target {
	return connect.Target{HasRows: t.hasRows, Present: t.present}
}

// hasRows takes a table that the sink has yet to create for empty.
func (t *table) hasRows(ctx context.Context) (found bool, err error) {
	err = t.withLoaded(ctx, func(loaded *iceberg.Table) error {
		files, err := loaded.Plan(ctx, loaded.Head(""), loaded.Schema(), nil)
		found = len(files) > 0
		return err
	})
	if errors.Is(err, connect.ErrMissing) {
		return false, nil
	}
	return found, err
}

// present reads the current rows, whatever the table's options for reading say.
func (t *table) present(string) (stream.Source[vector.Batch], error) {
	if !t.mustExist { // Otherwise its types are the stored ones.
		declared, stored := *t.Table, *t
		declared.Columns = slices.Clone(t.Columns)
		for i := range declared.Columns {
			declared.Columns[i].Type = widest(declared.Columns[i].Type)
		}
		stored.Table = &declared
		t = &stored
	}
	source := t.read(iceberg.Scan{Catalog: t.server.config(), Table: t.qualified()}, t.AllColumns())
	enumerate := source.Enumerate
	source.Enumerate = func(ctx *stream.RuntimeContext, found func(...stream.Split)) error {
		// The table and its new columns exist only once the sink has opened.
		if function.FillingOf(ctx) != nil {
			return nil
		}
		return enumerate(ctx, found)
	}
	return source, nil
}

// widest returns the type with the most values that a vector holds in the same way. The rows that a refill compares are
// from an earlier query, so they may lack a NOT NULL column, or have longer values.
func widest(t types.Type) types.Type {
	switch t.NotNull = false; {
	case t.IsInteger():
		t.Kind = types.BigInt
	case t.IsFloat():
		t.Kind = types.Double
	case t.IsText():
		t = types.String()
	case t.Kind == types.Varbinary:
		t = types.Bytes()
	case t.IsTimestamp() || t.Kind == types.Time:
		t.Precision = microseconds
	case t.Kind == types.Decimal && t.Precision <= types.MaxShortDecimal:
		t.Precision = types.MaxShortDecimal
	case t.Kind == types.Decimal:
		t.Precision = types.MaxDecimal
	case t.Kind == types.Row:
		t.Fields = slices.Clone(t.Fields)
		for i := range t.Fields {
			t.Fields[i].Type = widest(t.Fields[i].Type)
		}
	case t.Key != nil:
		t.Key, t.Elem = new(widest(*t.Key)), new(widest(*t.Elem))
	case t.Elem != nil:
		t.Elem = new(widest(*t.Elem))
	}
	return t
}

func (t *table) encode(b *vector.Batch, rows *icebergsink.Rows) error {
	for row := range b.Len {
		for _, f := range rows.Begin(b.Op(row).Retracts()) {
			encodeValue(rows, f, 0, &t.Columns[f.Index].Type, b.Columns[f.Index].Get(row))
		}
		if err := rows.End(); err != nil {
			return err
		}
	}
	return nil
}

func encodeValue(rows *icebergsink.Rows, f *icebergsink.Field, repetition int, t *types.Type, x vector.Value) {
	switch {
	case x.Null:
		rows.Null(f, repetition)
	case t.Kind >= types.Char && t.Kind <= types.Varbinary:
		rows.Bytes(f, repetition, rawmem.Bytes(x.Str))
	case t.Kind == types.Float || t.Kind == types.Double:
		rows.Float(f, repetition, x.Float)
	case t.Kind == types.Decimal && t.Precision > types.MaxShortDecimal:
		rows.Decimal(f, repetition, x.High, x.Int)
	case t.Kind < types.Array:
		rows.Int(f, repetition, x.Int)
	default:
		encodeNested(rows, f, repetition, t, x.Str)
	}
}

func encodeNested(rows *icebergsink.Rows, f *icebergsink.Field, repetition int, t *types.Type, packed string) {
	next := func(f *icebergsink.Field, t *types.Type) {
		var x vector.Value
		x, packed = vector.Unpack(packed)
		encodeValue(rows, f, repetition, t, x)
	}
	switch {
	case t.Kind == types.Row:
		for i, field := range rows.Struct(f, repetition) {
			next(field, &t.Fields[i].Type)
		}
	case packed == "":
		rows.Empty(f, repetition)
	default:
		for ; packed != ""; repetition = f.Repetition {
			if t.Key != nil {
				next(f.Children[0], t.Key)
			}
			next(f.Children[len(f.Children)-1], t.Elem)
		}
	}
}
