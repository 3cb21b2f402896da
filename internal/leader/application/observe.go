package application

import (
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/leader/rollout"
	"github.com/flink-go/flink-go/internal/sys/clip"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
	"github.com/flink-go/flink-go/scheduler"
)

func (c *Controller) observe(ctx context.Context) (f facts, err error) {
	r := &c.machine.record
	if f.outcome, err = c.outcome(ctx); err != nil { // first, so that the job has the version that it has led to
		return f, err
	}
	picture, err := c.subject(ctx)
	if err != nil {
		return f, err
	}
	if picture != nil {
		if f.job, err = c.describe(ctx, picture); err != nil {
			return f, err
		}
		c.running = picture.Graph
	}
	if r.Applied.Whole == c.machine.manifest.Whole && r.Failure == nil && !r.Replacing {
		return f, nil
	}
	if f.agreed, err = c.Agreed(ctx); err != nil {
		return f, err
	}
	f.room, err = c.room(ctx, picture)
	return f, err
}

func (c *Controller) outcome(ctx context.Context) (*outcome, error) {
	r := &c.machine.record
	if r.Upgrade == nil {
		return nil, nil //nolint:nilnil // there is none
	}
	op, err := c.Dispatcher.RequestCheckpointOperation(ctx,
		&pb.RequestCheckpointOperationRequest{JobId: r.Job.Bytes(), TriggerId: r.Upgrade.Trigger})
	if err != nil {
		return nil, unlessNotFound(err)
	}
	failure := op.GetFailure()
	return &outcome{op.GetDone(), clip.Text(failure.GetMessage(), maxReason), core.ParseKind(failure.GetKind())}, nil
}

func unlessNotFound(err error) error {
	if core.KindOf(err) == core.NotFound {
		return nil
	}
	return err
}

// picture returns nil for a job that the cluster does not know.
func (c *Controller) picture(ctx context.Context, id core.JobID) (*scheduler.ArchivedJob, error) {
	picture, err := monitor.ReadJob(ctx, c.Dispatcher, id)
	return picture, unlessNotFound(err)
}

// subject returns the job that the record is about, or the one that follows it.
func (c *Controller) subject(ctx context.Context) (*scheduler.ArchivedJob, error) {
	r := &c.machine.record
	if r.Start != nil {
		if picture, err := c.picture(ctx, r.Start.Job); err != nil || picture != nil {
			return picture, err
		}
	}
	if r.Job == (core.JobID{}) {
		return nil, nil //nolint:nilnil // there is none
	}
	picture, err := c.picture(ctx, r.Job)
	if err != nil || r.End == nil && picture != nil && !picture.Status.Terminal() {
		return picture, err
	}
	// A user may have resumed it by hand. A second job from the same state would repeat its output.
	name, since := r.Name, int64(0)
	if picture != nil {
		name, since = picture.Name, picture.Start
	}
	list, err := c.Dispatcher.ListJobs(ctx, &pb.ListJobsRequest{})
	if err != nil {
		return nil, err
	}
	for _, text := range list.GetJobs() {
		var s scheduler.JobSummary
		if err := json.Unmarshal(text, &s); err != nil {
			return nil, fmt.Errorf("read the list of jobs: %w", err)
		}
		if s.ID != r.Job && s.Name == name && (!s.Status.Terminal() || picture != nil && s.Start > since) {
			return c.picture(ctx, s.ID)
		}
	}
	return picture, nil
}

func (c *Controller) describe(ctx context.Context, picture *scheduler.ArchivedJob) (*job, error) {
	_, ran := picture.Timestamps[core.JobRunning]
	j := &job{
		id: picture.ID, name: picture.Name, status: picture.Status, version: 1, restarts: picture.Restarts, ran: ran,
		steady: picture.Status == core.JobRunning,
	}
	for state := range picture.Summary().Tasks {
		j.steady = j.steady && (state == core.ExecutionRunning || state == core.ExecutionFinished)
	}
	if f := picture.Failure; f != nil {
		j.failure = clip.Text(f.Message, maxReason)
	}
	if v := picture.Versions; v != nil {
		j.version = v.Current.Number
	}
	if g := picture.Graph; g != nil {
		j.graph, j.parallelism, j.staged, j.origin = graphID(g), g.Config.Parallelism, g.Config.Staged(), g.Restore.Path
	}
	if j.status == core.JobFailed {
		kept, _, err := c.Registry.Read(ctx,
			&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_JOB, Name: j.id.String(), NamesOnly: true})
		if err != nil {
			return nil, err
		}
		j.unrecoverable = len(kept) > 0
	}
	all, err := monitor.ReadCheckpoints[core.CheckpointStatistics](ctx, c.Dispatcher, j.id, 0)
	if err != nil {
		return nil, err
	}
	j.periodic, j.checkpointed = all.Enabled, all.Completed > 0
	if latest := jobs.LastCheckpoint(all); latest.ID >= 0 {
		j.checkpointed, j.latest, j.stopped = true, latest.Path, latest.Kind == string(checkpoint.Stop)
	}
	return j, nil
}

// graphID changes when a job is rescaled or upgraded.
func graphID(g *graph.JobGraph) string { return digest(g.ID, g.Hash, g.Program.Blob, g.Program.Args) }

// room counts the slots for the next version. During a rollout, those of outdated TaskManagers are about to go.
func (c *Controller) room(ctx context.Context, job *scheduler.ArchivedJob) (int, error) {
	if c.OnDemand {
		return math.MaxInt, nil
	}
	p, err := rollout.PlacementOf(ctx, c.TaskManagers, c.machine.record.Job)
	if err != nil {
		return 0, err
	}
	complete, err := rollout.Complete(ctx, c.Registry, conf.ClusterRevision.Get(c.Manifest.conf))
	if complete {
		return p.Room + p.RoomOutdated, err
	}
	if job != nil && !p.HasTasksOf(job) { // An upgrade leaves only those that have registered with this leader.
		return 0, err
	}
	return p.Room, err
}
