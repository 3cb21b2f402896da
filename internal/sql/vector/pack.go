package vector

import (
	"encoding/binary"
	"math"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// A packed value is a tag, 0 for NULL and else its Class plus one, and then 8 or 16 bytes in little-endian order, or a
// length as a uvarint and that many bytes. Equal values of one type have equal bytes. Checkpoints store this form.

// PackedNull is a packed NULL of any type.
const PackedNull = "\x00"

// PackedIntSize is the length of what PackInt appends.
const PackedIntSize = 9

// PackInt is Pack for a value of the class Ints that is not NULL.
func PackInt(dst []byte, x int64) []byte {
	return binary.LittleEndian.AppendUint64(append(dst, byte(Ints)+1), uint64(x))
}

// UnpackInt is the inverse of PackInt.
func UnpackInt(src string) (x int64, rest string) { return word(src[1:]), src[PackedIntSize:] }

// UnpackFloat returns the first of some packed values and the others, if it has the class Floats and is not NULL.
func UnpackFloat(src string) (x float64, rest string, ok bool) {
	if src[0] != byte(Floats)+1 {
		return 0, src, false
	}
	return math.Float64frombits(uint64(word(src[1:]))), src[PackedIntSize:], true
}

// Pack appends the packed form of x.
func Pack(dst []byte, c Class, x Value) []byte {
	if x.Null {
		return append(dst, 0)
	}
	dst = append(dst, byte(c)+1)
	switch c {
	case Ints:
		return binary.LittleEndian.AppendUint64(dst, uint64(x.Int))
	case Wide:
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(x.Int)), uint64(x.High))
	case Floats:
		if math.IsNaN(x.Float) {
			x.Float = math.NaN()
		}
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x.Float))
	default:
		return append(binary.AppendUvarint(dst, uint64(len(x.Str))), x.Str...)
	}
}

// Pack appends the packed form of value i.
func (v *Vector) Pack(dst []byte, i int) []byte {
	switch {
	case v.IsNull(i):
		return append(dst, 0)
	case v.Class == Ints:
		return PackInt(dst, v.Ints[i])
	case v.Class >= Strings:
		s := v.Strs[i]
		return append(binary.AppendUvarint(append(dst, byte(v.Class)+1), uint64(len(s))), s...)
	default:
		return Pack(dst, v.Class, v.Get(i))
	}
}

// PackKey is Pack for a key, in which -0.0 and 0.0 are the same.
func (v *Vector) PackKey(dst []byte, i int) []byte {
	if v.Class == Floats && v.Floats[i] == 0 && !v.IsNull(i) {
		return Pack(dst, Floats, Value{})
	}
	return v.Pack(dst, i)
}

// PackRow appends the packed values of row i.
func (b *Batch) PackRow(dst []byte, i int) []byte {
	for c := range b.Columns {
		dst = b.Columns[c].Pack(dst, i)
	}
	return dst
}

func word(s string) int64 { return int64(binary.LittleEndian.Uint64(rawmem.Bytes(s))) }

func unpackString(src string) (s, rest string) {
	n, width := uint64(src[1]), 1
	if n >= 0x80 {
		n, width = binary.Uvarint(rawmem.Bytes(src[1:]))
	}
	src = src[1+width:]
	return src[:n], src[n:]
}

// Unpack returns the first of some packed values, and the others.
func Unpack(src string) (x Value, rest string) {
	switch Class(src[0] - 1) {
	case Ints:
		return Value{Int: word(src[1:])}, src[9:]
	case Wide:
		return Value{Int: word(src[1:]), High: word(src[9:])}, src[17:]
	case Floats:
		return Value{Float: math.Float64frombits(uint64(word(src[1:])))}, src[9:]
	case Strings, Nested:
		x.Str, rest = unpackString(src)
		return x, rest
	default:
		return Value{Null: true}, src[1:]
	}
}

// Skip returns what follows n packed values.
func Skip(src string, n int) string {
	for ; n > 0; n-- {
		switch Class(src[0] - 1) {
		case Ints, Floats:
			src = src[PackedIntSize:]
		case Wide:
			src = src[PackedIntSize+8:]
		case Strings, Nested:
			if length := int(src[1]); length < 0x80 {
				src = src[2+length:]
			} else {
				_, src = unpackString(src)
			}
		default:
			src = src[1:]
		}
	}
	return src
}

// Cut returns the first of some packed values without unpacking it, and the others.
func Cut(src string) (first, rest string) {
	if Class(src[0]-1) == Ints {
		return src[:PackedIntSize], src[PackedIntSize:]
	}
	rest = Skip(src, 1)
	return src[:len(src)-len(rest)], rest
}

// Unpack appends the first of some packed values to v, and returns the others.
func (v *Vector) Unpack(src string) (rest string) {
	switch Class(src[0] - 1) {
	case Ints:
		v.AppendInt(word(src[1:]))
		return src[9:]
	case Strings, Nested:
		s, rest := unpackString(src)
		v.AppendString(s)
		return rest
	default:
		x, rest := Unpack(src)
		v.Append(x)
		return rest
	}
}

// UnpackInto appends one packed value to each of some columns.
func UnpackInto(columns []Vector, src string) (rest string) {
	for i := range columns {
		switch v := &columns[i]; { // the most common values save a call
		case len(v.Nulls) == 0 && Class(src[0]-1) == Ints:
			v.Ints = append(v.Ints, word(src[1:]))
			src = src[PackedIntSize:]
		case len(v.Nulls) == 0 && Class(src[0]-1) == Strings && src[1] < 0x80:
			end := 2 + int(src[1])
			v.Strs = append(v.Strs, src[2:end])
			src = src[end:]
		case len(v.Nulls) == 0 && Class(src[0]-1) == Strings && src[2] < 0x80:
			end := 3 + int(src[1]&0x7f) + int(src[2])<<7
			v.Strs = append(v.Strs, src[3:end])
			src = src[end:]
		default:
			src = v.Unpack(src)
		}
	}
	return src
}

// AppendRow adds a row of packed values.
func (b *Batch) AppendRow(op Op, packed string) {
	UnpackInto(b.Columns, packed)
	b.EndRow(op)
}
