// Package avrowire has the schemas of Avro and the primitives of its binary encoding, for the formats of Go types and
// of SQL columns. It takes every schema whose bytes are unambiguous, since a job cannot correct those of its input.
package avrowire

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Object is a type or field as the schema's JSON declares it. Numbers are json.Number.
type Object = map[string]any

// Node is a type of a schema. References are resolved, so nodes may form cycles.
type Node struct {
	Kind    string // such as "long" or "record"; never the name of a type
	Logical string // the logical type, or the one that a type of Debezium or Kafka Connect stands for
	// Name and FullName are set for a record, enum or fixed.
	Name, FullName         string
	Size, Precision, Scale int
	Names                  []string // of fields or symbols
	Parts                  []*Node  // fields, branches, or the element
	Declared               Object   // nil for a union, and for a primitive that is only named
	Fields                 []Object // the declarations of a record's fields
}

// Index returns the position of a field or symbol, or -1.
func (n *Node) Index(name string) int { return slices.Index(n.Names, name) }

// Branch returns the position of a union's first branch of a kind. It returns -1 if there is none, or n is no union.
func (n *Node) Branch(kind string) int {
	if n.Kind != "union" {
		return -1
	}
	return slices.IndexFunc(n.Parts, func(part *Node) bool { return part.Kind == kind })
}

// Text returns a member of a declaration, or "" if it is no string.
func Text(declared Object, key string) string {
	text, _ := declared[key].(string)
	return text
}

// Number returns a member of a declaration, or 0 if it is no number.
func Number(declared Object, key string) int {
	digits, _ := declared[key].(json.Number)
	f, _ := digits.Float64()
	return int(min(max(f, 0), 1<<30))
}

// Aliases returns the former names of a type or field.
func Aliases(declared Object) (aliases []string) {
	listed, _ := declared["aliases"].([]any)
	for _, alias := range listed {
		aliases = append(aliases, fmt.Sprint(alias))
	}
	return aliases
}

var connectTypes = map[string]string{
	"Time": "time-millis", "MicroTime": "time-micros", "NanoTime": "time-nanos", "Date": "date",
	"Timestamp": "timestamp-millis", "MicroTimestamp": "timestamp-micros", "NanoTimestamp": "timestamp-nanos",
}

// ConnectType returns the logical type of a time of Debezium or Kafka Connect, which has its unit in its name, or "".
func ConnectType(declared Object) string {
	name := Text(declared, "connect.name")
	return connectTypes[name[strings.LastIndexByte(name, '.')+1:]]
}

// Names are the named types of a schema and of those that it refers to.
type Names map[string]*Node

// Parse parses a schema, which may use the types that were parsed before.
func (named Names) Parse(text string) (*Node, error) {
	parsed, err := DecodeJSON(text)
	if err != nil {
		return nil, fmt.Errorf("the Avro schema is no JSON: %w", err)
	}
	return named.build(parsed, "")
}

// DecodeJSON decodes a schema without rounding its numbers, because a default may have 64 bits.
func DecodeJSON(text string) (parsed any, err error) {
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err = d.Decode(&parsed)
	return parsed, err
}

var errSchema = errors.New("the Avro schema is invalid")

func (named Names) build(schema any, namespace string) (*Node, error) {
	switch s := schema.(type) {
	case string:
		switch s {
		case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
			return &Node{Kind: s}, nil
		}
		if n := cmp.Or(named[namespace+"."+s], named[s], named["."+s]); n != nil {
			return n, nil
		}
		return nil, fmt.Errorf("%w: the type %.80q is not defined", errSchema, s)
	case []any:
		n := &Node{Kind: "union"}
		return n, named.addParts(n, namespace, s...)
	case Object:
		return named.buildObject(s, namespace)
	default:
		return nil, errSchema
	}
}

func (named Names) addParts(n *Node, namespace string, schemas ...any) error {
	for _, s := range schemas {
		part, err := named.build(s, namespace)
		if err != nil {
			return err
		}
		n.Parts = append(n.Parts, part)
	}
	return nil
}

func (named Names) buildObject(s Object, namespace string) (*Node, error) {
	n := &Node{
		Kind: Text(s, "type"), Logical: cmp.Or(Text(s, "logicalType"), ConnectType(s)), Declared: s,
		Size: Number(s, "size"), Precision: Number(s, "precision"), Scale: Number(s, "scale"),
	}
	switch n.Kind {
	case "array":
		return n, named.addParts(n, namespace, s["items"])
	case "map":
		return n, named.addParts(n, namespace, s["values"])
	case "error":
		n.Kind = "record"
	case "record", "enum", "fixed":
	default:
		inner, err := named.build(s["type"], namespace)
		if err != nil || inner.Kind != n.Kind {
			return inner, err
		}
		return n, nil
	}
	n.Name = Text(s, "name")
	if i := strings.LastIndexByte(n.Name, '.'); i >= 0 {
		namespace, n.Name = n.Name[:i], n.Name[i+1:]
	} else if own, ok := s["namespace"].(string); ok {
		namespace = own
	}
	named[namespace+"."+n.Name], n.FullName = n, strings.TrimPrefix(namespace+"."+n.Name, ".")
	symbols, _ := s["symbols"].([]any)
	for _, symbol := range symbols {
		n.Names = append(n.Names, fmt.Sprint(symbol))
	}
	fields, _ := s["fields"].([]any)
	for _, f := range fields {
		field, _ := f.(Object)
		n.Names, n.Fields = append(n.Names, fmt.Sprint(field["name"])), append(n.Fields, field)
		if err := named.addParts(n, namespace, field["type"]); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// Schema returns a schema of only this type, which defines the named types that it uses.
func (n *Node) Schema() string {
	text, _ := json.Marshal(n.declare(map[*Node]bool{})) // It came from JSON.
	return string(text)
}

func (n *Node) declare(defined map[*Node]bool) any {
	if defined[n] {
		return n.FullName
	}
	defined[n] = n.FullName != ""
	parts := make([]any, len(n.Parts))
	for i, part := range n.Parts {
		parts[i] = part.declare(defined)
	}
	out := Object{"type": n.Kind}
	maps.Copy(out, n.Declared)
	if n.FullName != "" {
		out["name"], out["namespace"] = n.FullName, ""
	}
	switch n.Kind {
	case "union":
		return parts
	case "array":
		out["items"] = parts[0]
	case "map":
		out["values"] = parts[0]
	case "record":
		for i, declared := range n.Fields {
			field := maps.Clone(declared)
			field["type"], parts[i] = parts[i], field
		}
		out["fields"] = parts
	}
	return out
}
