// Package dbfield matches the fields of Go structs with the columns of a database.
package dbfield

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Field is a field of a record that belongs to a column.
type Field struct {
	Name, Tag string
	Index     []int
	Type      reflect.Type // nil unless Of has found the field
}

// Of lists the fields of a struct, with those of embedded structs.
func Of(t reflect.Type) (fields []Field, err error) {
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("records must be structs, not %s", t)
	}
	for f := range t.Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("db"), ",")
		switch {
		case tag == "-":
		case f.Anonymous && tag == "":
			inner, err := Of(f.Type)
			if err != nil {
				return nil, fmt.Errorf("embedded field %s needs a db tag: %w", f.Name, err)
			}
			for _, in := range inner {
				fields = append(fields, Field{in.Name, in.Tag, slices.Concat(f.Index, in.Index), in.Type})
			}
		case f.IsExported():
			fields = append(fields, Field{f.Name, tag, f.Index, f.Type})
		}
	}
	if len(fields) == 0 {
		return nil, fmt.Errorf("%s has no exported fields", t)
	}
	return fields, nil
}

// Matches reports whether the field has the column's name as its db tag, or as its name apart from case and
// underscores.
func (f Field) Matches(column string) bool {
	if f.Tag != "" {
		return f.Tag == column
	}
	return strings.EqualFold(strings.ReplaceAll(f.Name, "_", ""), strings.ReplaceAll(column, "_", ""))
}
