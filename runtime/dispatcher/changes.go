package dispatcher

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/control/changes"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// jobChanges is the history of a job's moves.
type jobChanges struct {
	changes.Log
	// latest is what any write of the history stores, so that the order of those writes does not matter.
	latest atomic.Pointer[changes.Stored]
}

// writeInto puts the history into a job's entry. installed is the change whose graph that entry gets, or 0.
func (c *jobChanges) writeInto(job *pb.RegisteredJob, installed int) {
	job.Changes = c.latest.Load().Over(job.GetChanges(), installed)
}

// storeChanges writes the history in the background. An error means that the job or the leader session has ended.
func (d *Dispatcher) storeChanges(r *jobManagerRunner) {
	r.changes.latest.Store(new(r.changes.Snapshot()))
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, r.record.change(ctx, func(job *pb.RegisteredJob) { r.changes.writeInto(job, 0) })
	}, func(struct{}, error) {})
}

// changeBegins adds a move to the history.
func (d *Dispatcher) changeBegins(r *jobManagerRunner, mv *jobMove) {
	c := scheduler.Change{Reason: mv.reason, Version: int(mv.version.GetNumber())}
	switch {
	case mv.refill != nil:
		c.Kind = changes.Refill
	case mv.rollback:
		c.Kind = changes.Rollback
	case mv.kind == move.Upgrade:
		c.Kind = changes.Upgrade
	case mv.route == move.Store:
		c.Kind = changes.Bounds
	case mv.route == move.Recover && !r.adaptation.condition.Ran:
		c.Kind = changes.Start
	case mv.own && !mv.rollsOut && mv.core.Leaves() != nil:
		c.Kind = changes.Drain
	case mv.route == move.Recover:
		c.Kind = changes.Recovery
	}
	mv.change = r.changes.Begin(time.Now(), c, mv.from, mv.to)
	if mv.route == move.Recover || mv.route == move.Store {
		// It is stored with the graph in a moment, and another write would delay that.
		r.changes.latest.Store(new(r.changes.Snapshot()))
		return
	}
	d.storeChanges(r)
}

// changeAdvances notes the step that a move has entered. The tasks of a staged job never run all at once.
func (r *jobManagerRunner) changeAdvances(mv *jobMove, step move.Step) {
	r.changes.Step(step.String())
	if (step == move.Halting || step == move.Suspending) && canMove(mv.to) {
		r.changes.Pause(time.Now())
	}
}

// changeReported notes the outcome of a move.
func (d *Dispatcher) changeReported(r *jobManagerRunner, mv *jobMove) {
	r.changes.Report(time.Now(), failureText(r.moves[mv.trigger]), mv.preloaded, mv.notPreloaded)
	if mv.route != move.Recover || !mv.core.Installed() { // else the write would delay the start of the tasks
		d.storeChanges(r)
	}
}

func failureText(o scheduler.CheckpointOperation) string {
	if o.Failure == nil {
		return ""
	}
	return o.Failure.Message
}

// archiveChanges adds the history to a job's final snapshot, which has the outcomes of its moves.
func (r *jobManagerRunner) archiveChanges(final *scheduler.ArchivedJob) *scheduler.ArchivedJob {
	if mv := r.move; mv != nil && !r.moves[mv.trigger].Done {
		failure := failureText(final.Checkpoints.Operations[mv.trigger])
		r.changes.Report(time.Now(), failure, mv.preloaded, mv.notPreloaded)
	}
	r.changes.End(time.Now())
	out, all := *final, r.changes.Snapshot() // copied, because other goroutines read it
	out.Changes, out.Rescales = all.Changes, all.Rescales()
	return &out
}
