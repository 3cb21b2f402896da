package jobmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// Suspend cancels the job's tasks and waits for them, but keeps its slots and checkpoints, so that a Successor can
// resume it. An error of kind Conflict means that the job has ended or is ending. Such a job must not resume, because
// the user may already have started another job from its savepoint.
func (m *JobMaster) Suspend(ctx context.Context) error {
	const op = "suspend job"
	_, err := rpc.Call(ctx, m.ep, func() (struct{}, error) {
		if m.seat.Next().Recovers { // A stop would wait for tasks that cannot run, and so keep the job from recovering.
			m.checkpoints.run(m.checkpoints.core.RefuseWaiting(time.Now(), errRescaled))
		}
		if err := m.suspendable(op); err != nil {
			return struct{}{}, err
		}
		m.applySeat(m.seat.Suspend())
		return struct{}{}, nil
	})
	if err != nil {
		return err
	}
	return m.awaitSuspension(ctx, op)
}

// suspendable returns an error if the job has ended or is about to end.
func (m *JobMaster) suspendable(op string) error {
	switch s := m.exec.Status(); {
	case s.Terminal():
		return m.hasEnded(op)
	case s == core.JobCancelling, s == core.JobFailing:
		return core.E(op, core.Conflict, m.cfg.Job.ID.String(), fmt.Errorf("the job is %s", s))
	case m.checkpoints.core.Ending(), m.savepoints.ending != "":
		return core.E(op, core.Conflict, m.cfg.Job.ID.String(), errors.New("the job is to end with a savepoint"))
	case m.exec.Committing():
		return core.E(op, core.Conflict, m.cfg.Job.ID.String(), errors.New("the job has finished and commits its output"))
	case m.cfg.Job.Config.Staged() && m.takeover != nil: // the takeover may find that the job is committing
		return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New("the job is being taken over: ask again"))
	}
	return nil
}

// Halt implements jobmasterapi.Movable.
func (m *JobMaster) Halt(ctx context.Context, id string) (o scheduler.CheckpointOperation, err error) {
	const op = "halt job"
	_, err = rpc.Call(ctx, m.ep, func() (struct{}, error) {
		if err := m.suspendable(op); err != nil {
			return struct{}{}, err
		}
		if m.checkpoints.readers > 0 && m.seat.Next().Upgrade { // The next workers may be unable to read layers.
			m.checkpoints.core.Preloading(false)
		}
		request := checkpoint.Request{ID: haltTrigger(id), Kind: checkpoint.Periodic, Halt: true}
		effects, err := m.checkpoints.core.Request(time.Now(), request)
		m.checkpoints.run(effects)
		return struct{}{}, err
	})
	if err != nil {
		return o, err
	}
	if o, err = m.awaitOperation(ctx, op, haltTrigger(id)); err != nil {
		return o, err
	}
	return o, m.awaitSuspension(ctx, op)
}

func haltTrigger(id string) string { return "halt-" + id }

// Interrupt implements jobmasterapi.Movable.
func (m *JobMaster) Interrupt(id string, cause error) {
	m.ep.Run(func() {
		if !m.exec.Status().Terminal() {
			m.applySeat(m.seat.Interrupt(id, cause))
		}
	})
}

// MoveLimits implements jobmasterapi.Movable.
func (m *JobMaster) MoveLimits() move.Limits {
	return move.Limits{Step: m.cfg.RescaleTimeout, Slots: m.cfg.SlotRequestTimeout}
}

// Unaligned implements jobmasterapi.Movable.
func (m *JobMaster) Unaligned() bool { return m.checkpoints.settings.Unaligned }

// awaitSuspension waits until this JobMaster has stopped the job, after which Successor may be called.
func (m *JobMaster) awaitSuspension(ctx context.Context, op string) error {
	for _, step := range []<-chan struct{}{m.ended, m.done} {
		select {
		case <-step:
		case <-m.broken:
			return m.fault
		case <-m.closed:
			return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New("the JobMaster was closed"))
		case <-ctx.Done():
			return rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
		}
		if !m.seat.HandsOver(m.final.Status) { // check before waiting for done, which needs the caller to record the end
			return m.hasEnded(op)
		}
	}
	return nil
}

// Dissolve tells the TaskManagers to end the job's tasks when the cluster shuts down for good. The checkpoints stay. It
// returns when all TaskManagers have answered or ctx ends. Close must follow.
func (m *JobMaster) Dissolve(ctx context.Context) {
	left := make(chan struct{})
	handedOn, err := rpc.Call(ctx, m.ep, func() (<-chan struct{}, error) {
		m.dissolved = true
		tms := slices.Collect(maps.Values(m.tms))
		clear(m.tms)
		open := len(tms)
		done := func() {
			if open--; open <= 0 {
				close(left)
			}
		}
		if open == 0 {
			done()
		}
		for _, tm := range tms {
			m.monitor.Forget(tm.id)
			tm.queue = nil // the queued calls are for tasks that are about to end
			m.post(tm, func(ctx context.Context) error {
				_, err := tm.gateway.DisconnectJobMaster(ctx, &pb.JobMasterLostRequest{
					JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Cause: "the cluster is shut down", Over: true,
				})
				return err
			}, func(error) { tm.gone = true; done() })
		}
		return m.checkpoints.handOnFallbacks(), nil
	})
	if err != nil {
		return // the JobMaster is closed or has failed
	}
	awaitFallbacks(ctx, handedOn)
	select {
	case <-left:
	case <-m.broken:
	case <-ctx.Done():
	}
}

// CheckpointFolder implements jobmasterapi.Movable.
func (m *JobMaster) CheckpointFolder() string { return m.checkpoints.folder }

// RestorePoint implements jobmasterapi.Movable.
func (m *JobMaster) RestorePoint(ctx context.Context) (move.Checkpoint, error) {
	select {
	case <-m.closed: // The caller has closed it, so its state may be read here.
		return m.checkpoints.restorePoint(), nil
	default:
	}
	for {
		at, err := rpc.Call(ctx, m.ep, func() (at *move.Checkpoint, _ error) {
			if !m.checkpoints.starting {
				at = new(m.checkpoints.restorePoint())
			}
			return at, nil
		})
		if at != nil {
			return *at, nil
		}
		if err = cmp.Or(err, retry.Sleep(ctx, preparePause)); err != nil {
			return move.Checkpoint{}, err
		}
	}
}

func (c *checkpoints) restorePoint() (at move.Checkpoint) {
	if l := c.core.Latest(); l != nil {
		at = move.Checkpoint{ID: l.ID, Location: l.Folder}
	}
	return at
}

// Successor creates the JobMaster that resumes the job with another graph, after this one was suspended and closed. If
// trial is set and the job fails before Settled returns, the successor keeps the checkpoints. The caller can then call
// Successor on it to resume the previous graph.
func (m *JobMaster) Successor(job *graph.JobGraph, trial bool) (*JobMaster, error) {
	if err := m.canResume(job); err != nil {
		return nil, err
	}
	cfg := m.cfg
	cfg.Job, cfg.owner, cfg.Graph = job, cfg.identity(), core.GraphID{}
	cfg.Run++
	return newJobMaster(cfg, m.bequeath(job, trial))
}

// canResume refuses a graph with unusable checkpoint settings. The Coordinator cannot move to another directory.
func (m *JobMaster) canResume(job *graph.JobGraph) error {
	cfg := m.cfg
	cfg.Job = job
	c, err := settingsOf(&cfg)
	if err == nil && c.folder != m.checkpoints.folder {
		err = core.E("switch job", core.Invalid, job.ID.String(), fmt.Errorf(
			"the checkpoint directory would change from %q to %q: stop the job with a savepoint for that",
			m.checkpoints.folder, c.folder))
	}
	return err
}

var _ jobmasterapi.Movable = (*JobMaster)(nil)

// HandOver is Successor for the Dispatcher, which knows JobMasters only by their interface.
func (m *JobMaster) HandOver(job *graph.JobGraph, trial bool) (jobmasterapi.JobMaster, error) {
	next, err := m.Successor(job, trial)
	if err != nil {
		return nil, err
	}
	return next, nil
}

// Settled waits until the graph is established: when all tasks run or, after an upgrade, at the first checkpoint. An
// error of kind Conflict means that the job ended first.
func (m *JobMaster) Settled(ctx context.Context) error {
	const op = "wait for tasks"
	select {
	case <-m.established:
		return nil
	default:
	}
	select {
	case <-m.established:
		return nil
	case <-m.ended:
		return m.hasEnded(op)
	case <-m.broken:
		return m.fault
	case <-m.closed:
		return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New("the JobMaster was closed"))
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
	}
}
