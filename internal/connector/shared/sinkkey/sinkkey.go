// Package sinkkey describes the keys of sinks that KeyBy would not take, such as slices, pointers and times. Its
// functions have no state.
package sinkkey

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/connector/shared/dbfield"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// maxDepth bounds the levels of a key that are hashed.
const maxDepth = 8

// Of returns the order of records by a hash of their key. hash gets a pointer to the record, and its last result.
// parts are the types of the fields that it reads.
func Of(hash func(record any, last uint64) uint64, parts ...reflect.Type) *plan.KeyOrder {
	selectKey := func(key, record any) {
		k := key.(*uint64)
		*k = hash(record, *k)
	}
	return &plan.KeyOrder{Key: &operators.Key{Type: reflect.TypeFor[uint64](), Parts: parts, Select: selectKey}}
}

// Columns returns the order of records by some columns of the struct that row points to. It has no key if there are no
// columns, or one has no field.
func Columns(fields []dbfield.Field, columns []string, row func(record any) any) *plan.KeyOrder {
	var indexes [][]int
	var parts []reflect.Type
	for _, column := range columns {
		if i := slices.IndexFunc(fields, func(f dbfield.Field) bool { return f.Matches(column) }); i >= 0 {
			indexes, parts = append(indexes, fields[i].Index), append(parts, fields[i].Type)
		}
	}
	if len(indexes) == 0 || len(indexes) < len(columns) {
		return &plan.KeyOrder{}
	}
	return Of(func(record any, _ uint64) (hash uint64) {
		v := reflect.ValueOf(row(record)).Elem()
		for _, index := range indexes {
			hash = combine(hash, hashOf(v.FieldByIndex(index), true, maxDepth))
		}
		return hash
	}, parts...)
}

// Hash returns a hash of what key points to, which is the same in every process.
func Hash(key any) uint64 { return hashOf(reflect.ValueOf(key).Elem(), false, maxDepth) }

func combine(hash, part uint64) uint64 { return serde.HashUint64(hash) + part }

// hashOf ignores the case and trailing spaces of text if it folds, as many collations do.
func hashOf(v reflect.Value, folds bool, depth int) (hash uint64) {
	switch kind := v.Kind(); {
	case depth == 0 || !v.IsValid():
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case v.CanFloat() && v.Float() != 0:
		return math.Float64bits(v.Float())
	case kind == reflect.Bool && v.Bool():
		return 1
	case kind == reflect.String && folds:
		return serde.HashString(strings.ToLower(strings.TrimRight(v.String(), " ")))
	case kind == reflect.String:
		return serde.HashString(v.String())
	case kind == reflect.Pointer || kind == reflect.Interface:
		return hashOf(v.Elem(), folds, depth-1)
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return serde.HashBytes(v.Bytes())
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			hash = combine(hash, hashOf(v.Index(i), folds, depth-1))
		}
	case kind == reflect.Map:
		for key, value := range v.Seq2() {
			hash += serde.HashUint64(combine(hashOf(key, folds, depth-1), hashOf(value, folds, depth-1)))
		}
	case v.Type() == reflect.TypeFor[time.Time]():
		if v.CanInterface() {
			t, _ := reflect.TypeAssert[time.Time](v)
			return uint64(t.Unix()) // Columns may drop the fraction.
		}
	case kind == reflect.Struct: // Formats do not write unexported fields, which may be caches.
		//nolint:modernize // Value.Fields allocates a description of each field, and this runs for each record.
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				hash = combine(hash, hashOf(field, folds, depth-1))
			}
		}
	}
	return hash
}
