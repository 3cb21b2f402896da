package icebergsink

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/client/iceberg"
)

// index finds the rows of a key. It is a cache of the table: sync reads each data file that is new to it or whose
// deletes have changed, so restores, rescales and the commits of other engines need no other care.
type index struct {
	key     []ice.NestedField
	maxKeys int64
	hasher  keyHasher
	plain   []byte // of a value; never nil, which would stand for NULL

	files  map[uint32]*indexedFile // by a number that is never reused
	lastID uint32
	// rows may have entries of files that are gone, which count as absent. duplicates has the further rows of keys that
	// another engine has written more than once.
	rows       keyTable
	duplicates map[keyHash][]location
	live       int64 // the rows in files

	// Of the commit in progress:
	committed uint32     // the last file that it has not added
	undo      []keyEntry // the rows of earlier files that it has removed
}

// nowhere is the location of a deleted key.
var nowhere = location{file: math.MaxUint32}

type indexedFile struct {
	iceberg.Task
	live    int64 // its rows in the index
	deleted *roaring64.Bitmap
	pending []uint32 // the rows that the commit in progress deletes
	// recent has the positions in the delete file at recentPath. It is nil unless that supplements a larger one.
	recent     *roaring64.Bitmap
	recentPath string
}

func newIndex(key []ice.NestedField, memory int64) *index {
	x := &index{
		key: key, maxKeys: memory / keyBytes, hasher: newKeyHasher(), files: map[uint32]*indexedFile{},
		duplicates: map[keyHash][]location{}, plain: []byte{},
	}
	x.rows.isLive = func(at location) bool { return x.files[at.file] != nil }
	return x
}

// sameDeletes reports whether two lists have the same delete files, in any order.
func sameDeletes(a, b []iceberg.DataFile) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(f iceberg.DataFile) bool {
		return !slices.ContainsFunc(b, func(g iceberg.DataFile) bool {
			return f.Path == g.Path && f.Offset == g.Offset
		})
	})
}

// sync makes the index that of some files of a table, and begins a commit.
func (x *index) sync(ctx context.Context, t *iceberg.Table, tasks []iceberg.Task) error {
	unread := make(map[string]*iceberg.Task, len(tasks))
	for i := range tasks {
		unread[tasks[i].File.Path] = &tasks[i]
	}
	for id, f := range x.files {
		if task := unread[f.File.Path]; task != nil && sameDeletes(f.Deletes, task.Deletes) {
			f.Task = *task
			delete(unread, f.File.Path)
		} else {
			x.drop(id)
		}
	}
	if len(unread) > 0 {
		for key, all := range x.duplicates {
			x.duplicates[key] = slices.DeleteFunc(all, func(at location) bool { return !x.rows.isLive(at) })
		}
		maps.DeleteFunc(x.duplicates, func(_ keyHash, all []location) bool { return len(all) == 0 })
	}
	for _, task := range unread {
		if err := x.read(ctx, t, task, x.insert); err != nil {
			return err
		}
	}
	x.committed, x.undo = x.lastID, nil
	return nil
}

func (x *index) drop(id uint32) {
	x.live -= x.files[id].live
	delete(x.files, id)
}

// read adds a data file to the index, and calls add with its live rows.
func (x *index) read(ctx context.Context, t *iceberg.Table, task *iceberg.Task, add func(keyEntry)) (err error) {
	if task.File.Rows > math.MaxUint32 {
		return stream.Permanent(fmt.Errorf("%s has over 4 billion rows: rewrite it as smaller files", task.File.Path))
	}
	x.lastID++
	id, f := x.lastID, &indexedFile{Task: *task}
	x.files[id] = f
	f.deleted, err = x.scan(ctx, t, task, func(e keyEntry) {
		e.at.file, f.live, x.live = id, f.live+1, x.live+1
		add(e)
	})
	if err != nil {
		x.drop(id)
	}
	return err
}

// scan calls each with the keys and positions of a file, and returns the positions that it has skipped as deleted.
func (x *index) scan(
	ctx context.Context, t *iceberg.Table, task *iceberg.Task, each func(keyEntry),
) (*roaring64.Bitmap, error) {
	f, err := t.Open(ctx, task, t.Schema())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	rows, err := f.Rows(x.key, 0)
	batch := make([]keyEntry, 0, prefetchKeys)
	for err == nil {
		batch, err = x.nextKeys(rows, batch[:0])
		x.rows.prefetch(batch)
		for _, e := range batch {
			each(e)
		}
		if x.live > x.maxKeys {
			return nil, stream.Permanent(fmt.Errorf("its index is full with %d keys, at %d bytes each: raise "+
				"'sink.index-memory' (IndexMemory in a Go job), or taskmanager.memory.process.size if the index has "+
				"half of the worker's memory, and restore the job", x.maxKeys, keyBytes))
		}
	}
	if err != io.EOF { //nolint:errorlint // A wrapped one is a truncated file.
		return nil, err
	}
	return f.Deleted, nil
}

// nextKeys fills a batch, unless it meets an error.
func (x *index) nextKeys(rows *iceberg.Rows, batch []keyEntry) ([]keyEntry, error) {
	for len(batch) < cap(batch) {
		row, position, err := rows.Next()
		if err != nil {
			return batch, err
		}
		for i := range row {
			if row[i].IsNull() {
				x.hasher.add(nil)
			} else {
				x.plain = row[i].AppendBytes(x.plain[:0])
				x.hasher.add(x.plain)
			}
		}
		batch = append(batch, keyEntry{x.hasher.sum(), location{row: uint32(position)}})
	}
	return batch, nil
}

// insert adds a row beside the others of its key.
func (x *index) insert(e keyEntry) {
	if old := x.rows.swap(e.key, e.at); old.file != 0 && x.rows.isLive(old) {
		x.duplicates[e.key] = append(x.duplicates[e.key], old)
	}
}

// upsert makes a row the only one of its key.
func (x *index) upsert(e keyEntry) {
	if old := x.rows.swap(e.key, e.at); old.file != 0 {
		x.deleteRow(keyEntry{e.key, old})
	}
	if len(x.duplicates) > 0 {
		for _, at := range x.duplicates[e.key] {
			x.deleteRow(keyEntry{e.key, at})
		}
		delete(x.duplicates, e.key)
	}
}

// remove deletes a key.
func (x *index) remove(e keyEntry) { x.upsert(keyEntry{e.key, nowhere}) }

func (x *index) deleteRow(e keyEntry) {
	if f := x.files[e.at.file]; f != nil {
		f.pending, f.live, x.live = append(f.pending, e.at.row), f.live-1, x.live-1
		if e.at.file <= x.committed {
			x.undo = append(x.undo, e)
		}
	}
}

// rollBack takes back the commit in progress. If the catalog has applied it after all, sync notices.
func (x *index) rollBack() {
	for id, f := range x.files {
		restored := int64(len(f.pending))
		if f.pending, f.live, x.live = nil, f.live+restored, x.live+restored; id > x.committed {
			x.drop(id)
		}
	}
	for _, e := range x.undo {
		x.insert(e)
	}
	x.undo = nil
}
