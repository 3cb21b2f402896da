package batch

import (
	"math"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// joinTable is the build side of a join, or a part of it, in memory.
type joinTable struct {
	*table
	join   *join
	input  int
	memory reservation

	// Either index or direct finds the first row of a key. direct is for one integer key of a small range. It has that
	// row plus one at the key's distance from least, and ends with a zero for all other keys.
	index  *index
	direct []int32
	least  int64

	next    []int32 // by row: another with the same key, or -1; nil if all keys differ
	matched []bool  // by row; nil if the join does not ask

	// Of the batch that is being probed:
	hasher
	probed       *vector.Batch
	probeMatched []bool
	firsts       []int32
	probeRows    []int32 // with buildRows, the pairs that have equal keys
	buildRows    []int32
}

func (j *join) newTable(input int) *joinTable {
	return &joinTable{table: newTable(j.types[input]), join: j, input: input, memory: reservation{account: j.task.Memory}}
}

// tableBytes is the most memory that a joinTable needs for rows of some size.
func tableBytes(size int64, rows int) int64 { return 2*size + 8*int64(slotsFor(rows)) + 5*int64(rows) }

// add copies a batch, and reports whether there is room for more.
func (t *joinTable) add(b *vector.Batch) bool {
	first := t.len == 0
	t.addAll(b)
	return t.len < maxTableRows && t.memory.resize(tableBytes(t.size(), t.len)) || first
}

// seal indexes the rows.
func (t *joinTable) seal() {
	if !t.indexDirectly() {
		t.indexByHash()
	}
	t.hasher.columns = t.join.op.Keys[1-t.input]
	if t.join.emitsAlone(t.input) {
		t.matched = make([]bool, t.len)
	}
}

// indexDirectly reports whether the keys suit direct, and fills it then.
func (t *joinTable) indexDirectly() bool {
	const smallSpan = 1 << 17 // of keys, however few rows there are
	keys := t.join.op.Keys[t.input]
	if len(keys) != 1 || t.len == 0 || t.table.columns[keys[0]].Class != vector.Ints || t.join.op.NullSafe[0] {
		return false
	}
	key, least, most := &t.table.columns[keys[0]], int64(math.MaxInt64), int64(math.MinInt64)
	for row, x := range key.Ints {
		if !key.IsNull(row) {
			least, most = min(least, x), max(most, x)
		}
	}
	span := uint64(most - least)
	fits := span < 2*uint64(slotsFor(t.len)) || span < smallSpan && t.memory.resize(t.memory.bytes+4*int64(span))
	if least > most || !fits {
		return false
	}
	t.direct, t.least = make([]int32, span+2), least
	for row, x := range key.Ints {
		switch {
		case key.IsNull(row):
		case t.direct[x-least] == 0:
			t.direct[x-least] = int32(row + 1)
		default:
			t.link(t.direct[x-least]-1, int32(row))
		}
	}
	return true
}

func (t *joinTable) indexByHash() {
	keys := t.join.op.Keys[t.input]
	t.index = newIndex(t.table, keys)
	t.index.reserve(t.len)
	h, stored := hasher{columns: keys}, vector.Batch{Columns: make([]vector.Vector, len(t.table.columns))}
	t.ranges(vector.MaxRows, func(rows []int32) {
		for _, key := range keys {
			t.table.columns[key].gather(&stored.Columns[key], rows)
		}
		stored.Len = len(rows)
		h.hash(&stored)
		for i, first := range t.index.insert(&h, rows[0], nil) {
			if first != rows[i] {
				t.link(first, rows[i])
			}
		}
	})
}

// find returns the first row with the key of each row of a batch, or -1.
func (t *joinTable) find(b *vector.Batch) []int32 {
	if t.direct == nil {
		t.hash(b)
		return t.index.find(&t.hasher)
	}
	t.keys, t.firsts = columnsAt(t.keys, b, t.hasher.columns), sized(t.firsts, b.Len)
	firsts, direct, least := t.firsts, t.direct, t.least
	for i, x := range t.keys[0].Ints[:len(firsts)] {
		firsts[i] = direct[min(uint64(x-least), uint64(len(direct)-1))] - 1
	}
	return firsts
}

func (t *joinTable) link(first, row int32) {
	if t.next == nil {
		t.next = make([]int32, t.len)
		for i := range t.next {
			t.next[i] = -1
		}
	}
	t.next[row], t.next[first] = t.next[first], row
}

func (t *joinTable) after(row int32) int32 {
	if t.next == nil {
		return -1
	}
	return t.next[row]
}

// probe emits the pairs of a batch of the other input, and returns which of its rows have a partner.
func (t *joinTable) probe(b *vector.Batch) []bool {
	firsts := t.find(b)
	for k, v := range t.keys {
		if t.join.op.NullSafe[k] {
			continue
		}
		for i, isNull := range v.Nulls {
			firsts[i] |= -int32(bit(isNull))
		}
	}
	t.probed, t.probeMatched = b, sized(t.probeMatched, b.Len)
	clear(t.probeMatched)
	switch {
	case t.join.condition == nil && !t.join.op.Kind.Pairs():
		t.markKeys(firsts)
	case t.next == nil:
		t.pairUnique(firsts)
	default:
		t.pairAll(firsts)
	}
	return t.probeMatched
}

// markKeys notes the partners if equal keys are all that matters.
func (t *joinTable) markKeys(firsts []int32) {
	for i, row := range firsts {
		t.probeMatched[i] = row >= 0
		for ; t.matched != nil && row >= 0 && !t.matched[row]; row = t.after(row) {
			t.matched[row] = true
		}
	}
}

func (t *joinTable) pairUnique(firsts []int32) {
	probeRows, buildRows, n := sized(t.probeRows, len(firsts)), sized(t.buildRows, len(firsts)), 0
	for i, row := range firsts {
		probeRows[n], buildRows[n] = int32(i), row
		n += bit(row >= 0)
	}
	t.probeRows, t.buildRows = probeRows[:n], buildRows[:n]
	t.flush()
}

func (t *joinTable) pairAll(firsts []int32) {
	// A semi join needs no further partner for a left row that has one.
	oneIsEnough := !t.join.op.Kind.Pairs()
	for i, row := range firsts {
		for ; row >= 0 && (!oneIsEnough || t.input == 0 || !t.probeMatched[i]); row = t.next[row] {
			if oneIsEnough && t.input == 0 && t.matched[row] {
				continue
			}
			t.probeRows, t.buildRows = append(t.probeRows, int32(i)), append(t.buildRows, row)
			if len(t.probeRows) >= t.join.task.BatchRows {
				t.flush()
			}
		}
	}
	t.flush()
}

// flush tests the pairs that were collected, and emits those that remain.
func (t *joinTable) flush() {
	j := t.join
	if j.condition != nil && len(t.probeRows) > 0 {
		j.task.Check(nil) // a condition may reject pairs for hours
		holds, n := j.condition(t.gatherPairs(j.tested)), 0
		for i := range t.probeRows {
			t.probeRows[n], t.buildRows[n] = t.probeRows[i], t.buildRows[i]
			n += bit(holds.IsTrue(i))
		}
		t.probeRows, t.buildRows = t.probeRows[:n], t.buildRows[:n]
	}
	tracked := j.op.Kind != logical.Inner
	for i := 0; i < len(t.probeRows) && tracked; i++ {
		t.probeMatched[t.probeRows[i]] = true
		if t.matched != nil {
			t.matched[t.buildRows[i]] = true
		}
	}
	if j.op.Kind.Pairs() && len(t.probeRows) > 0 {
		j.task.Emit(t.gatherPairs(nil))
	}
	t.probeRows, t.buildRows = t.probeRows[:0], t.buildRows[:0]
}

// gatherPairs returns the pairs as a batch. If only is not nil, it says which columns are valid.
func (t *joinTable) gatherPairs(only []bool) *vector.Batch {
	j := t.join
	// Without duplicate keys, as many pairs as rows are the rows themselves.
	whole := t.next == nil && len(t.probeRows) == t.probed.Len
	j.view.Len, j.view.Columns = len(t.probeRows), sized(j.view.Columns, len(j.pairs.Columns))
	for c := range j.pairs.Columns {
		v, input := &j.pairs.Columns[c], bit(c >= len(j.types[0]))
		switch own := c - input*len(j.types[0]); {
		case only != nil && !only[c]:
			v.Reset()
		case input == t.input:
			t.table.columns[own].gather(v, t.buildRows)
		case whole:
			v = &t.probed.Columns[own]
		default:
			v.Gather(&t.probed.Columns[own], t.probeRows)
		}
		j.view.Columns[c] = *v
	}
	return &j.view
}

// finish emits what the join makes of the table's rows apart from their pairs, and releases its memory.
func (t *joinTable) finish() {
	if t.matched != nil {
		var stored vector.Batch
		t.ranges(t.join.task.BatchRows, func(rows []int32) {
			t.gather(&stored, rows)
			t.join.emitAlone(t.input, &stored, t.matched[rows[0]:])
		})
	}
	t.memory.resize(0)
}
