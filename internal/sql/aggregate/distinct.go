package aggregate

import (
	"hash/maphash"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// distinctClasses are those that distinctValues takes.
var distinctClasses = []vector.Class{vector.Ints, vector.Strings}

// distinctValues collects the arguments of a call with DISTINCT by group, without most of their repetitions.
type distinctValues struct {
	packed  []byte  // the values in the order of arrival
	groups  []int32 // by value
	byGroup []byte  // the same values, once they are sorted
	ends    []int   // by group: in byGroup
	recent  [1 << recentBits]recentValue
	// stamped is the number of groups before the last reset, so that recent need not be cleared.
	stamped uint32
}

// recentValue is an entry of the cache that finds the repetitions.
type recentValue struct {
	hash  uint64 // for the class Ints, the value itself
	stamp uint32 // of its group
	start uint32 // of a string in packed
}

const recentBits = 11

var stringSeed = maphash.MakeSeed()

func (d *distinctValues) reset() {
	if d.stamped += uint32(len(d.ends)); d.stamped > 1<<31 {
		clear(d.recent[:])
		d.stamped = 0
	}
	const maxKept = 2 << 20
	if len(d.packed) > maxKept {
		d.packed, d.byGroup = nil, nil
	}
	d.packed, d.groups, d.ends, d.byGroup = d.packed[:0], d.groups[:0], d.ends[:0], d.byGroup[:0]
}

// add adds the values of some rows to their groups. There are n groups now.
func (d *distinctValues) add(v *vector.Vector, rows, groups []int32, n int) {
	d.ends = append(d.ends, make([]int, n-len(d.ends))...)
	if v.Class == vector.Ints {
		d.addInts(v.Ints, rows, groups)
		return
	}
	for _, row := range rows {
		start := len(d.packed)
		d.packed = v.Pack(d.packed, int(row))
		value := rawmem.String(d.packed[start:])
		entry := recentValue{maphash.String(stringSeed, value), d.stamped + uint32(groups[row]) + 1, uint32(start)}
		r := d.slot(entry)
		if r.hash == entry.hash && r.stamp == entry.stamp && start == int(entry.start) &&
			strings.HasPrefix(rawmem.String(d.packed[r.start:start]), value) {
			d.packed = d.packed[:start]
			continue
		}
		*r, d.groups = entry, append(d.groups, groups[row])
	}
}

// addInts has no branch on whether a value is new, which could not be predicted.
func (d *distinctValues) addInts(values []int64, rows, groups []int32) {
	n := len(d.groups)
	packed := slices.Grow(d.packed, len(rows)*vector.PackedIntSize)
	owners := slices.Grow(d.groups, len(rows))[:n+len(rows)]
	for _, row := range rows {
		entry := recentValue{hash: uint64(values[row]), stamp: d.stamped + uint32(groups[row]) + 1}
		vector.PackInt(packed[:n*vector.PackedIntSize], values[row])
		r := d.slot(entry)
		differs := (r.hash ^ entry.hash) | uint64(r.stamp^entry.stamp)
		*r, owners[n] = entry, groups[row]
		n += int((differs | -differs) >> 63)
	}
	d.packed, d.groups = packed[:n*vector.PackedIntSize], owners[:n]
}

func (d *distinctValues) slot(entry recentValue) *recentValue {
	return &d.recent[(entry.hash+uint64(entry.stamp)<<20)*goldenRatio>>(64-recentBits)]
}

// sortByGroup fills byGroup and ends. Its cache misses overlap, unlike those of following a list for each group.
func (d *distinctValues) sortByGroup() {
	var value string
	rest := rawmem.String(d.packed)
	for _, group := range d.groups {
		value, rest = vector.Cut(rest)
		d.ends[group] += len(value)
	}
	start := 0
	for group, size := range d.ends {
		d.ends[group], start = start, start+size
	}
	sorted, rest := resized(&d.byGroup, start), rawmem.String(d.packed)
	for _, group := range d.groups {
		value, rest = vector.Cut(rest)
		d.ends[group] += copy(sorted[d.ends[group]:], value)
	}
}

// appendPartial ends the adding, until the next reset.
func (d *distinctValues) appendPartial(dst []byte, group int) []byte {
	if len(d.byGroup) < len(d.packed) {
		d.sortByGroup()
	}
	start := 0
	if group > 0 {
		start = d.ends[group-1]
	}
	return vector.Pack(dst, vector.Nested, vector.Value{Str: rawmem.String(d.byGroup[start:d.ends[group]])})
}
