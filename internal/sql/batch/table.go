package batch

import (
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// maxTableRows keeps the number of a row in an int32.
const maxTableRows = 1 << 30

// table holds copies of rows, by column and without pointers.
type table struct {
	len     int
	columns []column
	all     counting
}

// column is a vector whose strings are in one slice of bytes. Its Ints are then the ends of the strings.
type column struct {
	vector.Vector
	text []byte
}

func newTable(of []types.Type) *table {
	t := &table{columns: make([]column, len(of))}
	for i := range of {
		t.columns[i].Class = vector.ClassOf(of[i])
	}
	return t
}

// size returns the bytes in use. The slices have room for at most twice as many.
func (t *table) size() (bytes int64) {
	for i := range t.columns {
		c := &t.columns[i]
		bytes += int64(len(c.Nulls) + 8*(len(c.Ints)+len(c.High)+len(c.Floats)) + len(c.text))
	}
	return bytes
}

// reset empties t and keeps its memory, which overwrites the strings that were read from it.
func (t *table) reset() {
	t.len = 0
	for i := range t.columns {
		t.columns[i].Reset()
		t.columns[i].text = t.columns[i].text[:0]
	}
}

func (t *table) addAll(b *vector.Batch) { t.add(b, t.all.upTo(b.Len)) }

// add appends some rows of a batch.
func (t *table) add(b *vector.Batch, rows []int32) {
	for i := range t.columns {
		t.columns[i].add(&b.Columns[i], rows)
	}
	t.len += len(rows)
}

func (c *column) add(v *vector.Vector, rows []int32) {
	if len(v.Nulls) > 0 || len(c.Nulls) > 0 {
		var added []bool
		c.Nulls, added = extend(c.Nulls, c.Len()+len(rows)-len(c.Nulls))
		clear(added)
		if len(v.Nulls) > 0 {
			pick(added[len(added)-len(rows):], v.Nulls, rows)
		}
	}
	switch c.Class {
	case vector.Ints:
		c.Ints = appendRows(c.Ints, v.Ints, rows)
	case vector.Wide:
		c.Ints, c.High = appendRows(c.Ints, v.Ints, rows), appendRows(c.High, v.High, rows)
	case vector.Floats:
		c.Floats = appendRows(c.Floats, v.Floats, rows)
	default:
		var ends []int64
		c.Ints, ends = extend(c.Ints, len(rows))
		end := len(c.text)
		for i, row := range rows {
			end += len(v.Strs[row])
			ends[i] = int64(end)
		}
		var free []byte
		c.text, free = extend(c.text, end-len(c.text))
		for _, row := range rows {
			free = free[copy(free, v.Strs[row]):]
		}
	}
}

func appendRows[T any](dst, src []T, rows []int32) []T {
	dst, added := extend(dst, len(rows))
	pick(added, src, rows)
	return dst
}

func pick[T any](dst, src []T, rows []int32) {
	dst = dst[:len(rows)]
	for i, row := range rows {
		dst[i] = src[row]
	}
}

func (c *column) str(row int32) string {
	var start int64
	if row > 0 {
		start = c.Ints[row-1]
	}
	return rawmem.String(c.text[start:c.Ints[row]])
}

// gather sets v to some values. Its strings point into the column.
func (c *column) gather(v *vector.Vector, rows []int32) {
	if c.Class < vector.Strings {
		v.Gather(&c.Vector, rows)
		return
	}
	v.Class, v.Strs, v.Nulls = c.Class, sized(v.Strs, len(rows)), v.Nulls[:0]
	for i, row := range rows {
		v.Strs[i] = c.str(row)
	}
	if len(c.Nulls) > 0 {
		v.Nulls = sized(v.Nulls, len(rows))
		pick(v.Nulls, c.Nulls, rows)
	}
}

// gather sets the first columns of a batch, and its length, to some rows.
func (t *table) gather(b *vector.Batch, rows []int32) {
	for len(b.Columns) < len(t.columns) {
		b.Columns = append(b.Columns, vector.Vector{})
	}
	for i := range t.columns {
		t.columns[i].gather(&b.Columns[i], rows)
	}
	b.Len = len(rows)
}

// ranges calls f with the numbers of all rows, in pieces of at most n.
func (t *table) ranges(n int, f func(rows []int32)) {
	rows := make([]int32, min(n, t.len))
	for from := 0; from < t.len; from += n {
		rows = rows[:min(n, t.len-from)]
		for i := range rows {
			rows[i] = int32(from + i)
		}
		f(rows)
	}
}

// floatKey returns the same bits for all zeros, and for all NaNs.
func floatKey(x float64) uint64 {
	switch {
	case x == 0:
		return 0
	case math.IsNaN(x):
		return math.MaxUint64
	default:
		return math.Float64bits(x)
	}
}

// equal reports whether a row has the same key as value i of v. NULL equals NULL.
func (c *column) equal(row int32, v *vector.Vector, i int) bool {
	if a, b := c.IsNull(int(row)), v.IsNull(i); a || b {
		return a && b
	}
	switch c.Class {
	case vector.Ints:
		return c.Ints[row] == v.Ints[i]
	case vector.Wide:
		return c.Ints[row] == v.Ints[i] && c.High[row] == v.High[i]
	case vector.Floats:
		return floatKey(c.Floats[row]) == floatKey(v.Floats[i])
	default:
		return c.str(row) == v.Strs[i]
	}
}

// matches reports whether each value of v equals its row. A negative row matches anything.
func (c *column) matches(v *vector.Vector, rows []int32) bool {
	for i := 0; i < len(rows) && len(c.Nulls)+len(v.Nulls) > 0; i++ {
		if rows[i] >= 0 && c.IsNull(int(rows[i])) != v.IsNull(i) {
			return false
		}
	}
	switch {
	case c.Class == vector.Ints:
		values := v.Ints[:len(rows)]
		for i, row := range rows {
			if row >= 0 && c.Ints[row] != values[i] && !v.IsNull(i) {
				return false
			}
		}
	case c.Class >= vector.Strings:
		for i, row := range rows {
			if row < 0 || v.IsNull(i) {
				continue
			}
			// Codes of one byte are common keys, and this saves them a call.
			if a, b := c.str(row), v.Strs[i]; len(a) != len(b) || len(a) == 1 && a[0] != b[0] || len(a) > 1 && a != b {
				return false
			}
		}
	default:
		for i, row := range rows {
			if row >= 0 && !c.equal(row, v, i) {
				return false
			}
		}
	}
	return true
}

func hasStrings(of []types.Type) bool {
	return slices.ContainsFunc(of, func(t types.Type) bool { return vector.ClassOf(t) >= vector.Strings })
}
