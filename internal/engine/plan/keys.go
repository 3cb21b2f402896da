package plan

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sys/funccode"
)

// mayDivide reports whether the program shows that records with one key of a sink may differ in the key of an exchange.
// record is the type that the sink gets. Where the functions say nothing, the types of the keys are compared.
func mayDivide(exchange, sink *operators.Key, record reflect.Type) bool {
	if exchange == nil || sink == nil || exchange.Function == nil {
		return false
	}
	takes := reflect.TypeOf(exchange.Function).In(0)
	switch {
	case sink.Function != nil && takes == record:
		return !funccode.Equal(exchange.Function, sink.Function)
	case sink.Function != nil:
		return !canHold([]reflect.Type{sink.Type}, exchange.Type)
	case sink.Parts == nil:
		return false
	case (takes == record || takes == reflect.PointerTo(record)) && funccode.IsHarmless(exchange.Function):
		return readsOtherFields(exchange, sink, record)
	default:
		return !canHold(sink.Parts, exchange.Type)
	}
}

// canHold reports whether a key with parts of these types can include another key. Text can include anything.
func canHold(parts []reflect.Type, key reflect.Type) bool {
	holds := func(whole reflect.Type) bool {
		switch whole.Kind() {
		case reflect.String, reflect.Slice, reflect.Map, reflect.Interface, reflect.Pointer:
			return true
		default:
			return key.ConvertibleTo(whole) || whole.Kind() == reflect.Struct && canHold(fieldTypes(whole), key)
		}
	}
	lacks := func(field reflect.Type) bool { return !canHold(parts, field) }
	return slices.ContainsFunc(parts, holds) ||
		key.Kind() == reflect.Struct && !slices.ContainsFunc(fieldTypes(key), lacks)
}

func fieldTypes(t reflect.Type) (all []reflect.Type) {
	for f := range t.Fields() {
		all = append(all, f.Type)
	}
	return all
}

// readsOtherFields looks for two made-up records with one key of the sink, and different keys of the exchange.
func readsOtherFields(exchange, sink *operators.Key, record reflect.Type) bool {
	defer func() { _ = recover() }() // A function that rejects such records shows nothing.
	sample := reflect.New(record)
	keyOf := func(k *operators.Key) any {
		key := reflect.New(k.Type)
		k.Select(key.Interface(), sample.Interface())
		return key.Elem().Interface()
	}
	fields := leaves(sample.Elem(), maxSampleDepth)
	for _, f := range fields {
		fill(f, 2)
	}
	ofExchange, ofSink := keyOf(exchange), keyOf(sink)
	for _, f := range fields {
		for _, n := range []int{3, 1_000_000_007} { // The second also changes a quotient.
			fill(f, n)
			if keyOf(sink) == ofSink && keyOf(exchange) != ofExchange {
				return true
			}
		}
		fill(f, 2)
	}
	return false
}

// maxSampleDepth is how many levels of structs and pointers a made-up record has.
const maxSampleDepth = 6

// leaves returns the values in v that are neither structs nor pointers, and allocates the pointers on the way.
func leaves(v reflect.Value, depth int) (all []reflect.Value) {
	switch {
	case depth == 0:
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			all = append(all, leaves(field, depth-1)...)
		}
	case !v.CanSet():
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return leaves(v.Elem(), depth-1)
	default:
		return []reflect.Value{v}
	}
	return all
}

// fill gives v a value that depends on n.
func fill(v reflect.Value, n int) {
	switch {
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	case v.Kind() == reflect.Bool:
		v.SetBool(n%2 == 1)
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat(strconv.Itoa(n), 32))
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes(slices.Repeat([]byte{byte(n)}, 32))
	case v.Kind() == reflect.Array && v.Len() > 0:
		fill(v.Index(0), n)
	}
}
