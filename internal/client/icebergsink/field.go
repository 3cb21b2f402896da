package icebergsink

import (
	"fmt"
	"slices"
	"strings"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/internal/client/iceberg"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
)

// Field is a field of the records, with its place in the table's files.
type Field struct {
	// Index is its position among the declared fields of its struct.
	Index int
	// Children are the declared fields of a struct, the element of a list, or the key and value of a map.
	Children []*Field
	// Repetition is the level of all elements of a list or map but the first.
	Repetition int

	stored     ice.NestedField
	path       string
	definition int      // the level at which it is not NULL
	first, end int      // the Parquet columns below it
	omitted    []*Field // the fields of a struct that are not declared

	// Of a primitive:
	kind      parquet.Kind
	size      int // of a FixedLenByteArray
	isText    bool
	isDecimal bool
	inNanos   bool
	repeated  bool // it is in a list or map
}

// shape is a schema of files, with the fields of the records that fill it.
type shape struct {
	root    *Field
	leaves  []*Field // by Parquet column
	parquet *parquet.Schema
	missing map[int][]ice.NestedField // the declared fields that are not stored, by the ID of their struct
}

// bind matches the declared fields with the stored ones by name.
func (c *Config) bind(declared, stored []ice.NestedField) (*shape, error) {
	s := &shape{missing: map[int][]ice.NestedField{}}
	root, node, err := s.place(ice.NestedField{Type: &ice.StructType{FieldList: stored}, Required: true}, "", 0, 0)
	if err != nil {
		return nil, err
	}
	s.root, s.parquet = root, parquet.NewSchema("table", node)
	return s, c.match(s, root, &ice.StructType{FieldList: declared})
}

// place gives a stored field its columns and levels, and returns its Parquet type.
func (s *shape) place(stored ice.NestedField, path string, repetition, definition int) (*Field, parquet.Node, error) {
	if !stored.Required {
		definition++
	}
	f := &Field{Repetition: repetition + 1, stored: stored, path: path, definition: definition, first: len(s.leaves)}
	var nodes []parquet.Node
	if nested, ok := stored.Type.(ice.NestedType); ok {
		if _, isStruct := nested.(*ice.StructType); !isStruct {
			repetition, definition = repetition+1, definition+1
		}
		for _, part := range nested.Fields() {
			name := part.Name
			if path != "" {
				name = path + "." + name
			}
			child, node, err := s.place(part, name, repetition, definition)
			if err != nil {
				return nil, nil, err
			}
			f.Children, nodes = append(f.Children, child), append(nodes, node)
		}
	}
	var node parquet.Node
	switch t := stored.Type.(type) {
	case *ice.StructType:
		var group parquetfile.OrderedGroup
		for i, part := range t.FieldList {
			group.Add(part.Name, nodes[i])
		}
		node = group
	case *ice.ListType:
		node = parquet.List(nodes[0])
	case *ice.MapType:
		node = parquet.Map(nodes[0], nodes[1])
	default:
		if node = iceberg.LeafNode(t); node == nil {
			return nil, nil, fmt.Errorf("column `%s` has the type %s, which cannot be written", path, t)
		}
		f.kind, f.size, f.repeated = node.Type().Kind(), node.Type().Length(), repetition > 0
		_, f.isText = t.(ice.StringType)
		_, f.isDecimal = t.(ice.DecimalType)
		f.inNanos = t.Equals(ice.TimestampNsType{}) || t.Equals(ice.TimestampTzNsType{})
		s.leaves = append(s.leaves, f)
	}
	if f.end = len(s.leaves); !stored.Required {
		node = parquet.Optional(node)
	}
	if path != "" {
		node = parquet.FieldID(node, stored.ID)
	}
	return f, node, nil
}

// match checks that a field can hold the values of a declared type, and orders its children like those of that type.
func (c *Config) match(s *shape, f *Field, declared ice.Type) error {
	nested, isNested := declared.(ice.NestedType)
	if isNested && declared.Type() != f.stored.Type.Type() || !isNested && !holds(f.stored.Type, declared) {
		return fmt.Errorf("column `%s` has the type %s, which cannot hold a %s: declare it as the table has it", f.path,
			f.stored.Type, declared)
	}
	if !isNested {
		return nil
	}
	record, isStruct := f.stored.Type.(*ice.StructType)
	if isStruct {
		f.omitted, f.Children = f.Children, nil
	}
	for i, part := range nested.Fields() {
		var child *Field
		if !isStruct {
			child = f.Children[i]
		} else if stored, found := c.fieldNamed(record.FieldList, part.Name); !found {
			part.Required = false // The rows that are there have no value.
			s.missing[f.stored.ID] = append(s.missing[f.stored.ID], part)
			continue
		} else if at := slices.IndexFunc(f.omitted, func(o *Field) bool { return o.stored.ID == stored.ID }); at >= 0 {
			child = f.omitted[at]
			f.Children, f.omitted = append(f.Children, child), slices.Delete(f.omitted, at, at+1)
		} else {
			return fmt.Errorf("two declared columns have almost the name `%s`: rename one", stored.Name)
		}
		child.Index = i
		if err := c.match(s, child, part.Type); err != nil {
			return err
		}
	}
	for _, o := range f.omitted {
		if o.stored.Required || o.stored.WriteDefault != nil {
			return fmt.Errorf("column `%s` is required or has a default, but the rows have no value for it: declare it",
				o.path)
		}
	}
	return nil
}

// fieldNamed prefers the exact name. Most engines ignore case, so a column that differs only in that is no new one.
func (c *Config) fieldNamed(fields []ice.NestedField, name string) (_ ice.NestedField, found bool) {
	i := slices.IndexFunc(fields, func(f ice.NestedField) bool { return f.Name == name })
	if i < 0 {
		i = slices.IndexFunc(fields, func(f ice.NestedField) bool {
			return strings.EqualFold(f.Name, name) || c.IgnoresUnderscores &&
				strings.EqualFold(strings.ReplaceAll(f.Name, "_", ""), strings.ReplaceAll(name, "_", ""))
		})
	}
	if i < 0 {
		return ice.NestedField{}, false
	}
	return fields[i], true
}

// holds reports whether a primitive type has all values of another.
func holds(stored, declared ice.Type) bool {
	switch d := declared.(type) {
	case ice.Int32Type:
		return stored.Equals(d) || stored.Equals(ice.Int64Type{})
	case ice.Float32Type:
		return stored.Equals(d) || stored.Equals(ice.Float64Type{})
	case ice.TimestampType:
		return stored.Equals(d) || stored.Equals(ice.TimestampNsType{})
	case ice.TimestampTzType:
		return stored.Equals(d) || stored.Equals(ice.TimestampTzNsType{})
	case ice.FixedType:
		return stored.Equals(d) || stored.Equals(ice.BinaryType{}) || d.Len() == 16 && stored.Equals(ice.UUIDType{})
	case ice.DecimalType:
		s, ok := stored.(ice.DecimalType)
		return ok && s.Scale() == d.Scale() && s.Precision() >= d.Precision()
	default:
		return stored.Equals(d)
	}
}
