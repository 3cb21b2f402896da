package plan

import (
	"cmp"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

const eventTimeVerb = "EventTime"

// SetWatermarkInterval sets the time between periodic watermarks; 0 disables them.
func (p *Plan) SetWatermarkInterval(d time.Duration) { p.watermarkInterval = d }

func (p *Plan) pace() sources.Pace {
	pace := sources.PaceOf(p.watermarkInterval, p.IsBatch())
	pace.Prompt = len(p.services.inputs) > 0 // A token stands for all that its records cause.
	if pace.Prompt && p.watermarkInterval < 0 {
		pace.Waiting = 0 // A barrier follows each call anyway, except in a test.
	}
	return pace
}

// EventTime assigns timestamps and generates watermarks. Directly after a source it becomes part of that source and
// returns f. Elsewhere it adds an operator.
func (f *Stream) EventTime(s *sources.Strategy, create sources.EventTimeConstructor) *Stream {
	if n := sourceOf(f.parts); n != nil && n.source.Strategy == nil {
		n.source.Strategy, n.strategy = s, s
		n.Coordinated = n.Coordinated || s.Group != ""
		return f
	}
	if s.Group != "" {
		f.Fault("EventTime: Align needs splits to stop: call EventTime directly after From")
	}
	n := f.plan.add(graph.Transform, eventTimeVerb, eventTimeVerb)
	n.link(f)
	n.emits, n.strategy, n.clock = operators.Owned, s, n
	for _, l := range upstreamOf(n).Links {
		l.Assigners++
	}
	n.New = func(op *operator.Context, outs []any) (operator.Instance, error) {
		upstream := upstreamOf(n)
		upstream.Sequential = upstream.Sequential && (op.Widened == nil || !op.Widened())
		return create(op, s, f.typ.Type, outs[0], n.plan.pace(), upstream), nil
	}
	return n.AddOutput(f.typ)
}

// DivideRecords sets the Divider of a node that EventTime has returned.
func (n *Node) DivideRecords(d sources.Divider) { n.strategy.Divider = d }

// SourceWatermarks returns Source.Watermarks if EventTime would become part of a source, or else nil.
func (f *Stream) SourceWatermarks() any {
	if n := sourceOf(f.parts); n != nil && n.source.Strategy == nil {
		return n.source.Watermarks
	}
	return nil
}

// sourceOf returns the source whose main output a stream is, as From returned it, or nil.
func sourceOf(parts []part) *Node {
	if len(parts) == 1 && parts[0].node.source != nil && parts[0].output == 0 && parts[0].strategy == "" {
		return parts[0].node
	}
	return nil
}

// upstreamOf follows the input of an EventTime operator to its sources, or to where it already gets an event time.
func upstreamOf(eventTime *Node) sources.Upstream {
	plan := eventTime.plan
	parallelism := func(n *Node) int { return cmp.Or(n.Parallelism, plan.config.Parallelism) }
	u := sources.Upstream{Bounded: true, Sequential: true, Pushed: true, Untimed: eventTime.afterUntimed}
	seen := map[*Node]bool{}
	for queue := []*Node{eventTime}; len(queue) > 0; queue = queue[1:] {
		n := queue[0]
		for _, edge := range n.Inputs {
			from := plan.nodes[edge.Source.Index]
			forward := cmp.Or(edge.Strategy, graph.Forward) == graph.Forward && parallelism(from) == parallelism(n)
			if len(n.Inputs) > 1 || parallelism(from) > 1 && (!forward || from.source != nil) {
				u.Sequential = false
			}
			switch src := from.source; {
			case seen[from]:
			case from.Verb == eventTimeVerb, src != nil && src.Strategy != nil:
				u.Bounded, u.Pushed = false, false
			case src == nil:
				queue = append(queue, from)
			default:
				u.Bounded, u.Pushed = u.Bounded && src.Bounded, u.Pushed && from.InputName != ""
				if src.Enumerate != nil {
					u.Links = append(u.Links, src.Link)
				}
			}
			seen[from] = true
		}
	}
	return u
}
