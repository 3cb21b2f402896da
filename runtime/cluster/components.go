package cluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/control/locations"
	"github.com/flink-go/flink-go/internal/leader/application"
	"github.com/flink-go/flink-go/internal/leader/savepoints"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/dispatcher"
	"github.com/flink-go/flink-go/runtime/driver"
	"github.com/flink-go/flink-go/runtime/jobmaster"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/resourcemanager"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// control is the control plane for one leader session. JobManager processes and embedded clusters both use it.
type control struct {
	service    rpc.Service
	token      core.Token // fencing token of the session's endpoints
	rm         *resourcemanager.ResourceManager
	dispatcher *dispatcher.Dispatcher
	outcome    func() *driver.Outcome

	ctx     context.Context // context of the goroutines in working
	stop    context.CancelFunc
	working sync.WaitGroup

	application *application.Controller // nil in other modes
}

// endWork stops the background services that use the Dispatcher.
func (c *control) endWork() {
	if c.stop != nil {
		c.stop()
	}
	c.working.Wait()
}

// close ends the session. It removes the endpoints first, so that no new call starts during the shutdown.
func (c *control) close() error {
	c.service.Remove(dispatcher.EndpointName)
	c.service.Remove(resourcemanager.EndpointName)
	c.endWork()
	err := c.dispatcher.Close()
	if outcome := c.outcome(); outcome != nil {
		ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
		defer cancel()
		err = errors.Join(err, c.rm.Finish(ctx, *outcome))
	}
	return errors.Join(err, c.rm.Close())
}

// finishTimeout is how long a driver may take to tear down its cluster.
const finishTimeout = 20 * time.Second

// controlOptions holds the settings that differ between kinds of clusters.
type controlOptions struct {
	shutDown func()                 // called when a client requests a cluster shutdown; must not block; may be nil
	unused   func(core.BlobKey)     // called when no job needs a program any more; may be nil
	outcome  func() *driver.Outcome // returns the cluster's final outcome, or nil unless it has ended permanently
	// checkpointDir is the default checkpoint directory. newDir creates it before a job uses it.
	storage       *storage.Registry // opens checkpoint directories; nil supports only local files
	checkpointDir string
	newDir        func(dir string) error
	locations     *locations.Guard // may be nil
	history       *history.Reader  // may be nil

	registry  registry.Registry
	leader    *pb.RegistryLeader // the leader of this session
	ephemeral bool               // the registry is lost when the session ends
	takeOver  time.Duration      // how long a new leader waits for reports of running tasks; 0 is the default
	halted    bool               // no task is left from before this session
	// earlierEpochs is passed to dispatcher.Config.EarlierEpochs.
	earlierEpochs int64
	// replicate and fetch copy programs to and from other JobManagers. They are nil if no copies are needed.
	replicate, fetch func(context.Context, core.BlobKey) error
}

// useDefaultDir creates the default checkpoint directory if the job will use it. A failure is an error only if the job
// takes periodic checkpoints.
func (o controlOptions) useDefaultDir(cluster, job *graph.Checkpointing) error {
	if cluster.Directory != o.checkpointDir || job.Directory != "" {
		return nil
	}
	err := o.newDir(o.checkpointDir)
	if err == nil {
		return nil
	}
	if interval := cmp.Or(job.Interval, cluster.Interval); interval > 0 {
		return err
	}
	cluster.Directory = ""
	return nil
}

// startControl starts the ResourceManager and the Dispatcher on service. The ResourceManager takes ownership of d.
func startControl(c *conf.Config, log *slog.Logger, service rpc.Service, d driver.Driver, o controlOptions) (*control, error) {
	heartbeat := rpc.HeartbeatConfig{
		Interval:         conf.HeartbeatInterval.Get(c),
		Timeout:          conf.HeartbeatTimeout.Get(c),
		FailureThreshold: conf.HeartbeatRPCFailureThreshold.Get(c),
	}
	token := registry.TokenOf(o.leader.GetEpoch())
	rm, err := resourcemanager.New(resourcemanager.Config{
		Service:     service,
		Token:       token,
		Log:         log,
		Driver:      d,
		Slots:       slotManagerConfig(c),
		Heartbeat:   heartbeat,
		CallTimeout: conf.PekkoAskTimeout.Get(c),

		ReconnectTimeout: o.takeOver,
		Revision:         conf.ClusterRevision.Get(c),
	})
	if err != nil {
		return nil, err
	}
	onDemand := d.Worker().Slots > 0
	configure := func(job *graph.JobGraph) (jobmaster.Config, error) {
		forJob, err := configOf(c, job)
		if err != nil {
			return jobmaster.Config{}, err
		}
		job = resolveJobPaths(job)
		cfg := jobMasterConfig(forJob, log, service, rm.Address(), job)
		cfg.Storage, cfg.Driver, cfg.OnDemand = o.storage, rm, onDemand
		if !job.Config.Staged() {
			a := adaptivityOf(forJob, onDemand)
			cfg.SlotRequestTimeout, cfg.Adaptive = slotPatience(forJob, a), a.Enabled
		}
		cfg.Checkpointing = withApplicationDefaults(c, checkpointDefaults(forJob, o.checkpointDir))
		cfg.Nearby = cfg.Checkpointing.Directory == o.checkpointDir && job.Config.Checkpointing.Directory == "" ||
			o.locations.Checkpoint(job) != nil
		cfg.Resumes = o.earlierEpochs > 0
		cfg.AcceptsLoss = o.locations.AcceptsLoss(job)
		return cfg, o.useDefaultDir(&cfg.Checkpointing, &job.Config.Checkpointing)
	}
	disp := dispatcher.New(dispatcher.Config{
		Registry:        o.registry,
		Epoch:           o.leader.GetEpoch(),
		TopicNamespace:  conf.NettyConnectorTopicStorage.Get(c),
		EarlierEpochs:   o.earlierEpochs,
		Ephemeral:       o.ephemeral,
		TakeOverTimeout: o.takeOver,
		TasksEnded:      o.halted,
		Spread:          o.replicate,
		Need:            o.fetch,
		CleanUp: func(ctx context.Context, job *graph.JobGraph, was *jobmaster.Recovery, end core.JobStatus) error {
			cfg, err := configure(job)
			if err != nil {
				return err
			}
			cfg.Recover = was
			return jobmaster.CleanUp(ctx, cfg, end)
		},
		Log:                 log,
		Expiration:          conf.JobStoreExpirationTime.Get(c),
		MaxCapacity:         conf.JobStoreMaxCapacity.Get(c),
		ArchiveBytes:        int64(conf.JobStoreCacheSize.Get(c)),
		Archives:            archiveWriter(c, o.storage, service, rm),
		History:             o.history,
		OperationExpiration: conf.RestAsyncStoreDuration.Get(c),
		Storage:             o.storage,
		Locations:           o.locations,
		ShutDown:            o.shutDown,
		Unused:              o.unused,
		Slots:               func(ctx context.Context) (dispatcher.SlotCount, error) { return countSlots(ctx, rm, d) },
		Checkpoints:         c.Checkpointing().Interval > 0,
		Anchor:              resolveJobPaths,
		Cluster:             rm,
		Adaptivity: func(job *graph.JobGraph) scheduler.Adaptivity {
			forJob, err := configOf(c, job)
			if err != nil || job.Program.Blob.IsZero() { // The first fails the job, and an embedded one has its slots.
				return scheduler.Adaptivity{}
			}
			return adaptivityOf(forJob, onDemand)
		},
		NewJobMaster: func(job *graph.JobGraph, start dispatcher.Start) (dispatcher.JobMaster, error) {
			cfg, err := configure(job)
			if err != nil {
				return nil, err
			}
			start.Apply(&cfg)
			return jobmaster.New(cfg)
		},
	})
	if err := service.Serve(dispatcher.EndpointName, token, disp); err != nil {
		_ = disp.Close() // the Serve error is the one to report
		_ = rm.Close()
		return nil, err
	}
	ctl := &control{service: service, token: token, rm: rm, dispatcher: disp, outcome: o.outcome}
	ctl.ctx, ctl.stop = context.WithCancel(context.Background())
	ctl.working.Go(func() {
		savepoints.Run(ctl.ctx, savepoints.Config{
			Conf: c, Dispatcher: disp, Registry: o.registry, Epoch: o.leader.GetEpoch(), Log: log,
		})
	})
	return ctl, nil
}

// configOf returns c with the settings that a job's client may override.
func configOf(c *conf.Config, job *graph.JobGraph) (*conf.Config, error) {
	settings := map[string]string{}
	for _, key := range slices.Concat(
		[]string{
			conf.SlotRequestTimeout.Key, conf.SlotIdleTimeout.Key, conf.JobManagerScheduler.Key, conf.SchedulerMode.Key,
			conf.AdaptiveResourceWaitTimeout.Key, conf.AdaptiveSubmissionStabilization.Key,
			conf.AdaptiveExecutingStabilization.Key, conf.AdaptiveCooldown.Key, conf.ExecutionRescalePreload.Key,
		},
		conf.AdaptiveResourceWaitTimeout.Older, conf.AdaptiveSubmissionStabilization.Older, conf.AdaptiveCooldown.Older,
	) {
		if v, ok := job.Program.Settings[key]; ok {
			settings[key] = v
		}
	}
	if len(settings) == 0 {
		return c, nil
	}
	return c.With(settings, "client of job "+job.ID.String())
}

func countSlots(ctx context.Context, rm *resourcemanager.ResourceManager, d driver.Driver) (dispatcher.SlotCount, error) {
	n, err := rm.Overview(ctx)
	return dispatcher.SlotCount{TaskManagers: n.TaskManagers, Total: n.Slots, Free: n.Free, More: d.Worker().Slots > 0}, err
}

func slotManagerConfig(c *conf.Config) slots.ManagerConfig {
	// A standalone cluster starts without TaskManagers, so jobs are not notified of a slot shortage during start-up.
	startUp, set := conf.ResourceManagerStandaloneStartUpTime.Lookup(c)
	if !set {
		startUp = conf.SlotRequestTimeout.Get(c)
	}
	return slots.ManagerConfig{
		Rule:                balanceRule(c),
		MinSlots:            conf.SlotManagerNumberOfSlotsMin.Get(c),
		MaxSlots:            conf.SlotManagerNumberOfSlotsMax.Get(c),
		Redundant:           conf.SlotManagerRedundantTaskManagerNum.Get(c),
		TaskManagerTimeout:  conf.ResourceManagerTaskManagerTimeout.Get(c),
		RegistrationTimeout: conf.ResourceManagerTaskManagerRegistrationTimeout.Get(c),
		StartUp:             startUp,
	}
}

// balanceRule reads taskmanager.load-balance.mode. NONE promises no order, and so spreads like SLOTS.
func balanceRule(c *conf.Config) slots.Rule {
	rules := map[string]slots.Rule{"MIN_RESOURCES": slots.Pack, "TASKS": slots.Tasks}
	return rules[conf.TaskManagerLoadBalanceMode.Get(c)]
}

// reportInterval is the longest time between two reports of a job's tasks. Reports are sent with heartbeats, so this
// caps the heartbeat interval to keep the dashboard current.
const reportInterval = 2 * time.Second

func jobMasterConfig(c *conf.Config, log *slog.Logger, service rpc.Service, rm rpc.Address, job *graph.JobGraph) jobmaster.Config {
	_, restartIsSet := conf.RestartStrategyType.Lookup(c)
	return jobmaster.Config{
		Job:                job,
		Service:            service,
		Log:                log,
		ResourceManager:    func(context.Context) (rpc.Address, error) { return rm, nil },
		BlobAddress:        service.Address(),
		Restart:            graph.RestartStrategy(c.Restart()),
		RestartIsDefault:   !restartIsSet,
		Failover:           conf.JobManagerExecutionFailoverStrategy.Get(c),
		Balance:            balanceRule(c),
		SlotRequestTimeout: conf.SlotRequestTimeout.Get(c),
		SlotIdleTimeout:    conf.SlotIdleTimeout.Get(c),
		HeartbeatInterval:  min(conf.HeartbeatInterval.Get(c), reportInterval),
		HeartbeatTimeout:   conf.HeartbeatTimeout.Get(c),
		RPCTimeout:         conf.PekkoAskTimeout.Get(c),
		ExceptionHistory:   conf.WebExceptionHistorySize.Get(c),
		CheckpointHistory:  conf.WebCheckpointsHistory.Get(c),
		StateBackend:       conf.StateBackendType.Get(c),
		RescaleTimeout:     conf.ExecutionRescaleTimeout.Get(c),
		NoPreload:          !conf.ExecutionRescalePreload.Get(c),
		RestoreAtOnce:      conf.ExecutionStateRecoveryAtOnce.Get(c),
		Release:            Version(),
	}
}

// taskExecutorConfig is the part of a TaskExecutor's configuration that every kind of cluster has.
func taskExecutorConfig(c *conf.Config, log *slog.Logger) taskexecutor.Config {
	return taskexecutor.Config{
		Slots:               conf.TaskManagerNumberOfTaskSlots.Get(c),
		Settings:            c.Settings(),
		Revision:            conf.ClusterRevision.Get(c),
		TopicNamespace:      conf.NettyConnectorTopicStorage.Get(c),
		RegistrationTimeout: conf.TaskManagerRegistrationTimeout.Get(c),
		SlotTimeout:         conf.TaskManagerSlotTimeout.Get(c),
		CancellationTimeout: conf.TaskCancellationTimeout.Get(c),
		CallTimeout:         conf.PekkoAskTimeout.Get(c),
		Log:                 log,
	}
}
