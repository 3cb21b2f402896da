package node

import "github.com/hashicorp/raft"

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox }

// SetHeartbeatHandler implements raft.Transport, and ignores Raft's handler. That would change the term and the state
// beside Raft's main goroutine. A deposed leader could then store an entry with its successor's term, and the logs
// would diverge.
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// fillInbox passes the requests of other members to Raft's main goroutine, until the member stops.
func (n *Node) fillInbox(inbox chan<- raft.RPC, requests <-chan raft.RPC) {
	for {
		select {
		case request := <-requests:
			n.deliver(inbox, request)
		case <-n.ctx.Done():
			return
		}
	}
}

func (n *Node) deliver(inbox chan<- raft.RPC, request raft.RPC) {
	select {
	case inbox <- request:
	case <-n.ctx.Done():
		request.Respond(nil, errEnded)
	}
}

// onHeartbeat runs on the goroutine of a connection. It answers a heartbeat that changes nothing at once, so that a
// slow disk of the followers does not depose their leader. All changes are left to Raft's main goroutine.
func (n *Node) onHeartbeat(inbox chan<- raft.RPC, heartbeat raft.RPC) {
	r, term := n.raft.Load(), heartbeat.Command.(*raft.AppendEntriesRequest).Term
	if r == nil || r.State() != raft.Follower || r.CurrentTerm() != term {
		n.hearOf(term)
		n.deliver(inbox, heartbeat)
		return
	}
	heartbeat.Respond(&raft.AppendEntriesResponse{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.server),
		Term: term, LastLog: r.LastIndex(), Success: true,
	}, nil)
	heartbeat.RespChan = make(chan raft.RPCResponse, 1) // Raft only has to restart its election timer.
	select {
	case inbox <- heartbeat:
	default: // Raft is busy, and the next heartbeat follows soon.
	}
}

// hearOf notes that a term has a leader. This member stops naming an earlier one then, even if its disk holds up Raft.
func (n *Node) hearOf(term uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if term > n.heardTerm {
		n.heardTerm = term
		n.wake()
	}
}
