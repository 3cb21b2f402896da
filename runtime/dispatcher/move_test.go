package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// rescaleToFour starts a rescale and returns the new JobMaster, whose tasks are not running yet.
func (x *mover) rescaleToFour(m *fakeMaster) *fakeMaster {
	x.t.Helper()
	close(m.gone)
	if err := x.rescale(scaled(m.job, 4), "t"); err != nil {
		x.t.Fatal(err)
	}
	time.Sleep(time.Second)
	synctest.Wait()
	return x.successors[0]
}

// The leader is partitioned from the registry after 0, 1, 2, ... calls, and the last response is lost.
func TestOutcomeOfARescaleIsTrueUnderTheNextLeader(t *testing.T) {
	for _, byCheckpoint := range []bool{false, true} {
		seen := map[bool]bool{}
		for calls := range int64(5) {
			synctest.Test(t, func(t *testing.T) {
				memory := registry.NewMemory()
				var left atomic.Int64
				left.Store(1000)
				x := newMover(t, func(c *Config) {
					c.Epoch = memory.Lead(&pb.RegistryLead{Member: "jm"}).GetEpoch()
					c.Registry = memory.Through(func(_ context.Context, _ string, call func()) error {
						n := left.Add(-1)
						if n >= 0 {
							call()
						}
						if n <= 0 {
							return errLost
						}
						return nil
					})
				})
				g := job("words")
				trial := x.rescaleToFour(x.start(g))
				left.Store(calls)
				if byCheckpoint {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					pointers := &pb.CheckpointPointers{Next: 40, Completed: []*pb.CheckpointPointer{{Checkpoint: 4}}}
					_ = x.runners[g.ID].record.StorePointers(ctx, pointers, nil) // the answer may be lost
				} else {
					close(trial.established)
				}
				time.Sleep(time.Minute)
				if o := x.operation(g, "t"); o.GetFailure() != nil {
					t.Errorf("after %d calls the old leader reports %v", calls, o)
				}
				x.close()
				next := &mover{bench: session(t, memory, nil, nil)}
				rescaled := next.master(g.ID).job.Vertices[0].Parallelism == 4
				time.Sleep(time.Second)
				seen[rescaled] = true
				if o := next.operation(g, "t"); !o.GetDone() || (o.GetFailure() == nil) != rescaled {
					t.Errorf("after %d calls the job is rescaled: %v, and the outcome is %v", calls, rescaled, o)
				}
			})
		}
		if len(seen) != 2 {
			t.Errorf("only one outcome occurred: %v", seen)
		}
	}
}

func TestOutcomeOfARescaleIsTrueWhenItsJobMasterBreaks(t *testing.T) {
	for _, stored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newMover(t)
			g := job("words")
			trial := x.rescaleToFour(x.start(g))
			if stored {
				pointers := &pb.CheckpointPointers{Next: 40, Completed: []*pb.CheckpointPointer{{Checkpoint: 4}}}
				if err := x.runners[g.ID].record.StorePointers(t.Context(), pointers, nil); err != nil {
					t.Fatal(err)
				}
			}
			trial.broken = core.E("run job", core.Internal, "", errors.New("panic"))
			trial.end(core.JobFailed, nil)
			synctest.Wait()
			rescaled := x.master(g.ID).job.Vertices[0].Parallelism == 4
			if o := x.operation(g, "t"); rescaled != stored || !o.GetDone() || (o.GetFailure() == nil) != stored {
				t.Errorf("stored: %v, rescaled: %v, and the outcome is %v", stored, rescaled, o)
			}
		})
	}
}

// A JobMaster that never gives its slots back does not keep the old graph from resuming.
func TestOverdueStepRecoversTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		first := x.start(g)
		x.rescaleToFour(first).end(core.JobFailed, nil)
		time.Sleep(7 * time.Minute)
		m := x.master(g.ID)
		if m == first || m.began.Recover == nil || m.job.Vertices[0].Parallelism != 2 || x.list()[0].Status != core.JobRunning {
			t.Fatalf("the job is %s, with a JobMaster that began with %+v", x.list()[0].Status, m.began)
		}
		if err := x.rescale(scaled(g, 3), "u"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(6 * time.Minute) // its checkpoints do not complete
		if why := fmt.Sprint(x.operation(g, "u")); !strings.Contains(why, "taking a checkpoint took more than 5m0s") {
			t.Errorf("outcome %s", why)
		}
	})
}
