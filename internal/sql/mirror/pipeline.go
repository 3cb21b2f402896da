package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
)

// Pipeline is a file whose options were checked.
type Pipeline struct {
	Name string
	// Warnings are about options that have no effect, or another one than in Flink CDC.
	Warnings []string

	sourceType       string
	targetType       string
	source           mirrortable.Source
	target           *mirrortable.Target
	spared           []*connect.Captured
	origin           string // the address of the source
	place            string // a digest of that of the target
	replacesRows     bool   // of tables that it has not written
	tables, excluded pattern
	stringColumns    pattern
	routes           []route
	firstRoute       bool
	transforms       []*transform
	behavior         string
	follows          map[string]bool // the kinds of schema change that are passed on
	settings         expr.Settings
	hasZone          bool // the file sets it
}

// The kinds of schema change.
const (
	addColumn     = "add.column"
	alterType     = "alter.column.type"
	createTable   = "create.table"
	dropColumn    = "drop.column"
	dropTable     = "drop.table"
	renameColumn  = "rename.column"
	truncateTable = "truncate.table"
)

var allChanges = []string{addColumn, alterType, createTable, dropColumn, dropTable, renameColumn, truncateTable}

// Parse checks a file. It asks no server.
func Parse(text []byte) (*Pipeline, error) {
	slips := findSlips(text, textSlips)
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, errors.Join(slices.Concat(findSlips(text, syntaxSlips), slips, []error{err})...)
	}
	if document.Content != nil {
		document = *document.Content[0]
	}
	p, err := readFile(&document)
	if err != nil {
		return nil, errors.Join(append(slips, err)...)
	}
	for _, slip := range slips {
		p.Warnings = append(p.Warnings, slip.Error())
	}
	return p, nil
}

func readFile(root *yaml.Node) (*Pipeline, error) {
	file, lines, err := entriesOf("the file", root)
	if err != nil {
		return nil, err
	}
	p := new(Pipeline)
	var errs []error
	one := func(name string) *section {
		n := file[name]
		delete(file, name)
		s := newSection(name, lines[name], &n, &errs)
		p.Warnings = append(p.Warnings, s.normalize()...)
		return s
	}
	list := func(name string) (all []*section) {
		n := file[name]
		if delete(file, name); n.Kind != yaml.SequenceNode && n.ShortTag() != "!!null" {
			errs = append(errs, fmt.Errorf("line %d: %s must be a list of rules", lines[name], name))
			return nil
		}
		for _, item := range n.Content {
			all = append(all, newSection(name, item.Line, item, &errs))
		}
		return all
	}
	source, sink := one("source"), one("sink")
	p.readPipeline(one("pipeline"))
	p.readChanges(source, sink)
	p.readEnds(source, sink)
	for _, s := range list("route") {
		p.routes = append(p.routes, readRoute(s))
	}
	for _, s := range list("transform") {
		p.transforms = append(p.transforms, readTransform(s))
	}
	for _, name := range slices.Sorted(maps.Keys(file)) {
		remedy := remedyFor(name, []string{"source", "sink", "pipeline", "route", "transform"})
		errs = append(errs, fmt.Errorf("line %d: a mirror does not support the section %s: %s", lines[name], name, remedy))
	}
	p.Warnings = append(p.Warnings, p.deviations()...)
	return p, errors.Join(errs...)
}

func (p *Pipeline) readPipeline(s *section) {
	p.Name = cmp.Or(s.take("name"), "Mirror")
	p.behavior = s.choice("schema.change.behavior", "lenient", "evolve", "try_evolve", "ignore", "exception")
	p.firstRoute = s.choice("route-mode", "all_match", "first_match") == "first_match"
	s.choice("execution.runtime-mode", "streaming")
	if n, err := strconv.Atoi(cmp.Or(s.take("parallelism"), "1")); err != nil || n < 1 {
		s.failf("parallelism", "the option parallelism must be a positive number")
	} else if n > 1 {
		p.Warnings = append(p.Warnings, "parallelism has no effect: one task writes all tables, with all its cores")
	}
	p.hasZone = s.options["local-time-zone"] != ""
	zone := cmp.Or(s.take("local-time-zone"), "UTC")
	p.settings = expr.Settings{Zone: time.UTC, FailOnOverflow: true}
	if t, err := time.Parse("-07:00", strings.TrimPrefix(strings.TrimPrefix(zone, "GMT"), "UTC")); err == nil {
		_, offset := t.Zone()
		p.settings.Zone = time.FixedZone(zone, offset)
	} else if p.settings.Zone, err = time.LoadLocation(zone); err != nil {
		s.failf("local-time-zone", "the option local-time-zone must be a zone such as UTC or Asia/Shanghai")
	}
	s.finish()
}

func (p *Pipeline) readChanges(source, sink *section) {
	if source.choice("schema-change.enabled", "true", "false") == "false" {
		p.behavior = "ignore"
	}
	kinds := func(key string) (all []string) {
		for _, word := range splitList(sink.take(key), ",") {
			found := slices.DeleteFunc(slices.Clone(allChanges), func(kind string) bool {
				return !strings.Contains("."+kind+".", "."+word+".")
			})
			if all = append(all, found...); len(found) == 0 {
				sink.failf(key, "the option %s has %s, which is no part of %s", key, word,
					strings.Join(allChanges, ", "))
			}
		}
		return all
	}
	_, excludes := sink.options["exclude.schema.changes"]
	included, excluded := kinds("include.schema.changes"), kinds("exclude.schema.changes")
	if p.behavior == "lenient" && !excludes {
		excluded = []string{dropTable, truncateTable}
	}
	p.follows = map[string]bool{}
	for _, kind := range allChanges {
		wanted := kind == createTable || p.behavior != "ignore" && (included == nil || slices.Contains(included, kind))
		p.follows[kind] = wanted && !slices.Contains(excluded, kind)
	}
	for _, kind := range []string{dropTable, truncateTable} {
		if p.behavior == "lenient" && p.follows[kind] && !slices.Contains(included, kind) {
			p.Warnings = append(p.Warnings, "exclude.schema.changes replaces the default list of lenient, so "+kind+
				" deletes the target's rows: add it to the list to keep them")
		}
	}
}

func (p *Pipeline) readEnds(source, sink *section) {
	p.tables = source.pattern("tables", source.require("tables"))
	p.excluded = source.pattern("tables.exclude", source.take("tables.exclude"))
	p.stringColumns = source.pattern("string-columns", source.take("string-columns"))
	p.replacesRows = sink.choice("existing-rows", "keep", "replace") == "replace"
	source.choice("scan.newly-added-table.enabled", "true")
	source.choice("scan.binlog.newly-added-table.enabled", "true")
	kind := func(s *section, known []string) string {
		s.take("name") // It only describes.
		for _, key := range slices.Sorted(maps.Keys(s.options)) {
			if value := s.options[key]; conf.IsSecret(key) && value != "" && !strings.Contains(value, "${") {
				p.Warnings = append(p.Warnings, "a cluster stores "+key+" unencrypted: write ${env:NAME} or ${file:/path}")
			}
		}
		if slices.Sort(known); s.options["type"] == "" {
			return s.require("type")
		}
		return s.choice("type", known...)
	}
	var err error
	p.sourceType = kind(source, slices.Collect(maps.Keys(mirrortable.Sources)))
	p.origin = "//" + source.options["hostname"] + ":" + source.options["port"]
	if open := mirrortable.Sources[p.sourceType]; open != nil {
		p.source, err = open(&connect.Table{Options: source.options, Zone: p.settings.Zone}, p.tables.database)
		if err != nil {
			source.fail(err)
			return
		}
		p.Warnings = append(p.Warnings, p.source.Warnings()...)
		p.spared = []*connect.Captured{{
			Source:  p.source.Connector(),
			Selects: func(schema, table string) bool { return p.selects(dblog.Name{Schema: schema, Table: table}) },
			Remedy: "correct the url of sink, add a route to a sink-table that the option tables does not match, " +
				"or remove what leads from the target to the source",
		}}
	}
	p.targetType = kind(sink, slices.Collect(maps.Keys(mirrortable.Targets)))
	open := mirrortable.Targets[p.targetType]
	if open != nil {
		if p.target, err = open(sink.options); err == nil {
			err = p.tryTarget()
		}
		if err != nil {
			sink.fail(err)
		}
	}
}

func splitList(text, separator string) (items []string) {
	for item := range strings.SplitSeq(text, separator) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

func (p *Pipeline) selects(n dblog.Name) bool {
	return p.match(p.tables, n) != nil && p.match(p.excluded, n) == nil
}
