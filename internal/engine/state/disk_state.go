package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// diskState is what the states of a rowCache have in common. Its column holds their cells.
type diskState struct {
	column
	cache *rowCache
	head  []byte // of its keys on disk
	empty bool   // nothing of this state was ever written
}

func newDiskState(c *rowCache, name string, cell *rawmem.Layout) (diskState, error) {
	c.rowSize += int(cell.Size())
	head, err := diskHead(c.sc.backend)
	if err != nil {
		return diskState{}, err
	}
	s := diskState{
		scope: c.sc, name: name, bit: 1 << len(c.columns), elem: cell,
		cache: c,
		head:  head,
		empty: true,
	}
	// A scan would read a log from its start, however late the first entry comes.
	for at, more := []byte(nil), true; more && err == nil; more = at != nil {
		at, err = visit(c.kv, s.head, at, 1, func([]byte, []byte) bool {
			s.empty = false
			return false
		})
	}
	return s, err
}

// diskHead begins the keys of the state that was registered last.
func diskHead(b *Backend) ([]byte, error) {
	state := &b.states[len(b.states)-1]
	number, err := b.onDisk.number(state, b.key)
	if err != nil {
		return nil, err
	}
	head := stateHead(b.prefix, number)
	if h := hashedOf(b.disk); h != nil {
		err = h.Table(head, state.unordered())
	}
	return head, err
}

// unordered reports whether the keys of a state are never read in order.
func (s *State) unordered() bool { return s.Kind != KindMap && s.Kind != KindTimers }

func stateHead(prefix []byte, number int) []byte {
	return binary.BigEndian.AppendUint16(slices.Clone(prefix), uint16(number))
}

func (s *diskState) mask() uint64 { return s.bit }

func (s *diskState) begins(head []byte) bool { return slices.Equal(s.head, head) }

func (s *diskState) prefetch(rows []lookup) byte { return s.load(rows) }

func (s *diskState) restored() { s.empty = false }

// has reports whether a row is in memory and has a cell.
func (s *diskState) has(r *rowState) bool { return r != nil && r.present&s.bit != 0 }

// key is that of this state on disk; it is valid until the next one is made.
func (s *diskState) key(row []byte) []byte {
	const suffix = 16 // callers append so much
	buf := slices.Grow(s.cache.buf[:0], len(s.head)+len(row)+suffix)
	s.cache.buf = append(append(buf, s.head...), row...)
	return s.cache.buf
}

// get reads what is under a key; see KeyValue.Get.
func (s *diskState) get(key, dst []byte) (value []byte, ok bool) {
	if s.empty {
		return dst, false
	}
	value, ok, err := s.cache.kv.Get(key, dst)
	s.fault(err)
	return value, ok
}

// set writes what is under a key.
func (s *diskState) set(key, value []byte) {
	s.empty = false
	s.fault(s.cache.kv.Set(key, value))
}

// scanBytes is about how much scanEntries reads at a time.
const scanBytes = 64 << 10

// entryPrefix returns, in new memory, what the keys of a row's map entries begin with.
func (s *diskState) entryPrefix(row []byte) []byte {
	return slices.Concat(s.head, row, []byte{tagEntry})
}

// scanEntries calls each with the map entries that a row has on disk, until it returns false. each owns
// its arguments. It is called between scans of the store, so that it does not escape to the heap: otherwise every loop
// over a map would allocate, on either backend.
func (s *diskState) scanEntries(row []byte, each func(suffix, value []byte) bool) (complete bool) {
	from := s.entryPrefix(row)
	prefixLen, to := len(from), after(from)
	var batch [][2][]byte
	for from != nil {
		var next []byte
		size := 0
		batch = batch[:0]
		s.fault(s.cache.kv.Scan(from, to, func(key, value []byte) bool {
			if size >= scanBytes {
				next = slices.Clone(key)
				return false
			}
			size += len(key) + len(value)
			own, n := slices.Concat(key[prefixLen:], value), len(key)-prefixLen
			batch = append(batch, [2][]byte{own[:n:n], own[n:]})
			return true
		}))
		for _, entry := range batch {
			if !each(entry[0], entry[1]) {
				return false
			}
		}
		from = next
	}
	return true
}

// fault ends the attempt.
func (s *diskState) fault(err error) {
	if err != nil {
		panic(fmt.Errorf("state %q: %w", s.name, err))
	}
}

// after returns the end of the range of keys that begin with prefix.
func after(prefix []byte) []byte {
	dst := slices.Clone(prefix)
	for i := len(dst) - 1; i >= 0; i-- {
		if dst[i]++; dst[i] != 0 {
			return dst[:i+1]
		}
	}
	return append(dst, 0xff) // a prefix of a backend does not consist of 0xff
}
