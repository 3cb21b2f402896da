package plan

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// timing is the most that a stream may have of event time, as far as the graph shows.
type timing uint8

const (
	timeless timing = iota // neither timestamps nor watermarks
	stamped                // timestamps; watermarks only from a custom reader that returns Mark
	marked                 // watermarks
)

// sqlVerb is that of the operators of SQL, which take event time from columns and not from timestamps.
const sqlVerb = "SQL"

func (s *Source) timing() timing {
	switch {
	case s.NoEventTime:
		return timeless
	case s.Topic != "": // It has those of its publisher.
		return marked
	default:
		return stamped
	}
}

// MayMakeWatermarks declares that the operator can send watermarks that it has not received.
func (n *Node) MayMakeWatermarks() { n.timing = marked }

// exemptUntimed finds the edges that would hold back a watermark forever, although it cannot make their records late.
// A bounded input keeps its hold: that ends by itself, and a program may rely on timers that wait for it.
// It also warns of windows that can never close.
func (p *Plan) exemptUntimed() {
	reachesSQL := make([]bool, len(p.nodes))
	for i, n := range slices.Backward(p.nodes) {
		reachesSQL[i] = reachesSQL[i] && n.strategy == nil || n.Verb == sqlVerb
		for _, e := range n.Inputs {
			reachesSQL[e.Source.Index] = reachesSQL[e.Source.Index] || reachesSQL[i]
		}
	}
	endless := make([]bool, len(p.nodes))
	for i, n := range p.nodes {
		endless[i] = n.unbounded
		if n.strategy != nil || n.Verb == sqlVerb {
			n.timing = marked
		}
		exempt := func(e graph.StreamEdge) bool {
			if n.Order == operators.SecondFirst && e.Input == 1 { // rules or a table
				return endless[e.Source.Index] && p.nodes[e.Source.Index].timing < marked
			}
			return endless[e.Source.Index] && p.nodes[e.Source.Index].timing == timeless && !reachesSQL[i]
		}
		hasTime := n.strategy == nil && slices.ContainsFunc(n.Inputs, func(e graph.StreamEdge) bool {
			return p.nodes[e.Source.Index].timing > timeless && !exempt(e)
		})
		for k := range n.Inputs {
			e := &n.Inputs[k]
			from := p.nodes[e.Source.Index]
			if n.needsEventTime && from.timing == timeless && endless[from.Index] {
				p.Warn(fmt.Sprintf("%s: %q has event-time windows, but its input has no event time: give it the stream "+
					"that stream.EventTime returns, or use ProcessingTime", n.Position, n.Name))
			}
			e.Untimed = hasTime && exempt(*e)
			n.afterUntimed = n.afterUntimed || e.Untimed || from.afterUntimed
			n.timing, endless[i] = max(n.timing, from.timing), endless[i] || endless[from.Index]
		}
		for k := range n.inputs {
			has := func(untimed bool) bool {
				return slices.ContainsFunc(n.Inputs, func(e graph.StreamEdge) bool {
					return e.Input == k && e.Untimed == untimed
				})
			}
			n.inputs[k].Untimed, n.inputs[k].OnlyUntimed = has(true), !has(false)
		}
	}
}
