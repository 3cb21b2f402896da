// Package protobuf provides the Protobuf binary format, plain and with a schema registry. Records are pointers to
// generated messages, such as *pb.Order. Formats are values that subtasks may share.
package protobuf

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
)

// Format returns the format of messages that hold one Protobuf message each and no header. Unknown fields are kept.
// Equal records are encoded as equal bytes, so they can serve as keys.
func Format[M proto.Message]() formats.Format[M] { return formats.Of(decode[M], encode[M]) }

// maxDepth is the nesting that the runtime can serialize between tasks.
const maxDepth = 100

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

// Confluent returns the format of Protobuf messages that start with a schema registry header. Encoders register the
// file that defines M, and the files that it imports under their paths. Decoders skip the header without contacting
// the registry, so every message must be an M or another version of it.
func Confluent[M proto.Message](registry schemaregistry.Config) formats.Format[M] {
	return confluent[M]{registry}
}

type confluent[M proto.Message] struct{ registry schemaregistry.Config }

func (confluent[M]) NewDecoder(context.Context, formats.Target) (formats.Decoder[M], error) {
	return func(data []byte, v *M) error {
		_, data, err := schemaregistry.SplitHeader(data)
		if err != nil {
			return err
		}
		if _, data, err = new(sr.ConfluentHeader).DecodeIndex(data, maxDepth); err != nil {
			return errors.New("protobuf: the schema registry header has no valid message indexes")
		}
		return decode(data, v)
	}, nil
}

func (f confluent[M]) NewEncoder(ctx context.Context, target formats.Target) (formats.Encoder[M], error) {
	header, err := register(ctx, f.registry, target, typeOf[M]().Descriptor())
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v *M) ([]byte, error) { return encode(append(dst, header...), v) }, nil
}

// register registers the file of a message type and returns the header of its messages.
func register(
	ctx context.Context, registry schemaregistry.Config, target formats.Target, message protoreflect.Descriptor,
) ([]byte, error) {
	client, err := registry.Open()
	if err != nil {
		return nil, err
	}
	subject, err := client.Subject(target)
	if err != nil {
		return nil, err
	}
	schema, err := schemaOf(ctx, client, message.ParentFile(), map[string]int{})
	if err != nil {
		return nil, err
	}
	id, err := client.Register(ctx, subject, schema)
	if err != nil {
		return nil, err
	}
	var indexes []int
	for d := message; d.Parent() != nil; d = d.Parent() {
		indexes = append([]int{d.Index()}, indexes...)
	}
	return new(sr.ConfluentHeader).AppendEncode(nil, id, indexes)
}

// schemaOf returns the schema of a file and registers its imports. versions holds those that are registered already.
func schemaOf(
	ctx context.Context, client *schemaregistry.Client, file protoreflect.FileDescriptor, versions map[string]int,
) (sr.Schema, error) {
	descriptor, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		return sr.Schema{}, fmt.Errorf("protobuf: descriptor of %s: %w", file.Path(), err)
	}
	schema := sr.Schema{Type: sr.TypeProtobuf, Schema: base64.StdEncoding.EncodeToString(descriptor)}
	for i := range file.Imports().Len() {
		imported := file.Imports().Get(i)
		path := imported.Path()
		if builtIn(path) {
			continue
		}
		if _, ok := versions[path]; !ok {
			dependency, err := schemaOf(ctx, client, imported, versions)
			if err != nil {
				return schema, err
			}
			if _, err := client.Register(ctx, path, dependency); err != nil {
				return schema, err
			}
			found, err := client.Lookup(ctx, path, dependency)
			if err != nil {
				return schema, err
			}
			versions[path] = found.Version
		}
		schema.References = append(schema.References,
			sr.SchemaReference{Name: path, Subject: path, Version: versions[path]})
	}
	return schema, nil
}

// builtIn tells whether the registry knows a file without a reference.
func builtIn(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || strings.HasPrefix(path, "google/type/") ||
		strings.HasPrefix(path, "confluent/")
}
