package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"gocloud.dev/blob"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

var _ storage.DataStore = (*store)(nil)

// Stat implements storage.DataStore. A folder exists if any key begins with its name and a slash.
func (s *store) Stat(ctx context.Context, name string) (storage.FileInfo, error) {
	info := storage.FileInfo{Name: path.Base(name)}
	var objectErr error
	if name != "." {
		objectErr = s.withRetries(ctx, func() error {
			a, err := s.bucket.Attributes(ctx, s.key(name))
			if err == nil {
				info.Size, info.Modified = a.Size, a.ModTime
			}
			return err
		})
		// An empty object may stand for a folder. A policy limited to "name/*" denies access to "name" itself.
		maybeFolder := objectErr == nil && info.Size == 0 ||
			errors.Is(objectErr, fs.ErrNotExist) || errors.Is(objectErr, fs.ErrPermission)
		if !maybeFolder {
			return info, objectErr
		}
	}
	err := s.withRetries(ctx, func() error {
		below, _, err := s.bucket.ListPage(ctx, blob.FirstPageToken, 1, &blob.ListOptions{Prefix: s.keysBelow(name)})
		info.Dir = len(below) > 0 || name == "."
		return err
	})
	if err != nil || info.Dir {
		return info, err
	}
	return info, objectErr
}

func (s *store) keysBelow(dir string) string {
	if key := s.key(dir); key != "." && key != "" {
		return key + "/"
	}
	return ""
}

// ReadDir implements storage.DataStore.
func (s *store) ReadDir(ctx context.Context, dir, prefix string) (found []storage.FileInfo, err error) {
	below := s.keysBelow(dir)
	err = s.withRetries(ctx, func() error {
		found = found[:0]
		list := s.bucket.List(&blob.ListOptions{Prefix: below + prefix, Delimiter: "/"})
		for len(found) <= maxEntries {
			o, err := list.Next(ctx)
			if err == io.EOF { //nolint:errorlint // a wrapped one is a broken connection, not the end of the listing
				return nil
			}
			if err != nil {
				return err
			}
			// Some tools make objects that stand for folders; their names end with a slash, too.
			if name := strings.TrimSuffix(strings.TrimPrefix(o.Key, below), "/"); name != "" {
				entry := storage.Entry{Name: name, Dir: o.IsDir, Size: o.Size}
				found = append(found, storage.FileInfo{Entry: entry, Modified: o.ModTime})
			}
		}
		return nil
	})
	if len(found) > maxEntries {
		return nil, fmt.Errorf("more than %d entries", maxEntries)
	}
	return found, err
}

// MkdirAll implements storage.DataStore.
func (*store) MkdirAll(context.Context, string) error { return nil }

// Publish implements storage.DataStore with a server-side copy, which S3 limits to 5 GiB.
func (s *store) Publish(ctx context.Context, from, to string) error {
	if err := s.withRetries(ctx, func() error { return s.copyOnce(ctx, from, to) }); err != nil {
		return err
	}
	if err := s.Delete(ctx, from); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// copyGrace is how long a copy continues after its context has ended.
const copyGrace = 5 * time.Second

// copyOnce leaves an existing object alone: to a reader, a second copy looks like a replaced file. A canceled copy may
// still complete on the server, so copyOnce waits for the reply, to keep a retry from starting a second copy.
func (s *store) copyOnce(ctx context.Context, from, to string) error {
	if _, err := s.bucket.Attributes(ctx, s.key(to)); !errors.Is(s.translate(ctx, err), fs.ErrNotExist) {
		return err
	}
	copying, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(copyGrace, cancel) })()
	return s.bucket.Copy(copying, s.key(to), s.key(from), nil)
}
