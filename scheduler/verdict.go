package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
)

// A job without stages resolves its transactions when it fails or is canceled: the tasks of its abortion commit those
// of the latest checkpoint, and abort the job's others. That loses data if a later checkpoint can still be restored, so
// the job first asks its owner for a Verdict.

// Verdict says whether an ending job may resolve its transactions. The zero value allows it.
type Verdict struct {
	// Resumes says that another ExecutionGraph continues the job, and inherits its transactions.
	Resumes bool
	// Doubt is why a checkpoint other than the latest might be restored.
	Doubt error
	// Discards says that the checkpoints end with the job, so that nobody can commit the provisional ones.
	Discards bool
}

var resumeRemedy = "Resume the job from its latest checkpoint, which commits or aborts each. Aborting them " +
	fmt.Sprintf(byHand, "ROLLBACK") + " loses the rows of those that the checkpoint has"

func (x *ExecutionGraph) resolves(op graph.Operator) bool {
	return slices.Contains(x.job.Settles, op.ID)
}

// beginResolving is called when all attempts have ended.
func (x *ExecutionGraph) beginResolving() {
	a := &x.abort
	a.begun = true
	if x.job.Dormant || x.job.RefillOf != (core.JobID{}) { // Their sinks never open.
		return
	}
	unfinished := func(t task) bool { return t.current.state != core.ExecutionFinished }
	for i := range x.vertices {
		v := &x.vertices[i]
		if v.wrote && slices.ContainsFunc(v.tasks, unfinished) && slices.ContainsFunc(v.Operators, x.resolves) {
			a.tasks = append(a.tasks, x.aborter(v, [][]byte{[]byte(operator.Settle)}, v.nextAttempt()))
		}
	}
	if len(a.tasks) == 0 {
		return
	}
	end := core.JobCanceled
	if x.Status() == core.JobFailing {
		end = core.JobFailed
	}
	x.enterAbortStep(abortNeedsVerdict, abortTimeout)
	x.out = append(x.out, RequestVerdict{end})
}

// Judged answers RequestVerdict. A late answer is ignored.
func (x *ExecutionGraph) Judged(now time.Time, v Verdict) []Effect {
	x.begin(now)
	switch a := &x.abort; {
	case a.step != abortNeedsVerdict || x.Status().Terminal():
	case v.Resumes:
		a.tasks = nil
	case v.Doubt != nil:
		x.leaveAbort(v.Doubt.Error())
		a.tasks = nil
	default:
		a.step, a.until = abortPauses, x.now
		if v.Discards {
			for _, t := range a.tasks {
				t.commit = [][]byte{[]byte(operator.SettleAll)}
			}
		}
	}
	return x.end()
}

// leaveProvisional names the transactions that the sinks could neither commit nor abort.
func (x *ExecutionGraph) leaveProvisional() {
	if what := x.abort.provisional; what != nil {
		x.leave(what, "an upstream job may still roll back their retained checkpoint", resumeRemedy)
	}
}
