package web

import (
	"context"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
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
