package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

const (
	changeTimeout  = 10 * time.Second // for Raft to accept a membership change
	catchUpTimeout = 60 * time.Second // for a new member to catch up with the leader
	catchUpPause   = 50 * time.Millisecond
	maxVoterLag    = 64 // lag in log entries at which a new member counts as caught up
)

func (n *Node) servers() []raft.Server {
	return slices.Clone(n.raft.Load().GetConfiguration().Configuration().Servers)
}

// member returns the Raft server with the given member ID.
func (n *Node) member(id string) (raft.Server, error) {
	var known []string
	for _, s := range n.servers() {
		m, _ := memberOf(s.ID)
		if m == id {
			return s, nil
		}
		known = append(known, m)
	}
	return raft.Server{}, core.E("find member", core.NotFound, id, fmt.Errorf("the members are %s", strings.Join(known, ", ")))
}

// Members implements registry.Group. It queries all members concurrently.
func (n *Node) Members(ctx context.Context) (*pb.RequestMembersResponse, error) {
	r := n.raft.Load()
	leader, _ := n.leaderNow()
	_, elected := r.LeaderWithID()
	out := &pb.RequestMembersResponse{Term: int64(r.CurrentTerm()), CommitIndex: int64(r.CommitIndex()), Revision: n.replica.Revision(), Leader: leader, Problem: n.Problem()}
	out.AppliedIndex = int64(n.identity().Applied)
	servers := n.servers()
	identities := make([]identity, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			who, err := n.askMember(ctx, s)
			if err != nil {
				who = identity{Problem: err.Error()}
			}
			identities[i] = who
		})
	}
	wg.Wait()
	var last uint64
	for i, s := range servers {
		if s.ID == elected {
			last = identities[i].Last
		}
	}
	if last == 0 { // the leader does not answer, or there is none
		for _, t := range identities {
			last = max(last, t.Last)
		}
	}
	for i, s := range servers {
		id, incarnation := memberOf(s.ID)
		m := &pb.RegistryMember{Id: id, RaftAddress: string(s.Address), Incarnation: incarnation, Voter: s.Suffrage == raft.Voter, Leader: s.ID == elected}
		if a := n.announced(id); a != nil {
			m.RpcAddress, m.RestAddress = a.GetRpcAddress(), a.GetRestAddress()
		}
		if identities[i].Server == string(s.ID) {
			m.Reached, m.Applied, m.SinceMillis = true, int64(identities[i].Applied), time.Now().UnixMilli()
			m.Lag = max(0, int64(last)-int64(identities[i].Applied))
		}
		m.Problem = cmp.Or(identities[i].Problem, identities[i].Disk)
		out.Members = append(out.Members, m)
	}
	slices.SortFunc(out.Members, func(a, b *pb.RegistryMember) int { return strings.Compare(a.GetId(), b.GetId()) })
	return out, nil
}

// ChangeMembers implements registry.Group.
func (n *Node) ChangeMembers(ctx context.Context, in *pb.ChangeMembersRequest) error {
	if n.isLeader() {
		return n.change(ctx, in)
	}
	return n.forwardFor(ctx, catchUpTimeout+forwardTimeout, func(ctx context.Context, to rpc.RegistryGateway) error {
		_, err := to.ChangeMembers(ctx, in)
		return err
	})
}

// change executes ChangeMembers on the leader.
func (n *Node) change(ctx context.Context, in *pb.ChangeMembersRequest) error {
	if n.streams == nil {
		return core.E("change members", core.Conflict, n.cfg.ID, errors.New(
			"this JobManager has no port for other members: stop it, set high-availability.type raft and the peers, "+
				"and run flink-go registry migrate"))
	}
	if !n.changing.TryLock() {
		return core.E("change members", core.Conflict, n.cfg.ID, errors.New("another membership change is in progress"))
	}
	defer n.changing.Unlock()
	switch c := in.GetChange().(type) {
	case *pb.ChangeMembersRequest_Add:
		return n.add(ctx, c.Add.GetId(), c.Add.GetRaftAddress())
	case *pb.ChangeMembersRequest_Remove:
		return n.remove(ctx, c.Remove)
	case *pb.ChangeMembersRequest_Replace:
		return n.replace(ctx, c.Replace.GetId(), c.Replace.GetRaftAddress())
	case *pb.ChangeMembersRequest_Lead:
		return n.Resign(ctx, c.Lead)
	default:
		return core.E("change members", core.Invalid, "", errors.New("it says neither add, remove, replace nor lead"))
	}
}

// checkJoiner verifies that the JobManager at an address has the given ID, and has never been in a Raft group. It
// returns its Raft server ID.
func (n *Node) checkJoiner(ctx context.Context, op, id, address string) (raft.ServerID, error) {
	if !validID(id) || address == "" {
		return "", core.E(op, core.Invalid, id, fmt.Errorf("it needs the id of a JobManager and the address of its registry's port, has %q and %q", id, address))
	}
	who, err := n.streams.ask(ctx, id, address)
	if err != nil {
		return "", core.E(op, core.Conflict, id, fmt.Errorf("the JobManager has to run: %w", err))
	}
	if !who.Fresh {
		return "", core.E(op, core.Conflict, id, fmt.Errorf("the JobManager at %s is a member of a registry (%s): stop it, remove its registry's directory and start it again", address, who.Server))
	}
	return raft.ServerID(who.Server), nil
}

func (n *Node) add(ctx context.Context, id, address string) error {
	if s, err := n.member(id); err == nil {
		if who, err := n.askMember(ctx, s); err != nil || who.Server != string(s.ID) {
			return core.E("add member", core.AlreadyExists, id, fmt.Errorf("there is a member of this id at %s, which does not answer as itself: replace or remove it", s.Address))
		}
		return n.promote(ctx, s) // a repeated or previously interrupted add
	}
	server, err := n.checkJoiner(ctx, "add member", id, address)
	if err != nil {
		return err
	}
	if err := n.raftChange(ctx, "add member", id, func(r *raft.Raft) raft.Future {
		return r.AddNonvoter(server, raft.ServerAddress(address), 0, changeTimeout)
	}); err != nil {
		return err
	}
	return n.promote(ctx, raft.Server{ID: server, Address: raft.ServerAddress(address)})
}

// promote makes a member a voter once it has caught up. As a lagging voter it would slow down the quorum.
func (n *Node) promote(ctx context.Context, s raft.Server) error {
	id, _ := memberOf(s.ID)
	r := n.raft.Load()
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for {
		who, err := n.askMember(ctx, s)
		if err == nil && who.Applied > 0 && who.Applied+maxVoterLag >= r.LastIndex() {
			return n.raftChange(ctx, "add member", id, func(r *raft.Raft) raft.Future { return r.AddVoter(s.ID, s.Address, 0, changeTimeout) })
		}
		if retry.Sleep(ctx, catchUpPause) != nil {
			return core.E("add member", core.Unavailable, id, fmt.Errorf("it is a member without a vote, since it is %d of %d entries behind (%w): repeat the command", r.LastIndex()-min(who.Applied, r.LastIndex()), r.LastIndex(), context.Cause(ctx)))
		}
	}
}

// updateOwnAddress stores the leader's Raft address if it has changed, e.g. after a rename or a run without a port.
func (n *Node) updateOwnAddress(ctx context.Context) error {
	me, err := n.member(n.cfg.ID)
	if err != nil || me.ID != n.server || me.Address == n.transport.LocalAddr() {
		return nil //nolint:nilerr // only a member has an address to update
	}
	return n.raftChange(ctx, "move member", n.cfg.ID, func(r *raft.Raft) raft.Future {
		return r.AddVoter(n.server, n.transport.LocalAddr(), 0, changeTimeout)
	})
}

// raftChange makes a change to Raft's configuration and waits for it.
func (n *Node) raftChange(ctx context.Context, op, id string, change func(*raft.Raft) raft.Future) error {
	if err := n.wait(ctx, func() raft.Future { return change(n.raft.Load()) }); err != nil {
		return core.E(op, core.Unavailable, id, fmt.Errorf("whether it happened is not known, see flink-go registry members: %w", err))
	}
	n.cfg.Log.Info("the members of the registry changed", "what", op, "member", id)
	return nil
}

func (n *Node) remove(ctx context.Context, id string) error {
	s, err := n.member(id)
	if err != nil {
		return err
	}
	if err := n.checkQuorumWithout(ctx, s); err != nil {
		return err
	}
	// Delete the addresses first: a leader that removes itself loses leadership.
	cmd := registry.NewCommand(0)
	cmd.Operations = append(cmd.Operations, registry.Delete(registry.MemberKey(id)))
	if _, err := n.Commit(ctx, cmd); err != nil {
		return err
	}
	return n.raftChange(ctx, "remove member", id, func(r *raft.Raft) raft.Future { return r.RemoveServer(s.ID, 0, changeTimeout) })
}

// checkQuorumWithout returns an error unless a majority of the voters other than s is reachable.
func (n *Node) checkQuorumWithout(ctx context.Context, s raft.Server) error {
	if s.Suffrage != raft.Voter {
		return nil
	}
	id, _ := memberOf(s.ID)
	voters, reached := 0, 0
	var missing []string
	for _, other := range n.servers() {
		if other.ID == s.ID || other.Suffrage != raft.Voter {
			continue
		}
		voters++
		if _, err := n.askMember(ctx, other); err == nil {
			reached++
		} else {
			m, _ := memberOf(other.ID)
			missing = append(missing, m)
		}
	}
	switch {
	case voters == 0:
		return core.E("remove member", core.Conflict, id, errors.New("it is the last one"))
	case reached <= voters/2:
		return core.E("remove member", core.Conflict, id, fmt.Errorf("of the %d that would be left, %s do not answer: there would be no quorum; remove or replace those first", voters, strings.Join(missing, ", ")))
	}
	return nil
}

func (n *Node) replace(ctx context.Context, id, address string) error {
	old, err := n.member(id)
	if err != nil { // An interrupted replacement has removed the member, and its address with it.
		for _, p := range n.cfg.Peers {
			if p.ID == id {
				address = cmp.Or(address, p.Address)
			}
		}
		if address == "" {
			return fmt.Errorf("%w; to let it join, run flink-go registry add %s@HOST:PORT", err, id)
		}
		return n.add(ctx, id, address)
	}
	if old.ID == n.server {
		return core.E("replace member", core.Conflict, id, errors.New("it is the leader, so it has not lost its disk"))
	}
	if address == "" {
		address = string(old.Address)
	}
	if who, err := n.streams.ask(ctx, id, address); err == nil && who.Server == string(old.ID) {
		old.Address = raft.ServerAddress(address)
		if old.Suffrage == raft.Voter { // It cannot catch up before the leader knows its new address.
			return n.raftChange(ctx, "move member", id, func(r *raft.Raft) raft.Future {
				return r.AddVoter(old.ID, old.Address, 0, changeTimeout)
			})
		}
		return n.promote(ctx, old) // the same incarnation, possibly at a new address
	}
	server, err := n.checkJoiner(ctx, "replace member", id, address)
	if err != nil {
		return err
	}
	if err := n.checkQuorumWithout(ctx, old); err != nil {
		return err
	}
	if err := n.raftChange(ctx, "remove member", id, func(r *raft.Raft) raft.Future { return r.RemoveServer(old.ID, 0, changeTimeout) }); err != nil {
		return err
	}
	if err := n.raftChange(ctx, "add member", id, func(r *raft.Raft) raft.Future {
		return r.AddNonvoter(server, raft.ServerAddress(address), 0, changeTimeout)
	}); err != nil {
		return err
	}
	return n.promote(ctx, raft.Server{ID: server, Address: raft.ServerAddress(address)})
}
