package physical

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
)

// aggregate sends each row to the subtask of its key.
func (p *planner) aggregate(n *logical.Node, op logical.Aggregate) *Node {
	in, groups := n.Inputs[0], p.keyByKey(streaming.Aggregate(n, op, false))
	rows := Exchange{Keys: op.Keys, Sender: streaming.Pack(in, op.Keys, streaming.Arguments(n))}
	return p.keyedAfter(groups, groups.Name, exchange(p.node(in), in, rows))
}

// combines reports whether an aggregation can get partial results in place of rows.
func combines(n *logical.Node, op logical.Aggregate) bool {
	return !n.Inputs[0].Updating && !slices.ContainsFunc(op.Calls, func(c aggregate.Call) bool { return !c.Combinable() })
}

// combine aggregates the rows of each subtask before their exchange.
func (p *planner) combine(n *logical.Node, op logical.Aggregate) *Node {
	if !combines(n, op) {
		return nil
	}
	in, groups := n.Inputs[0], p.keyByKey(streaming.Aggregate(n, op, true))
	partials := Exchange{Keys: op.Keys, Sender: streaming.Combine(n, op), Local: "Local" + groups.Name}
	return p.keyedAfter(groups, "Global"+groups.Name, exchange(p.node(in), in, partials))
}

// maxRepeatedInBatch is the most windows for which batch mode repeats a row. Its own operators are faster per row than
// slices, and spill all that they keep.
const maxRepeatedInBatch = 64

// sliceWindows aggregates a row once, and not for each of its windows of HOP or CUMULATE.
func (p *planner) sliceWindows(n *logical.Node, op logical.Aggregate) *Node {
	w := slicesOf(n)
	if w == nil || p.runsInBatch(n) && w.Window.Size/w.Window.Step <= maxRepeatedInBatch {
		return nil
	}
	in, slicing := n.Inputs[0], streaming.Slicing{Windows: w.Windows, Partial: combines(n, op)}
	groups, packed := p.keyByKey(streaming.AggregateSlices(n, op, slicing)), streaming.PackSlices(n, op, slicing)
	title := fromSlices(groups.Name, w.Window)
	var id *identity.Identity
	routed := Exchange{Keys: w.Keys(op), Sender: streaming.RouteSlices(n, op, slicing, func() string { return id.UID })}
	sliced := p.keyedAfter(groups, title, exchange(chain(p.node(w.input), in, packed), in, routed))
	id = sliced.Op.(Keyed).Identity
	for place, bound := range w.Bounds {
		if bound != streaming.NoBound {
			id.SliceBounds = append(id.SliceBounds, place)
		}
	}
	return sliced
}

// mergeSessions runs SESSION and its GROUP BY as one operator, which keeps accumulators and no rows.
func (p *planner) mergeSessions(n *logical.Node, op logical.Aggregate) *Node {
	w, keys := sessionsOf(n)
	if w == nil {
		return nil
	}
	groups, sender := streaming.AggregateSessions(n, op, streaming.Sessions{Windows: w.Windows, Keys: keys})
	title := fmt.Sprintf("%s, in sessions with a gap of %s", groups.Name, logical.Span(w.Window.Size))
	partials := Exchange{Keys: keys, Sender: sender, Local: "Local" + groups.Name}
	return p.keyedAfter(p.keyByKey(groups), "Global"+title, exchange(p.node(w.input), w.input, partials))
}

// slicesOf returns nil unless n can aggregate slices.
func slicesOf(n *logical.Node) *windowedInput {
	return windowedInputOf(n, func(function *logical.Node, op logical.Window) *logical.Node {
		calls := n.Op.(logical.Aggregate).Calls
		unsliceable := slices.ContainsFunc(calls, func(c aggregate.Call) bool { return !c.Sliceable() })
		if op.Kind != logical.Hop && op.Kind != logical.Cumulate || n.Inputs[0].Updating || unsliceable {
			return nil
		}
		return slicesInPlaceOf(function, op)
	})
}

// sessionsOf returns nil unless n groups by exactly the sessions of its input, and its accumulators can be merged.
// keys are the columns of PARTITION BY.
func sessionsOf(n *logical.Node) (w *windowedInput, keys []int) {
	w = windowedInputOf(n, func(session *logical.Node, op logical.Window) *logical.Node {
		in := session.Inputs[0]
		if op.Kind != logical.Session || in.Updating {
			return nil
		}
		exprs := append(in.Refs(), in.Ref(op.Time), in.Ref(op.Time), in.Ref(op.Time))
		return logical.New(session.Pos, logical.Project{Exprs: exprs}, session.Columns, in)
	})
	if w == nil || !combinesWindows(n) || w.filtered { // a row that a filter removes still joins two sessions
		return nil, nil
	}
	var partition []int
	for i, column := range n.Op.(logical.Aggregate).Keys {
		if w.Bounds[i] == streaming.NoBound {
			keys, partition = append(keys, column), append(partition, w.origins[column])
		}
	}
	asSet := func(columns []int) []int { return slices.Compact(slices.Sorted(slices.Values(columns))) }
	if !slices.Equal(asSet(partition), asSet(w.Window.Keys)) {
		return nil, nil
	}
	return w, keys
}

// combinesWindows reports whether an aggregation combines, and emits when the watermark passes a window.
func combinesWindows(n *logical.Node) bool {
	op := n.Op.(logical.Aggregate)
	return op.Closing.Window != nil && combines(n, op)
}

// windowedInputs returns the plans that fed the operator of n in version 1 of the state, and the window that it applied
// itself, if any.
func windowedInputs(n *logical.Node) ([]*logical.Node, *logical.Window) {
	w, _ := sessionsOf(n)
	if w == nil {
		w = slicesOf(n)
	}
	if w != nil && combinesWindows(n) {
		return []*logical.Node{w.input}, &w.Window
	}
	return n.Inputs, nil
}

// windowedInput is the input of an aggregation of windows, with another node in place of the window table function.
type windowedInput struct {
	streaming.Windows
	input    *logical.Node
	origins  []int // by column of the input: the column of the function that it passes on, or -1
	filtered bool  // a filter lies between the two
	width    int   // of the function's input
}

// replacement returns the node that takes the place of a window table function, or nil.
type replacement func(function *logical.Node, op logical.Window) *logical.Node

// windowedInputOf returns nil unless n is an aggregation that emits once, uses the bounds of its windows only as keys,
// and replace returns a node for their function.
func windowedInputOf(n *logical.Node, replace replacement) *windowedInput {
	op, ok := n.Op.(logical.Aggregate)
	if !ok || !op.Closing.Final() {
		return nil
	}
	w := new(windowedInput)
	if w.input = w.rewrite(n.Inputs[0], replace); w.input == nil {
		return nil
	}
	w.Bounds = mapped(op.Keys, w.boundOf)
	if !slices.Contains(w.Bounds, streaming.WindowStart) || !slices.Contains(w.Bounds, streaming.WindowEnd) ||
		op.Closing.Window != nil && w.Bounds[op.Closing.Key] != streaming.WindowEnd ||
		slices.ContainsFunc(streaming.Arguments(n), w.isBound) {
		return nil
	}
	return w
}

func (w *windowedInput) boundOf(column int) streaming.Bound {
	return streaming.Bound(max(w.origins[column]-w.width+1, 0))
}

func (w *windowedInput) isBound(column int) bool { return w.boundOf(column) != streaming.NoBound }

// rewrite returns a copy of a plan, or nil. It sets origins to those of the plan's columns.
func (w *windowedInput) rewrite(n *logical.Node, replace replacement) *logical.Node {
	var exprs []*expr.Expr
	switch op := n.Op.(type) {
	case logical.Window:
		w.Window, w.width, w.origins = op, len(n.Inputs[0].Columns), logical.Range(0, len(n.Columns))
		return replace(n, op)
	case logical.Project:
		exprs = op.Exprs
	case logical.Filter:
		exprs, w.filtered = append(n.Inputs[0].Refs(), op.Condition), true
	default:
		return nil
	}
	in := w.rewrite(n.Inputs[0], replace)
	if in == nil {
		return nil
	}
	origins := slices.Repeat([]int{-1}, len(n.Columns))
	for i, e := range exprs {
		if e.Kind == expr.KindColumn && i < len(origins) {
			origins[i] = w.origins[e.Index]
		} else if !e.Deterministic() || slices.ContainsFunc(logical.ColumnsOf(e), w.isBound) {
			return nil
		}
	}
	rewritten := *n
	rewritten.Inputs, w.origins = []*logical.Node{in}, origins
	return &rewritten
}
