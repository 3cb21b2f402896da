package json

import (
	"bytes"
	"encoding/json"
	"reflect"

	fast "github.com/goccy/go-json"
)

var stringsReferToInput = []fast.DecodeOptionFunc{fast.DecodeNoCopyString()}

// Decode replaces the record that v points to with the JSON value in data. The record shares no memory with data or
// with its previous value. Errors are those of encoding/json.
func Decode(data []byte, v any) error { return new(Decoder).Decode(data, v) }

// Decoder decodes many records of one type faster than Decode. Its zero value is ready, and it belongs to one goroutine.
type Decoder struct{ deviations lastDeviations }

// Decode is like the function Decode.
func (d *Decoder) Decode(data []byte, v any) error {
	if !d.deviations.of(v).mayAffect(data) {
		reset(v)
		// One copy of the input serves all strings of the record.
		if fast.UnmarshalWithOption(bytes.Clone(data), v, stringsReferToInput...) == nil {
			return nil
		}
	}
	// Programs match on the error types of encoding/json, so it has the last word on rejected input.
	reset(v)
	return json.Unmarshal(data, v)
}

func reset(v any) {
	if p := reflect.ValueOf(v); p.Kind() == reflect.Pointer && !p.IsNil() {
		p.Elem().SetZero()
	}
}

// Encoder appends records to a buffer.
type Encoder struct {
	out        appender
	fast       *fast.Encoder
	standard   *json.Encoder
	deviations lastDeviations
}

// NewEncoder returns an Encoder.
func NewEncoder() *Encoder {
	e := new(Encoder)
	e.fast, e.standard = fast.NewEncoder(&e.out), json.NewEncoder(&e.out)
	e.fast.SetEscapeHTML(false)
	e.standard.SetEscapeHTML(false)
	return e
}

// Append appends v to dst as JSON without line breaks. On an error, which is that of encoding/json, dst is unchanged.
func (e *Encoder) Append(dst []byte, v any) ([]byte, error) {
	e.out = dst
	if e.deviations.of(v).unusualTag || e.fast.Encode(v) != nil {
		e.out = dst
		if err := e.standard.Encode(v); err != nil {
			return dst, err
		}
	}
	return e.out[:len(e.out)-len("\n")], nil
}

type appender []byte

func (a *appender) Write(p []byte) (int, error) {
	*a = append(*a, p...)
	return len(p), nil
}
