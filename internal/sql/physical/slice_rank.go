package physical

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
)

// rankedWindows returns those of a Top-N that can read slices, with Bounds by column of its input. Otherwise it is nil.
func rankedWindows(n *logical.Node) *streaming.Windows {
	op, ok := n.Op.(logical.Rank)
	if !ok || op.Closing.Window == nil || n.Inputs[0].Updating {
		return nil
	}
	w := new(windowedInput)
	slides := func(function *logical.Node, op logical.Window) *logical.Node {
		if op.Kind != logical.Hop && op.Kind != logical.Cumulate {
			return nil
		}
		return function
	}
	if w.rewrite(n.Inputs[0], slides) == nil {
		return nil
	}
	w.Bounds = mapped(logical.Range(0, len(w.origins)), w.boundOf)
	isStart := func(column int) bool { return w.Bounds[column] == streaming.WindowStart }
	if w.Bounds[op.Keys[op.Closing.Key]] != streaming.WindowEnd || !slices.ContainsFunc(op.Keys, isStart) {
		return nil
	}
	return &w.Windows
}

// rankSlices ranks a row once, and not for each of its windows. It plans the operators of a Top-N by window, so that
// the digests of the job stay those that checkpoints have, and then replaces the ones that assign and send the rows.
func (p *planner) rankSlices(n *logical.Node, op logical.Rank, w streaming.Windows) *Node {
	in, rank := n.Inputs[0], streaming.RankSlices(n, op, w)
	perWindow := wholeRows(p.node(in), in, op.Keys)
	ranked := p.keyedAfter(rank, fromSlices(rank.Name, w.Window), perWindow)
	id := ranked.Op.(Keyed).Identity
	var keys []int
	for place, column := range op.Keys {
		if w.Bounds[column] == streaming.NoBound {
			keys = append(keys, column)
		} else {
			id.SliceBounds = append(id.SliceBounds, place)
		}
	}
	sender := streaming.PackRankedSlices(id.UID, in, keys, perWindow.Op.(Exchange).Sender)
	ranked.Inputs[0] = exchange(inSlices(perWindow.Inputs[0], id.UID), in, Exchange{Keys: keys, Sender: sender})
	return ranked
}

// inSlices copies the steps up to the one that assigns windows, because other operators may read them.
func inSlices(n *Node, uid string) *Node {
	copied := *n
	if op, ok := n.Rows.Op.(logical.Window); ok {
		tumble := slicesInPlaceOf(n.Rows, op)
		sliced := streaming.AssignWindows(tumble, tumble.Op.(logical.Window))
		copied.Op, copied.Inputs = Chain{streaming.ForSlices(uid, sliced, n.Op.(Chain).Chained)}, slices.Clone(n.Inputs)
	} else {
		copied.Inputs = []*Node{inSlices(n.Inputs[0], uid)}
	}
	return &copied
}

// slicesInPlaceOf returns the tumbling windows that are the slices of HOP or CUMULATE.
func slicesInPlaceOf(function *logical.Node, op logical.Window) *logical.Node {
	size, tumble := streaming.SliceSize(op), *function
	op.Kind, op.Size, op.Step = logical.Tumble, size, size
	tumble.Op = op
	return &tumble
}

func fromSlices(name string, w logical.Window) string {
	size, step := logical.Span(w.Size), logical.Span(w.Step)
	return fmt.Sprintf("%s, from slices to %s size %s step %s", name, w.Kind, size, step)
}
