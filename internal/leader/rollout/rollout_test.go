package rollout

import (
	"context"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

func TestDecider(t *testing.T) {
	one, both := []core.JobID{{1}}, []core.JobID{{1}, {2}}
	type step struct {
		second   int64
		facts    facts
		drains   int
		complete bool
	}
	for name, steps := range map[string][]step{
		"a minority does nothing": {
			{facts: facts{outdated: one}}, {second: 999}, {second: 999, facts: facts{agreed: true}, complete: true},
		},
		"the application moves by itself": {
			{facts: facts{agreed: true, upgrading: true, outdated: one}},
			{facts: facts{agreed: true}, complete: true},
		},
		"moves may take long, and fail": {
			{facts: facts{agreed: true, outdated: both}, drains: 2},
			{second: 999, facts: facts{agreed: true, outdated: both, moving: true}, drains: 2},
			{second: 999, facts: facts{agreed: true, outdated: both, over: one}, drains: 2},
			{second: 999, facts: facts{agreed: true, outdated: one, over: both}, drains: 1, complete: true},
		},
		"slots never come": {
			{facts: facts{agreed: true, unplaced: true}},
			{second: 30, facts: facts{agreed: true, outdated: one}, drains: 1},
			{second: 60, facts: facts{agreed: true, outdated: one}, drains: 1, complete: true},
		},
		"the application has waited for longer than the timeout": {
			{facts: facts{agreed: true, upgrading: true, outdated: both}},
			{second: 99, facts: facts{agreed: true, upgrading: true, outdated: both}},
			{second: 99, facts: facts{agreed: true, outdated: one}, drains: 1},
			{second: 101, facts: facts{agreed: true, outdated: one}, drains: 1, complete: true},
		},
	} {
		d := decider{patience: time.Minute}
		for i, s := range steps {
			drains, complete := len(s.facts.drains()), d.complete(time.Unix(s.second, 0), &s.facts)
			if drains != s.drains || complete != s.complete {
				t.Fatalf("%s, step %d: %d jobs drain and complete is %v, want %d and %v",
					name, i, drains, complete, s.drains, s.complete)
			}
		}
	}
}

type registered []*pb.TaskManagerInfo

func (r registered) RequestTaskManagers(
	context.Context, *pb.RequestTaskManagersRequest,
) (*pb.RequestTaskManagersResponse, error) {
	return &pb.RequestTaskManagersResponse{TaskManagers: r}, nil
}

// After a failover, the job runs on "old", and gets a spare slot on "new" if that registers first.
func TestSpareSlotsDoNotTellWhereAJobRuns(t *testing.T) {
	id := core.JobID{1}
	picture := &scheduler.ArchivedJob{Vertices: []scheduler.ArchivedVertex{{Subtasks: []scheduler.ArchivedSubtask{
		{Current: scheduler.ArchivedAttempt{State: core.ExecutionRunning, Resource: "old"}},
		{Current: scheduler.ArchivedAttempt{State: core.ExecutionFinished, Resource: "gone"}},
		{Current: scheduler.ArchivedAttempt{State: core.ExecutionCreated}},
	}}}}
	var all registered
	for _, name := range []string{"new", "old"} {
		all = append(all, &pb.TaskManagerInfo{ResourceId: name, Slots: []*pb.SlotStatus{{JobId: id.Bytes()}}})
		p, err := PlacementOf(t.Context(), all, id)
		if got := p.HasTasksOf(picture); err != nil || got != (name == "old") {
			t.Errorf("after %s has registered, the job's place is known: %v (%v)", name, got, err)
		}
	}
}

type threeMembers struct{ registry.Group }

func (threeMembers) Members(context.Context) (*pb.RequestMembersResponse, error) {
	return &pb.RequestMembersResponse{Members: []*pb.RegistryMember{{Id: "jm0"}, {Id: "jm1"}, {Id: "jm2"}}}, nil
}

func TestMajorityDecides(t *testing.T) {
	r := registry.NewMemory()
	for _, s := range []struct{ member, announces, agreed string }{
		{"removed", "new", ""}, {"jm0", "old", ""}, {"jm1", "old", "old"}, {"jm2", "new", "old"},
		{"jm1", "new", "new"}, {"jm0", "new", "new"},
	} {
		Announce(t.Context(), r, s.member, s.announces)
		for _, digest := range []string{"old", "new"} {
			if got, err := Agreed(t.Context(), r, threeMembers{}, digest); err != nil || got != (digest == s.agreed) {
				t.Errorf("after %s has announced %s: %s is agreed: %v (%v)", s.member, s.announces, digest, got, err)
			}
		}
	}
}
