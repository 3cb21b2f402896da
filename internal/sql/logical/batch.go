package logical

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Costs guide the plans of batch mode.
type Costs struct {
	// Statistics must give the same answers in every process that plans the job. If the job may take checkpoints, it
	// is nil, and the plan gets none of the rewrites that earlier releases lacked, because those move state.
	Statistics  func(*connect.Table) (Statistics, bool)
	Parallelism int
	// BroadcastBytes is the largest build side of a join that every subtask may get.
	BroadcastBytes          int64
	Reorder, RuntimeFilters bool
	// Share lets subplans that differ run as one. Then a row that fails for one of them is lost for all.
	Share bool
}

// maxSharedSize bounds the Size of a plan with fused subplans, each of which counts once for each reader.
const maxSharedSize = 1 << 17

func optimizeBatch(n *Node, costs Costs, filters *partitionFilters) (*Node, error) {
	o := batchOptimizer{
		distributor: distributor{&estimator{costs.Statistics, map[*Node]estimate{}}, costs},
		rewrites:    costs.Statistics != nil && onlyInserts(n),
		finished:    map[*Node]*Node{}, scans: map[scanKey]*Source{},
	}
	if !o.rewrites {
		return o.finish(filters.pushedDown(rewrite(n, withoutDomainJoin)))
	}
	all := Range(0, len(n.Columns))
	simplified := func(n *Node) *Node {
		n = filters.pushedDown(rewrite(rewrite(n, withoutDomainJoin), factorConditions))
		return prune(rewrite(rewrite(n, dropEmptyBranches), dropRepeatedDistinct), all)
	}
	if !costs.Share {
		return o.finish(simplified(n))
	}
	shared := simplified(totalsFromGroups(n))
	changed := o.share(shared)
	plan, err := o.finish(shared)
	if err == nil && changed && Size(plan, maxSharedSize, false) > maxSharedSize {
		return o.finish(simplified(n))
	}
	return plan, err
}

// onlyInserts reports whether no row of a batch plan is ever updated, or has versions.
func onlyInserts(n *Node) bool {
	scan, scans := n.Op.(Scan)
	j, _ := n.Op.(Join)
	return (!scans || scan.Source.Changes == connect.InsertOnly) && (!j.Temporal || j.Lookup) &&
		!slices.ContainsFunc(n.Inputs, func(in *Node) bool { return !onlyInserts(in) })
}

// batchOptimizer optimizes a statement and the plans that it shares.
type batchOptimizer struct {
	distributor
	rewrites bool
	finished map[*Node]*Node // by shared plan
	scans    map[scanKey]*Source
}

// finish completes a plan whose conditions are pushed down.
func (o *batchOptimizer) finish(n *Node) (_ *Node, err error) {
	if o.rewrites && o.Share {
		n = rewrite(n, distinctApart)
	}
	n = rewrite(n, func(n *Node) *Node {
		op, ok := n.Op.(reuse)
		if !ok || err != nil {
			return n
		}
		if o.finished[op.Plan] == nil {
			o.finished[op.Plan], err = o.finish(op.Plan)
		}
		return n.with(reuse{o.finished[op.Plan]})
	})
	if err != nil {
		return nil, err
	}
	if o.Reorder {
		n = o.reorder(n)
	}
	if o.rewrites {
		n = rewrite(n, o.aggregateEarly)
	}
	n = rewrite(rewrite(n, splitDistinct), numberBySorting)
	if o.Statistics != nil {
		n = rewrite(prune(n, Range(0, len(n.Columns))), flattenFields)
	}
	if n, err = (deriver{batch: true}).derive(prune(n, Range(0, len(n.Columns)))); err != nil {
		return nil, err
	}
	// The nodes are now a tree of their own, which the last steps change in place.
	o.chooseBuildSides(n)
	o.placeFilters(n, nil)
	pruneScans(n, wholeRows(n), o.scans)
	expandReuses(n)
	return n, nil
}

// FinalRows returns the rows that remain when the changes of an optimized batch plan are applied.
func FinalRows(n *Node) (*Node, error) {
	if !n.Updating {
		return n, nil
	}
	n, err := WithExactRetractions(n)
	if err != nil {
		return nil, err
	}
	all := Rank{Keys: Range(0, len(n.Columns)), First: 1, Last: Unlimited, Closing: Closing{AtEnd: true}, FinalRows: true}
	final := New(n.Pos, all, mapped(n.Columns, func(c Column) Column { return Column{Name: c.Name, Type: c.Type} }), n)
	final.Unique = n.Unique
	return final, nil
}

// rewrite applies a rule to each node, inputs first.
func rewrite(n *Node, rule func(*Node) *Node) *Node {
	return rule(n.with(n.Op, mapped(n.Inputs, func(in *Node) *Node { return rewrite(in, rule) })...))
}

// withoutDomainJoin turns the correlated conditions of EXISTS or IN into those of its join, if the subquery only
// filters and projects. That removes the domain also where no equality determines it.
func withoutDomainJoin(n *Node) *Node { return withoutDomainBelow(n, movable) }

// withoutDomainBelow is withoutDomainJoin for a subquery that projects only values which pass a test.
func withoutDomainBelow(n *Node, canMove func(*expr.Expr) bool) *Node {
	j, ok := n.Op.(Join)
	if !ok || j.Kind.Pairs() {
		return n
	}
	left, width := n.Inputs[0], len(n.Inputs[0].Columns)
	paired, columns, filters := belowFilters(n.Inputs[1], canMove)
	inner, ok := paired.Op.(Join)
	if !ok || !inner.Domain || inner.Condition != nil {
		return n
	}
	// values are the columns of paired in the new join. The left input stands in for the domain.
	values := make([]*expr.Expr, len(paired.Inputs[0].Columns))
	var on []*expr.Expr
	for _, c := range conjuncts(j.Condition) {
		if l, r, ok := keyOf(c, width, width+len(columns)); ok && c.Name != "=" && l.Kind == expr.KindColumn &&
			r.Kind == expr.KindColumn {
			if of := columns[r.Index-width]; of.Kind == expr.KindColumn && of.Index < len(values) && values[of.Index] == nil {
				values[of.Index] = l
				continue
			}
		}
		on = append(on, c)
	}
	if slices.Contains(values, nil) {
		return n
	}
	right := paired.Inputs[1]
	values = append(values, mapped(right.Refs(), func(e *expr.Expr) *expr.Expr { return Shift(e, width) })...)
	inlined := func(all, definitions []*expr.Expr) []*expr.Expr {
		return mapped(all, func(e *expr.Expr) *expr.Expr { return inline(e, definitions) })
	}
	j.Condition = And(append(inlined(filters, values), inlined(on, append(left.Refs(), inlined(columns, values)...))...))
	return n.with(j, left, right)
}

// belowFilters returns what is below the filters and simple projections at the top of n, and in its terms the columns
// and conditions of n.
func belowFilters(n *Node, canMove func(*expr.Expr) bool) (below *Node, columns, conditions []*expr.Expr) {
	switch op := n.Op.(type) {
	case Filter:
		if op.Condition.Deterministic() {
			below, columns, conditions = belowFilters(n.Inputs[0], canMove)
			return below, columns, append(conditions, inline(op.Condition, columns))
		}
	case Project:
		below, columns, conditions = belowFilters(n.Inputs[0], canMove)
		if !slices.ContainsFunc(op.Exprs, func(e *expr.Expr) bool { return !canMove(e) || !inlinable(e, columns) }) {
			return below, mapped(op.Exprs, func(e *expr.Expr) *expr.Expr { return inline(e, columns) }), conditions
		}
	}
	return n, n.Refs(), nil
}

// numberBySorting computes ROW_NUMBER with a Rank, which emits its rows as it merges them.
func numberBySorting(n *Node) *Node {
	op, ok := n.Op.(Over)
	if !ok || len(op.Calls) != 1 || op.Calls[0].Name != "ROW_NUMBER" {
		return n
	}
	return n.with(Rank{Keys: op.Keys, Order: op.Order, First: 1, Last: Unlimited, Numbered: true}, n.Inputs...)
}

// splitDistinct computes COUNT, SUM and AVG of distinct values in two aggregations, so that the values are keys, which
// can spill and are spread over all subtasks. The first has one copy of each row for each distinct argument, marked by
// a flag, and one for the other calls.
func splitDistinct(n *Node) *Node {
	op, ok := n.Op.(Aggregate)
	splits := func(c aggregate.Call) bool { return c.SplitsDistinct() }
	const maxSplit = 256 // the copies have as many columns as there are copies
	distinct, _ := partition(op.Calls, splits)
	if !ok || len(distinct) == 0 || len(distinct) > maxSplit || hasTooManyWindows(n.Inputs[0]) {
		return n
	}
	in, keys := n.Inputs[0], len(op.Keys)
	x := expansion{in: in, shared: pick(in.Refs(), op.Keys)}
	calls := slices.Clone(op.Calls)
	for i, c := range calls {
		if splits(c) {
			calls[i] = x.addDistinct(c)
		}
	}
	var others []aggregate.Call
	otherRows, otherFlag := -1, -1
	if slices.ContainsFunc(op.Calls, func(c aggregate.Call) bool { return !splits(c) }) {
		otherRows = x.addRow()
		otherFlag = x.add(otherRows, boolean(true))
	}
	firstKeys := keys + len(x.own)
	for i, c := range op.Calls {
		if !splits(c) {
			others = append(others, x.addCall(otherRows, c))
			calls[i], _ = aggregate.New("MIN", []int{firstKeys + len(others) - 1}, []types.Type{c.Type}) // of one row
			calls[i].Filter = otherFlag
		}
	}
	second := x.node().Aggregate(Range(0, firstKeys), others...).Aggregate(Range(0, keys), calls...)
	results := second.Refs()
	for i, c := range op.Calls {
		if empty, _ := c.Result(new(aggregate.Accumulator)); !splits(c) && !empty.Null {
			results[keys+i] = Apply("COALESCE", results[keys+i], expr.Literal(c.Type, empty))
		}
	}
	return n.with(Project{results}, second)
}

func boolean(b bool) *expr.Expr {
	if b {
		return expr.Literal(types.Of(types.Boolean), vector.Value{Int: 1})
	}
	return expr.Literal(types.Of(types.Boolean), vector.Value{})
}

// expansion builds an Expand. After the shared columns, each has a value in one row and is NULL in the others.
type expansion struct {
	in       *Node
	shared   []*expr.Expr
	own      []ownColumn
	rows     int
	distinct [][2]aggregate.Call // as written, and over the expansion
}

type ownColumn struct {
	row   int
	value *expr.Expr
}

func (x *expansion) addRow() int {
	x.rows++
	return x.rows - 1
}

func (x *expansion) add(row int, value *expr.Expr) (column int) {
	x.own = append(x.own, ownColumn{row, value})
	return len(x.shared) + len(x.own) - 1
}

// addCall returns a call that sees only one row.
func (x *expansion) addCall(row int, c aggregate.Call) aggregate.Call {
	filter := boolean(true)
	if c.Filter >= 0 {
		filter = x.in.Ref(c.Filter)
	}
	c.Args = mapped(c.Args, func(arg int) int { return x.add(row, x.in.Ref(arg)) })
	c.Filter = x.add(row, filter)
	return c
}

func (x *expansion) addDistinct(c aggregate.Call) aggregate.Call {
	i := slices.IndexFunc(x.distinct, func(d [2]aggregate.Call) bool {
		return slices.Equal(d[0].Args, c.Args) && d[0].Filter == c.Filter
	})
	if i < 0 {
		i, x.distinct = len(x.distinct), append(x.distinct, [2]aggregate.Call{c, x.addCall(x.addRow(), c)})
	}
	c.Args, c.Filter, c.Distinct = x.distinct[i][1].Args, x.distinct[i][1].Filter, false
	return c
}

func (x *expansion) node() *Node {
	rows := mapped(Range(0, x.rows), func(row int) []*expr.Expr {
		return slices.Concat(x.shared, mapped(x.own, func(c ownColumn) *expr.Expr {
			if c.row == row {
				return c.value
			}
			return nullOf(c.value.Type)
		}))
	})
	all := x.in.Project(slices.Concat(x.shared, mapped(x.own, func(c ownColumn) *expr.Expr { return c.value })))
	return New(x.in.Pos, Expand{rows}, nullable(all.Columns, true), x.in)
}
