package dispatcher

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

const savepointLocation = "file:///save/1"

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
		b := session(t, registry.NewMemory(), func(_ context.Context, _ string, call func()) error {
			if cut.Load() {
				return errLost
			}
			call()
			return nil
		}, nil)
		id := b.completeSavepointAfter(time.Second)
		cut.Store(true)
		asked := time.Now()
		b.wantSavepoint(id, "without the registry")
		if waited := time.Since(asked); waited > 5*time.Second {
			t.Errorf("the client waited for %v", waited)
		}
		b.close()
	})
}
