package taskexecutor

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// fakeLeader provides the leader's address, and is a Dispatcher that knows the JobMaster of one job.
type fakeLeader struct {
	rpc.DispatcherGateway
	mu      sync.Mutex
	master  rpc.Address // returned by RequestJobMaster unless err is set
	err     error
	asked   int
	at      rpc.Address
	changed chan struct{}
}

func (l *fakeLeader) RequestJobMaster(context.Context, *pb.RequestJobMasterRequest) (*pb.RequestJobMasterResponse, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked++
	if l.err != nil {
		return nil, l.err
	}
	return &pb.RequestJobMasterResponse{Server: l.master.Server, Endpoint: l.master.Endpoint, Token: l.master.Token.Bytes()}, nil
}

func (l *fakeLeader) leader() (rpc.Address, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.at, l.changed
}

// leads changes the leader.
func (l *fakeLeader) leads(at rpc.Address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = at
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *fakeLeader) answers(master rpc.Address, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.master, l.err = master, err
}

// orphanFixture is a fixture with a second JobMaster that can take the job over.
type orphanFixture struct {
	*fixture
	leader *fakeLeader
	first  *fakeJM
	second *fakeJM
	next   rpc.Address // of second
}

var errNoMaster = core.E("find job master", core.Unavailable, "", errors.New("not yet"))

func orphanBubble(t *testing.T, test func(t *testing.T, b *orphanFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &orphanFixture{leader: &fakeLeader{err: errNoMaster, changed: make(chan struct{})}, next: rpc.Address{Server: "other", Endpoint: "jobmaster", Token: core.NewToken()}}
		b.leader.at = rpc.Address{Server: "jobmanager", Endpoint: "dispatcher", Token: core.NewToken()}
		b.fixture = newFixture(t, func(c *Config) { c.Leader, c.OrphanTimeout = b.leader.leader, time.Minute })
		b.first, b.second = b.jm, &fakeJM{faults: newFaults(), taken: map[string]string{}}
		other := b.service.Peer("other")
		if err := errors.Join(b.service.Peer("jobmanager").Serve("dispatcher", core.Token{}, b.leader), other.Serve("dispatcher", core.Token{}, b.leader),
			other.Serve("jobmaster", b.next.Token, b.second)); err != nil {
			t.Fatal(err)
		}
		test(t, b)
	})
}

// lose makes the first JobMaster unresponsive, and waits until the TaskManager has noticed.
func (b *orphanFixture) lose() {
	b.first.mu.Lock()
	for _, m := range []string{"HeartbeatFromTaskManager", "RegisterTaskManager", "UpdateTaskExecutionState", "SendOperatorEvent", "ReportCheckpoints"} {
		b.first.loseRequest[m] = 1000
	}
	b.first.mu.Unlock()
	time.Sleep(2 * beatTimeout)
	synctest.Wait()
}

func (b *orphanFixture) registration() *pb.RegisterTaskManagerRequest {
	b.t.Helper()
	b.second.mu.Lock()
	defer b.second.mu.Unlock()
	if len(b.second.registrations) != 1 {
		b.t.Fatalf("%d registrations at the next job master", len(b.second.registrations))
	}
	return b.second.registrations[0]
}

func (b *orphanFixture) event(e *pb.SourceEvent) *pb.OperatorEvent {
	payload, err := proto.Marshal(e)
	if err != nil {
		b.t.Fatal(err)
	}
	return &pb.OperatorEvent{Attempt: b.attempt(0, 0), Operator: core.HashOperatorID("source").Bytes(), Payload: payload}
}

// Tasks keep running without their JobMaster, and the next JobMaster gets all that it needs to take them over.
func TestTasksOutliveTheirJobMaster(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		alloc := b.slot(0)
		b.deploy(alloc, 0, 0)
		b.deploy(alloc, 1, 0)
		w := b.workers.last()
		w.reportState(b.attempt(1, 0), core.ExecutionFinished)
		say := func(e *pb.SourceEvent) { w.events.OperatorEvent(b.event(e)) }
		say(&pb.SourceEvent{Event: &pb.SourceEvent_Discovered{Discovered: &pb.SplitsDiscovered{Splits: []*pb.Split{{Id: "a"}, {Id: "b"}}, Complete: true}}})
		say(&pb.SourceEvent{Event: &pb.SourceEvent_Request{Request: &pb.SplitRequest{}}})
		synctest.Wait()
		assigned := b.event(&pb.SourceEvent{Event: &pb.SourceEvent_Assigned{Assigned: &pb.SplitsAssigned{Splits: []*pb.Split{{Id: "a"}}}}})
		for range 2 { // a repeated assignment counts once
			if _, err := b.gateway.DeliverOperatorEvents(t.Context(), &pb.DeliverOperatorEventsRequest{
				JobId: b.job.Bytes(), JobMasterToken: b.jmToken.Bytes(), Events: []*pb.OperatorEvent{assigned},
			}); err != nil {
				t.Fatal(err)
			}
		}
		w.events.Checkpoint(&pb.CheckpointReport{Attempt: b.attempt(0, 0), Checkpoint: 7, Outcome: &pb.CheckpointReport_Waits{Waits: true}})
		b.lose()
		// Events during the outage reach the next JobMaster, except reports on the lost JobMaster's checkpoints.
		say(&pb.SourceEvent{Event: &pb.SourceEvent_Request{Request: &pb.SplitRequest{}}})
		w.events.Checkpoint(&pb.CheckpointReport{Attempt: b.attempt(0, 0), Checkpoint: 8, Outcome: &pb.CheckpointReport_Declined{Declined: &pb.ErrorInfo{}}})
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if w.isStopped() || b.leader.asked < 5 {
			t.Fatalf("worker stopped: %t, the leader was asked %d times", w.isStopped(), b.leader.asked)
		}
		b.leader.answers(b.next, nil)
		time.Sleep(2 * maxLookupPause)
		synctest.Wait()
		in := b.registration()
		sum := sha256.Sum256(b.deployment(alloc, 0, 0).GetJobGraph())
		if len(in.GetSlots()) != 1 || in.GetSlots()[0].GetDataAddress() == "" || string(in.GetJobGraph()) != string(sum[:]) ||
			string(in.GetDataSecret()) != "of this job" || in.GetCheckpoint() != 8 {
			t.Errorf("registration: %v", in)
		}
		if ts := in.GetTasks(); len(ts) != 2 || ts[0].GetState() != "RUNNING" || ts[1].GetState() != "FINISHED" || string(ts[0].GetAllocationId()) != string(alloc.Bytes()) {
			t.Errorf("attempts: %v", ts)
		}
		if s := in.GetSources(); len(s) != 1 || len(s[0].GetGiven()) != 1 || s[0].GetGiven()[0] != "a" || !s[0].GetWaits() ||
			len(s[0].GetDiscovered().GetSplits()) != 2 || !s[0].GetDiscovered().GetComplete() {
			t.Errorf("sources: %v", s)
		}
		if r := b.second.reports; len(r) != 1 || !r[0].GetWaits() {
			t.Errorf("reports of checkpoints: %v", r)
		}
		// From now on states go to the new JobMaster, and the old one is fenced.
		w.reportState(b.attempt(0, 0), core.ExecutionFinished)
		synctest.Wait()
		if s := b.second.states; len(s) != 1 || s[0] != "0_0 FINISHED" {
			t.Errorf("states at the next job master: %q", s)
		}
		if _, err := b.gateway.CancelTasks(t.Context(), &pb.CancelTasksRequest{JobId: b.job.Bytes(), JobMasterToken: b.jmToken.Bytes()}); core.KindOf(err) != core.Fenced {
			t.Errorf("call of the one before: %v", err)
		}
		if _, err := b.gateway.FreeSlot(t.Context(), &pb.FreeSlotRequest{AllocationId: alloc.Bytes(), JobMasterToken: b.jmToken.Bytes()}); core.KindOf(err) != core.Fenced {
			t.Errorf("the one before frees a slot: %v", err)
		}
	})
}

// A split request made during the registration at the next JobMaster is sent after the registration, not within it.
func TestSplitRequestDuringRegistrationIsDelivered(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		b.lose()
		b.second.onRegister = func() {
			b.workers.last().events.OperatorEvent(b.event(&pb.SourceEvent{Event: &pb.SourceEvent_Request{Request: &pb.SplitRequest{}}}))
			// This call returns only after the main goroutine has processed the event.
			_, _ = b.gateway.RequestThreadDump(context.Background(), &pb.RequestThreadDumpRequest{})
		}
		b.leader.answers(b.next, nil)
		time.Sleep(2 * maxLookupPause)
		synctest.Wait()
		if s := b.registration().GetSources(); len(s) != 0 {
			t.Errorf("sources in the registration: %v", s)
		}
		if len(b.second.events) != 1 {
			t.Errorf("%d events came after the registration, want the request", len(b.second.events))
		}
	})
}

// A state that the lost JobMaster has not acknowledged is sent to the next one, with its cause.
func TestUnacknowledgedStatesReachTheNextJobMaster(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		b.lose()
		b.workers.last().events.TaskState(&pb.TaskState{Attempt: b.attempt(0, 0), State: "FAILED", Cause: &pb.ErrorInfo{Message: "boom"}})
		synctest.Wait()
		b.leader.answers(b.next, nil)
		time.Sleep(2 * maxLookupPause)
		synctest.Wait()
		if ts := b.registration().GetTasks(); len(ts) != 1 || ts[0].GetState() != "RUNNING" {
			t.Errorf("attempts: %v", ts)
		}
		if c := b.second.causes; len(c) != 1 || c[0] != "boom" {
			t.Errorf("causes: %q", c)
		}
	})
}

// Orphaned tasks end if the leader does not know the job, the new JobMaster refuses them, or no JobMaster appears.
func TestOrphanedTasksEndWithoutTakeover(t *testing.T) {
	t.Run("not found", func(t *testing.T) {
		orphanBubble(t, func(t *testing.T, b *orphanFixture) {
			b.deploy(b.slot(0), 0, 0)
			b.leader.answers(rpc.Address{}, core.E("find job master", core.NotFound, "", errors.New("no such job")))
			b.lose()
			if !b.workers.last().isStopped() {
				t.Error("the tasks run on")
			}
			b.wantFree(2)
		})
	})
	t.Run("refused", func(t *testing.T) {
		orphanBubble(t, func(t *testing.T, b *orphanFixture) {
			b.deploy(b.slot(0), 0, 0)
			b.leader.answers(b.next, nil)
			b.second.refuses = true
			b.lose()
			b.wantFree(2)
			if s := b.second.states; len(s) != 1 || s[0] != "0_0 CANCELED" {
				t.Errorf("states: %q", s)
			}
		})
	})
	t.Run("no leader is elected", func(t *testing.T) {
		orphanBubble(t, func(t *testing.T, b *orphanFixture) {
			b.deploy(b.slot(0), 0, 0)
			b.leader.leads(rpc.Address{})
			b.lose()
			time.Sleep(time.Minute - 3*beatTimeout)
			synctest.Wait()
			if b.workers.last().isStopped() {
				t.Error("the tasks ended too early")
			}
			time.Sleep(4 * beatTimeout)
			b.wantFree(2)
		})
	})
	t.Run("the JobMaster says so", func(t *testing.T) {
		orphanBubble(t, func(t *testing.T, b *orphanFixture) {
			b.deploy(b.slot(0), 0, 0)
			if _, err := b.gateway.DisconnectJobMaster(t.Context(), &pb.JobMasterLostRequest{JobId: b.job.Bytes(), JobMasterToken: b.jmToken.Bytes()}); err != nil {
				t.Fatal(err)
			}
			b.wantFree(2)
			if b.leader.asked > 0 {
				t.Error("the leader was asked for a job that has ended")
			}
		})
	})
}

// After a leader change the TaskManager switches to the new JobMaster at once, even if the old one still responds.
func TestNewLeaderIsFollowedImmediately(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		b.leader.answers(b.next, nil)
		b.leader.leads(rpc.Address{Server: "other", Endpoint: "dispatcher", Token: core.NewToken()})
		synctest.Wait()
		if ts := b.registration().GetTasks(); len(ts) != 1 || ts[0].GetState() != "RUNNING" {
			t.Errorf("attempts: %v", ts)
		}
	})
}

// The JobMaster of a former leader may run for a moment. It cannot end the tasks that the next one is to take over.
func TestJobMasterOfAFormerLeaderEndsNoTasks(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		alloc := b.slot(0)
		b.deploy(alloc, 0, 0)
		cancel := func(token core.Token) error {
			_, err := b.gateway.CancelTasks(t.Context(), &pb.CancelTasksRequest{
				JobId: b.job.Bytes(), JobMasterToken: token.Bytes(),
				Attempts: []*pb.ExecutionAttemptID{b.attempt(0, 0)},
			})
			return err
		}
		b.leader.leads(rpc.Address{Server: "other", Endpoint: "dispatcher", Token: core.NewToken()})
		synctest.Wait()
		if err := cancel(b.jmToken); core.KindOf(err) != core.Unavailable {
			t.Errorf("cancel by the former JobMaster: %v", err)
		}
		_, err := b.gateway.FreeSlot(t.Context(), &pb.FreeSlotRequest{
			AllocationId: alloc.Bytes(), JobMasterToken: b.jmToken.Bytes(),
		})
		if core.KindOf(err) != core.Unavailable {
			t.Errorf("slot freed by the former JobMaster: %v", err)
		}
		b.leader.answers(b.next, nil)
		time.Sleep(2 * maxLookupPause)
		synctest.Wait()
		in := b.registration()
		tasks := in.GetTasks()
		if len(tasks) != 1 || tasks[0].GetState() != "RUNNING" || len(in.GetSlots()) != 1 {
			t.Errorf("registration: %v", in)
		}
		if err := cancel(b.next.Token); err != nil {
			t.Errorf("cancel by the next JobMaster: %v", err)
		}
	})
}

// A TaskManager may hear of a JobMaster before it hears of its leader. That JobMaster can still end its tasks.
func TestJobMasterThatTheNewLeaderNamesEndsTasks(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		in := b.slotRequest(1, core.NewAllocationID())
		in.JobMasterAddress, in.JobMasterEndpoint = b.next.Server, b.next.Endpoint
		in.JobMasterToken = b.next.Token.Bytes()
		if _, err := b.gateway.RequestSlot(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		b.leader.answers(b.next, nil)
		b.leader.leads(rpc.Address{Server: "other", Endpoint: "dispatcher", Token: core.NewToken()})
		synctest.Wait()
		b.jm, b.jmToken = b.second, b.next.Token
		b.cancel(0, 0)
		b.second.mu.Lock()
		defer b.second.mu.Unlock()
		if len(b.second.states) != 1 || !strings.Contains(b.second.states[0], "CANCELED") {
			t.Errorf("the JobMaster heard %q", b.second.states)
		}
	})
}

// A heartbeat that is waiting for the worker during a takeover still goes to the old JobMaster.
func TestPendingHeartbeatGoesToTheOldJobMaster(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		w, busy := b.workers.last(), make(chan struct{})
		w.mu.Lock()
		w.busy = busy
		w.mu.Unlock()
		time.Sleep(beatEvery)
		synctest.Wait()
		b.leader.answers(b.next, nil)
		b.leader.leads(rpc.Address{Server: "other", Endpoint: "dispatcher", Token: core.NewToken()})
		synctest.Wait()
		b.registration()
		close(busy)
		synctest.Wait()
		if first, second := b.first.count("HeartbeatFromTaskManager"), b.second.count("HeartbeatFromTaskManager"); first != 1 || second != 0 {
			t.Errorf("%d heartbeats to the job master before, %d to the next, want 1 and 0", first, second)
		}
	})
}

// A slot request that names a new JobMaster also triggers the takeover.
func TestSlotRequestForANewJobMasterKeepsTasks(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		in := b.slotRequest(1, core.NewAllocationID())
		in.JobMasterAddress, in.JobMasterEndpoint, in.JobMasterToken = b.next.Server, b.next.Endpoint, b.next.Token.Bytes()
		if _, err := b.gateway.RequestSlot(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if h := b.registration(); len(h.GetTasks()) != 1 || len(h.GetSlots()) != 1 {
			t.Errorf("registration: %v", h)
		}
		if len(b.second.taken) != 1 || b.workers.last().isStopped() {
			t.Errorf("%d slots taken, worker stopped: %t", len(b.second.taken), b.workers.last().isStopped())
		}
		b.wantFree(0)
	})
}

// A JobMaster that becomes reachable again keeps its tasks.
func TestJobMasterIsReachedAgain(t *testing.T) {
	orphanBubble(t, func(t *testing.T, b *orphanFixture) {
		b.deploy(b.slot(0), 0, 0)
		b.leader.answers(rpc.Address{Server: "jobmanager", Endpoint: "jobmaster", Token: b.jmToken}, nil)
		b.lose()
		b.workers.last().events.Checkpoint(&pb.CheckpointReport{Attempt: b.attempt(0, 0), Checkpoint: 3, Outcome: &pb.CheckpointReport_Declined{Declined: &pb.ErrorInfo{}}})
		b.first.mu.Lock()
		clear(b.first.loseRequest)
		b.first.mu.Unlock()
		time.Sleep(3 * maxLookupPause)
		synctest.Wait()
		if n := len(b.first.registrations); n != 2 || len(b.first.registrations[1].GetTasks()) != 1 || b.workers.last().isStopped() {
			t.Errorf("%d registrations", n)
		}
		if len(b.first.reports) != 1 {
			t.Errorf("reports of checkpoints: %v", b.first.reports)
		}
	})
}

// isStopped reports whether Stop was called.
func (w *fakeWorker) isStopped() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stopped
}
