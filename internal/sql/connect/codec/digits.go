package codec

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// eightDigits returns the decimal digits of n < 1e8 as the bytes of a word, the first digit lowest. Each step divides
// all parts of the word at once, by a multiplication and a shift.
func eightDigits(n uint64) uint64 {
	w := n/10000 | n%10000<<32
	hundreds := w * 10486 >> 20 & 0x0000007f0000007f
	w = (w-100*hundreds)<<16 | hundreds
	tens := w * 103 >> 10 & 0x000f000f000f000f
	return (w-10*tens)<<8 | tens
}

// appendDigits appends the first n digits of a word.
func appendDigits(dst []byte, digits uint64, n int) []byte {
	return binary.LittleEndian.AppendUint64(dst, digits|'0'*swar.Ones)[:len(dst)+n]
}

// appendFraction appends the point and the decimals of n / 1e8. It leaves out trailing zeros after the first decimal.
func appendFraction(dst []byte, n uint64) []byte {
	decimals := eightDigits(n)
	return appendDigits(append(dst, '.'), decimals, 8-bits.LeadingZeros64(decimals|1)/8)
}

// appendInt is a faster strconv.AppendInt.
func appendInt(dst []byte, n int64) []byte {
	switch u := uint64(n); {
	case u < 1e8:
		digits := eightDigits(u)
		zeros := swar.First(digits | 1<<56) // but not the last
		return appendDigits(dst, digits>>(8*uint(zeros)&63), 8-zeros)
	case u < 1e16:
		return appendDigits(appendInt(dst, int64(u/1e8)), eightDigits(u%1e8), 8)
	}
	return strconv.AppendInt(dst, n, 10)
}

// isSmallDecimal reports whether a DECIMAL is an int64 without a sign, of which one to eight digits are decimals.
func isSmallDecimal(v *vector.Vector, row, scale int) bool {
	return scale >= 1 && scale <= 8 && v.Ints[row] >= 0 && (v.Class != vector.Wide || v.High[row] == 0)
}

func appendSmallDecimal(dst []byte, unscaled uint64, scale int) []byte {
	unit := swar.PowersOfTen[scale]
	dst = append(appendInt(dst, int64(unscaled/unit)), '.')
	return appendDigits(dst, eightDigits(unscaled%unit)>>(64-8*scale), scale)
}

// appendDouble is display.AppendFloat, but faster for a number with few decimals. No two texts of up to 15 digits are
// the same DOUBLE, so one that gives f is also the shortest.
func appendDouble(dst []byte, f float64) []byte {
	const unit = 100_000_000
	size := math.Abs(f)
	if size >= 1e-3 && size < 1e7 {
		if n := int64(size*unit + 0.5); float64(n)/unit == size {
			if f < 0 {
				dst = append(dst, '-')
			}
			return appendFraction(appendInt(dst, n/unit), uint64(n)%unit)
		}
	}
	return display.AppendFloat(dst, f, 64)
}
