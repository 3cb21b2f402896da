package json

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// shape is what a Go type expects of a JSON value, for the rules that this package adds to those of encoding/json.
type shape struct {
	kind     reflect.Kind // behind pointers; Invalid if the type decodes itself
	nullable bool
	element  *shape // of a slice, array or map
	keys     []key  // of a struct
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
	if i := slices.IndexFunc(s.keys, func(k key) bool { return k.name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(s.keys, func(k key) bool { return strings.EqualFold(k.name, name) })
}

// field is a field of a struct, or of one that it embeds.
type field struct {
	name                string
	typ                 reflect.Type
	behind              []embeddedPointer
	offset              uintptr // in the target of the last of those, or else in the struct
	depth               int     // of embedding
	tagged              bool
	omitEmpty, omitZero bool
}

type embeddedPointer struct {
	offset uintptr
	target reflect.Type
}

var usualTag = lazy.Regexp(`^[\pL\d_@$#.:/ -]*(,omitempty|,omitzero)*$`)

// fieldsOf returns the fields that encoding/json sees, in its order. A struct is not usual if it needs further rules,
// such as those of the option "string".
func fieldsOf(t reflect.Type) (visible []field, usual bool) {
	list := fieldList{usual: true}
	list.add(t, field{}, nil)
	for i, f := range list.all {
		hidden := false
		for j, other := range list.all {
			if i != j && other.name == f.name {
				hidden = hidden || other.depth < f.depth || other.depth == f.depth && (other.tagged || !f.tagged)
				list.usual = list.usual && other.depth != f.depth
			}
		}
		if !hidden {
			visible = append(visible, f)
		}
	}
	return visible, list.usual
}

type fieldList struct {
	all   []field
	usual bool
}

// add adds the fields of a struct that has the place of a field.
func (l *fieldList) add(t reflect.Type, at field, enclosing []reflect.Type) {
	for declared := range t.Fields() {
		tag, inner := declared.Tag.Get("json"), declared.Type
		name, options, _ := strings.Cut(tag, ",")
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embeds := (declared.Anonymous || tag == ",embed" && declared.IsExported()) && inner.Kind() == reflect.Struct
		if tag == "-" || !declared.IsExported() && !embeds {
			continue
		}
		l.usual = l.usual && usualTag().MatchString(tag) &&
			(declared.IsExported() || name == "" && inner == declared.Type)
		f := field{
			name: cmp.Or(name, declared.Name), typ: declared.Type, behind: at.behind,
			offset: at.offset + declared.Offset, depth: len(enclosing), tagged: name != "",
			omitEmpty: slices.Contains(strings.Split(options, ","), "omitempty"),
			omitZero:  slices.Contains(strings.Split(options, ","), "omitzero"),
		}
		switch {
		case !embeds || name != "":
			l.all = append(l.all, f)
		case inner != t && !slices.Contains(enclosing, inner):
			if inner != declared.Type {
				f.behind, f.offset = append(slices.Clip(f.behind), embeddedPointer{f.offset, inner}), 0
			}
			l.add(inner, f, append(enclosing, t))
		}
	}
}
