package parquetfile

import (
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// Decoder stores a value that is not null in a Go variable.
type Decoder func(parquet.Value, reflect.Value) error

// SecondsPerDay converts dates, which are stored as days.
const SecondsPerDay = 24 * 60 * 60

// maxScale bounds the numbers that a damaged footer can ask for.
const maxScale = 1000

// DecoderOf returns the conversion from a column type to a Go type, nil if there is none.
func DecoderOf(column parquet.Type, t reflect.Type) Decoder {
	var logical format.LogicalTypeValue
	if l := column.LogicalType(); l != nil {
		logical = l.Value
	}
	kind, zero, unsigned := column.Kind(), reflect.Zero(t), false
	switch l := logical.(type) {
	case *format.DateType:
		return timeDecoder(t, func(v parquet.Value) time.Time { return time.Unix(signed(v)*SecondsPerDay, 0) })
	case *format.TimestampType:
		tick := int64(l.Unit.Value.Duration())
		perSecond := int64(time.Second) / tick
		return timeDecoder(t, func(v parquet.Value) time.Time {
			return time.Unix(v.Int64()/perSecond, v.Int64()%perSecond*tick)
		})
	case *format.TimeType:
		return when(t == DurationType, func(v parquet.Value, to reflect.Value) {
			to.SetInt(signed(v) * int64(l.Unit.Value.Duration()))
		})
	case *format.DecimalType:
		if l.Scale < 0 || l.Scale > maxScale {
			return nil
		}
		return decimalDecoder(t, int(l.Scale))
	case *format.UUIDType:
		if t.Kind() == reflect.String {
			return when(true, func(v parquet.Value, to reflect.Value) {
				b := v.ByteArray()
				to.SetString(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
			})
		}
	case *format.Float16Type:
		if t.Kind() == reflect.String {
			return nil
		}
	case *format.IntType:
		unsigned = !l.IsSigned
	}
	switch kind {
	case parquet.Boolean:
		return when(t.Kind() == reflect.Bool, func(v parquet.Value, to reflect.Value) { to.SetBool(v.Boolean()) })
	case parquet.Int32, parquet.Int64:
		if zero.CanInt() || zero.CanUint() || zero.CanFloat() {
			return func(v parquet.Value, to reflect.Value) error { return decodeInteger(v, unsigned, to) }
		}
	case parquet.Int96:
		return timeDecoder(t, Int96Time)
	case parquet.Float:
		return when(zero.CanFloat(), func(v parquet.Value, to reflect.Value) { to.SetFloat(float64(v.Float())) })
	case parquet.Double:
		return when(t.Kind() == reflect.Float64, func(v parquet.Value, to reflect.Value) { to.SetFloat(v.Double()) })
	default:
		return bytesDecoder(column, t)
	}
	return nil
}

// InUnits makes of the conversion of a count one of a time.Duration.
func InUnits(count Decoder, unit time.Duration) Decoder {
	return func(v parquet.Value, to reflect.Value) error {
		err := count(v, to)
		n := to.Int()
		to.SetInt(n * int64(unit))
		if err == nil && to.Int()/int64(unit) != n {
			err = fmt.Errorf("%d times %s does not fit time.Duration", n, unit)
		}
		return err
	}
}

// when returns a conversion that cannot fail if the types fit.
func when(fits bool, set func(parquet.Value, reflect.Value)) Decoder {
	if !fits {
		return nil
	}
	return func(v parquet.Value, to reflect.Value) error { set(v, to); return nil }
}

func bytesDecoder(column parquet.Type, t reflect.Type) Decoder {
	switch t.Kind() {
	case reflect.String:
		return when(true, func(v parquet.Value, to reflect.Value) { to.SetString(string(v.ByteArray())) })
	case reflect.Slice:
		return when(true, func(v parquet.Value, to reflect.Value) { to.SetBytes(append([]byte{}, v.ByteArray()...)) })
	}
	if !IsBytes(t) || column.Kind() == parquet.FixedLenByteArray && column.Length() != t.Len() {
		return nil
	}
	return func(v parquet.Value, to reflect.Value) error {
		if n := len(v.ByteArray()); n != t.Len() {
			return fmt.Errorf("%d bytes do not fit %s", n, t)
		}
		copy(to.Bytes(), v.ByteArray())
		return nil
	}
}

func signed(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

func decodeInteger(v parquet.Value, unsigned bool, to reflect.Value) error {
	n := signed(v)
	if unsigned && v.Kind() == parquet.Int32 {
		n = int64(v.Uint32())
	}
	huge := unsigned && n < 0 // above math.MaxInt64
	switch {
	case to.CanInt() && !huge && !to.OverflowInt(n):
		to.SetInt(n)
	case to.CanUint() && (huge || n >= 0) && !to.OverflowUint(uint64(n)):
		to.SetUint(uint64(n))
	case to.Kind() == reflect.Float64 && !huge && math.Abs(float64(n)) < 1<<53:
		to.SetFloat(float64(n))
	case huge:
		return fmt.Errorf("%d does not fit %s", uint64(n), to.Type())
	default:
		return fmt.Errorf("%d does not fit %s", n, to.Type())
	}
	return nil
}

func timeDecoder(t reflect.Type, convert func(parquet.Value) time.Time) Decoder {
	return when(t == TimeType, func(v parquet.Value, to reflect.Value) {
		*to.Addr().Interface().(*time.Time) = convert(v).UTC()
	})
}

// Int96Time reads the timestamps of Spark and Hive: the nanoseconds of a day, and the Julian day.
func Int96Time(v parquet.Value) time.Time {
	const unixEpochDay = 2440588
	n := v.Int96()
	return time.Unix((int64(int32(n[2]))-unixEpochDay)*SecondsPerDay, int64(n[1])<<32|int64(n[0]))
}

// shortUnscaled reads a decimal that is stored in up to 64 bits.
func shortUnscaled(v parquet.Value) (n int64, ok bool) {
	if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
		return signed(v), true
	}
	b := v.ByteArray()
	if len(b) == 0 || len(b) > 8 {
		return 0, false
	}
	n = int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return n, true
}

func decimalText(unscaled int64, scale int) string {
	text, sign := strconv.AppendInt(make([]byte, 0, 32), unscaled, 10), int(uint64(unscaled)>>63)
	for len(text)-sign <= scale {
		text = slices.Insert(text, sign, '0')
	}
	if scale > 0 {
		text = slices.Insert(text, len(text)-scale, '.')
	}
	return string(text)
}

func decimalDecoder(t reflect.Type, scale int) Decoder {
	factor := Pow10(scale)
	fits := t == RatType || t.Kind() == reflect.String || t.Kind() == reflect.Float64
	return when(fits, func(v parquet.Value, to reflect.Value) {
		n, short := shortUnscaled(v)
		if short && t.Kind() == reflect.String {
			to.SetString(decimalText(n, scale))
			return
		}
		unscaled := new(big.Int)
		if short {
			unscaled.SetInt64(n)
		} else if b := v.ByteArray(); unscaled.SetBytes(b).BitLen() == 8*len(b) && len(b) > 0 { // two's complement
			unscaled.Sub(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
		number := new(big.Rat).SetFrac(unscaled, factor)
		switch t.Kind() {
		case reflect.String:
			to.SetString(number.FloatString(scale))
		case reflect.Float64:
			f, _ := number.Float64()
			to.SetFloat(f)
		default:
			to.Set(reflect.ValueOf(number).Elem())
		}
	})
}

// Pow10 returns the factor of a decimal's scale.
func Pow10(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
