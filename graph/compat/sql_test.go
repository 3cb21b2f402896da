package compat

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
)

// sqlOperators returns a join that feeds an aggregation, as a checkpoint and as a job.
func sqlOperators(plan string, calls ...string) ([]Operator, *graph.JobGraph) {
	sum := sqlstate.Operator{Role: sqlstate.Groups, Inputs: []sqlstate.Input{{Origins: []string{"join"}, Retracts: true, Replayable: true}}}
	for _, name := range calls {
		sum.Calls = append(sum.Calls, sqlstate.Call{ID: name, Text: name})
	}
	var was []Operator
	job := new(graph.JobGraph)
	for i, o := range []sqlstate.Operator{{Inputs: make([]sqlstate.Input, 1)}, sum, {Role: sqlstate.Relay}} {
		uid := []string{"join", "sum", "relay"}[i]
		o.Version, o.Plan, o.Title, o.Family = sqlstate.Version, plan, uid, uid
		id := core.HashOperatorID(uid)
		was = append(was, Operator{ID: id, UID: uid, Sections: []snapshot.Section{{Kind: snapshot.Raw, Name: sqlstate.Section, Meta: o.Meta()}}})
		job.Vertices = append(job.Vertices, graph.JobVertex{Inputs: make([]graph.JobEdge, 1), Operators: []graph.Operator{
			{ID: id, UID: uid, States: []graph.State{{Kind: string(snapshot.Raw), Name: sqlstate.Section, Meta: o.Meta()}}},
		}})
	}
	return was, job
}

func TestSQLOperators(t *testing.T) {
	inFlight := func(op *Operator) {
		op.Sections = append(op.Sections, snapshot.Section{Kind: snapshot.Channel, Name: snapshot.FlightName(0), Meta: new(snapshot.Flight).Meta()})
	}
	for name, c := range map[string]struct {
		edited bool
		change func(was []Operator, job *graph.JobGraph)
		want   string
	}{
		"a new aggregate": {true, func([]Operator, *graph.JobGraph) {}, "[sum MAX migrated]"},
		"rows in flight":  {false, func(was []Operator, _ *graph.JobGraph) { inFlight(&was[1]) }, "[]"},
		"rows in flight and an edit": {
			true, func(was []Operator, _ *graph.JobGraph) { inFlight(&was[2]) }, "[sum MAX migrated relay records in flight refused]",
		},
		"a finished operator": {false, func(was []Operator, _ *graph.JobGraph) { was[0].Sections, was[0].Ended = nil, true }, "[]"},
		"a finished operator cannot replay": {
			true, func(was []Operator, _ *graph.JobGraph) { was[0].Sections, was[0].Ended = nil, true }, "[sum groups refused]",
		},
		"a relay may go": {false, func(_ []Operator, job *graph.JobGraph) { job.Vertices = job.Vertices[:2] }, "[]"},
		"but not with rows in flight": {false, func(was []Operator, job *graph.JobGraph) {
			inFlight(&was[2])
			job.Vertices = job.Vertices[:2]
		}, "[relay  dropped]"},
		"a newer format": {false, func(was []Operator, _ *graph.JobGraph) {
			was[0].Sections[0].Meta = bytes.Replace(was[0].Sections[0].Meta, []byte(`"version":2`), []byte(`"version":3`), 1)
		}, "[join  refused]"},
	} {
		was, job := sqlOperators("old", "SUM")
		if c.edited {
			_, job = sqlOperators("new", "SUM", "MAX")
		}
		c.change(was, job)
		var got []string
		for _, s := range Check(was, job).States {
			if s.Outcome != Kept {
				got = append(got, s.Operator, s.Name, string(s.Outcome))
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}
