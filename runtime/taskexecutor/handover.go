package taskexecutor

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// prepared is a worker for the next graph of a job. It has no tasks until the job's slots are handed over.
type prepared struct {
	id       string
	worker   *workerEntry
	listener net.Listener  // separate from the job's, on which the current worker still accepts
	failure  *pb.ErrorInfo // why the worker has exited; main goroutine only
	done     chan struct{} // closed when it is ready or has exited
	finish   func()        // closes done, once
}

func (p *prepared) exited(cause *pb.ErrorInfo) {
	p.failure = cause
	p.finish()
}

// PrepareWorker implements rpc.TaskExecutorGateway.
func (t *TaskExecutor) PrepareWorker(ctx context.Context, in *pb.PrepareWorkerRequest) (*pb.PrepareWorkerResponse, error) {
	const op = "prepare worker"
	p, err := rpc.Call(ctx, t.ep, func() (*prepared, error) {
		j, err := t.jobOf(op, in.GetJobId(), in.GetJobMasterToken())
		if err != nil {
			return nil, err
		}
		return t.prepare(j, in), nil
	})
	if err == nil && in.GetPreload() != nil {
		preloaded, err := t.preload(ctx, p, in.GetPreload())
		return &pb.PrepareWorkerResponse{Preloaded: preloaded}, err
	}
	if err != nil || p == nil {
		return &pb.PrepareWorkerResponse{}, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return nil, rpc.ContextError(ctx, op, in.GetId())
	}
	return rpc.Call(ctx, t.ep, func() (*pb.PrepareWorkerResponse, error) {
		return &pb.PrepareWorkerResponse{Failure: p.failure}, nil
	})
}

// confined is a Worker that shares the memory of its TaskManager with the other workers there.
type confined interface {
	// SpareMemory returns how many bytes it can take as long as the others keep theirs.
	SpareMemory() int64
}

// preload asks a prepared worker to load the state of its tasks. It does so with an inspection, because a worker of an
// earlier release exits on any new kind of frame. An error means that the caller should ask again.
func (t *TaskExecutor) preload(ctx context.Context, p *prepared, tasks *pb.SubmitTasksRequest) (*pb.Preloaded, error) {
	why, err := rpc.Call(ctx, t.ep, func() (string, error) {
		if p == nil {
			return "there is no data port for a second worker", nil
		}
		if p.failure != nil {
			return "the new worker has ended: " + p.failure.GetMessage(), nil
		}
		select {
		case <-p.done:
			return "", nil
		default:
			return "the new worker is not ready", nil
		}
	})
	if err != nil || why != "" {
		return &pb.Preloaded{Skipped: why}, err
	}
	in := &pb.PreloadState{Tasks: tasks}
	if w, ok := p.worker.worker.(confined); ok {
		in.MemoryBytes = w.SpareMemory()
	}
	out, err := p.worker.worker.Inspect(ctx, &pb.InspectTasksRequest{
		VertexId: core.VertexID{}.Bytes(), What: &pb.InspectTasksRequest_Preload{Preload: in},
	})
	return out.GetPreloaded(), err
}

// prepare returns the worker that the request names, or nil if the request abandons it or no data port is free.
func (t *TaskExecutor) prepare(j *job, in *pb.PrepareWorkerRequest) *prepared {
	known := j.prepared != nil && j.prepared.id == in.GetId()
	if len(in.GetJobGraph()) == 0 {
		if known {
			t.discardPrepared(j)
		}
		return nil
	}
	if known {
		return j.prepared
	}
	t.discardPrepared(j)
	l, err := t.cfg.ListenFor(j.id)
	if err != nil {
		t.log.Info("the next worker starts after the current one has ended", keyJob, j.id, keyCause, err)
		return nil
	}
	p := &prepared{id: in.GetId(), listener: l, done: make(chan struct{})}
	p.finish = sync.OnceFunc(func() { close(p.done) })
	p.worker = t.startWorker(j, in.GetJobGraph(), l, in.GetBlobAddress(), in.GetDataSecret())
	j.prepared = p
	t.log.Info("preparing a worker for the next graph", keyJob, j.id, "worker", p.worker.number)
	// A worker of any release answers its first question only after it has built and verified its graph.
	rpc.Await(t.ep, p.worker.worker.Report, func(_ *pb.WorkerReport, err error) {
		if err == nil { // on error the worker is exiting, and its Exited event reports the cause
			p.finish()
		}
	})
	return p
}

func (t *TaskExecutor) discardPrepared(j *job) {
	p := j.prepared
	if p == nil {
		return
	}
	j.prepared = nil
	p.worker.worker.Stop(false)
	_ = p.listener.Close() // a worker in this process may have closed it
	p.exited(&pb.ErrorInfo{Message: "the worker was stopped", Kind: core.Canceled.String()})
}

// HandOverSlots implements rpc.TaskExecutorGateway.
func (t *TaskExecutor) HandOverSlots(ctx context.Context, in *pb.HandOverSlotsRequest) (*pb.HandOverSlotsResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.HandOverSlotsResponse, error) {
		const op = "hand over slots"
		id, err := core.JobIDFromBytes(in.GetJobId())
		token, tokenErr := core.TokenFromBytes(in.GetJobMasterToken())
		if err := errors.Join(err, tokenErr); err != nil {
			return nil, core.E(op, core.Invalid, "", err)
		}
		j := t.jobs[id]
		holds := func(token []byte) bool { return bytes.Equal(token, j.master.Token.Bytes()) }
		switch {
		case j == nil || t.closing:
			return nil, core.E(op, core.NotFound, id.String(), errors.New("the job has no slot here"))
		case j.master.Token == token: // a retried call
			return &pb.HandOverSlotsResponse{}, nil
		case !slices.ContainsFunc(in.GetPredecessors(), holds):
			return nil, core.E(op, core.Fenced, id.String(), errors.New("another job master holds the slots"))
		}
		master := rpc.Address{Server: in.GetJobMasterAddress(), Endpoint: in.GetJobMasterEndpoint(), Token: token}
		t.handOver(j, master, in.GetPrepared())
		return &pb.HandOverSlotsResponse{}, nil
	})
}

// handOver drops the job old, and moves its slots and its prepared worker to a new job under the new JobMaster.
func (t *TaskExecutor) handOver(old *job, master rpc.Address, preparedID string) {
	j := t.emptyJob(old.id, master)
	t.jobs[j.id], j.workers = j, old.workers
	for alloc := range old.allocs {
		if t.table.Deactivate(alloc, time.Now()) {
			delete(old.allocs, alloc)
			j.allocs[alloc] = struct{}{}
		}
	}
	t.armExpiry()
	if p := old.prepared; p != nil && p.id == preparedID && p.failure == nil {
		j.worker, j.listener = p.worker, p.listener
		p.worker.job, old.prepared = j, nil
		j.resize()
		t.connect(j)
	} else { // the old worker may hold a port that the next one needs
		old.successor, j.connecting = j, true
	}
	t.log.Info("slots handed over", keyJob, j.id, "slots", len(j.allocs), "prepared", j.worker != nil)
	t.jobMasterGone(old, "its slots were handed over")
}

// releaseSuccessor lets the job that inherited the slots of old offer them, now that the worker of old has exited.
func (t *TaskExecutor) releaseSuccessor(old *job) {
	j := old.successor
	old.successor = nil
	if j == nil || j.dropped {
		return
	}
	if err := t.listen(j); err != nil {
		t.jobMasterGone(j, err.Error())
		return
	}
	j.connecting = false
	t.connect(j)
}
