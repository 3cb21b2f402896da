package logical

import (
	"math"
	"math/bits"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// maxReordered is the most inputs of nested joins whose order the planner chooses.
const maxReordered = 32

// reorder chooses the order of nested inner joins whose inputs have known sizes. It follows pushDown.
func (e *estimator) reorder(n *Node) *Node {
	if !isJoinTree(n) {
		return n.with(n.Op, mapped(n.Inputs, e.reorder)...)
	}
	g := &joinGraph{estimator: e}
	columns := g.flatten(n)
	if len(g.inputs) > maxReordered || slices.ContainsFunc(g.inputs, func(in *Node) bool { return !e.of(in).known }) {
		return g.unchanged(n)
	}
	g.classify()
	g.pushSemiJoins()
	all := g.joinGreedily()
	for _, s := range g.semis {
		all.node = s.apply(all.node, all.place)
	}
	top := all.node.Filter(mapped(g.last, all.expr)...)
	return n.with(Project{mapped(columns, all.expr)}, top)
}

// isJoinTree reports whether n is an inner join, perhaps below operators that can be moved above other joins.
func isJoinTree(n *Node) bool {
	switch op := n.Op.(type) {
	case Join:
		return !op.Temporal && (op.Kind == Inner && (op.Condition == nil || op.Condition.Deterministic()) ||
			op.Kind == Semi && (op.Condition == nil || movable(op.Condition)) && isJoinTree(n.Inputs[0]))
	case Filter:
		return op.Condition.Deterministic() && isJoinTree(n.Inputs[0])
	case Project:
		large := func(e *expr.Expr) bool { return !movable(e) || size(e) > 2 }
		return !slices.ContainsFunc(op.Exprs, large) && isJoinTree(n.Inputs[0])
	default:
		return false
	}
}

// inputSet has a bit for each input of a joinGraph.
type inputSet uint64

// joinGraph is nested joins as inputs and conditions. Its expressions number the columns of all inputs in a row.
type joinGraph struct {
	*estimator
	inputs    []*Node
	reordered map[*Node]*Node // the inputs, and the right sides of semi joins
	owner     []int           // by column: its input

	conditions []*expr.Expr
	classes    [][]*expr.Expr // of values that are all equal, each of one input
	last       []*expr.Expr   // conditions that can fail, so that they must see no further rows
	semis      []semiJoin
}

// semiJoin is a semi join with the joins of a graph as its left input, whose columns are given.
type semiJoin struct {
	node, right *Node
	columns     []*expr.Expr
}

// flatten adds a tree to the graph, and returns its columns.
func (g *joinGraph) flatten(n *Node) []*expr.Expr {
	if !isJoinTree(n) {
		start := len(g.owner)
		g.owner = append(g.owner, slices.Repeat([]int{len(g.inputs)}, len(n.Columns))...)
		g.inputs = append(g.inputs, g.reorderInput(n))
		return mapped(n.Refs(), func(e *expr.Expr) *expr.Expr { return Shift(e, start) })
	}
	columns := g.flatten(n.Inputs[0])
	var conditions []*expr.Expr
	switch op := n.Op.(type) {
	case Project:
		return mapped(op.Exprs, func(e *expr.Expr) *expr.Expr { return inline(e, columns) })
	case Filter:
		conditions = conjuncts(op.Condition)
	case Join:
		if op.Kind == Semi {
			g.semis = append(g.semis, semiJoin{n, g.reorderInput(n.Inputs[1]), columns})
			return columns
		}
		columns, conditions = slices.Concat(columns, g.flatten(n.Inputs[1])), allConditions(n)
	}
	for _, c := range conditions {
		g.conditions = append(g.conditions, inline(c, columns))
	}
	return columns
}

func (g *joinGraph) reorderInput(n *Node) *Node {
	if g.reordered == nil {
		g.reordered = map[*Node]*Node{}
	}
	g.reordered[n] = g.reorder(n)
	return g.reordered[n]
}

// unchanged returns the tree in its own order, with what was reordered below it.
func (g *joinGraph) unchanged(n *Node) *Node {
	if done := g.reordered[n]; done != nil {
		return done
	}
	return n.with(n.Op, mapped(n.Inputs, g.unchanged)...)
}

// allConditions returns the keys of a join as comparisons, and then its condition.
func allConditions(n *Node) (all []*expr.Expr) {
	j, left, right := n.Op.(Join), n.Inputs[0], n.Inputs[1]
	for i, nullSafe := range j.NullSafe {
		comparison := "="
		if nullSafe {
			comparison = "IS NOT DISTINCT FROM"
		}
		all = append(all, equality(comparison, left.Ref(j.Keys[0][i]), Shift(right.Ref(j.Keys[1][i]), len(left.Columns))))
	}
	return append(all, conjuncts(j.Condition)...)
}

// equality compares two values that a join has compared as they are, or with a third. Apply might convert them, and
// for example pad a CHAR.
func equality(name string, a, b *expr.Expr) *expr.Expr {
	return &expr.Expr{Kind: expr.KindCall, Name: name, Type: types.Of(types.Boolean), Args: []*expr.Expr{a, b}}
}

func (g *joinGraph) inputsOf(e *expr.Expr) (set inputSet) {
	for _, column := range ColumnsOf(e) {
		set |= 1 << g.owner[column]
	}
	return set
}

// only returns the input of a set that has exactly one.
func (s inputSet) only() (input int, ok bool) {
	return bits.TrailingZeros64(uint64(s)), bits.OnesCount64(uint64(s)) == 1
}

// local renumbers an expression over one input for that input.
func (g *joinGraph) local(input int, e *expr.Expr) *expr.Expr {
	return Shift(e, -slices.Index(g.owner, input))
}

func (g *joinGraph) filterInput(input int, condition *expr.Expr) {
	g.inputs[input] = withCondition(g.inputs[input], g.local(input, condition))
}

// withCondition adds a movable condition to the first filter below the projections of n, or makes one there.
func withCondition(n *Node, condition *expr.Expr) *Node {
	switch op := n.Op.(type) {
	case Project:
		if below := inline(condition, op.Exprs); inlinable(condition, op.Exprs) && movable(below) {
			return n.with(op, withCondition(n.Inputs[0], below))
		}
	case Filter:
		if slices.ContainsFunc(conjuncts(op.Condition), condition.Equal) {
			return n
		}
		return n.Inputs[0].Filter(op.Condition, condition)
	}
	return n.Filter(condition)
}

// classify sorts the conditions into classes of equal values, filters of inputs, and the others.
func (g *joinGraph) classify() {
	all := g.conditions
	g.conditions = nil
	for _, c := range all {
		switch input, ofOne := g.inputsOf(c).only(); {
		case !movable(c) || g.inputsOf(c) == 0:
			g.last = append(g.last, c)
		case ofOne:
			g.filterInput(input, c)
		case g.isKey(c) && c.Name == "=" && !c.Args[0].Type.IsFloat() && !c.Args[0].Type.IsNested():
			g.equate(c.Args[0], c.Args[1])
		default:
			g.conditions = append(g.conditions, c)
			g.pushImplied(c)
		}
	}
	// Two values of one input can be equal through a third of another.
	for k, class := range g.classes {
		g.classes[k] = nil
		for _, value := range class {
			input, _ := g.inputsOf(value).only()
			if first := g.member(g.classes[k], 1<<input); first != nil {
				g.filterInput(input, equality("=", first, value))
			} else {
				g.classes[k] = append(g.classes[k], value)
			}
		}
	}
}

// isKey reports whether a condition equates values of one input each.
func (g *joinGraph) isKey(c *expr.Expr) bool {
	return isCall(c, "=", "IS NOT DISTINCT FROM") && !slices.ContainsFunc(c.Args, func(arg *expr.Expr) bool {
		_, ok := g.inputsOf(arg).only()
		return !ok
	})
}

func (g *joinGraph) equate(a, b *expr.Expr) {
	merged := []*expr.Expr{a, b}
	g.classes = slices.DeleteFunc(g.classes, func(class []*expr.Expr) bool {
		if !slices.ContainsFunc(class, a.Equal) && !slices.ContainsFunc(class, b.Equal) {
			return false
		}
		merged = append(merged, slices.DeleteFunc(class, func(e *expr.Expr) bool { return a.Equal(e) || b.Equal(e) })...)
		return true
	})
	g.classes = append(g.classes, merged)
}

// member returns a value of a class that belongs to one of some inputs, or nil.
func (g *joinGraph) member(class []*expr.Expr, of inputSet) *expr.Expr {
	if i := slices.IndexFunc(class, func(e *expr.Expr) bool { return g.inputsOf(e)&of != 0 }); i >= 0 {
		return class[i]
	}
	return nil
}

// pushImplied filters each input about which all branches of an OR say something.
func (g *joinGraph) pushImplied(c *expr.Expr) {
	for input := 0; input < len(g.inputs) && isCall(c, "OR"); input++ {
		branches := mapped(c.Args, func(branch *expr.Expr) *expr.Expr {
			own, _ := partition(conjuncts(branch), func(e *expr.Expr) bool { return g.inputsOf(e) == 1<<input })
			return And(own)
		})
		if !slices.Contains(branches, nil) {
			g.filterInput(input, Apply("OR", branches...))
		}
	}
}

// pushSemiJoins moves a semi join down to the one input that it tests, unless the joins would leave it fewer rows.
func (g *joinGraph) pushSemiJoins() {
	joined := g.newSizes().rows(1<<len(g.inputs) - 1)
	g.semis = slices.DeleteFunc(g.semis, func(s semiJoin) bool {
		var tested inputSet
		for _, column := range ColumnsOf(And(allConditions(s.node))) {
			if column < len(s.columns) {
				tested |= g.inputsOf(s.columns[column])
			}
		}
		input, ok := tested.only()
		if ok = ok && g.of(g.inputs[input]).rows <= joined; ok {
			start := slices.Index(g.owner, input)
			g.inputs[input] = s.apply(g.inputs[input], func(column int) int { return column - start })
		}
		return ok
	})
}

// apply returns the semi join with another left input, in which place finds the columns of the graph.
func (s semiJoin) apply(left *Node, place func(int) int) *Node {
	on := mapped(allConditions(s.node), func(c *expr.Expr) *expr.Expr {
		return Substitute(c, func(column *expr.Expr) *expr.Expr {
			if column.Index < len(s.columns) {
				return Renumber(s.columns[column.Index], place)
			}
			return Shift(column, len(left.Columns)-len(s.columns))
		})
	})
	return withKeys(New(s.node.Pos, nil, left.Columns), Join{Kind: Semi}, left, s.right, on)
}

// subjoin is the join of some inputs of a graph.
type subjoin struct {
	node    *Node
	inputs  inputSet
	columns []int // of the graph
}

func (s subjoin) place(column int) int { return slices.Index(s.columns, column) }

func (s subjoin) expr(e *expr.Expr) *expr.Expr { return Renumber(e, s.place) }

// joinGreedily always joins the two parts with the smallest result, of those that have a key if there are any.
func (g *joinGraph) joinGreedily() subjoin {
	sizes, start := g.newSizes(), 0
	var parts []subjoin
	for i, in := range g.inputs {
		parts, start = append(parts, subjoin{in, 1 << i, Range(start, start+len(in.Columns))}), start+len(in.Columns)
	}
	for len(parts) > 1 {
		left, right, least, keyed := 0, 1, math.Inf(1), false
		for a := range parts {
			for b := a + 1; b < len(parts); b++ {
				x, y := parts[a].inputs, parts[b].inputs
				rows, connects := sizes.rows(x|y), sizes.connects(x, y)
				if connects && !keyed || connects == keyed && rows < least {
					left, right, least, keyed = a, b, rows, connects
				}
			}
		}
		parts[left] = g.join(parts[left], parts[right])
		parts = slices.Delete(parts, right, right+1)
	}
	return parts[0]
}

func (g *joinGraph) join(left, right subjoin) subjoin {
	both := subjoin{inputs: left.inputs | right.inputs, columns: slices.Concat(left.columns, right.columns)}
	var on, complete []*expr.Expr
	for _, class := range g.classes {
		if a, b := g.member(class, left.inputs), g.member(class, right.inputs); a != nil && b != nil {
			on = append(on, equality("=", a, b))
		}
	}
	complete, g.conditions = partition(g.conditions, func(c *expr.Expr) bool { return g.inputsOf(c)&^both.inputs == 0 })
	j := Join{Kind: Inner}
	both.node = withKeys(left.node.Join(right.node.Pos, j, right.node), j, left.node, right.node,
		mapped(append(on, complete...), both.expr))
	return both
}

// sizes estimates the joins of a graph. The estimate of some inputs does not depend on the order of their joins.
type sizes struct {
	inputs     []estimate
	keys       []keyLink
	conditions []link
}

// link is a condition between inputs, and the share of rows that it keeps.
type link struct {
	inputs inputSet
	share  float64
}

// keyLink equates a value of each of some inputs.
type keyLink struct {
	inputs  inputSet
	spreads []float64 // by input
}

// share returns that of the combinations of rows of some inputs whose values are equal.
func (k keyLink) share(of inputSet) float64 {
	product, least := 1.0, math.Inf(1)
	if bits.OnesCount64(uint64(of&k.inputs)) < 2 {
		return 1
	}
	for i, spread := range k.spreads {
		if of&k.inputs&(1<<i) != 0 {
			product, least = product*spread, min(least, spread)
		}
	}
	return least / product
}

func (g *joinGraph) newSizes() sizes {
	s, all := sizes{inputs: mapped(g.inputs, g.of)}, estimate{}
	for _, in := range s.inputs {
		all.columns = append(all.columns, in.columns...)
	}
	key := func(values []*expr.Expr) keyLink {
		k := keyLink{spreads: make([]float64, len(s.inputs))}
		inputs := mapped(values, func(value *expr.Expr) int {
			input, _ := g.inputsOf(value).only()
			return input
		})
		rows := mapped(inputs, func(input int) float64 { return s.inputs[input].rows })
		for i, spread := range spreads(mapped(values, all.column), rows) {
			k.inputs, k.spreads[inputs[i]] = k.inputs|1<<inputs[i], spread
		}
		return k
	}
	s.keys = mapped(g.classes, key)
	for _, c := range g.conditions {
		if g.isKey(c) {
			s.keys = append(s.keys, key(c.Args))
		} else {
			s.conditions = append(s.conditions, link{g.inputsOf(c), pairSelectivity(c, all.columns)})
		}
	}
	// The columns of a composite key are not independent: they have no more values than the smaller table has rows.
	for a := range s.inputs {
		for b := range a {
			pair, share, shared := inputSet(1<<a|1<<b), 1.0, 0
			for _, k := range s.keys {
				if k.inputs&pair == pair {
					share, shared = share*k.share(pair), shared+1
				}
			}
			if least := 1 / min(s.inputs[a].unfiltered(), s.inputs[b].unfiltered()); shared > 1 && share < least {
				s.conditions = append(s.conditions, link{pair, least / share})
			}
		}
	}
	return s
}

// unfiltered estimates the rows before any filter.
func (e estimate) unfiltered() float64 {
	for _, c := range e.columns {
		e.rows = max(e.rows, c.domain)
	}
	return e.rows
}

func (s sizes) rows(of inputSet) float64 {
	rows := 1.0
	for i, in := range s.inputs {
		if of&(1<<i) != 0 {
			rows *= in.rows
		}
	}
	for _, k := range s.keys {
		rows *= k.share(of)
	}
	for _, c := range s.conditions {
		if c.inputs&^of == 0 {
			rows *= c.share
		}
	}
	return rows
}

// connects reports whether two parts have a key, or one is a single row with a condition on the other.
func (s sizes) connects(a, b inputSet) bool {
	between := func(inputs inputSet) bool { return inputs&a != 0 && inputs&b != 0 }
	return slices.ContainsFunc(s.keys, func(k keyLink) bool { return between(k.inputs) }) ||
		slices.ContainsFunc(s.conditions, func(l link) bool { return between(l.inputs) }) && min(s.rows(a), s.rows(b)) <= 1
}
