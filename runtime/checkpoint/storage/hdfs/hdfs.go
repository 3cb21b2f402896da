// Package hdfs stores files in HDFS: hdfs://namenode:port/path, hdfs://host:port,host:port/path, hdfs://nameservice/path,
// or hdfs:///path for fs.defaultFS. The Hadoop configuration is read from HADOOP_CONF_DIR or HADOOP_HOME. The user is
// HADOOP_USER_NAME, else that of the process. With Kerberos it comes from a keytab, a delegation token or the ticket
// cache. Files with erasure coding or in encryption zones are refused.
//
// A file is written under a temporary name and renamed when all its blocks are acknowledged. Operations fail over to
// the active NameNode, and writes avoid DataNodes that have failed.
package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/flink-go/flink-go/internal/sys/sqlerr"
	"github.com/flink-go/flink-go/internal/transport/hadoop"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	dirMode  = 0o700
	fileMode = 0o600

	maxEntries = 1 << 20
)

// Scheme returns the scheme hdfs.
func Scheme() storage.Scheme { return &scheme{clusters: map[string]*cluster{}} }

type scheme struct {
	login hadoop.Login

	mu       sync.Mutex
	clusters map[string]*cluster // by their NameNodes
}

func (s *scheme) Open(ctx context.Context, u *url.URL) (storage.Store, error) {
	if u.RawQuery != "" {
		return nil, fmt.Errorf("query %q; settings of HDFS are in its configuration", u.RawQuery)
	}
	opened, err := configure(ctx, u.Host, &s.login)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := strings.Join(opened.options.Addresses, ",")
	if s.clusters[key] == nil {
		s.clusters[key] = &cluster{}
	}
	opened.cluster, opened.top = s.clusters[key], u.Path
	return opened, nil
}

func (s *scheme) Close() error {
	s.login.Close()
	return nil
}

type store struct {
	options     hdfs.ClientOptions
	credentials hadoop.Credentials
	timeout     time.Duration // how long a server may be unresponsive
	cluster     *cluster
	top         string
}

func (s *store) path(name string) string { return path.Join(s.top, name) }

func statusOf(info fs.FileInfo) *hdfs.FileStatus { return info.Sys().(*hdfs.FileStatus) }

// errErasureCoded replaces the library's error, which has no remedy.
var errErasureCoded = sqlerr.Unsupported("the file is erasure coded, which is not supported: use a directory with " +
	"replication")

// checkUnencrypted rejects encrypted files, whose blocks the library would treat as plain data.
func checkUnencrypted(file *hdfs.FileStatus) error {
	if file.GetFileEncryptionInfo() != nil {
		return sqlerr.Unsupported("the file is in an HDFS encryption zone, which is not supported: use a directory " +
			"outside it")
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (s *store) Delete(ctx context.Context, name string) error {
	return s.do(ctx, func(c *session) error {
		info, err := c.Stat(s.path(name))
		if err == nil && info.IsDir() {
			return errors.New("it is a folder, not a file")
		}
		if err == nil {
			err = c.Remove(s.path(name))
		}
		return ignoreMissing(err)
	})
}

func (s *store) List(ctx context.Context, dir string) ([]storage.Entry, error) {
	var entries []storage.Entry
	err := s.do(ctx, func(c *session) error {
		found, err := s.read(c, dir)
		if err != nil {
			return err
		}
		for _, i := range found {
			if strings.HasPrefix(i.Name(), storage.UnfinishedPrefix) {
				continue
			}
			e := storage.Entry{Name: i.Name(), Dir: i.IsDir()}
			if !e.Dir {
				e.Size = i.Size()
			}
			entries = append(entries, e)
		}
		return nil
	})
	return entries, err
}

// ListUnfinished implements storage.Unfinished.
func (s *store) ListUnfinished(ctx context.Context, dir string) ([]string, error) {
	var names []string
	err := s.do(ctx, func(c *session) error {
		found, err := s.read(c, dir)
		for _, i := range found {
			if strings.HasPrefix(i.Name(), storage.UnfinishedPrefix) && !i.IsDir() {
				names = append(names, i.Name())
			}
		}
		return err
	})
	return names, err
}

func (s *store) read(c *session, dir string) ([]os.FileInfo, error) {
	found, err := c.ReadDir(s.path(dir))
	if err == nil && len(found) > maxEntries {
		err = fmt.Errorf("more than %d entries", maxEntries)
	}
	return found, err
}

func (s *store) RemoveDir(ctx context.Context, dir string) error {
	return s.do(ctx, func(c *session) error {
		found, err := s.read(c, dir)
		if err != nil {
			return ignoreMissing(err)
		}
		for _, i := range found {
			if !strings.HasPrefix(i.Name(), storage.UnfinishedPrefix) || i.IsDir() {
				return fmt.Errorf("%q is still in it", i.Name())
			}
		}
		for _, i := range found {
			if err := ignoreMissing(c.Remove(path.Join(s.path(dir), i.Name()))); err != nil {
				return err
			}
		}
		return ignoreMissing(c.Remove(s.path(dir)))
	})
}
