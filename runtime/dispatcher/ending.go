package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// resultLinger is how long a per-job cluster outlives its job if a savepoint was requested. The client polls for the
// outcome once a second, and may stall for a few seconds.
const resultLinger = 10 * time.Second

// end persists the end of a job: one command replaces its registry entries with its result. Only then do clients see
// the end and does cleanup start. If this JobManager fails before that, the next leader recovers the job.
func (d *Dispatcher) end(r *jobManagerRunner, final *scheduler.ArchivedJob) {
	d.endpoint.Assert()
	if r.final != nil {
		return
	}
	final = r.archiveChanges(d.archiveMoves(r, final))
	r.final = final
	result, err := newResult(r.digest, r.job.Program.Blob, final)
	if err != nil { // the snapshot cannot be encoded as JSON, so store only the status and the failure
		d.log.Error("the final status of an ended job was not kept", logJob, r.job.ID, "error", err)
		snapshot := failedJob(r, err, d.now())
		snapshot.Status, snapshot.Failure = final.Status, final.Failure
		if result, err = newResult(r.digest, r.job.Program.Blob, snapshot); err != nil {
			d.log.Error("job was not archived", logJob, r.job.ID, "error", err)
			return
		}
	}
	program := r.job.Program.Blob
	rpc.Await(d.endpoint, func(ctx context.Context) (revision int64, err error) {
		onDelay := func(cause error) { d.reportStoreDelay(r, cause) }
		revision, err = r.record.end(ctx, result, onDelay)
		for _, reduced := range reducedSnapshots(final) { // drop details until the result fits
			if core.KindOf(err) != core.TooLarge {
				break
			}
			d.log.Warn("the final status of an ended job is too large for the registry; details are left out", logJob, reduced.ID, "bytes", len(result.GetJob()), "error", err)
			summary := result.GetSummary()
			if result, err = newResult(r.digest, program, reduced); err == nil {
				result.Summary = summary
				revision, err = r.record.end(ctx, result, onDelay)
			}
		}
		if err == nil { // before clients see the end, so that a follow-up job can publish the same topics
			err = d.ledger.deleteTopics(ctx, r.job.ID)
		}
		return revision, err
	}, func(revision int64, err error) {
		if err != nil {
			d.log.Warn("end of job was not stored; the next leader recovers it", logJob, r.job.ID, "error", err)
			return
		}
		d.ended(r, result, revision)
	})
}

// maxFailureText limits a failure's message and stack trace where they have to be truncated, in bytes.
const maxFailureText = 64 << 10

// reducedSnapshots returns successively smaller snapshots of an ended job: without checkpoint details, without tasks,
// and finally with little more than its status.
func reducedSnapshots(final *scheduler.ArchivedJob) []*scheduler.ArchivedJob {
	brief := *final
	if c := final.Checkpoints; c != nil {
		brief.Checkpoints = &scheduler.ArchivedCheckpoints{Statistics: c.Statistics, Operations: c.Operations}
	}
	whole := brief
	whole.Graph, whole.Vertices, whole.Exceptions, whole.Truncated = nil, nil, nil, len(brief.Exceptions) > 0
	least := whole
	least.Accumulators, least.Checkpoints, least.Changes = nil, nil, nil
	if f := final.Failure; f != nil {
		short := *f
		short.Message, short.Stack = truncateFailure(f.Message), truncateFailure(f.Stack)
		least.Failure = &short
	}
	return []*scheduler.ArchivedJob{&brief, &whole, &least}
}

// truncateFailure shortens a text to maxFailureText.
func truncateFailure(s string) string { return clip.Text(s, maxFailureText) }

// reportStoreDelay logs why the end of a job is not stored yet, and records the reason for clients.
func (d *Dispatcher) reportStoreDelay(r *jobManagerRunner, cause error) {
	d.log.Warn("the end of a job waits to be stored", logJob, r.job.ID, "error", cause)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storeDelay = fmt.Sprintf("waits for the JobManagers to store its end: %v", cause)
}

// ended runs once a job's end is stored. It wakes the clients that wait for the result and starts the cleanup.
func (d *Dispatcher) ended(r *jobManagerRunner, result *pb.RegisteredResult, revision int64) {
	id := r.job.ID
	r.endStored = true
	d.recount(r)
	r.result = resultOf(r.final)
	a, _, err := newArchived(id, result, revision)
	if err != nil { // not expected, since this process has just encoded the result
		d.log.Error("job was not archived", logJob, id, "error", err)
	} else {
		d.deleteResults(d.archive.put(a, d.now())) // the archive inherits the runner's reference to the program
		d.expire()
	}
	close(r.ended)
	d.log.Info("job ended", logJob, id, "status", r.final.Status, "millis", r.result.GetNetRuntimeMillis())
	job, final := d.historyOf(r), result.GetJob()
	r.archived = make(chan struct{})
	d.writeArchive(id, func(ctx context.Context) error { return d.cfg.Archives.Ended(ctx, job, final) }, func() {
		close(r.archived)
		if c := r.final.Checkpoints; c != nil && len(c.Operations) > 0 {
			d.endpoint.After(resultLinger, d.shutDownWithJob)
			return
		}
		d.shutDownWithJob()
	})
	d.closeMaster(r, result, revision)
}

// closeMaster closes an ended job's JobMaster after it has released its slots and deleted the non-retained files.
func (d *Dispatcher) closeMaster(r *jobManagerRunner, result *pb.RegisteredResult, revision int64) {
	master, end := r.master, r.final.Status
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		var err error
		if master != nil {
			master.Recorded()
			select {
			case <-master.Done():
			case <-ctx.Done():
				return struct{}{}, ctx.Err()
			}
			if err = master.Close(); err != nil {
				d.log.Warn("the JobMaster of an ended job has left work", logJob, r.job.ID, "error", err)
			}
		}
		if master == nil || err != nil {
			err = d.cleanUp(ctx, r.job, result, end)
		}
		select {
		case <-r.archived: // the job must not be marked as cleaned before its archive is written
		case <-ctx.Done():
			return struct{}{}, ctx.Err()
		}
		if err != nil {
			return struct{}{}, err
		}
		return struct{}{}, d.markCleaned(ctx, r.job.ID, result, revision)
	}, func(_ struct{}, err error) {
		if err != nil {
			d.log.Warn("not all was cleaned up after a job", logJob, r.job.ID, "error", err)
		}
		delete(d.runners, r.job.ID)
	})
}

// These constants limit the attempts to delete an ended job's non-retained files. After the last attempt, the cleanup
// is left to the next leader.
const (
	cleanTries    = 8
	cleanPause    = time.Second
	cleanPauseMax = time.Minute
)

// cleanUp deletes the files that an ended job's JobMaster did not delete, with retries.
func (d *Dispatcher) cleanUp(ctx context.Context, job *graph.JobGraph, result *pb.RegisteredResult, end core.JobStatus) error {
	if d.cfg.CleanUp == nil {
		return nil
	}
	backoff := retry.NewBackoff(cleanPause, cleanPauseMax)
	for n := 1; ; n++ {
		err := d.cfg.CleanUp(ctx, job, &jobmasterapi.Recovery{Job: result.GetLast(), Pointers: result.GetCheckpoints()}, end)
		if err == nil || n == cleanTries || ctx.Err() != nil {
			return err
		}
		if backoff.Wait(ctx) != nil {
			return err
		}
	}
}

// markCleaned records that an ended job's cleanup is complete. It does not recreate a result that has been evicted.
func (d *Dispatcher) markCleaned(ctx context.Context, id core.JobID, result *pb.RegisteredResult, revision int64) error {
	done := proto.CloneOf(result)
	done.Cleaned, done.Last, done.Checkpoints = true, nil, nil
	cmd := registry.NewCommand(d.ledger.epoch)
	cmd.Checks = []*pb.RegistryCheck{registry.Unchanged(registry.ResultKey(id), revision)}
	cmd.Operations = []*pb.RegistryOperation{registry.Put(registry.ResultKey(id), done)}
	_, err := d.ledger.commit(ctx, cmd, nil)
	if core.KindOf(err) == core.Conflict {
		return nil
	}
	return err
}

// expire evicts the archived jobs that have expired, and sets a timer for the next one.
func (d *Dispatcher) expire() {
	d.endpoint.Assert()
	if d.expiry != nil {
		d.expiry()
		d.expiry = nil
	}
	d.deleteResults(d.archive.expire(d.now()))
	if next, ok := d.archive.nextExpiry(); ok {
		d.expiry = d.endpoint.After(next.Sub(d.now()), d.expire)
	}
}

// evictBatchSize is the maximum number of results that one command deletes.
const evictBatchSize = 100

// deleteResults deletes the results of evicted jobs from the registry, and releases their programs.
func (d *Dispatcher) deleteResults(dropped []*archived) {
	for some := range slices.Chunk(dropped, evictBatchSize) {
		rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
			cmd := registry.NewCommand(d.ledger.epoch)
			for _, a := range some {
				cmd.Operations = append(cmd.Operations, registry.Delete(registry.ResultKey(a.id)))
			}
			_, err := d.ledger.commit(ctx, cmd, nil)
			return struct{}{}, err
		}, func(_ struct{}, err error) {
			if err != nil {
				d.log.Warn("ended jobs were not forgotten", "jobs", len(some), "error", err)
				return
			}
			for _, a := range some {
				d.releaseProgram(a.program)
			}
		})
	}
}

// dropIfUnused deletes the program of a rejected submission or upload, unless something else refers to it.
func (d *Dispatcher) dropIfUnused(program core.BlobKey) {
	d.programs[program]++
	d.releaseProgram(program)
}

// releaseProgram decrements a program's reference count, and calls Config.Unused when it reaches zero.
func (d *Dispatcher) releaseProgram(program core.BlobKey) {
	d.endpoint.Assert()
	if d.programs[program]--; d.programs[program] > 0 {
		return
	}
	delete(d.programs, program)
	if d.cfg.Unused == nil || program.IsZero() {
		return
	}
	for _, job := range d.unrecoverable {
		if job.record != nil && job.program.IsZero() { // Its graph cannot be read, so it may need any program.
			return
		}
	}
	before, done := d.deleting[program], make(chan struct{})
	d.deleting[program] = done
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		defer close(done)
		if before != nil {
			select {
			case <-before:
			case <-ctx.Done():
				return struct{}{}, nil
			}
		}
		d.cfg.Unused(program)
		return struct{}{}, nil
	}, func(struct{}, error) {
		if d.deleting[program] == done {
			delete(d.deleting, program)
		}
	})
}

// dissolveTimeout bounds stopping all jobs. removeTimeout bounds deleting their registry entries; it is short because
// the registry may be shutting down too.
const dissolveTimeout, removeTimeout = 5 * time.Second, time.Second

// dissolve ends jobs that no leader will recover: it stops their tasks, and then deletes their registry entries.
func (d *Dispatcher) dissolve(runners []*jobManagerRunner, masters []JobMaster) error {
	ctx, cancel := context.WithTimeout(context.Background(), dissolveTimeout)
	defer cancel()
	for _, m := range masters {
		m.Dissolve(ctx)
	}
	if d.cfg.Ephemeral {
		return nil
	}
	ctx, cancel = context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	var errs []error
	for _, r := range runners {
		err := r.record.remove(ctx)
		if err == nil {
			err = r.record.deleteTopics(ctx, r.id)
		}
		if err != nil && core.KindOf(err) != core.Fenced {
			errs = append(errs, core.E("end job for good", core.KindOf(err), r.id.String(), err))
		}
	}
	return errors.Join(errs...)
}
