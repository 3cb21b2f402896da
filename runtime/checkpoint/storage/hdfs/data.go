package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// The modes that Hadoop's client gives with its default umask.
const (
	dataDirMode  = 0o755
	dataFileMode = 0o644
)

var _ storage.DataStore = (*store)(nil)

func infoOf(i fs.FileInfo) storage.FileInfo {
	return storage.FileInfo{Name: i.Name(), Dir: i.IsDir(), Size: i.Size(), Modified: i.ModTime()}
}

// Stat implements storage.DataStore.
func (s *store) Stat(ctx context.Context, name string) (info storage.FileInfo, err error) {
	err = s.do(ctx, func(c *session) error {
		i, err := c.Stat(s.path(name))
		if err == nil {
			info = infoOf(i)
		}
		return err
	})
	return info, err
}

// ReadDir implements storage.DataStore.
func (s *store) ReadDir(ctx context.Context, dir, prefix string) (found []storage.FileInfo, err error) {
	err = s.do(ctx, func(c *session) error {
		all, err := s.read(c, dir)
		found = nil
		for _, i := range all {
			if strings.HasPrefix(i.Name(), prefix) {
				found = append(found, infoOf(i))
			}
		}
		return err
	})
	return found, err
}

// MkdirAll implements storage.DataStore.
func (s *store) MkdirAll(ctx context.Context, dir string) error {
	return s.do(ctx, func(c *session) error { return c.MkdirAll(s.path(dir), dataDirMode) })
}

// Publish implements storage.DataStore.
func (s *store) Publish(ctx context.Context, from, to string) error {
	return s.do(ctx, func(c *session) error {
		if err := c.Chmod(s.path(from), dataFileMode); err != nil {
			return err
		}
		if err := c.Rename(s.path(from), s.path(to)); !errors.Is(err, fs.ErrExist) {
			return err
		}
		return ignoreMissing(c.Remove(s.path(from))) // the name is unique, so the existing target is the same file
	})
}
