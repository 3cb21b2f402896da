package avro

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
	"github.com/flink-go/flink-go/internal/format/avrowire"
)

// Confluent returns the format of Avro messages that start with the ID of their writer schema in a schema registry.
//
// Decoders resolve each writer schema against the given reader schema by Avro's rules. With an empty schema they fill
// the fields of T from the writer's fields of the same names; only pointer fields may be absent. Encoders register the
// schema, which is derived from T if it is empty. In [formats.OneOf], the record type is that of the schema, or else
// the one with the name of T.
func Confluent[T any](registry schemaregistry.Config, schema string) formats.Format[T] {
	return confluent[T]{registry, schema}
}

type confluent[T any] struct {
	registry schemaregistry.Config
	schema   string
}

// isRaw tells whether the values of a schema have no length in a message, as with Confluent's serializer.
func isRaw(s *schema) bool { return s.root.Kind == "bytes" }

func (f confluent[T]) NewEncoder(ctx context.Context, target formats.Target) (formats.Encoder[T], error) {
	id, s, err := f.writerSchema(ctx, target)
	if err != nil {
		return nil, err
	}
	e, err := newEncoder(s, reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, id, nil)
	raw := isRaw(s)
	return func(dst []byte, v *T) ([]byte, error) {
		out, err := e.encode(append(dst, header...), v)
		start := len(dst) + len(header)
		if raw && err == nil {
			_, n := binary.Varint(out[start:])
			out = slices.Delete(out, start, start+n)
		}
		return out, err
	}, err
}

func (f confluent[T]) writerSchema(ctx context.Context, target formats.Target) (int, *schema, error) {
	client, err := f.registry.Open()
	if err != nil {
		return 0, nil, err
	}
	own, ownErr := parse[T](f.schema) // it need not be derivable if the registry selects the schema
	name := ""
	if ownErr == nil {
		name = own.root.FullName
	}
	registered := false
	id, stored, err := client.WriterSchema(ctx, target, name, func() (sr.Schema, error) {
		registered = true
		if ownErr != nil {
			return sr.Schema{}, ownErr
		}
		_, err := newEncoder(own, reflect.TypeFor[T]()) // a schema that cannot be used must not be registered
		return sr.Schema{Schema: own.String()}, err
	})
	if err != nil || registered {
		return id, own, err
	}
	selected, err := parseStored(ctx, client, stored)
	if err != nil {
		return 0, nil, fmt.Errorf("avro: schema %d: %w", id, err)
	}
	return id, selected, nil
}

func (f confluent[T]) NewDecoder(ctx context.Context, target formats.Target) (formats.Decoder[T], error) {
	client, err := f.registry.Open()
	if err != nil {
		return nil, err
	}
	r := &resolver{client: client, target: target, t: reflect.TypeFor[T](), known: map[int]resolved{}}
	if f.schema != "" {
		if r.reader, err = parse[T](f.schema); err != nil {
			return nil, err
		}
		if _, err := newDecoder(r.reader, r.reader, r.t, false); err != nil {
			return nil, fmt.Errorf("avro: %w", err)
		}
	}
	return func(data []byte, v *T) error {
		d, value, err := r.split(ctx, data)
		if err != nil {
			return err
		}
		return decode(d, value, v)
	}, nil
}

// resolver caches a decoder for each writer schema.
type resolver struct {
	client *schemaregistry.Client
	target formats.Target
	t      reflect.Type
	reader *schema // nil: the writer's
	known  map[int]resolved
	sized  []byte // a raw value with its length
}

type resolved struct {
	decoder *decoder
	raw     bool
	err     error
}

// split returns the value of a message and its decoder.
func (r *resolver) split(ctx context.Context, message []byte) (*decoder, []byte, error) {
	id, value, err := schemaregistry.SplitHeader(message)
	if err != nil {
		return nil, nil, err
	}
	known, ok := r.known[id]
	if !ok {
		stored, err := r.client.SchemaFor(ctx, r.target, id)
		if err != nil {
			return nil, nil, err
		}
		if known = r.resolve(ctx, stored); known.err != nil {
			known.err = fmt.Errorf("writer schema %d: %w", id, known.err)
		}
		if !errors.Is(known.err, formats.ErrUnavailable) {
			r.known[id] = known
		}
	}
	if known.raw {
		r.sized = append(binary.AppendVarint(r.sized[:0], int64(len(value))), value...)
		value = r.sized
	}
	return known.decoder, value, known.err
}

func (r *resolver) resolve(ctx context.Context, stored sr.Schema) resolved {
	writer, err := parseStored(ctx, r.client, stored)
	if err != nil {
		return resolved{err: err}
	}
	reader := r.reader
	if reader == nil {
		reader = writer
	}
	d, err := newDecoder(writer, reader, r.t, r.target.Mixed && r.reader == nil)
	return resolved{d, isRaw(writer), err}
}

// parseStored parses a schema of the registry after the schemas that it refers to.
func parseStored(ctx context.Context, client *schemaregistry.Client, stored sr.Schema) (*schema, error) {
	types := new(avro.SchemaCache)
	var parsed *avro.Schema
	err := avrowire.EachSchema(ctx, client.Referenced, stored, func(text string) (err error) {
		parsed, err = parseWriter(types, text)
		return err
	})
	if errors.As(err, new(avrowire.OtherTypeError)) {
		return nil, fmt.Errorf("%w: %w", formats.ErrOtherType, err)
	}
	if err != nil {
		return nil, schemaref.Unavailable(err)
	}
	s, err := newSchema(parsed)
	return s, schemaref.Unavailable(err)
}
