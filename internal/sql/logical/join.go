package logical

import (
	"math"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// JoinKind says which rows a join emits.
type JoinKind string

// The kinds of join.
const (
	Inner JoinKind = "INNER"
	Left  JoinKind = "LEFT"
	Right JoinKind = "RIGHT"
	Full  JoinKind = "FULL"
	Semi  JoinKind = "SEMI" // left rows with a partner
	Anti  JoinKind = "ANTI" // left rows without one
	Mark  JoinKind = "MARK" // left rows, and whether they have one
)

// Pairs reports whether the join emits the columns of both inputs.
func (k JoinKind) Pairs() bool { return k != Semi && k != Anti && k != Mark }

// Pads reports whether the join emits the rows of an input, 0 or 1, that have no partner.
func (k JoinKind) Pads(input int) bool {
	return k == Full || input == 1 && k == Right || input == 0 && (k == Left || k == Anti || k == Mark)
}

// Join joins two inputs. Condition refers to the columns of both in a row.
type Join struct {
	Kind      JoinKind   `stored:"Kind"`
	Condition *expr.Expr `stored:"Condition"` // nil if there is none beyond Keys
	Keys      [2][]int   `stored:"Keys"`      // equal columns
	NullSafe  []bool     `stored:"NullSafe"`  // by key: NULL equals NULL

	// Domain says that the left input is the distinct values by which a subquery is correlated. Rows for further
	// values do no harm.
	Domain bool `stored:"Domain"`
	// Temporal joins each left row with the version of its key at its Time.
	Temporal bool `stored:"Temporal"`
	// Lookup says that a Temporal join is as of the processing time. Optimize makes it a Lookup.
	Lookup bool `stored:"Lookup"`
	// Interval says that a row can find no partner once the watermark has passed its Time plus its Reach, which is in
	// microseconds.
	Interval bool     `stored:"Interval"`
	Time     [2]int   `stored:"Time"`
	Reach    [2]int64 `stored:"Reach"`
	// Delay is how long after the watermark has passed one of its time attributes an Interval join can emit a row.
	Delay   int64   `stored:"Delay"`
	Closing Closing `stored:"Closing"`
	TTL     [2]TTL  `stored:"TTL"`

	// In batch mode, BuildLeft says that a hash join keeps the left input in its table, not the right, and Broadcast that
	// each subtask gets all of that input.
	BuildLeft bool `stored:"BuildLeft"`
	Broadcast bool `stored:"Broadcast"`
}

// Join returns the join of n with another node.
func (n *Node) Join(at syntax.Pos, j Join, right *Node) *Node {
	columns := nullable(n.Columns, j.Kind.Pads(1))
	switch {
	case j.Kind.Pairs():
		columns = append(columns, nullable(right.Columns, j.Kind.Pads(0))...)
	case j.Kind == Mark:
		columns = append(columns, Column{Name: "EXISTS", Type: types.Of(types.Boolean).WithNotNull(true)})
	}
	return New(at, j, columns, n, right)
}

func (j Join) kind() string {
	switch {
	case j.Temporal:
		return "TemporalJoin"
	case j.Interval:
		return "IntervalJoin"
	default:
		return j.Closing.kind("Join", "Join")
	}
}

func (j Join) describe(n *Node, d describer) string {
	conditions := mapped(Range(0, len(j.NullSafe)), func(i int) string {
		return words(d.column(j.Keys[0][i]), when(!j.NullSafe[i], "="), when(j.NullSafe[i], "IS NOT DISTINCT FROM"),
			d.column(len(n.Inputs[0].Columns)+j.Keys[1][i]))
	})
	if c := j.Condition; c != nil && isCall(c, "OR") && len(conditions) > 0 {
		conditions = append(conditions, "("+c.Format(d.column)+")")
	} else if c != nil {
		conditions = append(conditions, c.Format(d.column))
	}
	text := words(string(j.Kind), when(len(conditions) > 0, "on"), strings.Join(conditions, " AND "))
	if j.Temporal {
		text += " as of " + d.column(j.Time[0])
	}
	return text
}

func (Join) keepsState(*Node) bool { return true }

func (j Join) isProcessingTime(n *Node, column int) bool {
	if width := len(n.Inputs[0].Columns); column >= width {
		return j.Kind.Pairs() && IsProcessingTime(n.Inputs[1], column-width)
	}
	return IsProcessingTime(n.Inputs[0], column)
}

func (j Join) pushDown(n *Node, conditions []*expr.Expr) *Node { return pushIntoJoin(n, j, conditions) }

func (j Join) prune(n *Node, wanted []int) (*Node, []int) {
	width := len(n.Inputs[0].Columns)
	if !j.Kind.Pairs() {
		wanted, _ = partition(wanted, func(i int) bool { return i < width })
	}
	shifted := func(columns []int, by int) []int { return mapped(columns, func(i int) int { return i + by }) }
	needed := [][]int{wanted, ColumnsOf(j.Condition), j.Keys[0], shifted(j.Keys[1], width)}
	if j.Temporal {
		// Which column has the time of a version is derived later.
		needed = append(needed, []int{j.Time[0]}, Range(width, len(n.Columns)))
	}
	both := selection(sortedSet(needed...))
	ofLeft, ofRight := partition(both, func(i int) bool { return i < width })
	left, right := selection(ofLeft), selection(shifted(ofRight, -width))
	j.Condition, j.Time[0] = both.expr(j.Condition), left.of(j.Time[0])
	j.Keys = [2][]int{left.all(j.Keys[0]), right.all(j.Keys[1])}
	kept := []int(both)
	if !j.Kind.Pairs() {
		kept = slices.Concat(ofLeft, Range(width, len(n.Columns)))
	}
	return n.pruned(j, kept, prune(n.Inputs[0], left), prune(n.Inputs[1], right))
}

func (j Join) derive(n *Node, d deriver) (err error) {
	left, right := n.Inputs[0], n.Inputs[1]
	if j.Temporal {
		n.Op, err = d.temporalJoin(n, j)
		return err
	}
	if !n.Updating {
		j.Closing = d.closing(left, j.Keys[0])
		if other := d.closing(right, j.Keys[1]); other.Key != j.Closing.Key || !sameZone(other.Window, j.Closing.Window) {
			j.Closing = Closing{}
		}
	}
	switch {
	case j.Closing.Window != nil:
		n.inheritPaired(j, func(c Column) bool { return c.WindowTime || c.Edge != nil })
	case !n.Updating && !d.batch && findInterval(&j, left, right):
		use(left.Columns[j.Time[0]].Clocks)
		use(right.Columns[j.Time[1]].Clocks)
		n.inheritPaired(j, func(c Column) bool { return c.Clocks != nil && (!c.WindowTime || d.keepsTime()) })
		j.Delay = n.intervalDelay(j)
	case !j.Closing.AtEnd:
		n.Updating = n.Updating || j.Kind.Pads(0) || j.Kind.Pads(1)
	}
	n.Correlates = j.Domain
	j.Domain = false // it has served the rewrites, and must not tell equal joins apart
	n.Op, n.UpsertKeys = j, j.upsertKeys(left, right)
	return nil
}

// intervalDelay returns the Delay of an interval join, and sets the Lead of the time attributes that it passes on.
func (n *Node) intervalDelay(j Join) int64 {
	reach, width := max(j.Reach[0], j.Reach[1], 0), len(n.Inputs[0].Columns)
	lead := func(input int) int64 { return n.Inputs[input].Columns[j.Time[input]].Lead }
	delay := reach
	for i := range n.Columns {
		c, input := &n.Columns[i], min(i/width, 1)
		if c.Clocks == nil {
			continue
		}
		if i != input*width+j.Time[input] { // its row is kept by another time, which can be later
			delay = max(delay, reach+lead(input))
		}
		c.WindowTime, c.Lead = false, c.Lead+reach+lead(1-input)
	}
	return delay
}

func sameZone(a, b *Edge) bool { return a == b || a != nil && b != nil && a.Zone == b.Zone }

// inheritPaired passes on the time properties of some columns, unless the join can pad them with NULL.
func (n *Node) inheritPaired(j Join, test func(Column) bool) {
	width := len(n.Inputs[0].Columns)
	for i, c := range slices.Concat(n.Inputs[0].Columns, n.Inputs[1].Columns) {
		if test(c) && (i < width && !j.Kind.Pads(1) || i >= width && j.Kind.Pairs() && !j.Kind.Pads(0)) {
			n.Columns[i].Timing = c.Timing
		}
	}
}

// findInterval looks for conditions that bound the distance between time attributes of both inputs, in both directions.
func findInterval(j *Join, left, right *Node) bool {
	width := len(left.Columns)
	columns := slices.Concat(left.Columns, right.Columns)
	reach := map[[2]int][2]int64{}
	// bound notes that the column later is at most by after the column earlier.
	bound := func(later, earlier int, by int64) {
		if later < width == (earlier < width) || columns[later].Clocks == nil || columns[earlier].Clocks == nil {
			return
		}
		pair, side := [2]int{earlier, later - width}, 0
		if later < width {
			pair, side = [2]int{later, earlier - width}, 1
		}
		r, ok := reach[pair]
		if !ok {
			r = [2]int64{math.MaxInt64, math.MaxInt64}
		}
		r[side] = min(r[side], by)
		reach[pair] = r
		if max(r[0], r[1]) < math.MaxInt64 && (!j.Interval || j.Time == pair) {
			j.Interval, j.Time, j.Reach = true, pair, r
		}
	}
	for i, key := range j.Keys[0] {
		bound(key, width+j.Keys[1][i], 0)
		bound(width+j.Keys[1][i], key, 0)
	}
	for _, c := range conjuncts(j.Condition) {
		if !isCall(c, "=", "<", "<=", ">", ">=") {
			continue
		}
		a, offsetA, okA := shiftedTime(c.Args[0])
		b, offsetB, okB := shiftedTime(c.Args[1])
		if okA && okB && c.Name[0] != '>' {
			bound(a, b, offsetB-offsetA)
		}
		if okA && okB && c.Name[0] != '<' {
			bound(b, a, offsetA-offsetB)
		}
	}
	return j.Interval
}

// shiftedTime recognizes a column plus a constant time.
func shiftedTime(e *expr.Expr) (column int, offset int64, ok bool) {
	if !isCall(e, "+", "-") || len(e.Args) != 2 {
		return e.Index, 0, e.Kind == expr.KindColumn
	}
	base, interval := e.Args[0], e.Args[1]
	if e.Name == "+" && base.Kind == expr.KindLiteral {
		base, interval = interval, base
	}
	if interval.Kind != expr.KindLiteral || interval.Type.Kind != types.IntervalDayTime {
		return 0, 0, false
	}
	column, offset, ok = shiftedTime(base)
	if e.Name == "-" {
		return column, offset - interval.Value.Int, ok
	}
	return column, offset + interval.Value.Int, ok
}
