package dispatcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// moveTarget is the immutable goal of a move: a rescale, an upgrade or a rollback.
type moveTarget struct {
	kind     move.Kind
	route    move.Route
	to       *graph.JobGraph
	version  *pb.JobVersion          // of `to`, in an upgrade
	script   string                  // the digest of that version's, for a SQL job
	store    func(*pb.RegisteredJob) // makes `to` the stored graph
	refill   *jobRefill              // nil unless the upgrade rebuilds state with a refill
	rollback bool
	reason   string // why it moves; "" if a user has asked for it
	own      bool   // the Adapter has asked for it
	rollsOut bool   // it has done so for a rollout
}

// plainRoute returns the route of a job's move that has no reason for another one.
func plainRoute(job *graph.JobGraph) move.Route {
	if job.Config.Staged() {
		return move.Rerun
	}
	return move.Planned
}

// jobMove executes the effects of the move.Move state machine. It belongs to the main goroutine.
type jobMove struct {
	moveTarget
	trigger    string
	change     int // its number in the job's history
	from       *graph.JobGraph
	core       *move.Move
	superseded bool
	over       chan struct{} // closed when it is released

	preloaded    int64  // bytes of state that the new workers had loaded when the old tasks stopped
	notPreloaded string // why some was not

	master   JobMaster // the latest JobMaster, kept even after runner.master is cleared
	end      *masterEnd
	work     int    // incremented for each step, so that results of earlier steps are ignored
	stopWork func() // cancels the current step
	stopTick func()
}

// switchID names the current attempt to switch. A JobMaster would answer a repeated ID with the earlier outcome.
func (mv *jobMove) switchID() string {
	if n := mv.core.Retries(); n > 0 {
		return fmt.Sprint(mv.trigger, "-", n)
	}
	return mv.trigger
}

// beginMove starts the move that plan returns on the main goroutine, unless the trigger ID is known already.
func (d *Dispatcher) beginMove(
	ctx context.Context, op string, job []byte, trigger string, plan func(*jobManagerRunner) (moveTarget, error),
) error {
	if trigger == "" {
		return core.E(op, core.Invalid, "", errors.New("a trigger id must be given"))
	}
	r, a, err := d.find(ctx, op, job)
	if err != nil {
		return err
	}
	if a != nil {
		return ended(op, a)
	}
	key := operationKey(job, trigger)
	if before, err := d.registered(ctx, key); err != nil || before != nil {
		return err
	}
	if err := d.awaitOwnMove(ctx, op, r); err != nil {
		return err
	}
	var cluster slots.Inventory // The client may know of TaskManagers that the Adapter has not seen yet.
	if d.cfg.Cluster != nil {
		if cluster, err = d.cfg.Cluster.Inventory(ctx); err != nil {
			return err
		}
	}
	_, err = rpc.Call(ctx, d.endpoint, func() (struct{}, error) {
		if _, known := r.moves[trigger]; known {
			return struct{}{}, nil
		}
		refused := func(kind core.Kind, why string) (struct{}, error) {
			return struct{}{}, core.E(op, kind, r.id.String(), errors.New(why))
		}
		switch {
		case r.master == nil:
			return struct{}{}, starting(op, r)
		case r.final != nil:
			return refused(core.Conflict, "the job has ended")
		case r.job.RefillOf != core.JobID{}:
			return refused(core.Conflict, "it only fills the state for a refill of job "+r.job.RefillOf.String())
		case r.move != nil && r.move.refill != nil:
			return refused(core.Conflict, "the job is being refilled")
		case r.move != nil:
			return refused(core.Conflict, "the job is being "+string(r.move.kind)+"d already")
		case d.shuttingDown:
			return refused(core.Unavailable, "the cluster is shutting down")
		}
		target, err := plan(r)
		if err != nil {
			return struct{}{}, err
		}
		if target.to.ID != r.id {
			return refused(core.Invalid, "the graph is that of another job, "+target.to.ID.String())
		}
		to := d.cfg.Anchor(target.to)
		if err := cmp.Or(d.cfg.Locations.Checkpoint(to), d.cfg.Locations.Submission(to)); err != nil {
			return refused(core.Invalid, err.Error())
		}
		d.startMove(r, target, trigger, &cluster)
		return struct{}{}, nil
	})
	if err != nil {
		return err
	}
	return d.beginOperation(ctx, key, "", d.outcomeOfJob(job, trigger))
}

// awaitOwnMove makes way for a client's move. One that the Adapter has begun is given up while the tasks still run.
func (d *Dispatcher) awaitOwnMove(ctx context.Context, op string, r *jobManagerRunner) error {
	over, err := rpc.Call(ctx, d.endpoint, func() (chan struct{}, error) {
		mv := r.move
		if mv == nil || !mv.own {
			return nil, nil
		}
		if mv.core.Step().LeavesJobRunning() {
			d.supersede(r, "a client has asked for another change")
		}
		return mv.over, nil
	})
	if over == nil {
		return err
	}
	select {
	case <-over:
	case <-d.closing:
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, r.id.String())
	}
	return nil
}

func (d *Dispatcher) startMove(r *jobManagerRunner, target moveTarget, trigger string, cluster *slots.Inventory) {
	mv := &jobMove{
		moveTarget: target, trigger: trigger, from: r.job, master: r.master, stopWork: func() {}, stopTick: func() {},
		over: make(chan struct{}),
	}
	if r.moves == nil {
		r.moves = map[string]scheduler.CheckpointOperation{}
	}
	r.move, r.moves[trigger] = mv, scheduler.CheckpointOperation{Kind: string(mv.kind)}
	d.recount(r)
	m, full := r.master.(jobmasterapi.Movable)
	needs := scheduler.SlotsOf(mv.to)
	if mv.to.Config.Staged() { // it runs on what there is
		needs = 1
	}
	has := scheduler.SlotsOf(mv.from)
	if mv.from.Dormant {
		has = 0
	}
	var effects []move.Effect
	mv.core, effects = move.Begin(time.Now(), move.Plan{
		Kind: mv.kind, Route: mv.route, Job: r.id, Has: has, Needs: needs, Dormant: mv.from.Dormant,
		// A backpressured job with unaligned checkpoints waits for an aligned one only to keep its records in order.
		Halts:      full && (mv.kind == move.Upgrade || !m.Unaligned() || rescale.MustDrain(mv.from, mv.to)),
		DropsState: mv.to.Restore.AllowNonRestored, Limits: movable(r.master).MoveLimits(),
		Leaves: leavable(cluster, &target), Preloads: full,
	})
	d.changeBegins(r, mv)
	d.adaptSoon()
	d.drive(r, mv, effects)
}

// drive carries out effects, and sets the timer for the next ones.
func (d *Dispatcher) drive(r *jobManagerRunner, mv *jobMove, effects []move.Effect) {
	if r.move != mv {
		return // the move has already ended
	}
	r.setSwitching(mv.core.Between())
	p := mv.core.Preloaded()
	if p.Skipped != mv.notPreloaded {
		d.log.Info("state is loaded only after the tasks have stopped", logJob, r.id, "cause", p.Skipped)
	}
	mv.preloaded, mv.notPreloaded = p.Bytes, p.Skipped
	mv.stopTick()
	if at, ok := mv.core.NextTick(); ok {
		mv.stopTick = d.endpoint.After(time.Until(at), func() { d.drive(r, mv, mv.core.Tick(time.Now())) })
	}
	for _, e := range effects {
		switch e := e.(type) {
		case move.Run:
			r.changeAdvances(mv, e.Step)
			d.runStep(r, mv, e.Step)
		case move.Observe:
			d.observe(r, mv)
		case move.Interrupt:
			movable(mv.master).Interrupt(mv.switchID(), e.Cause)
		case move.Abandon:
			movable(mv.master).Abandon(mv.switchID())
		case move.Dismiss:
			d.dismissFilling(mv.refill)
		case move.Warn:
			d.log.Warn("the "+string(mv.kind)+" waits for the registry", logJob, r.id, "error", e.Cause)
		case move.Report:
			d.reportMove(r, mv, e.Failure)
		case move.Release:
			d.releaseMove(r, mv)
		default:
			panic(fmt.Sprintf("dispatcher: unknown effect %T", e))
		}
	}
}

// movedMasterEnded tells a move that its JobMaster has ended.
func (d *Dispatcher) movedMasterEnded(r *jobManagerRunner, mv *jobMove, ended masterEnd) {
	mv.end = &ended
	end := move.End{Cause: ended.err, Passed: ended.passed, Broken: d.replaceable(r, ended.err)}
	if final := ended.final; ended.err == nil {
		end.Status = final.Status
		if final.Failure != nil {
			end.Cause = errors.New(final.Failure.Message)
		}
	}
	d.drive(r, mv, mv.core.Ended(time.Now(), end))
}

// outcome builds the result that clients see for a finished move.
func (mv *jobMove) outcome(failure error, now time.Time) scheduler.CheckpointOperation {
	from := mv.core.From()
	o := scheduler.CheckpointOperation{Kind: string(mv.kind), Done: true, Checkpoint: from.ID, Location: from.Location}
	if failure != nil {
		f := scheduler.FailureOf(failure, now)
		o.Failure = &f
	}
	return o
}

func (d *Dispatcher) reportMove(r *jobManagerRunner, mv *jobMove, failure error) {
	r.moves[mv.trigger] = mv.outcome(failure, d.now())
	d.changeReported(r, mv)
	if mv.own && !mv.superseded {
		d.adaptation.core.Moved(time.Now(), r.id, failure)
		r.adaptation.rolledOut = r.adaptation.rolledOut || mv.rollsOut
	}
	if mv.route == move.Store && failure == nil && r.job == mv.from {
		r.job = mv.to
		movable(mv.master).Show(d.cfg.Anchor(mv.to))
	}
	if failure != nil {
		d.log.Warn("job was not "+string(mv.kind)+"d", logJob, r.id, "error", failure)
	} else {
		d.log.Info("job was "+string(mv.kind)+"d", logJob, r.id, "checkpoint", mv.core.From().ID)
	}
}

func (d *Dispatcher) releaseMove(r *jobManagerRunner, mv *jobMove) {
	mv.work++
	mv.stopWork()
	close(mv.over)
	d.adaptSoon()
	if r.moves[mv.trigger].Done { // else the job ends, and archiveMoves needs the move
		r.record.staged.Store(nil)
		r.move = nil
		d.recount(r)
		if mv.own { // no client knows its trigger ID
			delete(r.moves, mv.trigger)
		}
		if !maps.Equal(serviceEntries(mv.from), serviceEntries(mv.to)) {
			d.releaseServices(r)
		}
	}
	switch {
	case mv.end != nil:
		d.masterEnded(r, mv.end.final, mv.end.err)
	case r.master != nil && (r.cancel.Load() || r.job.Dormant):
		d.cancelMaster(r)
	}
}

// at reports whether the job has a move in progress that is at this step.
func (r *jobManagerRunner) at(step move.Step) bool {
	return r.move != nil && r.move.core.Step() == step
}

// setSwitching records whether the job is between two JobMasters. Clients see it as RESTARTING meanwhile.
func (r *jobManagerRunner) setSwitching(is bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.switching = is
}

// archiveMoves returns a job's final status snapshot with the outcomes of its moves added.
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
	maps.Copy(operations, r.moves)
	out := *final // copied, because other goroutines read it
	out.Versions = &scheduler.JobVersions{Current: r.versions().Current}
	if mv := r.move; mv != nil && !r.moves[mv.trigger].Done {
		var failure error
		if !mv.core.Installed() && !r.record.holds(mv.store) {
			failure = core.E(string(mv.kind)+" job", core.Conflict, r.id.String(), fmt.Errorf("the job is %s", final.Status))
		} else if mv.version != nil {
			out.Versions.Current = *shownVersion(mv.version)
		}
		operations[mv.trigger] = mv.outcome(failure, d.now())
	}
	kept.Operations = operations
	out.Checkpoints = &kept
	return &out
}
