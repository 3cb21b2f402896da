package servicewire

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

// Keys converts the keys of a view to their text, which is what its state and its clients go by. The text of a string
// is the string, that of an encoding.TextMarshaler is its own, and that of any other key is its JSON.
type Keys struct {
	Shape Shape
	typ   reflect.Type
}

// KeysOf refuses a type whose keys do not each have one text.
func KeysOf(t reflect.Type) (*Keys, error) {
	if err := checkKey(t); err != nil {
		return nil, fmt.Errorf("%s cannot be the key of a view: %w", t, err)
	}
	if isText(t) || t.Kind() == reflect.String {
		return &Keys{Shape{{"$", "string"}}, t}, nil
	}
	shape, err := ShapeOf(t)
	return &Keys{shape, t}, err
}

func checkKey(t reflect.Type) error {
	zero, embedded := reflect.Zero(t), embeddedMarshaler(t)
	switch {
	case embedded != nil && t.NumField() > 1:
		return fmt.Errorf("it embeds %s, whose text would stand for the whole key: give that field a name", embedded)
	case isText(t) && !implements[encoding.TextUnmarshaler](t):
		return fmt.Errorf("%s has MarshalText, but no UnmarshalText", t)
	case embedded != nil:
		return checkKey(embedded)
	case t == reflect.TypeFor[time.Time]():
		return errors.New("a time has another text in each zone, so use its UnixMilli")
	case isText(t), t.Kind() == reflect.String, t.Kind() == reflect.Bool, zero.CanInt(), zero.CanUint():
		return nil
	case t.Kind() == reflect.Array:
		return checkKey(t.Elem())
	case t.Kind() != reflect.Struct:
		return errors.New("use strings, integers, booleans, types with MarshalText, or structs and arrays of those")
	}
	for f := range t.Fields() {
		if !f.IsExported() || f.Tag.Get("json") == "-" {
			return fmt.Errorf("JSON leaves out its field %s", f.Name)
		}
		if err := checkKey(f.Type); err != nil {
			return fmt.Errorf("field %s: %w", f.Name, err)
		}
	}
	lost := jsonfields.Of(t).Lost
	if len(lost) > 0 && !jsonmethods.Marshals(t) {
		return fmt.Errorf("JSON leaves out its field %s, because another has the name %q: give one of them another "+
			"name in a json tag", lost[0].Name, lost[0].Key)
	}
	return nil
}

// embeddedMarshaler returns the type of an embedded field whose method Go may promote to write a whole struct, or nil.
// Reflection does not tell whether the struct has replaced that method with its own.
func embeddedMarshaler(t reflect.Type) reflect.Type {
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		for _, marshals := range []func(reflect.Type) bool{jsonmethods.Marshals, jsonmethods.MarshalsText} {
			if f.Anonymous && marshals(t) && marshals(pointee(f.Type)) {
				return f.Type
			}
		}
	}
	return nil
}

// Text returns the text of *key.
func (k *Keys) Text(key any) (string, error) {
	switch key := key.(type) {
	case *int:
		return strconv.Itoa(*key), nil
	case *int64:
		return strconv.FormatInt(*key, 10), nil
	case encoding.TextMarshaler:
		text, err := key.MarshalText()
		return string(text), err
	}
	if k.typ.Kind() == reflect.String {
		return reflect.ValueOf(key).Elem().String(), nil
	}
	text, err := Marshal(key)
	if errors.Is(err, ErrNotUTF8) {
		text, _ = json.Marshal(key) // It has no other fault.
		return "", fmt.Errorf("a string in the key %.100s is not valid UTF-8", text)
	}
	return string(text), err
}

// Parse sets *key from its text.
func (k *Keys) Parse(text string, key any) error {
	_, hasText := key.(encoding.TextMarshaler)
	if hasText {
		return key.(encoding.TextUnmarshaler).UnmarshalText([]byte(text))
	}
	if k.typ.Kind() == reflect.String {
		reflect.ValueOf(key).Elem().SetString(text)
		return nil
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(key); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) || text == "null" {
		return errors.New("it is not one JSON value")
	}
	return nil
}

// Canonical returns the text that a key has in the view, for one that may be spelled otherwise.
func (k *Keys) Canonical(text string) (string, error) {
	key := reflect.New(k.typ).Interface()
	if err := k.Parse(text, key); err != nil {
		return "", err
	}
	return k.Text(key)
}
