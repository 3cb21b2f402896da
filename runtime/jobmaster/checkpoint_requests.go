package jobmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// Trigger starts a checkpoint or savepoint, and CheckpointOperation returns its outcome. Repeating a call with the same
// trigger ID has no further effect.
func (m *JobMaster) Trigger(ctx context.Context, in *pb.TriggerCheckpointRequest) error {
	const op = "trigger checkpoint"
	if err := m.refuseIfStaged(op, checkpoint.Kind(in.GetKind())); err != nil {
		return err
	}
	r, err := m.request(in)
	if err != nil {
		return core.E(op, core.Invalid, m.cfg.Job.ID.String(), err)
	}
	refused := func(err error) error {
		if err != nil && m.seat.Suspended() { // the client should retry at the successor
			return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errRescaled)
		}
		return err
	}
	_, err = rpc.Call(ctx, m.ep, func() (struct{}, error) {
		if m.exec.Status().Terminal() {
			return struct{}{}, refused(m.hasEnded(op))
		}
		if m.cfg.Job.Config.Staged() {
			return struct{}{}, refused(m.saveStaged(op, r))
		}
		effects, err := m.checkpoints.core.Request(time.Now(), r)
		if err != nil && m.checkpoints.core.Halting() {
			err = core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errRescaled)
		}
		m.checkpoints.run(effects)
		return struct{}{}, refused(err)
	})
	if err != nil && m.isEnded() {
		if _, known := m.operationOfEnded(in.GetTriggerId()); known {
			return nil
		}
		return refused(m.hasEnded(op))
	}
	return err
}

// TakeCheckpoint implements jobmasterapi.Movable.
func (m *JobMaster) TakeCheckpoint(
	ctx context.Context, in *pb.TriggerCheckpointRequest,
) (scheduler.CheckpointOperation, error) {
	if err := m.Trigger(ctx, in); err != nil {
		return scheduler.CheckpointOperation{}, err
	}
	return m.awaitOperation(ctx, "take checkpoint of job", in.GetTriggerId())
}

// awaitOperation waits until a checkpoint request is done. If the request failed, it returns the failure as an error.
func (m *JobMaster) awaitOperation(ctx context.Context, op, trigger string) (o scheduler.CheckpointOperation, err error) {
	done := make(chan struct{})
	m.ep.Run(func() {
		m.awaited[trigger] = done
		m.wakeAwaited()
	})
	select {
	case <-done:
	case <-m.ended:
	case <-m.broken:
		return o, m.fault
	case <-m.closed:
	case <-ctx.Done():
		return o, rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
	}
	switch o, err = m.CheckpointOperation(ctx, trigger); {
	case err != nil:
		return o, err
	case o.Failure != nil:
		return o, core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New(o.Failure.Message))
	case !o.Done:
		return o, m.hasEnded(op)
	}
	return o, nil
}

// wakeAwaited wakes the awaitOperation calls whose requests are done.
func (m *JobMaster) wakeAwaited() {
	for trigger, done := range m.awaited {
		if o, err := m.checkpoints.core.Operation(trigger); err != nil || o.Done {
			close(done)
			delete(m.awaited, trigger)
		}
	}
}

var errRescaled = errors.New("the job is being rescaled or upgraded: ask again")

// request validates and converts a request. The savepoint directory defaults to the job's, then to the cluster's.
func (m *JobMaster) request(in *pb.TriggerCheckpointRequest) (r checkpoint.Request, err error) {
	c := m.checkpoints
	r = checkpoint.Request{ID: in.GetTriggerId(), Full: in.GetFull(), Final: in.GetFinal(), Cancel: in.GetCancelJob()}
	if r.Kind, err = checkpoint.ParseKind(in.GetKind()); err != nil {
		return r, err
	}
	if r.ID == "" || len(r.ID) > 64 {
		return r, errors.New("a trigger id must be given, of at most 64 characters")
	}
	switch in.GetFormat() {
	case "", "canonical":
		r.Canonical = r.Kind.Savepoint()
	case "native":
	default:
		return r, fmt.Errorf("unknown format %q of a savepoint, want canonical or native", in.GetFormat())
	}
	if !r.Kind.Savepoint() {
		if c.folder == "" {
			return r, errors.New("no folder is configured for checkpoints (execution.checkpointing.dir)")
		}
		if r.Cancel {
			return r, errors.New("a job is canceled with a savepoint, not with a checkpoint")
		}
		return r, nil
	}
	target := in.GetDirectory()
	if target == "" {
		target = c.settings.SavepointDir
	}
	if target == "" {
		return r, errors.New("no folder for the savepoint: give one, or configure execution.checkpointing.savepoint-dir")
	}
	if target, err = c.storage.Clean(target); err != nil {
		return r, err
	}
	// The name is random so that it is never reused. A repeated request keeps the folder of the first one.
	r.Folder = checkpoint.Below(target, "savepoint-"+m.cfg.Job.ID.String()[:6]+"-"+core.NewJobID().String()[:12])
	return r, nil
}

// CheckpointOperation returns the status of a request, even after the job has ended. The error has kind NotFound for an
// unknown trigger ID, or Unavailable while a takeover is in progress.
func (m *JobMaster) CheckpointOperation(ctx context.Context, trigger string) (scheduler.CheckpointOperation, error) {
	if o, known := m.operationOfEnded(trigger); known {
		return o, nil
	}
	o, err := rpc.Call(ctx, m.ep, func() (scheduler.CheckpointOperation, error) {
		if o, known := m.savepoints.byTrigger[trigger]; known {
			return operation(o), nil
		}
		o, err := m.checkpoints.core.Operation(trigger)
		if err != nil && m.takeover != nil {
			return operation(o), core.E("look up operation", core.Unavailable, trigger, errors.New("the job is being taken over"))
		}
		return operation(o), err
	})
	if o, known := m.operationOfEnded(trigger); known {
		return o, nil
	}
	return o, err
}

func (m *JobMaster) operationOfEnded(trigger string) (o scheduler.CheckpointOperation, known bool) {
	if !m.isEnded() || m.final.Checkpoints == nil {
		return o, false
	}
	o, known = m.final.Checkpoints.Operations[trigger]
	return o, known
}

func operation(o checkpoint.Operation) scheduler.CheckpointOperation {
	out := scheduler.CheckpointOperation{Kind: string(o.Kind), Done: o.Done, Checkpoint: o.Checkpoint}
	if o.Done {
		out.Location = o.Location
	}
	if o.Failure != nil {
		f := scheduler.FailureOf(o.Failure, time.Now())
		out.Failure = &f
	}
	return out
}

// checkpointsUnknown returns an error of kind Unavailable until a takeover has read the completed checkpoints.
func (m *JobMaster) checkpointsUnknown() error {
	if m.takeover == nil || m.takeover.known {
		return nil
	}
	return core.E("look up checkpoints", core.Unavailable, m.cfg.Job.ID.String(),
		fmt.Errorf("the job is being taken over and waits for %s", cmp.Or(m.checkpoints.waitReason, "their metadata")))
}

// Checkpoints returns a copy of the checkpoint statistics. After the job has ended, the result is shared and read-only.
func (m *JobMaster) Checkpoints(ctx context.Context) (*core.CheckpointStatistics, error) {
	if !m.isEnded() {
		s, err := rpc.Call(ctx, m.ep, func() (*core.CheckpointStatistics, error) {
			if err := m.checkpointsUnknown(); err != nil {
				return nil, err
			}
			return m.checkpoints.core.Statistics(time.Now()), nil
		})
		if err == nil || !m.isEnded() {
			return s, err
		}
	}
	return &m.final.Checkpoints.Statistics, nil
}

// Checkpoint returns the details of one checkpoint. The error has kind NotFound if it is not in the history.
func (m *JobMaster) Checkpoint(ctx context.Context, id int64) (*core.CheckpointStats, error) {
	if !m.isEnded() {
		s, err := rpc.Call(ctx, m.ep, func() (*core.CheckpointStats, error) {
			if err := m.checkpointsUnknown(); err != nil {
				return nil, err
			}
			if s := m.checkpoints.core.Details(time.Now(), id); s != nil {
				return s, nil
			}
			return nil, core.E("look up checkpoint", core.NotFound, strconv.FormatInt(id, 10), errors.New("it is not among those that are remembered"))
		})
		if err == nil || !m.isEnded() {
			return s, err
		}
	}
	return m.final.Checkpoints.One(id)
}

// GoesBackTo returns the job's ID, and whether a failover could restore from the checkpoint at the URL folder. A
// JobMaster that does not answer could, unless its job has ended.
func (m *JobMaster) GoesBackTo(ctx context.Context, folder string) (core.JobID, bool) {
	is, err := rpc.Call(ctx, m.ep, func() (bool, error) {
		if m.exec.Status().Terminal() {
			return false, nil
		}
		l := m.checkpoints.core.Latest()
		c := m.checkpoints
		if c.starting && c.plan.Restore.Path != "" {
			from, err := c.storage.Clean(strings.TrimSuffix(c.plan.Restore.Path, "/"+checkpoint.MetadataName))
			if err == nil && from == folder {
				return true, nil
			}
		}
		if l == nil && m.cfg.Recover != nil { // the stored checkpoints may not have been read yet
			return slices.ContainsFunc(m.cfg.Recover.Pointers.GetCompleted(), func(p *pb.CheckpointPointer) bool { return p.GetFolder() == folder }), nil
		}
		return m.checkpoints.core.GoesBackTo(folder), nil
	})
	return m.cfg.Job.ID, is || err != nil && !m.isEnded()
}

// archive returns the checkpoint statistics and request outcomes for the archived job.
func (c *checkpoints) archive() *scheduler.ArchivedCheckpoints {
	now := time.Now()
	a := &scheduler.ArchivedCheckpoints{
		Statistics: *c.core.Statistics(now), Details: c.core.All(now), Operations: map[string]scheduler.CheckpointOperation{},
	}
	operations := c.core.Operations()
	maps.Copy(operations, c.m.savepoints.final())
	for id, o := range operations {
		a.Operations[id] = operation(o)
	}
	return a
}
