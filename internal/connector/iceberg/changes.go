package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/engine/spill"
)

// Cursor is the place of a changelog in its table's history. Its JSON is stored in checkpoints.
type Cursor struct {
	UUID string `json:"table"`
	// The changes that lead from one snapshot to the other are being read, unless both are the same. 0 is the empty
	// table.
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Part is some of the rows of a data file.
type Part struct {
	Task
	rows *roaring64.Bitmap // nil: the live ones
}

// Changes are the rows that one snapshot has and another lacks. A row that was only written again is in both lists.
type Changes struct {
	Removed, Added []Part
	// Appends says that the kind of the commit rules out removed rows. Added is then ordered by Task.Order.
	Appends bool
}

// Order returns a text by which the files of older commits come first.
func (t *Task) Order() string { return fmt.Sprintf("%019d %s", t.File.Sequence, t.File.Path) }

// Follower finds the changes of a table, commit by commit. It belongs to one goroutine.
type Follower struct {
	scan  Scan
	table *Table
	log   *slog.Logger
}

// Follow loads the table. Unless the changelog resumes, it also returns the cursor with which that begins.
func (s Scan) Follow(
	rt *stream.RuntimeContext, disk *spill.Account, resumes bool,
) (_ *Follower, start Cursor, _ error) {
	catalog := NewCatalog(s.Catalog)
	t, err := s.load(rt.Context(), catalog)
	var p progress
	if err == nil && !resumes {
		p, err = s.begin(t)
	}
	if err != nil {
		catalog.Close()
		return nil, start, err
	}
	t.SpillDeletes(rt.Context(), disk, deleteMemory(rt))
	if start = (Cursor{t.UUID, p.Snapshot, p.Snapshot}); p.Scanning {
		start.From = 0
	}
	return &Follower{s, t, rt.Log()}, start, nil
}

// Close closes the connections to the catalog.
func (f *Follower) Close() { f.table.catalog.Close() }

// Await looks at the table again after the scan's interval, or when a flush asks for it.
func (f *Follower) Await(ctx context.Context) error {
	t, err := f.scan.await(ctx, f.log, f.table)
	f.table = cmp.Or(t, f.table)
	return err
}

// Next begins the next commit, if there is one and the cursor is in none. Where no chain of commits leads to the
// current snapshot, as after a rollback, it goes there in one step.
func (f *Follower) Next(c Cursor) (Cursor, error) {
	t, head := f.table, f.table.Head(f.scan.Ref)
	if c.UUID != t.UUID {
		return c, t.refusal("it is another table than the one that the job has read so far: start the job without state")
	} else if c.From != c.To {
		return c, nil
	}
	if since, err := t.Since(head, c.From); err != nil {
		c.To = cmp.Or(head, new(Snapshot)).ID
	} else if len(since) > 0 {
		c.To = since[0].ID
	}
	return c, nil
}

// Changes compares the two snapshots of a cursor. It leaves out the files that the scan's bounds exclude.
func (f *Follower) Changes(ctx context.Context, c Cursor) (changes Changes, err error) {
	t, bounds := f.table, f.scan.Bounds(f.table.schema)
	from, to := t.Snapshot(c.From), t.Snapshot(c.To)
	if to != nil && to.Parent == c.From && c.From != 0 { // This needs no parent, which may have expired.
		added, removes, err := t.appended(ctx, to)
		if err != nil {
			return changes, err
		} else if !removes {
			filter := t.newFilter(t.schema, bounds)
			for _, file := range slices.DeleteFunc(added, func(f DataFile) bool { return !filter.admits(&f) }) {
				changes.Added = append(changes.Added, Part{File: file, Snapshot: to.ID})
			}
			return changes.ordered(true), nil
		}
	}
	for _, id := range []int64{c.From, c.To} {
		if id != 0 && t.Snapshot(id) == nil {
			return changes, t.refusal("changes may have been missed, because snapshot %d has expired: keep snapshots for "+
				"longer than the job may be stopped or behind, and start it without state", id)
		}
	}
	before, err := t.Plan(ctx, from, t.schema, bounds)
	if err != nil {
		return changes, err
	}
	after, err := t.Plan(ctx, to, t.schema, bounds)
	if err == nil {
		changes, err = t.compare(ctx, before, after)
	}
	return changes.ordered(from == nil), err
}

func (c Changes) ordered(appends bool) Changes {
	if c.Appends = appends; appends {
		slices.SortFunc(c.Added, func(a, b Part) int {
			return cmp.Or(cmp.Compare(a.File.Sequence, b.File.Sequence), cmp.Compare(a.File.Path, b.File.Path))
		})
	}
	return c
}

// compare goes by the live rows of each data file, so it need not know what kind of commit lies between the plans.
func (t *Table) compare(ctx context.Context, before, after []Task) (c Changes, _ error) {
	earlier := make(map[string]*Task, len(before))
	for i := range before {
		earlier[before[i].File.Path] = &before[i]
	}
	var was, is []Task // the files whose deletes differ
	for _, task := range after {
		old := earlier[task.File.Path]
		if delete(earlier, task.File.Path); old == nil {
			c.Added = append(c.Added, Part{Task: task})
		} else if same, err := t.deletesSame(ctx, old, &task); err != nil {
			return c, err
		} else if !same {
			was, is = append(was, *old), append(is, task)
		}
	}
	for _, task := range earlier {
		c.Removed = append(c.Removed, Part{Task: *task})
	}
	// One snapshot follows the other, because the cache has the equality deletes of only one.
	deleted := make([]*roaring64.Bitmap, 2*len(is))
	for i, task := range slices.Concat(was, is) {
		file, err := t.Open(ctx, &task, t.schema)
		if err != nil {
			return c, err
		}
		deleted[i] = file.Deleted
		_ = file.Close() // It was only read.
	}
	for i, task := range is {
		task.Deletes = nil
		if gone := roaring64.AndNot(deleted[len(is)+i], deleted[i]); !gone.IsEmpty() {
			c.Removed = append(c.Removed, Part{task, gone})
		}
		if back := roaring64.AndNot(deleted[i], deleted[len(is)+i]); !back.IsEmpty() {
			c.Added = append(c.Added, Part{task, back})
		}
	}
	return c, nil
}

// deletesSame reports whether two tasks of a data file surely have the same live rows. It reads only the position
// deletes that one of them lacks, since a shared delete file concerns all data files of its partition.
func (t *Table) deletesSame(ctx context.Context, a, b *Task) (bool, error) {
	tasks := map[fileID]int{}
	for _, d := range slices.Concat(a.Deletes, b.Deletes) {
		tasks[d.id()]++
	}
	var positions [2]*roaring64.Bitmap
	for i, task := range []Task{*a, *b} {
		task.Snapshot = b.Snapshot // The cache then keeps the positions of both.
		task.Deletes = slices.DeleteFunc(slices.Clone(task.Deletes), func(d DataFile) bool { return tasks[d.id()] > 1 })
		if slices.ContainsFunc(task.Deletes, func(d DataFile) bool { return d.Content == EqualityDeletes }) {
			return false, nil
		}
		var err error
		if positions[i], err = t.PositionDeletes(ctx, &task); err != nil {
			return false, err
		}
	}
	return positions[0].Equals(positions[1]), nil
}

// Open opens the file of a part, in which all other rows count as deleted.
func (f *Follower) Open(ctx context.Context, p *Part) (*File, error) {
	file, err := f.table.Open(ctx, &p.Task, f.table.schema)
	if err == nil && p.rows != nil {
		file.Deleted = roaring64.Flip(p.rows, 0, uint64(p.File.Rows))
	}
	return file, err
}
