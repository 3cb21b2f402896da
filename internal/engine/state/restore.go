package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// Restore says what the state is to be restored from, nil: nothing. It is called before the first state is
// registered, Load after the last.
func (b *Backend) Restore(r *snapshot.Restored) {
	b.restored = r
	b.onDisk.err = b.beginRestore(r)
}

// Load fills the registered states with what Restore was given: the key groups that the subtask owns now, whichever
// subtask had them. States that the checkpoint does not have are empty. It fails if the checkpoint has state that is
// not registered and must not be dropped, or that cannot be brought into the type that it has now.
func (b *Backend) Load() error {
	r, heap := b.restored, b.preloaded.heap
	b.restored, b.preloaded = nil, Preloaded{}
	if r == nil {
		return nil
	}
	if b.onDisk.err != nil {
		return b.onDisk.err
	}
	if err := b.judgeFields(r); err != nil {
		return err
	}
	if err := b.loadEarlier(r.AllowNonRestored); err != nil {
		return err
	}
	taken := heap.handOver(b)
	return r.Find(snapshot.Keyed, "", func(p *snapshot.Part, section int) error {
		s := &p.Sections[section]
		if !overlap(p.Groups, b.owned) || taken[heapSource{s.Name, p.Groups}] {
			return nil
		}
		was, err := ParseMeta(s.Meta)
		if err != nil {
			return unfit(fmt.Errorf("section %q: %w", s.Name, err))
		}
		if part := b.partNamed(s.Name); part != nil {
			return part.load(p, section, was, r.AllowNonRestored)
		}
		if r.AllowNonRestored {
			return nil
		}
		if len(was.States) == 0 {
			return nil
		}
		return unknownState(was.States[0].Name)
	})
}

func overlap(a, b core.KeyGroupRange) bool { return a.From < b.To && b.From < a.To }

// unfit marks state that this program cannot read. Another attempt would find the same, so the job does not restart.
// Errors of the disk or of the checkpoint storage must not be marked.
func unfit(err error) error { return core.E("", core.Invalid, "", err) }

func unknownState(name string) error {
	return unfit(fmt.Errorf("state %q is in the checkpoint, but the operator does not declare it any more: "+
		"declare it, or allow state that is not restored", name))
}

// keyReader reads keys. Their encoded form decides where they are found, so that it must be the same.
func keyReader(key *Type, was *codec.Schema) (*Reader, error) {
	if now := key.Schema(); !codec.SameLayout(was, now) {
		return nil, fmt.Errorf("its key was %v and is %v now: the key of state cannot change", was, now)
	}
	return key.KeyReader(was)
}

// load implements part.
func (r *Rows) load(p *snapshot.Part, section int, was *Meta, allowNonRestored bool) error {
	key, err := keyReader(r.table.key, was.Key)
	if err != nil {
		return unfit(err)
	}
	cells := make([]func(src []byte) (int, error), len(was.States))
	for i := range was.States {
		if cells[i], err = r.cellReader(&was.States[i], allowNonRestored); err != nil {
			return unfit(err)
		}
	}
	row := func(group int, src []byte) (int, error) {
		k, n, err := key.Read(src)
		if err != nil {
			return 0, fmt.Errorf("key: %w", err)
		}
		hash := r.hashOf(k)
		if err := inGroup(hash, group, r.backend.maxParallelism); err != nil {
			return 0, err
		}
		mask, m := binary.Uvarint(src[n:])
		n += max(m, 0)
		if m <= 0 || bits.Len64(mask) > len(cells) {
			return 0, fmt.Errorf("no mask of %d states", len(cells))
		}
		r.SetKey(k, hash)
		for ; mask != 0; mask &= mask - 1 {
			i := bits.TrailingZeros64(mask)
			m, err := cells[i](src[n:])
			if err != nil {
				return 0, fmt.Errorf("state %q: %w", was.States[i].Name, err)
			}
			n += m
		}
		if loaded := r.backend.loaded; loaded != nil && r.cur != nil {
			loaded(r.cur.row + 1)
		} else if loaded != nil {
			loaded(0)
		}
		return n, nil
	}
	defer r.NoKey()
	r.now = max(r.now, was.Now)
	return p.Read(section, r.backend.owned, func(group int, payload []byte) error {
		if r.disk == nil {
			r.table.presize(group)
		}
		for at := 0; at < len(payload); {
			n, err := row(group, payload[at:])
			if err != nil {
				return unfit(fmt.Errorf("byte %d of a block of key group %d: %w", at, group, err))
			}
			at += n
		}
		return nil
	})
}

// cellReader returns what reads cells of a state into the state of that name of the current key.
func (r *Rows) cellReader(was *State, allowNonRestored bool) (func(src []byte) (int, error), error) {
	column := 0
	for i := range r.backend.states {
		s := &r.backend.states[i]
		if s.Key != nil {
			continue // a store
		}
		if s.Name == was.Name {
			if s.Kind != was.Kind {
				return nil, fmt.Errorf("state %q was a %s and is a %s now", s.Name, was.Kind, s.Kind)
			}
			read, err := r.columns[column].reader(was)
			if err != nil {
				return nil, fmt.Errorf("state %q: %w", s.Name, err)
			}
			return read, nil
		}
		column++
	}
	if !allowNonRestored && !strings.HasPrefix(was.Name, OptionalPrefix) {
		return nil, unknownState(was.Name)
	}
	return skipCell(was)
}

// reader implements anyColumn.
func (v *Value) reader(was *State) (func(src []byte) (int, error), error) {
	value, err := v.value.Reader(was.Value)
	if err != nil {
		return nil, err
	}
	if v.disk == nil && value.plain {
		return func(src []byte) (int, error) {
			_, to, _ := v.ref()
			return v.value.codec.DecodeAt(src, to)
		}, nil
	}
	return func(src []byte) (int, error) {
		decoded, n, err := value.Read(src)
		if err == nil {
			v.Set(decoded)
		}
		return n, err
	}, nil
}

// reader implements anyColumn.
func (l *List) reader(was *State) (func(src []byte) (int, error), error) {
	value, err := l.value.Reader(was.Value)
	if err != nil {
		return nil, err
	}
	return elements(func(src []byte) (int, error) {
		decoded, n, err := value.Read(src)
		if err == nil {
			l.Append(decoded)
		}
		return n, err
	}), nil
}

// reader implements anyColumn.
func (m *Map) reader(was *State) (func(src []byte) (int, error), error) {
	key, err := m.key.KeyReader(was.Entry)
	if err != nil {
		return nil, fmt.Errorf("map key: %w", err)
	}
	value, err := m.value.Reader(was.Value)
	if err != nil {
		return nil, err
	}
	return elements(func(src []byte) (int, error) {
		k, n, err := key.Read(src)
		if err != nil {
			return 0, fmt.Errorf("map key: %w", err)
		}
		v, size, err := value.Read(src[n:])
		if err == nil {
			m.Set(k, v)
		}
		return n + size, err
	}), nil
}

const timeSize = 8

var errNoTime = errors.New("truncated timestamp")

// reader implements anyColumn.
func (t *Timers) reader(*State) (func(src []byte) (int, error), error) {
	return elements(func(src []byte) (int, error) {
		if len(src) < timeSize {
			return 0, errNoTime
		}
		t.Set(int64(binary.LittleEndian.Uint64(src)))
		return timeSize, nil
	}), nil
}

// elements reads a cell of several elements.
func elements(element func(src []byte) (int, error)) func(src []byte) (int, error) {
	return func(src []byte) (int, error) {
		if len(src) < 4 {
			return 0, fmt.Errorf("%d bytes are left, too few for a length", len(src))
		}
		count := binary.LittleEndian.Uint32(src)
		if count > cellLen { // also where elements take no bytes
			return 0, fmt.Errorf("%d elements in one piece, more than the %d that are written", count, cellLen)
		}
		at := 4
		for range count {
			n, err := element(src[at:])
			if err != nil {
				return 0, err
			}
			at += n
		}
		return at, nil
	}
}

// skipCell returns what reads over the cells of a state that nobody wants.
func skipCell(was *State) (func(src []byte) (int, error), error) {
	if was.Kind == KindTimers {
		return elements(func(src []byte) (int, error) {
			if len(src) < timeSize {
				return 0, errNoTime
			}
			return timeSize, nil
		}), nil
	}
	value, err := codec.Skipper(was.Value)
	if err != nil {
		return nil, fmt.Errorf("state %q: %w", was.Name, err)
	}
	switch was.Kind {
	case KindList:
		return elements(value), nil
	case KindMap:
		key, err := codec.Skipper(was.Entry)
		if err != nil {
			return nil, fmt.Errorf("state %q: map key: %w", was.Name, err)
		}
		return elements(func(src []byte) (int, error) {
			n, err := key(src)
			if err != nil {
				return 0, err
			}
			m, err := value(src[n:])
			return n + m, err
		}), nil
	default:
		return value, nil
	}
}
