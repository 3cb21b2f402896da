package node

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	callHeartbeats = 3 // RPC timeout between members, in heartbeats; large RPCs get more
	pooledConns    = 3 // to each member
	// commitTimeout is when followers learn of a commit if the immediate notification (commitNotifier) is lost.
	commitTimeout = 100 * time.Millisecond
	notifyTries   = 8
	notifyPause   = time.Millisecond // initial pause before retrying a follower that lacks the entry; doubles
)

// transport wraps Raft's network transport. It caps the commit index at the last entry that a request covers, as the
// Raft paper requires; the library's followers cap it only at the end of their own log, which is unsafe if requests are
// reordered. It stops the heartbeats of a leader whose disk hangs, so that it looks dead. It also records the replies
// that confirm reads (quorum.go), and has its own way for incoming heartbeats (inbox.go).
type transport struct {
	*raft.NetworkTransport
	inbox     <-chan raft.RPC
	stuck     func() bool
	followers *followers
	accepted  *acceptances
}

// followers tracks the last log index that each follower has acknowledged to this leader.
type followers struct {
	mu    sync.Mutex
	since uint64 // commit index when this leader began; assumed for followers that have not responded yet
	upTo  map[raft.ServerID]uint64
}

// begin resets the tracking for a new leader session.
func (f *followers) begin(last uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.since, f.upTo = last, map[raft.ServerID]uint64{}
}

// has records that a follower has accepted the entries of a request.
func (f *followers) has(id raft.ServerID, a *raft.AppendEntriesRequest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := a.PrevLogEntry + uint64(len(a.Entries)); last > 0 && f.upTo != nil { // heartbeats name no entry
		f.upTo[id] = max(f.upTo[id], last)
	}
}

// lag returns how many committed entries the slowest of the given followers has not acknowledged.
func (f *followers) lag(committed uint64, of []raft.Server) (most uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range of {
		has, told := f.upTo[s.ID]
		if !told {
			has = f.since
		}
		if committed > has {
			most = max(most, committed-has)
		}
	}
	return most
}

var errStuck = errors.New("the disk of this member does not answer")

func capCommitIndex(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	last := a.PrevLogEntry + uint64(len(a.Entries))
	if a.LeaderCommitIndex <= last {
		return a
	}
	b := *a
	b.LeaderCommitIndex = last
	return &b
}

// AppendEntries implements raft.Transport.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.stuck() {
		return errStuck
	}
	request := t.accepted.next()
	err := t.NetworkTransport.AppendEntries(id, target, capCommitIndex(args), resp)
	if err == nil && resp.Success {
		t.followers.has(id, args)
		t.accepted.add(id, args.Term, request)
	}
	return err
}

// RequestVote implements raft.Transport.
func (t transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return retryStaleConn(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return retryStaleConn(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

// retryStaleConn retries a call that failed on a pooled connection to a process that has since exited. Raft itself
// requests a vote only once per election, and would wait for the next one.
func retryStaleConn(ask func() error) (err error) {
	for range pooledConns + 1 {
		err = ask()
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
			break
		}
	}
	return err
}

// commitNotifier tells followers immediately that an entry is committed. Watchers on a follower would otherwise wait
// for the next entry or for Raft's commit timer, and a short timer would keep an idle cluster busy. A notification is
// an empty AppendEntries request whose previous entry is the committed one, so Raft's log matching check applies.
type commitNotifier struct {
	node *Node
	mu   sync.Mutex
	to   map[raft.ServerID]*commitNotice

	untold atomic.Pointer[commit] // the latest one, unless the followers were notified of it
}

type commit struct{ index, term uint64 }

// commitNotice holds the latest commit to be sent to one follower.
type commitNotice struct {
	mu          sync.Mutex
	index, term uint64
	address     raft.ServerAddress
	wake        chan struct{} // capacity 1; wakes the sender
}

// committed is called for an entry that this member has applied. Followers learn of a routine commit with the next
// entry, which halves their messages.
func (s *commitNotifier) committed(index, term uint64, routine bool) {
	s.untold.Store(&commit{index, term})
	if !routine {
		s.flush()
	}
}

// flush notifies the followers of the latest commit, once.
func (s *commitNotifier) flush() {
	n, latest := s.node, s.untold.Swap(nil)
	n.requestMu.RLock() // No sender may start once the member has begun to wait for its goroutines.
	defer n.requestMu.RUnlock()
	if latest == nil || n.ctx.Err() != nil {
		return
	}
	index, term := latest.index, latest.term
	r := n.raft.Load()
	if r == nil || n.streams == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return // not an entry of this leader
	}
	for _, server := range r.GetConfiguration().Configuration().Servers {
		if server.ID != n.server {
			s.follower(server.ID).set(index, term, server.Address)
		}
	}
}

func (s *commitNotifier) follower(id raft.ServerID) *commitNotice {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.to[id]
	if d == nil {
		d = &commitNotice{wake: make(chan struct{}, 1)}
		s.to[id] = d
		s.node.wg.Go(func() { s.send(id, d) }) // ends with the node
	}
	return d
}

func (d *commitNotice) set(index, term uint64, address raft.ServerAddress) {
	d.mu.Lock()
	if index > d.index { // Two flushes may overtake each other.
		d.index, d.term, d.address = index, term, address
	}
	d.mu.Unlock()
	select {
	case d.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

func (d *commitNotice) newest() (index, term uint64, address raft.ServerAddress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.index, d.term, d.address
}

// send notifies one follower. If the follower still lacks the entry after a few tries, Raft's commit timer takes over.
func (s *commitNotifier) send(id raft.ServerID, d *commitNotice) {
	n := s.node
	for {
		select {
		case <-d.wake:
		case <-n.ctx.Done():
			return
		}
		for try := range notifyTries {
			index, term, address := d.newest()
			if done, err := s.once(id, index, term, address); done || err != nil {
				break
			}
			if retry.Sleep(n.ctx, retry.Delay(notifyPause, time.Second, try)) != nil {
				return
			}
		}
	}
}

func (s *commitNotifier) once(id raft.ServerID, index, term uint64, address raft.ServerAddress) (done bool, err error) {
	n := s.node
	me := n.transport.EncodePeer(n.server, n.transport.LocalAddr())
	request := &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.server), Addr: me,
		Term:         term,
		Leader:       me, //nolint:staticcheck // members of earlier protocol versions read it
		PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index,
	}
	var answer raft.AppendEntriesResponse
	if err := n.transport.AppendEntries(id, address, request, &answer); err != nil {
		return false, fmt.Errorf("tell %s that entry %d is committed: %w", id, index, err)
	}
	return answer.Success || answer.Term > term, nil
}
