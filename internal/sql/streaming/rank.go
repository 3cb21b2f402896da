package streaming

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// ranking is the state of one key of a Rank: the best rows, or all if some can be retracted.
type ranking struct {
	Rows    sortedList
	Changed bool // since its result was emitted; never in a checkpoint
	Done    bool // the first row by time was emitted
	Alarm   alarm
}

// sortedList is an entryList as it is stored. It has one chunk, except in the state of earlier releases.
type sortedList struct {
	Chunks [][]entry
	Tree   *entryTree
}

// maxCoalescedRank is the highest N of a Top-N without numbers whose changes are found by comparing all of its rows.
const maxCoalescedRank = 256

// rank is Top-N, deduplication, ORDER BY and LIMIT.
type rank struct {
	*keyed
	sorter
	op        logical.Rank
	state     valueState[ranking]
	store     *ordered.Store[entry]
	retracted bool // the input can retract rows
	// latestWins puts a row before those with an equal sort key, so that deduplication keeps the last to arrive.
	latestWins bool

	changed     []changedGroup
	keys        rawmem.Slab // of changed, which would otherwise hold their rows in memory
	before, now []entry
}

// Rank returns the operator of any logical.Rank.
func Rank(n *logical.Node, op logical.Rank) Keyed {
	return newKeyed(n, [2][]int{op.Keys}, RankState(n, op), func(k *keyed) *rank {
		r := statelessRank(k)
		k.loading(rankedRows)
		r.state, r.store = newValue[ranking](k, "rows"), newEntryStore(k, 0)
		return r
	})
}

// RankState says what the operator of a logical.Rank keeps.
func RankState(n *logical.Node, op logical.Rank) State {
	if n.Inputs[0].Updating || op.Last == logical.Unlimited {
		return State{"all rows", until(op.Closing)}
	}
	return State{fmt.Sprintf("%d rows per key", op.Last), until(op.Closing)}
}

func statelessRank(k *keyed) *rank {
	op := k.node.Op.(logical.Rank)
	return &rank{
		keyed: k, order: op.Order, op: op,
		retracted: k.node.Inputs[0].Updating, latestWins: op.PrefersLatest(k.node.Inputs[0]),
	}
}

func (r *rank) rowsOf(s *ranking) entryList {
	if len(s.Rows.Chunks) != 1 {
		s.Rows.Chunks = [][]entry{slices.Concat(s.Rows.Chunks...)}
	}
	return r.store.List(&s.Rows.Chunks[0], &s.Rows.Tree)
}

// appendResult appends the rows from First to Last.
func (r *rank) appendResult(dst []entry, s *ranking) []entry {
	rows := r.rowsOf(s)
	cursor := rows.Cursor()
	r.loaded.set(0)
	for i := r.op.First - 1; i < min(r.op.Last, int64(rows.Len())); i++ {
		dst = append(dst, cursor.At(int(i)))
		r.loaded.load(2 * len(dst[len(dst)-1].Packed)) // with the row to which it is compared
	}
	return dst
}

// emitResult emits the rows from First to Last.
func (r *rank) emitResult(op vector.Op, s *ranking) {
	rows := r.rowsOf(s)
	for cursor, i := rows.Cursor(), r.op.First-1; i < min(r.op.Last, int64(rows.Len())); i++ {
		r.emitRanked(op, cursor.At(int(i)).row(), int(i-r.op.First+1))
	}
}

// drop removes the state of the current key.
func (r *rank) drop() {
	if s, _ := r.state.ref(); s.Rows.Tree != nil {
		r.rowsOf(s).Clear()
	}
	r.state.Clear()
}

// hint returns the At of an entry. Unless it is 0, it has the order of the first sort key, and comparing it saves the
// cache miss of reading that key.
func (r *rank) hint(first vector.Value) int64 {
	switch {
	case len(r.order) == 0 || first.Null:
		return 0
	case vector.ClassOf(r.node.Inputs[0].Columns[r.order[0].Column].Type) != vector.Ints:
		return 0
	case r.order[0].Descending:
		return ^first.Int
	default:
		return first.Int
	}
}

func (r *rank) row(_ int, in *keyedRow) {
	if r.op.Last < r.op.First || r.op.Closing.Window != nil && r.dropsLate(r.closesAt(r.op.Closing)) {
		return
	}
	row := in.payload()
	key, first := r.keyOf(row)
	probe, hint := viewEntry(key), r.hint(first)
	// Rows that can be retracted have a total order, which does not depend on their arrival.
	order := func(e entry) int {
		if e.At != hint && e.At != 0 && hint != 0 {
			return cmp.Compare(e.At, hint)
		}
		if c := bySortKey(e, probe); c != 0 || !r.retracted {
			return c
		}
		return strings.Compare(e.row(), row)
	}
	isAfter := func(e entry) bool { return order(e) > 0 || (r.latestWins || r.retracted) && order(e) == 0 }
	s, _ := r.state.ref()
	if s.Done {
		return
	}
	rows := r.rowsOf(s)
	full := !r.retracted && int64(rows.Len()) >= r.op.Last
	if full && !isAfter(rows.Last()) {
		return
	}
	place, next, found := rows.Find(isAfter)
	if in.Op.Retracts() && (!found || order(next) != 0) {
		r.dropUnmatched()
		if rows.Len() == 0 && !s.Changed && !s.Alarm.Set {
			r.state.Clear()
		}
		return
	}
	atOnce := false
	switch {
	case r.op.Closing.Final():
		r.arm(&s.Alarm, r.closesAt(r.op.Closing))
	case r.op.KeepsFirst() && r.node.Inputs[0].Columns[r.op.Order[0].Column].Clocks[0].Processing:
		s.Done = true
		if r.active != nil {
			rows.Append(newEntry(0, key, row))
		}
		r.emitRanked(vector.Insert, row, 0)
		return
	case r.op.KeepsFirst():
		r.arm(&s.Alarm, millis(first.Int))
	case int64(place) >= r.op.Last:
	case !r.op.Numbered && r.op.First < r.op.Last && r.op.Last > maxCoalescedRank:
		atOnce = true
	case !s.Changed:
		s.Changed, r.before = true, r.appendResult(r.before, s)
		r.changed = append(r.changed, changedGroup{key: r.keys.Clone(r.keyed.key), end: len(r.before)})
		r.holdChange(len(r.keyed.key) + r.loaded.bytes/2)
	}
	// A row pushes the one at Last out of the result, and moves itself or the one before First in.
	// Its retraction undoes that.
	from, last := max(int64(place), r.op.First-1), r.op.Last
	if in.Op.Retracts() {
		if atOnce {
			r.emitAt(vector.Delete, rows, from)
			r.emitAt(vector.Insert, rows, last)
		}
		if rows.Delete(place, place+1); atOnce && rows.Len() == 0 {
			r.state.Clear()
		}
		return
	}
	if full && r.op.Last == 1 {
		rows.Set(0, newEntry(hint, key, row))
		return
	}
	if rows.Insert(place, newEntry(hint, key, row)); atOnce {
		r.emitAt(vector.Delete, rows, last)
		r.emitAt(vector.Insert, rows, from)
	}
	if full {
		rows.Delete(rows.Len()-1, rows.Len())
	}
}

// emitAt emits the row at a position without a number, if there is one.
func (r *rank) emitAt(op vector.Op, rows entryList, i int64) {
	if i < int64(rows.Len()) {
		r.emitRow(op, rows.At(int(i)).row())
	}
}

// emitRanked emits the row at an index of those that the operator keeps.
func (r *rank) emitRanked(op vector.Op, row string, index int) {
	columns := r.out.Columns
	last := len(columns) - 1
	if r.op.Numbered {
		columns[last].AppendInt(r.op.First + int64(index))
		columns = columns[:last]
	}
	vector.UnpackInto(columns, row)
	r.endRow(op)
}

func (r *rank) emitChanges() {
	start := 0
	for _, c := range r.changed {
		before := r.before[start:c.end]
		start = c.end
		r.setKey(c.key)
		s, _ := r.state.ref()
		s.Changed, r.now = false, r.appendResult(r.now[:0], s)
		if r.rowsOf(s).Len() == 0 {
			r.state.Clear()
		}
		r.emitChange(before, r.now)
	}
	clear(r.changed)
	clear(r.before)
	clear(r.now)
	r.changed, r.before = r.changed[:0], r.before[:0]
}

func (r *rank) emitChange(before, now []entry) {
	if r.op.Numbered || r.op.First == r.op.Last {
		r.emitByPlace(before, now)
	} else {
		r.emitDifference(before, now)
	}
}

func (r *rank) emitByPlace(before, now []entry) {
	for i := range max(len(before), len(now)) {
		switch {
		case i >= len(before):
			r.emitRanked(vector.Insert, now[i].row(), i)
		case i >= len(now):
			r.emitRanked(vector.Delete, before[i].row(), i)
		case before[i].row() != now[i].row():
			r.emitRanked(vector.UpdateBefore, before[i].row(), i)
			r.emitRanked(vector.UpdateAfter, now[i].row(), i)
		}
	}
}

func (r *rank) emitDifference(before, now []entry) {
	for len(before)+len(now) > 0 {
		switch {
		case len(before) > 0 && len(now) > 0 && before[0].Packed == now[0].Packed:
			before, now = before[1:], now[1:]
		case len(now) == 0 || len(before) > 0 && before[0].Packed < now[0].Packed:
			r.emitRanked(vector.Delete, before[0].row(), 0)
			before = before[1:]
		default:
			r.emitRanked(vector.Insert, now[0].row(), 0)
			now = now[1:]
		}
	}
}

func (r *rank) timer(int64) {
	s, _ := r.state.ref()
	r.emitResult(vector.Insert, s)
	switch {
	case !r.op.KeepsFirst():
		r.drop()
	case r.active != nil: // its row is needed to keep it alive
		*s = ranking{Rows: s.Rows, Done: true}
	default:
		*s = ranking{Done: true}
	}
}

func (r *rank) expire() bool {
	s, _ := r.state.ref()
	if s.Alarm.Set {
		return false
	}
	r.drop()
	return true
}

func (r *rank) migrate(m *identity.Migration) {
	r.state.each(r.keyed, func(s *ranking) {
		if len(s.Rows.Chunks) > 0 {
			r.migrateList(m, r.rowsOf(s), r.hint)
		}
	})
}

// reorder sorts the rows that tie, whose order depends on their columns if they can be retracted.
func (r *rank) reorder() {
	if !r.retracted {
		return
	}
	r.state.each(r.keyed, func(s *ranking) {
		var before []entry
		sortTies(r.rowsOf(s), func() { before = r.appendResult(nil, s) })
		if before != nil && !r.op.Closing.Final() {
			r.emitByPlace(before, r.appendResult(nil, s))
		}
	})
}

func (r *rank) holds(_ int, row string) bool {
	s, _ := r.state.Get().(*ranking)
	if s == nil {
		return false
	}
	key, _ := r.keyOf(row)
	_, found := findEntry(r.rowsOf(s), newEntry(0, key, row))
	return found
}

func (r *rank) repeat(op vector.Op) {
	if s, _ := r.state.Get().(*ranking); s != nil && (s.Done || !r.op.KeepsFirst()) {
		r.emitResult(op, s)
	}
}

func (r *rank) emitAll(op vector.Op) { r.eachKey(r.state.name, func() { r.repeat(op) }) }

func (r *rank) replay() { r.emitAll(vector.Replay) }

func (r *rank) withdraw(int) {
	r.emitAll(vector.Delete)
	r.eachKey(r.state.name, r.drop)
}
