package dispatcher

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/locations"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/staging"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// logJob is the log key of a job id.
const logJob = "job"

// EndpointName is the name of the Dispatcher's RPC endpoint.
const EndpointName = "dispatcher"

// Config configures a Dispatcher. NewJobMaster and Log must be set.
type Config struct {
	NewJobMaster NewJobMaster
	Log          *slog.Logger
	Now          func() time.Time // nil: time.Now
	Quotas       Quotas           // zero: DefaultQuotas

	// Registry stores the jobs and the results of ended jobs. Every write is fenced with Epoch, the epoch of this
	// leader session. If Registry is nil, the Dispatcher uses its own in-memory registry and sets Ephemeral.
	Registry registry.Registry
	Epoch    int64
	// TopicNamespace is where Registry has the topics of job pipelines.
	TopicNamespace string
	// EarlierEpochs is added to Epoch in the IDs of attempts, for a job that has run with other registries before.
	EarlierEpochs int64
	// Ephemeral means that the registry is lost with this Dispatcher, so Close ends the jobs permanently. Otherwise
	// their tasks keep running and the next leader recovers them.
	Ephemeral bool
	// TakeOverTimeout is how long a recovered job's new JobMaster waits for reports of running tasks; 0 means 10 s.
	TakeOverTimeout time.Duration
	// TasksEnded says that all tasks of earlier leader sessions have ended, so the recovered jobs do not wait for them.
	TasksEnded bool
	// CleanUp deletes an ended job's non-retained files if its JobMaster could not. It must be idempotent; may be nil.
	CleanUp func(ctx context.Context, job *graph.JobGraph, was *jobmasterapi.Recovery, end core.JobStatus) error

	// Slots counts the cluster's TaskManagers and slots. It must honor ctx. If it is nil, the counts are zero.
	Slots func(ctx context.Context) (SlotCount, error)
	// Cluster shows its slots, for draining TaskManagers and adaptive jobs. Adaptivity returns the settings of a job.
	// Both may be nil.
	Cluster    SlotWatcher
	Adaptivity func(*graph.JobGraph) scheduler.Adaptivity
	// Destination returns the TaskManagers to which an upgrade or a rescale to this graph moves the job, or nil if the
	// job stays on its current ones. It may be nil, and must honor ctx. Jobs leave the draining and outdated
	// TaskManagers of Cluster without it.
	Destination func(ctx context.Context, next *graph.JobGraph) ([]core.ResourceID, error)
	// Storage opens savepoint directories. nil supports only local files.
	Storage *storage.Registry
	// Locations rejects jobs and operations whose state could not be restored. nil accepts all.
	Locations *locations.Guard
	// ShutDown asks the process to shut the cluster down. It is called once, must not block, and must not close the
	// Dispatcher, which would deadlock. If it is nil, shutdown requests are rejected.
	ShutDown func()

	// Successor creates the JobMaster that continues a job with another graph, after the old one was suspended and
	// closed. If trial is set, it keeps the checkpoints should its tasks never run. nil means the function Successor.
	Successor func(old JobMaster, job *graph.JobGraph, trial bool) (JobMaster, error)
	// Checkpoints is true if jobs take periodic checkpoints by default.
	Checkpoints bool
	// Anchor resolves the relative paths of a graph before it is prepared or passed to Successor. It may be nil.
	Anchor func(*graph.JobGraph) *graph.JobGraph

	// Spread replicates a program to enough JobManagers to survive a crash; an error rejects the job. Need fetches a
	// program from another JobManager. Both are nil if programs need no copies.
	Spread, Need func(ctx context.Context, program core.BlobKey) error
	// Unused is called for a program that no running job, archived job or upload refers to any more. If it is nil,
	// programs are kept. Spread, Need and Unused run outside the main goroutine and may block.
	Unused func(program core.BlobKey)

	Expiration   time.Duration // jobstore.expiration-time; 0: ended jobs are kept for ever
	MaxCapacity  int           // jobstore.max-capacity; 0: 1000
	ArchiveBytes int64         // jobstore.cache-size; 0: 50 MiB
	// OperationExpiration is how long the outcome of an operation, such as a savepoint, is kept; 0 means 5 min.
	OperationExpiration time.Duration
	ArchiveDir          string // jobmanager.archive.fs.dir; "": ended jobs are kept in the registry only
	// Archives, if set, replaces ArchiveDir. History, if set, has archived jobs of other clusters to show as well.
	Archives *history.Writer
	History  *history.Reader
}

// SlotCount counts the TaskManagers and slots of a cluster.
type SlotCount struct {
	TaskManagers, Total, Free int
	More                      bool // the cluster starts more TaskManagers on demand
}

// digest is the SHA-256 of a submitted graph. It tells a repeated submission from another job with the same ID.
type digest [sha256.Size]byte

// Dispatcher is the endpoint that owns the jobs of a cluster.
type Dispatcher struct {
	cfg      Config
	log      *slog.Logger
	endpoint *rpc.Endpoint

	ledger    fencedRegistry
	closing   chan struct{} // closed by Close
	closed    func()        // closes closing; idempotent
	unadopted sync.Map      // started JobMasters that the main goroutine has not adopted yet; Close closes them too

	// The fields below belong to the main goroutine.
	runners           map[core.JobID]*jobManagerRunner // a job stays here until its JobMaster is closed
	archive           archive
	adaptation        adaptation
	unrecoverable     map[core.JobID]*unrecoverableJob
	expiry            func() // stops the timer that expires archived jobs; nil if none is set
	rate              *rate.Limiter
	deleting          map[core.BlobKey]chan struct{} // programs being deleted; the channel is closed when Unused returns
	programs          map[core.BlobKey]int           // reference counts from runners, archived jobs and uploads
	uploads           map[string]*upload             // by id
	shuttingDown      bool                           // new jobs and moves are rejected
	shutdownRequested bool                           // ShutDown was called
	perJob            bool                           // the cluster shuts down when its job ends
	recovered         chan struct{}                  // closed when the jobs of the registry were started
}

var _ rpc.DispatcherGateway = (*Dispatcher)(nil)

// New starts a Dispatcher, which recovers the jobs in the registry.
func New(cfg Config) *Dispatcher {
	if cfg.Registry == nil {
		memory := registry.NewMemory()
		cfg.Registry, cfg.Ephemeral = memory, true
		cfg.Epoch = memory.Lead(&pb.RegistryLead{Member: EndpointName}).GetEpoch()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Quotas == (Quotas{}) {
		cfg.Quotas = DefaultQuotas()
	}
	if cfg.Successor == nil {
		cfg.Successor = Successor
	}
	if cfg.Anchor == nil {
		cfg.Anchor = func(job *graph.JobGraph) *graph.JobGraph { return job }
	}
	if cfg.Archives == nil && cfg.ArchiveDir != "" {
		cfg.Archives = &history.Writer{Storage: cfg.Storage, Dir: cfg.ArchiveDir}
	}
	if cfg.MaxCapacity <= 0 {
		cfg.MaxCapacity = 1000
	}
	cfg.OperationExpiration = cmp.Or(cfg.OperationExpiration, 5*time.Minute)
	if cfg.ArchiveBytes <= 0 {
		cfg.ArchiveBytes = 50 << 20
	}
	closing := make(chan struct{})
	d := &Dispatcher{
		cfg:           cfg,
		log:           cfg.Log,
		endpoint:      rpc.NewEndpoint(EndpointName, cfg.Log),
		ledger:        fencedRegistry{cfg.Registry, cfg.Epoch},
		closing:       closing,
		closed:        sync.OnceFunc(func() { close(closing) }),
		runners:       map[core.JobID]*jobManagerRunner{},
		archive:       newArchive(cfg.Expiration, cfg.MaxCapacity, cfg.ArchiveBytes),
		unrecoverable: map[core.JobID]*unrecoverableJob{},
		programs:      map[core.BlobKey]int{},
		uploads:       map[string]*upload{},
		deleting:      map[core.BlobKey]chan struct{}{},
		rate:          rate.NewLimiter(rate.Limit(cfg.Quotas.SubmissionsPerMinute)/60, cfg.Quotas.SubmissionsPerMinute),
		recovered:     make(chan struct{}),
	}
	d.endpoint.Run(d.recover)
	if cfg.Cluster != nil {
		d.endpoint.Run(d.watchSlots)
	}
	return d
}

func (d *Dispatcher) now() time.Time { return d.cfg.Now() }

// Close ends the leader session: it closes the JobMasters and the endpoint. Tasks keep running, and the next leader
// recovers their jobs. If there will be no next leader, because the registry is Ephemeral or a shutdown was requested,
// Close ends the jobs permanently: their tasks stop, and their checkpoints are kept.
func (d *Dispatcher) Close() error {
	runners, permanent := d.stop()
	for _, r := range runners {
		<-r.made // wait for a JobMaster that is being created, so that it is closed too
	}
	masters, _ := rpc.Call(context.Background(), d.endpoint, func() (all []JobMaster, _ error) {
		for _, r := range runners {
			if r.master != nil {
				all = append(all, r.master)
			}
		}
		return all, nil
	})
	d.finishArchives()
	var errs []error
	if permanent {
		errs = append(errs, d.dissolve(runners, masters))
	}
	errs = append(errs, d.endpoint.Close())
	d.unadopted.Range(func(m, _ any) bool {
		masters = append(masters, m.(JobMaster))
		return true
	})
	closed := make([]error, len(masters))
	// in parallel: hanging storage delays a Close by seconds, and the cluster has no leader meanwhile
	var wg sync.WaitGroup
	for i, m := range masters {
		wg.Go(func() { closed[i] = m.Close() })
	}
	wg.Wait()
	return errors.Join(append(errs, closed...)...)
}

// stop rejects new work. It returns the jobs that have or are getting a JobMaster, and whether they end permanently.
func (d *Dispatcher) stop() (runners []*jobManagerRunner, permanent bool) {
	type stopped struct {
		runners []*jobManagerRunner
		forGood bool
	}
	s, _ := rpc.Call(context.Background(), d.endpoint, func() (s stopped, _ error) {
		d.shuttingDown = true
		d.closed()
		if d.expiry != nil {
			d.expiry()
		}
		for _, r := range d.runners {
			if r.running {
				s.runners = append(s.runners, r)
			}
		}
		s.forGood = d.cfg.Ephemeral || d.shutdownRequested
		return s, nil
	})
	return s.runners, s.forGood // empty if the endpoint was already closed
}

// SubmitJob validates a graph, stores it and starts a JobMaster for it. It returns once the graph is stored. Submitting
// the same graph with the same ID again succeeds, even after the job has ended; a different graph is rejected.
func (d *Dispatcher) SubmitJob(ctx context.Context, in *pb.SubmitJobRequest) (*pb.SubmitJobResponse, error) {
	var job graph.JobGraph
	if err := json.Unmarshal(in.GetJobGraph(), &job); err != nil {
		return nil, core.E("submit job", core.Invalid, "", fmt.Errorf("the job graph is not valid JSON of a job graph: %w", err))
	}
	job = *staging.Resolve(&job, staging.Submission{ClusterCheckpoints: d.cfg.Checkpoints, Restores: job.Restore.Path != ""})
	if job.Restore.Path == "" && len(job.Topics) == 0 { // Without state, consent concerns only topics.
		job.Restore.AllowNonRestored = false
	}
	id := job.ID.String()
	if err := d.cfg.Quotas.Check(&job); err != nil {
		return nil, core.E("submit job", core.Invalid, id, err)
	}
	dg, err := digestOf(&job)
	if err != nil {
		return nil, core.E("submit job", core.Invalid, id, err)
	}
	if err := d.awaitRecovery(ctx, "submit job", id); err != nil {
		return nil, err
	}
	adm, err := rpc.Call(ctx, d.endpoint, func() (admission, error) {
		adm, err := d.reserve(&job, dg)
		if err != nil && d.unrecoverable[job.ID] == nil { // an unrecoverable job with this ID may need the program
			d.dropIfUnused(job.Program.Blob)
		}
		if adm.other { // keep the program while this submission waits
			d.programs[job.Program.Blob]++
		}
		return adm, err
	})
	if err != nil || adm.runner == nil {
		return &pb.SubmitJobResponse{}, err
	}
	if adm.other {
		defer d.endpoint.Run(func() { d.releaseProgram(job.Program.Blob) })
	}
	// The submission completes or is rolled back even if the caller stops waiting.
	r := adm.runner
	select {
	case <-r.stored:
		if adm.other { // the other submission has now succeeded or failed, so try again
			return d.SubmitJob(ctx, in)
		}
		return &pb.SubmitJobResponse{}, r.storeErr
	case <-d.closing:
		return nil, core.E("submit job", core.Unavailable, id, errors.New("this JobManager lost leadership, and it is not known whether the job was stored: submit it again under the same id"))
	case <-ctx.Done():
		return nil, rpc.ContextError(ctx, "submit job", id)
	}
}

// admission is the result of reserving a job ID for a submission.
type admission struct {
	runner *jobManagerRunner // nil if the same job is already known and stored
	other  bool              // runner is a different job with the same ID, which is still being stored
}

// reserve claims the ID of a new job, so that only one of two concurrent submissions stores its graph. For a repeated
// submission it returns the existing job. It also enforces the quotas.
func (d *Dispatcher) reserve(job *graph.JobGraph, dg digest) (admission, error) {
	d.endpoint.Assert()
	id := job.ID.String()
	known := func(of digest) (admission, error) {
		if of != dg {
			return admission{}, core.E("submit job", core.AlreadyExists, id, errors.New("another job was submitted under this id before"))
		}
		return admission{runner: d.runners[job.ID]}, nil
	}
	if r := d.runners[job.ID]; r != nil {
		if !r.isStored() {
			return admission{r, r.digest != dg}, nil
		}
		return known(r.digest)
	}
	if a := d.archive.get(job.ID); a != nil {
		return known(a.digest)
	}
	if r := d.unrecoverable[job.ID]; r != nil {
		return known(r.digest)
	}
	switch err := d.cfg.Locations.Submission(d.cfg.Anchor(job)); {
	case err != nil:
		return admission{}, core.E("submit job", core.Invalid, id, err)
	case d.shuttingDown:
		return admission{}, core.E("submit job", core.Unavailable, id, errors.New("the cluster is shutting down"))
	case len(d.runners) >= d.cfg.Quotas.Jobs:
		return admission{}, core.E("submit job", core.Unavailable, id, fmt.Errorf("%d jobs run, and the limit is %d", len(d.runners), d.cfg.Quotas.Jobs))
	case !d.rate.AllowN(d.now(), 1):
		return admission{}, core.E("submit job", core.Unavailable, id, fmt.Errorf("more than %d submissions in a minute", d.cfg.Quotas.SubmissionsPerMinute))
	}
	r := d.admit(job, dg)
	d.store(r)
	return admission{runner: r}, nil
}

// store makes a submission durable: it replicates the program first, and then writes the job to the registry.
func (d *Dispatcher) store(r *jobManagerRunner) {
	d.endpoint.Assert()
	dropping, taken := d.deleting[r.job.Program.Blob], d.takenNames(r.job)
	rpc.Await(d.endpoint, func(ctx context.Context) (*record, error) {
		raw, err := encodeGraph(r.job)
		if err != nil {
			return nil, err
		}
		if err := awaitNames(ctx, taken); err != nil {
			return nil, err
		}
		if err := d.checkTopics(ctx, r.job, r.job.Restore.Path != ""); err != nil {
			return nil, err
		}
		if err := d.replicate(ctx, r.job.Program.Blob, dropping); err != nil {
			return nil, err
		}
		rec := newRecord(d.ledger, r.job.ID, &pb.RegisteredJob{
			JobGraph: raw, Digest: r.digest[:], SubmittedMillis: r.submitted.UnixMilli(),
			ExecutionGraph: core.NewGraphIDOf(d.attemptEpoch(), 0).Bytes(),
		}, &pb.CheckpointPointers{Next: checkpoint.ReservedAtFirst})
		return rec, rec.create(ctx)
	}, func(rec *record, err error) { d.stored(r, rec, err) })
}

// replicate copies a program so that it survives a crash. If the program is being deleted, it first waits for deleting
// to be closed.
func (d *Dispatcher) replicate(ctx context.Context, program core.BlobKey, deleting <-chan struct{}) error {
	if deleting != nil {
		select {
		case <-deleting:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if d.cfg.Spread == nil || program.IsZero() {
		return nil
	}
	if err := d.cfg.Spread(ctx, program); err != nil {
		return fmt.Errorf("copy its program: %w", err)
	}
	return nil
}

// maxGraph limits the JSON of a job graph, in bytes. The graph and the job's result must fit in one registry command.
const maxGraph = registry.MaxCommand / 4 * 3

// encodeGraph encodes a graph for the registry.
func encodeGraph(job *graph.JobGraph) ([]byte, error) {
	raw, err := json.Marshal(job)
	if err == nil && len(raw) > maxGraph {
		err = core.E("write job graph", core.TooLarge, job.ID.String(), fmt.Errorf("it has %d bytes of JSON, at most %d are allowed", len(raw), maxGraph))
	}
	return raw, err
}

// stored completes the submission of r, after the write to the registry has succeeded or failed.
func (d *Dispatcher) stored(r *jobManagerRunner, rec *record, err error) {
	d.endpoint.Assert()
	defer close(r.stored)
	if err != nil {
		delete(d.runners, r.job.ID)
		d.releaseProgram(r.job.Program.Blob)
		kind := core.KindOf(err)
		if kind == core.Fenced { // the client can retry with the new leader
			kind = core.Unavailable
		}
		r.storeErr = core.E("store job", kind, r.job.ID.String(), err)
		return
	}
	d.log.Info("job submitted", logJob, r.job.ID, "name", r.job.Name, "vertices", len(r.job.Vertices))
	if job := d.historyOf(r); d.cfg.Archives != nil {
		d.writeArchive(r.id, func(ctx context.Context) error { return d.cfg.Archives.Submitted(ctx, job) }, func() {})
	}
	d.attachRecord(r, rec)
	d.run(r, nil)
}

func (d *Dispatcher) admit(job *graph.JobGraph, dg digest) *jobManagerRunner {
	d.endpoint.Assert()
	r := &jobManagerRunner{
		id: job.ID, job: job, digest: dg, submitted: d.now(),
		original: job.Program.Blob, programs: []core.BlobKey{job.Program.Blob},
		stored: make(chan struct{}), made: make(chan struct{}), ended: make(chan struct{}),
	}
	d.runners[job.ID] = r
	d.programs[job.Program.Blob]++
	return r
}

// CancelJob cancels a job. It returns once the request is stored, so the job ends even if the leader changes. Repeating
// it during the cancellation is no error; a job that has ended gives Conflict. For an unrecoverable job, which is shown
// as failed, it deletes the registry entries.
func (d *Dispatcher) CancelJob(ctx context.Context, in *pb.CancelJobRequest) (*pb.CancelJobResponse, error) {
	const op = "cancel job"
	r, a, err := d.findAdmitted(ctx, op, in.GetJobId()) // The request must outlast a caller that stops waiting.
	if err != nil {
		return nil, err
	}
	if a != nil {
		return &pb.CancelJobResponse{}, d.removeUnrecoverable(ctx, a)
	}
	stored, err := rpc.Call(ctx, d.endpoint, func() (<-chan error, error) {
		stored := make(chan error, 1)
		d.cancelStored(r, stored)
		return stored, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.CancelJobResponse{}, d.awaitStored(ctx, op, r.id.String(), stored)
}

// awaitStored waits for the result of a registry write, unless leadership is lost or ctx ends first.
func (d *Dispatcher) awaitStored(ctx context.Context, op, id string, stored <-chan error) error {
	select {
	case err := <-stored:
		return err
	case <-d.closing:
		return core.E(op, core.Unavailable, id, errors.New("this JobManager lost leadership: try again"))
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, id)
	}
}

// cancelStored persists a cancel request and then cancels the job, whether or not a caller waits on done.
func (d *Dispatcher) cancelStored(r *jobManagerRunner, done chan<- error) {
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		select {
		case <-r.stored:
		case <-ctx.Done():
			return struct{}{}, ctx.Err()
		}
		if r.storeErr != nil {
			return struct{}{}, core.E("cancel job", core.NotFound, r.id.String(), errors.New("it was not stored"))
		}
		return struct{}{}, r.record.change(ctx, func(job *pb.RegisteredJob) { job.Cancel = true })
	}, func(_ struct{}, err error) {
		switch a := d.archive.get(r.job.ID); {
		case a != nil:
			done <- ended("cancel job", a)
			return
		case r.final != nil: // wait until the end is stored: if that fails, the next leader has to cancel the job
			rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
				select {
				case <-r.ended:
					return struct{}{}, core.E("cancel job", core.Conflict, r.id.String(), fmt.Errorf("the job has ended already, as %s", r.result.GetStatus()))
				case <-ctx.Done():
					return struct{}{}, rpc.ContextError(ctx, "cancel job", r.id.String())
				}
			}, func(_ struct{}, err error) { done <- err })
			return
		case err != nil:
			done <- fencedToUnavailable("cancel job", r.job.ID.String(), err)
			return
		}
		r.cancel.Store(true)
		if r.master != nil && !r.at(move.Suspending) { // a suspending move forwards the cancellation itself
			d.cancelMaster(r)
		}
		done <- nil
	})
}

// fencedToUnavailable turns a Fenced error into Unavailable, so that the client retries with the new leader.
func fencedToUnavailable(op, id string, err error) error {
	if core.KindOf(err) == core.Fenced {
		return core.E(op, core.Unavailable, id, fmt.Errorf("another JobManager is the leader now: %w", err))
	}
	return err
}

// RequestJobMaster returns the address of a job's JobMaster. Unavailable means that the caller should retry, as while
// the JobMaster is being created. NotFound means that the job has ended or is not in the registry, so its tasks may
// stop.
func (d *Dispatcher) RequestJobMaster(ctx context.Context, in *pb.RequestJobMasterRequest) (*pb.RequestJobMasterResponse, error) {
	const op = "find job master"
	select {
	case <-d.recovered:
	default:
		return nil, core.E(op, core.Unavailable, "", errors.New("the jobs are being recovered"))
	}
	r, a, err := d.find(ctx, op, in.GetJobId())
	if core.KindOf(err) == core.NotFound && err != nil {
		return nil, d.confirmNotFound(ctx, op, in.GetJobId(), err)
	}
	if err != nil {
		return nil, err
	}
	if a != nil && a.served { // another leader may run a job with this ID
		return nil, d.confirmNotFound(ctx, op, in.GetJobId(), core.E(op, core.NotFound, a.id.String(), errJobEnded))
	}
	if a != nil {
		return nil, core.E(op, core.NotFound, a.id.String(), errors.New("the job has ended"))
	}
	return rpc.Call(ctx, d.endpoint, func() (*pb.RequestJobMasterResponse, error) {
		if r.master == nil || r.endStored {
			return nil, core.E(op, core.Unavailable, r.job.ID.String(), errors.New("the job has no job master at this moment"))
		}
		at := r.master.Address()
		return &pb.RequestJobMasterResponse{Server: at.Server, Endpoint: at.Endpoint, Token: at.Token.Bytes()}, nil
	})
}

// confirmNotFound returns notFound only if the registry has no such job either. A newer leader may have added it.
func (d *Dispatcher) confirmNotFound(ctx context.Context, op string, rawID []byte, notFound error) error {
	id, err := core.JobIDFromBytes(rawID)
	if err != nil {
		return core.E(op, core.Invalid, "", err)
	}
	key := registry.JobKey(id)
	entries, _, err := d.ledger.Read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName(), NamesOnly: true})
	switch {
	case err != nil:
		return core.E(op, core.Unavailable, id.String(), err)
	case len(entries) > 0:
		return core.E(op, core.Unavailable, id.String(), errors.New("the job belongs to the new leader"))
	}
	return notFound
}

// find looks up a job by ID. It returns the runner of an active job, or the archive entry of an ended one. It waits for
// a submission that is being stored, because the next leader may not know that job.
func (d *Dispatcher) find(ctx context.Context, op string, rawID []byte) (*jobManagerRunner, *archived, error) {
	for {
		r, a, err := d.findAdmitted(ctx, op, rawID)
		if r == nil || r.isStored() {
			return r, a, err
		}
		select {
		case <-r.stored:
		case <-d.closing:
			return nil, nil, core.E(op, core.Unavailable, r.id.String(), errors.New("this JobManager lost leadership"))
		case <-ctx.Done():
			return nil, nil, rpc.ContextError(ctx, op, r.id.String())
		}
	}
}

// findAdmitted is like find, but also returns a job that is not stored yet.
func (d *Dispatcher) findAdmitted(ctx context.Context, op string, rawID []byte) (*jobManagerRunner, *archived, error) {
	id, err := core.JobIDFromBytes(rawID)
	if err != nil {
		return nil, nil, core.E(op, core.Invalid, "", err)
	}
	if err := d.awaitRecovery(ctx, op, id.String()); err != nil {
		return nil, nil, err
	}
	type found struct {
		r *jobManagerRunner
		a *archived
	}
	f, err := rpc.Call(ctx, d.endpoint, func() (found, error) {
		if r := d.runners[id]; r != nil && !r.endStored {
			return found{r: r}, nil
		}
		if a := d.archive.get(id); a != nil {
			return found{a: a}, nil
		}
		if r := d.unrecoverable[id]; r != nil {
			return found{a: &r.archived}, nil
		}
		if a := d.served(id); a != nil {
			return found{a: a}, nil
		}
		return found{}, core.E(op, core.NotFound, id.String(), fmt.Errorf("job %s not found", id))
	})
	return f.r, f.a, err
}

// awaitRecovery waits until the jobs have been loaded from the registry.
func (d *Dispatcher) awaitRecovery(ctx context.Context, op, id string) error {
	select {
	case <-d.recovered:
		return nil
	case <-d.closing:
		return core.E(op, core.Unavailable, id, errors.New("this JobManager lost leadership"))
	case <-ctx.Done():
		return core.E(op, core.Unavailable, id, fmt.Errorf("the jobs are being recovered: %w", context.Cause(ctx)))
	}
}

// ShutDownCluster rejects further jobs and asks the process to exit.
func (d *Dispatcher) ShutDownCluster(ctx context.Context, _ *pb.ShutDownClusterRequest) (*pb.ShutDownClusterResponse, error) {
	return rpc.Call(ctx, d.endpoint, func() (*pb.ShutDownClusterResponse, error) {
		if d.cfg.ShutDown == nil {
			return nil, core.E("shut down cluster", core.Conflict, "", errors.New("this cluster ends with its process only"))
		}
		d.shutDown("a request")
		return &pb.ShutDownClusterResponse{}, nil
	})
}

func (d *Dispatcher) shutDown(cause string) {
	d.endpoint.Assert()
	d.shuttingDown = true
	if d.shutdownRequested || d.cfg.ShutDown == nil {
		return
	}
	d.shutdownRequested = true
	d.log.Info("cluster shuts down", "cause", cause)
	d.cfg.ShutDown()
}

// EndWithJob turns this into a per-job cluster, which shuts down when the submitted job has ended.
func (d *Dispatcher) EndWithJob() {
	d.endpoint.Run(func() {
		d.perJob = true
		d.shutDownWithJob()
	})
}

// shutDownWithJob shuts a per-job cluster down if it has no active job.
func (d *Dispatcher) shutDownWithJob() {
	for _, r := range d.runners {
		if !r.endStored {
			return
		}
	}
	if d.perJob {
		d.shutDown("the end of its job")
	}
}

func digestOf(job *graph.JobGraph) (digest, error) {
	raw, err := json.Marshal(job)
	if err != nil {
		return digest{}, err
	}
	return sha256.Sum256(raw), nil
}
