package taskexecutor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/proc"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/slots"
)

// resourceManager is the state of the connection to the ResourceManager. The TaskExecutor is either registered, or
// retries with backoff until a registration and its slot report succeed or the deadline passes.
type resourceManager struct {
	registered bool
	addr       rpc.Address
	gateway    rpc.ResourceManagerGateway
	instance   []byte
	interval   time.Duration // of its heartbeats

	session  int // incremented at each loss of the connection, to discard results of earlier calls
	deadline time.Time
	failures int
	clashed  bool // it was refused because another TaskExecutor has its ID, and has not registered since
	next     int  // index of the address to try next
	tried    []string
	trying   rpc.Address              // address of the attempt in flight, or zero
	stop     func()                   // stops the retry timer; nil if it is not running
	monitor  *rpc.Monitor[core.Token] // watches the ResourceManager's heartbeats
}

// rmSearch starts registering at a ResourceManager, at startup and whenever the current one is lost.
func (t *TaskExecutor) rmSearch(why string) {
	t.ep.Assert()
	if t.closing || t.withdrawn {
		return
	}
	rm := &t.rm
	t.log.Info("registering at the resource manager", keyCause, why)
	t.rmForget()
	rm.failures, rm.next, rm.tried = 0, 0, nil
	rm.deadline = time.Now().Add(t.cfg.RegistrationTimeout)
	if t.cfg.Leader != nil && len(t.jobs) > 0 { // keep trying for as long as the jobs here may be taken over
		rm.deadline = time.Now().Add(max(t.cfg.RegistrationTimeout, t.cfg.OrphanTimeout))
	}
	if rm.clashed { // The other one may run tasks, so it must reach a new leader first.
		t.rmRetry(t.cfg.CallTimeout)
		return
	}
	t.rmTry()
}

// rmOutdated reports whether no registration, complete or in flight, is at a current ResourceManager address.
func (t *TaskExecutor) rmOutdated() bool {
	rm := &t.rm
	at := rm.trying
	if at == (rpc.Address{}) && rm.instance != nil {
		at = rm.addr
	}
	return !slices.Contains(t.cfg.ResourceManagers(), at)
}

// rmForget drops the current registration and stops any attempt to register.
func (t *TaskExecutor) rmForget() {
	rm := &t.rm
	rm.session++
	rm.registered, rm.instance, rm.trying = false, nil, rpc.Address{}
	if rm.stop != nil {
		rm.stop()
		rm.stop = nil
	}
	if rm.monitor != nil {
		rm.monitor.Stop()
		rm.monitor = nil
	}
}

// rmTry makes one attempt to register at the next address.
func (t *TaskExecutor) rmTry() {
	rm := &t.rm
	session := rm.session
	addrs := t.cfg.ResourceManagers()
	if len(addrs) == 0 {
		t.rmFailed(errors.New("no address of a resource manager is known"))
		return
	}
	addr := addrs[rm.next%len(addrs)]
	rm.next++
	rm.trying = addr
	if name := addr.Server + "/" + addr.Endpoint; !slices.Contains(rm.tried, name) {
		rm.tried = append(rm.tried, name)
	}
	gateway := t.cfg.Service.ResourceManager(addr)
	hello := t.registration()
	rpc.Await(t.ep, func(ctx context.Context) (*pb.RegisterTaskExecutorResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, t.cfg.CallTimeout)
		defer cancel()
		return gateway.RegisterTaskExecutor(ctx, hello)
	}, func(answer *pb.RegisterTaskExecutorResponse, err error) {
		if session != t.rm.session || t.closing {
			return
		}
		t.rm.trying = rpc.Address{}
		if err != nil {
			t.rmFailed(err)
			return
		}
		t.rmReport(addr, gateway, answer)
	})
}

// registration describes this TaskManager to the ResourceManager.
func (t *TaskExecutor) registration() *pb.RegisterTaskExecutorRequest {
	hw := t.cfg.Hardware
	return &pb.RegisterTaskExecutorRequest{
		ResourceId: string(t.cfg.Resource),
		RpcAddress: t.cfg.Service.Address(),
		Endpoint:   t.cfg.Endpoint,
		DataHost:   t.cfg.DataHost,
		Hardware: &pb.HardwareDescription{
			CpuCores:       int32(hw.CPUCores),
			PhysicalMemory: hw.PhysicalMemory,
			FreeMemory:     hw.FreeMemory,
			ManagedMemory:  hw.ManagedMemory,
		},
		Slots:          int32(t.cfg.Slots),
		SlotProfile:    profileToProto(t.cfg.SlotProfile),
		MemoryBytes:    t.cfg.Memory,
		MetricsAddress: t.cfg.MetricsAddress,
		StartMillis:    t.start.UnixMilli(),
		Revision:       t.cfg.Revision,
		Drain:          t.drain.state(),
	}
}

// rmReport sends the first slot report of a registration. The ResourceManager uses the slots only after that.
func (t *TaskExecutor) rmReport(addr rpc.Address, gateway rpc.ResourceManagerGateway, answer *pb.RegisterTaskExecutorResponse) {
	rm := &t.rm
	session := rm.session
	// Record the ResourceManager first, since it may send heartbeats and slot requests from now on.
	rm.addr, rm.gateway, rm.instance = addr, gateway, answer.GetInstanceId()
	rm.interval = time.Duration(answer.GetHeartbeatIntervalMillis()) * time.Millisecond
	rm.monitor = rpc.NewMonitor(t.ep, heartbeatConfig(answer.GetHeartbeatIntervalMillis(), answer.GetHeartbeatTimeoutMillis()),
		func(_ core.Token, err error) { t.rmSearch("lost: " + err.Error()) })
	rm.monitor.Watch(addr.Token, nil)
	rm.monitor.WatchConnection(addr.Token, t.cfg.Service, addr.Server)
	report := &pb.SendSlotReportRequest{
		ResourceId: string(t.cfg.Resource),
		InstanceId: rm.instance,
		Report:     t.slotReport(),
	}
	rpc.Await(t.ep, func(ctx context.Context) (*pb.SendSlotReportResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, t.cfg.CallTimeout)
		defer cancel()
		return gateway.SendSlotReport(ctx, report)
	}, func(_ *pb.SendSlotReportResponse, err error) {
		if session != t.rm.session || t.closing {
			return
		}
		if err != nil {
			t.rmFailed(err)
			return
		}
		rm := &t.rm
		rm.registered, rm.clashed = true, false
		t.log.Info("registered at the resource manager", "address", addr.Server, "slots", t.cfg.Slots)
	})
}

// rmFailed schedules a retry after a failed attempt, or ends the TaskExecutor if the deadline has passed.
func (t *TaskExecutor) rmFailed(err error) {
	rm := &t.rm
	if rm.monitor != nil { // registered, but the slot report did not get through
		rm.monitor.Stop()
		rm.monitor, rm.instance = nil, nil
	}
	wait := t.backoff(rm.failures)
	// Add jitter, so that TaskManagers do not all reconnect at once after a restart of the ResourceManager.
	wait = wait/2 + time.Duration(t.cfg.Random()*float64(wait/2))
	rm.failures++
	left := time.Until(rm.deadline)
	if left <= 0 {
		t.end(core.E("register at the resource manager", core.Unavailable, string(t.cfg.Resource),
			fmt.Errorf("no success within %s (taskmanager.registration.timeout); tried %s; the last error: %w",
				t.cfg.RegistrationTimeout, strings.Join(rm.tried, ", "), err)))
		return
	}
	newClash := core.KindOf(err) == core.AlreadyExists && !rm.clashed
	rm.clashed = rm.clashed || newClash
	// The first try is fenced if it was made before the leader was known.
	if rm.failures == 1 && core.KindOf(err) != core.Fenced || rm.failures%8 == 0 || newClash {
		t.log.Warn("cannot register at the resource manager yet", "tried", strings.Join(rm.tried, ", "), keyCause, err)
	}
	t.rmRetry(min(wait, left))
}

// rmRetry schedules the next attempt to register.
func (t *TaskExecutor) rmRetry(wait time.Duration) {
	session := t.rm.session
	t.rm.stop = t.ep.After(wait, func() {
		if session == t.rm.session && !t.closing {
			t.rm.stop = nil
			t.rmTry()
		}
	})
}

func heartbeatConfig(intervalMillis, timeoutMillis int64) rpc.HeartbeatConfig {
	return rpc.HeartbeatConfig{
		Interval: time.Duration(intervalMillis) * time.Millisecond,
		Timeout:  time.Duration(timeoutMillis) * time.Millisecond,
	}
}

// rmLeave stops registering, and returns the call that disconnects from the ResourceManager, if one is needed.
func (t *TaskExecutor) rmLeave(cause string) (calls []func(context.Context)) {
	known, gateway := t.rm.instance != nil, t.rm.gateway
	t.rmForget()
	if !known {
		return nil
	}
	in := &pb.DisconnectTaskExecutorRequest{ResourceId: string(t.cfg.Resource), Cause: cause}
	return []func(context.Context){func(ctx context.Context) {
		if _, err := gateway.DisconnectTaskExecutor(ctx, in); err != nil {
			t.log.Debug("goodbye to the resource manager was not heard", keyCause, err)
		}
	}}
}

// HeartbeatFromResourceManager implements rpc.TaskExecutorGateway. It runs on the main goroutine on purpose: a
// TaskExecutor that makes no progress must look dead.
func (t *TaskExecutor) HeartbeatFromResourceManager(ctx context.Context, in *pb.HeartbeatFromResourceManagerRequest) (*pb.HeartbeatFromResourceManagerResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.HeartbeatFromResourceManagerResponse, error) {
		if t.rm.instance == nil {
			return nil, core.E("heartbeat", core.Conflict, string(t.cfg.Resource), errors.New("not registered at a resource manager"))
		}
		if err := t.checkResourceManager("heartbeat", in.GetResourceManagerToken()); err != nil {
			return nil, err
		}
		if id := in.GetInstanceId(); len(id) > 0 && t.rm.registered && !bytes.Equal(id, t.rm.instance) {
			// A delayed call from an earlier attempt has replaced this registration at the ResourceManager.
			t.rmSearch("the resource manager has another registration of this task executor")
			return nil, core.E("heartbeat", core.Conflict, string(t.cfg.Resource), errors.New("it is of another registration"))
		}
		t.rm.monitor.Heard(t.rm.addr.Token)
		_, free := proc.MachineMemory()
		rss := proc.MemoryOf(os.Getpid()).Resident
		return &pb.HeartbeatFromResourceManagerResponse{
			Slots: t.slotReport(), FreeMemory: free, RssBytes: rss, Drain: t.drain.state(),
		}, nil
	})
}

// checkResourceManager rejects a call from a leader session other than the one this TaskExecutor registered at.
func (t *TaskExecutor) checkResourceManager(op string, token []byte) error {
	if len(token) == 0 || t.rm.addr.Token.IsZero() || bytes.Equal(token, t.rm.addr.Token.Bytes()) {
		return nil
	}
	return core.E(op, core.Fenced, string(t.cfg.Resource), errors.New("the caller is not the resource manager that this task executor registered at"))
}

// checkSlotRequest rejects a slot request from an outdated ResourceManager or registration. Such a request is based on
// a view of the slots that the current ResourceManager does not share.
func (t *TaskExecutor) checkSlotRequest(op string, in *pb.RequestSlotRequest) error {
	if err := t.checkResourceManager(op, in.GetResourceManagerToken()); err != nil {
		return err
	}
	if t.rm.instance == nil || !bytes.Equal(in.GetInstanceId(), t.rm.instance) {
		return core.E(op, core.Fenced, string(t.cfg.Resource), errors.New("the order is not for the current registration of this task executor"))
	}
	return nil
}

// DisconnectResourceManager implements rpc.TaskExecutorGateway: the ResourceManager ends the registration.
func (t *TaskExecutor) DisconnectResourceManager(ctx context.Context, in *pb.DisconnectResourceManagerRequest) (*pb.DisconnectResourceManagerResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.DisconnectResourceManagerResponse, error) {
		if t.rm.registered {
			t.rmSearch("disconnected by the resource manager: " + in.GetCause())
		}
		return &pb.DisconnectResourceManagerResponse{}, nil
	})
}

// notifyFree tells the ResourceManager that a slot is free, as the last step of its release. If the call is lost, the
// slot report of the next heartbeat carries the same information.
func (t *TaskExecutor) notifyFree(s slots.TableSlot) {
	if !t.rm.registered || t.closing {
		return
	}
	gateway, session := t.rm.gateway, t.rm.session
	in := &pb.NotifySlotAvailableRequest{
		ResourceId:   string(t.cfg.Resource),
		InstanceId:   t.rm.instance,
		Slot:         slotIDToProto(t.table.ID(s)),
		AllocationId: s.Alloc.Bytes(),
	}
	rpc.Await(t.ep, func(ctx context.Context) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, t.cfg.CallTimeout)
		defer cancel()
		_, err := gateway.NotifySlotAvailable(ctx, in)
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		if err != nil && session == t.rm.session { // A registration that has ended has no use for the slot.
			t.log.Warn("the resource manager was not notified of a free slot; the next heartbeat reports it", keySlot, s.Number, keyCause, err)
		}
	})
}

// slotReport returns the current status of all slots.
func (t *TaskExecutor) slotReport() *pb.SlotReport {
	all := t.table.Slots()
	report := &pb.SlotReport{Slots: make([]*pb.SlotStatus, len(all))}
	for i, s := range all {
		status := &pb.SlotStatus{Slot: slotIDToProto(t.table.ID(s)), Profile: profileToProto(s.Profile)}
		if s.State != slots.TableFree {
			status.JobId, status.AllocationId = s.Job.Bytes(), s.Alloc.Bytes()
		}
		report.Slots[i] = status
	}
	return report
}

func slotIDToProto(s core.SlotID) *pb.SlotID {
	return &pb.SlotID{ResourceId: string(s.Resource), Number: int32(s.Number)}
}

func profileToProto(p core.ResourceProfile) *pb.ResourceProfile {
	return &pb.ResourceProfile{CpuMilli: p.CPUMilli, MemoryBytes: p.MemoryBytes}
}
