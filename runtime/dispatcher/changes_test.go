package dispatcher

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/changes"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

func (b *bench) onlyChange(id core.JobID) (c scheduler.Change, rescales int) {
	b.t.Helper()
	var j scheduler.ArchivedJob
	out, err := b.RequestJob(b.t.Context(), &pb.RequestJobRequest{JobId: id.Bytes()})
	if err != nil || json.Unmarshal(out.GetJob(), &j) != nil || len(j.Changes) != 1 {
		b.t.Fatalf("changes %+v, %v", j.Changes, err)
	}
	return j.Changes[0], j.Rescales
}

// The history agrees with the graph that the next leader runs, and stays in the result of the job.
func TestChangesSurviveLeaderAndJob(t *testing.T) {
	for passed, want := range map[bool]string{false: changes.Failed, true: changes.Succeeded} {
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
			c, _ := x.onlyChange(g.ID)
			if c.Kind != changes.Grow || c.Step != "checking that the new tasks work" || c.Vertices[0].To != 4 {
				t.Errorf("in progress: %+v", c)
			}
			if passed {
				close(x.successors[0].established)
				synctest.Wait()
			}
			x.close()
			next := session(t, m, nil, nil)
			master := next.master(g.ID)
			if c, n := next.onlyChange(g.ID); c.Outcome != want || (n == 1) != passed {
				t.Errorf("under the next leader: %+v, %d rescales", c, n)
			}
			master.end(core.JobFinished, nil)
			close(master.gone)
			synctest.Wait()
			if c, _ := next.onlyChange(g.ID); c.Outcome != want {
				t.Errorf("after the end: %+v", c)
			}
		})
	}
}

func TestChangeFailsWhenTheJobEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMover(t)
		g := job("words")
		close(x.start(g).gone)
		if err := x.rescale(scaled(g, 4), "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		x.successors[0].end(core.JobCanceled, nil)
		close(x.successors[0].gone)
		synctest.Wait()
		if c, n := x.onlyChange(g.ID); c.Outcome != changes.Failed || c.End == 0 || n != 0 {
			t.Errorf("%+v, %d rescales", c, n)
		}
	})
}
