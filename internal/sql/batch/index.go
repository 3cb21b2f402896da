package batch

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// mix folds a word into a hash. Every bit of the result depends on all of both.
func mix(hash, word uint64) uint64 {
	x := (hash ^ word) * 0x9e3779b97f4a7c15
	hi, lo := bits.Mul64(x^x>>32^0x2545f4914f6cdd1d, 0xd6e8feb86659fd93)
	return hi ^ lo
}

const nullWord = 0x6a09e667f3bcc909

func stringWord(s string) uint64 {
	switch n, b := len(s), rawmem.Bytes(s); {
	case n == 0:
		return 0
	case n < 4:
		return uint64(b[0]) | uint64(b[n>>1])<<8 | uint64(b[n-1])<<16 | uint64(n)<<24
	case n <= 8:
		return uint64(le.Uint32(b)) + uint64(le.Uint32(b[n-4:]))<<32 + uint64(n)
	case n <= 16:
		return mix(uint64(n), le.Uint64(b)) ^ le.Uint64(b[n-8:])
	default:
		return xxhash.Sum64String(s)
	}
}

// hasher hashes the keys of batches, alike in every process. An index uses the high 32 bits, and an exchange the low.
type hasher struct {
	columns []int
	keys    []*vector.Vector // of the latest batch
	hashes  []uint64
}

func (h *hasher) hash(b *vector.Batch) []uint64 {
	h.keys, h.hashes = columnsAt(h.keys, b, h.columns), sized(h.hashes, b.Len)
	hashes := h.hashes
	clear(hashes)
	for _, v := range h.keys {
		switch plain := len(v.Nulls) == 0; {
		case plain && v.Class == vector.Ints:
			for i, x := range v.Ints[:len(hashes)] {
				hashes[i] = mix(hashes[i], uint64(x))
			}
		case v.Class == vector.Ints:
			nulls := v.Nulls[:len(hashes)]
			for i, x := range v.Ints[:len(hashes)] {
				if nulls[i] {
					x = nullWord
				}
				hashes[i] = mix(hashes[i], uint64(x))
			}
		case plain && v.Class >= vector.Strings:
			for i, s := range v.Strs[:len(hashes)] {
				hashes[i] = mix(hashes[i], stringWord(s))
			}
		default:
			for i := range hashes {
				hashes[i] = mix(hashes[i], wordAt(v, i))
			}
		}
	}
	return hashes
}

func wordAt(v *vector.Vector, i int) uint64 {
	switch {
	case v.IsNull(i):
		return nullWord
	case v.Class == vector.Ints:
		return uint64(v.Ints[i])
	case v.Class == vector.Wide:
		return mix(0, uint64(v.High[i])) ^ uint64(v.Ints[i])
	case v.Class == vector.Floats:
		return floatKey(v.Floats[i])
	default:
		return stringWord(v.Strs[i])
	}
}

// index finds the row of a table that has a key. It uses open addressing. A slot holds the high half of the hash, its
// tag, and the row plus one. A batch is looked up by tags alone, and then its keys are compared column by column.
type index struct {
	stored []*column // the keys
	slots  []uint64
	shift  uint // of a hash, to get its slot
	count  int

	rows  []int32
	fresh []int32
	// touched keeps the compiler from dropping the reads of prefetch.
	touched uint64
}

// slotsFor leaves small tables emptier, where that costs no cache misses and saves mispredicted branches.
func slotsFor(keys int) int {
	if keys <= 1<<13 {
		keys *= 2
	}
	return 1 << bits.Len(uint(max(2*keys, 16)-1))
}

// reserve makes room for so many keys in all.
func (x *index) reserve(keys int) {
	n := slotsFor(keys)
	if n <= len(x.slots) {
		return
	}
	old := x.slots
	x.slots, x.shift = make([]uint64, n), uint(64-bits.TrailingZeros(uint(n)))
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		at := slot >> x.shift
		for x.slots[at] != 0 {
			at = (at + 1) & uint64(n-1)
		}
		x.slots[at] = slot
	}
}

// prefetch reads the first slot of each hash in a large index. Without a branch between them, the cache misses overlap.
func (x *index) prefetch(hashes []uint64) {
	const cachedSlots = 1 << 15
	if len(x.slots) <= cachedSlots {
		return
	}
	var sum uint64
	for _, hash := range hashes {
		sum += x.slots[hash>>(x.shift&63)]
	}
	x.touched = sum
}

// find returns the row of each key of the batch that h has hashed, or -1. The result is valid until the next call.
func (x *index) find(h *hasher) []int32 {
	x.prefetch(h.hashes)
	x.rows = sized(x.rows, len(h.hashes))
	rows, slots, shift, mask := x.rows, x.slots, x.shift&63, uint64(len(x.slots)-1)
	for i, hash := range h.hashes {
		at := hash >> shift
		slot := slots[at]
		for (slot^hash)>>32 != 0 && slot != 0 {
			at = (at + 1) & mask
			slot = slots[at]
		}
		rows[i] = int32(uint32(slot)) - 1
	}
	if !x.matches(h) {
		for i := range rows {
			rows[i] = int32(uint32(*x.search(h, i))) - 1
		}
	}
	return rows
}

// insert is find, but adds the keys that are missing. If store is nil, the table has the batch already, from the row
// first on. Otherwise store must append the given rows of the batch to the table.
func (x *index) insert(h *hasher, first int32, store func(rows []int32)) []int32 {
	x.reserve(x.count + len(h.hashes))
	x.prefetch(h.hashes)
	x.rows, x.fresh = sized(x.rows, len(h.hashes)), x.fresh[:0]
	rows, slots, shift, mask := x.rows, x.slots, x.shift&63, uint64(len(x.slots)-1)
	for i, hash := range h.hashes {
		at := hash >> shift
		slot := slots[at]
		for (slot^hash)>>32 != 0 && slot != 0 {
			at = (at + 1) & mask
			slot = slots[at]
		}
		if slot == 0 {
			slot = x.newSlot(hash, i, first, store != nil)
			slots[at] = slot
		}
		rows[i] = int32(uint32(slot)) - 1
	}
	if store != nil && len(x.fresh) > 0 {
		store(x.fresh)
	}
	if x.matches(h) {
		return rows
	}
	for i, hash := range h.hashes { // two keys have one tag
		slot := x.search(h, i)
		if *slot == 0 {
			x.fresh = x.fresh[:0]
			*slot = x.newSlot(hash, i, first, store != nil)
			if store != nil {
				store(x.fresh)
			}
		}
		rows[i] = int32(uint32(*slot)) - 1
	}
	return rows
}

func (x *index) newSlot(hash uint64, i int, first int32, appended bool) uint64 {
	row := int(first) + i
	if appended {
		row, x.fresh = x.count, append(x.fresh, int32(i))
	}
	x.count++
	return hash>>32<<32 | uint64(row+1)
}

func (x *index) matches(h *hasher) bool {
	for k, c := range x.stored {
		if !c.matches(h.keys[k], x.rows) {
			return false
		}
	}
	return true
}

// search returns the slot of one key, or the empty one where it belongs.
func (x *index) search(h *hasher, i int) *uint64 {
	for at := h.hashes[i] >> x.shift; ; at = (at + 1) & uint64(len(x.slots)-1) {
		slot := &x.slots[at]
		same := (*slot^h.hashes[i])>>32 == 0
		for k := 0; same && *slot != 0 && k < len(x.stored); k++ {
			same = x.stored[k].equal(int32(uint32(*slot))-1, h.keys[k], i)
		}
		if same || *slot == 0 {
			return slot
		}
	}
}

func newIndex(t *table, keys []int) *index {
	x := new(index)
	for _, key := range keys {
		x.stored = append(x.stored, &t.columns[key])
	}
	x.reserve(0)
	return x
}
