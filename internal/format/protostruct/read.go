package protostruct

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// declined is the length of input that is left to the library. Like the errors of protowire, it is negative.
const declined = -1

// Decode returns a pointer to a new struct with the message in data, or nil if it declines that.
func (c *Codec) Decode(data []byte) any {
	p := c.root.layout.New(1)
	if !c.readMessage(c.root, data, p) {
		return nil
	}
	return c.root.layout.Box(p)
}

func (c *Codec) readMessage(m *message, in []byte, p rawmem.Pointer) bool {
	last := 0
	for len(in) > 0 {
		tag, n := uint64(in[0]), 1
		if tag >= 0x80 {
			tag, n = protowire.ConsumeVarint(in)
			if n != protowire.SizeVarint(tag) {
				return false
			}
		}
		in = in[n:]
		var known bool
		last, known = m.search(tag, last)
		switch {
		case !known:
			n = keepUnknown(tag, in, (*[]byte)(rawmem.Add(p, m.unknown)))
		case m.fields[last].tag != tag:
			return false
		default:
			n = c.readField(&m.fields[last], in, rawmem.Add(p, m.fields[last].offset))
		}
		if n < 0 {
			return false
		}
		in = in[n:]
	}
	return true
}

// search returns the index of the field with the number of a tag. That is mostly the last one, or soon after it.
func (m *message) search(tag uint64, last int) (index int, found bool) {
	const near = 4
	for i := last; i < min(last+near, len(m.fields)); i++ {
		if m.fields[i].tag == tag {
			return i, true
		}
	}
	return slices.BinarySearchFunc(m.fields, tag>>3, func(f field, number uint64) int {
		return cmp.Compare(uint64(f.number), number)
	})
}

func keepUnknown(tag uint64, in []byte, unknown *[]byte) int {
	number, wire := protowire.DecodeTag(tag)
	if !number.IsValid() || wire == protowire.StartGroupType {
		return declined
	}
	n := protowire.ConsumeFieldValue(number, wire, in)
	if n >= 0 {
		*unknown = append(protowire.AppendVarint(*unknown, tag), in[:n]...)
	}
	return n
}

// readField stores what follows a tag of f in the member at p, and returns its length.
func (c *Codec) readField(f *field, in []byte, p rawmem.Pointer) int {
	switch f.shape {
	case optional:
		*(*rawmem.Pointer)(p) = f.newValue()
		p = *(*rawmem.Pointer)(p)
	case repeated:
		p = f.extend(p)
	case plain, nullable:
	}
	return c.readValue(f, in, p)
}

func (f *field) newValue() rawmem.Pointer {
	if f.kind == protoreflect.StringKind { // In a shared allocation, it would keep the strings of other records alive.
		return f.values.New(1)
	}
	return f.values.Take(1)
}

// extend appends a zero value to the slice at p and returns its address.
func (f *field) extend(p rawmem.Pointer) rawmem.Pointer {
	slice := (*rawmem.SliceHeader)(p)
	if slice.Len == slice.Cap {
		slice.Cap += max(slice.Cap, 2)
		slice.Data = f.values.Grow(slice.Data, slice.Len, slice.Cap)
	}
	slice.Len++
	return f.values.Index(slice.Data, slice.Len-1)
}

// readValue stores one value at p, and returns its length.
func (c *Codec) readValue(f *field, in []byte, p rawmem.Pointer) (n int) {
	var u uint64
	switch f.kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		data, n := protowire.ConsumeBytes(in)
		if n < 0 || !c.storeSized(f, data, p) {
			return declined
		}
		return n
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		*(*uint32)(p), n = protowire.ConsumeFixed32(in)
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		*(*uint64)(p), n = protowire.ConsumeFixed64(in)
	case protoreflect.Int64Kind, protoreflect.Uint64Kind:
		*(*uint64)(p), n = protowire.ConsumeVarint(in)
	case protoreflect.Sint64Kind:
		u, n = protowire.ConsumeVarint(in)
		*(*int64)(p) = protowire.DecodeZigZag(u)
	case protoreflect.Sint32Kind:
		u, n = protowire.ConsumeVarint(in)
		*(*int32)(p) = int32(protowire.DecodeZigZag(uint64(uint32(u))))
	case protoreflect.BoolKind:
		u, n = protowire.ConsumeVarint(in)
		*(*bool)(p) = u != 0
	default:
		u, n = protowire.ConsumeVarint(in)
		*(*uint32)(p) = uint32(u)
	}
	return n
}

func (c *Codec) storeSized(f *field, data []byte, p rawmem.Pointer) bool {
	switch {
	case f.kind == protoreflect.StringKind:
		*(*string)(p) = c.strings.Keep(rawmem.String(data))
		return utf8.Valid(data)
	case f.message != nil:
		inner := (*rawmem.Pointer)(p)
		if *inner == nil { // Otherwise the field has come before, and both parts are merged.
			*inner = f.message.layout.New(1)
		}
		return c.readMessage(f.message, data, *inner)
	case f.shape == plain:
		*(*[]byte)(p) = append([]byte(nil), data...)
	default:
		*(*[]byte)(p) = append([]byte{}, data...)
	}
	return true
}
