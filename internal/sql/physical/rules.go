package physical

import (
	"fmt"

	"github.com/flink-go/flink-go/internal/ml/scoring"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
)

// rule is one way to run a logical operator.
type rule struct {
	// storedName is part of the digest that checkpoints hold of a plan, so it stays when the rule's method is renamed.
	storedName string
	// apply returns a new node, or nil without having planned anything.
	apply func(p *planner, n *logical.Node) *Node
}

// on returns a rule for one type of operator.
func on[Op logical.Operator](storedName string, apply func(*planner, *logical.Node, Op) *Node) rule {
	return rule{storedName, func(p *planner, n *logical.Node) *Node {
		if op, ok := n.Op.(Op); ok {
			return apply(p, n, op)
		}
		return nil
	}}
}

const appendJoinRule = "append-join"

// rules are tried in this order. A node to which none applies is refused.
var rules []rule

// The rules plan their inputs with the rules, so a variable's initializer cannot list them.
func init() {
	rules = []rule{
		on("scan", (*planner).scan),
		on("values", (*planner).values),
		on("union", (*planner).union),
		on("project", (*planner).project),
		on("expand", (*planner).expand),
		on("filter", (*planner).filter),
		on("temporal-filter", (*planner).temporalFilter),
		on("key-rows", (*planner).keyRows),
		on("unnest", (*planner).unnest),
		on("normalize", (*planner).normalize),
		on("assign-windows", (*planner).assignWindows),
		on("form-sessions", (*planner).formSessions),
		on("slice-windows", (*planner).sliceWindows),

		on("runtime-filter", (*planner).runtimeFilter),
		on("partial-aggregate", (*planner).partialAggregate),
		on("hash-aggregate", (*planner).hashAggregate),
		on("sort-aggregate", (*planner).sortAggregate),
		on("sort-rank", (*planner).sortRank),
		on("sort-window", (*planner).sortWindow),
		on("hash-join", (*planner).hashJoin),

		on("merge-sessions", (*planner).mergeSessions),
		on("combine", (*planner).combine),
		on("aggregate", (*planner).aggregate),
		on("short-rank", (*planner).shortRank),
		on("rank", (*planner).rank),
		on("revised-over", (*planner).revisedOver),
		on("over", (*planner).over),
		on("match", (*planner).match),
		on("lookup", (*planner).lookup),
		on("predict", (*planner).predict),
		on("train", (*planner).train),
		on("temporal-join", (*planner).temporalJoin),
		on(appendJoinRule, (*planner).appendJoin),
		on("join", (*planner).join),
	}
}

func (p *planner) values(n *logical.Node, _ logical.OneRow) *Node {
	return &Node{Op: Values{p.uids.Next("values")}, Rows: n, branches: []branch{{parallelism: 1}}}
}

func (p *planner) union(n *logical.Node, _ logical.Union) *Node {
	all := &Node{Op: Union{}, Inputs: mapped(n.Inputs, p.node), Rows: n}
	for _, in := range all.Inputs {
		all.branches = append(all.branches, in.branches...)
	}
	return all
}

func (p *planner) project(n *logical.Node, op logical.Project) *Node {
	return p.chained(n, streaming.Project(n, op.Exprs))
}

func (p *planner) expand(n *logical.Node, op logical.Expand) *Node {
	return p.chained(n, streaming.Project(n, op.Rows...))
}

func (p *planner) filter(n *logical.Node, op logical.Filter) *Node {
	return chain(p.limitRanks(n, op), n, streaming.Filter(n.Inputs[0], op.Condition))
}

func (p *planner) temporalFilter(n *logical.Node, op logical.TemporalFilter) *Node {
	in, filter := n.Inputs[0], streaming.TemporalFilter(n, op)
	rows := p.node(in)
	if op.Condition.CanFail() {
		rows = chain(rows, in, streaming.Check(in, op.Condition))
	}
	return p.keyedAfter(filter, filter.Name, wholeRows(rows, in, op.Keys))
}

func (p *planner) keyRows(n *logical.Node, _ logical.KeyRows) *Node {
	in, op := n.Inputs[0], streaming.KeyRows(n)
	byRow := Exchange{Keys: op.Keys[0], Sender: streaming.PackAsKeys(in)}
	return p.keyedAfter(op, op.Name, exchange(p.node(in), in, byRow))
}

func (p *planner) unnest(n *logical.Node, op logical.Unnest) *Node {
	return p.chained(n, streaming.Unnest(n, op))
}

func (p *planner) normalize(n *logical.Node, op logical.Normalize) *Node {
	in := n.Inputs[0]
	rows := p.node(in)
	if op.Halves { // A deletion between them would end the row's version.
		rows = chain(rows, in, streaming.Upserts(op.Keys))
	}
	normalize := streaming.Normalize(n, op)
	return p.keyedAfter(normalize, normalize.Name, wholeRows(rows, in, op.Keys))
}

func (p *planner) assignWindows(n *logical.Node, op logical.Window) *Node {
	if op.Kind == logical.Session {
		return nil
	}
	return p.chained(n, streaming.AssignWindows(n, op))
}

func (p *planner) formSessions(n *logical.Node, op logical.Window) *Node {
	return p.keyed(p.keyByKey(streaming.FormSessions(n, op)))
}

// shortRank stores the few rows of a key as one value. Unless state may expire, each subtask before the exchange
// drops the rows for which it has sent enough better ones.
func (p *planner) shortRank(n *logical.Node, op logical.Rank) *Node {
	in := n.Inputs[0]
	if in.Updating || op.Closing.Final() || op.KeepsFirst() || op.First > op.Last || op.Last > streaming.MaxShortRank {
		return nil
	}
	rank := streaming.ShortRank(n, op)
	if op.ByTime || op.PrefersLatest(in) || p.expires {
		return p.keyed(rank)
	}
	best := Exchange{Keys: op.Keys, Sender: streaming.PackBest(n, op), Local: "Local" + rank.Name}
	return p.keyedAfter(rank, rank.Name, exchange(p.node(in), in, best))
}

func (p *planner) rank(n *logical.Node, op logical.Rank) *Node {
	if w := rankedWindows(n); w != nil {
		return p.rankSlices(n, op, *w)
	}
	return p.keyed(p.keyByKey(streaming.Rank(n, op)))
}

func (p *planner) revisedOver(n *logical.Node, op logical.Over) *Node {
	if !op.Revised {
		return nil
	}
	return p.keyed(streaming.RevisedOver(n, op))
}

func (p *planner) over(n *logical.Node, op logical.Over) *Node {
	return p.keyed(streaming.Over(n, op))
}

func (p *planner) match(n *logical.Node, op logical.Match) *Node {
	return p.keyed(p.keyByKey(streaming.Match(n, op)))
}

func (p *planner) lookup(n *logical.Node, op logical.Lookup) *Node {
	table, err := p.Lookup(op.Table, op.TableKeys)
	if err != nil {
		p.fail(fmt.Errorf("table %s: %w", op.Table.QualifiedName(), err))
	}
	if logical.Stateful(n) {
		return p.keyed(streaming.RememberingLookup(n, table))
	}
	return p.chained(n, streaming.Lookup(n, table))
}

func (p *planner) predict(n *logical.Node, op logical.Predict) *Node {
	m, in := &scoring.Model{Model: &op.Model.Model}, n.Inputs[0]
	if p.Model != nil {
		m = p.Model(op.Model)
	}
	p.identities.Model(op.Model, m.Digest)
	switch {
	case logical.Stateful(n):
		return p.keyed(streaming.RememberingPredict(n, m))
	case m.Updates != nil:
		sender := streaming.Pack(in, nil, logical.Range(0, len(in.Columns)))
		sender.Name = "Pack"
		return chain(chain(p.node(in), in, sender), n, streaming.QueuedPredict(n, m))
	case m.Remote != nil:
		return p.chained(n, streaming.QueuedPredict(n, m))
	default:
		return p.chained(n, streaming.Predict(n, m))
	}
}

func (p *planner) train(n *logical.Node, op logical.Train) *Node {
	return p.keyed(streaming.Train(n, op))
}

func (p *planner) temporalJoin(n *logical.Node, op logical.Join) *Node {
	if !op.Temporal {
		return nil
	}
	join := p.keyed(streaming.TemporalJoin(n, op))
	keepEachChange(join.Inputs[1])
	return join
}

// keepEachChange makes the operators that update some rows emit all their changes, also under load.
func keepEachChange(n *Node) {
	keyed, isKeyed := n.Op.(Keyed)
	if !n.Rows.Updating || isKeyed && keyed.EachChange {
		return
	}
	if isKeyed {
		keyed.EachChange = true
	}
	for _, in := range n.Inputs {
		keepEachChange(in)
	}
}

// appendJoin is for inner joins that never look for a row to remove it.
func (p *planner) appendJoin(n *logical.Node, op logical.Join) *Node {
	if op.Kind != logical.Inner || n.Updating || op.Interval {
		return nil
	}
	pairs := p.keyed(streaming.AppendJoin(n, op))
	if op.Condition == nil {
		return pairs
	}
	return chain(pairs, n, streaming.Filter(n, op.Condition))
}

// join is one rule for both operators, because the names of rules are part of the digest that checkpoints hold.
func (p *planner) join(n *logical.Node, op logical.Join) *Node {
	if op.Interval {
		return p.keyed(streaming.IntervalJoin(n, op))
	}
	return p.keyed(streaming.Join(n, op))
}
