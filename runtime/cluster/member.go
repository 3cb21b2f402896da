package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Member is a JobManager's part of the registry.
type Member interface {
	registry.Registry
	registry.Group
	// Sure returns once this member is certain that it is still the leader. That is immediate unless the process was
	// paused: a paused leader would serve stale answers until Raft notices the new election.
	Sure(context.Context) error
	// Failed is closed when the member has failed with the error that Err returns. The process should then exit.
	Failed() <-chan struct{}
	Err() error
	// Close ends the leader session, if there is one, and then stops the member.
	Close() error
}

// MemberConfig configures a JobManager's membership in the registry.
type MemberConfig struct {
	Cluster string // high-availability.cluster-id: members of other clusters are refused
	ID      string
	Dir     string // directory of the Raft log, used only by this process
	// Peers, which include this member, bootstrap a new registry. They are ignored after that.
	Peers []conf.Peer
	// Join makes the member wait to be added to an existing registry instead of bootstrapping one.
	Join bool
	// SnapshotThreshold is the number of log entries between two snapshots, or 0 for the default.
	SnapshotThreshold int
	// MayFound is called if the member has no registry yet. After an error, it must not create one.
	MayFound func() error
	// Listener accepts the other members' connections at Address. The member takes ownership of it, even after an
	// error. If it is nil, this is the only member and no other can join.
	Listener net.Listener
	Address  string
	TLS      *tls.Config // for incoming and outgoing Raft connections; nil disables TLS
	// Lead has the addresses that this member publishes as leader. Contender starts and stops its leader sessions.
	Lead      *pb.RegistryLead
	Contender registry.Contender
	Service   rpc.Service // to reach the other members
	Log       *slog.Logger
}

// OpenMember opens a member whose log is on disk. The commands supply it, so that job binaries need not link Raft.
type OpenMember func(MemberConfig) (Member, error)

// memoryMember is the only member of an in-memory registry.
type memoryMember struct {
	*registry.Memory
	leader    *pb.RegistryLeader
	contender registry.Contender
	stop      context.CancelFunc
	leading   sync.WaitGroup
}

// openMemory is an OpenMember without persistence. The member becomes the leader immediately.
func openMemory(cfg MemberConfig) (Member, error) {
	ctx, stop := context.WithCancel(context.Background())
	m := &memoryMember{Memory: registry.NewMemory(), contender: cfg.Contender, stop: stop}
	m.leader = m.Lead(cfg.Lead)
	m.leading.Go(func() { // ends when the session has begun
		if err := m.contender.Lead(ctx, m.leader); err != nil {
			m.Resign(m.leader.GetEpoch())
		}
	})
	return m, nil
}

// Status implements registry.Group.
func (m *memoryMember) Status() registry.Status {
	return registry.Status{Leads: true, Leader: m.leader, Members: 1}
}

// Members implements registry.Group.
func (m *memoryMember) Members(context.Context) (*pb.RequestMembersResponse, error) {
	l := m.leader
	return &pb.RequestMembersResponse{Leader: l, Members: []*pb.RegistryMember{
		{Id: l.GetMember(), RpcAddress: l.GetRpcAddress(), RestAddress: l.GetRestAddress(), Voter: true, Leader: true, Reached: true},
	}}, nil
}

// ChangeMembers implements registry.Group.
func (m *memoryMember) ChangeMembers(context.Context, *pb.ChangeMembersRequest) error {
	return core.E("change members", core.Invalid, "", errors.New("this registry is in the memory of one process and cannot be joined"))
}

// Problem implements registry.Group.
func (m *memoryMember) Problem() string { return "" }

// Sure implements Member. There is no other member that could be the leader.
func (m *memoryMember) Sure(context.Context) error { return nil }

// Failed implements Member. An in-memory member never fails.
func (m *memoryMember) Failed() <-chan struct{} { return nil }

// Err implements Member.
func (m *memoryMember) Err() error { return nil }

// Close implements Member.
func (m *memoryMember) Close() error {
	m.stop()
	m.leading.Wait()
	m.Resign(m.leader.GetEpoch())
	m.contender.StepDown(errors.New("the JobManager ends"))
	return nil
}

// memberPlan is the configured identity and storage of a JobManager's registry member.
type memberPlan struct {
	id         string
	replicated bool // the registry is replicated across several JobManagers
	persistent bool // the registry is on disk and survives a restart
	dir        string
}

// planMember derives a JobManager's memberPlan from the configuration.
func planMember(c *conf.Config) (memberPlan, error) {
	_, named := conf.JobManagerResourceID.Lookup(c)
	dir := conf.RaftDir.Get(c)
	if c.HighlyAvailable() {
		self, err := c.Self()
		if err != nil {
			return memberPlan{}, core.E("start JobManager", core.Invalid, "", err)
		}
		return memberPlan{id: self.ID, replicated: true, persistent: true, dir: dir}, nil
	}
	if c.RecoversFromStorage() {
		return memberPlan{id: singleMemberID}, nil
	}
	// The registry can survive a restart only if its directory has a stable name: from an ID, a path or a fixed port.
	return memberPlan{id: singleMemberID, persistent: named || dir != "" || conf.JobManagerRPCPort.Get(c) != 0, dir: dir}, nil
}

// singleMemberID is the member ID of a JobManager without peers.
const singleMemberID = "jm1"

// memberConfig adds the cluster ID, the peers and the Raft listener to cfg.
func memberConfig(c *conf.Config, cfg MemberConfig) (MemberConfig, error) {
	cfg.Cluster, cfg.SnapshotThreshold = conf.HighAvailabilityClusterID.Get(c), conf.RaftSnapshotThreshold.Get(c)
	if !c.HighlyAvailable() {
		return cfg, nil
	}
	self, err := c.Self()
	if err != nil {
		return cfg, err
	}
	cfg.Peers, cfg.Join, cfg.Address = c.Peers(), conf.RaftJoin.Get(c), self.RaftAddress()
	port := self.Raft
	if bind, set := conf.RaftBindPort.Lookup(c); set {
		port = bind
	}
	cfg.Listener, err = listen(conf.RaftBindHost.Get(c), onePort(port), conf.RaftPort.Key)
	return cfg, err
}
