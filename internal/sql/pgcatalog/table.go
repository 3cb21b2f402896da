package pgcatalog

import (
	"slices"
	"strings"
	"sync"

	"github.com/flink-go/flink-go/internal/sql/pgtext"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Table is a table of the catalog.
type Table struct {
	Relation
	defaults []vector.Value
	rows     source
}

// row has values by the names of their columns: strings, integers, booleans and lists of integers. Several tables may
// take their columns from the same rows.
type row map[string]any

type source func(c *Catalog) []row

// declaration lists the columns of a table. A word with a colon is the type of those after it. A column that a row
// lacks has the value after its =, or else is NULL. In pg_catalog, numbers and booleans are zero instead, unless their
// name ends in a question mark.
type declaration struct {
	name    string
	rows    source // nil for none
	columns string
}

var tables = sync.OnceValue(func() map[string]*Table {
	all := map[string]*Table{}
	for i, d := range slices.Concat(systemTables, informationTables) {
		t := &Table{Name: d.name, Schema: System, OID: int64(firstSystemTable + i), rows: d.rows}
		if i >= len(systemTables) {
			t.Schema = Information
		}
		t.declare(d.columns)
		all[d.name] = t
	}
	all["pg_class"].OID = classesOID
	return all
})

func (t *Table) declare(columns string) {
	var of types.Type
	for word := range strings.FieldsSeq(columns) {
		if name, isType := strings.CutSuffix(word, ":"); isType {
			of, _ = pgtext.Named(name)
			continue
		}
		word, unknown := strings.CutSuffix(word, "?")
		name, text, hasDefault := strings.Cut(word, "=")
		v := vector.Value{Null: unknown || t.Schema != System || !of.IsNumeric() && of.Kind != types.Boolean}
		if hasDefault {
			v, _ = pgtext.Input(of, text, nil) // The declarations are constant.
		}
		t.Columns, t.defaults = append(t.Columns, Column{Name: name, Type: of}), append(t.defaults, v)
	}
}

// Rows returns the packed rows of a table.
func (c *Catalog) Rows(t *Table) (all []string) {
	if t.rows == nil {
		return nil
	}
	var packed []byte
	for _, r := range t.rows(c) {
		packed = packed[:0]
		for i := range t.Columns {
			packed = vector.Pack(packed, vector.ClassOf(t.Columns[i].Type), valueOf(r[t.Columns[i].Name], t.defaults[i]))
		}
		all = append(all, string(packed))
	}
	return all
}

func valueOf(cell any, otherwise vector.Value) (v vector.Value) {
	switch cell := cell.(type) {
	case string:
		v.Str = cell
	case int:
		v.Int = int64(cell)
	case int64:
		v.Int = cell
	case uint32:
		v.Int = int64(cell)
	case bool:
		v.Int = either[int64](cell, 1, 0)
	case []int:
		for _, n := range cell {
			v.Str += string(vector.PackInt(nil, int64(n)))
		}
	default:
		return otherwise
	}
	return v
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

func fixed(rows ...row) source { return func(*Catalog) []row { return rows } }

// eachRelation gives a row for each relation of some kinds.
func eachRelation(kinds string, describe func(*Catalog, *Relation) row) source {
	return func(c *Catalog) (rows []row) {
		for _, r := range c.relations {
			if strings.Contains(kinds, r.kind()) {
				rows = append(rows, describe(c, r))
			}
		}
		return rows
	}
}

// eachColumn gives a row for each column of the session's relations of some kinds. Clients join these rows many times
// over, so they leave out the columns of the catalog itself.
func eachColumn(kinds string, describe func(c *Catalog, r *Relation, i int) row) source {
	return func(c *Catalog) (rows []row) {
		for _, r := range c.relations {
			for i := range r.Columns {
				if r.Schema == c.Schema && strings.Contains(kinds, r.kind()) {
					rows = append(rows, describe(c, r, i))
				}
			}
		}
		return rows
	}
}
