package state

import (
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/flink-go/flink-go/graph/codec"
)

// diskMeta describes what an operator has in the files of a store.
type diskMeta struct {
	Version int          `json:"version"`
	Prefix  []byte       `json:"prefix"`
	Parts   []partLayout `json:"parts"`
}

// diskVersion 2 has added elements to the heads of lists, and allows lists in hash tables.
const diskVersion = 2

// leastVersion keeps state without lists readable for earlier releases, to whose programs a job may be rolled back.
func leastVersion(parts []partLayout) int {
	for _, l := range parts {
		for _, s := range l.Meta.States {
			if s.Kind == KindList {
				return diskVersion
			}
		}
	}
	return 1
}

// partLayout says where a part is in a store. Lists belong to Meta.States.
type partLayout struct {
	Name    string `json:"name"` // of its section
	Meta    Meta   `json:"meta"`
	Numbers []int  `json:"numbers"`
	Counts  []int  `json:"counts"` // of timers, or of entries of a store
}

// number chooses the number of a state.
func (d *onDisk) number(s *State, rowKey *codec.Schema) (int, error) {
	if d.numbers == nil {
		d.numbers = map[string]int{}
	}
	if d.used == nil {
		d.used = map[int]bool{}
	}
	n := d.earlierNumber(s, rowKey)
	if n < 0 {
		for n = len(d.numbers); d.used[n]; n++ {
		}
	}
	if n >= 1<<16 {
		return 0, fmt.Errorf("state %q: the store has no number left for it", s.Name)
	}
	d.numbers[s.Name], d.used[n] = n, true
	return n, nil
}

// earlierNumber is the number under which the store has a state in the form that it has now, -1 if there is none.
func (d *onDisk) earlierNumber(s *State, rowKey *codec.Schema) int {
	for i := range d.earlier {
		e := &d.earlier[i]
		if !e.own {
			continue
		}
		for p := range e.meta.Parts {
			l := &e.meta.Parts[p]
			for k := range l.Meta.States {
				if l.same(k, s, rowKey) {
					return l.Numbers[k]
				}
			}
		}
	}
	return -1
}

// same tells whether state k is s, in the form that it has now.
func (l *partLayout) same(k int, s *State, rowKey *codec.Schema) bool {
	was, key := &l.Meta.States[k], rowKey
	if s.Key != nil {
		key = s.Key
	}
	return was.Name == s.Name && was.Kind == s.Kind && codec.SameLayout(l.Meta.Key, key) &&
		codec.SameLayout(was.Entry, s.Entry) && codec.SameLayout(was.Value, s.Value)
}

// layout implements part.
func (r *Rows) layout() partLayout {
	name, m := r.section()
	l := partLayout{Name: name, Meta: m}
	for i := range m.States {
		number := r.backend.onDisk.numbers[m.States[i].Name]
		count := 0
		if t := r.backend.onDisk.timersOf(m.States[i].Name); t != nil {
			count = t.Len()
		}
		l.Numbers, l.Counts = append(l.Numbers, number), append(l.Counts, count)
	}
	return l
}

func (d *onDisk) timersOf(name string) *diskTimers {
	for _, t := range d.timers {
		if t.name == name {
			return t
		}
	}
	return nil
}

func (r *Rows) keyType() *Type { return r.table.key }

// layout implements part.
func (s *Store) layout() partLayout {
	name, m := s.section()
	d := s.disk
	return partLayout{Name: name, Meta: m, Numbers: []int{d.value.number()}, Counts: []int{d.live}}
}

func (s *Store) keyType() *Type { return s.key }

// number is that of the state.
func (s *diskState) number() int { return int(binary.BigEndian.Uint16(s.head[len(s.head)-2:])) }

func (m *diskMeta) parse(text []byte) error {
	if err := json.Unmarshal(text, m); err != nil {
		return fmt.Errorf("description of state on disk: %w", err)
	}
	if m.Version < 1 || m.Version > diskVersion {
		return fmt.Errorf("state on disk has format version %d, this release reads 1 to %d: restore it with a "+
			"newer release", m.Version, diskVersion)
	}
	for i := range m.Parts {
		l := &m.Parts[i]
		meta, err := ParseMeta(l.Meta.encode())
		if err != nil {
			return err
		}
		l.Meta = *meta
		if n := len(meta.States); len(l.Numbers) != n || len(l.Counts) != n {
			return fmt.Errorf("description of state on disk: section %q has %d states, but %d numbers", l.Name, n, len(l.Numbers))
		}
	}
	return nil
}
