package node

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// pause holds back what reaches one member, as a pause of its process would.
type pause struct {
	member            atomic.Pointer[Node] // nil before the pause
	heldReplies       atomic.Int32
	replies, requests chan struct{} // closed to deliver them
}

// pausedConn is the dialing end of a connection.
type pausedConn struct {
	net.Conn
	fromID, toAddress string
	pause             *pause
}

func (c pausedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	paused := c.pause.member.Load()
	if n > 0 && paused != nil && paused.cfg.ID == c.fromID {
		c.pause.heldReplies.Add(1)
		<-c.pause.replies
	}
	return n, err
}

func (c pausedConn) Write(b []byte) (int, error) {
	paused := c.pause.member.Load()
	if paused != nil && paused.cfg.Address == c.toAddress {
		<-c.pause.requests
	}
	return c.Conn.Write(b)
}

func TestRepliesFromBeforeAReadDoNotConfirmIt(t *testing.T) {
	p := &pause{replies: make(chan struct{}), requests: make(chan struct{})}
	g := newGroup(t, 3, func(c *Config) {
		id, dial := c.ID, c.Dial
		c.Heartbeat = longHeartbeat // The old leader must not step down by its lease.
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return pausedConn{conn, id, address, p}, nil
		}
	})
	deliverReplies := sync.OnceFunc(func() { close(p.replies) })
	defer deliverReplies()
	defer close(p.requests)
	old, next := g.leader(), g.follower()
	mustCommit(t, old, put("a", "before"))

	p.member.Store(old)
	old.raft.Load().VerifyLeader() // This sends heartbeats at once.
	eventually(t, "both have answered a heartbeat and an append", func() bool { return p.heldReplies.Load() >= 4 })
	for _, id := range g.ids() { // Only the longest log can win the election.
		if id != old.cfg.ID && g.node(id).raft.Load().LastIndex() > next.raft.Load().LastIndex() {
			next = g.node(id)
		}
	}
	next.startElection()
	mustCommit(t, g.leader(old.cfg.ID), put("a", "after"))

	time.AfterFunc(200*time.Millisecond, deliverReplies) // The read is waiting for a majority by then.
	if err := old.confirm(within(t)); err == nil {
		t.Error("the old leader has confirmed a read that began after the new leader's write")
	}
}

func TestOnlyVotersThatAcceptALaterRequestOfTheTermCount(t *testing.T) {
	servers := []raft.Server{{ID: "leader"}, {ID: "a"}, {ID: "b"}, {ID: "learner", Suffrage: raft.Nonvoter}}
	const term = 7
	var accepted acceptances
	earlier, since := accepted.next(), accepted.next()
	for _, step := range []struct {
		follower      raft.ServerID
		term, request uint64
		want          bool
	}{
		{"a", term, earlier, false},
		{"learner", term, accepted.next(), false},
		{"b", term + 2, accepted.next(), false},
		{"a", term, accepted.next(), true},
		{"a", term, earlier, true}, // Replies can overtake each other.
	} {
		accepted.add(step.follower, step.term, step.request)
		if accepted.haveMajority(servers, "leader", term, since) != step.want {
			t.Errorf("wrong after %+v", step)
		}
	}
}
