package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/lineage"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// Terms are those under which a job is to take over some state.
type Terms struct {
	Consent  bool // to dropping state
	Halts    bool // the job still runs, and will switch at a later checkpoint, which is aligned
	Rollback bool
}

// Verdict says what becomes of each state.
type Verdict struct {
	*compat.Report
	Refusal     error // why the job must not start, or nil
	UsesConsent bool  // it would be refused without
	// Warnings name the fields that are dropped, the key functions that were edited, and a drained savepoint.
	Warnings []string
}

// Judge compares a prepared job with a checkpoint, from which Terms.Halts removes the in-flight records.
func Judge(meta *pb.CheckpointMetadata, next *graph.JobGraph, t Terms) (v Verdict, err error) {
	if t.Halts {
		checkpoint.DropInFlight(meta)
	}
	if v.Report, err = checkpoint.Check(meta, next); err != nil {
		return v, err
	}
	if v.Refusal = checkpoint.Match(meta, next, t.Consent); v.Refusal == nil && t.Rollback {
		v.Refusal = v.Rereads()
	}
	v.UsesConsent = v.Refusal == nil && t.Consent && checkpoint.Match(meta, next, false) != nil
	v.Warnings = v.DroppedFields()
	for _, c := range lineage.KeyChanges(checkpoint.Operators(meta, next), next) {
		if c.Edited { // Most restores are of an unchanged program.
			v.Warnings = append(v.Warnings, keyWarning(c))
		}
	}
	drained := checkpoint.Kind(meta.GetKind()) == checkpoint.Drain
	if drained && slices.ContainsFunc(lineage.Of(next), lineage.Operator.HasKeyedState) {
		v.Warnings = append(v.Warnings, "the savepoint is of a stop with --drain, which has closed all windows and fired "+
			"all event-time timers: a further record of such a window starts it anew, and gives a second, partial result")
	}
	return v, nil
}

// NewTargets returns a warning for each table that a SQL job writes for the first time, from its restored positions.
func (v Verdict) NewTargets() (warnings []string) {
	for _, s := range v.States {
		if s.Name == sqlstate.WrittenRows && sqlstate.StartsEmpty(s.Details) {
			warnings = append(warnings, s.Operator+" was not written by the job of this snapshot, and gets only the "+
				"rows that are read from now on: if another job has written it, the rows between the positions of the "+
				"two are skipped or repeated, so resume that job from its own snapshot instead")
		}
	}
	return warnings
}

func keyWarning(c lineage.KeyChange) string {
	return fmt.Sprintf("operator %q: %s", cmp.Or(c.UID, c.Name), c.Text)
}

func checkDeclared(running, next *graph.JobGraph) *compat.Report {
	var was []compat.Operator
	for _, op := range lineage.Of(running) {
		was = append(was, compat.Operator{
			ID: op.ID, UID: op.UID, Name: op.Name, Sections: op.Sections,
			MaxParallelism: running.Vertices[op.Vertex].MaxParallelism,
		})
	}
	return compat.Check(was, next)
}

// Losses names the state of a running Go job that an upgrade with consent drops. An edit of SQL has its own report.
func Losses(running, next *graph.JobGraph) (losses []string) {
	report := checkDeclared(running, next)
	if report.Result != "" || report.Count(compat.Refused) > 0 {
		return nil
	}
	for _, s := range report.States {
		if s.Outcome == compat.Dropped {
			losses = append(losses, s.String())
		}
	}
	return losses
}

// Warnings names the states of a running job that lose fields in the next version, or may get other keys, and the
// topics that change. It goes by what the two declare, and so needs no checkpoint.
func Warnings(running, next *graph.JobGraph) []string {
	warnings := checkDeclared(running, next).DroppedFields()
	for _, c := range lineage.KeyChanges(lineage.Of(running), next) {
		warnings = append(warnings, keyWarning(c))
	}
	if running.Config.Checkpointing.Interval > 0 && next.Config.Checkpointing.Interval <= 0 {
		warnings = append(warnings, "the new version sets no checkpoint interval: unless the cluster has one, its sinks "+
			"commit only when it stops, and its topics fail the subscribers that need more than at-most-once delivery")
	}
	return append(warnings, renamedTopics(running, next)...)
}
