// Package topicrecord converts between the rows of SQL tables and the records of Job Pipeline topics, which have the
// form that package codec gives Go values. So SQL jobs and Go jobs read each other's topics.
//
// A Reader or Writer belongs to one goroutine.
package topicrecord

import (
	"slices"
	"strings"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// Schema describes the records of a topic.
type Schema struct{ contract.Type }

// Parse reads and checks the JSON of a Schema.
func Parse(text []byte) (*Schema, error) {
	t, err := contract.ParseType(text)
	if err != nil {
		return nil, err
	}
	return &Schema{*t}, nil
}

// Describe returns the schema of a table's records. With a key they are those of a changelog.Change.
func Describe(columns []types.Field, key []string, eventTime string) *Schema {
	s := &Schema{contract.Type{Table: &contract.Table{Key: key, EventTime: eventTime}}}
	columns = slices.Clone(columns)
	for i, c := range columns {
		if !c.Type.NotNull && slices.Contains(key, c.Name) {
			columns[i].Type.NotNull, s.Table.NullKeys = true, append(s.Table.NullKeys, i)
			flag := types.Field{Name: c.Name + "_is_null", Type: types.Of(types.Boolean).WithNotNull(true)}
			for slices.ContainsFunc(columns, func(c types.Field) bool { return contract.Alike(c.Name, flag.Name) }) {
				flag.Name += "0"
			}
			columns = append(columns, flag)
		}
	}
	s.Schema = *schemaOf(types.RowOf(columns...).WithNotNull(true))
	for _, c := range columns {
		s.Table.Types = append(s.Table.Types, c.Type.String())
	}
	row := s.Schema
	if len(key) > 0 {
		s.Schema = codec.Schema{Kind: "struct", Fields: []codec.Field{
			{Name: "Op", Type: &codec.Schema{Kind: "uint8", Size: 1}}, {Name: "Row", Type: &row},
			{Name: "Snapshot", Type: &codec.Schema{Kind: "bool", Size: 1}},
		}}
	}
	return s
}

var scalars = map[types.Kind]codec.Schema{
	types.Boolean: {Kind: "bool", Size: 1}, types.TinyInt: {Kind: "int8", Size: 1}, types.SmallInt: {Kind: "int16",
		Size: 2},
	types.Int: {Kind: "int32", Size: 4}, types.BigInt: {Kind: "int64", Size: 8}, types.Float: {Kind: "float32",
		Size: 4},
	types.Double: {Kind: "float64", Size: 8}, types.Binary: {Kind: "bytes"}, types.Varbinary: {Kind: "bytes"},
	types.Date: {Kind: "time"}, types.Timestamp: {Kind: "time"}, types.TimestampLTZ: {Kind: "time"},
	types.Time: {Kind: "int64", Size: 8}, types.IntervalDayTime: {Kind: "int64", Size: 8},
	types.IntervalMonths: {Kind: "int32", Size: 4},
}

// schemaOf describes a DECIMAL as text, and a TIME or interval as a time.Duration.
func schemaOf(t types.Type) *codec.Schema {
	switch {
	case !t.NotNull:
		return &codec.Schema{Kind: "pointer", Elem: schemaOf(t.WithNotNull(true))}
	case t.Kind == types.Array:
		return &codec.Schema{Kind: "slice", Elem: schemaOf(*t.Elem)}
	case t.Key != nil:
		return &codec.Schema{Kind: "map", Key: schemaOf(*t.Key), Elem: schemaOf(*t.Elem)}
	case t.Kind == types.Row:
		s := &codec.Schema{Kind: "struct"}
		for _, f := range t.Fields {
			s.Fields = append(s.Fields, codec.Field{Name: f.Name, Type: schemaOf(f.Type)})
		}
		return s
	}
	if s, ok := scalars[t.Kind]; ok {
		return &s
	}
	return &codec.Schema{Kind: "string"}
}

// Columns returns the columns with their types as in DDL. It leaves out the fields of Go records that have none.
func (s *Schema) Columns() (names, ddl []string) {
	for i, f := range s.Row().Fields[:s.Width()] {
		if slices.Contains(s.NullKeys(), i) {
			names, ddl = append(names, f.Name), append(ddl, strings.TrimSuffix(s.Table.Types[i], " NOT NULL"))
		} else if s.Table != nil {
			names, ddl = append(names, f.Name), append(ddl, s.Table.Types[i])
		} else if t, ok := typeOf(f.Type); ok {
			names, ddl = append(names, f.Name), append(ddl, t.String())
		}
	}
	return names, ddl
}

var goScalars = map[string]types.Type{
	"bool": types.Of(types.Boolean), "int8": types.Of(types.TinyInt), "int16": types.Of(types.SmallInt),
	"int32": types.Of(types.Int), "int64": types.Of(types.BigInt), "int": types.Of(types.BigInt),
	"uint8": types.Of(types.SmallInt), "uint16": types.Of(types.Int), "uint32": types.Of(types.BigInt),
	"uint64": types.DecimalOf(20, 0), "uint": types.DecimalOf(20, 0), "float32": types.Of(types.Float),
	"float64": types.Of(types.Double), "string": types.String(), "bytes": types.Bytes(),
	"time": {Kind: types.TimestampLTZ, Precision: 6},
}

func typeOf(s *codec.Schema) (t types.Type, ok bool) {
	switch s.Kind {
	case "pointer":
		t, ok = typeOf(s.Elem)
		return t.WithNotNull(false), ok
	case "slice":
		t, ok = typeOf(s.Elem)
		t = types.ArrayOf(t)
	case "map":
		key, keyOK := typeOf(s.Key)
		t, ok = typeOf(s.Elem)
		t, ok = types.MapOf(key, t), ok && keyOK
	case "struct":
		for _, f := range s.Fields {
			if part, ok := typeOf(f.Type); ok {
				t.Fields = append(t.Fields, types.Field{Name: f.Name, Type: part})
			}
		}
		t.Kind, ok = types.Row, t.Fields != nil
	default:
		t, ok = goScalars[s.Kind]
	}
	return t.WithNotNull(true), ok
}
