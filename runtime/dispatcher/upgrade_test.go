package dispatcher

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// upgrade switches g to the program with this number, and returns the new JobMaster, whose tasks are not running yet.
func (x *mover) upgrade(g *graph.JobGraph, program byte) *fakeMaster {
	x.t.Helper()
	to := scaled(g, 2)
	to.Program.Blob = core.BlobKey{program}
	raw, err := json.Marshal(to)
	if err == nil {
		_, err = x.UpgradeJob(x.t.Context(), &pb.UpgradeJobRequest{JobId: g.ID.Bytes(), TriggerId: string('0' + program), JobGraph: raw})
	}
	if err != nil {
		x.t.Fatal(err)
	}
	time.Sleep(time.Second)
	synctest.Wait()
	m := x.successors[len(x.successors)-1]
	m.location = chk
	close(m.gone)
	return m
}

// The current and the previous program are kept, and no other.
func TestUpgradeKeepsTwoPrograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dropped := make(chan byte, 10)
		x := newMover(t, func(c *Config) { c.Unused = func(program core.BlobKey) { dropped <- program[0] } })
		want := func(programs ...byte) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			var got []byte
			for len(dropped) > 0 {
				got = append(got, <-dropped)
			}
			if !slices.Equal(got, programs) {
				t.Errorf("programs %v were dropped, want %v", got, programs)
			}
		}
		g := job("words")
		g.Program.Blob = core.BlobKey{1}
		close(x.start(g).gone)
		close(x.upgrade(g, 2).established)
		want()
		close(x.upgrade(g, 3).established)
		want(1)
		x.upgrade(g, 4).end(core.JobFailed, &scheduler.FailureInfo{Message: "boom"})
		want(4)
		last := x.successors[len(x.successors)-1]
		close(last.gone)
		last.end(core.JobFinished, nil)
		want(2)
	})
}

// The next leader resumes the new version if and only if its first checkpoint was committed, even if the old leader
// failed before it learned of that.
func TestUpgradeIsStoredWithItsFirstCheckpoint(t *testing.T) {
	for completed, want := range map[int]byte{0: 1, 1: 2} {
		synctest.Test(t, func(t *testing.T) {
			m := registry.NewMemory()
			x := newMover(t, func(c *Config) { c.Registry, c.Epoch = m, m.Lead(&pb.RegistryLead{Member: "jm"}).GetEpoch() })
			g := job("words")
			g.Program.Blob = core.BlobKey{1}
			close(x.start(g).gone)
			x.upgrade(g, 2)
			pointers := &pb.CheckpointPointers{Next: 40, Completed: []*pb.CheckpointPointer{{Checkpoint: 4}}[:completed]}
			if err := x.runners[g.ID].record.StorePointers(t.Context(), pointers, nil); err != nil {
				t.Fatal(err)
			}
			x.close()
			next := &mover{bench: session(t, m, nil, nil)}
			if got := next.master(g.ID).job.Program.Blob[0]; got != want {
				t.Errorf("after %d checkpoints the next leader runs program %d", completed, got)
			}
			time.Sleep(time.Second)
			if o := next.operation(g, "2"); !o.GetDone() || (o.GetFailure() == nil) != (want == 2) {
				t.Errorf("after %d checkpoints the outcome is %v", completed, o)
			}
		})
	}
}
