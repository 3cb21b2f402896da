package web

import (
	"cmp"
	"context"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/scheduler"
)

func (s *Server) jobChanges(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return changesView(j), nil
}

func changesView(j *scheduler.ArchivedJob) rest.Changes {
	out := rest.Changes{Changes: make([]rest.Change, len(j.Changes)), Rescales: j.Rescales}
	for i, c := range j.Changes {
		vertices := make([]rest.VertexChange, len(c.Vertices))
		for k, v := range c.Vertices {
			vertices[k] = rest.VertexChange(v)
		}
		out.Changes[i] = rest.Change{
			Number: c.Number, Kind: c.Kind, Reason: cmp.Or(c.Reason, "a client asked for it"), Outcome: c.Outcome,
			Step: c.Step, Failure: c.Failure, Repeats: c.Repeats, Version: c.Version,
			Start: c.Start, End: c.End, Stopped: c.Stopped, Gap: c.Gap,
			FromSlots: c.FromSlots, ToSlots: c.ToSlots, Vertices: vertices,
			Preloaded: c.Preloaded, NotPreloaded: c.NotPreloaded,
		}
	}
	return out
}

// titledChanges names the vertices that still exist as the rest of an explanation does.
func titledChanges(j *scheduler.ArchivedJob) []rest.Change {
	all := changesView(j).Changes
	if j.Graph == nil {
		return all
	}
	titles := monitor.VertexTitles(monitor.Operators(j.Graph))
	for _, c := range all {
		for i, v := range c.Vertices {
			c.Vertices[i].Name = cmp.Or(titles[v.ID], v.Name)
		}
	}
	return all
}
