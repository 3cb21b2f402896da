package taskexecutor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/slots"
)

// RequestSlot implements rpc.TaskExecutorGateway.
func (t *TaskExecutor) RequestSlot(ctx context.Context, in *pb.RequestSlotRequest) (*pb.RequestSlotResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.RequestSlotResponse, error) {
		if err := t.requestSlot(in); err != nil {
			return nil, err
		}
		return &pb.RequestSlotResponse{}, nil
	})
}

func (t *TaskExecutor) requestSlot(in *pb.RequestSlotRequest) error {
	const op = "request slot"
	t.ep.Assert()
	name := fmt.Sprintf("%s_%d", in.GetSlot().GetResourceId(), in.GetSlot().GetNumber())
	if t.closing {
		return core.E(op, core.Unavailable, name, fmt.Errorf("the TaskManager shuts down"))
	}
	if got := core.ResourceID(in.GetSlot().GetResourceId()); got != t.cfg.Resource {
		return core.E(op, core.Invalid, name, fmt.Errorf("this is TaskManager %s", t.cfg.Resource))
	}
	if err := t.checkSlotRequest(op, in); err != nil {
		return err
	}
	id, err := core.JobIDFromBytes(in.GetJobId())
	if err != nil {
		return core.E(op, core.Invalid, name, err)
	}
	alloc, err := core.AllocationIDFromBytes(in.GetAllocationId())
	if err != nil {
		return core.E(op, core.Invalid, name, err)
	}
	token, err := core.TokenFromBytes(in.GetJobMasterToken())
	if err != nil {
		return core.E(op, core.Invalid, name, err)
	}
	master := rpc.Address{Server: in.GetJobMasterAddress(), Endpoint: in.GetJobMasterEndpoint(), Token: token}

	j := t.jobs[id]
	if j != nil && j.master != master {
		// The job has a new JobMaster, which either takes over the tasks here or starts without them.
		if t.cfg.Leader != nil && j.canBeTakenOver() {
			t.orphan(j)
			t.follow(j, master)
		} else {
			t.jobMasterGone(j, "the job has a new job master")
			j = nil
		}
	}
	fresh, err := t.table.Allocate(int(in.GetSlot().GetNumber()), id, alloc, time.Now())
	if err != nil {
		return err
	}
	if !fresh {
		if j != nil {
			t.connect(j)
			t.offer(j)
		}
		return nil
	}
	if j == nil {
		j, err = t.newJob(id, master)
	} else {
		err = t.listen(j)
	}
	if err != nil {
		t.table.Free(alloc)
		return err
	}
	j.allocs[alloc] = struct{}{}
	j.resize()
	t.log.Info("slot allocated", keySlot, in.GetSlot().GetNumber(), keyJob, id, keyAlloc, alloc)
	t.armExpiry()
	t.connect(j)
	t.offer(j)
	return nil
}

// FreeSlot implements rpc.TaskExecutorGateway. It cancels the tasks that still run in the slot, frees the slot and
// notifies the ResourceManager.
func (t *TaskExecutor) FreeSlot(ctx context.Context, in *pb.FreeSlotRequest) (*pb.FreeSlotResponse, error) {
	return rpc.Call(ctx, t.ep, func() (*pb.FreeSlotResponse, error) {
		alloc, err := core.AllocationIDFromBytes(in.GetAllocationId())
		if err != nil {
			return nil, core.E("free slot", core.Invalid, "", err)
		}
		s, ok := t.table.Slot(alloc)
		if !ok {
			return &pb.FreeSlotResponse{}, nil // freed before
		}
		if j := t.jobs[s.Job]; j != nil && s.State != slots.TableReleasing {
			if token := in.GetJobMasterToken(); len(token) > 0 && !bytes.Equal(token, j.master.Token.Bytes()) {
				return nil, core.E("free slot", core.Fenced, j.id.String(), errors.New("another job master has taken the slot over"))
			}
			if err := j.checkMayEndTasks("free slot"); err != nil {
				return nil, err
			}
			t.freeSlot(j, alloc, in.GetCause())
		}
		return &pb.FreeSlotResponse{}, nil
	})
}

// freeSlot cancels the tasks in a slot, and frees the slot as soon as they have ended.
func (t *TaskExecutor) freeSlot(j *job, alloc core.AllocationID, cause string) {
	t.ep.Assert()
	s, ok := t.table.Release(alloc)
	if !ok {
		return
	}
	t.log.Info("slot given back", keySlot, s.Number, keyJob, j.id, keyAlloc, alloc, keyCause, cause)
	var running []*attempt
	for _, a := range j.attempts {
		if a.alloc == alloc && !a.state.Terminal() {
			running = append(running, a)
		}
	}
	t.cancel(j, running)
	t.finishFree(j, alloc)
}

// finishFree frees a releasing slot once its tasks have ended. With the job's last slot, it also stops the worker.
func (t *TaskExecutor) finishFree(j *job, alloc core.AllocationID) {
	s, ok := t.table.Slot(alloc)
	if !ok || s.State != slots.TableReleasing || j.dropped {
		return
	}
	for _, a := range j.attempts {
		if a.alloc == alloc && !a.state.Terminal() {
			return
		}
	}
	t.table.Free(alloc)
	delete(j.allocs, alloc)
	t.notifyFree(s)
	t.armExpiry()
	if len(j.allocs) > 0 {
		j.resize()
		return
	}
	if j.worker != nil {
		j.worker.worker.Stop(false)
		j.worker = nil // it stays in t.running until it exits; a new slot gets a new worker
	}
	t.closeListener(j)
	t.checkJobDone(j)
}

// armExpiry sets the timer that frees slots which no JobMaster has accepted in time.
func (t *TaskExecutor) armExpiry() {
	if t.stopExpiry != nil {
		t.stopExpiry()
		t.stopExpiry = nil
	}
	at, ok := t.table.NextExpiry()
	if !ok || t.closing {
		return
	}
	t.stopExpiry = t.ep.After(max(time.Until(at), 0), func() {
		for _, s := range t.table.Expired(time.Now()) {
			j := t.jobs[s.Job]
			if j == nil {
				continue
			}
			t.freeSlot(j, s.Alloc, fmt.Sprintf("no job master took it within %s (taskmanager.slot.timeout)", t.cfg.SlotTimeout))
		}
		t.armExpiry()
	})
}
