package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/slots"
)

// Start moves the job from CREATED to RUNNING and requests its slots.
func (x *ExecutionGraph) Start(now time.Time) []Effect {
	x.begin(now)
	x.state.start()
	return x.end()
}

// Cancel cancels the job. A job that is Committing completes its commit first, and so ends as FINISHED.
func (x *ExecutionGraph) Cancel(now time.Time) []Effect {
	x.begin(now)
	x.state.cancel()
	return x.end()
}

// Fail reports a global failure. All regions restart if the restart strategy allows it.
func (x *ExecutionGraph) Fail(now time.Time, cause FailureInfo) []Effect {
	x.begin(now)
	x.failures = append(x.failures, failed{info: cause})
	return x.end()
}

// GoBack restarts all regions immediately, without consulting the restart strategy. It is for causes that are not
// failures of the job, such as a rollback of a publisher whose records the job has read.
func (x *ExecutionGraph) GoBack(now time.Time, cause FailureInfo) []Effect {
	x.begin(now)
	x.failures = append(x.failures, failed{info: cause, blameless: true})
	return x.end()
}

// Checkpointed says that the job has a completed or restored checkpoint, which shows that its credentials have worked.
func (x *ExecutionGraph) Checkpointed() { x.checkpointed = true }

// Tick restarts the regions that are due. Calling it early or again does no harm.
func (x *ExecutionGraph) Tick(now time.Time) []Effect {
	x.begin(now)
	return x.end()
}

// Assigned is a shared slot whose request the SlotPool has fulfilled. Host is the "host:port" of its TaskManager, for
// display.
type Assigned struct {
	ID   int
	Slot slots.PoolSlot
	Host string
}

// SlotsAssigned records fulfilled slot requests and deploys every region that now has all its slots. It may be called
// again for a slot whose data address has changed.
func (x *ExecutionGraph) SlotsAssigned(now time.Time, assigned []Assigned) []Effect {
	x.begin(now)
	for _, a := range assigned {
		if a.ID < 0 || a.ID >= len(x.slots) {
			continue
		}
		s := &x.slots[a.ID]
		switch {
		case s.held && s.Alloc == a.Slot.Alloc:
			s.PoolSlot = a.Slot
			continue
		case s.held, !s.requested:
			continue
		}
		s.PoolSlot, s.host, s.held, s.requested = a.Slot, a.Host, true, false
		tm := s.Slot.Resource
		if x.onTM[tm] == nil {
			x.onTM[tm] = map[int]*sharedSlot{}
		}
		x.onTM[tm][s.id] = s
		for _, r := range s.regions {
			r.missing--
			if r.missing == 0 && r.phase == regionWaiting {
				x.ready = append(x.ready, r)
			}
		}
	}
	return x.end()
}

// SlotsLost fails the attempts that ran in the lost slots. Regions that were only waiting keep waiting. If the slots
// were removed on request, as in a TaskManager's graceful shutdown, the restart strategy is not consulted.
func (x *ExecutionGraph) SlotsLost(now time.Time, ids []int, cause FailureInfo) []Effect {
	x.begin(now)
	x.loss = x.loseSlots(ids, cause)
	return x.end()
}

// Leave gives up the slots and partitions on a TaskManager, and restarts the attempts that need them. Unlike a loss, it
// does not shorten the delay of a pending restart, because the failure may be the job's own.
func (x *ExecutionGraph) Leave(now time.Time, tm core.ResourceID, cause FailureInfo) []Effect {
	x.begin(now)
	x.PartitionsLost(tm, cause)
	x.loseSlots(slices.Sorted(maps.Keys(x.onTM[tm])), cause)
	return x.end()
}

// loseSlots fails the attempts in slots, and reports whether the job held any of those.
func (x *ExecutionGraph) loseSlots(ids []int, cause FailureInfo) (held bool) {
	before := len(x.failures)
	for _, id := range ids {
		if id < 0 || id >= len(x.slots) || !x.slots[id].held {
			continue
		}
		s := &x.slots[id]
		held = true
		x.drop(s)
		for _, t := range s.tasks {
			if !t.current.deployed() {
				continue
			}
			if t.current.state == core.ExecutionCanceling && x.stopping > 0 {
				x.recordConcurrent(t, cause)
			}
			t.vertex.wrote = true // The report that it was running may be lost too.
			x.fail(t, cause)
		}
		x.want(s)
	}
	for i := range x.failures[before:] {
		x.failures[before+i].blameless = cause.Kind == core.Canceled.String()
		x.failures[before+i].rpcFailure = true
	}
	return held
}

// drop takes a slot away from the regions that use it.
func (x *ExecutionGraph) drop(s *sharedSlot) {
	s.held = false
	tm := s.Slot.Resource
	delete(x.onTM[tm], s.id)
	if len(x.onTM[tm]) == 0 {
		delete(x.onTM, tm)
	}
	for _, r := range s.regions {
		r.missing++
	}
}

// SlotsFailed reports slot requests that could not be fulfilled.
func (x *ExecutionGraph) SlotsFailed(now time.Time, ids []int, cause FailureInfo) []Effect {
	x.begin(now)
	for _, id := range ids {
		if id < 0 || id >= len(x.slots) || !x.slots[id].requested {
			continue
		}
		s := &x.slots[id]
		s.requested = false
		for _, t := range s.tasks {
			if t.region.phase == regionWaiting && t.current.state == core.ExecutionScheduled && !x.passesSlotsOn() {
				x.fail(t, cause)
			}
		}
		x.want(s)
	}
	return x.end()
}

// TaskUpdate is a TaskManager's status report for one attempt.
type TaskUpdate struct {
	Attempt      core.ExecutionAttemptID
	State        core.ExecutionState
	Cause        FailureInfo // set for FAILED
	IO           core.IOMetrics
	HasIO        bool // whether IO is set
	Accumulators []core.Accumulator

	// In a staged job:
	Result       *TaskResult    // set for FINISHED
	Lost         *PartitionLoss // for FAILED: the input partition that could not be read
	WorkerExited bool           // for FAILED: the worker process has exited
}

// TaskStates applies state changes of attempts, in the order in which they happened. It ignores late, repeated and
// impossible ones, and cancels attempts that should not be running.
func (x *ExecutionGraph) TaskStates(now time.Time, from core.ResourceID, updates []TaskUpdate) []Effect {
	x.begin(now)
	if s, ok := x.state.(takingOver); ok {
		s.queueUpdates(from, updates)
		return x.end()
	}
	for i := range updates {
		x.update(from, &updates[i])
	}
	return x.end()
}

// Report reconciles the graph with the full list of a TaskManager's attempts, and updates their counters. It cancels
// attempts that should not run, repeats lost cancellations, and fails an attempt that is missing from two reports in a
// row. Only TaskStates applies terminal states, because it receives them in order and with their cause.
func (x *ExecutionGraph) Report(now time.Time, from core.ResourceID, updates []TaskUpdate) []Effect {
	x.begin(now)
	if x.TakingOver() {
		return x.end()
	}
	seen := make(map[*task]bool, len(updates))
	for i := range updates {
		u := updates[i]
		over := u.State.Terminal()
		if over {
			u.State = core.ExecutionCreated // so that the update changes only the counters
		}
		t := x.attempt(u.Attempt)
		if over && (t == nil || !t.current.deployed()) {
			continue
		}
		if t = x.update(from, &u); t != nil {
			seen[t] = true
			if t.current.state == core.ExecutionCanceling && !over {
				x.cancelOn(from, u.Attempt)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(x.onTM[from])) {
		for _, t := range x.slots[id].tasks {
			if !t.current.deployed() || !t.current.arrived {
				continue
			}
			if seen[t] {
				t.current.missed = 0
				continue
			}
			if t.current.missed++; t.current.missed >= 2 {
				x.fail(t, FailureOf(core.E("run task", core.Unavailable, t.name(),
					fmt.Errorf("TaskManager %s does not have it any more", from)), x.now))
			}
		}
	}
	return x.end()
}

// Deployed records that the deployment RPC has returned. From now on the TaskManager's reports must list its attempts.
func (x *ExecutionGraph) Deployed(d Deployment) {
	for _, td := range d.Tasks {
		if t := x.current(td.Vertex, td.Subtask, td.Attempt); t != nil {
			t.current.arrived = true
		}
	}
}

// DeployFailed reports a failed deployment RPC. Its outcome is unknown, so attempts that have not reported yet are
// failed, and also canceled in case they are running.
func (x *ExecutionGraph) DeployFailed(now time.Time, d Deployment, cause FailureInfo) []Effect {
	x.begin(now)
	x.Deployed(d) // the call may have arrived; later reports will show whether it did
	for _, td := range d.Tasks {
		if t := x.current(td.Vertex, td.Subtask, td.Attempt); t != nil && t.current.state == core.ExecutionDeploying {
			x.callFailed(t, cause)
		}
	}
	return x.end()
}

// FailAttempts fails and cancels attempts for a cause that the JobMaster detected itself, such as an event that could
// not be delivered to them.
func (x *ExecutionGraph) FailAttempts(now time.Time, ids []core.ExecutionAttemptID, cause FailureInfo) []Effect {
	x.begin(now)
	for _, id := range ids {
		if t := x.attempt(id); t != nil && t.current.deployed() {
			x.callFailed(t, cause)
		}
	}
	return x.end()
}

// callFailed fails an attempt that an RPC did not reach, and cancels it in case it is running.
func (x *ExecutionGraph) callFailed(t *task, cause FailureInfo) {
	x.cancelOn(t.current.resource, t.id())
	before := len(x.failures)
	x.fail(t, cause)
	if len(x.failures) > before {
		x.failures[before].rpcFailure = true
	}
}

// Current reports whether an attempt is the current one of its subtask and is deployed.
func (x *ExecutionGraph) Current(id core.ExecutionAttemptID) bool {
	t := x.attempt(id)
	return t != nil && t.current.deployed()
}

// CurrentOf returns the current attempt of a subtask and where it runs; ok is false unless it is deployed.
func (x *ExecutionGraph) CurrentOf(v core.VertexID, subtask int) (id core.ExecutionAttemptID, on core.ResourceID, ok bool) {
	t := x.subtask(v, subtask)
	if t == nil {
		return id, "", false
	}
	return t.id(), t.current.resource, t.current.deployed()
}

func (x *ExecutionGraph) subtask(v core.VertexID, index int) *task {
	i, known := x.byVertex[v]
	if !known || index < 0 || index >= len(x.vertices[i].tasks) {
		return nil
	}
	return &x.vertices[i].tasks[index]
}

// attempt returns the task whose current attempt is id, or nil if there is none.
func (x *ExecutionGraph) attempt(id core.ExecutionAttemptID) *task {
	i, known := x.byVertex[id.Vertex]
	if !known {
		return nil
	}
	if t := x.current(i, id.Subtask, id.Attempt); t != nil && t.current.graph == id.Graph {
		return t
	}
	return nil
}

func (x *ExecutionGraph) current(vertex, subtask, attempt int) *task {
	if vertex < 0 || vertex >= len(x.vertices) || subtask < 0 || subtask >= len(x.vertices[vertex].tasks) {
		return nil
	}
	if t := &x.vertices[vertex].tasks[subtask]; t.current.attempt == attempt {
		return t
	}
	if subtask == 0 {
		for _, t := range x.abort.tasks {
			if t.vertex.index == vertex && t.current.attempt == attempt {
				return t
			}
		}
	}
	return nil
}

// update applies one TaskUpdate. It returns the task if the update is for its current, deployed attempt.
func (x *ExecutionGraph) update(from core.ResourceID, u *TaskUpdate) *task {
	t := x.attempt(u.Attempt)
	if t == nil || !t.current.deployed() || t.current.resource != from {
		// Cancel an attempt that should not be running: it was replaced in a restart, or its deployment counts as
		// failed.
		if !u.State.Terminal() && u.State != core.ExecutionCanceling && (t == nil || t.current.resource != from || t.current.state != core.ExecutionFinished) {
			x.cancelOn(from, u.Attempt)
		}
		return nil
	}
	e := &t.current
	if u.HasIO && t.commit == nil {
		e.io = u.IO
	}
	if u.Accumulators != nil && t.commit == nil {
		e.accumulators = u.Accumulators
	}
	canceling := e.state == core.ExecutionCanceling
	t.vertex.wrote = t.vertex.wrote || u.State == core.ExecutionRunning
	switch u.State {
	case core.ExecutionInitializing, core.ExecutionRunning:
		if !canceling && u.State > e.state { // an earlier state is a late report
			if u.State == core.ExecutionRunning {
				t.startFailed = false
				x.started(t.region)
			}
			e.enter(u.State, x.now)
		}
	case core.ExecutionFinished:
		if canceling {
			t.notePrepared(u.Result)
			x.ended(t, core.ExecutionCanceled)
		} else {
			e.result = u.Result
			x.ended(t, core.ExecutionFinished)
		}
	case core.ExecutionCanceled:
		if canceling {
			x.ended(t, core.ExecutionCanceled)
			break
		}
		x.fail(t, FailureOf(core.E("run task", core.Unavailable, t.name(),
			fmt.Errorf("TaskManager %s canceled it on its own", from)), x.now))
	case core.ExecutionFailed:
		if canceling && (x.stopping > 0 || x.state.status() == core.JobFailing) {
			x.recordConcurrent(t, u.Cause)
		}
		t.startFailed = t.startFailed || !canceling && e.state != core.ExecutionRunning
		x.loss = x.loss || u.Cause.Kind == core.Lost.String()
		x.noteLosses(from, u, canceling)
		x.fail(t, u.Cause)
	default: // CREATED, SCHEDULED, DEPLOYING and CANCELING carry no new information
	}
	return t
}

// recordConcurrent adds to the history the failure of an attempt that was being canceled because another one failed.
// This failure may be the real cause, which the other attempt only noticed first. At most one is recorded per event.
func (x *ExecutionGraph) recordConcurrent(t *task, cause FailureInfo) {
	if x.concurrentRecorded {
		return
	}
	x.concurrentRecorded = true
	if cause.At == 0 {
		cause.At = x.now.UnixMilli()
	}
	x.history.join(x.entry(t, cause))
}

// fail moves an attempt to FAILED, or to CANCELED if it was being canceled anyway.
func (x *ExecutionGraph) fail(t *task, cause FailureInfo) {
	if t.current.state == core.ExecutionCanceling {
		x.ended(t, core.ExecutionCanceled)
		return
	}
	if cause.At == 0 {
		cause.At = x.now.UnixMilli()
	}
	t.current.failure = &cause
	x.ended(t, core.ExecutionFailed)
	x.failures = append(x.failures, failed{task: t, info: cause})
}

// ended moves the current attempt of t to a terminal state.
func (x *ExecutionGraph) ended(t *task, s core.ExecutionState) {
	if t.current.deployed() {
		t.region.live--
		x.live--
		if s := t.current.state; s == core.ExecutionDeploying || s == core.ExecutionInitializing {
			x.started(t.region)
		}
	}
	if s != core.ExecutionFinished && t.current.state >= core.ExecutionRunning {
		t.vertex.interrupted = true
	}
	t.current.enter(s, x.now)
	if s != core.ExecutionFinished {
		return
	}
	x.finished++
	if x.stages != nil && !t.skipped() {
		t.current.kept, t.current.fingerprint = len(t.vertex.outputs) > 0, fingerprint(t.id())
		t.notePrepared(t.current.result)
	}
	if t.slot.needed--; t.slot.needed == 0 && t.slot.held {
		x.drop(t.slot)
		x.unneeded = append(x.unneeded, t.slot.id)
	}
}
