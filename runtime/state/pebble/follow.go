package pebble

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/runtime/state/hashlog"
)

var _ state.Follower = (*Store)(nil)

// Origin implements state.Follower.
func (s *Store) Origin(data []byte) (string, error) {
	m, err := parseManifest(data)
	if err != nil {
		return "", err
	}
	if m.Origin == "" {
		return "", errors.New("the running program is of an earlier release")
	}
	return m.Origin, nil
}

// Mirror implements state.Follower.
func (s *Store) Mirror(groups core.KeyGroupRange) (state.Follower, error) {
	m, err := s.disk.open(s.disk.newPath("mirror"), true, nil, nil)
	if err != nil {
		return nil, err
	}
	m.groups, s.preloading = groups, true
	return m, nil
}

// Room implements state.Follower.
func (s *Store) Room() error { return s.roomFor(0) }

// roomFor returns an error unless so many bytes leave some space to the tasks that run on the same disk.
func (s *Store) roomFor(bytes int64) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(s.path, &fs); err != nil {
		return fmt.Errorf("find the free space in %s: %w", s.path, err)
	}
	block := float64(fs.Bsize)
	free, reserve := int64(float64(fs.Bavail)*block), min(int64(float64(fs.Blocks)*block/10), 1<<30)
	if free < bytes+reserve {
		return fmt.Errorf("there is no room for a second copy of the state: %s has %s free, and would need %s",
			s.disk.cfg.Dir, memory.Format(free), memory.Format(bytes+reserve))
	}
	return nil
}

// gonePrefix begins the name of an SST that the followed store no longer has, until its keys have been read.
const gonePrefix = "gone-"

// Follow implements state.Follower. Within one origin an SST never changes and a segment only grows, so it fetches just
// the other files. The database does not compact meanwhile.
func (s *Store) Follow(ctx context.Context, files keyed.Files, data []byte, changed state.Changed) (int64, error) {
	m, err := parseManifest(data)
	if err != nil {
		return 0, err
	}
	was := cmp.Or(s.followed, &manifest{Origin: m.Origin})
	if was.Origin != m.Origin || was.Log != nil && m.Log == nil {
		return 0, state.ErrDiverged
	}
	missing, bytes, space := m.since(was)
	if err := s.roomFor(space); err != nil {
		return 0, err
	}
	s.followed = m
	ssts, err := s.setAside(was, m)
	if err == nil {
		err = inParallel(ctx, len(missing), func(ctx context.Context, i int) error {
			if err := s.Room(); err != nil {
				return err
			}
			return fetch(ctx, files, missing[i], s.path, true)
		})
	}
	if err == nil {
		err = s.openDB()
	}
	if err == nil && m.Log != nil {
		err = s.followLog(ctx, m.Log, changed)
	}
	if err == nil && was.ID != "" {
		err = s.followDatabase(ctx, ssts, changed)
	}
	for _, name := range ssts.gone {
		err = errors.Join(err, os.Remove(filepath.Join(s.path, name)))
	}
	return bytes, err
}

func (m *manifest) ssts() (names []string) {
	for _, f := range m.Files {
		if strings.HasSuffix(f.Name, ".sst") {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return names
}

// since returns the files that a store lacks which holds an earlier manifest, their size, and their size on disk.
func (m *manifest) since(was *manifest) (missing []manifestFile, bytes, space int64) {
	ssts, lengths := was.ssts(), map[uint64]int64{}
	if was.Log != nil {
		for _, e := range was.Log.Segments {
			lengths[e.Seq] = e.Length
		}
	}
	for _, f := range m.Files {
		p, isPiece := pieceOf(f.Name)
		if _, has := slices.BinarySearch(ssts, f.Name); has || isPiece && p.to <= lengths[p.seq] {
			continue
		}
		missing, bytes, space = append(missing, f), bytes+f.Length, space+max(f.Length, p.to-p.from)
	}
	return missing, bytes, space
}

// sstChanges are the file names of the SSTs of two manifests.
type sstChanges struct{ kept, added, gone []string }

// setAside closes the database, and removes the files of it that the next manifest does not share.
func (s *Store) setAside(was, next *manifest) (c sstChanges, err error) {
	before, now := was.ssts(), next.ssts()
	for _, name := range now {
		if _, has := slices.BinarySearch(before, name); !has {
			c.added = append(c.added, name)
		}
	}
	if err := s.closeDB(); err != nil {
		return c, err
	}
	entries, err := os.ReadDir(s.path)
	for i := 0; err == nil && i < len(entries); i++ {
		name := entries[i].Name()
		_, had := slices.BinarySearch(before, name)
		switch _, has := slices.BinarySearch(now, name); {
		case had && has:
			c.kept = append(c.kept, name)
		case had:
			c.gone = append(c.gone, gonePrefix+name)
			err = os.Rename(filepath.Join(s.path, name), filepath.Join(s.path, gonePrefix+name))
		case !strings.HasPrefix(name, "log-"): // the log removes its own
			err = os.RemoveAll(filepath.Join(s.path, name))
		}
	}
	return c, err
}

func (s *Store) followLog(ctx context.Context, m *logMeta, changed state.Changed) error {
	if s.tables.log == nil {
		s.tables.log = hashlog.Open(s.logConfig())
		s.lend(2 * s.logConfig().Buffer)
	}
	f := hashlog.Follower{From: s.groups.From, To: s.groups.To}
	if changed != nil {
		heads := map[int][]byte{}
		for i, number := range m.Tables {
			heads[number] = m.Heads[i]
		}
		var whole []byte
		f.Changed = func(table, group int, key, value []byte, exists bool, was hashlog.Place) error {
			whole = append(binary.BigEndian.AppendUint16(append(whole[:0], heads[table]...), uint16(group)), key...)
			return changed(whole, value, exists, keyed.Place(was))
		}
	}
	if err := s.tables.log.Follow(ctx, m.Content, f); err != nil {
		return err
	}
	return s.addTables(m)
}

// followDatabase finds the keys that may have changed: those in an SST that has come or gone, and those below a new
// range tombstone. It comes after followLog, because a key may have moved between the log and the database.
func (s *Store) followDatabase(ctx context.Context, ssts sstChanges, changed state.Changed) error {
	for _, t := range s.tables.all {
		if err := s.eachKey(ctx, ssts.added, t.head, t.end, func(key []byte) error {
			s.overflows(t, key)
			return nil
		}); err != nil {
			return err
		}
	}
	if changed == nil {
		return nil
	}
	var value []byte
	report := func(key []byte) (err error) {
		var exists bool
		if value, exists, err = s.Get(key, value[:0]); err != nil {
			return err
		}
		return changed(key, value, exists, 0)
	}
	if err := s.eachKey(ctx, slices.Concat(ssts.added, ssts.gone), nil, nil, report); err != nil {
		return err
	}
	return s.eachSST(ctx, ssts.added, func(r *sstable.Reader) error {
		spans, err := r.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
		if spans == nil {
			return err
		}
		defer spans.Close()
		span, err := spans.First()
		for ; span != nil; span, err = spans.Next() {
			if err := s.eachKey(ctx, ssts.kept, span.Start, span.End, report); err != nil {
				return err
			}
		}
		return err
	})
}

// eachKey calls each with the keys in [from, to) that some SSTs set or delete. A nil bound is none.
func (s *Store) eachKey(ctx context.Context, names []string, from, to []byte, each func(key []byte) error) error {
	return s.eachSST(ctx, names, func(r *sstable.Reader) error {
		it, err := r.NewIter(sstable.NoTransforms, from, to, sstable.AssertNoBlobHandles)
		if err != nil {
			return err
		}
		for kv := it.SeekGE(from, 0); kv != nil; kv = it.Next() {
			if err = each(kv.K.UserKey); err != nil {
				break
			}
		}
		return cmp.Or(err, it.Error(), it.Close())
	})
}

func (s *Store) eachSST(ctx context.Context, names []string, each func(*sstable.Reader) error) error {
	options := s.options()
	options.EnsureDefaults()
	for _, name := range names {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		file, err := s.disk.cfg.fs.Open(filepath.Join(s.path, name))
		if err != nil {
			return err
		}
		readable, err := sstable.NewSimpleReadable(file)
		if err != nil {
			return errors.Join(err, file.Close())
		}
		r, err := sstable.NewReader(ctx, readable, options.MakeReaderOptions())
		if err != nil {
			return errors.Join(err, readable.Close())
		}
		if err := errors.Join(each(r), r.Close()); err != nil {
			return fmt.Errorf("read %s in %s: %w", name, s.path, err)
		}
	}
	return nil
}
