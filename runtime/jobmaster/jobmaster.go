package jobmaster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/splits"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// Keys of log records.
const (
	keyJob     = "job"
	keyAttempt = "attempt"
	keyAlloc   = "alloc"
	keyTM      = "taskmanager"
	keyCause   = "cause"
	keyFrom    = "from"
	keyTo      = "to"
)

// JobMaster runs one job. Its exported methods may be called from any goroutine.
type JobMaster struct {
	cfg      config
	log      *slog.Logger
	ep       *rpc.Endpoint
	endpoint string
	token    core.Token

	ended       chan struct{} // closed once final is set
	done        chan struct{} // closed once the slots are released and the cleanup is over
	closed      chan struct{} // closed by Close
	established chan struct{} // see move.Establish
	begun       chan struct{} // closed when the job has requested its slots, or never will
	broken      chan struct{} // closed after a panic or by retire; fault holds the cause
	fault       error
	once        sync.Once // guards Close
	allDone     func()    // closes done, once
	final       *scheduler.ArchivedJob

	// The rest belongs to the main goroutine.
	legacy
	graphJSON   []byte
	exec        *scheduler.ExecutionGraph
	pool        *slots.Pool
	sources     map[core.OperatorID]*source
	checkpoints *checkpoints
	alignment   *alignment
	aligning    bool      // an update of group watermarks is scheduled
	aligned     time.Time // when the last update was sent
	tms         map[core.ResourceID]*taskManager
	monitor     *rpc.Monitor[core.ResourceID]
	rm          *resourceManager
	placement   placement
	reservation *reservation             // nil if no slots are reserved
	awaited     map[string]chan struct{} // by trigger ID, closed when that request is done

	savepoints stagedSavepoints
	failures   failures
	condition  scheduler.Condition // as last reported
	shown      *graph.JobGraph     // see Show; nil: cfg.Job

	takeover  *takeOver          // nil unless a takeover is in progress
	effects   []scheduler.Effect // queue of effects to execute
	running   bool               // apply is executing the queue
	restart   time.Time          // when the next restart is due; zero if none is
	dissolved bool               // the cluster shuts down, and no leader will resume the job
	ending    int                // steps left after the end of the job; see shutdownStepDone
	timerAt   time.Time          // when the timer is due; zero: none
	stopTick  func()
}

// source is a coordinated operator: the JobMaster assigns its splits or aligns its watermarks.
type source struct {
	vertex core.VertexID
	splits *splits.Assigner
}

// New checks the job and creates a JobMaster for it. An error of kind Invalid means that the job can never run. The
// caller must close the JobMaster.
func New(cfg Config) (*JobMaster, error) {
	return newJobMaster(config{Config: cfg}, firstLegacy(cfg.Recover))
}

func newJobMaster(cfg config, l legacy) (*JobMaster, error) {
	cfg = cfg.withDefaults()
	job := cfg.Job
	run := cfg.Graph
	if run == (core.GraphID{}) || cfg.Epoch > 0 || cfg.Recover != nil {
		run = core.NewGraphIDOf(cfg.Epoch, cfg.Run)
	}
	exec, err := scheduler.New(scheduler.Config{
		Job: job, Graph: run, Restart: cfg.Restart, Failover: cfg.Failover, History: cfg.ExceptionHistory,
		FailOnUserError: cfg.RestartIsDefault && job.Config.Restart.Type == "" &&
			(job.Config.Staged() || checkpoint.Merge(job.Config.Checkpointing, cfg.Checkpointing).Interval <= 0),
		RestoreAtOnce: cfg.RestoreAtOnce, Restores: job.Restore.Path != "" || l.seat.Origin != move.Submitted,
		Ran: !l.seat.Tried && l.seat.RanBefore, Transactions: transactionNames,
		Inherits: l.seat.Origin != move.Submitted, Placement: l.planned, Balance: cfg.Balance,
		OnDemand: cfg.OnDemand,
	}, time.Now())
	if err != nil {
		return nil, fmt.Errorf("new job master: %w", err)
	}
	if l.past != nil {
		exec.Continues(l.past)
	}
	graphJSON, err := json.Marshal(job)
	if err != nil {
		return nil, core.E("write job graph", core.Invalid, job.ID.String(), err)
	}
	m := &JobMaster{
		cfg:         cfg,
		log:         cfg.Log.With(keyJob, job.ID.String()),
		endpoint:    "jobmaster_" + job.ID.String(),
		token:       core.NewToken(),
		ended:       make(chan struct{}),
		done:        make(chan struct{}),
		closed:      make(chan struct{}),
		established: make(chan struct{}),
		begun:       make(chan struct{}),
		broken:      make(chan struct{}),
		graphJSON:   graphJSON,
		legacy:      l,
		exec:        exec,
		pool:        slots.NewPool(cfg.SlotRequestTimeout, cfg.SlotIdleTimeout),
		sources:     sourcesOf(job),
		alignment:   newAlignment(),
		tms:         map[core.ResourceID]*taskManager{},
		stopTick:    func() {},
		awaited:     map[string]chan struct{}{},
	}
	m.pool.SetEnough(exec.LeastSlots())
	m.pool.SetAdaptive(cfg.Adaptive)
	m.allDone = sync.OnceFunc(func() { close(m.done) })
	m.ep = rpc.NewEndpoint(m.endpoint, cfg.Log)
	m.ep.OnPanic(func(cause any, stack []byte) {
		m.log.Error("the JobMaster is broken; its job ends, the others continue", keyCause, cause, "stack", string(stack))
		m.fault = core.E("run job", core.Internal, job.ID.String(), fmt.Errorf("panic in its JobMaster: %v", cause))
		close(m.broken)
	})
	m.monitor = rpc.NewMonitor(m.ep, rpc.HeartbeatConfig{Interval: cfg.HeartbeatInterval, Timeout: cfg.HeartbeatTimeout},
		func(tm core.ResourceID, cause error) {
			m.dropTaskManager(tm, core.Unavailable, fmt.Errorf("it was lost: %w", cause))
		})
	m.rm = newResourceManager(m)
	if m.checkpoints, err = newCheckpoints(m); err != nil {
		return nil, errors.Join(fmt.Errorf("new job master: %w", err), m.ep.Close())
	}
	return m, nil
}

func sourcesOf(job *graph.JobGraph) map[core.OperatorID]*source {
	sources := map[core.OperatorID]*source{}
	for i := range job.Vertices {
		v := &job.Vertices[i]
		for _, op := range v.Operators {
			if op.Coordinated {
				sources[op.ID] = &source{v.ID, splits.NewAssigner(v.Parallelism)}
			}
		}
	}
	return sources
}

// Start makes the JobMaster reachable and begins to schedule the job.
func (m *JobMaster) Start() error {
	// The takeover and the trial are queued before Serve, so that they begin before any TaskManager registers.
	begin := func() { m.apply(m.exec.Start(time.Now())) }
	if m.seat.Origin == move.TakenOver {
		m.ep.Run(m.beginTakeOver)
		begin = m.checkpointsKnown
	} else if m.cfg.Job.Dormant {
		begin = func() {}
	}
	m.ep.Run(m.startSeat)
	if err := m.cfg.Service.Serve(m.endpoint, m.token, &gateway{m}); err != nil {
		return fmt.Errorf("start job master: %w", err)
	}
	m.ep.Run(func() {
		m.takeSlots()
		m.rm.connect()
		m.checkpoints.start(begin)
	})
	return nil
}

// awaitCleanup waits up to closeTimeout until an ended job has deleted the checkpoints that it does not retain.
func (m *JobMaster) awaitCleanup() {
	if m.isEnded() && !m.endNotRecorded() {
		timeout := time.NewTimer(closeTimeout)
		defer timeout.Stop()
		select {
		case <-m.done:
		case <-m.broken:
		case <-timeout.C:
		}
	}
}

// endNotRecorded reports whether the job has ended, but its end may not yet be stored for the next leader.
func (m *JobMaster) endNotRecorded() bool {
	waits, err := rpc.Call(context.Background(), m.ep, func() (bool, error) { return m.checkpoints.journal.onRecorded != nil, nil })
	return err != nil || waits
}

// closeTimeout bounds how long Close waits for storage.
const closeTimeout = 10 * time.Second

// Address is where TaskManagers and the ResourceManager reach this JobMaster.
func (m *JobMaster) Address() rpc.Address {
	return rpc.Address{Server: m.cfg.Service.Address(), Endpoint: m.endpoint, Token: m.token}
}

// Cancel starts the cancellation of the job. Use Done or Wait to wait for its end. Cancel may be repeated, but returns
// an error of kind Conflict once the job has ended.
func (m *JobMaster) Cancel(ctx context.Context) error {
	const op = "cancel job"
	_, err := rpc.Call(ctx, m.ep, func() (struct{}, error) {
		if s := m.exec.Status(); s.Terminal() {
			return struct{}{}, m.hasEnded(op)
		}
		m.checkpoints.stopping.Store(true)
		m.apply(m.exec.Cancel(time.Now()))
		return struct{}{}, nil
	})
	if err != nil && core.KindOf(err) == core.Unavailable && m.isEnded() {
		return m.hasEnded(op) // the endpoint was closed after the job ended
	}
	return err
}

func (m *JobMaster) hasEnded(op string) error {
	return core.E(op, core.Conflict, m.cfg.Job.ID.String(), errors.New("the job has ended"))
}

func (m *JobMaster) isEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

// Snapshot returns the current status of the job. Once the job has ended, the result is shared and read-only.
func (m *JobMaster) Snapshot(ctx context.Context) (*scheduler.ArchivedJob, error) {
	if m.isEnded() {
		return m.final, nil
	}
	snapshot, err := rpc.Call(ctx, m.ep, func() (*scheduler.ArchivedJob, error) {
		a := m.exec.Archive(time.Now(), m.pool.Waiting())
		a.Graph = cmp.Or(m.shown, a.Graph)
		if m.rm.refused {
			a.SlotProblem = a.Waiting
		}
		if m.awaitsOnlyReserved() {
			a.Waiting = ""
		}
		m.explainExits(a)
		m.countSplits(a)
		m.checkpoints.addInputWarnings(a)
		if why := m.checkpoints.waitReason; why != "" && !a.Status.Terminal() {
			a.Waiting = why
		}
		return a, nil
	})
	if err != nil && m.isEnded() {
		return m.final, nil
	}
	return snapshot, err
}

// Done is closed when the job has ended and its slots are released, or when the JobMaster is closed.
func (m *JobMaster) Done() <-chan struct{} { return m.done }

// Wait waits for the end of the job and returns its final status, which is read-only. It returns an error if ctx ends,
// or if the JobMaster fails or is closed first.
func (m *JobMaster) Wait(ctx context.Context) (*scheduler.ArchivedJob, error) {
	select {
	case <-m.ended:
		awaitFallbacks(ctx, m.checkpoints.handedOn)
		return m.final, nil
	case <-ctx.Done():
		return nil, rpc.ContextError(ctx, "wait for job", m.cfg.Job.ID.String())
	case <-m.broken:
		return nil, m.fault
	case <-m.closed:
	}
	if m.isEnded() {
		return m.final, nil
	}
	return nil, core.E("wait for job", core.Unavailable, m.cfg.Job.ID.String(), errors.New("the JobMaster was closed"))
}

// Close stops the endpoint without canceling the job's tasks. Call it when the job has ended or the JobManager shuts
// down. TaskManagers notice that the JobMaster is gone and drop the job, but its checkpoints stay. Close is idempotent
// and waits for all goroutines. An error of kind Unavailable means that the job has ended, but some of its obsolete
// checkpoint files were not deleted.
func (m *JobMaster) Close() error {
	m.once.Do(func() {
		m.awaitCleanup()
		m.cfg.Service.Remove(m.endpoint)
		close(m.closed)
		// After a panic the call fails, which is harmless: the endpoint is closed already, so no timer can run.
		_, _ = rpc.Call(context.Background(), m.ep, func() (struct{}, error) {
			m.monitor.Stop()
			m.rm.stop()
			m.stopTick()
			return struct{}{}, nil
		})
	})
	err := m.ep.Close()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if m.checkpoints.jobContinues() {
		m.allDone()
		return err
	}
	if m.isEnded() && m.checkpoints.hasUnfinishedDeletes() {
		m.allDone()
		return errors.Join(err, core.E("clean up job", core.Unavailable, m.cfg.Job.ID.String(), errors.New("not all files of its checkpoints were deleted")))
	}
	if err := m.checkpoints.release(ctx); err != nil {
		m.log.Warn("the folder of checkpoints still looks as if this JobManager used it", keyCause, err)
	}
	m.allDone()
	return err
}
