package json

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/format/jsonstruct"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// writer encodes values. It hands those that need a rare rule to encoding/json, one by one.
type writer struct {
	known  map[place]*writeFunc
	failed bool // encoding/json has to encode the whole record, and will probably refuse it
	depth  int

	lastPointer reflect.Type // saves the lookup for a series of records of one type
	lastTarget  *writeFunc

	encoder *json.Encoder
	out     appender
}

// A writeFunc appends the value at p.
type writeFunc func(w *writer, dst []byte, p rawmem.Pointer) []byte

// place is a type, and whether encoding/json finds the methods of its pointer there.
type place struct {
	reflect.Type
	addressable bool
}

func newWriter() *writer {
	w := &writer{known: map[place]*writeFunc{}}
	w.encoder = json.NewEncoder(&w.out)
	w.encoder.SetEscapeHTML(false)
	return w
}

type appender []byte

func (a *appender) Write(p []byte) (int, error) {
	*a = append(*a, p...)
	return len(p), nil
}

func (w *writer) standard(dst []byte, v any) ([]byte, error) {
	w.out = dst
	if err := w.encoder.Encode(v); err != nil {
		w.failed = true
		return dst, err
	}
	return w.out[:len(w.out)-len("\n")], nil
}

// enter reports whether to follow a reference. A value that is too deep may be a cycle.
func (w *writer) enter() bool {
	w.depth++
	w.failed = w.failed || w.depth > jsonscan.MaxDepth
	return !w.failed
}

func (w *writer) follow(write *writeFunc, dst []byte, p rawmem.Pointer) []byte {
	if p == nil || !w.enter() {
		return append(dst, "null"...)
	}
	dst = (*write)(w, dst, p)
	w.depth--
	return dst
}

func (w *writer) anyValue(dst []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(dst, "null"...)
	case string:
		return appendString(dst, v)
	case float64:
		return w.float(dst, v, 64)
	case bool:
		return strconv.AppendBool(dst, v)
	}
	t := reflect.TypeOf(v)
	if t != w.lastPointer {
		if t.Kind() != reflect.Pointer {
			copied := reflect.New(t)
			copied.Elem().Set(reflect.ValueOf(v))
			return w.follow(w.funcOf(place{t, false}), dst, copied.UnsafePointer())
		}
		w.lastPointer, w.lastTarget = t, w.funcOf(place{t.Elem(), true})
	}
	return w.follow(w.lastTarget, dst, rawmem.Address(v))
}

func (w *writer) funcOf(t place) *writeFunc {
	f := w.known[t]
	if f == nil {
		f = new(writeFunc)
		w.known[t] = f
		if *f = w.compile(t); *f == nil {
			*f = standardWriter(t)
		}
	}
	return f
}

func standardWriter(t place) writeFunc {
	return func(w *writer, dst []byte, p rawmem.Pointer) []byte {
		v := reflect.NewAt(t.Type, p)
		if !t.addressable && t.Kind() != reflect.Interface {
			v = v.Elem()
		}
		dst, _ = w.standard(dst, v.Interface()) // it sets failed
		return dst
	}
}

func encodesItself(t reflect.Type) bool {
	return t == reflect.TypeFor[json.Number]() || jsonmethods.Marshals(t) || jsonmethods.MarshalsText(t)
}

// compile returns nil for a type that is left to encoding/json.
func (w *writer) compile(t place) writeFunc {
	switch kind := t.Kind(); {
	case t.Type == reflect.TypeFor[time.Time]():
		return writeTime
	case encodesItself(t.Type):
		return nil
	case kind == reflect.Struct:
		return w.structWriter(t)
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !encodesItself(t.Elem()):
		return writeBase64
	case kind == reflect.Slice:
		element, size := w.funcOf(place{t.Elem(), true}), t.Elem().Size()
		return func(w *writer, dst []byte, p rawmem.Pointer) []byte {
			slice := (*rawmem.SliceHeader)(p)
			return w.list(dst, element, slice.Data, slice.Len, size)
		}
	case kind == reflect.Array:
		element, length, size := w.funcOf(place{t.Elem(), t.addressable}), t.Len(), t.Elem().Size()
		return func(w *writer, dst []byte, p rawmem.Pointer) []byte { return w.list(dst, element, p, length, size) }
	case kind == reflect.Map:
		return w.mapWriter(t.Type)
	case kind == reflect.Pointer:
		target := w.funcOf(place{t.Elem(), true})
		return func(w *writer, dst []byte, p rawmem.Pointer) []byte {
			return w.follow(target, dst, *(*rawmem.Pointer)(p))
		}
	case kind == reflect.Interface && t.NumMethod() == 0:
		return func(w *writer, dst []byte, p rawmem.Pointer) []byte { return w.anyValue(dst, *(*any)(p)) }
	}
	return scalarWriters[t.Kind()]
}

func writeBase64(_ *writer, dst []byte, p rawmem.Pointer) []byte {
	if b := *(*[]byte)(p); b != nil {
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"')
	}
	return append(dst, "null"...)
}

func (w *writer) list(dst []byte, element *writeFunc, first rawmem.Pointer, n int, size uintptr) []byte {
	if first == nil || !w.enter() {
		return append(dst, "null"...)
	}
	start := len(dst)
	for i := range uintptr(n) {
		dst = (*element)(w, append(dst, ','), rawmem.Add(first, i*size))
	}
	w.depth--
	return enclose(dst, start, '[')
}

// enclose puts brackets around dst[start:], in which a comma precedes each element.
func enclose(dst []byte, start int, opening byte) []byte {
	if len(dst) == start {
		return append(dst, opening, opening+2)
	}
	dst[start] = opening
	return append(dst, opening+2)
}

type fieldWriter struct {
	lead    string          // a comma, the name and a colon
	padded  [16]byte        // the start of lead
	plain   jsonstruct.Kind // lets the field be written without a call of write
	offset  uintptr
	write   *writeFunc
	behind  []embeddedPointer
	omitted func(p rawmem.Pointer) bool // nil: never
}

// appendLead copies a fixed number of bytes if it can, which takes no call.
func (f *fieldWriter) appendLead(dst []byte) []byte {
	if room := dst[len(dst):cap(dst)]; len(room) >= len(f.padded) && len(f.lead) <= len(f.padded) {
		*(*[len(f.padded)]byte)(room) = f.padded
		return dst[:len(dst)+len(f.lead)]
	}
	return append(dst, f.lead...)
}

func (w *writer) structWriter(t place) writeFunc {
	fields, usual := fieldsOf(t.Type)
	var all []fieldWriter
	var members []jsonstruct.Member
	for _, f := range fields {
		omitted, ok := omission(f)
		usual = usual && ok
		of := fieldWriter{
			lead: "," + string(appendString(nil, f.name)) + ":", offset: f.offset, behind: f.behind, omitted: omitted,
			write: w.funcOf(place{f.typ, t.addressable || f.behind != nil}), plain: plainKind(f.typ, encodesItself),
		}
		copy(of.padded[:], of.lead)
		var member jsonstruct.Member
		if omitted == nil && f.behind == nil {
			member = jsonstruct.Member{Lead: of.lead, Kind: of.plain, Offset: f.offset}
		}
		all, members = append(all, of), append(members, member)
	}
	if !usual {
		return nil
	}
	vectors := jsonstruct.NewWriter(members)
	return func(w *writer, dst []byte, record rawmem.Pointer) []byte {
		if !w.enter() {
			return dst
		}
		start := len(dst)
		for i := 0; i < len(all); i++ {
			if vectors.Takes(i) {
				dst, i = vectors.Append(dst, record, i)
				if i == len(all) {
					break
				}
			}
			f, p := &all[i], record
			for k := 0; k < len(f.behind) && p != nil; k++ {
				p = *(*rawmem.Pointer)(rawmem.Add(p, f.behind[k].offset))
			}
			if p == nil || f.omitted != nil && f.omitted(rawmem.Add(p, f.offset)) {
				continue
			}
			switch dst, p = f.appendLead(dst), rawmem.Add(p, f.offset); f.plain {
			case jsonstruct.String:
				dst = appendString(dst, *(*string)(p))
			case jsonstruct.Int64:
				dst = appendInt(dst, *(*int64)(p))
			default:
				dst = (*f.write)(w, dst, p)
			}
		}
		w.depth--
		return enclose(dst, start, '{')
	}
}

// omission returns the test for the options omitempty and omitzero. It is not ok for a user's method IsZero.
func omission(f field) (omitted func(p rawmem.Pointer) bool, ok bool) {
	kind, hasMethod := f.typ.Kind(), reflect.TypeFor[interface{ IsZero() bool }]()
	layout := rawmem.LayoutOf(f.typ)
	value := func(p rawmem.Pointer) reflect.Value { return reflect.ValueOf(layout.Box(p)).Elem() }
	switch {
	case f.omitZero && f.typ == reflect.TypeFor[time.Time]():
		return func(p rawmem.Pointer) bool { return (*time.Time)(p).IsZero() }, true
	case f.omitZero && (f.typ.Implements(hasMethod) || reflect.PointerTo(f.typ).Implements(hasMethod)):
		return nil, false
	case !f.omitZero && !f.omitEmpty:
		return nil, true
	case kind == reflect.String:
		return func(p rawmem.Pointer) bool { return *(*string)(p) == "" }, true
	case kind == reflect.Pointer:
		return func(p rawmem.Pointer) bool { return *(*rawmem.Pointer)(p) == nil }, true
	case f.omitEmpty && (kind == reflect.Slice || kind == reflect.Map || kind == reflect.Array && !f.omitZero):
		return func(p rawmem.Pointer) bool { return value(p).Len() == 0 }, true
	case f.omitZero || kind == reflect.Interface || scalarWriters[kind] != nil:
		return func(p rawmem.Pointer) bool { return value(p).IsZero() }, true
	}
	return nil, true
}

// mapEntries is the memory to sort the entries of a map.
type mapEntries struct {
	key    reflect.Value
	values []reflect.Value
	sorted []mapEntry
}

type mapEntry struct {
	name  string
	value rawmem.Pointer
}

func (w *writer) mapWriter(t reflect.Type) writeFunc {
	key := reflect.Zero(t.Key())
	if key.Kind() != reflect.String && (!key.CanInt() && !key.CanUint() || encodesItself(t.Key())) {
		return nil
	}
	element, layout := w.funcOf(place{t.Elem(), false}), rawmem.LayoutOf(t)
	var spare []*mapEntries // one for each level of a recursive type
	return func(w *writer, dst []byte, p rawmem.Pointer) []byte {
		m := reflect.ValueOf(layout.Box(p)).Elem()
		if m.IsNil() || !w.enter() {
			return append(dst, "null"...)
		}
		if len(spare) == 0 {
			spare = append(spare, &mapEntries{key: reflect.New(t.Key()).Elem()})
		}
		entries, start := spare[len(spare)-1], len(dst)
		spare = spare[:len(spare)-1]
		for _, e := range entries.sort(m) {
			dst = (*element)(w, append(appendString(append(dst, ','), e.name), ':'), e.value)
		}
		spare = append(spare, entries)
		w.depth--
		return enclose(dst, start, '{')
	}
}

func (e *mapEntries) sort(m reflect.Value) []mapEntry {
	e.sorted = e.sorted[:0]
	var entry reflect.MapIter
	for entry.Reset(m); entry.Next(); {
		if len(e.values) == len(e.sorted) {
			e.values = append(e.values, reflect.New(m.Type().Elem()).Elem())
		}
		value := e.values[len(e.sorted)]
		e.key.SetIterKey(&entry)
		value.SetIterValue(&entry)
		e.sorted = append(e.sorted, mapEntry{nameOf(e.key), rawmem.Pointer(value.UnsafeAddr())})
	}
	slices.SortFunc(e.sorted, func(a, b mapEntry) int { return strings.Compare(a.name, b.name) })
	return e.sorted
}

func nameOf(key reflect.Value) string {
	switch {
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	return key.String()
}
