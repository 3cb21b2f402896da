// Package protobuf provides the Protobuf binary format, plain and with a schema registry. Records are pointers to
// generated messages, such as *pb.Order. Formats are values that subtasks may share.
package protobuf

import (
	"context"
	"errors"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/format/protostruct"
)

// Format returns the format of messages that hold one Protobuf message each and no header. Unknown fields are kept.
// The encoding is deterministic, so records can serve as keys. A nil record cannot be encoded, and a message with more
// than 100 levels of nesting cannot be decoded.
func Format[M proto.Message]() formats.Format[M] { return plain[M]{} }

type plain[M proto.Message] struct{}

func (plain[M]) NewDecoder(context.Context, formats.Target) (formats.Decoder[M], error) {
	return newDecoder[M](), nil
}

func (plain[M]) NewEncoder(context.Context, formats.Target) (formats.Encoder[M], error) {
	return newEncoder[M](), nil
}

// maxDepth is the nesting that the runtime can serialize between tasks.
const maxDepth = 100

// directCodec returns nil if only the library can convert an M.
func directCodec[M proto.Message]() *protostruct.Codec {
	codec := protostruct.For(reflect.TypeFor[M]())
	if codec == nil || codec.Depth() >= maxDepth {
		return nil
	}
	return codec
}

func newDecoder[M proto.Message]() formats.Decoder[M] {
	codec := directCodec[M]()
	if codec == nil {
		return decode[M]
	}
	return func(data []byte, v *M) error {
		if message := codec.Decode(data); message != nil {
			*v = message.(M)
			return nil
		}
		return decode(data, v)
	}
}

func newEncoder[M proto.Message]() formats.Encoder[M] {
	codec := directCodec[M]()
	if codec == nil {
		return encode[M]
	}
	return func(dst []byte, v *M) ([]byte, error) {
		if message := codec.Append(dst, *v); message != nil {
			return message, nil
		}
		return encode(dst, v)
	}
}

func decode[M proto.Message](data []byte, v *M) error {
	*v = typeOf[M]().New().Interface().(M)
	return proto.UnmarshalOptions{Merge: true, RecursionLimit: maxDepth}.Unmarshal(data, *v)
}

func encode[M proto.Message](dst []byte, v *M) ([]byte, error) {
	if !(*v).ProtoReflect().IsValid() {
		return dst, errors.New("protobuf: the record is a nil message")
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, *v)
}

func typeOf[M proto.Message]() protoreflect.MessageType {
	var message M
	return message.ProtoReflect().Type()
}
