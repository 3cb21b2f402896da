package file

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/format/hive"
)

// Overwrite replaces the files of the directory, including its subdirectories, when the job has succeeded. With
// PartitionBy it replaces only the partitions that get a record, and the one whose values are given here, even if it
// gets none. Hidden files stay. It needs a batch job without checkpoints, which may also read the directory.
//
// The new files appear first, and then the old ones are deleted, so a concurrent reader can see both.
func Overwrite(partition ...string) SinkOption {
	return func(c *sinkConfig) { c.overwrites, c.replaced = true, partition }
}

// PartitionSpelling tells Overwrite which directories of other writers are the same partition, such as month=01 and
// month=1. spell returns a value of the nth partition column as this sink writes it; "" stands for Hive's default
// partition. Different escaping is recognized without this option.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func PartitionSpelling(spell func(column int, value string) string) SinkOption {
	return func(c *sinkConfig) { c.spell = spell }
}

// finalMarker is the data of a transaction without a part. It makes a job without output commit, too.
const finalMarker = "overwrite"

func (c *sinkConfig) checkOverwrite() {
	if n := len(c.replaced); n > 0 && n != len(c.partitions) {
		c.faults = append(c.faults, fmt.Sprintf(
			"Overwrite has %d partition values: give none, or one for each of the %d columns", n, len(c.partitions)))
	}
}

func (o *output) checkCanOverwrite() error {
	if !o.c.overwrites || function.CommitsAtEnd(o.ctx) {
		return nil
	}
	return stream.Permanent(errors.New("overwriting needs a batch job with bounded input and without checkpoints: " +
		"set execution.runtime-mode to batch, and execution.checkpointing.interval to 0"))
}

// isLast reports whether t is the last transaction of a batch job.
func (o *output) isLast(t stream.Transaction) bool {
	return len(o.committing) > 0 && o.committing[len(o.committing)-1].ID == t.ID
}

// committedNames returns the names below the directory of all parts of a batch job. One that is only numbered has "".
func (o *output) committedNames() (names []string, err error) {
	for _, t := range o.committing {
		if string(t.Data) == finalMarker {
			continue
		}
		part, err := parsePending(t)
		if err != nil {
			return nil, err
		}
		names = append(names, part.Name)
	}
	return names, nil
}

// finishOverwrite deletes the old files if t is the last transaction of the job. It may be repeated.
func (o *output) finishOverwrite(ctx context.Context, t stream.Transaction) error {
	if !o.c.overwrites || !o.isLast(t) {
		return nil
	}
	keep, partitions := map[string]bool{}, map[string]bool{}
	if len(o.c.replaced) == len(o.c.partitions) {
		var named output // Commit shares nothing with the task's goroutine
		for i, value := range o.c.replaced {
			if err := named.appendPartition(o.c.partitions[i].name, value); err != nil {
				return stream.Permanent(err)
			}
		}
		partitions[path.Join(o.dir, string(named.key))] = true
	}
	names, err := o.committedNames()
	if err != nil {
		return err
	}
	for _, name := range names {
		name = path.Join(o.dir, name)
		keep[name], partitions[path.Dir(name)] = true, true
	}
	for _, dir := range slices.Collect(maps.Keys(partitions)) {
		for range o.c.partitions {
			dir = path.Dir(dir)
			partitions[dir] = true
		}
	}
	if err := o.deleteReplaced(ctx, o.dir, path.Clean(o.dir), 0, partitions, keep); err != nil {
		return fmt.Errorf("delete the files that the output replaces: %w", err)
	}
	return nil
}

// deleteReplaced empties the replaced partitions below dir, which is some levels deep and which this sink would name
// spelled. replaced has the names of those partitions and of their parents.
func (o *output) deleteReplaced(ctx context.Context, dir, spelled string, level int, replaced, keep map[string]bool) error {
	if !replaced[spelled] {
		return nil
	}
	if level == len(o.c.partitions) {
		return o.deleteBelow(ctx, dir, keep)
	}
	entries, err := o.fs.list(ctx, dir, "")
	for i := 0; i < len(entries) && err == nil; i++ {
		name, column := entries[i].name, o.c.partitions[level].name
		found := hive.Parse(name + "/")
		if !entries[i].dir || len(found) != 1 || found[0].Name != column {
			continue
		}
		value := found[0].Value
		if o.c.spell != nil {
			value = o.c.spell(level, value)
		}
		if named := new(output); named.appendPartition(column, value) == nil {
			err = o.deleteReplaced(ctx, path.Join(dir, name), path.Join(spelled, string(named.key)), level+1, replaced, keep)
		}
	}
	return ignoreMissing(err)
}

// deleteBelow deletes what a source would read below dir. Of a symbolic link it deletes only the link.
func (o *output) deleteBelow(ctx context.Context, dir string, keep map[string]bool) error {
	entries, err := o.fs.list(ctx, dir, "")
	if err != nil {
		return ignoreMissing(err)
	}
	for _, e := range entries {
		switch name := path.Join(dir, e.name); {
		case hidden(e.name) || keep[name]:
		case e.dir && !e.link:
			err = o.deleteBelow(ctx, name, keep)
		default:
			err = ignoreMissing(o.fs.remove(ctx, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
