package pebble

import (
	"math"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// keyFilter is a Bloom filter of a fixed size, with all bits of a key in one word. Pebble's own filters are read
// through the block cache, which is too small for them just when keys overflow. A nil filter may have any key.
type keyFilter []uint64

func newKeyFilter(bytes int64) keyFilter { return make(keyFilter, max(bytes/8, 1)) }

func (f keyFilter) locate(key []byte) (word *uint64, mask uint64) {
	h := xxhash.Sum64(key)
	i, _ := bits.Mul64(h, uint64(len(f)))
	return &f[i], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63)
}

func (f keyFilter) add(key []byte) {
	if f != nil {
		word, mask := f.locate(key)
		*word |= mask
	}
}

func (f keyFilter) addAll() {
	for i := range f {
		f[i] = math.MaxUint64
	}
}

func (f keyFilter) mayHave(key []byte) bool {
	if f == nil {
		return true
	}
	word, mask := f.locate(key)
	return *word&mask == mask
}

// capacity is the number of keys with which the filter errs for about half of all other keys.
func (f keyFilter) capacity() int { return 32 * len(f) }
