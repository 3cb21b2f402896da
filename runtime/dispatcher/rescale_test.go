package dispatcher

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// mover is a bench whose jobs can be rescaled. Their checkpoint is stored at chk.
type mover struct {
	*bench
	registry   *storage.Registry
	successors []*fakeMaster
	trials     []bool
}

const chk = "mem://test/job/chk-3"

func newMover(t *testing.T, more ...func(*Config)) *mover {
	x := &mover{registry: storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})}
	x.bench = newBench(t, func(cfg *Config) {
		cfg.Storage = x.registry
		cfg.Successor = func(old JobMaster, job *graph.JobGraph, trial bool) (JobMaster, error) {
			if old.(*fakeMaster).closed == 0 {
				t.Error("the JobMaster that is succeeded was not closed")
			}
			m := newFakeMaster(job)
			x.mu.Lock()
			x.successors, x.trials = append(x.successors, m), append(x.trials, trial)
			x.mu.Unlock()
			return m, nil
		}
		for _, change := range more {
			change(cfg)
		}
	})
	return x
}

// start submits a job whose checkpoint has keyed state.
func (x *mover) start(g *graph.JobGraph) *fakeMaster {
	x.t.Helper()
	meta := &pb.CheckpointMetadata{Checkpoint: 3, Kind: "checkpoint"}
	for _, v := range g.Vertices {
		s := &pb.VertexSnapshot{Vertex: v.ID.Bytes(), Name: v.Name, Parallelism: int32(v.Parallelism), MaxParallelism: int32(v.MaxParallelism)}
		for _, op := range v.Operators {
			s.Operators = append(s.Operators, &pb.OperatorRef{Id: op.ID.Bytes(), Name: op.Name})
		}
		for i := range v.Parallelism {
			groups := core.KeyGroupsOf(i, v.MaxParallelism, v.Parallelism)
			s.Subtasks = append(s.Subtasks, &pb.TaskSnapshot{Subtask: int32(i), Sections: []*pb.StateSection{{
				Operator: v.Operators[0].ID.Bytes(), Kind: "disk", Name: "n", FromGroup: int32(groups.From), ToGroup: int32(groups.To),
			}}})
		}
		meta.Vertices = append(meta.Vertices, s)
	}
	folder, err := x.registry.Open(x.t.Context(), chk)
	if err == nil {
		err = checkpoint.Write(x.t.Context(), folder, meta)
	}
	if err == nil {
		err = x.submit(g)
	}
	if err != nil {
		x.t.Fatal(err)
	}
	m := x.master(g.ID)
	m.mu.Lock()
	m.location = chk
	m.mu.Unlock()
	return m
}

func (x *mover) rescale(g *graph.JobGraph, trigger string) error {
	raw, err := json.Marshal(g)
	if err != nil {
		x.t.Fatal(err)
	}
	_, err = x.RescaleJob(x.t.Context(), &pb.RescaleJobRequest{JobId: g.ID.Bytes(), TriggerId: trigger, JobGraph: raw})
	synctest.Wait()
	return err
}

func (x *mover) operation(g *graph.JobGraph, trigger string) *pb.RequestCheckpointOperationResponse {
	x.t.Helper()
	o, err := x.RequestCheckpointOperation(x.t.Context(), &pb.RequestCheckpointOperationRequest{JobId: g.ID.Bytes(), TriggerId: trigger})
	if err != nil {
		x.t.Fatal(err)
	}
	return o
}

// dispose removes the savepoint and returns why it was not removed.
func (x *mover) dispose(trigger string) *pb.ErrorInfo {
	x.t.Helper()
	if _, err := x.DisposeSavepoint(x.t.Context(), &pb.DisposeSavepointRequest{Path: chk, TriggerId: trigger}); err != nil {
		x.t.Fatal(err)
	}
	synctest.Wait()
	o, err := x.RequestCheckpointOperation(x.t.Context(), &pb.RequestCheckpointOperationRequest{TriggerId: trigger})
	if err != nil || !o.GetDone() {
		x.t.Fatalf("disposal %s: %v, %v", trigger, o, err)
	}
	return o.GetFailure()
}

func scaled(g *graph.JobGraph, p int) *graph.JobGraph {
	raw, _ := json.Marshal(g) // graphs always marshal
	var to graph.JobGraph
	_ = json.Unmarshal(raw, &to)
	for i := range to.Vertices {
		to.Vertices[i].Parallelism = p
	}
	to.ComputeHash()
	return &to
}

// A rescale takes a checkpoint and restores it with another parallelism. A repeated request has no effect.
func TestRescale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		for range 2 {
			if err := x.rescale(scaled(g, 4), "t"); err != nil {
				t.Fatal(err)
			}
		}
		close(m.gone)
		time.Sleep(time.Second)
		synctest.Wait()
		if !m.suspended || len(x.successors) != 1 || x.successors[0].job.Vertices[0].Parallelism != 4 || !x.trials[0] {
			t.Fatalf("%d successors, suspended %v", len(x.successors), m.suspended)
		}
		if x.operation(g, "t").GetDone() {
			t.Error("done before the tasks run")
		}
		close(x.successors[0].established)
		synctest.Wait()
		if o := x.operation(g, "t"); !o.GetDone() || o.GetFailure() != nil || o.GetLocation() != chk {
			t.Errorf("operation %v", o)
		}
		x.successors[0].end(core.JobFinished, nil)
		close(x.successors[0].gone)
		synctest.Wait()
		if r := x.result(g.ID, 0); r.GetStatus() != "FINISHED" {
			t.Errorf("result %v", r)
		}
		if o := x.operation(g, "t"); !o.GetDone() || o.GetLocation() != chk {
			t.Errorf("operation after the end: %v", o)
		}
		wantKind(t, x.rescale(scaled(g, 4), "u"), core.Conflict)
	})
}

// The rescale's checkpoint may be subsumed by a newer one before it is verified.
func TestRescaleWithShortInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		m.location, m.newest = "mem://test/job/chk-2", chk
		if err := x.rescale(scaled(g, 4), "t"); err != nil {
			t.Fatal(err)
		}
		close(m.gone)
		time.Sleep(time.Second)
		synctest.Wait()
		if !m.suspended {
			t.Errorf("operation %v", x.operation(g, "t"))
		}
	})
}

// A graph that cannot restore the state is rejected before the job is suspended.
func TestRescaleRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		to := scaled(g, 4)
		to.Vertices[1].MaxParallelism = 64
		to.ComputeHash()
		if err := x.rescale(to, "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if o := x.operation(g, "t"); !o.GetDone() || !strings.Contains(o.GetFailure().GetMessage(), "max parallelism") {
			t.Errorf("operation %v", o)
		}
		if m.suspended {
			t.Error("the job was suspended")
		}
		wantKind(t, x.rescale(job("another"), "u"), core.NotFound)
		wantKind(t, x.rescale(scaled(g, 1000), "u"), core.Invalid)
		close(m.gone)
	})
}

// If the new graph's tasks never run, the job reverts to its old graph.
func TestRescaleFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		close(m.gone)
		if err := x.rescale(scaled(g, 4), "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		close(x.successors[0].gone)
		x.successors[0].end(core.JobFailed, &scheduler.FailureInfo{Message: "slots: needs 4, has 2"})
		time.Sleep(time.Second)
		synctest.Wait()
		if len(x.successors) != 2 || x.successors[1].job.Vertices[0].Parallelism != 2 || x.trials[1] {
			t.Fatalf("%d successors", len(x.successors))
		}
		if o := x.operation(g, "t"); !o.GetDone() || !strings.Contains(o.GetFailure().GetMessage(), "the job continues unchanged: slots: needs 4, has 2") {
			t.Errorf("operation %v", o)
		}
		if x.result(g.ID, 0).GetDone() {
			t.Error("the job has ended")
		}
		close(x.successors[1].gone)
		x.successors[1].end(core.JobFailed, &scheduler.FailureInfo{Message: "boom"})
		synctest.Wait()
		if r := x.result(g.ID, 0); r.GetStatus() != "FAILED" || r.GetFailure().GetMessage() != "boom" {
			t.Errorf("result %v", r)
		}
	})
}

// The next leader recovers the new graph only if all its tasks have run, and the old graph otherwise.
func TestRescaleWhenTheLeaderIsLost(t *testing.T) {
	for passed, want := range map[bool]int{false: 2, true: 4} {
		synctest.Test(t, func(t *testing.T) {
			m := registry.NewMemory()
			x := newMover(t, func(c *Config) { c.Registry, c.Epoch = m, m.Lead(&pb.RegistryLead{Member: "jm"}).GetEpoch() })
			g := job("words")
			close(x.start(g).gone)
			if err := x.rescale(scaled(g, 4), "t"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if passed {
				close(x.successors[0].established)
				synctest.Wait()
			}
			x.close()
			if p := session(t, m, nil, nil).master(g.ID).job.Vertices[0].Parallelism; p != want {
				t.Errorf("all tasks of the new graph ran: %v, and the next leader goes on with parallelism %d", passed, p)
			}
		})
	}
}

// A job that waits for slots cannot take a checkpoint, so it is rescaled from its latest one.
func TestRescaleOfJobWaitingForSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		close(m.gone)
		m.location, m.waits = "", "slots"
		fails := func(trigger string) string {
			t.Helper()
			if err := x.rescale(scaled(g, 1), trigger); err != nil {
				t.Fatal(err)
			}
			return x.operation(g, trigger).GetFailure().GetMessage()
		}
		if why := fails("t"); !strings.Contains(why, "no checkpoint") || !strings.Contains(why, "waits for slots") {
			t.Errorf("without a checkpoint: %q", why)
		}
		m.newest = chk
		if why := fails("u"); why != "" || !m.suspended || len(m.triggers) != 0 {
			t.Fatalf("suspended %v, %q", m.suspended, why)
		}
		close(x.successors[0].established)
		synctest.Wait()
		if o := x.operation(g, "u"); !o.GetDone() || o.GetFailure() != nil || o.GetLocation() != chk {
			t.Errorf("operation %v", o)
		}
	})
}

// A graph that needs too many slots is rejected before the job is suspended, unless the cluster can grow.
func TestRescaleToTooManySlots(t *testing.T) {
	for _, more := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newMover(t, func(c *Config) {
				c.Slots = func(context.Context) (SlotCount, error) {
					return SlotCount{TaskManagers: 2, Total: 4, Free: 1, More: more}, nil // another job has one
				}
			})
			g := job("words")
			m := x.start(g)
			close(m.gone)
			if err := x.rescale(scaled(g, 4), "t"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if m.suspended != more {
				t.Errorf("the job was suspended: %v", m.suspended)
			}
			if why := x.operation(g, "t").GetFailure().GetMessage(); !more && !strings.Contains(why, "need 4 slots, and there are 3") {
				t.Errorf("refused with %q", why)
			}
		})
	}
}

// During a rescale, clients see the job as RESTARTING and not as CANCELLING, and client heartbeats are accepted.
func TestRescalingJobIsShownAsRestarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		m.slow, m.unaligned = time.Minute, true // Its tasks are canceled.
		if err := x.rescale(scaled(g, 4), "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if l := x.list(); l[0].Status != core.JobRestarting {
			t.Errorf("the job is %s", l[0].Status)
		}
		time.Sleep(time.Minute + time.Second) // its JobMaster is being closed
		if l := x.list(); l[0].Status != core.JobRestarting {
			t.Errorf("the job is %s", l[0].Status)
		}
		// succeeds although the job has no JobMaster now
		if _, err := x.ReportClientHeartbeat(t.Context(), &pb.ReportClientHeartbeatRequest{JobId: g.ID.Bytes()}); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if l := x.list(); l[0].Status != core.JobRunning {
			t.Errorf("the job is %s", l[0].Status)
		}
	})
}

// Savepoints can be triggered, queried and disposed of, both while the job runs and after it has ended.
func TestOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		m := x.start(g)
		trigger := func(id string) error {
			_, err := x.TriggerCheckpoint(t.Context(), &pb.TriggerCheckpointRequest{JobId: g.ID.Bytes(), TriggerId: id, Kind: "savepoint"})
			return err
		}
		if err := trigger("t"); err != nil {
			t.Fatal(err)
		}
		if o := x.operation(g, "t"); !o.GetDone() || o.GetLocation() != chk {
			t.Errorf("operation %v", o)
		}
		m.mu.Lock()
		m.restoreDir = chk
		m.mu.Unlock()
		if f := x.dispose("d"); f.GetKind() != core.Conflict.String() {
			t.Errorf("dispose what the job would go back to: %v", f)
		}
		now := time.Now().UnixMilli()
		m.mu.Lock()
		m.final = &scheduler.ArchivedJob{ID: g.ID, Name: g.Name, Status: core.JobFinished, Start: now, End: now, Graph: g, Checkpoints: &scheduler.ArchivedCheckpoints{
			Operations: map[string]scheduler.CheckpointOperation{"t": {Kind: "savepoint", Done: true, Location: chk}},
			Statistics: core.CheckpointStatistics{Total: 7}, Details: []*core.CheckpointStats{{ID: 3, Subtasks: 4}},
		}}
		close(m.ended)
		m.mu.Unlock()
		close(m.gone)
		synctest.Wait()
		if err := trigger("t"); err != nil {
			t.Errorf("repeated after the end: %v", err)
		}
		wantKind(t, trigger("u"), core.Conflict)
		if o := x.operation(g, "t"); !o.GetDone() || o.GetLocation() != chk {
			t.Errorf("operation after the end: %v", o)
		}
		for id, want := range map[int64]string{0: `"total":7`, 3: `"subtasks":4`} {
			out, err := x.RequestCheckpoints(t.Context(), &pb.RequestCheckpointsRequest{JobId: g.ID.Bytes(), Checkpoint: id})
			if err != nil || !strings.Contains(string(out.GetStatistics()), want) {
				t.Errorf("checkpoint %d: %s, %v", id, out.GetStatistics(), err)
			}
		}
		if _, err := x.RequestCheckpoints(t.Context(), &pb.RequestCheckpointsRequest{JobId: g.ID.Bytes(), Checkpoint: 9}); core.KindOf(err) != core.NotFound {
			t.Errorf("unknown checkpoint: %v", err)
		}
		for range 2 { // the second request is a repeated one
			if f := x.dispose("e"); f != nil {
				t.Errorf("dispose: %v", f)
			}
		}
		if f := x.dispose("f"); f.GetKind() != core.NotFound.String() {
			t.Errorf("dispose again: %v", f)
		}
		_, err := x.DisposeSavepoint(t.Context(), &pb.DisposeSavepointRequest{Path: "mem://test/another", TriggerId: "f"})
		wantKind(t, err, core.Conflict)
	})
}
