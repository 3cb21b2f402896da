package web

import (
	"context"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/runtime/explain"
)

// explain diagnoses why a job is slow, lagging or not firing. It profiles only a vertex that is a bottleneck.
func (s *Server) explain(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	f := s.monitor.Facts(ctx, j)
	if i, ok := explain.Bottleneck(f); ok && conf.RestFlameGraphEnabled.Get(s.cfg.Conf) {
		// Without a profile, the diagnosis still names the vertex, but not its hot functions.
		parts, _, err := s.profile(ctx, j.ID, f.Vertices[i].ID, &j.Vertices[i])
		if err != nil {
			s.log.Debug("no profile to explain a job with", "job", j.ID, "cause", err)
		}
		for _, p := range parts {
			for _, sample := range p.GetSamples() {
				e := explain.Sample{Subtask: int(sample.GetSubtask()), Waiting: sample.GetWaiting(), Micros: sample.GetMicros()}
				for _, function := range sample.GetStack() {
					if int(function) < len(p.GetFunctions()) {
						e.Stack = append(e.Stack, p.GetFunctions()[function])
					}
				}
				f.Samples = append(f.Samples, e)
			}
		}
	}
	all := explain.Findings(f)
	s.monitor.Diagnosed(j.ID, all[0])
	out := explanationView(j.Graph, f, all[0])
	for _, found := range all[1:] {
		out.Also = new(append(out.Findings()[1:], explanationView(j.Graph, f, found)))
	}
	out.Memory = memoryView(f)
	if len(j.Changes) > 0 {
		out.Changes = new(titledChanges(j))
	}
	if warnings := warningsView(j); len(warnings) > 0 {
		out.Warnings = &warnings
	}
	if !j.Status.Terminal() {
		out.Mirror, _ = s.askMirror(ctx, j, rest.MirrorRequest{}) // Most jobs are none.
	}
	s.adviseResume(ctx, j, &out)
	if s.autoscaler != nil && !j.Status.Terminal() {
		out.Autoscaler = s.autoscaler.Status(j.ID)
	}
	if a := s.applicationStatus(); a != nil && a.Job == j.ID {
		out.Application = a
	}
	return out, nil
}

func memoryView(f *explain.Facts) *[]rest.MemoryHolder {
	var all []rest.MemoryHolder
	for _, h := range explain.Holders(f) {
		if h.Bytes > 0 {
			all = append(all, rest.MemoryHolder{Operator: h.Operator, Holder: h.What, Bytes: int64(h.Bytes)})
		}
	}
	if all == nil {
		return nil
	}
	return &all
}

func explanationView(g *graph.JobGraph, f *explain.Facts, found explain.Finding) rest.Explanation {
	out := rest.Explanation{Health: found.Cause.Health(), Cause: string(found.Cause), Sentence: found.Sentence,
		Metric: found.Metric, Value: found.Value, Since: found.Since, Now: f.Now}
	if found.Vertex >= 0 {
		v := &g.Vertices[found.Vertex] // Programs match its name with other routes, so this is not its title.
		out.Vertex, out.Name = &v.ID, v.Name
	}
	if found.Subtask >= 0 {
		out.Subtask = &found.Subtask
	}
	return out
}
