package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	// maxRewrites bounds how often a file is written again. Each rewrite can exclude one more DataNode.
	maxRewrites = 5
	// maxSpoolMemory is the size up to which the copy of a file is kept in memory.
	maxSpoolMemory = 1 << 20

	// A NameNode answers "not yet" while the last block is not replicated.
	completeWait    = 20 * time.Millisecond
	maxCompleteWait = time.Second
)

func (s *store) Create(ctx context.Context, name string) (storage.Writer, error) {
	w := &writer{ctx: ctx, store: s, name: s.path(name)}
	if err := w.withRetries(func() error { return nil }); err != nil {
		return nil, errors.Join(err, w.Abort()) //nolint:contextcheck // the writer has ctx
	}
	return w, nil
}

// writer streams a file to HDFS under a temporary name. The library cannot recover a write pipeline, so the writer keeps
// a local copy, and writes a new temporary file from it when a server fails.
type writer struct {
	ctx   context.Context
	store *store
	name  string
	spool spool

	session  *session // nil between attempts
	file     *hdfs.FileWriter
	tmp      []string // temporary names of all attempts; the last is the current one
	fileID   uint64   // ID of the current file, which a rename preserves
	rewrites int
	err      error // a permanent failure
	ended    bool
}

// withRetries runs a step on the current file. If the step fails, it rewrites the file and tries again.
func (w *writer) withRetries(step func() error) error {
	for w.err == nil {
		var err error
		if w.session == nil {
			if w.session, w.err = w.store.connect(w.ctx); w.err != nil {
				break
			}
			err = w.begin()
		}
		if err == nil {
			if err = step(); err == nil {
				return nil
			}
		}
		err = w.session.failed(err)
		if w.ctx.Err() == nil {
			w.session.excludeFailedNodes()
		}
		transient := w.file != nil || w.session.lostNameNode()
		w.disconnect()
		if w.rewrites++; !transient || w.rewrites > maxRewrites || w.ctx.Err() != nil || w.spool.err != nil {
			w.err = errors.Join(err, w.spool.err)
		}
	}
	return w.err
}

// begin creates a temporary file with everything that was written so far.
func (w *writer) begin() (err error) {
	dir := path.Dir(w.name)
	if err := w.session.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	tmp := path.Join(dir, storage.UnfinishedPrefix+rand.Text())
	w.tmp = append(w.tmp, tmp)
	// Replication and block size are the server's defaults.
	w.file, err = w.session.Create(tmp)
	if errors.Is(err, hdfs.ErrErasureCoded) {
		w.err = errErasureCoded
		return w.err
	}
	if err != nil {
		return err
	}
	info, err := w.session.Stat(tmp)
	if err != nil {
		return err
	}
	if w.fileID, w.err = statusOf(info).GetFileId(), checkUnencrypted(statusOf(info)); w.err != nil {
		return w.err
	}
	if err := w.session.Chmod(tmp, fileMode); err != nil {
		return err
	}
	return w.spool.replay(w.file)
}

func (w *writer) disconnect() {
	if w.session == nil {
		return
	}
	w.session.closeConns()
	if w.file != nil {
		_ = w.file.Close() // ends its goroutines; without connections it completes nothing
	}
	w.session.end()
	w.session, w.file = nil, nil
}

func (w *writer) Write(b []byte) (int, error) {
	switch {
	case w.ended:
		return 0, fs.ErrClosed
	case len(b) == 0: // the library would start an empty block, and Close would hang on it
		return 0, nil
	}
	if err := w.withRetries(func() error { _, err := w.file.Write(b); return err }); err != nil {
		return 0, err
	}
	w.spool.append(b)
	return len(b), nil
}

func (w *writer) Commit() error {
	if w.ended {
		return fs.ErrClosed
	}
	err := w.withRetries(w.complete)
	if err == nil {
		w.file = nil
		if err = w.session.failed(w.rename(w.session)); err != nil && w.session.lostNameNode() {
			err = w.store.do(w.ctx, w.rename)
		}
	}
	if err != nil {
		return errors.Join(err, w.Abort())
	}
	w.tmp = w.tmp[:len(w.tmp)-1]
	_ = w.Abort() // the file is committed; leftovers of earlier attempts are also removed with the folder
	return nil
}

func (w *writer) complete() error {
	if w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	backoff := retry.NewBackoff(completeWait, maxCompleteWait)
	for {
		if err := w.file.Close(); !hdfs.IsErrReplicating(err) || backoff.Wait(w.ctx) != nil {
			return err
		}
	}
}

// rename publishes the file. Of several writers of one name the NameNode lets exactly one succeed; see nameNodeConn.
func (w *writer) rename(c *session) error {
	err := c.Rename(w.tmp[len(w.tmp)-1], w.name)
	if !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch info, statErr := c.Stat(w.name); {
	case errors.Is(statErr, fs.ErrNotExist):
		return err
	case statErr != nil:
		return statErr
	case statusOf(info).GetFileId() == w.fileID: // the reply to an earlier request was lost
		return nil
	}
	return &fs.PathError{Op: "rename", Path: w.name, Err: fs.ErrExist}
}

// Abort deletes the temporary files in a new session, because the writer's own may have ended.
func (w *writer) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	w.disconnect()
	w.spool.discard()
	if len(w.tmp) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), dialTimeout)
	defer cancel()
	return w.store.do(ctx, func(c *session) error {
		for _, tmp := range w.tmp {
			if err := ignoreMissing(c.Remove(tmp)); err != nil {
				return err
			}
		}
		return nil
	})
}

// spool is a local copy of a file: its head in an unlinked temporary file, its tail in memory. If the local disk fails,
// the copy is dropped, which matters only if HDFS fails too.
type spool struct {
	file *os.File
	size int64 // of file
	tail []byte
	err  error
}

func (s *spool) append(b []byte) {
	switch {
	case s.err != nil:
	case len(s.tail)+len(b) <= maxSpoolMemory:
		s.tail = append(s.tail, b...)
	default:
		if s.err = s.spill(b); s.err != nil {
			s.discard()
		}
	}
}

func (s *spool) spill(b []byte) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "hdfs-spool-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	for _, piece := range [][]byte{s.tail, b} {
		if _, err := s.file.Write(piece); err != nil {
			return err
		}
		s.size += int64(len(piece))
	}
	s.tail = s.tail[:0]
	return nil
}

func (s *spool) replay(w io.Writer) (err error) {
	if s.file != nil {
		_, err = io.Copy(w, io.NewSectionReader(s.file, 0, s.size))
	}
	if err == nil && len(s.tail) > 0 {
		_, err = w.Write(s.tail)
	}
	return err
}

func (s *spool) discard() {
	if s.file != nil {
		_ = s.file.Close()
	}
	s.file, s.tail = nil, nil
}
