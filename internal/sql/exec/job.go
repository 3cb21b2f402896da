// Package exec turns physical plans into job graphs: it opens the connectors, and connects the operators of packages
// streaming and batch. All choices are those of the plan.
package exec

import (
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/ml/scoring"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Settings are those of the session that affect a job.
type Settings struct {
	streaming.Config
	Materialize physical.Materialize
	Script      identity.Script
	AdHoc       bool         // the rows go to a client
	Connectors  Connectors   // nil unless a test replaces them
	DeadLetters *DeadLetters // nil, or where failed rows go
	Refill      *refill.Plan // nil unless the job begins with a refill
}

// Connectors takes the place of the connectors of a job, in tests. It is called while the job is built.
type Connectors interface {
	// Source returns a source of some stored columns of a table. For the one row of VALUES, the table is nil.
	Source(uid string, table *logical.Source, columns []int) stream.Source[vector.Batch]
	Sink(uid string, table *connect.Table, changes connect.Changes) stream.Sink[vector.Batch]
	Lookup(table *connect.Table, key []int) *connect.Lookup
}

// planning returns the settings for the plan of a job with some configuration. EXPLAIN and execution both use them.
func (s Settings) planning(job *graph.JobConfig) physical.Settings {
	unaligned := job.Checkpointing.Unaligned
	if s.Refill != nil {
		s.Script.Verdicts = s.Refill.Verdicts
	}
	return physical.Settings{
		Config: s.Config, Materialize: s.Materialize, AdHoc: s.AdHoc, Script: s.Script,
		Checkpoints: job.Checkpointing.Interval > 0, Unaligned: unaligned != nil && *unaligned,
		Lookup: func(t *connect.Table, key []int) (*connect.Lookup, error) {
			table, err := connect.OpenLookup(t, key)
			if err == nil && s.Connectors != nil {
				table = s.Connectors.Lookup(t, key)
			}
			return table, err
		},
	}
}

// sizedFor gives a large plan small batches, because each of its columns and operations holds a value for each row.
func (s Settings) sizedFor(outputs ...physical.Output) Settings {
	const maxValues, minRows = 1 << 24, 8
	size := 1
	for _, o := range outputs {
		size += logical.Size(o.Plan, maxValues, false)
	}
	s.BatchRows = min(s.BatchRows, max(maxValues/size, minRows))
	return s
}

// Explain shows the plan that Build would run in a job with some configuration, and how it would use model files.
func Explain(job *graph.JobConfig, s Settings, outputs []physical.Output) (string, error) {
	var models strings.Builder
	planning, shown := s.planning(job), map[*connect.Model]bool{}
	planning.Model = func(m *connect.OpenedModel) *scoring.Model {
		if !shown[m.Definition] {
			shown[m.Definition] = true
			if summary := scoring.Summary(&m.Model); summary != "" {
				fmt.Fprintf(&models, "Model %s: %s\n", m.Definition.Name, summary)
			}
		}
		return &scoring.Model{Model: &m.Model}
	}
	sinks, err := physical.Plan(planning, new(identity.UIDs), outputs)
	if s.AdHoc { // its sink is the client
		sinks = sinks[0].Inputs
	}
	return physical.Explain(sinks...) + models.String(), err
}

// Build adds the operators of a job to env.
func Build(env *stream.Env, s Settings, outputs []physical.Output) {
	(*plan.Plan)(env).Generated = true
	new(Job).Write(env, s, outputs)
}

// Job adds several statements to one stream.Env, with distinct UIDs. Its zero value is ready for use.
type Job struct{ uids identity.UIDs }

// Write adds a statement.
func (j *Job) Write(env *stream.Env, s Settings, outputs []physical.Output) {
	b := newBuilder(env, s.sizedFor(outputs...), &j.uids)
	for _, o := range outputs {
		if logical.HasLooseTies(o.Plan) {
			b.plan().Warn(sqlstate.LooseTiesWarning)
		}
		b.inEpochs = b.inEpochs || o.Sink.Snapshots != nil && o.Sink.Snapshots.InEpochs
		if o.Sink.Snapshots != nil && (s.Constraints.DropNulls || s.Constraints.FitLengths) {
			o.Sink.Snapshots.RefuseReads("its publisher drops or changes rows that violate a constraint: do that in " +
				"its query, and unset table.exec.sink.not-null-enforcer and table.exec.sink.type-length-enforcer")
		}
	}
	if s.Refill != nil {
		outputs, b.requests = gatesServe(s.Refill, outputs)
	}
	sinks, err := physical.Plan(b.planning, &j.uids, outputs)
	if err != nil {
		b.plan().Fault("%v", err)
		return
	}
	b.matched = snapshotTopics(sinks...)
	for _, sink := range sinks {
		b.warnOfSink(sink.Op.(physical.Sink))
		b.node(sink)
	}
	b.writeDeadLetters()
}

func (b *builder) warnOfSink(sink physical.Sink) {
	if result := sink.Statement.Result; result.Unordered {
		b.plan().Warn(result.Title + ": " + sqlstate.UnorderedWarning)
	}
	if sink.Table.Traits().PublishesLate && !b.planning.Checkpoints && sink.Endless() {
		b.plan().Warn(fmt.Sprintf("without checkpoints, table %s shows rows only when a file has reached its size or "+
			"age, and a cancel loses the others: set execution.checkpointing.interval, unless the cluster has it",
			sink.Table.QualifiedName()))
	}
}

// Stream adds a query, and returns its rows as records. A column after those of the fields is their event time.
func (j *Job) Stream(env *stream.Env, s Settings, o physical.Output, r streaming.Records) (*plan.Stream, error) {
	b := newBuilder(env, s.sizedFor(o), &j.uids)
	changes, err := physical.PlanChanges(b.planning, &j.uids, o)
	if err != nil {
		return nil, err
	}
	b.matched = snapshotTopics(changes)
	records := b.each(b.node(changes), streaming.ToRecords(o.Plan, o.Table, o.Sink.Changes == connect.Upsert, r))
	b.writeDeadLetters()
	return merged(records), nil
}
