// Package joined makes the checkpoint from which a refill starts the new version, out of one of the halted job and one
// of the filling job. It has no state of its own.
package joined

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/refill"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// Refill is the two graphs of a job, with the plan that leads from one to the other.
type Refill struct {
	*refill.Plan
	Old, Next *graph.JobGraph
}

// Blank returns a checkpoint without state, which takes the place of that of a job that has none.
func Blank(filled *checkpoint.Metadata) *checkpoint.Metadata {
	blank := *filled
	blank.CheckpointMetadata = proto.CloneOf(filled.CheckpointMetadata)
	blank.Checkpoint, blank.Vertices, blank.Coordinators = 1, nil, nil
	return &blank
}

func isInFlight(s *pb.StateSection) bool { return s.GetKind() == string(snapshot.Channel) }

// sinkOf returns the UID of an operator, or that of the sink for which it commits.
func sinkOf(ref *pb.OperatorRef) string {
	return strings.TrimPrefix(ref.GetUid(), function.CommitterPrefix)
}

// Join returns the checkpoint. It combines the state of the filling job with that of the halted job's sinks and kept
// statements, and refers to the files of both.
func (r Refill) Join(halted, filled *checkpoint.Metadata) *pb.CheckpointMetadata {
	refs := map[string]*pb.OperatorRef{} // by UID
	for _, v := range r.Next.Vertices {
		for _, op := range v.Operators {
			refs[op.UID] = &pb.OperatorRef{Id: op.ID.Bytes(), Uid: op.UID, Name: op.Name}
		}
	}
	joined := proto.CloneOf(halted.CheckpointMetadata)
	old := r.kept(r.Old).leaveIn(joined)
	joined.Full, joined.Kind = false, filled.GetKind()
	for _, v := range joined.GetVertices() {
		keepOnly(v, halted.URL, func(ref *pb.OperatorRef) *pb.OperatorRef { return ref })
	}
	fresh := r.kept(r.Next).leaveIn(proto.CloneOf(filled.CheckpointMetadata))
	targets := r.targetReaders()
	for _, v := range fresh.GetVertices() {
		// The targets are read again, now that the job no longer writes them.
		if targets[string(v.GetOperators()[0].GetId())] {
			continue
		}
		// A sink that has never been opened must not look restored.
		keepOnly(v, filled.URL, func(ref *pb.OperatorRef) *pb.OperatorRef {
			if _, isSink := r.Targets[sinkOf(ref)]; isSink {
				return nil
			}
			return ref
		})
		joined.Vertices = append(joined.Vertices, v)
	}
	for _, c := range fresh.GetCoordinators() {
		if !targets[string(c.GetOperator())] {
			joined.Coordinators = append(joined.Coordinators, c)
		}
	}
	for _, v := range old.GetVertices() {
		carried := map[*pb.OperatorRef]*pb.OperatorRef{}
		for _, ref := range v.GetOperators() {
			if uid := ref.GetUid(); slices.Contains(r.Carried, sinkOf(ref)) && refs[uid] != nil {
				carried[ref] = refs[uid]
				if t := r.Targets[uid]; t.Kind == refill.Topic && !t.OtherKey {
					carried[v.GetOperators()[0]] = refs[r.UID(refill.Present, uid)]
				}
			}
		}
		if len(carried) == 0 || !runs(v) {
			continue
		}
		for _, t := range v.GetSubtasks() {
			for _, s := range t.GetSections() {
				// Of the chain's first operator, keep only the keyed rows, not their schema or its input state.
				ofTask := s.GetKind() == string(snapshot.Raw) && strings.HasPrefix(s.GetName(), "task/")
				keyed := s.GetKind() == string(snapshot.Keyed) || s.GetKind() == string(snapshot.Disk)
				if ofTask || isInFlight(s) || bytes.Equal(s.GetOperator(), v.GetOperators()[0].GetId()) &&
					!slices.Contains(r.Carried, sinkOf(v.GetOperators()[0])) && !keyed {
					s.Operator = nil
				}
			}
		}
		keepOnly(v, halted.URL, func(ref *pb.OperatorRef) *pb.OperatorRef { return carried[ref] })
		joined.Vertices = append(joined.Vertices, v)
	}
	return joined
}

// targetReaders returns the vertices that bring the rows of the targets to the gates, by the IDs of their first
// operators. Without chaining there are several for each target.
func (r Refill) targetReaders() map[string]bool {
	heads, reads := map[string]bool{}, map[core.VertexID]bool{}
	for _, v := range r.Next.Vertices {
		if refill.KindOf(v.Operators[0].UID) == refill.Present || len(v.Inputs) == 1 && reads[v.Inputs[0].Source] {
			heads[string(v.Operators[0].ID.Bytes())], reads[v.ID] = true, true
		}
	}
	return heads
}

// keepOnly reassigns each operator's state to the operator that as returns, and makes file references absolute.
// Sections are numbered by position, so those for which as returns nil move to a placeholder operator.
func keepOnly(v *pb.VertexSnapshot, folder string, as func(*pb.OperatorRef) *pb.OperatorRef) {
	placeholder := &pb.OperatorRef{Name: "dropped"}
	placeholder.Id = core.HashOperatorID("dropped", folder, string(v.GetVertex())).Bytes()
	newOwners, operators := map[string][]byte{}, []*pb.OperatorRef{}
	for _, ref := range v.GetOperators() {
		if owner := as(ref); owner != nil {
			newOwners[string(ref.GetId())], operators = owner.GetId(), append(operators, owner)
		}
	}
	v.Operators = append(operators, placeholder)
	for _, t := range v.GetSubtasks() {
		t.Accumulators = nil
		for i, s := range t.GetSections() {
			if s.Operator = newOwners[string(s.GetOperator())]; s.Operator == nil {
				s.Operator, s.Name, s.Meta = placeholder.GetId(), fmt.Sprint("dropped ", i), nil
				if isInFlight(s) { // No task must look for its channel.
					s.Kind = string(snapshot.Raw)
				}
			}
		}
		for _, f := range append(slices.Clone(t.GetShared()), t.GetFile()) {
			if f.GetPath() != "" && !strings.Contains(f.GetPath(), ":/") {
				f.Path = checkpoint.Below(folder, f.GetPath())
			}
		}
	}
}

// runs tells whether some subtask of a vertex had not finished.
func runs(v *pb.VertexSnapshot) bool {
	return slices.ContainsFunc(v.GetSubtasks(), func(t *pb.TaskSnapshot) bool { return !t.GetFinished() })
}
