package state

import "github.com/flink-go/flink-go/internal/sys/rawmem"

// To make a row and to evict it costs several times as much as a write to the log, and displaces a row that may be used
// again. So while most evicted rows were used only once, a new key of a PackedList gets no row: its first element goes
// straight to the disk, and the key comes into memory with its second use. That raises the share of rows that are used
// again, so the cache settles where it takes as many new keys as pay off.
const (
	allRows = 1 << 16
	// recentEvictions is about how many evictions rowCache.usedOnce covers.
	recentEvictions = 256
)

// countEviction counts a row that is about to make room.
func (c *rowCache) countEviction(row uint32) {
	c.evictions++
	c.usedOnce -= c.usedOnce / recentEvictions
	if c.heat[row]&reused == 0 {
		c.usedOnce += allRows / recentEvictions
	}
}

// Evictions returns how many rows have left the memory for lack of room. It is 0 on the heap.
func Evictions(r *Rows) int {
	if r.disk == nil {
		return 0
	}
	return r.disk.evictions
}

// bypasses reports whether the current key has no list, and is to get no row either.
func (d *diskList) bypasses() bool {
	return d.cache.usedOnce > allRows/2 && d.scope.find(d.name) == nil && !d.fetch()
}

// appendFirst is Append for a key that bypasses the cache.
func (d *diskList) appendFirst(v rawmem.Pointer) {
	d.first, d.absent = d.encode(d.first[:0], v), 0
	d.write(&listCell{tail: chunk{1, d.first}, dirty: true}, d.cache.currentKey())
}
