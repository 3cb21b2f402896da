package plan

import (
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

// Source describes a source to add to a plan.
type Source struct {
	sources.Spec
	Output *operators.Type
	// BadRecords is the type of sources.BadRecord.Record; nil: it is not set.
	BadRecords *operators.Type
	// New is sources.New for the way in which the readers take records.
	New sources.Constructor

	Parallelism  int // the only one that the source supports, or 0 for any
	Unrepeatable string
	Topic        string
	TopicUse     *graph.TopicUse
	NoEventTime  bool
	Faults       []string // in the connector's options
}

// EndSourceWhen sets sources.Spec.Enough of a source.
func (n *Node) EndSourceWhen(enough func(subtask int) bool) { n.source.Enough = enough }

// From adds a source and returns its stream.
func (p *Plan) From(src *Source) *Stream {
	name := cleanName(src.Name, "Source")
	n := p.add(graph.Source, "From", name)
	n.source, n.clock, src.Link = &src.Spec, n, new(sources.Link)
	n.Coordinated, n.Provisional = src.Enumerate != nil, src.Provisional
	n.Topic, n.Unrepeatable, n.Emission = src.Topic, src.Unrepeatable, operator.EmissionOne
	n.unbounded, n.badRecords = !src.Bounded, src.BadRecords
	n.timing, n.TopicUse = src.timing(), src.TopicUse
	switch {
	case src.Enumerate == nil && src.Open == nil:
		n.Fault("source %q has neither Open nor Enumerate", name)
	case src.Enumerate != nil && src.OpenSplit == nil && src.OpenSubtask == nil:
		n.Fault("source %q has Enumerate but no OpenSplit", name)
	case src.OpenSubtask != nil && (src.Enumerate == nil || src.OpenSplit != nil):
		n.Fault("source %q has OpenSubtask, which needs Enumerate and replaces OpenSplit", name)
	case src.Enumerate != nil && src.Provisional:
		n.Fault("source %q has Enumerate and is Provisional: only a source with Open can be", name)
	}
	for _, f := range src.Faults {
		n.Fault("source %q: %s", name, f)
	}
	if src.Parallelism > 0 {
		n.Parallelism, n.only = src.Parallelism, src.Parallelism
	}
	if src.FreshRecords {
		n.emits = operators.Owned
	}
	n.New = func(op *operator.Context, outs []any) (operator.Instance, error) {
		return src.New(op, n.source, src.Output.Type, outs[0], p.pace()), nil
	}
	return n.AddOutput(src.Output)
}
