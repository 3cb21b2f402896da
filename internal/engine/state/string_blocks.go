package state

import "github.com/flink-go/flink-go/internal/sys/rawmem"

// The sizes of the blocks of stringBlocks, in bytes.
const minStringBlock, maxStringBlock = 256, 1 << 20

// stringBlocks holds the bytes of strings whose headers lie where the garbage collector does not look. It counts the
// strings of each block in its place. A block is never written twice, so a string that was read from it stays valid.
type stringBlocks struct {
	blocks  []stringBlock
	free    []uint32 // numbers of blocks
	current uint32
}

type stringBlock struct {
	bytes   []byte
	strings int
}

func newStringBlocks() *stringBlocks { return &stringBlocks{blocks: make([]stringBlock, 1)} }

// add returns a copy of s, which lasts until it is released from its block.
func (t *stringBlocks) add(s string) (clone string, block uint32) {
	block = t.current
	switch b := t.blocks[block].bytes; {
	case len(s) <= cap(b)-len(b):
	case len(s) > maxStringBlock/64:
		block = t.newBlock(len(s))
	default:
		full := block
		block = t.newBlock(max(min(2*cap(b), maxStringBlock), minStringBlock, len(s)))
		t.current = block
		t.dropIfEmpty(full)
	}
	b := &t.blocks[block]
	start := len(b.bytes)
	b.bytes, b.strings = append(b.bytes, s...), b.strings+1
	return rawmem.String(b.bytes[start:]), block
}

func (t *stringBlocks) newBlock(size int) uint32 {
	number := uint32(len(t.blocks))
	if last := len(t.free) - 1; last >= 0 {
		number, t.free = t.free[last], t.free[:last]
	} else {
		t.blocks = append(t.blocks, stringBlock{})
	}
	t.blocks[number].bytes = make([]byte, 0, size)
	return number
}

func (t *stringBlocks) release(block uint32) {
	t.blocks[block].strings--
	t.dropIfEmpty(block)
}

func (t *stringBlocks) dropIfEmpty(block uint32) {
	if t.blocks[block].strings == 0 && block != t.current {
		t.blocks[block].bytes, t.free = nil, append(t.free, block)
	}
}
