package session

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/refillplan"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// maintained is a materialized table with its planned job.
type maintained struct {
	catalog.Definition
	settings map[string]string // of the job
	outline  exec.Outline
}

// storedTable plans the job of a definition as its workers do.
func storedTable(d *catalog.Definition) (m maintained, _ error) {
	spec := sqljob.Maintaining(d)
	j, err := JobAt(spec.Script, spec.Settings, 0)
	if err != nil {
		return m, fmt.Errorf("plan %s as it is stored: %w", d, err)
	}
	m.Definition, m.settings = *d, inForce(j.Settings)
	m.outline, err = j.Outline()
	return m, err
}

// replacing returns the change that makes m of a stored table. It compares plans, so the text does not count.
//
// The state is kept only if the rows stay the same. An upgrade could keep it for more edits, such as a new filter, but
// would leave the rows that the old query has computed.
func (m maintained) replacing(old *catalog.Table) (catalog.Change, error) {
	m.Project = old.Project
	change := catalog.Change{Action: catalog.Refill, Name: m.Name, To: &m.Definition}
	was, err := storedTable(m.withItsTopics(old.Definition))
	if err != nil {
		was, err = storedTable(&old.Definition)
	}
	switch {
	case err != nil:
		return change, err
	case was.key(allOptions) == m.key(allOptions) && maps.Equal(was.settings, m.settings):
		change.Action = catalog.Keep
	case m.hasRowsOf(was):
		change.Action = catalog.Migrate
	case old.Run.HasState(): // Otherwise its job may never have worked, and is replaced.
		if _, err := refillplan.New("trial", was.outline, m.outline); err != nil {
			return change, fmt.Errorf("%s cannot be refilled, so drop it and create it again: %w", old, err)
		}
	}
	return change, nil
}

// withItsTopics returns an earlier definition with the materialized inputs that m has, if both read and write the same
// columns. Whatever else those inputs have gained or lost then makes no difference between the plans.
func (m maintained) withItsTopics(old catalog.Definition) *catalog.Definition {
	if !slices.Equal(old.Columns, m.Columns) || !maps.EqualFunc(old.Job.Subscribes, m.Job.Subscribes, slices.Equal) {
		return &old
	}
	published := func(fact string) bool {
		var r catalog.Reference
		return json.Unmarshal([]byte(fact), &r) == nil && r.Published
	}
	old.Job.Facts = maps.Clone(old.Job.Facts)
	for key, fact := range m.Job.Facts {
		if sqljob.IsStoredFact(key) && published(fact) && published(old.Job.Facts[key]) {
			old.Job.Facts[key] = fact
		}
	}
	return &old
}

// hasRowsOf reports whether m would have computed the rows that an earlier definition has.
func (m maintained) hasRowsOf(was maintained) bool {
	compared := skipOptions
	if was.key(skipOptions) == was.key(rowOptions) { // Bad input has stopped the job, so no row depends on it.
		compared = rowOptions
	}
	return was.key(compared) == m.key(compared) && !conf.ChangesRows(was.settings, m.settings)
}

// optionScope says which options of its tables the key of a definition has. Each includes those before it.
type optionScope int

const (
	rowOptions  optionScope = iota // those on which the rows of valid input depend
	skipOptions                    // those that leave out bad or lost input
	allOptions
)

// key has the plan of the table, and some of its options.
func (m maintained) key(scope optionScope) string {
	withFree := scope == allOptions
	table := func(t *connect.Table, writing bool) *connect.Table {
		if withFree {
			return t
		}
		defined := *t
		defined.Options = map[string]string{"username": t.DatabaseUser()}
		for _, o := range t.Definition(writing, func(syntax.Pos) int { return 0 }) {
			defined.Options[o.Name] += o.Value
		}
		if !writing {
			maps.Copy(defined.Options, t.InputChoices(scope == skipOptions))
		}
		return &defined
	}
	sink := m.outline.Statements[0].Op.(physical.Sink)
	key := fmt.Appendf(nil, "%q %q %q %q", conf.DefiningSettings(m.settings), m.outline.Zone, sink.Table.EventTime,
		sink.Table.PartitionKeys)
	key = logical.AppendKey(key, table(sink.Table, true), nil)
	if letters := m.outline.DeadLetters; letters != nil && withFree {
		key = logical.AppendKey(key, letters.Table, nil)
	}
	parts, numbers := []any{sink.Plan}, map[any]int{sink.Plan: 0}
	number := func(part any) int {
		if _, known := numbers[part]; !known {
			numbers[part], parts = len(parts), append(parts, part)
		}
		return numbers[part]
	}
	for i := 0; i < len(parts); i++ {
		switch part := parts[i].(type) {
		case *logical.Node:
			key = logical.AppendKey(logical.AppendKey(key, part.Op, number), part.Inputs, number)
		case *logical.Source:
			source := *part
			if source.Table = table(part.Table, false); !withFree {
				source.Parallelism = 0
			}
			key = logical.AppendKey(key, source, number)
		}
	}
	return string(key)
}
