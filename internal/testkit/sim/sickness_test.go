package sim

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
)

// sickness is a fault of workers that begins at some time, and that the simulation never heals.
type sickness struct {
	from time.Time
	// These say what goes wrong from then on. Each may be nil.
	fails    func(tm string, job *graph.JobGraph, subtask int32) *pb.ErrorInfo
	declines func(tm string) *pb.ErrorInfo
	cuts     func(from, to string) bool

	hits atomic.Int64 // how often it has struck
}

func (s *sickness) hasBegun() bool { return !time.Now().Before(s.from) }

// afflict is a Program.Afflict.
func (s *sickness) afflict(tm string, workers *taskexecutor.InProcess) taskexecutor.Workers {
	dial := workers.Dial
	workers.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		to, _, _ := strings.Cut(address, ":")
		if s.cuts == nil || !s.cuts(tm, to) && !s.cuts(to, tm) {
			return dial(ctx, address)
		}
		if s.hasBegun() {
			s.hits.Add(1)
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
		}
		nc, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		time.AfterFunc(time.Until(s.from), func() { _ = nc.Close() })
		return doomedConn{nc, s}, nil
	}
	return sickWorkers{workers, s, tm}
}

// doomedConn ends as a connection whose keepalive probes get no answer.
type doomedConn struct {
	net.Conn
	sickness *sickness
}

func (c doomedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil && c.sickness.hasBegun() {
		err = syscall.ETIMEDOUT
	}
	return n, err
}

type sickWorkers struct {
	taskexecutor.Workers
	*sickness
	tm string
}

func (w sickWorkers) Start(spec taskexecutor.WorkerSpec, events taskexecutor.WorkerEvents) taskexecutor.Worker {
	sick := &sickWorker{Worker: w.Workers.Start(spec, events), sickWorkers: w, events: events}
	if err := json.Unmarshal(spec.Graph, &sick.job); err != nil {
		panic(err)
	}
	return sick
}

type sickWorker struct {
	taskexecutor.Worker
	sickWorkers
	job    graph.JobGraph
	events taskexecutor.WorkerEvents
}

func (w *sickWorker) Deploy(in *pb.SubmitTasksRequest) {
	in.Tasks = slices.DeleteFunc(in.Tasks, func(d *pb.TaskDeployment) bool {
		if w.fails == nil || !w.hasBegun() {
			return false
		}
		cause := w.fails(w.tm, &w.job, d.GetSubtask())
		if cause != nil {
			w.hits.Add(1)
			id := &pb.ExecutionAttemptID{
				Graph: in.GetGraphId(), Vertex: w.job.Vertices[d.GetVertex()].ID.Bytes(),
				Subtask: d.GetSubtask(), Attempt: d.GetAttempt(),
			}
			w.events.TaskState(&pb.TaskState{Attempt: id, State: core.ExecutionFailed.String(), Cause: cause})
		}
		return cause != nil
	})
	w.Worker.Deploy(in)
}

func (w *sickWorker) Checkpoint(in *pb.CheckpointTasksRequest) {
	if in.GetTrigger() == nil || w.declines == nil || !w.hasBegun() || w.declines(w.tm) == nil {
		w.Worker.Checkpoint(in)
		return
	}
	w.hits.Add(1)
	for _, id := range in.GetAttempts() {
		outcome := &pb.CheckpointReport_Declined{Declined: w.declines(w.tm)}
		w.events.Checkpoint(&pb.CheckpointReport{Attempt: id, Checkpoint: in.GetTrigger().GetId(), Outcome: outcome})
	}
}

// inDriver has the driver change the cluster, and waits for that.
func (c *Client) inDriver(what string, change func(*cluster)) {
	done := make(chan struct{})
	c.cluster.network.add(&item{
		what: what, deliver: func() { change(c.cluster); close(done) }, abandon: func() { close(done) },
	})
	<-done
}

// loseTaskManager kills the first TaskManager, and starts none in its place.
func (c *cluster) loseTaskManager() {
	tm := c.tms[0]
	c.tms = c.tms[1:]
	c.network.kill(tm.name)
	c.finish(tm)
}

// blocked lists the blocked TaskManagers.
func (c *Client) blocked(ctx context.Context) (names []string, _ error) {
	all, err := ask(ctx, func(ctx context.Context) (*pb.RequestTaskManagersResponse, error) {
		rm := c.node.ResourceManager(c.view.resourceManagers()[0])
		return rm.RequestTaskManagers(ctx, &pb.RequestTaskManagersRequest{})
	})
	for _, tm := range all.GetTaskManagers() {
		if tm.GetBlockedReason() != "" {
			names = append(names, tm.GetResourceId())
		}
	}
	return names, err
}
