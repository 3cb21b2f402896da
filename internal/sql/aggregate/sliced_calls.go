package aggregate

import (
	"cmp"
	"math/big"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Sliceable reports whether a Slicer takes the call. Slices would have to keep all rows for a user-defined function,
// whose own accumulator may be small.
func (c *Call) Sliceable() bool { return !c.Retractable && IsFunction(c.Name) }

// slicedCalls is what a Slicer does for each call. A window gets its result in one of three ways.
type slicedCalls struct {
	calls []Call
	// merged are the calls whose accumulators have a fixed size, and are merged.
	merged []int
	// counted are those that keep values in no order. Slices.Counted adds and retracts them, which is exact.
	counted []int
	// listed are those that keep values in the order of arrival. Each window adds all its values anew.
	listed []int

	adding  []Call // for the accumulators of a slice
	results []Call // for those of a window
}

// listing only keeps the values of a call.
var listing = &function{add: func(_ *Call, a *Accumulator, packed string, _ int64) {
	a.S = strings.Clone(packed) // so that FIRST_VALUE has something to show in a view of the state
	a.more().List = append(a.more().List, a.S)
}}

func newSlicedCalls(calls []Call) slicedCalls {
	s := slicedCalls{calls: calls, adding: slices.Clone(calls), results: slices.Clone(calls)}
	for i, c := range calls {
		switch {
		case c.function.merge != nil && !c.Distinct:
			s.merged = append(s.merged, i)
		case !c.function.ordered:
			s.counted, s.results[i].Retractable = append(s.counted, i), true
			if c.function.merging == mergeSums && c.Type.IsFloat() {
				s.results[i].function = exactly(*c.function)
			}
		default:
			s.listed, s.adding[i].function, s.adding[i].Distinct = append(s.listed, i), listing, false
			s.calls[i].spill = nil // The accumulator of a window is no state.
		}
	}
	return s
}

// exactly returns SUM or AVG of floats in a form whose retractions leave no rounding error.
func exactly(f function) *function {
	result := f.result
	f.revise = reviseDeviation
	f.result = func(c *Call, a *Accumulator) (vector.Value, error) {
		units, _ := a.moments()
		total := new(big.Float).SetInt(units)
		x, _ := total.SetMantExp(total, int(a.A)).Float64()
		rounded := Accumulator{N: a.N, More: a.More}
		rounded.setFloats(x, 0)
		return result(c, &rounded)
	}
	return &f
}

// Results returns the calls that take the accumulators of a window.
func (s *slicedCalls) Results() []Call { return s.results }

// Add adds a row of packed values to a slice of a key.
func (s *slicedCalls) Add(all *Slices, slice *Slice, row []string) {
	all.Rows++
	for i := range s.adding {
		a := &slice.Accumulators[i]
		before := a.N
		s.adding[i].Add(a, row, 1)
		switch f := s.adding[i].function; {
		case a.N == before:
		case f == listing:
			arrivals := s.arrivals(slice)
			arrivals[i] = append(arrivals[i], all.Rows)
		case f.ordered: // see byArrival
			a.A, a.B = cmp.Or(a.A, all.Rows), all.Rows
		}
	}
}

func (s *slicedCalls) arrivals(slice *Slice) [][]int64 {
	if slice.Arrivals == nil {
		slice.Arrivals = make([][]int64, len(s.calls))
	}
	return slice.Arrivals
}

// extend adds to the merged accumulators the rows of some others.
func (s *slicedCalls) extend(all, others []Accumulator) {
	for _, i := range s.merged {
		s.calls[i].Merge(&all[i], &others[i])
	}
}

// count adds the values of a slice to Counted, or retracts them.
func (s *slicedCalls) count(all *Slices, slice *Slice, weight int64) {
	if all.Counted == nil && len(s.counted) > 0 {
		all.Counted = make([]Accumulator, len(s.calls))
	}
	for _, i := range s.counted {
		c, total, a := &s.results[i], &all.Counted[i], &slice.Accumulators[i]
		switch {
		case a.N == 0:
		case c.Distinct:
			c.eachDistinct(a, func(packed string) { c.addValue(total, packed, weight) })
		default:
			c.addCounts(total, a, weight)
		}
	}
}

// release removes what the accumulators of a slice, or those in Counted, have spilled.
func (s *slicedCalls) release(all []Accumulator) {
	if len(s.counted) > 0 {
		s.calls[s.counted[0]].spill.Release(all)
	}
}

// addCounts adds or retracts the rows of an accumulator that has them all in Counts.
func (c *Call) addCounts(a, other *Accumulator, weight int64) {
	if a.N += weight * other.N; a.N == 0 {
		*a = Accumulator{}
		return
	}
	for packed, n := range other.More.Counts {
		c.function.revise(c, a, packed, weight*n)
	}
}

// absorb gives a slice the values of another one that leaves at the same time. Both are in Counted already.
func (s *slicedCalls) absorb(all *Slices, slice, other *Slice) {
	for _, i := range s.counted {
		c, a, b := &s.calls[i], &slice.Accumulators[i], &other.Accumulators[i]
		switch {
		case b.N == 0:
		case c.Distinct:
			c.eachDistinct(b, func(packed string) {
				before := a.N
				c.addValue(a, packed, 1)
				if a.N == before { // it will be retracted only once
					s.results[i].addValue(&all.Counted[i], packed, -1)
				}
			})
		default:
			c.addCounts(a, b, 1)
		}
	}
	s.release(other.Accumulators)
	for _, i := range s.listed {
		if a, b := &slice.Accumulators[i], &other.Accumulators[i]; b.N > 0 {
			a.N, a.S, a.more().List = a.N+b.N, b.S, append(a.more().List, b.More.List...)
			arrivals := s.arrivals(slice)
			arrivals[i] = append(arrivals[i], other.Arrivals[i]...)
		}
	}
}

// appendListed appends the values of a call with the numbers of their arrival.
func (s *Slice) appendListed(values []ordered.Value, call int) []ordered.Value {
	a := &s.Accumulators[call]
	for k := range a.N {
		values = append(values, ordered.Value{Packed: a.More.List[k], N: s.Arrivals[call][k]})
	}
	return values
}

func (c *Call) addInOrder(a *Accumulator, values []ordered.Value) {
	slices.SortFunc(values, func(x, y ordered.Value) int { return cmp.Compare(x.N, y.N) })
	for _, v := range values {
		c.addValue(a, v.Packed, 1)
	}
}
