package json

import (
	"context"
	"log/slog"
	"reflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/format/exported"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Format returns the format of messages that hold one JSON value each. A decoder logs a warning for the first object
// of which no key matches a field of the struct T.
func Format[T any]() formats.Format[T] { return format[T]{} }

// StrictFormat is like Format, but null or a missing key makes a message bad unless its field can be nil. A key may
// also be missing if its tag says omitempty or omitzero.
func StrictFormat[T any]() formats.Format[T] { return format[T]{strict: true} }

type format[T any] struct{ strict bool }

func (f format[T]) NewDecoder(ctx context.Context, target formats.Target) (formats.Decoder[T], error) {
	parser := newRecordParser(reflect.TypeFor[*T]())
	record, log := recordShape(new(T)), drops.LogOf(ctx)
	var isZero func(rawmem.Pointer) bool // nil unless a warning may still be due
	if record.kind == reflect.Struct && len(record.keys) > 0 {
		isZero = zeroTest(reflect.TypeFor[T]())
	}
	return func(data []byte, v *T) error { //nolint:contextcheck // a log record needs no deadline
		if v == nil {
			return Decode(data, v)
		}
		var zero T
		var err error
		*v = zero
		if !parser.fill(data, rawmem.Pointer(v)) {
			err = decodeSlowly(data, v)
		}
		if f.strict && err == nil {
			in := inspect(data, record)
			err = in.strictError()
		}
		// A record that fits the layout has the keys of an earlier one.
		if isZero != nil && err == nil && !parser.layout.fitted && isZero(rawmem.Pointer(v)) &&
			warnOfNoMatch(log, data, v, target) {
			isZero = nil
		}
		return err
	}, nil
}

// zeroTest returns the test whether no byte of a struct is set. The struct may be behind pointers.
func zeroTest(t reflect.Type) func(rawmem.Pointer) bool {
	if t.Kind() == reflect.Pointer {
		isZero := zeroTest(t.Elem())
		return func(p rawmem.Pointer) bool { return *(*rawmem.Pointer)(p) == nil || isZero(*(*rawmem.Pointer)(p)) }
	}
	zero, size := reflect.New(t).UnsafePointer(), int(t.Size())
	return func(p rawmem.Pointer) bool { return rawmem.SameBytes(p, zero, size) }
}

// warnOfNoMatch tells whether it has warned.
func warnOfNoMatch(log *slog.Logger, data []byte, v any, target formats.Target) bool {
	if in := inspect(data, recordShape(v)); in.matched > 0 || in.unknown == 0 {
		return false
	}
	drops.Notice(log, "no key of a JSON message matches a field, so its record is all zero: check the json "+
		"tags, and whether the record is wrapped, as Debezium's are",
		"topic", target.Topic, "type", reflect.TypeOf(v).Elem().String(), "message", clip.Text(string(data), 60))
	return true
}

func (format[T]) NewEncoder(context.Context, formats.Target) (formats.Encoder[T], error) {
	if err := exported.Check(reflect.TypeFor[T](), "json"); err != nil {
		return nil, err
	}
	e := NewEncoder()
	return func(dst []byte, v *T) ([]byte, error) { return e.Append(dst, v) }, nil
}
