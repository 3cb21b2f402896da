package taskexecutor

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/worker"
	"github.com/flink-go/flink-go/slots"
)

// workerEntry tracks one worker from its start to its Exited event. It implements WorkerEvents by posting each event to
// the mailbox, which preserves their order.
type workerEntry struct {
	t      *TaskExecutor
	job    *job
	number int
	worker Worker
	slots  int // number of slots that its limits are set for

	overdue bool                          // killed because a task ignored its cancellation; main goroutine only
	metrics atomic.Pointer[workerMetrics] // nil before the first report
}

func (w *workerEntry) TaskState(s *pb.TaskState) { w.t.ep.Run(func() { w.t.taskState(w, s) }) }

func (w *workerEntry) OperatorEvent(e *pb.OperatorEvent) {
	w.t.ep.Run(func() { w.t.operatorEvent(w, e) })
}

func (w *workerEntry) Checkpoint(r *pb.CheckpointReport) {
	w.t.ep.Run(func() { w.t.checkpointReport(w, r) })
}

func (w *workerEntry) Exited(cause *pb.ErrorInfo) { w.t.ep.Run(func() { w.t.workerExited(w, cause) }) }

// workers returns the running workers in a fixed order.
func (t *TaskExecutor) workers() []*workerEntry {
	return slices.SortedFunc(maps.Keys(t.running), func(a, b *workerEntry) int {
		return cmp.Or(bytes.Compare(a.job.id[:], b.job.id[:]), cmp.Compare(a.number, b.number))
	})
}

// jobOf returns the job that a call refers to, and rejects callers other than the job's JobMaster.
func (t *TaskExecutor) jobOf(op string, jobID, token []byte) (*job, error) {
	id, err := core.JobIDFromBytes(jobID)
	if err != nil {
		return nil, core.E(op, core.Invalid, "", err)
	}
	j := t.jobs[id]
	if j == nil {
		return nil, core.E(op, core.NotFound, id.String(), fmt.Errorf("the job has no slot on TaskManager %s", t.cfg.Resource))
	}
	if string(token) != string(j.master.Token.Bytes()) {
		return nil, core.E(op, core.Fenced, id.String(), errors.New("the caller is not the job master that the slots were given to"))
	}
	return j, nil
}

// SubmitTasks implements rpc.TaskExecutorGateway. It returns once the deployment is queued for the worker. The outcome
// of each task is reported through its state changes.
func (t *TaskExecutor) SubmitTasks(ctx context.Context, in *pb.SubmitTasksRequest) (*pb.SubmitTasksResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.SubmitTasksResponse, error) {
		if err := t.submit(in); err != nil {
			return nil, err
		}
		return &pb.SubmitTasksResponse{}, nil
	})
}

func (t *TaskExecutor) submit(in *pb.SubmitTasksRequest) error {
	const op = "submit tasks"
	t.ep.Assert()
	j, err := t.jobOf(op, in.GetJobId(), in.GetJobMasterToken())
	if err != nil {
		return err
	}
	if got := in.GetResourceId(); got != "" && got != string(t.cfg.Resource) {
		return core.E(op, core.Invalid, got, fmt.Errorf("this is TaskManager %s", t.cfg.Resource))
	}
	graphID, err := core.GraphIDFromBytes(in.GetGraphId())
	if err != nil {
		return core.E(op, core.Invalid, j.id.String(), err)
	}
	if len(in.GetJobGraph()) > 0 {
		vertices, err := vertexIDs(in.GetJobGraph())
		if err != nil {
			return core.E(op, core.Invalid, j.id.String(), err)
		}
		j.graph, j.vertices, j.secret = in.GetJobGraph(), vertices, in.GetDataSecret()
	}
	if len(j.graph) == 0 {
		return core.E(op, core.Conflict, j.id.String(), errors.New("the job graph is not here; send it along"))
	}
	// Validate the whole request before deploying any of its tasks.
	type task struct {
		deployment *pb.TaskDeployment
		id         core.ExecutionAttemptID
		alloc      core.AllocationID
	}
	var tasks []task
	for _, d := range in.GetTasks() {
		if v := int(d.GetVertex()); v < 0 || v >= len(j.vertices) {
			return core.E(op, core.Invalid, j.id.String(), fmt.Errorf("vertex %d: the job graph has %d", v, len(j.vertices)))
		}
		id := core.ExecutionAttemptID{Graph: graphID, Vertex: j.vertices[d.GetVertex()], Subtask: int(d.GetSubtask()), Attempt: int(d.GetAttempt())}
		if j.knows(id) {
			continue // a repeated deployment, or its cancellation arrived first
		}
		alloc, err := core.AllocationIDFromBytes(d.GetAllocationId())
		if err != nil {
			return core.E(op, core.Invalid, id.String(), err)
		}
		s, ok := t.table.Slot(alloc)
		if _, own := j.allocs[alloc]; !ok || !own || s.State == slots.TableReleasing {
			return core.E(op, core.NotFound, id.String(), fmt.Errorf("allocation %s is not a slot of the job here", alloc))
		}
		tasks = append(tasks, task{d, id, alloc})
	}
	if len(tasks) == 0 {
		return nil
	}
	if j.worker == nil {
		j.worker = t.startWorker(j, j.graph, j.listener, in.GetBlobAddress(), in.GetDataSecret())
	}
	deploy := &pb.SubmitTasksRequest{
		JobId:        in.GetJobId(),
		JobGraphHash: in.GetJobGraphHash(),
		GraphId:      in.GetGraphId(),
		Locations:    in.GetLocations(),
		Workers:      in.GetWorkers(),
		ResourceId:   in.GetResourceId(),
		Checkpoints:  in.GetCheckpoints(),
	}
	for _, task := range tasks {
		// A deployment implies that the JobMaster accepted the slot, even if its response to the offer has not arrived.
		t.table.Activate(task.alloc)
		j.note(task.id)
		j.forget(task.id)
		j.attempts[task.id] = &attempt{id: task.id, alloc: task.alloc, worker: j.worker, state: core.ExecutionDeploying}
		deploy.Tasks = append(deploy.Tasks, task.deployment)
	}
	t.armExpiry()
	t.log.Info("deploying", keyJob, j.id, "tasks", len(tasks), "worker", j.worker.number)
	j.worker.worker.Deploy(deploy)
	return nil
}

// resize gives the job's worker, if it has one, the limits of the slots that the job holds now.
func (j *job) resize() {
	if j.worker == nil || j.worker.slots == len(j.allocs) {
		return
	}
	j.worker.slots = len(j.allocs)
	if w, ok := j.worker.worker.(Resizable); ok {
		w.Resize(len(j.allocs))
	}
}

func (j *job) knows(id core.ExecutionAttemptID) bool {
	n, ok := j.newest[subtask{id.Graph, id.Vertex, id.Subtask}]
	return ok && id.Attempt <= n
}

func (j *job) note(id core.ExecutionAttemptID) {
	j.newest[subtask{id.Graph, id.Vertex, id.Subtask}] = id.Attempt
}

func (t *TaskExecutor) startWorker(j *job, graph []byte, l net.Listener, blobs string, secret []byte) *workerEntry {
	w := &workerEntry{t: t, job: j, number: j.workers, slots: len(j.allocs)}
	j.workers++
	t.running[w] = struct{}{}
	defer t.publish()
	spec := WorkerSpec{
		Job:         j.id,
		Graph:       graph,
		Blobs:       t.cfg.Service.Blob(rpc.Address{Server: blobs, Endpoint: "blob"}),
		Slots:       len(j.allocs),
		Profile:     t.cfg.SlotProfile,
		Settings:    worker.Settings(t.cfg.Settings),
		Number:      w.number,
		Listener:    l,
		DataAddress: t.dataAddress(l),
		Secret:      secret,
		Registry:    t.topics(j.id),
	}
	if j.worker != nil {
		spec.Predecessor = j.worker.worker
	}
	w.worker = t.cfg.Workers.Start(spec, w)
	return w
}

// topics returns the restricted view of the registry for the job's workers.
func (t *TaskExecutor) topics(job core.JobID) registry.Registry {
	if t.cfg.Registry == nil {
		return nil
	}
	return &registry.Topics{Registry: t.cfg.Registry, Namespace: t.cfg.TopicNamespace, Job: job}
}

// taskState records a state change that a worker reports, and forwards it to the JobMaster.
func (t *TaskExecutor) taskState(w *workerEntry, s *pb.TaskState) {
	t.ep.Assert()
	j := w.job
	id, err := worker.AttemptFromProto(s.GetAttempt())
	if err != nil {
		t.log.Warn("a worker reports a state of an attempt without proper id", keyJob, j.id, keyCause, err)
		return
	}
	state, err := core.ParseExecutionState(s.GetState())
	if err != nil {
		t.log.Warn("a worker reports an unknown state", keyJob, j.id, keyAttempt, id, keyCause, err)
		return
	}
	a := j.attempts[id]
	if a == nil || a.worker != w || a.state.Terminal() {
		return
	}
	report := t.log.Info
	if state == core.ExecutionFailed {
		report = t.log.Warn
	}
	report("task changed", keyJob, j.id, keyAttempt, id, keyFrom, a.state, keyTo, state,
		keyCause, s.GetCause().GetMessage())
	a.state = state
	if state.Terminal() && s.GetIo() != nil {
		a.report = &pb.TaskReport{Io: s.GetIo(), Accumulators: s.GetAccumulators(), Result: s.GetResult()}
	}
	t.enqueue(j, outgoing{state: s})
	if state.Terminal() {
		a.stopWatchdog()
		t.finishFree(j, a.alloc)
	}
}

// operatorEvent forwards an operator's event to its coordinator in the JobMaster.
func (t *TaskExecutor) operatorEvent(w *workerEntry, e *pb.OperatorEvent) {
	j := w.job
	id, err := worker.AttemptFromProto(e.GetAttempt())
	if err != nil {
		return
	}
	if a := j.attempts[id]; a == nil || a.worker != w {
		return
	}
	j.sources.fromReader(e)
	t.enqueue(j, outgoing{event: e})
}

// checkpointReport forwards a task's checkpoint report to the JobMaster.
func (t *TaskExecutor) checkpointReport(w *workerEntry, r *pb.CheckpointReport) {
	id, err := worker.AttemptFromProto(r.GetAttempt())
	if err != nil {
		return
	}
	a := w.job.attempts[id]
	if a != nil && a.worker != w {
		return
	}
	if a != nil && r.GetWaits() {
		a.waits = true
	}
	w.job.checkpoint = max(w.job.checkpoint, r.GetCheckpoint())
	if r.GetSnapshot() != nil && !w.job.dropped && t.lingers(w, r.GetCheckpoint()) {
		w.job.out.items = append(w.job.out.items, outgoing{checkpoint: r})
		return
	}
	t.enqueue(w.job, outgoing{checkpoint: r})
}

// CheckpointTasks implements rpc.TaskExecutorGateway. It returns once the event is queued for the worker. Attempts that
// have ended are skipped, and a trigger for them is declined.
func (t *TaskExecutor) CheckpointTasks(ctx context.Context, in *pb.CheckpointTasksRequest) (*pb.CheckpointTasksResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.CheckpointTasksResponse, error) {
		const op = "checkpoint tasks"
		j, err := t.jobOf(op, in.GetJobId(), in.GetJobMasterToken())
		if err != nil {
			return nil, err
		}
		j.checkpoint = max(j.checkpoint, in.GetTrigger().GetId())
		var workers []*workerEntry
		byWorker := make(map[*workerEntry][]*pb.ExecutionAttemptID)
		for _, p := range in.GetAttempts() {
			id, err := worker.AttemptFromProto(p)
			if err != nil {
				return nil, core.E(op, core.Invalid, j.id.String(), err)
			}
			if a := j.attempts[id]; a != nil && !a.state.Terminal() {
				if byWorker[a.worker] == nil {
					workers = append(workers, a.worker)
				}
				byWorker[a.worker] = append(byWorker[a.worker], p)
			} else if b := in.GetTrigger(); b != nil {
				t.enqueue(j, outgoing{checkpoint: &pb.CheckpointReport{Attempt: p, Checkpoint: b.GetId(), Outcome: &pb.CheckpointReport_Declined{
					Declined: worker.ErrorInfo(core.E("trigger checkpoint", core.NotFound, id.String(), errors.New("the task does not run here")))}}})
			}
		}
		for _, w := range workers {
			w.worker.Checkpoint(&pb.CheckpointTasksRequest{Attempts: byWorker[w], Event: in.GetEvent()})
		}
		return &pb.CheckpointTasksResponse{}, nil
	})
}

// endAttempt reports the terminal state of an attempt on behalf of a worker that has exited.
func (t *TaskExecutor) endAttempt(a *attempt, state core.ExecutionState, cause *pb.ErrorInfo) {
	s := &pb.TaskState{Attempt: worker.AttemptToProto(a.id), State: state.String(), AtMillis: time.Now().UnixMilli()}
	if state == core.ExecutionFailed {
		s.Cause = cause
	}
	if a.report != nil {
		s.Io, s.Accumulators = a.report.GetIo(), a.report.GetAccumulators()
	}
	t.taskState(a.worker, s)
}

// workerExited ends the attempts of a worker that has exited. They fail, unless they were being canceled.
func (t *TaskExecutor) workerExited(w *workerEntry, cause *pb.ErrorInfo) {
	t.ep.Assert()
	if _, ok := t.running[w]; !ok {
		return
	}
	delete(t.running, w)
	t.publish()
	w.Stirred()
	j := w.job
	crashed := cause != nil && !w.overdue
	if cause != nil {
		t.log.Warn("worker ended", keyJob, j.id, "worker", w.number, keyCause, cause.GetMessage())
	} else {
		t.log.Info("worker ended", keyJob, j.id, "worker", w.number)
		cause = &pb.ErrorInfo{Message: "the worker was stopped", Kind: core.Canceled.String()}
	}
	if j.worker == w {
		j.worker = nil
	}
	if p := j.prepared; p != nil && p.worker == w {
		p.exited(cause)
	}
	cause = proto.CloneOf(cause)
	cause.WorkerExited = true
	for _, a := range j.attemptsOf(w) {
		state := core.ExecutionFailed
		// A worker crash is reported as a failure even for an attempt that is being canceled. The crash may be the root
		// cause: peers saw their connections break and failed, which triggered the cancellation.
		if a.canceling && !crashed {
			state = core.ExecutionCanceled
		}
		t.endAttempt(a, state, cause)
	}
	t.finishDrop(j)
	t.checkIdle()
}

// attemptsOf returns the attempts in a worker that have not ended, in a fixed order.
func (j *job) attemptsOf(w *workerEntry) []*attempt {
	var of []*attempt
	for _, a := range j.attempts {
		if a.worker == w && !a.state.Terminal() {
			of = append(of, a)
		}
	}
	sortAttempts(of)
	return of
}

func sortAttempts(list []*attempt) {
	slices.SortFunc(list, func(a, b *attempt) int {
		return worker.CompareAttempts(worker.AttemptToProto(a.id), worker.AttemptToProto(b.id))
	})
}

// CancelTasks implements rpc.TaskExecutorGateway. It returns once the request is queued for the worker.
func (t *TaskExecutor) CancelTasks(ctx context.Context, in *pb.CancelTasksRequest) (*pb.CancelTasksResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.CancelTasksResponse, error) {
		j, err := t.jobOf("cancel tasks", in.GetJobId(), in.GetJobMasterToken())
		if err != nil {
			return nil, err
		}
		if err := j.checkMayEndTasks("cancel tasks"); err != nil {
			return nil, err
		}
		var running []*attempt
		for _, p := range in.GetAttempts() {
			id, err := worker.AttemptFromProto(p)
			if err != nil {
				return nil, core.E("cancel tasks", core.Invalid, j.id.String(), err)
			}
			switch a := j.attempts[id]; {
			case a != nil:
				running = append(running, a)
			case !j.knows(id):
				// The cancellation overtook the deployment. Record the attempt, so that the late deployment is ignored.
				j.note(id)
				t.enqueue(j, outgoing{state: &pb.TaskState{
					Attempt:  p,
					State:    core.ExecutionCanceled.String(),
					AtMillis: time.Now().UnixMilli(),
				}})
			}
		}
		t.cancel(j, running)
		if grace := time.Duration(in.GetGraceMillis()) * time.Millisecond; grace > 0 {
			for _, a := range running {
				t.killAfter(j, a, grace, "the limit during an upgrade or a rescale")
			}
		}
		return &pb.CancelTasksResponse{}, nil
	})
}

// cancel cancels attempts, and starts a watchdog for each in case it ignores the cancellation.
func (t *TaskExecutor) cancel(j *job, attempts []*attempt) {
	sortAttempts(attempts)
	var workers []*workerEntry // a successor may run beside a worker that is about to end
	byWorker := make(map[*workerEntry][]*pb.ExecutionAttemptID)
	for _, a := range attempts {
		if a.canceling || a.state.Terminal() {
			continue
		}
		a.canceling = true
		t.killAfter(j, a, t.cfg.CancellationTimeout, "task.cancellation.timeout")
		if byWorker[a.worker] == nil {
			workers = append(workers, a.worker)
		}
		byWorker[a.worker] = append(byWorker[a.worker], worker.AttemptToProto(a.id))
	}
	for _, w := range workers {
		w.worker.Cancel(byWorker[w])
	}
}

// killAfter sets the watchdog of an attempt that is being canceled, unless the watchdog is already due earlier.
func (t *TaskExecutor) killAfter(j *job, a *attempt, grace time.Duration, setting string) {
	at := time.Now().Add(grace)
	if a.state.Terminal() || !a.killAt.IsZero() && !at.Before(a.killAt) {
		return
	}
	a.stopWatchdog()
	a.killAt = at
	a.watchdog = t.ep.After(grace, func() { t.overdue(j, a, fmt.Sprintf("%s (%s)", grace, setting)) })
}

func (a *attempt) stopWatchdog() {
	if a.watchdog != nil {
		a.watchdog()
		a.watchdog = nil
	}
}

// overdue logs the stacks of a worker whose task ignores its cancellation, and then kills the worker.
func (t *TaskExecutor) overdue(j *job, a *attempt, limit string) {
	if a.state.Terminal() {
		return
	}
	w := a.worker
	rpc.Await(t.ep, func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, stacksTimeout)
		defer cancel()
		return w.worker.Stacks(ctx)
	}, func(stacks string, err error) {
		if a.state.Terminal() {
			return
		}
		if err != nil {
			stacks = "not to be had: " + err.Error()
		}
		cause := core.E("cancel task", core.UserCode, a.id.String(),
			fmt.Errorf("it did not end within %s, so its worker was killed", limit))
		t.log.Error("killing a worker whose task ignores its cancellation", keyJob, j.id, keyAttempt, a.id, "stacks", clip.Text(stacks, maxLoggedStacks))
		if j.worker == w {
			j.worker = nil // later deployments get a new worker
		}
		w.overdue = true
		w.worker.Kill(cause)
	})
}

const (
	stacksTimeout   = 5 * time.Second
	maxLoggedStacks = 256 << 10
)

// DeliverOperatorEvents implements rpc.TaskExecutorGateway. Events for attempts that have ended are dropped.
func (t *TaskExecutor) DeliverOperatorEvents(ctx context.Context, in *pb.DeliverOperatorEventsRequest) (*pb.DeliverOperatorEventsResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.DeliverOperatorEventsResponse, error) {
		j, err := t.jobOf("deliver operator events", in.GetJobId(), in.GetJobMasterToken())
		if err != nil {
			return nil, err
		}
		if j.worker == nil {
			return &pb.DeliverOperatorEventsResponse{}, nil
		}
		events := make([]*pb.OperatorEvent, 0, len(in.GetEvents()))
		for _, e := range in.GetEvents() {
			id, err := worker.AttemptFromProto(e.GetAttempt())
			if err != nil {
				return nil, core.E("deliver operator events", core.Invalid, j.id.String(), err)
			}
			if a := j.attempts[id]; a != nil && a.worker == j.worker && !a.state.Terminal() {
				j.sources.toReader(e)
				events = append(events, e)
			}
		}
		if len(events) > 0 {
			j.worker.worker.Deliver(events)
		}
		return &pb.DeliverOperatorEventsResponse{}, nil
	})
}

// reported stores the metrics of a worker's report, and the counters of the attempts that are still running.
func (t *TaskExecutor) reported(j *job, w *workerEntry, r *pb.WorkerReport) {
	if r == nil {
		return
	}
	for _, task := range r.GetTasks() {
		id, err := worker.AttemptFromProto(task.GetAttempt())
		if err != nil {
			continue
		}
		if a := j.attempts[id]; a != nil && a.worker == w && !a.state.Terminal() {
			a.report = task
		}
	}
}

// vertexIDs reads the ids of the vertices from the JSON of a JobGraph.
func vertexIDs(jobGraph []byte) ([]core.VertexID, error) {
	var g struct {
		Vertices []struct {
			ID core.VertexID `json:"id"`
		} `json:"vertices"`
	}
	if err := json.Unmarshal(jobGraph, &g); err != nil {
		return nil, fmt.Errorf("reading the job graph: %w", err)
	}
	ids := make([]core.VertexID, len(g.Vertices))
	for i, v := range g.Vertices {
		ids[i] = v.ID
	}
	return ids, nil
}
