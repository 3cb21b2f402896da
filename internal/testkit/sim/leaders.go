package sim

import (
	"context"
	"fmt"
	"path"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/dispatcher"
	"github.com/flink-go/flink-go/runtime/jobmaster"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/resourcemanager"
	"github.com/flink-go/flink-go/slots"
)

// jobManager is a JobManager in its leader session, which is its only one.
type jobManager struct {
	name   string
	node   *Node
	leader *pb.RegistryLeader
	rm     *resourcemanager.ResourceManager
	disp   *dispatcher.Dispatcher
	until  time.Time // when it ends, if it leads no more

	stopRollout func()
}

// lead makes a new JobManager the leader.
func (c *cluster) lead() error {
	c.sessions++
	jm := &jobManager{name: fmt.Sprintf("jm%d", c.sessions)}
	jm.node = c.network.node(jm.name)
	defer c.boot(jm.node)()
	jm.leader = c.registry.Lead(&pb.RegistryLead{Member: jm.name, RpcAddress: jm.name})
	token := registry.TokenOf(jm.leader.GetEpoch())
	log, files := c.log.With("node", jm.name), c.storageOf(jm.name)
	heartbeat := rpc.HeartbeatConfig{Interval: heartbeatInterval, Timeout: heartbeatTimeout}
	var err error
	jm.rm, err = resourcemanager.New(resourcemanager.Config{Service: jm.node, Token: token, Log: log, Heartbeat: heartbeat, CallTimeout: rmCallTimeout,
		Slots: slots.ManagerConfig{StartUp: time.Minute}, Revision: c.revisions.jobManagers})
	if err != nil {
		return err
	}
	configOf := func(job *graph.JobGraph) jobmaster.Config {
		config := jobmaster.Config{Job: job, Service: jm.node, Log: log,
			ResourceManager:    func(context.Context) (rpc.Address, error) { return jm.rm.Address(), nil },
			Restart:            graph.RestartStrategy{Type: "fixed-delay", Attempts: 1000, Delay: restartDelay},
			SlotRequestTimeout: 10 * time.Minute, SlotIdleTimeout: slotIdleTimeout,
			HeartbeatInterval: heartbeatInterval, HeartbeatTimeout: heartbeatTimeout, RPCTimeout: jobCallTimeout}
		config.RestoreAtOnce = c.plan.RestoreAtOnce
		if c.plan.RestartAll {
			config.Failover = "full"
		}
		if c.plan.NoRestartDelay {
			config.Restart.Delay = 0
		}
		config.Adaptive = c.adaptivity(job).Enabled
		if c.plan.Program != nil {
			config.Storage, config.Checkpointing.Directory, config.Checkpointing.SavepointDir = files, checkpointDir, savepointDir
		}
		if c.plan.MoveTimeout > 0 {
			config.SlotRequestTimeout, config.RescaleTimeout = c.plan.MoveTimeout, c.plan.MoveTimeout
		}
		return config
	}
	jm.disp = dispatcher.New(dispatcher.Config{
		Log: log, Registry: reached{c.registry, c.network, jm.name, c.inOutage}, Epoch: jm.leader.GetEpoch(), TakeOverTimeout: takeOverTimeout, Storage: files,
		Cluster: jm.rm, Adaptivity: c.adaptivity,
		Successor: c.successor,
		NewJobMaster: func(job *graph.JobGraph, start dispatcher.Start) (dispatcher.JobMaster, error) {
			config := configOf(job)
			start.Apply(&config)
			return jobmaster.New(config)
		},
		CleanUp: func(ctx context.Context, job *graph.JobGraph, was *jobmaster.Recovery, end core.JobStatus) error {
			config := configOf(job)
			config.Recover = was
			return jobmaster.CleanUp(ctx, config, end)
		},
	})
	if err := jm.node.Serve(dispatcher.EndpointName, token, jm.disp); err != nil {
		return err
	}
	c.jm, jm.stopRollout = jm, c.leadRollout(jm)
	for _, v := range c.views {
		v.tell(c.network, jm)
	}
	return nil
}

// failover makes another JobManager the leader. The one before dies at once, or goes on for a while, cut off or not: whatever it does
// then must do no harm.
func (c *cluster) failover() error {
	return c.replace([]string{"dies", "is cut off", "does not notice"}[c.rng.IntN(3)])
}

func (c *cluster) replace(how string) error {
	old := c.jm
	c.report.Failovers++
	_, _ = fmt.Fprintf(c.trace, "failover: %s %s\n", old.name, how)
	if p := c.plan.Program; p != nil {
		if _, err := p.Disk.check(context.Background()); err != nil {
			return err
		}
	}
	if how != "does not notice" {
		c.network.kill(old.name)
	}
	if how == "dies" {
		c.finishPast(old)
	} else {
		old.until = time.Now().Add(time.Duration(1 + c.rng.Int64N(int64(2*heartbeatTimeout))))
		c.past = append(c.past, old)
	}
	return c.lead()
}

// vain tells whether there was another leader while or after a checkpoint was taken, and no pointer to it is stored.
func (c *cluster) vain(location string) bool {
	id, err := core.ParseJobID(path.Base(path.Dir(location)))
	if err != nil || c.report.Failovers == 0 {
		return false
	}
	pointers, err := c.pointers(id)
	return err == nil && !slices.ContainsFunc(pointers, func(p *pb.CheckpointPointer) bool { return p.GetFolder() == location })
}

func (c *cluster) superseded(meta *pb.CheckpointMetadata) bool {
	pointers, err := c.pointers(core.JobID(meta.GetJobId()))
	return err == nil && slices.ContainsFunc(pointers, func(p *pb.CheckpointPointer) bool {
		return p.GetCheckpoint() > meta.GetCheckpoint()
	})
}

// pointers are those that are stored for a job, the newest last.
func (c *cluster) pointers(id core.JobID) ([]*pb.CheckpointPointer, error) {
	var pointers pb.CheckpointPointers
	var result pb.RegisteredResult
	for key, into := range map[*pb.RegistryKey]proto.Message{registry.CheckpointsKey(id): &pointers, registry.ResultKey(id): &result} {
		found, _, err := c.registry.Read(context.Background(), &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
		if err == nil && len(found) == 1 {
			err = registry.Decode(found[0], into)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(pointers.GetCompleted(), result.GetCheckpoints().GetCompleted()...), nil
}

// endPast ends the JobManagers whose time has come; zero: all that have led before.
func (c *cluster) endPast(now time.Time) {
	c.past = slices.DeleteFunc(c.past, func(jm *jobManager) bool {
		over := now.IsZero() || now.After(jm.until)
		if over {
			c.network.kill(jm.name)
			c.finishPast(jm)
		}
		return over
	})
}

func (c *cluster) finishPast(jm *jobManager) {
	c.wg.Go(func() {
		jm.stopRollout()
		_ = jm.disp.Close()
		_ = jm.rm.Close()
	})
	synctest.Wait()
}

// view is who leads, as one process knows it.
type view struct {
	name    string
	mu      sync.Mutex
	now     *pb.RegistryLeader // nil: nobody
	changed chan struct{}
}

// view makes the view of a new process, which knows who leads now.
func (c *cluster) view(name string) *view {
	v := &view{name: name, now: c.jm.leader, changed: make(chan struct{})}
	c.views = append(c.views, v)
	return v
}

// tell lets the process learn of a new leader when the driver lets it.
func (v *view) tell(n *Network, jm *jobManager) {
	n.add(&item{what: v.name + " learns that " + jm.name + " leads", from: v.name, deliver: func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if jm.leader.GetEpoch() > v.now.GetEpoch() {
			v.now = jm.leader
			close(v.changed)
			v.changed = make(chan struct{})
		}
	}})
}

func (v *view) address(endpoint string) (rpc.Address, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return rpc.Address{Server: v.now.GetRpcAddress(), Endpoint: endpoint, Token: registry.TokenOf(v.now.GetEpoch())}, v.changed
}

// leader is taskexecutor.Config.Leader.
func (v *view) leader() (rpc.Address, <-chan struct{}) { return v.address(dispatcher.EndpointName) }

// resourceManagers is taskexecutor.Config.ResourceManagers.
func (v *view) resourceManagers() []rpc.Address {
	at, _ := v.address(resourcemanager.EndpointName)
	return []rpc.Address{at}
}
