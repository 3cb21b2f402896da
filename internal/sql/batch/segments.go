package batch

import (
	"cmp"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

const (
	segmentBits = 12
	segmentRows = 1 << segmentBits
	inSegment   = segmentRows - 1
)

// segments is a table whose columns are cut into pieces of segmentRows, so that it grows without copying. Its strings
// are never overwritten.
type segments struct {
	len     int
	columns []segmentedColumn
	filled  int64 // the bytes of all segments but the last
	all     counting
}

type segmentedColumn struct {
	class    vector.Class
	parts    []column
	hasNulls bool
}

func newSegments(of []types.Type) *segments {
	s := &segments{columns: make([]segmentedColumn, len(of))}
	for i := range of {
		s.columns[i].class = vector.ClassOf(of[i])
	}
	return s
}

// size returns the bytes that are allocated, and those that the text of the last segment takes when it next doubles.
func (s *segments) size() int64 {
	bytes := s.allocated()
	for i := 0; i < len(s.columns) && s.len > 0; i++ {
		text := s.columns[i].parts[(s.len-1)>>segmentBits].text
		bytes += int64(max(3*len(text)-cap(text), 0))
	}
	return bytes
}

func (s *segments) allocated() int64 {
	bytes := s.filled
	for i := 0; i < len(s.columns) && s.len > 0; i++ {
		c := &s.columns[i].parts[(s.len-1)>>segmentBits]
		bytes += int64(cap(c.Nulls) + 8*(cap(c.Ints)+cap(c.High)+cap(c.Floats)) + cap(c.text))
	}
	return bytes
}

func (s *segments) addAll(b *vector.Batch) { s.add(b, s.all.upTo(b.Len)) }

// add appends some rows of a batch.
func (s *segments) add(b *vector.Batch, rows []int32) {
	for len(rows) > 0 {
		if s.len&inSegment == 0 {
			s.filled = s.allocated()
			for i := range s.columns {
				s.columns[i].beginPart()
			}
		}
		n := min(len(rows), segmentRows-s.len&inSegment)
		for i := range s.columns {
			s.columns[i].add(s.len>>segmentBits, &b.Columns[i], rows[:n])
		}
		s.len, rows = s.len+n, rows[n:]
	}
}

// beginPart appends a part with room for as much as the one before it has.
func (c *segmentedColumn) beginPart() {
	part := column{Class: c.class}
	if len(c.parts) > 0 {
		before := &c.parts[len(c.parts)-1]
		part.Ints, part.High = make([]int64, 0, len(before.Ints)), make([]int64, 0, len(before.High))
		part.Floats, part.text = make([]float64, 0, len(before.Floats)), make([]byte, 0, len(before.text)*17/16)
	}
	c.parts = append(c.parts, part)
}

func (c *segmentedColumn) add(part int, v *vector.Vector, rows []int32) {
	c.parts[part].add(v, rows)
	c.hasNulls = c.hasNulls || len(v.Nulls) > 0
}

// replace puts the rows of a batch in place of a segment.
func (s *segments) replace(segment int, b *vector.Batch) {
	for i := range s.columns {
		c := &s.columns[i]
		for len(c.parts) <= segment {
			c.parts = append(c.parts, column{Class: c.class})
		}
		c.parts[segment].Reset()
		c.parts[segment].text = nil
		c.add(segment, &b.Columns[i], s.all.upTo(b.Len))
	}
}

// gather sets a batch to some rows.
func (s *segments) gather(b *vector.Batch, rows []int32) {
	for i := range s.columns {
		s.columns[i].gather(&b.Columns[i], rows)
	}
	b.Len = len(rows)
}

func (c *segmentedColumn) gather(v *vector.Vector, rows []int32) {
	parts := c.parts
	v.Nulls = sized(v.Nulls, len(rows)*bit(c.hasNulls))
	for i := range v.Nulls {
		v.Nulls[i] = c.isNull(rows[i])
	}
	switch c.class {
	case vector.Wide:
		v.High = sized(v.High, len(rows))
		for i, row := range rows {
			v.High[i] = parts[row>>segmentBits].High[row&inSegment]
		}
		fallthrough
	case vector.Ints:
		v.Ints = sized(v.Ints, len(rows))
		for i, row := range rows {
			v.Ints[i] = parts[row>>segmentBits].Ints[row&inSegment]
		}
	case vector.Floats:
		v.Floats = sized(v.Floats, len(rows))
		for i, row := range rows {
			v.Floats[i] = parts[row>>segmentBits].Floats[row&inSegment]
		}
	default:
		v.Strs = sized(v.Strs, len(rows))
		for i, row := range rows {
			v.Strs[i] = parts[row>>segmentBits].str(row & inSegment)
		}
	}
}

func (c *segmentedColumn) isNull(row int32) bool {
	return c.parts[row>>segmentBits].IsNull(int(row & inSegment))
}

func (c *segmentedColumn) get(row int32) vector.Value {
	part := &c.parts[row>>segmentBits]
	if c.class >= vector.Strings && !c.isNull(row) {
		return vector.Value{Str: part.str(row & inSegment)}
	}
	return part.Get(int(row & inSegment))
}

// compare orders two rows.
func (s *segments) compare(order []logical.SortKey, a, b int32) int {
	for _, k := range order {
		c, sign := &s.columns[k.Column], 1-2*bit(k.Descending)
		var result int
		switch x, y := &c.parts[a>>segmentBits], &c.parts[b>>segmentBits]; {
		case c.hasNulls && (c.isNull(a) || c.isNull(b)):
			result, sign = bit(c.isNull(b))-bit(c.isNull(a)), 1-2*bit(k.NullsLast)
		case c.class == vector.Ints:
			result = cmp.Compare(x.Ints[a&inSegment], y.Ints[b&inSegment])
		default:
			result = vector.Compare(c.class, c.get(a), c.get(b))
		}
		if result != 0 {
			return result * sign
		}
	}
	return 0
}
