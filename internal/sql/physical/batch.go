package physical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/batch"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
)

// The rules of this file choose the operators of package batch.

// runsInBatch reports whether they can run a node. They take no retractions.
func (p *planner) runsInBatch(n *logical.Node) bool {
	return p.UsesBatchOperators() && !slices.ContainsFunc(n.Inputs, func(in *logical.Node) bool { return in.Updating })
}

// shuffle sends the rows of a plan to the subtasks that own their keys.
func (p *planner) shuffle(rows *logical.Node, keys []int, local *BatchOperator) *Node {
	op := Shuffle{Types: rows.Types(), Keys: keys, Local: local, by: by(rows, keys)}
	shuffled := &Node{Op: op, Inputs: []*Node{p.node(rows)}, Rows: rows, branches: []branch{{}}}
	if len(keys) == 0 {
		shuffled.branches[0].parallelism = 1
	}
	return shuffled
}

func (p *planner) broadcast(rows *logical.Node) *Node {
	return &Node{Op: Shuffle{Types: rows.Types(), Broadcast: true}, Inputs: []*Node{p.node(rows)}, Rows: rows}
}

// alongside returns the branches of an operator that runs once for each branch of its input.
func alongside(in *Node) []branch {
	return mapped(in.branches, func(b branch) branch { return branch{parallelism: b.parallelism} })
}

// consume returns the operator of n, which emits at the end of its input.
func consume(n *logical.Node, how string, in *Node, state string, create func(*batch.Task) batch.Operator) *Node {
	name := streaming.Label(n)
	op := BatchOperator{name, how + name, streaming.State{What: state, Until: streaming.UntilEnd}, create}
	return &Node{Op: Batch{BatchOperator: op}, Inputs: []*Node{in}, Rows: n, branches: alongside(in)}
}

// partialAggregate is chained to its input.
func (p *planner) partialAggregate(n *logical.Node, _ logical.Partial) *Node {
	if !p.runsInBatch(n) {
		return nil
	}
	return consume(n, "", p.node(n.Inputs[0]), "accumulators of recent keys", func(t *batch.Task) batch.Operator {
		return batch.NewPartialAggregate(t, n)
	})
}

func (p *planner) hashAggregate(n *logical.Node, op logical.Aggregate) *Node {
	if !p.runsInBatch(n) || !batch.Hashes(op) {
		return nil
	}
	partials := p.shuffle(n.Inputs[0], op.Keys, &BatchOperator{
		Name: "LocalAggregate", Title: "LocalHash" + streaming.Label(n),
		New: func(t *batch.Task) batch.Operator { return batch.NewLocalAggregate(t, n) },
	})
	shuffle := partials.Op.(Shuffle) // of the keys, and then the partial results
	shuffle.Types, shuffle.Keys = batch.PartialTypes(n), logical.Range(0, len(op.Keys))
	partials.Op = shuffle
	return consume(n, "Hash", partials, "accumulators per key", func(t *batch.Task) batch.Operator {
		return batch.NewGlobalAggregate(t, n)
	})
}

// sortAggregate is for functions without a columnar form.
func (p *planner) sortAggregate(n *logical.Node, op logical.Aggregate) *Node {
	if !p.runsInBatch(n) {
		return nil
	}
	return consume(n, "Sort", p.shuffle(n.Inputs[0], op.Keys, nil), "all rows", func(t *batch.Task) batch.Operator {
		return batch.NewSortAggregate(t, n)
	})
}

// sortRank sorts all rows. If only few of a key are wanted, each subtask first drops those that it can.
func (p *planner) sortRank(n *logical.Node, op logical.Rank) *Node {
	if !p.runsInBatch(n) {
		return nil
	}
	var local *BatchOperator
	if batch.RanksLocally(op) {
		local = &BatchOperator{
			Name: "LocalRank", Title: "Local" + streaming.Label(n), State: streaming.RankState(n, op),
			New: func(t *batch.Task) batch.Operator { return batch.NewLocalRank(t, n) },
		}
	}
	return consume(n, "", p.shuffle(n.Inputs[0], op.Keys, local), "all rows", func(t *batch.Task) batch.Operator {
		return batch.NewRank(t, n)
	})
}

func (p *planner) sortWindow(n *logical.Node, op logical.Over) *Node {
	if !p.runsInBatch(n) {
		return nil
	}
	return consume(n, "", p.shuffle(n.Inputs[0], op.Keys, nil), "all rows", func(t *batch.Task) batch.Operator {
		return batch.NewWindow(t, n)
	})
}

// hashJoin shuffles both inputs, or broadcasts the build side and is chained to the other.
func (p *planner) hashJoin(n *logical.Node, op logical.Join) *Node {
	if !p.runsInBatch(n) || op.Temporal {
		return nil
	}
	if condition := op.Condition; op.Kind == logical.Inner && condition != nil && condition.CanFail() {
		// As a filter, the condition follows the error policy.
		pairs := *n
		op.Condition = nil
		pairs.Op = op
		return chain(p.hashJoin(&pairs, op), n, streaming.Filter(n, condition))
	}
	side := op.BuildSide()
	state := streaming.State{What: [...]string{"the left input", "the right input"}[side], Until: streaming.UntilEnd}
	if op.Broadcast {
		state.What += ", broadcast"
	}
	inputs := mapped(logical.Range(0, 2), func(i int) *Node {
		switch {
		case !op.Broadcast:
			return p.shuffle(n.Inputs[i], op.Keys[i], nil)
		case i == side:
			return p.broadcast(n.Inputs[i])
		default:
			return p.node(n.Inputs[i])
		}
	})
	name := streaming.Label(n)
	create := func(t *batch.Task) batch.Operator { return batch.NewHashJoin(t, n) }
	join := BatchOperator{name, "Hash" + name, state, create}
	return &Node{Op: Batch{join, side}, Inputs: inputs, Rows: n, branches: alongside(inputs[1-side])}
}

func (p *planner) runtimeFilter(n *logical.Node, op logical.RuntimeFilter) *Node {
	probe := p.node(n.Inputs[0])
	keys := p.broadcast(op.Build.Project(mapped(op.BuildKeys, op.Build.Ref)))
	return &Node{Op: RuntimeFilter{op, keys}, Inputs: []*Node{probe}, Rows: n, branches: alongside(probe)}
}
