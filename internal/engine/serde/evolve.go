package serde

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"
)

// Values in a checkpoint were encoded by an earlier program, whose types may have been others. Two schemas are walked
// side by side, once: with the Go type of the new one the walk makes what reads the old bytes into it, without one it
// only says what would change. So what Compatible accepts can be read.
//
//	fields      matched by name, or by a former name of either side; added ones are zero, removed ones are skipped
//	numbers     may become wider, never narrower: int32 to int64, uint16 to int32, float32 to float64
//	structs     may change their Go name; so may all types but those with methods of their own. One field at least stays
//	all others  stay what they are; what slices, arrays, pointers and maps hold may change by these rules
//	time to live  may not be added or removed: it puts a struct around the value, as other settings of operators do
//
// A part of a map's key may not be removed, because two keys could become one.

// Compatibility is what becomes of values when a program has another type for them.
type Compatibility struct {
	// Changes is what is different, by the path of the field. If there is none, values are kept as they are.
	Changes []Change
	// Refused is why they cannot be read, empty if they can.
	Refused []Change
	// Dropped has the paths of the fields whose values are lost.
	Dropped []string
	// Suspected are those of them that look renamed or moved, because a field of their type is new, and the
	// fields whose new tag has no effect.
	Suspected []Change
}

// Change is a difference between two types.
type Change struct {
	Path string // such as Order.Lines[].Price
	What string // such as "int32 becomes int64"
}

func (c Change) String() string { return c.Path + ": " + c.What }

// Err is nil if values can be read, else it says what is in the way.
func (c Compatibility) Err() error {
	if len(c.Refused) == 0 {
		return nil
	}
	texts := make([]string, len(c.Refused))
	for i, r := range c.Refused {
		texts[i] = r.String()
	}
	return errors.New(strings.Join(texts, "; "))
}

// Compatible tells what becomes of values that were encoded under the schema was in a program that has the schema now.
func Compatible(was, now *Schema) Compatibility { return compatible(was, now, false) }

// CompatibleKey is Compatible for the keys of a map.
func CompatibleKey(was, now *Schema) Compatibility { return compatible(was, now, true) }

func compatible(was, now *Schema, key bool) Compatibility {
	e := &evolution{}
	if err := errors.Join(was.check(0), now.check(0)); err != nil {
		e.refuse(now.String(), "%v", err)
		return e.Compatibility
	}
	e.walk(&located{s: was}, &located{s: now}, nil, now.String(), key)
	e.reportLosses()
	return e.Compatibility
}

// migrate makes what reads values encoded under was into memory of type t.
func migrate(was *Schema, t reflect.Type, key bool) (*conversion, error) {
	if err := was.check(0); err != nil {
		return nil, err
	}
	e := &evolution{compiler: &compiler{plans: make(map[reflect.Type]*plan)}}
	if _, err := e.compiler.plan(t, typeName(t)); err != nil {
		return nil, err
	}
	now := schemaOf(t, nil)
	conv := e.walk(&located{s: was}, &located{s: now}, t, now.String(), key)
	return conv, e.Err()
}

// Skipper returns what reads over values that were encoded under a schema.
func Skipper(was *Schema) (func(src []byte) (n int, err error), error) {
	if err := was.check(0); err != nil {
		return nil, err
	}
	e := &evolution{compiler: &compiler{plans: make(map[reflect.Type]*plan)}}
	c := e.skip(&located{s: was})
	return func(src []byte) (int, error) { return c.read(src, 0, nil, 0) }, nil
}

// SameLayout tells whether values under two schemas have the same encoded form. Names of struct types do not count,
// those of fields do.
func SameLayout(a, b *Schema) bool {
	switch {
	case a == nil || b == nil:
		return a == b
	case a.Kind != b.Kind || a.Size != b.Size || a.Len != b.Len || a.Up != b.Up || len(a.Fields) != len(b.Fields):
		return false
	case a.Type != b.Type && a.Kind != "struct" && a.Kind != "ref":
		return false
	}
	for i := range a.Fields {
		if a.Fields[i].Name != b.Fields[i].Name || !SameLayout(a.Fields[i].Type, b.Fields[i].Type) {
			return false
		}
	}
	return SameLayout(a.Key, b.Key) && SameLayout(a.Elem, b.Elem)
}

// numbers are the kinds of fixed size with the ranks of their classes.
var numbers = map[string]struct {
	class rune // s: signed, u: unsigned, f: float, c: complex
	sizes []int
}{
	"int": {'s', []int{4, 8}}, "int8": {'s', []int{1}}, "int16": {'s', []int{2}}, "int32": {'s', []int{4}}, "int64": {'s', []int{8}},
	"uint": {'u', []int{4, 8}}, "uint8": {'u', []int{1}}, "uint16": {'u', []int{2}}, "uint32": {'u', []int{4}}, "uint64": {'u', []int{8}},
	"float32": {'f', []int{4}}, "float64": {'f', []int{8}}, "complex64": {'c', []int{8}}, "complex128": {'c', []int{16}},
}

// check tells whether s is a schema: those in checkpoints may be anything. around is the number of levels above it.
func (s *Schema) check(around int) error {
	const deepest = 1000
	if s == nil {
		return errors.New("a type is missing")
	}
	if around > deepest {
		return fmt.Errorf("a type is nested deeper than %d levels", deepest)
	}
	hasKey, hasElem := s.Kind == "map", s.Kind == "map" || s.Kind == "array" || s.Kind == "slice" || s.Kind == "pointer"
	if (s.Key != nil) != hasKey || (s.Elem != nil) != hasElem || s.Fields != nil && s.Kind != "struct" {
		return fmt.Errorf("malformed schema of a %s", s.Kind)
	}
	one := func(part *Schema) error {
		if err := part.check(around + 1); err != nil {
			return fmt.Errorf("%s: %w", s.Kind, err)
		}
		return nil
	}
	if n, ok := numbers[s.Kind]; ok {
		if !slices.Contains(n.sizes, s.Size) {
			return fmt.Errorf("an %s of %d bytes", s.Kind, s.Size)
		}
		return nil
	}
	switch s.Kind {
	case "bool", "string", "bytes", "time", "codec", "protobuf", "binary", "text", "interface":
		return nil
	case "ref":
		if s.Up < 1 || s.Up > around {
			return fmt.Errorf("a reference %d levels up, of %d", s.Up, around)
		}
		return nil
	case "struct":
		for i := range s.Fields {
			if err := one(s.Fields[i].Type); err != nil {
				return fmt.Errorf("%s: %w", s.Fields[i].Name, err)
			}
		}
		return nil
	case "array":
		if s.Len < 0 {
			return fmt.Errorf("an array of length %d", s.Len)
		}
		return one(s.Elem)
	case "slice", "pointer":
		return one(s.Elem)
	case "map":
		return errors.Join(one(s.Key), one(s.Elem))
	default:
		return fmt.Errorf("a type of kind %q, which this release does not know", s.Kind)
	}
}

// located is a schema with those around it.
type located struct {
	s  *Schema
	up *located
}

// meant follows references.
func (l *located) meant() *located {
	for l.s.Kind == "ref" {
		for n := l.s.Up; n > 0; n-- {
			l = l.up
		}
	}
	return l
}

func (l *located) part(s *Schema) *located { return (&located{s, l}).meant() }

// empty tells whether values take no bytes.
func (l *located) empty() bool {
	switch l.s.Kind {
	case "struct":
		for i := range l.s.Fields {
			// What refers to something around it is not empty, or it would have no end.
			if s := l.s.Fields[i].Type; s.Kind == "ref" || !(&located{s, l}).empty() {
				return false
			}
		}
		return true
	case "array":
		return l.s.Len == 0 || l.s.Elem.Kind != "ref" && (&located{l.s.Elem, l}).empty()
	default:
		return false
	}
}

// conversion reads what was encoded under one schema into a type of another.
type conversion struct {
	read func(src []byte, n int, at unsafe.Pointer, depth int) (int, error)
}

// evolution walks two schemas.
type evolution struct {
	Compatibility
	compiler *compiler // nil: nothing is to be made
	known    map[pair]*conversion
	skips    map[*Schema]*conversion

	removed, added []unmatched
}

// pair is what was walked, or is being walked.
type pair struct {
	was, now *Schema
	t        reflect.Type
	key      bool
}

func (e *evolution) change(path, format string, args ...any) {
	e.Changes = append(e.Changes, Change{path, fmt.Sprintf(format, args...)})
}

func (e *evolution) refuse(path, format string, args ...any) {
	e.Refused = append(e.Refused, Change{path, fmt.Sprintf(format, args...)})
}

// walk compares two schemas; t is the type of now, nil if nothing is to be made. key says that values are part of the
// key of a map.
func (e *evolution) walk(was, now *located, t reflect.Type, path string, key bool) *conversion {
	was, now = was.meant(), now.meant()
	at := pair{was.s, now.s, t, key}
	if c := e.known[at]; c != nil {
		return c
	}
	if e.known == nil {
		e.known = make(map[pair]*conversion)
	}
	c := new(conversion)
	e.known[at] = c
	switch {
	case alike(was, now, make(map[[2]*Schema]bool)):
		if t != nil {
			c.read = e.plan(t).decode
		}
	case was.s.wrapper() != now.s.wrapper():
		switch withTTL := wrappers[0]; {
		case was.s.wrapper() == withTTL:
			e.refuse(path, "a time to live cannot be removed from a state that has values: give the state another name")
		case now.s.wrapper() == withTTL:
			e.refuse(path, "a time to live cannot be added to a state that has values: give the state another name")
		default:
			e.refuse(path, "%v cannot become %v: the operator now stores other data with each record; give it another uid", was.s, now.s)
		}
	case numbers[was.s.Kind].class != 0 && numbers[now.s.Kind].class != 0:
		if !fits(was.s, now.s) {
			e.refuse(path, "%v cannot become %v: values might not fit", was.s, now.s)
			return c
		}
		e.change(path, "%v becomes %v", was.s, now.s)
		c.read = widen(was.s, now.s)
	case was.s.Kind != now.s.Kind:
		e.refuse(path, "%v cannot become %v", was.s, now.s)
	default:
		e.walkInto(c, was, now, t, path, key)
	}
	return c
}

// wrappers begin the names of the structs that the library puts around a value to keep something beside it. The first is that of a
// time to live.
var wrappers = []string{"state.timed[", "stream.timed[", "window.stamped[", "window.either["}

// wrapper is the one of wrappers that values are in, "" if none. Without this rule a struct and the same in a wrapper would be
// taken for one that has lost its fields, and the values be lost.
func (s *Schema) wrapper() string {
	if s.Kind == "struct" {
		for _, w := range wrappers {
			if strings.HasPrefix(s.Type, w) {
				return w
			}
		}
	}
	return ""
}

// plan returns the plan of a type that is, or is part of, the one that the compiler was given.
func (e *evolution) plan(t reflect.Type) *plan {
	p, err := e.compiler.plan(t, typeName(t))
	if err != nil {
		panic(err) // it was made before, as part of another
	}
	return p
}

// walkInto compares schemas of one kind that are not alike.
func (e *evolution) walkInto(c *conversion, was, now *located, t reflect.Type, path string, key bool) {
	var elemType, keyType reflect.Type
	elem := func(path string) *conversion {
		if t != nil {
			elemType = t.Elem()
		}
		return e.walk(was.part(was.s.Elem), now.part(now.s.Elem), elemType, path, key)
	}
	switch was.s.Kind {
	case "struct":
		e.walkStruct(c, was, now, t, path, key)
	case "array":
		if was.s.Len != now.s.Len {
			e.refuse(path, "%v cannot become %v", was.s, now.s)
			return
		}
		if el := elem(path + "[]"); t != nil {
			c.read = readArray(el, t, was.part(was.s.Elem).empty())
		}
	case "slice":
		empty := was.part(was.s.Elem).empty()
		if empty && !now.part(now.s.Elem).empty() {
			e.refuse(path, "%v cannot become %v: its elements had no content", was.s, now.s)
			return
		}
		if el := elem(path + "[]"); t != nil {
			c.read = readSlice(el, t, empty)
		}
	case "pointer":
		if el := elem(path); t != nil {
			c.read = readPointer(el, t)
		}
	case "map":
		if t != nil {
			keyType = t.Key()
		}
		k := e.walk(was.part(was.s.Key), now.part(now.s.Key), keyType, path+"[key]", true)
		if el := elem(path + "[]"); t != nil {
			c.read = readMap(k, el, t, was.part(was.s.Key).empty() && was.part(was.s.Elem).empty())
		}
	default: // types with methods of their own
		e.refuse(path, "%v cannot become %v: a type with a custom encoding cannot be migrated", was.s, now.s)
	}
}

// walkStruct compares the fields of two structs.
func (e *evolution) walkStruct(c *conversion, was, now *located, t reflect.Type, path string, key bool) {
	var fields []reflect.StructField // of now, in the order of its schema
	if t != nil {
		for f := range t.Fields() {
			if f.Type.Size() > 0 {
				fields = append(fields, f)
			}
		}
	}
	to := match(was.s.Fields, now.s.Fields)
	if named(was.s) && named(now.s) && !slices.ContainsFunc(to, func(j int) bool { return j >= 0 }) {
		e.refuse(path, `%v cannot become %v: no field is left of it; a field that has another name now says so with the tag state:"was=Old"`, was.s, now.s)
		return
	}
	e.suspectIgnoredTags(was.s.Fields, now.s.Fields, to, path)
	steps := make([]fieldStep, len(to))
	moved := false
	last := -1
	for i, j := range to {
		old := &was.s.Fields[i]
		if j < 0 {
			switch {
			case old.Name == "_":
			case key:
				e.refuse(path+"."+old.Name, "a part of a map's key cannot be removed")
			default:
				e.change(path+"."+old.Name, "removed")
				e.removed = append(e.removed, unmatched{path, old.Name, was.part(old.Type)})
			}
			if e.compiler != nil {
				steps[i].conversion = e.skip(was.part(old.Type))
			}
			continue
		}
		moved, last = moved || j < last, j
		field := &now.s.Fields[j]
		if field.Name != old.Name {
			e.change(path+"."+field.Name, "renamed from %s", old.Name)
		}
		var ft reflect.Type
		if t != nil {
			ft = fields[j].Type
			steps[i].offset = fields[j].Offset
		}
		steps[i].kept = true
		steps[i].conversion = e.walk(was.part(old.Type), now.part(field.Type), ft, path+"."+field.Name, key)
	}
	if moved {
		e.change(path, "fields in another order")
	}
	for j := range now.s.Fields {
		if f := &now.s.Fields[j]; f.Name != "_" && !slices.Contains(to, j) {
			e.change(path+"."+f.Name, "added: it is zero")
			e.added = append(e.added, unmatched{path, f.Name, now.part(f.Type)})
		}
	}
	if t != nil {
		c.read = readStruct(steps, t)
	}
}

// named tells whether a struct has a field with a name.
func named(s *Schema) bool {
	return slices.ContainsFunc(s.Fields, func(f Field) bool { return f.Name != "_" })
}

// match returns, for each field that there was, the one that takes its value, -1 if none does.
func match(was, now []Field) []int {
	to, taken := slices.Repeat([]int{-1}, len(was)), make([]bool, len(now))
	for _, continues := range []func(old, f Field) bool{
		func(old, f Field) bool { return f.Name == old.Name },
		func(old, f Field) bool { return slices.Contains(f.Was, old.Name) },
		func(old, f Field) bool { return slices.Contains(old.Was, f.Name) }, // A rollback undoes a rename.
	} {
		for i, old := range was {
			if to[i] >= 0 || old.Name == "_" {
				continue
			}
			j := slices.IndexFunc(now, func(f Field) bool { return continues(old, f) })
			if j >= 0 && !taken[j] {
				to[i], taken[j] = j, true
			}
		}
	}
	return to
}

// alike tells whether values under two schemas have the same encoded form, references followed. assumed are the pairs
// that are being compared.
func alike(a, b *located, assumed map[[2]*Schema]bool) bool {
	a, b = a.meant(), b.meant()
	at := [2]*Schema{a.s, b.s}
	if assumed[at] {
		return true
	}
	assumed[at] = true
	switch {
	case a.s.Kind != b.s.Kind || a.s.Size != b.s.Size || a.s.Len != b.s.Len || len(a.s.Fields) != len(b.s.Fields),
		a.s.Type != b.s.Type && a.s.Kind != "struct":
		return false
	}
	for i := range a.s.Fields {
		if a.s.Fields[i].Name != b.s.Fields[i].Name || !alike(a.part(a.s.Fields[i].Type), b.part(b.s.Fields[i].Type), assumed) {
			return false
		}
	}
	parts := func(x, y *Schema) bool { return x == nil && y == nil || alike(a.part(x), b.part(y), assumed) }
	return parts(a.s.Key, b.s.Key) && parts(a.s.Elem, b.s.Elem)
}

// fits tells whether every number of one kind is one of the other.
func fits(was, now *Schema) bool {
	from, to := numbers[was.Kind].class, numbers[now.Kind].class
	return from == to && was.Size <= now.Size || from == 'u' && to == 's' && was.Size < now.Size
}
