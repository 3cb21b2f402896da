package state

// StateCount is the size of one state.
type StateCount struct {
	Name    string
	Kind    Kind
	Entries int // values, list elements, map or store entries, or timers, of all keys
}

// Count returns the sizes of b's states in the order of registration. It visits every key, so it is meant for tests.
// There is no current key afterwards.
func Count(b *Backend) []StateCount {
	entries := map[string]int{}
	for _, p := range b.parts {
		switch p := p.(type) {
		case *Store:
			entries[p.name] = p.Len()
		case *Rows:
			p.count(entries)
		}
	}
	counts := make([]StateCount, len(b.states))
	for i, s := range b.states {
		counts[i] = StateCount{s.Name, s.Kind, entries[s.Name]}
	}
	return counts
}

func (r *Rows) count(entries map[string]int) {
	sum := func(name string, ofKey func() int) {
		_ = r.Each(name, func() bool { // fails only for an unknown name
			entries[name] += ofKey()
			return true
		})
	}
	for _, c := range r.columns {
		switch c := c.(type) {
		case *Value:
			sum(c.name, func() int { return 1 })
		case *List:
			sum(c.name, c.Len)
		case *PackedList:
			sum(c.name, c.Len)
		case *Map:
			sum(c.name, c.Len)
		case *Timers:
			entries[c.name] = c.Len()
		}
	}
}
