package aggregate

import (
	"fmt"
	"math"
	"math/big"
	"math/bits"

	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// wideDecimal is the type rule of SUM and AVG.
func wideDecimal(leastScale int) func(types.Type) (types.Type, bool) {
	return func(t types.Type) (types.Type, bool) {
		if t.Kind == types.Decimal {
			return types.DecimalOf(types.MaxDecimal, max(t.Scale, leastScale)), true
		}
		return t, t.IsNumeric()
	}
}

func (a *Accumulator) floats() (x, y float64) {
	return math.Float64frombits(uint64(a.A)), math.Float64frombits(uint64(a.B))
}

func (a *Accumulator) setFloats(x, y float64) {
	a.A, a.B = int64(math.Float64bits(x)), int64(math.Float64bits(y))
}

// carried counts in Collections.Counts how often an exact sum has passed 128 bits.
const carried = "carried"

// addSum keeps an exact sum in 128 bits, A being the low ones. For floats, A is the sum and B its rounding error, so
// that retracting a large value restores the small ones. Infinities and NaN are counted apart for the same reason.
func addSum(c *Call, a *Accumulator, packed string, weight int64) {
	v := unpack(packed)
	if c.Type.IsFloat() {
		if !isFinite(v.Float) {
			addCounted(c, a, packed, weight)
			return
		}
		a.addFloat(v.Float*float64(weight), 0)
		return
	}
	if vector.Class(packed[0]-1) == vector.Ints {
		v.High = v.Int >> 63
	}
	if weight < 0 {
		negative := decimal.Neg(decimal.Int128{Lo: v.Int, Hi: v.High})
		v.Int, v.High = negative.Lo, negative.Hi
	}
	a.addExact(v.Int, v.High)
}

// addFloat adds a sum with its rounding error.
func (a *Accumulator) addFloat(x, xLost float64) {
	total, lost := a.floats()
	next := total + x
	part := next - total
	if isFinite(next) {
		lost += (total - (next - part)) + (x - part) + xLost
	}
	a.setFloats(next, lost)
}

func (a *Accumulator) addExact(low, high int64) {
	sum, carry := bits.Add64(uint64(a.A), uint64(low), 0)
	next := a.B + high + int64(carry)
	if (a.B^next)&(high^next) < 0 {
		count(&a.more().Counts, carried, high>>63|1)
	}
	a.A, a.B = int64(sum), next
}

func mergeSum(c *Call, a, other *Accumulator) {
	if c.Type.IsFloat() {
		a.addFloat(other.floats())
	} else {
		a.addExact(other.A, other.B)
	}
	a.mergeCounts(other)
}

// mergeCounts adds up N, and what is counted apart from A and B.
func (a *Accumulator) mergeCounts(other *Accumulator) {
	a.N += other.N
	if other.More != nil {
		for packed, n := range other.More.Counts {
			count(&a.more().Counts, packed, n)
		}
	}
}

func isFinite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }

func floatSum(a *Accumulator) float64 {
	total, lost := a.floats()
	total += lost
	if a.More != nil {
		for packed := range a.More.Counts {
			total += unpack(packed).Float
		}
	}
	return total
}

func exactSum(a *Accumulator) *big.Int {
	total := decimal.Int128{Lo: a.A, Hi: a.B}.Big()
	if a.More != nil {
		total.Add(total, new(big.Int).Lsh(big.NewInt(a.More.Counts[carried]), 128))
	}
	return total
}

func floatValue(t types.Type, x float64) vector.Value {
	if t.Kind == types.Float {
		x = float64(float32(x))
	}
	return vector.Value{Float: x}
}

func (c *Call) overflow() error {
	return fmt.Errorf("%w: %s does not fit %s", ErrOverflow, c.Name, c.Type)
}

func (c *Call) decimalValue(unscaled *big.Int) (vector.Value, error) {
	x, ok := decimal.FromBig(unscaled)
	if !ok || !x.Fits(c.Type.Precision) {
		return vector.Value{Null: true}, c.overflow()
	}
	return x.Value(vector.ClassOf(c.Type)), nil
}

func sum(c *Call, a *Accumulator) (vector.Value, error) {
	switch {
	case c.Type.IsFloat():
		return floatValue(c.Type, floatSum(a)), nil
	case c.Type.Kind == types.Decimal && a.B == a.A>>63 && a.More == nil:
		return vector.Value{Int: a.A, High: a.B}, nil
	case c.Type.Kind == types.Decimal:
		return c.decimalValue(exactSum(a))
	}
	return c.integerValue(a.A, a.B)
}

// integerValue wraps a number of 128 bits around to the type of the result.
func (c *Call) integerValue(low, high int64) (vector.Value, error) {
	unused := 64 - 8<<(c.Type.Kind-types.TinyInt)
	v := vector.Value{Int: low << unused >> unused}
	if v.Int != low || high != low>>63 {
		return v, c.overflow()
	}
	return v, nil
}

func average(c *Call, a *Accumulator) (vector.Value, error) {
	switch {
	case c.Type.IsFloat():
		return floatValue(c.Type, floatSum(a)/float64(a.N)), nil
	case c.Type.IsInteger() && a.B == a.A>>63:
		return vector.Value{Int: a.A / a.N}, nil
	case c.Type.Kind == types.Decimal && a.More == nil: // without math/big
		total, digits := decimal.Int128{Lo: a.A, Hi: a.B}, c.Type.Scale-c.ArgTypes[0].Scale
		if mean, ok := decimal.Quotient(total, decimal.FromInt(a.N), digits); ok && mean.Fits(c.Type.Precision) {
			return mean.Value(vector.Wide), nil
		}
	}
	total, n := exactSum(a), big.NewInt(a.N)
	if c.Type.IsInteger() {
		return vector.Value{Int: total.Quo(total, n).Int64()}, nil
	}
	// Twice the quotient, plus one away from zero, halved: that rounds halves away from zero.
	total.Mul(total, big.NewInt(2*int64(math.Pow10(c.Type.Scale-c.ArgTypes[0].Scale))))
	total.Quo(total, n)
	total.Add(total, big.NewInt(int64(total.Sign())))
	return c.decimalValue(total.Quo(total, big.NewInt(2)))
}

func toFloat(t types.Type, v vector.Value) float64 {
	switch vector.ClassOf(t) {
	case vector.Floats:
		return v.Float
	case vector.Wide:
		x, _ := new(big.Float).SetInt(decimal.Int128{Lo: v.Int, Hi: v.High}.Big()).Float64()
		return x / math.Pow10(t.Scale)
	default:
		return float64(v.Int) / math.Pow10(t.Scale)
	}
}

// variance uses Welford's method: A is the mean, and B the sum of squared distances from it. That cannot take back a
// large value without losing the small ones, so retractable calls keep exact sums instead.
func variance(correction int64, root bool) accumulation {
	result := func(c *Call, a *Accumulator) (vector.Value, error) {
		if a.N <= correction {
			return vector.Value{Null: true}, nil
		}
		_, squares := a.floats()
		if c.Retractable {
			squares = a.squaredDistances()
		}
		x := max(squares, 0) / float64(a.N-correction)
		if a.More != nil && len(a.More.Counts) > 0 {
			x = math.NaN()
		}
		if root {
			x = math.Sqrt(x)
		}
		return c.fromFloat(x)
	}
	return accumulation{addDeviation, reviseDeviation, keepFloats, result, mergeDeviations, false}
}

// mergeDeviations is the formula of Chan, Golub and LeVeque. N also counts infinities, but then the result is NaN.
func mergeDeviations(_ *Call, a, other *Accumulator) {
	mean, squares := a.floats()
	otherMean, otherSquares := other.floats()
	shift := (otherMean - mean) * (float64(other.N) / float64(a.N+other.N))
	a.setFloats(mean+shift, squares+otherSquares+float64(a.N)*shift*(otherMean-mean))
	a.mergeCounts(other)
}

func addDeviation(c *Call, a *Accumulator, packed string, weight int64) {
	x := toFloat(c.ArgTypes[0], unpack(packed))
	if !isFinite(x) {
		addCounted(c, a, packed, weight)
		return
	}
	n := a.N
	if a.More != nil {
		for _, others := range a.More.Counts {
			n -= others
		}
	}
	mean, squares := a.floats()
	next := mean + (x-mean)/float64(n)
	a.setFloats(next, squares+(x-mean)*(x-next))
}

func reviseDeviation(c *Call, a *Accumulator, packed string, weight int64) {
	if x := toFloat(c.ArgTypes[0], unpack(packed)); isFinite(x) {
		a.addMoments(x, weight)
	} else {
		addCounted(c, a, packed, weight)
	}
}

func (c *Call) fromFloat(x float64) (vector.Value, error) {
	if c.Type.IsFloat() {
		return floatValue(c.Type, x), nil
	}
	if c.Type.IsInteger() {
		x *= 1 + 1e-14 // so that rounding errors do not truncate a whole number
	} else {
		x = math.Round(x * math.Pow10(c.Type.Scale))
	}
	whole, _ := big.NewFloat(x).Int(nil)
	if c.Type.Kind == types.Decimal {
		return c.decimalValue(whole)
	}
	return c.integerValue(whole.Int64(), int64(max(whole.BitLen()-63, 0)))
}
