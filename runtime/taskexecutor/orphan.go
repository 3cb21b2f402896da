package taskexecutor

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/worker"
	"github.com/flink-go/flink-go/slots"
)

// maxLookupPause bounds the backoff between requests to the Dispatcher for a job's JobMaster.
const maxLookupPause = time.Second

// jobMasterLost handles a JobMaster that no longer responds or has dropped this TaskManager. The tasks keep running
// while the leader is asked for the new JobMaster. Without high availability or anything to take over, the job is
// dropped.
func (t *TaskExecutor) jobMasterLost(j *job, cause string) {
	t.ep.Assert()
	if j.dropped || j.orphaned {
		return
	}
	if t.cfg.Leader == nil || t.closing || !j.canBeTakenOver() {
		t.jobMasterGone(j, cause)
		return
	}
	t.log.Warn("the job master was lost; tasks keep running until a new one is found", keyJob, j.id, keyCause, cause)
	t.orphan(j)
	t.findJobMaster(j, rpc.Address{})
}

// canBeTakenOver reports whether the job has tasks or slots here that another JobMaster could take over.
func (j *job) canBeTakenOver() bool {
	if j.worker != nil && len(j.graph) == 0 {
		return false // the worker was prepared for a graph that another JobMaster may not have
	}
	return len(j.attempts) > 0 || len(j.ended) > 0 || j.wasRegistered && len(j.allocs) > 0
}

// orphan ends the connection to the JobMaster and starts the orphan timeout. Tasks and slots are kept.
func (t *TaskExecutor) orphan(j *job) {
	j.orphaned, j.registered, j.connecting, j.offering, j.retries = true, false, false, false, 0
	j.session++
	if j.monitor != nil {
		j.monitor.Stop()
		j.monitor = nil
	}
	// Drop queued operator events: j.sources has recorded them, and the next registration reports them.
	j.out = outbox{items: slices.DeleteFunc(j.out.items, func(o outgoing) bool { return o.event != nil })}
	if j.stopOrphan == nil {
		j.stopOrphan = t.ep.After(t.cfg.OrphanTimeout, func() {
			t.jobMasterGone(j, fmt.Sprintf("no job master came back for it within %v (high-availability.orphan-timeout)", t.cfg.OrphanTimeout))
		})
	}
}

// findJobMaster asks the leader's Dispatcher for the job's JobMaster. asked is the Dispatcher of the previous failed
// attempt, or zero. The same Dispatcher is retried after a backoff, a different one immediately.
func (t *TaskExecutor) findJobMaster(j *job, asked rpc.Address) {
	session, pause := j.session, time.Duration(0)
	if asked != (rpc.Address{}) {
		pause = min(t.backoff(j.retries), maxLookupPause)
		j.retries++
	}
	var leader rpc.Address
	rpc.Await(t.ep, func(ctx context.Context) (at rpc.Address, err error) {
		if leader, err = t.leader(ctx, asked, pause); err != nil {
			return at, err
		}
		ctx, cancel := context.WithTimeout(ctx, t.cfg.CallTimeout)
		defer cancel()
		answer, err := t.cfg.Service.Dispatcher(leader).RequestJobMaster(ctx, &pb.RequestJobMasterRequest{JobId: j.id.Bytes()})
		if err != nil {
			return at, err
		}
		at = rpc.Address{Server: answer.GetServer(), Endpoint: answer.GetEndpoint()}
		at.Token, err = core.TokenFromBytes(answer.GetToken())
		return at, err
	}, func(at rpc.Address, err error) {
		switch {
		case j.dropped || session != j.session:
		case err == nil:
			j.asked = leader
			t.follow(j, at)
		case core.KindOf(err) == core.NotFound:
			t.jobMasterGone(j, fmt.Sprintf("the leader does not have the job: %v", err))
		default:
			if j.retries == 0 {
				t.log.Info("no job master for the job yet; asking on", keyJob, j.id, "leader", leader.Server, keyCause, err)
			}
			if leader == (rpc.Address{}) {
				leader = rpc.Address{Endpoint: "nobody"}
			}
			t.findJobMaster(j, leader)
		}
	})
}

// leader returns the leader's Dispatcher. If that is unknown or equals asked, it first waits up to pause for a change.
func (t *TaskExecutor) leader(ctx context.Context, asked rpc.Address, pause time.Duration) (rpc.Address, error) {
	at, changed := t.cfg.Leader()
	if pause > 0 && (at == asked || at.Server == "") {
		timer := time.NewTimer(pause)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-changed:
		case <-ctx.Done():
			return at, rpc.ContextError(ctx, "look for the leader", string(t.cfg.Resource))
		}
		at, _ = t.cfg.Leader()
	}
	if at.Server == "" {
		return rpc.Address{}, core.E("look for the leader", core.Unavailable, string(t.cfg.Resource), errors.New("no leader is known"))
	}
	return at, nil
}

// follow registers an orphaned job at a JobMaster. For a new JobMaster it drops queued messages other than task states.
func (t *TaskExecutor) follow(j *job, at rpc.Address) {
	j.leaderChanged = false
	if at != j.master {
		t.discardPrepared(j) // the upgrade was lost with its JobMaster
		j.out.items = slices.DeleteFunc(j.out.items, func(o outgoing) bool { return o.state == nil })
		waiting := make([]*attempt, 0, len(j.attempts))
		for _, a := range j.attempts {
			if a.waits && !a.state.Terminal() {
				waiting = append(waiting, a)
			}
		}
		sortAttempts(waiting)
		for _, a := range waiting {
			j.out.items = append(j.out.items, outgoing{checkpoint: &pb.CheckpointReport{
				Attempt: worker.AttemptToProto(a.id), Outcome: &pb.CheckpointReport_Waits{Waits: true},
			}})
		}
		j.master, j.gateway = at, t.cfg.Service.JobMaster(at)
		t.log.Info("the job has a new job master", keyJob, j.id, "address", at.Server)
	}
	t.connect(j)
}

// watchLeader looks up the ResourceManager and all JobMasters again whenever the leader changes. The previous ones
// belong to a session that has ended, even if they still respond.
func (t *TaskExecutor) watchLeader(known rpc.Address) {
	rpc.Await(t.ep, func(ctx context.Context) (rpc.Address, error) {
		for {
			at, changed := t.cfg.Leader()
			if at.Server != "" && at != known {
				return at, nil
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return at, rpc.ContextError(ctx, "follow the leader", string(t.cfg.Resource))
			}
		}
	}, func(at rpc.Address, err error) {
		if err != nil || t.closing {
			return
		}
		if known != (rpc.Address{}) {
			for _, j := range t.sortedJobs() {
				j.leaderChanged = true
				if j.orphaned { // restart the lookup, which may be waiting for the previous leader
					t.orphan(j)
					t.findJobMaster(j, rpc.Address{})
				} else {
					t.jobMasterLost(j, "the leader changed")
				}
			}
		}
		if t.rmOutdated() {
			t.rmSearch("the leader changed")
		}
		t.watchLeader(at)
	})
}

// checkMayEndTasks refuses an order to end tasks while the job's JobMaster may be that of a former leader. Such a
// JobMaster can run on for a moment, and could restart tasks that are about to be taken over. A JobMaster that is
// still in charge repeats its order after the next heartbeat.
func (j *job) checkMayEndTasks(op string) error {
	if !j.leaderChanged {
		return nil
	}
	return core.E(op, core.Unavailable, j.id.String(),
		errors.New("the leader has changed, and has not named the JobMaster of the job yet"))
}

// takeOver adds the job's slots, tasks and source state to a repeated registration, so a new JobMaster can adopt them.
func (t *TaskExecutor) takeOver(j *job, in *pb.RegisterTaskManagerRequest) {
	if !j.wasRegistered {
		return
	}
	// This registration covers all operator events so far. Events that arrive while it is in flight are sent after it.
	j.out.items = slices.DeleteFunc(j.out.items, func(o outgoing) bool { return o.event != nil })
	for _, s := range t.table.Job(j.id) {
		if _, own := j.allocs[s.Alloc]; own && s.State == slots.TableActive {
			in.Slots = append(in.Slots, t.slotOffer(j, s))
		}
	}
	in.Checkpoint, in.DataSecret = j.checkpoint, j.secret
	if len(j.graph) > 0 {
		sum := sha256.Sum256(j.graph)
		in.JobGraph = sum[:]
	}
	for _, r := range j.ended { // finished attempts get the size budget first: their accumulators are never sent again
		in.Tasks = append(in.Tasks, r)
	}
	for _, a := range j.attempts {
		in.Tasks = append(in.Tasks, a.forTakeOver())
	}
	if left := worker.FitAccumulators(in.Tasks); left > 0 {
		t.log.Warn("accumulators are too large for the next job master", keyJob, j.id, "subtasks", left)
	}
	slices.SortFunc(in.Tasks, func(a, b *pb.TaskReport) int { return worker.CompareAttempts(a.GetAttempt(), b.GetAttempt()) })
	in.Sources = j.sources.reports()
}

// forTakeOver describes an attempt to a new JobMaster. A failed or canceled attempt is reported as still active,
// because its terminal state and cause follow through the outbox.
func (a *attempt) forTakeOver() *pb.TaskReport {
	state := a.state
	switch {
	case a.canceling && state != core.ExecutionFinished, state == core.ExecutionCanceled:
		state = core.ExecutionCanceling
	case state == core.ExecutionFailed:
		state = core.ExecutionRunning
	}
	r := &pb.TaskReport{Attempt: worker.AttemptToProto(a.id), State: state.String(), AllocationId: a.alloc.Bytes()}
	if a.report != nil {
		r.Io, r.Accumulators, r.Result = a.report.GetIo(), a.report.GetAccumulators(), a.report.GetResult()
	}
	return r
}

// remember keeps the final report of a finished attempt, for a JobMaster that takes the job over.
func (j *job) remember(id core.ExecutionAttemptID, alloc core.AllocationID, s *pb.TaskState) {
	j.ended[subtask{id.Graph, id.Vertex, id.Subtask}] = &pb.TaskReport{
		Attempt: s.GetAttempt(), State: s.GetState(), Io: s.GetIo(), Accumulators: s.GetAccumulators(), AllocationId: alloc.Bytes(),
		Result: s.GetResult(),
	}
}

// forget drops the reports of finished attempts of the subtask that id is being deployed for.
func (j *job) forget(id core.ExecutionAttemptID) {
	for s, r := range j.ended {
		if s.vertex == id.Vertex && s.index == id.Subtask {
			delete(j.ended, s)
			if old, err := worker.AttemptFromProto(r.GetAttempt()); err == nil {
				j.sources.drop(old)
			}
		}
	}
}

// freeRefused frees the slots that the JobMaster has refused to take over, which cancels their tasks.
func (t *TaskExecutor) freeRefused(j *job, allocations [][]byte) {
	for _, b := range allocations {
		alloc, err := core.AllocationIDFromBytes(b)
		if _, own := j.allocs[alloc]; err == nil && own {
			t.freeSlot(j, alloc, "not taken over by the job master")
		}
	}
}
