package dispatcher

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

const savepointLocation = "file:///save/1"

func cutOffWhile(cut *atomic.Bool) registry.Intercept {
	return func(_ context.Context, _ string, call func()) error {
		if cut.Load() {
			return errLost
		}
		call()
		return nil
	}
}

// completeSavepointAfter submits a job and requests a savepoint, which completes after the given time.
func (b *bench) completeSavepointAfter(duration time.Duration) core.JobID {
	b.t.Helper()
	g := job("words")
	if err := b.submit(g); err != nil {
		b.t.Fatal(err)
	}
	master := b.master(g.ID)
	in := &pb.TriggerCheckpointRequest{JobId: g.ID.Bytes(), TriggerId: "t", Kind: "savepoint"}
	if _, err := b.TriggerCheckpoint(b.t.Context(), in); err != nil {
		b.t.Fatal(err)
	}
	time.Sleep(duration)
	synctest.Wait()
	master.savepoint(savepointLocation)
	return g.ID
}

func (b *bench) wantSavepoint(id core.JobID, when string) {
	b.t.Helper()
	in := &pb.RequestCheckpointOperationRequest{JobId: id.Bytes(), TriggerId: "t"}
	o, err := b.RequestCheckpointOperation(b.t.Context(), in)
	if err != nil || !o.GetDone() || o.GetLocation() != savepointLocation {
		b.t.Errorf("%s: the outcome is %v, %v, want the savepoint %s", when, o, err, savepointLocation)
	}
}

// The leader is lost right after its answer, and before its own next poll of the JobMaster.
func TestTheNextLeaderRepeatsAnOutcomeThatAClientWasTold(t *testing.T) {
	for _, duration := range []time.Duration{0, pollMin, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := registry.NewMemory()
			b := session(t, m, nil, nil)
			id := b.completeSavepointAfter(duration)
			b.wantSavepoint(id, "under the first leader")
			b.close()

			b = session(t, m, nil, nil)
			b.master(id)
			time.Sleep(pollMax)
			b.wantSavepoint(id, "under the next leader")
			b.close()
		})
	}
}

func TestAClientLearnsOfItsSavepointWithoutTheRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Bool
		b := session(t, registry.NewMemory(), cutOffWhile(&cut), nil)
		id := b.completeSavepointAfter(time.Second)
		cut.Store(true)
		asked := time.Now()
		b.wantSavepoint(id, "without the registry")
		waited := time.Since(asked)
		if waited > 5*time.Second {
			t.Errorf("the client waited for %v", waited)
		}
		b.close()
	})
}

// A JobMaster that replaces another one does not know its finished operations.
func TestAnOutcomeThatAClientWasToldIsNotReplacedByALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := session(t, registry.NewMemory(), nil, nil)
		id := b.completeSavepointAfter(time.Minute)
		b.wantSavepoint(id, "from the JobMaster")
		master := b.master(id)
		master.mu.Lock()
		master.triggers = nil
		master.mu.Unlock()
		time.Sleep(2 * pollMax)
		b.wantSavepoint(id, "from the registry")
		b.close()
	})
}

// stoppingMaster reports the outcome of a stop as soon as it has ended, like a real JobMaster.
type stoppingMaster struct {
	*fakeMaster
	kind checkpoint.Kind
}

func (m stoppingMaster) CheckpointOperation(context.Context, string) (scheduler.CheckpointOperation, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.final == nil {
		return scheduler.CheckpointOperation{Kind: string(m.kind)}, nil
	}
	return m.final.Checkpoints.Operations["t"], nil
}

func (m stoppingMaster) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	stopped := scheduler.CheckpointOperation{Kind: string(m.kind), Done: true, Location: savepointLocation}
	m.final = &scheduler.ArchivedJob{
		ID: m.job.ID, Name: m.job.Name, Status: core.JobFinished, End: time.Now().UnixMilli(),
		Checkpoints: &scheduler.ArchivedCheckpoints{Operations: map[string]scheduler.CheckpointOperation{"t": stopped}},
	}
	close(m.ended)
}

// A user who is told of the stop starts a successor from the savepoint, so the next leader must not resume the job.
func TestAStopSucceedsOnlyWhenTheEndOfItsJobIsStored(t *testing.T) {
	for _, kind := range []checkpoint.Kind{checkpoint.Stop, checkpoint.Drain} {
		synctest.Test(t, func(t *testing.T) {
			var cut atomic.Bool
			b := session(t, registry.NewMemory(), cutOffWhile(&cut), func(c *Config) {
				begin := c.NewJobMaster
				c.NewJobMaster = func(job *graph.JobGraph, start Start) (JobMaster, error) {
					master, err := begin(job, start)
					fake, _ := master.(*fakeMaster)
					return stoppingMaster{fake, kind}, err
				}
			})
			g := job("words")
			if err := b.submit(g); err != nil {
				t.Fatal(err)
			}
			master := stoppingMaster{b.master(g.ID), kind}
			stop := &pb.TriggerCheckpointRequest{JobId: g.ID.Bytes(), TriggerId: "t", Kind: string(kind)}
			if _, err := b.TriggerCheckpoint(t.Context(), stop); err != nil {
				t.Fatal(err)
			}
			cut.Store(true)
			master.stop()
			time.Sleep(time.Second)
			poll := &pb.RequestCheckpointOperationRequest{JobId: g.ID.Bytes(), TriggerId: "t"}
			if o, err := b.RequestCheckpointOperation(t.Context(), poll); err != nil || o.GetDone() {
				t.Errorf("%s before the end is stored: %v, %v, want it in progress", kind, o, err)
			}
			cut.Store(false)
			time.Sleep(10 * time.Second)
			b.wantSavepoint(g.ID, "after the end is stored")
			close(master.gone)
			b.close()
		})
	}
}
