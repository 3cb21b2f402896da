package avro

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/twmb/avro"

	"github.com/flink-go/flink-go/internal/format/avrowire"
)

// laxNames accepts names that the specification forbids but registries hold, such as a namespace with a hyphen.
var laxNames = avro.WithLaxNames(func(string) error { return nil })

type node = avrowire.Node

// schema is a schema as the library has parsed it, with its structure.
type schema struct {
	*avro.Schema
	root   *node
	fields map[*node]string // the nearest field that holds a type without a name
}

func newSchema(parsed *avro.Schema) (*schema, error) {
	named := avrowire.Names{}
	root, err := named.Parse(parsed.String())
	s := &schema{parsed, root, map[*node]string{}}
	for _, record := range named {
		for i, field := range record.Fields {
			lift(record.Parts[i], field)
			s.place(record.Parts[i], record.Names[i])
		}
	}
	return s, err
}

func (s *schema) place(n *node, field string) {
	if n.FullName == "" {
		s.fields[n] = field
		for _, part := range n.Parts {
			s.place(part, field)
		}
	}
}

// where names the place of a type for error messages.
func (s *schema) where(n *node) string {
	if field, ok := s.fields[n]; ok {
		return "field " + field
	}
	return "the value"
}

func nameOf(n *node) string { return cmp.Or(n.FullName, n.Kind) }

// branches returns the branches of a union, and nil for another type.
func branches(n *node) []*node {
	if n.Kind != "union" {
		return nil
	}
	return n.Parts
}

// nonNull returns the branches of a union besides null.
func nonNull(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(branches(n)), func(b *node) bool { return b.Kind == "null" })
}

// lift takes a logical type that is written beside the type of a field, as the library does.
func lift(n *node, field avrowire.Object) {
	if others := nonNull(n); len(others) > 0 {
		n = others[0]
	}
	if logical := avrowire.Text(field, "logicalType"); logical != "" && n.Logical == "" && n.FullName == "" {
		n.Logical, n.Precision, n.Scale = logical, avrowire.Number(field, "precision"), avrowire.Number(field, "scale")
	}
}

// declaredLogical returns the logical type that the library knows of.
func declaredLogical(n *node) string { return avrowire.Text(n.Declared, "logicalType") }

// forTimes returns the schema for the library. With connectTimes, Debezium's times have their logical types.
func (s *schema) forTimes(connectTimes bool) (*avro.Schema, error) {
	if !connectTimes {
		return s.Schema, nil
	}
	return avro.Parse(editSchema(s.String(), func(object map[string]any) {
		if logical := avrowire.ConnectType(object); logical != "" && object["logicalType"] == nil {
			object["logicalType"] = logical
		}
	}), laxNames)
}

// parseWriter parses a schema that the job cannot correct. It ignores faults in what has no effect on the bytes.
func parseWriter(types *avro.SchemaCache, text string) (*avro.Schema, error) {
	// Only without options does the cache take a schema twice, which two references may lead to.
	for _, options := range [][]avro.SchemaOpt{nil, {laxNames}} {
		if parsed, err := types.Parse(text, options...); err == nil {
			return parsed, nil
		}
	}
	return types.Parse(editSchema(text, func(object map[string]any) {
		for _, key := range []string{"default", "aliases", "doc", "order"} {
			delete(object, key)
		}
		if object["logicalType"] == "decimal" && !isValidDecimal(object) {
			delete(object, "logicalType") // the specification wants the underlying type then
		}
	}), laxNames)
}

// isValidDecimal reports whether the library takes the precision and scale of a decimal.
func isValidDecimal(object map[string]any) bool {
	probe := map[string]any{"type": "bytes", "logicalType": "decimal"}
	if object["type"] == "fixed" {
		probe["type"], probe["name"] = "fixed", "probe"
	}
	for _, key := range []string{"size", "precision", "scale"} {
		if value, ok := object[key]; ok {
			probe[key] = value
		}
	}
	text, _ := json.Marshal(probe) // it came from JSON
	_, err := avro.Parse(string(text))
	return err == nil
}

// editSchema calls edit for each type and field of a schema that is a JSON object. It leaves invalid JSON to the parser.
func editSchema(text string, edit func(object map[string]any)) string {
	var walk func(any)
	walk = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, element := range v {
				walk(element)
			}
		case map[string]any:
			edit(v)
			walk([]any{v["type"], v["items"], v["values"], v["fields"]})
		}
	}
	root, err := avrowire.DecodeJSON(text)
	if err != nil {
		return text
	}
	walk(root)
	edited, _ := json.Marshal(root) // it came from JSON
	return string(edited)
}
