package aggregate

import (
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Column holds the accumulators of one call for many groups, for batch mode and for Partials. After the last group
// there is a spare one, which takes the rows that the call ignores.
type Column interface {
	// Grow adds empty groups until there are so many.
	Grow(groups int)
	// Reset removes all groups and keeps the memory.
	Reset()
	// Size returns the bytes in use. There is room for at most twice as many.
	Size() int64
	// Add adds each value to a group. arg is nil for COUNT(*).
	Add(groups []int32, arg *vector.Vector)
	// Types returns the columns of the partial results.
	Types() []types.Type
	// Partials sets the first columns to the partial results of some groups, and returns the other columns.
	Partials(columns []vector.Vector, from, to int) (rest []vector.Vector)
	// Merge adds each partial result in the first columns to a group, and returns the other columns.
	Merge(groups []int32, columns []vector.Vector) (rest []vector.Vector)
	// Clear empties the groups [from, to).
	Clear(from, to int)
	// Combine takes the steps in their order.
	Combine(steps []Step)
	// Result is Call.Result for a group.
	Result(group int) (vector.Value, error)
}

// Totaler is a Column with a faster way to add rows if all belong to the first group.
type Totaler interface {
	// AddAll adds n values, none of which is NULL, or reports false.
	AddAll(n int, arg *vector.Vector) bool
}

// HasColumn reports whether NewColumn supports the call.
func (c *Call) HasColumn() bool { return !c.Distinct && c.function.newColumn != nil }

// NewColumn returns accumulators without groups.
func (c *Call) NewColumn() Column { return c.function.newColumn(c) }

// cells is one T for each group, and the spare one.
type cells[T any] struct{ at []T }

func (c *cells[T]) Grow(groups int) {
	used := max(len(c.at)-1, 0)
	if groups >= cap(c.at) {
		c.at = append(make([]T, 0, max(groups+1, 2*cap(c.at))), c.at...)
	}
	c.at = c.at[:groups+1]
	clear(c.at[used:])
}

func (c *cells[T]) Reset() { c.at = c.at[:0] }

func (c *cells[T]) Size() int64 { return int64(len(c.at)) * int64(reflect.TypeFor[T]().Size()) }

func repeated(kind types.Kind, n int) []types.Type {
	return slices.Repeat([]types.Type{types.Of(kind)}, n)
}

func resized[T any](s *[]T, n int) []T {
	*s = slices.Grow((*s)[:0], n)[:n]
	return *s
}

type countColumn struct{ cells[int64] }

func newCountColumn(*Call) Column { return new(countColumn) }

func (c *countColumn) Add(groups []int32, _ *vector.Vector) {
	at := c.at
	for _, g := range groups {
		at[g]++
	}
}

func (c *countColumn) AddAll(n int, _ *vector.Vector) bool {
	c.at[0] += int64(n)
	return true
}

func (*countColumn) Types() []types.Type { return repeated(types.BigInt, 1) }

func (c *countColumn) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	copy(resized(&columns[0].Ints, to-from), c.at[from:to])
	return columns[1:]
}

func (c *countColumn) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	for i, g := range groups {
		c.at[g] += columns[0].Ints[i]
	}
	return columns[1:]
}

func (c *countColumn) Result(group int) (vector.Value, error) {
	return vector.Value{Int: c.at[group]}, nil
}

func (c *countColumn) appendPartial(dst []byte, group int) []byte {
	return vector.PackInt(dst, c.at[group])
}

func newSumColumn(c *Call) Column {
	if c.Type.IsFloat() {
		return &floatSumColumn{call: c}
	}
	return &exactSumColumn{call: c}
}

// compensatedSum is a sum of n floats, its rounding error, and apart from them the infinities and NaNs.
type compensatedSum struct {
	n                    int64
	total, lost, special float64
}

func (s *compensatedSum) add(x float64) {
	if !isFinite(x) {
		s.special += x
		return
	}
	next := s.total + x
	part := next - s.total
	if isFinite(next) {
		s.lost += (s.total - (next - part)) + (x - part)
	}
	s.total = next
}

type floatSumColumn struct {
	cells[compensatedSum]
	call *Call
	one  Accumulator
}

func (c *floatSumColumn) Add(groups []int32, arg *vector.Vector) {
	for i, g := range groups {
		c.at[g].n++
		c.at[g].add(arg.Floats[i])
	}
}

func (*floatSumColumn) Types() []types.Type {
	return append(repeated(types.BigInt, 1), repeated(types.Double, 2)...)
}

func (c *floatSumColumn) Partials(columns []vector.Vector, from, to int) []vector.Vector {
	n := resized(&columns[0].Ints, to-from)
	total, lost := resized(&columns[1].Floats, to-from), resized(&columns[2].Floats, to-from)
	for i, s := range c.at[from:to] {
		n[i], total[i], lost[i] = s.n, s.total+s.special, s.lost
	}
	return columns[3:]
}

func (c *floatSumColumn) Merge(groups []int32, columns []vector.Vector) []vector.Vector {
	for i, g := range groups {
		s := &c.at[g]
		s.add(columns[1].Floats[i])
		s.n, s.lost = s.n+columns[0].Ints[i], s.lost+columns[2].Floats[i]
	}
	return columns[3:]
}

func (c *floatSumColumn) Result(group int) (vector.Value, error) {
	s := c.at[group]
	c.one.N = s.n
	c.one.setFloats(s.total+s.lost, s.special)
	return c.call.Result(&c.one)
}
