package contract

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// Type describes the records of a topic. Publishers store it, so it is a stored format.
type Type struct {
	codec.Schema
	// Table is nil if the publisher is a Go sink.
	Table *Table `json:"table,omitempty"`
}

// Table is what a SQL publisher says beyond the form of its records.
type Table struct {
	Types     []string `json:"types"` // of the columns, as in DDL
	Key       []string `json:"key,omitempty"`
	EventTime string   `json:"eventTime,omitempty"` // the column that the watermarks follow
	// Materialized says that the topic is a materialized table, which a query reads as of a checkpoint.
	Materialized bool `json:"materialized,omitempty"`
	// NullKeys are the columns of the key that can be NULL, by number. Subscribers in Go expect no pointers in a key. So
	// such a column then has its zero value, and a flag after the last column is set.
	NullKeys []int `json:"nullKeys,omitempty"`
}

// ParseType reads and checks the JSON of a Type.
func ParseType(text []byte) (*Type, error) {
	t := new(Type)
	err := json.Unmarshal(text, t)
	if err == nil {
		_, err = codec.Skipper(&t.Schema)
	}
	if err == nil && t.Table != nil && len(t.Table.Types) != len(t.Row().Fields) {
		err = errors.New("it has no type for each column")
	}
	if err == nil && slices.ContainsFunc(t.NullKeys(), func(c int) bool { return c < 0 || c >= t.Width() }) {
		err = errors.New("it has a flag for a column that it lacks")
	}
	if err != nil {
		return nil, fmt.Errorf("read the schema of the topic: %w", err)
	}
	return t, nil
}

// NullKeys returns those of the Table, if there is one.
func (t *Type) NullKeys() []int {
	if t.Table == nil {
		return nil
	}
	return t.Table.NullKeys
}

// Width is the number of the fields of a row that are columns.
func (t *Type) Width() int { return len(t.Row().Fields) - len(t.NullKeys()) }

func (t *Type) isMaterialized() bool { return t.Table != nil && t.Table.Materialized }

// IsChangelog reports whether the records are those of a changelog.Change.
func (t *Type) IsChangelog() bool {
	if t.Table != nil {
		return len(t.Table.Key) > 0 && len(t.Fields) == 3
	}
	return len(t.Fields) == 6 && t.Fields[0].Name == "Op" && t.Fields[0].Type.Kind == "uint8" &&
		t.Fields[1].Name == "Row" && t.Fields[2].Name == "Before"
}

// Row returns the struct whose fields are the columns. A record that is no struct is the column f0.
func (t *Type) Row() *codec.Schema {
	row := &t.Schema
	if t.IsChangelog() {
		row = t.Fields[1].Type
	}
	if row.Kind != "struct" {
		return &codec.Schema{Kind: "struct", Fields: []codec.Field{{Name: "f0", Type: row}}}
	}
	return row
}

// CheckKey returns an error if a table with this primary key cannot apply the records.
func (t *Type) CheckKey(key []string) error {
	switch {
	case !t.IsChangelog():
	case t.Table == nil && len(key) == 0:
		return errors.New("the topic is a changelog: declare the table's columns and its PRIMARY KEY")
	case t.Table != nil && (len(key) != len(t.Table.Key) || slices.ContainsFunc(t.Table.Key, func(column string) bool {
		return !slices.ContainsFunc(key, func(name string) bool { return Alike(name, column) })
	})):
		return fmt.Errorf("the topic is an updating table: declare the PRIMARY KEY %v, or no columns at all",
			t.Table.Key)
	}
	return nil
}

// Alike reports whether two names differ only in case and underscores. They match if one end of a topic is SQL.
func Alike(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}

// Name is that of a Go type, or says what kind of table the topic is.
func (t *Type) Name() string {
	switch {
	case t.Table == nil:
		return t.String()
	case len(t.Table.Key) == 0:
		return "SQL table"
	}
	return "SQL table with the key (" + strings.Join(t.Table.Key, ", ") + ")"
}

// Field is a field of the records, with its type in the publisher's language.
type Field struct{ Path, Type string }

// AllFields lists the fields, each followed by those within it. For a SQL table they are its columns.
func (t *Type) AllFields() (all []Field) {
	if t.Table == nil {
		return appendFields(nil, &t.Schema, "")
	}
	for i, f := range t.Row().Fields[:t.Width()] {
		ddl := t.Table.Types[i]
		if slices.Contains(t.Table.NullKeys, i) {
			ddl = strings.TrimSuffix(ddl, " NOT NULL")
		}
		all = appendFields(append(all, Field{f.Name, ddl}), f.Type, f.Name)
	}
	return all
}

func appendFields(all []Field, s *codec.Schema, path string) []Field {
	if s == nil {
		return all
	}
	for _, f := range s.Fields {
		if f.Name != blank {
			all = appendFields(append(all, Field{join(path, f.Name), f.Type.String()}), f.Type, join(path, f.Name))
		}
	}
	return appendFields(appendFields(all, s.Key, path+keyOfMap), s.Elem, path)
}

const (
	blank    = "_"     // the name of a field that holds no value
	keyOfMap = "[key]" // follows the name of a map in the paths of its key's fields
)

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// NamedFor returns the schema from which package codec decodes a Go record. The columns of a SQL table get the names
// of the record's fields that are Alike.
func (t *Type) NamedFor(record *codec.Schema) *codec.Schema {
	if t.Table == nil {
		return &t.Schema
	}
	return renamed(&t.Schema, record)
}

func renamed(columns, record *codec.Schema) *codec.Schema {
	if columns == nil || record == nil {
		return columns
	}
	s := *columns
	s.Key, s.Elem, s.Fields = renamed(s.Key, record.Key), renamed(s.Elem, record.Elem), slices.Clone(s.Fields)
	for j, i := range sources(columns.Fields, record.Fields, true) {
		if i >= 0 {
			s.Fields[i].Name, s.Fields[i].Type = record.Fields[j].Name, renamed(s.Fields[i].Type, record.Fields[j].Type)
		}
	}
	return &s
}

// sources returns, for each field of a Go struct, the published field that gives it its value, or -1. Present names
// precede former ones.
func sources(published, read []codec.Field, ofSQL bool) []int {
	from, taken := slices.Repeat([]int{-1}, len(read)), make([]bool, len(published))
	assign := func(takes func(f, p codec.Field) bool) {
		for i, p := range published {
			if taken[i] || p.Name == blank {
				continue
			}
			j := slices.IndexFunc(read, func(f codec.Field) bool { return takes(f, p) })
			if j >= 0 && from[j] < 0 {
				from[j], taken[i] = i, true
			}
		}
	}
	assign(func(f, p codec.Field) bool { return f.Name == p.Name })
	assign(func(f, p codec.Field) bool { return ofSQL && Alike(f.Name, p.Name) })
	assign(func(f, p codec.Field) bool {
		return slices.ContainsFunc(f.Was, func(was string) bool { return was == p.Name || ofSQL && Alike(was, p.Name) })
	})
	assign(func(f, p codec.Field) bool { return slices.Contains(p.Was, f.Name) })
	return from
}

// FollowRenames makes the fields of an earlier type also answer to the names that the publisher has given them since.
func (t *Type) FollowRenames(present *Type) { followRenames(&t.Schema, &present.Schema) }

func followRenames(earlier, present *codec.Schema) {
	if earlier == nil || present == nil {
		return
	}
	followRenames(earlier.Key, present.Key)
	followRenames(earlier.Elem, present.Elem)
	for j, i := range sources(earlier.Fields, present.Fields, false) {
		if i >= 0 {
			old, f := &earlier.Fields[i], present.Fields[j]
			old.Was = slices.Concat(old.Was, f.Was, []string{f.Name})
			followRenames(old.Type, f.Type)
		}
	}
}

// withoutFormerNames returns a copy for a subscriber that may not follow them.
func (t *Type) withoutFormerNames() *Type {
	text, _ := json.Marshal(t) // It has only strings, numbers and flags.
	plain := new(Type)
	_ = json.Unmarshal(text, plain)
	serde.ForgetFormerNames(&plain.Schema)
	return plain
}
