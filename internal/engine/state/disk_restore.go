package state

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// earlier is a store of which a subtask of this operator had a part.
type earlier struct {
	part     *snapshot.Part
	meta     diskMeta
	delta    int // number of the section, -1: there is none
	manifest []byte
	kv       KeyValue // nil: it is opened when its turn comes
	own      bool
}

// adopt implements part.
func (r *Rows) adopt(was *partLayout, m *mover) (rest partLayout, err error) {
	r.now = max(r.now, was.Meta.Now)
	rest = partLayout{Name: was.Name, Meta: was.Meta}
	rest.Meta.States = nil
	b := r.backend
	for i := range was.Meta.States {
		ok, n := false, 0
		for k := range b.states {
			if s := &b.states[k]; s.Key == nil && was.same(i, s, b.key) {
				if n, err = m.move(i, b.onDisk.numbers[s.Name]); err != nil {
					return rest, err
				}
				ok = true
			}
		}
		if !ok {
			rest.Meta.States = append(rest.Meta.States, was.Meta.States[i])
			rest.Numbers, rest.Counts = append(rest.Numbers, was.Numbers[i]), append(rest.Counts, was.Counts[i])
		} else if t := b.onDisk.timersOf(was.Meta.States[i].Name); t != nil {
			t.stored += n
			t.least = t.least[:0]
		}
	}
	return rest, nil
}

// adopt implements part.
func (s *Store) adopt(was *partLayout, m *mover) (rest partLayout, err error) {
	d := s.disk
	now := s.state()
	if len(was.Numbers) != 1 || !was.same(0, &now, nil) {
		return *was, nil
	}
	n, err := m.move(0, d.value.number())
	d.live += n
	return partLayout{}, err
}

// mover brings states from an earlier store to the one of a Backend.
type mover struct {
	*earlier
	to     *Backend
	layout *partLayout
}

// move brings what a layout has at place i to a number, and counts the entries of a store or the timers. What the
// store itself has is there already.
func (m *mover) move(i, number int) (n int, err error) {
	if m.own {
		return m.layout.Counts[i], nil
	}
	from, to := stateHead(m.meta.Prefix, m.layout.Numbers[i]), stateHead(m.to.prefix, number)
	buf := slices.Clone(to)
	var failed error
	take := func(key, value []byte) bool {
		buf = append(buf[:len(to)], key[len(from):]...)
		failed = m.to.disk.Set(buf, value)
		n++
		return failed == nil
	}
	if m.layout.Meta.States[i].Kind == KindTimers {
		err = m.kv.Scan(from, after(from), func(key, value []byte) bool {
			group := -1
			if at := len(from) + timeLen; len(key) >= at+2 {
				group = int(binary.BigEndian.Uint16(key[at:]))
			}
			return group < m.to.owned.From || group >= m.to.owned.To || take(key, value)
		})
		return n, errors.Join(err, failed)
	}
	groups := core.KeyGroupRange{From: max(m.to.owned.From, m.part.Groups.From), To: min(m.to.owned.To, m.part.Groups.To)}
	err = scanGroups(m.kv, from, groups, take)
	return n, errors.Join(err, failed)
}

// findStores returns the stores that had some key groups of an operator. Without a disk, it omits those without state.
func findStores(r *snapshot.Restored, owned core.KeyGroupRange, disk bool) (parts []earlier, err error) {
	err = r.Find(snapshot.Disk, filesSection, func(p *snapshot.Part, section int) error {
		if !overlap(p.Groups, owned) {
			return nil
		}
		e := earlier{part: p, delta: slices.IndexFunc(p.Sections, func(s snapshot.Section) bool {
			return s.Kind == snapshot.Disk && s.Name == deltaSection
		})}
		if err := e.meta.parse(p.Sections[section].Meta); err != nil {
			return unfit(err)
		}
		if len(e.meta.Parts) == 0 && !disk { // a stateless operator that was chained to one with state
			return nil
		}
		if err := p.Read(section, p.Groups, func(_ int, payload []byte) error {
			e.manifest = append(e.manifest, payload...)
			return nil
		}); err != nil {
			return err
		}
		parts = append(parts, e)
		return nil
	})
	return parts, err
}

// beginRestore finds the stores that the operator's state was in, and takes one over if that is all.
func (b *Backend) beginRestore(r *snapshot.Restored) error {
	if merged := b.preloaded.disk; merged != nil {
		b.onDisk.earlier = []earlier{{part: &snapshot.Part{Groups: b.owned}, meta: *merged, delta: -1, kv: b.disk, own: true}}
		b.own(merged)
		return nil
	}
	parts, err := findStores(r, b.owned, b.disk != nil)
	if err != nil || len(parts) == 0 {
		return err
	}
	s := storedOf(b.disk)
	if s == nil {
		return unfit(errors.New("the checkpoint has files of the state backend pebble: restore it with " +
			"state.backend.type=pebble, or take a savepoint in canonical form with it, which every backend reads"))
	}
	b.onDisk.earlier = parts
	if _, ok := s.(releasing); ok && len(parts) > 1 {
		return nil // see loadInTurn
	}
	alone := len(parts) == 1 && parts[0].part.Groups == b.owned
	for i := range parts {
		e := &parts[i]
		if e.kv, e.own, err = s.Earlier(e.manifest, e.meta.Prefix, alone); err != nil {
			return err
		}
		if e.own {
			b.own(&e.meta)
		}
	}
	return nil
}

// own notes that the backend's store already has some states.
func (b *Backend) own(m *diskMeta) {
	b.prefix, b.onDisk.used = m.Prefix, map[int]bool{}
	for _, l := range m.Parts {
		for _, n := range l.Numbers {
			b.onDisk.used[n] = true
		}
	}
}

// applyDelta writes what the rows in memory knew better than the files.
func (e *earlier) applyDelta(to KeyValue) error {
	if e.delta < 0 {
		return nil
	}
	return e.part.Read(e.delta, e.part.Groups, func(_ int, payload []byte) error { return applyOps(to, payload) })
}

// loadEarlier fills the registered states with what the stores have that beginRestore found.
func (b *Backend) loadEarlier(allowNonRestored bool) error {
	for i := range b.onDisk.earlier {
		e, load := &b.onDisk.earlier[i], b.loadStore
		if e.kv == nil {
			load = b.loadInTurn
		}
		if err := load(e, allowNonRestored); err != nil {
			return err
		}
	}
	b.onDisk.earlier = nil
	b.onDisk.used = map[int]bool{}
	for _, n := range b.onDisk.numbers {
		b.onDisk.used[n] = true
	}
	return nil
}

// loadInTurn opens, loads and closes one of several stores. Each has an index as large as that of a subtask, so a
// subtask that takes over from many could not have them all open.
func (b *Backend) loadInTurn(e *earlier, allowNonRestored bool) (err error) {
	s := storedOf(b.disk)
	if e.kv, _, err = s.Earlier(e.manifest, e.meta.Prefix, false); err != nil {
		return err
	}
	err = errors.Join(b.loadStore(e, allowNonRestored), s.(releasing).ReleaseEarlier(e.kv))
	e.kv = nil
	return err
}

func (b *Backend) loadStore(e *earlier, allowNonRestored bool) error {
	if err := e.applyDelta(e.kv); err != nil {
		return err
	}
	for _, c := range b.onDisk.caches {
		for _, col := range c.columns {
			col.restored()
		}
	}
	for i := range e.meta.Parts {
		if err := b.loadPart(e, &e.meta.Parts[i], allowNonRestored); err != nil {
			return err
		}
	}
	return nil
}

func (b *Backend) loadPart(e *earlier, l *partLayout, allowNonRestored bool) error {
	rest := *l
	to := b.partNamed(l.Name)
	var err error
	switch to {
	case nil:
		if !allowNonRestored && len(l.Meta.States) > 0 {
			return unknownState(l.Meta.States[0].Name)
		}
	default:
		if rest, err = to.adopt(l, &mover{e, b, l}); err != nil {
			return err
		}
		load := b.declared(rest, allowNonRestored)
		if len(load.Meta.States) == 0 {
			break
		}
		from := snapshot.Part{
			Subtask: e.part.Subtask, Groups: e.part.Groups,
			Sections: []snapshot.Section{{Kind: snapshot.Keyed, Name: l.Name}},
			Read: func(_ int, groups core.KeyGroupRange, each func(group int, payload []byte) error) error {
				groups = core.KeyGroupRange{From: max(groups.From, e.part.Groups.From), To: min(groups.To, e.part.Groups.To)}
				return load.read(e.kv, e.meta.Prefix, groups, to.keyType(), each)
			},
		}
		if err := to.load(&from, 0, &load.Meta, allowNonRestored); err != nil {
			return err
		}
	}
	if !e.own {
		return nil
	}
	for _, n := range rest.Numbers { // what was read, or is not wanted
		head := stateHead(e.meta.Prefix, n)
		if err := b.disk.DeleteRange(head, after(head)); err != nil {
			return err
		}
	}
	return nil
}

// declared leaves out the states of rows that are not declared any more and may be dropped.
func (b *Backend) declared(l partLayout, allowNonRestored bool) partLayout {
	if !allowNonRestored || l.Name != rowsSection {
		return l
	}
	own := partLayout{Name: l.Name, Meta: l.Meta}
	own.Meta.States = nil
	for i := range l.Meta.States {
		if slices.ContainsFunc(b.states, func(s State) bool { return s.Name == l.Meta.States[i].Name }) {
			own.Meta.States = append(own.Meta.States, l.Meta.States[i])
			own.Numbers, own.Counts = append(own.Numbers, l.Numbers[i]), append(own.Counts, l.Counts[i])
		}
	}
	return own
}
