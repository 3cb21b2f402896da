// Package protostruct reads and writes the structs of generated Protobuf messages without reflection, and lets the
// short strings of consecutive records share an allocation. It declines whatever is invalid or has a special rule, and
// the library then has the last word.
package protostruct

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Codec converts messages of one type. It belongs to one goroutine.
type Codec struct {
	root    *message
	strings rawmem.Strings
}

// For returns the Codec for a type that implements proto.Message. It returns nil unless that is a generated message of
// proto3 with exported fields and without a map, a oneof, recursion or a list of numbers, which the library is best at.
// The same must hold for all messages that it contains.
func For(t reflect.Type) *Codec {
	if _, ok := unknownFieldsOf(t); !ok { // The zero value of such a type may have no descriptor.
		return nil
	}
	return newCodec(reflect.Zero(t).Interface().(protoreflect.ProtoMessage).ProtoReflect().Descriptor(), t)
}

// unknownFieldsOf returns the offset of the member that each generated struct has, if t points to one.
func unknownFieldsOf(t reflect.Type) (offset uintptr, ok bool) {
	if t.Kind() != reflect.Pointer || t.Elem().Kind() != reflect.Struct {
		return 0, false
	}
	member, _ := t.Elem().FieldByName("unknownFields")
	return member.Offset, member.Type == reflect.TypeFor[[]byte]() && len(member.Index) == 1
}

func newCodec(descriptor protoreflect.MessageDescriptor, t reflect.Type) *Codec {
	root := compiler{}.message(descriptor, t)
	if root == nil {
		return nil
	}
	return &Codec{root: root}
}

// Depth returns how many levels of messages a record can have.
func (c *Codec) Depth() int { return c.root.depth }

// message describes the struct of a message.
type message struct {
	layout  rawmem.Layout
	fields  []field // by number, which is the order in which they are written
	unknown uintptr // the offset of the bytes of unknown fields
	depth   int
}

// shape is how a struct holds the values of a field.
type shape uint8

const (
	plain    shape = iota // one value, which is left out if it is zero
	nullable              // one slice or pointer to a message, which is left out if it is nil
	optional              // a pointer to a value
	repeated              // a slice, with a tag before each element
)

type field struct {
	number  protowire.Number
	tag     uint64
	kind    protoreflect.Kind
	shape   shape
	offset  uintptr
	values  *rawmem.Values // nil if the value is in the struct itself
	message *message       // nil unless the kind is a message
}

// compiler has the messages that were seen. One that is unsupported, or not finished yet, is nil.
type compiler map[reflect.Type]*message

func (c compiler) message(descriptor protoreflect.MessageDescriptor, t reflect.Type) *message {
	m, seen := c[t]
	unknown, isGenerated := unknownFieldsOf(t)
	if seen || !isGenerated || descriptor.Syntax() != protoreflect.Proto3 {
		return m
	}
	c[t] = nil
	m = &message{layout: rawmem.LayoutOf(t.Elem()), unknown: unknown, depth: 1}
	members := membersOf(t.Elem())
	for i := range descriptor.Fields().Len() {
		of := descriptor.Fields().Get(i)
		member, found := members[of.Number()]
		if !found || of.IsMap() {
			return nil
		}
		f, ok := c.field(of, member)
		if !ok {
			return nil
		}
		if f.message != nil {
			m.depth = max(m.depth, f.message.depth+1)
		}
		m.fields = append(m.fields, f)
	}
	slices.SortFunc(m.fields, func(a, b field) int { return int(a.number - b.number) })
	c[t] = m
	return m
}

// membersOf returns the exported fields of a struct by the numbers in their tags. The cases of a oneof are not there.
func membersOf(t reflect.Type) map[protowire.Number]reflect.StructField {
	members := map[protowire.Number]reflect.StructField{}
	for member := range t.Fields() {
		_, rest, _ := strings.Cut(member.Tag.Get("protobuf"), ",")
		text, _, _ := strings.Cut(rest, ",")
		if number, err := strconv.ParseInt(text, 10, 32); err == nil && member.IsExported() {
			members[protowire.Number(number)] = member
		}
	}
	return members
}

func (c compiler) field(of protoreflect.FieldDescriptor, member reflect.StructField) (f field, ok bool) {
	kind, known := kinds[of.Kind()]
	f = field{number: of.Number(), kind: of.Kind(), offset: member.Offset}
	holder := reflect.Invalid
	switch {
	case of.IsList() && kind.wire != protowire.BytesType:
		return f, false
	case of.IsList():
		f.shape, holder = repeated, reflect.Slice
	case !of.HasPresence():
	case f.kind == protoreflect.MessageKind || f.kind == protoreflect.BytesKind:
		f.shape = nullable
	default:
		f.shape, holder = optional, reflect.Pointer
	}
	t := member.Type
	if holder != reflect.Invalid {
		if t.Kind() != holder {
			return f, false
		}
		t = t.Elem()
		f.values = rawmem.NewValues(t)
	}
	f.tag = protowire.EncodeTag(f.number, kind.wire)
	if f.kind == protoreflect.MessageKind {
		f.message = c.message(of.Message(), t)
		return f, f.message != nil
	}
	return f, known && t.Kind() == kind.held
}

// kinds has the wire type of each kind of value, and the kind of Go type that holds it.
var kinds = map[protoreflect.Kind]struct {
	wire protowire.Type
	held reflect.Kind
}{
	protoreflect.BoolKind:     {protowire.VarintType, reflect.Bool},
	protoreflect.EnumKind:     {protowire.VarintType, reflect.Int32},
	protoreflect.Int32Kind:    {protowire.VarintType, reflect.Int32},
	protoreflect.Sint32Kind:   {protowire.VarintType, reflect.Int32},
	protoreflect.Uint32Kind:   {protowire.VarintType, reflect.Uint32},
	protoreflect.Int64Kind:    {protowire.VarintType, reflect.Int64},
	protoreflect.Sint64Kind:   {protowire.VarintType, reflect.Int64},
	protoreflect.Uint64Kind:   {protowire.VarintType, reflect.Uint64},
	protoreflect.Sfixed32Kind: {protowire.Fixed32Type, reflect.Int32},
	protoreflect.Fixed32Kind:  {protowire.Fixed32Type, reflect.Uint32},
	protoreflect.FloatKind:    {protowire.Fixed32Type, reflect.Float32},
	protoreflect.Sfixed64Kind: {protowire.Fixed64Type, reflect.Int64},
	protoreflect.Fixed64Kind:  {protowire.Fixed64Type, reflect.Uint64},
	protoreflect.DoubleKind:   {protowire.Fixed64Type, reflect.Float64},
	protoreflect.StringKind:   {protowire.BytesType, reflect.String},
	protoreflect.BytesKind:    {protowire.BytesType, reflect.Slice},
	protoreflect.MessageKind:  {protowire.BytesType, reflect.Pointer},
}
