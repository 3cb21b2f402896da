package elasticsearch

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/format/exported"
	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

// Option is an option of the sinks of structs.
type Option func(*Config) error

func targetOf[T any](hosts, index string, options []Option) *Target {
	t := &Target{Config: Defaults(), Index: index, Mapping: mappingOf(reflect.TypeFor[T](), nil)}
	note := func(what string, err error) {
		if err != nil {
			t.faults = append(t.faults, fmt.Sprint(what, ": ", err))
		}
	}
	var err error
	t.Hosts, err = ParseHosts(hosts, "")
	note("hosts", err)
	if err = CheckIndex(index); err != nil {
		t.Index = "?" // It may be a URL with a password.
	}
	note("index", err)
	note("records", exported.Check(reflect.TypeFor[T](), "json"))
	for _, o := range options {
		note("option", o(&t.Config))
	}
	return t
}

// Append writes each record as a new document.
func Append[T any](hosts, index string, options []Option) stream.Sink[T] {
	return Sink(targetOf[T](hosts, index, options), func() Encoder[T] { return structEncoder[T]{} })
}

// Upsert writes each record as the document with its ID.
func Upsert[T any](hosts, index string, id func(T) string, options []Option) stream.Sink[T] {
	t := targetOf[T](hosts, index, options)
	t.Keyed = true
	return stream.KeyedSink(Sink(t, func() Encoder[T] { return structEncoder[T]{id} }), id)
}

// Mirror applies changes to an index.
func Mirror[T any](hosts, index string, id func(T) string, options []Option) stream.Sink[changelog.Change[T]] {
	t := targetOf[T](hosts, index, options)
	if t.Keyed, t.serial = true, true; id == nil {
		t.faults = append(t.faults, "the function for its IDs is nil")
	}
	return Sink(t, func() Encoder[changelog.Change[T]] { return changeEncoder[T]{structEncoder[T]{id}} })
}

type structEncoder[T any] struct{ id func(T) string }

func (structEncoder[T]) Len(*T) int { return 1 }

func (structEncoder[T]) Rejected(_ int, cause error) error { return cause }

func (e structEncoder[T]) Encode(v *T, _ int, d *Document) (err error) {
	if e.id != nil {
		d.ID = e.id(*v)
	}
	if d.Source, err = json.Marshal(v); err == nil && d.Source[0] != '{' {
		err = fmt.Errorf("a document must be a JSON object, and not %.40s", d.Source)
	}
	return err
}

// changeEncoder gives an update that changes the ID as two rows.
type changeEncoder[T any] struct{ structEncoder[T] }

func (e changeEncoder[T]) Len(v *changelog.Change[T]) int {
	if v.Op == changelog.Update && v.Before != nil && e.id(*v.Before) != e.id(v.Row) {
		return 2
	}
	return 1
}

func (e changeEncoder[T]) Encode(v *changelog.Change[T], row int, d *Document) error {
	switch {
	case v.Op == changelog.Truncate:
		d.Op = Clear
	case v.Op == changelog.Evict && v.Before != nil, row+1 < e.Len(v):
		d.Op, d.ID = Remove, e.id(*v.Before)
	case v.Op == changelog.Evict || v.Op == changelog.Delete:
		d.Op, d.ID = Remove, e.id(v.Row)
	default:
		return e.structEncoder.Encode(&v.Row, 0, d)
	}
	return nil
}

var kindTypes = map[reflect.Kind]string{
	reflect.Bool: "boolean", reflect.Float32: "float", reflect.Float64: "double", reflect.Int: "long",
	reflect.Int8: "byte", reflect.Int16: "short", reflect.Int32: "integer", reflect.Int64: "long",
	reflect.Uint: "long", reflect.Uint8: "short", reflect.Uint16: "integer", reflect.Uint32: "long",
	reflect.Uint64: "unsigned_long",
}

// mappingOf follows encoding/json. It returns the zero value where the server must guess. outer has the types that
// contain t.
func mappingOf(t reflect.Type, outer []reflect.Type) Field {
	kind := t.Kind()
	switch inner := append(slices.Clip(outer), t); {
	case t == reflect.TypeFor[time.Time]():
		return Field{Type: "date"}
	case t == reflect.TypeFor[json.Number]():
		return Field{Type: "double"}
	case slices.Contains(outer, t) || jsonmethods.Marshals(t):
		return Field{}
	case kind == reflect.String || jsonmethods.MarshalsText(t):
		return Text
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return Field{Type: "binary"}
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		return mappingOf(t.Elem(), inner)
	case kind == reflect.Map:
		return MapOf(mappingOf(t.Elem(), inner))
	case kind == reflect.Struct:
		return Field{Properties: propertiesOf(t, inner)}
	default:
		return Field{Type: kindTypes[kind]}
	}
}

func propertiesOf(t reflect.Type, outer []reflect.Type) map[string]Field {
	properties := map[string]Field{}
	for _, f := range jsonfields.Of(t).Fields {
		m := mappingOf(f.Type, outer)
		if m.Type != "" || m.Properties != nil {
			properties[f.Key] = m
		}
	}
	return properties
}
