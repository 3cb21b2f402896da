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

// Peer is a JobManager that founds a group, or joins it.
type Peer struct {
	ID      string // unique in the cluster: letters, digits, and . _ -
	Address string // host:port of its registry's port
}

func (p Peer) String() string { return p.ID + "@" + p.Address }

// Config is what a Node is made from. ID and Dir are needed, all else has a meaning when it is zero.
type Config struct {
	ID  string // of this member
	Dir string // of its log and snapshots, which is its own and is made if need be
	// Cluster is the id of the cluster: members of another one are refused.
	Cluster string
	// Listener is the registry's port, which the Node owns from now on; nil: the group has this member only, and stays so.
	Listener net.Listener
	// Address is how others reach the listener. Default: its own address.
	Address string
	// Peers found the group together when none of them has ever been a member of one: the same list at all of them, this one included.
	// Later it does not matter. Empty: this one founds a group alone.
	Peers []Peer
	// Join: do not found a group, but wait until a member takes this one in (registry add, replace).
	Join bool
	// RPCAddress and RESTAddress (with scheme) are told to all others.
	RPCAddress, RESTAddress string
	// Service reaches the RPC servers of other members, and serves them what only the leader answers; nil: there are none.
	Service rpc.Service
	// TLS, if not nil, is for both ends of connections between members: it has to ask for the client's certificate, and to accept those
	// of JobManagers only.
	TLS *tls.Config
	// Dial replaces TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Contender leads when this member does; nil: the leadership means nothing here.
	Contender registry.Contender
	// Heartbeat is how long a follower waits for its leader before it wants to be elected. Default: 1 s. A leader that reaches no
	// majority for half of it steps down.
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
	cfg       Config
	server    raft.ServerID // id#incarnation
	store     *store
	snapshots *snapshots
	machine   *machine
	replica   *registry.Replica
	streams   *streams   // nil: alone for good
	transport transportX // what Raft calls others with
	raft      atomic.Pointer[raft.Raft]
	nudges    *nudges
	followers *followers
	awake     awake
	missed    chan missed // of one: a leader is looked after once
	fresh     bool        // it was never a member when it was opened

	ctx     context.Context
	stop    context.CancelCauseFunc
	wg      sync.WaitGroup
	leading sync.WaitGroup                          // the goroutine that leads
	over    atomic.Pointer[context.CancelCauseFunc] // ends the leader session, if there is one
	served  bool                                    // leaderEndpoint
	asking  sync.RWMutex                            // held while a question to Raft begins
	asked   sync.WaitGroup                          // goroutines that wait for its answers
	silent  chan struct{}                           // closed when a goroutine of Raft has ended that answers
	silence sync.Once

	mu          sync.Mutex
	session     session
	polledUntil time.Time     // see PolledFor
	problem     string        // why nobody leads, as far as this member is the reason
	failure     error         // why it ended by itself
	changed     chan struct{} // closed when session, failure, or Raft's leader changed
	failed      chan struct{} // closed with failure

	changing  sync.Mutex  // members, one change at a time
	repairing atomic.Bool // snapshots

	closing sync.Once
	closed  error
}

// transportX is what a network transport has, and one in memory.
type transportX interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

var (
	_ registry.Registry = (*Node)(nil)
	_ registry.Group    = (*Node)(nil)
)

// Open starts a member from its directory, or makes a new one. It returns before there is a leader. Errors: kind Invalid for a
// configuration that cannot be, Conflict if another process has the directory open or it is another member's, Internal for a
// disk that is damaged, which is not read as if it were empty.
func Open(cfg Config) (_ *Node, err error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	settle, err := makeDir(cfg.Dir)
	if err != nil {
		return nil, core.E("open registry", core.Internal, cfg.Dir, err)
	}
	s, err := openStore(filepath.Join(cfg.Dir, "log.db"), cfg.Listener == nil) // which also keeps other processes out
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, store: s, replica: registry.NewReplica(), changed: make(chan struct{}), failed: make(chan struct{}), missed: make(chan missed, 1), followers: &followers{}, silent: make(chan struct{})}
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
	n.nudges = &nudges{node: n, to: make(map[raft.ServerID]*nudge)}
	n.machine = &machine{replica: n.replica, failed: n.fail, applied: n.nudges.committed, moved: make(chan struct{})}
	if err := n.openSnapshots(); err != nil {
		return nil, err
	}
	if n.fresh {
		if err := settle(); err != nil {
			return nil, core.E("open registry", core.Internal, cfg.Dir, err)
		}
	}
	n.connect()
	alone := n.fresh && !cfg.Join && len(cfg.Peers) < 2
	if alone {
		if err := n.found([]raft.Server{{ID: n.server, Address: n.transport.LocalAddr()}}); err != nil {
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
	n.awake.begin = time.Now()
	n.leading.Go(n.lead) // these end with the node
	n.wg.Go(n.stayAwake)
	n.wg.Go(n.observe)
	n.wg.Go(n.succeed)
	n.wg.Go(n.announce)
	if n.streams != nil {
		n.wg.Go(n.watchDivergence)
		n.wg.Go(n.watchTaskManagers)
	}
	if n.fresh && !alone && !cfg.Join {
		n.wg.Go(n.foundTogether)
	}
	n.hasten()
	return n, nil
}

func (n *Node) openSnapshots() error {
	files, err := raft.NewFileSnapshotStoreWithLogger(n.cfg.Dir, 2, newQuiet(n.cfg.Log))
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
		dial: n.cfg.Dial, self: n.identity, parted: n.parted, log: n.cfg.Log})
	n.transport = transport{stuck: n.store.stuck, followers: n.followers, NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: n, Logger: newQuiet(n.cfg.Log), Stream: n.streams, MaxPool: pooledConns, Timeout: callHeartbeats * n.cfg.Heartbeat,
		// One request at a time to each member, which has all entries that are waiting. Raft's pipelines can hang for good when one of
		// them breaks while it is full.
		MaxRPCsInFlight: 1,
	})}
}

// ServerAddr implements raft.ServerAddressProvider: connections name the server that they mean.
func (n *Node) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if id == n.server {
		return meant(id, raft.ServerAddress(n.cfg.Address)), nil
	}
	if r := n.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.ID == id {
				return meant(id, s.Address), nil
			}
		}
	}
	return "", fmt.Errorf("%s is not a member", id)
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = n.server
	c.Logger = newQuiet(n.cfg.Log)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = n.cfg.Heartbeat, n.cfg.Heartbeat, n.cfg.Heartbeat/2
	c.CommitTimeout = min(commitTimeout, n.cfg.Heartbeat/10)
	c.BatchApplyCh = true // commands that come together are written together
	c.SnapshotThreshold, c.TrailingLogs = n.cfg.SnapshotEvery, n.cfg.SnapshotEvery/2
	c.SnapshotInterval = 10 * time.Second
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // it says that it was removed, as long as it runs
	return c
}

func (n *Node) startRaft() (err error) {
	cache, err := raft.NewLogCache(512, n.store)
	if err != nil {
		return core.E("open registry", core.Internal, n.cfg.Dir, err)
	}
	stable := &terms{StableStore: n.store, node: n}
	defer func() {
		if p := recover(); p != nil { // it panics when an entry cannot be read, or the term not be written
			err = errDamaged(n.cfg.Dir, n.store.alone, fmt.Errorf("%v", p))
			if stable.refused != nil {
				err = core.E("open registry", core.Internal, n.cfg.Dir, stable.refused)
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

// hasten makes the only voter of a group stand for election at once: there is nobody to wait for.
func (n *Node) hasten() {
	voters := slices.DeleteFunc(n.servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if len(voters) == 1 && voters[0].ID == n.server {
		n.wg.Go(n.stand) // ends with its call
	}
}

// stand makes this member stand for election now. Raft has this for who is told to lead; here it tells itself.
func (n *Node) stand() {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	if err := n.transport.TimeoutNow(n.server, n.transport.LocalAddr(), request, &raft.TimeoutNowResponse{}); err != nil {
		n.cfg.Log.Debug("the election waits for its timeout", "err", err)
	}
}

// fail ends the member by itself: it must not go on. It does not block.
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

// Failed is closed when the member ended by itself, for the reason that Err returns: the process should end.
func (n *Node) Failed() <-chan struct{} { return n.failed }

// Err says why the member ended by itself, nil as long as it did not.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failure
}

// wake tells those who wait that something changed. The caller holds mu.
func (n *Node) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// observe wakes those who wait when Raft has another leader.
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

// Close ends the leader session if there is one, and the member, and waits for all of it. What is confirmed is on disk already. A
// leader that wants the others to go on at once calls Resign before.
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
