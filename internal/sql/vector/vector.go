// Package vector holds SQL values: in column batches for evaluation, and packed into strings for exchanges and state.
//
// A value is stored by the Class of its type:
//
//	Ints     BOOLEAN as 0 or 1; integers; DECIMAL of up to 18 digits, unscaled; DATE in days since 1970; TIME in
//	         microseconds since midnight; TIMESTAMP and TIMESTAMP_LTZ in microseconds since 1970; intervals in months
//	         or microseconds
//	Wide     longer DECIMALs, unscaled, in two's complement: Ints has the low 64 bits and High the rest
//	Floats   DOUBLE, and FLOAT rounded to float32
//	Strings  text in UTF-8; binary strings; VARIANT as normalized JSON
//	Nested   packed values in Strs: the elements of an ARRAY, the fields of a ROW, or the alternating keys and values
//	         of a MAP or MULTISET
//
// A batch that a function receives is borrowed: the function neither changes it nor keeps its slices. Strings are
// immutable and may be kept, but one can hold a whole input buffer in memory, so state clones them.
package vector

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/types"
)

// Class is the way in which the values of a type are stored.
type Class uint8

// The classes.
const (
	Ints Class = iota
	Wide
	Floats
	Strings
	Nested
)

// ClassOf returns the class of a type.
func ClassOf(t types.Type) Class {
	switch {
	case t.Kind == types.Decimal && t.Precision > types.MaxShortDecimal:
		return Wide
	case t.IsFloat():
		return Floats
	case t.Kind >= types.Char && t.Kind <= types.Varbinary, t.Kind == types.Symbol, t.Kind == types.Variant:
		return Strings
	case t.IsNested():
		return Nested
	default:
		return Ints
	}
}

// Value is one value of any type. Only the fields of its class are set.
type Value struct {
	Null      bool
	Int, High int64
	Float     float64
	Str       string
}

// Vector is a column of a batch. Only the slices of its class are used. The value at a NULL is unspecified.
type Vector struct {
	Class      Class
	Nulls      []bool // empty if there is no NULL, else one for each row
	Ints, High []int64
	Floats     []float64
	Strs       []string
}

// New returns an empty vector for values of a type.
func New(t types.Type) Vector { return Vector{Class: ClassOf(t)} }

// Len returns the number of values.
func (v *Vector) Len() int { return len(v.Ints) + len(v.Floats) + len(v.Strs) }

// IsNull reports whether value i is NULL.
func (v *Vector) IsNull(i int) bool { return len(v.Nulls) > 0 && v.Nulls[i] }

// IsTrue reports whether the BOOLEAN at i is TRUE.
func (v *Vector) IsTrue(i int) bool { return v.Ints[i] != 0 && !v.IsNull(i) }

// TrueRows overwrites dst with those of n rows at which a BOOLEAN is TRUE, or with all of them if v is nil.
func TrueRows(dst []int32, v *Vector, n int) []int32 {
	dst = slices.Grow(dst[:0], n)[:n]
	if v == nil {
		for i := range dst {
			dst[i] = int32(i)
		}
		return dst
	}
	found := 0
	for i, x := range v.Ints[:n] { // without a branch, which could not be predicted
		dst[found] = int32(i)
		found += int(uint64(x|-x) >> 63)
	}
	if len(v.Nulls) > 0 {
		return slices.DeleteFunc(dst[:found], func(row int32) bool { return v.Nulls[row] })
	}
	return dst[:found]
}

// Reset empties v and keeps its memory.
func (v *Vector) Reset() {
	v.Nulls, v.Ints, v.High, v.Floats, v.Strs = v.Nulls[:0], v.Ints[:0], v.High[:0], v.Floats[:0], v.Strs[:0]
}

// Get returns value i.
func (v *Vector) Get(i int) Value {
	switch {
	case v.IsNull(i):
		return Value{Null: true}
	case v.Class == Ints:
		return Value{Int: v.Ints[i]}
	case v.Class == Wide:
		return Value{Int: v.Ints[i], High: v.High[i]}
	case v.Class == Floats:
		return Value{Float: v.Floats[i]}
	default:
		return Value{Str: v.Strs[i]}
	}
}

// Append adds a value.
func (v *Vector) Append(x Value) {
	if x.Null || len(v.Nulls) > 0 {
		for n := v.Len(); len(v.Nulls) < n; {
			v.Nulls = append(v.Nulls, false)
		}
		v.Nulls = append(v.Nulls, x.Null)
	}
	switch v.Class {
	case Ints:
		v.Ints = append(v.Ints, x.Int)
	case Wide:
		v.Ints, v.High = append(v.Ints, x.Int), append(v.High, x.High)
	case Floats:
		v.Floats = append(v.Floats, x.Float)
	default:
		v.Strs = append(v.Strs, x.Str)
	}
}

// Repeat appends a value n times, or not at all if n is negative.
func (v *Vector) Repeat(x Value, n int) {
	if n <= 0 {
		return
	}
	v.Append(x)
	v.Nulls, v.Ints, v.High = repeatLast(v.Nulls, n-1), repeatLast(v.Ints, n-1), repeatLast(v.High, n-1)
	v.Floats, v.Strs = repeatLast(v.Floats, n-1), repeatLast(v.Strs, n-1)
}

func repeatLast[T any](s []T, n int) []T {
	for first, end := len(s)-1, len(s)+n; first >= 0 && len(s) < end; {
		s = append(s, s[first:min(len(s), first+end-len(s))]...)
	}
	return s
}

// AppendInt is Append for a value of the class Ints that is not NULL.
func (v *Vector) AppendInt(x int64) {
	v.Ints = append(v.Ints, x)
	if len(v.Nulls) > 0 {
		v.Nulls = append(v.Nulls, false)
	}
}

// AppendString is Append for a value of the class Strings or Nested that is not NULL.
func (v *Vector) AppendString(x string) {
	v.Strs = append(v.Strs, x)
	if len(v.Nulls) > 0 {
		v.Nulls = append(v.Nulls, false)
	}
}

// Gather sets v to the values of from at rows. The two must not share memory.
func (v *Vector) Gather(from *Vector, rows []int32) {
	v.Class = from.Class
	v.Nulls, v.Ints = gather(v.Nulls, from.Nulls, rows), gather(v.Ints, from.Ints, rows)
	v.High, v.Floats = gather(v.High, from.High, rows), gather(v.Floats, from.Floats, rows)
	v.Strs = gather(v.Strs, from.Strs, rows)
}

func gather[T any](dst, src []T, rows []int32) []T {
	if len(src) == 0 {
		return dst[:0]
	}
	if cap(dst) < len(rows) {
		dst = make([]T, len(rows), max(len(rows), 2*cap(dst)))
	}
	dst = dst[:len(rows)]
	for i, row := range rows {
		dst[i] = src[row]
	}
	return dst
}

// Slice returns the values [from, to), which share their memory with v.
func (v *Vector) Slice(from, to int) Vector {
	return Vector{
		v.Class, slice(v.Nulls, from, to), slice(v.Ints, from, to), slice(v.High, from, to), slice(v.Floats, from, to),
		slice(v.Strs, from, to),
	}
}

func slice[T any](s []T, from, to int) []T {
	if len(s) == 0 {
		return nil
	}
	return s[from:to:to]
}
