package taskexecutor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/worker"
	"github.com/flink-go/flink-go/slots"
)

// job is the TaskExecutor's state for one job: slots, the JobMaster connection, a worker and its attempts. It lives
// from the first RequestSlot until the last slot is free and the JobMaster has acknowledged all reports or is gone. It
// belongs to the main goroutine.
type job struct {
	id      core.JobID
	master  rpc.Address
	gateway rpc.JobMasterGateway
	allocs  map[core.AllocationID]struct{}

	listener  net.Listener // bound with the first slot, closed with the last
	graph     []byte       // JSON of the JobGraph, from the first SubmitTasks
	vertices  []core.VertexID
	worker    *workerEntry // nil before the first SubmitTasks and after its exit
	workers   int          // number of workers so far
	prepared  *prepared    // worker for the job's next graph, or nil
	successor *job         // job that inherited the slots and waits for this worker to exit, or nil

	attempts map[core.ExecutionAttemptID]*attempt
	// newest is the highest attempt number seen per subtask. Deployments and cancellations may be repeated or
	// reordered, so an attempt up to this number is treated as already seen.
	newest map[subtask]int

	ended      map[subtask]*pb.TaskReport // finished attempts that the JobMaster has acknowledged
	sources    sources
	checkpoint int64  // highest checkpoint ID that a task here has seen
	secret     []byte // authenticates data connections between workers; never log it

	orphaned      bool        // the JobMaster is lost, and the job has not registered at a new one yet
	leaderChanged bool        // the new leader has not named the job's JobMaster yet
	wasRegistered bool        // has registered at some JobMaster before
	session       int         // incremented when the JobMaster is lost, to discard results of earlier calls
	asked         rpc.Address // the Dispatcher that last returned a JobMaster
	stopOrphan    func()      // stops the orphan timeout; nil if it is not running

	dropped    bool // dropped here; nothing more is sent to its JobMaster
	terminated bool // the job has terminated and will not continue elsewhere
	connecting bool // a registration is in flight
	registered bool
	offering   bool // an offer is in flight
	offerAgain bool // more slots arrived during that offer
	retries    int  // of registration and offers, since the last success
	monitor    *rpc.Monitor[core.JobID]
	heartbeats rpc.HeartbeatConfig // as the JobMaster wants them
	slowed     bool                // the next heartbeat is late, because the worker rests
	out        outbox
}

// subtask names a subtask in one ExecutionGraph.
type subtask struct {
	graph  core.GraphID
	vertex core.VertexID
	index  int
}

// attempt is an execution attempt that is still running, or whose terminal state the JobMaster has not acknowledged.
type attempt struct {
	id        core.ExecutionAttemptID
	alloc     core.AllocationID
	worker    *workerEntry
	state     core.ExecutionState
	canceling bool
	waits     bool           // it has reported that it waits for a checkpoint to commit its output
	watchdog  func()         // stops the timer that kills the worker of a task that ignores its cancellation
	killAt    time.Time      // when the watchdog is due
	report    *pb.TaskReport // the last one, may be nil
}

// newJob creates a job for its first slot, and binds its data listener.
func (t *TaskExecutor) newJob(id core.JobID, master rpc.Address) (*job, error) {
	j := t.emptyJob(id, master)
	if err := t.listen(j); err != nil {
		return nil, err
	}
	t.jobs[id] = j
	return j, nil
}

func (t *TaskExecutor) emptyJob(id core.JobID, master rpc.Address) *job {
	return &job{
		id:       id,
		master:   master,
		gateway:  t.cfg.Service.JobMaster(master),
		allocs:   make(map[core.AllocationID]struct{}),
		attempts: make(map[core.ExecutionAttemptID]*attempt),
		newest:   make(map[subtask]int),
		ended:    make(map[subtask]*pb.TaskReport),
		sources:  make(sources),
	}
}

func (t *TaskExecutor) listen(j *job) error {
	if j.listener != nil {
		return nil
	}
	l, err := t.cfg.ListenFor(j.id)
	if err != nil {
		return core.E("bind the data listener of job", core.Internal, j.id.String(), err)
	}
	j.listener = l
	return nil
}

// connect registers at the JobMaster and then offers the slots. It is deferred while a disconnect call to that
// JobMaster is in flight, because a late disconnect would end the new registration.
func (t *TaskExecutor) connect(j *job) {
	if _, leaving := t.leaving[j.master]; leaving || j.connecting || j.registered || j.dropped {
		return
	}
	j.connecting = true
	in := &pb.RegisterTaskManagerRequest{
		ResourceId: string(t.cfg.Resource),
		RpcAddress: t.cfg.Service.Address(),
		Endpoint:   t.cfg.Endpoint,
		Host:       t.cfg.Host,
	}
	t.takeOver(j, in)
	call(t, j, func(ctx context.Context, master rpc.JobMasterGateway) (*pb.RegisterTaskManagerResponse, error) {
		return master.RegisterTaskManager(ctx, in)
	}, func(answer *pb.RegisterTaskManagerResponse, err error) {
		j.connecting = false
		if err != nil {
			t.registrationFailed(j, err)
			return
		}
		j.registered, j.wasRegistered, j.orphaned, j.retries = true, true, false, 0
		if j.stopOrphan != nil {
			j.stopOrphan()
			j.stopOrphan = nil
		}
		t.log.Info("registered at the job master", keyJob, j.id, "address", j.master.Server)
		j.heartbeats = heartbeatConfig(answer.GetHeartbeatIntervalMillis(), answer.GetHeartbeatTimeoutMillis())
		j.monitor = rpc.NewMonitor(t.ep, j.heartbeats,
			func(_ core.JobID, err error) { t.jobMasterLost(j, "the job master was lost: "+err.Error()) })
		j.monitor.Watch(j.id, t.beat(j))
		j.monitor.WatchConnection(j.id, t.cfg.Service, j.master.Server)
		t.freeRefused(j, answer.GetRefused())
		t.offer(j)
		t.flush(j)
		t.checkJobDone(j)
	})
}

// registrationFailed drops the job or retries after a failed registration.
func (t *TaskExecutor) registrationFailed(j *job, err error) {
	switch {
	case core.KindOf(err) == core.Conflict:
		t.jobMasterGone(j, fmt.Sprintf("register at the job master: %v", err)) // the JobMaster rejects the tasks here
	case j.orphaned:
		t.findJobMaster(j, j.asked) // the job may have another JobMaster by now
	default:
		t.retryOrGiveUp(j, "register at the job master", err, t.connect)
	}
}

// call makes an RPC to the job's current JobMaster. then is skipped if the job or that JobMaster is gone meanwhile.
func call[T any](t *TaskExecutor, j *job, do func(context.Context, rpc.JobMasterGateway) (T, error), then func(T, error)) {
	session, master := j.session, j.gateway
	rpc.Await(t.ep, func(ctx context.Context) (T, error) {
		ctx, cancel := context.WithTimeout(ctx, t.cfg.CallTimeout)
		defer cancel()
		return do(ctx, master)
	}, func(v T, err error) {
		if !j.dropped && session == j.session {
			then(v, err)
		}
	})
}

// retryOrGiveUp handles a failed call to a JobMaster. It retries with backoff, unless the JobMaster is known to be lost
// or the job has neither slots nor a registration.
func (t *TaskExecutor) retryOrGiveUp(j *job, op string, err error, again func(*job)) {
	switch core.KindOf(err) {
	case core.Fenced, core.NotFound: // the JobMaster has dropped this TaskManager, or has been replaced
		t.jobMasterLost(j, fmt.Sprintf("%s: %v", op, err))
		return
	default:
	}
	if len(j.allocs) == 0 && !j.registered {
		t.jobMasterGone(j, fmt.Sprintf("%s: %v", op, err)) // no slots are left to offer
		return
	}
	if j.retries == 0 {
		t.log.Warn("the job master does not answer; trying on", keyJob, j.id, "op", op, keyCause, err)
	}
	wait := t.backoff(j.retries)
	j.retries++
	session := j.session
	t.ep.After(wait, func() {
		if !j.dropped && session == j.session {
			again(j)
		}
	})
}

// offer offers the slots that the JobMaster has not accepted yet.
func (t *TaskExecutor) offer(j *job) {
	if !j.registered || j.dropped {
		return
	}
	if j.offering {
		j.offerAgain = true
		return
	}
	inactive := t.ownInactive(j)
	if len(inactive) == 0 {
		return
	}
	j.offering, j.offerAgain = true, false
	in := &pb.OfferSlotsRequest{ResourceId: string(t.cfg.Resource)}
	for _, s := range inactive {
		in.Offers = append(in.Offers, t.slotOffer(j, s))
	}
	call(t, j, func(ctx context.Context, master rpc.JobMasterGateway) (*pb.OfferSlotsResponse, error) {
		return master.OfferSlots(ctx, in)
	}, func(answer *pb.OfferSlotsResponse, err error) {
		j.offering = false
		if err != nil {
			// A repeated offer is harmless: the SlotPool recognizes the allocation IDs that it has accepted.
			t.retryOrGiveUp(j, "offer slots", err, t.offer)
			return
		}
		j.retries = 0
		t.offered(j, inactive, answer.GetAccepted())
		if j.offerAgain {
			t.offer(j)
		}
	})
}

func (t *TaskExecutor) slotOffer(j *job, s slots.TableSlot) *pb.SlotOffer {
	return &pb.SlotOffer{AllocationId: s.Alloc.Bytes(), Slot: int32(s.Number), Profile: profileToProto(s.Profile), DataAddress: t.dataAddress(j.listener)}
}

// offered handles the response to an offer. Slots that the JobMaster has not accepted are freed.
func (t *TaskExecutor) offered(j *job, offered []slots.TableSlot, accepted [][]byte) {
	for _, s := range offered {
		took := slices.ContainsFunc(accepted, func(b []byte) bool { return string(b) == string(s.Alloc[:]) })
		_, here := j.allocs[s.Alloc]
		switch {
		case took && here && t.table.Activate(s.Alloc):
			t.log.Info("slot taken by the job master", keyJob, j.id, keySlot, s.Number, keyAlloc, s.Alloc)
		case took:
			t.failSlot(j, s.Alloc, errors.New("the slot was freed before the job master took it"))
		case here:
			t.freeSlot(j, s.Alloc, "not wanted by the job master")
		}
	}
	t.armExpiry()
}

// failSlot tells the JobMaster that a slot it has accepted no longer exists.
func (t *TaskExecutor) failSlot(j *job, alloc core.AllocationID, cause error) {
	in := &pb.FailSlotRequest{
		ResourceId:   string(t.cfg.Resource),
		AllocationId: alloc.Bytes(),
		Cause:        &pb.ErrorInfo{Message: cause.Error(), Kind: core.NoResource.String()},
	}
	call(t, j, func(ctx context.Context, master rpc.JobMasterGateway) (*pb.FailSlotResponse, error) {
		return master.FailSlot(ctx, in)
	}, func(_ *pb.FailSlotResponse, err error) {
		if err != nil {
			t.log.Warn("the job master was not notified of a lost slot; the next heartbeat reports it", keyJob, j.id, keyAlloc, alloc, keyCause, err)
		}
	})
}

// ownInactive returns the slots to offer, excluding those of an earlier job object with the same ID.
func (t *TaskExecutor) ownInactive(j *job) []slots.TableSlot {
	return slices.DeleteFunc(t.table.Inactive(j.id), func(s slots.TableSlot) bool {
		_, own := j.allocs[s.Alloc]
		return !own
	})
}

// dataAddress returns the advertised address of a worker's listener.
func (t *TaskExecutor) dataAddress(l net.Listener) string {
	addr := l.Addr()
	if tcp, ok := addr.(*net.TCPAddr); ok && t.cfg.DataHost != "" {
		return net.JoinHostPort(t.cfg.DataHost, fmt.Sprint(cmp.Or(t.cfg.DataPort, tcp.Port)))
	}
	return addr.String()
}

// beat builds the heartbeats to the JobMaster. They carry fresh counters if the worker responds in time.
func (t *TaskExecutor) beat(j *job) rpc.Beat {
	return func() func(context.Context) (func(), error) {
		entry, master := j.worker, j.gateway // captured now, as they may change before the heartbeat is sent
		in, ping, timeout := t.heartbeat(j), entry.rests(), reportTimeout
		if ping { // All resting workers are asked at once, so a late answer must not count as a hang.
			timeout = max(timeout, j.heartbeats.Timeout/10)
		}
		return func(ctx context.Context) (func(), error) {
			var report *pb.WorkerReport
			if entry != nil {
				report = entry.report(ctx, ping, timeout)
				merge(in, report)
			}
			worker.FitAccumulators(in.Tasks)
			sent := time.Now()
			if _, err := master.HeartbeatFromTaskManager(ctx, in); err != nil {
				return nil, err
			}
			took := time.Since(sent)
			return func() {
				t.reported(j, entry, report)
				t.pace(j, took)
			}, nil
		}
	}
}

// heartbeat returns a heartbeat with all attempts and slots of the job, as the main goroutine knows them.
func (t *TaskExecutor) heartbeat(j *job) *pb.HeartbeatFromTaskManagerRequest {
	in := &pb.HeartbeatFromTaskManagerRequest{ResourceId: string(t.cfg.Resource)}
	for _, a := range j.attempts {
		report := &pb.TaskReport{
			Attempt:      worker.AttemptToProto(a.id),
			State:        a.state.String(),
			AllocationId: a.alloc.Bytes(),
		}
		if a.report != nil {
			report.Io, report.Accumulators = a.report.GetIo(), a.report.GetAccumulators()
		}
		in.Tasks = append(in.Tasks, report)
	}
	slices.SortFunc(in.Tasks, func(a, b *pb.TaskReport) int { return worker.CompareAttempts(a.GetAttempt(), b.GetAttempt()) })
	for _, s := range t.table.Job(j.id) {
		if _, own := j.allocs[s.Alloc]; own && s.State != slots.TableReleasing {
			in.Allocations = append(in.Allocations, s.Alloc.Bytes())
		}
	}
	return in
}

// merge copies a worker's counters into a heartbeat. It does not copy the task states, because state changes must reach
// the JobMaster in order, through UpdateTaskExecutionState.
func merge(in *pb.HeartbeatFromTaskManagerRequest, r *pb.WorkerReport) {
	byID := make(map[core.ExecutionAttemptID]*pb.TaskReport, len(r.GetTasks()))
	for _, task := range r.GetTasks() {
		if id, err := worker.AttemptFromProto(task.GetAttempt()); err == nil {
			byID[id] = task
		}
	}
	for _, task := range in.GetTasks() {
		id, err := worker.AttemptFromProto(task.GetAttempt())
		if fresh := byID[id]; err == nil && fresh != nil {
			task.Io, task.Accumulators = fresh.GetIo(), fresh.GetAccumulators()
		}
	}
}

// jobMasterGone drops a job whose JobMaster is lost or has released it. Its tasks stop, and then its slots are freed.
func (t *TaskExecutor) jobMasterGone(j *job, cause string) {
	t.ep.Assert()
	if j.dropped {
		return
	}
	t.log.Info("leaving the job master", keyJob, j.id, keyCause, cause)
	j.dropped, j.registered, j.orphaned = true, false, false
	if j.stopOrphan != nil {
		j.stopOrphan()
	}
	if j.monitor != nil {
		j.monitor.Stop()
	}
	j.out = outbox{}
	if t.jobs[j.id] == j {
		delete(t.jobs, j.id)
	}
	t.ending[j] = struct{}{}
	t.discardPrepared(j)
	for alloc := range j.allocs {
		t.table.Release(alloc)
	}
	for _, a := range j.attempts {
		a.stopWatchdog()
	}
	if j.worker != nil {
		j.worker.worker.Stop(j.terminated)
	}
	t.finishDrop(j)
}

// finishDrop frees the slots of a dropped job once its worker has exited.
func (t *TaskExecutor) finishDrop(j *job) {
	if !j.dropped || j.worker != nil {
		return
	}
	for _, s := range t.table.Job(j.id) {
		if _, own := j.allocs[s.Alloc]; own {
			delete(j.allocs, s.Alloc)
			t.table.Free(s.Alloc)
			t.notifyFree(s)
		}
	}
	t.closeListener(j)
	delete(t.ending, j)
	t.releaseSuccessor(j)
	if t.jobs[j.id] == nil {
		t.cfg.Workers.JobGone(j.id)
	}
	t.armExpiry()
}

func (t *TaskExecutor) closeListener(j *job) {
	if j.listener == nil {
		return
	}
	if err := j.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		t.log.Warn("closing a data listener", keyJob, j.id, keyCause, err)
	}
	j.listener = nil
}

// disconnectCall returns a function that disconnects from the JobMaster. It may run outside the main goroutine.
func (t *TaskExecutor) disconnectCall(j *job, kind core.Kind, cause string) func(context.Context) {
	gateway := j.gateway
	in := &pb.DisconnectTaskManagerRequest{
		ResourceId: string(t.cfg.Resource),
		Cause:      &pb.ErrorInfo{Message: cause, Kind: kind.String()},
	}
	if t.closing && len(j.attempts) > 0 {
		in.HandoffMillis = t.handOffLeft().Milliseconds()
	}
	return func(ctx context.Context) {
		// If this call is lost, the JobMaster notices by heartbeat timeout.
		_, _ = gateway.DisconnectTaskManager(ctx, in)
	}
}

// checkJobDone disconnects from the JobMaster once the job has no slots here and all its reports are acknowledged.
func (t *TaskExecutor) checkJobDone(j *job) {
	if j.dropped || j.orphaned || len(j.allocs) > 0 || !j.out.empty() || len(j.attempts) > 0 {
		return
	}
	leave := t.disconnectCall(j, core.Unavailable, "no slot of the job is left here")
	registered := j.registered
	t.jobMasterGone(j, "no slot of the job is left here")
	if !registered {
		return
	}
	t.leaving[j.master] = struct{}{}
	rpc.Await(t.ep, func(ctx context.Context) (struct{}, error) {
		// A newly allocated slot is offered only after this call, so the call must end before the slot expires.
		ctx, cancel := context.WithTimeout(ctx, min(t.cfg.CallTimeout, t.cfg.SlotTimeout/2))
		defer cancel()
		leave(ctx)
		return struct{}{}, nil
	}, func(struct{}, error) {
		delete(t.leaving, j.master)
		if again := t.jobs[j.id]; again != nil && again.master == j.master {
			t.connect(again)
		}
	})
}

// DisconnectJobMaster implements rpc.TaskExecutorGateway: the JobMaster ends the connection.
func (t *TaskExecutor) DisconnectJobMaster(ctx context.Context, in *pb.JobMasterLostRequest) (*pb.JobMasterLostResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.JobMasterLostResponse, error) {
		id, err := core.JobIDFromBytes(in.GetJobId())
		if err != nil {
			return nil, core.E("disconnect job master", core.Invalid, "", err)
		}
		if j := t.jobs[id]; j != nil && string(j.master.Token.Bytes()) == string(in.GetJobMasterToken()) {
			j.terminated = in.GetOver()
			t.jobMasterGone(j, "disconnected by the job master: "+in.GetCause())
		}
		return &pb.JobMasterLostResponse{}, nil
	})
}
