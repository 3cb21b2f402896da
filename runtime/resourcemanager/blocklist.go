package resourcemanager

import (
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/blocklist"
	"github.com/flink-go/flink-go/internal/sys/clip"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// blocking drives the blocklist.
type blocking struct {
	list     *blocklist.List
	blocked  map[core.ResourceID]blocklist.Block // as the SlotManager knows them
	stopTick func()
}

// jobFailed counts a failure of a job, and answers which TaskManagers the job should leave.
func (rm *ResourceManager) jobFailed(job core.JobID, in *pb.TaskManagerFailure) (leave []string, stranded bool) {
	f := blocklist.Failure{
		Job: job, On: core.ResourceID(in.GetResourceId()), Peer: core.ResourceID(in.GetUnreachablePeer()),
		HostFault: clip.Text(in.GetHostFault(), maxMessageLength), Checkpoint: in.GetCheckpoint(),
	}
	if rm.tms[f.On] == nil || f.Peer != "" && rm.tms[f.Peer] == nil {
		return nil, false // The loss of a TaskManager explains the failure.
	}
	rm.blocking.list.Failed(time.Now(), f, func(id core.ResourceID) int { return rm.manager.Shortfall(job, id) })
	rm.applyBlocklist()
	for _, id := range rm.manager.Leavable(job, f.On) {
		leave = append(leave, string(id))
	}
	stays := func(id core.ResourceID) bool {
		_, blocked := rm.blocking.blocked[id]
		return blocked && !slices.Contains(leave, string(id))
	}
	return leave, stays(f.On) || stays(f.Peer)
}

// forgetFailures gives the next TaskManager with this ID a fresh start.
func (rm *ResourceManager) forgetFailures(id core.ResourceID) {
	_, avoidsAny := rm.blocking.list.NextTick()
	rm.blocking.list.Forget(id)
	delete(rm.blocking.blocked, id)
	if avoidsAny {
		rm.endpoint.Run(rm.applyBlocklist) // The caller may be in the middle of the SlotManager's effects.
	}
}

// applyBlocklist tells the SlotManager which TaskManagers to avoid, and sets the timer for the next change.
func (rm *ResourceManager) applyBlocklist() {
	b := &rm.blocking
	b.list.Tick(time.Now())
	before := b.blocked
	b.blocked = b.list.Blocked()
	ids := slices.Sorted(maps.Keys(b.blocked))
	for _, id := range ids {
		if before[id].Reason == "" {
			rm.log.Warn("TaskManager is blocked", "taskmanager", id, "cause", b.blocked[id].Reason,
				"until", b.blocked[id].Until)
		}
		delete(before, id)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		rm.log.Info("TaskManager is no longer blocked", "taskmanager", id)
	}
	rm.apply(rm.manager.Block(time.Now(), ids, b.list.Suspects()))
	b.stopTick()
	at, ok := b.list.NextTick()
	if ok {
		b.stopTick = rm.endpoint.After(time.Until(at), rm.applyBlocklist)
	}
}
