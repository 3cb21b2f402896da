package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/hashicorp/raft"
)

// Peer is a JobManager that bootstraps or joins a group.
type Peer struct {
	ID      string // unique in the cluster: letters, digits, and . _ -
	Address string // host:port of its Raft listener
}

func (p Peer) String() string { return p.ID + "@" + p.Address }

// Config configures a Node. ID and Dir are required; all other fields may be zero.
type Config struct {
	ID  string // of this member
	Dir string // exclusive directory for its log and snapshots; created if missing
	// Cluster is the id of the cluster: members of another one are refused.
	Cluster string
	// Listener accepts Raft connections, and the Node takes ownership of it. If nil, this member stays the only one.
	Listener net.Listener
	// Address is how others reach the listener. Default: its own address.
	Address string
	// Peers bootstrap the group together if none of them has ever been in one; afterwards the list is ignored. All
	// peers need the same list, which includes themselves. If it is empty, this member bootstraps a group alone.
	Peers []Peer
	// Join makes this member wait to be added to a group (registry add or replace) instead of bootstrapping one.
	Join bool
	// MayFound, if not nil, is called when the directory has no registry. After an error, this member takes no part in
	// founding one, but it can still join one that exists.
	MayFound func() error
	// RPCAddress and RESTAddress (with scheme) are advertised to the other members.
	RPCAddress, RESTAddress string
	// Service forwards requests to the leader and serves forwarded requests. It may be nil without other members.
	Service rpc.Service
	// TLS, if not nil, secures both ends of connections between members. It must require client certificates and accept
	// only those of JobManagers.
	TLS *tls.Config
	// Dial replaces TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Contender, if not nil, is notified when this member gains or loses leadership.
	Contender registry.Contender
	// Heartbeat is how long a follower waits for its leader before it starts an election. Default: 1 s. A leader that
	// reaches no majority for half of that time steps down.
	Heartbeat time.Duration
	// SnapshotEvery is the number of entries after which a snapshot is taken. Default: 8192.
	SnapshotEvery uint64
	Log           *slog.Logger
}

func (c *Config) complete() error {
	invalid := func(format string, args ...any) error {
		return core.E("open registry", core.Invalid, c.ID, fmt.Errorf(format, args...))
	}
	if !validID(c.ID) {
		return invalid("the id %q of a JobManager must be 1 to 128 letters, digits and . _ -", c.ID)
	}
	if c.Dir == "" {
		return invalid("it needs a directory")
	}
	if c.Listener != nil {
		c.Address = cmp.Or(c.Address, c.Listener.Addr().String())
	}
	me, ids, addresses := 0, map[string]bool{}, map[string]bool{}
	for _, p := range c.Peers {
		switch {
		case !validID(p.ID):
			return invalid("the id %q of a peer must be 1 to 128 letters, digits and . _ -", p.ID)
		case ids[p.ID]:
			return invalid("%s is twice in the list of peers", p.ID)
		case addresses[p.Address]:
			return invalid("the address %s is twice in the list of peers", p.Address)
		case p.ID == c.ID:
			me++
		}
		ids[p.ID], addresses[p.Address] = true, true
	}
	if len(c.Peers) > 0 && me == 0 {
		return invalid("it is not in the list of peers (%v)", c.Peers)
	}
	if (len(c.Peers) > 1 || c.Join) && c.Listener == nil {
		return invalid("it needs a port for the other members")
	}
	if c.Heartbeat == 0 {
		c.Heartbeat = time.Second
	}
	if c.Heartbeat < 10*time.Millisecond {
		return invalid("a heartbeat of %s is too short", c.Heartbeat)
	}
	c.SnapshotEvery = cmp.Or(c.SnapshotEvery, 8192)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}
	}
	return nil
}

func validID(id string) bool {
	return id != "" && len(id) <= 128 && !strings.ContainsFunc(id, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	})
}

// Node is a member of the group. It implements registry.Registry and registry.Group.
type Node struct {
	cfg         Config
	server      raft.ServerID // id#incarnation
	store       *store
	snapshots   *snapshots
	machine     *machine
	replica     *registry.Replica
	streams     *streams // nil if this member has no Raft listener
	transport   raftTransport
	raft        atomic.Pointer[raft.Raft]
	notifier    *commitNotifier
	followers   *followers
	accepted    acceptances
	sureAt      atomic.Pointer[time.Time] // when the latest confirmation of Sure began
	lostLeaders chan lostLeader           // capacity 1: one lost leader is handled at a time
	fresh       bool                      // had never been in a group when it was opened
	objection   string                    // the error of Config.MayFound

	ctx           context.Context
	stop          context.CancelCauseFunc
	wg            sync.WaitGroup
	leading       sync.WaitGroup                          // waits for the lead goroutine
	cancelSession atomic.Pointer[context.CancelCauseFunc] // cancels the current leader session, if any
	served        bool                                    // leaderEndpoint is being served
	requestMu     sync.RWMutex                            // read-locked while a request to Raft is being started
	requests      sync.WaitGroup                          // goroutines that wait for Raft futures
	raftAborted   chan struct{}                           // closed if Raft was aborted, so futures may hang
	abortOnce     sync.Once

	mu          sync.Mutex
	session     session
	heardTerm   uint64        // the latest term of another leader's heartbeat that Raft had to handle
	polledUntil time.Time     // see PolledFor
	problem     string        // local reason why there is no leader
	failure     error         // why the member stopped itself
	changed     chan struct{} // closed when session, failure, or Raft's leader changed
	failed      chan struct{} // closed when failure is set

	changing  sync.Mutex  // serializes membership changes
	repairing atomic.Bool // a replacement snapshot is being written

	closing sync.Once
	closed  error
}

// raftTransport is the set of interfaces that Raft's network and in-memory transports share.
type raftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

var (
	_ registry.Registry = (*Node)(nil)
	_ registry.Group    = (*Node)(nil)
)

// Open starts a member from its directory, or creates a new one. It does not wait for a leader. The error is of kind
// Invalid for a bad configuration, Conflict if the directory is in use or belongs to another member, and Internal if
// the data is damaged. Damaged data is never treated as an empty registry.
func Open(cfg Config) (_ *Node, err error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	syncDirs, err := makeDir(cfg.Dir)
	if err != nil {
		return nil, core.E("open registry", core.Internal, cfg.Dir, err)
	}
	s, err := openStore(filepath.Join(cfg.Dir, "log.db"), cfg.Listener == nil) // also locks out other processes
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, store: s, replica: registry.NewReplica(), changed: make(chan struct{}), failed: make(chan struct{}), lostLeaders: make(chan lostLeader, 1), followers: &followers{}, raftAborted: make(chan struct{})}
	n.ctx, n.stop = context.WithCancelCause(context.Background())
	s.failed = n.fail
	defer func() {
		if err != nil {
			n.stop(err)
			err = errors.Join(err, n.shutDown())
		}
	}()
	if n.server, n.fresh, err = n.identify(); err != nil {
		return nil, err
	}
	n.notifier = &commitNotifier{node: n, to: make(map[raft.ServerID]*commitNotice)}
	n.machine = &machine{replica: n.replica, failed: n.fail, applied: n.notifier.committed, advanced: make(chan struct{})}
	if err := n.openSnapshots(); err != nil {
		return nil, err
	}
	if n.fresh {
		if err := syncDirs(); err != nil {
			return nil, core.E("open registry", core.Internal, cfg.Dir, err)
		}
	}
	n.connect()
	alone := n.fresh && !cfg.Join && len(cfg.Peers) < 2
	if n.fresh && cfg.MayFound != nil {
		if err := cfg.MayFound(); err != nil && alone {
			return nil, err
		} else if err != nil {
			n.objection = err.Error()
		}
	}
	if alone {
		if err := n.bootstrap([]raft.Server{{ID: n.server, Address: n.transport.LocalAddr()}}); err != nil {
			return nil, err
		}
	}
	if err := n.startRaft(); err != nil {
		return nil, err
	}
	if cfg.Service != nil {
		if err := cfg.Service.Serve(leaderEndpoint, core.Token{}, &onlyLeader{registry.Server{Registry: n, Group: n}, n}); err != nil {
			return nil, err
		}
		n.served = true
	}
	if n.streams != nil {
		n.streams.start()
	}
	n.leading.Go(n.lead) // these end with the node
	n.wg.Go(n.observe)
	n.wg.Go(n.watchLeaderExit)
	n.wg.Go(n.announce)
	if n.streams != nil {
		n.wg.Go(n.watchDivergence)
		n.wg.Go(n.watchTaskManagers)
		n.wg.Go(n.admitInvited)
	}
	if n.fresh && !alone && !cfg.Join {
		n.wg.Go(n.bootstrapWithPeers)
	}
	n.electIfOnlyVoter()
	return n, nil
}

func (n *Node) openSnapshots() error {
	files, err := raft.NewFileSnapshotStoreWithLogger(n.cfg.Dir, 2, newRaftLogger(n.cfg.Log))
	if err != nil {
		return core.E("open registry", core.Internal, n.cfg.Dir, err)
	}
	n.snapshots = &snapshots{
		FileSnapshotStore: files, unreadable: n.cannotReadSnapshots, dir: n.cfg.Dir, server: n.server, log: n.cfg.Log,
	}
	if err := n.snapshots.checkRestorable(n.store); err != nil {
		return errDamaged(n.cfg.Dir, n.store.alone, err)
	}
	if err := n.snapshots.setAsideDamaged(); err != nil {
		return core.E("open registry", core.Internal, n.cfg.Dir, err)
	}
	return nil
}

// connect makes the transport.
func (n *Node) connect() {
	if n.cfg.Listener == nil {
		address, t := raft.NewInmemTransport(raft.ServerAddress(n.cfg.ID))
		t.Connect(address, t)
		n.transport = t
		return
	}
	n.streams = newStreams(&streams{cluster: n.cfg.Cluster, server: string(n.server), listener: n.cfg.Listener, address: n.cfg.Address, tls: n.cfg.TLS,
		dial: n.cfg.Dial, self: n.identity, disconnected: n.peerDisconnected, log: n.cfg.Log})
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: n, Logger: newRaftLogger(n.cfg.Log), Stream: n.streams, MaxPool: pooledConns, Timeout: callHeartbeats * n.cfg.Heartbeat,
		// Send one request at a time to each member, with all pending entries. Raft's pipelining can hang forever when
		// a full pipeline breaks.
		MaxRPCsInFlight: 1,
	})
	inbox := make(chan raft.RPC, 1)
	network.SetHeartbeatHandler(func(heartbeat raft.RPC) { n.onHeartbeat(inbox, heartbeat) })
	n.wg.Go(func() { n.fillInbox(inbox, network.Consumer()) })
	n.transport = transport{network, inbox, n.store.stuck, n.followers, &n.accepted}
}

// ServerAddr implements raft.ServerAddressProvider. The address includes the server ID, which the handshake verifies.
func (n *Node) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if id == n.server {
		return dialAddress(id, raft.ServerAddress(n.cfg.Address)), nil
	}
	if r := n.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.ID == id {
				return dialAddress(id, s.Address), nil
			}
		}
	}
	return "", fmt.Errorf("%s is not a member", id)
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = n.server
	c.Logger = newRaftLogger(n.cfg.Log)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = n.cfg.Heartbeat, n.cfg.Heartbeat, n.cfg.Heartbeat/2
	c.CommitTimeout = min(commitTimeout, n.cfg.Heartbeat/10)
	c.BatchApplyCh = true // batch concurrent commands into one write
	c.SnapshotThreshold, c.TrailingLogs = n.cfg.SnapshotEvery, n.cfg.SnapshotEvery/2
	c.SnapshotInterval = 10 * time.Second
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // a removed member keeps running so that it can report its removal
	return c
}

func (n *Node) startRaft() (err error) {
	cache, err := raft.NewLogCache(512, n.store)
	if err != nil {
		return core.E("open registry", core.Internal, n.cfg.Dir, err)
	}
	stable := &terms{StableStore: n.store, node: n}
	defer func() {
		if p := recover(); p != nil { // Raft panics if it cannot read an entry or write the term
			err = errDamaged(n.cfg.Dir, n.store.alone, fmt.Errorf("%v", p))
			if stable.startErr != nil {
				err = core.E("open registry", core.Internal, n.cfg.Dir, stable.startErr)
			}
		}
		if d := n.store.damage.Load(); d != nil && err != nil {
			err = d
		}
	}()
	r, err := raft.NewRaft(n.raftConfig(), n.machine, cache, stable, n.snapshots, n.transport)
	if err != nil {
		return errDamaged(n.cfg.Dir, n.store.alone, err)
	}
	n.raft.Store(r)
	return nil
}

// electIfOnlyVoter starts an election immediately if this member is the only voter, instead of waiting for the timeout.
func (n *Node) electIfOnlyVoter() {
	voters := slices.DeleteFunc(n.servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if len(voters) == 1 && voters[0].ID == n.server {
		n.wg.Go(n.startElection) // ends with its call
	}
}

// startElection starts an election now, by sending this member the TimeoutNow request of a leadership transfer.
func (n *Node) startElection() {
	request := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
	if err := n.transport.TimeoutNow(n.server, n.transport.LocalAddr(), request, &raft.TimeoutNowResponse{}); err != nil {
		n.cfg.Log.Debug("the election waits for its timeout", "err", err)
	}
}

// fail stops the member after a fatal error. It does not block.
func (n *Node) fail(cause error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.failure != nil {
		return
	}
	n.failure = cause
	n.cfg.Log.Error("this JobManager cannot continue as a member of the registry", "err", cause)
	close(n.failed)
	n.stop(cause)
	n.wake()
}

// Failed is closed when the member has stopped after a fatal error, which Err returns. The process should then exit.
func (n *Node) Failed() <-chan struct{} { return n.failed }

// Err returns the fatal error that stopped the member, or nil.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failure
}

// wake wakes all goroutines that wait on n.changed. The caller holds mu.
func (n *Node) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// observe calls wake whenever Raft's leader or state changes.
func (n *Node) observe() {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r := n.raft.Load()
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	for {
		n.mu.Lock()
		n.wake()
		n.mu.Unlock()
		select {
		case <-seen:
		case <-n.ctx.Done():
			return
		}
	}
}

// Close ends any leader session, stops the member and waits for its goroutines. Acknowledged changes are already on
// disk. For a fast failover, call Resign first.
func (n *Node) Close() error {
	n.closing.Do(func() {
		n.stop(core.E("close registry", core.Unavailable, n.cfg.ID, errors.New("this JobManager is stopping")))
		n.closed = n.shutDown()
	})
	return n.closed
}

func (n *Node) shutDown() error {
	if n.served {
		n.cfg.Service.Remove(leaderEndpoint)
	}
	var errs []error
	if n.raft.Load() != nil {
		n.leading.Wait()
		errs = append(errs, n.endRaft())
	}
	if n.transport != nil {
		errs = append(errs, n.transport.Close())
	}
	if n.streams == nil && n.cfg.Listener != nil {
		errs = append(errs, n.cfg.Listener.Close())
	}
	if n.streams != nil && n.raft.Load() == nil {
		errs = append(errs, n.streams.Close())
	}
	n.wg.Wait()
	errs = append(errs, n.store.Close())
	return errors.Join(errs...)
}
