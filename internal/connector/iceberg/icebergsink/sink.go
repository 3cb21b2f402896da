// Package icebergsink writes Iceberg tables exactly once. docs/design/iceberg.md has the design.
//
// Each subtask of the sink is a writer, which only stages files. One committer turns those of a checkpoint into a
// snapshot, finds the rows that upserts replace, and maintains the table. A writer belongs to its task's goroutine. The
// committer collects staged files on that of its task, and does all else on the goroutine that commits.
package icebergsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/iceberg"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

const (
	defaultBufferMemory = 64 << 20
	maxBufferMemory     = 16 << 30 // keeps the numbers of the buffered rows within 32 bits
	defaultIndexMemory  = 2 << 30
)

// Config describes a sink.
type Config struct {
	Catalog iceberg.Config
	Table   iceberg.Name
	// Definition has the columns of the records, and as identifier fields their key. The rest is for a new table.
	iceberg.Definition
	// FromCatalog says that the columns are those which the table had when the job was submitted. The sink then does
	// not create the table.
	FromCatalog bool
	// IgnoresUnderscores matches columns apart from those, for names that are derived from Go's.
	IgnoresUnderscores bool
	// Omitted has the columns that are NULL only because a statement has no value for them. They get their default.
	Omitted []string
	// Overrides take the place of the table's properties.
	Overrides map[string]string

	// Overwrite replaces the partitions that get a row, or all rows of a table without partitions.
	Overwrite bool
	// Static has the values of partition columns, with nil for NULL. If these are all of the table's, Overwrite empties
	// that partition even if it gets no row.
	Static map[string]ice.Literal

	BufferMemory, IndexMemory int64 // in bytes; 0: the default
	// CommitInterval is the least time between the commits of periodic checkpoints.
	CommitInterval time.Duration

	// ByKey, unless it is nil, brings the records of each key to one subtask.
	ByKey  *operators.Key
	Faults []string // in the options
}

// New returns a sink. encode adds the rows of a record, which it borrows.
func New[T any](c Config, encode func(v *T, rows *Rows) error) stream.Sink[T] {
	c.BufferMemory = cmp.Or(c.BufferMemory, defaultBufferMemory)
	c.IndexMemory = cmp.Or(c.IndexMemory, defaultIndexMemory)
	if min(c.BufferMemory, c.IndexMemory) < 0 || c.BufferMemory > maxBufferMemory {
		c.Faults = append(c.Faults, "the memory limits must be positive, and that of the buffer at most 16 GB")
	}
	if c.CommitInterval < 0 {
		c.Faults = append(c.Faults, "the commit interval is negative")
	}
	if err := c.Catalog.Check(); err != nil {
		c.Faults = append(c.Faults, err.Error())
	}
	info := stream.SinkInfo{
		Name: "Iceberg " + c.Table.String(), Faults: c.Faults, NeedsStages: c.Overwrite,
		Committer: &plan.Committer{Key: c.ByKey, Open: func(ctx *stream.RuntimeContext) (operators.Writer, error) {
			return openCommitter(ctx, &c)
		}},
	}
	info.Committer.Settles = c.CommitInterval > 0 // Sources have acknowledged the rows that wait.
	return stream.DescribeSink(info, func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		w, err := openWriter(ctx, &c)
		if err != nil {
			return nil, err
		}
		return typedWriter[T]{w, encode}, nil
	})
}

type typedWriter[T any] struct {
	*writer
	encode func(*T, *Rows) error
}

func (w typedWriter[T]) Write(v *T) error { return w.encode(v, &w.rows) }

// conflictTries is how often a change is made again at once, when another writer was faster.
const conflictTries = 8

// target is the table of a sink.
type target struct {
	*Config
	catalog *iceberg.Catalog
	table   *iceberg.Table     // its latest known version
	schema  *ice.Schema        // of its data files
	spec    *ice.PartitionSpec // likewise
	data    *shape             // of its data files
	key     []int              // the IDs of the columns that identify a row; nil: rows are appended
	written []int              // the IDs of the fields for which the records have values

	ctx                  context.Context // of the task
	memory, stagedMemory *memory.Account
	disk                 *spill.Account
}

// openInTask is open with the worker's directories for spill files.
func openInTask(rt *stream.RuntimeContext, c *Config) (*target, error) {
	t, err := open(rt.Context(), c)
	if pool := function.Operator(rt).Memory; err == nil && pool != nil {
		spilled := new(atomic.Int64) // A counter would belong to the task's goroutine.
		rt.Gauge("spillInBytes", func() float64 { return float64(spilled.Load()) })
		_ = t.disk.Close() // It has no files yet.
		t.disk = pool.Open(rt.Context(), func(bytes int64) { spilled.Add(bytes) })
	}
	return t, err
}

// open creates the table and adds its columns as needed. All subtasks do so at the same time.
func open(ctx context.Context, c *Config) (t *target, err error) {
	t = &target{Config: c, catalog: iceberg.NewCatalog(c.Catalog)}
	for range conflictTries {
		if err = t.prepare(ctx); !errors.Is(err, iceberg.ErrConflict) && !errors.Is(err, iceberg.ErrExists) {
			break
		}
	}
	if err != nil {
		t.catalog.Close()
		return nil, t.wrap(err)
	}
	t.ctx, t.disk = ctx, spill.NewPool(nil, nil).Open(ctx, func(int64) {})
	t.memory = memory.Open(ctx, "rows for Iceberg files")
	t.stagedMemory = memory.Track(ctx, "the list of the Iceberg files that wait for a commit",
		"take checkpoints more often, raise 'sink.buffer-memory' (BufferMemory in a Go job), or "+memory.MoreMemory)
	return t, nil
}

func (t *target) release() {
	t.catalog.Close()
	t.memory.Close()
	t.stagedMemory.Close()
	_ = t.disk.Close() // Nothing reads its files any more.
}

// stagedBytes estimates the memory for the description of a file.
func stagedBytes(s *staged) int64 {
	const fileBytes, columnBytes = 1500, 200
	if s.Kind == stagedChanges {
		return int64(len(s.Changes)) + stepBytes
	} else if s.File.Stats == nil {
		return fileBytes
	}
	return fileBytes + columnBytes*int64(len(s.File.Stats.Sizes))
}

func (t *target) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("write the Iceberg table %s: %w", t.Table, err)
}

func (t *target) prepare(ctx context.Context) (err error) {
	t.table, err = t.catalog.Load(ctx, t.Table)
	if errors.Is(err, iceberg.ErrNotFound) {
		if t.FromCatalog {
			return stream.Permanent(err)
		}
		t.table, err = t.create(ctx)
	}
	if err != nil {
		return err
	}
	for {
		s, err := t.bind(t.table.Schema(), t.table.Schemas)
		if err == nil {
			err = t.check(s)
		}
		if err != nil || len(s.missing) == 0 {
			return stream.Permanent(err)
		}
		parent := slices.Min(slices.Collect(maps.Keys(s.missing)))
		if t.table, err = t.table.AddFields(ctx, parent, s.missing[parent]); err != nil {
			return err
		}
	}
}

func (t *target) create(ctx context.Context) (*iceberg.Table, error) {
	d := t.Definition
	d.Properties = map[string]string{"write.metadata.delete-after-commit.enabled": "true"}
	maps.Copy(d.Properties, t.Properties)
	return t.catalog.CreateOrLoad(ctx, t.Table, d)
}

// check refuses a table that cannot be written, and finds its key.
func (t *target) check(b *binding) error {
	schema := t.table.Schema()
	if _, err := t.layout(); err != nil {
		return err
	}
	for _, f := range b.defaulted {
		value, err := t.table.WriteDefault(f.stored)
		if err != nil {
			return fmt.Errorf("the rows have no value for column `%s`: %w: declare it", f.path, err)
		}
		f.byDefault = value.AppendBytes([]byte{})
	}
	t.schema, t.spec = schema, t.table.Spec()
	t.data, t.written, t.key = b.shape, b.written, slices.Sorted(slices.Values(schema.IdentifierFieldIDs))
	var declared []int
	for _, id := range t.Schema.IdentifierFieldIDs {
		name, _ := t.Schema.FindColumnName(id)
		stored, found := b.idOf(0, name)
		if !found {
			return fmt.Errorf("it has no column `%s`, which is part of the key: write to a new table", name)
		}
		declared = append(declared, stored)
	}
	switch slices.Sort(declared); {
	case t.key == nil:
		t.key = declared
	case declared != nil && !slices.Equal(declared, t.key):
		return fmt.Errorf("its key is (%s), not (%s): declare that key, or write to a new table", names(schema, t.key),
			names(schema, declared))
	}
	if t.key != nil && t.table.FormatVersion < 2 {
		return errors.New("format version 1 has no deletes, which a key needs: set its property format-version to 2")
	}
	_, err := keyFields(schema, t.key)
	return err
}

// property returns that of the table, unless the sink overrides it.
func (t *target) property(key, fallback string) string {
	return cmp.Or(t.Overrides[key], t.table.Properties[key], fallback)
}

// keyFields returns the columns of a key.
func keyFields(schema *ice.Schema, key []int) (fields []ice.NestedField, _ error) {
	for _, f := range schema.Fields() {
		if _, nested := f.Type.(ice.NestedType); slices.Contains(key, f.ID) && !nested {
			fields = append(fields, f)
		}
	}
	if len(fields) < len(key) {
		return nil, fmt.Errorf("the key (%s) must consist of columns that exist and are not nested", names(schema, key))
	}
	return fields, nil
}

func names(schema *ice.Schema, ids []int) string {
	var all []string
	for _, id := range ids {
		name, _ := schema.FindColumnName(id)
		all = append(all, cmp.Or(name, fmt.Sprint("field ", id)))
	}
	return strings.Join(all, ", ")
}
