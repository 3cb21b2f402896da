package node

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// stallInWrite holds the member's Raft goroutine in a write of the leader's next entry, until release is called.
func stallInWrite(t *testing.T, n, leader *Node) (release func()) {
	eventually(t, "the writes of the start have ended", func() bool {
		for _, s := range n.servers() {
			id, _ := memberOf(s.ID)
			if n.announced(id) == nil {
				return false
			}
		}
		return n.raft.Load().LastIndex() == leader.raft.Load().LastIndex()
	})
	n.store.file.writing.Lock()
	release = sync.OnceFunc(n.store.file.writing.Unlock)
	t.Cleanup(release)
	entry, err := encode(put("a", "stalled"))
	if err != nil {
		t.Fatal(err)
	}
	go leader.raft.Load().Apply(entry, patience)
	eventually(t, "the write has begun", func() bool { return n.store.writing.Load() != nil })
	return release
}

func sendHeartbeat(from, to *Node, term uint64) (accepted bool, _ error) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.server)}
	header.Addr = from.transport.EncodePeer(from.server, from.transport.LocalAddr())
	var answer raft.AppendEntriesResponse
	request := &raft.AppendEntriesRequest{RPCHeader: header, Term: term}
	err := from.transport.AppendEntries(to.server, to.transport.LocalAddr(), request, &answer)
	return answer.Success, err
}

func TestFollowerAnswersHeartbeatsDuringASlowWrite(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.Heartbeat = longHeartbeat })
	leader, follower := g.leader(), g.follower()
	stallInWrite(t, follower, leader)
	for range 3 { // These are more than the inbox holds.
		accepted, err := sendHeartbeat(leader, follower, leader.raft.Load().CurrentTerm())
		if !accepted || err != nil {
			t.Fatalf("accepted: %v, error: %v", accepted, err)
		}
	}
}

func TestFollowerInASlowWriteDoesNotNameADeposedLeader(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.Heartbeat = longHeartbeat })
	leader, follower := g.leader(), g.follower()
	stallInWrite(t, follower, leader)
	follower.hearOf(follower.raft.Load().CurrentTerm() + 1)
	named, _ := follower.leaderNow()
	if named.GetEpoch() != 0 {
		t.Errorf("it names %s", named.GetMember())
	}
}

func TestHeartbeatChangesNoStateWhileTheLeaderStoresAnEntry(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.Heartbeat = longHeartbeat })
	old, next := g.leader(), g.follower()
	r := old.raft.Load()
	term := r.CurrentTerm()
	release := stallInWrite(t, old, old)
	answered := make(chan error, 1)
	go func() {
		_, err := sendHeartbeat(next, old, term+1)
		answered <- err
	}()
	eventually(t, "it no longer names itself", func() bool { l, _ := old.leaderNow(); return l.GetEpoch() == 0 })
	if r.State() != raft.Leader || r.CurrentTerm() != term {
		t.Errorf("it is %s in term %d, while it stores an entry of term %d", r.State(), r.CurrentTerm(), term)
	}
	release()
	if err := <-answered; err != nil || r.CurrentTerm() <= term {
		t.Errorf("after the heartbeat of term %d it is in term %d: %v", term+1, r.CurrentTerm(), err)
	}
}
