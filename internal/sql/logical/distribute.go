package logical

import (
	"cmp"
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// BuildSide returns the input that a hash join keeps in its table.
func (j Join) BuildSide() int {
	if j.BuildLeft {
		return 0
	}
	return 1
}

// canBroadcast reports whether an input may go to every subtask: the join must emit none of its rows alone.
func (j Join) canBroadcast(input int) bool {
	return !j.Kind.Pads(input) && (input == 1 || j.Kind.Pairs())
}

// distributor decides how the joins of a derived plan run.
type distributor struct {
	*estimator
	Costs
}

func (d distributor) chooseBuildSides(n *Node) {
	for _, in := range n.Inputs {
		d.chooseBuildSides(in)
	}
	j, ok := n.Op.(Join)
	if !ok || !j.Closing.AtEnd {
		return
	}
	left, right := n.Inputs[0], n.Inputs[1]
	j.BuildLeft = d.of(left).known && d.bytes(left) < d.bytes(right)
	if len(j.NullSafe) == 0 { // without keys, only a broadcast lets several subtasks work
		j.BuildLeft = j.canBroadcast(0) && (j.BuildLeft || !j.canBroadcast(1))
	}
	build, probe := n.Inputs[j.BuildSide()], n.Inputs[1-j.BuildSide()]
	small := d.of(build).known && d.bytes(build) <= float64(d.BroadcastBytes) &&
		d.of(build).rows*float64(d.Parallelism-1) <= d.of(probe).rows
	j.Broadcast = j.canBroadcast(j.BuildSide()) && (small || len(j.NullSafe) == 0)
	n.Op = j
}

// pendingFilter is a RuntimeFilter on its way from a join to the scans of its probe side.
type pendingFilter struct {
	RuntimeFilter
	// failing says that an expression on the way can fail. A filter may keep some rows of a group that it could drop, and
	// such an expression must not see the wrong result of that group.
	failing bool
	// savesExchange says that the rows of the scan go through an exchange before they reach the join.
	savesExchange bool
	// buildShare is that of the build side's rows which other runtime filters leave.
	buildShare float64
	// narrows has the buildShare of each join whose build side the filter has entered.
	narrows []*float64
}

// placeFilters puts filters, whose Keys are columns of n, above the scans that these columns come from.
func (d distributor) placeFilters(n *Node, filters []pendingFilter) {
	if n.Updating {
		filters = nil
	}
	switch op := n.Op.(type) {
	case Scan:
		d.filterScan(n, n, filters)
	case Filter:
		if _, ok := n.Inputs[0].Op.(Scan); ok {
			d.filterScan(n, n.Inputs[0], filters)
			return
		}
		d.placeFilters(n.Inputs[0], passing(filters, func(c int) int { return c }, op.Condition))
	case Project:
		d.placeFilters(n.Inputs[0], passing(filters, func(c int) int {
			if op.Exprs[c].Kind != expr.KindColumn {
				return -1
			}
			return op.Exprs[c].Index
		}, op.Exprs...))
	case Expand:
		d.placeFilters(n.Inputs[0], passing(filters, func(c int) int {
			differs := func(row []*expr.Expr) bool { return row[c].Kind != expr.KindColumn || !row[c].Equal(op.Rows[0][c]) }
			if slices.ContainsFunc(op.Rows, differs) {
				return -1
			}
			return op.Rows[0][c].Index
		}, slices.Concat(op.Rows...)...))
	case Aggregate:
		d.placeGroupFilters(n, filters, op.Calls, op.Keys, Range(0, len(op.Keys)))
	case Partial:
		d.placeGroupFilters(n, filters, op.Calls, op.Keys, Range(0, len(op.Keys)))
	case Over:
		calls, _ := partition(mapped(op.Calls, func(c OverCall) aggregate.Call { return c.Call }),
			func(c aggregate.Call) bool { return c.IsResolved() })
		d.placeGroupFilters(n, filters, calls, op.Keys, op.Keys)
	case Rank:
		d.placeGroupFilters(n, filters, nil, op.Keys, op.Keys)
	case Join:
		d.placeJoinFilters(n, op, filters)
	case Union:
		for _, in := range n.Inputs {
			d.placeFilters(in, filters)
		}
	default: // a filter only saves time, so it is always right to leave it out
		for _, in := range n.Inputs {
			d.placeFilters(in, nil)
		}
	}
}

// placeGroupFilters passes on the filters of an operator's keys, which are the columns at of its output.
func (d distributor) placeGroupFilters(n *Node, filters []pendingFilter, calls []aggregate.Call, keys, at []int) {
	custom := slices.ContainsFunc(calls, func(c aggregate.Call) bool { return !c.HasColumn() })
	filters, _ = partition(filters, func(f pendingFilter) bool { return !f.failing && !custom })
	d.placeFilters(n.Inputs[0], beforeExchange(passing(filters, func(c int) int {
		if i := slices.Index(at, c); i >= 0 {
			return keys[i]
		}
		return -1
	})))
}

// passing returns the filters for an input of an operator that evaluates some expressions. origin returns the column of
// the input that a column comes from, or -1.
func passing(filters []pendingFilter, origin func(int) int, evaluated ...*expr.Expr) (below []pendingFilter) {
	for _, f := range filters {
		next := f
		next.Keys, next.BuildKeys, next.failing = nil, nil, f.failing || slices.ContainsFunc(evaluated, rejectsValues)
		for i, key := range f.Keys {
			if origin(key) >= 0 {
				next.Keys, next.BuildKeys = append(next.Keys, origin(key)), append(next.BuildKeys, f.BuildKeys[i])
			}
		}
		if next.Keys != nil {
			below = append(below, next)
		}
	}
	return below
}

func beforeExchange(filters []pendingFilter) []pendingFilter {
	for i := range filters {
		filters[i].savesExchange = true
	}
	return filters
}

// rejectsValues reports whether an expression can fail other than by an overflow of arithmetic.
func rejectsValues(e *expr.Expr) bool {
	if e == nil || !e.CanFail() {
		return false
	}
	return !isCall(e, "+", "-", "*") && e.CanFailItself() || slices.ContainsFunc(e.Args, rejectsValues)
}

func (d distributor) placeJoinFilters(n *Node, j Join, filters []pendingFilter) {
	width, build, buildShare := len(n.Inputs[0].Columns), j.BuildSide(), 1.0
	for _, input := range []int{build, 1 - build} {
		var below []pendingFilter
		if j.Closing.AtEnd && !j.Kind.Pads(1-input) {
			below = passing(filters, func(c int) int {
				of := 0
				if c >= width {
					of, c = 1, c-width
				}
				switch key := slices.Index(j.Keys[of], c); {
				case of == 1 && !j.Kind.Pairs():
					return -1
				case of == input:
					return c
				case key >= 0 && !j.Kind.Pads(input):
					return j.Keys[input][key]
				}
				return -1
			}, j.Condition)
		} else if j.Closing.AtEnd && !j.Kind.Pads(input) {
			// The rows that lose their partners by this are padded, but the filter's own join drops them anyway.
			safe, _ := partition(filters, func(f pendingFilter) bool { return !f.failing })
			below = passing(safe, func(c int) int {
				if key := slices.Index(j.Keys[1-input], c-(1-input)*width); key >= 0 {
					return j.Keys[input][key]
				}
				return -1
			}, j.Condition)
		}
		for i := 0; i < len(below) && input == build; i++ {
			below[i].narrows = append(slices.Clip(below[i].narrows), &buildShare)
		}
		if d.RuntimeFilters && j.Closing.AtEnd && input != build && !j.Kind.Pads(input) && len(j.NullSafe) > 0 {
			below = append(below, pendingFilter{
				buildShare: buildShare,
				Keys:       j.Keys[input], Build: n.Inputs[build], BuildKeys: j.Keys[build],
			})
		}
		if input == build || !j.Broadcast {
			below = beforeExchange(below)
		}
		d.placeFilters(n.Inputs[input], below)
	}
}

// filterScan turns n, which is a scan or its Filter, into the same below those filters that promise to drop many rows.
func (d distributor) filterScan(n, scan *Node, filters []pendingFilter) {
	const (
		maxKeys   = 8e6
		mostKept  = 0.7
		tinyShare = 0.01 // of the scan's rows: such a filter costs too little to rely on the estimate of its gain
	)
	var chosen []RuntimeFilter
	for _, f := range filters {
		build, rows := d.of(f.Build), d.of(scan)
		keys := 1.0
		build.rows = max(build.rows*f.buildShare, 1)
		for i, key := range f.Keys {
			pair := []columnEstimate{build.columns[f.BuildKeys[i]], rows.columns[key]}
			keys = min(keys*spreads(pair, []float64{build.rows, rows.rows})[0], rows.rows)
		}
		f.Share = min(build.grouped(f.BuildKeys).rows/keys, 1)
		cost := build.rows * float64(d.Parallelism) / rows.rows
		_, partitioned := storedKeys(scan, f.Keys)
		pays := cost <= 1 && (f.Share < mostKept || f.savesExchange && (cost <= tinyShare || build.vague))
		if !build.known || build.rows > maxKeys || !partitioned && !pays {
			continue
		}
		chosen = append(chosen, f.RuntimeFilter)
		for _, share := range f.narrows {
			*share = min(*share, f.Share)
		}
	}
	slices.SortStableFunc(chosen, func(a, b RuntimeFilter) int { return cmp.Compare(a.Share, b.Share) })
	for _, f := range chosen {
		below := *n
		n.Op, n.Inputs = f, []*Node{&below}
	}
}

// storedKeys returns some columns of a scan as those of its table, or -1, and whether one is a partition column.
func storedKeys(scan *Node, keys []int) (stored []int, partitioned bool) {
	op := scan.Op.(Scan)
	s := op.Source
	stored = mapped(pick(op.Columns, keys), func(c int) int {
		if c == s.EventTimeColumn() && s.EventTime.Kind == expr.KindColumn {
			c = s.EventTime.Index
		}
		if c >= len(s.Table.Columns) {
			return -1
		}
		partitioned = partitioned || slices.Contains(s.Table.PartitionKeys, s.Table.Columns[c].Name)
		return c
	})
	return stored, partitioned
}

// scanKey is equal for scans that read the same rows and columns.
type scanKey struct {
	source *Source
	parts  string
}

// pruneScans gives a scan of files a source of its own, with the bounds that its filters imply and the fields that are
// used of it. Scans of text files go on sharing their source, which parses each line once, unless they can skip
// partitions.
func pruneScans(n *Node, used fieldUse, equal map[scanKey]*Source) {
	var filters []*Node
	for ; isRuntimeFilter(n); n = n.Inputs[0] {
		filters, used = append(filters, n), used.ofInput(n, 0)
	}
	var conditions []*expr.Expr
	if f, ok := n.Op.(Filter); ok {
		if _, ok := n.Inputs[0].Op.(Scan); ok {
			used = used.ofInput(n, 0)
			n, conditions = n.Inputs[0], conjuncts(f.Condition)
		}
	}
	for i, in := range n.Inputs {
		pruneScans(in, used.ofInput(n, i), equal)
	}
	scan, ok := n.Op.(Scan)
	if !ok || scan.Source.Changes != connect.InsertOnly {
		return
	}
	traits := scan.Source.Table.Traits()
	if !traits.Partitions && !traits.UsesBounds {
		return
	}
	source, table := *scan.Source, *scan.Source.Table
	source.Table = &table
	own := traits.UsesBounds
	if traits.Columnar {
		table.UsedFields = used.ofTable(scan)
	}
	for _, c := range conditions {
		if b, ok := boundOf(c); ok {
			stored, partitioned := storedKeys(n, []int{b.Column})
			if b.Column, own = stored[0], own || partitioned; b.Column >= 0 {
				table.Bounds = append(slices.Clip(table.Bounds), b)
			}
		}
	}
	for _, f := range filters {
		_, partitioned := storedKeys(n, f.Op.(RuntimeFilter).Keys)
		own = own || partitioned
	}
	if !own {
		return
	}
	for _, f := range filters {
		op := f.Op.(RuntimeFilter)
		op.Stored, _ = storedKeys(n, op.Keys)
		op.Source = &source
		f.Op = op
	}
	parts := AppendKey(AppendKey(AppendKey(nil, scan.Columns, nil), table.Bounds, nil), table.UsedFields, nil)
	key := scanKey{source: scan.Source, parts: string(parts)}
	if len(filters) > 0 { // they tell the source which rows to skip, so no other scan may share it
		key.source = &source
	}
	if equal[key] == nil {
		equal[key] = &source
	}
	n.Op = Scan{equal[key], scan.Columns}
}

func isRuntimeFilter(n *Node) bool {
	_, ok := n.Op.(RuntimeFilter)
	return ok
}

// boundOf returns the range to which a condition confines a column.
func boundOf(c *expr.Expr) (b connect.Bound, ok bool) {
	open := vector.Value{Null: true}
	comparison, operand, literal, ok := comparesToLiteral(c)
	switch {
	case ok:
		b.Min, b.Max = literal.Value, literal.Value
		switch comparison[0] {
		case '<':
			b.Min = open
		case '>':
			b.Max = open
		}
	case isCall(c, "IN") && !slices.ContainsFunc(c.Args[1:], func(e *expr.Expr) bool {
		return e.Kind != expr.KindLiteral || e.Value.Null
	}):
		operand, literal = c.Args[0], c.Args[1]
		order := func(a, b *expr.Expr) int { return vector.Compare(vector.ClassOf(a.Type), a.Value, b.Value) }
		b.Min, b.Max = slices.MinFunc(c.Args[1:], order).Value, slices.MaxFunc(c.Args[1:], order).Value
	default:
		return b, false
	}
	if isCall(operand, "CAST") && keepsValues(operand.Args[0].Type, operand.Type) {
		operand = operand.Args[0]
	}
	b.Column = operand.Index
	return b, operand.Kind == expr.KindColumn && !operand.Type.IsNested() && operand.Type.Scale == literal.Type.Scale &&
		vector.ClassOf(operand.Type) == vector.ClassOf(literal.Type) && !math.IsNaN(b.Min.Float) && !math.IsNaN(b.Max.Float)
}

// keepsValues reports whether a cast only widens a type.
func keepsValues(from, to types.Type) bool {
	return from.IsInteger() && to.IsInteger() && from.Kind <= to.Kind ||
		from.Kind == to.Kind && from.Kind != types.Char && from.Kind != types.Binary &&
			from.Precision <= to.Precision && from.Scale == to.Scale
}
