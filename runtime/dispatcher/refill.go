package dispatcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/joined"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/standin"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

const (
	refillPoll = 200 * time.Millisecond
	// joinedName is the directory of the merged checkpoint. It lies among the filling job's checkpoints, with an ID
	// that the job never reaches, so that a new leader deletes it together with them.
	joinedName = "chk-1000000000"
)

// jobRefill manages the temporary filling job that rebuilds state for an upgrade. Any goroutine may use it.
type jobRefill struct {
	plan    joined.Refill
	filling *graph.JobGraph
	joined  atomic.Pointer[string] // directory of the merged checkpoint, set before it is written
	seen    atomic.Pointer[scheduler.RefillProgress]
}

// newRefill derives the filling job from the next graph.
func newRefill(r *jobManagerRunner, next *graph.JobGraph, plan *refill.Plan) (*jobRefill, error) {
	job := r.job
	if _, ok := r.master.(jobmasterapi.Movable); !ok {
		return nil, core.E("refill job", core.Invalid, job.ID.String(), errors.ErrUnsupported)
	}
	if job.Config.Staged() {
		return nil, core.E("refill job", core.Invalid, job.ID.String(),
			errors.New("it runs in stages, so any upgrade starts it from the beginning"))
	}
	g := *next
	g.ID, g.RefillOf, g.Name = core.NewJobID(), job.ID, "Refill of "+strings.TrimPrefix(job.Name, standin.Prefix)
	g.Restore, g.ClientTimeout = graph.Restore{}, 0
	f := &jobRefill{plan: joined.Refill{Plan: plan, Old: job, Next: next}, filling: &g}
	f.observe(&scheduler.ArchivedJob{})
	return f, nil
}

// joinedFolder returns the directory of the merged checkpoint.
func (f *jobRefill) joinedFolder(master jobmasterapi.Movable) string {
	return checkpoint.Below(master.CheckpointFolder(), "../"+f.filling.ID.String()+"/"+joinedName)
}

func (f *jobRefill) progress(step move.Step) *scheduler.RefillProgress {
	p := *f.seen.Load()
	p.Step = step.String()
	return &p
}

// observe records the progress of the filling job, and reports whether it has caught up.
func (f *jobRefill) observe(job *scheduler.ArchivedJob) bool {
	p := &scheduler.RefillProgress{Job: f.filling.ID}
	for i, v := range f.filling.Vertices {
		if !v.Source {
			continue
		}
		p.Sources += v.Parallelism
		if i < len(job.Vertices) && refill.KindOf(v.Operators[0].UID) == "" {
			for _, s := range job.Vertices[i].Subtasks {
				p.Rows += s.Current.IO.RecordsIn
			}
		}
	}
	for _, a := range job.Accumulators {
		if a.Name == refill.CaughtUp {
			p.CaughtUp, _ = strconv.Atoi(a.Value) // a counter accumulator, so always a number
		}
	}
	f.seen.Store(p)
	return p.CaughtUp >= p.Sources
}

// fill starts the filling job, and returns when it has caught up.
func (d *Dispatcher) fill(ctx context.Context, f *jobRefill) error {
	raw, err := encodeGraph(f.filling)
	if err != nil {
		return err
	}
	_, err = d.SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: raw})
	if ctx.Err() != nil { // the move may have canceled the filling job before it was submitted
		d.endpoint.Run(func() { d.dismissFilling(f) })
	}
	if err != nil {
		return fmt.Errorf("start the job of the refill: %w", err)
	}
	for {
		job, err := d.inspectFilling(ctx, f)
		if err != nil || f.observe(job) {
			return err
		}
		if err := retry.Sleep(ctx, refillPoll); err != nil {
			return err
		}
	}
}

// inspectFilling returns the filling job's status snapshot, or an error if that job has ended.
func (d *Dispatcher) inspectFilling(ctx context.Context, f *jobRefill) (*scheduler.ArchivedJob, error) {
	job := new(scheduler.ArchivedJob)
	out, err := d.RequestJob(ctx, &pb.RequestJobRequest{JobId: f.filling.ID.Bytes()})
	if err == nil {
		err = json.Unmarshal(out.GetJob(), job)
	}
	switch {
	case err != nil || !job.Status.Terminal():
		return job, err
	case job.Status == core.JobFailed && job.Failure != nil:
		err = errors.New("the new version failed, and the job continues with the old one: " + job.Failure.Message)
	case job.Status == core.JobCanceled:
		err = errors.New("the refill was canceled, and the job continues with its old version")
	default:
		err = fmt.Errorf("the job of the refill is %s, and the job continues with its old version", job.Status)
	}
	return nil, core.E("refill job", core.Conflict, f.filling.RefillOf.String(), err)
}

// join checkpoints the filling job and merges that with the halted job's checkpoint, for the new graph to restore.
func (d *Dispatcher) join(ctx context.Context, f *jobRefill, from move.Checkpoint, location, trigger string) error {
	filled, err := d.checkpointFilling(ctx, f, trigger)
	if err != nil {
		return err
	}
	halted := joined.Blank(filled)
	if from.Location != "" {
		if halted, err = checkpoint.Read(ctx, d.cfg.Storage, from.Location); err != nil {
			return err
		}
		if err := f.plan.Verify(halted.CheckpointMetadata); err != nil { // A failing job may have had none before.
			return err
		}
	}
	if f.plan.Exact() {
		where, err := f.plan.Apart(ctx, halted, filled)
		if err != nil {
			return err
		}
		if where != "" {
			return fmt.Errorf("%w, because %s: refill while the job runs and that input pauses, or write to a new table",
				move.ErrApart, where)
		}
	}
	f.joined.Store(&location)
	folder, err := d.cfg.Storage.Open(ctx, location)
	if err != nil {
		return err
	}
	return checkpoint.Write(ctx, folder, f.plan.Join(halted, filled))
}

func (d *Dispatcher) checkpointFilling(ctx context.Context, f *jobRefill, id string) (*checkpoint.Metadata, error) {
	master, _, err := d.masterOf(ctx, "refill job", f.filling.ID.Bytes())
	if err == nil && master == nil {
		_, err = d.inspectFilling(ctx, f) // returns an error that describes how the job ended
	}
	if err != nil {
		return nil, err
	}
	request := &pb.TriggerCheckpointRequest{TriggerId: id, Kind: string(checkpoint.Periodic), Full: true}
	at, err := movable(master).TakeCheckpoint(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("checkpoint the job of the refill: %w", err)
	}
	return checkpoint.Read(ctx, d.cfg.Storage, at.Location)
}

// awaitReconciled returns when a checkpoint shows that all sinks have received the refilled rows. It also returns when
// the job restarts, so that the move does not block an upgrade that could fix the failure.
//
// The old version's last checkpoint, halted, says nothing about this refill. It may still be the latest one, because
// the trial ends as soon as the JobMaster begins to store the next.
//
// dismiss is called at the first final checkpoint. Until then, publishers may keep changes only for the filling job.
func (d *Dispatcher) awaitReconciled(
	ctx context.Context, master JobMaster, halted move.Checkpoint, dismiss func(),
) error {
	first, err := inspect(ctx, master)
	read := halted
	for job := first; err == nil && job.Restarts == first.Restarts; job, err = inspect(ctx, master) {
		if job.Latest.ID > read.ID {
			if read == halted {
				dismiss()
			}
			read = job.Latest
			// fails if a newer checkpoint has subsumed it
			meta, err := checkpoint.Read(ctx, d.cfg.Storage, read.Location)
			if err == nil && len(checkpoint.Reconciling(meta.CheckpointMetadata)) == 0 {
				return nil
			}
		}
		if err := retry.Sleep(ctx, refillPoll); err != nil {
			return err
		}
	}
	return err
}

// dismissFilling deletes the merged checkpoint and cancels the filling job, which deletes its own checkpoints.
func (d *Dispatcher) dismissFilling(f *jobRefill) {
	rpc.Await(d.endpoint, func(ctx context.Context) (_ struct{}, err error) {
		if location := f.joined.Swap(nil); location != nil {
			folder, unopened := d.cfg.Storage.Open(ctx, *location)
			if err = unopened; err == nil {
				err = checkpoint.Remove(ctx, folder)
			}
		}
		_, refused := d.CancelJob(ctx, &pb.CancelJobRequest{JobId: f.filling.ID.Bytes()})
		// the filling job is not running
		if kind := core.KindOf(refused); kind == core.Conflict || kind == core.NotFound {
			refused = nil
		}
		return struct{}{}, errors.Join(err, refused)
	}, func(_ struct{}, err error) {
		if err != nil {
			d.log.Warn("not all was cleaned up after a refill", logJob, f.filling.ID, "error", err)
		}
	})
}
