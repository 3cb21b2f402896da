package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// movable returns m as the interface that moves a running job to another job graph, in a rescale or an upgrade. If m
// does not implement it, basicMaster supplies the missing methods.
func movable(m JobMaster) jobmasterapi.Movable {
	if full, ok := m.(jobmasterapi.Movable); ok {
		return full
	}
	return basicMaster{m}
}

// basicMaster adapts a JobMaster from outside this module. A move then prepares nothing and cancels the tasks.
type basicMaster struct{ JobMaster }

func (basicMaster) Reserve(context.Context, jobmasterapi.Switch) error { return nil }
func (basicMaster) Prepare(context.Context, jobmasterapi.Switch) error { return nil }
func (basicMaster) Abandon(string)                                     {}
func (basicMaster) Interrupt(string, error)                            {}
func (basicMaster) StandBack(bool)                                     {}
func (basicMaster) Show(*graph.JobGraph)                               {}
func (basicMaster) Unaligned() bool                                    { return false }

func (basicMaster) CheckpointFolder() string { return "" }

func (basicMaster) RestorePoint(context.Context) (move.Checkpoint, error) {
	return move.Checkpoint{}, nil
}

func (basicMaster) Preload(context.Context, jobmasterapi.Switch) (move.Preloaded, error) {
	return move.Preloaded{}, errors.ErrUnsupported
}

// HandOver is the one method of a move that a JobMaster outside this module can have.
func (m basicMaster) HandOver(job *graph.JobGraph, trial bool) (JobMaster, error) {
	own, ok := m.JobMaster.(interface {
		HandOver(*graph.JobGraph, bool) (JobMaster, error)
	})
	if !ok {
		return nil, core.E("succeed job master", core.Internal, job.ID.String(),
			fmt.Errorf("a %T has no successor", m.JobMaster))
	}
	return own.HandOver(job, trial)
}

func (basicMaster) MoveLimits() move.Limits {
	return move.Limits{Step: 5 * time.Minute, Slots: 5 * time.Minute}
}

func (basicMaster) Halt(context.Context, string) (scheduler.CheckpointOperation, error) {
	return scheduler.CheckpointOperation{}, errors.ErrUnsupported
}

func (m basicMaster) TakeCheckpoint(
	ctx context.Context, in *pb.TriggerCheckpointRequest,
) (o scheduler.CheckpointOperation, err error) {
	err = m.Trigger(ctx, in)
	for backoff := retry.NewBackoff(pollMin, pollMax); err == nil && !o.Done; {
		if err = backoff.Wait(ctx); err == nil {
			o, err = m.CheckpointOperation(ctx, in.GetTriggerId())
		}
	}
	if err == nil && o.Failure != nil {
		err = core.E("take checkpoint", core.Unavailable, in.GetTriggerId(), errors.New(o.Failure.Message))
	}
	return o, err
}
