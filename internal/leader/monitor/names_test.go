package monitor

import (
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
)

func TestVertexTitles(t *testing.T) {
	for labels, want := range map[[2]string]string{
		{}:                  "",
		{"parse", ""}:       "parse (Map -> Filter)",
		{"", "isPaid"}:      "Map -> isPaid",
		{"parse", "isPaid"}: "parse (Map -> isPaid)",
	} {
		g := &graph.JobGraph{Vertices: []graph.JobVertex{{ID: core.VertexID{1}}}}
		v := &g.Vertices[0]
		for i, name := range []string{"Map", "Filter"} {
			id := core.OperatorID{byte(i)}
			v.Operators = append(v.Operators, graph.Operator{ID: id, Name: name})
			g.Lineage = append(g.Lineage, graph.Origin{ID: id, Label: labels[i]})
		}
		got := VertexTitles(Operators(g))[v.ID]
		if got != want {
			t.Errorf("%q: got %q, want %q", labels, got, want)
		}
	}
}
