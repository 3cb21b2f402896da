// Package debeziumavro reads and writes the change events of Debezium as Avro with a schema registry. Package debezium
// describes how rows map to structs. Formats are values that subtasks may share.
package debeziumavro

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/avro"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/formats/internal/envelope"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
)

// Confluent returns the format of Debezium's change events in Confluent's Avro messages, which is Flink's
// debezium-avro-confluent. Decoders convert by each message's writer schema. Encoders register a schema that is derived
// from T, and write an Evict as a delete.
func Confluent[T any](registry schemaregistry.Config) formats.Format[changelog.Change[T]] {
	return format[T]{registry}
}

type format[T any] struct{ registry schemaregistry.Config }

func (f format[T]) NewEncoder(
	ctx context.Context, target formats.Target,
) (formats.Encoder[changelog.Change[T]], error) {
	codec, err := envelope.New(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	schema, err := json.Marshal(toAvro(codec.Schema(namespaceOf(target.Topic)), map[string]bool{}))
	if err != nil {
		return nil, err
	}
	encode, err := avro.Confluent[map[string]any](f.registry, string(schema)).NewEncoder(ctx, target)
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v *changelog.Change[T]) ([]byte, error) {
		event, err := envelope.Encode(codec, v)
		if err != nil {
			return nil, err
		}
		return encode(dst, &event)
	}, nil
}

func (f format[T]) NewDecoder(
	ctx context.Context, target formats.Target,
) (formats.Decoder[changelog.Change[T]], error) {
	codec, err := envelope.New(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	p := &parser{target: target, schemas: map[int]*envelope.Schema{}}
	if p.client, err = f.registry.Open(); err != nil {
		return nil, err
	}
	if p.decode, err = avro.Confluent[map[string]any](f.registry, "").NewDecoder(ctx, target); err != nil {
		return nil, err
	}
	return func(data []byte, v *changelog.Change[T]) error {
		event, schema, err := p.parse(ctx, data)
		if err != nil {
			return err
		}
		return envelope.Decode(codec, event, schema, v)
	}, nil
}

// parser keeps the Kafka Connect schema of each writer schema.
type parser struct {
	client  *schemaregistry.Client
	target  formats.Target
	decode  formats.Decoder[map[string]any]
	schemas map[int]*envelope.Schema
}

func (p *parser) parse(ctx context.Context, data []byte) (event map[string]any, _ *envelope.Schema, err error) {
	if err := p.decode(data, &event); err != nil {
		return nil, nil, err
	}
	id, _, err := schemaregistry.SplitHeader(data)
	if err == nil && p.schemas[id] == nil {
		var stored sr.Schema
		if stored, err = p.client.SchemaFor(ctx, p.target, id); err == nil {
			p.schemas[id], err = p.convert(ctx, stored, namedTypes{}, map[sr.SchemaReference]bool{})
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("debezium: writer schema %d: %w", id, schemaref.Unavailable(err))
	}
	return event, p.schemas[id], nil
}

// convert converts a schema after the schemas that it refers to.
func (p *parser) convert(
	ctx context.Context, stored sr.Schema, named namedTypes, seen map[sr.SchemaReference]bool,
) (*envelope.Schema, error) {
	for _, ref := range stored.References {
		if seen[ref] {
			continue
		}
		seen[ref] = true
		referenced, err := p.client.Referenced(ctx, ref)
		if err == nil {
			_, err = p.convert(ctx, referenced, named, seen)
		}
		if err != nil {
			return nil, err
		}
	}
	var tree any
	if err := json.Unmarshal([]byte(stored.Schema), &tree); err != nil {
		return nil, err
	}
	return named.fromAvro(tree, ""), nil
}
