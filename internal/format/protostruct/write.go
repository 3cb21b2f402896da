package protostruct

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Append appends the message that v points to, in the bytes of the library's deterministic encoding. It returns nil if
// it declines the message.
func (c *Codec) Append(dst []byte, v any) []byte {
	if dst == nil {
		dst = []byte{}
	}
	return c.root.appendTo(dst, c.root.layout.Unbox(v))
}

func (m *message) appendTo(dst []byte, p rawmem.Pointer) []byte {
	if p == nil {
		return nil
	}
	for i := range m.fields {
		f := &m.fields[i]
		dst = f.appendTo(dst, rawmem.Add(p, f.offset))
		if dst == nil {
			return nil
		}
	}
	return append(dst, *(*[]byte)(rawmem.Add(p, m.unknown))...)
}

// appendTo appends the member at p with its tags.
func (f *field) appendTo(dst []byte, p rawmem.Pointer) []byte {
	switch f.shape {
	case plain:
		if f.isZero(p) {
			return dst
		}
	case nullable, optional:
		target := *(*rawmem.Pointer)(p) // A slice begins with its pointer too.
		if target == nil {
			return dst
		}
		if f.shape == optional {
			p = target
		}
	case repeated:
		list := (*rawmem.SliceHeader)(p)
		for i := 0; i < list.Len && dst != nil; i++ {
			dst = f.appendValue(binary.AppendUvarint(dst, f.tag), f.values.Index(list.Data, i))
		}
		return dst
	}
	return f.appendValue(binary.AppendUvarint(dst, f.tag), p)
}

// isZero goes by the bits of a number, because -0.0 is written.
func (f *field) isZero(p rawmem.Pointer) bool {
	switch f.kind {
	case protoreflect.StringKind:
		return *(*string)(p) == ""
	case protoreflect.BytesKind:
		return len(*(*[]byte)(p)) == 0
	case protoreflect.BoolKind:
		return !*(*bool)(p)
	case protoreflect.Int64Kind, protoreflect.Uint64Kind, protoreflect.Sint64Kind, protoreflect.Fixed64Kind,
		protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return *(*uint64)(p) == 0
	default:
		return *(*uint32)(p) == 0
	}
}

func (f *field) appendValue(dst []byte, p rawmem.Pointer) []byte {
	var u uint64
	switch f.kind {
	case protoreflect.StringKind:
		text := *(*string)(p)
		if !utf8.ValidString(text) {
			return nil
		}
		return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
	case protoreflect.BytesKind:
		return protowire.AppendBytes(dst, *(*[]byte)(p))
	case protoreflect.MessageKind:
		start := len(dst) + 1
		return setLength(f.message.appendTo(append(dst, 0), *(*rawmem.Pointer)(p)), start)
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return binary.LittleEndian.AppendUint32(dst, *(*uint32)(p))
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return binary.LittleEndian.AppendUint64(dst, *(*uint64)(p))
	case protoreflect.Int64Kind, protoreflect.Uint64Kind:
		u = *(*uint64)(p)
	case protoreflect.Sint64Kind:
		u = protowire.EncodeZigZag(*(*int64)(p))
	case protoreflect.Sint32Kind:
		u = protowire.EncodeZigZag(int64(*(*int32)(p)))
	case protoreflect.Uint32Kind:
		u = uint64(*(*uint32)(p))
	case protoreflect.BoolKind:
		u = protowire.EncodeBool(*(*bool)(p))
	default:
		u = uint64(*(*int32)(p))
	}
	return binary.AppendUvarint(dst, u)
}

// setLength writes the length of dst[start:] before it, where one byte was left for that. It keeps a nil.
func setLength(dst []byte, start int) []byte {
	if dst == nil {
		return nil
	}
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(dst)-start))
	return slices.Replace(dst, start-1, start, length[:n]...)
}
