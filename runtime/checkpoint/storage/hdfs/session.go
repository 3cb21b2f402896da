package hdfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/flink-go/flink-go/internal/transport/hadoop"
	"github.com/flink-go/flink-go/internal/transport/hedge"
)

const (
	dialTimeout = 20 * time.Second
	// attempts bounds how often a read or a NameNode operation is tried.
	attempts = 3
)

// cluster holds what all sessions of one HDFS cluster have learned about its servers.
type cluster struct {
	active   atomic.Int64 // index of the NameNode that answered last
	excluded exclusions
}

// session is a client for one file or operation. The library has neither contexts nor timeouts, so the session owns the
// connections: it sets their deadlines, and closes them when its context ends.
type session struct {
	*hdfs.Client
	store *store
	ctx   context.Context
	stop  func() bool

	dialing   context.Context // ends when the connections are closed
	stopDials context.CancelFunc

	mu       sync.Mutex
	conns    map[*conn]bool
	nameNode string // the address dialed last
	broken   bool   // a connection to a NameNode failed
	pipeline pipeline
}

// connect returns a session with the active NameNode. One that hangs or is unreachable delays it by a second, once.
func (s *store) connect(ctx context.Context) (*session, error) {
	addresses, first := s.options.Addresses, int(s.cluster.active.Load())
	sessions := make([]*session, len(addresses))
	chosen, err := hedge.First(ctx, addresses, first, hedge.Soon(), func(try context.Context, i int) error {
		c := &session{store: s, ctx: ctx, conns: map[*conn]bool{}}
		c.dialing, c.stopDials = context.WithCancel(ctx)
		c.stop, sessions[i] = context.AfterFunc(ctx, c.closeConns), c
		defer context.AfterFunc(try, c.closeConns)()
		return c.open(i)
	})
	for i, c := range sessions {
		if c != nil && i != chosen {
			c.end()
		}
	}
	if err != nil {
		return nil, (&session{ctx: ctx}).failed(err)
	}
	winner := sessions[chosen]
	winner.mu.Lock()
	defer winner.mu.Unlock()
	s.cluster.active.Store(int64(slices.Index(s.options.Addresses, winner.nameNode)))
	return winner, nil
}

// open makes the client, which begins with the NameNode at index first and moves on from a standby by itself.
func (c *session) open(first int) (err error) {
	o := c.store.options
	o.Addresses = slices.Concat(o.Addresses[first:], o.Addresses[:first])
	o.NamenodeDialFunc, o.DatanodeDialFunc = c.dialNameNode, c.dialDataNode
	if c.Client, err = hdfs.NewClient(o); err != nil || len(o.Addresses) == 1 {
		return err
	}
	_, err = c.Stat("/")
	return err
}

func (c *session) dialNameNode(_ context.Context, network, addr string) (net.Conn, error) {
	c.mu.Lock()
	c.nameNode = addr
	c.mu.Unlock()
	conn, err := c.dial(network, addr, c.store.timeout)
	if err != nil {
		return nil, err
	}
	if !c.store.credentials.Config.Secure() {
		return &nameNodeConn{Conn: conn, session: c}, nil
	}
	authenticated, err := hadoop.Handshake(conn, addr, hadoop.NameNodeProtocol, c.store.credentials)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &nameNodeConn{Conn: &authenticatedConn{Conn: authenticated}, session: c}, nil
}

// authenticatedConn drops the library's own handshake, which is its first write. Package hadoop has logged in
// instead, with Kerberos or a delegation token, and protects the requests as hadoop.rpc.protection requires.
type authenticatedConn struct {
	net.Conn
	dropped bool
}

func (c *authenticatedConn) Write(b []byte) (int, error) {
	if !c.dropped {
		c.dropped = true
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *session) dialDataNode(_ context.Context, network, addr string) (net.Conn, error) {
	// A DataNode has its own timeout for the next node in the pipeline. Wait longer, so that it can name that node.
	conn, err := c.dial(network, addr, c.store.timeout+c.store.timeout/2)
	if err != nil {
		return nil, err
	}
	return &dataNodeConn{conn: conn}, nil
}

func (c *session) dial(network, addr string, timeout time.Duration) (*conn, error) {
	raw, err := (&net.Dialer{Timeout: min(dialTimeout, timeout)}).DialContext(c.dialing, network, addr)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dialing.Err() != nil {
		return nil, errors.Join(net.ErrClosed, raw.Close())
	}
	conn := &conn{Conn: raw, session: c, timeout: timeout}
	c.conns[conn] = true
	return conn, nil
}

func (c *session) closeConns() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopDials()
	for conn := range c.conns {
		_ = conn.Conn.Close()
	}
}

// end closes the session and ignores errors.
func (c *session) end() {
	c.stop()
	c.closeConns()
	if c.Client != nil {
		_ = c.Close()
	}
}

// failed adds the context's cause to err if the context has ended.
func (c *session) failed(err error) error {
	if err != nil && c.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", context.Cause(c.ctx), err)
	}
	return err
}

// lostNameNode reports whether an operation is worth repeating in a new session.
func (c *session) lostNameNode() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.broken && c.ctx.Err() == nil
}

// do runs an idempotent operation in a session of its own, and repeats it if the NameNode was lost meanwhile.
func (s *store) do(ctx context.Context, f func(c *session) error) error {
	for n := 1; ; n++ {
		c, err := s.connect(ctx)
		if err != nil {
			return err
		}
		err = c.failed(f(c))
		again := err != nil && n < attempts && c.lostNameNode()
		c.end()
		if !again {
			return err
		}
	}
}

// conn is a connection on which each read and write has a timeout.
type conn struct {
	net.Conn
	session *session
	timeout time.Duration
}

func (c *conn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.timeout)) // if it fails, so does the read
	return c.Conn.Read(b)
}

func (c *conn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(c.timeout)) // if it fails, so does the write
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.session.mu.Lock()
	delete(c.session.conns, c)
	c.session.mu.Unlock()
	return c.Conn.Close()
}
