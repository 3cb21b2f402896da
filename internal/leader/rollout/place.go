package rollout

import (
	"bytes"
	"context"
	"fmt"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// TaskManagers is the part of the ResourceManager that lists them.
type TaskManagers interface {
	RequestTaskManagers(context.Context, *pb.RequestTaskManagersRequest) (*pb.RequestTaskManagersResponse, error)
}

// Placement counts the slots that a job has or could get.
type Placement struct {
	HeldOutdated       int
	Room, RoomOutdated int // held and free ones, on the current and on the outdated TaskManagers

	holders map[core.ResourceID]bool // the TaskManagers on which it has slots
}

// HasTasksOf tells whether all tasks of a job are in the counted slots. A new leader's ResourceManager may not have
// heard from their TaskManagers yet, and may have given the job other slots, which it is about to return.
func (p Placement) HasTasksOf(job *scheduler.ArchivedJob) bool {
	for _, v := range job.Vertices {
		for _, s := range v.Subtasks {
			if a := s.Current; a.Resource != "" && !a.State.Terminal() && !p.holders[a.Resource] {
				return false
			}
		}
	}
	return true
}

// PlacementOf asks the ResourceManager about a job.
func PlacementOf(ctx context.Context, rm TaskManagers, job core.JobID) (p Placement, err error) {
	all, err := rm.RequestTaskManagers(ctx, &pb.RequestTaskManagersRequest{})
	if err != nil {
		return p, fmt.Errorf("list the TaskManagers: %w", err)
	}
	p.holders = map[core.ResourceID]bool{}
	for _, tm := range all.GetTaskManagers() {
		held := 0
		for _, slot := range tm.GetSlots() {
			if bytes.Equal(slot.GetJobId(), job.Bytes()) {
				held++
			}
		}
		p.holders[core.ResourceID(tm.GetResourceId())] = held > 0
		if tm.GetDraining() {
			continue // The Dispatcher moves jobs off it, and none onto it.
		}
		if tm.GetOutdated() {
			p.HeldOutdated += held
			p.RoomOutdated += held + int(tm.GetSlotsFree())
		} else {
			p.Room += held + int(tm.GetSlotsFree())
		}
	}
	return p, nil
}
