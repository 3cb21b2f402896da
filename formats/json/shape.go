package json

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"sync"

	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonmethods"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// shape is what a Go type expects of a JSON value, for the rules that this package adds to those of encoding/json.
type shape struct {
	kind     reflect.Kind // behind pointers; Invalid if the type decodes itself
	nullable bool
	element  *shape             // of a slice, array or map, or of the map that a struct embeds
	fields   *jsonfields.Struct // of a struct
	keys     []key              // one for each of those
}

type key struct {
	*shape
	name     string
	optional bool
}

// recordType is what is known of the type of a pointer to a record.
type recordType struct {
	shape        *shape
	hasInterface bool
	parsers      sync.Pool // of *recordParser
}

var knownTypes sync.Map // reflect.Type to *recordType

// recordTypeOf describes the record that v points to.
func recordTypeOf(v any) *recordType {
	t := reflect.TypeOf(v)
	if known, ok := knownTypes.Load(t); ok {
		return known.(*recordType)
	}
	shapes := map[reflect.Type]*shape{}
	r := &recordType{shape: shapeOf(t.Elem(), shapes)}
	for _, s := range shapes {
		r.hasInterface = r.hasInterface || s.kind == reflect.Interface
	}
	r.parsers.New = func() any { return newRecordParser(t) }
	knownTypes.Store(t, r)
	return r
}

func recordShape(v any) *shape { return recordTypeOf(v).shape }

func shapeOf(t reflect.Type, known map[reflect.Type]*shape) *shape {
	if s := known[t]; s != nil {
		return s
	}
	nullable := []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}
	s := &shape{nullable: slices.Contains(nullable, t.Kind())}
	known[t] = s
	for t.Kind() == reflect.Pointer && t.Elem() != t {
		t = t.Elem()
	}
	if hasOwnRules(t) {
		return s
	}
	switch s.kind = t.Kind(); s.kind {
	case reflect.Slice, reflect.Array, reflect.Map:
		s.element = shapeOf(t.Elem(), known)
	case reflect.Struct:
		s.fields = jsonfields.Of(t)
		if s.fields.Rest != nil {
			s.element = shapeOf(s.fields.Rest, known)
		}
		fields, _ := fieldsOf(t)
		for _, f := range fields {
			of := shapeOf(f.typ, known)
			s.keys = append(s.keys, key{of, f.name, of.nullable || f.omitEmpty || f.omitZero || f.behind != nil})
		}
	}
	return s
}

func hasOwnRules(t reflect.Type) bool {
	return t == reflect.TypeFor[json.Number]() || jsonmethods.Unmarshals(t) ||
		reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// find returns the index of the key that a name stands for, or -1.
func (s *shape) find(name string) int {
	if s.fields == nil {
		return -1
	}
	return s.fields.Find(name)
}

// field is a field of a struct, or of one that it embeds.
type field struct {
	name                string
	typ                 reflect.Type
	behind              []embeddedPointer
	offset              uintptr // in the target of the last of those, or else in the struct
	omitEmpty, omitZero bool
}

type embeddedPointer struct {
	offset uintptr
	target reflect.Type
}

var usualTag = lazy.Regexp(`^[\pL\d_@$#.:/ -]*(,omitempty|,omitzero)*$`)

// fieldsOf returns the fields that encoding/json sees, in its order. A struct is not usual if it needs further rules,
// such as those of the option "string".
func fieldsOf(t reflect.Type) (fields []field, usual bool) {
	s := jsonfields.Of(t)
	usual = s.Rest == nil && !slices.ContainsFunc(s.Lost, func(f jsonfields.Field) bool {
		return !usualTag().MatchString(f.Tag.Get("json"))
	})
	for _, seen := range s.Fields {
		f := field{name: seen.Key, typ: seen.Type, omitEmpty: seen.Has("omitempty"), omitZero: seen.Has("omitzero")}
		for depth := range len(seen.Index) - 1 {
			embedded := t.FieldByIndex(seen.Index[:depth+1])
			f.offset += embedded.Offset
			if embedded.Type.Kind() == reflect.Pointer {
				f.behind, f.offset = append(f.behind, embeddedPointer{f.offset, embedded.Type.Elem()}), 0
				usual = usual && embedded.IsExported() // Otherwise encoding/json cannot allocate it.
			}
		}
		f.offset += seen.Offset
		usual = usual && seen.IsExported() && usualTag().MatchString(seen.Tag.Get("json"))
		fields = append(fields, f)
	}
	return fields, usual
}
