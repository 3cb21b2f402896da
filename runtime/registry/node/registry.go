package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/hashicorp/raft"
)

const (
	// leaderEndpoint serves requests that followers forward. It never forwards them again, so they cannot loop.
	leaderEndpoint = "registry_leader"

	enqueueTimeout = 5 * time.Second // for Raft to accept a command
	forwardTimeout = 5 * time.Second // for one call to the leader
	retryPause     = 5 * time.Millisecond
	retryMaxPause  = 250 * time.Millisecond
)

// wait starts a request to Raft and waits for its future. Raft's shutdown leaves some futures incomplete, so wait
// starts no request once the member is stopping, and endRaft waits for the pending ones.
func (n *Node) wait(ctx context.Context, ask func() raft.Future) error {
	done := make(chan error, 1)
	n.requestMu.RLock()
	if n.ctx.Err() != nil {
		n.requestMu.RUnlock()
		return context.Cause(n.ctx) //nolint:contextcheck // only reads why the member ended
	}
	n.requests.Go(func() { done <- ask().Error() }) // ends at the latest when the leader's lease expires
	n.requestMu.RUnlock()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// endRaft shuts down Raft and closes the connections to other members.
func (n *Node) endRaft() error {
	n.requestMu.Lock()   // n.ctx has ended, so no request starts after this barrier
	n.requestMu.Unlock() //nolint:staticcheck // the lock only waits for requests that are starting
	answered := make(chan struct{})
	go func() { // leaks if a Raft goroutine was aborted, but then the process is exiting
		n.requests.Wait()
		close(answered)
	}()
	select {
	case <-answered:
	case <-n.raftAborted:
	}
	ended := n.raft.Load().Shutdown()
	var err error
	if n.streams != nil {
		err = n.streams.Close() // so that Raft does not wait for pending RPCs
	}
	return errors.Join(err, ended.Error())
}

func unavailable(op string, err error) error { return core.E(op, core.Unavailable, "registry", err) }

// apply appends a command to the log and waits until it is applied. This member must be the leader.
func (n *Node) apply(ctx context.Context, cmd *pb.RegistryCommand) (registry.Outcome, error) {
	b, err := encode(cmd)
	if err != nil {
		return registry.Outcome{}, err
	}
	carriedOut := make(chan any, 1)
	err = n.wait(ctx, func() raft.Future { return &response{n.raft.Load().Apply(b, enqueueTimeout), carriedOut} })
	if err != nil {
		return registry.Outcome{}, unavailable("commit", err)
	}
	switch r := (<-carriedOut).(type) {
	case registry.Outcome:
		return r, nil
	case error:
		return registry.Outcome{}, unavailable("commit", r)
	default:
		return registry.Outcome{}, unavailable("commit", fmt.Errorf("the state machine answered with %T", r))
	}
}

// response wraps an ApplyFuture, and sends the state machine's result to a channel on success.
type response struct {
	raft.ApplyFuture
	to chan<- any
}

func (r *response) Error() error {
	err := r.ApplyFuture.Error()
	if err == nil {
		r.to <- r.Response()
	}
	return err
}

// retry repeats call while it fails with kind Unavailable, until ctx ends.
func (n *Node) retry(ctx context.Context, call func(ctx context.Context) error) error {
	err := rpc.Retry(ctx, rpc.Backoff{Initial: retryPause, Max: retryMaxPause}, func(ctx context.Context) error {
		if n.ctx.Err() != nil {
			return errEnded // not of kind Unavailable, so it ends the retries
		}
		err := call(ctx)
		if core.KindOf(err) != core.Unavailable {
			return err
		}
		if problem := n.Problem(); problem != "" {
			return core.E("ask registry", core.Unavailable, n.cfg.ID, fmt.Errorf("%s (%w)", problem, err))
		}
		return err
	})
	if errors.Is(err, errEnded) {
		return unavailable("ask registry", context.Cause(n.ctx)) //nolint:contextcheck // only reads why the member ended
	}
	return err
}

var errEnded = errors.New("this member has ended")

// Commit implements registry.Registry.
func (n *Node) Commit(ctx context.Context, cmd *pb.RegistryCommand) (int64, error) {
	if err := registry.Prepare(cmd); err != nil {
		return 0, err
	}
	var outcome registry.Outcome
	err := n.retry(ctx, func(ctx context.Context) (err error) {
		if n.isLeader() {
			outcome, err = n.apply(ctx, cmd)
			return err
		}
		return n.forward(ctx, func(ctx context.Context, to rpc.RegistryGateway) error {
			answer, err := to.CommitCommand(ctx, &pb.CommitCommandRequest{Command: cmd})
			outcome = registry.Outcome{Revision: answer.GetRevision(), Fenced: answer.GetFenced(), Leader: answer.GetLeader(), Conflicts: answer.GetConflicts()}
			return err
		})
	})
	if err != nil {
		return 0, err
	}
	return outcome.Revision, outcome.Err()
}

// isLeader reports whether this member is the Raft leader.
func (n *Node) isLeader() bool { return n.raft.Load().State() == raft.Leader }

// forward calls the leader over RPC.
func (n *Node) forward(ctx context.Context, call func(context.Context, rpc.RegistryGateway) error) error {
	return n.forwardFor(ctx, forwardTimeout, call)
}

func (n *Node) forwardFor(ctx context.Context, timeout time.Duration, call func(context.Context, rpc.RegistryGateway) error) error {
	if n.cfg.Service == nil {
		return unavailable("ask the leader", errors.New("this JobManager is not the leader, and reaches no other"))
	}
	_, server := n.raft.Load().LeaderWithID()
	if server == "" {
		return unavailable("ask the leader", errors.New("no leader is elected"))
	}
	if server == n.server {
		return unavailable("ask the leader", errors.New("this JobManager is becoming the leader"))
	}
	address := n.rpcAddress(server)
	if address == "" {
		return unavailable("ask the leader", fmt.Errorf("where %s is reached is not known yet", server))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return call(ctx, n.cfg.Service.Registry(rpc.Address{Server: address, Endpoint: leaderEndpoint}))
}

// rpcAddress returns a member's RPC address from the local replica, or "" if it is unknown.
func (n *Node) rpcAddress(server raft.ServerID) string {
	id, _ := memberOf(server)
	if l := n.replica.Leader(); l.GetMember() == id {
		return l.GetRpcAddress()
	}
	return n.announced(id).GetRpcAddress()
}

// announced returns the addresses that a member has published, from the local replica, or nil.
func (n *Node) announced(id string) *pb.RegistryMember {
	key := registry.MemberKey(id)
	entries, _ := n.replica.Read(&pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
	m := &pb.RegistryMember{}
	if len(entries) == 0 || registry.Decode(entries[0], m) != nil {
		return nil
	}
	return m
}

// Read implements registry.Registry.
func (n *Node) Read(ctx context.Context, in *pb.ReadEntriesRequest) (entries []*pb.RegistryEntry, revision int64, err error) {
	if in.GetStale() {
		entries, revision = n.replica.Read(in)
		return entries, revision, nil
	}
	err = n.retry(ctx, func(ctx context.Context) error {
		if n.isLeader() {
			if err := n.confirm(ctx); err != nil {
				return err
			}
			entries, revision = n.replica.Read(in)
			return nil
		}
		return n.readAtLeader(ctx, in, &entries, &revision)
	})
	if err != nil {
		return nil, 0, err
	}
	return entries, revision, nil
}

// readAtLeader fetches the leader's current revision, waits until the local replica has reached it, and reads locally.
func (n *Node) readAtLeader(ctx context.Context, in *pb.ReadEntriesRequest, entries *[]*pb.RegistryEntry, revision *int64) error {
	var least int64
	err := n.forward(ctx, func(ctx context.Context, to rpc.RegistryGateway) error {
		// No entry has this name, so the response holds only the revision.
		answer, err := to.ReadEntries(ctx, &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_COUNTER, Name: revisionOnly})
		least = answer.GetRevision()
		return err
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	for {
		changed := n.replica.Changed()
		if *entries, *revision = n.replica.Read(in); *revision >= least {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return unavailable("read", errors.New("this JobManager is far behind the leader"))
		}
	}
}

// revisionOnly is a name that no entry can have: it ends with a slash.
const revisionOnly = "/"

// confirm is the barrier of a linearizable read. It verifies with a majority that this member is the leader, and waits
// until all entries committed before the call are applied.
func (n *Node) confirm(ctx context.Context) error {
	r := n.raft.Load()
	n.mu.Lock()
	term := n.session.term
	n.mu.Unlock()
	if term == 0 || r.CurrentTerm() != term {
		return unavailable("read", errors.New("the leader session has not begun"))
	}
	index := r.CommitIndex()
	if err := n.verifyLeader(ctx, term); err != nil {
		return unavailable("read", err)
	}
	for {
		at, _, moved := n.machine.at()
		if at >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return unavailable("read", context.Cause(ctx))
		}
	}
}

// Watch implements registry.Registry. Every member serves it from its local replica.
func (n *Node) Watch(ctx context.Context, in *pb.WatchEntriesRequest) (*pb.WatchEntriesResponse, error) {
	out := n.replica.Watch(ctx, in)
	if ctx.Err() != nil {
		return nil, rpc.ContextError(ctx, "watch", registry.KindName(in.GetKind()))
	}
	if in.GetAfter() <= n.replica.Revision() {
		return out, nil
	}
	// The caller is ahead of this replica. If it is also ahead of the leader, it has watched another registry.
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	if _, now, err := n.Read(ctx, &pb.ReadEntriesRequest{Kind: in.GetKind(), Name: revisionOnly}); err == nil && now < in.GetAfter() {
		return n.replica.All(in), nil
	}
	return out, nil
}

// Leader implements registry.Registry.
func (n *Node) Leader(ctx context.Context, known int64) (*pb.RegistryLeader, error) {
	for {
		carriedOut := n.machine.nextNews()
		leader, changed := n.leaderNow()
		if leader.GetEpoch() != known || ctx.Err() != nil || n.ctx.Err() != nil {
			return leader, nil //nolint:nilerr // a long poll ends with the current leader
		}
		select {
		case <-changed:
		case <-carriedOut:
		case <-ctx.Done():
		case <-n.ctx.Done():
		}
	}
}

// leaderNow returns the Raft leader known to this member, or epoch 0 unless that leader has begun its session.
func (n *Node) leaderNow() (*pb.RegistryLeader, <-chan struct{}) {
	n.mu.Lock()
	mine, heardTerm, changed := n.session, n.heardTerm, n.changed
	n.mu.Unlock()
	nobody := &pb.RegistryLeader{}
	r := n.raft.Load()
	_, server := r.LeaderWithID()
	leader := n.replica.Leader()
	id, _ := memberOf(server)
	switch {
	case n.ctx.Err() != nil || server == "" || heardTerm > r.CurrentTerm():
		return nobody, changed
	case server == n.server:
		if mine.leader == nil || heardTerm > mine.term {
			return nobody, changed
		}
		return mine.leader, changed
	case leader.GetMember() != id:
		return nobody, changed // elected, but its session has not begun
	}
	if _, term, _ := n.machine.at(); term != 0 && term != r.CurrentTerm() {
		return nobody, changed // reelected, but its new session has not begun
	}
	return leader, changed
}

// Problem implements registry.Group.
func (n *Node) Problem() string {
	n.mu.Lock()
	problem, failure := n.problem, n.failure
	n.mu.Unlock()
	if failure != nil {
		return failure.Error()
	}
	if leader, _ := n.leaderNow(); leader.GetEpoch() != 0 {
		return ""
	}
	if err := n.store.full(); err != nil {
		return fmt.Sprintf("the disk of JobManager %s takes no entry of the registry in %s: %v", n.cfg.ID, n.cfg.Dir, err)
	}
	if problem != "" {
		return problem
	}
	r := n.raft.Load()
	if _, server := r.LeaderWithID(); server != "" {
		id, _ := memberOf(server)
		return fmt.Sprintf("JobManager %s was elected and is about to begin", id)
	}
	servers := r.GetConfiguration().Configuration().Servers
	if len(servers) == 0 {
		return fmt.Sprintf("JobManager %s waits until a member takes it in (flink-go registry add %[1]s@%s, or "+
			"flink-go registry replace %[1]s if it has lost its disk)", n.cfg.ID, n.cfg.Address)
	}
	voters, me := 0, false
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
		me = me || s.ID == n.server
	}
	if !me {
		return fmt.Sprintf("JobManager %s is no member of the registry (any more): to let it join, stop it, remove %s, "+
			"start it again and run flink-go registry add %[1]s@%[3]s", n.cfg.ID, n.cfg.Dir, n.cfg.Address)
	}
	return fmt.Sprintf("no JobManager has been elected: %d of %d must reach each other", voters/2+1, voters)
}

// onlyLeader serves leaderEndpoint. On a follower it rejects leader-only requests instead of forwarding them.
type onlyLeader struct {
	registry.Server
	node *Node
}

func (o *onlyLeader) leading(op string) error {
	if !o.node.isLeader() {
		return unavailable(op, fmt.Errorf("JobManager %s is not the leader", o.node.cfg.ID))
	}
	return nil
}

// CommitCommand implements rpc.RegistryGateway.
func (o *onlyLeader) CommitCommand(ctx context.Context, in *pb.CommitCommandRequest) (*pb.CommitCommandResponse, error) {
	if err := o.leading("commit"); err != nil {
		return nil, err
	}
	if err := registry.Prepare(in.GetCommand()); err != nil {
		return nil, err
	}
	r, err := o.node.apply(ctx, in.GetCommand())
	if err != nil {
		return nil, err
	}
	return &pb.CommitCommandResponse{Revision: r.Revision, Fenced: r.Fenced, Leader: r.Leader, Conflicts: r.Conflicts}, nil
}

// ReadEntries implements rpc.RegistryGateway.
func (o *onlyLeader) ReadEntries(ctx context.Context, in *pb.ReadEntriesRequest) (*pb.ReadEntriesResponse, error) {
	if err := o.leading("read"); err != nil {
		return nil, err
	}
	if err := o.node.confirm(ctx); err != nil {
		return nil, err
	}
	entries, revision := o.node.replica.Read(in)
	o.node.notifier.flush() // The follower is about to wait for this revision.
	return &pb.ReadEntriesResponse{Entries: entries, Revision: revision}, nil
}

// ChangeMembers implements rpc.RegistryGateway.
func (o *onlyLeader) ChangeMembers(ctx context.Context, in *pb.ChangeMembersRequest) (*pb.ChangeMembersResponse, error) {
	if err := o.leading("change members"); err != nil {
		return nil, err
	}
	return &pb.ChangeMembersResponse{}, o.node.change(ctx, in)
}
