package savepoints

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/leader/entry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// cluster has one job, whose savepoints are named after the minute in which they were taken.
type cluster struct {
	rpc.DispatcherGateway
	t        *testing.T
	registry *registry.Memory
	start    time.Time

	files      map[string]bool
	operations map[string]*pb.RequestCheckpointOperationResponse
	needed     string // by a job
	failing    bool
	unmounted  bool
	upgrading  bool
	loseLeader func() // at a trigger
}

func (c *cluster) RequestJob(context.Context, *pb.RequestJobRequest) (*pb.RequestJobResponse, error) {
	picture := scheduler.ArchivedJob{Status: core.JobRunning, Versions: &scheduler.JobVersions{}}
	if c.upgrading {
		picture.Versions.Pending = &scheduler.JobVersion{}
	}
	text, err := json.Marshal(picture)
	return &pb.RequestJobResponse{Job: text}, err
}

func (c *cluster) TriggerCheckpoint(
	_ context.Context, in *pb.TriggerCheckpointRequest,
) (*pb.TriggerCheckpointResponse, error) {
	op := &pb.RequestCheckpointOperationResponse{Done: true, Failure: &pb.ErrorInfo{Message: "storage is down"}}
	if !c.failing {
		op.Location, op.Failure = fmt.Sprintf("%03d", int(time.Since(c.start).Minutes())), nil
		c.files[op.GetLocation()] = true
	}
	c.operations[in.GetTriggerId()] = op
	c.loseLeader()
	return nil, core.E("trigger", core.Unavailable, "", errors.New("the answer is lost"))
}

func (c *cluster) DisposeSavepoint(
	_ context.Context, in *pb.DisposeSavepointRequest,
) (*pb.DisposeSavepointResponse, error) {
	op := &pb.RequestCheckpointOperationResponse{Done: true}
	switch {
	case in.GetPath() == c.needed:
		op.Failure = &pb.ErrorInfo{Kind: core.Conflict.String()}
	case !c.files[in.GetPath()] || c.unmounted:
		op.Failure = &pb.ErrorInfo{Kind: core.NotFound.String()}
	default:
		delete(c.files, in.GetPath())
	}
	c.operations[in.GetTriggerId()] = op
	return &pb.DisposeSavepointResponse{}, nil
}

func (c *cluster) RequestCheckpointOperation(
	_ context.Context, in *pb.RequestCheckpointOperationRequest,
) (*pb.RequestCheckpointOperationResponse, error) {
	if op := c.operations[in.GetTriggerId()]; op != nil {
		return op, nil
	}
	return nil, core.E("request operation", core.NotFound, "", errors.New("unknown"))
}

func (c *cluster) commit(op *pb.RegistryOperation) {
	cmd := registry.NewCommand(0)
	cmd.Operations = append(cmd.Operations, op)
	if _, err := c.registry.Commit(c.t.Context(), cmd); err != nil {
		c.t.Fatal(err)
	}
}

// runUntil lets leaders come and go, each until its first savepoint, and compares the files at the end of a minute.
func (c *cluster) runUntil(minute int, want ...string) {
	c.t.Helper()
	end := c.start.Add(time.Duration(minute)*time.Minute + 50*time.Second)
	for time.Now().Before(end) {
		ctx, cancel := context.WithDeadline(c.t.Context(), end)
		c.loseLeader = sync.OnceFunc(cancel)
		Run(ctx, Config{Conf: conf.Default(), Dispatcher: c, Registry: c.registry, Log: slog.New(slog.DiscardHandler)})
		cancel()
	}
	if got := slices.Sorted(maps.Keys(c.files)); !slices.Equal(got, append(want, "manual")) {
		c.t.Fatalf("after minute %d there are %v, want %v and the user's", minute, got, want)
	}
}

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{
			t: t, registry: registry.NewMemory(), start: time.Now(), files: map[string]bool{"manual": true},
			operations: map[string]*pb.RequestCheckpointOperationResponse{},
		}
		g := graph.JobGraph{ID: core.JobID{1}, Program: graph.Program{Settings: map[string]string{
			conf.PeriodicSavepointInterval.Key: "10 min", conf.SavepointHistoryMaxCount.Key: "3",
			conf.SavepointHistoryMaxAge.Key: "1 h", conf.SavepointDisposeOnDelete.Key: "true",
		}}}
		configure := func() {
			text, err := json.Marshal(g)
			if err != nil {
				t.Fatal(err)
			}
			c.commit(registry.Put(registry.JobKey(g.ID),
				&pb.RegisteredJob{JobGraph: text, SubmittedMillis: c.start.UnixMilli()}))
		}
		configure()
		c.runUntil(9)
		c.runUntil(40, "020", "030", "040")

		c.needed = "020"
		delete(c.files, "030") // by the user
		c.runUntil(70, "020", "050", "060", "070")
		c.needed = ""
		c.runUntil(72, "050", "060", "070")

		c.failing, c.unmounted = true, true
		c.runUntil(140, "050", "060", "070")
		c.unmounted = false
		c.runUntil(150, "070") // the newest one outlives its age
		c.failing, c.upgrading = false, true
		c.runUntil(155, "070")
		c.upgrading = false
		c.runUntil(156, "155")

		g.Program.Settings[conf.SavepointCleanupEnabled.Key] = "false"
		configure()
		c.runUntil(196, "155", "165", "175", "185", "195")

		c.commit(registry.Delete(registry.JobKey(g.ID)))
		c.runUntil(300, "155", "165", "175", "185", "195")
		if left, err := entry.Below(t.Context(), c.registry, entryPrefix); err != nil || len(left) > 0 {
			t.Errorf("the registry still has %v (%v)", left, err)
		}
	})
}

func TestStoredHistoryOpens(t *testing.T) {
	r := &runner{Registry: registry.NewMemory()}
	err := entry.Put(t.Context(), r.Registry, 0, map[string][]byte{
		"savepoints/a": []byte(`{"version":1,"last":9,"pending":"t","taken":[{"path":"s3://b/s","at":5}]}`),
		"savepoints/b": []byte(`{"version":2}`),
	})
	j := new(job)
	if err = errors.Join(err, r.load(t.Context(), "a", j)); err != nil {
		t.Fatal(err)
	}
	if h := j.history; h.Last != 9 || h.Pending != "t" || !slices.Equal(h.Taken, []savepoint{{"s3://b/s", 5}}) {
		t.Errorf("version 1 opens as %+v", h)
	}
	if r.load(t.Context(), "b", new(job)) == nil {
		t.Error("a later version was accepted")
	}
}
