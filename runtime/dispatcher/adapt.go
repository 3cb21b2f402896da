package dispatcher

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// SlotWatcher shows the slots of the cluster. The ResourceManager is one.
type SlotWatcher interface {
	Inventory(context.Context) (slots.Inventory, error)
	// Changed receives a value after the Inventory has changed.
	Changed() <-chan struct{}
	// Wish asks for free slots; see slots.Manager.Wish.
	Wish(slots int)
}

// adaptPause lets the events of one cause, such as the loss of a machine, lead to one decision.
const adaptPause = 20 * time.Millisecond

// adaptation carries out the decisions of a scheduler.Adapter. It belongs to the main goroutine.
type adaptation struct {
	core     scheduler.Adapter
	cluster  slots.Inventory // of the latest decision
	wish     int
	due      bool // a decision is under way
	outdated bool // something has changed since it asked for the slots
	stopTick func()
}

// jobAdaptation is the part of that for one job.
type jobAdaptation struct {
	condition scheduler.Condition
	decision  scheduler.Decision

	rollsOut, rolledOut bool // see DrainOutdated
	refillRequests      int  // see stopGrowth

	of         *graph.JobGraph // from which the rest was derived
	adaptivity scheduler.Adaptivity
	bounds     scheduler.Bounds
	obstacle   string // why a job that should adapt cannot
}

// conditionObserver passes the conditions of a job's JobMasters to the main goroutine.
type conditionObserver struct {
	d *Dispatcher
	r *jobManagerRunner
}

func (o conditionObserver) Observe(c scheduler.Condition) {
	o.d.endpoint.Run(func() {
		if c.Crashes > o.r.adaptation.condition.Crashes {
			o.d.adaptation.core.Crashed(time.Now(), o.r.id)
		}
		o.r.adaptation.condition = c
		if o.r.changes.Observe(time.Now(), c.Steady) {
			o.d.storeChanges(o.r)
		}
		o.d.adaptSoon()
	})
}

// watchSlots decides again after each change of the slots, until the endpoint is closed.
func (d *Dispatcher) watchSlots() {
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		for {
			select {
			case <-d.cfg.Cluster.Changed():
				d.endpoint.Run(d.adaptSoon)
			case <-ctx.Done():
				return struct{}{}, nil
			}
		}
	}, func(struct{}, error) {})
}

func (d *Dispatcher) adaptSoon() {
	a := &d.adaptation
	a.outdated = true
	if a.due || d.cfg.Cluster == nil {
		return
	}
	a.due = true
	d.endpoint.After(adaptPause, func() {
		a.outdated = false
		rpc.Await(d.endpoint, d.cfg.Cluster.Inventory, func(cluster slots.Inventory, err error) {
			a.due = false
			if err != nil || d.shuttingDown { // an error means that the leader session is ending
				return
			}
			d.adapt(cluster)
			if a.outdated {
				d.adaptSoon()
			}
		})
	})
}

func (d *Dispatcher) adapt(cluster slots.Inventory) {
	a := &d.adaptation
	a.cluster = cluster
	runners := slices.SortedFunc(maps.Values(d.runners), func(a, b *jobManagerRunner) int {
		return cmp.Or(a.submitted.Compare(b.submitted), bytes.Compare(a.id[:], b.id[:]))
	})
	claims := make([]scheduler.Claim, len(runners))
	for i, r := range runners {
		claims[i] = d.claimOf(r)
	}
	decisions := a.core.Decide(time.Now(), cluster, claims)
	for i, r := range runners {
		v := decisions.Jobs[i]
		// A slot may have been under way, and a new JobMaster does not know that it is to stand back.
		h := cluster.Jobs[r.id]
		if r.master != nil && (v.StandsBack != r.adaptation.decision.StandsBack || v.StandsBack && h.Needed+h.Held > 0) {
			movable(r.master).StandBack(v.StandsBack)
		}
		r.adaptation.decision = v
		switch v.Action {
		case scheduler.Move, scheduler.Recover:
			d.beginOwnMove(r, v)
		case scheduler.Supersede:
			d.supersede(r, v.Reason)
		case scheduler.Stay:
		}
		if mv, at := r.move, cluster.Jobs[r.id].Hurry; mv != nil && !at.IsZero() {
			mv.core.Hurry(at)
			d.drive(r, mv, nil)
		}
	}
	if cluster.OnDemand && a.wish != decisions.Wish {
		a.wish = decisions.Wish
		d.cfg.Cluster.Wish(a.wish)
	}
	if a.stopTick != nil {
		a.stopTick()
	}
	if !decisions.Next.IsZero() {
		a.stopTick = d.endpoint.After(time.Until(decisions.Next), d.adaptSoon)
	}
}

func (d *Dispatcher) claimOf(r *jobManagerRunner) scheduler.Claim {
	c := scheduler.Claim{Job: r.id, Has: scheduler.SlotsOf(r.job), Movable: canMove(r.job)}
	if r.master != nil && r.final == nil && !r.cancel.Load() {
		c.Condition = r.adaptation.condition
	}
	job := r.job
	if mv := r.move; mv != nil {
		job = mv.to
		c.Move = &scheduler.Moving{
			Slots: scheduler.SlotsOf(mv.to), Leaves: mv.core.Leaves() != nil, Own: mv.own,
			Planned: mv.kind == move.Rescale, Certain: !mv.core.Supersedable(),
		}
	}
	j := d.adaptationOf(r, job)
	c.Adaptivity, c.Bounds = j.adaptivity, j.bounds
	c.RollsOut, c.AwaitsRefill = j.rollsOut && !j.rolledOut, j.refillRequests > 0
	return c
}

// canMove reports whether a job resumes from checkpoints, and is not part of another job's move.
func canMove(job *graph.JobGraph) bool {
	return !job.Config.Staged() && !job.Dormant && job.RefillOf == core.JobID{}
}

// adaptationOf returns the job's adaptation, with the settings and bounds of a graph.
func (d *Dispatcher) adaptationOf(r *jobManagerRunner, job *graph.JobGraph) *jobAdaptation {
	j := &r.adaptation
	if j.of == job {
		return j
	}
	j.of, j.adaptivity, j.bounds, j.obstacle = job, scheduler.Adaptivity{}, scheduler.Bounds{}, ""
	if d.cfg.Adaptivity != nil && canMove(job) {
		j.adaptivity = d.cfg.Adaptivity(job)
	}
	if j.adaptivity.Enabled && !rescale.Follows(job) {
		j.adaptivity = scheduler.Adaptivity{}
		j.obstacle = "it keeps its parallelism, because its program is of a release before 0.6.0: rebuild and upgrade it"
	}
	if j.adaptivity.Enabled {
		j.bounds = scheduler.BoundsOf(job, rescale.Ranges(job), j.adaptivity.Reactive)
	}
	return j
}

// scheduling says what the scheduler waits for, or why the job has fewer slots than it could use.
func (r *jobManagerRunner) scheduling() string {
	if mv := r.move; mv != nil && mv.own {
		return mv.core.Step().String() + ", because " + mv.reason
	}
	return cmp.Or(r.adaptation.decision.Reason, r.adaptation.obstacle)
}

// lacksSlots reports whether the job waits for slots that the cluster does not have for it.
func (d *Dispatcher) lacksSlots(r *jobManagerRunner) bool {
	h := d.adaptation.cluster.Jobs[r.id]
	return r.adaptation.condition.Enough > 0 && (h.Needed > h.Held+h.Leaving || r.adaptation.decision.StandsBack)
}

// fitted returns the graph with which an adaptive job can run at once, after a client has asked for this one. In a
// refill, it must fit beside the running graph.
func (d *Dispatcher) fitted(r *jobManagerRunner, next *graph.JobGraph, refills bool) (*graph.JobGraph, error) {
	j, cluster := d.adaptationOf(r, next), &d.adaptation.cluster
	if !j.adaptivity.Enabled {
		return next, nil
	}
	room := j.decision.Room + cluster.Jobs[r.id].Leaving
	if !d.lacksSlots(r) { // A new leader may not know its slots yet.
		room = max(room+cluster.Startable, scheduler.SlotsOf(r.job))
	}
	if refills { // The filling job keeps its slots while a job that grows reserves more, so growth needs them twice.
		has := scheduler.SlotsOf(r.job)
		room = min(d.roomBeside(r)+cluster.Startable, max(has, (has+cluster.Free+cluster.Startable)/2))
	}
	if j.adaptivity.Reactive { // what it has is its share, and growing beyond that is the Adapter's decision
		room = min(room, max(scheduler.SlotsOf(r.job), scheduler.SlotsOf(next)))
	}
	return rescale.Apply(next, j.bounds.Fit(room))
}

// leavable returns the TaskManagers that a job leaves in a move.
func leavable(cluster *slots.Inventory, target *moveTarget) []core.ResourceID {
	next, needs := target.to, scheduler.SlotsOf(target.to)
	if !canMove(next) && cluster.Outdated.Held[next.ID] == 0 { // A staged job finishes on a draining TaskManager.
		return nil
	}
	if target.route == move.Refill { // The filling job takes as many.
		needs *= 2
	}
	return cluster.Leavable(next.ID, needs)
}

// beginOwnMove begins a move that no client has asked for.
func (d *Dispatcher) beginOwnMove(r *jobManagerRunner, v scheduler.Decision) {
	next, err := r.job, error(nil)
	if j := d.adaptationOf(r, r.job); j.adaptivity.Enabled {
		next, err = rescale.Apply(r.job, j.bounds.Fit(v.Slots))
	}
	var target moveTarget
	if err == nil {
		target, err = rescaleTo(r, next, v.Action == scheduler.Recover)
	}
	if err != nil {
		d.adaptation.core.Moved(time.Now(), r.id, err)
		d.adaptSoon()
		return
	}
	target.own, target.reason, target.rollsOut = true, v.Reason, v.RollsOut
	d.log.Info("job adapts to the slots", logJob, r.id, "slots", v.Slots, "reason", v.Reason)
	d.startMove(r, target, core.NewJobID().String(), &d.adaptation.cluster)
}

// supersede gives up the job's move, if that is still possible.
func (d *Dispatcher) supersede(r *jobManagerRunner, why string) {
	if mv := r.move; mv.core.Supersedable() {
		mv.superseded = true
		d.drive(r, mv, mv.core.Supersede(time.Now(), errors.New(why)))
	}
}
