package logical

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Over appends the results of window functions. Without any, it sorts by time.
type Over struct {
	Keys  []int      `stored:"Keys"`
	Order []SortKey  `stored:"Order"`
	Frame Frame      `stored:"Frame"`
	Calls []OverCall `stored:"Calls"`
	// Without AtEnd, the rows are processed as the watermark passes them, unless the results are Revised.
	AtEnd bool `stored:"AtEnd"`
	// Revised is set in streaming mode where the order is not by time. Each row may then change its partition's results.
	Revised bool `stored:"Revised"`
}

// Frame is the rows that an aggregate of Over sees. The bounds are distances from the current row, negative before it.
// They count rows, or units of the one sort key. Unbounded is math.MinInt64 or math.MaxInt64.
type Frame struct {
	Rows   bool  `stored:"Rows"`
	Start  int64 `stored:"Start"`
	End    int64 `stored:"End"`
	Floats bool  `stored:"Floats"` // the sort key is a FLOAT or DOUBLE, and the distances are those of FloatOrdinal
}

// FloatOrdinal maps a number to an integer, keeping their order. Zero stays zero, and NaN is beyond infinity.
func FloatOrdinal(x float64) int64 {
	ordinal := int64(math.Float64bits(math.Abs(x)))
	if x < 0 {
		return -ordinal
	}
	return ordinal
}

// OrdinalFloat is the inverse of FloatOrdinal.
func OrdinalFloat(ordinal int64) float64 {
	if ordinal < 0 {
		return -math.Float64frombits(uint64(-ordinal))
	}
	return math.Float64frombits(uint64(ordinal))
}

func (f Frame) String() string {
	bound := func(distance int64) string {
		if distance == math.MinInt64 || distance == math.MaxInt64 {
			return "unbounded"
		}
		if f.Floats {
			return fmt.Sprint(OrdinalFloat(distance))
		}
		return fmt.Sprint(distance)
	}
	return words(when(f.Rows, "rows"), when(!f.Rows, "range"), bound(f.Start), "to", bound(f.End))
}

// OverCall is an aggregate function, or one of ROW_NUMBER, RANK, DENSE_RANK, PERCENT_RANK, CUME_DIST, NTILE and LAG.
type OverCall struct {
	aggregate.Call `stored:"Call"`
	// N is the number of tiles, or the distance of LAG, whose Args are the value and its default. LEAD is a negative LAG.
	N int64 `stored:"N"`
}

// Tile is NTILE for a row, counted from 0, of a partition of some size.
func Tile(row, size, tiles int64) int64 {
	small, large := size/tiles, size%tiles // the first tiles have one more row
	if inLarge := large * (small + 1); row >= inLarge {
		return large + (row-inLarge)/small + 1
	}
	return row/(small+1) + 1
}

// Reach is how far from a row, on each side, the rows are that its results depend on.
type Reach struct {
	Rows     int
	Range    int64 // in units of the first sort key
	HasRange bool
}

// Reach returns false if the results of a row can depend on any other row of its partition.
func (op Over) Reach(in *Node) (r Reach, bounded bool) {
	f := op.Frame
	for _, c := range op.Calls {
		rounds := c.Type.IsFloat() || slices.ContainsFunc(c.ArgTypes, types.Type.IsFloat)
		switch {
		case c.Name == "LAG":
			r.Rows = max(r.Rows, int(c.N), int(-c.N))
		case !aggregate.IsFunction(c.Name) || f.Start == math.MinInt64 || f.End == math.MaxInt64:
			return r, false
		case c.Name != "COUNT" && (c.Distinct || rounds):
			return r, false // Rounding or order can depend on rows that have left the frame.
		case f.Rows:
			r.Rows = max(r.Rows, int(-f.Start), int(f.End))
		case len(op.Order) == 0 || vector.ClassOf(in.Columns[op.Order[0].Column].Type) != vector.Ints:
			return r, false
		default:
			r.Range, r.HasRange = max(-f.Start, f.End), true
		}
	}
	return r, true
}

func (Over) kind() string { return "Over" }

func (op Over) describe(_ *Node, d describer) string {
	return words(list(op.Calls, d.overCall), d.keys(op.Keys), d.order(op.Order), op.Frame.String())
}

func (d describer) overCall(c OverCall) string {
	if c.IsResolved() {
		return c.Format(d.column)
	}
	return c.Name + "(" + words(list(c.Args, d.column), when(c.N != 0, fmt.Sprint(c.N))) + ")"
}

func (Over) keepsState(*Node) bool { return true }

func (Over) isProcessingTime(n *Node, column int) bool { return passesProcessingTime(n, column) }

func (op Over) pushDown(n *Node, conditions []*expr.Expr) *Node {
	if rank, rest := topN(n, op, conditions); rank != nil {
		return pushDown(rank, rest)
	}
	return filterAbove(n, conditions)
}

// topN returns a Rank in place of a ROW_NUMBER that the conditions bound, and the conditions that remain.
func topN(n *Node, op Over, conditions []*expr.Expr) (*Node, []*expr.Expr) {
	if len(op.Calls) != 1 || op.Calls[0].Name != "ROW_NUMBER" {
		return nil, nil
	}
	rank := Rank{Keys: op.Keys, Order: op.Order, First: 1, Last: Unlimited, Numbered: true}
	var rest []*expr.Expr
	for _, c := range conditions {
		comparison, bound, ok := comparesToInteger(c, len(n.Columns)-1)
		switch {
		case !ok:
			rest = append(rest, c)
		case comparison == "=":
			rank.First, rank.Last = max(rank.First, bound), min(rank.Last, bound)
		case comparison == "<=":
			rank.Last = min(rank.Last, bound)
		case comparison == "<":
			rank.Last = min(rank.Last, max(bound, 0)-1)
		case comparison == ">=":
			rank.First = max(rank.First, bound)
		default:
			rank.First = max(rank.First, min(bound, Unlimited-1)+1)
		}
	}
	if rank.Last == Unlimited {
		return nil, nil
	}
	rank.Last = max(rank.Last, 0)
	return n.with(rank, n.Inputs...), rest
}

// RankLimit is the highest RANK or DENSE_RANK of the rows that are needed. Last is 0 if all are.
type RankLimit struct {
	Last  int64
	Dense bool
}

// RankLimitOf returns the limit that a condition sets on the rows of a revised Over which computes only ranks.
// columns are those of the condition, as expressions of the Over's.
func RankLimitOf(n *Node, columns []*expr.Expr, condition *expr.Expr) RankLimit {
	op, ok := n.Op.(Over)
	isOther := func(c OverCall) bool { return !slices.Contains([]string{"ROW_NUMBER", "RANK", "DENSE_RANK"}, c.Name) }
	if !ok || !op.Revised || slices.ContainsFunc(op.Calls, isOther) {
		return RankLimit{}
	}
	for i := 0; i < len(condition.Args) && isCall(condition, "AND"); i++ {
		if limit := RankLimitOf(n, columns, condition.Args[i]); limit.Last > 0 {
			return limit
		}
	}
	for i, column := range columns {
		call := column.Index - len(n.Inputs[0].Columns)
		if column.Kind != expr.KindColumn || call < 0 {
			continue
		}
		comparison, bound, ok := comparesToInteger(condition, i)
		if ok && slices.Contains([]string{"=", "<=", "<"}, comparison) {
			// No row's number is below its RANK.
			return RankLimit{Last: max(bound, 1), Dense: op.Calls[call].Name == "DENSE_RANK"}
		}
	}
	return RankLimit{}
}

func comparesToInteger(c *expr.Expr, column int) (comparison string, bound int64, ok bool) {
	comparison, operand, literal, ok := comparesToLiteral(c)
	if !ok || operand.Kind != expr.KindColumn || operand.Index != column || !literal.Type.IsInteger() {
		return "", 0, false
	}
	return comparison, literal.Value.Int, true
}

func (op Over) prune(n *Node, wanted []int) (*Node, []int) {
	results := n.appendedOf(wanted)
	calls := mapped(results, func(i int) OverCall { return op.Calls[i-len(n.Inputs[0].Columns)] })
	arguments := mapped(calls, func(c OverCall) []int { return callColumns(c.Call) })
	s := n.passing(wanted, append(arguments, op.Keys, orderColumns(op.Order))...)
	op.Keys, op.Order = s.all(op.Keys), s.order(op.Order)
	op.Calls = mapped(calls, func(c OverCall) OverCall { return OverCall{s.call(c.Call), c.N} })
	return n.prunedInput(op, s, results)
}

func (op Over) derive(n *Node, d deriver) error {
	if err := d.awaitFinalRows(n); err != nil {
		return err
	}
	in := n.Inputs[0]
	op.AtEnd = d.batch
	op.Revised = !d.batch && len(op.Order) > 0 && (in.Updating || in.Columns[op.Order[0].Column].Clocks == nil)
	n.Op = op
	if op.Revised {
		n.Updating = true
		return nil
	}
	return op.deriveOrdered(n, d)
}

// deriveOrdered derives an Over that sees its rows in their order.
func (op Over) deriveOrdered(n *Node, d deriver) error {
	in := n.Inputs[0]
	switch {
	case d.batch:
	case len(op.Order) == 0:
		return errors.New("OVER needs ORDER BY in streaming mode: add one, which may be by any column, or join the " +
			"result of GROUP BY for a value of the whole partition")
	case op.Order[0].Descending:
		return errors.New("OVER cannot be ordered by a time attribute descending in streaming mode: order it " +
			"ascending, or for Top-N filter on ROW_NUMBER, as in WHERE row_number <= 10")
	}
	if err := d.orderedByTime(in, op.Order, "OVER"); err != nil || d.batch {
		return err
	}
	for _, c := range op.Calls {
		ahead := c.Name == "LAG" && c.N < 0 || slices.Contains([]string{"NTILE", "CUME_DIST", "PERCENT_RANK"}, c.Name)
		if ahead || c.IsResolved() && op.Frame.End > 0 {
			return errors.New("LEAD, NTILE, CUME_DIST, PERCENT_RANK and FOLLOWING need later rows, so they run only in " +
				"batch mode")
		}
	}
	time := op.Order[0].Column
	n.Columns[time].Clocks = in.Columns[time].Clocks
	return nil
}
