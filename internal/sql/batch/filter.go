package batch

import (
	"math"
	"math/bits"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

const (
	maxFilterKeys = 1 << 23
	// maxBitmapBits bounds the range of integer keys for which a filter is exact.
	maxBitmapBits = 1 << 26
	// A filter is tried on so many rows. If it keeps most, it rests for filterRest times as many.
	filterTrial, filterRest = 1 << 15, 32
)

// KeyRange is the least and the greatest value of an integer key.
type KeyRange struct {
	Known    bool
	Min, Max int64
}

// RuntimeFilter drops rows whose keys the build side of a later join does not have. It may keep any row, so it passes
// all while it is incomplete, or if the keys are too many. The build side has only the keys as columns.
type RuntimeFilter struct {
	task         *Task
	build, probe hasher
	memory       reservation
	// Ranges are by key. They are valid after FinishBuild.
	Ranges []KeyRange

	integer  bool     // the key is one integer, and words holds its values in place of hashes
	words    []uint64 // nil after FinishBuild
	disabled bool
	bitmap   []uint64 // by the distance of an integer from the least
	sparse   bool     // most bits of the bitmap are zero
	bloom    []uint64

	tried, kept, resting int
	rows                 []int32
	out                  vector.Batch
}

// NewRuntimeFilter returns the operator of a logical.RuntimeFilter.
func NewRuntimeFilter(task *Task, n *logical.Node) *RuntimeFilter {
	keys := n.Op.(logical.RuntimeFilter).Keys
	f := &RuntimeFilter{
		task: task, build: hasher{columns: logical.Range(0, len(keys))}, probe: hasher{columns: keys},
		memory: reservation{account: task.Memory},
	}
	for _, key := range keys {
		integer := vector.ClassOf(n.Columns[key].Type) == vector.Ints
		f.Ranges = append(f.Ranges, KeyRange{integer, math.MaxInt64, math.MinInt64})
	}
	f.integer = len(keys) == 1 && f.Ranges[0].Known
	return f
}

// Build implements Builder.
func (f *RuntimeFilter) Build(b *vector.Batch) {
	for k := range f.Ranges {
		r, v := &f.Ranges[k], &b.Columns[k]
		for i := 0; i < b.Len && r.Known; i++ {
			// A range excludes NULL, which may have a partner.
			r.Known, r.Min, r.Max = !v.IsNull(i), min(r.Min, v.Ints[i]), max(r.Max, v.Ints[i])
		}
	}
	n := len(f.words) + b.Len
	if f.disabled = f.disabled || n > maxFilterKeys || !f.memory.resize(20*int64(n)); f.disabled {
		f.words = nil
		f.memory.resize(0)
		return
	}
	var added []uint64
	f.words, added = extend(f.words, b.Len)
	if !f.integer {
		copy(added, f.build.hash(b))
		return
	}
	for i := range added {
		added[i] = wordAt(&b.Columns[0], i)
	}
}

// FinishBuild implements Builder.
func (f *RuntimeFilter) FinishBuild() {
	r := f.Ranges[0]
	switch span := uint64(r.Max - r.Min); {
	case f.disabled:
	case f.integer && r.Known && len(f.words) > 0 && span < maxBitmapBits && f.memory.resize(int64(span/8)):
		f.sparse = uint64(len(f.words)) < span/2
		f.bitmap = make([]uint64, span/64+2) // the last word stays zero, for values outside the range
		for _, word := range f.words {
			at := word - uint64(r.Min)
			f.bitmap[at/64] |= 1 << (at % 64)
		}
	default:
		f.bloom = make([]uint64, 1<<bits.Len(uint(len(f.words)/4)))
		for _, hash := range f.words {
			if f.integer {
				hash = mix(0, hash)
			}
			f.bloom[hash>>32&uint64(len(f.bloom)-1)] |= bloomBits(hash)
		}
		f.memory.force(8 * int64(len(f.bloom)))
	}
	f.words = nil
}

// Test returns the filter as a function for any goroutine, or nil unless it is exact and drops much of its range.
func (f *RuntimeFilter) Test() func(values []int64, keep []bool) {
	if !f.sparse {
		return nil
	}
	return keySet{f.bitmap, f.Ranges[0].Min}.test
}

// keySet takes the place of a closure, in which the compiler would not inline the calls.
type keySet struct {
	bitmap []uint64
	least  int64
}

func (s keySet) test(values []int64, keep []bool) {
	for i, x := range values {
		keep[i] = bit(keep[i])&bitAt(s.bitmap, uint64(x-s.least)) != 0
	}
}

func bitAt(bitmap []uint64, at uint64) int {
	return int(bitmap[min(at/64, uint64(len(bitmap)-1))] >> (at % 64) & 1)
}

func bloomBits(hash uint64) uint64 {
	return 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) | 1<<(hash>>18&63)
}

// Add implements Operator.
func (f *RuntimeFilter) Add(b *vector.Batch) {
	if f.resting > 0 || f.bitmap == nil && f.bloom == nil {
		f.resting = max(f.resting-b.Len, 0)
		f.task.Emit(b)
		return
	}
	f.rows = sized(f.rows, b.Len)
	rows, n := f.rows, 0
	if f.bitmap != nil {
		bitmap, least := f.bitmap, f.Ranges[0].Min
		for i, x := range b.Columns[f.probe.columns[0]].Ints[:b.Len] { // the build side has no NULL
			rows[n] = int32(i)
			n += bitAt(bitmap, uint64(x-least))
		}
	} else {
		for i, hash := range f.probe.hash(b) {
			rows[n] = int32(i)
			n += bit(bloomBits(hash)&^f.bloom[hash>>32&uint64(len(f.bloom)-1)] == 0)
		}
	}
	if f.tried, f.kept = f.tried+b.Len, f.kept+n; f.tried >= filterTrial {
		f.resting = filterRest * f.tried * bit(f.kept > f.tried*3/4)
		f.tried, f.kept = 0, 0
	}
	if n < b.Len {
		f.out.Gather(b, rows[:n])
		b = &f.out
	}
	f.task.Emit(b)
}

// Finish implements Operator.
func (f *RuntimeFilter) Finish() { f.bitmap, f.bloom = nil, nil }
