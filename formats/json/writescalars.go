package json

import (
	"math"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

var scalarWriters = map[reflect.Kind]writeFunc{
	reflect.Bool: func(_ *writer, dst []byte, p rawmem.Pointer) []byte {
		return strconv.AppendBool(dst, *(*bool)(p))
	},
	reflect.String:  func(_ *writer, dst []byte, p rawmem.Pointer) []byte { return appendString(dst, *(*string)(p)) },
	reflect.Float64: func(w *writer, dst []byte, p rawmem.Pointer) []byte { return w.float(dst, *(*float64)(p), 64) },
	reflect.Float32: func(w *writer, dst []byte, p rawmem.Pointer) []byte {
		return w.float(dst, float64(*(*float32)(p)), 32)
	},
	reflect.Int: writeInt[int], reflect.Int8: writeInt[int8], reflect.Int16: writeInt[int16],
	reflect.Int32: writeInt[int32], reflect.Int64: writeInt[int64],
	reflect.Uint: writeUint[uint], reflect.Uint8: writeUint[uint8], reflect.Uint16: writeUint[uint16],
	reflect.Uint32: writeUint[uint32], reflect.Uint64: writeUint[uint64], reflect.Uintptr: writeUint[uintptr],
}

func writeInt[T int | int8 | int16 | int32 | int64](_ *writer, dst []byte, p rawmem.Pointer) []byte {
	return appendInt(dst, int64(*(*T)(p)))
}

func writeUint[T uint | uint8 | uint16 | uint32 | uint64 | uintptr](_ *writer, dst []byte, p rawmem.Pointer) []byte {
	return appendUint(dst, uint64(*(*T)(p)))
}

func writeTime(w *writer, dst []byte, p rawmem.Pointer) []byte {
	out, err := (*time.Time)(p).AppendText(append(dst, '"'))
	if err != nil {
		w.failed = true
		return dst
	}
	return append(out, '"')
}

func (w *writer) float(dst []byte, f float64, bits int) []byte {
	magnitude := math.Abs(f)
	// No two decimals of up to 15 digits have the same float64, so one that gives f is its shortest form.
	if n := int64(magnitude*1000 + 0.5); bits == 64 && magnitude < 1e11 && float64(n)/1000 == magnitude {
		if math.Signbit(f) {
			dst = append(dst, '-')
		}
		dst = appendUint(dst, uint64(n/1000))
		if n%1000 == 0 {
			return dst
		}
		for dst = append(dst, '.', '0'+byte(n/100%10), '0'+byte(n/10%10), '0'+byte(n%10)); dst[len(dst)-1] == '0'; {
			dst = dst[:len(dst)-1]
		}
		return dst
	}
	if f == 0 || magnitude > 1e-5 && magnitude < 1e20 {
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	var v any = f // near or beyond the magnitudes at which encoding/json uses an exponent
	if bits == 32 {
		v = float32(f)
	}
	dst, _ = w.standard(dst, v) // it sets failed
	return dst
}

func appendString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	if quoted, ok := jsonscan.AppendShort(dst, s); ok {
		return quoted
	}
	dst = append(dst, '"')
	for {
		end := jsonscan.VerbatimEnd(s)
		dst = append(dst, s[:end]...)
		if end == len(s) {
			return append(dst, '"')
		}
		r, size := utf8.DecodeRuneInString(s[end:])
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r >= '\b' && r <= '\r' && r != '\v':
			dst = append(dst, '\\', "btn fr"[r-'\b'])
		case r == utf8.RuneError:
			dst = utf8.AppendRune(dst, r)
		default:
			dst = append(dst, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
		}
		s = s[end+size:]
	}
}
