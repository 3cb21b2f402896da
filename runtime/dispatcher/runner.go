package dispatcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// JobMaster is the Dispatcher's interface to the component that runs one job.
type JobMaster = jobmasterapi.JobMaster

// NewJobMaster creates the JobMaster of a job. An error means that the job can never run.
type NewJobMaster func(job *graph.JobGraph, start Start) (JobMaster, error)

// Start holds the parameters that a leader session passes to a new JobMaster.
type Start struct {
	Epoch    int64
	Run      uint32                 // number of earlier JobMasters of this job in the session
	Graph    core.GraphID           // execution graph ID of a new job; zero for a recovered job
	Journal  jobmasterapi.Journal   // persists the state that the next JobMaster needs
	Recover  *jobmasterapi.Recovery // nil: the job is new
	Observer jobmasterapi.Observer
}

// Apply copies the parameters into a JobMaster's configuration.
func (s Start) Apply(cfg *jobmasterapi.Config) {
	cfg.Epoch, cfg.Run, cfg.Graph, cfg.Journal, cfg.Recover = s.Epoch, s.Run, s.Graph, s.Journal, s.Recover
	cfg.Observer = s.Observer
}

// jobManagerRunner represents one job from its submission until its JobMaster is closed. Its fields belong to the
// Dispatcher's main goroutine.
type jobManagerRunner struct {
	id        core.JobID // immutable, so any goroutine may read it
	job       *graph.JobGraph
	digest    digest // recognizes a repeated submission
	submitted time.Time
	record    *record                   // the job's registry entries; set before stored is closed
	updates   []func(*pb.RegisteredJob) // pending asynchronous updates of record
	updating  bool

	move    *jobMove                                 // the rescale or upgrade in progress, or nil
	moves   map[string]scheduler.CheckpointOperation // outcomes of moves, by trigger ID
	scripts map[scheduler.JobVersion]string          // see addScript

	adaptation jobAdaptation
	changes    jobChanges

	original core.BlobKey   // the program of a job that was never upgraded
	programs []core.BlobKey // the references that this job holds in Dispatcher.programs

	running    bool                   // run was called
	recovered  bool                   // the job was submitted under an earlier leader
	master     JobMaster              // nil while the JobMaster is being created or replaced
	masters    uint32                 // number of attempts to start a JobMaster after the first
	replacedAt time.Time              // when a failed JobMaster was last replaced; zero if never
	cancel     atomic.Bool            // a cancel request is stored, and goes to every new JobMaster
	client     func()                 // stops the client heartbeat timer; nil if there is none
	final      *scheduler.ArchivedJob // set when the job has ended, even before that is stored
	endStored  bool                   // the end is stored; the JobMaster may still be releasing slots

	stored   chan struct{} // closed when the graph is stored, or storeErr is set
	storeErr error
	made     chan struct{} // closed when creating the JobMaster has succeeded or failed
	ended    chan struct{} // closed when the job's end is stored and result is set
	result   *pb.RequestJobResultResponse
	archived chan struct{} // created with result; closed when writing the archive has succeeded or failed

	mu         sync.Mutex
	storeDelay string // why a registry write is delayed; shown to clients
	switching  bool   // the job is between two JobMasters
}

// attachRecord links r with its registry entries.
func (d *Dispatcher) attachRecord(r *jobManagerRunner, rec *record) {
	r.record = rec
	rec.updateAsync = func(change func(*pb.RegisteredJob)) { d.endpoint.Run(func() { d.queueUpdate(r, change) }) }
}

// queueUpdate updates a job's entry asynchronously. Updates are batched into at most one write per updateInterval.
func (d *Dispatcher) queueUpdate(r *jobManagerRunner, change func(*pb.RegisteredJob)) {
	r.updates = append(r.updates, change)
	if r.updating {
		return
	}
	r.updating = true
	d.flushUpdates(r)
}

func (d *Dispatcher) flushUpdates(r *jobManagerRunner) {
	notes := r.updates
	r.updates = nil
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, r.record.change(ctx, func(job *pb.RegisteredJob) {
			for _, change := range notes {
				change(job)
			}
		})
	}, func(struct{}, error) { // an error means that the job or the leader session has ended
		d.endpoint.After(updateInterval, func() {
			r.updating = len(r.updates) > 0
			if r.updating {
				d.flushUpdates(r)
			}
		})
	})
}

// run creates a JobMaster for r and watches it until it ends. A new job fails if its JobMaster cannot start.
func (d *Dispatcher) run(r *jobManagerRunner, recovery *jobmasterapi.Recovery) {
	d.endpoint.Assert()
	if d.shuttingDown {
		return // it stays in the registry for the next JobManager
	}
	r.running = true
	id := r.job.ID
	if t := r.job.ClientTimeout; t > 0 {
		d.expectClient(r, t) // the timeout restarts with every leader
	}
	start := Start{Epoch: d.attemptEpoch(), Journal: r.record, Recover: recovery, Observer: conditionObserver{d, r}}
	if recovery == nil {
		start.Graph, _ = core.GraphIDFromBytes(r.record.job.GetExecutionGraph()) // valid, because store generated it
	}
	rpc.Await(d.endpoint, func(context.Context) (JobMaster, error) {
		return startMaster(func(job *graph.JobGraph) (JobMaster, error) { return d.cfg.NewJobMaster(job, start) }, r.job)
	}, func(m JobMaster, err error) {
		defer close(r.made)
		if err != nil && r.recovered {
			d.markUnrecoverable(r, err)
			return
		}
		if err != nil {
			d.log.Warn("job master did not start", logJob, id, "error", err)
			d.end(r, failedJob(r, err, d.now()))
			return
		}
		r.master = m
		if r.cancel.Load() {
			d.cancelMaster(r)
		}
		d.follow(r)
	})
}

// masterEnd describes how a JobMaster has ended.
type masterEnd struct {
	final  *scheduler.ArchivedJob
	err    error // returned by Wait
	passed bool  // all its tasks had run, which a move requires of a new graph
}

// follow waits in the background for r's JobMaster to end, and then handles the result.
func (d *Dispatcher) follow(r *jobManagerRunner) {
	master := r.master
	wait := func(ctx context.Context) (*scheduler.ArchivedJob, error) {
		final, err := master.Wait(ctx)
		if core.KindOf(err) != core.Invalid {
			return final, err
		}
		// A leader that was replaced without noticing misses the checkpoints that its successor has subsumed. It must
		// not report the job as failed, so an empty command checks the epoch first.
		if _, fence := d.ledger.commit(ctx, registry.NewCommand(d.ledger.epoch), nil); core.KindOf(fence) == core.Fenced {
			return nil, fence
		}
		return final, err
	}
	rpc.Await(d.endpoint, func(ctx context.Context) (end masterEnd, _ error) {
		end.final, end.err = wait(ctx)
		now, cancel := context.WithCancel(ctx)
		cancel() // Settled must not wait
		end.passed = master.Settled(now) == nil
		return end, nil
	}, func(end masterEnd, _ error) {
		switch {
		case r.master != master: // another JobMaster has replaced it
		case r.move != nil && !r.at(move.Over):
			d.movedMasterEnded(r, r.move, end)
		default:
			d.masterEnded(r, end.final, end.err)
		}
	})
}

// masterEnded handles the end of a JobMaster. If err is nil, its job has ended; otherwise the JobMaster itself failed.
func (d *Dispatcher) masterEnded(r *jobManagerRunner, final *scheduler.ArchivedJob, err error) {
	switch {
	case err != nil && core.KindOf(err) == core.Fenced:
		// Close closes this JobMaster
		d.log.Warn("job continues under another JobManager", logJob, r.job.ID, "error", err)
	case d.replaceable(r, err):
		d.replace(r, r.master, err, func(error) {})
	case err != nil: // a JobMaster failure must not cost the user the job's state
		d.markUnrecoverable(r, err)
	default:
		d.end(r, final)
	}
}

// replaceable reports whether a JobMaster failed with an internal error, and none was replaced within the last hour.
func (d *Dispatcher) replaceable(r *jobManagerRunner, err error) bool {
	return err != nil && core.KindOf(err) == core.Internal && (r.replacedAt.IsZero() || d.now().Sub(r.replacedAt) > time.Hour)
}

// replace starts a new JobMaster for a job whose JobMaster has failed. The tasks keep running, as on a leader change.
// then receives the result.
func (d *Dispatcher) replace(r *jobManagerRunner, old JobMaster, fault error, then func(error)) {
	d.log.Error("job master broke; another one takes the job over", logJob, r.job.ID, "error", fault)
	r.master, r.replacedAt = nil, d.now()
	r.masters++
	start := Start{Epoch: d.attemptEpoch(), Run: r.masters, Journal: r.record, Observer: conditionObserver{d, r}}
	r.adaptation.condition = scheduler.Condition{}
	r.setSwitching(true)
	type replaced struct {
		master JobMaster
		job    *graph.JobGraph
	}
	rpc.Await(d.endpoint, func(ctx context.Context) (n replaced, err error) {
		if err := old.Close(); err != nil {
			d.log.Warn("a broken job master has left work", logJob, r.record.id, "error", err)
		}
		r.record.staged.Store(nil)
		if start.Recover, err = r.record.recovery(ctx); err != nil {
			return n, err
		}
		start.Recover.TakeOverTimeout = d.cfg.TakeOverTimeout
		n.job = &graph.JobGraph{} // may differ from r.job if a move was not committed yet
		if err := json.Unmarshal(start.Recover.Job.GetJobGraph(), n.job); err != nil {
			return n, err
		}
		n.master, err = startMaster(func(job *graph.JobGraph) (JobMaster, error) { return d.cfg.NewJobMaster(job, start) }, n.job)
		if err == nil {
			d.unadopted.Store(n.master, true)
		}
		return n, err
	}, func(n replaced, err error) {
		r.setSwitching(false)
		if err != nil {
			d.markUnrecoverable(r, errors.Join(fault, err))
		} else {
			d.adopt(r, n.master, n.job)
		}
		then(err)
	})
}

// adopt makes the started JobMaster m the successor of a job's previous one.
func (d *Dispatcher) adopt(r *jobManagerRunner, m JobMaster, job *graph.JobGraph) {
	if !d.shuttingDown {
		d.unadopted.Delete(m)
	}
	r.master, r.job = m, job
	d.recount(r)
	d.follow(r)
	if r.cancel.Load() {
		d.cancelMaster(r)
	}
}

// attemptEpoch orders the attempts of this leader session after all earlier ones.
func (d *Dispatcher) attemptEpoch() int64 { return d.cfg.EarlierEpochs + d.cfg.Epoch }

// isStored reports whether the registry has the job. Any goroutine may call it.
func (r *jobManagerRunner) isStored() bool {
	select {
	case <-r.stored:
		return r.storeErr == nil
	default:
		return false
	}
}

// cancelMaster forwards a stored cancel request to the job's JobMaster.
func (d *Dispatcher) cancelMaster(r *jobManagerRunner) {
	master := r.master
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) { return struct{}{}, master.Cancel(ctx) },
		func(_ struct{}, err error) {
			if err != nil && core.KindOf(err) != core.Conflict {
				d.log.Warn("job was not cancelled", logJob, r.job.ID, "error", err)
			}
		})
}

// startMaster creates and starts a JobMaster. A panic becomes an error, so that it affects only this job.
func startMaster(make func(*graph.JobGraph) (JobMaster, error), job *graph.JobGraph) (m JobMaster, err error) {
	defer func() {
		if p := recover(); p != nil {
			m, err = nil, core.E("start job master", core.Internal, job.ID.String(), fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	m, err = make(job)
	if err != nil {
		return nil, err
	}
	if err := m.Start(); err != nil {
		_ = m.Close() // the Start error is the one to report
		return nil, err
	}
	return m, nil
}

// resumes reports whether the job ran under an earlier JobMaster.
func (r *jobManagerRunner) resumes() bool { return r.recovered || r.masters > 0 }

// placeholder returns a status snapshot for a job that has no JobMaster at the moment.
func (r *jobManagerRunner) placeholder() *scheduler.ArchivedJob {
	at := r.submitted.UnixMilli()
	a := &scheduler.ArchivedJob{
		ID: r.job.ID, Name: r.job.Name, Status: core.JobInitializing, Graph: r.job, Start: at, End: -1,
		Timestamps: map[core.JobStatus]int64{core.JobInitializing: at},
		Vertices:   make([]scheduler.ArchivedVertex, len(r.job.Vertices)),
	}
	if r.resumes() {
		a.Status = core.JobReconciling
	}
	if r.record != nil {
		stored := r.record.durable.Load()
		a.Restarts = int(stored.GetRestarts())
		_ = json.Unmarshal(stored.GetExceptions(), &a.Exceptions) // empty before the first restart
	}
	for i, v := range r.job.Vertices {
		a.Vertices[i].Subtasks = make([]scheduler.ArchivedSubtask, v.Parallelism)
	}
	return a
}

func failedJob(r *jobManagerRunner, err error, now time.Time) *scheduler.ArchivedJob {
	a := r.placeholder()
	a.Status, a.End = core.JobFailed, now.UnixMilli()
	a.Timestamps[core.JobFailed] = a.End
	a.Failure = &scheduler.FailureInfo{Message: err.Error(), Kind: core.KindOf(err).String(), Type: rootType(err), At: a.End}
	a.Exceptions = []scheduler.ExceptionEntry{{FailureInfo: *a.Failure}}
	return a
}

// rootType is the Go type of the innermost cause.
func rootType(err error) string {
	for {
		u, ok := err.(interface{ Unwrap() error }) // walks the chain itself
		if !ok || u.Unwrap() == nil {
			return fmt.Sprintf("%T", err)
		}
		err = u.Unwrap()
	}
}
