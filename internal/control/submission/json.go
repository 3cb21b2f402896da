package submission

import (
	"cmp"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Limits of the JSON in a request.
const (
	MaxBytes = 10 << 20
	maxDepth = 64
)

// DecodeJSON decodes untrusted JSON with a limit on nesting. Its errors say where the input is wrong.
func DecodeJSON(b []byte, v any) error {
	return decode(b, v, func([]byte, int) bool { return false })
}

// opaque says whether the array or object that follows a text, at the given level, is kept without being decoded.
type opaque func(before []byte, level int) bool

func decode(b []byte, v any, skip opaque) error {
	if depthOf(b, skip) > maxDepth {
		return fmt.Errorf("nested deeper than %d levels", maxDepth)
	}
	err := json.Unmarshal(b, v)
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("not JSON at byte %d: %w", e.Offset, err)
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		where := e.Field
		if where == "" {
			where = cmp.Or(failingField(b, v), "the top")
		}
		return fmt.Errorf("at %s: expected %s, got %s", where, jsonName(e.Type), e.Value)
	}
	return err
}

// failingField returns the path that package json leaves out of the error of a type that decodes itself.
func failingField(b []byte, v any) string {
	err := jsonv2.Unmarshal(b, v, json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))
	e, ok := errors.AsType[*jsonv2.SemanticError](err)
	if !ok {
		return ""
	}
	return strings.Join(slices.Collect(e.JSONPointer.Tokens()), ".")
}

// jsonName describes a Go type in JSON terms, for error messages to clients.
func jsonName(t reflect.Type) string {
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return "a string"
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice, reflect.Array:
		return "an array"
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Pointer:
		return jsonName(t.Elem())
	default:
		return "a whole number"
	}
}

// depthOf is how deep brackets nest outside of opaque values; it stops counting past maxDepth.
func depthOf(b []byte, skip opaque) int {
	depth, most := 0, 0
	skipped := 0 // open brackets of an opaque value
	inString := false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case (c == '{' || c == '[') && (skipped > 0 || skip(b[:i], depth+1)):
			skipped++
		case (c == '}' || c == ']') && skipped > 0:
			skipped--
		case c == '{' || c == '[':
			depth++
			most = max(most, depth)
			if most > maxDepth {
				return most
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return most
}
