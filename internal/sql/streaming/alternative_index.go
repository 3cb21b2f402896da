package streaming

import (
	"iter"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// alternativeIndex arranges the rows of one input of a join by the logical.Alternatives of its condition. A row has an
// entry for each alternative that it can satisfy. The sort key is:
//
//	the number of the alternative, the values that must be equal, a layer, low, high
//
// Low must be below a value of the partner, and high above one. Either may be missing, and At is where high begins.
// Within a layer, high rises with low, so the partners of a row are adjacent. An interval that lies within another
// therefore goes to a further layer.
type alternativeIndex struct {
	alternatives []logical.Alternative
	compiled     [2][]compiledAlternative
	one          [2]*vector.Batch

	places []indexPlace
	spans  []span
	key    []byte
	seen   map[string]byte // the alternative by which a candidate was first found
}

const (
	// lastLayer takes the intervals that fit no other. It is searched only by low.
	lastLayer = 63
	// unplaced begins the one entry of a row whose values cannot be computed. It is a candidate for every row, so that
	// the condition itself decides, and reports the error.
	unplaced = "\xff"
)

type compiledAlternative struct {
	filter, low, high expr.Evaluator // each may be nil
	equal             []expr.Evaluator
}

// indexPlace has the parts of a row's sort key for one alternative.
type indexPlace struct{ group, low, high string }

// span is the positions from one up to, but not including, another.
type span struct{ from, to int }

func newAlternativeIndex(p *pairing, alternatives []logical.Alternative) *alternativeIndex {
	x := &alternativeIndex{alternatives: alternatives, seen: map[string]byte{}}
	strict := &expr.Runtime{Settings: p.Config.Settings}
	strict.FailOnOverflow = true
	compile := func(e *expr.Expr) expr.Evaluator {
		if e == nil {
			return nil
		}
		return expr.Compile(e, strict)
	}
	for input := range x.one {
		side := func(q *logical.Inequality) expr.Evaluator {
			if q == nil {
				return nil
			}
			return compile(q.Sides[input])
		}
		x.one[input] = vector.NewBatch(p.node.Inputs[input].Types())
		x.compiled[input] = mapped(alternatives, func(a logical.Alternative) compiledAlternative {
			return compiledAlternative{
				filter: compile(a.Filters[input]), low: side(a.Bounds[1-input]), high: side(a.Bounds[input]),
				equal: mapped(a.Equal[input], compile),
			}
		})
	}
	return x
}

// placesOf returns those of a row until the next call. ok is false if one cannot be computed.
func (x *alternativeIndex) placesOf(input int, row string) (_ []indexPlace, ok bool) {
	b := x.one[input]
	b.Reset()
	b.AppendRow(vector.Insert, row)
	x.places, ok = x.places[:0], true
	// appendKey adds a value to the key, and reports whether the alternative can still hold.
	appendKey := func(e expr.Evaluator, nullSafe bool) bool {
		if e == nil {
			return true
		}
		v, err := e.Eval(b)
		if ok = ok && err == nil; !ok {
			return false
		}
		x.key = vector.AppendSortKey(x.key, v.Class, v.Get(0), false, false)
		return nullSafe || !v.IsNull(0)
	}
	for i, a := range x.compiled[input] {
		holds := true
		if a.filter != nil {
			v, err := a.filter.Eval(b)
			ok = ok && err == nil
			holds = ok && v.IsTrue(0)
		}
		x.key = append(x.key[:0], byte(i))
		for k, e := range a.equal {
			holds = holds && appendKey(e, x.alternatives[i].NullSafe[k])
		}
		low := len(x.key)
		holds = holds && appendKey(a.low, false)
		if high := len(x.key); holds && appendKey(a.high, false) {
			key := string(x.key)
			x.places = append(x.places, indexPlace{key[:low], key[low:high], key[high:]})
		}
	}
	return x.places, ok
}

func (p indexPlace) entry(layer byte, row string) entry {
	high := len(p.group) + 1 + len(p.low)
	return entry{int64(high), p.group + string(rune(layer)) + p.low + p.high + row, int32(high + len(p.high))}
}

func unplacedEntry(row string) entry { return entry{Packed: unplaced + row, SortLength: 1} }

func highOf(e entry) string { return e.sortKey()[e.At:] }

// comparePrefix returns 0 if an entry begins with a prefix, and otherwise says on which side of those it is.
func comparePrefix(e entry, prefix string) int {
	return strings.Compare(e.Packed[:min(len(prefix), len(e.Packed))], prefix)
}

// layers yields those that have entries of a place's group, and how the entries begin.
func (p indexPlace) layers(rows entryList) iter.Seq2[byte, string] {
	return func(yield func(byte, string) bool) {
		_, e, ok := rows.Find(func(e entry) bool { return e.Packed >= p.group })
		for ok && strings.HasPrefix(e.Packed, p.group) {
			prefix := e.Packed[:len(p.group)+1]
			if !yield(prefix[len(p.group)], prefix) || p.low == "" || p.high == "" { // Only intervals have several.
				return
			}
			_, e, ok = rows.Find(func(e entry) bool { return comparePrefix(e, prefix) > 0 })
		}
	}
}

func (x *alternativeIndex) add(rows entryList, input int, row string) {
	places, ok := x.placesOf(input, row)
	if !ok {
		insertEntry(rows, unplacedEntry(row))
		return
	}
	for _, p := range places {
		for layer := byte(0); ; layer++ {
			e := p.entry(layer, row)
			i, _ := findEntry(rows, e)
			if p.low == "" || p.high == "" || layer == lastLayer || fitsLayer(rows, i, e, e.Packed[:len(p.group)+1]) {
				rows.Insert(i, e)
				break
			}
		}
	}
}

// fitsLayer reports whether high still rises within a layer if an entry is inserted at a position.
func fitsLayer(rows entryList, i int, e entry, prefix string) bool {
	contradicts := func(neighbor, order int) bool {
		if neighbor < 0 || neighbor == rows.Len() {
			return false
		}
		other := rows.At(neighbor)
		return strings.HasPrefix(other.Packed, prefix) && strings.Compare(highOf(other), highOf(e)) == order
	}
	return !contradicts(i-1, 1) && !contradicts(i, -1)
}

func (x *alternativeIndex) remove(rows entryList, input int, row string) {
	places, ok := x.placesOf(input, row)
	if !ok {
		deleteEntry(rows, unplacedEntry(row))
		return
	}
	for _, p := range places {
		for layer := range p.layers(rows) {
			if deleteEntry(rows, p.entry(layer, row)) {
				break
			}
		}
	}
}

// search returns where the partners of a row are among the rows of the other input, until the next call. One can be in
// several spans.
func (x *alternativeIndex) search(rows entryList, input int, row string) []span {
	x.spans = x.spans[:0]
	places, ok := x.placesOf(input, row)
	if !ok {
		return append(x.spans, span{0, rows.Len()})
	}
	for _, p := range places {
		bounds := x.alternatives[p.group[0]].Bounds
		isAbove := func(a, b string, strictly bool) bool { return a > b || a == b && !strictly }
		for layer, prefix := range p.layers(rows) {
			from := rows.Search(func(e entry) bool {
				side := comparePrefix(e, prefix)
				return side > 0 || side == 0 &&
					(p.low == "" || layer == lastLayer || isAbove(highOf(e), p.low, bounds[1-input].Strict))
			})
			to := rows.Search(func(e entry) bool {
				side := comparePrefix(e, prefix)
				return side > 0 ||
					side == 0 && p.high != "" && !isAbove(p.high, e.Packed[len(prefix):e.At], bounds[input].Strict)
			})
			x.spans = append(x.spans, span{from, max(from, to)})
		}
	}
	if n := rows.Len(); n > 0 && rows.Last().Packed >= unplaced {
		x.spans = append(x.spans, span{rows.Search(func(e entry) bool { return e.Packed >= unplaced }), n})
	}
	return x.spans
}

// candidates yields the rows that search finds, each as often as its input has it.
func (x *alternativeIndex) candidates(rows entryList, input int, row string) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		if len(x.seen) > maxUnindexed { // Clearing takes as long as the map was ever large.
			x.seen = map[string]byte{}
		}
		clear(x.seen)
		for _, s := range x.search(rows, input, row) {
			for e := range rows.Range(s.from, s.to) {
				if x.isFirst(e) && !yield(e) {
					return
				}
			}
		}
	}
}

// isFirst reports whether no other alternative has found the row of an entry.
func (x *alternativeIndex) isFirst(e entry) bool {
	first, seen := x.seen[e.row()]
	if !seen && len(x.alternatives) > 1 {
		x.seen[e.row()] = e.Packed[0]
	}
	return !seen || first == e.Packed[0]
}
