package jobmaster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// Preload implements jobmasterapi.Movable.
func (m *JobMaster) Preload(ctx context.Context, next jobmasterapi.Switch) (out move.Preloaded, err error) {
	switch {
	case m.cfg.NoPreload:
		return move.Preloaded{Skipped: "execution.rescale.preload is off"}, nil
	case !m.checkpoints.settings.Incremental:
		return move.Preloaded{Skipped: "execution.checkpointing.incremental is off"}, nil
	}
	graphJSON, err := json.Marshal(next.Job)
	if err != nil {
		return out, core.E("write job graph", core.Invalid, next.Job.ID.String(), err)
	}
	// No context may leave it open whether these two have run. They keep their order.
	m.ep.Run(m.checkpoints.beginPreload)
	defer func() {
		held := out.Bytes > 0 || ctx.Err() != nil && !next.Upgrade // a program reads the layers that it writes
		m.ep.Run(func() { m.checkpoints.endPreload(held && !m.seat.Abandoned(next.ID)) })
	}()
	if err := m.needSharable(ctx, next.ID); err != nil {
		return out, err
	}
	var tms []*taskManager
	requests, err := rpc.Call(ctx, m.ep, func() (requests []*pb.PrepareWorkerRequest, _ error) {
		from, subtasks := m.checkpoints.context(), m.placement.next.Subtasks()
		from.AllowNonRestored = next.Job.Restore.AllowNonRestored
		for _, id := range slices.Sorted(maps.Keys(subtasks)) {
			if m.tms[id] == nil {
				continue
			}
			tasks := &pb.SubmitTasksRequest{GraphId: m.exec.Graph().Bytes(), Checkpoints: from}
			for _, s := range subtasks[id] {
				tasks.Tasks = append(tasks.Tasks, &pb.TaskDeployment{Vertex: int32(s.Vertex), Subtask: int32(s.Subtask)})
			}
			tms, requests = append(tms, m.tms[id]), append(requests, &pb.PrepareWorkerRequest{
				JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Id: next.ID, JobGraph: graphJSON,
				BlobAddress: m.cfg.BlobAddress, DataSecret: m.secret, Preload: tasks,
			})
		}
		return requests, nil
	})
	if err != nil {
		return out, err
	}
	outcomes := make([]*pb.Preloaded, len(tms))
	var wg sync.WaitGroup
	for i, tm := range tms {
		wg.Go(func() { outcomes[i] = m.preloadOn(ctx, tm, requests[i]) })
	}
	wg.Wait()
	if ctx.Err() != nil {
		return out, rpc.ContextError(ctx, "preload state", m.cfg.Job.ID.String())
	}
	for i, o := range outcomes {
		out.Bytes += o.GetBytes()
		if why := o.GetSkipped(); why != "" {
			out.Skipped = cmp.Or(out.Skipped, fmt.Sprintf("TaskManager %s: %s", tms[i].id, why))
		}
	}
	return out, nil
}

func (m *JobMaster) preloadOn(ctx context.Context, tm *taskManager, in *pb.PrepareWorkerRequest) *pb.Preloaded {
	out, err := m.prepareOn(ctx, tm, in)
	switch {
	case err != nil:
		return &pb.Preloaded{Skipped: err.Error()}
	case out == nil:
		return &pb.Preloaded{Skipped: "it has left the job"}
	}
	return cmp.Or(out.GetPreloaded(), &pb.Preloaded{Skipped: "the program or the TaskManager is of an earlier release"})
}

// needSharable takes another checkpoint if no later one would build on the latest.
func (m *JobMaster) needSharable(ctx context.Context, id string) error {
	latest, err := rpc.Call(ctx, m.ep, func() (whole int64, _ error) {
		if l := m.checkpoints.core.Latest(); l != nil && (l.Full || l.Foreign) {
			whole = l.ID
		}
		return whole, nil
	})
	if err == nil && latest != 0 {
		_, err = m.TakeCheckpoint(ctx, &pb.TriggerCheckpointRequest{
			TriggerId: fmt.Sprintf("preload%d-%.40s", latest, id), Kind: string(checkpoint.Periodic),
			Final: m.Unaligned(),
		})
	}
	return err
}

func (c *checkpoints) beginPreload() {
	c.readers++
	c.core.Preloading(true)
}

// endPreload resumes the deletions. If the workers hold state, they are of a release that reads any halting checkpoint.
func (c *checkpoints) endPreload(held bool) {
	c.readers--
	c.core.Preloading(held)
	c.nextDelete()
}
