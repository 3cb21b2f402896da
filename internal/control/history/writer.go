package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/engine/masking"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/scheduler"
)

// Writer archives the jobs of a cluster. A nil Writer does nothing. All its methods can be repeated.
type Writer struct {
	Storage *storage.Registry
	Dir     string // "": below the checkpoint directory of each job that names one
	// Cluster is the ClusterName, "" for a cluster that clients do not find by an ID.
	Cluster       string
	CheckpointDir string   // the cluster's
	Settings      []string // settings and variables of the cluster, as name=value; the secret ones are masked
	// Log returns the last lines of a job's workers; may be nil.
	Log func(context.Context, core.JobID) []LogLine
}

// Job is a job with its unredacted graph.
type Job struct {
	*graph.JobGraph
	Submitted time.Time
}

// Submitted records that the cluster has a job.
func (w *Writer) Submitted(ctx context.Context, job Job) error {
	if w == nil || w.Cluster == "" {
		return nil
	}
	a := w.abandoned(job, core.JobFailed, job.Submitted)
	a.Graph, a.Vertices = nil, nil
	a.Failure = &scheduler.FailureInfo{
		Message: "its cluster was deleted or lost before the job ended", Kind: core.Unavailable.String(), At: a.End,
	}
	name := fmt.Sprintf("%s/%015d-%s", indexOf(w.Cluster), job.Submitted.UnixMilli(), job.ID)
	return w.write(ctx, job, name, a)
}

// Ended archives a job. final is JSON of its scheduler.ArchivedJob.
func (w *Writer) Ended(ctx context.Context, job Job, final []byte) error {
	if w == nil || len(final) == 0 {
		return nil
	}
	a := &archive{}
	if err := json.Unmarshal(final, &a.ArchivedJob); err != nil {
		return fmt.Errorf("archive job %s: %w", job.ID, err)
	}
	return w.finish(ctx, job, a)
}

// Stopped archives a job that still ran when its cluster was asked to end.
func (w *Writer) Stopped(ctx context.Context, job Job, now time.Time) error {
	if w == nil || w.Cluster == "" {
		return nil
	}
	return w.finish(ctx, job, w.abandoned(job, core.JobCanceled, now))
}

func (w *Writer) finish(ctx context.Context, job Job, a *archive) error {
	if w.Log != nil && w.dirOf(job) != "" {
		a.Log = w.Log(ctx, job.ID)
	}
	return errors.Join(w.write(ctx, job, job.ID.String(), a), w.Submitted(ctx, job)) // that may have failed before
}

func (w *Writer) abandoned(job Job, status core.JobStatus, end time.Time) *archive {
	a := &archive{
		ID: job.ID, Name: job.Name, Status: status, Start: job.Submitted.UnixMilli(), End: end.UnixMilli(),
		Timestamps: map[core.JobStatus]int64{status: end.UnixMilli()}, Graph: shipped.Redacted(job.JobGraph),
		Checkpoints: &scheduler.ArchivedCheckpoints{},
	}
	for _, v := range job.Vertices {
		subtasks := make([]scheduler.ArchivedSubtask, v.Parallelism)
		a.Vertices = append(a.Vertices, scheduler.ArchivedVertex{Subtasks: subtasks})
	}
	if path := job.Restore.Path; path != "" {
		a.Checkpoints.Statistics.Latest.Restored = &core.RestoredCheckpoint{Path: path}
	}
	a.Abandoned = Below(cmp.Or(job.Config.Checkpointing.Directory, w.CheckpointDir), job.ID.String())
	return a
}

func (w *Writer) dirOf(job Job) string {
	return cmp.Or(w.Dir, defaultDir(job.Config.Checkpointing.Directory))
}

// write replaces the file of an earlier job with the same ID. It keeps one of the same job, whose log may be gone now.
func (w *Writer) write(ctx context.Context, job Job, name string, a *archive) error {
	if w.dirOf(job) == "" {
		return nil
	}
	folder, err := w.Storage.Open(ctx, w.dirOf(job))
	if err != nil {
		return err
	}
	content, err := masker{masking.New(job.JobGraph, w.Settings)}.encode(a)
	if err != nil {
		return fmt.Errorf("archive job %s: %w", job.ID, err)
	}
	if err := folder.Put(ctx, name, content); core.KindOf(err) != core.AlreadyExists {
		return err
	}
	if there, err := read(ctx, folder, name); err == nil && there.End == a.End {
		return nil
	}
	if err := folder.Delete(ctx, name); err != nil {
		return err
	}
	return folder.Put(ctx, name, content)
}
