package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/slots"
)

// resourceManager is the JobMaster's connection to the leading ResourceManager. It registers again whenever the
// connection is lost, and keeps the declared requirements equal to those of the slot pool. It belongs to the main
// goroutine.
type resourceManager struct {
	m       *JobMaster
	monitor *rpc.Monitor[struct{}]
	gateway rpc.ResourceManagerGateway // nil: not registered
	stopped bool

	standsBack bool // no requirement is declared

	required  []slots.Requirement // the slot pool's current requirements
	declaring bool                // a declaration is in progress
	changed   bool                // required differs from the last declaration
	retries   int                 // failed declarations since the last success
	watching  bool                // askCluster is polling
	refused   bool                // the last poll showed that a slot or TaskManager cannot start
}

// A job that waits for slots polls the cluster's capacity every clusterInterval. The first poll is after clusterFirst,
// by which time most jobs have their slots.
const (
	clusterFirst    = 300 * time.Millisecond
	clusterInterval = 2 * time.Second
)

// disconnectTimeout limits how long an unresponsive ResourceManager delays the release of an ended job's slots.
const disconnectTimeout = 2 * time.Second

func newResourceManager(m *JobMaster) *resourceManager {
	r := &resourceManager{m: m}
	r.monitor = rpc.NewMonitor(m.ep, rpc.HeartbeatConfig{Interval: m.cfg.HeartbeatInterval, Timeout: m.cfg.HeartbeatTimeout},
		func(_ struct{}, cause error) { r.lost(cause) })
	return r
}

// connect registers at the ResourceManager, and retries until it succeeds. Each try looks up the current leader.
func (r *resourceManager) connect() {
	m := r.m
	address := m.Address()
	type connection struct {
		gateway rpc.ResourceManagerGateway
		address rpc.Address
	}
	warned := false
	rpc.Await(m.ep, func(ctx context.Context) (c connection, err error) {
		err = rpc.Retry(ctx, rpc.Backoff{}, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, m.cfg.RPCTimeout)
			defer cancel()
			if c.address, err = m.cfg.ResourceManager(ctx); err == nil {
				c.gateway = m.cfg.Service.ResourceManager(c.address)
				_, err = c.gateway.RegisterJobMaster(ctx, &pb.RegisterJobMasterRequest{
					JobId: m.cfg.Job.ID.Bytes(), RpcAddress: address.Server, Endpoint: address.Endpoint, Token: address.Token.Bytes(),
				})
			}
			if err != nil {
				if !warned {
					warned = true
					m.log.Warn("the ResourceManager does not answer; trying on", "address", c.address.Server, keyCause, err)
				}
				// Retry on any error, because the next leader may accept the registration.
				return core.E("register at the ResourceManager", core.Unavailable, c.address.Server, err)
			}
			return nil
		})
		return c, err
	}, func(c connection, err error) {
		if err != nil || r.stopped {
			return // only when the JobMaster ends
		}
		m.log.Info("registered at the ResourceManager", "address", c.address.Server)
		r.gateway = c.gateway
		m.pool.SetCluster(slots.PoolCluster{Reached: true})
		r.monitor.Watch(struct{}{}, rpc.Exchange(
			func() *pb.HeartbeatFromJobMasterRequest {
				return &pb.HeartbeatFromJobMasterRequest{JobId: m.cfg.Job.ID.Bytes()}
			},
			c.gateway.HeartbeatFromJobMaster,
			func(*pb.HeartbeatFromJobMasterResponse) {
				// These heartbeats carry no reports, so they can be rare, and those of all jobs go together.
				r.monitor.BeatIn(struct{}{}, retry.Aligned(max(m.cfg.HeartbeatInterval, m.cfg.HeartbeatTimeout/5)))
			}))
		r.monitor.WatchConnection(struct{}{}, m.cfg.Service, c.address.Server)
		r.changed = true
		r.send()
	})
}

// lost reconnects after the connection broke. Existing slots and tasks are unaffected; only new slots have to wait.
func (r *resourceManager) lost(cause error) {
	if r.stopped || r.gateway == nil {
		return
	}
	r.m.log.Warn("the ResourceManager was lost", keyCause, cause)
	r.gateway = nil
	r.monitor.Forget(struct{}{})
	r.m.pool.SetCluster(slots.PoolCluster{})
	r.connect()
}

// declare replaces the job's slot requirements.
func (r *resourceManager) declare(required []slots.Requirement) {
	if r.standsBack {
		required = nil
	}
	r.required, r.changed = required, true
	r.send()
	r.watchCluster()
}

// send declares the requirements if they have changed. If a call is in progress, it sends them after that call.
func (r *resourceManager) send() {
	if r.declaring || !r.changed || r.gateway == nil || r.stopped {
		return
	}
	m, gateway := r.m, r.gateway
	r.declaring, r.changed = true, false
	in := &pb.DeclareRequiredResourcesRequest{
		JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), SubtasksPerSlot: m.exec.SubtasksPerSlot(),
		LeastSlots: int32(m.exec.LeastSlots()),
	}
	for _, q := range r.required {
		in.Requirements = append(in.Requirements, &pb.ResourceRequirement{
			Profile: &pb.ResourceProfile{CpuMilli: q.Profile.CPUMilli, MemoryBytes: q.Profile.MemoryBytes}, Count: int32(q.Count),
		})
	}
	rpc.Await(m.ep, func(ctx context.Context) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, m.cfg.RPCTimeout)
		defer cancel()
		_, err := gateway.DeclareRequiredResources(ctx, in)
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		r.declaring = false
		switch {
		case err == nil:
			r.retries = 0
			r.send()
		case r.stopped || r.gateway != gateway:
			r.send()
		case core.KindOf(err) == core.Unavailable && r.retries < 3:
			r.changed = true
			wait := retry.Delay(100*time.Millisecond, time.Second, r.retries)
			r.retries++
			m.ep.After(wait, r.send)
		default: // the ResourceManager does not know this JobMaster, or no longer responds
			r.retries = 0
			r.lost(fmt.Errorf("declare required resources: %w", err))
		}
	})
}

// watchCluster polls the cluster's capacity while slots are missing, so that users can see why the job waits.
func (r *resourceManager) watchCluster() {
	if r.watching || r.m.pool.Counts().Pending == 0 {
		return
	}
	r.watching = true
	r.m.ep.After(clusterFirst, r.askCluster)
}

func (r *resourceManager) askCluster() {
	m, gateway := r.m, r.gateway
	if r.stopped || m.pool.Counts().Pending == 0 {
		r.watching, r.refused = false, false
		return
	}
	rpc.Await(m.ep, func(ctx context.Context) (*pb.HeartbeatFromJobMasterResponse, error) {
		if gateway == nil {
			return nil, core.E("count slots", core.Unavailable, "", errors.New("not registered"))
		}
		ctx, cancel := context.WithTimeout(ctx, m.cfg.RPCTimeout)
		defer cancel()
		return gateway.HeartbeatFromJobMaster(ctx, &pb.HeartbeatFromJobMasterRequest{JobId: m.cfg.Job.ID.Bytes()})
	}, func(answer *pb.HeartbeatFromJobMasterResponse, err error) {
		if err == nil && r.gateway == gateway {
			has := answer.GetResources()
			c := slots.PoolCluster{
				Reached: true, Known: true, TaskManagers: int(has.GetTaskManagers()),
				Total: int(has.GetSlotsTotal()), Free: int(has.GetSlotsFree()), Refusal: has.GetRefusal(),
			}
			m.pool.SetCluster(c)
			r.refused = c.Refusal != "" && c.Refusal != slots.AtLimit
			m.explainStart(c)
		}
		m.ep.After(clusterInterval, r.askCluster)
	})
}

// disconnect notifies the ResourceManager that the job has ended. It calls then even if the notification fails.
func (r *resourceManager) disconnect(status string, then func()) {
	gateway := r.gateway
	r.stop()
	if gateway == nil {
		then()
		return
	}
	m := r.m
	rpc.Await(m.ep, func(ctx context.Context) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, min(m.cfg.RPCTimeout, disconnectTimeout))
		defer cancel()
		_, err := gateway.DisconnectJobMaster(ctx, &pb.DisconnectJobMasterRequest{
			JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), JobStatus: status,
		})
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		if err != nil {
			m.log.Warn("the ResourceManager was not notified of the end of the job; it notices by its heartbeats", keyCause, err)
		}
		then()
	})
}

// stop drops the connection without notifying the ResourceManager.
func (r *resourceManager) stop() {
	r.stopped, r.gateway = true, nil
	r.monitor.Stop()
}
