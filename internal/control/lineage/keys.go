package lineage

import (
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/keysample"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
)

// KeyChange is a finding about the keys, the aggregate, the event time or the input of an operator that there was.
type KeyChange struct {
	Operator
	keysample.Finding
	OfInput bool // it holds even if the operator has no state of its own
}

// KeyChanges lists the operators with keyed state whose keys are not known to be the same in a job, and those
// whose aggregate, event time or input was edited. SQL has its own rules for the latter.
func KeyChanges(was []Operator, job *graph.JobGraph) (changes []KeyChange) {
	now, isSQL := map[core.OperatorID]string{}, false
	describesSQL := func(s snapshot.Section) bool { return s.Name == sqlstate.Section }
	for _, op := range Of(job) {
		now[op.ID] = op.Traits
		isSQL = isSQL || slices.ContainsFunc(op.Sections, describesSQL)
	}
	for _, op := range was {
		traits, continues := now[op.ID]
		found := keysample.Compare(op.Traits, traits)
		if continues && found.Text != "" && op.HasKeyedState() {
			changes = append(changes, KeyChange{Operator: op, Finding: found})
		}
		found = keysample.CompareAggregates(op.Traits, traits)
		if found.Edited {
			changes = append(changes, KeyChange{Operator: op, Finding: found})
		}
		found = keysample.CompareInputs(op.Traits, traits)
		if found.Edited && !isSQL {
			changes = append(changes, KeyChange{Operator: op, Finding: found, OfInput: true})
		}
	}
	return changes
}

// HasKeyedState reports whether the operator has state or timers by key.
func (o Operator) HasKeyedState() bool {
	isKeyed := func(s snapshot.Section) bool { return s.Kind == snapshot.Keyed || s.Kind == snapshot.Disk }
	return slices.ContainsFunc(o.Sections, isKeyed)
}
