// Package jsonfields tells which fields of a struct encoding/json reads and writes, and under which keys. It follows
// embedded structs and the option "embed". Any goroutine may use it.
package jsonfields

import (
	"cmp"
	"encoding"
	"encoding/json/jsontext"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

// Field is a field of a struct, or of one that it embeds. Its Index starts at the outermost struct.
type Field struct {
	reflect.StructField
	Key string

	named   bool // Key is from the tag.
	options []string
}

// Has reports whether the field's tag has an option, such as "omitempty".
func (f *Field) Has(option string) bool { return slices.Contains(f.options, option) }

// Takes reports whether a key is decoded into the field, unless another field has exactly that key.
func (f *Field) Takes(key string) bool {
	return key == f.Key || strings.EqualFold(key, f.Key) && !f.Has("case:strict")
}

// Struct is a struct as a JSON object. Callers share it, and must not change it.
type Struct struct {
	// Fields are those that have a key, in the order in which they are written.
	Fields []Field
	// Rest is the type of the values of all other keys if the struct embeds a map or raw JSON for them, or else nil.
	Rest reflect.Type
	// Lost are the fields that are left out because they are not exported, or because another has the same key.
	Lost []Field
}

var known sync.Map // reflect.Type to *Struct

// Of describes a struct.
func Of(t reflect.Type) *Struct {
	cached, ok := known.Load(t)
	if ok {
		return cached.(*Struct)
	}
	w := walk{queue: []place{{t: t}}, seen: map[reflect.Type]bool{t: true}}
	for i := 0; i < len(w.queue); i++ {
		w.add(w.queue[i])
	}
	slices.SortFunc(w.keyed, func(a, b Field) int { return slices.Compare(a.Index, b.Index) })
	s := &Struct{Lost: w.lost}
	for i, f := range w.keyed {
		if prevails(w.keyed, i) {
			s.Fields = append(s.Fields, f)
		} else {
			s.Lost = append(s.Lost, f)
		}
	}
	for i, f := range w.rests {
		if prevails(w.rests, i) {
			s.Rest = f.Type
		}
	}
	known.Store(t, s)
	return s
}

// Find returns the index of the field into which a key is decoded, or -1.
func (s *Struct) Find(key string) int {
	found := -1
	for i := range s.Fields {
		f := &s.Fields[i]
		if f.Key == key {
			return i
		}
		if f.Takes(key) && (found < 0 || len(f.Index) < len(s.Fields[found].Index)) {
			found = i
		}
	}
	return found
}

// prevails reports whether a field is less deeply embedded than all others with its key, or alone has it from a tag.
func prevails(all []Field, i int) bool {
	f := &all[i]
	for j := range all {
		other := &all[j]
		deeper := len(f.Index) - len(other.Index)
		if i != j && other.Key == f.Key && (deeper > 0 || deeper == 0 && (other.named || !f.named)) {
			return false
		}
	}
	return true
}

// Embeds reports whether a field is a struct, or points to one, whose fields take its place.
func Embeds(declared reflect.StructField) bool {
	f := parse(declared)
	return !f.named && target(f.Type).Kind() == reflect.Struct && (f.Anonymous || f.IsExported() && f.Has("embed"))
}

func parse(declared reflect.StructField) Field {
	name, options, _ := strings.Cut(declared.Tag.Get("json"), ",")
	if strings.ContainsAny(name, "\\'\"`") { // Only a leading identifier of such a name counts.
		end := strings.IndexFunc(name, func(r rune) bool { return r != '_' && !unicode.In(r, unicode.L, unicode.N) })
		name = name[:end]
		if strings.IndexFunc(name, unicode.IsNumber) == 0 {
			name = ""
		}
	}
	return Field{declared, cmp.Or(name, declared.Name), name != "", strings.Split(options, ",")}
}

func target(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		return t.Elem()
	}
	return t
}

// walk visits structs breadth first. Like encoding/json, it looks into what a struct embeds only where it first meets
// that struct.
type walk struct {
	queue       []place
	seen        map[reflect.Type]bool
	keyed, lost []Field
	rests       []Field // These have no key, and the type of the values.
}

type place struct {
	t          reflect.Type
	path       []int
	isRepeated bool
}

func (w *walk) add(at place) {
	for declared := range at.t.Fields() {
		f, inner := parse(declared), target(declared.Type)
		f.Index = slices.Concat(at.path, f.Index)
		switch {
		case f.Tag.Get("json") == "-":
		case Embeds(declared) && at.isRepeated:
			w.lost = append(w.lost, f)
		case Embeds(declared):
			w.queue, w.seen[inner] = append(w.queue, place{inner, f.Index, w.seen[inner]}), true
		case !f.IsExported() && (!f.Anonymous || inner.Kind() != reflect.Struct):
			w.lost = append(w.lost, f)
		case !f.named && f.Has("embed") && restOf(inner) != nil:
			w.rests = append(w.rests, Field{Type: restOf(inner), Index: f.Index})
		default:
			w.keyed = append(w.keyed, f)
		}
	}
}

// restOf returns the type of the values in a type that can hold any keys, and nil for other types.
func restOf(t reflect.Type) reflect.Type {
	if t == reflect.TypeFor[jsontext.Value]() {
		return t
	}
	if t.Kind() != reflect.Map || t.Key().Kind() != reflect.String {
		return nil
	}
	key := t.Key()
	if jsonmethods.Marshals(key) || jsonmethods.Unmarshals(key) || jsonmethods.MarshalsText(key) ||
		reflect.PointerTo(key).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return nil
	}
	return t.Elem()
}
