package binder

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

var rankingTypes = map[string]types.Kind{
	"ROW_NUMBER": types.BigInt, "RANK": types.BigInt, "DENSE_RANK": types.BigInt, "NTILE": types.BigInt,
	"PERCENT_RANK": types.Double, "CUME_DIST": types.Double,
}

// windowFunctions computes calls with OVER as further columns, with one operator for each distinct window.
func (s *scope) windowFunctions(written []*syntax.Expr, named map[string]*syntax.Window) {
	var windows []logical.Over
	var calls [][]*syntax.Expr
	for _, e := range written {
		w := s.over(resolved(e.Over, named, len(named)))
		s.spend(e.Pos, len(named)+len(windows)*stepsPerPart)
		i := slices.IndexFunc(windows, func(other logical.Over) bool {
			other.Calls = nil
			return reflect.DeepEqual(other, w)
		})
		if i < 0 {
			i, windows, calls = len(windows), append(windows, w), append(calls, nil)
		}
		c := s.overCall(e, w)
		windows[i].Calls, calls[i] = append(windows[i].Calls, c), append(calls[i], e)
		if largest, needed := s.magnitude(e.Pos, c.Call); needed {
			windows[i].Calls, calls[i] = append(windows[i].Calls, logical.OverCall{Call: largest}), append(calls[i], nil)
		}
	}
	for i, w := range windows {
		s.spendOnColumns(s.node.Pos, s.node, 1)
		columns := slices.Clone(s.node.Columns)
		for j, c := range w.Calls {
			if column := expr.Column(len(columns), c.Type); calls[i][j] != nil {
				s.bound[calls[i][j]] = column
			} else { // It is the magnitude of the call before it.
				e := calls[i][j-1]
				s.bound[e] = s.call(e.Pos, "WITHOUT OVERFLOW", s.bound[e], column)
			}
			columns = append(columns, logical.Column{Name: c.Name, Type: c.Type})
		}
		s.node = logical.New(calls[i][0].Pos, w, columns, s.node)
	}
}

// resolved completes a window with the one that it names. A chain of names has at most depth links.
func resolved(w *syntax.Window, named map[string]*syntax.Window, depth int) syntax.Window {
	if w.Base == "" {
		return *w
	}
	if named[w.Base] == nil {
		check(w.Pos, unknown("window", w.Base, slices.Sorted(maps.Keys(named))))
	}
	if depth == 0 {
		fail(w.Pos, "window %s refers to itself", w.Base)
	}
	base := resolved(named[w.Base], named, depth-1)
	if w.PartitionBy != nil || w.OrderBy != nil && base.OrderBy != nil || w.Frame != nil && base.Frame != nil {
		fail(w.Pos, "a window can only add ORDER BY or a frame to %s", w.Base)
	}
	base.OrderBy, base.Frame = slices.Concat(base.OrderBy, w.OrderBy), cmp.Or(base.Frame, w.Frame)
	return base
}

func (s *scope) over(w syntax.Window) logical.Over {
	s.clause = "a window"
	over := logical.Over{Order: s.sortKeys(w.OrderBy, nil, nil), Frame: logical.Frame{Start: math.MinInt64}}
	keys := s.requireComparable(w.Pos, "PARTITION BY", mapped(w.PartitionBy, s.expr)...)
	keys = mapped(keys, func(key *expr.Expr) *expr.Expr { return expr.AsKey(s.compared(w.Pos, key)) })
	over.Keys = append(logical.Range(0, s.outer.width()), s.extend(keys...)...)
	if w.Frame == nil {
		return over
	}
	over.Frame.Rows = w.Frame.Rows
	distance := func(b syntax.Bound, isStart bool) int64 {
		switch {
		case b.Direction == 0:
			return 0
		case b.Distance == nil && b.Direction < 0:
			return math.MinInt64
		case b.Distance == nil:
			return math.MaxInt64
		case w.Frame.Rows:
			return int64(b.Direction) * min(s.count(b.Distance, "ROWS"), math.MaxInt32)
		case len(over.Order) != 1:
			fail(b.Distance.Pos, "RANGE with a distance needs exactly one key in ORDER BY")
		}
		key := s.node.Columns[over.Order[0].Column].Type
		over.Frame.Floats = key.IsFloat()
		d, exact := s.rangeDistance(b.Distance, key)
		if !exact && isStart == (b.Direction > 0) { // a bound between two keys moves into the frame
			d++
		}
		return int64(b.Direction) * d
	}
	over.Frame.Start, over.Frame.End = distance(w.Frame.Start, true), distance(w.Frame.End, false)
	if f := over.Frame; f.Start > f.End || f.Start == math.MaxInt64 || f.End == math.MinInt64 {
		fail(w.Pos, "the frame ends before it starts")
	}
	return over
}

// rangeDistance returns a distance in the units in which a sort key is stored, rounded down unless it is exact.
func (s *scope) rangeDistance(e *syntax.Expr, key types.Type) (d int64, exact bool) {
	const day = 24 * 60 * 60 * 1_000_000
	exact = true
	switch {
	case key.IsTimestamp():
		d = s.duration(e, "RANGE")
	case key.Kind == types.Date:
		micros := s.duration(e, "RANGE")
		d, exact = calendar.FloorDiv(micros, day), micros%day == 0
	case key.IsInteger():
		d = s.count(e, "RANGE")
	case key.IsFloat():
		x := s.convertedConstant(e, types.Of(types.Double)).Value.Float
		if math.IsNaN(x) || math.IsInf(x, 0) {
			fail(e.Pos, "the distance of RANGE must be finite")
		}
		d = logical.FloatOrdinal(x)
	case key.Kind == types.Decimal && vector.ClassOf(key) == vector.Ints:
		rounded := s.convertedConstant(e, types.DecimalOf(types.MaxShortDecimal, key.Scale))
		is := func(comparison string) bool {
			return s.call(e.Pos, comparison, rounded, s.constant(e, "RANGE")).Value.Int != 0
		}
		d, exact = rounded.Value.Int, !is("<") && !is(">")
		if is(">") {
			d--
		}
	default:
		fail(e.Pos, "RANGE with a distance needs a sort key that is a time, or a number other than a DECIMAL of more "+
			"than 18 digits")
	}
	if d < 0 {
		fail(e.Pos, "the distance of RANGE must not be negative")
	}
	return d, exact
}

// convertedConstant returns the distance of RANGE as a literal of a type.
func (s *scope) convertedConstant(e *syntax.Expr, to types.Type) *expr.Expr {
	c := s.converted(e.Pos, s.constant(e, "RANGE"), to)
	if c.Kind != expr.KindLiteral || c.Value.Null {
		fail(e.Pos, "the distance of RANGE does not fit %s", to)
	}
	return c
}

func (s *scope) overCall(e *syntax.Expr, w logical.Over) logical.OverCall {
	if s.isAggregateFunction(e.Text) {
		c := s.aggregateCall(e)
		c.Retractable = w.Frame.Start != math.MinInt64
		return logical.OverCall{Call: c}
	}
	s.clause = "the argument of " + e.Text
	s.refuseMissingFunction(e)
	refuseNamedArguments(e, e.Text)
	c := logical.OverCall{
		Name: e.Text, Filter: -1,
		Type: types.Of(rankingTypes[e.Text]).WithNotNull(true),
	}
	args, treatment := withoutNullTreatment(e.Args)
	switch {
	case e.Distinct || e.Filter != nil || treatment == "IGNORE NULLS":
		fail(e.Pos, "%s takes no DISTINCT, FILTER or IGNORE NULLS", e.Text)
	case e.Text == "LAG" || e.Text == "LEAD":
		s.lag(&c, e, args)
	case c.Type.Kind == types.Null:
		known := slices.Concat(slices.Sorted(maps.Keys(rankingTypes)), aggregate.Names(), []string{"LAG", "LEAD"})
		check(e.Pos, s.unknownFunction("window function", e.Text, known))
	case e.Text == "NTILE":
		if len(args) == 1 {
			c.N = s.count(args[0], "NTILE")
		}
		if c.N == 0 {
			fail(e.Pos, "NTILE takes a positive number of tiles")
		}
	case len(args) > 0:
		fail(e.Pos, "%s takes no arguments", e.Text)
	}
	return c
}

func (s *scope) lag(c *logical.OverCall, e *syntax.Expr, args []*syntax.Expr) {
	if len(args) < 1 || len(args) > 3 {
		fail(e.Pos, "%s takes a value, and optionally a distance and a default", e.Text)
	}
	value := s.expr(args[0])
	otherwise := null(value.Type)
	c.N = 1
	if len(args) > 1 {
		distance := s.constant(args[1], "the distance of "+e.Text)
		if !distance.Type.IsInteger() {
			fail(args[1].Pos, "the distance of %s needs a whole number", e.Text)
		}
		c.N = max(min(distance.Value.Int, math.MaxInt32), -math.MaxInt32)
	}
	if len(args) > 2 {
		otherwise = s.expr(args[2])
	}
	c.Type = s.commonTypes(e.Pos, e.Text, [][]*expr.Expr{{value}, {otherwise}})[0]
	c.Name, c.Args = "LAG", s.extend(s.converted(e.Pos, value, c.Type), s.converted(e.Pos, otherwise, c.Type))
	if e.Text == "LEAD" {
		c.N = -c.N
	}
}
