package jobmaster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// failWhile gives the cluster an empty storage in which one operation fails while fails is set.
func (x *checkpointing) failWhile(fails *atomic.Bool, failing storage.Op) {
	fault := func(_ context.Context, op storage.Op, _ string, data []byte) ([]byte, error) {
		if op == failing && fails.Load() {
			return nil, errors.New("planned failure")
		}
		return data, nil
	}
	x.store = storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{}, fault)})
}

// cancelForGood cancels a job with a Journal, and lets it delete what it does not retain.
func (c *cluster) cancelForGood(m *JobMaster) {
	c.t.Helper()
	if err := m.Cancel(c.ctx); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(time.Second)
	m.Recorded()
	time.Sleep(5 * time.Second)
}

// claimingJob has claimed the retained checkpoint of an earlier job, which has a shared file.
type claimingJob struct {
	*checkpointing
	journal     *fakeJournal
	configure   func(*Config)
	master      *JobMaster
	earlier     string // URL of the earlier job's folder
	deletesFail atomic.Bool
}

func (c *cluster) newClaimingJob() *claimingJob {
	c.addTM("a", 1)
	j := new(claimingJob)
	retain := func(s *graph.Checkpointing) { s.Retention = "RETAIN_ON_CANCELLATION" }
	j.checkpointing, j.journal, j.configure = c.withJournal(retain)
	j.failWhile(&j.deletesFail, storage.OpDelete)
	j.write, j.shares = true, stateName("claimed")
	first := c.newJob(j.configure, "source*1")
	time.Sleep(11 * time.Second)
	c.cancelForGood(first)
	j.earlier = testDir + "/" + c.graph.ID.String()
	c.set(func() { j.shares, c.rm.declared = "", nil })
	j.master = c.newJob(func(cfg *Config) {
		j.configure(cfg)
		cfg.Job.Restore = graph.Restore{Path: j.earlier + "/chk-1", Claim: true}
	}, "source*1")
	j.wantClaimed("chk-1 shared")
	return j
}

func (j *claimingJob) wantClaimed(want string) {
	j.c.t.Helper()
	got := j.files(j.earlier)
	if got != want {
		j.c.t.Errorf("the earlier job's folder has %q, want %q", got, want)
	}
}

func (j *claimingJob) loseLeader() {
	if err := j.master.Close(); err != nil {
		j.c.t.Log(err)
	}
	j.deletesFail.Store(false)
}

func (j *claimingJob) takeOver() {
	job, was := j.c.graph, recovery(j.journal, j.master)
	j.c.kill(j.c.tms["a"])
	j.c.addTM("b", 1)
	j.master = j.c.newJob(func(cfg *Config) {
		j.configure(cfg)
		cfg.Job, cfg.Graph, cfg.Epoch, cfg.Recover = job, core.GraphID{}, 2, was
	}, "source*1")
	time.Sleep(35 * time.Second)
}

func TestClaimedFilesAreDeletedWheneverTheLeaderIsLost(t *testing.T) {
	for _, checkpoints := range []time.Duration{0, 1, 2, 4} {
		for _, deletesFail := range []bool{false, true} {
			inBubble(t, func(t *testing.T, c *cluster) {
				j := c.newClaimingJob()
				j.deletesFail.Store(deletesFail)
				time.Sleep((1 + 10*checkpoints) * time.Second)
				j.loseLeader()
				j.takeOver()
				j.wantClaimed("")
				p := j.journal.pointers()
				if len(p.GetObsolete())+len(p.GetObsoleteFiles()) > 0 {
					t.Errorf("deleted files are still in the pointers: %v", p)
				}
			})
		}
	}
}

func TestEndOfAJobDeletesTheClaimedFilesThatItDoesNotRetain(t *testing.T) {
	for after, want := range map[time.Duration]string{time.Second: "chk-1 shared", 11 * time.Second: ""} {
		for _, leaderIsLost := range []bool{false, true} {
			inBubble(t, func(t *testing.T, c *cluster) {
				j := c.newClaimingJob()
				j.deletesFail.Store(leaderIsLost)
				time.Sleep(after)
				if leaderIsLost {
					j.loseLeader()
					cfg := j.master.cfg.Config
					cfg.Recover = recovery(j.journal, j.master)
					if err := CleanUp(t.Context(), cfg, core.JobCanceled); err != nil {
						t.Error(err)
					}
				} else {
					c.cancelForGood(j.master)
				}
				j.wantClaimed(want)
			})
		}
	}
}

func TestAnotherCheckpointInThePlaceOfAClaimedOneIsKept(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		j, ctx := c.newClaimingJob(), t.Context()
		other, err := checkpoint.Read(ctx, j.store, j.earlier+"/chk-1")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(11 * time.Second)
		j.loseLeader()
		j.wantClaimed("shared")
		other.TimestampMillis++
		if err := checkpoint.Write(ctx, other.Refs.Folder(), other.CheckpointMetadata); err != nil {
			t.Fatal(err)
		}
		j.takeOver()
		j.wantClaimed("chk-1")
	})
}
