package network

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/partition"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// Config configures a Network.
type Config struct {
	Job core.JobID
	// Secret is the job's credential, which every peer must present. It may be empty.
	Secret []byte
	// Address is where other workers reach Listener, and identifies this worker in Locations. It is empty if there are
	// no other workers.
	Address string
	// Listener accepts connections from other workers, and the Network closes it. It is nil if all tasks run in this
	// process.
	Listener net.Listener
	// Dial connects to another worker. The default is plain TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// ConnectTimeout is how long a consumer tries to reach its producer's worker. The default is 2 minutes. There is no
	// limit on waiting for the producer itself to be deployed.
	ConnectTimeout time.Duration
	// StallTimeout is how long a write may block before the connection counts as lost. The default is 1 minute.
	StallTimeout time.Duration
	// LinkTimeout is how long the machine of a connected peer may be silent. A consumer that cannot reach the machine
	// at all gives up after half of it. The default is 25 seconds.
	LinkTimeout time.Duration
	// HandshakeTimeout limits the handshake of a new connection. The default is 5 seconds.
	HandshakeTimeout time.Duration
	// GoTimers makes tasks use Go timers instead of system timers, which ignore the simulated time of tests.
	GoTimers bool
	Log      *slog.Logger
}

const maxHandshakes = 256 // limit on concurrent incoming handshakes

// Network is the data plane of one worker. All methods may be called from any goroutine.
type Network struct {
	cfg      Config
	log      *slog.Logger
	identity core.Token // distinguishes this process from an earlier one at the same address
	ctx      context.Context
	stop     context.CancelCauseFunc
	wg       sync.WaitGroup
	start    time.Time
	clocks   atomic.Int32 // number of clocks that gates have open
	alerted  atomic.Bool  // watch has been sent a token in alerts, whose capacity is 1, and has yet to look
	alerts   chan struct{}
	frames   sync.Pool // reusable *operator.Frame values with their payload buffers

	partitions partition.Store // results of the finished producers of blocking edges

	handshakes chan struct{} // semaphore for incoming handshakes

	mu        sync.Mutex
	closed    bool
	exchanges map[exchangeKey]*exchange
	peers     map[string]*peer
	conns     map[*conn]struct{}
	lastID    uint32 // the last ID assigned to an inbound
}

// New starts a Network. Close ends it.
func New(cfg Config) *Network {
	if cfg.ConnectTimeout <= 0 {
		cfg.ConnectTimeout = 2 * time.Minute
	}
	if cfg.StallTimeout <= 0 {
		cfg.StallTimeout = time.Minute
	}
	if cfg.LinkTimeout <= 0 {
		cfg.LinkTimeout = 25 * time.Second
	}
	if cfg.HandshakeTimeout <= 0 {
		cfg.HandshakeTimeout = 5 * time.Second
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}
	}
	n := &Network{
		cfg: cfg, log: cfg.Log, identity: core.NewToken(), start: time.Now(),
		frames:     sync.Pool{New: func() any { return new(operator.Frame) }},
		handshakes: make(chan struct{}, maxHandshakes),
		exchanges:  map[exchangeKey]*exchange{},
		peers:      map[string]*peer{},
		conns:      map[*conn]struct{}{},
		alerts:     make(chan struct{}, 1),
	}
	n.ctx, n.stop = context.WithCancelCause(context.Background())
	if cfg.Listener != nil {
		n.wg.Go(n.accept)
		n.wg.Go(n.watch)
	}
	return n
}

// Address is the worker's own data address.
func (n *Network) Address() string { return n.cfg.Address }

var errClosed = errors.New("this worker's data plane is closed")

// drainTimeout is how long Close waits for peers to read what was sent.
const drainTimeout = 3 * time.Second

// Close shuts the Network down after its tasks have ended. Data that was already sent still reaches the peers, because
// each connection is closed for writing and then read until the peer closes it too.
func (n *Network) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		n.wg.Wait()
		return nil
	}
	n.closed = true
	conns := make([]*conn, 0, len(n.conns))
	for c := range n.conns {
		conns = append(conns, c)
	}
	n.mu.Unlock()
	var err error
	if n.cfg.Listener != nil {
		err = n.cfg.Listener.Close()
	}
	var drain sync.WaitGroup
	for _, c := range conns {
		drain.Go(c.drain)
	}
	drain.Wait()
	n.stop(errClosed)
	n.wg.Wait()
	n.ReleasePartitions(func(core.VertexID) bool { return true })
	return err
}

// elapsed is the time since the Network's start on the monotonic clock, never 0.
func (n *Network) elapsed() time.Duration { return max(time.Since(n.start), 1) }

// watch fails connections whose peer does not read: after the stall timeout, or after a second if the writing task must
// end. It also fails those whose link is broken, and reclaims those that were lent to a task that is now busy. It
// sleeps while none of this can happen.
func (n *Network) watch() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-n.alerts:
		}
		if retry.Sleep(n.ctx, 500*time.Millisecond) != nil {
			return
		}
		n.alerted.Store(false)
		n.mu.Lock()
		for c := range n.conns {
			c.checkLink(n.cfg.LinkTimeout)
			c.checkStall(n.cfg.StallTimeout)
			c.reclaimFromBusy()
		}
		n.mu.Unlock()
	}
}

// alert makes watch look at the connections soon.
func (n *Network) alert() {
	if !n.alerted.Load() && !n.alerted.Swap(true) {
		n.alerts <- struct{}{}
	}
}

// exchange returns the exchange of an edge, creating it if needed. The caller must release the reference.
func (n *Network) exchange(k exchangeKey) *exchange {
	n.mu.Lock()
	defer n.mu.Unlock()
	x := n.exchanges[k]
	if x == nil {
		x = &exchange{net: n, key: k}
		n.exchanges[k] = x
	}
	x.refs++
	return x
}

func (n *Network) release(x *exchange) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if x.refs--; x.refs == 0 {
		delete(n.exchanges, x.key)
	}
}
