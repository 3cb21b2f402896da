package aggregate

import (
	"math/bits"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// narrowSum is the sum of n values, apart from its excess.
type narrowSum struct{ n, total int64 }

// wideSum is a signed number of 128 bits, and how often it has wrapped around.
type wideSum struct{ low, high, wraps int64 }

func widened(x int64) wideSum { return wideSum{low: x, high: x >> 63} }

func (s wideSum) isNarrow() bool { return s.high == s.low>>63 && s.wraps == 0 }

func (s wideSum) plus(other wideSum) wideSum {
	low, carry := bits.Add64(uint64(s.low), uint64(other.low), 0)
	sum := wideSum{int64(low), s.high + other.high + int64(carry), s.wraps + other.wraps}
	if (s.high^sum.high)&(other.high^sum.high) < 0 {
		sum.wraps += other.high>>63 | 1
	}
	return sum
}

// exactSumColumn adds in 64 bits, so that more groups fit into the cache. What overflows them is kept apart.
type exactSumColumn struct {
	cells[narrowSum]
	excess []wideSum // by group, up to the last that has any
	call   *Call
	one    Accumulator
}

func (c *exactSumColumn) Grow(groups int) {
	c.excess = c.excess[:min(len(c.excess), max(len(c.at)-1, 0))] // without the spare group
	c.cells.Grow(groups)
}

func (c *exactSumColumn) Clear(from, to int) {
	c.cells.Clear(from, to)
	clear(c.excess[min(from, len(c.excess)):min(to, len(c.excess))])
}

func (c *exactSumColumn) Reset() { c.at, c.excess = c.at[:0], c.excess[:0] }

func (c *exactSumColumn) Size() int64 { return c.cells.Size() + 3*8*int64(len(c.excess)) }

func (c *exactSumColumn) sum(group int) wideSum {
	if group < len(c.excess) {
		return c.excess[group].plus(widened(c.at[group].total))
	}
	return widened(c.at[group].total)
}

func (c *exactSumColumn) set(group int, s wideSum) {
	if group >= len(c.excess) && s.isNarrow() {
		c.at[group].total = s.low
		return
	}
	c.excess = append(c.excess, make([]wideSum, max(group+1-len(c.excess), 0))...)
	c.at[group].total, c.excess[group] = 0, s
}

// addNarrow reports false, and adds nothing, if the total would overflow.
func (s *narrowSum) addNarrow(x int64) bool {
	next := s.total + x
	if (s.total^next)&(x^next) < 0 {
		return false
	}
	s.total = next
	return true
}

func (c *exactSumColumn) addWide(group int32, x wideSum) {
	c.set(int(group), c.sum(int(group)).plus(x))
}

func (c *exactSumColumn) Add(groups []int32, arg *vector.Vector) {
	at, lows := c.at, arg.Ints[:len(groups)]
	if arg.Class == vector.Wide {
		highs := arg.High[:len(groups)]
		for i, g := range groups {
			s := &at[g]
			if s.n++; highs[i] != lows[i]>>63 || !s.addNarrow(lows[i]) {
				c.addWide(g, wideSum{low: lows[i], high: highs[i]})
			}
		}
		return
	}
	for i, g := range groups {
		s := &at[g]
		if s.n++; !s.addNarrow(lows[i]) {
			c.addWide(g, widened(lows[i]))
		}
	}
}

// AddAll sums the halves of the values apart, which cannot overflow.
func (c *exactSumColumn) AddAll(n int, arg *vector.Vector) bool {
	if arg.Class != vector.Ints {
		return false
	}
	var wrapped, upper int64
	values := arg.Ints[:n]
	for ; len(values) >= 4; values = values[4:] {
		wrapped += values[0] + values[1] + values[2] + values[3]
		upper += values[0]>>32 + values[1]>>32 + values[2]>>32 + values[3]>>32
	}
	for _, x := range values {
		wrapped, upper = wrapped+x, upper+x>>32
	}
	c.at[0].n += int64(n)
	c.addWide(0, wideSum{low: upper << 32, high: upper >> 32}.plus(widened(wrapped-upper<<32)))
	return true
}

func (*exactSumColumn) Types() []types.Type { return repeated(types.BigInt, 4) }

func (c *exactSumColumn) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	n, low := resized(&columns[0].Ints, to-from), resized(&columns[1].Ints, to-from)
	high, wraps := resized(&columns[2].Ints, to-from), resized(&columns[3].Ints, to-from)
	for i, s := range c.at[from:to] {
		n[i], low[i], high[i], wraps[i] = s.n, s.total, s.total>>63, 0
	}
	for i := range min(to, len(c.excess)) - from {
		s := c.sum(from + i)
		low[i], high[i], wraps[i] = s.low, s.high, s.wraps
	}
	return columns[4:]
}

func (c *exactSumColumn) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	at, n, low, high, wraps := c.at, columns[0].Ints, columns[1].Ints, columns[2].Ints, columns[3].Ints
	for i, g := range groups {
		at[g].n += n[i]
		if x := (wideSum{low[i], high[i], wraps[i]}); !x.isNarrow() || !at[g].addNarrow(x.low) {
			c.addWide(g, x)
		}
	}
	return columns[4:]
}

func (c *exactSumColumn) Combine(steps []Step) {
	at := c.at
	for _, s := range steps {
		sum, later := at[s.Earlier], at[s.Later]
		if len(c.excess) == 0 && sum.addNarrow(later.total) {
			at[s.To].total = sum.total
		} else {
			c.set(int(s.To), c.sum(int(s.Earlier)).plus(c.sum(int(s.Later))))
		}
		at[s.To].n = sum.n + later.n
	}
}

func (c *exactSumColumn) Result(group int) (vector.Value, error) {
	s := c.sum(group)
	c.one = Accumulator{N: c.at[group].n, A: s.low, B: s.high}
	if s.wraps != 0 {
		count(&c.one.more().Counts, carried, s.wraps)
	}
	return c.call.Result(&c.one)
}

// appendPartial is for values of 64 bits, whose sum never wraps around.
func (c *exactSumColumn) appendPartial(dst []byte, group int) []byte {
	n, s := c.at[group].n, c.sum(group)
	dst = vector.PackInt(dst, n)
	if n == 0 {
		return dst
	}
	return vector.PackInt(vector.PackInt(dst, s.low), s.high)
}
