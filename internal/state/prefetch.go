package state

import "github.com/flink-go/flink-go/internal/rawmem"

// prefetchFrom is the number of keys from which a store no longer stays in a core's cache beside the records.
const prefetchFrom = 1024

// Prefetcher loads the entries of many string keys into the cache before they are used. One lookup after the other
// waits for the slot, the entry and the key's bytes; in the tight loops here those cache misses overlap. For keys that
// lie in the entry it costs as much as it saves.
type Prefetcher struct {
	table   *table
	keys    []string
	lookups []lookup
	sum     byte // keeps the compiler from removing the loads
}

type lookup struct {
	group *group
	low   uint32
	slot  uint64
	entry rawmem.Pointer
}

// Begin starts a round for s, and reports whether that is worthwhile.
func (p *Prefetcher) Begin(s *Store) bool {
	if s.live < prefetchFrom || !s.key.layout.IsString() {
		return false
	}
	p.table = &s.table
	return true
}

// Add adds the key that k points to.
func (p *Prefetcher) Add(k any) { p.keys = append(p.keys, *(*string)(p.table.key.layout.Unbox(k))) }

// Load ends the round. hash is that of the key at an address.
func (p *Prefetcher) Load(hash func(rawmem.Pointer) uint64) {
	all, sum := p.lookups, p.sum
	for _, key := range p.keys { // another core has written them
		sum += firstByte(key)
	}
	for i := range p.keys {
		h := hash(rawmem.Pointer(&p.keys[i]))
		if g := &p.table.groups[p.table.groupOf(h)]; g.live > 0 {
			all = append(all, lookup{group: g, low: uint32(h)})
		}
	}
	for i := range all {
		l := &all[i]
		l.slot = l.group.slots[l.low&uint32(len(l.group.slots)-1)]
	}
	found := all[:0]
	for _, l := range all {
		for i := l.low + 1; l.slot != 0 && uint32(l.slot>>32) != l.low; i++ {
			l.slot = l.group.slots[i&uint32(len(l.group.slots)-1)]
		}
		if l.slot != 0 {
			found = append(found, lookup{entry: l.group.at(uint32(l.slot) - 1)})
		}
	}
	for i := range found {
		sum += firstByte(*(*string)(found[i].entry))
	}
	clear(all)
	clear(p.keys)
	p.table, p.keys, p.lookups, p.sum = nil, p.keys[:0], all[:0], sum
}

func firstByte(s string) byte {
	if s == "" {
		return 0
	}
	return s[0]
}
