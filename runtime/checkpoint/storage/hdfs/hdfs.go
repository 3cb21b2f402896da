// Package hdfs keeps checkpoints in HDFS: hdfs://namenode:port/path, or several namenodes as host:port,host:port. The user is
// that of HADOOP_USER_NAME, else the one of the process. Settings come from the Hadoop configuration in HADOOP_CONF_DIR,
// if there is one. Kerberos is not supported.
//
// A file is written under a temporary name and renamed when all its blocks have been acknowledged: it is as durable as the
// replication of the file system.
package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"os/user"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"

	"github.com/flink-go/flink-go/internal/retry"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	dirMode  = 0o700
	fileMode = 0o600

	maxEntries = 1 << 20

	dialTimeout = 20 * time.Second
	// A namenode answers "not yet" while the last block is not replicated.
	completeWait    = 20 * time.Millisecond
	maxCompleteWait = time.Second
)

// Scheme returns the scheme hdfs.
func Scheme() storage.Scheme { return scheme{} }

type scheme struct{}

func (scheme) Open(_ context.Context, u *url.URL) (storage.Store, error) {
	if u.RawQuery != "" {
		return nil, fmt.Errorf("query %q; settings of HDFS are in its configuration", u.RawQuery)
	}
	conf, err := hadoopconf.LoadFromEnvironment()
	if err != nil {
		return nil, fmt.Errorf("Hadoop configuration: %w", err) //nolint:staticcheck // a name
	}
	o := hdfs.ClientOptionsFromConf(conf)
	if o.KerberosClient != nil {
		return nil, errors.New("the Hadoop configuration asks for Kerberos, which is not supported")
	}
	o.Addresses = nil
	for a := range strings.SplitSeq(u.Host, ",") {
		if _, _, err := net.SplitHostPort(a); err != nil {
			a = net.JoinHostPort(a, "8020")
		}
		o.Addresses = append(o.Addresses, a)
	}
	if o.User = os.Getenv("HADOOP_USER_NAME"); o.User == "" {
		u, err := user.Current()
		if err != nil {
			return nil, err
		}
		o.User = u.Username
	}
	return &store{o, u.Path}, nil
}

func (scheme) Close() error { return nil }

type store struct {
	options hdfs.ClientOptions
	top     string
}

func (s *store) path(name string) string { return path.Join(s.top, name) }

// session is a client for one file or operation. The library knows no contexts, and waits for answers as long as it
// takes; here the end of the context closes the connections, which ends every wait. After an error a client cannot be used,
// either. To connect costs a round trip or two.
type session struct {
	*hdfs.Client
	ctx  context.Context
	stop func() bool

	mu     sync.Mutex
	conns  map[net.Conn]bool
	closed bool
}

func (s *store) connect(ctx context.Context) (*session, error) {
	c := &session{ctx: ctx, conns: map[net.Conn]bool{}}
	c.stop = context.AfterFunc(ctx, c.closeConns)
	o := s.options
	o.NamenodeDialFunc, o.DatanodeDialFunc = c.dial, c.dial
	var err error
	if c.Client, err = hdfs.NewClient(o); err != nil {
		c.stop()
		c.closeConns()
		return nil, c.failed(err)
	}
	return c, nil
}

func (c *session) dial(_ context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, network, addr) //nolint:contextcheck // that of the operation: the library has none
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	c.conns[conn] = true
	return conn, nil
}

func (c *session) closeConns() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for conn := range c.conns {
		_ = conn.Close() // some are closed already
	}
}

// end closes the session. Nothing depends on how that goes.
func (c *session) end() {
	c.stop()
	c.closeConns()
	_ = c.Close()
}

// failed tells of a context that ended instead of what that did.
func (c *session) failed(err error) error {
	if err != nil && c.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", context.Cause(c.ctx), err)
	}
	return err
}

// do runs an operation in a session of its own.
func (s *store) do(ctx context.Context, f func(c *session) error) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.end()
	return c.failed(f(c))
}

func (s *store) Create(ctx context.Context, name string) (storage.Writer, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	full := s.path(name)
	w := &writer{session: c, name: full, tmp: path.Join(path.Dir(full), storage.UnfinishedPrefix+rand.Text()), store: s}
	if err = c.MkdirAll(path.Dir(full), dirMode); err == nil {
		// Replication and size of blocks are the server's defaults.
		if w.file, err = c.Create(w.tmp); err == nil {
			err = c.Chmod(w.tmp, fileMode)
		}
	}
	if err != nil {
		err = c.failed(err)
		c.end()
		return nil, err
	}
	return w, nil
}

type writer struct {
	session *session
	store   *store
	file    *hdfs.FileWriter
	name    string
	tmp     string
	ended   bool
}

func (w *writer) Write(b []byte) (int, error) {
	if len(b) == 0 {
		// The library would begin a block that never gets a byte, and for which the file waits at its end.
		return 0, nil
	}
	n, err := w.file.Write(b)
	return n, w.session.failed(err)
}

func (w *writer) Commit() error {
	if w.ended {
		return fs.ErrClosed
	}
	err := w.publish()
	if err == nil {
		w.ended = true
		w.session.end()
		return nil
	}
	err = w.session.failed(err)
	return errors.Join(err, w.Abort())
}

func (w *writer) publish() error {
	if w.session.ctx.Err() != nil {
		return context.Cause(w.session.ctx)
	}
	backoff := retry.NewBackoff(completeWait, maxCompleteWait)
	for {
		err := w.file.Close()
		if err == nil {
			break
		}
		if !hdfs.IsErrReplicating(err) {
			return err
		}
		if backoff.Wait(w.session.ctx) != nil {
			return err
		}
	}
	// The library's rename replaces what is there. Names are random or of one owner, so nobody comes in between.
	_, err := w.session.Stat(w.name)
	if err == nil {
		return &fs.PathError{Op: "rename", Path: w.name, Err: fs.ErrExist}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return w.session.Rename(w.tmp, w.name)
}

// Abort deletes the temporary file in a session of its own, as that of the writer may be over.
func (w *writer) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	w.session.end()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.session.ctx), dialTimeout)
	defer cancel()
	return w.store.do(ctx, func(c *session) error { return ignoreMissing(c.Remove(w.tmp)) })
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (s *store) Open(ctx context.Context, name string) (storage.Reader, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	f, err := c.Open(s.path(name))
	if err == nil && f.Stat().IsDir() {
		err = errors.New("it is a folder, not a file")
	}
	if err != nil {
		err = c.failed(err)
		c.end()
		return nil, err
	}
	return &reader{session: c, file: f}, nil
}

type reader struct {
	session *session

	mu   sync.Mutex // the library's ReadAt moves a common position
	file *hdfs.FileReader
}

func (r *reader) Size() int64 { return r.file.Stat().Size() }

func (r *reader) ReadAt(b []byte, off int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if off < 0 || off >= r.Size() {
		return 0, io.EOF
	}
	want := b[:min(int64(len(b)), r.Size()-off)]
	n, err := r.file.ReadAt(want, off)
	if n == len(want) {
		err = nil
		if n < len(b) {
			err = io.EOF
		}
		return n, err
	}
	return n, r.session.failed(err)
}

func (r *reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.file.Close()
	r.session.end()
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
