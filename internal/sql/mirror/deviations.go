package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// These warnings say where a file means something else than in Flink CDC.

const (
	shadowedWarning = "rule %d in transform does not apply to %s, because only the first that matches does, which is " +
		"rule %d: join their filters with OR"
	instantsWarning = "table %s fails if %s has a time outside of %s, which the target's type cannot hold: to store " +
		"local times instead, add CAST(%s AS TIMESTAMP(6)) AS %[4]s to a projection"
)

// deviations returns the warnings that need no server.
func (p *Pipeline) deviations() (all []string) {
	for i, t := range p.transforms {
		first := p.firstCovering(t)
		if first < i {
			all = append(all, fmt.Sprintf(shadowedWarning, i+1, "any table", first+1))
		}
		for _, text := range p.deviationsOf(&input{rule: t}) {
			all = append(all, fmt.Sprintf("rule %d in transform: %s", i+1, text))
		}
	}
	return all
}

// firstCovering returns the first rule that is known to match all tables of one, which may be that one.
func (p *Pipeline) firstCovering(t *transform) int {
	return slices.IndexFunc(p.transforms, func(earlier *transform) bool { return earlier.from.covers(t.from) })
}

// deviationsOf returns the warnings about the expressions of a rule. Some need the columns of a table.
func (p *Pipeline) deviationsOf(in *input) []string {
	r := review{Pipeline: p, visible: maps.Clone(in.visible)}
	neverNull := []string{"__schema_name__", "__table_name__"}
	for _, item := range in.rule.items {
		r.visit(item.Expr, asNull, neverNull)
	}
	maps.Copy(r.visible, in.columns)
	r.visit(in.rule.filter, asFalse, neverNull)
	return r.found
}

// TableWarnings returns those that Parse cannot give, because they depend on the tables of the source.
func (p *Pipeline) TableWarnings(ctx context.Context) ([]string, error) {
	if p.transforms == nil && p.routes == nil && !p.target.IsLog && !p.narrowsInstants() {
		return nil, nil
	}
	tables, err := p.source.List(ctx, p.selects)
	return append(p.tableWarnings(tables), p.hazards(tables)...), err
}

// tableWarnings names only the first table for which an expression differs.
func (p *Pipeline) tableWarnings(tables []*dblog.Definition) (all []string) {
	told := map[*transform][]string{}
	for _, t := range p.transforms {
		told[t] = p.deviationsOf(&input{rule: t})
	}
	for _, t := range tables {
		all = append(all, p.shadowed(t.Name)...)
		in, err := p.bind(t)
		if err != nil || t.Problem != "" { // The table is reported as left out.
			continue
		}
		for _, text := range p.deviationsOf(in) {
			if !slices.Contains(told[in.rule], text) {
				told[in.rule] = append(told[in.rule], text)
				rule := slices.Index(p.transforms, in.rule) + 1
				all = append(all, fmt.Sprintf("rule %d in transform, for %s: %s", rule, t.Name, text))
			}
		}
		instants := slices.DeleteFunc(in.names, func(name string) bool {
			return in.columns[name].Type.Kind != types.TimestampLTZ || !in.columns[name].Deterministic()
		})
		if len(instants) > 0 && p.narrowsInstants() {
			all = append(all,
				fmt.Sprintf(instantsWarning, t.Name, strings.Join(instants, " or "), p.target.Instants, instants[0]))
		}
	}
	return all
}

// narrowsInstants reports whether the source can have a TIMESTAMP_LTZ that the target cannot.
func (p *Pipeline) narrowsInstants() bool {
	return p.target.Instants != "" && p.sourceType != p.targetType
}

// shadowed warns of a rule with another pattern that could be meant for the rows which a table's filter rejects.
func (p *Pipeline) shadowed(table dblog.Name) (warnings []string) {
	first := -1
	for i, t := range p.transforms {
		switch {
		case p.match(t.from, table) == nil:
		case first < 0:
			first = i
		case p.transforms[first].filter != nil && p.firstCovering(t) == i:
			return []string{fmt.Sprintf(shadowedWarning, i+1, table, first+1)}
		}
	}
	return nil
}
