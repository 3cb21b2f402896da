package pebble

import (
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flink-go/flink-go/core"
)

// syncCounter counts the syncs of the files that it creates.
type syncCounter struct {
	vfs.FS
	syncs int
}

type countedFile struct {
	vfs.File
	counter *syncCounter
}

func (c *syncCounter) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := c.FS.Create(name, category)
	return countedFile{file, c}, err
}

func (f countedFile) SyncData() error {
	f.counter.syncs++
	return nil
}

func TestOnlyAPreloadSyncsTheLog(t *testing.T) {
	d, counter := openDisk(t, 64<<20), &syncCounter{FS: vfs.Default}
	d.cfg.fs = counter
	s, head, keys := openStore(t, d), []byte("table"), uint32(0)
	if err := s.Table(head, true); err != nil {
		t.Fatal(err)
	}
	syncsOf := func(bytes int) int {
		before, value := counter.syncs, make([]byte, 4<<10)
		for range bytes / len(value) {
			keys++
			if err := s.Set(binary.BigEndian.AppendUint32(head, keys), value); err != nil {
				t.Fatal(err)
			}
		}
		return counter.syncs - before
	}
	ordinary := syncsOf(8 * bytesPerSync)
	if err := ok(s.Mirror(core.KeyGroupRange{To: 1})).Close(); err != nil {
		t.Fatal(err)
	}
	preloading := syncsOf(8 * bytesPerSync)
	s.Restore(t.Context(), newStorage(), false)
	running := syncsOf(4 * bytesPerSync)
	if ordinary != 0 || preloading < 4 || running != 0 {
		t.Errorf("%d syncs before a preload, %d during it and %d after it", ordinary, preloading, running)
	}
}

func TestFailedSyncFailsThePreload(t *testing.T) {
	broken := errors.New("the disk is gone")
	w := pacedWriter{to: io.Discard, sync: func() error { return broken }}
	if _, err := w.Write(make([]byte, bytesPerSync)); !errors.Is(err, broken) {
		t.Errorf("got %v, want %v", err, broken)
	}
}
