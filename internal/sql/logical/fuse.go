package logical

import (
	"bytes"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/expr"
)

// fusion is one plan from which the rows of several can be picked.
type fusion struct {
	node  *Node
	views []view
	// loose says that the node may have rows that are in no view.
	loose bool
}

// view is one of the fused plans: some columns of the rows for which some movable conditions hold.
type view struct {
	columns    renumbering
	conditions []*expr.Expr
}

// exact reports whether each view has all rows.
func (f *fusion) exact() bool {
	return !slices.ContainsFunc(f.views, func(v view) bool { return len(v.conditions) > 0 })
}

// fuser fuses plans of one shape. Its methods return nil if they cannot.
type fuser struct {
	*estimator
	budget int // of nodes
}

// fuse fuses plans that may begin with different filters and projections.
func (u *fuser) fuse(plans []*Node) *fusion {
	if u.budget -= len(plans); u.budget < 0 {
		return nil
	}
	cores := make([]*Node, len(plans))
	columns, conditions := make([][]*expr.Expr, len(plans)), make([][]*expr.Expr, len(plans))
	for i, plan := range plans {
		if cores[i], columns[i], conditions[i] = peel(plan); cores[i] == nil {
			return nil
		}
	}
	f := u.fuseOperators(cores)
	if f == nil {
		return nil
	}
	for i, v := range f.views {
		columns[i], conditions[i] = mapped(columns[i], v.columns.expr), mapped(conditions[i], v.columns.expr)
	}
	if !u.filter(f, conditions) {
		return nil
	}
	f.project(columns)
	return f
}

// peel returns what is below the filters and projections at the top of n, and in its terms the columns and conditions
// of n. It returns nil if those are not deterministic, or would grow too large.
func peel(n *Node) (core *Node, columns, conditions []*expr.Expr) {
	const maxSize = 1000
	var exprs []*expr.Expr
	switch op := n.Op.(type) {
	case Filter:
		exprs = conjuncts(op.Condition)
	case Project:
		exprs = op.Exprs
	default:
		return n, n.Refs(), nil
	}
	if core, columns, conditions = peel(n.Inputs[0]); core == nil {
		return nil, nil, nil
	}
	exprs = mapped(exprs, func(e *expr.Expr) *expr.Expr { return inline(e, columns) })
	if slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e.Size(maxSize) > maxSize || !e.Deterministic() }) {
		return nil, nil, nil
	}
	if is[Project](n) {
		return core, exprs, conditions
	}
	return core, columns, append(conditions, exprs...)
}

func allEqual[T any](all []T, equal func(a, b T) bool) bool {
	return !slices.ContainsFunc(all[1:], func(other T) bool { return !equal(all[0], other) })
}

func equalExprs(a, b []*expr.Expr) bool { return slices.EqualFunc(a, b, (*expr.Expr).Equal) }

// alike reports whether all fields of some operators are equal.
func alike[Op Operator](ops []Op) bool {
	return allEqual(mapped(ops, func(op Op) []byte { return AppendKey(nil, op, nil) }), bytes.Equal)
}

// placeOf returns the index of an element, after adding it if it is missing.
func placeOf[T any](all *[]T, x T, equal func(a, b T) bool) int {
	if i := slices.IndexFunc(*all, func(y T) bool { return equal(x, y) }); i >= 0 {
		return i
	}
	*all = append(*all, x)
	return len(*all) - 1
}

// filter adds conditions to each view, and drops the rows that no view has.
func (u *fuser) filter(f *fusion, added [][]*expr.Expr) bool {
	if f.exact() && allEqual(added, equalExprs) {
		f.node = f.node.Filter(added[0]...)
		return true
	}
	if slices.ContainsFunc(slices.Concat(added...), (*expr.Expr).CanFail) {
		return false
	}
	common, rests := commonFactors(added)
	var wanted [][]*expr.Expr
	for i, rest := range rests {
		if is[Scan](f.node) && u.skipsMuch(f.node, rest) {
			return false
		}
		v := &f.views[i]
		v.conditions, f.loose = slices.Concat(v.conditions, rest), f.loose || len(rest) > 0
		placeOf(&wanted, v.conditions, equalExprs)
	}
	if f.loose {
		common = append(common, anyOf(wanted))
	}
	f.node, f.loose = f.node.Filter(common...), false
	return true
}

// skipsMuch reports whether some conditions may let a scan skip most of a large table, which their OR would not.
func (u *fuser) skipsMuch(scan *Node, conditions []*expr.Expr) bool {
	const largeRows, smallShare = 1e6, 0.01
	rows, share := u.of(scan), 1.0
	columns := slices.Clone(rows.columns)
	for _, c := range conditions {
		if b, ok := boundOf(c); ok {
			if _, partitioned := storedKeys(scan, []int{b.Column}); partitioned || !rows.known {
				return true
			}
			share *= selectivity(c, columns)
		}
	}
	return rows.rows > largeRows && share < smallShare
}

// project gives each view new columns. One that can fail is computed only for the rows of the views that have it.
func (f *fusion) project(columns [][]*expr.Expr) {
	var all []*expr.Expr
	for i, v := range f.views {
		for _, e := range columns[i] {
			lacks := func(other []*expr.Expr) bool { return !slices.ContainsFunc(other, e.Equal) }
			if len(v.conditions) > 0 && e.CanFail() && slices.ContainsFunc(columns, lacks) {
				args := []*expr.Expr{And(v.conditions), e, nullOf(e.Type)}
				e = &expr.Expr{Kind: expr.KindCall, Name: "CASE", Type: e.Type.WithNotNull(false), Args: args}
			}
			all = append(all, e)
		}
	}
	var at []int
	f.node, at = f.node.Extend(all...)
	for i := range f.views {
		f.views[i].columns, at = at[:len(columns[i]):len(columns[i])], at[len(columns[i]):]
	}
}

func (u *fuser) fuseOperators(nodes []*Node) *fusion {
	inputs := make([]*fusion, len(nodes[0].Inputs))
	for i := range inputs {
		if inputs[i] = u.fuse(mapped(nodes, func(n *Node) *Node { return n.Inputs[i] })); inputs[i] == nil {
			return nil
		}
	}
	switch nodes[0].Op.(type) {
	case OneRow:
		return &fusion{node: nodes[0], views: make([]view, len(nodes))}
	case Scan:
		return fuseScans(nodes)
	case Join:
		return fuseJoins(nodes, inputs[0], inputs[1])
	case Aggregate:
		return fuseAggregates(nodes, inputs[0])
	case Union:
		return fuseUnions(nodes, inputs)
	case Expand:
		return fuseExpands(nodes, inputs[0])
	case Over:
		return fuseOvers(nodes, inputs[0])
	case Rank:
		return fuseRanks(nodes, inputs[0])
	default:
		return nil
	}
}

func fuseScans(nodes []*Node) *fusion {
	all := selection(sortedSet(mapped(nodes, func(n *Node) []int { return n.Op.(Scan).Columns })...))
	f := &fusion{node: New(nodes[0].Pos, Scan{nodes[0].Op.(Scan).Source, all}, make([]Column, len(all)))}
	for _, n := range nodes {
		v := view{columns: all.all(n.Op.(Scan).Columns)}
		for i, at := range v.columns {
			f.node.Columns[at] = n.Columns[i]
		}
		f.views = append(f.views, v)
	}
	return f
}

func fuseJoins(nodes []*Node, left, right *fusion) *fusion {
	f, width := &fusion{loose: !left.exact() && !right.exact()}, len(left.node.Columns)
	var ops []Join
	for i, n := range nodes {
		j, l, r := n.Op.(Join), left.views[i], right.views[i]
		both := slices.Concat(l.columns, mapped(r.columns, func(c int) int { return c + width }))
		j.Condition, j.Keys = both.expr(j.Condition), [2][]int{l.columns.all(j.Keys[0]), r.columns.all(j.Keys[1])}
		v := view{both, slices.Concat(l.conditions, mapped(r.conditions, func(c *expr.Expr) *expr.Expr {
			return Shift(c, width)
		}))}
		if !j.Kind.Pairs() { // a Mark join appends one column
			v.columns = slices.Concat(l.columns, Range(width, width+len(n.Columns)-len(l.columns)))
		}
		ops, f.views = append(ops, j), append(f.views, v)
	}
	// The rows of other views must not decide whether a row has a partner.
	j := ops[0]
	if !alike(ops) || !left.exact() && j.Kind.Pads(1) || !right.exact() && (j.Kind.Pads(0) || !j.Kind.Pairs()) ||
		j.Condition != nil && (!j.Condition.Deterministic() || f.loose && j.Condition.CanFail()) {
		return nil
	}
	f.node = left.node.Join(nodes[0].Pos, j, right.node)
	return f
}

func equalCalls(a, b aggregate.Call) bool { return a.Equal(b) }

// fuseAggregates lets each view pick its groups, if the views differ only by keys. Otherwise each call gets a filter
// for the rows of its view, and a count tells which groups have any.
func fuseAggregates(nodes []*Node, in *fusion) *fusion {
	var keys [][]int
	var calls [][]aggregate.Call
	for i, v := range in.views {
		op := nodes[i].Op.(Aggregate)
		keys, calls = append(keys, v.columns.all(op.Keys)), append(calls, mapped(op.Calls, v.columns.call))
	}
	byKeys := allEqual(calls, func(a, b []aggregate.Call) bool { return slices.EqualFunc(a, b, equalCalls) }) &&
		!slices.ContainsFunc(in.views, func(v view) bool {
			return len(v.conditions) > 0 && (len(keys[0]) == 0 || len(without(ColumnsOf(And(v.conditions)), keys[0])) > 0)
		})
	// splitDistinct would copy each row for each filter.
	distinct := slices.ContainsFunc(slices.Concat(calls...), func(c aggregate.Call) bool { return c.Distinct })
	if !allEqual(keys, slices.Equal[[]int]) || distinct && !byKeys && !in.exact() {
		return nil
	}
	f, width := new(fusion), len(keys[0])
	filters, all := in.node.Refs(), []aggregate.Call(nil)
	for i, from := range in.views {
		masks := !byKeys && len(from.conditions) > 0
		add := func(c aggregate.Call) int {
			if masks {
				filter := from.conditions
				if c.Filter >= 0 {
					filter = append(slices.Clone(filter), in.node.Ref(c.Filter))
				}
				c.Filter = placeOf(&filters, And(filter), (*expr.Expr).Equal)
			}
			return width + placeOf(&all, c, equalCalls)
		}
		v := view{columns: append(Range(0, width), mapped(calls[i], add)...)}
		if !masks {
			v.conditions = mapped(from.conditions, func(c *expr.Expr) *expr.Expr {
				return Renumber(c, func(column int) int { return slices.Index(keys[0], column) })
			})
		} else if width > 0 {
			count, _ := aggregate.New("COUNT", nil, nil)
			none, _ := count.Result(new(aggregate.Accumulator))
			v.conditions = []*expr.Expr{Apply(">", expr.Column(add(count), count.Type), expr.Literal(count.Type, none))}
		}
		f.views = append(f.views, v)
	}
	f.node = in.node.Project(filters).Aggregate(keys[0], all...)
	f.node.Pos = nodes[0].Pos
	return f
}

// stacked collects the columns of a Union or Expand. Each has an expression for each input or row.
type stacked struct {
	exprs   [][]*expr.Expr
	columns []Column
}

func (s *stacked) add(c Column, exprs []*expr.Expr) int {
	at := placeOf(&s.exprs, exprs, equalExprs)
	if at == len(s.columns) {
		s.columns = append(s.columns, c)
	}
	return at
}

func (s *stacked) row(i int) []*expr.Expr {
	return mapped(s.exprs, func(column []*expr.Expr) *expr.Expr { return column[i] })
}

func fuseUnions(nodes []*Node, inputs []*fusion) *fusion {
	f, all := new(fusion), stacked{}
	for i, n := range nodes {
		var v view
		for c, column := range n.Columns {
			refs := mapped(inputs, func(in *fusion) *expr.Expr { return in.node.Ref(in.views[i].columns[c]) })
			v.columns = append(v.columns, all.add(column, refs))
		}
		if slices.ContainsFunc(inputs, func(in *fusion) bool { return len(in.views[i].conditions) > 0 }) {
			wanted := Column{Name: "wanted", Type: boolean(true).Type.WithNotNull(false)}
			v.conditions = []*expr.Expr{expr.Column(all.add(wanted, mapped(inputs, func(in *fusion) *expr.Expr {
				return Apply("AND", append(slices.Clone(in.views[i].conditions), boolean(true))...)
			})), wanted.Type)}
		}
		f.views = append(f.views, v)
	}
	f.node = New(nodes[0].Pos, Union{}, all.columns, mapped(Range(0, len(inputs)), func(i int) *Node {
		return New(inputs[i].node.Pos, Project{all.row(i)}, all.columns, inputs[i].node)
	})...)
	return f
}

func fuseExpands(nodes []*Node, in *fusion) *fusion {
	f, all, rows := new(fusion), stacked{}, len(nodes[0].Op.(Expand).Rows)
	for i, n := range nodes {
		op, v := n.Op.(Expand), view{}
		varies := func(e *expr.Expr) bool { return !e.Deterministic() }
		if !in.exact() || len(op.Rows) != rows || slices.ContainsFunc(slices.Concat(op.Rows...), varies) {
			return nil
		}
		for c, column := range n.Columns {
			exprs := mapped(op.Rows, func(row []*expr.Expr) *expr.Expr { return in.views[i].columns.expr(row[c]) })
			v.columns = append(v.columns, all.add(column, exprs))
		}
		f.views = append(f.views, v)
	}
	f.node = New(nodes[0].Pos, Expand{mapped(Range(0, rows), all.row)}, all.columns, in.node)
	return f
}

func fuseOvers(nodes []*Node, in *fusion) *fusion {
	f, columns := new(fusion), slices.Clone(in.node.Columns)
	var ops []Over
	var calls []OverCall
	for i, n := range nodes {
		op, from := n.Op.(Over), in.views[i].columns
		v := view{columns: slices.Clone(from)}
		for k, c := range op.Calls {
			c.Call = from.call(c.Call)
			at := len(in.node.Columns) + placeOf(&calls, c, func(a, b OverCall) bool {
				return alike([]Over{{Calls: []OverCall{a}}, {Calls: []OverCall{b}}})
			})
			if at == len(columns) {
				columns = append(columns, n.Columns[len(from)+k])
			}
			v.columns = append(v.columns, at)
		}
		op.Keys, op.Order, op.Calls = from.all(op.Keys), from.order(op.Order), nil
		ops, f.views = append(ops, op), append(f.views, v)
	}
	if !in.exact() || !alike(ops) {
		return nil
	}
	ops[0].Calls = calls
	f.node = New(nodes[0].Pos, ops[0], columns, in.node)
	return f
}

func fuseRanks(nodes []*Node, in *fusion) *fusion {
	f, columns, width := new(fusion), in.node.Columns, len(in.node.Columns)
	var ops []Rank
	for i, n := range nodes {
		op, v := n.Op.(Rank), in.views[i]
		op.Keys, op.Order = v.columns.all(op.Keys), v.columns.order(op.Order)
		if op.Numbered {
			columns = append(columns[:width:width], n.Columns[len(v.columns)])
			v.columns, op.Numbered = append(slices.Clone(v.columns), width), false
		}
		ops, f.views = append(ops, op), append(f.views, v)
	}
	if !in.exact() || !alike(ops) {
		return nil
	}
	ops[0].Numbered = len(columns) > width
	f.node = New(nodes[0].Pos, ops[0], columns, in.node)
	return f
}
