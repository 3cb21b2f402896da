package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// section is a mapping of the file. Reading an option removes it, so that what is left is unknown.
type section struct {
	name    string
	line    int
	lines   map[string]int // of the keys
	options map[string]string
	asked   []string
	errs    *[]error
}

// entriesOf returns the values of a mapping and the lines of their keys.
func entriesOf(what string, n *yaml.Node) (values map[string]yaml.Node, lines map[string]int, _ error) {
	lines = map[string]int{}
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		key := n.Content[i]
		if lines[key.Value] > 0 {
			return nil, nil, fmt.Errorf("line %d, %s: %s is already in line %d: remove one", key.Line, what,
				clip.Name(key.Value), lines[key.Value])
		}
		lines[key.Value] = key.Line
	}
	if n.Decode(&values) != nil { // Its message may quote a password.
		return nil, nil, fmt.Errorf("line %d, %s: it must be a mapping, with a space after each colon", n.Line, what)
	}
	for key, value := range values { // An alias brings keys from elsewhere.
		lines[key] = cmp.Or(lines[key], value.Line)
	}
	return values, lines, nil
}

// newSection takes values, and lists of them. The list's items get commas between them.
func newSection(name string, line int, n *yaml.Node, errs *[]error) *section {
	values, lines, err := entriesOf(name, n)
	s := &section{name: name, line: line, lines: lines, options: map[string]string{}, errs: errs}
	if err != nil {
		*errs = append(*errs, err)
		s.errs = new([]error) // Its options would all be reported as missing.
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		var list []string
		var text string
		value := values[key]
		if value.Decode(&text) != nil && (value.Decode(&list) != nil || !strings.HasSuffix(key, ".schema.changes")) {
			s.failf(key, "a mirror does not support the option %s with a list or a mapping", key)
		} else {
			s.options[key] = text + strings.Join(list, ",")
		}
	}
	return s
}

// place names the line of a key, or that of the section if it lacks the key.
func (s *section) place(key string) string {
	if s.line == 0 {
		return s.name
	}
	return fmt.Sprintf("line %d, %s", cmp.Or(s.lines[key], s.line), s.name)
}

func (s *section) failf(key, format string, args ...any) {
	*s.errs = append(*s.errs, fmt.Errorf("%s: %w", s.place(key), fmt.Errorf(format, args...)))
}

// fail takes the error of a connector, which knows some keys without the prefix that they have in the file.
func (s *section) fail(err error) {
	mistake := new(option.Error)
	errors.As(err, &mistake)
	key := mistake.Key
	for _, prefix := range []string{"catalog.properties.", "table.properties."} {
		if s.lines[prefix+key] > 0 {
			key = prefix + key
		}
	}
	s.failf(cmp.Or(keysInFile[key], key), "%w", err)
}

// keysInFile has the options that a connector knows by another name.
var keysInFile = map[string]string{
	"catalog-type": "catalog.properties.type", "jdbc.properties.tinyInt1isBit": "treat-tinyint1-as-boolean.enabled",
}

func (s *section) take(key string) string {
	value := s.options[key]
	s.asked = append(s.asked, key)
	delete(s.options, key)
	return value
}

func (s *section) require(key string) string {
	value := s.take(key)
	if value == "" {
		s.failf(key, "the option %s is missing", key)
	}
	return value
}

// choice returns one of some values in lower case, by default the first.
func (s *section) choice(key string, values ...string) string {
	value := strings.ToLower(cmp.Or(s.take(key), values[0]))
	if !slices.Contains(values, value) {
		s.failf(key, "a mirror does not support %s: %s, only %s", key, clip.Text(value, 50), strings.Join(values, ", "))
	}
	return value
}

func (s *section) pattern(key, text string) pattern {
	p, err := parsePattern(text)
	if err != nil {
		s.failf(key, "the option %s: %w", key, err)
	}
	return p
}

// harmless has, by section, patterns for the options of Flink CDC that change no row. One with a value asks for what a
// mirror does anyway.
var harmless = map[string][]string{
	"pipeline": {"operator.uid.prefix", "schema.operator.uid", "schema-operator.rpc-timeout"},
	"source": {
		"connection.pool.size", "debezium.max.batch.size", "debezium.max.queue.size*", "debezium.poll.interval.ms",
		"debezium.snapshot.locking.mode", "include-comments.enabled", "table-id.include-database=false",
	},
	"sink": {
		"sink.compaction.*", "job.id.prefix", "sink.delivery-guarantee=at-least-once", "sink.delivery-guarantee=none",
		"sink.add-tableId-to-header-enabled=false", "debezium-json.include-schema.enabled=false",
	},
}

// enumerations are the options of connectors whose values Flink CDC takes in any case.
var enumerations = []string{"scan.startup.mode", "key.format", "value.format", "partition.strategy"}

// normalize removes the harmless options, and puts enumerations into lower case.
func (s *section) normalize() (warnings []string) {
	patterns := harmless[s.name]
	for _, key := range slices.Sorted(maps.Keys(s.options)) {
		value := strings.ToLower(s.options[key])
		matches := func(pattern string) bool {
			ok, _ := path.Match(pattern, key) // The patterns are constants.
			return ok
		}
		switch {
		case slices.Contains(enumerations, key):
			s.options[key] = value
		case slices.Contains(patterns, key+"="+value):
			delete(s.options, key)
		case slices.ContainsFunc(patterns, matches):
			delete(s.options, key)
			warnings = append(warnings, s.place(key)+": "+key+" has no effect on a mirror")
		}
	}
	return warnings
}

func (s *section) finish() {
	for _, key := range slices.Sorted(maps.Keys(s.options)) {
		s.failf(key, "a mirror does not support the option %s: %s", key, remedyFor(key, s.asked))
	}
}

func remedyFor(unknown string, known []string) string {
	near := clip.Nearest(unknown, known)
	if near == "" {
		return "remove it"
	}
	return "did you mean " + near + "?"
}
