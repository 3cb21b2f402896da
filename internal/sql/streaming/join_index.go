package streaming

import (
	"iter"
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// maxUnindexed is the most rows of a key and input that a join with an inequality scans.
const maxUnindexed = 64

// sortedRows is the rows of one input and key, by their side of the first inequality. It lacks those for which some
// inequality cannot hold. It follows from the rows of the join, and is built when it is first needed.
type sortedRows struct {
	Rows []entry
	Tree *entryTree
	// Slack has, for each inequality, the most by which a row's side of it is more favorable than its place. So each
	// inequality bounds the places of partners. It is nil until the rows are sorted.
	Slack []int64
}

const (
	// unknownSlack is a slack that is too large for an integer.
	unknownSlack = math.MaxInt64
	// byAlternatives is the slack of rows that an alternativeIndex has arranged. No inequality has it.
	byAlternatives = math.MinInt64
)

// joinIndex finds the rows that can satisfy a join's condition. It sorts them by an inequality of numbers or times,
// unless the condition has better alternatives.
type joinIndex struct {
	*keyed
	inequalities []logical.Inequality
	alternatives *alternativeIndex // nil if the rows are sorted by the inequalities
	// decisive says that the join asks only whether a left row has a partner, and its whole condition is one inequality.
	// Then the most favorable right row decides.
	decisive bool
	// unpaired says that the index has only the left rows that may lack a partner. That helps even without an
	// inequality.
	unpaired bool
	// witnessed says that the join uses witnesses. Those imply unpaired, and also need the right rows by position.
	witnessed bool

	state  valueState[[2]sortedRows]
	stores [2]*ordered.Store[entry]
	source indexSource

	sides  [2][]evaluator
	one    [2]*vector.Batch
	values []int64
}

// indexSource has the rows of the current key.
type indexSource interface {
	count(input int) int
	each(input int, f func(row string))
}

// newJoinIndex registers its states even without an inequality, so that an edit may add or remove one.
func newJoinIndex(p *pairing, source indexSource) *joinIndex {
	x := &joinIndex{keyed: p.keyed, source: source, state: newValue[[2]sortedRows](p.keyed, "sorted rows")}
	var whole bool
	x.inequalities, whole = logical.Inequalities(p.node, p.op)
	x.decisive = whole && len(x.inequalities) == 1 && !p.op.Kind.Pairs()
	x.witnessed = !p.op.Kind.Pairs() && !x.decisive && p.op.Condition != nil && p.op.Condition.Deterministic()
	x.unpaired = p.spec.OnePairPerRow || x.witnessed
	if alternatives, _ := logical.Alternatives(p.node, p.op); alternatives != nil && !x.decisive {
		x.inequalities, x.alternatives = nil, newAlternativeIndex(p, alternatives)
	}
	// Only the condition itself reports an overflow, for the pairs that it is computed for.
	lenient := &Unit{Base: p.Base, runtime: expr.Runtime{Settings: p.Config.Settings, Overflow: func(error) {}}}
	lenient.runtime.FailOnOverflow = false
	for input := range x.stores {
		x.stores[input], x.one[input] = newEntryStore(p.keyed, input), vector.NewBatch(p.node.Inputs[input].Types())
		x.sides[input] = mapped(x.inequalities, func(q logical.Inequality) evaluator {
			return lenient.Compile(q.Sides[input])
		})
	}
	return x
}

// sidesOf returns a row's sides of the inequalities as integers, until the next call. It is nil if one is NULL or NaN.
func (x *joinIndex) sidesOf(input int, row string) []int64 {
	x.one[input].Reset()
	x.one[input].AppendRow(vector.Insert, row)
	x.values = x.values[:0]
	for _, side := range x.sides[input] {
		column := side(x.one[input])
		v := column.Get(0)
		if v.Null || math.IsNaN(v.Float) {
			return nil
		}
		if column.Class == vector.Floats {
			v.Int = logical.FloatOrdinal(v.Float)
		}
		x.values = append(x.values, v.Int)
	}
	if len(x.inequalities) == 0 { // all rows have the same place
		x.values = append(x.values, 0)
	}
	return x.values
}

func (x *joinIndex) helps(input int) bool {
	return len(x.inequalities) > 0 || x.alternatives != nil || x.witnessed || x.unpaired && input == 0
}

func (x *joinIndex) isBuilt(input int) bool {
	if !x.helps(input) {
		return false
	}
	both := x.state.get()
	if both == nil || both[input].Slack == nil {
		return false
	}
	if both[input].Slack[0] == byAlternatives != (x.alternatives != nil) { // An earlier release has sorted them.
		x.clear(input)
		return false
	}
	return true
}

func (x *joinIndex) ref(input int) (*sortedRows, entryList) {
	both, _ := x.state.ref()
	s := &both[input]
	return s, x.stores[input].List(&s.Rows, &s.Tree)
}

// covers reports whether the rows of an input are sorted. It sorts them once that is worth it.
func (x *joinIndex) covers(input int) bool {
	if built := x.isBuilt(input); built || !x.helps(input) {
		return built
	}
	if n := x.source.count(input); n == 0 || n <= maxUnindexed && !x.decisive {
		return false
	}
	s, _ := x.ref(input)
	s.Slack = slices.Repeat([]int64{-math.MaxInt64}, max(len(x.inequalities), 1))
	if x.alternatives != nil {
		s.Slack[0] = byAlternatives
	}
	x.source.each(input, func(row string) { x.add(input, row) })
	return true
}

// add must be called for each row that the source gains.
func (x *joinIndex) add(input int, row string) {
	if !x.isBuilt(input) {
		return
	}
	if x.alternatives != nil {
		_, rows := x.ref(input)
		x.alternatives.add(rows, input, row)
		return
	}
	sides := x.sidesOf(input, row)
	if sides == nil {
		return
	}
	s, rows := x.ref(input)
	for i, q := range x.inequalities {
		high, low := sides[i], sides[0]
		if q.Greater != input {
			high, low = low, high
		}
		slack := high - low
		if slack < 0 != (high < low) {
			slack = unknownSlack
		}
		s.Slack[i] = max(s.Slack[i], slack)
	}
	addByTime(rows, newEntry(sides[0], nil, row), true)
}

// remove must be called after the source has lost a row.
func (x *joinIndex) remove(input int, row string) {
	if !x.isBuilt(input) {
		return
	}
	if x.source.count(input) == 0 {
		x.clear(input)
		return
	}
	if _, rows := x.ref(input); x.alternatives != nil {
		x.alternatives.remove(rows, input, row)
	} else if sides := x.sidesOf(input, row); sides != nil {
		wanted := entry{At: sides[0], Packed: row}
		if i, e, ok := rows.Find(func(e entry) bool { return byTimeAndRow(e, wanted) >= 0 }); ok && e == wanted {
			rows.Delete(i, i+1)
		}
	}
}

// clear forgets the order of the rows of an input.
func (x *joinIndex) clear(input int) {
	if x.state.get() == nil {
		return
	}
	s, rows := x.ref(input)
	rows.Clear()
	s.Slack = nil
	if x.state.get()[1-input].Slack == nil {
		x.state.Clear()
	}
}

func (x *joinIndex) clearAll() {
	x.eachKey(x.state.name, func() {
		x.clear(0)
		x.clear(1)
	})
}

// between returns the places of the rows of an input that can be partners of a row with some sides.
func (x *joinIndex) between(input int, others []int64) (rows entryList, from, to int) {
	s, rows := x.ref(input)
	if to = rows.Len(); to == 0 {
		return rows, 0, 0
	}
	for i, other := range others[:len(x.inequalities)] {
		q := x.inequalities[i]
		slack := plus(s.Slack[i], q.Offset)
		strict := q.Strict && slack == 0 // any other bound may have been cut to the range of integers
		switch {
		case slack == unknownSlack, q.Span > 0 && !allWithin(rows, other, q.Span):
		case q.Greater == input:
			least := plus(other, -slack)
			from = max(from, rows.Search(func(e entry) bool { return e.At > least || e.At == least && !strict }))
		default:
			most := plus(other, slack)
			to = min(to, rows.Search(func(e entry) bool { return e.At > most || e.At == most && strict }))
		}
	}
	return rows, from, to
}

// allWithin reports whether the places of all rows are less than a span from a place.
func allWithin(rows entryList, place, span int64) bool {
	return rows.At(0).At > plus(place, -span) && rows.Last().At < plus(place, span)
}

// search returns the rows of the other input, which must be covered, and where the partners of a row are among them.
func (x *joinIndex) search(input int, row string) (entryList, []span) {
	_, rows := x.ref(1 - input)
	if x.alternatives != nil {
		return rows, x.alternatives.search(rows, input, row)
	}
	sides := x.sidesOf(input, row)
	if sides == nil {
		return rows, nil
	}
	rows, from, to := x.between(1-input, sides)
	return rows, []span{{from, max(from, to)}}
}

// candidates yields rows of the other input, which must be covered, among which are the partners of a row. If the index
// is decisive, a left row gets at most one, and a right row only those that have no other partner.
func (x *joinIndex) candidates(input int, row string) iter.Seq[entry] {
	if x.alternatives != nil {
		_, rows := x.ref(1 - input)
		return x.alternatives.candidates(rows, input, row)
	}
	rival, hasRival := int64(0), false
	if x.decisive && input == 1 {
		rival, hasRival = x.bestRightRow(row)
	}
	sides := x.sidesOf(input, row)
	if sides == nil {
		return slices.Values([]entry(nil))
	}
	rows, from, to := x.between(1-input, sides)
	if x.decisive && input == 0 {
		to = min(to, from+1)
	}
	if hasRival {
		if _, rivalFrom, rivalTo := x.between(0, []int64{rival}); x.inequalities[0].Greater == 1 {
			from = rivalTo
		} else {
			to = rivalFrom
		}
	}
	return rows.Range(from, to)
}

// bestRightRow returns the side of the right row, other than one, that has the most partners.
func (x *joinIndex) bestRightRow(except string) (side int64, found bool) {
	if !x.covers(1) {
		return 0, false
	}
	_, rows := x.ref(1)
	for i := range rows.Len() {
		if x.inequalities[0].Greater == 1 {
			i = rows.Len() - 1 - i
		}
		if e := rows.At(i); e.row() != except {
			return e.At, true
		}
	}
	return 0, false
}
