package batch

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// latestFirst reports whether the latest of equal rows comes first.
func latestFirst(op logical.Rank) bool { return op.ByTime && op.Order[0].Descending }

// Rank is ORDER BY, LIMIT, Top-N and deduplication.
type Rank struct {
	task   *Task
	op     logical.Rank
	width  int // of the input
	sorter *sorter
	// If the latest row comes first, the sorter gets a further column that counts the rows.
	arrivals vector.Vector
	count    int64
	view     vector.Batch
}

// NewRank returns the operator of a logical.Rank.
func NewRank(task *Task, n *logical.Node) *Rank {
	op, of := n.Op.(logical.Rank), n.Inputs[0].Types()
	r, order := &Rank{task: task, op: op, width: len(of)}, grouped(op.Keys, op.Order...)
	if latestFirst(op) {
		of, order = append(of, types.Of(types.BigInt)), append(order, logical.SortKey{Column: r.width, Descending: true})
	}
	r.sorter = newSorter(task, of, order)
	return r
}

// Add implements Operator.
func (r *Rank) Add(b *vector.Batch) {
	if latestFirst(r.op) {
		r.arrivals.Ints = sized(r.arrivals.Ints, b.Len)
		for i := range r.arrivals.Ints {
			r.arrivals.Ints[i] = r.count + int64(i)
		}
		r.count += int64(b.Len)
		r.view.Len, r.view.Columns = b.Len, append(append(r.view.Columns[:0], b.Columns...), r.arrivals)
		b = &r.view
	}
	r.sorter.add(b)
}

// Finish implements Operator.
func (r *Rank) Finish() {
	changes := keyChanges{keys: r.op.Keys}
	var (
		number  int64
		numbers vector.Vector
		rows    []int32
		kept    vector.Batch
	)
	r.sorter.each(func(b *vector.Batch) {
		rows, numbers.Ints = rows[:0], numbers.Ints[:0]
		for i, begins := range changes.in(b) {
			if number = number*int64(bit(!begins)) + 1; number >= r.op.First && number <= r.op.Last {
				rows, numbers.Ints = append(rows, int32(i)), append(numbers.Ints, number)
			}
		}
		if len(rows) < b.Len {
			kept.Gather(b, rows)
			b = &kept
		}
		r.view.Len, r.view.Columns = b.Len, append(r.view.Columns[:0], b.Columns[:r.width]...)
		if r.op.Numbered {
			r.view.Columns = append(r.view.Columns, numbers)
		}
		r.task.Emit(&r.view)
	})
}

const (
	// A LocalRank has room for Last rows of each key, so with keys that must be few.
	maxLocalRank, maxLocalRankByKey = 100_000, 128
	// maxRankedRows bounds that room, beyond which cache misses cost more than sorting the rows.
	maxRankedRows = 1 << 20
	// minGarbage is the fewest rows that a LocalRank removes at once.
	minGarbage = 4 * segmentRows
)

// isLimit reports whether a Rank takes the rows that come first.
func isLimit(op logical.Rank) bool {
	return len(op.Keys)+len(op.Order) == 0 && op.Last != logical.Unlimited
}

// RanksLocally reports whether a Rank keeps so few rows that each subtask can drop some before their exchange.
func RanksLocally(op logical.Rank) bool {
	return op.Last <= maxLocalRankByKey || len(op.Keys) == 0 && op.Last <= maxLocalRank || isLimit(op)
}

// Limit passes on the first rows of one subtask.
type Limit struct {
	task *Task
	left int64
	view vector.Batch
}

// Add implements Operator.
func (l *Limit) Add(b *vector.Batch) {
	if n := min(int64(b.Len), l.left); n > 0 {
		l.left -= n
		l.view.Slice(b, 0, int(n))
		l.task.Emit(&l.view)
	}
}

// IsFull reports whether it wants no more rows.
func (l *Limit) IsFull() bool { return l.left == 0 }

// Finish implements Operator.
func (*Limit) Finish() {}

// LocalRank drops the rows of one subtask that cannot be among the first of their key, before their exchange. It
// compares a row with the last that it keeps for the key before it copies it. It emits its rows, in the order of their
// arrival, whenever its memory is full.
type LocalRank struct {
	task   *Task
	types  []types.Type
	keys   []int
	limit  int
	order  rowOrder
	groups *groups
	memory reservation
	bypass bypass

	heaps  []rankedRow // limit for each group
	counts []int32     // of the rows in each heap
	kept   int         // their sum

	words, sortedWords []uint64
	candidates         []int32
}

// NewLocalRank returns the step before the exchange of a Rank that RanksLocally: a Limit or a LocalRank.
func NewLocalRank(task *Task, n *logical.Node) Operator {
	op, of := n.Op.(logical.Rank), n.Inputs[0].Types()
	if isLimit(op) {
		return &Limit{task: task, left: op.Last}
	}
	return &LocalRank{
		task: task, types: of, keys: op.Keys, limit: int(op.Last), groups: newGroups(task, of, op.Keys, nil),
		order:  rowOrder{rows: newSegments(of), keys: op.Order, latestFirst: latestFirst(op), lastOnTop: true},
		memory: reservation{account: task.Memory},
	}
}

// Add implements Operator.
func (r *LocalRank) Add(b *vector.Batch) {
	if r.limit == 0 {
		return
	}
	if r.kept > 0 && !r.hasRoom(b.Len) {
		r.bypass.judge(r.kept)
		r.Finish()
	}
	if r.bypass.passes(b.Len) {
		r.task.Emit(b)
		return
	}
	groups := r.groups.insert(b)
	r.heaps, _ = extend(r.heaps, r.groups.keys.len*r.limit-len(r.heaps))
	r.counts = append(r.counts, make([]int32, r.groups.keys.len-len(r.counts))...)
	r.words, r.candidates = leadingWords(r.words, b, r.order.keys), r.candidates[:0]
	for i, g := range groups {
		if int(r.counts[g]) < r.limit || r.words[i] <= r.heaps[int(g)*r.limit].word {
			r.candidates = append(r.candidates, int32(i))
		}
	}
	if len(r.keys) == 0 && len(r.candidates) > 2*r.limit {
		r.dropOutranked()
	}
	first := r.order.rows.len
	r.order.rows.add(b, r.candidates)
	for k, i := range slices.Backward(r.candidates) { // if later rows are better, as often by time, most are refused
		r.offer(groups[i], rankedRow{r.words[i], int32(first + k)})
	}
}

// dropOutranked removes the candidates that enough others of their batch precede, which saves copying them.
func (r *LocalRank) dropOutranked() {
	r.sortedWords = append(r.sortedWords[:0], r.words...)
	slices.Sort(r.sortedWords)
	last := r.sortedWords[r.limit-1]
	r.candidates = slices.DeleteFunc(r.candidates, func(row int32) bool { return r.words[row] > last })
}

// Bound returns the values of the first sort key that can still be among the first rows, once it has enough of those.
// It is for a Rank without keys.
func (r *LocalRank) Bound() (b connect.Bound, ok bool) {
	if r.kept == 0 || r.kept < r.limit {
		return b, false
	}
	k := r.order.keys[0]
	b.Min, b.Max, b.KeepsNulls = vector.Value{Null: true}, r.order.rows.columns[k.Column].get(r.heaps[0].row), !k.NullsLast
	ok = !b.Max.Null
	if k.Descending {
		b.Min, b.Max = b.Max, b.Min
	}
	return b, ok
}

func (r *LocalRank) heap(group int) []rankedRow { return r.heaps[group*r.limit:][:r.counts[group]] }

func (r *LocalRank) offer(group int32, candidate rankedRow) {
	switch heap := r.heap(int(group)); {
	case len(heap) < r.limit:
		r.order.push(heap, candidate)
		r.counts[group]++
		r.kept++
	case r.order.above(heap[0], candidate):
		r.order.replaceTop(heap, candidate)
	}
}

// hasRoom reports whether the budget allows another batch, after removing the rows that have left the heaps.
func (r *LocalRank) hasRoom(rows int) bool {
	fits := func() bool { return r.memory.resize(r.order.rows.size() + 16*int64(cap(r.heaps))) }
	if garbage := r.order.rows.len - r.kept; garbage > r.kept && (garbage >= minGarbage || !fits()) {
		kept := newSegments(r.types)
		r.takeKept(kept.addAll)
		r.order.rows = kept
	}
	return fits() && len(r.heaps) < maxRankedRows && r.groups.hasRoom(rows)
}

// takeKept calls f with the rows in the heaps, which then number them in this order.
func (r *LocalRank) takeKept(f func(*vector.Batch)) {
	numbers, rows := make([]int32, r.order.rows.len), make([]int32, 0, r.kept)
	for group := range r.counts {
		for _, ranked := range r.heap(group) {
			numbers[ranked.row] = 1
		}
	}
	for row, isKept := range numbers {
		if isKept != 0 {
			numbers[row], rows = int32(len(rows)), append(rows, int32(row))
		}
	}
	for group := range r.counts {
		heap := r.heap(group)
		for i := range heap {
			heap[i].row = numbers[heap[i].row]
		}
	}
	out := vector.NewBatch(r.types)
	for piece := range slices.Chunk(rows, r.task.BatchRows) {
		r.order.rows.gather(out, piece)
		f(out)
	}
}

// Finish implements Operator.
func (r *LocalRank) Finish() {
	r.takeKept(r.task.Emit)
	r.groups.reset()
	r.order.rows, r.heaps, r.counts, r.kept = newSegments(r.types), nil, r.counts[:0], 0
	r.memory.resize(0)
}
