package node

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/internal/sys/fsync"
)

// snapshots wraps Raft's file snapshot store and reports unreadable snapshots. A leader without readable snapshots
// could never bring a lagging member up to date, and has to step down.
type snapshots struct {
	*raft.FileSnapshotStore
	unreadable func(error) // does not block
	dir        string      // parent of the snapshots directory
	server     raft.ServerID
	log        *slog.Logger

	mu     sync.Mutex
	newest uint64 // index of the newest snapshot that must exist
}

// List implements raft.SnapshotStore, newest first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.newest > 0 && (len(list) == 0 || list[0].Index < s.newest) {
		err = errors.New("the newest snapshot is gone")
	}
	if err != nil {
		s.unreadable(err)
		return nil, err
	}
	if len(list) > 0 && s.newest == 0 { // first call at startup, after all snapshots were verified
		s.newest = list[0].Index
	}
	return list, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.openVerified(id)
	if err != nil {
		s.unreadable(err)
	}
	return meta, r, err
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	meta := &raft.SnapshotMeta{ID: sink.ID(), Configuration: configuration, ConfigurationIndex: configurationIndex}
	if err := errors.Join(s.writeMetaSum(meta), s.setAsideDamaged()); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &trackedSink{sink, s, index}, nil
}

// trackedSink records the index of its snapshot in the store when the snapshot is complete.
type trackedSink struct {
	raft.SnapshotSink
	store *snapshots
	index uint64
}

func (s *trackedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	// the store may have recreated its directory; the log is truncated next
	if err := fsync.Dir(s.store.dir); err != nil {
		return err
	}
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.newest = max(s.store.newest, s.index)
	return nil
}

// makeDir creates a directory and its parents. The returned function fsyncs them, which makes their entries durable:
// otherwise a power failure could lose the files created in them.
func makeDir(dir string) (syncDirs func() error, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	changed := []string{dir}
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(at); err == nil || at == filepath.Dir(at) {
			break
		}
		changed = append(changed, filepath.Dir(at))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return func() error {
		for _, d := range changed {
			if err := fsync.Dir(d); err != nil {
				return err
			}
		}
		return nil
	}, nil
}
