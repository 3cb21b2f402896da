package jobmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/splits"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

// apply executes the scheduler's effects. An effect may trigger the slot pool, and through it the scheduler again. Such
// reentrant calls only queue their effects, so all effects run in the order in which they were decided.
func (m *JobMaster) apply(effects []scheduler.Effect) {
	m.ep.Assert()
	m.effects = append(m.effects, effects...)
	if m.running {
		return
	}
	m.running = true
	for len(m.effects) > 0 {
		e := m.effects[0]
		m.effects = m.effects[1:]
		m.carryOut(e)
	}
	m.running = false
	m.checkpoints.syncJobState()
	m.reportCondition()
	m.armTimer()
}

func (m *JobMaster) carryOut(e scheduler.Effect) {
	now := time.Now()
	switch e := e.(type) {
	case scheduler.RequestSlots:
		m.yieldReservation()
		m.applyPool(m.pool.Request(now, e.Requests))
	case scheduler.AdoptSlots: // endTakeOver has already added the slots to the pool
	case scheduler.ReturnSlots:
		m.applyPool(m.pool.Return(now, e.Slots))
	case scheduler.Deploy:
		m.deploy(e)
	case scheduler.StoreCommit:
		m.storeCommit(e.Commits)
	case scheduler.CancelTasks:
		m.cancelTasks(e)
	case scheduler.RestartAt:
		m.restart = e.At
	case scheduler.SubtasksReset:
		m.checkpoints.whenDecided(func() { m.resetSources(e) })
	case scheduler.FailureRecorded:
		m.logFailure(e)
	case scheduler.RequestVerdict:
		m.judge(e.End)
	case scheduler.TransactionsLeft:
		m.log.Error("transactions are left", keyCause, e.Message)
	case scheduler.StatusChanged:
		m.statusChanged(e)
	default:
		panic(fmt.Sprintf("jobmaster: unknown effect %T", e))
	}
}

// resetSources returns to the assigner the splits that restarting subtasks received after the restored checkpoint.
func (m *JobMaster) resetSources(e scheduler.SubtasksReset) {
	for op, s := range m.sources {
		if s.vertex == e.Vertex {
			m.sendSourceEvents(op, s, s.splits.Reset(e.Subtasks, m.checkpoints.latest()))
			m.alignment.reset(op, e.Subtasks)
			m.align()
		}
	}
}

func (m *JobMaster) logFailure(e scheduler.FailureRecorded) {
	if e.Restart.IsZero() {
		m.log.Error("job fails", "task", e.Entry.Task, keyTM, e.Entry.Resource, keyCause, e.Entry.Message)
		return
	}
	m.log.Warn("subtasks restart", "task", e.Entry.Task, keyTM, e.Entry.Resource, keyCause, e.Entry.Message, "subtasks", e.Tasks, "at", e.Restart)
}

func (m *JobMaster) statusChanged(e scheduler.StatusChanged) {
	m.log.Info("job changed", keyFrom, e.From, keyTo, e.To)
	m.journalStatus(e)
	if e.From == core.JobCreated {
		close(m.begun)
	}
	if e.To == core.JobRestarting {
		m.applySeat(m.seat.Restarting(m.exec.Failure()))
	}
	if e.To.Terminal() {
		m.finishWhenStored()
	}
	if m.cfg.OnStatus != nil {
		m.cfg.OnStatus(e.From, e.To, e.At)
	}
}

// applyPool executes the slot pool's effects. It notifies the scheduler in batches, so that an offer of many slots
// causes one deployment, and a lost TaskManager causes one failure.
func (m *JobMaster) applyPool(effects []slots.PoolEffect) {
	now := time.Now()
	m.followReservation(effects)
	var assigned []scheduler.Assigned
	var lost []int
	var cause error
	// Failures are applied last. They cause a new declaration, which an older one in effects must not overwrite.
	var failed []slots.PoolFailed
	for _, e := range effects {
		switch e := e.(type) {
		case slots.PoolDeclare:
			m.rm.declare(e.Required)
		case slots.PoolAssigned:
			a := scheduler.Assigned{ID: e.Request, Slot: e.Slot}
			if tm := m.tms[e.Slot.Slot.Resource]; tm != nil {
				a.Host = tm.host
			}
			assigned = append(assigned, a)
		case slots.PoolLost:
			lost, cause = append(lost, e.Request), e.Cause
		case slots.PoolFailed:
			failed = append(failed, e)
		case slots.PoolRelease:
			m.freeSlot(e.Slot, e.Cause)
		default:
			panic(fmt.Sprintf("jobmaster: unknown effect %T", e))
		}
	}
	for _, f := range failed {
		m.apply(m.exec.SlotsFailed(now, f.Requests, scheduler.FailureOf(f.Err, now)))
	}
	if len(lost) > 0 {
		m.apply(m.exec.SlotsLost(now, lost, scheduler.FailureOf(cause, now)))
	}
	if len(assigned) > 0 {
		m.apply(m.exec.SlotsAssigned(now, assigned))
	}
	if !m.running {
		m.reportCondition()
		m.armTimer()
	}
}

// armTimer sets the timer to the earliest deadline of the slot pool, the scheduler and the checkpoint coordinator.
func (m *JobMaster) armTimer() {
	at, ok := m.pool.NextTick()
	if !m.restart.IsZero() && (!ok || m.restart.Before(at)) {
		at, ok = m.restart, true
	}
	if !ok {
		at = time.Time{}
	}
	if next, due := m.checkpoints.core.NextTick(); due && (!ok || next.Before(at)) {
		at, ok = next, true
	}
	if at.Equal(m.timerAt) {
		return
	}
	m.stopTick()
	m.stopTick, m.timerAt = func() {}, at
	if ok {
		m.stopTick = m.ep.After(time.Until(at), m.tick)
	}
}

func (m *JobMaster) tick() {
	m.timerAt = time.Time{}
	now := time.Now()
	if !m.restart.IsZero() && !m.restart.After(now) {
		m.restart = time.Time{}
	}
	m.pool.Retain(m.exec.PartitionHolders())
	m.applyPool(m.pool.Tick(now))
	m.apply(m.exec.Tick(now))
	m.checkpoints.run(m.checkpoints.core.Tick(now))
}

// deploy sends each TaskManager its subtasks in one call. The calls share one list of locations.
func (m *JobMaster) deploy(d scheduler.Deploy) {
	locations := make([]*pb.VertexLocations, len(d.Locations))
	for i, l := range d.Locations {
		locations[i] = &pb.VertexLocations{
			Worker: l.Worker, Attempt: l.Attempt, Parallelism: int32(l.Parallelism), Released: l.Released,
		}
	}
	if isRestart(d) && !d.Abort {
		m.checkpoints.whenDecided(func() { m.checkpoints.core.Recovered(time.Now()) })
	}
	for _, part := range d.TaskManagers {
		tm := m.tms[part.Resource]
		if tm == nil { // the TaskManager was lost meanwhile, and its slots are being removed
			m.apply(m.exec.DeployFailed(time.Now(), part, m.failure(core.E("deploy", core.Unavailable, string(part.Resource),
				errors.New("the TaskManager is not registered any more")))))
			continue
		}
		in := &pb.SubmitTasksRequest{
			JobId:          m.cfg.Job.ID.Bytes(),
			JobMasterToken: m.token.Bytes(),
			JobGraphHash:   m.cfg.Job.Hash,
			GraphId:        m.exec.Graph().Bytes(),
			Tasks:          make([]*pb.TaskDeployment, len(part.Tasks)),
			Locations:      locations,
			Workers:        d.Workers,
			BlobAddress:    m.cfg.BlobAddress,
			ResourceId:     string(part.Resource),
			DataSecret:     m.secret,
		}
		if !tm.hasGraph {
			in.JobGraph = m.graphJSON
			tm.hasGraph = true // calls are sent in order, so later deployments can omit the graph
		}
		all := make([]pb.TaskDeployment, len(part.Tasks))
		for i, t := range part.Tasks {
			td := &all[i]
			td.Vertex, td.Subtask, td.Attempt = int32(t.Vertex), int32(t.Subtask), int32(t.Attempt)
			td.AllocationId, td.Lineage = t.Allocation.Bytes(), t.Lineage
			td.Commit, td.Abort = d.Commits[m.cfg.Job.Vertices[t.Vertex].ID], d.Abort
			in.Tasks[i] = td
		}
		m.postDecided(tm, func() {
			in.Checkpoints = m.checkpoints.context()
			m.log.Info("deploying", keyTM, part.Resource, "subtasks", len(part.Tasks), "restore", in.GetCheckpoints().GetRestore())
		}, func(ctx context.Context) error {
			_, err := tm.gateway.SubmitTasks(ctx, in)
			return err
		}, func(err error) {
			if err != nil {
				m.deployFailed(tm, part, fmt.Errorf("deploy on TaskManager %s: %w", part.Resource, err))
				return
			}
			m.exec.Deployed(part)
		})
	}
}

func isRestart(d scheduler.Deploy) bool {
	for _, part := range d.TaskManagers {
		for _, t := range part.Tasks {
			if t.Attempt > 0 {
				return true
			}
		}
	}
	return false
}

// deployFailed handles a failed deployment call. It releases the slots, so that the restart uses other ones.
func (m *JobMaster) deployFailed(tm *taskManager, part scheduler.Deployment, err error) {
	tm.hasGraph = false
	m.log.Warn("deployment failed", keyTM, tm.id, keyCause, err)
	m.apply(m.exec.DeployFailed(time.Now(), part, m.failure(err)))
	seen := map[core.AllocationID]bool{}
	for _, t := range part.Tasks {
		if seen[t.Allocation] {
			continue
		}
		seen[t.Allocation] = true
		if effects := m.pool.FailSlot(tm.id, t.Allocation, err); effects != nil {
			m.freeSlot(slots.PoolSlot{Alloc: t.Allocation, Slot: core.SlotID{Resource: tm.id}}, "a deployment into the slot failed")
			m.applyPool(effects)
		}
	}
}

func (m *JobMaster) failure(err error) scheduler.FailureInfo {
	return scheduler.FailureOf(err, time.Now())
}

func (m *JobMaster) cancelTasks(c scheduler.CancelTasks) {
	tm := m.tms[c.Resource]
	if tm == nil {
		return
	}
	in := &pb.CancelTasksRequest{
		JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(),
		GraceMillis: m.seat.CancelGrace(m.exec.Status()).Milliseconds(),
	}
	for _, a := range c.Attempts {
		in.Attempts = append(in.Attempts, attemptToProto(a))
	}
	m.post(tm, func(ctx context.Context) error {
		_, err := tm.gateway.CancelTasks(ctx, in)
		return err
	}, func(err error) {
		switch {
		case err == nil:
		case isJobUnknown(err):
			m.dropTaskManager(tm.id, core.Unavailable, fmt.Errorf("it does not know the job any more: %w", err))
		default: // the next heartbeat shows what still runs, and the cancel is repeated
			m.log.Warn("cancel did not arrive", keyTM, tm.id, "subtasks", len(in.GetAttempts()), keyCause, err)
		}
	})
}

// isJobUnknown reports whether a TaskManager's error means that it no longer serves this job for this JobMaster.
func isJobUnknown(err error) bool {
	kind := core.KindOf(err)
	return kind == core.NotFound || kind == core.Fenced
}

// freeSlot is the first step of a slot's release: SlotPool -> TaskManager -> ResourceManager.
func (m *JobMaster) freeSlot(s slots.PoolSlot, cause string) {
	tm := m.tms[s.Slot.Resource]
	if tm == nil {
		return
	}
	in := &pb.FreeSlotRequest{AllocationId: s.Alloc.Bytes(), JobMasterToken: m.token.Bytes(), Cause: cause}
	m.post(tm, func(ctx context.Context) error {
		_, err := tm.gateway.FreeSlot(ctx, in)
		return err
	}, func(err error) {
		if err != nil && !isJobUnknown(err) { // the next heartbeat still lists the slot, and it is freed again
			m.log.Warn("slot was not freed", keyTM, tm.id, keyAlloc, s.Alloc, keyCause, err)
		}
	})
}

// sendSourceEvents sends events to the subtasks of a source. It skips subtasks that are not deployed, since their
// splits return to the assigner when they are reset.
func (m *JobMaster) sendSourceEvents(op core.OperatorID, s *source, assignments []splits.Assignment) {
	for _, a := range assignments {
		id, on, ok := m.exec.CurrentOf(s.vertex, a.Subtask)
		tm := m.tms[on]
		if !ok || tm == nil {
			continue
		}
		payload, err := proto.Marshal(a.Event)
		if err != nil {
			panic(fmt.Sprintf("jobmaster: a SourceEvent cannot be written: %v", err))
		}
		m.postEvent(tm, &pb.OperatorEvent{Attempt: attemptToProto(id), Operator: op.Bytes(), Payload: payload})
	}
}

// deliver builds the call that sends operator events to a TaskManager. If the call fails, the recipients fail.
func (m *JobMaster) deliver(tm *taskManager, events []*pb.OperatorEvent) (send func(ctx context.Context) error, done func(error)) {
	in := &pb.DeliverOperatorEventsRequest{JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Events: events}
	send = func(ctx context.Context) error {
		_, err := tm.gateway.DeliverOperatorEvents(ctx, in)
		return err
	}
	done = func(err error) {
		if err == nil {
			return
		}
		var ids []core.ExecutionAttemptID
		for _, e := range events {
			if id, err := attemptFromProto(e.GetAttempt()); err == nil {
				ids = append(ids, id)
			}
		}
		m.apply(m.exec.FailAttempts(time.Now(), ids, m.failure(fmt.Errorf("send event to TaskManager %s: %w", tm.id, err))))
	}
	return send, done
}

// dropTaskManager removes a TaskManager and fails its slots and tasks. kind is Canceled for an orderly shutdown.
func (m *JobMaster) dropTaskManager(id core.ResourceID, kind core.Kind, cause error) {
	m.ep.Assert()
	tm := m.tms[id]
	if tm == nil {
		return
	}
	if m.pool.SlotsOn(id) > 0 {
		m.log.Warn("TaskManager is gone", keyTM, id, keyCause, cause)
	} else {
		m.log.Info("TaskManager left", keyTM, id, keyCause, cause)
	}
	tm.gone, tm.queue = true, nil
	delete(m.tms, id)
	m.monitor.Forget(id)
	if t := m.takeover; t != nil {
		delete(t.reports, id)
		m.exec.Reported(id, nil)
	}
	cause = core.E("use TaskManager", kind, string(id), cause)
	m.exec.PartitionsLost(id, m.failure(cause))
	m.applyPool(m.pool.DropTaskManager(id, cause))
	if m.cfg.Job.Config.Staged() { // the lost partitions need rescheduling even if the TaskManager's slots were idle
		m.apply(m.exec.Tick(time.Now()))
	}
}

// finish archives the job and releases its resources. It withdraws the requirements at the ResourceManager before it
// frees the slots, so that the ResourceManager does not allocate them to this job again.
func (m *JobMaster) finish() {
	status := m.exec.Status()
	m.ending = 2
	if status == core.JobFinished {
		m.seat.Finished(m.checkpoints.core.HandOver(time.Now()))
	}
	m.checkpoints.ended(status, m.shutdownStepDone)
	m.final = m.exec.Archive(time.Now(), "")
	m.explainExits(m.final)
	m.checkpoints.addInputWarnings(m.final)
	m.final.Checkpoints = m.checkpoints.archive()
	close(m.ended)
	m.restart = time.Time{}
	m.placement.held = m.pool.Slots()
	m.pool.ReleaseAll("the job has ended") // the effects are dropped: each TaskManager gets one notice below
	tms := slices.SortedFunc(maps.Values(m.tms), func(a, b *taskManager) int { return cmp.Compare(a.id, b.id) })
	clear(m.tms) // later calls from TaskManagers are rejected
	for _, tm := range tms {
		m.monitor.Forget(tm.id)
		tm.queue = nil // the queued calls are for tasks that have ended
	}
	if m.seat.HandsOver(status) { // the slots stay with the job
		m.handOver.keep(tms)
		tms = nil
	}
	m.rm.disconnect(status.String(), func() { m.disconnectTaskManagers(tms, status.String()) })
}

// shutdownStepDone counts down the two steps that follow the end of a job: releasing its slots and deleting the
// checkpoints that it does not retain.
func (m *JobMaster) shutdownStepDone() {
	if m.ending--; m.ending == 0 {
		m.allDone()
	}
}

// disconnectTaskManagers notifies TaskManagers that the job has ended, so that they free its slots.
func (m *JobMaster) disconnectTaskManagers(tms []*taskManager, status string) {
	open := len(tms)
	if open == 0 {
		m.shutdownStepDone()
	}
	for _, tm := range tms {
		m.post(tm, func(ctx context.Context) error {
			_, err := tm.gateway.DisconnectJobMaster(ctx, &pb.JobMasterLostRequest{
				JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Cause: "the job is " + status, Over: true,
			})
			return err
		}, func(err error) {
			if err != nil {
				m.log.Warn("TaskManager was not notified of the end of the job; it notices by its heartbeats", keyTM, tm.id, keyCause, err)
			}
			tm.gone = true
			if open--; open == 0 {
				m.shutdownStepDone()
			}
		})
	}
}

func attemptToProto(a core.ExecutionAttemptID) *pb.ExecutionAttemptID {
	return &pb.ExecutionAttemptID{
		Graph: a.Graph.Bytes(), Vertex: a.Vertex.Bytes(), Subtask: int32(a.Subtask), Attempt: int32(a.Attempt),
	}
}

func attemptFromProto(p *pb.ExecutionAttemptID) (core.ExecutionAttemptID, error) {
	graphID, err := core.GraphIDFromBytes(p.GetGraph())
	if err != nil {
		return core.ExecutionAttemptID{}, err
	}
	a := core.ExecutionAttemptID{Graph: graphID, Subtask: int(p.GetSubtask()), Attempt: int(p.GetAttempt())}
	if len(p.GetVertex()) != len(a.Vertex) {
		return a, fmt.Errorf("cannot read JobVertexID: it has %d bytes, want %d", len(p.GetVertex()), len(a.Vertex))
	}
	copy(a.Vertex[:], p.GetVertex())
	return a, nil
}
