package state

// The sizes of the blocks of stringBlocks, in bytes.
const minStringBlock, maxStringBlock = 256, 64 << 10

// stringBlocks holds bytes to which nodes refer by numbers, so that the garbage collector need not look at the nodes.
// It counts the users of each block in its place. A block is never written twice, so a string that was read from it
// stays valid.
type stringBlocks struct {
	blocks  []stringBlock
	free    []uint32 // numbers of blocks
	current uint32
}

type stringBlock struct {
	bytes []byte
	users int
}

// reserve returns the place of some bytes, which last until they are released from their block.
func (t *stringBlocks) reserve(size int) (block, start uint32) {
	if t.blocks == nil {
		t.newBlock(0)
	}
	block = t.current
	switch b := t.blocks[block].bytes; {
	case size <= cap(b)-len(b):
	case size > maxStringBlock/8:
		block = t.newBlock(size)
	default:
		full := block
		block = t.newBlock(max(min(2*cap(b), maxStringBlock), minStringBlock, size))
		t.current = block
		t.dropIfEmpty(full)
	}
	b := &t.blocks[block]
	used := len(b.bytes)
	b.bytes, b.users = b.bytes[:used+size], b.users+1
	return block, uint32(used)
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
	t.blocks[block].users--
	t.dropIfEmpty(block)
}

func (t *stringBlocks) dropIfEmpty(block uint32) {
	if t.blocks[block].users == 0 && block != t.current {
		t.blocks[block].bytes, t.free = nil, append(t.free, block)
	}
}
