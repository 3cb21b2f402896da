package refillplan

import (
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// statement is one of either version.
type statement struct {
	plan     *physical.Node
	key      string   // only equal statements share it
	sources  []string // the UIDs of its connectors
	target   connect.Place
	affected bool
}

// keepUnaffected lets the statements continue with their state that are the same in both versions, and share neither a
// source nor a target with one that is not. It returns the versions without them.
//
// A source cannot serve both kinds of statement: it would have to continue where the job has stopped, and also where
// the filling job has.
func (r *Refill) keepUnaffected(old, next exec.Outline) (_, _ exec.Outline) {
	if !sameSettings(old.Settings, next.Settings) {
		return old, next
	}
	numbers := numbering{ofKey: map[string]int{}, known: map[any]int{}}
	was, now := numbers.statements(old), numbers.statements(next)
	markAffected(was, now)
	if !slices.ContainsFunc(now, func(s *statement) bool { return s.affected }) {
		return old, next // the user wants all to be computed again, for example to repair the targets
	}
	for _, s := range now {
		if !s.affected {
			table := sinkOf(s.plan).Table.QualifiedName()
			r.Plan.KeptSources, r.Plan.KeptTargets = append(r.Plan.KeptSources, s.sources...), append(r.Plan.KeptTargets, table)
			r.Targets = append(r.Targets, Target{Table: table, Gets: "is not affected, and its statement keeps its state"})
		}
	}
	old.Statements, next.Statements = affectedPlans(was), affectedPlans(now)
	return old, next
}

func affectedPlans(all []*statement) (plans []*physical.Node) {
	for _, s := range all {
		if s.affected {
			plans = append(plans, s.plan)
		}
	}
	return plans
}

// sameSettings is false with dead letters, because their sink joins all statements.
func sameSettings(a, b exec.Settings) bool {
	plain := func(s exec.Settings) []any {
		all := []any{s.Zone.String(), s.Materialize}
		for _, o := range s.Script.Settings {
			all = append(all, o.Name, o.Value)
		}
		s.Zone = nil
		return append(all, s.Config)
	}
	return a.DeadLetters == nil && b.DeadLetters == nil && reflect.DeepEqual(plain(a), plain(b))
}

func markAffected(was, now []*statement) {
	all, versions := slices.Concat(was, now), map[string]int{}
	for _, s := range all {
		versions[s.key]++ // the key has the UID of the sink, so a version has it at most once
	}
	var affect func(s *statement)
	affect = func(s *statement) {
		s.affected = true
		reads := func(uid string) bool { return slices.Contains(s.sources, uid) }
		for _, other := range all {
			sameName := sinkOf(other.plan).Table.QualifiedName() == sinkOf(s.plan).Table.QualifiedName()
			if !other.affected && (sameName || other.target.MayBe(s.target) || slices.ContainsFunc(other.sources, reads)) {
				affect(other)
			}
		}
	}
	for _, s := range all {
		followsModel := predicts(sinkOf(s.plan).Plan, func(op logical.Predict) bool { return op.Model.Updates != nil })
		if !s.affected && (versions[s.key] == 1 || len(s.sources) == 0 || followsModel) {
			affect(s)
		}
	}
}

// numbering gives equal parts of the plans of both versions the same number.
type numbering struct {
	ofKey map[string]int
	known map[any]int // by *logical.Node or *logical.Source
}

func (n numbering) statements(o exec.Outline) (all []*statement) {
	for _, plan := range o.Statements {
		sink := sinkOf(plan)
		s := &statement{plan: plan, target: connect.PlaceOf(sink.Table)}
		for _, source := range sourcesOf(plan) {
			s.sources = append(s.sources, source.Group[0].UID)
		}
		t := sink.Table
		s.key = string(logical.AppendKey(nil, struct {
			UID                          string
			Plan                         *logical.Node
			Table                        *connect.Table
			Sources, Partitions, Omitted []string
			Static                       map[string]vector.Value
		}{sink.UID, sink.Plan, t, s.sources, t.PartitionKeys, t.Omitted, t.StaticPartition}, n.of))
		all = append(all, s)
	}
	return all
}

func (n numbering) of(part any) int {
	if number, ok := n.known[part]; ok {
		return number
	}
	var key []byte
	switch part := part.(type) {
	case *logical.Source:
		key = logical.AppendKey(key, *part, n.of)
	case *logical.Node:
		key = types.AppendKeyInts(logical.AppendKey(key, part.Op, n.of), len(part.Inputs))
		for _, in := range part.Inputs {
			key = types.AppendKeyInts(key, n.of(in))
		}
		for _, c := range part.Columns {
			key = c.Type.AppendKey(key)
		}
	}
	if _, ok := n.ofKey[string(key)]; !ok {
		n.ofKey[string(key)] = len(n.ofKey)
	}
	n.known[part] = n.ofKey[string(key)]
	return n.known[part]
}
