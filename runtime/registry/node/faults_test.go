package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// eventually polls until the condition holds, and fails the test after a timeout.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for until := time.Now().Add(patience); time.Now().Before(until); {
		if is() {
			return
		}
		<-time.After(10 * time.Millisecond)
	}
	t.Fatalf("%s: not within %s", what, patience)
}

// succeeds retries try until it succeeds. On a busy machine the leader may change or a member may time out.
func succeeds(t *testing.T, what string, try func() error) {
	t.Helper()
	err := try()
	for until := time.Now().Add(patience); err != nil && time.Now().Before(until); err = try() {
		<-time.After(10 * time.Millisecond)
	}
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

func TestPartitionedLeaderAcknowledgesNothing(t *testing.T) {
	g := newGroup(t, 3, nil)
	mustCommit(t, g.leader(), put("a", "before"))
	var old *Node
	var l *pb.RegistryLeader
	eventually(t, "somebody leads", func() bool {
		old = g.leader()
		l, _ = old.leaderNow()
		return l.GetMember() == old.cfg.ID
	})
	g.wires.partition(old.cfg.ID, g.ids(), true)
	next := g.leader(old.cfg.ID)
	mustCommit(t, next, put("a", "after"))
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	cmd := put("a", "lost")
	cmd.Epoch = l.GetEpoch()
	if _, err := old.apply(ctx, cmd); err == nil { // apply does not forward over RPC, which this test does not cut
		t.Error("a leader that is cut off confirmed a write")
	}
	eventually(t, "it steps down", func() bool { now, _ := old.leaderNow(); return now.GetEpoch() == 0 })
	if err := old.confirm(ctx); err == nil {
		t.Error("a leader that is cut off confirmed a read")
	}
	g.wires.partition(old.cfg.ID, g.ids(), false)
	g.leader()
	if _, err := old.Commit(within(t), cmd); core.KindOf(err) != core.Fenced {
		t.Errorf("a write of the session that is over: %v", err)
	}
	if v := value(t, old, "a"); v != "after" {
		t.Errorf("a = %q", v)
	}
}

// longHeartbeat is long enough that no election during a test is caused by a heartbeat timeout.
const longHeartbeat = 30 * time.Second

// transferTo transfers leadership to a member.
func (g *group) transferTo(to string) error {
	if err := g.leader().Resign(within(g.t), to); err != nil {
		return err
	}
	if leader := g.leader().cfg.ID; leader != to {
		return fmt.Errorf("%s leads", leader)
	}
	return nil
}

func TestLeaderExitTriggersImmediateElection(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.Heartbeat = longHeartbeat })
	first := g.leader()
	mustCommit(t, first, put("a", "b"))
	others := slices.DeleteFunc(g.ids(), func(id string) bool { return id == first.cfg.ID })
	succeeds(t, others[0]+" leads", func() error { return g.transferTo(others[0]) })
	g.kill(others[1]) // leaves the first leader with stale pooled connections to it
	g.start(others[1], nil)
	old := g.leader()
	begin := time.Now()
	if err := old.streams.Close(); err != nil { // as the kernel does when the process exits
		t.Fatal(err)
	}
	next := g.leader(old.cfg.ID)
	if took := time.Since(begin); took >= longHeartbeat {
		t.Errorf("%s took over after %s", next.cfg.ID, took)
	} else {
		t.Logf("%s took over after %s", next.cfg.ID, took)
	}
	if v := value(t, next, "a"); v != "b" {
		t.Errorf("a = %q", v)
	}
}

// A firewall that resets and refuses connections between the leader and one follower looks to that follower like a
// leader crash. It must not start an election while the other members are still connected to the leader.
func TestNoElectionWhileOthersReachTheLeader(t *testing.T) {
	var refused sync.Map // refused address, by ID of the dialing member
	g := newGroup(t, 3, func(c *Config) {
		id, dial := c.ID, c.Dial
		c.Heartbeat = longHeartbeat
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if at, _ := refused.Load(id); at == address {
				return nil, syscall.ECONNREFUSED
			}
			return dial(ctx, address)
		}
	})
	leader, apart := g.leader(), g.follower()
	before := g.leads.count()
	refused.Store(apart.cfg.ID, leader.cfg.Address)
	refused.Store(leader.cfg.ID, apart.cfg.Address)
	eventually(t, "it hears nothing of the leader", func() bool {
		apart.streams.mu.Lock()
		for conn, from := range apart.streams.conns { // a connection may have been in its handshake
			if from == leader.server {
				_ = conn.Close()
			}
		}
		apart.streams.mu.Unlock()
		return !apart.streams.hasInbound(leader.server)
	})
	if !apart.portRefuses(leader.server) || apart.leaderExited(leader.server) {
		t.Error("a leader that is refused to one member, and heard by another, is taken as gone")
	}
	mustCommit(t, leader, put("a", "b"))
	if more := g.leads.count() - before; more != 0 {
		t.Errorf("%d other leader sessions", more)
	}
}

// A voter that lost its disk and a member that lags are two of three members, but neither has the acknowledged write.
// They must not elect a leader.
func TestVoterWithLostDiskCausesNoDataLoss(t *testing.T) {
	g := newGroup(t, 3, nil)
	leader := g.leader()
	var behind, forgets string
	for _, id := range g.ids() {
		if id == leader.cfg.ID {
			continue
		}
		if behind == "" {
			behind = id
		} else {
			forgets = id
		}
	}
	mustCommit(t, leader, put("a", "1"))
	g.kill(behind)
	mustCommit(t, leader, put("a", "2")) // on the disks of two
	g.kill(leader.cfg.ID)
	g.kill(forgets)
	was := g.dirs[forgets]
	g.dirs[forgets] = t.TempDir()
	g.start(forgets, nil)
	g.start(behind, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // several elections
	defer cancel()
	if _, err := g.nodes[behind].Commit(ctx, put("a", "3")); core.KindOf(err) != core.Unavailable {
		t.Fatalf("a member that is behind and one that lost its disk: %v", err)
	}
	eventually(t, "it says why", func() bool { return strings.Contains(g.nodes[forgets].Problem(), "registry replace") })
	// The old leader restores the majority. The member that lost its disk still has no vote.
	g.start(leader.cfg.ID, nil)
	delete(g.nodes, "")
	eventually(t, "the group goes on", func() bool { l, _ := g.nodes[behind].leaderNow(); return l.GetEpoch() != 0 })
	if v := value(t, g.nodes[behind], "a"); v != "2" {
		t.Fatalf("a = %q, what was confirmed is lost", v)
	}
	eventually(t, "the list of members has the remedy", func() bool {
		members, err := g.nodes[behind].Members(within(t))
		return err == nil && strings.Contains(members.String(), "registry replace "+forgets)
	})
	// Replacing the member lets it rejoin.
	succeeds(t, "it is replaced", func() error {
		return g.nodes[behind].ChangeMembers(within(t), &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Replace{Replace: &pb.RegistryMember{Id: forgets}}})
	})
	g.leader()
	if v := value(t, g.nodes[forgets], "a"); v != "2" {
		t.Errorf("a = %q at the one that was replaced", v)
	}
	// Its old incarnation is no longer a member.
	g.kill(forgets)
	g.dirs[forgets] = was
	g.start(forgets, nil)
	mustCommit(t, g.nodes[behind], put("a", "4"))
	succeeds(t, "all others are reached", func() error {
		members, err := g.nodes[behind].Members(within(t))
		for _, m := range members.GetMembers() {
			if m.GetReached() != (m.GetId() != forgets) {
				err = fmt.Errorf("member %s: reached = %t", m.GetId(), m.GetReached())
			}
		}
		return err
	})
}

func TestAddAndRemoveMembers(t *testing.T) {
	g := newGroup(t, 3, nil)
	leader := g.leader()
	mustCommit(t, leader, put("a", "1"))
	l := listen(t)
	g.joins(Peer{"jm-4", l.Addr().String()})
	g.dirs["jm-4"] = t.TempDir()
	g.options = func(c *Config) { c.Join, c.Peers = true, nil }
	g.start("jm-4", l)
	change := func(at *Node, c *pb.ChangeMembersRequest) (err error) {
		for until := time.Now().Add(patience); time.Now().Before(until); { // the leader may change on a busy machine
			if err = at.ChangeMembers(within(t), c); core.KindOf(err) != core.Unavailable {
				return err
			}
			_ = retry.Sleep(t.Context(), 50*time.Millisecond)
		}
		return err
	}
	add := func(id, address string) *pb.ChangeMembersRequest {
		return &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Add{Add: &pb.RegistryMember{Id: id, RaftAddress: address}}}
	}
	remove := func(id string) *pb.ChangeMembersRequest {
		return &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Remove{Remove: id}}
	}
	if err := change(leader, add("jm-5", l.Addr().String())); core.KindOf(err) != core.Conflict {
		t.Errorf("another id than the one there: %v", err)
	}
	follower := g.nodes[g.ids()[0]]
	if follower == leader {
		follower = g.nodes[g.ids()[1]]
	}
	for range 2 { // adding is idempotent
		succeeds(t, "it joins", func() error { return follower.ChangeMembers(within(t), add("jm-4", l.Addr().String())) })
	}
	g.leader()
	if v := value(t, g.nodes["jm-4"], "a"); v != "1" {
		t.Errorf("a = %q at the new one", v)
	}
	if err := change(leader, remove("jm-9")); core.KindOf(err) != core.NotFound {
		t.Errorf("removing nobody: %v", err)
	}
	// The leader removes itself.
	succeeds(t, "the leader goes", func() error {
		leader = g.leader() // leadership may have moved, and a follower may never learn of its own removal
		return leader.change(within(t), remove(leader.cfg.ID))
	})
	if leader == follower {
		follower = g.nodes["jm-4"]
	}
	eventually(t, "it knows", func() bool { return strings.Contains(leader.Problem(), "no member") })
	mustCommit(t, g.leader(leader.cfg.ID), put("a", "2"))
	to := ""
	succeeds(t, "three are left, and one of them leads", func() error {
		next := g.leader(leader.cfg.ID)
		members, err := next.Members(within(t))
		if err != nil || len(members.GetMembers()) != 3 || members.GetLeader().GetMember() != next.cfg.ID {
			return fmt.Errorf("members %v, %w", members, err)
		}
		for _, m := range members.GetMembers() {
			if m.GetId() != next.cfg.ID {
				to = m.GetId()
			}
		}
		return nil
	})
	succeeds(t, to+" leads", func() error {
		err := follower.ChangeMembers(within(t), &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Lead{Lead: to}})
		if l, _ := follower.leaderNow(); err == nil && l.GetMember() != to {
			err = fmt.Errorf("%q leads", l.GetMember())
		}
		return err
	})
}

func TestLeaderWithoutSnapshotsStepsDown(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.SnapshotEvery = 20 })
	leader := g.leader()
	behind := g.follower().cfg.ID
	g.kill(behind)
	for i := range 60 {
		mustCommit(t, leader, put("a", fmt.Sprint(i)))
	}
	for _, n := range g.nodes {
		if err := n.wait(within(t), func() raft.Future { return n.raft.Load().Snapshot() }); err != nil {
			t.Fatal(err)
		}
	}
	leader = g.leader() // it may have changed
	if first, _ := leader.store.FirstIndex(); first < 20 {
		t.Fatalf("the log begins with %d: nothing was compacted", first)
	}
	if err := os.RemoveAll(filepath.Join(leader.cfg.Dir, "snapshots")); err != nil {
		t.Fatal(err)
	}
	sessions := g.leads.count()
	g.start(behind, nil)
	eventually(t, "a leader that cannot read its snapshots steps down", func() bool { return g.leads.count() > sessions })
	eventually(t, "who is far behind catches up", func() bool { return g.nodes[behind].replica.Revision() >= 60 })
	g.leader()
	for _, id := range g.ids() {
		if v := value(t, g.nodes[id], "a"); v != "59" {
			t.Errorf("a = %q at %s", v, id)
		}
	}
}

// The leader's status shows how far a follower lags.
func TestLeaderReportsFollowerLag(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.Heartbeat = longHeartbeat }) // a new leader would reset the lag
	behind := g.follower().cfg.ID
	g.kill(behind)
	eventually(t, "it has missed 20 entries", func() bool {
		mustCommit(t, g.leader(), put("a", "1"))
		return g.leader().Status().FollowerLag >= 20
	})
	g.start(behind, nil)
	eventually(t, "it has all", func() bool { return g.leader().Status().FollowerLag == 0 })
}

func TestCommitNeedsAQuorum(t *testing.T) {
	g := newGroup(t, 3, nil)
	leader := g.leader()
	mustCommit(t, leader, put("a", "1"))
	for _, id := range g.ids() {
		if id != leader.cfg.ID {
			g.kill(id)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	cmd := put("a", "2")
	_, err := leader.Commit(ctx, cmd)
	if core.KindOf(err) != core.Unavailable {
		t.Fatalf("a commit without a majority: %v", err)
	}
	eventually(t, "it says why", func() bool { return strings.Contains(leader.Problem(), "2 of 3 must reach each other") })
	for _, id := range g.ids() {
		if g.nodes[id] == nil {
			g.start(id, nil)
		}
	}
	g.leader()
	// Retrying the command resolves its outcome, and applies it once.
	if _, err := leader.Commit(within(t), cmd); err != nil {
		t.Fatal(err)
	}
	if v := value(t, leader, "a"); v != "2" {
		t.Errorf("a = %q", v)
	}
}

func TestOpenRejectsDamagedLog(t *testing.T) {
	dir := t.TempDir()
	n := alone(t, dir)
	for i := range 30 {
		mustCommit(t, n, put("a", strings.Repeat("x", 100)+fmt.Sprint(i)))
	}
	closeNode(t, n)
	path := filepath.Join(dir, "log.db")
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// Flip one bit of an entry in the middle, in every copy of it in the file.
	bad := bytes.ReplaceAll(good, []byte("xxxx17"), []byte("xxxy17"))
	if err := os.WriteFile(path, bad, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Config{ID: "jm", Dir: dir}); core.KindOf(err) != core.Internal || !strings.Contains(err.Error(), "checksum") || !strings.Contains(err.Error(), "flink-go run -s") {
		t.Errorf("a damaged entry: %v", err)
	}
	// Damage the stored term, vote and identity.
	for _, name := range []string{termKey, voteCandKey, identityKey} {
		at := bytes.LastIndex(good, []byte(name))
		bad := slices.Clone(good)
		for ; at >= 0; at = bytes.LastIndex(good[:at], []byte(name)) {
			bad[at+len(name)+5] ^= 1
		}
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := Open(Config{ID: "jm", Dir: dir}); core.KindOf(err) != core.Internal || err == nil {
			t.Errorf("%s is damaged: %v", name, err)
			if err == nil {
				closeNode(t, n)
			}
		}
	}
	// Truncate the file.
	for _, size := range []int{1000, 10_000, 30_000} {
		short := t.TempDir()
		if err := os.WriteFile(filepath.Join(short, "log.db"), good[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(Config{ID: "jm", Dir: short}); core.KindOf(err) != core.Internal || !strings.Contains(err.Error(), "flink-go run -s") {
			t.Errorf("a file cut to %d bytes: %v", size, err)
		}
	}
	if err := os.WriteFile(path, good, 0o600); err != nil {
		t.Fatal(err)
	}
	n = alone(t, dir)
	defer closeNode(t, n)
	if v := value(t, n, "a"); !strings.HasSuffix(v, "29") {
		t.Errorf("a = %q", v)
	}
	if _, err := Open(Config{ID: "jm", Dir: dir}); core.KindOf(err) != core.Conflict || !strings.Contains(err.Error(), "another process") {
		t.Errorf("a directory that is open: %v", err)
	}
}

// No Raft message is decoded until the peer has completed a valid handshake.
func TestInvalidHandshakesAndConfigsAreRejected(t *testing.T) {
	g := newGroup(t, 3, nil)
	leader := g.leader()
	address := string(leader.transport.LocalAddr())
	for name, sent := range map[string]string{
		"random":        "\x00\xff\x13random bytes that mean nothing at all",
		"HTTP":          "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
		"TLS":           "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"huge greeting": streamMagic + "\xff\xff\xff\x7f",
		"no greeting":   streamMagic + "\x04\x00\x00\x00null",
		"bad greeting":  streamMagic + "\x04\x00\x00\x00{{{{",
	} {
		c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(c, sent); err != nil {
			t.Fatal(err)
		}
		if tcp, is := c.(*net.TCPConn); is {
			_ = tcp.CloseWrite()
		}
		_ = c.SetReadDeadline(time.Now().Add(patience))
		if b, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) || len(b) > maxGreeting {
			t.Errorf("%s: %d bytes, %v", name, len(b), err)
		}
		_ = c.Close()
	}
	stranger := newStreams(&streams{cluster: "test", server: "jm-9#0001", dial: leader.streams.dial})
	for name, g := range map[string]func() (identity, error){
		"another cluster": func() (identity, error) {
			stranger.cluster = "other"
			_, who, err := stranger.call(t.Context(), address, greeting{To: string(leader.server)})
			stranger.cluster = "test"
			return who, err
		},
		"another incarnation": func() (identity, error) {
			_, who, err := stranger.call(t.Context(), address, greeting{To: leader.cfg.ID + "#0000"})
			return who, err
		},
	} {
		succeeds(t, name+" is refused", func() error {
			if who, err := g(); core.KindOf(err) != core.Conflict {
				return fmt.Errorf("%v, %w", who, err)
			}
			return nil
		})
	}
	mustCommit(t, leader, put("a", "1"))
	l := listen(t)
	defer func() { _ = l.Close() }()
	for name, c := range map[string]Config{
		"no id":          {Dir: "x"},
		"no directory":   {ID: "a"},
		"bad id":         {ID: "a#b", Dir: "x"},
		"id twice":       {ID: "a", Dir: "x", Listener: l, Peers: []Peer{{"a", "1:1"}, {"a", "2:2"}}},
		"address twice":  {ID: "a", Dir: "x", Listener: l, Peers: []Peer{{"a", "1:1"}, {"b", "1:1"}}},
		"not among them": {ID: "c", Dir: "x", Listener: l, Peers: []Peer{{"a", "1:1"}, {"b", "2:2"}}},
		"no port":        {ID: "a", Dir: "x", Peers: []Peer{{"a", "1:1"}, {"b", "2:2"}}},
	} {
		if _, err := Open(c); core.KindOf(err) != core.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBootstrapWaitsForAllPeers(t *testing.T) {
	g := newGroup(t, 0, nil)
	var ls []net.Listener
	for i := range 3 {
		l := listen(t)
		ls = append(ls, l)
		id := fmt.Sprintf("jm-%d", i+1)
		g.peers, g.dirs[id] = append(g.peers, Peer{id, l.Addr().String()}), t.TempDir()
	}
	third := ls[2].Addr().String()
	if err := ls[2].Close(); err != nil {
		t.Fatal(err)
	}
	g.start("jm-2", ls[1])
	g.start("jm-1", ls[0])
	for _, id := range []string{"jm-1", "jm-2"} {
		eventually(t, "it says why", func() bool { return strings.Contains(g.nodes[id].Problem(), "jm-3@"+third) })
	}
	g.start("jm-3", nil)
	g.leader()
	for _, id := range g.ids() {
		g.kill(id)
	}
	for _, id := range slices.Backward(g.ids()[:2]) { // after the bootstrap a majority is enough
		g.start(id, nil)
	}
	g.leader()
}

func TestFailedContenderTransfersLeadership(t *testing.T) {
	g := newGroup(t, 3, nil)
	first := g.leader()
	other := g.follower().cfg.ID
	g.leads.failing(other, errors.New("it has no disk for its work"))
	succeeds(t, "it is to lead", func() error { return g.leader().Resign(within(t), other) })
	eventually(t, "somebody else leads", func() bool {
		l, _ := first.leaderNow()
		return l.GetEpoch() != 0 && l.GetMember() != other
	})
	mustCommit(t, g.nodes[other], put("a", "1"))
}

// A leader whose disk hangs looks dead to the others.
func TestLeaderWithStuckDiskIsReplaced(t *testing.T) {
	g := newGroup(t, 3, nil)
	old := g.leader()
	long := time.Now().Add(-time.Hour)
	eventually(t, "another one leads", func() bool {
		old.store.writing.Store(&long) // every completed write resets this
		for _, n := range g.nodes {
			if l, _ := n.leaderNow(); n != old && l.GetEpoch() != 0 && l.GetMember() != old.cfg.ID {
				return true
			}
		}
		return false
	})
	old.store.writing.Store(nil)
	mustCommit(t, old, put("a", "1"))
}

// A single JobManager without a Raft port can grow into a group, and a member can move to a new address.
func TestMembersMove(t *testing.T) {
	dir := t.TempDir()
	n, err := Open(Config{ID: "jm-1", Dir: dir, Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}
	mustCommit(t, n, put("a", "1"))
	closeNode(t, n)
	g := newGroup(t, 0, func(c *Config) { c.Peers = nil; c.Join = c.ID != "jm-1" })
	for _, id := range []string{"jm-1", "jm-2", "jm-3"} {
		l := listen(t)
		g.joins(Peer{id, l.Addr().String()})
		g.dirs[id] = t.TempDir()
		if id == "jm-1" {
			g.dirs[id] = dir
		}
		g.start(id, l)
	}
	add := func(p Peer) error {
		return g.nodes["jm-1"].ChangeMembers(within(t), &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Add{Add: &pb.RegistryMember{Id: p.ID, RaftAddress: p.Address}}})
	}
	for _, p := range g.peers[1:] {
		eventually(t, "it joins", func() bool { return add(p) == nil })
	}
	g.leader()
	g.kill("jm-3")
	l := listen(t)
	g.moves(2, l.Addr().String())
	g.start("jm-3", l)
	eventually(t, "it is found again", func() bool {
		return g.nodes["jm-2"].ChangeMembers(within(t), &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Replace{Replace: &pb.RegistryMember{Id: "jm-3", RaftAddress: l.Addr().String()}}}) == nil
	})
	g.leader()
	g.kill("jm-1") // the two members that joined keep the quorum
	g.leader()
	if v := value(t, g.nodes["jm-3"], "a"); v != "1" {
		t.Errorf("a = %q", v)
	}
}

// A member stops when it meets a command from a newer release, rather than guess its meaning.
func TestNewerCommandsStopAMember(t *testing.T) {
	n := alone(t, t.TempDir())
	if _, err := n.Leader(within(t), 0); err != nil {
		t.Fatal(err)
	}
	cmd := registry.NewCommand(0)
	cmd.Version = registry.CommandVersion + 1
	if _, err := n.apply(within(t), cmd); err == nil {
		t.Error("a command of a later version was carried out")
	}
	select {
	case <-n.Failed():
	case <-time.After(patience):
		t.Fatal("it goes on")
	}
	if _, err := n.Commit(within(t), put("a", "1")); core.KindOf(err) != core.Unavailable {
		t.Errorf("err = %v", err)
	}
	closeNode(t, n)
}

func FuzzLogEntry(f *testing.F) {
	b, _ := encode(put("a", "b"))
	f.Add(uint64(3), seal(&raft.Log{Index: 3, Term: 2, Data: b}).Data)
	f.Fuzz(func(t *testing.T, index uint64, b []byte) {
		l := &raft.Log{Index: index, Term: 2, Data: b}
		if unseal(index, l) == nil {
			if sealed := seal(l); string(sealed.Data) != string(b) {
				t.Errorf("%x is taken for %x", b, sealed.Data)
			}
			_, _ = decode(l.Data)
		}
		_, _ = unchecked([]byte("key"), b)
	})
}

func TestAnInterruptedReplacementIsRepeatedWithoutAnAddress(t *testing.T) {
	g := newGroup(t, 3, nil)
	id := g.follower().cfg.ID
	g.kill(id)
	succeeds(t, "its first step", func() error { return g.leader().remove(within(t), id) })
	member := g.leader()
	g.dirs[id] = t.TempDir()
	g.start(id, nil)
	replace := &pb.ChangeMembersRequest_Replace{Replace: &pb.RegistryMember{Id: id}}
	succeeds(t, "it is replaced", func() error {
		return member.ChangeMembers(within(t), &pb.ChangeMembersRequest{Change: replace})
	})
	g.leader()
	mustCommit(t, g.nodes[id], put("a", "1"))
}
