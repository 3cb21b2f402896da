package rawmem

import "strings"

// The sizes of the blocks of a Slab, in bytes.
const minBlock, maxBlock = 256, 32 << 10

// Slab copies short strings into shared blocks, which saves an allocation for each. A block is freed with the last of
// its strings, so they should have similar lifetimes. The zero value is ready for use.
type Slab struct{ block []byte }

// Clone returns a copy of s.
func (b *Slab) Clone(s string) string {
	if len(s) > cap(b.block)-len(b.block) {
		if len(s) > maxBlock/8 {
			return strings.Clone(s)
		}
		b.block = make([]byte, 0, max(min(2*cap(b.block), maxBlock), minBlock, len(s)))
	}
	start := len(b.block)
	b.block = append(b.block, s...)
	return String(b.block[start:])
}
