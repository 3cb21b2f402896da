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
	// Sure returns when the leader session of this member is certainly the latest one, at once unless the process has slept: until
	// Raft has noticed, it would answer from what was true before.
	Sure(context.Context) error
	// Failed is closed when the member ended by itself, for the reason that Err returns: the process should end.
	Failed() <-chan struct{}
	Err() error
	// Close ends the membership of this process, after the leader session if there is one.
	Close() error
}

// MemberConfig says which member of which registry a JobManager is.
type MemberConfig struct {
	Cluster string // high-availability.cluster-id: members of other clusters are refused
	ID      string
	Dir     string // of its log; this process has it for itself
	// Peers found a new registry together, this one among them; later they do not matter.
	Peers []conf.Peer
	// Join: it founds none, but waits until it is taken in.
	Join bool
	// Listener is what the other members connect to, and belongs to the member from now on, also after an error; Address is where
	// they do. nil: it is the only one, and nobody can join it.
	Listener net.Listener
	Address  string
	TLS      *tls.Config // of these connections, both ways; nil: none
	// Lead is how this member is reached when it leads, Contender what it does then.
	Lead      *pb.RegistryLead
	Contender registry.Contender
	Service   rpc.Service // to reach the other members
	Log       *slog.Logger
}

// OpenMember opens a member with its log on disk. Programs of users link none, so commands bring it along.
type OpenMember func(MemberConfig) (Member, error)

// memoryMember is the one member of a registry that ends with its process.
type memoryMember struct {
	*registry.Memory
	leader    *pb.RegistryLeader
	contender registry.Contender
	stop      context.CancelFunc
	leading   sync.WaitGroup
}

// openMemory is OpenMember without a disk. It leads at once.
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

// Sure implements Member: nobody else leads.
func (m *memoryMember) Sure(context.Context) error { return nil }

// Failed implements Member: memory does not fail.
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

// memberPlan is what the configuration says about the registry of a JobManager.
type memberPlan struct {
	id      string
	several bool // JobManagers stand in for each other
	keeps   bool // it is on disk, and a JobManager that is started again has it
	dir     string
}

// planMember decides who a JobManager is in which registry.
func planMember(c *conf.Config) (memberPlan, error) {
	_, named := conf.JobManagerResourceID.Lookup(c)
	dir := conf.RaftDir.Get(c)
	if c.HighlyAvailable() {
		self, err := c.Self()
		if err != nil {
			return memberPlan{}, core.E("start JobManager", core.Invalid, "", err)
		}
		return memberPlan{id: self.ID, several: true, keeps: true, dir: dir}, nil
	}
	if c.RecoversFromStorage() {
		return memberPlan{id: aloneID}, nil
	}
	// Alone it is known by its directory, and a port that is configured makes that the same one after a restart.
	return memberPlan{id: aloneID, keeps: named || dir != "" || conf.JobManagerRPCPort.Get(c) != 0, dir: dir}, nil
}

// aloneID is the id of a JobManager that no other one stands in for.
const aloneID = "jm1"

// memberConfig completes what is known of a member with its peers.
func memberConfig(c *conf.Config, cfg MemberConfig) (MemberConfig, error) {
	cfg.Cluster = conf.HighAvailabilityClusterID.Get(c)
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
