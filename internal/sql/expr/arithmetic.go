package expr

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func arithmetic() family {
	op := func(name, params, usage, doc string) function {
		return function{
			name: name, params: params, usage: usage, doc: doc, flags: operator,
			typing: typeArithmetic, kernel: arithmeticKernel, bind: bindTimeArithmetic, fails: arithmeticCanFail,
			depends: onOverflowIf(func(e *Expr) bool { return e.Name != "%" && arithmeticCanFail(e) }),
		}
	}
	return family{
		"Arithmetic", "Integers wrap around, and a DECIMAL that does not fit is NULL; both count as overflows.",
		append([]function{
			op("+", "a:any b:any?", "a + b", "Integer division truncates. Division by zero is an error, except for "+
				"FLOAT and DOUBLE. An interval can be added to or subtracted from a time or an interval, and "+
				"multiplied or divided by a number. For the difference of two times, use TIMESTAMPDIFF."),
			op("-", "a:any b:any?", "a - b; -a", ""),
			op("*", "a:any b:any", "a * b", ""),
			op("/", "a:any b:any", "a / b", ""),
			op("%", "a:number b:number", "a % b", "The remainder, with the sign of a."),
			{name: "MOD", params: "a:number b:number", typing: func(s Settings, e *Expr) error {
				return e.become(s, "%", e.Args...)
			}},
		}, mathFunctions()...),
	}
}

func typeArithmetic(s Settings, e *Expr) error {
	if len(e.Args) == 1 {
		return typeSign(s, e)
	}
	for i, arg := range e.Args {
		switch other := e.Args[1-i].Type; {
		case arg.Type.Kind != types.Null:
		case isTemporal(other):
			e.Args[i] = Literal(types.Of(types.IntervalDayTime), null)
		case other.IsNumeric() || isInterval(other) && e.isAdditive():
			e.Args[i] = Literal(other, null)
		default:
			e.Args[i] = Literal(integer, null)
		}
	}
	a, b := e.Args[0].Type, e.Args[1].Type
	switch {
	case !a.IsNumeric() || !b.IsNumeric():
		return typeTimeArithmetic(s, e)
	case a.IsFloat() || b.IsFloat():
		return common(s, e)
	case e.Name == "%" && a.Scale == 0 && b.Scale == 0:
		e.setType(b)
	case a.IsInteger() && b.IsInteger():
		e.setType(types.Of(max(a.Kind, b.Kind)))
	default:
		whole, scale := decimalDigits(e.Name, a, b)
		if whole+scale > types.MaxDecimal {
			scale = max(types.MaxDecimal-whole, min(scale, 6))
		}
		e.setType(types.DecimalOf(min(whole+scale, types.MaxDecimal), scale))
	}
	return nil
}

func (e *Expr) isAdditive() bool { return e.Name == "+" || e.Name == "-" }

// decimalDigits returns the digits of a result before and after the point, before they are limited to 38.
func decimalDigits(op string, a, b types.Type) (whole, scale int) {
	switch op {
	case "*":
		return wholeDigits(a) + wholeDigits(b) + 1, a.Scale + b.Scale
	case "/":
		return wholeDigits(a) + b.Scale, max(6, a.Scale+wholeDigits(b)+b.Scale+1)
	case "%":
		return min(wholeDigits(a), wholeDigits(b)), max(a.Scale, b.Scale)
	}
	return max(wholeDigits(a), wholeDigits(b)) + 1, max(a.Scale, b.Scale)
}

func typeSign(s Settings, e *Expr) error {
	if e.Args[0].Type.Kind == types.Null {
		e.Args[0] = Literal(integer, null)
	}
	if t := e.Args[0].Type; !t.IsNumeric() && !isInterval(t) {
		return e.mismatch()
	}
	if e.Name == "+" {
		*e = *e.Args[0]
		return nil
	}
	return likeFirst(s, e)
}

// typeTimeArithmetic puts the operand that gives the result its type first.
func typeTimeArithmetic(s Settings, e *Expr) error {
	a, b := e.Args[0].Type, e.Args[1].Type
	switch {
	case e.Name == "+" && isInterval(a) && isTemporal(b), e.Name == "*" && a.IsNumeric() && isInterval(b):
		return e.become(s, e.Name, e.Args[1], e.Args[0])
	case !e.isAdditive() && isInterval(a) && b.IsNumeric():
		if !b.IsInteger() {
			e.Args[1] = coerce(s, e.Args[1], double)
		}
	case e.Name == "-" && isTemporal(a) && isTemporal(b):
		return fmt.Errorf("%w; for a - b in seconds, write TIMESTAMPDIFF(SECOND, b, a)", e.mismatch())
	case !e.isAdditive() || !isInterval(b) || !isTemporal(a) && a.Kind != b.Kind,
		a.Kind == types.Time && b.Kind == types.IntervalMonths:
		return e.mismatch()
	}
	return likeFirst(s, e)
}

func arithmeticCanFail(e *Expr) bool {
	last := e.Args[len(e.Args)-1]
	switch {
	case e.Type.IsFloat() || isTemporal(e.Type):
		return false
	case e.Name == "/" || e.Name == "%":
		if !isLiteral(last) || last.Value.Int == 0 || last.Value.Int == -1 {
			return true
		}
		return e.Name == "/" && e.Type.Precision == types.MaxDecimal
	}
	return e.Type.Kind != types.Decimal || e.Type.Precision == types.MaxDecimal
}

func arithmeticKernel(c *call) kernel {
	switch a, b := c.Args[0].Type, c.Args[len(c.Args)-1].Type; {
	case len(c.Args) == 1:
		return c.byRow(negate)
	case c.Type.IsFloat():
		return floatKernel(c.Name[0], c.Type.Kind == types.Float)
	case a.Kind == types.Decimal || b.Kind == types.Decimal:
		return decimalKernel(c)
	case c.Type.IsInteger() && c.Name == "%":
		return c.remainders
	case c.Type.IsInteger(), isInterval(a) && !b.IsFloat():
		return c.integers
	case a.IsTimestamp() && b.Kind == types.IntervalDayTime:
		sign := 1 - 2*bit(c.Name == "-")
		return func(in []*vector.Vector, out *vector.Vector) {
			for i, x := range in[0].Ints {
				out.Ints[i] = x + sign*in[1].Ints[i]
			}
		}
	}
	return nil
}

func negate(c *call, a []value) value {
	class := vector.ClassOf(c.Type)
	if class == vector.Floats {
		return value{Float: -a[0].Float}
	}
	x := decimal.Neg(decimal.Of(class, a[0]))
	if c.Type.Kind == types.Decimal {
		return x.Value(class)
	}
	return c.narrow(x, c.Type)
}

func floatKernel(op byte, single bool) kernel {
	return func(in []*vector.Vector, out *vector.Vector) {
		result := out.Floats
		a, b := in[0].Floats[:len(result)], in[1].Floats[:len(result)]
		switch op {
		case '+':
			for i := range result {
				result[i] = a[i] + b[i]
			}
		case '-':
			for i := range result {
				result[i] = a[i] - b[i]
			}
		case '*':
			for i := range result {
				result[i] = a[i] * b[i]
			}
		case '/':
			for i := range result {
				result[i] = a[i] / b[i]
			}
		default:
			for i := range result {
				result[i] = math.Mod(a[i], b[i])
			}
		}
		if single {
			for i, x := range result {
				result[i] = float64(float32(x))
			}
		}
	}
}

// integers computes +, -, * and /. It looks for overflows row by row only if the batch may have one.
func (c *call) integers(in []*vector.Vector, out *vector.Vector) {
	op, spare, result := c.Name[0], spareBits(c.Type)&63, out.Ints
	a, b := in[0].Ints[:len(result)], in[1].Ints[:len(result)]
	if op != '/' && uncheckedIntegers(op, result, a, b) && fitBits(result, 64-spare) {
		return
	}
	store := func(i int, x int64, overflowed bool) {
		if result[i] = x << spare >> spare; (overflowed || result[i] != x) && c.reach(i) {
			c.overflow()
		}
	}
	for i := range result {
		switch {
		case op == '+':
			x := a[i] + b[i]
			store(i, x, (a[i]^x)&(b[i]^x) < 0)
		case op == '-':
			x := a[i] - b[i]
			store(i, x, (a[i]^b[i])&(a[i]^x) < 0)
		case op == '*':
			x := decimal.Mul64(a[i], b[i])
			store(i, x.Lo, !x.IsInt64())
		case b[i] != 0:
			store(i, a[i]/b[i], b[i] == -1 && a[i] == math.MinInt64)
		case c.reach(i):
			c.fail(errDivisionByZero)
		}
	}
}

// uncheckedIntegers computes +, - or *, and reports whether it is sure that no result has overflowed 64 bits.
func uncheckedIntegers(op byte, result, a, b []int64) bool {
	var signs int64
	a, b = a[:len(result)], b[:len(result)]
	switch op {
	case '+':
		for i, x := range a {
			y := b[i]
			result[i], signs = x+y, signs|(x^(x+y))&(y^(x+y))
		}
	case '-':
		for i, x := range a {
			y := b[i]
			result[i], signs = x-y, signs|(x^y)&(x^(x-y))
		}
	default:
		var first, second int64 // the bits of their magnitudes
		for i, x := range a {
			y := b[i]
			result[i], first, second = x*y, first|(x^x>>63), second|(y^y>>63)
		}
		return bits.Len64(uint64(first))+bits.Len64(uint64(second)) < 63
	}
	return signs >= 0
}

// fitBits reports whether all values are signed integers of so many bits.
func fitBits(values []int64, width uint) bool {
	if width == 64 {
		return true
	}
	var all uint64
	half := int64(1) << (width - 1)
	for _, x := range values {
		all |= uint64(x + half)
	}
	return all>>width == 0
}

func (c *call) remainders(in []*vector.Vector, out *vector.Vector) {
	a := in[0].Ints
	for i, b := range in[1].Ints {
		switch {
		case b == 0:
			if c.reach(i) {
				c.fail(errDivisionByZero)
			}
		case uint64(a[i]|b) <= math.MaxUint32: // several times faster on many processors
			out.Ints[i] = int64(uint32(a[i]) % uint32(b))
		default:
			out.Ints[i] = a[i] % b
		}
	}
}

func decimalAt(v *vector.Vector, i int) decimal.Int128 {
	if v.Class == vector.Wide {
		return decimal.Int128{Lo: v.Ints[i], Hi: v.High[i]}
	}
	return decimal.FromInt(v.Ints[i])
}

func setDecimal(v *vector.Vector, i int, x decimal.Int128) {
	v.Ints[i] = x.Lo
	if v.Class == vector.Wide {
		v.High[i] = x.Hi
	}
}

// decimalKernel takes integers and DECIMALs of any scales as they are, without casts.
func decimalKernel(c *call) kernel {
	if k := shortDecimalKernel(c); k != nil {
		return k
	}
	op, sa, sb, scale := c.Name[0], c.Args[0].Type.Scale, c.Args[1].Type.Scale, c.Type.Scale
	precision := wholeDigits(c.Type) + scale
	return func(in []*vector.Vector, out *vector.Vector) {
		for i := range out.Ints {
			if !c.reach(i) {
				continue
			}
			x, y, ok := decimalAt(in[0], i), decimalAt(in[1], i), true
			switch {
			case op == '+':
				x, ok = decimal.Sum(x, sa, y, sb, scale)
			case op == '-':
				x, ok = decimal.Sum(x, sa, decimal.Neg(y), sb, scale)
			case op == '*':
				x, ok = decimal.Product(x, y, sa+sb-scale)
			case y == decimal.Int128{}:
				c.fail(errDivisionByZero)
				return
			case op == '/':
				x, ok = decimal.Quotient(x, y, scale-sa+sb)
			default:
				x = decimal.Remainder(x, sa, y, sb)
			}
			setDecimal(out, i, x)
			if !ok || !x.Fits(precision) {
				c.overflow()
				setNull(out, i)
			}
		}
	}
}

// shortDecimalKernel has loops for 64-bit operands, whose sums and products need neither rounding nor checks.
func shortDecimalKernel(c *call) kernel {
	a, b := c.Args[0].Type, c.Args[1].Type
	switch whole, scale := decimalDigits(c.Name, a, b); {
	case vector.ClassOf(a) != vector.Ints || vector.ClassOf(b) != vector.Ints || whole+scale > types.MaxDecimal:
		return nil
	case c.Name == "*":
		return func(in []*vector.Vector, out *vector.Vector) {
			y := in[1].Ints
			for i, x := range in[0].Ints {
				setDecimal(out, i, decimal.Mul64(x, y[i]))
			}
		}
	case c.isAdditive():
		fx, fy := decimal.Pow10(scale-a.Scale).Lo, decimal.Pow10(scale-b.Scale).Lo*(1-2*bit(c.Name == "-"))
		return func(in []*vector.Vector, out *vector.Vector) {
			y := in[1].Ints
			for i, x := range in[0].Ints {
				sum, _ := decimal.Add(decimal.Mul64(x, fx), decimal.Mul64(y[i], fy))
				setDecimal(out, i, sum)
			}
		}
	}
	return nil
}

func bindTimeArithmetic(c *call) scalar {
	sign, kind := 1-2*bit(c.Name == "-"), c.Type.Kind
	return func(c *call, a []value) value {
		x, amount := a[0].Int, sign*a[1].Int
		switch {
		case c.Name == "*":
			return c.truncate(float64(x)*a[1].Float, c.Type)
		case c.Name == "/" && a[1].Float == 0:
			return c.fail(errDivisionByZero)
		case c.Name == "/":
			return c.truncate(float64(x)/a[1].Float, c.Type)
		case c.Args[1].Type.Kind == types.IntervalDayTime && kind == types.Date:
			return value{Int: x + amount/calendar.Day}
		case c.Args[1].Type.Kind == types.IntervalDayTime:
			return value{Int: calendar.FloorMod(x+amount, calendar.Day)}
		case kind == types.Date:
			return value{Int: calendar.AddMonths(x*calendar.Day, amount) / calendar.Day}
		}
		// Like Flink, this counts the months of a TIMESTAMP_LTZ in UTC.
		return value{Int: calendar.AddMonths(x, amount)}
	}
}
