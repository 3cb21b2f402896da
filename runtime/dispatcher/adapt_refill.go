package dispatcher

import (
	"context"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/scheduler"
)

// releasePatience is how long the slots that a job has given up may take to become free.
const releasePatience = 5 * time.Second

// roomBeside is the number of slots that a second job could get without this one's.
func (d *Dispatcher) roomBeside(r *jobManagerRunner) int {
	return d.adaptation.cluster.Free + r.adaptation.decision.Spare
}

// stopGrowth keeps a job from growing into the room for its refill, until resume is called.
func (d *Dispatcher) stopGrowth(r *jobManagerRunner) (resume func()) {
	d.endpoint.Run(func() { r.adaptation.refillRequests++ })
	return func() {
		d.endpoint.Run(func() {
			r.adaptation.refillRequests--
			d.adaptSoon()
		})
	}
}

// makeRoomForRefill shrinks an adaptive job to half of the slots that it could have, unless the refill to the next graph
// fits beside it anyway. If that fails, the refill itself tells that slots are missing.
func (d *Dispatcher) makeRoomForRefill(ctx context.Context, r *jobManagerRunner, next *graph.JobGraph) error {
	if err := d.awaitOwnMove(ctx, opUpgrade, r); err != nil { // It may be a growth that takes the room.
		return err
	}
	var half int
	over, err := rpc.Call(ctx, d.endpoint, func() (chan struct{}, error) {
		if r.move != nil || r.master == nil || !r.adaptation.condition.Steady || d.adaptation.cluster.OnDemand {
			return nil, nil
		}
		leastNext, mostNext := d.adaptationOf(r, next).bounds.Slots()
		j, has := d.adaptationOf(r, r.job), scheduler.SlotsOf(r.job)
		least, _ := j.bounds.Slots()
		half = (has + d.roomBeside(r)) / 2
		if !j.adaptivity.Enabled || d.roomBeside(r) >= min(has, mostNext) || half < max(least, leastNext) {
			return nil, nil
		}
		d.beginOwnMove(r, scheduler.Decision{Action: scheduler.Move, Slots: half, Reason: "it makes room for its refill"})
		if r.move == nil {
			return nil, nil
		}
		return r.move.over, nil
	})
	if over == nil {
		return err
	}
	select {
	case <-over:
	case <-d.closing:
	case <-ctx.Done():
		return rpc.ContextError(ctx, opUpgrade, r.id.String())
	}
	for until := time.Now().Add(releasePatience); time.Now().Before(until); {
		free, err := rpc.Call(ctx, d.endpoint, func() (bool, error) { return d.roomBeside(r) >= half, nil })
		if free || err != nil {
			return err
		}
		if err := retry.Sleep(ctx, adaptPause); err != nil {
			return err
		}
	}
	return nil
}
