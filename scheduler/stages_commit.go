package scheduler

import (
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// commitPhase is how far the commit of a staged job has come. Once it has begun no task runs again, because part of
// its output may be visible.
type commitPhase uint8

const (
	commitNone    commitPhase = iota
	commitStoring             // waits for CommitStored
	commitRunning
)

// Commits are the transactions that the subtasks of each vertex have prepared.
type Commits map[core.VertexID][][]byte

// CommitStored reports that the StoreCommit effect is complete, which lets the commit start.
func (x *ExecutionGraph) CommitStored(now time.Time) []Effect {
	x.begin(now)
	if x.stages != nil && x.stages.phase == commitStoring {
		x.stages.phase = commitRunning
	}
	return x.end()
}

// Committing reports whether a staged job has decided to commit, so that it must not run again.
func (x *ExecutionGraph) Committing() bool {
	return x.stages != nil && (x.stages.phase == commitStoring || x.stages.phase == commitRunning)
}

// commitTimeout is how long a canceled job may take to complete its commit. Without a limit, nothing could end a job
// whose sink is permanently broken.
const commitTimeout = 5 * time.Minute

// cancelOrCommit cancels the job, unless part of its output may be visible. It then completes its commit and finishes.
func (x *ExecutionGraph) cancelOrCommit() {
	if !x.Committing() {
		x.toCancelling()
	} else if x.stages.commitBy.IsZero() {
		x.stages.commitBy = x.now.Add(commitTimeout)
	}
}

// limitCommit fails a canceled job whose commit is overdue. Before the deadline, it makes sure that a Tick is due.
func (x *ExecutionGraph) limitCommit() {
	if x.stages == nil || x.stages.commitBy.IsZero() || !x.state.schedules() {
		return
	}
	if by := x.stages.commitBy; x.now.Before(by) {
		if at, waits := x.waitingRestart(); !waits || at.After(by) {
			x.out = append(x.out, RestartAt{by})
		}
		return
	}
	err := fmt.Errorf("the commit did not complete within %v after the job was canceled: part of its output may be "+
		"visible, so remove or overwrite that before you run the job again", commitTimeout)
	x.toFailing([]failed{{info: FailureOf(core.E("cancel job", core.Unavailable, x.job.ID.String(), err), x.now)}})
	x.state.proceed()
}

// Stop ends a staged job that is not Committing as Cancel does, but as FINISHED, like any job that stops with a
// savepoint.
func (x *ExecutionGraph) Stop(now time.Time) []Effect {
	x.stages.stopped = true
	return x.Cancel(now)
}

// beginCommit is called when all tasks have finished. It returns false if the job can move to FINISHED now.
func (x *ExecutionGraph) beginCommit() bool {
	if x.stages == nil || x.stages.phase != commitNone {
		return false
	}
	if x.stages.unverified {
		return true
	}
	commits, bytes := Commits{}, 0
	for i := range x.tasks {
		t := &x.tasks[i]
		if r := t.current.result; r != nil && len(r.Transactions) > 0 {
			commits[t.vertex.ID], bytes = append(commits[t.vertex.ID], r.Transactions), bytes+len(r.Transactions)
		}
	}
	if len(commits) == 0 {
		return false
	}
	if err := operator.CheckFinalCommit(bytes); err != nil {
		x.toFailing([]failed{{info: FailureOf(err, x.now)}})
		x.state.proceed()
		return true
	}
	x.stages.phase = commitStoring
	x.addCommitters(commits)
	x.out = append(x.out, StoreCommit{commits})
	return true
}

// addCommitters replaces the finished regions with one region per vertex that has transactions. Each region has a new
// attempt of subtask 0, which commits for all subtasks of the vertex.
func (x *ExecutionGraph) addCommitters(commits Commits) {
	x.regions, x.slots = make([]region, 0, len(commits)), make([]sharedSlot, 0, len(commits))
	for i := range x.tasks {
		x.tasks[i].current.kept = false
	}
	for i := range x.vertices {
		v := &x.vertices[i]
		if len(commits[v.ID]) == 0 {
			continue
		}
		t, id := &v.tasks[0], len(x.regions)
		x.regions = append(x.regions, region{id: id, tasks: []*task{t}, missing: 1, ran: true})
		x.slots = append(x.slots, sharedSlot{id: id, tasks: []*task{t}, needed: 1})
		t.region, t.slot, t.commit = &x.regions[id], &x.slots[id], commits[v.ID]
		t.region.slots, t.slot.regions = []*sharedSlot{t.slot}, []*region{t.region}
		attempt := v.nextAttempt()
		t.reset(x.id, x.now)
		t.current.attempt = attempt
		x.finished--
	}
}

// nextAttempt returns a number above the attempts of all subtasks, because a sink only cleans up after lower ones.
func (v *vertex) nextAttempt() (n int) {
	for i := range v.tasks {
		n = max(n, v.tasks[i].current.attempt+1)
	}
	return n
}

// resumeCommit takes over a job whose commit was stored. All its tasks count as finished, even unreported ones.
func (s takingOver) resumeCommit() {
	x := s.x
	for i := range x.tasks {
		t := &x.tasks[i]
		if c := s.chosen[i]; c != nil && c.Result != nil {
			t.current.io, t.current.accumulators = c.IO, c.Accumulators
		}
		t.region.phase = regionDeployed
		x.ended(t, core.ExecutionFinished)
	}
	for i := range x.vertices {
		x.vertices[i].adapted = x.vertices[i].Parallelism
	}
	x.stages.phase = commitRunning
	x.addCommitters(s.known.Commits)
}
