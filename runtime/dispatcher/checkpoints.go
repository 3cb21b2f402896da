package dispatcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// TriggerCheckpoint starts a checkpoint, a savepoint or a stop-with-savepoint. Repeating a trigger ID has no effect,
// even after the job has ended.
func (d *Dispatcher) TriggerCheckpoint(ctx context.Context, in *pb.TriggerCheckpointRequest) (*pb.TriggerCheckpointResponse, error) {
	const op = "trigger checkpoint"
	key := operationKey(in.GetJobId(), in.GetTriggerId())
	before, err := d.registered(ctx, key)
	if err != nil || before.GetOutcome().GetDone() {
		return &pb.TriggerCheckpointResponse{}, err
	}
	master, a, err := d.masterOf(ctx, op, in.GetJobId())
	switch {
	case err != nil:
		return nil, err
	case a != nil:
		if kept, err := d.archivedCheckpoints(ctx, a); err == nil && kept != nil {
			if _, known := kept.Operations[in.GetTriggerId()]; known {
				return &pb.TriggerCheckpointResponse{}, nil
			}
		}
		return nil, ended(op, a)
	}
	if err := d.checkLocation(ctx, in); err != nil {
		return nil, err
	}
	if err := master.Trigger(ctx, in); err != nil || before != nil {
		return &pb.TriggerCheckpointResponse{}, err
	}
	return &pb.TriggerCheckpointResponse{}, d.beginOperation(ctx, key, "", d.outcomeOfJob(in.GetJobId(), in.GetTriggerId()))
}

// checkLocation refuses a checkpoint or savepoint that could not be restored.
func (d *Dispatcher) checkLocation(ctx context.Context, in *pb.TriggerCheckpointRequest) error {
	kind, _ := checkpoint.ParseKind(in.GetKind()) // the JobMaster rejects an unknown kind
	r, _, err := d.find(ctx, "trigger checkpoint", in.GetJobId())
	if r == nil || kind == "" {
		return err
	}
	job, err := rpc.Call(ctx, d.endpoint, func() (*graph.JobGraph, error) { return d.cfg.Anchor(r.job), nil })
	if err != nil {
		return err
	}
	refusal := d.cfg.Locations.Checkpoint(job)
	if kind.Savepoint() {
		refusal = d.cfg.Locations.Savepoint(job, in.GetDirectory())
	}
	if refusal != nil {
		return core.E("", core.Invalid, "", refusal) // no operation name, because clients add their own
	}
	return nil
}

// outcomeOfJob binds operationOfJob to its arguments. Polling outlasts the call, so it must not keep the request.
func (d *Dispatcher) outcomeOfJob(job []byte, trigger string) outcomeFunc {
	return func(ctx context.Context) (*pb.RequestCheckpointOperationResponse, error) {
		return d.operationOfJob(ctx, job, trigger)
	}
}

// operationOfJob returns the state of an operation from the job's JobMaster, its moves or its archived result.
func (d *Dispatcher) operationOfJob(ctx context.Context, job []byte, trigger string) (*pb.RequestCheckpointOperationResponse, error) {
	const op = "request checkpoint operation"
	r, a, err := d.find(ctx, op, job)
	if err != nil {
		return nil, err
	}
	var o scheduler.CheckpointOperation
	if a != nil {
		kept, err := d.archivedCheckpoints(ctx, a)
		if err != nil {
			return nil, err
		}
		known := false
		if kept != nil {
			o, known = kept.Operations[trigger]
		}
		if !known {
			return nil, core.E(op, core.NotFound, trigger, errors.New("the job has no operation with this trigger id"))
		}
		return operationToProto(o), nil
	}
	type view struct {
		move   scheduler.CheckpointOperation
		moves  bool
		master JobMaster
	}
	v, err := rpc.Call(ctx, d.endpoint, func() (v view, _ error) {
		v.master = r.master
		v.move, v.moves = r.moves[trigger]
		return v, nil
	})
	switch {
	case err != nil:
		return nil, err
	case v.moves:
		return operationToProto(v.move), nil
	case v.master == nil:
		return nil, starting(op, r)
	}
	if o, err = v.master.CheckpointOperation(ctx, trigger); err != nil {
		return nil, err
	}
	if checkpoint.Kind(o.Kind).Stops() && o.Failure == nil {
		// Until the job's end is stored, the next leader would resume the job. The archive reports the success.
		o.Done, o.Location = false, ""
	}
	return operationToProto(o), nil
}

func operationToProto(o scheduler.CheckpointOperation) *pb.RequestCheckpointOperationResponse {
	out := &pb.RequestCheckpointOperationResponse{Done: o.Done, Checkpoint: o.Checkpoint, Location: o.Location}
	if f := o.Failure; f != nil {
		out.Failure = &pb.ErrorInfo{Message: f.Message, Stack: f.Stack, Kind: f.Kind, Type: f.Type}
	}
	return out
}

// RequestCheckpoints returns a job's checkpoint statistics, or the details of one checkpoint.
func (d *Dispatcher) RequestCheckpoints(ctx context.Context, in *pb.RequestCheckpointsRequest) (*pb.RequestCheckpointsResponse, error) {
	const op = "request checkpoints"
	master, a, err := d.masterOf(ctx, op, in.GetJobId())
	if err != nil {
		return nil, err
	}
	var out any
	switch id := in.GetCheckpoint(); {
	case a != nil:
		kept, keptErr := d.archivedCheckpoints(ctx, a)
		switch {
		case keptErr != nil:
			err = keptErr
		case id != 0:
			out, err = kept.One(id)
		case kept != nil:
			out = kept.Statistics
		default:
			out = core.CheckpointStatistics{} // the job failed before it had a JobMaster
		}
	case id != 0:
		out, err = master.Checkpoint(ctx, id)
	default:
		out, err = master.Checkpoints(ctx)
	}
	if err != nil {
		return nil, err
	}
	raw, err := json.Marshal(out)
	if err != nil {
		return nil, core.E(op, core.Internal, "", err)
	}
	return &pb.RequestCheckpointsResponse{Statistics: raw}, nil
}

// DisposeSavepoint starts deleting a savepoint. RequestCheckpointOperation returns the outcome.
func (d *Dispatcher) DisposeSavepoint(ctx context.Context, in *pb.DisposeSavepointRequest) (*pb.DisposeSavepointResponse, error) {
	const op = "dispose savepoint"
	if err := d.awaitRecovery(ctx, op, in.GetPath()); err != nil {
		return nil, err
	}
	key := operationKey(nil, in.GetTriggerId())
	switch before, err := d.registered(ctx, key); {
	case err != nil:
		return nil, err
	case before != nil && before.GetSubject() != in.GetPath():
		return nil, core.E(op, core.Conflict, in.GetPath(), fmt.Errorf("trigger id %s is the removal of %s", in.GetTriggerId(), before.GetSubject()))
	case before != nil:
		return &pb.DisposeSavepointResponse{}, nil
	}
	path := in.GetPath()
	return &pb.DisposeSavepointResponse{}, d.beginOperation(ctx, key, path, func(ctx context.Context) (*pb.RequestCheckpointOperationResponse, error) {
		o := scheduler.CheckpointOperation{Done: true}
		if err := d.dispose(ctx, path); err != nil {
			f := scheduler.FailureOf(err, d.now())
			o.Failure = &f
		}
		return operationToProto(o), ctx.Err()
	})
}

// dispose deletes a savepoint. It requires valid metadata, and deletes only the files that jobs write. It fails while
// any job would restore from the savepoint after a failover.
func (d *Dispatcher) dispose(ctx context.Context, path string) error {
	const op = "dispose savepoint"
	meta, err := checkpoint.Read(ctx, d.cfg.Storage, path)
	if err != nil {
		return core.E(op, core.KindOf(err), path, err)
	}
	refused, err := rpc.Call(ctx, d.endpoint, func() (all []*record, _ error) {
		for _, r := range d.unrecoverable {
			if r.record != nil {
				all = append(all, r.record)
			}
		}
		return all, nil
	})
	if err != nil {
		return err
	}
	for _, r := range refused { // checked before the running jobs, because these calls can block for long
		if used, err := r.restoresFrom(ctx, meta.URL); err != nil {
			return err
		} else if used {
			return core.E(op, core.Conflict, meta.URL, fmt.Errorf("job %s cannot be recovered now, and would restore from it: cancel the job to remove it", r.id))
		}
	}
	masters, err := rpc.Call(ctx, d.endpoint, func() (all []JobMaster, _ error) {
		soon := func(id core.JobID) error {
			return core.E(op, core.Unavailable, meta.URL, fmt.Errorf("job %s is still starting, and may restore from it: try again", id))
		}
		for _, r := range d.runners {
			switch {
			case r.endStored:
			case r.master == nil || r.move != nil && (r.at(move.Halting) || r.move.core.Between()):
				return nil, soon(r.id)
			default:
				all = append(all, r.master)
			}
		}
		for id, r := range d.unrecoverable {
			if r.record != nil && !slices.Contains(refused, r.record) {
				return nil, soon(id)
			}
		}
		return all, nil
	})
	if err != nil {
		return err
	}
	for _, m := range masters {
		if id, used := m.GoesBackTo(ctx, meta.URL); used {
			return core.E(op, core.Conflict, meta.URL, fmt.Errorf("job %s would restore from it after a failure, until its next checkpoint is complete", id))
		}
	}
	if err := checkpoint.Remove(ctx, meta.Refs.Folder()); err != nil {
		return core.E(op, core.KindOf(err), meta.URL, err)
	}
	d.log.Info("savepoint disposed", "folder", meta.URL)
	return nil
}

// masterOf returns the JobMaster of a job, or its archive entry if it has ended.
func (d *Dispatcher) masterOf(ctx context.Context, op string, rawID []byte) (JobMaster, *archived, error) {
	r, a, err := d.find(ctx, op, rawID)
	if err != nil || a != nil {
		return nil, a, err
	}
	master, err := rpc.Call(ctx, d.endpoint, func() (JobMaster, error) {
		switch {
		case r.master != nil:
			return r.master, nil
		case r.move != nil:
			return nil, core.E(op, core.Unavailable, r.job.ID.String(), errors.New("the job is being rescaled or upgraded: ask again"))
		default:
			return nil, starting(op, r)
		}
	})
	return master, nil, err
}

func starting(op string, r *jobManagerRunner) error {
	return core.E(op, core.Unavailable, r.id.String(), errors.New("the job is only just starting: ask again"))
}

func ended(op string, a *archived) error {
	return core.E(op, core.Conflict, a.id.String(), fmt.Errorf("the job has ended already, as %s", a.status))
}

// archivedCheckpoints returns the archived checkpoint information of an ended job, or nil if there is none.
func (d *Dispatcher) archivedCheckpoints(ctx context.Context, a *archived) (*scheduler.ArchivedCheckpoints, error) {
	raw, err := d.archivedJSON(ctx, a)
	if err != nil {
		return nil, err
	}
	var job struct {
		Checkpoints *scheduler.ArchivedCheckpoints `json:"checkpoints"`
	}
	if err := json.Unmarshal(raw, &job); err != nil {
		return nil, core.E("read archived job", core.Internal, a.id.String(), err)
	}
	return job.Checkpoints, nil
}

// storedCheckpoints returns what the registry knows of the checkpoints of a job without a JobMaster. Empty statistics
// would tell clients that the job has no state.
func (r *record) storedCheckpoints() (all core.CheckpointStatistics) {
	completed := r.durablePointers.Load().GetCompleted()
	if len(completed) == 0 {
		return all
	}
	latest := completed[len(completed)-1]
	all.Latest.Restored = &core.RestoredCheckpoint{
		ID: latest.GetCheckpoint(), Path: latest.GetFolder(), Savepoint: checkpoint.Kind(latest.GetKind()).Savepoint(),
	}
	return all
}
