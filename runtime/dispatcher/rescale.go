package dispatcher

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/jobmasterapi"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// move is a job that is going on with another graph. Its steps: a checkpoint is taken while the job runs, and the graph
// judged by it; the JobMaster is suspended; a successor goes on from the latest checkpoint, on trial; when all tasks of the new graph
// run it is stored. If they never do, because there are not enough slots or the state does not fit, another successor goes
// on with the graph that there was, and so does whoever leads next.
type move struct {
	trigger    string
	from, to   *graph.JobGraph
	raw        []byte // to, as the registry keeps it
	suspending bool
	ended      func() // the JobMaster ended while it was being suspended: what is to be done if that was not by it
	onTrial    bool   // the graph `to` runs, and has yet to show that it can
}

// moveInterval is how often the checkpoint of a move is looked at.
const moveInterval = 50 * time.Millisecond

// Successor is the default of Config.Successor: it calls the JobMaster's optional HandOver method.
func Successor(old JobMaster, job *graph.JobGraph, trial bool) (JobMaster, error) {
	m, ok := old.(jobmasterapi.Rescalable)
	if !ok {
		return nil, core.E("succeed job master", core.Internal, job.ID.String(), fmt.Errorf("a %T has no successor", old))
	}
	return m.HandOver(job, trial)
}

// RescaleJob goes on with another graph of the same program, from a checkpoint taken now. It answers at once;
// RequestCheckpointOperation tells what comes of it. On failure the job goes on as it was.
func (d *Dispatcher) RescaleJob(ctx context.Context, in *pb.RescaleJobRequest) (*pb.RescaleJobResponse, error) {
	const op = "rescale job"
	var job graph.JobGraph
	if err := json.Unmarshal(in.GetJobGraph(), &job); err != nil {
		return nil, core.E(op, core.Invalid, "", fmt.Errorf("the job graph is not valid JSON of a job graph: %w", err))
	}
	if err := d.cfg.Quotas.Check(&job); err != nil {
		return nil, core.E(op, core.Invalid, job.ID.String(), err)
	}
	if in.GetTriggerId() == "" {
		return nil, core.E(op, core.Invalid, job.ID.String(), errors.New("a trigger id must be given"))
	}
	job.Restore = graph.Restore{} // it goes on from the latest checkpoint
	raw, err := encodeGraph(&job)
	if err != nil {
		return nil, err
	}
	r, a, err := d.find(ctx, op, in.GetJobId())
	if err != nil {
		return nil, err
	}
	if a != nil {
		return nil, ended(op, a)
	}
	key := operationKey(in.GetJobId(), in.GetTriggerId())
	if before, err := d.registered(ctx, key); err != nil || before != nil {
		return &pb.RescaleJobResponse{}, err
	}
	_, err = rpc.Call(ctx, d.endpoint, func() (struct{}, error) {
		if _, known := r.moves[in.GetTriggerId()]; known {
			return struct{}{}, nil
		}
		refused := func(kind core.Kind, why string) (struct{}, error) {
			return struct{}{}, core.E(op, kind, r.job.ID.String(), errors.New(why))
		}
		switch {
		case job.ID != r.job.ID:
			return refused(core.Invalid, "the graph is that of another job, "+job.ID.String())
		case job.Program.Blob != r.job.Program.Blob:
			return refused(core.Invalid, "the graph is that of another program: stop the job with a savepoint and start the other from it")
		case r.master == nil:
			return struct{}{}, starting(op, r)
		case r.move != nil:
			return refused(core.Conflict, "the job is being rescaled already")
		case d.shutting:
			return refused(core.Unavailable, "the cluster is shutting down")
		}
		if r.moves == nil {
			r.moves = map[string]scheduler.CheckpointOperation{}
		}
		r.move = &move{trigger: in.GetTriggerId(), from: r.job, to: &job, raw: raw}
		r.moves[r.move.trigger] = scheduler.CheckpointOperation{Kind: "rescale"}
		d.takeCheckpoint(r)
		return struct{}{}, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.RescaleJobResponse{}, d.confirm(ctx, key, "", d.outcomeOfJob(in.GetJobId(), in.GetTriggerId()))
}

// takeCheckpoint is the first step: it costs the job nothing if it fails.
func (d *Dispatcher) takeCheckpoint(r *jobManagerRunner) {
	master, mv := r.master, r.move
	rpc.Await(d.endpoint, func(ctx context.Context) (scheduler.CheckpointOperation, error) {
		return d.prepare(ctx, master, mv)
	}, func(o scheduler.CheckpointOperation, err error) {
		if r.over || r.master != master {
			return
		}
		if err != nil {
			d.moved(r, o, err)
			return
		}
		r.moves[mv.trigger] = scheduler.CheckpointOperation{Kind: "rescale", Checkpoint: o.Checkpoint, Location: o.Location}
		d.suspend(r)
	})
}

// prepare returns the checkpoint that the job goes on from if the new graph can.
func (d *Dispatcher) prepare(ctx context.Context, master JobMaster, mv *move) (o scheduler.CheckpointOperation, err error) {
	if err := d.fits(ctx, mv); err != nil {
		return o, err
	}
	job, err := master.Snapshot(ctx)
	if err != nil {
		return o, err
	}
	still := standsStill(job)
	if still {
		o, err = latestOf(ctx, master, job)
	}
	if !still || err != nil && job.Waiting == "" { // it is about to run again: the request waits for that
		o, err = d.checkpointFor(ctx, master, mv)
	}
	if err != nil {
		return o, err
	}
	meta, err := d.readLatest(ctx, master, o.Location)
	if err != nil {
		return o, err
	}
	return o, checkpoint.Match(meta.CheckpointMetadata, mv.to, false)
}

// fits refuses a graph that needs more slots than there would be for it: the job would stand still while it waits for them.
func (d *Dispatcher) fits(ctx context.Context, mv *move) error {
	if d.cfg.Slots == nil {
		return nil
	}
	n, err := d.cfg.Slots(ctx)
	if err != nil || n.More {
		return err
	}
	has, needs := scheduler.SlotsOf(mv.from), scheduler.SlotsOf(mv.to)
	if there := min(has+n.Free, n.Total); needs > there {
		return core.E("rescale job", core.NoResource, mv.to.ID.String(), fmt.Errorf("it would need %d slots, and there are %d for it: start more TaskManagers", needs, there))
	}
	return nil
}

// standsStill tells whether nothing of a job runs that has begun, since it waits for slots, say.
func standsStill(job *scheduler.ArchivedJob) bool {
	if job.Status != core.JobRunning && job.Status != core.JobRestarting {
		return false
	}
	for _, v := range job.Vertices {
		for _, s := range v.Subtasks {
			switch s.Current.State {
			case core.ExecutionCreated, core.ExecutionScheduled, core.ExecutionCanceled, core.ExecutionFailed:
			default:
				return false
			}
		}
	}
	return len(job.Vertices) > 0
}

// latestOf returns the checkpoint that a job that stands still goes on from: it can take no other, and loses nothing without. What the job
// was started from will not do: the new graph does not name it, and there is no pointer to it.
func latestOf(ctx context.Context, master JobMaster, job *scheduler.ArchivedJob) (o scheduler.CheckpointOperation, err error) {
	all, err := master.Checkpoints(ctx)
	if err != nil {
		return o, err
	}
	latest := all.Latest.Completed
	if s := all.Latest.Savepoint; latest == nil || s != nil && s.ID > latest.ID {
		latest = s
	}
	if latest == nil || !latest.Final {
		return o, core.E("rescale job", core.Conflict, job.ID.String(), fmt.Errorf("nothing of it runs, and it has no checkpoint to resume from; it waits for %s",
			cmp.Or(job.Waiting, "its restart")))
	}
	return scheduler.CheckpointOperation{Checkpoint: latest.ID, Location: latest.Path}, nil
}

// checkpointFor takes one.
func (d *Dispatcher) checkpointFor(ctx context.Context, master JobMaster, mv *move) (o scheduler.CheckpointOperation, err error) {
	trigger := "rescale-" + mv.trigger
	if err := master.Trigger(ctx, &pb.TriggerCheckpointRequest{TriggerId: trigger, Kind: string(checkpoint.Periodic), Full: true}); err != nil {
		return o, err
	}
	for !o.Done {
		select {
		case <-ctx.Done():
			return o, rpc.ContextError(ctx, "rescale job", mv.to.ID.String())
		case <-time.After(moveInterval):
		}
		if o, err = master.CheckpointOperation(ctx, trigger); err != nil {
			return o, err
		}
	}
	if o.Failure != nil {
		return o, core.E("rescale job", core.Unavailable, mv.to.ID.String(), errors.New(o.Failure.Message))
	}
	return o, nil
}

// readLatest reads a checkpoint that is complete now or, if it is gone by then, the one that has replaced it.
func (d *Dispatcher) readLatest(ctx context.Context, master JobMaster, location string) (*checkpoint.Metadata, error) {
	for {
		meta, err := checkpoint.Read(ctx, d.cfg.Storage, location)
		if core.KindOf(err) != core.NotFound {
			return meta, err
		}
		all, unknown := master.Checkpoints(ctx)
		if unknown != nil || all.Latest.Completed == nil || all.Latest.Completed.Path == location {
			return nil, err
		}
		location = all.Latest.Completed.Path
	}
}

// suspend is the second step.
func (d *Dispatcher) suspend(r *jobManagerRunner) {
	master, mv := r.master, r.move
	mv.suspending = true
	r.between(true)
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		err := master.Suspend(ctx)
		if err == nil {
			err = master.Close()
		}
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		mv.suspending = false
		if err == nil {
			r.master = nil // whatever it still says is about its suspension
			d.succeed(r, master, mv.to, true)
			return
		}
		r.between(false)
		d.moved(r, r.moves[mv.trigger], err)
		if mv.ended != nil {
			mv.ended()
		} else if r.cancel.Load() {
			d.cancelMaster(r)
		}
	})
}

// succeed is the third step: another JobMaster goes on from the latest checkpoint.
func (d *Dispatcher) succeed(r *jobManagerRunner, old JobMaster, job *graph.JobGraph, trial bool) {
	mv := r.move
	r.masters++ // as Successor counts
	rpc.Await(d.endpoint, func(context.Context) (JobMaster, error) {
		m, err := startMaster(func(job *graph.JobGraph) (JobMaster, error) { return d.cfg.Successor(old, job, trial) }, job)
		if err == nil {
			d.unseen.Store(m, true)
		}
		return m, err
	}, func(m JobMaster, err error) {
		if !d.shutting {
			d.unseen.Delete(m)
		}
		switch {
		case err != nil && trial:
			d.moved(r, r.moves[mv.trigger], err)
			r.move = mv // it goes back
			d.succeed(r, old, mv.from, false)
			return
		case err != nil:
			r.move = nil
			d.refuse(r, err)
			return
		}
		r.between(false)
		r.master, r.job = m, job
		mv.onTrial = trial
		d.follow(r)
		if r.cancel.Load() {
			d.cancelMaster(r)
		}
		if !trial {
			r.move = nil
			return
		}
		d.await(r, m)
	})
}

// await is the last step: the tasks of the new graph run. Now it is stored, so that whoever leads next takes them over; one that leads
// before goes on with the old graph.
func (d *Dispatcher) await(r *jobManagerRunner, m JobMaster) {
	mv := r.move
	rpc.Await(d.endpoint, func(ctx context.Context) (unstored, err error) {
		if err := m.Settled(ctx); err != nil {
			return nil, err
		}
		return r.record.change(ctx, func(stored *pb.RegisteredJob) { stored.JobGraph = mv.raw }), nil
	}, func(unstored, err error) {
		if err != nil || r.move != mv || r.over {
			return // the end of its JobMaster tells why
		}
		d.log.Info("job was rescaled", logJob, r.job.ID)
		if unstored != nil {
			unstored = core.E("rescale job", core.KindOf(unstored), r.job.ID.String(), fmt.Errorf("it runs with the new parallelism only until the leader changes, since that is not stored: %w", unstored))
			d.log.Error("the next leader resumes the old graph", logJob, r.job.ID, "error", unstored)
		}
		d.moved(r, r.moves[mv.trigger], unstored)
	})
}

// movesBack tells whether a job that has ended goes on with the graph that it had before.
func (d *Dispatcher) movesBack(r *jobManagerRunner, final *scheduler.ArchivedJob) bool {
	mv := r.move
	if mv == nil || !mv.onTrial || final.Status != core.JobFailed || d.settled(r.master) {
		return false
	}
	cause := "its tasks did not run"
	if final.Failure != nil {
		cause = final.Failure.Message
	}
	old := r.master
	d.moved(r, r.moves[mv.trigger], core.E("rescale job", core.Conflict, r.job.ID.String(), fmt.Errorf("the job continues unchanged: %s", cause)))
	r.move, mv.onTrial = mv, false
	r.master = nil
	r.between(true)
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		select {
		case <-old.Done():
		case <-ctx.Done():
		}
		return struct{}{}, old.Close()
	}, func(struct{}, error) { d.succeed(r, old, mv.from, false) })
	return true
}

// settled tells whether all tasks of a JobMaster's job have run.
func (d *Dispatcher) settled(m JobMaster) bool {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return m.Settled(ctx) == nil
}

// between says, for people, whether the job is between two JobMasters.
func (r *jobManagerRunner) between(is bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moving = is
}

// moved ends the operation, well or not.
func (d *Dispatcher) moved(r *jobManagerRunner, o scheduler.CheckpointOperation, err error) {
	o.Kind, o.Done = "rescale", true
	if err != nil {
		f := scheduler.FailureOf(err, d.now())
		o.Failure = &f
		d.log.Warn("job was not rescaled", logJob, r.job.ID, "error", err)
	}
	r.moves[r.move.trigger] = o
	r.move = nil
}

// archiveMoves returns the final picture of a job with what became of RescaleJob.
func (d *Dispatcher) archiveMoves(r *jobManagerRunner, final *scheduler.ArchivedJob) *scheduler.ArchivedJob {
	if len(r.moves) == 0 {
		return final
	}
	kept := scheduler.ArchivedCheckpoints{}
	if final.Checkpoints != nil {
		kept = *final.Checkpoints
	}
	operations := map[string]scheduler.CheckpointOperation{}
	maps.Copy(operations, kept.Operations)
	for id, o := range r.moves {
		if !o.Done {
			f := scheduler.FailureOf(core.E("rescale job", core.Conflict, r.job.ID.String(), fmt.Errorf("the job is %s", final.Status)), d.now())
			o.Done, o.Failure = true, &f
		}
		operations[id] = o
	}
	kept.Operations = operations
	out := *final // others read it
	out.Checkpoints = &kept
	return &out
}
