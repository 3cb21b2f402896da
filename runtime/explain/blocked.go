package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// longStart is how long a subtask may take to restore its state and open before it counts as blocked.
const longStart = time.Minute

// blockedSubtask finds a subtask that is busy, but has neither read nor emitted a record for a long time. If there are
// several, it returns the one furthest downstream.
func (f *Facts) blockedSubtask() (vertex, subtask int, ok bool) {
	for i, v := range slices.Backward(f.Vertices) {
		for k, t := range v.Subtasks {
			quiet := f.ago(max(t.InputAt, t.OutputAt, t.Started, t.Since)) >= overdue
			if quiet && t.Busy >= saturated && t.RecordsIn+t.RecordsOut+t.Written == 0 && t.Starting == "" {
				return i, k, true
			}
		}
	}
	return -1, -1, false
}

// blocked explains a deadlock, a call that does not return, or a loop of timers.
func blocked(f *Facts) (Finding, bool) {
	i, k, ok := f.blockedSubtask()
	if !ok {
		return Finding{}, false
	}
	t := &f.Vertices[i].Subtasks[k]
	since := max(t.InputAt, t.OutputAt, t.Started)
	own := slices.DeleteFunc(slices.Clone(f.Samples), func(s Sample) bool { return s.Subtask != k })
	where := "See its flame graph"
	switch s := tally(own); {
	case s.share(lockWait) >= dominantShare:
		where = topName(s.functions[lockWait]) + " waits for a lock that is not released"
	case s.share(userWait) >= dominantShare:
		where = topName(s.functions[userWait]) + " waits" + s.waitsIn()
	case s.share(asyncWait) >= dominantShare:
		where = "Its asynchronous calls do not return"
	case len(s.functions[computing]) > 0:
		where = "It computes in " + topName(s.functions[computing]) + ", which may be a loop, or a timer that sets itself again"
	}
	return Finding{Cause: Blocked, Vertex: i, Subtask: k, Metric: "busyTimeMsPerSecond", Value: 1000 * t.Busy, Since: since,
		Sentence: fmt.Sprintf("Subtask %d of %s is blocked: it has been busy for %s without reading or emitting a record. %s.",
			k, f.Vertices[i].Name, f.ago(since), where)}, true
}

// blockedAtStart explains a subtask that has been initializing for longer than longStart.
func blockedAtStart(f *Facts, vertex, subtask int) (Finding, bool) {
	v := &f.Vertices[vertex]
	t := &v.Subtasks[subtask]
	if t.Starting != core.ExecutionInitializing.String() || t.Since == 0 || f.ago(t.Since) < longStart {
		return Finding{}, false
	}
	return Finding{Cause: Blocked, Vertex: vertex, Subtask: subtask, Metric: "subtasks that do not run", Value: 1,
		Since: t.Since, Sentence: fmt.Sprintf("Subtask %d of %s has been initializing for %s: an Open does not return, or "+
			"its state takes that long to restore. See the stacks of its worker.", subtask, v.Name, f.ago(t.Since))}, true
}

// barriersPass reports whether no task is busy or backpressured enough to delay a checkpoint barrier.
func (f *Facts) barriersPass() bool {
	return !slices.ContainsFunc(f.Vertices, func(v Vertex) bool {
		return slices.ContainsFunc(v.Subtasks, func(t Subtask) bool { return t.Busy >= busy || t.Held >= heldShare })
	})
}

// backpressured reports whether a subtask is backpressured and still sends records, or is so and sends none.
func (f *Facts) backpressured(sending bool) bool {
	return slices.ContainsFunc(f.Vertices, func(v Vertex) bool {
		return slices.ContainsFunc(v.Subtasks, func(t Subtask) bool {
			return t.Held >= busy && (t.RecordsOut > 0) == sending
		})
	})
}

// unreachableSource explains a source that looks idle because it cannot reach the servers of its splits.
func unreachableSource(f *Facts) (Finding, bool) {
	return f.eachOperator(func(v *Vertex, op *Operator) (Finding, bool) {
		if op.FailingListings > 1 {
			return Finding{Cause: UnreachableSource, Metric: "numFailingListings", Value: float64(op.FailingListings),
				Since: v.inputAt(), Sentence: fmt.Sprintf("%s has failed %d times in a row to look for new input. "+
					"Check its directory or catalog; `flink-go logs` has the error.", op.Name, op.FailingListings)}, true
		}
		if op.Unreachable == 0 {
			return Finding{}, false
		}
		return Finding{Cause: UnreachableSource, Metric: "numUnreachableSplits", Value: float64(op.Unreachable),
			Since: v.inputAt(), Sentence: fmt.Sprintf("%s cannot reach %d of its splits. Check their servers and the "+
				"network; `flink-go logs` has the error.", op.Name, op.Unreachable)}, true
	})
}

// openTransaction explains a source that reads only committed records, and has long waited for a commit.
func openTransaction(f *Facts) (Finding, bool) {
	return f.eachOperator(func(v *Vertex, op *Operator) (Finding, bool) {
		if op.BehindTransactions == 0 {
			return Finding{}, false
		}
		return Finding{Cause: OpenTransaction, Metric: "numSplitsBehindTransactions", Value: float64(op.BehindTransactions),
			Since: v.inputAt(), Sentence: fmt.Sprintf("%s waits for an open Kafka transaction in %d of its partitions, and "+
				"is %s behind. Check that the producer commits; kafka-transactions.sh find-hanging lists it.",
				op.Name, op.BehindTransactions, records(op.Pending))}, true
	})
}
