package vector

import (
	"cmp"
	"encoding/binary"
	"math"
	"strings"
)

// Compare orders two values of one class. NULL comes first and NaN last. Nested values compare element by element.
func Compare(c Class, a, b Value) int {
	switch {
	case a.Null && b.Null:
		return 0
	case a.Null:
		return -1
	case b.Null:
		return 1
	}
	switch c {
	case Ints:
		return cmp.Compare(a.Int, b.Int)
	case Wide:
		return cmp.Or(cmp.Compare(a.High, b.High), cmp.Compare(uint64(a.Int), uint64(b.Int)))
	case Floats:
		return -cmp.Compare(-a.Float, -b.Float)
	case Strings:
		return strings.Compare(a.Str, b.Str)
	default:
		return ComparePacked(a.Str, b.Str)
	}
}

// ComparePacked is Compare for two sequences of packed values of the same types.
func ComparePacked(a, b string) int {
	for a != "" && b != "" {
		c := Class(a[0] - 1)
		var x, y Value
		x, a = Unpack(a)
		y, b = Unpack(b)
		if order := Compare(c, x, y); order != 0 {
			return order
		}
	}
	return cmp.Compare(len(a), len(b))
}

// AppendSortKey appends bytes whose order is that of Compare, or its reverse. No key is a prefix of another.
func AppendSortKey(dst []byte, c Class, x Value, descending, nullsLast bool) []byte {
	switch {
	case x.Null && nullsLast:
		return append(dst, 2)
	case x.Null:
		return append(dst, 0)
	}
	dst = append(dst, 1)
	start := len(dst)
	const sign = 1 << 63
	switch c {
	case Ints:
		if descending {
			x.Int = ^x.Int
		}
		return binary.BigEndian.AppendUint64(dst, uint64(x.Int)^sign)
	case Wide:
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(x.High)^sign), uint64(x.Int))
	case Floats:
		bits := math.Float64bits(x.Float)
		switch {
		case math.IsNaN(x.Float):
			bits = math.MaxUint64
		case x.Float < 0:
			bits = ^bits
		default:
			bits |= sign
		}
		dst = binary.BigEndian.AppendUint64(dst, bits)
	case Strings:
		for i := range len(x.Str) {
			dst = append(dst, x.Str[i])
			if x.Str[i] == 0 {
				dst = append(dst, 1)
			}
		}
		dst = append(dst, 0, 0)
	default:
		for rest := x.Str; rest != ""; {
			class := Class(rest[0] - 1)
			var element Value
			element, rest = Unpack(rest)
			dst = AppendSortKey(append(dst, 1), class, element, false, false)
		}
		dst = append(dst, 0)
	}
	if descending {
		for i := start; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}
