package hdfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/colinmarc/hdfs/v2"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

func (s *store) Open(ctx context.Context, name string) (storage.Reader, error) {
	r := &reader{ctx: ctx, store: s, name: s.path(name)}
	if err := r.withRetries(func() error { r.size = r.file.Stat().Size(); return nil }); err != nil {
		return nil, err
	}
	return r, nil
}

// reader keeps one DataNode connection for consecutive reads, and opens the file again after a failure.
type reader struct {
	ctx   context.Context
	store *store
	name  string
	size  int64

	mu       sync.Mutex
	session  *session // nil after a failure
	file     *hdfs.FileReader
	position int64 // current offset of file
	closed   bool
}

func (r *reader) withRetries(step func() error) error {
	for n := 1; ; n++ {
		var err error
		if r.session == nil {
			if r.session, err = r.store.connect(r.ctx); err != nil {
				return err
			}
			err = r.open()
		}
		if err == nil {
			if err = step(); err == nil {
				return nil
			}
		}
		err = r.session.failed(err)
		transient := r.file != nil || r.session.lostNameNode()
		r.disconnect()
		if !transient || n == attempts || r.ctx.Err() != nil {
			return err
		}
	}
}

func (r *reader) open() error {
	f, err := r.session.Open(r.name)
	if errors.Is(err, hdfs.ErrErasureCoded) {
		return errErasureCoded
	}
	if err != nil {
		return err
	}
	if f.Stat().IsDir() {
		return errors.New("it is a folder, not a file")
	}
	if err := checkUnencrypted(statusOf(f.Stat())); err != nil {
		return err
	}
	r.file, r.position = f, 0
	return nil
}

func (r *reader) disconnect() {
	if r.session != nil {
		r.session.end()
	}
	r.session, r.file = nil, nil
}

func (r *reader) Size() int64 { return r.size }

func (r *reader) ReadAt(b []byte, off int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.closed:
		return 0, fs.ErrClosed
	case off < 0 || off >= r.size:
		return 0, io.EOF
	}
	want := b[:min(int64(len(b)), r.size-off)]
	err := r.withRetries(func() error {
		// The library's ReadAt always seeks, and even a seek by 0 drops the connection.
		if off != r.position {
			if _, err := r.file.Seek(off, io.SeekStart); err != nil {
				return err
			}
		}
		r.position = off + int64(len(want))
		_, err := io.ReadFull(r.file, want)
		if errors.Is(err, io.EOF) { // the file is shorter than its size, so this must not look like a normal EOF
			return io.ErrUnexpectedEOF
		}
		return err
	})
	switch {
	case err != nil:
		return 0, err
	case len(want) < len(b):
		return len(want), io.EOF
	}
	return len(want), nil
}

func (r *reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.disconnect()
	return nil
}
