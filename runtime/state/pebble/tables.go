package pebble

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/runtime/state/hashlog"
)

// tables stores the states that need no key order in a hash log next to the Pebble database; see keyed.Hashed. An entry
// overflows into the database if its record is too long or the log's index is out of memory.
type tables struct {
	log    *hashlog.Log // nil until the first table is created
	all    []*table
	byHead map[string]*table
	heads  []int  // the distinct lengths of the tables' key prefixes
	last   *table // the most recently used table

	overflow keyFilter // the keys of tables that are in the database; nil until there is one
}

// table is a state in the log.
type table struct {
	*hashlog.Table
	head       []byte
	end        []byte // exclusive end of the range of keys with the prefix head
	overflowed bool   // some of its keys may be in the database
}

var _ keyed.Hashed = (*Store)(nil)

const (
	groupLen = 2 // length of the key group in a key
	maxGroup = 1<<16 - 1
)

// of returns the table that a key belongs to, nil if it is in the database.
func (t *tables) of(key []byte) *table {
	if last := t.last; last != nil && len(key) >= len(last.head)+groupLen && bytes.HasPrefix(key, last.head) {
		return last
	}
	for _, n := range t.heads {
		if len(key) >= n+groupLen {
			if found := t.byHead[string(key[:n])]; found != nil {
				t.last = found
				return found
			}
		}
	}
	return nil
}

func (t *tables) add(own *table) {
	own.end = after(own.head)
	if t.byHead == nil {
		t.byHead = map[string]*table{}
	}
	t.all = append(t.all, own)
	t.byHead[string(own.head)] = own
	if !slices.Contains(t.heads, len(own.head)) {
		t.heads = append(t.heads, len(own.head))
	}
}

func (t *tables) remove(own *table) {
	delete(t.byHead, string(own.head))
	t.all = slices.DeleteFunc(t.all, func(other *table) bool { return other == own })
	t.last = nil
}

// split splits a key of the table into its key group and the rest.
func (t *table) split(key []byte) (group int, rest []byte) {
	n := len(t.head)
	return int(binary.BigEndian.Uint16(key[n:])), key[n+groupLen:]
}

// withWholeKeys adapts each to the log, whose keys lack the head and the key group.
func (t *table) withWholeKeys(each func(key, value []byte) bool) func(group int, key, value []byte) bool {
	buf := bytes.Clone(t.head)
	return func(group int, key, value []byte) bool {
		buf = append(binary.BigEndian.AppendUint16(buf[:len(t.head)], uint16(group)), key...)
		return each(buf, value)
	}
}

// logFiles adapts a vfs.FS to hashlog.FS.
type logFiles struct {
	fs    vfs.FS
	store *Store
}

// Create implements hashlog.FS.
func (f logFiles) Create(name string) (hashlog.File, error) {
	file, err := f.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil || !f.store.preloading {
		return file, err
	}
	return &preloadedSegment{file, f.store, pacedWriter{to: file, sync: file.SyncData}}, nil
}

// Open implements hashlog.FS.
func (f logFiles) Open(name string) (hashlog.File, error) { return f.fs.Open(name) }

// Remove implements hashlog.FS.
func (f logFiles) Remove(name string) error { return f.fs.Remove(name) }

func (s *Store) logConfig() hashlog.Config {
	c := hashlog.Config{Dir: s.path, FS: logFiles{s.disk.cfg.fs, s}, Segment: s.disk.cfg.segment}
	if !s.transient {
		share := s.disk.share()
		c.Buffer = int(min(max(share/64, 16<<10), 256<<10))
		c.Index = cmp.Or(s.indexLimit, share/4*3)
		c.Grown = s.lend
		if s.indexLimit == 0 {
			c.Borrow = s.borrow
		}
	}
	return c
}

// lend charges the log's memory to the budget of decoded state.
func (s *Store) lend(bytes int) {
	if s.budget != nil {
		s.budget.Lend(bytes)
	}
}

// borrow takes memory for the log's index from the block cache, which the store keeps until it is closed. After a
// refusal it asks no more, so that a full index does not take a lock for each new key.
func (s *Store) borrow() int64 {
	if s.refused {
		return 0
	}
	bytes := s.disk.lend()
	if s.refused = bytes == 0; s.refused {
		s.disk.cfg.Log.Warn("the keys of a subtask have outgrown the memory for state on disk, so further ones are " +
			"several times slower: raise taskmanager.memory.managed.size")
	}
	s.borrowed += bytes
	s.lend(-int(bytes))
	return bytes
}

// overflows notes that a key of a table is in the database.
func (s *Store) overflows(t *table, key []byte) {
	t.overflowed = true
	if s.tables.overflow == nil && !s.transient {
		bytes := s.disk.share() / 8
		s.tables.overflow = newKeyFilter(bytes)
		s.lend(int(bytes))
	}
	s.tables.overflow.add(key)
}

// mayOverflow reports whether a key of a table may be in the database.
func (s *Store) mayOverflow(t *table, key []byte) bool {
	return t.overflowed && s.tables.overflow.mayHave(key)
}

// Table implements keyed.Hashed. A state that is in the database already stays there.
func (s *Store) Table(head []byte, is bool) error {
	t := s.tables.byHead[string(head)]
	switch {
	case is && t == nil:
		empty, err := s.empty(head)
		if err != nil || !empty {
			return err
		}
		if s.tables.log == nil {
			s.tables.log = hashlog.Open(s.logConfig())
			s.lend(2 * s.logConfig().Buffer)
		}
		own, err := s.tables.log.NewTable()
		if err != nil {
			return s.failed("write", err)
		}
		s.tables.add(&table{Table: own, head: bytes.Clone(head)})
	case !is && t != nil:
		if t.Len() > 0 {
			return fmt.Errorf("state in %s: %d entries are left under the number of a state that is no more", s.path, t.Len())
		}
		s.tables.remove(t)
		if err := t.Drop(); err != nil {
			return s.logFailed(err)
		}
	}
	return nil
}

// empty tells whether the database has no keys that begin with head.
func (s *Store) empty(head []byte) (bool, error) {
	empty := true
	err := s.scan(head, after(head), func([]byte, []byte) bool {
		empty = false
		return false
	})
	return empty, err
}

// logFailed records a log error in faultFS, so that the database also stops writing and the task fails.
func (s *Store) logFailed(err error) error {
	s.fs.fail(err)
	return err
}

// Find implements keyed.Hashed.
func (s *Store) Find(key, dst []byte) (value []byte, at keyed.Place, ok bool, err error) {
	if t := s.tables.of(key); t != nil {
		group, rest := t.split(key)
		value, place, ok, err := t.Get(group, rest, dst)
		if ok || err != nil || !s.mayOverflow(t, key) {
			return value, keyed.Place(place), ok, err
		}
	}
	if value, ok, err = s.get(key, dst); ok {
		at = inOverflow
	}
	return value, at, ok, err
}

// inOverflow is the Place of a key in the database. It saves a read there when the key is written.
const inOverflow = ^keyed.Place(0)

// trusted drops the hint that a key is somewhere in the log, if it may be in the database instead.
func (t *table) trusted(at keyed.Place) keyed.Place {
	if t.overflowed && hashlog.Place(at).Vague() {
		return 0
	}
	return at
}

// Replace implements keyed.Hashed.
func (s *Store) Replace(key, value []byte, at keyed.Place) (keyed.Place, error) {
	t := s.tables.of(key)
	if t == nil {
		return 0, s.set(key, value)
	}
	if err := s.beforeWrite(); err != nil {
		return 0, err
	}
	group, rest := t.split(key)
	at = t.trusted(at)
	place := hashlog.Place(at)
	// A key stays in the database until it is deleted, so that it is never in both places.
	var stays bool
	var err error
	switch {
	case at == inOverflow: // the hint may be stale
		var inLog bool
		s.scratch, place, inLog, err = t.Get(group, rest, s.scratch[:0])
		stays = !inLog
	case at == 0 && s.mayOverflow(t, key):
		s.scratch, stays, err = s.get(key, s.scratch[:0])
	}
	if err != nil {
		return 0, err
	}
	if stays {
		s.overflows(t, key)
		return inOverflow, s.set(key, value)
	}
	if s.tables.log.Fits(rest, value) {
		place, ok, err := t.Set(group, rest, value, place)
		if err != nil {
			return 0, s.logFailed(err)
		}
		if ok {
			return keyed.Place(place), nil
		}
	} else if _, err := t.Delete(group, rest, place); err != nil {
		return 0, s.logFailed(err)
	}
	s.overflows(t, key)
	return inOverflow, s.set(key, value)
}

// Remove implements keyed.Hashed.
func (s *Store) Remove(key []byte, at keyed.Place) error {
	t := s.tables.of(key)
	if t == nil {
		return s.remove(key)
	}
	if err := s.beforeWrite(); err != nil {
		return err
	}
	group, rest := t.split(key)
	ok, err := t.Delete(group, rest, hashlog.Place(t.trusted(at)))
	if err != nil {
		return s.logFailed(err)
	}
	if ok || !s.mayOverflow(t, key) {
		return nil
	}
	return s.remove(key)
}

// within returns the table's key groups that overlap [from, to), and whether the range covers them completely.
func (t *table) within(from, to []byte) (first, end int, whole bool) {
	if bytes.Compare(t.end, from) <= 0 || bytes.Compare(t.head, to) >= 0 {
		return 0, 0, true
	}
	first, end = t.Groups()
	buf := bytes.Clone(t.head)
	prefix := func(g int) []byte { // the lowest key of group g, and the end of group g-1
		if g > maxGroup {
			return t.end
		}
		return binary.BigEndian.AppendUint16(buf[:len(t.head)], uint16(g))
	}
	for first < end && bytes.Compare(prefix(first+1), from) <= 0 {
		first++
	}
	for first < end && bytes.Compare(prefix(end-1), to) >= 0 {
		end--
	}
	whole = first == end || bytes.Compare(prefix(first), from) >= 0 && bytes.Compare(prefix(end), to) <= 0
	return first, end, whole
}

// scan calls each with the entries of a table in [from, to).
func (t *table) scan(from, to []byte, each func(key, value []byte) bool) error {
	first, end, whole := t.within(from, to)
	if first == end {
		return nil
	}
	entry := t.withWholeKeys(func(key, value []byte) bool {
		return !whole && (bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0) || each(key, value)
	})
	if end-first > 1 {
		return t.Scan(first, end, entry)
	}
	_, _, err := t.Visit(hashlog.Cursor{Group: first}, t.Len(), func(group int, key, value []byte) bool {
		return group == first && entry(group, key, value)
	})
	return err
}

// covers reports whether [from, to) lies inside the table and the database has none of the table's keys.
func (t *table) covers(from, to []byte) bool {
	return !t.overflowed && bytes.HasPrefix(from, t.head) && bytes.Compare(to, t.end) <= 0
}

// clear removes the table's keys in [from, to).
func (t *table) clear(from, to []byte) error {
	first, end, whole := t.within(from, to)
	if from, to := t.Groups(); whole && first == from && end == to {
		return t.Clear()
	}
	if whole {
		for g := first; g < end; g++ {
			if err := t.ClearGroup(g); err != nil {
				return err
			}
		}
		return nil
	}
	var keys [][]byte
	if err := t.scan(from, to, func(key, _ []byte) bool {
		keys = append(keys, bytes.Clone(key))
		return true
	}); err != nil {
		return err
	}
	for _, key := range keys {
		group, rest := t.split(key)
		if _, err := t.Delete(group, rest, 0); err != nil {
			return err
		}
	}
	return nil
}

// The phases of a Visit, stored in the first byte of its cursor.
const (
	inLog byte = iota
	inDatabase
)

// Visit implements keyed.Hashed.
func (s *Store) Visit(head, at []byte, n int, each func(key, value []byte) bool) (next []byte, err error) {
	t := s.tables.byHead[string(head)]
	if t != nil && (at == nil || at[0] == inLog) {
		from := hashlog.Cursor{}
		if at != nil {
			from.Group, from.Tag = int(binary.BigEndian.Uint16(at[1:])), binary.BigEndian.Uint32(at[1+groupLen:])
		}
		stopped := false
		next, done, err := t.Visit(from, n, t.withWholeKeys(func(key, value []byte) bool {
			stopped = !each(key, value)
			return !stopped
		}))
		switch {
		case err != nil || stopped || done && !t.overflowed:
			return nil, err
		case done:
			return []byte{inDatabase}, nil
		default:
			return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16([]byte{inLog}, uint16(next.Group)), next.Tag), nil
		}
	}
	var from []byte
	if len(at) > 1 {
		from = at[1:]
	}
	key, err := keyed.VisitOrdered(database{s}, head, from, n, each)
	if key == nil {
		return nil, err
	}
	return append([]byte{inDatabase}, key...), err
}

// Ordered returns the entries that are not in the hash log.
func (s *Store) Ordered() keyed.Ranges { return database{s} }

// EachInLog calls each with the entries that the hash log has of a table; see hashlog.Table.Each.
func (s *Store) EachInLog(head []byte, each func(key, value []byte) bool) error {
	t := s.tables.byHead[string(head)]
	if t == nil {
		return nil
	}
	return t.Each(t.withWholeKeys(each))
}

// database is a Store without its tables.
type database struct{ *Store }

// Scan implements keyed.Ranges.
func (d database) Scan(from, to []byte, each func(key, value []byte) bool) error {
	return d.scan(from, to, each)
}

// logMeta describes the hash log in a manifest. The segments are listed among its files, as pieces.
type logMeta struct {
	hashlog.Content
	Heads [][]byte `json:"heads"` // key prefix of each table
}

// meta describes the current tables, with the content of a snapshot.
func (t *tables) meta(s *hashlog.Snapshot) *logMeta {
	m := &logMeta{Content: s.Content()}
	slices.SortFunc(t.all, func(a, b *table) int { return cmp.Compare(a.Number(), b.Number()) })
	for _, own := range t.all {
		m.Heads = append(m.Heads, own.head)
	}
	return m
}

// restoreLog opens a log from a snapshot or, if from is nil, from the segments in the store's directory.
func (s *Store) restoreLog(m *logMeta, from *hashlog.Snapshot) error {
	if m == nil {
		return nil
	}
	s.lend(2 * s.logConfig().Buffer)
	var err error
	if from != nil {
		s.tables.log, err = from.Open(s.logConfig())
	} else {
		s.tables.log, err = hashlog.Restore(s.logConfig(), m.Content)
	}
	if err != nil {
		return fmt.Errorf("restore state in %s: %w", s.path, err)
	}
	return s.addTables(m)
}

// addTables makes the tables of a restored log known, unless they are.
func (s *Store) addTables(m *logMeta) error {
	for i, number := range m.Tables {
		if s.tables.byHead[string(m.Heads[i])] != nil {
			continue
		}
		t := &table{Table: s.tables.log.Table(number), head: m.Heads[i]}
		s.tables.add(t)
		if err := s.findOverflow(t); err != nil {
			return err
		}
	}
	return nil
}

// findOverflow notes the keys of a restored table that are in the database. It gives up when they are so many that the
// filter would be useless.
func (s *Store) findOverflow(t *table) error {
	keys := 0
	return s.scan(t.head, t.end, func(key, _ []byte) bool {
		s.overflows(t, key)
		if keys++; keys <= s.tables.overflow.capacity() {
			return true
		}
		s.tables.overflow.addAll()
		return false
	})
}

// spillIndex moves key groups from the log to the database until the index fits its limit. This is needed after
// adopting the log of a store that had more memory.
func (s *Store) spillIndex() error {
	if s.tables.log == nil {
		return nil
	}
	for _, t := range s.tables.all {
		for first, end := t.Groups(); first < end && !s.tables.log.IndexFits(); first++ {
			if t.IndexBytes(first) == 0 {
				continue
			}
			head := binary.BigEndian.AppendUint16(bytes.Clone(t.head), uint16(first))
			var failed error
			if err := t.scan(head, after(head), func(key, value []byte) bool {
				s.overflows(t, key)
				failed = s.set(key, value)
				return failed == nil
			}); err != nil || failed != nil {
				return cmp.Or(err, failed)
			}
			if err := t.ClearGroup(first); err != nil {
				return s.logFailed(err)
			}
		}
	}
	return nil
}
