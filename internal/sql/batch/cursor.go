package batch

import (
	"slices"

	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// sorted is a sequence of rows that any number of cursors can read. It consists of pieces of at most one batch, which
// are the same for all cursors.
type sorted struct {
	task  *Task
	types []types.Type
	len   int

	rows  *segments   // nil if they are on disk
	order permutation // without entries, that of their arrival
	run   *run
}

// run is a sequence of rows on disk, with a chunk for each piece.
type run struct {
	file   *spill.File
	blocks []spill.Block
	ends   []int // of each piece, in rows
}

func (r *run) len() int {
	if len(r.ends) == 0 {
		return 0
	}
	return r.ends[len(r.ends)-1]
}

// cursor holds the piece [from, to) of sorted rows as a batch. Its strings stay valid when it moves.
type cursor struct {
	vector.Batch
	from, to int

	of      *sorted
	wanted  []int
	rows    []int32
	decoder *Decoder
	chunk   []byte
}

// cursor returns one that has at least some of the columns. On disk it has all.
func (s *sorted) cursor(wanted []int) *cursor {
	c := &cursor{Batch: *vector.NewBatch(s.types), of: s, wanted: slices.Compact(slices.Sorted(slices.Values(wanted)))}
	if s.run != nil {
		c.decoder = NewDecoder(s.types, s.task.BatchRows)
	}
	return c
}

// each calls f with all pieces.
func (s *sorted) each(f func(*vector.Batch)) {
	for c := s.cursor(logical.Range(0, len(s.types))); c.to < s.len; f(&c.Batch) {
		c.seek(c.to)
	}
}

func (c *cursor) holds(position int) bool { return position >= c.from && position < c.to }

// seek moves to the piece with a position, and returns its row in the batch.
func (c *cursor) seek(position int) int {
	if !c.holds(position) {
		c.load(position)
	}
	return position - c.from
}

func (c *cursor) load(position int) {
	s := c.of
	s.task.Check(nil) // an operator may work long without emitting
	if s.run != nil {
		piece, _ := slices.BinarySearch(s.run.ends, position+1)
		chunk, err := s.run.file.Read(s.run.blocks[piece], c.chunk)
		s.task.Check(err)
		c.decoder.Decode(rawmem.String(chunk), func(b *vector.Batch) { c.Slice(b, 0, b.Len) })
		c.from, c.to = s.run.ends[piece]-c.Len, s.run.ends[piece]
		if !hasStrings(s.types) {
			c.chunk = chunk
		}
		return
	}
	c.from = position - position%s.task.BatchRows
	c.to = min(c.from+s.task.BatchRows, s.len)
	c.Len, c.rows = c.to-c.from, sized(c.rows, c.to-c.from)
	if s.order.entries == nil {
		for i := range c.rows {
			c.rows[i] = int32(c.from + i)
		}
	} else {
		for i, entry := range s.order.entries[c.from:c.to] {
			c.rows[i] = s.order.row(entry)
		}
	}
	for _, i := range c.wanted {
		s.rows.columns[i].gather(&c.Columns[i], c.rows)
	}
}

// keyChanges finds the rows of consecutive batches whose keys differ from those of the row before.
type keyChanges struct {
	keys    []int
	last    []vector.Value // nil before the first row
	changed []bool
}

// in returns whether each row of a batch begins a group. The result is valid until the next call.
func (k *keyChanges) in(b *vector.Batch) []bool {
	k.changed = sized(k.changed, b.Len)
	changed := k.changed
	clear(changed)
	if k.last == nil {
		k.last, changed[0] = make([]vector.Value, len(k.keys)), true
	}
	for i, key := range k.keys {
		v := &b.Columns[key]
		changed[0] = changed[0] || vector.Compare(v.Class, k.last[i], v.Get(0)) != 0
		k.last[i] = v.Get(b.Len - 1)
		markChanges(changed, v)
	}
	return changed
}

func markChanges(changed []bool, v *vector.Vector) {
	for i := 1; i < len(changed); i++ {
		switch {
		case changed[i]:
		case v.IsNull(i) || v.IsNull(i-1):
			changed[i] = v.Nulls[i] != v.Nulls[i-1]
		case v.Class == vector.Ints:
			changed[i] = v.Ints[i] != v.Ints[i-1]
		case v.Class == vector.Strings:
			changed[i] = v.Strs[i] != v.Strs[i-1]
		default:
			changed[i] = vector.Compare(v.Class, v.Get(i), v.Get(i-1)) != 0
		}
	}
}

// span is the positions [from, to) of sorted rows.
type span struct{ from, to int }

// groupScanner reads ahead to find the groups of sorted rows that have equal keys.
type groupScanner struct {
	span    // the current group
	rows    *cursor
	changes keyChanges
	changed []bool // of the cursor's piece
}

func (s *sorted) groups(keys []int) *groupScanner {
	return &groupScanner{rows: s.cursor(keys), changes: keyChanges{keys: keys}}
}

// next moves to the next group, which must exist.
func (g *groupScanner) next() {
	c := g.rows
	g.from, g.to = g.to, g.to+1
	if len(g.changes.keys) == 0 {
		g.to = c.of.len
	}
	for g.to < c.of.len {
		for g.to >= c.to {
			c.seek(c.to)
			g.changed = g.changes.in(&c.Batch)
		}
		if i := slices.Index(g.changed[g.to-c.from:], true); i >= 0 {
			g.to += i
			return
		}
		g.to = c.to
	}
}
