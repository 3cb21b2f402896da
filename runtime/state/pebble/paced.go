package pebble

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// bytesPerSync is how far a preloaded file may be ahead of the disk.
const bytesPerSync = 2 << 20

// pacedWriter syncs a file while it is written, although nothing needs it after a crash. The kernel would otherwise
// collect a gigabyte and send that to the disk at once, and the reads of running tasks would wait behind it.
type pacedWriter struct {
	to       io.Writer
	sync     func() error
	unsynced int
}

// Write implements io.Writer.
func (w *pacedWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.unsynced += n
	if err != nil || w.unsynced < bytesPerSync {
		return n, err
	}
	w.unsynced = 0
	return n, w.sync()
}

// preloadedSegment is a segment of the log that the store has begun before its task. The task never waits for a sync.
type preloadedSegment struct {
	vfs.File
	store *Store
	paced pacedWriter
}

// Write implements io.Writer.
func (f *preloadedSegment) Write(p []byte) (int, error) {
	if f.store.preloading {
		return f.paced.Write(p)
	}
	return f.File.Write(p)
}
