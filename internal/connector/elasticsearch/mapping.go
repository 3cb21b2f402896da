package elasticsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
)

// Field is the mapping of a field, or of a whole document.
type Field struct {
	Type       string                `json:"type,omitempty"` // "" for an object with Properties
	Format     string                `json:"format,omitempty"`
	Enabled    any                   `json:"enabled,omitempty"`
	Dynamic    any                   `json:"dynamic,omitempty"`
	Subobjects any                   `json:"subobjects,omitempty"`
	Fields     json.RawMessage       `json:"fields,omitempty"`
	Properties map[string]Field      `json:"properties,omitempty"`
	Templates  []map[string]template `json:"dynamic_templates,omitempty"`
	values     *Field                // of a map
}

// MapOf returns the mapping of an object whose fields the server adds.
func MapOf(values Field) Field { return Field{Type: "object", values: cmp.Or(values.values, &values)} }

// Text is the mapping of a string. It is the one that the server guesses, unless the first string looks like a date.
var Text = Field{Type: "text", Fields: json.RawMessage(`{"keyword":{"type":"keyword","ignore_above":256}}`)}

// Unindexed is the mapping of any JSON value, which is only stored.
var Unindexed = Field{Type: "object", Enabled: false}

var (
	integers = []string{"byte", "short", "integer", "long", "unsigned_long"}
	// misguessed has, by the type of a map's values, what the server may take the first one for. Its
	// "double" becomes a float.
	misguessed = map[string][]string{
		"double": {"long", "double"}, "float": {"long"}, "text": {"date"}, "date": {"string", "date"},
		"keyword": {"string"}, "binary": {"string", "date"},
	}
	// poorer lists, by the wanted type, those that take its values but search or sum them less exactly.
	poorer = map[string][]string{
		"double": {"float", "half_float", "text"}, "long": {"float", "half_float", "text"}, "integer": {"text"},
		"date": {"text"},
	}
)

const tooManyFields = "Limit of total fields"

// prepare creates an index unless it exists, checks its mapping, and adds the fields that this lacks. The fields come
// second so that the index templates of the user have their say.
func (c *client) prepare(ctx context.Context, index string, want Field, keyed bool) error {
	var found map[string]struct{ Mappings Field }
	get := func() error { return c.call(ctx, http.MethodGet, pathOf(index, "/_mapping"), nil, &found) }
	err := get()
	if failureOf(err).Status == http.StatusNotFound {
		err = c.call(ctx, http.MethodPut, pathOf(index, ""), nil, nil)
		if strings.Contains(failureOf(err).Cause.Reason, "creates data streams only") {
			err = c.call(ctx, http.MethodPut, "/_data_stream"+pathOf(index, ""), nil, nil)
		}
		if err == nil || failureOf(err).Cause.Type == "resource_already_exists_exception" {
			err = get()
		}
	}
	if err != nil || len(found) == 0 {
		return cmp.Or(err, fmt.Errorf("%s has no mapping for it", c.Hosts[c.host]))
	}
	name := slices.Max(slices.Collect(maps.Keys(found))) // A rollover counts upwards.
	if keyed && (len(found) > 1 || strings.HasPrefix(name, ".ds-")) {
		return stream.Refused(fmt.Errorf("it is a data stream or an alias of several indexes, where a document cannot be "+
			"replaced or deleted by its ID: write to one index, or without a key (its latest index is %s)", name))
	}
	m := comparison{client: c, index: name, keyed: keyed, templates: found[name].Mappings.Templates}
	missing := Field{Properties: m.missing("", want, found[name].Mappings, true)}
	if m.err != nil || len(missing.Properties) == 0 {
		return stream.Refused(m.err)
	}
	missing.Templates = m.templates
	return c.extend(ctx, name, missing)
}

// extend adds fields to a mapping. Subfields count towards the limit of an index, so a wide table goes without them.
func (c *client) extend(ctx context.Context, index string, more Field) error {
	put := func(f Field) error {
		body, err := json.Marshal(f)
		if err != nil {
			return err
		}
		return c.call(ctx, http.MethodPut, pathOf(index, "/_mapping"), body, nil)
	}
	err := put(more)
	if !strings.Contains(failureOf(err).Error(), tooManyFields) {
		return err
	}
	if err = put(more.withoutSubfields()); err != nil {
		return fmt.Errorf("%w; raise index.mapping.total_fields.limit of %s", err, index)
	}
	c.log.Warn("new text fields have no subfield keyword, because index.mapping.total_fields.limit is too low for that",
		"index", index)
	return nil
}

func (f Field) withoutSubfields() Field {
	f.Fields, f.Properties = nil, maps.Clone(f.Properties)
	for name, inner := range f.Properties {
		f.Properties[name] = inner.withoutSubfields()
	}
	return f
}

// flat names the fields of inner objects with dots, as "subobjects": false does. It leaves maps to the server.
func (f Field) flat() Field {
	all := map[string]Field{}
	for name, inner := range f.Properties {
		for rest, leaf := range inner.flat().Properties {
			all[name+"."+rest] = leaf
		}
		if inner.Properties == nil && inner.Type != "object" {
			all[name] = inner
		}
	}
	return Field{Properties: all}
}

// comparison compares the wanted mapping with that of an index.
type comparison struct {
	*client
	index     string
	keyed     bool
	templates []map[string]template
	err       error
}

// missing returns the properties to add to an object. dynamic is the setting of the objects around it.
func (m *comparison) missing(path string, want, have Field, dynamic any) map[string]Field {
	if dynamic = cmp.Or(have.Dynamic, dynamic); have.Subobjects == false {
		want = want.flat()
	}
	add, others := map[string]Field{}, maps.Clone(have.Properties)
	for _, name := range slices.Sorted(maps.Keys(want.Properties)) {
		w, h, found := want.Properties[name], have, false
		for part := range strings.SplitSeq(name, ".") { // The server makes objects of a name with dots.
			h, found = h.Properties[part]
			delete(others, part)
		}
		if flat, ok := have.Properties[name]; ok { // With "subobjects": false, it does not.
			h, found = flat, true
			delete(others, name)
		}
		switch isObject := w.Properties != nil; {
		case !found && dynamic == "strict":
			m.err = fmt.Errorf("the mapping of %s is strict and lacks the field %q: add it there", m.index, path+name)
		case !found && fmt.Sprint(dynamic) != "true": // The user wants only some fields to be indexed.
		case !found && covers(m.templates, path, name, w):
		case isObject && h.Enabled != false && slices.Contains([]string{"", "object", "nested"}, h.Type):
			if inner := m.missing(path+name+".", w, h, dynamic); len(inner) > 0 {
				add[name] = Field{Type: h.Type, Properties: inner}
			}
		case found:
			m.check(path+name, w, h)
		default:
			add[name] = w
			for _, guess := range misguessed[cmp.Or(w.values, &Field{}).Type] {
				m.templates = append(m.templates, map[string]template{path + name + ":" + guess: {
					"path_match": path + name + ".*", "match_mapping_type": guess, "mapping": w.values,
				}})
			}
		}
	}
	if len(others) > 0 && m.keyed && path == "" && want.Properties != nil {
		m.log.Warn("the index has fields that the sink does not write, and a document loses them when it is replaced",
			"index", m.index, "fields", slices.Sorted(maps.Keys(others)))
	}
	return add
}

func (m *comparison) check(path string, want, have Field) {
	switch {
	case (want.Type == "double" || want.Type == "float") && slices.Contains(integers, have.Type):
		m.err = fmt.Errorf("%s maps the field %q as %s, so searches and sums would lose the fractions: write to a new "+
			"index, or write an integer", m.index, path, have.Type)
	case want.Format != "" && strings.HasPrefix(have.Type, "date") && have.Format == "":
		m.err = fmt.Errorf("%s takes the field %q only with a T between the date and the time: set "+
			"'json.timestamp-format.standard' = 'ISO-8601'", m.index, path)
	case slices.Contains(poorer[want.Type], have.Type):
		m.log.Warn("a field of the index has a type that searches or sums its values inexactly",
			"index", m.index, "field", path, "type", have.Type, "better", want.Type)
	}
}
