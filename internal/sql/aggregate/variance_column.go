package aggregate

import (
	"math"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// spread describes n values as Welford's method does. The mean is relative to the first value, the origin, so that
// large values which lie close together keep their precision. An infinity or NaN makes squares NaN.
type spread struct {
	n                     int64
	origin, mean, squares float64
}

func (s spread) with(later spread) spread {
	switch {
	case s.n == 0:
		return later
	case later.n == 0:
		return s
	}
	n, weight := s.n+later.n, float64(later.n)
	theirs := later.origin - s.origin + later.mean
	mean := s.mean + (theirs-s.mean)*weight/float64(n)
	return spread{n, s.origin, mean, s.squares + later.squares + (theirs-s.mean)*(theirs-mean)*weight}
}

type varianceColumn struct {
	cells[spread]
	call   Call
	one    Accumulator
	floats []float64
}

func newVarianceColumn(c *Call) Column {
	column := &varianceColumn{call: *c}
	column.call.Retractable = false // which selects the form of the accumulator
	return column
}

// toFloats is toFloat for a vector. It overwrites buffer, unless the values are floats already.
func toFloats(buffer *[]float64, t types.Type, v *vector.Vector) []float64 {
	if v.Class == vector.Floats {
		return v.Floats
	}
	floats, unit := resized(buffer, len(v.Ints)), math.Pow10(t.Scale)
	for i, x := range v.Ints {
		floats[i] = float64(x) / unit
	}
	for i, high := range v.High {
		if high != v.Ints[i]>>63 {
			floats[i] = toFloat(t, v.Get(i))
		}
	}
	return floats
}

func (c *varianceColumn) Add(groups []int32, arg *vector.Vector) {
	at, values := c.at, toFloats(&c.floats, c.call.ArgTypes[0], arg)[:len(groups)]
	for i, g := range groups {
		s := &at[g]
		if s.n++; s.n == 1 {
			s.origin = values[i]
		}
		x := values[i] - s.origin
		mean := s.mean + (x-s.mean)/float64(s.n)
		s.mean, s.squares = mean, s.squares+(x-s.mean)*(x-mean)
	}
}

func (*varianceColumn) Types() []types.Type {
	return append(repeated(types.BigInt, 1), repeated(types.Double, 3)...)
}

func (c *varianceColumn) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	n, origin := resized(&columns[0].Ints, to-from), resized(&columns[1].Floats, to-from)
	mean, squares := resized(&columns[2].Floats, to-from), resized(&columns[3].Floats, to-from)
	for i, s := range c.at[from:to] {
		n[i], origin[i], mean[i], squares[i] = s.n, s.origin, s.mean, s.squares
	}
	return columns[4:]
}

func (c *varianceColumn) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	n, origin, mean, squares := columns[0].Ints, columns[1].Floats, columns[2].Floats, columns[3].Floats
	for i, g := range groups {
		c.at[g] = c.at[g].with(spread{n[i], origin[i], mean[i], squares[i]})
	}
	return columns[4:]
}

func (c *varianceColumn) Combine(steps []Step) {
	for _, s := range steps {
		c.at[s.To] = c.at[s.Earlier].with(c.at[s.Later])
	}
}

func (c *varianceColumn) Result(group int) (vector.Value, error) {
	s := c.at[group]
	c.one.N = s.n
	c.one.setFloats(s.origin+s.mean, s.squares)
	return c.call.Result(&c.one)
}
