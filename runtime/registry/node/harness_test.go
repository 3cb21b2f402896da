package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // The parallel tests mostly wait.
	goleak.VerifyTestMain(leaktest.Patient(m))
}

// patience is the timeout for expected events. It is generous, because these waits do not test speed.
const patience = 5 * time.Minute

// heartbeat scales with fsync latency, because an election needs several writes, which are slow on a busy disk.
var heartbeat = sync.OnceValue(func() time.Duration {
	least := 400 * time.Millisecond
	f, err := os.CreateTemp("", "sync-")
	if err != nil {
		return least
	}
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name())) }()
	begin := time.Now()
	for range 3 {
		_, _ = f.WriteString("x")
		_ = f.Sync()
	}
	return max(least, 3*time.Since(begin))
})

const topics = pb.RegistryKind_REGISTRY_KIND_TOPIC

func put(name, value string) *pb.RegistryCommand {
	c := registry.NewCommand(0)
	c.Operations = append(c.Operations, registry.PutBytes(registry.TopicKey(name), []byte(value)))
	return c
}

// wires is a network whose links can be cut in one or both directions.
type wires struct {
	mu    sync.Mutex
	cut   map[[2]string]bool // from, to
	all   map[*wire]bool
	pipes map[string]*pipeListener // by address, fixed before any dial; nil: TCP
}

func newWires() *wires { return &wires{cut: map[[2]string]bool{}, all: map[*wire]bool{}} }

// set cuts or heals one direction. Healing closes connections that dropped bytes, since TCP never resumes after a gap.
func (w *wires) set(from, to string, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[[2]string{from, to}] = cut
	for c := range w.all {
		if c.lost && !w.cut[[2]string{c.from, c.to}] && !w.cut[[2]string{c.to, c.from}] {
			_ = c.Conn.Close()
			delete(w.all, c)
		}
	}
}

// partition cuts or heals both directions between a and each of the others.
func (w *wires) partition(a string, others []string, cut bool) {
	for _, b := range others {
		if b != a {
			w.set(a, b, cut)
			w.set(b, a, cut)
		}
	}
}

func (w *wires) isCut(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut[[2]string{from, to}]
}

// wire is the dialing end of a connection.
type wire struct {
	net.Conn
	of       *wires
	from, to string
	lost     bool // bytes were dropped
}

func (w *wires) dial(from string, addressOf func(address string) string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		to := addressOf(address)
		if w.isCut(from, to) || w.isCut(to, from) {
			<-ctx.Done() // packets are lost, nothing answers
			return nil, ctx.Err()
		}
		c, err := w.connect(ctx, address)
		if err != nil {
			return nil, err
		}
		l := &wire{Conn: c, of: w, from: from, to: to}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.all[l] = true
		return l, nil
	}
}

func (w *wires) connect(ctx context.Context, address string) (net.Conn, error) {
	if l := w.pipes[address]; l != nil {
		return l.dial(ctx)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (c *wire) loses(from, to string) bool {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.lost = c.lost || c.of.cut[[2]string{from, to}]
	return c.lost
}

func (c *wire) Write(b []byte) (int, error) {
	if c.loses(c.from, c.to) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *wire) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.loses(c.to, c.from) {
			return n, err
		}
	}
}

func (c *wire) Close() error {
	c.of.mu.Lock()
	delete(c.of.all, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// group runs members in one process, with real Raft, disks and connections, and in-memory RPC.
type group struct {
	t       testing.TB
	wires   *wires
	rpc     *rpc.Local
	peers   []Peer
	dirs    map[string]string
	nodes   map[string]*Node
	leads   *sessions
	options func(*Config)
	mu      sync.Mutex // nodes and peers
}

// node returns the running member with that ID, or nil.
func (g *group) node(id string) *Node {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.nodes[id]
}

// sessions records the leader sessions of a group, and can make a member's Lead fail.
type sessions struct {
	mu   sync.Mutex
	log  []int64 // epochs, in the order in which the sessions began
	fail map[string]error
}

func (s *sessions) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.log)
}

func (s *sessions) failing(id string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail[id] = err
}

type contender struct {
	id string
	of *sessions
}

func (c contender) Lead(_ context.Context, leader *pb.RegistryLeader) error {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.of.log = append(c.of.log, leader.GetEpoch())
	return c.of.fail[c.id]
}

func (contender) StepDown(error) {}

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func newGroup(t testing.TB, n int, options func(*Config)) *group {
	t.Helper()
	g := &group{t: t, wires: newWires(), rpc: rpc.NewLocal("test"), dirs: map[string]string{}, nodes: map[string]*Node{}, leads: &sessions{fail: map[string]error{}}, options: options}
	listeners := map[string]net.Listener{}
	for i := range n {
		id := fmt.Sprintf("jm-%d", i+1)
		l := listen(t)
		listeners[id] = l
		g.peers = append(g.peers, Peer{id, l.Addr().String()})
		g.dirs[id] = t.TempDir()
	}
	for _, p := range g.peers {
		g.start(p.ID, listeners[p.ID])
	}
	t.Cleanup(func() {
		for _, n := range g.nodes {
			if err := n.Close(); err != nil {
				t.Errorf("close %s: %v", n.cfg.ID, err)
			}
		}
	})
	return g
}

func (g *group) ids() (ids []string) {
	for _, p := range g.peers {
		ids = append(ids, p.ID)
	}
	return ids
}

func (g *group) nameOf(address string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.peers {
		if p.Address == address {
			return p.ID
		}
	}
	return address
}

func logger() *slog.Logger {
	if os.Getenv("REGISTRY_LOG") != "" {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return slog.New(slog.DiscardHandler)
}

// joins adds a peer. It locks, because running members may be dialing.
func (g *group) joins(p Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers = append(g.peers, p)
}

func (g *group) moves(i int, address string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers = slices.Clone(g.peers)
	g.peers[i].Address = address
}

// config returns the Config of one member.
func (g *group) config(id string, l net.Listener) Config {
	service := g.rpc.Peer("rpc-" + id)
	c := Config{
		ID: id, Dir: g.dirs[id], Cluster: "test", Listener: l, Peers: g.peers, RPCAddress: service.Address(), RESTAddress: "http://" + id, Service: service,
		Dial: g.wires.dial(id, g.nameOf), Heartbeat: heartbeat(), Log: logger().With("at", id), Contender: contender{id, g.leads},
	}
	if g.options != nil {
		g.options(&c)
	}
	return c
}

func (g *group) start(id string, l net.Listener) *Node {
	g.t.Helper()
	if l == nil {
		for _, p := range g.peers {
			if p.ID == id {
				l = g.listenAt(p.Address)
			}
		}
	}
	c := g.config(id, l)
	n, err := Open(c)
	if err != nil {
		g.t.Fatalf("open %s: %v", id, err)
	}
	if err := c.Service.Serve(registry.EndpointName, core.Token{}, &registry.Server{Registry: n, Group: n}); err != nil {
		g.t.Fatal(err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.nodes[id] = n
	return n
}

// listenAt listens on a member's previous address, retrying until it is free.
func (g *group) listenAt(address string) net.Listener {
	g.t.Helper()
	for until := time.Now().Add(patience); ; {
		l, err := net.Listen("tcp", address)
		if err == nil {
			return l
		}
		if time.Now().After(until) {
			g.t.Fatal(err)
		}
		<-time.After(10 * time.Millisecond)
	}
}

// kill stops a member without notifying the others. This equals a crash, since a member writes before it acknowledges.
func (g *group) kill(id string) {
	g.t.Helper()
	n := g.nodes[id]
	g.mu.Lock()
	delete(g.nodes, id)
	g.mu.Unlock()
	n.cfg.Service.Remove(registry.EndpointName)
	_ = n.streams.listener.Close()
	for _, s := range g.ids() {
		g.wires.set(id, s, true)
		g.wires.set(s, id, true)
	}
	if err := n.Close(); err != nil {
		g.t.Errorf("close %s: %v", id, err)
	}
	for _, s := range g.ids() {
		g.wires.set(id, s, false)
		g.wires.set(s, id, false)
	}
}

// leader waits until all running members, except those in apart, agree on a leader, and returns it.
func (g *group) leader(apart ...string) *Node {
	g.t.Helper()
	for until := time.Now().Add(patience); time.Now().Before(until); {
		var leader *Node
		agreed := true
		for _, n := range g.nodes {
			if slices.Contains(apart, n.cfg.ID) {
				continue
			}
			l, _ := n.leaderNow()
			if l.GetEpoch() == 0 || leader != nil && l.GetMember() != leader.cfg.ID || slices.Contains(apart, l.GetMember()) {
				agreed = false
				break
			}
			leader = g.nodes[l.GetMember()]
			agreed = agreed && leader != nil
		}
		if agreed && leader != nil {
			return leader
		}
		<-time.After(10 * time.Millisecond)
	}
	for _, n := range g.nodes {
		g.t.Logf("%s: %s", n.cfg.ID, n.Problem())
	}
	g.t.Fatal("no leader is elected")
	return nil
}

func (g *group) follower() *Node {
	g.t.Helper()
	leader := g.leader()
	for _, id := range g.ids() {
		if n := g.nodes[id]; n != nil && n != leader {
			return n
		}
	}
	g.t.Fatal("there is no follower")
	return nil
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func mustCommit(t testing.TB, r registry.Registry, c *pb.RegistryCommand) int64 {
	t.Helper()
	revision, err := r.Commit(within(t), c)
	if err != nil {
		t.Fatalf("commit: %v", err)
	}
	return revision
}

// value does a linearizable read of a topic, and returns "" if it does not exist.
func value(t testing.TB, r registry.Registry, name string) string {
	t.Helper()
	entries, _, err := r.Read(within(t), &pb.ReadEntriesRequest{Kind: topics, Name: name})
	if err != nil {
		t.Fatalf("read: %v", err)
	}
	if len(entries) == 0 {
		return ""
	}
	return string(entries[0].GetValue())
}

func alone(t testing.TB, dir string) *Node {
	t.Helper()
	n, err := Open(Config{ID: "jm", Dir: dir, Log: logger()})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func closeNode(t testing.TB, n io.Closer) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}
