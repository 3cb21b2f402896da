package state

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// read calls out with blocks in canonical form of all that a store has of a part in these key groups.
func (l *partLayout) read(kv KeyValue, prefix []byte, groups core.KeyGroupRange, key *Type,
	out func(group int, payload []byte) error) error {
	scratch := key.layout.New(1) // per call, because savepoints are read on another goroutine
	keyLen := func(src []byte) (int, error) { return key.decode(src, scratch) }
	w := &canonicalBlocks{out: out}
	w.blocks = newBlocks(w, 0, groups)
	for i, number := range l.Numbers {
		if w.err != nil {
			break
		}
		r := canonicalReader{kv: kv, head: stateHead(prefix, number), groups: groups, keyLen: keyLen, out: w}
		var err error
		switch l.Meta.States[i].Kind {
		case KindStore:
			err = r.store()
		case KindTimers:
			err = r.timers(1 << i)
		case KindList:
			err = r.lists(1<<i, l.Meta.States[i].Value)
		default:
			err = r.cells(1<<i, l.Meta.States[i].Kind)
		}
		if err != nil {
			return err
		}
	}
	for g := range w.groups {
		w.finish(g)
	}
	return w.err
}

// canonicalBlocks is a snapshot.Writer for blocks.
type canonicalBlocks struct {
	blocks
	out func(group int, payload []byte) error
	err error
}

// Section implements snapshot.Writer.
func (w *canonicalBlocks) Section(snapshot.Section) int { return 0 }

// Block implements snapshot.Writer.
func (w *canonicalBlocks) Block(_, group int, payload []byte) {
	if w.err == nil {
		w.err = w.out(group, payload)
	}
}

// Later implements snapshot.Writer.
func (w *canonicalBlocks) Later(func(context.Context, func(int, int, []byte) error) error) {}

// scanGroups is a Scan of all that begins with head and one of these key groups.
func scanGroups(kv Ranges, head []byte, groups core.KeyGroupRange, each func(key, value []byte) bool) error {
	if groups.From >= groups.To {
		return nil
	}
	from := binary.BigEndian.AppendUint16(slices.Clone(head), uint16(groups.From))
	last := binary.BigEndian.AppendUint16(slices.Clone(head), uint16(groups.To-1))
	return kv.Scan(from, after(last), each)
}

// canonicalReader reads one state.
type canonicalReader struct {
	kv     KeyValue
	head   []byte
	groups core.KeyGroupRange
	keyLen func([]byte) (int, error)
	out    *canonicalBlocks
}

// entries calls each with the entries of the state, whose key groups may come in any order: the place of the key group
// among those that are asked for, the encoded key, what follows it, and the value.
func (r *canonicalReader) entries(each func(g int, key, suffix, value []byte) error) error {
	var failed error
	err := scanGroups(r.kv, r.head, r.groups, func(key, value []byte) bool {
		head := key[:len(r.head)+2]
		g := int(binary.BigEndian.Uint16(head[len(r.head):])) - r.groups.From
		n, err := r.keyLen(key[len(head):])
		if err != nil {
			failed = fmt.Errorf("stored key: %w", err)
			return false
		}
		n += len(head)
		failed = each(g, key[len(head):n], key[n:], value)
		return failed == nil && r.out.err == nil
	})
	return errors.Join(err, failed)
}

// row begins a row with one cell, which the caller appends before it puts the block.
func (r *canonicalReader) row(g int, key []byte, mask uint64) []byte {
	return binary.AppendUvarint(append(r.out.take(g), key...), mask)
}

var errNoTag = errors.New("a stored key of a list or map has no tag")

// cells reads a Value or Map.
func (r *canonicalReader) cells(mask uint64, kind Kind) error {
	return r.entries(func(g int, key, suffix, value []byte) error {
		switch {
		case kind == KindValue:
			r.out.put(g, append(r.row(g, key, mask), value...))
		case len(suffix) == 0:
			return errNoTag
		case suffix[0] == tagEntry:
			buf := binary.LittleEndian.AppendUint32(r.row(g, key, mask), 1)
			r.out.put(g, append(append(buf, suffix[1:]...), value...))
		}
		return nil
	})
}

// lists reads a List. Its entries may come in any order, so the chunks are looked up from their head.
func (r *canonicalReader) lists(mask uint64, element *codec.Schema) error {
	skipper := sync.OnceValues(func() (func([]byte) (int, error), error) { return codec.Skipper(element) })
	write := func(g int, key []byte, c chunk) error {
		for c.n > 0 {
			n, end := min(c.n, cellLen), len(c.bytes)
			if n < c.n {
				skip, err := skipper()
				end = 0
				for i, size := 0, 0; i < n && err == nil; i, end = i+1, end+size {
					size, err = skip(c.bytes[end:])
				}
				if err != nil {
					return err
				}
			}
			r.out.put(g, append(binary.LittleEndian.AppendUint32(r.row(g, key, mask), uint32(n)), c.bytes[:end]...))
			c = chunk{c.n - n, c.bytes[end:]}
		}
		return nil
	}
	var chunkKey, stored []byte
	return r.entries(func(g int, key, suffix, value []byte) error {
		if len(suffix) == 0 {
			return errNoTag
		}
		if suffix[0] != tagHead {
			return nil
		}
		head, err := parseListHead(value)
		for number := 0; number < head.chunks && err == nil && r.out.err == nil; number++ {
			chunkKey = binary.BigEndian.AppendUint16(append(chunkKey[:0], r.head...), uint16(r.groups.From+g))
			chunkKey = appendChunkSuffix(append(chunkKey, key...), number)
			var ok bool
			if stored, ok, err = r.kv.Get(chunkKey, stored[:0]); ok {
				var c chunk
				if c, err = parseChunk(stored); err == nil {
					err = write(g, key, c)
				}
			}
		}
		if err != nil {
			return err
		}
		return write(g, key, head.tail)
	})
}

// timers reads timers, which are in the order of time.
func (r *canonicalReader) timers(mask uint64) error {
	var failed error
	err := r.kv.Scan(r.head, after(r.head), func(key, _ []byte) bool {
		timer := key[len(r.head):]
		if len(timer) < timeLen+2 {
			failed = errors.New("a stored timer is too short")
			return false
		}
		group := int(binary.BigEndian.Uint16(timer[timeLen:]))
		if group < r.groups.From || group >= r.groups.To {
			return true
		}
		g := group - r.groups.From
		buf := binary.LittleEndian.AppendUint32(r.row(g, timer[timeLen+2:], mask), 1)
		r.out.put(g, binary.LittleEndian.AppendUint64(buf, uint64(timeOf(timer))))
		return r.out.err == nil
	})
	return errors.Join(err, failed)
}

// store reads a store.
func (r *canonicalReader) store() error {
	counts := make([]int, r.groups.To-r.groups.From) // where the count of the current run of a key group stands
	return r.entries(func(g int, key, _, value []byte) error {
		buf := r.out.take(g)
		if counts[g] == 0 {
			buf = append(buf, runHead)
			counts[g] = len(buf)
			buf = append(buf, 0, 0, 0, 0)
		}
		at := counts[g]
		buf = append(append(buf, key...), value...)
		binary.LittleEndian.PutUint32(buf[at:], binary.LittleEndian.Uint32(buf[at:])+1)
		if r.out.put(g, buf) {
			counts[g] = 0
		}
		return nil
	})
}
