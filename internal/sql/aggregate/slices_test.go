package aggregate

import (
	"math/rand/v2"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func (s *sample) row(i int) []string {
	return []string{string(s.batch.Columns[0].Pack(nil, i)), string(s.batch.Columns[1].Pack(nil, i))}
}

// Each row is in a random range of windows, and some of those may have fired when it arrives.
func TestSlicesAgreeWithAdding(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for s := range samples(t) {
		slicer, all, length := NewSlicer([]Call{s.Call}, 1, nil), new(Slices), 1+r.Int64N(9)
		cumulates, hasRows, open := r.IntN(3) == 0, false, int64(0)
		windows := map[int64][]int32{} // the rows of each
		fire := func(before int64) {
			for ; hasRows && all.Next < before; hasRows = slicer.Advance(all) {
				window := sample{Call: s.Call, batch: new(vector.Batch), groups: make([]int32, len(windows[all.Next]))}
				window.batch.Gather(s.batch, windows[all.Next])
				accumulators := []Accumulator{slicer.Window(all)[0], {}, {}, {}}
				window.check(t, "in slices", 0, func(group int) (vector.Value, error) {
					return slicer.Results()[0].Result(&accumulators[group])
				})
				if window.batch.Len == 0 {
					t.Fatalf("%s: window %d has no rows, or fires twice", s.Name, all.Next)
				}
				delete(windows, all.Next)
			}
			open = before
		}
		for i := range s.batch.Len {
			first := max(open+r.Int64N(2*length)-length/2, 0)
			last := first + length - 1
			if cumulates {
				last = first/length*length + length - 1
			}
			if first = max(first, open); first > last {
				continue
			}
			slicer.Change(all, first, last, func(slice *Slice) { slicer.Add(all, slice, s.row(i)) })
			for hasRows = true; first <= last; first++ {
				windows[first] = append(windows[first], int32(i))
			}
			fire(open + r.Int64N(5)/3)
		}
		fire(1 << 40)
		if len(windows) > 0 {
			t.Errorf("%s: the windows %v never fire", s.Name, windows)
		}
	}
}

func TestALargeValueLeavesNoErrorBehind(t *testing.T) {
	for _, distinct := range []bool{false, true} {
		c, _ := New("SUM", []int{0}, []types.Type{types.Of(types.Double)})
		c.Distinct = distinct
		slicer, all := NewSlicer([]Call{c}, 1, nil), new(Slices)
		for last, x := range []float64{1e300, 1e150, 1e75, 0.1} {
			row := []string{string(vector.Pack(nil, vector.Floats, vector.Value{Float: x}))}
			slicer.Change(all, 0, int64(last), func(slice *Slice) { slicer.Add(all, slice, row) })
		}
		for range 3 {
			slicer.Window(all)
			slicer.Advance(all)
		}
		if got, _ := slicer.Results()[0].Result(&slicer.Window(all)[0]); got.Float != 0.1 {
			t.Errorf("DISTINCT is %t: got %v, want 0.1", distinct, got.Float)
		}
	}
}

func TestLateRowsTakeFewMerges(t *testing.T) {
	const length, rows = 1 << 10, 1 << 13
	c, _ := New("COUNT", nil, nil)
	counted, merges := *c.function, 0
	counted.merge = func(_ *Call, a, other *Accumulator) { a.N, merges = a.N+other.N, merges+1 }
	c.function = &counted
	r, slicer, all := rand.New(rand.NewPCG(3, 4)), NewSlicer([]Call{c}, 1, nil), new(Slices)
	for now := range int64(rows / 2) {
		for _, last := range []int64{now + length, now + r.Int64N(length)} {
			slicer.Change(all, now, last, func(slice *Slice) { slicer.Add(all, slice, nil) })
		}
		slicer.Window(all)
		slicer.Advance(all)
	}
	if merges > 20*rows {
		t.Errorf("%d merges per row for windows of %d slices", merges/rows, length)
	}
}
