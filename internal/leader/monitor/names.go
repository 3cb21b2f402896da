package monitor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
)

// labelsOf returns the graph.Origin.Label of each operator.
func labelsOf(g *graph.JobGraph) map[core.OperatorID]string {
	labels := map[core.OperatorID]string{}
	for _, o := range g.Lineage {
		labels[o.ID] = o.Label
	}
	return labels
}

// Operators lists those of a job, with their labels.
func Operators(g *graph.JobGraph) []rest.Operator {
	all, labels := []rest.Operator{}, labelsOf(g)
	for _, v := range g.Vertices {
		for _, op := range v.Operators {
			all = append(all, rest.Operator{ID: op.ID, UID: op.UID, Name: op.Name, Vertex: v.ID, Label: labels[op.ID]})
		}
	}
	return all
}

// VertexTitles names vertices by the UIDs and functions of the program, as the dashboard does. It leaves out those
// without a label, whose own names say all.
func VertexTitles(operators []rest.Operator) map[core.VertexID]string {
	chains := map[core.VertexID][]rest.Operator{}
	for _, op := range operators {
		chains[op.Vertex] = append(chains[op.Vertex], op)
	}
	titles := map[core.VertexID]string{}
	for id, chain := range chains {
		if !slices.ContainsFunc(chain, func(op rest.Operator) bool { return op.Label != "" }) {
			continue
		}
		steps := []string{chain[0].Name}
		for _, op := range chain[1:] {
			steps = append(steps, cmp.Or(op.Label, op.Name))
		}
		titles[id] = title(chain[0].Label, strings.Join(steps, " -> "))
	}
	return titles
}

// title keeps the name beside the label, because logs and metrics have only the name.
func title(label, name string) string {
	if label == "" {
		return name
	}
	return label + " (" + name + ")"
}
