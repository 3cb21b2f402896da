package dispatcher

import (
	"context"
	"errors"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/scheduler"
)

// confirmScale records the success of a rescale that changes nothing, so that a script can declare a parallelism
// repeatedly. It leaves the Adapter's moves alone, since those keep what a client has asked for.
func (d *Dispatcher) confirmScale(ctx context.Context, op string, job []byte, trigger string) error {
	r, a, err := d.find(ctx, op, job)
	if err != nil {
		return err
	}
	if a != nil {
		return ended(op, a)
	}
	_, err = rpc.Call(ctx, d.endpoint, func() (struct{}, error) {
		_, known := r.moves[trigger]
		switch {
		case known:
			return struct{}{}, nil
		case r.move != nil && !r.move.own && !r.moves[r.move.trigger].Done:
			return struct{}{}, core.E(op, core.Conflict, r.id.String(), errors.New("the job is being changed already"))
		case r.moves == nil:
			r.moves = map[string]scheduler.CheckpointOperation{}
		}
		r.moves[trigger] = scheduler.CheckpointOperation{Kind: string(move.Rescale), Done: true}
		return struct{}{}, nil
	})
	if err != nil {
		return err
	}
	return d.beginOperation(ctx, operationKey(job, trigger), "", d.outcomeOfJob(job, trigger))
}
