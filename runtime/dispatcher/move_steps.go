package dispatcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// stepWork performs one step of a move. It runs outside the main goroutine.
type stepWork func(ctx context.Context) (move.Result, error)

// Successor is the default of Config.Successor: it calls the JobMaster's optional HandOver method.
func Successor(old JobMaster, job *graph.JobGraph, trial bool) (JobMaster, error) {
	return movable(old).HandOver(job, trial)
}

// runStep cancels the previous step's work and starts the next step.
func (d *Dispatcher) runStep(r *jobManagerRunner, mv *jobMove, step move.Step) {
	d.log.Debug(string(mv.kind)+": "+step.String(), logJob, r.id)
	mv.work++
	mv.stopWork()
	switch step {
	case move.Starting:
		if mv.route == move.Recover {
			r.record.staged.Store(nil)
		} else {
			r.record.staged.Store(d.installation(r, mv))
		}
		d.startSuccessor(r, mv, mv.to, mv.route != move.Recover)
	case move.Reverting:
		r.record.staged.Store(nil)
		d.startSuccessor(r, mv, mv.from, false)
	case move.TakingOver:
		d.recoverMoved(r, mv)
	case move.Storing:
		if mv.route == move.Recover || mv.route == move.Store {
			r.record.staged.Store(d.installation(r, mv))
		}
		if mv.route == move.Recover {
			r.master = nil // it has ended, but the job has not
		}
		d.await(r, mv, d.workOf(r, mv, step))
		mv.stopWork = func() {} // not cancelable: the outcome of the write must be known before the job continues
	case move.Discarding, move.Joining:
		r.master = nil // the old JobMaster would tell clients that the job has ended
		fallthrough
	default:
		d.await(r, mv, d.workOf(r, mv, step))
	}
}

// await runs work and passes its result to the move, unless the move has advanced to another step by then.
func (d *Dispatcher) await(r *jobManagerRunner, mv *jobMove, work stepWork) {
	n := mv.work
	stopped := make(chan struct{})
	mv.stopWork = sync.OnceFunc(func() { close(stopped) })
	rpc.Await(d.endpoint, func(ctx context.Context) (move.Result, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() { // ends with the work
			select {
			case <-stopped:
				cancel()
			case <-ctx.Done():
			}
		}()
		return work(ctx)
	}, func(result move.Result, err error) {
		if mv.work == n {
			d.stepEnded(r, mv, result, err)
		}
	})
}

func (d *Dispatcher) stepEnded(r *jobManagerRunner, mv *jobMove, result move.Result, err error) {
	if err != nil {
		d.drive(r, mv, mv.core.Failed(time.Now(), err))
		return
	}
	d.drive(r, mv, mv.core.Succeeded(time.Now(), result))
}

// workOf returns the work for a step that does not modify the runner.
func (d *Dispatcher) workOf(r *jobManagerRunner, mv *jobMove, step move.Step) stepWork {
	master, from, halts := movable(mv.master), mv.core.From(), mv.core.Halts()
	next := jobmasterapi.Switch{
		ID: mv.switchID(), Job: d.cfg.Anchor(mv.to), Upgrade: mv.kind == move.Upgrade,
		Leaves: mv.core.Leaves(), Recovers: mv.route == move.Recover,
	}
	request := &pb.TriggerCheckpointRequest{
		TriggerId: fmt.Sprintf("%s%d-%s", mv.kind, mv.work, mv.trigger), Kind: string(checkpoint.Periodic), Final: !halts,
	}
	if mv.refill != nil {
		next.Joined, next.Provisional = mv.refill.joinedFolder(master), mv.refill.plan.Provisional()
	}
	installation := r.record.staged.Load()
	spare := r.adaptation.decision.Spare
	return func(ctx context.Context) (result move.Result, err error) {
		var at scheduler.CheckpointOperation
		switch step {
		case move.Inspecting:
			if result.Slots, err = d.fixedSlots(ctx, spare); err == nil {
				result.Job, err = inspect(ctx, master)
			}
			if err == nil {
				result.Job.Restores, err = master.RestorePoint(ctx)
			}
			if err == nil && d.cfg.Destination != nil {
				result.Leaves, err = d.outsideDestination(ctx, master, mv.to)
			}
		case move.Checkpointing:
			at, err = master.TakeCheckpoint(ctx, request)
		case move.Verifying:
			err = d.verify(ctx, master, &mv.moveTarget, from.Location, halts)
			err = errors.Join(err, d.checkTopicsOfMove(ctx, &mv.moveTarget)) // One flag consents to both.
		case move.Filling:
			err = d.fill(ctx, mv.refill)
		case move.Joining:
			if result.Checkpoint, err = master.RestorePoint(ctx); err == nil {
				err = d.join(ctx, mv.refill, result.Checkpoint, next.Joined, request.GetTriggerId())
			}
			return result, err
		case move.Reconciling:
			err = d.awaitReconciled(ctx, master, from, func() { d.endpoint.Run(func() { d.dismissFilling(mv.refill) }) })
		case move.Reserving:
			err = master.Reserve(ctx, next)
		case move.Preparing:
			err = master.Prepare(ctx, next)
		case move.Preloading:
			result.Preloaded, err = master.Preload(ctx, next)
		case move.Halting:
			at, err = master.Halt(ctx, next.ID)
		case move.Suspending:
			err = master.Suspend(ctx)
		case move.Discarding:
			select {
			case <-master.Done():
			case <-ctx.Done():
			}
			err = master.Close()
		case move.Closing:
			err = master.Close()
		case move.OnTrial:
			err = master.Settled(ctx)
		case move.Storing:
			err = r.record.install(ctx, installation)
		default:
			panic("dispatcher: no work for " + step.String())
		}
		result.Checkpoint = move.Checkpoint{ID: at.Checkpoint, Location: at.Location}
		return result, err
	}
}

// installation returns the registry write that commits a move.
func (d *Dispatcher) installation(r *jobManagerRunner, mv *jobMove) *installation {
	return &installation{
		change: func(job *pb.RegisteredJob) {
			mv.store(job)
			r.changes.writeInto(job, mv.change)
		},
		key: operationKey(r.id.Bytes(), mv.trigger), outcome: operationToProto(mv.outcome(nil, d.now())), now: d.now,
	}
}

// startSuccessor starts a new JobMaster that restores from the latest checkpoint.
func (d *Dispatcher) startSuccessor(r *jobManagerRunner, mv *jobMove, job *graph.JobGraph, trial bool) {
	n, old := mv.work, mv.master
	r.master, mv.end = nil, nil
	r.masters++ // Successor increments the run number in the same way
	succeed := func(job *graph.JobGraph) (JobMaster, error) { return d.cfg.Successor(old, job, trial) }
	rpc.Await(d.endpoint, func(context.Context) (JobMaster, error) {
		m, err := startMaster(succeed, d.cfg.Anchor(job))
		if err == nil {
			d.unadopted.Store(m, true)
		}
		return m, err
	}, func(m JobMaster, err error) {
		switch {
		case mv.work == n && err == nil:
			mv.master = m
			d.adopt(r, m, job)
			fallthrough
		case mv.work == n:
			d.stepEnded(r, mv, move.Result{}, err)
		case err == nil: // the job was recovered meanwhile
			rpc.Await(d.endpoint, func(context.Context) (struct{}, error) { return struct{}{}, m.Close() },
				func(struct{}, error) { d.unadopted.Delete(m) })
		}
	})
}

// recoverMoved replaces the JobMaster during a move. The move succeeded if the registry then holds the new graph.
func (d *Dispatcher) recoverMoved(r *jobManagerRunner, mv *jobMove) {
	fault := errors.New("its " + string(mv.kind) + " stalled")
	if mv.end != nil && mv.end.err != nil {
		fault = mv.end.err
	}
	mv.end = nil
	d.replace(r, mv.master, fault, func(err error) {
		d.stepEnded(r, mv, move.Result{Stored: r.record.holds(mv.store)}, err)
	})
}

// observe passes the job's current status to a move that waits for a checkpoint.
func (d *Dispatcher) observe(r *jobManagerRunner, mv *jobMove) {
	n, master := mv.work, mv.master
	rpc.Await(d.endpoint, func(ctx context.Context) (move.Job, error) { return inspect(ctx, master) },
		func(job move.Job, err error) {
			if err == nil && mv.work == n { // on error, the step itself reports the problem
				d.drive(r, mv, mv.core.Observed(time.Now(), job))
			}
		})
}

// fixedSlots counts the slots of a cluster that cannot get more. It returns nil for any other. The spare
// slots of adaptive jobs count as free, because those give them up.
func (d *Dispatcher) fixedSlots(ctx context.Context, spare int) (fixed *move.Slots, err error) {
	n := SlotCount{More: true}
	if d.cfg.Slots != nil {
		n, err = d.cfg.Slots(ctx)
	}
	if !n.More {
		fixed = &move.Slots{Total: n.Total, Free: n.Free + spare}
	}
	return fixed, err
}

// outsideDestination returns the job's TaskManagers that Config.Destination does not list.
func (d *Dispatcher) outsideDestination(
	ctx context.Context, master JobMaster, next *graph.JobGraph,
) (outside []core.ResourceID, _ error) {
	destination, err := d.cfg.Destination(ctx, next)
	if destination == nil || err != nil {
		return nil, err
	}
	job, err := master.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range job.Vertices {
		for _, s := range v.Subtasks {
			on := s.Current.Resource
			if on != "" && !slices.Contains(destination, on) && !slices.Contains(outside, on) {
				outside = append(outside, on)
			}
		}
	}
	return outside, nil
}

func inspect(ctx context.Context, master JobMaster) (move.Job, error) {
	snapshot, err := master.Snapshot(ctx)
	if err != nil {
		return move.Job{}, err
	}
	job := move.Job{Status: snapshot.Status, Restarts: snapshot.Restarts, Waiting: snapshot.Waiting}
	for v, vertex := range snapshot.Vertices {
		for i, s := range vertex.Subtasks {
			name := fmt.Sprintf("%s (%d/%d)", snapshot.Graph.Vertices[v].Name, i+1, len(vertex.Subtasks))
			job.Tasks = append(job.Tasks, move.Task{Name: name, State: s.Current.State, IO: s.Current.IO})
		}
	}
	all, err := master.Checkpoints(ctx)
	if err != nil {
		return job, err
	}
	latest := all.Latest.Completed
	if s := all.Latest.Savepoint; latest == nil || s != nil && s.ID > latest.ID {
		latest = s
	}
	if latest != nil && latest.Final {
		job.Latest = move.Checkpoint{ID: latest.ID, Location: latest.Path}
		job.Took = time.Duration(latest.Duration) * time.Millisecond
	}
	return job, nil
}

// verify checks that the target graph can restore a checkpoint, or the newer checkpoint that has subsumed it.
func (d *Dispatcher) verify(ctx context.Context, master JobMaster, t *moveTarget, location string, halts bool) error {
	meta, err := checkpoint.Read(ctx, d.cfg.Storage, location)
	for core.KindOf(err) == core.NotFound {
		all, unknown := master.Checkpoints(ctx)
		if unknown != nil || all.Latest.Completed == nil || all.Latest.Completed.Path == location {
			break
		}
		location = all.Latest.Completed.Path
		meta, err = checkpoint.Read(ctx, d.cfg.Storage, location)
	}
	if err != nil {
		return err
	}
	if t.refill != nil {
		return t.refill.plan.Verify(meta.CheckpointMetadata)
	}
	terms := change.Terms{Consent: t.to.Restore.AllowNonRestored, Halts: halts, Rollback: t.rollback}
	v, err := change.Judge(meta.CheckpointMetadata, t.to, terms)
	return cmp.Or(err, v.Refusal)
}
