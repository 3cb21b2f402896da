package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/accumulators"
	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
	"github.com/flink-go/flink-go/internal/engine/flush"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// gateway serves the calls of TaskManagers. Each method runs its work on the main goroutine. An unregistered
// TaskManager gets an error of kind NotFound, which makes it drop the job's tasks and slots.
type gateway struct{ m *JobMaster }

var _ rpc.JobMasterGateway = (*gateway)(nil)

// RegisterTaskManager implements rpc.JobMasterGateway. Registering again is harmless, because heartbeats reveal the
// slots that the TaskManager lost meanwhile.
func (g *gateway) RegisterTaskManager(ctx context.Context, in *pb.RegisterTaskManagerRequest) (*pb.RegisterTaskManagerResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.RegisterTaskManagerResponse, error) {
		const op = "register TaskManager"
		id := core.ResourceID(in.GetResourceId())
		if id == "" || in.GetRpcAddress() == "" || in.GetEndpoint() == "" {
			return nil, core.E(op, core.Invalid, string(id), errors.New("resource id, RPC address and endpoint must be given"))
		}
		if m.exec.Status().Terminal() {
			return nil, core.E(op, core.NotFound, string(id), errors.New("the job has ended"))
		}
		if err := m.admit(in); err != nil {
			return nil, err
		}
		address := rpc.Address{Server: in.GetRpcAddress(), Endpoint: in.GetEndpoint()}
		tm := m.tms[id]
		if tm != nil && tm.address != address {
			m.dropTaskManager(id, core.Unavailable, fmt.Errorf("it registered again from %s", address.Server))
			tm = nil
		}
		if tm == nil {
			tm = &taskManager{id: id, address: address, gateway: m.cfg.Service.TaskExecutor(address)}
			m.tms[id] = tm
			m.log.Info("TaskManager registered", keyTM, id, "address", address.Server)
		}
		tm.host, tm.hasGraph = in.GetHost(), false
		m.monitor.Watch(id, nil)
		m.monitor.WatchConnection(id, m.cfg.Service, address.Server)
		refused, err := m.takeReport(tm, in)
		if err != nil {
			return nil, err
		}
		// A TaskManager drops the events of its tasks while it is not registered.
		m.checkpoints.run(m.checkpoints.core.MayHaveChanged(time.Now()))
		return &pb.RegisterTaskManagerResponse{
			HeartbeatIntervalMillis: m.cfg.HeartbeatInterval.Milliseconds(),
			HeartbeatTimeoutMillis:  m.cfg.HeartbeatTimeout.Milliseconds(),
			Refused:                 refused,
		}, nil
	})
}

// caller looks up the TaskManager that made a call, and counts the call as a heartbeat.
func (m *JobMaster) caller(op, resource string) (*taskManager, error) {
	tm := m.tms[core.ResourceID(resource)]
	if tm == nil {
		return nil, core.E(op, core.NotFound, resource, errors.New("this TaskManager is not registered at the JobMaster"))
	}
	m.monitor.Heard(tm.id)
	return tm, nil
}

// OfferSlots implements rpc.JobMasterGateway.
func (g *gateway) OfferSlots(ctx context.Context, in *pb.OfferSlotsRequest) (*pb.OfferSlotsResponse, error) {
	m := g.m
	if err := m.awaitRequests(ctx); err != nil {
		return nil, err
	}
	return rpc.Call(ctx, m.ep, func() (*pb.OfferSlotsResponse, error) {
		tm, err := m.caller("offer slots", in.GetResourceId())
		if err != nil {
			return nil, err
		}
		if m.takeover != nil {
			return nil, core.E("offer slots", core.Unavailable, in.GetResourceId(), errors.New("the job is being taken over; whether it needs them is not known yet"))
		}
		offers, err := poolSlots(tm.id, in.GetOffers())
		if err != nil {
			return nil, err
		}
		accepted, effects := m.pool.Offer(time.Now(), tm.id, m.handOver.wanted(tm.id, offers))
		m.applyPool(effects)
		out := &pb.OfferSlotsResponse{}
		for _, alloc := range accepted {
			out.Accepted = append(out.Accepted, alloc.Bytes())
		}
		return out, nil
	})
}

// FailSlot implements rpc.JobMasterGateway.
func (g *gateway) FailSlot(ctx context.Context, in *pb.FailSlotRequest) (*pb.FailSlotResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.FailSlotResponse, error) {
		tm, err := m.caller("fail slot", in.GetResourceId())
		if err != nil {
			return nil, err
		}
		alloc, err := core.AllocationIDFromBytes(in.GetAllocationId())
		if err != nil {
			return nil, core.E("fail slot", core.Invalid, in.GetResourceId(), err)
		}
		cause := core.E("use slot of TaskManager", core.Unavailable, string(tm.id), errors.New(in.GetCause().GetMessage()))
		m.applyPool(m.pool.FailSlot(tm.id, alloc, cause))
		return &pb.FailSlotResponse{}, nil
	})
}

// UpdateTaskExecutionState implements rpc.JobMasterGateway.
func (g *gateway) UpdateTaskExecutionState(ctx context.Context, in *pb.UpdateTaskExecutionStateRequest) (*pb.UpdateTaskExecutionStateResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.UpdateTaskExecutionStateResponse, error) {
		tm, err := m.caller("update task state", in.GetResourceId())
		if err != nil {
			return nil, err
		}
		updates := make([]scheduler.TaskUpdate, 0, len(in.GetStates()))
		for _, s := range in.GetStates() {
			u, err := taskUpdate(s.GetAttempt(), s.GetState(), s.GetIo(), s.GetAccumulators())
			if err != nil {
				return nil, core.E("update task state", core.Invalid, in.GetResourceId(), err)
			}
			if u.State == core.ExecutionFailed {
				u.Cause = failureFromProto(s.GetCause(), s.GetAtMillis())
				u.Lost, u.WorkerExited = lossFromProto(s.GetCause().GetLost()), s.GetCause().GetWorkerExited()
				m.taskFailed(tm.id, u.Attempt, s.GetCause())
			}
			u.Result = resultFromProto(s.GetResult())
			updates = append(updates, u)
		}
		m.apply(m.exec.TaskStates(time.Now(), tm.id, updates))
		return &pb.UpdateTaskExecutionStateResponse{}, nil
	})
}

// HeartbeatFromTaskManager implements rpc.JobMasterGateway. The reported tasks and slots override the JobMaster's view.
func (g *gateway) HeartbeatFromTaskManager(ctx context.Context, in *pb.HeartbeatFromTaskManagerRequest) (*pb.HeartbeatFromTaskManagerResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.HeartbeatFromTaskManagerResponse, error) {
		const op = "take heartbeat"
		tm, err := m.caller(op, in.GetResourceId())
		if err != nil {
			return nil, err
		}
		updates, err := taskUpdates(in.GetTasks())
		if err != nil {
			return nil, err
		}
		held := make([]core.AllocationID, 0, len(in.GetAllocations()))
		for _, b := range in.GetAllocations() {
			alloc, err := core.AllocationIDFromBytes(b)
			if err != nil {
				return nil, core.E(op, core.Invalid, in.GetResourceId(), err)
			}
			held = append(held, alloc)
		}
		m.apply(m.exec.Report(time.Now(), tm.id, updates))
		m.applyPool(m.pool.Report(tm.id, held))
		return &pb.HeartbeatFromTaskManagerResponse{}, nil
	})
}

// ReportCheckpoints implements rpc.JobMasterGateway.
func (g *gateway) ReportCheckpoints(ctx context.Context, in *pb.ReportCheckpointsRequest) (*pb.ReportCheckpointsResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.ReportCheckpointsResponse, error) {
		if _, err := m.caller("report checkpoints", in.GetResourceId()); err != nil {
			return nil, err
		}
		// A deferred report cannot return an error, so an invalid one is ignored.
		if m.deferDuringTakeOver(func() { _ = m.reportCheckpoints(in) }) {
			return &pb.ReportCheckpointsResponse{}, nil
		}
		if err := m.reportCheckpoints(in); err != nil {
			return nil, err
		}
		return &pb.ReportCheckpointsResponse{}, nil
	})
}

func (m *JobMaster) reportCheckpoints(in *pb.ReportCheckpointsRequest) error {
	for _, r := range in.GetReports() {
		m.checkpointDeclined(core.ResourceID(in.GetResourceId()), r)
		if err := m.checkpoints.report(r); err != nil {
			return err
		}
	}
	return nil
}

// DisconnectTaskManager implements rpc.JobMasterGateway.
func (g *gateway) DisconnectTaskManager(ctx context.Context, in *pb.DisconnectTaskManagerRequest) (*pb.DisconnectTaskManagerResponse, error) {
	m := g.m
	if millis := in.GetHandoffMillis(); millis > 0 {
		m.handOff(ctx, core.ResourceID(in.GetResourceId()), time.Duration(millis)*time.Millisecond)
	}
	return rpc.Call(ctx, m.ep, func() (*pb.DisconnectTaskManagerResponse, error) {
		cause := in.GetCause()
		m.dropTaskManager(core.ResourceID(in.GetResourceId()), core.ParseKind(cause.GetKind()), fmt.Errorf("it disconnected: %s", cause.GetMessage()))
		return &pb.DisconnectTaskManagerResponse{}, nil
	})
}

// SendOperatorEvent implements rpc.JobMasterGateway. It receives events from tasks, such as split requests.
func (g *gateway) SendOperatorEvent(ctx context.Context, in *pb.SendOperatorEventRequest) (*pb.SendOperatorEventResponse, error) {
	m := g.m
	return rpc.Call(ctx, m.ep, func() (*pb.SendOperatorEventResponse, error) {
		if _, err := m.caller("send operator event", in.GetResourceId()); err != nil {
			return nil, err
		}
		for _, e := range in.GetEvents() {
			id, err := attemptFromProto(e.GetAttempt())
			if err != nil {
				return nil, core.E("send operator event", core.Invalid, in.GetResourceId(), err)
			}
			if !m.deferDuringTakeOver(func() { m.operatorEvent(id, e) }) {
				m.operatorEvent(id, e)
			}
		}
		return &pb.SendOperatorEventResponse{}, nil
	})
}

// operatorEvent handles an event, unless its attempt is no longer current.
func (m *JobMaster) operatorEvent(id core.ExecutionAttemptID, e *pb.OperatorEvent) {
	if !m.exec.Current(id) {
		return
	}
	if message, ok := flowcontrol.Decode(e.GetPayload()); ok {
		m.flowEvent(id, message)
	} else if message, ok := flush.Decode(e.GetPayload()); ok {
		m.checkpoints.flushEvent(id, message)
	} else if err := m.sourceEvent(id, e); err != nil {
		m.apply(m.exec.FailAttempts(time.Now(), []core.ExecutionAttemptID{id}, m.failure(err)))
	}
}

// sourceEvent dispatches an event from a source. An error means that the event is invalid, and fails the attempt.
func (m *JobMaster) sourceEvent(id core.ExecutionAttemptID, e *pb.OperatorEvent) error {
	const op = "take operator event"
	operator, err := core.OperatorIDFromBytes(e.GetOperator())
	if err != nil {
		return core.E(op, core.Internal, id.String(), err)
	}
	var event pb.SourceEvent
	if err := proto.Unmarshal(e.GetPayload(), &event); err != nil {
		return core.E(op, core.Internal, id.String(), err)
	}
	switch ev := event.GetEvent().(type) {
	case nil:
		return nil // a job built with a later release may send events that this release does not know
	case *pb.SourceEvent_Settled:
		m.checkpoints.settled(id, ev.Settled.GetCheckpoint())
		return nil
	case *pb.SourceEvent_Upstream:
		m.checkpoints.core.Upstream(time.Now(), m.checkpoints.taskOf(id))
		return nil
	case *pb.SourceEvent_Epoch:
		m.checkpoints.epochEvent(id, epoch.Decode(e.GetPayload()))
		return nil
	case *pb.SourceEvent_Void:
		m.checkpoints.void(id, ev.Void.GetAfter())
		return nil
	}
	s := m.sources[operator]
	if s == nil || s.vertex != id.Vertex {
		return core.E(op, core.Internal, id.String(), fmt.Errorf("operator %s is no coordinated source of this vertex", operator))
	}
	switch ev := event.GetEvent().(type) {
	case *pb.SourceEvent_Discovered:
		if id.Subtask != 0 {
			return core.E(op, core.Internal, id.String(), errors.New("splits are discovered by subtask 0"))
		}
		m.discovered(operator, s, ev.Discovered)
	case *pb.SourceEvent_Request:
		m.sendSourceEvents(operator, s, s.splits.Handle(id.Subtask, &event))
	case *pb.SourceEvent_WatermarkReport:
		m.alignment.report(operator, id.Subtask, ev.WatermarkReport)
		m.align()
	default:
		return core.E(op, core.Internal, id.String(), fmt.Errorf("a source sends no %T", ev))
	}
	return nil
}

func taskUpdate(attempt *pb.ExecutionAttemptID, state string, io *pb.IOMetrics, values []*pb.Accumulator) (scheduler.TaskUpdate, error) {
	id, err := attemptFromProto(attempt)
	if err != nil {
		return scheduler.TaskUpdate{}, err
	}
	s, err := core.ParseExecutionState(state)
	if err != nil {
		return scheduler.TaskUpdate{}, err
	}
	u := scheduler.TaskUpdate{
		Attempt: id,
		State:   s,
		IO: core.IOMetrics{
			BytesIn: io.GetBytesIn(), BytesOut: io.GetBytesOut(), RecordsIn: io.GetRecordsIn(), RecordsOut: io.GetRecordsOut(),
			BusyMillis: io.GetBusyMillis(), IdleMillis: io.GetIdleMillis(), BackpressuredMillis: io.GetBackpressuredMillis(),
			BytesSpilled: io.GetBytesSpilled(),
		},
		HasIO: io != nil,
	}
	u.Accumulators = accumulators.FromProto(values)
	return u, nil
}

func failureFromProto(p *pb.ErrorInfo, atMillis int64) scheduler.FailureInfo {
	f := scheduler.FailureInfo{Message: p.GetMessage(), Stack: p.GetStack(), Kind: p.GetKind(), Type: p.GetType(), At: atMillis}
	if f.Message == "" {
		f.Message = "the task failed and gave no reason"
	}
	if f.Kind == "" {
		f.Kind = core.Internal.String()
	}
	return f
}
