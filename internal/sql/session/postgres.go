package session

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/pgcatalog"
	"github.com/flink-go/flink-go/internal/sql/pgdialect"
	"github.com/flink-go/flink-go/internal/sql/pgtext"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// clientQuery plans a query of a PostgreSQL client in the dialect of its connection, with two exceptions. A
// subscription always has Flink's meaning. A query that Flink's dialect refuses has none, so it may have PostgreSQL's.
func (p *Plan) clientQuery(script Script) error {
	if script.Client.Postgres && !strings.EqualFold(p.settings[keyMode], "streaming") {
		err := p.inDialect(script, true, nil)
		if errors.Is(err, logical.ErrUnbounded) {
			return p.subscription(script)
		}
		streams := func() bool { return p.jobs > 0 && !p.Jobs()[0].planned.settings.Batch }
		if err == nil || p.inDialect(script, false, streams) == nil {
			return nil
		}
		return err
	}
	err := p.inDialect(script, false, nil)
	if err == nil {
		return nil
	}
	parsed := p.statements != nil && !errors.Is(err, binder.ErrNeedsPostgres)
	other := p.inDialect(script, true, nil)
	if other == nil || !parsed && p.statements != nil && !errors.Is(other, logical.ErrUnbounded) {
		return other
	}
	return err
}

func (p *Plan) subscription(script Script) error {
	err := p.inDialect(script, false, nil)
	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		return syntax.Errorf(mistake.Pos, "%w (a query of an unbounded table is in Flink's dialect)", mistake.Err)
	}
	return err
}

// inDialect is an attempt to plan the query. If it fails or does not suit, it leaves no action and no warning.
func (p *Plan) inDialect(script Script, postgres bool, suits func() bool) (err error) {
	var warnings []func()
	settings, source := p.settings, p.source
	p.warnAt = func(at syntax.Pos, text string) { warnings = append(warnings, func() { p.warn(at, text) }) }
	defer func() { p.settings, p.warnAt = settings, p.warn }()
	p.client = &pgdialect.Env{
		Client: script.Client, Schema: p.catalog.CurrentDatabase(),
		Outcome:   sqljob.ClientAnswer{Postgres: postgres, Parameters: make([]uint32, len(script.Parameters))},
		Relations: p.relations,
	}
	copy(p.client.Outcome.Parameters, script.Client.Parameters)
	if script.Client.Postgres && p.catalog.CurrentCatalog() == binder.ClusterCatalog {
		p.client.Schema = pgcatalog.Public
	}
	if postgres {
		p.settings = maps.Clone(settings)
		p.settings[keyMode], p.settings[conf.TableOverflow.Key], p.settings[conf.TableOnError.Key] = "batch", "error", "fail"
		delete(p.settings, conf.TableDeadLetterTable.Key)
		p.source = &syntax.Source{Name: source.Name, Text: string(script.Text), Postgres: true}
		for _, given := range script.Parameters {
			_ = p.source.AddParameter("", given.Value) // Only a type can be wrong.
		}
	}
	err = p.planSource()
	if mistake, ok := errors.AsType[*syntax.Error](err); ok && p.statements == nil && sqlerr.State(err) == "" {
		mistake.Err = pgtext.Errorf("42601", "%w", mistake.Err)
	}
	if err != nil || suits != nil && !suits() {
		p.actions, p.jobs, p.source = nil, 0, source
		return cmp.Or(err, errors.ErrUnsupported)
	}
	for _, warn := range warnings {
		warn()
	}
	return nil
}

// clientEnv returns the binder's Client, or nil.
func (p *planner) clientEnv(s exec.Settings) *pgdialect.Env {
	if p.client != nil && p.client.Outcome.Postgres {
		p.client.Settings = s.Settings
		p.client.QueryStart = p.queryStart()
	}
	return p.client
}

// relations lists what the session can read. The list is a fact, because the workers of a job have no catalog.
func (p *planner) relations() (all []*pgcatalog.Relation) {
	text, _ := p.fact("relations", func() (string, error) {
		names, _ := p.catalog.Objects(nil, false) // The current database exists.
		if p.liveTopics != nil {
			topics, _ := p.liveTopics() // The gateway has them in the facts, unless they are tables of their name.
			names = slices.Concat(names, topics, p.store.list(func(t *catalog.Table) bool { return t.Topic == t.Name }))
		}
		quiet := *p
		quiet.client, quiet.budget, quiet.liveTopics, quiet.warnAt = nil, nil, nil, func(syntax.Pos, string) {}
		settings, _ := p.parseSettings() // Planning has checked them.
		settings.Batch = false
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			all = append(all, quiet.binder(settings).Relation(name))
		}
		text, err := json.Marshal(all)
		return string(text), err
	})
	if all == nil {
		_ = json.Unmarshal([]byte(text), &all) // These are plain values.
	}
	return all
}

// evaluate returns the packed rows of a plan that reads no table.
func evaluate(s exec.Settings, n *logical.Node) (rows []string, err error) {
	const memory = 32 << 20
	var query *exec.Inline
	if exec.ReadsOnlySnapshots(n) {
		query = exec.PlanInline(s, physical.Output{Plan: n, Table: &connect.Table{Name: "result"}, Sink: new(connect.Sink)})
	}
	if query == nil || query.Topics != nil {
		return nil, pgtext.Errorf("0A000", "WITH RECURSIVE can read only constants and PostgreSQL's catalog")
	}
	size := 0
	err = query.Run(context.Background(), exec.InlineHost{Memory: memory, Write: func(b *vector.Batch) error {
		for i := range b.Len {
			rows = append(rows, string(b.PackRow(nil, i)))
			if size += len(rows[len(rows)-1]); size > memory {
				return exec.ErrMemory
			}
		}
		return nil
	}})
	return rows, err
}
