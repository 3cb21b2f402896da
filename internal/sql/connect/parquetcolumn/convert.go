package parquetcolumn

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/parquetfile"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// converter converts stored values. It keeps their order, so that it also converts statistics.
type converter struct {
	from   parquetfile.Type
	to     types.Type
	faults []Fault
}

func converts(from parquetfile.Type, to *types.Type) bool {
	integer := from.Physical == parquetfile.Int32 || from.Physical == parquetfile.Int64
	switch from.Logical {
	case parquetfile.Decimal:
		return to.Kind == types.Decimal && from.Scale >= 0 && from.Scale <= types.MaxDecimal && from.Width <= 16
	case parquetfile.Date:
		return (to.Kind == types.Date || to.Kind == types.Timestamp) && from.Physical == parquetfile.Int32
	case parquetfile.Time:
		return to.Kind == types.Time && integer
	case parquetfile.UUID:
		return to.Kind == types.Binary || to.Kind == types.Varbinary
	case parquetfile.Timestamp:
		return to.IsTimestamp()
	case parquetfile.Plain, parquetfile.Text:
	default:
		return false
	}
	switch from.Physical {
	case parquetfile.Boolean:
		return to.Kind == types.Boolean
	case parquetfile.Float:
		return to.IsFloat()
	case parquetfile.Double:
		return to.Kind == types.Double
	case parquetfile.Bytes, parquetfile.FixedBytes:
		return vector.ClassOf(*to) == vector.Strings
	default:
		return integer && (to.IsInteger() || to.Kind == types.Decimal)
	}
}

// Convert returns one value in the plain encoding as t, unless it does not fit.
func Convert(from parquetfile.Type, plain []byte, t types.Type) (_ vector.Value, ok bool) {
	if from.Width = len(plain); !converts(from, &t) {
		return vector.Value{}, false
	}
	c, v := converter{from: from, to: t}, vector.New(t)
	c.load(&v, &parquetfile.Values{Data: plain, Width: len(plain), Offsets: []uint32{0, 0}}, 0, []int32{0})
	return v.Get(0), len(c.faults) == 0
}

func (c *converter) misfit(index int, value any) {
	c.faults = append(c.faults, Fault{index, fmt.Errorf("%v does not fit %s", value, c.to.WithNotNull(false))})
}

// load appends the values at base+picks[i].
func (c *converter) load(v *vector.Vector, from *parquetfile.Values, base int, picks []int32) {
	start := v.Len()
	switch {
	case len(picks) == 0:
	case v.Class == vector.Strings:
		v.Strs = appendStrings(v.Strs, from, base, picks)
	case v.Class == vector.Floats:
		v.Floats = appendFloats(v.Floats, from, base, picks)
	case c.to.Kind == types.Boolean:
		for _, pick := range picks {
			v.Ints = append(v.Ints, int64(from.Bit(base+int(pick))))
		}
	case c.to.Kind == types.Decimal:
		c.loadDecimals(v, from, base, picks)
	case c.from.Physical == parquetfile.Int96:
		c.loadInt96(v, from, base, picks)
	case c.to.IsTimestamp(), c.to.Kind == types.Time:
		v.Ints = appendIntegers(v.Ints, from, base, picks)
		c.toMicros(v.Ints, start)
	default:
		v.Ints = appendIntegers(v.Ints, from, base, picks)
		c.checkIntegers(v.Ints, start)
	}
}

func appendIntegers(dst []int64, from *parquetfile.Values, base int, picks []int32) []int64 {
	dst, added := extend(dst, len(picks))
	data := slices.Clip(from.Data)
	if from.Width == 4 {
		for i, pick := range picks[:len(added)] {
			at := 4 * (base + int(pick))
			added[i] = int64(int32(binary.LittleEndian.Uint32(data[at : at+4])))
		}
		return dst
	}
	for i, pick := range picks[:len(added)] {
		at := 8 * (base + int(pick))
		added[i] = int64(binary.LittleEndian.Uint64(data[at : at+8]))
	}
	return dst
}

func appendFloats(dst []float64, from *parquetfile.Values, base int, picks []int32) []float64 {
	dst, added := extend(dst, len(picks))
	data := slices.Clip(from.Data)
	if from.Width == 4 {
		for i, pick := range picks[:len(added)] {
			at := 4 * (base + int(pick))
			added[i] = float64(math.Float32frombits(binary.LittleEndian.Uint32(data[at : at+4])))
		}
		return dst
	}
	for i, pick := range picks[:len(added)] {
		at := 8 * (base + int(pick))
		added[i] = math.Float64frombits(binary.LittleEndian.Uint64(data[at : at+8]))
	}
	return dst
}

// appendStrings copies the values into one allocation, since the page's memory is used again.
func appendStrings(dst []string, from *parquetfile.Values, base int, picks []int32) []string {
	dst, added := extend(dst, len(picks))
	first := base + int(picks[0])
	if from.Width == 0 && isSeries(picks) {
		offsets := from.Offsets[first : first+len(picks)+1 : len(from.Offsets)]
		all := string(from.Data[offsets[0]:offsets[len(picks)]])
		for i := range added {
			added[i] = all[offsets[i]+from.Gap-offsets[0] : offsets[i+1]-offsets[0]]
		}
		return dst
	}
	size := 0
	for i, pick := range picks {
		added[i] = rawmem.String(from.Bytes(base + int(pick)))
		size += len(added[i])
	}
	var all strings.Builder
	all.Grow(size)
	for i, s := range added {
		all.WriteString(s)
		added[i] = all.String()[all.Len()-len(s):]
	}
	return dst
}

// isSeries reports whether each pick is one more than the last. Strings have no faults, so picks ascend.
func isSeries(picks []int32) bool { return int(picks[len(picks)-1]-picks[0]) == len(picks)-1 }

func (c *converter) checkIntegers(values []int64, start int) {
	bits := [...]int{types.TinyInt: 8, types.SmallInt: 16, types.Int: 32, types.BigInt: 64, types.Date: 32}[c.to.Kind]
	if !c.from.Unsigned && 8*c.from.Width <= bits {
		return
	}
	for i := start; i < len(values); i++ {
		if c.from.Unsigned && c.from.Width == 4 {
			values[i] = int64(uint32(values[i]))
		}
		if n := values[i]; c.from.Unsigned && n < 0 {
			c.faults = append(c.faults, Fault{i, fmt.Errorf("the unsigned %d does not fit %s: declare the column as "+
				"DECIMAL(20, 0)", uint64(n), c.to.WithNotNull(false))})
		} else if n<<(64-bits)>>(64-bits) != n {
			c.misfit(i, n)
		}
	}
}

func (c *converter) toMicros(values []int64, start int) {
	unit, factor := " ms", int64(1000)
	if c.from.Logical == parquetfile.Date {
		unit, factor = " days", calendar.Day
	}
	for i := start; i < len(values) && (c.from.Unit != time.Microsecond || factor == calendar.Day); i++ {
		switch n := values[i]; {
		case c.from.Unit == time.Nanosecond:
			values[i] = calendar.FloorDiv(n, 1000)
		case n > math.MaxInt64/factor || n < math.MinInt64/factor:
			c.misfit(i, fmt.Sprint(n, unit))
		default:
			values[i] = n * factor
		}
	}
	for i := start; i < len(values) && c.to.Kind == types.Time; i++ {
		if values[i] < 0 || values[i] >= calendar.Day {
			c.faults = append(c.faults, Fault{i, fmt.Errorf("%d µs is no time of day", values[i])})
			values[i] = 0
		}
	}
	if tick := calendar.Tick(c.to.Precision); tick > max(c.from.Unit.Microseconds(), 1) {
		for i := start; i < len(values); i++ {
			if values[i] < math.MinInt64+tick {
				c.misfit(i, fmt.Sprint(values[i], " µs"))
			}
			values[i] -= calendar.FloorMod(values[i], tick)
		}
	}
}

// loadInt96 reads the timestamps of Spark and Hive: the nanoseconds of a day, and the Julian day.
func (c *converter) loadInt96(v *vector.Vector, from *parquetfile.Values, base int, picks []int32) {
	const unixEpochDay, maxDays = 2440588, math.MaxInt64 / calendar.Day / 2
	for _, pick := range picks {
		b := from.Bytes(base + int(pick))
		nanos := int64(binary.LittleEndian.Uint64(b))
		days := int64(int32(binary.LittleEndian.Uint32(b[8:]))) - unixEpochDay
		if days > maxDays || days < -maxDays {
			c.misfit(len(v.Ints), fmt.Sprint("day ", days))
		}
		v.Ints = append(v.Ints, calendar.Truncate(days*calendar.Day+calendar.FloorDiv(nanos, 1000), c.to.Precision))
	}
}

func (c *converter) loadDecimals(v *vector.Vector, from *parquetfile.Values, base int, picks []int32) {
	integers := c.from.Physical == parquetfile.Int32 || c.from.Physical == parquetfile.Int64
	same := c.from.Logical == parquetfile.Decimal && c.from.Scale == c.to.Scale && c.from.Precision <= c.to.Precision
	if integers && same && v.Class == vector.Ints {
		v.Ints = appendIntegers(v.Ints, from, base, picks)
		return
	}
	for _, pick := range picks {
		stored, ok := unscaled(from.Bytes(base+int(pick)), integers)
		if c.from.Unsigned && integers {
			stored = decimal.Int128{Lo: int64(uint64(stored.Lo) << (64 - 8*c.from.Width) >> (64 - 8*c.from.Width))}
		}
		x := stored
		if !same && ok {
			x, ok = decimal.Shift(stored, c.to.Scale-c.from.Scale, decimal.HalfUp)
			ok = ok && x.Fits(c.to.Precision)
		}
		if !ok {
			c.misfit(len(v.Ints), string(decimal.Append(nil, stored, c.from.Scale)))
		}
		v.Ints = append(v.Ints, x.Lo)
		if v.Class == vector.Wide {
			v.High = append(v.High, x.Hi)
		}
	}
}

// unscaled reads an integer, or bytes in big-endian two's complement. It is not ok beyond 128 bits.
func unscaled(b []byte, integer bool) (x decimal.Int128, ok bool) {
	switch {
	case integer && len(b) == 4:
		return decimal.FromInt(int64(int32(binary.LittleEndian.Uint32(b)))), true
	case integer:
		return decimal.FromInt(int64(binary.LittleEndian.Uint64(b))), true
	case len(b) > 0:
		x = decimal.FromInt(int64(int8(b[0])) >> 8)
	}
	for _, next := range b {
		if x.Hi<<8>>8 != x.Hi {
			return x, false
		}
		x.Hi, x.Lo = x.Hi<<8|int64(uint64(x.Lo)>>56), x.Lo<<8|int64(next)
	}
	return x, true
}
