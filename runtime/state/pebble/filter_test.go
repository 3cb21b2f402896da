package pebble

import (
	"encoding/binary"
	"errors"
	"testing"
)

// An index grows beyond its store's share before keys overflow. Then the filter spares the database most absent keys,
// also after a restore.
func TestIndexBorrowsAndThenOverflows(t *testing.T) {
	const keys = 220_000
	d := ok(Open(Config{Dir: t.TempDir(), Subtasks: 16}))
	key := func(i uint32) []byte { return binary.BigEndian.AppendUint32([]byte{1, 0, byte(i % 4)}, i) }
	check := func(s *Store) {
		t.Helper()
		table := s.tables.byHead["\x01"]
		if bytes := s.tables.log.IndexBytes(); bytes <= d.share() || bytes > d.share()+d.lent || table.Len() == keys {
			t.Fatalf("the index has %d keys in %d bytes, of which %d are lent", table.Len(), bytes, d.lent)
		}
		asked := 0
		for i := uint32(0); i < keys; i += 37 {
			if value, found, err := s.Get(key(i), nil); !found || err != nil || value[0] != byte(i) {
				t.Fatalf("key %d: %v, %v, %v", i, value, found, err)
			}
			if s.mayOverflow(table, key(keys+i)) {
				asked++
			}
		}
		if asked > keys/37/2 {
			t.Errorf("the database is asked for %d of %d absent keys", asked, keys/37)
		}
		if err := s.Close(); err != nil || d.lent != 0 {
			t.Fatalf("%d bytes are still lent, error %v", d.lent, err)
		}
	}
	s, files := ok(d.Store("first")), newStorage()
	err := s.Table([]byte{1}, true)
	for i := uint32(0); i < keys && err == nil; i++ {
		err = s.Set(key(i), []byte{byte(i)})
	}
	if err != nil {
		t.Fatal(err)
	}
	manifest := manifestOf(t, begin(t, s, 1, false, files))
	check(s)

	s = ok(d.Store("restored"))
	s.Restore(t.Context(), files, false)
	_, _, err = s.Earlier(manifest, []byte{1}, true)
	if err := errors.Join(err, s.Loaded()); err != nil {
		t.Fatal(err)
	}
	check(s)
	if err := d.Close(); err != nil {
		t.Error(err)
	}
}
