package scheduler

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/slots"
)

// These limits keep a broken sink or a full cluster from holding up the end of a job.
const (
	abortTries    = 3
	abortPause    = time.Second      // before the second try, and twice that before the third
	abortTimeout  = 30 * time.Second // of each try
	abortSlotWait = time.Minute      // which lets a driver start a TaskManager

	mostNamed = 20 // transactions of a vertex in a message
)

// abortion lets the sinks of a failing or canceled job roll back their prepared transactions, which may hold locks, and
// remove the leftovers of lost attempts. It uses separate tasks, one per vertex and all in one slot, so that the states
// of the real subtasks still show why the job ended. A job without stages also commits; see verdict.go.
type abortion struct {
	begun bool
	tasks []*task // of the vertices that are not known to be clean
	step  abortStep
	until time.Time // the end of the step
	tries int

	provisional []string                                // transactions that the sinks have left on purpose
	leftovers   string                                  // see ArchivedJob.Leftovers
	names       func(*graph.JobVertex, []byte) []string // see Config.Transactions; may be nil
}

type abortStep uint8

const (
	abortPauses abortStep = iota
	abortNeedsSlot
	abortRuns
	abortNeedsVerdict
)

func (a *abortion) waiting() string {
	if a.step == abortNeedsSlot {
		return "a slot, to abort its transactions"
	}
	return "the abort of its transactions"
}

// notePrepared keeps the transactions of an attempt for the abort, also if the attempt finished too late to count.
func (t *task) notePrepared(r *TaskResult) {
	if r != nil && len(r.Transactions) > 0 {
		t.prepared = r.Transactions
	}
}

// windUp advances the end of a failing or canceled job, and reports whether the job may end now.
func (x *ExecutionGraph) windUp() bool {
	a := &x.abort
	switch {
	case a.begun:
	case x.live > 0:
		return false
	case x.Committing():
		x.leaveCommit()
		return true
	case x.stages != nil:
		a.begun, a.tasks = true, x.aborters()
	default:
		x.beginResolving()
	}
	if !x.advanceAbort(a) {
		return false
	}
	x.leaveProvisional()
	return true
}

// aborters returns a task for each vertex that has prepared transactions, or may have.
func (x *ExecutionGraph) aborters() (all []*task) {
	for i := range x.vertices {
		v := &x.vertices[i]
		var prepared [][]byte
		for k := range v.tasks {
			if p := v.tasks[k].prepared; p != nil {
				prepared = append(prepared, p)
			}
		}
		cleansUp := func(op graph.Operator) bool { return op.CleansUp }
		if prepared == nil && v.interrupted && slices.ContainsFunc(v.Operators, cleansUp) {
			prepared = [][]byte{{}}
		}
		if prepared != nil {
			all = append(all, x.aborter(v, prepared, v.nextAttempt()))
		}
	}
	return all
}

func (x *ExecutionGraph) aborter(v *vertex, prepared [][]byte, attempt int) *task {
	t := &task{vertex: v, commit: prepared, current: execution{graph: x.id, attempt: attempt}}
	t.region = &region{tasks: []*task{t}, phase: regionWaiting}
	return t
}

// advanceAbort takes the steps that are due, and reports whether the abort is over.
func (x *ExecutionGraph) advanceAbort(a *abortion) bool {
	due := !x.now.Before(a.until)
	if x.live > 0 {
		if due {
			for _, t := range a.tasks {
				x.stop(t.region)
			}
		}
		return false
	}
	a.dropFinished()
	held := slices.IndexFunc(x.slots, func(s sharedSlot) bool { return s.held })
	switch {
	case len(a.tasks) == 0:
		return true
	case a.step == abortNeedsVerdict && due:
		x.leaveAbort(fmt.Sprintf("the latest checkpoint was not certain after %v", abortTimeout))
		return true
	case a.step == abortNeedsVerdict:
	case a.step == abortRuns && a.tries == abortTries:
		why := fmt.Sprintf("it did not end within %v", abortTimeout)
		if f := a.tasks[0].current.failure; f != nil {
			why, _, _ = strings.Cut(f.Message, "\n")
		}
		x.leaveAbort(fmt.Sprintf("the abort failed %d times (%s)", a.tries, clip.Text(why, 500)))
		return true
	case a.step == abortRuns:
		for i, t := range a.tasks {
			a.tasks[i] = x.aborter(t.vertex, t.commit, t.current.attempt+1)
		}
		x.enterAbortStep(abortPauses, time.Duration(a.tries)*abortPause)
	case a.step == abortPauses && !due:
	case held >= 0:
		x.deployAbort(&x.slots[held])
	case a.step == abortPauses:
		x.requestAbortSlot()
	case due || !x.slots[0].requested:
		x.leaveAbort("the job got no slot for the abort")
		return true
	}
	return false
}

// dropFinished removes the tasks that are done, and notes what they have left.
func (a *abortion) dropFinished() {
	a.tasks = slices.DeleteFunc(a.tasks, func(t *task) bool {
		if r := t.current.result; r != nil {
			a.provisional = append(a.provisional, a.named(t.vertex, r.Transactions)...)
		}
		return t.current.state == core.ExecutionFinished
	})
}

func (x *ExecutionGraph) enterAbortStep(step abortStep, limit time.Duration) {
	a := &x.abort
	a.step, a.until = step, x.now.Add(limit)
	x.out = append(x.out, RestartAt{a.until})
}

// requestAbortSlot replaces all requests of the job with one.
func (x *ExecutionGraph) requestAbortSlot() {
	for i := range x.slots {
		if s := &x.slots[i]; s.requested {
			s.requested, x.unneeded = false, append(x.unneeded, s.id)
		}
	}
	x.flushReturns() // The pool ignores a request whose ID is in use.
	x.slots[0].requested = true
	x.out = append(x.out, RequestSlots{[]slots.PoolRequest{{ID: 0}}})
	x.enterAbortStep(abortNeedsSlot, abortSlotWait)
}

func (x *ExecutionGraph) deployAbort(slot *sharedSlot) {
	a := &x.abort
	var regions []*region
	for _, t := range a.tasks {
		t.slot, slot.tasks, slot.needed = slot, append(slot.tasks, t), slot.needed+1
		regions = append(regions, t.region)
	}
	a.tries++
	x.deploy(regions)
	x.enterAbortStep(abortRuns, abortTimeout)
}

const byHand = "by hand (Kafka: kafka-transactions.sh, or wait for the transaction timeout; " +
	"PostgreSQL: see pg_prepared_xacts, and use %s PREPARED)"

func (x *ExecutionGraph) leaveAbort(why string) {
	remedy := "Run the job again, whose sinks abort them as they open, or abort them " + fmt.Sprintf(byHand, "ROLLBACK")
	if x.stages == nil {
		remedy = resumeRemedy
	}
	x.leave(x.transactionsOf(x.abort.tasks), why, remedy)
}

// leaveCommit names the transactions of a commit that has failed. They are not aborted, because a new leader that has
// not learned of the failure would go on with the commit.
func (x *ExecutionGraph) leaveCommit() {
	var open []*task
	for i := range x.regions {
		if t := x.regions[i].tasks[0]; t.current.state != core.ExecutionFinished {
			open = append(open, t)
		}
	}
	if open != nil {
		x.leave(x.transactionsOf(open), "the commit did not complete", "Others may be committed already. "+
			"A new run of the job aborts the open ones, or end them "+fmt.Sprintf(byHand, "COMMIT or ROLLBACK"))
	}
}

// leave tells the user of transactions that the job has not ended.
func (x *ExecutionGraph) leave(what []string, why, remedy string) {
	left := fmt.Sprintf("transactions may still be open, because %s: %s. %s", why, strings.Join(what, ", "), remedy)
	x.abort.leftovers = strings.TrimPrefix(x.abort.leftovers+"; "+left, "; ")
	x.out = append(x.out, TransactionsLeft{left})
	if x.Status() != core.JobFailing {
		x.history.add(x.entry(nil, FailureOf(core.E("", core.Unavailable, "", errors.New(left)), x.now)))
		return
	}
	// The cause of the failure remains the newest entry, and the only one that some clients show.
	failure := *x.failure
	failure.Message += "; " + left
	x.failure, x.history.entries[0].Message = &failure, failure.Message
}

// transactionsOf names the transactions that the tasks were to end.
func (x *ExecutionGraph) transactionsOf(tasks []*task) (all []string) {
	for _, t := range tasks {
		var names []string
		if x.stages != nil {
			names = x.abort.named(t.vertex, t.commit...)
		}
		for _, op := range t.vertex.Operators {
			if x.stages == nil && x.resolves(op) {
				names = append(names, fmt.Sprintf("those of %q", op.Name))
			} else if op.CleansUp && t.vertex.interrupted && !x.Committing() {
				names = append(names, fmt.Sprintf("any that unfinished attempts of %q have begun", op.Name))
			}
		}
		if names == nil {
			names = []string{fmt.Sprintf("those of %q", t.vertex.Name)}
		}
		all = append(all, names...)
	}
	return all
}

// named returns the names of the transactions in results of a vertex.
func (a *abortion) named(v *vertex, results ...[]byte) (names []string) {
	for _, prepared := range results {
		if a.names != nil && len(prepared) > 0 {
			names = append(names, a.names(v.JobVertex, prepared)...)
		}
	}
	if n := len(names); n > mostNamed {
		names = append(names[:mostNamed], fmt.Sprintf("%d more", n-mostNamed))
	}
	return names
}

// inheritTransactions notes what the attempts under earlier JobMasters may have prepared. Any of them can be missing
// from the reports, because its TaskManager is lost or was released.
func (s takingOver) inheritTransactions() {
	for i := range s.x.tasks {
		t := &s.x.tasks[i]
		if c := s.chosen[i]; c != nil {
			t.notePrepared(c.Result)
		}
		t.vertex.interrupted = true
	}
}

// wasAborted reports whether an earlier JobMaster has aborted the transactions of a vertex. It may have been lost
// before the failure of the job was stored.
func (s takingOver) wasAborted(v *vertex) bool {
	c := s.chosen[v.first]
	return c != nil && c.State == core.ExecutionFinished && c.Result == nil
}
