package serviceclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/transport/hairpin"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/internal/transport/sockopt"
)

const (
	dialTimeout = 5 * time.Second
	maxIdle     = 256 // connections to one subtask
)

// route is a Location with its connections. A nil route is not trusted.
type route struct {
	*servicewire.Location
	pools   []*pool // by subtask
	doubted atomic.Bool
	sends   grouper
}

// newRoute keeps those connections of old that still lead to their subtask.
func newRoute(l *servicewire.Location, old *route) (*route, error) {
	if l.Format != servicewire.Format || l.Parallelism < 1 || l.Groups < 1 || len(l.Subtasks) != l.Parallelism {
		return nil, servicewire.Invalid.Because("its location is not of format %d: build the client with the "+
			"job's release", servicewire.Format)
	}
	r := &route{Location: l}
	for i, a := range l.Subtasks {
		p := &pool{address: a.Address, secret: a.Secret}
		if old != nil && i < len(old.pools) && old.pools[i].equals(p) {
			p = old.pools[i]
		}
		r.pools = append(r.pools, p)
	}
	return r, nil
}

func (r *route) trusted() bool { return r != nil && !r.doubted.Load() }

// doubt makes the next call ask for the location again.
func (r *route) doubt() {
	if r != nil {
		r.doubted.Store(true)
	}
}

// retire closes the connections that next does not use. Both routes may be nil.
func (r *route) retire(next *route) {
	if r == nil {
		return
	}
	for _, p := range r.pools {
		if next == nil || !slices.Contains(next.pools, p) {
			p.retired.Store(true)
			p.closeIdle()
		}
	}
}

func (r *route) call(ctx context.Context, subtask int, q *servicewire.Request) (reply servicewire.Reply, err error) {
	access := &r.Subtasks[subtask]
	if access.Handler != nil {
		reply, err = access.Handler.Handle(ctx, q)
	} else {
		reply, err = r.pools[subtask].call(ctx, access.Ticket, q)
	}
	code := servicewire.CodeOf(err)
	if code == servicewire.Unavailable || code == servicewire.Unknown {
		r.doubt()
	}
	return reply, err
}

// send is call for an input, which has one subtask.
func (r *route) send(ctx context.Context, q *servicewire.Request) (servicewire.Reply, error) {
	return r.sends.send(ctx, q, func(ctx context.Context, q *servicewire.Request) (servicewire.Reply, error) {
		return r.call(ctx, 0, q)
	})
}

// pool has the idle connections to one subtask.
type pool struct {
	address string
	secret  []byte
	retired atomic.Bool

	mu   sync.Mutex
	idle []conn
}

type conn struct {
	*servicewire.Conn
	socket net.Conn // below TLS
}

func (c conn) close() { _ = c.socket.Close() } // A failed close loses nothing.

func (p *pool) equals(other *pool) bool {
	return p.address == other.address && bytes.Equal(p.secret, other.secret)
}

func (p *pool) call(ctx context.Context, ticket []byte, q *servicewire.Request) (reply servicewire.Reply, _ error) {
	c, err := p.take(ctx, q.Op == servicewire.Send)
	if err != nil {
		return reply, servicewire.Unavailable.Because("connect to its task at %s: %v", p.address, err)
	}
	keep := context.AfterFunc(ctx, c.close)
	broken, wait := servicewire.Unavailable, servicewire.Silence
	if err = c.WriteRequest(ticket, q); err == nil {
		if q.Op == servicewire.Send {
			broken, wait = servicewire.Unknown, wait+time.Duration(q.Limit)*time.Millisecond
		}
		reply, err = c.ReadReply(wait)
	}
	if err != nil && servicewire.CodeOf(err) == 0 {
		err = broken.Because("its task at %s has not answered: %v", p.address, err)
	}
	code := servicewire.CodeOf(err)
	switch {
	case !keep():
	case code == servicewire.Unavailable || code == servicewire.Unknown:
		c.close()
		p.closeIdle() // They are unlikely to do better.
	default:
		p.put(c)
	}
	return reply, err
}

// take returns a connection. With probe it passes over those of a process that has ended, on which the outcome of a
// Send would be unknown.
func (p *pool) take(ctx context.Context, probe bool) (conn, error) {
	var c conn
	p.mu.Lock()
	last := len(p.idle) - 1
	if last >= 0 {
		c, p.idle = p.idle[last], p.idle[:last]
	}
	p.mu.Unlock()
	switch {
	case last < 0:
		return p.dial(ctx)
	case probe && sockopt.HungUp(c.socket):
		c.close()
		return p.take(ctx, probe)
	}
	return c, nil
}

func (p *pool) dial(ctx context.Context) (conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := hairpin.Machine{}.Dial(ctx, p.address, p.secret)
	if err != nil {
		return conn{}, err
	}
	c := conn{socket: socket}
	encrypted, ok := socket.(*tls.Conn)
	if ok {
		c.socket = encrypted.NetConn()
	}
	defer context.AfterFunc(ctx, c.close)()
	if c.Conn, err = servicewire.Greet(rawio.Conn(socket)); err != nil {
		c.close()
	}
	return c, err
}

func (p *pool) put(c conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired.Load() || len(p.idle) >= maxIdle {
		c.close()
		return
	}
	p.idle = append(p.idle, c)
}

func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.close()
	}
	p.idle = nil
}
