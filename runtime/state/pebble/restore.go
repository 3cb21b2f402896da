package pebble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"os"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
)

func newSum() hash.Hash32 { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// restore is the state of a store while it is being restored from earlier stores.
type restore struct {
	ctx     context.Context
	files   keyed.Files
	reuse   bool
	own     string            // ID of the manifest whose files the store has adopted
	claimed [][]byte          // key prefixes of the adopted state that operators use
	cleaned bool              // the unclaimed keys have been deleted
	earlier map[string]*Store // temporary stores of the other manifests, by ID
}

// Restore starts a restore from the checkpoint files in files. See task.StateCheckpoints.
func (s *Store) Restore(ctx context.Context, files keyed.Files, reuse bool) {
	s.preloading = false
	s.restored = &restore{ctx: ctx, files: files, reuse: reuse, earlier: map[string]*Store{}}
}

// Earlier implements keyed.Stored.
func (s *Store) Earlier(data, prefix []byte, alone bool) (kv keyed.KeyValue, own bool, err error) {
	r := s.restored
	if r == nil {
		return nil, false, fmt.Errorf("state in %s is not being restored", s.path)
	}
	m, err := parseManifest(data)
	if err != nil {
		return nil, false, core.E("", core.Invalid, "", err)
	}
	if alone && (r.own == "" && !r.cleaned || r.own == m.ID) {
		if r.own == "" {
			if err := s.adopt(m); err != nil {
				return nil, false, err
			}
		}
		r.claimed = append(r.claimed, bytes.Clone(prefix))
		return s, true, nil
	}
	if e := r.earlier[m.ID]; e != nil {
		return e, false, nil
	}
	path := s.disk.newPath("restore")
	if err := s.fetch(m, path); err != nil {
		return nil, false, err
	}
	e, err := s.disk.open(path, true, m.Log, nil)
	if err != nil {
		return nil, false, err
	}
	r.earlier[m.ID] = e
	return e, false, nil
}

// ReleaseEarlier closes and removes a store that Earlier returned, before the restore ends.
func (s *Store) ReleaseEarlier(kv keyed.KeyValue) error {
	if s.restored == nil {
		return nil
	}
	for id, e := range s.restored.earlier {
		if kv == keyed.KeyValue(e) {
			delete(s.restored.earlier, id)
			return e.Close()
		}
	}
	return nil
}

// fetch downloads the files of a manifest into a new directory.
func (s *Store) fetch(m *manifest, path string) error {
	r := s.restored
	err := os.Mkdir(path, 0o700)
	if err == nil {
		err = inParallel(r.ctx, len(m.Files), func(ctx context.Context, i int) error {
			return fetch(ctx, r.files, m.Files[i], path, false)
		})
	}
	if errors.Is(err, errDamaged) { // unlike a full disk, a damaged file stays damaged
		err = core.E("", core.Invalid, "", err)
	}
	if err != nil {
		return fmt.Errorf("restore state in %s: %w", s.path, errors.Join(err, os.RemoveAll(path)))
	}
	return nil
}

// replace replaces the files of the store with those of a manifest.
func (s *Store) replace(m *manifest) error {
	s.followed = nil
	path := s.disk.newPath("restore")
	if err := s.fetch(m, path); err != nil {
		return err
	}
	if s.tables.log != nil {
		s.tables.log.Close()
		s.tables = tables{}
	}
	err := errors.Join(s.closeDB(), os.RemoveAll(s.path))
	if err == nil {
		err = os.Rename(path, s.path)
	}
	if err != nil {
		return fmt.Errorf("restore state in %s: %w", s.path, errors.Join(err, os.RemoveAll(path)))
	}
	if err := s.openDB(); err != nil {
		return err
	}
	return s.restoreLog(m.Log, nil)
}

// adopt makes a manifest the content of the store, which must be empty or have followed it.
func (s *Store) adopt(m *manifest) error {
	var err error
	if s.followed == nil || s.followed.ID != m.ID {
		err = s.replace(m)
	} else if err = s.closeDB(); err == nil {
		s.followed = nil // which allows compactions
		err = s.openDB()
	}
	if err != nil {
		return err
	}
	s.restored.own = m.ID
	if s.restored.reuse {
		s.uploads.reusable = map[string]keyed.File{}
		for _, f := range m.Files {
			if strings.HasPrefix(f.Path, "../") { // only shared files outlive their checkpoint's folder
				s.uploads.reusable[f.Name] = keyed.File{Name: f.Name, Path: f.Path, Length: f.Length, CRC32C: f.CRC32C}
			}
		}
	}
	return nil
}

// clean deletes the state of operators that are no longer in the task. It must run before the first write, or a new
// operator could mistake that state for its own.
func (s *Store) clean() error {
	r := s.restored
	if r.cleaned {
		return nil
	}
	r.cleaned = true
	if r.own == "" {
		return nil
	}
	slices.SortFunc(r.claimed, bytes.Compare)
	from := []byte{0}
	for _, p := range r.claimed {
		if bytes.Compare(from, p) < 0 {
			if err := s.DeleteRange(from, p); err != nil {
				return err
			}
		}
		from = after(p)
	}
	return s.DeleteRange(from, bytes.Repeat([]byte{0xff}, 64))
}

// after returns the end of the range of keys that begin with prefix.
func after(prefix []byte) []byte {
	dst := bytes.Clone(prefix)
	for i := len(dst) - 1; i >= 0; i-- {
		if dst[i]++; dst[i] != 0 {
			return dst[:i+1]
		}
	}
	return bytes.Repeat([]byte{0xff}, 64)
}

// beforeWrite cleans up a restored store before it is first modified.
func (s *Store) beforeWrite() error {
	if s.restored == nil {
		return nil
	}
	return s.clean()
}

// Loaded ends the restore. See task.StateCheckpoints.
func (s *Store) Loaded() error {
	if s.restored == nil {
		return nil
	}
	err := s.clean()
	if err == nil {
		err = s.spillIndex()
	}
	err = errors.Join(err, s.restored.close())
	s.restored = nil
	return err
}

// close removes the temporary stores.
func (r *restore) close() error {
	if r == nil {
		return nil
	}
	var errs []error
	for _, e := range r.earlier {
		errs = append(errs, e.Close())
	}
	clear(r.earlier)
	return errors.Join(errs...)
}
