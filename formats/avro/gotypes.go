package avro

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// goField is a field of a struct, or of a struct that is embedded or inlined in it.
type goField struct {
	reflect.StructField
	name string // in Avro
}

// fieldsOf returns the fields that the library maps, and none if t is no struct.
func fieldsOf(t reflect.Type) []goField { return flatten(t, nil, nil) }

func flatten(t reflect.Type, path []int, outer []reflect.Type) (fields []goField) {
	if t == nil || t.Kind() != reflect.Struct || slices.Contains(outer, t) {
		return nil
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("avro"), ",")
		f.Index = slices.Concat(path, f.Index)
		switch inner := indirect(f.Type); {
		case name == "-":
		case inner.Kind() == reflect.Struct && (options == "inline" || f.Anonymous && name == ""):
			fields = append(fields, flatten(inner, f.Index, append(slices.Clip(outer), t))...)
		case f.IsExported():
			fields = append(fields, goField{f, cmp.Or(name, f.Name)})
		}
	}
	slices.SortStableFunc(fields, func(a, b goField) int { return len(a.Index) - len(b.Index) }) // outer ones win
	return fields
}

func indirect(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// elemOf returns the type in which t stores an element, or nil.
func elemOf(t reflect.Type) reflect.Type {
	switch {
	case t == nil || t.Kind() == reflect.Interface:
		return t
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array || t.Kind() == reflect.Map:
		return t.Elem()
	default:
		return nil
	}
}

// typeOfField returns the type in which t stores a field of a record, or nil.
func typeOfField(t reflect.Type, name string) reflect.Type {
	for _, f := range fieldsOf(t) {
		if f.name == name {
			return f.Type
		}
	}
	return elemOf(t)
}

func hasNameOf(n *node, t reflect.Type) bool {
	return n.Kind == "record" && strings.EqualFold(n.Name, t.Name())
}
