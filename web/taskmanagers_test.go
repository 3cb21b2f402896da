package web

import (
	"context"
	"sync/atomic"
	"testing"

	pb "github.com/flink-go/flink-go/rpc/proto"
)

// lateRegistration is a ResourceManager whose TaskManagers register after it has been asked for them twice.
type lateRegistration struct {
	ResourceManager
	asked atomic.Int32
}

func (l *lateRegistration) RequestTaskManagers(
	ctx context.Context, in *pb.RequestTaskManagersRequest,
) (*pb.RequestTaskManagersResponse, error) {
	if l.asked.Add(1) <= 2 {
		return &pb.RequestTaskManagersResponse{}, nil
	}
	return l.ResourceManager.RequestTaskManagers(ctx, in)
}

func TestANewLeaderWaitsForATaskManagerToRegister(t *testing.T) {
	leads, rm := newElection(), &lateRegistration{}
	f := newFixtureWith(t, func(c *Config) {
		rm.ResourceManager = c.ResourceManager
		c.Member, c.Leader, c.ResourceManager = "jm1", leads.await, rm
	})
	leads.set(&Leader{Member: "jm1", Here: true, Since: at()})
	if got := f.send("GET", "/taskmanagers/"+tmID+"/logs", ""); got.StatusCode != 200 {
		t.Errorf("before it has registered: %d %s", got.StatusCode, got.body)
	}
	leads.set(&Leader{Member: "jm1", Here: true, Since: at().Add(-registrationTime)})
	f.send("GET", "/taskmanagers/nobody/logs", "").wantError(t, 404, "Could not find TaskExecutor")
}
