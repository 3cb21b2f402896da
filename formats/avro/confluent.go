package avro

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
)

// Confluent returns the format of Avro messages that start with the ID of their writer schema in a schema registry.
//
// Decoders resolve each writer schema against the given reader schema by Avro's rules. With an empty schema they fill
// the fields of T from the writer's fields of the same names; only pointer fields may be absent. Encoders register the
// schema, which is derived from T if it is empty.
func Confluent[T any](registry schemaregistry.Config, schema string) formats.Format[T] {
	return confluent[T]{registry, schema}
}

type confluent[T any] struct {
	registry schemaregistry.Config
	schema   string
}

func (f confluent[T]) NewEncoder(ctx context.Context, target formats.Target) (formats.Encoder[T], error) {
	schema, err := parse[T](f.schema)
	if err != nil {
		return nil, err
	}
	client, err := f.registry.Open()
	if err != nil {
		return nil, err
	}
	subject, err := client.Subject(target)
	if err != nil {
		return nil, err
	}
	id, err := client.Register(ctx, subject, sr.Schema{Schema: schema.String()})
	if err != nil {
		return nil, err
	}
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, id, nil)
	return encoder[T](schema, header), err
}

func (f confluent[T]) NewDecoder(ctx context.Context, _ formats.Target) (formats.Decoder[T], error) {
	client, err := f.registry.Open()
	if err != nil {
		return nil, err
	}
	r := &resolver{client: client, known: map[int]resolved{}}
	r.resolve = func(writer *avro.Schema) (*avro.Schema, error) { return writer, checkFields[T](writer) }
	if f.schema != "" {
		reader, err := parse[T](f.schema)
		if err != nil {
			return nil, err
		}
		if err := checkFields[T](reader); err != nil {
			return nil, fmt.Errorf("avro: %w", err)
		}
		r.resolve = func(writer *avro.Schema) (*avro.Schema, error) { return resolve(writer, reader) }
	}
	return func(data []byte, v *T) error {
		id, value, err := schemaregistry.SplitHeader(data)
		if err != nil {
			return err
		}
		schema, err := r.schema(ctx, id)
		if err != nil {
			return err
		}
		return decode(schema, value, v)
	}, nil
}

// resolver caches, for each writer schema, the schema that decodes its messages.
type resolver struct {
	client  *schemaregistry.Client
	resolve func(writer *avro.Schema) (*avro.Schema, error)
	known   map[int]resolved
}

type resolved struct {
	schema *avro.Schema
	err    error
}

func (r *resolver) schema(ctx context.Context, id int) (*avro.Schema, error) {
	if known, ok := r.known[id]; ok {
		return known.schema, known.err
	}
	stored, err := r.client.Schema(ctx, id)
	if err != nil {
		return nil, err
	}
	schema, err := r.parse(ctx, stored, new(avro.SchemaCache), map[sr.SchemaReference]bool{})
	if errors.Is(err, formats.ErrUnavailable) {
		return nil, err
	}
	if err == nil {
		schema, err = r.resolve(schema)
	}
	if err != nil {
		err = fmt.Errorf("writer schema %d: %w", id, err)
	}
	r.known[id] = resolved{schema, err}
	return schema, err
}

// parse parses a schema after the schemas that it refers to.
func (r *resolver) parse(
	ctx context.Context, stored sr.Schema, types *avro.SchemaCache, seen map[sr.SchemaReference]bool,
) (*avro.Schema, error) {
	if stored.Type != sr.TypeAvro {
		return nil, fmt.Errorf("its type is %s, not AVRO", stored.Type)
	}
	for _, ref := range stored.References {
		if seen[ref] {
			continue
		}
		seen[ref] = true
		referenced, err := r.client.Referenced(ctx, ref)
		if err != nil {
			return nil, err
		}
		if _, err := r.parse(ctx, referenced, types, seen); err != nil {
			return nil, fmt.Errorf("reference %s: %w", ref.Name, err)
		}
	}
	return types.Parse(stored.Schema)
}
