package aggregate

import (
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Fold computes any call for one group at a time, from the rows of batches.
type Fold struct {
	call        *Call
	accumulator Accumulator
	joined      []byte // the result so far, if the function joins its values
	packed      []byte
}

// NewFold returns a fold of no rows.
func (c *Call) NewFold() *Fold { return &Fold{call: c} }

// Reset forgets the rows.
func (f *Fold) Reset() { f.accumulator, f.joined = Accumulator{}, f.joined[:0] }

// Counts reports whether the call sees a row of a batch, which its filter or a NULL argument may prevent.
func (c *Call) Counts(b *vector.Batch, row int) bool {
	for _, arg := range c.Args {
		if b.Columns[arg].IsNull(row) && !c.KeepNulls {
			return false
		}
	}
	return c.Filter < 0 || b.Columns[c.Filter].IsTrue(row)
}

func (f *Fold) joins() bool {
	return f.call.function.join != nil && !f.call.Distinct && !f.call.Retractable
}

// Add is Call.Add for the rows [from, to) of a batch.
func (f *Fold) Add(b *vector.Batch, from, to int, weight int64) {
	c, joins := f.call, f.joins()
	for row := from; row < to; row++ {
		switch {
		case !c.Counts(b, row):
		case !joins:
			f.packed = f.packed[:0]
			for _, arg := range c.Args {
				f.packed = b.Columns[arg].Pack(f.packed, row)
			}
			c.addValue(&f.accumulator, rawmem.String(f.packed), weight) // the functions copy what they keep
		case len(f.joined) <= vector.MaxValueSize:
			if f.accumulator.N++; f.accumulator.N > 1 && c.function.Constant == Separator {
				f.joined = append(f.joined, c.Constant.Str...)
			}
			f.joined = c.function.join(&b.Columns[c.Args[0]], f.joined, row)
		}
	}
}

// Result is Call.Result.
func (f *Fold) Result() (vector.Value, error) {
	switch {
	case !f.joins() || f.accumulator.N == 0:
		return f.call.Result(&f.accumulator)
	case len(f.joined) > vector.MaxValueSize:
		return vector.Value{}, vector.TooLarge(f.call.Name)
	default:
		return vector.Value{Str: string(f.joined)}, nil
	}
}
