package avro

import (
	"encoding/json"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strconv"
)

// The bits in the significands of float and double.
const floatBits, doubleBits = 24, 53

var numberType = reflect.TypeFor[json.Number]()

func isFloating(n *node) bool { return n.Kind == "float" || n.Kind == "double" }

// fitsFloat32 tells whether a float32 holds f exactly, or as the same decimal, as with 0.1. A whole number in the range
// where a float64 holds them all is no approximation of a decimal, so it must be exact.
func fitsFloat32(f float64) bool {
	narrow := float64(float32(f))
	switch {
	case narrow == f || math.IsNaN(f):
		return true
	case f == math.Trunc(f) && math.Abs(f) <= 1<<doubleBits:
		return false
	}
	var wide, short [32]byte
	return string(strconv.AppendFloat(wide[:0], f, 'e', -1, 64)) ==
		string(strconv.AppendFloat(short[:0], narrow, 'e', -1, 32))
}

// mayRound tells whether a type has values that the library would round when it writes them as n.
func mayRound(n *node, t reflect.Type) bool {
	if !isFloating(n) {
		return false
	}
	switch t.Kind() {
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64, reflect.String, reflect.Interface:
		return true
	case reflect.Int32, reflect.Uint32, reflect.Float64:
		return n.Kind == "float"
	default:
		return false
	}
}

// rounds tells whether v is a number that the library would round when it writes it as n.
func rounds(n *node, v reflect.Value) bool {
	switch {
	case !isFloating(n) || !v.IsValid():
		return false
	case v.CanFloat():
		return n.Kind == "float" && !fitsFloat32(v.Float())
	case v.CanUint():
		return roundsInteger(n, v.Uint())
	case v.CanInt():
		return roundsInteger(n, uint64(max(v.Int(), -v.Int())))
	case v.Type() != numberType:
		return false
	}
	if i, err := strconv.ParseInt(v.String(), 10, 64); err == nil {
		return roundsInteger(n, uint64(max(i, -i)))
	}
	f, err := strconv.ParseFloat(v.String(), 64)
	return err != nil || n.Kind == "float" && !fitsFloat32(f)
}

func roundsInteger(n *node, magnitude uint64) bool {
	significant := bits.Len64(magnitude >> bits.TrailingZeros64(magnitude))
	return significant > doubleBits || n.Kind == "float" && significant > floatBits
}

// checkNumber refuses a number that would be rounded. n may be a union.
func (e *encoder) checkNumber(n *node, v reflect.Value) error {
	for _, b := range branches(n) {
		if rounds(b, v) && e.choice(n, v) == b {
			return e.checkNumber(b, v)
		}
	}
	if rounds(n, v) {
		return fmt.Errorf("avro: %s: %v does not fit a %s: round it first, or change the type in the schema",
			e.source.where(n), v, n.Kind)
	}
	return nil
}
