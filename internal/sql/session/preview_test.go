package session_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/preview"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func TestTapsShowColumns(t *testing.T) {
	script := tables + "SELECT a, COUNT(*) AS n FROM t WHERE a > 0 GROUP BY a"
	j, err := session.JobAt(session.Script{Name: "-", Text: []byte(script)}, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	env := stream.NewEnv("test", nil)
	j.Build(env)
	g, err := env.StreamGraph()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range g.Nodes {
		if n.Preview == nil && n.Kind != graph.Sink {
			t.Errorf("a tap of %s would show no columns", n.Name)
		}
		if n.Label != "" {
			t.Errorf("%s would be shown under its generated UID %q", n.Name, n.Label)
		}
	}
	last := g.Nodes[slices.IndexFunc(g.Nodes, func(n *graph.StreamNode) bool { return n.Kind == graph.Sink })].Inputs[0].Source
	b := &vector.Batch{
		Len: 2, Ops: []vector.Op{vector.UpdateBefore, vector.UpdateAfter},
		Columns: []vector.Vector{{Ints: []int64{7, 0}, Nulls: []bool{false, true}}, {Ints: []int64{1, 2}}},
	}
	var rows []string
	for row := range last.Preview(b) {
		rows = append(rows, preview.JSON(row))
	}
	if got, want := strings.Join(rows, " "), `{"op":"-U","a":7,"n":1} {"op":"+U","a":null,"n":2}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
