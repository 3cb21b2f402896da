package web

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

const (
	// registrationTime is how long TaskManagers may take to register with a new leader.
	registrationTime = 5 * time.Second
	registrationPoll = 50 * time.Millisecond
)

// registered returns all registered TaskManagers, sorted by ID.
func (s *Server) registered(ctx context.Context) ([]*pb.TaskManagerInfo, error) {
	resp, err := s.cfg.ResourceManager.RequestTaskManagers(ctx, &pb.RequestTaskManagersRequest{})
	if err != nil {
		return nil, err
	}
	all := slices.Clone(resp.GetTaskManagers())
	slices.SortFunc(all, func(a, b *pb.TaskManagerInfo) int { return cmp.Compare(a.GetResourceId(), b.GetResourceId()) })
	return all, nil
}

// taskManagerInfo finds the TaskManager of a request. A new leader waits for it, because clients take 404 for its end.
func (s *Server) taskManagerInfo(ctx context.Context, q *query) (*pb.TaskManagerInfo, error) {
	id := q.params["taskmanagerid"]
	for {
		all, err := s.registered(ctx)
		if err != nil {
			return nil, err
		}
		for _, tm := range all {
			if tm.GetResourceId() == id {
				return tm, nil
			}
		}
		if registering, err := s.awaitsRegistrations(ctx); err != nil {
			return nil, err
		} else if !registering {
			return nil, status(http.StatusNotFound, "Could not find TaskExecutor with id %s.", show(id))
		}
		if err := retry.Sleep(ctx, registrationPoll); err != nil {
			return nil, err
		}
	}
}

// awaitsRegistrations reports whether TaskManagers of the previous leader may not have found this one yet.
func (s *Server) awaitsRegistrations(ctx context.Context) (bool, error) {
	if s.cfg.Leader == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, registrationPoll)
	defer cancel()
	leader, err := s.cfg.Leader(ctx)
	if err != nil || !leader.Here {
		return false, status(http.StatusServiceUnavailable, "This JobManager no longer leads. Repeat the request.")
	}
	return s.now().Sub(leader.Since) < registrationTime, nil
}

func (s *Server) taskManagers(ctx context.Context, _ *query) (any, error) {
	all, err := s.registered(ctx)
	if err != nil {
		return nil, err
	}
	out := rest.TaskManagers{TaskManagers: make([]rest.TaskManager, len(all))}
	for i, tm := range all {
		out.TaskManagers[i] = taskManagerView(tm)
	}
	return out, nil
}

// resource returns the total resources of n slots with profile p.
func resource(p *pb.ResourceProfile, n int32) rest.Resource {
	return rest.Resource{
		CPUCores:          float64(p.GetCpuMilli()) / 1000 * float64(n),
		TaskHeapMemory:    p.GetMemoryBytes() >> 20 * int64(n),
		ExtendedResources: map[string]float64{},
	}
}

func taskManagerView(tm *pb.TaskManagerInfo) rest.TaskManager {
	h := tm.GetHardware()
	return rest.TaskManager{
		ID: core.ResourceID(tm.GetResourceId()), Path: tm.GetRpcAddress() + "/" + tm.GetEndpoint(), DataPort: 0, JMXPort: -1,
		LastHeartbeat: tm.GetLastHeartbeatMillis(), Slots: int(tm.GetSlotsTotal()), FreeSlots: int(availableSlots(tm)),
		TotalResource: resource(tm.GetSlotProfile(), tm.GetSlotsTotal()),
		FreeResource:  resource(tm.GetSlotProfile(), availableSlots(tm)),
		Hardware: rest.Hardware{CPUCores: int(h.GetCpuCores()), PhysicalMemory: h.GetPhysicalMemory(),
			FreeMemory: h.GetFreeMemory(), ManagedMemory: h.GetManagedMemory()},
		MemoryConfiguration: rest.MemoryConfiguration{TaskHeap: tm.GetMemoryBytes(),
			TotalFlinkMemory: tm.GetMemoryBytes(), TotalProcessMemory: tm.GetMemoryBytes()},
		Draining: tm.GetDraining(), Drained: drained(tm),
		Blocked: tm.GetBlockedReason() != "", BlockedReason: tm.GetBlockedReason(),
		BlockedUntil: tm.GetBlockedUntilMillis(),
	}
}

func (s *Server) taskManager(ctx context.Context, q *query) (any, error) {
	tm, err := s.taskManagerInfo(ctx, q)
	if err != nil {
		return nil, err
	}
	out := rest.TaskManagerDetails{TaskManager: taskManagerView(tm), AllocatedSlots: []rest.AllocatedSlot{}}
	out.Metrics.GarbageCollectors = []rest.GarbageCollector{}
	used := tm.GetHardware().GetPhysicalMemory() - tm.GetHardware().GetFreeMemory()
	out.Metrics.HeapUsed, out.Metrics.HeapCommitted, out.Metrics.HeapMax = max(0, used), max(0, used), tm.GetMemoryBytes()
	if process := s.monitor.Metrics(ctx, core.JobID{}).Process(tm.GetResourceId()); process != nil {
		out.Metrics.HeapUsed, out.Metrics.HeapCommitted = int64(process.Values["Status.JVM.Memory.Heap.Used"]), int64(process.Values["Status.JVM.Memory.Heap.Committed"])
	}
	for _, slot := range tm.GetSlots() {
		if job, err := core.JobIDFromBytes(slot.GetJobId()); err == nil {
			out.AllocatedSlots = append(out.AllocatedSlots, rest.AllocatedSlot{JobID: job, Resource: resource(slot.GetProfile(), 1)})
		}
	}
	return out, nil
}

func (s *Server) executor(ctx context.Context, q *query) (TaskExecutor, error) {
	tm, err := s.taskManagerInfo(ctx, q)
	if err != nil {
		return nil, err
	}
	return s.cfg.Connect(tm), nil
}

func (s *Server) taskManagerLogs(ctx context.Context, q *query) (any, error) {
	e, err := s.executor(ctx, q)
	if err != nil {
		return nil, err
	}
	resp, err := e.ListLogs(ctx, &pb.ListLogsRequest{})
	if err != nil {
		return nil, err
	}
	out := rest.Logs{Logs: []rest.LogFile{}}
	for _, f := range resp.GetFiles() {
		out.Logs = append(out.Logs, rest.LogFile{Name: f.GetName(), Size: f.GetSize(), MTime: f.GetMtimeMillis()})
	}
	return q.wantedLogs(out, resp.GetOwn())
}

func (s *Server) taskManagerLog(ctx context.Context, q *query) (any, error) {
	return s.taskManagerFile(ctx, q, "")
}

func (s *Server) taskManagerStdout(ctx context.Context, q *query) (any, error) {
	return s.taskManagerFile(ctx, q, "stdout")
}

func (s *Server) taskManagerLogFile(ctx context.Context, q *query) (any, error) {
	name := q.params["filename"]
	if name == "" {
		return nil, invalid("Cannot resolve path parameter (filename): it is empty")
	}
	return s.taskManagerFile(ctx, q, name)
}

// taskManagerFile streams a log file from a TaskManager, which itself checks that the name stays in its log directory.
func (s *Server) taskManagerFile(ctx context.Context, q *query, name string) (any, error) {
	offset, err := q.queryInt("offset", 0, 0)
	if err != nil {
		return nil, err
	}
	e, err := s.executor(ctx, q)
	if err != nil {
		return nil, err
	}
	// The status is sent with the first chunk, so an earlier error can still become an error response.
	w := &lateWriter{w: q.w}
	err = e.ReadLog(ctx, &pb.ReadLogRequest{Name: name, Offset: int64(offset)}, func(b []byte) error {
		_, err := w.Write(b)
		return err
	})
	switch {
	case err != nil && !w.begun:
		if core.KindOf(err) == core.Invalid {
			err = status(http.StatusNotFound, "%s", err.Error())
		}
		return nil, err
	case err != nil:
		return stream(func(io.Writer) error { return fmt.Errorf("read log: %w", err) }), nil //nolint:nilerr // the response has begun, so it can only be aborted
	}
	return stream(func(io.Writer) error { return nil }), nil
}

// lateWriter sets the plain-text content type just before the first byte is written.
type lateWriter struct {
	w     http.ResponseWriter
	begun bool
}

func (l *lateWriter) Write(b []byte) (int, error) {
	if !l.begun {
		l.begun = true
		l.w.Header().Set("Content-Type", "text/plain; charset=UTF-8")
	}
	p := &pacedWriter{w: l.w, control: http.NewResponseController(l.w)}
	return p.Write(b)
}

func (s *Server) taskManagerThreadDump(ctx context.Context, q *query) (any, error) {
	e, err := s.executor(ctx, q)
	if err != nil {
		return nil, err
	}
	resp, err := e.RequestThreadDump(ctx, &pb.RequestThreadDumpRequest{})
	if err != nil {
		return nil, err
	}
	return threadDump(resp.GetDump()), nil
}
