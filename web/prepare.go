package web

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// plannedForRestore adapts g to its savepoint. A client may be unable to read that, and a planner process has no
// network.
func (s *Server) plannedForRestore(ctx context.Context, g *graph.JobGraph) (*graph.JobGraph, error) {
	if g.Restore.Path == "" || s.cfg.ReadCheckpoint == nil || !change.PlannerMatters(g) {
		return g, nil
	}
	meta, err := s.cfg.ReadCheckpoint(ctx, g.Restore.Path)
	if err != nil {
		return nil, invalid("start from %s: %v", show(g.Restore.Path), err)
	}
	from := &checkpoint.Metadata{CheckpointMetadata: meta, URL: g.Restore.Path}
	return s.prepare(ctx, change.Request{Entry: change.Submission, Checkpoint: from}, g)
}

// previewTimeout bounds the reading of a snapshot for warnings alone.
const previewTimeout = 10 * time.Second

// restoreWarnings names the fields that the snapshot of g loses, unless its client has done so. Whether the job can
// start is left to its JobMaster, which also waits for storage that does not answer.
func (s *Server) restoreWarnings(ctx context.Context, g *graph.JobGraph) []string {
	if g.Restore.Path == "" || s.cfg.ReadCheckpoint == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	var v change.Verdict
	meta, err := s.cfg.ReadCheckpoint(ctx, g.Restore.Path)
	if err == nil {
		v, err = change.Judge(meta, g, change.Terms{})
	}
	if err != nil {
		return []string{"the snapshot could not be read at submission: flink-go check tells whether it loses fields"}
	}
	return slices.DeleteFunc(v.Warnings, func(text string) bool { return slices.Contains(g.Warnings, text) })
}

// inputWarnings says if the only copy of pushed records will be in a directory where the next start may not look.
func (s *Server) inputWarnings(g *graph.JobGraph) []string {
	dir := cmp.Or(g.Config.Checkpointing.Directory, s.cfg.Conf.Checkpointing().Directory)
	switch {
	case len(resume.InputsOf(g)) == 0:
	case dir == "":
		return []string{"checkpoints are the only copy of pushed records, and this cluster's are in a default " +
			"directory: set execution.checkpointing.dir, or the job may start without those records after a restart " +
			"of the cluster"}
	case isCheckpointElsewhere(g.Restore.Path, dir, g.Program.Dir):
		return []string{"the job starts from a checkpoint that is not in its own checkpoint directory, " + show(dir) +
			". A later start in the earlier directory would lose the records that are pushed from now on: set " +
			"execution.checkpointing.dir, unless this job is a copy or has moved for good"}
	}
	return nil
}

// isCheckpointElsewhere reports whether a snapshot is a checkpoint, and not below dir. Relative paths start at base.
func isCheckpointElsewhere(snapshot, dir, base string) bool {
	plain := func(location string) string {
		if conf.IsURL(location) {
			return path.Clean(jobfolder.Shown(location))
		} else if path.IsAbs(location) {
			return path.Clean(location)
		}
		return path.Join(base, location)
	}
	return strings.Contains(snapshot, "/chk-") && !strings.HasPrefix(plain(snapshot), plain(dir)+"/")
}

// prepare is change.Prepare for a program that the cluster has stored.
func (s *Server) prepare(ctx context.Context, r change.Request, g *graph.JobGraph) (*graph.JobGraph, error) {
	r.Plan = func(from *graph.JobGraph, setting change.Setting) (*graph.JobGraph, error) {
		return s.planner.Reconfigure(ctx, from, setting.In(from))
	}
	next, err := change.Prepare(r, g)
	if err != nil || next == g {
		return next, err
	}
	return next, s.checkGraph(next)
}
