package pebble

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
)

// maxBatch is how much is written at once, in bytes.
const maxBatch = 256 << 10

// fewKeys is the number of keys below which DeleteRange deletes them one by one. A range tombstone slows all reads
// until it is compacted away.
const fewKeys = 64

// Store is the state of one subtask on disk. It belongs to the goroutine of its task.
//
// Writes are batched, and applied to Pebble before the next read or when the batch is large.
type Store struct {
	disk   *Disk
	path   string
	origin string // see manifest
	fs     *faultFS
	db     *pebble.DB // nil after a restore that failed
	batch  *pebble.Batch
	reader pebble.Reader // db, or the indexed batch while writes are held back
	budget *keyed.CacheBudget
	tables tables

	indexLimit int64 // limit of the log's index in bytes; 0 means 3/4 of Disk.share and what it can borrow
	borrowed   int64 // bytes of the block cache
	refused    bool  // the block cache had no more to lend
	memtables  memtables

	keys    [][]byte // scratch of DeleteRange
	scratch []byte   // of Replace

	scans     int  // open iterators
	transient bool // see Disk.open
	uploads   uploads
	restored  *restore // nil after Loaded

	hasFollowers bool // see Followed
	preloading   bool // mirrors fill the store, and its task has not begun

	followed *manifest          // what it holds, between Follow and its restore
	groups   core.KeyGroupRange // of a mirror
}

var (
	_ keyed.Budgeted = (*Store)(nil)
	_ keyed.Stored   = (*Store)(nil)
)

// CacheBudget implements keyed.Budgeted.
func (s *Store) CacheBudget() *keyed.CacheBudget { return s.budget }

// Get implements keyed.KeyValue.
func (s *Store) Get(key, dst []byte) (value []byte, ok bool, err error) {
	value, _, ok, err = s.Find(key, dst)
	return value, ok, err
}

// get reads a key from Pebble, bypassing the hash log.
func (s *Store) get(key, dst []byte) (value []byte, ok bool, err error) {
	if err := s.commit(); err != nil {
		return dst, false, err
	}
	v, closer, err := s.reader.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return dst, false, nil
	}
	if err != nil {
		return dst, false, s.failed("read", err)
	}
	dst = append(dst, v...)
	if err := closer.Close(); err != nil {
		return dst, false, s.failed("read", err)
	}
	return dst, true, nil
}

// Set implements keyed.KeyValue.
func (s *Store) Set(key, value []byte) error {
	_, err := s.Replace(key, value, 0)
	return err
}

// set writes a key to Pebble, bypassing the hash log.
func (s *Store) set(key, value []byte) error {
	if err := s.beforeWrite(); err != nil {
		return err
	}
	if len(key) >= longKey {
		if err := s.checkIndex(len(key)); err != nil {
			return err
		}
	}
	if err := s.batch.Set(key, value, nil); err != nil {
		return s.failed("write", err)
	}
	return s.commitIfLarge()
}

// Delete implements keyed.KeyValue.
func (s *Store) Delete(key []byte) error { return s.Remove(key, 0) }

// remove deletes a key from Pebble, bypassing the hash log.
func (s *Store) remove(key []byte) error {
	if err := s.beforeWrite(); err != nil {
		return err
	}
	if err := s.batch.Delete(key, nil); err != nil {
		return s.failed("delete", err)
	}
	return s.commitIfLarge()
}

// DeleteRange implements keyed.KeyValue.
func (s *Store) DeleteRange(from, to []byte) error {
	if err := s.beforeWrite(); err != nil {
		return err
	}
	for _, t := range s.tables.all {
		if err := t.clear(from, to); err != nil {
			return s.logFailed(err)
		}
		if t.covers(from, to) {
			return nil
		}
	}
	s.keys = s.keys[:0]
	err := s.scan(from, to, func(key, _ []byte) bool {
		n := len(s.keys)
		if n == fewKeys {
			return false
		}
		if n < cap(s.keys) {
			s.keys = s.keys[:n+1]
			s.keys[n] = append(s.keys[n][:0], key...)
		} else {
			s.keys = append(s.keys, append([]byte(nil), key...))
		}
		return true
	})
	if err != nil {
		return err
	}
	if len(s.keys) == fewKeys {
		if err := s.batch.DeleteRange(from, to, nil); err != nil {
			return s.failed("delete", err)
		}
		return s.commitIfLarge()
	}
	for _, key := range s.keys {
		if err := s.remove(key); err != nil {
			return err
		}
	}
	return nil
}

// Scan implements keyed.KeyValue. It sees the Pebble database as of its start, whatever each modifies. For hashed
// tables, see keyed.Hashed.
func (s *Store) Scan(from, to []byte, each func(key, value []byte) bool) (err error) {
	more := true
	for _, t := range s.tables.all {
		if err := t.scan(from, to, func(key, value []byte) bool {
			more = each(key, value)
			return more
		}); err != nil || !more || t.covers(from, to) {
			return err
		}
	}
	return s.scan(from, to, each)
}

// scan scans Pebble, bypassing the hash log.
func (s *Store) scan(from, to []byte, each func(key, value []byte) bool) (err error) {
	if err := s.commit(); err != nil {
		return err
	}
	it, err := s.reader.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return s.failed("read", err)
	}
	s.scans++
	defer func() { // deferred because the callback may panic
		s.scans--
		if cerr := it.Close(); cerr != nil && err == nil {
			err = s.failed("read", cerr)
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return s.failed("read", err)
		}
		if !each(it.Key(), value) {
			break
		}
	}
	return nil
}

func (s *Store) commitIfLarge() error {
	if s.batch.Len() < maxBatch {
		return nil
	}
	return s.commit()
}

// commit applies the batch to Pebble, unless writes are held back for a checkpoint.
func (s *Store) commit() error {
	if err := s.fs.fault(); err != nil {
		return s.failed("write", err)
	}
	if s.batch.Empty() {
		return nil
	}
	if s.uploads.linking != nil {
		return s.hold()
	}
	if err := s.db.Apply(s.batch, pebble.NoSync); err != nil {
		return s.failed("write", err)
	}
	s.batch.Reset()
	return nil
}

// failed adds the operation and directory to err. It prefers an earlier write error, such as a full disk, as the cause.
func (s *Store) failed(operation string, err error) error {
	if first := s.fs.fault(); first != nil {
		operation, err = "write", first
	}
	return fmt.Errorf("%s state in %s: %w", operation, s.path, err)
}

// Close closes the store and removes its directory. Checkpoints whose files are still being uploaded fail. An error
// only means that files remain on disk.
func (s *Store) Close() error {
	s.fs.discard()
	s.fs.compactions.holdFor(0)
	var errs []error
	if s.db != nil {
		errs = append(errs, s.uploads.close(), s.batch.Close())
		if err := s.db.Close(); err != nil && s.fs.fault() == nil {
			errs = append(errs, err)
		}
		s.memtables.closed()
	}
	if s.tables.log != nil {
		s.tables.log.Close()
	}
	s.disk.takeBack(s.borrowed)
	s.borrowed = 0
	if s.budget != nil {
		s.disk.pool.Leave(s.budget)
	}
	errs = append(errs, s.restored.close(), os.RemoveAll(s.path))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove state in %s: %w", s.path, err)
	}
	return nil
}
