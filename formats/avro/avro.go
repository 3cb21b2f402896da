// Package avro provides the Avro binary format, plain and with a schema registry.
//
// Struct fields are matched to Avro fields by their `avro` tags or exact names, and a pointer is a union with null. See
// github.com/twmb/avro for all tags and type mappings. Formats are values that subtasks may share.
package avro

import (
	"context"
	"fmt"
	"reflect"

	"github.com/twmb/avro"

	"github.com/flink-go/flink-go/formats"
)

// Format returns the format of messages that hold one Avro value each and no header. They must have been written with
// exactly this schema, given as JSON. An empty schema is derived from T.
func Format[T any](schema string) formats.Format[T] { return plain[T]{schema} }

type plain[T any] struct{ schema string }

func (f plain[T]) NewDecoder(context.Context, formats.Target) (formats.Decoder[T], error) {
	schema, err := parse[T](f.schema)
	if err != nil {
		return nil, err
	}
	if err := checkFields[T](schema); err != nil {
		return nil, fmt.Errorf("avro: %w", err)
	}
	return func(data []byte, v *T) error { return decode(schema, data, v) }, nil
}

func (f plain[T]) NewEncoder(context.Context, formats.Target) (formats.Encoder[T], error) {
	schema, err := parse[T](f.schema)
	if err != nil {
		return nil, err
	}
	return encoder[T](schema, nil), nil
}

func parse[T any](text string) (*avro.Schema, error) {
	if text == "" {
		schema, err := avro.SchemaFor[T]()
		if err != nil {
			return nil, fmt.Errorf("derive an Avro schema from %s: %w", reflect.TypeFor[T](), err)
		}
		return schema, nil
	}
	schema, err := avro.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("parse the Avro schema: %w", err)
	}
	return schema, nil
}

var skipUnknown = []avro.Opt{avro.SkipUnknown()}

func decode[T any](schema *avro.Schema, data []byte, v *T) error {
	var zero T
	*v = zero // the library would reuse slices and maps
	rest, err := schema.Decode(data, v, skipUnknown...)
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("avro: %d bytes follow the value: the message was written with another schema", len(rest))
	}
	return err
}

func encoder[T any](schema *avro.Schema, header []byte) formats.Encoder[T] {
	return func(dst []byte, v *T) ([]byte, error) { return schema.AppendEncode(append(dst, header...), v) }
}
