package serde

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// FormatVersion is the version of the byte format of records; it is part of every fingerprint.
const FormatVersion = 1

// Schema describes the encoded form of a type: what a later program needs to read what an earlier one wrote.
type Schema struct {
	// Kind is "struct", "array", "slice", "pointer", "map", "string", "bytes", "time", a Go kind of fixed size such
	// as "int64", one of the forms with methods, "codec", "protobuf", "binary" and "text", "interface" or "ref".
	Kind   string  `json:"kind"`
	Type   string  `json:"type,omitempty"`   // Go name of structs and of types with methods; for "ref" the one meant
	Up     int     `json:"up,omitempty"`     // for "ref": it means the schema so many levels above, 1 being that around it
	Size   int     `json:"size,omitempty"`   // bytes, of kinds of fixed size
	Len    int     `json:"len,omitempty"`    // of arrays
	Fields []Field `json:"fields,omitempty"` // of structs, in order
	Key    *Schema `json:"key,omitempty"`    // of maps
	Elem   *Schema `json:"elem,omitempty"`   // of arrays, slices, pointers and maps
}

// Field is a field of a struct.
type Field struct {
	Name string   `json:"name"`
	Type *Schema  `json:"type"`
	Was  []string `json:"was,omitempty"` // names that it had before, from its tag: `state:"was=Price|Cost"`
}

// Schema describes the type. The caller owns the result.
func (t *Type) Schema() *Schema { return schemaOf(t.plan.typ, nil) }

// Fingerprint identifies the layout of the type in frames and in state; see codec.Fingerprint.
func (t *Type) Fingerprint() uint64 {
	text, err := json.Marshal(struct {
		Version int     `json:"version"`
		Order   string  `json:"order"`
		Plain   bool    `json:"plain"`
		Schema  *Schema `json:"schema"`
	}{FormatVersion, ByteOrder(), t.plan.plain, anonymous(t.Schema())})
	if err != nil {
		panic(err) // a tree of strings and numbers
	}
	sum := sha256.Sum256(text)
	return binary.LittleEndian.Uint64(sum[:])
}

// ByteOrder names the order of the bytes of a number in memory on this machine, and so in encoded records: "little" or
// "big".
func ByteOrder() string {
	if binary.NativeEndian.Uint16([]byte{1, 0}) == 1 {
		return "little"
	}
	return "big"
}

// anonymous removes the names of structs, present and past, which may change without a change of the layout.
func anonymous(s *Schema) *Schema {
	if s == nil {
		return nil
	}
	if s.Kind == "struct" || s.Kind == "ref" {
		s.Type = ""
	}
	for i := range s.Fields {
		s.Fields[i].Was = nil
		anonymous(s.Fields[i].Type)
	}
	anonymous(s.Key)
	anonymous(s.Elem)
	return s
}

// rawMessage matches the type of which json.RawMessage is an alias, by its short name or with its import path.
var rawMessage = lazy.Regexp(`(^|[^/\w.])(?:(encoding/)json/)?jsontext\.Value\b`)

// StoredName identifies a type in stored data. The name of a generic one has the import paths of its arguments. The
// types of connectors, such as kafka.Header, and json.RawMessage keep the names under which they have been stored.
func StoredName(t reflect.Type) string {
	name := strings.ReplaceAll(t.String(), "flink-go/internal/connector/", "flink-go/internal/client/")
	return rawMessage().ReplaceAllString(name, "${1}${2}json.RawMessage")
}

// schemaOf describes t; around are the types around it, from the outermost one.
func schemaOf(t reflect.Type, around []reflect.Type) *Schema {
	if isTime(t) {
		return &Schema{Kind: "time"}
	}
	if ext := foreignOf(t); ext != nil {
		return &Schema{Kind: ext.name, Type: StoredName(t)}
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Pointer, reflect.Slice, reflect.Map:
		if i := slices.Index(around, t); i >= 0 {
			return &Schema{Kind: "ref", Type: t.String(), Up: len(around) - i}
		}
	}
	around = append(slices.Clip(around), t)
	switch t.Kind() {
	case reflect.Struct:
		s := &Schema{Kind: "struct", Type: t.String()}
		for f := range t.Fields() {
			// A struct made by reflect.StructOf has no name, and schema evolution recognizes wrappers by name.
			if name, ok := strings.CutPrefix(f.Tag.Get("serde"), "name="); ok {
				s.Type = name
			}
			if f.Type.Size() > 0 {
				s.Fields = append(s.Fields, Field{f.Name, schemaOf(f.Type, around), formerNames(f.Tag)})
			}
		}
		return s
	case reflect.Array:
		return &Schema{Kind: "array", Len: t.Len(), Elem: schemaOf(t.Elem(), around)}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 && foreignOf(t.Elem()) == nil {
			return &Schema{Kind: "bytes"}
		}
		return &Schema{Kind: "slice", Elem: schemaOf(t.Elem(), around)}
	case reflect.Pointer:
		return &Schema{Kind: "pointer", Elem: schemaOf(t.Elem(), around)}
	case reflect.Map:
		return &Schema{Kind: "map", Key: schemaOf(t.Key(), around), Elem: schemaOf(t.Elem(), around)}
	case reflect.String, reflect.Interface:
		return &Schema{Kind: t.Kind().String()}
	default:
		return &Schema{Kind: t.Kind().String(), Size: int(t.Size())}
	}
}

// maskedMark in Field.Was marks a field whose value tools must not show. It is no identifier, so it matches no former
// name. A JSON field of its own would make older releases refuse the schema.
const maskedMark = "(masked)"

// formerNames reads the tag of a field.
func formerNames(tag reflect.StructTag) (was []string) {
	for option := range strings.SplitSeq(tag.Get("state"), ",") {
		if names, ok := strings.CutPrefix(option, "was="); ok {
			was = strings.Split(names, "|")
			break
		}
	}
	if tag.Get("tap") == "masked" || tag.Get("json") == "-" {
		was = append(was, maskedMark)
	}
	return was
}

// String names the type that the schema is of, as Go would.
func (s *Schema) String() string {
	switch {
	case s == nil:
		return "nothing"
	case s.Type != "":
		return s.Type
	}
	switch s.Kind {
	case "struct":
		return "struct{...}"
	case "array":
		return "[" + strconv.Itoa(s.Len) + "]" + s.Elem.String()
	case "slice":
		return "[]" + s.Elem.String()
	case "pointer":
		return "*" + s.Elem.String()
	case "map":
		return "map[" + s.Key.String() + "]" + s.Elem.String()
	case "bytes":
		return "[]byte"
	case "time":
		return "time.Time"
	default:
		return s.Kind
	}
}
