package protobuf

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/protoheader"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
)

// Confluent returns the format of Protobuf messages that start with a schema registry header. Encoders register the
// file that defines M, and the files that it imports under their paths. Decoders look up the type that the header
// names, and return an error for any other than M. Without a registry URL they take every message for an M.
func Confluent[M proto.Message](registry schemaregistry.Config) formats.Format[M] {
	return confluent[M]{registry}
}

type confluent[M proto.Message] struct{ registry schemaregistry.Config }

func (f confluent[M]) NewDecoder(ctx context.Context, target formats.Target) (formats.Decoder[M], error) {
	c := &headerChecker{target: target, want: typeOf[M]().Descriptor(), known: map[string]error{}}
	if f.registry.URL != "" || target.Mixed {
		var err error
		if c.client, err = f.registry.Open(); err != nil {
			return nil, err
		}
	}
	decodeBody := newDecoder[M]()
	return func(data []byte, v *M) error {
		body, err := c.body(ctx, data)
		if err != nil {
			return err
		}
		return decodeBody(body, v)
	}, nil
}

// headerChecker tells the headers of one message type from all others.
type headerChecker struct {
	client *schemaregistry.Client // nil: any header will do
	target formats.Target
	want   protoreflect.MessageDescriptor

	accepted []byte           // the latest header that was
	known    map[string]error // by header
}

// maxKnownHeaders bounds the memory that damaged messages can take.
const maxKnownHeaders = 10_000

// body returns the message after its header.
func (c *headerChecker) body(ctx context.Context, data []byte) ([]byte, error) {
	if body, ok := bytes.CutPrefix(data, c.accepted); ok && c.accepted != nil {
		return body, nil
	}
	id, indexes, body, err := protoheader.Split(data)
	if err != nil {
		return nil, err
	}
	header := data[:len(data)-len(body)]
	err, known := c.known[string(header)]
	if !known && c.client != nil {
		var schema sr.Schema
		if schema, err = c.client.SchemaFor(ctx, c.target, id); err != nil {
			return nil, err
		}
		if err = c.check(schema, indexes); err != nil {
			err = fmt.Errorf("protobuf: writer schema %d: %w", id, err)
		}
		if len(c.known) == maxKnownHeaders {
			clear(c.known)
		}
		c.known[string(header)] = err
	}
	if err == nil {
		c.accepted = append(c.accepted[:0], header...)
	}
	return body, err
}

func (c *headerChecker) check(schema sr.Schema, indexes []int) error {
	file := protoheader.OutlineOf(schema.Schema)
	switch got := file.At(indexes); {
	case file.IsEmpty() && schema.Type == sr.TypeProtobuf:
		return schemaref.Unavailable(errors.New("no message can be found in it"))
	case file.IsEmpty():
		return fmt.Errorf("%w: the schema defines no Protobuf message", formats.ErrOtherType)
	case got == nil:
		return fmt.Errorf("it has no message at the indexes %v", indexes)
	case got.Name == c.want.FullName(), !c.target.Mixed && got.IsMoved(c.want):
		return nil
	default:
		return fmt.Errorf("%w: %s, not %s", formats.ErrOtherType, got.Name, c.want.FullName())
	}
}

func (f confluent[M]) NewEncoder(ctx context.Context, target formats.Target) (formats.Encoder[M], error) {
	client, err := f.registry.Open()
	if err != nil {
		return nil, err
	}
	header, err := protoheader.Register(ctx, client, f.registry.Normalize, target, typeOf[M]().Descriptor(), "")
	if err != nil {
		return nil, err
	}
	encodeBody := newEncoder[M]()
	return func(dst []byte, v *M) ([]byte, error) { return encodeBody(append(dst, header...), v) }, nil
}
