// Package jsonmethods tells whether encoding/json calls a method of a type, or of its pointer, instead of looking at its
// fields. It also calls the methods that encoding/json/v2 defines.
package jsonmethods

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
)

// Marshals reports whether a type writes its own JSON.
func Marshals(t reflect.Type) bool { return has[json.Marshaler](t) || has[jsonv2.MarshalerTo](t) }

// MarshalsText reports whether a type writes its own text, which is a JSON string unless the type also Marshals.
func MarshalsText(t reflect.Type) bool {
	return has[encoding.TextMarshaler](t) || has[encoding.TextAppender](t)
}

// Unmarshals reports whether a type reads its own JSON.
func Unmarshals(t reflect.Type) bool {
	return has[json.Unmarshaler](t) || has[jsonv2.UnmarshalerFrom](t)
}

func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }
