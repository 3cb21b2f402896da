package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// maxErrors limits how many problems Match reports at once.
const maxErrors = 20

const notInQuery = "it has state of %s, which the query no longer has: if that is meant, allow it with " +
	"--allowNonRestoredState"

// Match checks whether job can restore from a checkpoint, and returns all problems in one error of kind Invalid. Each
// stateful operator must be in the job, unless allowNonRestored. Keyed state needs its original max parallelism and, if
// it is in a backend's native files, that backend; if the program chooses no backend, only the TaskManagers can check
// this. State schemas are compared as far as operators declare them; see Check.
func Match(meta *pb.CheckpointMetadata, job *graph.JobGraph, allowNonRestored bool) error {
	vertices := map[core.OperatorID]*graph.JobVertex{}
	for i := range job.Vertices {
		for _, op := range job.Vertices[i].Operators {
			vertices[op.ID] = &job.Vertices[i]
		}
	}
	var faults []error
	regrouped := map[string]bool{} // IDs of the operators whose max parallelism has changed
	fault := func(format string, args ...any) {
		if len(faults) < maxErrors {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	states, dropped, err := stateErrors(meta, job, allowNonRestored)
	if err != nil {
		return err
	}
	isRefused := func(s compat.State) bool { return s.Outcome == compat.Refused }
	if !allowNonRestored && !isSQL(job) && slices.ContainsFunc(states, isRefused) {
		return Match(meta, job, true) // Consent would not help, so no fault may advise it.
	}
	lacksInput := false // Then the operators behind it that have no UID are not found either.
	for _, v := range meta.GetVertices() {
		keyed := stateOf(v)
		for _, ref := range v.GetOperators() {
			id, err := core.OperatorIDFromBytes(ref.GetId())
			if err != nil {
				return core.E("restore job", core.Invalid, job.ID.String(), err)
			}
			isKeyed, stateful := keyed[id]
			if !stateful {
				continue
			}
			target := vertices[id]
			switch {
			case target == nil && !allowNonRestored && dropped[id.String()] && isSQL(job):
				fault(notInQuery, operatorName(ref))
			case target == nil && !allowNonRestored && dropped[id.String()] && ref.GetUid() == "" && lacksInput:
				fault("it has state of operator %s, which the job does not have; without a uid it is found by its "+
					"input, so restore the input's name first, or lose this state too", operatorName(ref))
			case target == nil && !allowNonRestored && dropped[id.String()] && ref.GetUid() == "":
				fault("it has state of operator %s, which the job does not have; first upgrade to a program that only "+
					"gives it a uid, or allow state that is not restored (--allowNonRestoredState)", operatorName(ref))
			case target == nil && !allowNonRestored && dropped[id.String()] && serviceOf(ref) != "":
				lacksInput = lacksInput || strings.HasPrefix(ref.GetUid(), "input:")
				fault("it has state of %s (uid %q), which the job does not have; use that name again, with the same "+
					"kind of input or view, because no other operator can take over its state. Or lose this part of "+
					"the state with --allowNonRestoredState",
					serviceOf(ref), ref.GetUid())
			case target == nil && !allowNonRestored && dropped[id.String()]:
				fault("it has state of operator %s, which the job does not have; give an operator of the job that uid, or allow state that is not restored (--allowNonRestoredState)", operatorName(ref))
			case target != nil && isKeyed && target.MaxParallelism != int(v.GetMaxParallelism()):
				regrouped[id.String()] = true
				fault("operator %s had max parallelism %d and now has %d, which keyed state cannot change: set it to %d",
					operatorName(ref), v.GetMaxParallelism(), target.MaxParallelism, v.GetMaxParallelism())
			case target != nil && job.Config.StateBackend == "hashmap" && onDisk(v, id):
				fault("the state of operator %s is in files of the state backend pebble: restore it with "+
					"state.backend.type=pebble, or from a savepoint in canonical form, which every backend reads",
					operatorName(ref))
			}
		}
	}
	matchRefill(meta, job, allowNonRestored, fault)
	if err := matchInputs(meta, job, fault); err != nil {
		return core.E("restore job", core.Invalid, job.ID.String(), err)
	}
	for _, s := range meta.GetCoordinators() {
		id, err := core.OperatorIDFromBytes(s.GetOperator())
		if err != nil {
			return core.E("restore job", core.Invalid, job.ID.String(), err)
		}
		switch lost := len(s.GetState()) > 0 && vertices[id] == nil && !allowNonRestored && !isStateful(meta, id); {
		case ofRefill(meta, id):
		case lost && isSQL(job):
			fault(notInQuery, sourceName(meta, id))
		case lost:
			fault("it has the splits of source %s, which the job does not have; give a source of the job its uid, or allow state that is not restored (--allowNonRestoredState)", sourceName(meta, id))
		}
	}
	for _, s := range states {
		switch {
		case regrouped[s.ID]:
		case s.Outcome == compat.Dropped && s.Kind == "timers" && !isSQL(job):
			fault("%v: the operator no longer handles them; keep its method OnTimer or OnProcessingTimer, or allow "+
				"state that is not restored (--allowNonRestoredState)", s)
		case s.Outcome == compat.Dropped:
			fault("%v: the job does not declare it any more; declare it, or allow state that is not restored (--allowNonRestoredState)", s)
		case s.Outcome == compat.Empty:
			fault("%v: if that is meant, allow it with --allowNonRestoredState", s)
		case s.NeedsConsent:
			fault("%v; to go ahead as it is, allow it with --allowNonRestoredState", s)
		default:
			fault("%v", s)
		}
	}
	if len(faults) == 0 {
		return nil
	}
	return core.E("restore job", core.Invalid, job.ID.String(), errors.Join(faults...))
}

// isSQL reports whether a job has operators of SQL, which cannot be given a UID.
func isSQL(job *graph.JobGraph) bool {
	for _, v := range job.Vertices {
		for _, op := range v.Operators {
			if slices.ContainsFunc(op.States, func(s graph.State) bool { return s.Name == sqlstate.Section }) {
				return true
			}
		}
	}
	return false
}

// DropInFlight removes the in-flight records from metadata, so that Match judges it like an aligned checkpoint.
func DropInFlight(meta *pb.CheckpointMetadata) {
	for _, v := range meta.GetVertices() {
		for _, t := range v.GetSubtasks() {
			t.Sections = slices.DeleteFunc(t.Sections, func(s *pb.StateSection) bool {
				return s.GetKind() == string(snapshot.Channel)
			})
		}
	}
}

// matchInputs finds problems that tasks would hit on restore. If only some subtasks of a vertex had finished or reached
// the end of their input, the vertex can be neither rescaled nor chained with other operators.
func matchInputs(meta *pb.CheckpointMetadata, job *graph.JobGraph, fault func(format string, args ...any)) error {
	was := map[core.OperatorID]*pb.VertexSnapshot{}
	for _, v := range meta.GetVertices() {
		for _, ref := range v.GetOperators() {
			id, err := core.OperatorIDFromBytes(ref.GetId())
			if err != nil {
				return err
			}
			was[id] = v
		}
	}
	fed := Fed(meta, job)
	for i := range job.Vertices {
		v := &job.Vertices[i]
		if len(v.Operators) == 0 {
			continue
		}
		if old := was[v.Operators[0].ID]; old != nil && len(old.GetSubtasks()) != v.Parallelism {
			ended, of, err := inputsEnded(old, v.Operators[0].ID)
			if err != nil {
				return err
			}
			if ended > 0 && ended < of {
				fault("the input of %d of %d subtasks of %q had ended, which cannot be shared out: give it the parallelism that it had, %d, or take a checkpoint earlier or later",
					ended, of, v.Name, len(old.GetSubtasks()))
			}
		}
		if done, other := mixedFinished(v, was, fed[v.ID]); done != "" {
			fault("operator %q had finished, and operator %q had not: they cannot be chained, as they are now", done, other)
		}
	}
	return nil
}

// inputsEnded counts the unfinished subtasks (of), and those among them whose input had ended.
func inputsEnded(v *pb.VertexSnapshot, head core.OperatorID) (ended, of int, err error) {
	for _, t := range v.GetSubtasks() {
		if t.GetFinished() {
			continue
		}
		of++
		for _, s := range t.GetSections() {
			if s.GetKind() != string(snapshot.Raw) || s.GetName() != snapshot.Input || string(s.GetOperator()) != string(head.Bytes()) {
				continue
			}
			over, err := snapshot.InputEnded(snapshot.Section{Kind: snapshot.Raw, Name: snapshot.Input, Meta: s.GetMeta()})
			if err != nil {
				return 0, 0, err
			}
			if over {
				ended++
			}
		}
	}
	return ended, of, nil
}

// mixedFinished names two chained operators of which only the first had finished in some subtask.
func mixedFinished(v *graph.JobVertex, was map[core.OperatorID]*pb.VertexSnapshot, fed []bool) (done, other string) {
	for subtask := range v.Parallelism {
		done, other = "", ""
		for i, op := range v.Operators {
			switch old := was[op.ID]; {
			case old != nil && hadFinished(old, subtask, v.Parallelism, fed[subtask]):
				done = op.Name
			case old != nil || i == 0 && (v.Source || fed[subtask]): // A new head matters only if it gets input.
				other = op.Name
			}
		}
		if done != "" && other != "" {
			return done, other
		}
	}
	return "", ""
}

// hadFinished reports whether a subtask is restored as finished. Either all subtasks had finished, or this one had, the
// parallelism is unchanged and no producer feeds it (see Fed).
func hadFinished(v *pb.VertexSnapshot, subtask, parallelism int, fed bool) bool {
	tasks := v.GetSubtasks()
	if len(tasks) == parallelism && tasks[subtask].GetFinished() && !fed {
		return true
	}
	return len(tasks) > 0 && !slices.ContainsFunc(tasks, func(t *pb.TaskSnapshot) bool { return !t.GetFinished() })
}

// stateOf returns the stateful operators of a vertex. The value is true if the operator has keyed state.
func stateOf(v *pb.VertexSnapshot) map[core.OperatorID]bool {
	of := map[core.OperatorID]bool{}
	for _, t := range v.GetSubtasks() {
		for _, s := range t.GetSections() {
			if id, err := core.OperatorIDFromBytes(s.GetOperator()); err == nil && !ofTask(s) {
				k := snapshot.Kind(s.GetKind())
				of[id] = of[id] || k == snapshot.Keyed || k == snapshot.Disk
			}
		}
	}
	return of
}

// onDisk reports whether an operator's state is in files that only the pebble backend can read.
func onDisk(v *pb.VertexSnapshot, op core.OperatorID) bool {
	return slices.ContainsFunc(v.GetSubtasks(), func(t *pb.TaskSnapshot) bool {
		return slices.ContainsFunc(t.GetSections(), func(s *pb.StateSection) bool {
			return s.GetKind() == string(snapshot.Disk) && string(s.GetOperator()) == string(op.Bytes())
		})
	})
}

// ofTask reports whether a section is the task's internal state. Dropping it with its operator loses no user data.
func ofTask(s *pb.StateSection) bool {
	return s.GetKind() == string(snapshot.Raw) && strings.HasPrefix(s.GetName(), "task/")
}

// isStateful reports whether the operator has state in some vertex, in which case Match has already checked it.
func isStateful(meta *pb.CheckpointMetadata, id core.OperatorID) bool {
	for _, v := range meta.GetVertices() {
		if _, ok := stateOf(v)[id]; ok {
			return true
		}
	}
	return false
}

func operatorName(ref *pb.OperatorRef) string {
	if ref.GetUid() != "" {
		return fmt.Sprintf("%q (uid %q)", ref.GetName(), ref.GetUid())
	}
	return fmt.Sprintf("%q (without a uid, id %x)", ref.GetName(), ref.GetId())
}

// serviceOf describes an operator of a view or a pushed input, whose UID follows from that name. It is "" for others.
func serviceOf(ref *pb.OperatorRef) string {
	kind, rest, _ := strings.Cut(ref.GetUid(), ":")
	name, isIDs := strings.CutSuffix(rest, ":ids")
	switch {
	case kind == "input" && isIDs:
		return fmt.Sprintf("input.Distinct %q", name)
	case rest != "" && (kind == "input" || kind == "view"):
		return fmt.Sprintf("%s %q", kind, rest)
	}
	return ""
}

func sourceName(meta *pb.CheckpointMetadata, id core.OperatorID) string {
	for _, v := range meta.GetVertices() {
		for _, ref := range v.GetOperators() {
			if string(ref.GetId()) == string(id.Bytes()) {
				return operatorName(ref)
			}
		}
	}
	return id.String()
}
