package parquetfile

import (
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"
)

// The Go types that are read from one column although they are structs or have a unit.
var (
	TimeType     = reflect.TypeFor[time.Time]()
	DurationType = reflect.TypeFor[time.Duration]()
	RatType      = reflect.TypeFor[big.Rat]()
)

// Field is a struct field that belongs to a column.
type Field struct {
	reflect.StructField
	Column, Option string
	Tagged         bool
}

// FieldsOf lists the fields of a struct, with those of embedded structs. tag is the key of the tags that name columns.
func FieldsOf(t reflect.Type, tag string) (fields []Field) {
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get(tag), ",")
		switch verbatim, isVerbatim := f.Tag.Lookup(NameTag); {
		case isVerbatim:
			fields = append(fields, Field{f, verbatim, option, true})
		case name == "-":
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct && !IsLeaf(f.Type):
			for _, inner := range FieldsOf(f.Type, tag) {
				inner.Index = append([]int{f.Index[0]}, inner.Index...)
				fields = append(fields, inner)
			}
		case f.IsExported() && name == "":
			fields = append(fields, Field{f, f.Name, option, false})
		case f.IsExported():
			fields = append(fields, Field{f, name, option, true})
		}
	}
	return fields
}

// IsBytes tells whether t is a slice or an array of bytes.
func IsBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8
}

// IsLeaf tells whether one column holds a value of this type.
func IsLeaf(t reflect.Type) bool {
	kind := t.Kind()
	return t == TimeType || t == RatType || IsBytes(t) ||
		kind != reflect.Struct && kind != reflect.Slice && kind != reflect.Map
}

// IsNullable tells whether t has a nil that stands for null.
func IsNullable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map
}

// Resembles tells whether a column has the field's name apart from case and underscores.
func (f Field) Resembles(column string) bool {
	return strings.EqualFold(strings.ReplaceAll(column, "_", ""), f.Column)
}

// Find returns the index of the field's column, or -1.
func (f Field) Find(columns []string) int {
	i := slices.Index(columns, f.Column)
	if i < 0 && !f.Tagged {
		i = slices.IndexFunc(columns, f.Resembles)
	}
	return i
}
