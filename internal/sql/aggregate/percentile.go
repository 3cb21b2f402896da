package aggregate

import (
	"fmt"
	"math"

	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

var percentileSignature = signature{
	Constant: Fractions, maxArgs: 2,
	typeOf: func(name string, args []types.Type) (types.Type, error) {
		if len(args) > 1 && !args[1].IsInteger() {
			return types.Type{}, fmt.Errorf("the frequency of %s must be an integer, not %s", name, args[1].WithNotNull(false))
		}
		numeric := func(t types.Type) (types.Type, bool) { return types.Of(types.Double), t.IsNumeric() }
		return takes(numeric).typeOf(name, args)
	},
}

// addWithFrequency counts a value as often as a second argument says. As in Flink, one below 1 leaves the row out.
func addWithFrequency(c *Call, a *Accumulator, packed string, weight int64) {
	value, frequency := vector.Cut(packed)
	if frequency != "" {
		weight *= max(unpack(frequency).Int, 0)
	}
	if m := a.more(); m.Sorted == nil {
		addCounted(c, a, value, weight)
	} else if weight != 0 {
		countSorted(weighted(m.Sorted), value, weight)
	}
}

func weighted(values *ordered.Values) ordered.List[ordered.Value] {
	return values.In(nil).Weighted(func(v ordered.Value) int64 { return max(v.N, 0) })
}

// Fractions returns those of a call of PERCENTILE.
func (c *Call) Fractions() (fractions []vector.Value) {
	if c.Type.Kind != types.Array {
		return []vector.Value{c.Constant}
	}
	for rest := c.Constant.Str; rest != ""; {
		var f vector.Value
		f, rest = vector.Unpack(rest)
		fractions = append(fractions, f)
	}
	return fractions
}

// percentile sorts the values only for its first result, and from then on they are kept in order.
func percentile(c *Call, a *Accumulator) (vector.Value, error) {
	m := a.more()
	if m.Sorted == nil {
		m.Sorted = new(ordered.Values)
		m.sortCounts(weighted(m.Sorted))
	}
	sorted := weighted(m.Sorted)
	return c.Percentile(sorted.Weight(), func(i int64) vector.Value { return unpack(sorted.AtWeight(i).Packed) }), nil
}

// NeedsSortedValues reports whether the result of the call is that of Percentile, with each row at its Frequency.
func (c *Call) NeedsSortedValues() bool { return c.function.Constant == Fractions && !c.Distinct }

// Frequency returns how often PERCENTILE counts the value of a row of a batch.
func (c *Call) Frequency(b *vector.Batch, row int) int64 {
	switch {
	case !c.Counts(b, row):
		return 0
	case len(c.Args) > 1:
		return max(b.Columns[c.Args[1]].Ints[row], 0)
	default:
		return 1
	}
}

// Percentile returns the result of PERCENTILE for n values. at returns one by its position in their ascending order.
func (c *Call) Percentile(n int64, at func(int64) vector.Value) vector.Value {
	if n == 0 || c.Type.Kind == types.Array && c.Constant.Str == "" {
		return vector.Value{Null: true}
	}
	if c.Type.Kind != types.Array {
		return c.interpolate(n-1, at, c.Constant.Float)
	}
	var array []byte
	for _, f := range c.Fractions() {
		array = vector.Pack(array, vector.Floats, c.interpolate(n-1, at, f.Float))
	}
	return vector.Value{Str: string(array)}
}

// interpolate returns the value at a fraction of a multiset, which lies between the two nearest elements.
func (c *Call) interpolate(last int64, at func(int64) vector.Value, fraction float64) vector.Value {
	position := fraction * float64(last)
	below, above := at(min(int64(position), last)), at(min(int64(math.Ceil(position)), last))
	result := toFloat(c.ArgTypes[0], below)
	if above != below {
		result += (toFloat(c.ArgTypes[0], above) - result) * (position - math.Floor(position))
	}
	return vector.Value{Float: result}
}
