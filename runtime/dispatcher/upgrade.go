package dispatcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

const opUpgrade = "upgrade job"

// RescaleJob switches a job to another graph of the same program, through a new checkpoint. It returns immediately;
// RequestCheckpointOperation returns the outcome. On failure the job continues unchanged.
func (d *Dispatcher) RescaleJob(ctx context.Context, in *pb.RescaleJobRequest) (*pb.RescaleJobResponse, error) {
	const op = "rescale job"
	if in.GetUnchanged() {
		return &pb.RescaleJobResponse{}, d.confirmScale(ctx, op, in.GetJobId(), in.GetTriggerId())
	}
	job, err := d.nextGraph(op, in.GetJobGraph(), false)
	if err != nil {
		return nil, err
	}
	err = d.beginMove(ctx, op, in.GetJobId(), in.GetTriggerId(), func(r *jobManagerRunner) (moveTarget, error) {
		if job.Program.Blob != r.job.Program.Blob || !slices.Equal(job.Program.Args, r.job.Program.Args) {
			return moveTarget{}, core.E(op, core.Invalid, r.id.String(),
				errors.New("the graph is that of another program: upgrade the job"))
		}
		to, err := d.successorOf(op, r, job, false)
		if err != nil {
			return moveTarget{}, err
		}
		target, err := rescaleTo(r, to, d.adaptationOf(r, to).adaptivity.Enabled && d.lacksSlots(r))
		target.reason = in.GetReason()
		return target, err
	})
	return &pb.RescaleJobResponse{}, err
}

// rescaleTo plans the move to another graph of the job's program.
func rescaleTo(r *jobManagerRunner, next *graph.JobGraph, recovers bool) (moveTarget, error) {
	to, route := *next, plainRoute(r.job)
	to.Restore, to.Fallbacks = r.job.Restore, r.job.Fallbacks // The job may have no checkpoint of its own yet.
	switch {
	case rescale.OnlyBoundsDiffer(r.job, next):
		route = move.Store
	case recovers:
		route = move.Recover
	default:
		to.Restore, to.Fallbacks = graph.Restore{}, nil
	}
	raw, err := encodeGraph(&to)
	return moveTarget{
		kind: move.Rescale, route: route, to: &to,
		store: func(stored *pb.RegisteredJob) { stored.JobGraph = raw },
	}, err
}

// nextGraph reads a graph that is to resume from the job's latest checkpoint.
func (d *Dispatcher) nextGraph(op string, text []byte, allowNonRestored bool) (*graph.JobGraph, error) {
	job := &graph.JobGraph{}
	if err := json.Unmarshal(text, job); err != nil {
		return nil, core.E(op, core.Invalid, "", fmt.Errorf("the job graph is not valid JSON of a job graph: %w", err))
	}
	if err := d.cfg.Quotas.Check(job); err != nil {
		return nil, core.E(op, core.Invalid, job.ID.String(), err)
	}
	job.Restore = graph.Restore{AllowNonRestored: allowNonRestored}
	_, err := encodeGraph(job)
	return job, err
}

// UpgradeJob switches a job to the given graph or, without one, to its previous version. It answers when the program
// is replicated; RequestCheckpointOperation tells the outcome. On failure the job continues with its current version.
func (d *Dispatcher) UpgradeJob(ctx context.Context, in *pb.UpgradeJobRequest) (*pb.UpgradeJobResponse, error) {
	plan := func(r *jobManagerRunner) (moveTarget, error) { return d.rollback(r, in) }
	if len(in.GetJobGraph()) > 0 {
		job, err := d.nextGraph(opUpgrade, in.GetJobGraph(), in.GetAllowNonRestored())
		if err != nil {
			return nil, err
		}
		program := job.Program.Blob
		// The program is kept during this call, and dropped afterward unless the move needs it.
		dropping, err := rpc.Call(context.WithoutCancel(ctx), d.endpoint, func() (<-chan struct{}, error) {
			d.programs[program]++
			return d.deleting[program], nil
		})
		if err != nil {
			return nil, err
		}
		defer d.endpoint.Run(func() { d.releaseProgram(program) })
		if err := d.replicate(ctx, program, dropping); err != nil {
			return nil, core.E(opUpgrade, core.KindOf(err), job.ID.String(), err)
		}
		refill := sqljob.RefillOf(&job.Program)
		if refill != nil {
			r, _, err := d.find(ctx, opUpgrade, in.GetJobId())
			if r != nil {
				defer d.stopGrowth(r)()
				err = d.makeRoomForRefill(ctx, r, job)
			}
			if err != nil {
				return nil, err
			}
		}
		plan = func(r *jobManagerRunner) (moveTarget, error) {
			stored := r.record.durable.Load()
			number := 1 + max(1, stored.GetVersion().GetNumber(), stored.GetPrevious().GetNumber())
			target, err := d.upgrade(r, job, number, in.GetTriggerId(), refill != nil)
			if refill != nil && err == nil {
				target.route = move.Refill
				target.refill, err = newRefill(r, target.to, refill)
			}
			return target, err
		}
	}
	return &pb.UpgradeJobResponse{}, d.beginMove(ctx, opUpgrade, in.GetJobId(), in.GetTriggerId(), plan)
}

func (d *Dispatcher) rollback(r *jobManagerRunner, in *pb.UpgradeJobRequest) (moveTarget, error) {
	const op = "roll back job"
	previous := r.record.durable.Load().GetPrevious()
	if previous == nil {
		return moveTarget{}, core.E(op, core.Conflict, r.id.String(), errors.New("it has no previous version: it was never upgraded"))
	}
	job, err := d.nextGraph(op, previous.GetJobGraph(), in.GetAllowNonRestored())
	if err != nil {
		return moveTarget{}, err
	}
	target, err := d.upgrade(r, job, previous.GetNumber(), in.GetTriggerId(), false)
	target.rollback = true
	return target, err
}

// upgrade plans the move to another version. The current one becomes the previous one.
func (d *Dispatcher) upgrade(
	r *jobManagerRunner, to *graph.JobGraph, number int32, trigger string, refills bool,
) (moveTarget, error) {
	to.ClientTimeout = r.job.ClientTimeout // the client that submitted the job is still attached
	to, err := d.successorOf(opUpgrade, r, to, refills)
	if err != nil {
		return moveTarget{}, err
	}
	raw, err := encodeGraph(to)
	if err != nil {
		return moveTarget{}, err
	}
	previous := proto.CloneOf(r.version())
	previous.JobGraph, previous.TriggerId = r.record.durable.Load().GetJobGraph(), ""
	if size := len(raw) + len(previous.GetJobGraph()); size > maxGraph {
		return moveTarget{}, core.E(opUpgrade, core.TooLarge, r.id.String(), fmt.Errorf(
			"the graphs of both versions have %d bytes, and at most %d can be stored: stop the job with a savepoint",
			size, maxGraph))
	}
	if r.job.Dormant { // Its graph cannot run.
		previous = nil
	}
	version := &pb.JobVersion{
		Number: number, Program: to.Program.Blob.Bytes(), ProgramName: to.Program.Name,
		SinceMillis: d.now().UnixMilli(), TriggerId: trigger,
	}
	store := func(stored *pb.RegisteredJob) {
		stored.JobGraph, stored.Version, stored.Previous = raw, version, previous
	}
	return moveTarget{
		kind: move.Upgrade, route: plainRoute(r.job), to: to, version: version, script: sqljob.Digest(&to.Program),
		store: store,
	}, nil
}

// version is the stored version of the job.
func (r *jobManagerRunner) version() *pb.JobVersion { return r.versionIn(r.entry()) }

func (r *jobManagerRunner) versionIn(entry *pb.RegisteredJob) *pb.JobVersion {
	if v := entry.GetVersion(); v != nil {
		return v
	}
	job := r.job
	if r.move != nil {
		job = r.move.from
	}
	return &pb.JobVersion{
		Number: 1, Program: r.original.Bytes(), ProgramName: job.Program.Name, SinceMillis: r.submitted.UnixMilli(),
	}
}

// entry is the job's entry in the registry, nil until it is stored.
func (r *jobManagerRunner) entry() *pb.RegisteredJob {
	if r.record == nil {
		return nil
	}
	return r.record.durable.Load()
}

func (r *jobManagerRunner) versions() *scheduler.JobVersions {
	stored := r.entry()
	all := &scheduler.JobVersions{Current: *shownVersion(r.versionIn(stored))}
	all.Previous = shownVersion(stored.GetPrevious())
	r.addScript(&all.Current, stored.GetJobGraph())
	r.addScript(all.Previous, stored.GetPrevious().GetJobGraph())
	if mv := r.move; mv != nil && !r.moves[mv.trigger].Done {
		if all.Pending = shownVersion(mv.version); all.Pending != nil {
			all.Pending.Script = mv.script
		}
	}
	if mv := r.move; mv != nil && mv.refill != nil {
		all.Refill = mv.refill.progress(mv.core.Step())
	}
	return all
}

// addScript gives a version of a SQL job the digest of its script. It decodes each stored graph once.
func (r *jobManagerRunner) addScript(v *scheduler.JobVersion, stored []byte) {
	if v == nil || v.Program != sqljob.ProgramName || len(stored) == 0 {
		return
	}
	script, known := r.scripts[*v]
	if !known {
		var job graph.JobGraph
		_ = json.Unmarshal(stored, &job) // a graph that cannot be read has no digest
		script = sqljob.Digest(&job.Program)
		if r.scripts == nil {
			r.scripts = map[scheduler.JobVersion]string{}
		}
		r.scripts[*v] = script
	}
	v.Script = script
}

func shownVersion(v *pb.JobVersion) *scheduler.JobVersion {
	if v == nil {
		return nil
	}
	return &scheduler.JobVersion{
		Number: int(v.GetNumber()), Program: v.GetProgramName(), Blob: programOf(v), Since: v.GetSinceMillis(),
	}
}

func programOf(v *pb.JobVersion) (key core.BlobKey) {
	copy(key[:], v.GetProgram())
	return key
}

// recount updates the job's program references: it keeps the current, previous and pending ones and releases the rest.
func (d *Dispatcher) recount(r *jobManagerRunner) {
	needs := []core.BlobKey{r.job.Program.Blob}
	if !r.endStored {
		needs = append(needs, programOf(r.version()), programOf(r.entry().GetPrevious()))
		if r.move != nil {
			needs = append(needs, r.move.to.Program.Blob)
		}
		needs = slices.DeleteFunc(needs, core.BlobKey.IsZero)
	}
	for _, program := range needs {
		d.programs[program]++
	}
	for _, program := range r.programs {
		d.releaseProgram(program)
	}
	r.programs = needs
}
