package dispatcher

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/changes"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// recovered holds the entries that a new leader session reads from the registry.
type recovered struct {
	jobs       []recoveredJob
	results    []recoveredResult
	operations []*pb.RegistryEntry
	uploads    []*pb.RegistryEntry
}

type recoveredJob struct {
	id     core.JobID
	record *record
	graph  *graph.JobGraph
	err    error // why the job cannot be recovered

	previous *pb.JobVersion
}

type recoveredResult struct {
	*archived
	ended  time.Time
	result *pb.RegisteredResult // set if the job's cleanup is unfinished
	err    error                // why the result cannot be read
}

// unrecoverableJob is a job in the registry that this leader cannot recover. It is shown as failed. Its entries are
// kept for inspection, and for a later leader that may be able to recover it. CancelJob deletes them.
type unrecoverableJob struct {
	archived
	record   *record        // nil if the unreadable entry is the result of an ended job
	programs []core.BlobKey // the references that it holds in Dispatcher.programs
}

// recover resumes all jobs that have not ended. A job that cannot be recovered is shown as FAILED and never dropped.
func (d *Dispatcher) recover() {
	rpc.Await(d.endpoint, d.readAll, func(all recovered, err error) {
		if err != nil {
			d.log.Error("jobs were not recovered", "error", err)
			return
		}
		slices.SortFunc(all.results, func(a, b recoveredResult) int { return a.ended.Compare(b.ended) })
		for _, r := range all.results {
			d.recoverResult(r)
		}
		d.expire()
		needed := map[core.BlobKey]bool{}
		for _, j := range all.jobs {
			d.recoverJob(j)
			needed[j.graph.Program.Blob] = true
			needed[programOf(j.previous)] = true
		}
		for _, e := range all.uploads {
			d.recoverUpload(e, needed)
		}
		for program := range needed {
			d.fetchProgram(program, true)
		}
		for _, e := range all.operations {
			d.recoverOperation(e)
		}
		close(d.recovered)
		rpc.Await(d.endpoint, d.expireLeases, func(struct{}, error) {}) // it ends with the endpoint
	})
}

// readAll reads all job-related registry entries. Earlier leaders are fenced, so the entries cannot change meanwhile.
func (d *Dispatcher) readAll(ctx context.Context) (all recovered, err error) {
	kinds := map[pb.RegistryKind][]*pb.RegistryEntry{}
	for _, kind := range []pb.RegistryKind{
		pb.RegistryKind_REGISTRY_KIND_JOB, pb.RegistryKind_REGISTRY_KIND_CHECKPOINTS, pb.RegistryKind_REGISTRY_KIND_RESULT,
		pb.RegistryKind_REGISTRY_KIND_OPERATION, pb.RegistryKind_REGISTRY_KIND_UPLOAD,
	} {
		if kinds[kind], err = d.ledger.read(ctx, &pb.ReadEntriesRequest{Kind: kind}); err != nil {
			return all, err
		}
	}
	all.operations, all.uploads = kinds[pb.RegistryKind_REGISTRY_KIND_OPERATION], kinds[pb.RegistryKind_REGISTRY_KIND_UPLOAD]
	pointers := map[string]*pb.RegistryEntry{}
	for _, e := range kinds[pb.RegistryKind_REGISTRY_KIND_CHECKPOINTS] {
		pointers[e.GetKey().GetName()] = e
	}
	for _, e := range kinds[pb.RegistryKind_REGISTRY_KIND_JOB] {
		if id, ok := d.jobOf(e); ok {
			all.jobs = append(all.jobs, d.readJob(id, e, pointers[e.GetKey().GetName()]))
		}
	}
	for _, e := range kinds[pb.RegistryKind_REGISTRY_KIND_RESULT] {
		if id, ok := d.jobOf(e); ok {
			all.results = append(all.results, readResult(id, e))
		}
	}
	return all, nil
}

func (d *Dispatcher) jobOf(e *pb.RegistryEntry) (core.JobID, bool) {
	id, err := core.ParseJobID(e.GetKey().GetName())
	if err != nil {
		d.log.Error("the registry has an entry that is of no job", "kind", registry.KindName(e.GetKey().GetKind()), "name", e.GetKey().GetName(), "error", err)
	}
	return id, err == nil
}

func (d *Dispatcher) readJob(id core.JobID, job, pointers *pb.RegistryEntry) recoveredJob {
	r := newRecord(d.ledger, id, &pb.RegisteredJob{}, &pb.CheckpointPointers{})
	r.at.job, r.at.pointers = job.GetRevision(), pointers.GetRevision()
	out := recoveredJob{id: id, record: r, graph: &graph.JobGraph{}}
	out.err = func() error {
		if err := registry.Decode(job, r.job); err != nil {
			return err
		}
		if err := json.Unmarshal(r.job.GetJobGraph(), out.graph); err != nil {
			return fmt.Errorf("its job graph cannot be read: %w", err)
		}
		switch {
		case out.graph.ID != id:
			return fmt.Errorf("its job graph is that of job %s", out.graph.ID)
		case len(r.job.GetDigest()) != len(digest{}):
			return fmt.Errorf("the digest of its submission has %d bytes, want %d", len(r.job.GetDigest()), len(digest{}))
		case pointers == nil:
			return errors.New("there is no entry for its checkpoints")
		}
		if err := registry.Decode(pointers, r.pointers); err != nil {
			return err
		}
		return d.cfg.Quotas.Check(out.graph)
	}()
	out.previous = r.job.GetPrevious()
	return out
}

func readResult(id core.JobID, e *pb.RegistryEntry) (out recoveredResult) {
	var r pb.RegisteredResult
	if out.err = registry.Decode(e, &r); out.err != nil {
		out.archived = &archived{id: id}
		return out
	}
	out.archived, out.ended, out.err = newArchived(id, &r, e.GetRevision())
	if out.err != nil {
		out.archived = &archived{id: id}
	}
	if !r.GetCleaned() {
		out.result = &r
	}
	return out
}

// recoverResult adds a job that ended under an earlier leader to the archive, and finishes its cleanup.
func (d *Dispatcher) recoverResult(r recoveredResult) {
	if r.err != nil {
		d.showAsFailed(&jobManagerRunner{job: &graph.JobGraph{ID: r.id, Name: r.id.String()}}, nil, fmt.Errorf("the job has ended, and its result cannot be read: %w", r.err))
		return
	}
	d.programs[r.program]++
	d.deleteResults(d.archive.put(r.archived, r.ended))
	if r.result == nil {
		return
	}
	a, result := r.archived, r.result
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		var job graph.JobGraph
		if err := json.Unmarshal(result.GetLast().GetJobGraph(), &job); err != nil {
			return struct{}{}, err
		}
		was := history.Job{JobGraph: d.cfg.Anchor(&job), Submitted: time.UnixMilli(result.GetLast().GetSubmittedMillis())}
		err := errors.Join(d.ledger.deleteTopics(ctx, a.id), d.cleanUp(ctx, &job, result, a.status),
			d.cfg.Archives.Ended(ctx, was, result.GetJob()))
		if err == nil {
			err = d.markCleaned(ctx, a.id, result, a.at)
		}
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		if err != nil {
			d.log.Warn("not all was cleaned up after a job that ended before", logJob, a.id, "error", err)
		}
	})
}

// recoverJob creates a JobMaster for a job of an earlier leader session. It takes over any tasks that still run.
func (d *Dispatcher) recoverJob(j recoveredJob) {
	stored := j.record.job
	dg := digest{}
	copy(dg[:], stored.GetDigest())
	j.graph.ID = j.id
	j.graph.Name = cmp.Or(j.graph.Name, j.id.String())
	r := d.admit(j.graph, dg)
	r.recovered, r.changes.Log = true, changes.Load(stored.GetChanges())
	if at := stored.GetSubmittedMillis(); at > 0 {
		r.submitted = time.UnixMilli(at)
	}
	// the temporary jobs of a refill are canceled on a leader change
	r.cancel.Store(stored.GetCancel() || j.graph.Dormant || j.graph.RefillOf != core.JobID{})
	d.attachRecord(r, j.record)
	close(r.stored)
	d.recount(r)
	if j.err != nil {
		close(r.made)
		d.markUnrecoverable(r, j.err)
		return
	}
	if trigger := stored.GetVersion().GetTriggerId(); trigger != "" { // earlier releases stored its outcome later
		r.moves = map[string]scheduler.CheckpointOperation{trigger: {Kind: string(move.Upgrade), Done: true}}
	}
	d.log.Info("job recovered", logJob, r.job.ID, "name", r.job.Name, "checkpoints", len(j.record.pointers.GetCompleted()))
	if stored.GetRefused() != "" { // an earlier leader could not recover the job
		d.queueUpdate(r, func(job *pb.RegisteredJob) { job.Refused = "" })
	}
	patience := d.cfg.TakeOverTimeout
	if d.cfg.TasksEnded {
		patience = time.Nanosecond
	}
	d.run(r, &jobmasterapi.Recovery{
		Job: proto.CloneOf(stored), Pointers: proto.CloneOf(j.record.pointers), TakeOverTimeout: patience,
	})
}

// fetchProgram downloads a program in the background. Running tasks already have it; restarting tasks wait for it.
// One that is not found may be on storage that is out of sight, so it is asked for as long as it is in use.
func (d *Dispatcher) fetchProgram(program core.BlobKey, first bool) {
	const pause = 10 * time.Second
	if d.cfg.Need == nil || program.IsZero() || d.programs[program] == 0 {
		return
	}
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, rpc.Retry(ctx, rpc.Backoff{}, func(ctx context.Context) error { return d.cfg.Need(ctx, program) })
	}, func(_ struct{}, err error) {
		if err == nil {
			return
		}
		if first {
			d.log.Error("a program is not found: its jobs cannot restart until it is", "program", program, "error", err)
		}
		d.endpoint.After(pause, func() { d.fetchProgram(program, false) })
	})
}

// markUnrecoverable gives up on a job, for example because its JobMaster failed while the job was still running. The
// job's registry entries and checkpoints are kept, so that the next leader can try again.
func (d *Dispatcher) markUnrecoverable(r *jobManagerRunner, cause error) {
	d.log.Error("job cannot be recovered; its stored data is kept", logJob, r.job.ID, "error", cause)
	r.result = resultOf(d.showAsFailed(r, r.record, fmt.Errorf("the job cannot be recovered, and is kept as it is: the next leader tries again, unless it is canceled: %w", cause)))
	close(r.ended)
	delete(d.runners, r.job.ID)
	why, master := strings.ToValidUTF8(cause.Error(), "?"), r.master
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		var err error
		if master != nil {
			err = master.Close()
		}
		return struct{}{}, errors.Join(err, r.record.change(ctx, func(job *pb.RegisteredJob) {
			if len(job.GetDigest()) > 0 { // leave an unreadable entry untouched for inspection
				job.Refused = why
			}
		}))
	}, func(_ struct{}, err error) {
		if err != nil {
			d.log.Warn("the cause of a failed job recovery was not stored", logJob, r.job.ID, "error", err)
		}
		d.shutDownWithJob()
	})
}

// showAsFailed lists an unrecoverable job as failed, without changing its registry entries.
func (d *Dispatcher) showAsFailed(r *jobManagerRunner, rec *record, cause error) *scheduler.ArchivedJob {
	final := failedJob(r, cause, d.now())
	if rec != nil {
		final.Checkpoints = &scheduler.ArchivedCheckpoints{Statistics: rec.storedCheckpoints()}
	}
	final = r.archiveChanges(d.archiveMoves(r, final))
	final.Unrecoverable = true
	refused := &unrecoverableJob{
		id: r.job.ID, digest: r.digest, status: core.JobFailed, program: r.job.Program.Blob, record: rec,
	}
	result, err := newResult(r.digest, r.job.Program.Blob, final)
	if err != nil { // the graph cannot be encoded; not expected, since it was decoded from JSON
		final.Graph, final.Vertices = nil, nil
		result, _ = newResult(r.digest, r.job.Program.Blob, final)
	}
	refused.job, refused.summary, refused.programs = result.GetJob(), result.GetSummary(), r.programs
	d.unrecoverable[r.job.ID] = refused
	return final
}

// removeUnrecoverable deletes an unrecoverable job from the registry. Any other ended job gives Conflict.
func (d *Dispatcher) removeUnrecoverable(ctx context.Context, a *archived) error {
	r, err := rpc.Call(ctx, d.endpoint, func() (*unrecoverableJob, error) { return d.unrecoverable[a.id], nil })
	if err != nil {
		return err
	}
	if r == nil || &r.archived != a {
		return ended("cancel job", a)
	}
	cmd := registry.NewCommand(d.ledger.epoch)
	if r.record == nil {
		cmd.Operations = []*pb.RegistryOperation{registry.Delete(registry.ResultKey(a.id))}
	} else {
		cmd.Operations = []*pb.RegistryOperation{registry.Delete(registry.JobKey(a.id)), registry.Delete(registry.CheckpointsKey(a.id))}
	}
	if err = d.ledger.deleteTopics(ctx, a.id); err == nil { // They come first, since nothing would delete them later.
		_, err = d.ledger.commit(ctx, cmd, nil)
	}
	if err != nil {
		return fencedToUnavailable("cancel job", a.id.String(), err)
	}
	d.log.Warn("an unrecoverable job was removed from the registry; its checkpoints are kept", logJob, a.id)
	_, err = rpc.Call(context.WithoutCancel(ctx), d.endpoint, func() (struct{}, error) {
		if d.unrecoverable[a.id] != r {
			return struct{}{}, nil // a concurrent call has removed it
		}
		delete(d.unrecoverable, a.id)
		for _, program := range r.programs {
			d.releaseProgram(program)
		}
		return struct{}{}, nil
	})
	return err
}
