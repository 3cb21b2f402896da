package plan

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// The records of a key are in order as long as they all take one route through the subtasks. This file derives where
// something relies on that route, so that a rescale keeps it, and where a keyed sink has none.

// deriveRoutes sets graph.StreamEdge.Ordered and the operators.Route of each input.
func (p *Plan) deriveRoutes() {
	ordered, placed := make([]bool, len(p.nodes)), make([]bool, len(p.nodes)) // of the output of each node
	for i, n := range slices.Backward(p.nodes) {
		for k := range n.Inputs {
			e, key := &n.Inputs[k], n.edgeKeys[k]
			route := &n.inputs[e.Input].Route
			if k == 0 || n.Inputs[k-1].Input != e.Input {
				route.Key = key
			} else if route.Key != key { // The streams of a union have keys of their own.
				route.Key = nil
			}
			equal := p.parallelismOf(e.Source) == p.parallelismOf(&n.StreamNode)
			scattered := p.parallelismOf(&n.StreamNode) > 1 && (scatters(e.Strategy) || isOpen(*e) && !equal)
			if scattered || e.Strategy == graph.Broadcast {
				continue
			}
			route.Sticky, route.Ordered, route.Placed = n.Parallelism != 1, ordered[i] || n.needsKeyOrder, placed[i]
			forward := e.Strategy == graph.Forward || e.Strategy == "" && equal
			places := forward && (placed[i] || key != nil) // Only ReinterpretAsKeyed gives a forward edge a key.
			e.Ordered = route.Ordered || places
			up := e.Source.Index
			ordered[up], placed[up] = ordered[up] || route.Ordered, placed[up] || places
		}
	}
}

// warnOfOvertaking finds the operators in which records with the same key of a sink can overtake each other, although
// no edge is round robin. It disregards the job's parallelism, which the autoscaler may raise.
func (p *Plan) warnOfOvertaking() {
	for _, sink := range p.nodes {
		if !sink.needsKeyOrder {
			continue
		}
		reached := make([]bool, len(p.nodes))
		reached[sink.Index] = true
		for i, n := range slices.Backward(p.nodes) {
			if !reached[i] || n.embedded {
				continue
			}
			p.warnOfOvertakingIn(n, sink)
			for _, e := range n.Inputs {
				// A keyed operator that makes records of another type, such as an aggregate, gives them their order.
				in := n.inputs[e.Input]
				originates := in.Key != nil && (len(n.outputs) == 0 || in.Go != n.outputs[0].Go)
				reached[e.Source.Index] = reached[e.Source.Index] || e.Ordered && !originates
			}
		}
	}
}

func (p *Plan) warnOfOvertakingIn(n, sink *Node) {
	if n.Unordered {
		p.Warn(fmt.Sprintf("%s: %q emits its results as they complete, so sink %q can get the records of a key out "+
			"of order: if that matters, remove Unordered", n.Position, n.Name, sink.Name))
	}
	divides := func(key *operators.Key) bool { return mayDivide(key, sink.sinkKey, sink.inputs[0].Go) }
	if n.Parallelism != 1 && slices.ContainsFunc(n.edgeKeys, divides) {
		n.Disorder = fmt.Sprintf("%s: %q is partitioned by another key than sink %q, so with several "+
			"subtasks the sink can get the records of a key out of order: use the sink's key for both (or one "+
			"key type, if the records differ), or give %[2]q Parallelism(1)", n.Position, n.Name, sink.Name)
		p.Warn(n.Disorder)
	}
	for _, s := range n.OperatorStates {
		if n.Parallelism != 1 && operators.ScattersRecords(s, n.inputs, n.outputs[0]) {
			n.Disorder = fmt.Sprintf("%s: %q before sink %q: %s", n.Position, n.Name, sink.Name, s.ScatterWarning())
			p.Warn(n.Disorder)
		}
	}
}
