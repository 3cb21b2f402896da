package node

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// acceptances numbers the requests to followers, and keeps the latest one that each has accepted.
type acceptances struct {
	mu     sync.Mutex
	sent   uint64
	latest map[raft.ServerID]acceptance
}

type acceptance struct{ term, request uint64 }

// next returns a number above those of all earlier requests, and below those of all later ones.
func (a *acceptances) next() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sent++
	return a.sent
}

// add records that a follower has accepted this member as the leader of a term.
func (a *acceptances) add(follower raft.ServerID, term, request uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.latest == nil {
		a.latest = map[raft.ServerID]acceptance{}
	}
	if request > a.latest[follower].request {
		a.latest[follower] = acceptance{term, request}
	}
}

// haveMajority reports whether most voters are the leader itself, or have accepted a request of the term after since.
func (a *acceptances) haveMajority(servers []raft.Server, leader raft.ServerID, term, since uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	voters, votes := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		latest := a.latest[s.ID]
		if s.ID == leader || latest.term == term && latest.request > since {
			votes++
		}
	}
	return votes > voters/2
}

// verifyLeader returns nil if no leader of a later term had been elected when it was called.
//
// Raft's VerifyLeader does not prove that. It also counts replies to earlier requests, which a leader finds when its
// process wakes from a pause, and those of members that cannot vote. Here it only sends heartbeats and waits.
func (n *Node) verifyLeader(ctx context.Context, term uint64) error {
	r, since := n.raft.Load(), n.accepted.next()
	for r.CurrentTerm() == term {
		if err := n.wait(ctx, r.VerifyLeader); err != nil {
			return err
		}
		if n.accepted.haveMajority(n.servers(), n.server, term, since) {
			return nil
		}
	}
	return errLost
}
