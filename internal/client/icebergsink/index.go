package icebergsink

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	ice "github.com/apache/iceberg-go"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/client/iceberg"
)

// keyHash stands for a key. Among a billion keys, two have the same with a probability below 1e-11.
type keyHash [3]uint32

// keyHasher hashes the plain values of a key. Its seeds are random, so hashes are never stored or sent.
type keyHasher struct {
	seeds [2]maphash.Seed
	key   []byte
}

func newKeyHasher() keyHasher {
	return keyHasher{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// add takes the next value, which is nil for NULL.
func (h *keyHasher) add(value []byte) {
	if value == nil {
		h.key = append(h.key, 0)
	} else {
		h.key = append(binary.AppendUvarint(h.key, uint64(len(value))+1), value...)
	}
}

// sum ends the key.
func (h *keyHasher) sum() keyHash {
	a, b := maphash.Bytes(h.seeds[0], h.key), maphash.Bytes(h.seeds[1], h.key)
	h.key = h.key[:0]
	return keyHash{uint32(a), uint32(a >> 32), uint32(b)}
}

// keyBytes is the most memory that a key takes in an index.
const keyBytes = 48

// index finds the rows of a key. It is a cache of the table: sync reads each data file that is new to it or whose
// deletes have changed, so restores, rescales and the commits of other engines need no other care.
type index struct {
	key     []ice.NestedField
	maxKeys int64
	hasher  keyHasher

	files  map[uint32]*indexedFile // by a number that is never reused
	lastID uint32
	// rows may have entries of files that are gone, which count as absent. duplicates has the further rows of keys that
	// another engine has written more than once.
	rows       map[keyHash]location
	duplicates map[keyHash][]location
	stale      int64 // an upper bound of such entries
	surplus    int64 // the locations in duplicates

	// Of the commit in progress:
	committed uint32      // the last file that it has not added
	undo      []undoEntry // the rows of earlier files that it has removed
}

type location struct{ file, row uint32 }

type undoEntry struct {
	key keyHash
	at  location
}

type indexedFile struct {
	iceberg.Task
	deleted *roaring64.Bitmap
	pending []uint32 // the rows that the commit in progress deletes
	// recent has the positions in the delete file at recentPath. It is nil unless that supplements a larger one.
	recent     *roaring64.Bitmap
	recentPath string
}

func newIndex(key []ice.NestedField, memory int64) *index {
	return &index{
		key: key, maxKeys: memory / keyBytes, hasher: newKeyHasher(), files: map[uint32]*indexedFile{},
		rows: map[keyHash]location{}, duplicates: map[keyHash][]location{},
	}
}

// sameDeletes reports whether two lists have the same delete files, in any order.
func sameDeletes(a, b []iceberg.DataFile) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(f iceberg.DataFile) bool {
		return !slices.ContainsFunc(b, func(g iceberg.DataFile) bool { return f.Path == g.Path && f.Offset == g.Offset })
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
	for _, task := range unread {
		if err := x.read(ctx, t, task, x.insert); err != nil {
			return err
		}
	}
	x.committed, x.undo = x.lastID, nil
	return nil
}

func (x *index) drop(id uint32) {
	f := x.files[id]
	x.stale += f.File.Rows - int64(f.deleted.GetCardinality())
	delete(x.files, id)
}

// read adds a data file to the index, and calls each with its live rows.
func (x *index) read(ctx context.Context, t *iceberg.Table, task *iceberg.Task, each func(keyHash, location)) error {
	if task.File.Rows > math.MaxUint32 {
		return stream.Permanent(fmt.Errorf("%s has over 4 billion rows: rewrite it as smaller files", task.File.Path))
	}
	x.lastID++
	id, f := x.lastID, &indexedFile{Task: *task, deleted: roaring64.New()}
	x.files[id] = f
	deleted, err := x.scan(ctx, t, task, func(key keyHash, row uint32) { each(key, location{id, row}) })
	if err != nil {
		x.drop(id)
		return err
	}
	f.deleted = deleted
	return nil
}

// scan calls each with the keys of a file, and returns the positions that it has skipped as deleted.
func (x *index) scan(
	ctx context.Context, t *iceberg.Table, task *iceberg.Task, each func(key keyHash, row uint32),
) (*roaring64.Bitmap, error) {
	f, err := t.Open(ctx, task, t.Schema())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	rows, err := f.Rows(x.key, 0)
	if err != nil {
		return nil, err
	}
	for plain := make([]byte, 0, 64); ; {
		row, position, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return f.Deleted, nil
		} else if err != nil {
			return nil, err
		}
		for _, v := range row {
			if v.IsNull() {
				x.hasher.add(nil)
			} else {
				plain = v.AppendBytes(plain[:0])
				x.hasher.add(plain)
			}
		}
		if each(x.hasher.sum(), uint32(position)); x.keys() > x.maxKeys && !x.sweep() {
			return nil, stream.Permanent(fmt.Errorf("its index is full with %d keys, at %d bytes each: raise "+
				"'sink.index-memory', or IndexMemory in a Go job, and restore the job", x.maxKeys, keyBytes))
		}
	}
}

func (x *index) keys() int64 { return int64(len(x.rows)) + x.surplus }

// sweep removes the entries of files that are gone, and reports whether that has made enough room.
func (x *index) sweep() bool {
	if x.stale > 0 {
		gone := func(at location) bool { return x.files[at.file] == nil }
		maps.DeleteFunc(x.rows, func(_ keyHash, at location) bool { return gone(at) })
		x.stale, x.surplus = 0, 0
		for key, all := range x.duplicates {
			if all = slices.DeleteFunc(all, gone); len(all) == 0 {
				delete(x.duplicates, key)
			} else {
				x.duplicates[key], x.surplus = all, x.surplus+int64(len(all))
			}
		}
	}
	return x.keys() <= x.maxKeys
}

// insert adds a row beside the others of its key.
func (x *index) insert(key keyHash, at location) {
	if old, found := x.rows[key]; found && x.files[old.file] != nil {
		x.duplicates[key], x.surplus = append(x.duplicates[key], at), x.surplus+1
	} else {
		if x.rows[key] = at; found {
			x.stale--
		}
	}
}

// upsert makes a row the only one of its key.
func (x *index) upsert(key keyHash, at location) {
	x.deleteRows(key)
	x.rows[key] = at
}

// remove deletes a key.
func (x *index) remove(key keyHash, _ uint32) {
	x.deleteRows(key)
	delete(x.rows, key)
}

func (x *index) deleteRows(key keyHash) {
	if at, found := x.rows[key]; found {
		x.deleteRow(key, at)
	}
	if len(x.duplicates) > 0 {
		for _, at := range x.duplicates[key] {
			x.deleteRow(key, at)
			x.surplus--
		}
		delete(x.duplicates, key)
	}
}

func (x *index) deleteRow(key keyHash, at location) {
	if f := x.files[at.file]; f != nil {
		if f.pending = append(f.pending, at.row); at.file <= x.committed {
			x.undo = append(x.undo, undoEntry{key, at})
		}
	}
}

// rollBack takes back the commit in progress. If the catalog has applied it after all, sync notices.
func (x *index) rollBack() {
	for id, f := range x.files {
		if f.pending = nil; id > x.committed {
			x.drop(id)
		}
	}
	for _, u := range x.undo {
		x.insert(u.key, u.at)
	}
	x.undo = nil
}
