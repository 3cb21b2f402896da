package avro

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/format/avrowire"
)

// rule says how a value of the writer's type becomes one of the reader's, by Avro's schema resolution.
type rule struct {
	writer, reader *node
	err            error // no such value can be read
	narrows        bool  // a double goes into a float32, which not every value fits

	branch  int      // of the reader's union, to which parts[0] converts
	parts   []*rule  // for the writer's fields, branches or elements
	sources []source // for the reader's fields
	symbols []int    // the reader's for the writer's, -1: none
}

// source is where a field of the reader comes from.
type source struct {
	field    int // of the writer, -1: fallback
	fallback []byte
}

// planner makes the rules, and checks that the Go type can hold the reader's values.
type planner struct {
	root   reflect.Type
	byName bool // a record for root must have its name
	rules  map[planKey]*rule

	partial      bool // some branches, symbols or numbers cannot be read
	hasText      bool // the writer has strings or map keys
	connectTimes bool // a Debezium time goes into a Go time
	hidesBranch  bool // a union goes into an interface, where its value would not tell the branch
}

type planKey struct {
	writer, reader *node
	t              reflect.Type
}

func newPlanner(root reflect.Type, byName bool) *planner {
	return &planner{root: indirect(root), byName: byName, rules: map[planKey]*rule{}}
}

// plan returns the rule for two types. t is the Go type, or nil if the value is not stored.
func (p *planner) plan(writer, reader *node, t reflect.Type, where string) *rule {
	t = indirect(t)
	key := planKey{writer, reader, t}
	if r := p.rules[key]; r != nil {
		return r
	}
	r := &rule{writer: writer, reader: reader}
	p.rules[key] = r
	p.hasText = p.hasText || writer.Kind == "string" || writer.Kind == "map"
	switch {
	case writer.Kind == "union":
		r.err = p.fromUnion(r, t, where)
	case reader.Kind == "union":
		r.err = p.toUnion(r, t, where)
	case closeness(writer, reader) == 0:
		r.err = mismatch(writer, reader, where)
	case writer.Logical != "" && reader.Logical != "" && writer.Logical != reader.Logical:
		r.err = fmt.Errorf("%s is written as %s, but the reader schema has %s", where, writer.Logical, reader.Logical)
	case writer.Logical == "decimal" && reader.Logical == "decimal" &&
		(writer.Precision != reader.Precision || writer.Scale != reader.Scale):
		r.err = fmt.Errorf("%s is written as decimal(%d,%d), but the reader schema has decimal(%d,%d)",
			where, writer.Precision, writer.Scale, reader.Precision, reader.Scale)
	case writer.Kind == "record":
		r.err = p.record(r, t)
	case writer.Kind == "enum":
		p.enum(r)
	case writer.Kind == "array" || writer.Kind == "map":
		r.parts = []*rule{p.plan(writer.Parts[0], reader.Parts[0], elemOf(t), where)}
		r.err = r.parts[0].err
	default:
		p.connectTimes = p.connectTimes || isConnectTime(reader, t)
		r.narrows = reader.Kind == "double" && t != nil && t.Kind() == reflect.Float32
		p.partial = p.partial || r.narrows
	}
	return r
}

func isConnectTime(n *node, t reflect.Type) bool {
	return declaredLogical(n) == "" && avrowire.ConnectType(n.Declared) != "" &&
		(t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[time.Duration]())
}

func mismatch(writer, reader *node, where string) error {
	err := fmt.Errorf("%s is written as %s, but the reader schema has %s", where, nameOf(writer), nameOf(reader))
	if writer.Kind == "record" {
		return fmt.Errorf("%w: %w", formats.ErrOtherType, err)
	}
	return err
}

var promotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"},
	"string": {"bytes"}, "bytes": {"string"},
}

// closeness ranks how well two types match, without a look at their parts. 0: not at all.
func closeness(writer, reader *node) int {
	switch {
	case slices.Contains(promotions[writer.Kind], reader.Kind):
		return 1
	case writer.Kind != reader.Kind, writer.Kind == "fixed" && writer.Size != reader.Size:
		return 0
	case writer.FullName == reader.FullName, hasAlias(reader, writer.FullName):
		return 3
	case writer.Name == reader.Name, hasAlias(reader, writer.Name):
		return 2
	default:
		return 0
	}
}

func hasAlias(n *node, name string) bool { return slices.Contains(avrowire.Aliases(n.Declared), name) }

// fromUnion fails only the values of the branches that cannot be read.
func (p *planner) fromUnion(r *rule, t reflect.Type, where string) (err error) {
	readable := false
	for _, b := range r.writer.Parts {
		part := p.plan(b, r.reader, t, where)
		r.parts = append(r.parts, part)
		if part.err != nil && (err == nil || b.Kind != "null") {
			err = part.err
		}
		// A schema of which the Go type can hold nothing but null is a mistake.
		readable = readable || part.err == nil && (b.Kind != "null" || r.writer != r.reader)
	}
	p.partial = p.partial || err != nil
	if readable {
		return nil
	}
	return err
}

func (p *planner) toUnion(r *rule, t reflect.Type, where string) error {
	best := 0
	for i, b := range r.reader.Parts {
		if c := closeness(r.writer, b); c > best {
			best, r.branch = c, i
		}
	}
	if best == 0 {
		return mismatch(r.writer, r.reader, where)
	}
	chosen := r.reader.Parts[r.branch]
	switch {
	case t == nil:
	case t.Kind() == reflect.Interface:
		p.hidesBranch = p.hidesBranch || hidesBranch(r.reader)
	case t.Kind() == reflect.Struct && chosen.Kind == "record" && len(nonNull(r.reader)) > 1:
		named := slices.ContainsFunc(r.reader.Parts, func(b *node) bool { return hasNameOf(b, t) })
		shares := slices.ContainsFunc(fieldsOf(t), func(f goField) bool { return chosen.Index(f.name) >= 0 })
		if !hasNameOf(chosen, t) && (named || !shares) {
			return otherType(chosen, t)
		}
	}
	r.parts = []*rule{p.plan(r.writer, chosen, t, where)}
	return r.parts[0].err
}

func otherType(record *node, t reflect.Type) error {
	return fmt.Errorf("%w: %s, not %s", formats.ErrOtherType, nameOf(record), t)
}

// hidesBranch tells whether two branches of a union can have the same Go value in an interface.
func hidesBranch(union *node) bool {
	shapes, records := map[string]bool{}, false
	for _, b := range union.Parts {
		shape := b.Kind
		switch {
		case b.Kind == "record":
			shape, records = fmt.Sprint(slices.Sorted(slices.Values(b.Names))), true
		case declaredLogical(b) == "date" || strings.Contains(declaredLogical(b), "time"):
			shape = "time"
		case declaredLogical(b) == "decimal":
			shape = "decimal"
		case b.Kind == "enum":
			shape = "string"
		case b.Kind == "fixed":
			shape = "bytes"
		}
		if shapes[shape] {
			return true
		}
		shapes[shape] = true
	}
	return records && shapes["map"]
}

func (p *planner) enum(r *rule) {
	for _, symbol := range r.writer.Names {
		i := slices.Index(r.reader.Names, symbol)
		if i < 0 {
			i = slices.Index(r.reader.Names, avrowire.Text(r.reader.Declared, "default"))
		}
		r.symbols, p.partial = append(r.symbols, i), p.partial || i < 0
	}
}

func (p *planner) record(r *rule, t reflect.Type) (err error) {
	writer, reader := r.writer, r.reader
	if p.byName && t == p.root && !hasNameOf(writer, t) {
		return otherType(writer, t)
	}
	// A field that the schema never fills, usually a misspelled or untagged one, would be zero in every record.
	for _, f := range fieldsOf(t) {
		if f.Type.Kind() != reflect.Pointer && reader.Index(f.name) < 0 {
			return fmt.Errorf("record %s has no field %q for %s.%s: correct the avro tag, make the field a pointer, "+
				"or give it a default in a reader schema", reader.Name, f.name, t, f.Name)
		}
	}
	r.parts, r.sources = make([]*rule, len(writer.Parts)), make([]source, len(reader.Parts))
	for i, name := range reader.Names {
		from := &r.sources[i]
		if from.field, err = writerField(writer, reader, i); err != nil {
			return err
		}
		if from.field < 0 {
			if from.fallback, err = defaultOf(reader, i); err != nil {
				return err
			}
			// The default is a value of the reader's type, and may be a time or a union as well.
			p.plan(reader.Parts[i], reader.Parts[i], typeOfField(t, name), "field "+name)
			continue
		}
		part := p.plan(writer.Parts[from.field], reader.Parts[i], typeOfField(t, name), "field "+name)
		r.parts[from.field] = part
		if part.err != nil {
			return part.err
		}
	}
	for i, part := range r.parts {
		if part == nil { // copied, and then left out
			r.parts[i] = p.plan(writer.Parts[i], writer.Parts[i], nil, "")
		}
	}
	return nil
}

// writerField returns the writer's field for one of the reader, or -1.
func writerField(writer, reader *node, field int) (int, error) {
	name := reader.Names[field]
	found := writer.Index(name)
	for _, alias := range avrowire.Aliases(reader.Fields[field]) {
		i := writer.Index(alias)
		if i < 0 || i == found || reader.Index(alias) >= 0 {
			continue
		}
		if found >= 0 {
			return 0, fmt.Errorf("the writer's fields %q and %q both match the reader's field %q: remove the alias",
				writer.Names[found], alias, name)
		}
		found = i
	}
	return found, nil
}

// defaultOf returns the encoded default of a field. Like the library, it takes null for a union that starts with null.
func defaultOf(record *node, field int) ([]byte, error) {
	if encoded, ok, err := record.Default(field); ok {
		return encoded, err
	}
	if record.Parts[field].Branch("null") == 0 {
		return []byte{0}, nil
	}
	return nil, fmt.Errorf("field %s is missing from the writer's record and has no default", record.Names[field])
}
