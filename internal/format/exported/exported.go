// Package exported finds the structs of which a format would write nothing. Exchanges, state and topics carry
// unexported fields, so a record can come all the way to a sink with only those.
package exported

import (
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/internal/format/jsonmethods"
)

// Check returns an error if t is or contains a struct whose data is all in unexported fields. tag is the key of the
// format's struct tags, whose value "-" leaves a field out on purpose.
func Check(t reflect.Type, tag string) error {
	return checker{tag, map[reflect.Type]bool{}}.check(t)
}

type checker struct {
	tag  string
	seen map[reflect.Type]bool
}

func (c checker) check(t reflect.Type) error {
	if c.seen[t] || c.describesItself(t) {
		return nil
	}
	c.seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return c.check(t.Elem())
	case reflect.Struct:
		written, hidden := c.fields(t, map[reflect.Type]bool{})
		if len(written) == 0 && len(hidden) > 0 {
			return fmt.Errorf("%s has no exported field, so nothing of it would be written: begin the names of its "+
				"fields, such as %s, with a capital letter", t, hidden[0])
		}
		for _, f := range written {
			if err := c.check(f.Type); err != nil {
				return fmt.Errorf("field %s (which the tag %s:\"-\" would leave out): %w", f.Name, c.tag, err)
			}
		}
	}
	return nil
}

// fields returns the exported fields of a struct and of those that it embeds, and the names of the others.
func (c checker) fields(t reflect.Type, outer map[reflect.Type]bool) (written []reflect.StructField, hidden []string) {
	outer[t] = true
	for f := range t.Fields() {
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case f.Tag.Get(c.tag) == "-" || f.Anonymous && outer[inner]:
		case f.Anonymous && inner.Kind() == reflect.Struct && !c.describesItself(inner):
			w, h := c.fields(inner, outer)
			written, hidden = append(written, w...), append(hidden, h...)
		case f.IsExported():
			written = append(written, f)
		case f.Name != "_" && f.Type.Size() > 0:
			hidden = append(hidden, f.Name)
		}
	}
	return written, hidden
}

// describesItself reports whether a type writes its own JSON, or is a Protobuf message, whose unexported fields are not
// its data. No method can write a record of Avro.
func (c checker) describesItself(t reflect.Type) bool {
	return c.tag == "json" && (jsonmethods.Marshals(t) || jsonmethods.MarshalsText(t)) ||
		reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
}
