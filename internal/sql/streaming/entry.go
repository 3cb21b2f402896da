package streaming

import (
	"cmp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// entry is a row in state.
type entry struct {
	At         int64  // its time, or the value of its first sort key
	Packed     string // a sort key, then the row
	SortLength int32
}

// newEntry copies its arguments.
func newEntry(at int64, sortKey []byte, row string) entry {
	if len(sortKey) == 0 {
		return entry{At: at, Packed: strings.Clone(row)}
	}
	var b strings.Builder
	b.Grow(len(sortKey) + len(row))
	b.Write(sortKey)
	b.WriteString(row)
	return entry{at, b.String(), int32(len(sortKey))}
}

func (e entry) sortKey() string { return e.Packed[:e.SortLength] }

func (e entry) row() string { return e.Packed[e.SortLength:] }

func byTime(a, b entry) int { return cmp.Compare(a.At, b.At) }

func bySortKey(a, b entry) int { return strings.Compare(a.sortKey(), b.sortKey()) }

func byTimeAndRow(a, b entry) int {
	if a.At != b.At {
		return cmp.Compare(a.At, b.At)
	}
	return strings.Compare(a.Packed, b.Packed)
}

// withoutElement is slices.Delete of one element that moves nothing to remove the first.
func withoutElement[T any](all []T, i int) []T {
	if i > 0 {
		return slices.Delete(all, i, i+1)
	}
	clear(all[:1])
	return all[1:]
}

// sorter computes the sort keys of packed rows.
type sorter struct {
	order  []logical.SortKey
	fields []string // scratch space of the operator
	key    []byte
}

// keyOf returns the sort key of a row, which is valid until the next call, and the value of its first column.
func (s *sorter) keyOf(row string) (key []byte, first vector.Value) {
	s.key = s.key[:0]
	field, column := row, 0
	for i, k := range s.order {
		if k.Column < column {
			field, column = row, 0
		}
		field, column = vector.Skip(field, k.Column-column), k.Column
		v, _ := vector.Unpack(field)
		s.key = vector.AppendSortKey(s.key, vector.Class(field[0]-1), v, k.Descending, k.NullsLast)
		if i == 0 {
			first = v
		}
	}
	return s.key, first
}

// viewEntry is an entry of a sort key alone, without a copy.
func viewEntry(sortKey []byte) entry {
	return entry{Packed: rawmem.String(sortKey), SortLength: int32(len(sortKey))}
}
