package change

import (
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/lineage"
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
	return v, nil
}

// DroppedFields returns a warning for each state of a running job that loses fields in the next version. It goes by the
// states that the two declare, and so needs no checkpoint.
func DroppedFields(running, next *graph.JobGraph) []string {
	var was []compat.Operator
	for _, op := range lineage.Of(running) {
		was = append(was, compat.Operator{
			ID: op.ID, UID: op.UID, Name: op.Name, Sections: op.Sections,
			MaxParallelism: running.Vertices[op.Vertex].MaxParallelism,
		})
	}
	return compat.Check(was, next).DroppedFields()
}
