package servicewire

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/exported"
	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

// Shape describes the JSON of a Go type: the whole, and then each part in order.
type Shape []Part

// Part is a place in a JSON value, such as "$.items[].price", with its type.
type Part struct {
	Path string `json:"path"`
	Type string `json:"type"` // string, integer, number, boolean, array, map, object or any
}

// ShapeOf describes a type, and refuses one that JSON cannot carry.
func ShapeOf(t reflect.Type) (Shape, error) {
	if err := exported.Check(t, "json"); err != nil {
		return nil, err
	}
	var s Shape
	err := s.add("$", t, nil)
	return s, err
}

func implements[I any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[I]())
}

func isText(t reflect.Type) bool { return implements[encoding.TextMarshaler](t) }

func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// jsonType returns the Type of a Part, or "" if there is none.
func jsonType(t reflect.Type) string {
	kind, zero := t.Kind(), reflect.Zero(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return "string"
	case t == reflect.TypeFor[json.Number]():
		return "number"
	case jsonmethods.Marshals(t), jsonmethods.Unmarshals(t), kind == reflect.Interface,
		kind == reflect.Map && t.Elem().Kind() == reflect.Interface:
		return "any"
	case jsonmethods.MarshalsText(t), kind == reflect.String, kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "string"
	case zero.CanInt(), zero.CanUint():
		return "integer"
	case zero.CanFloat():
		return "number"
	}
	return map[reflect.Kind]string{
		reflect.Bool: "boolean", reflect.Slice: "array", reflect.Array: "array", reflect.Map: "map",
		reflect.Struct: "object",
	}[kind]
}

// add appends the parts of t. outer has the types that contain it.
func (s *Shape) add(path string, t reflect.Type, outer []reflect.Type) error {
	t = pointee(t)
	kind := jsonType(t)
	if slices.Contains(outer, t) {
		kind = "any"
	}
	*s = append(*s, Part{path, kind})
	switch kind {
	case "":
		return fmt.Errorf("JSON cannot hold the %s at %s", t, path)
	case "array", "map":
		return s.add(path+"[]", t.Elem(), append(outer, t))
	case "object":
		return s.addFields(path, t, append(outer, t))
	}
	return nil
}

// addFields appends no part for an embedded map, whose keys cannot be told from renamed fields.
func (s *Shape) addFields(path string, t reflect.Type, outer []reflect.Type) (err error) {
	fields := jsonfields.Of(t)
	for _, f := range fields.Fields {
		err = cmp.Or(err, s.add(path+"."+f.Key, f.Type, outer))
	}
	if fields.Rest != nil {
		err = cmp.Or(err, new(Shape).add(path+"[]", fields.Rest, outer))
	}
	return err
}

// Within returns an error unless the job's type has every part of the client's. Otherwise a renamed field would be read
// as zero. A number that does not fit is found when it is decoded.
func (s Shape) Within(job Shape) error {
	isNumber := func(p Part) bool { return p.Type == "integer" || p.Type == "number" }
	for _, own := range s {
		fits := func(p Part) bool {
			rest, below := strings.CutPrefix(strings.ToLower(own.Path), strings.ToLower(p.Path))
			if !below || rest != "" {
				return below && p.Type == "any" && (rest[0] == '.' || rest[0] == '[')
			}
			return p.Type == own.Type || p.Type == "any" || own.Type == "any" || isNumber(p) && isNumber(own)
		}
		if !slices.ContainsFunc(job, fits) {
			return Mismatch.Because("in JSON, the client's type has %s, but the job's has %s: use the job's names "+
				"and types, and upgrade the job before a client that has a new field", Shape{own}, job)
		}
	}
	return nil
}

// String lists the parts for a reader who does not know JSON paths.
func (s Shape) String() string {
	var parts []string
	for _, p := range s {
		name := cmp.Or(strings.TrimLeft(p.Path, "$."), "a value")
		if p != (Part{"$", "object"}) || len(s) == 1 {
			parts = append(parts, fmt.Sprintf("%s (%s)", name, p.Type))
		}
	}
	return strings.Join(parts, ", ")
}
