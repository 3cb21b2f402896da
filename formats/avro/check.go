package avro

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// checkFields returns an error if the schema would never fill a field of T that is not a pointer. Such a field, usually
// a misspelled or untagged one, would silently be zero in every record.
func checkFields[T any](schema *avro.Schema) error {
	return checkType(reflect.TypeFor[T](), schema.Root().ExpandReferences())
}

func checkType(t reflect.Type, node *avro.SchemaNode) error {
	node = withoutNull(node)
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return checkType(t.Elem(), node)
	case node.Items != nil && (kind == reflect.Slice || kind == reflect.Array):
		return checkType(t.Elem(), node.Items)
	case node.Values != nil && kind == reflect.Map:
		return checkType(t.Elem(), node.Values)
	case node.Type != "record" || kind != reflect.Struct:
		return nil
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("avro"), ",")
		at := slices.IndexFunc(node.Fields, func(s avro.SchemaField) bool { return s.Name == cmp.Or(name, f.Name) })
		var err error
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
		case options == "inline" || f.Anonymous && name == "":
			err = checkType(f.Type, node)
		case at >= 0:
			err = checkType(f.Type, &node.Fields[at].Type)
		case f.Type.Kind() != reflect.Pointer:
			err = fmt.Errorf("record %s has no field %q for %s.%s: correct the avro tag, make the field a pointer, "+
				"or give it a default in a reader schema", node.Name, cmp.Or(name, f.Name), t, f.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resolve applies Avro's schema resolution, and refuses a change of the time unit, which the specification ignores.
func resolve(writer, reader *avro.Schema) (*avro.Schema, error) {
	schema, err := avro.Resolve(writer, reader)
	if err != nil {
		return nil, err
	}
	return schema, checkUnits(writer.Root().ExpandReferences(), reader.Root().ExpandReferences(), "the value")
}

func checkUnits(writer, reader *avro.SchemaNode, where string) error {
	writer, reader = withoutNull(writer), withoutNull(reader)
	switch {
	case writer.Items != nil && reader.Items != nil:
		return checkUnits(writer.Items, reader.Items, where)
	case writer.Values != nil && reader.Values != nil:
		return checkUnits(writer.Values, reader.Values, where)
	case writer.LogicalType != "" && reader.LogicalType != "" && writer.LogicalType != reader.LogicalType:
		return fmt.Errorf("%s is written as %s, but the reader schema has %s",
			where, writer.LogicalType, reader.LogicalType)
	}
	for _, r := range reader.Fields {
		for _, w := range writer.Fields {
			if w.Name != r.Name && !slices.Contains(r.Aliases, w.Name) {
				continue
			}
			if err := checkUnits(&w.Type, &r.Type, "field "+r.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutNull returns the other branch of a union with null, and any other node as it is.
func withoutNull(node *avro.SchemaNode) *avro.SchemaNode {
	if len(node.Branches) == 2 {
		for i := range 2 {
			if node.Branches[i].Type == "null" {
				return &node.Branches[1-i]
			}
		}
	}
	return node
}
