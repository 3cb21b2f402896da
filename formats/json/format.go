package json

import (
	"context"

	"github.com/flink-go/flink-go/formats"
)

// Format returns the format of messages that hold one JSON value each.
func Format[T any]() formats.Format[T] { return format[T]{} }

type format[T any] struct{}

func (format[T]) NewDecoder(context.Context, formats.Target) (formats.Decoder[T], error) {
	d := new(Decoder)
	return func(data []byte, v *T) error { return d.Decode(data, v) }, nil
}

func (format[T]) NewEncoder(context.Context, formats.Target) (formats.Encoder[T], error) {
	e := NewEncoder()
	return func(dst []byte, v *T) ([]byte, error) { return e.Append(dst, v) }, nil
}
