package node

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/flink-go/flink-go/internal/sys/clip"
)

// logFile is the bbolt file of a store. It has the layout of hashicorp/raft-boltdb, plus a checksum of the whole content
// that each transaction updates. Checksums of single values cannot reveal that a value is missing or outdated, as
// when a damaged pointer leads to an earlier copy of a page.
//
// A transaction takes two syncs, so new entries go to a tail first. Every transaction moves them into bbolt.
type logFile struct {
	db *bbolt.DB
	// recent holds the entries of the tail, in order. A reader loads it before it asks bbolt, so that it misses no
	// entry that is being moved.
	recent atomic.Pointer[[]pair]

	writing sync.Mutex
	tail    *tail // nil before the first entry, and after a failed write
}

func newLogFile(db *bbolt.DB) *logFile {
	f := &logFile{db: db}
	f.recent.Store(new([]pair))
	return f
}

func (f *logFile) tailPath() string { return filepath.Join(filepath.Dir(f.db.Path()), tailName) }

var (
	logsBucket = []byte("logs")
	confBucket = []byte("conf")
	sumBucket  = []byte("sum") // holds one key of the same name: the transaction id and the checksum

	// tailMark is in confBucket while the log continues in the tail, and holds the version of that format. It has no
	// checksum of its own, so that a release that would overlook the tail refuses the file.
	tailMark = pair{[]byte("log.tail of a later release"), []byte{1}}

	errKeyNotFound = errors.New("not found") // Raft recognizes it by its text
)

// msgpack encodes log entries.
var msgpack = &codec.MsgpackHandle{TimeNotBuiltin: true}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// pairSum returns the hash of one key-value pair. The file's checksum is the XOR of these hashes.
func pairSum(key, value []byte) uint64 {
	if value == nil {
		return 0
	}
	h := xxhash.NewWithSeed(xxhash.Sum64(key))
	_, _ = h.Write(value)
	return h.Sum64()
}

// verify reads the whole content and returns its checksum. It also loads the tail.
func (f *logFile) verify() (sum uint64, err error) {
	err = f.db.View(func(tx *bbolt.Tx) error {
		if tx.ID() == emptyTransaction {
			return nil
		}
		for _, name := range [][]byte{logsBucket, confBucket} {
			b := tx.Bucket(name)
			if b == nil {
				return fmt.Errorf("bucket %s is missing", name)
			}
			err := b.ForEach(func(key, value []byte) error {
				sum ^= pairSum(key, value)
				return verifyPair(name, key, value)
			})
			if err != nil {
				return err
			}
		}
		// Earlier releases do not update the checksum, so it is valid only if the last transaction wrote it.
		transaction, want, err := storedSum(tx)
		if err == nil && transaction == tx.ID() && sum != want {
			err = fmt.Errorf("the checksum of its content is %016x, not %016x", sum, want)
		}
		if err != nil || tx.Bucket(confBucket).Get(tailMark.key) == nil {
			return err
		}
		recent, err := readTail(f.tailPath(), uint64(tx.ID()))
		if err != nil {
			return fmt.Errorf("%s: %w", tailName, err)
		}
		f.recent.Store(&recent)
		return nil
	})
	return sum, err
}

func verifyPair(bucket, key, value []byte) (err error) {
	switch {
	case bytes.Equal(key, tailMark.key) && bytes.Equal(value, tailMark.value):
	case bytes.Equal(bucket, confBucket):
		_, err = unchecked(key, value)
	case len(key) != 8:
		err = errors.New("it is no log index")
	default:
		return decodeEntry(binary.BigEndian.Uint64(key), value, &raft.Log{})
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", clip.Name(string(key)), err)
	}
	return nil
}

func decodeEntry(index uint64, b []byte, l *raft.Log) error {
	*l = raft.Log{} // the decoder would reuse the buffers of an earlier entry
	err := codec.NewDecoder(bytes.NewReader(b), msgpack).Decode(l)
	if err == nil {
		err = unseal(index, l)
	}
	if err != nil {
		return fmt.Errorf("entry %d: %w", index, err)
	}
	return nil
}

func storedSum(tx *bbolt.Tx) (transaction int, sum uint64, err error) {
	if tx.Bucket(sumBucket) == nil {
		return 0, 0, nil
	}
	b, err := unchecked(sumBucket, tx.Bucket(sumBucket).Get(sumBucket))
	if err != nil || len(b) != 16 {
		return 0, 0, errors.New("the checksum of its content is unreadable")
	}
	return int(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:]), nil
}

func storeSum(tx *bbolt.Tx, sum uint64) error {
	b := binary.BigEndian.AppendUint64(nil, uint64(tx.ID()))
	return tx.Bucket(sumBucket).Put(sumBucket, checked(sumBucket, binary.BigEndian.AppendUint64(b, sum)))
}

// initialize creates the buckets and the checksum that a new or older file lacks. sum is the result of verify.
func (f *logFile) initialize(sum uint64) error {
	if len(*f.recent.Load()) > 0 {
		return nil // This release wrote the file, and a transaction would outdate the tail.
	}
	return f.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{logsBucket, confBucket, sumBucket} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return storeSum(tx, sum)
	})
}

// pair is one change; a nil value deletes the key.
type pair struct{ key, value []byte }

func (p pair) index() uint64 { return binary.BigEndian.Uint64(p.key) }

// append makes entries durable. They must be in order.
func (f *logFile) append(entries []pair) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	last, err := f.lastIndex()
	if err != nil || len(entries) == 0 {
		return err
	}
	batch := encodeBatch(entries)
	if f.tail != nil && f.tail.fits(batch) && entries[0].index() > last {
		if err := f.tail.append(batch); err != nil {
			return errors.Join(err, f.dropTail())
		}
		f.recent.Store(new(append(*f.recent.Load(), entries...)))
		return nil
	}
	if err := f.commit(logsBucket, entries...); err != nil || f.tail != nil {
		return err
	}
	// That transaction has removed the mark, so the file is free. Without room for it, bbolt takes the next entry too.
	if f.tail, err = createTail(f.tailPath()); err == nil {
		_ = f.commit(logsBucket)
	}
	return nil
}

// write makes changes durable in one transaction.
func (f *logFile) write(bucket []byte, changes ...pair) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.commit(bucket, changes...)
}

// commit is write for a caller that holds the lock.
func (f *logFile) commit(bucket []byte, changes ...pair) error {
	mark, transaction := tailMark, 0
	if f.tail == nil {
		mark.value = nil
	}
	err := f.db.Update(func(tx *bbolt.Tx) error {
		transaction = tx.ID()
		return errors.Join(update(tx, logsBucket, *f.recent.Load()...), update(tx, confBucket, mark),
			update(tx, bucket, changes...))
	})
	if err != nil { // The transaction may be on the disk, and would then outdate further entries in the tail.
		return errors.Join(err, f.dropTail())
	}
	f.recent.Store(new([]pair))
	if f.tail != nil {
		f.tail.follows, f.tail.next = uint64(transaction), 0
	}
	return nil
}

// update applies changes to a bucket and to the file's checksum.
func update(tx *bbolt.Tx, bucket []byte, changes ...pair) error {
	_, sum, err := storedSum(tx)
	if err != nil {
		return err
	}
	b := tx.Bucket(bucket)
	for _, c := range changes {
		sum ^= pairSum(c.key, b.Get(c.key)) ^ pairSum(c.key, c.value)
		if c.value == nil {
			err = b.Delete(c.key)
		} else {
			err = b.Put(c.key, c.value)
		}
		if err != nil {
			return err
		}
	}
	return storeSum(tx, sum)
}

// dropTail stops appending to the tail. Its entries stay valid until the next transaction.
func (f *logFile) dropTail() (err error) {
	if f.tail != nil {
		f.tail, err = nil, f.tail.file.Close()
	}
	return err
}

// retireTail makes the bbolt file complete by itself.
func (f *logFile) retireTail() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return errors.Join(f.dropTail(), f.commit(logsBucket))
}

func (f *logFile) close() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return errors.Join(f.dropTail(), f.db.Close())
}

func (f *logFile) entry(key []byte) ([]byte, error) {
	recent := *f.recent.Load()
	i, found := slices.BinarySearchFunc(recent, key, func(p pair, key []byte) int { return bytes.Compare(p.key, key) })
	if found {
		return recent[i].value, nil
	}
	return f.get(logsBucket, key)
}

func (f *logFile) firstIndex() (uint64, error) {
	recent := *f.recent.Load()
	first, err := f.index((*bbolt.Cursor).First)
	if first == 0 && len(recent) > 0 {
		first = recent[0].index()
	}
	return first, err
}

func (f *logFile) lastIndex() (uint64, error) {
	recent := *f.recent.Load()
	if len(recent) > 0 {
		return recent[len(recent)-1].index(), nil
	}
	return f.index((*bbolt.Cursor).Last)
}

func (f *logFile) get(bucket, key []byte) (value []byte, err error) {
	err = f.db.View(func(tx *bbolt.Tx) error {
		if value = bytes.Clone(tx.Bucket(bucket).Get(key)); value == nil {
			return errKeyNotFound
		}
		return nil
	})
	return value, err
}

// index returns the log index that a cursor moves to, 0 if the log is empty.
func (f *logFile) index(move func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = f.db.View(func(tx *bbolt.Tx) error {
		if key, _ := move(tx.Bucket(logsBucket).Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

// deleteEntries deletes a range of the log, which may have gaps.
func (f *logFile) deleteEntries(from, to uint64) error {
	var changes []pair
	for _, e := range *f.recent.Load() {
		if from <= e.index() && e.index() <= to {
			changes = append(changes, pair{key: e.key})
		}
	}
	err := f.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(logsBucket).Cursor()
		for key, _ := c.Seek(indexKey(from)); key != nil && binary.BigEndian.Uint64(key) <= to; key, _ = c.Next() {
			changes = append(changes, pair{key: bytes.Clone(key)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return f.write(logsBucket, changes...)
}
