package codec

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

var powersOfTen = [...]int64{
	1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18,
}

// ParseScalar reads a value that is not nested, as CSV cells, JSON strings and partition directories spell it.
func ParseScalar(t *types.Type, text string, x *vector.Value) error {
	if t.Kind == types.Varchar || t.Kind == types.Char { // IsText would copy the type
		*x = vector.Value{Str: text}
		return nil
	}
	if text != "" && (text[0] <= ' ' || text[len(text)-1] <= ' ') {
		text = strings.TrimSpace(text)
	}
	*x = vector.Value{}
	ok := false
	switch t.Kind {
	case types.Boolean:
		ok = strings.EqualFold(text, "false")
		if strings.EqualFold(text, "true") {
			x.Int, ok = 1, true
		}
	case types.TinyInt, types.SmallInt, types.Int, types.BigInt, types.IntervalMonths:
		x.Int, ok = parseInt(text)
		ok = ok && fits(t.Kind, x.Int)
	case types.IntervalDayTime:
		x.Int, ok = parseInt(text)
		x.Int, ok = x.Int*1000, ok && x.Int*1000/1000 == x.Int
	case types.Float, types.Double:
		x.Float, ok = parseFloat(text, t.Kind)
	case types.Decimal:
		*x, ok = parseDecimal(text, t)
	case types.Binary, types.Varbinary:
		b, err := base64.StdEncoding.DecodeString(text)
		x.Str, ok = string(b), err == nil
	case types.Date:
		x.Int, ok = parseDate(text)
	case types.Time:
		var rest string
		x.Int, rest, ok = parseClock(text, t.Precision)
		ok = ok && rest == ""
	case types.Timestamp, types.TimestampLTZ:
		x.Int, ok = parseTimestamp(text, t)
	default:
	}
	if ok {
		return nil
	}
	return mismatch(t, text)
}

// mismatchError says that a text is no value of a type.
type mismatchError struct {
	error
	kind types.Kind
	text string
}

func mismatch(t *types.Type, text string) error {
	want := map[types.Kind]string{
		types.Date: "2024-01-31", types.Time: "23:59:59", types.Timestamp: "2024-01-31 23:59:59.999",
		types.TimestampLTZ: "2024-01-31 23:59:59.999Z", types.Binary: "Base64", types.Varbinary: "Base64",
	}[t.Kind]
	if want != "" {
		want = "; the form is " + want
	}
	return mismatchError{fmt.Errorf("%s is no %s%s", quote(text), t.WithNotNull(false), want), t.Kind, text}
}

func fits(k types.Kind, n int64) bool {
	switch k {
	case types.TinyInt:
		return n == int64(int8(n))
	case types.SmallInt:
		return n == int64(int16(n))
	case types.Int, types.IntervalMonths:
		return n == int64(int32(n))
	default:
		return true
	}
}

// digits reads the digits from s[i] on. The number is right for up to 18 of them.
func digits(s string, i int) (n int64, end int) {
	u, end := swar.Digits(s, i)
	return int64(u), end
}

func parseInt(text string) (int64, bool) {
	if n, end := digits(text, 0); end == len(text) && end > 0 && end <= types.MaxShortDecimal {
		return n, true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

func parseFloat(text string, k types.Kind) (float64, bool) {
	if f, end := swar.Float(text, 0); k == types.Double && end == len(text) && end > 0 {
		return f, true
	}
	x, err := display.Parse(types.Of(k), text, nil)
	return x.Float, err == nil
}

func parseDecimal(text string, t *types.Type) (vector.Value, bool) {
	n, ok := swar.Decimal(text, t.Precision, t.Scale)
	if !ok {
		x, err := display.Parse(*t, text, nil)
		return x, err == nil && !x.Null
	}
	x := vector.Value{Int: n}
	if t.Precision > types.MaxShortDecimal {
		x.High = x.Int >> 63
	}
	return x, true
}

// appendScalar appends the text that ParseScalar reads. separator is the byte between date and time.
func appendScalar(dst []byte, t *types.Type, x vector.Value, separator byte) []byte {
	switch t.Kind {
	case types.Char, types.Varchar:
		return append(dst, x.Str...)
	case types.Boolean:
		return strconv.AppendBool(dst, x.Int != 0)
	case types.TinyInt, types.SmallInt, types.Int, types.BigInt, types.IntervalMonths:
		return strconv.AppendInt(dst, x.Int, 10)
	case types.IntervalDayTime:
		return strconv.AppendInt(dst, x.Int/1000, 10)
	case types.Binary, types.Varbinary:
		return base64.StdEncoding.AppendEncode(dst, []byte(x.Str))
	case types.Date:
		return appendDate(dst, x.Int)
	case types.Time:
		return appendClock(dst, x.Int)
	case types.Timestamp:
		return appendTimestamp(dst, x.Int, separator)
	case types.TimestampLTZ:
		return append(appendTimestamp(dst, x.Int, separator), 'Z')
	default:
		return display.Append(dst, *t, x, nil)
	}
}

// AppendScalar appends the text that ParseScalar reads.
func AppendScalar(dst []byte, t *types.Type, x vector.Value) []byte {
	return appendScalar(dst, t, x, ' ')
}

// appendShortDecimal appends a DECIMAL as Java's BigDecimal prints it without trailing zeros: 10.5, 1.2E+3 or 1E-7.
func appendShortDecimal(dst []byte, t *types.Type, x vector.Value) []byte {
	start := len(dst)
	if dst = AppendScalar(dst, t, x); dst[start] == '-' {
		start++
	}
	if t.Scale > 0 {
		dst = bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte("."))
	}
	var digits []byte
	var exponent int
	switch number := dst[start:]; {
	case bytes.HasPrefix(number, []byte("0.000000")):
		digits = bytes.TrimLeft(number, "0.")
		exponent = len(digits) + 1 - len(number)
	case len(number) > 1 && number[len(number)-1] == '0':
		digits, exponent = bytes.TrimRight(number, "0"), len(number)-1
	default:
		return dst
	}
	dst = append(dst[:start], digits...)
	if len(digits) > 1 {
		dst = slices.Insert(dst, start+1, '.')
	}
	dst = append(dst, 'E')
	if exponent > 0 {
		dst = append(dst, '+')
	}
	return strconv.AppendInt(dst, int64(exponent), 10)
}

func isFinite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// WithoutZeroFraction returns a decimal number as an integer, if it is one.
func WithoutZeroFraction(number string) string {
	if whole, fraction, _ := strings.Cut(number, "."); strings.Trim(fraction, "0") == "" {
		return whole
	}
	return number
}
