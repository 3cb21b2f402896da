package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/backup"
	"github.com/flink-go/flink-go/internal/control/catchup"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/control/locations"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/internal/control/storedregistry"
	"github.com/flink-go/flink-go/internal/leader/founding"
	"github.com/flink-go/flink-go/internal/leader/tablejobs"
	"github.com/flink-go/flink-go/internal/leader/workerlogs"
	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/rpc/wire"
	"github.com/flink-go/flink-go/runtime/blob"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/dispatcher"
	"github.com/flink-go/flink-go/runtime/driver"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/resourcemanager"
	"github.com/flink-go/flink-go/web"
)

// JobManager is a JobManager process. It always runs the RPC service, the blob store, a registry member, a separate RPC
// server for metrics, and REST. The Dispatcher and the ResourceManager run only while it is the leader.
type JobManager struct {
	ready   Ready
	log     *slog.Logger
	logFile string
	// These are the certificates for internal TLS and for REST. Each is nil if its TLS is disabled.
	certificates, restCertificates *certs.Store
	secrets                        *secrets
	plan                           memberPlan
	dir                            *workDir
	raftDir                        *workDir // nil if the Raft log is inside dir
	service                        *wire.Service
	reporting                      *reporting
	leadership                     *leadership
	member                         Member
	machine                        founding.Machine
	blobs                          *blob.Store
	copies                         *blob.Copies
	inMemory                       bool          // the registry is lost when this process exits
	joined                         chan struct{} // closed when member is set
	storage                        *storage.Registry
	home                           *storedregistry.Home // in high-availability.storageDir; may be nil
	locations                      *locations.Guard
	history                        *history.Reader
	openDriver                     OpenDriver
	probes                         *probes
	manifest                       manifest
	up                             chan struct{} // closed when REST is served
	localREST                      string        // the REST URL for clients on this machine
	web                            *web.Server
	serving                        sync.WaitGroup // tracks the REST server's goroutine

	ctx     context.Context // canceled by Close, which stops the goroutines in running
	stop    context.CancelFunc
	running sync.WaitGroup

	end     sync.Once
	done    chan struct{}                  // closed on a shutdown request or a fatal error
	ended   atomic.Bool                    // the cluster has ended permanently, so its stored data is deleted
	outcome atomic.Pointer[driver.Outcome] // set by the leader that ends the cluster
	err     error                          // the reason for closing done; valid after that

	closing sync.Once
	closed  error
}

// StartJobManager starts a JobManager with the configuration c. A single JobManager accepts jobs when this returns;
// with high availability it may still be waiting for its peers. It takes ownership of checkpoints, which opens
// checkpoint directories (nil supports only local files). open opens the registry member (nil keeps it in memory).
func StartJobManager(c *conf.Config, log *slog.Logger, checkpoints *storage.Registry, open OpenMember) (*JobManager, error) {
	return Extensions{Storage: checkpoints, OpenMember: open}.StartJobManager(c, log)
}

// StartJobManager is like the function StartJobManager, with these extensions.
func (x Extensions) StartJobManager(c *conf.Config, log *slog.Logger) (*JobManager, error) {
	listeners := []conf.Option[string]{conf.JobManagerBindHost, conf.RestBindAddress}
	if c.HighlyAvailable() {
		listeners = append(listeners, conf.RaftBindHost)
	}
	if err := c.CheckListeners(listeners...); err != nil {
		return nil, err
	}
	if err := c.ApplyStorage(); err != nil {
		return nil, err
	}
	warnLocalCheckpoints(c, log)
	guard := &locations.Guard{Conf: c, Storage: x.Storage, DefaultDir: defaultCheckpointDir(c)}
	if err := guard.Recovery(); err != nil {
		return nil, core.E("start JobManager", core.Invalid, "", err)
	}
	warnInsecure(c, log)
	m := &JobManager{
		log: log, locations: guard, storage: x.Storage, openDriver: x.OpenDriver,
		joined: make(chan struct{}), up: make(chan struct{}), done: make(chan struct{}),
	}
	m.ctx, m.stop = context.WithCancel(context.Background())
	err := m.start(c, x)
	if err == nil {
		err = m.startPostgres(c, x.ServePostgres)
	}
	if err != nil {
		return nil, errors.Join(err, m.Close(context.Background()))
	}
	return m, nil
}

func (m *JobManager) start(c *conf.Config, x Extensions) error {
	rpcHost, restHost := conf.JobManagerRPCAddress.Get(c), conf.RestAddress.Get(c)
	who := certs.Identity{Role: certs.JobManager}
	if c.HighlyAvailable() {
		self, err := c.Self()
		if err != nil {
			return core.E("start JobManager", core.Invalid, "", err)
		}
		// All peers share one configuration, so rest.address cannot be right for each of them. The peer list is used.
		rpcHost, restHost, who.ID = self.Host, self.Host, self.ID
	}
	var err error
	if m.certificates, err = certificates(c, who, m.log); err != nil {
		return err
	}
	if m.restCertificates, err = restCertificates(c, who, m.log); err != nil {
		return err
	}
	m.secrets = newSecrets(m.log, m.certificates, m.restCertificates)
	bindHost := conf.JobManagerBindHost.Get(c)
	if m.probes, err = startProbes(c, conf.JobManagerProbePort, bindHost, m.health()); err != nil {
		return err
	}
	rpcListener, address, err := listenRPC(c)
	if err != nil {
		return err
	}
	m.service = wire.NewService(rpcListener, wire.Options{
		Address: address, Certificates: m.certificates, Log: m.log,
	})
	if conf.IsLoopback(bindHost) && !conf.IsLoopback(rpcHost) {
		m.log.Warn("TaskManagers on other machines do not reach this JobManager, which listens to its own machine only", "key", conf.JobManagerBindHost.Key, "address", rpcHost)
	}
	restListener, err := listen(conf.RestBindAddress.Get(c), restPorts(c), conf.RestBindPort.Key)
	if err != nil {
		return err
	}
	m.ready = Ready{
		PID:  os.Getpid(),
		RPC:  m.service.Address(),
		REST: RESTURL(c, advertised(restListener, restHost)),
	}
	m.localREST = m.ready.REST
	if at, ok := restListener.Addr().(*net.TCPAddr); ok && at.IP.IsUnspecified() {
		m.localREST = RESTURL(c, atPort("localhost:0", at.Port))
	}
	// This function owns the REST listener until it is passed to the server.
	if err := m.startComponents(c, bindHost, x); err != nil {
		return errors.Join(err, restListener.Close())
	}
	m.serving.Go(func() { // ends with the server
		if err := m.web.Serve(restListener); err != nil {
			m.finish(err)
		}
	})
	m.ready.Member, m.ready.Leads = m.plan.id, m.leadership.leaderName() == m.plan.id
	close(m.up)
	m.log.Info("JobManager is up", "member", m.plan.id, "leader", m.leadership.leaderName(), "rpc", m.ready.RPC, "rest", m.ready.REST, "dir", m.dir.path)
	return nil
}

// listenRPC opens a JobManager's RPC port, and returns the address at which others reach it.
func listenRPC(c *conf.Config) (_ net.Listener, address string, _ error) {
	host := conf.JobManagerRPCAddress.Get(c)
	port, given := conf.JobManagerRPCPort.Lookup(c)
	if self, err := c.Self(); err == nil {
		host, port, given = self.Host, self.RPC, true
	}
	outerPort := 0
	bind, behindNAT := conf.JobManagerRPCBindPort.Lookup(c)
	if !behindNAT {
		bind = port
	} else if given {
		outerPort = port
	}
	listener, err := listen(conf.JobManagerBindHost.Get(c), onePort(bind), conf.JobManagerRPCPort.Key)
	if err != nil {
		return nil, "", err
	}
	return listener, atPort(advertised(listener, host), outerPort), nil
}

// restPorts are the ports to try for REST. Only rest.bind-port itself overrides the port of a peer: rest.port is shared
// by all peers, and merely the default for those that name none.
func restPorts(c *conf.Config) conf.Ports {
	bindPort := conf.RestBindPort
	bindPort.Else = nil
	if _, set := bindPort.Lookup(c); !set && c.HighlyAvailable() {
		if self, err := c.Self(); err == nil {
			return onePort(self.REST)
		}
	}
	return conf.RestBindPort.Get(c)
}

// startComponents starts everything except the listeners that start has opened.
func (m *JobManager) startComponents(c *conf.Config, bindHost string, x Extensions) error {
	var err error
	if m.plan, err = planMember(c); err != nil {
		return err
	}
	if m.dir, err = openWorkDir(c.WorkingDir(), m.plan.dirName(c, m.service.Address())); err != nil {
		return err
	}
	if m.machine, err = x.machine(c, m.service.Address(), m.dir.path); err != nil {
		return err
	}
	store, err := blob.NewStore(blobDir(c, m.dir.path))
	if err != nil {
		return err
	}
	if err := m.serveBlobs(c, store); err != nil {
		return err
	}
	m.manifest = readManifest(c, store)
	host := hostOf(m.service.Address())
	if m.reporting, err = startReporting(c, bindHost, host, m.log, m.secrets, metrics.Process(metrics.ScopeJobManager, metrics.Var(metrics.VarHost, host)),
		m.secrets.metrics(metrics.ScopeJobManager, metrics.Var(metrics.VarHost, host))); err != nil {
		return err
	}
	m.serveHistory(c)
	m.leadership = newLeadership(m.plan.id, m.log, func(ctx context.Context, leader *pb.RegistryLeader) (*control, error) {
		return m.lead(ctx, c, leader)
	})
	if err := m.join(c, x.OpenMember); err != nil {
		return err
	}
	m.announceManifest()
	return m.startWeb(c, store)
}

// join makes this JobManager a member of its registry.
func (m *JobManager) join(c *conf.Config, open OpenMember) error {
	cfg := MemberConfig{
		ID:        m.plan.id,
		Lead:      &pb.RegistryLead{Member: m.plan.id, RpcAddress: m.ready.RPC, RestAddress: m.ready.REST},
		Contender: m.leadership,
		Service:   m.service,
		Log:       m.log,
		MayFound:  m.mayFound,
	}
	if conf.HighAvailabilityStartEmpty.Get(c) {
		m.log.Warn("a missing registry is replaced by an empty one: unset this key after the first start",
			"key", conf.HighAvailabilityStartEmpty.Key)
	}
	if m.certificates != nil {
		cfg.TLS = m.certificates.Mutual(certs.Is(certs.JobManager))
	}
	switch {
	case open == nil && m.plan.replicated:
		return core.E("join registry", core.Invalid, "", errors.New("this program has no registry that JobManagers could share: use the commands jobmanager or flink-go"))
	case c.RecoversFromStorage():
		open = m.openStored
	case open == nil || !m.plan.persistent:
		open, m.inMemory = openMemory, true
	default:
		cfg.Dir = m.machine.Own.Dir
		if m.plan.dir != "" {
			var err error
			if m.raftDir, err = openWorkDir(filepath.Split(filepath.Dir(cfg.Dir))); err != nil {
				return err
			}
		}
	}
	if _, err := backup.ReadKey(c); err != nil && m.backsUp(c) {
		return err
	}
	cfg, err := memberConfig(c, cfg)
	if err != nil {
		return err
	}
	if m.member, err = open(cfg); err != nil {
		return err
	}
	close(m.joined)
	if err := m.service.Serve(registry.EndpointName, core.Token{}, &registry.Server{Registry: m.member, Group: m.member, Blob: m.copies.Serve}); err != nil {
		return err
	}
	m.running.Go(func() { m.leadership.follow(m.ctx, m.member) })
	if !m.inMemory {
		m.running.Go(m.becomeMember)
	}
	m.running.Go(func() {
		select {
		case <-m.member.Failed():
			m.finish(m.member.Err())
		case <-m.ctx.Done():
		}
	})
	if m.plan.replicated {
		m.running.Go(m.awaitEnd)
		return nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, conf.ClusterServicesShutdownTimeout.Get(c))
	defer cancel()
	return m.leadership.awaitFirstSession(ctx)
}

// lead begins a leader session.
func (m *JobManager) lead(ctx context.Context, c *conf.Config, leader *pb.RegistryLeader) (*control, error) {
	select {
	case <-m.joined: // this member may be elected before open has returned
	case <-ctx.Done():
		return nil, core.E("lead", core.Canceled, m.plan.id, context.Cause(ctx))
	}
	epoch := leader.GetEpoch()
	d, err := m.newDriver(ctx, c, epoch)
	if err != nil {
		return nil, err
	}
	m.copies.Heard(epoch)
	ctl, err := startControl(c, m.log, m.service, d, controlOptions{
		registry: catchup.Guard{Registry: m.member, Storage: m.storage, Replaced: m.finish},
		leader:   leader, ephemeral: m.inMemory, takeOver: conf.HighAvailabilityTakeOverTimeout.Get(c),
		shutDown:  func() { m.endCluster(c, leader) },                           //nolint:contextcheck // the end of the cluster outlives the session
		unused:    func(program core.BlobKey) { m.copies.Drop(epoch, program) }, //nolint:contextcheck // the deletion outlives the session
		replicate: func(ctx context.Context, program core.BlobKey) error { return m.copies.Spread(ctx, epoch, program) },
		fetch:     m.copies.Need,
		storage:   m.storage, checkpointDir: defaultCheckpointDir(c), newDir: makeDefaultDir,
		outcome: m.outcome.Load, locations: m.locations, history: m.history, halted: followsHalt(c, m.ready.RPC),
	})
	if err == nil {
		ctl.application = m.newApplication(c, ctl, epoch, d.Worker().Slots > 0)
		m.superviseJob(c, ctl, epoch) //nolint:contextcheck // it ends with the session, and not with its start
		m.startBackups(c, ctl, epoch)
	}
	return ctl, err
}

func (m *JobManager) startWeb(c *conf.Config, store *blob.Store) error {
	dir, err := m.dir.sub("web")
	if err != nil {
		return err
	}
	tokens, err := m.followTokens(c)
	if err != nil {
		return err
	}
	if c, err = hideProgramCredentials(c); err != nil {
		return err
	}
	session := rpc.NewConnectors(sessionTransport{m.leadership, m.service, m.service.Address(), m.member})
	leader := struct {
		jobs.Dispatcher
		web.ResourceManager
	}{
		session.Dispatcher(rpc.Address{Endpoint: dispatcher.EndpointName}),
		session.ResourceManager(rpc.Address{Endpoint: resourcemanager.EndpointName}),
	}
	m.reporting.registry.Add(jobs.Provider(leader, m.log, metrics.Var(metrics.VarHost, hostOf(m.service.Address()))))
	m.reporting.registry.Add(registryMetrics(m.member, metrics.Var(metrics.VarHost, hostOf(m.service.Address()))))
	if m.backsUp(c) {
		m.reporting.registry.Add(backupMetrics(m.member, metrics.Var(metrics.VarHost, hostOf(m.service.Address()))))
	}
	m.reporting.registry.Add(tablejobs.Metrics(m.member, func() bool { return m.member.Status().Leads },
		metrics.Var(metrics.VarHost, hostOf(m.service.Address()))))
	cfg := web.Config{
		Metrics:         m.reporting.registry.Dump,
		MetricsOf:       metricsOf(m.service),
		Dispatcher:      session.Dispatcher(rpc.Address{Endpoint: dispatcher.EndpointName}),
		ResourceManager: session.ResourceManager(rpc.Address{Endpoint: resourcemanager.EndpointName}),
		Connect: func(tm *pb.TaskManagerInfo) web.TaskExecutor {
			return m.service.TaskExecutor(rpc.Address{Server: tm.GetRpcAddress(), Endpoint: tm.GetEndpoint()})
		},
		Blobs:     blobs{store},
		Check:     dispatcher.DefaultQuotas().Check,
		Conf:      c,
		Log:       m.log,
		Dir:       dir,
		GetTokens: tokens,
		Version:   Version(),
		Registry:  m.member,

		Application:  m.applicationStatus(c),
		Certificates: m.restCertificates,
		ArchivedLog:  workerlogs.Archived(m.history, archiveDir(c)),
		ProbeStorage: m.probeStorage,

		BackUpRegistry: m.serveBackup,
		LatestCheckpoint: func(ctx context.Context, directory string) (string, error) {
			latest, err := resume.Latest(ctx, m.storage, directory)
			return latest.URL, err
		},
		RemoveCheckpoints: func(ctx context.Context, directory string) error {
			return resume.RemoveCheckpoints(ctx, m.storage, directory)
		},
		ReadCheckpoint: func(ctx context.Context, url string) (*pb.CheckpointMetadata, error) {
			meta, err := checkpoint.Read(ctx, m.storage, url)
			if err != nil {
				return nil, err
			}
			return meta.CheckpointMetadata, nil
		},
	}
	if err := checkTruststore(m.restCertificates); err != nil {
		return err
	}
	if m.plan.replicated || m.home != nil {
		cfg.Uploads = uploads{m.leadership, m.copies}
	}
	if m.plan.replicated {
		cfg.Member, cfg.SpreadPrograms = m.plan.id, m.spreadPrograms
		cfg.Leader = func(ctx context.Context) (web.Leader, error) { return m.leadership.await(ctx, m.member.Problem) }
	}
	if m.logFile = conf.WebLogPath.Get(c); m.logFile == "" {
		m.logFile = filepath.Join(m.dir.path, "log", jobManagerLog)
	}
	cfg.LogDir, cfg.LogFile = filepath.Dir(m.logFile), filepath.Base(m.logFile)
	cfg.OutFile = strings.TrimSuffix(cfg.LogFile, ".log") + ".out"
	m.web, err = web.New(cfg)
	return err
}

// Ready returns the JobManager's addresses.
func (m *JobManager) Ready() Ready { return m.ready }

func (m *JobManager) logPath() string { return m.logFile }

// Done is closed when a cluster shutdown was requested or a fatal error occurred. The caller must still call Close.
func (m *JobManager) Done() <-chan struct{} { return m.done }

// Err returns why Done was closed, or nil after a shutdown request.
func (m *JobManager) Err() error { return m.err }

// EndWithJob turns this into a per-job cluster: Done is closed after the submitted job has ended.
func (m *JobManager) EndWithJob() { m.leadership.endsWithJob() }

func (m *JobManager) finish(err error) {
	m.end.Do(func() {
		m.err = err
		close(m.done)
	})
}

// The leader announces a cluster shutdown with a registry entry, and waits briefly for all members to receive it.
const (
	endedName             = "cluster/ended"
	shutdownNotifyTimeout = 2 * time.Second
	endPoll               = 20 * time.Millisecond
)

// endCluster permanently shuts down all JobManagers of the cluster. The leader calls it at a client's request.
func (m *JobManager) endCluster(c *conf.Config, leader *pb.RegistryLeader) {
	outcome := driver.Outcome{Status: core.JobFinished}
	if endsWithJob(c) {
		outcome = driver.Outcome{Status: core.JobCanceled, Message: "the cluster was stopped"}
	}
	m.outcome.Store(&outcome) // set immediately, because a signal may follow the request
	m.running.Go(func() {     // ends within cleanUpTimeout plus shutdownNotifyTimeout
		if endsWithJob(c) {
			m.outcome.Store(new(m.jobOutcome(m.ctx)))
		}
		ctx, cancel := context.WithTimeout(m.ctx, shutdownNotifyTimeout)
		defer cancel()
		if m.plan.replicated {
			cmd := registry.NewCommand(leader.GetEpoch())
			cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.CounterKey(endedName), []byte{1}))
			if _, err := m.member.Commit(ctx, cmd); err != nil {
				// The other JobManagers may keep running with this one as a member, so its directory is kept.
				m.log.Warn("the other JobManagers were not notified of the cluster shutdown; this one ends, and keeps its part of the registry", "error", err)
				m.finish(nil)
				return
			}
			m.awaitOthers(ctx)
		}
		m.ended.Store(true)
		m.finish(nil)
	})
}

// awaitOthers waits until all members have caught up with this one. An unreachable member blocks it until ctx ends.
func (m *JobManager) awaitOthers(ctx context.Context) {
	tick := time.NewTicker(endPoll)
	defer tick.Stop()
	for {
		answer, err := m.member.Members(ctx)
		behind := func(o *pb.RegistryMember) bool { return !o.GetReached() || o.GetLag() > 0 }
		if err != nil || !slices.ContainsFunc(answer.GetMembers(), behind) {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// awaitEnd stops this JobManager when the leader announces the cluster shutdown.
func (m *JobManager) awaitEnd() {
	err := registry.Follow(m.ctx, m.member, pb.RegistryKind_REGISTRY_KIND_COUNTER, endedName, func(entries []*pb.RegistryEntry) error {
		if len(entries) > 0 {
			m.log.Info("the cluster has been ended")
			m.ended.Store(true)
			m.finish(nil)
		}
		return nil
	})
	if m.ctx.Err() == nil {
		m.log.Warn("this JobManager will not be notified of a cluster shutdown", "error", err)
	}
}

// Close stops the components in reverse order. A leader first hands leadership to another JobManager, as long as ctx
// allows. Close is idempotent.
func (m *JobManager) Close(ctx context.Context) error {
	m.closing.Do(func() { m.closed = m.close(ctx) })
	return m.closed
}

// transferTimeout is how long a closing leader tries to transfer leadership.
const transferTimeout = 3 * time.Second

func (m *JobManager) transferLeadership(ctx context.Context) {
	if m.member == nil || !m.plan.replicated || m.ended.Load() {
		return
	}
	if ctl := m.leadership.session(); ctl == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := m.member.ChangeMembers(ctx, &pb.ChangeMembersRequest{Change: &pb.ChangeMembersRequest_Lead{}}); err != nil {
		m.log.Warn("no other JobManager became the leader", "error", err)
	}
}

func (m *JobManager) close(ctx context.Context) error {
	var errs []error
	m.transferLeadership(ctx)
	if m.web != nil {
		errs = append(errs, m.web.Close())
		m.serving.Wait()
	}
	m.stop()
	if m.member != nil {
		m.service.Remove(registry.EndpointName)
		errs = append(errs, m.member.Close())
	}
	if m.copies != nil {
		m.copies.Close()
	}
	m.running.Wait()
	if m.home != nil && m.outcome.Load() != nil && (!m.plan.replicated || m.ended.Load()) {
		errs = append(errs, m.home.Remove(ctx), m.machine.Forget())
	} else if m.ended.Load() {
		errs = append(errs, m.machine.Forget())
	}
	errs = append(errs, m.reporting.close(), m.probes.close())
	if m.service != nil {
		errs = append(errs, m.service.Close())
	}
	if m.ended.Load() {
		errs = append(errs, noteEnded(m.machine.Conf))
	}
	if m.raftDir != nil {
		errs = append(errs, m.raftDir.close(m.ended.Load()))
	}
	if m.dir != nil {
		errs = append(errs, m.dir.close(m.ended.Load() || !m.plan.persistent))
	}
	errs = append(errs, m.storage.Close())
	return errors.Join(errs...)
}

// blobs adapts the blob store to the interface that REST needs.
type blobs struct{ *blob.Store }

// Open opens a blob for reading.
func (b blobs) Open(key core.BlobKey) (*os.File, error) {
	f, _, err := b.Store.Open(key)
	return f, err
}

// uploads implements web.Uploads by delegating to the Dispatcher of the current leader session.
type uploads struct {
	leadership *leadership
	*blob.Copies
}

func (u uploads) dispatcher() (*dispatcher.Dispatcher, error) {
	if ctl := u.leadership.session(); ctl != nil {
		return ctl.dispatcher, nil
	}
	return nil, core.E("look up uploaded programs", core.Unavailable, u.leadership.self, errors.New("this JobManager is not the leader"))
}

// KeepUpload implements web.Uploads.
func (u uploads) KeepUpload(ctx context.Context, id string, program core.BlobKey) error {
	d, err := u.dispatcher()
	if err != nil {
		return err
	}
	return d.KeepUpload(ctx, id, program)
}

// Uploads implements web.Uploads.
func (u uploads) Uploads(ctx context.Context) (map[string]time.Time, error) {
	d, err := u.dispatcher()
	if err != nil {
		return nil, err
	}
	return d.Uploads(ctx)
}

// ForgetUpload implements web.Uploads.
func (u uploads) ForgetUpload(ctx context.Context, id string) error {
	d, err := u.dispatcher()
	if err != nil {
		return err
	}
	return d.ForgetUpload(ctx, id)
}

// hostOf returns the host part of an address. Metrics use it to identify a process.
func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// startMetrics serves this process's metrics on a separate RPC server, which is advertised at host.
func startMetrics(
	c *conf.Config, bindHost, host string, log *slog.Logger, certificates *certs.Store, registry *metrics.Registry,
) (*wire.Service, *metrics.QueryService, error) {
	l, err := listen(bindHost, conf.MetricsQueryServicePort.Get(c), conf.MetricsQueryServicePort.Key)
	if err != nil {
		return nil, nil, err
	}
	service := wire.NewService(l, wire.Options{Address: advertised(l, host), Certificates: certificates, Log: log})
	query, err := metrics.NewQueryService(service, registry, log)
	if err != nil {
		return nil, nil, errors.Join(err, service.Close())
	}
	return service, query, nil
}

// advertised returns the address at which other processes reach l, normally with the configured host. For a loopback
// listener or a wildcard host it returns the listener's own address, which needs no name resolution.
func advertised(l net.Listener, host string) string {
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok || at.IP.IsLoopback() || isWildcard(host) {
		return l.Addr().String()
	}
	return net.JoinHostPort(host, strconv.Itoa(at.Port))
}

// atPort replaces the port of address, for example with the external port of a NAT. Port 0 changes nothing.
func atPort(address string, port int) string {
	if port == 0 {
		return address
	}
	return net.JoinHostPort(hostOf(address), strconv.Itoa(port))
}

// isWildcard reports whether host means all interfaces, so that it cannot be advertised to other processes.
func isWildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// resourceName is Flink's form of a process's name: its address and six random hex digits.
func resourceName(address string) string { return address + "-" + core.NewInstanceID().String()[:6] }

// fileName makes a name safe to use as a directory name.
func fileName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '/' || r == os.PathSeparator || r < ' ' {
			return '_'
		}
		return r
	}, strings.TrimLeft(name, "."))
}

// warnInsecure logs a warning if security.insecure is set.
func warnInsecure(c *conf.Config, log *slog.Logger) {
	if conf.SecurityInsecure.Get(c) {
		log.Warn("listeners may be open to other machines without TLS and authentication", "key", conf.SecurityInsecure.Key)
	}
}
