package icebergsink

import (
	"encoding/binary"
	"hash/maphash"
)

// keyHash stands for a key. Among a billion keys, two have the same with a probability below 1e-11.
type keyHash [3]uint32

// keyHasher hashes the plain values of a key. Its seeds are random, so hashes are never stored or sent.
type keyHasher struct {
	seeds [2]maphash.Seed
	key   []byte
}

func newKeyHasher() keyHasher {
	return keyHasher{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// add takes the next value, which is nil for NULL.
func (h *keyHasher) add(value []byte) {
	if value == nil {
		h.key = append(h.key, 0)
	} else {
		h.key = append(binary.AppendUvarint(h.key, uint64(len(value))+1), value...)
	}
}

// sum ends the key.
func (h *keyHasher) sum() keyHash {
	a, b := maphash.Bytes(h.seeds[0], h.key), maphash.Bytes(h.seeds[1], h.key)
	h.key = h.key[:0]
	return keyHash{uint32(a), uint32(a >> 32), uint32(b)}
}

// location is a row of a file. Files are numbered from 1.
type location struct{ file, row uint32 }

type keyEntry struct {
	key keyHash
	at  location
}

const (
	// keyBytes is the most memory for a key: an entry has 20 bytes, and a shard is half full after it has grown.
	keyBytes = 40
	// prefetchKeys is how many lookups wait for memory together.
	prefetchKeys = 64
)

// keyTable maps keys to locations by linear probing. Unlike a Go map it can prefetch, which matters because nearly
// every lookup misses the cache. It grows shard by shard, and so never needs its memory twice.
type keyTable struct {
	shards [256]struct {
		entries []keyEntry // a free one has the file 0
		used    int
	}
	// isLive says which entries a shard keeps when it is full. That is the only way in which they are removed.
	isLive  func(location) bool
	touched uint32 // keeps the compiler from dropping the loads of prefetch
}

func home(key *keyHash, size int) int { return int(uint64(key[0]) * uint64(size) >> 32) }

func (t *keyTable) prefetch(batch []keyEntry) {
	var sum uint32
	for i := range batch {
		if entries := t.shards[byte(batch[i].key[2])].entries; entries != nil {
			sum += entries[home(&batch[i].key, len(entries))].at.file
		}
	}
	t.touched = sum
}

// swap sets the location of a key, and returns the previous one or the zero value.
func (t *keyTable) swap(key keyHash, at location) (old location) {
	s := &t.shards[byte(key[2])]
	if 5*s.used >= 4*len(s.entries) {
		s.entries, s.used = t.rebuilt(s.entries)
	}
	e := find(s.entries, &key)
	if old, e.at = e.at, at; old.file == 0 {
		e.key = key
		s.used++
	}
	return old
}

// find returns the entry of a key, or the free one that it would get.
func find(entries []keyEntry, key *keyHash) *keyEntry {
	for i := home(key, len(entries)); ; i++ {
		if i == len(entries) {
			i = 0
		}
		if e := &entries[i]; e.at.file == 0 || e.key[0] == key[0] && e.key[1] == key[1] && e.key[2] == key[2] {
			return e
		}
	}
}

func (t *keyTable) rebuilt(old []keyEntry) (entries []keyEntry, used int) {
	for _, e := range old {
		if e.at.file != 0 && t.isLive(e.at) {
			old[used] = e
			used++
		}
	}
	entries = make([]keyEntry, max(2*used, 8))
	for i := range old[:used] {
		*find(entries, &old[i].key) = old[i]
	}
	return entries, used
}

// clear keeps the memory.
func (t *keyTable) clear() {
	for i := range t.shards {
		if s := &t.shards[i]; s.used > 0 {
			clear(s.entries)
			s.used = 0
		}
	}
}
