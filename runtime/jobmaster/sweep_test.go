package jobmaster

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Shared files that a killed worker never reported are deleted while the job runs. Unrelated files are kept, and so are
// files that another job's checkpoint may refer to.
func TestFilesOfKilledWorkersAreDeleted(t *testing.T) {
	for name, foreign := range map[string]bool{"alone": false, "beside the checkpoint of somebody else": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, c *cluster) {
				a := c.addTM("a", 1)
				x, configure := c.withCheckpoints(nil)
				m := c.newJob(func(cfg *Config) {
					configure(cfg)
					folder, err := x.store.Open(t.Context(), testDir+"/"+cfg.Job.ID.String())
					if err != nil {
						t.Fatal(err)
					}
					files := []string{"chk-2/notes.txt"} // not a checkpoint, since it has no metadata
					if foreign {
						files = append(files, "chk-3/"+checkpoint.MetadataName)
					}
					for _, f := range files {
						if err := folder.Put(t.Context(), f, nil); err != nil {
							t.Fatal(err)
						}
					}
				}, "source*1", "sink*1")
				time.Sleep(11 * time.Second)
				folder, err := x.store.Open(t.Context(), testDir+"/"+c.graph.ID.String())
				if err != nil {
					t.Fatal(err)
				}
				left := strings.Repeat("a", 26)
				for _, name := range []string{left, "notes.txt"} {
					if err := folder.Put(t.Context(), "shared/"+name, nil); err != nil {
						t.Fatal(err)
					}
				}
				a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "killed", Kind: core.Unavailable.String()}, a.in(core.ExecutionRunning)[0])
				time.Sleep(2 * time.Second)
				c.want(m, "RUNNING 2xRUNNING")
				if got := x.files(folder.URL() + "/shared"); got != left+" notes.txt" {
					t.Errorf("before a checkpoint: %q", got)
				}
				time.Sleep(10 * time.Second)
				want := "notes.txt"
				if foreign {
					want = left + " notes.txt"
				}
				if got := x.files(folder.URL() + "/shared"); got != want {
					t.Errorf("after a checkpoint: %q, want %q", got, want)
				}
			})
		})
	}
}

// An ended job keeps the shared files of its retained checkpoints, and deletes those of an incomplete checkpoint.
func TestKeptCheckpointsKeepTheirFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Retention = "RETAIN_ON_CANCELLATION" })
		x.shares = stateName("first")
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(11 * time.Second)
		c.set(func() { x.shares, x.manual = stateName("second"), true })
		time.Sleep(10 * time.Second)
		x.acknowledge(2, func(id core.ExecutionAttemptID) bool { return id.Vertex == core.HashVertexID("source") })
		folder := testDir + "/" + c.graph.ID.String() + "/shared"
		if got := x.files(folder); got != stateName("first")+" "+stateName("second") {
			t.Fatalf("files %q", got)
		}
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.wantReleased(m, "CANCELED")
		if got := x.files(folder); got != stateName("first") {
			t.Errorf("files %q, want the one of checkpoint 1", got)
		}
		if got := x.jobFiles(); got != "chk-1 shared" {
			t.Errorf("files %q", got)
		}
	})
}

// The job that claims a retained checkpoint may begin to delete it before the canceled job has cleaned up.
func TestLeftoversGoWhileAKeptCheckpointIsBeingDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Retention = "RETAIN_ON_CANCELLATION" })
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(11 * time.Second)
		ctx := t.Context()
		folder, err := x.store.Open(ctx, testDir+"/"+c.graph.ID.String())
		if err == nil {
			err = errors.Join(folder.Put(ctx, "shared/"+stateName("left"), nil),
				folder.Put(ctx, "chk-1/"+stateName("rest"), nil), folder.Delete(ctx, "chk-1/"+checkpoint.MetadataName),
				m.Cancel(ctx))
		}
		if err != nil {
			t.Fatal(err)
		}
		c.wantReleased(m, "CANCELED")
		got := x.jobFiles()
		if got != "chk-1" {
			t.Errorf("files %q, want no shared ones", got)
		}
	})
}

// Deletions that failed during a long outage are retried when the storage has recovered.
func TestFailedDeletionsAreRetried(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		var o outage
		x.store, x.write = o.registry(), true
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(11 * time.Second)
		o.begin(func(op storage.Op) bool { return op == storage.OpDelete })
		time.Sleep(40 * time.Second)
		if got := x.jobFiles(); got != "_owner chk-1 chk-2 chk-3 chk-4 chk-5" {
			t.Fatalf("files %q", got)
		}
		o.end()
		time.Sleep(10 * time.Second)
		if got := x.jobFiles(); got != "_owner chk-6" {
			t.Errorf("files %q", got)
		}
		o.begin(func(op storage.Op) bool { return op == storage.OpDelete })
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if err := m.Close(); core.KindOf(err) != core.Unavailable {
			t.Errorf("whoever closes it is told %v", err)
		}
	})
}

// A successor completes the deletions that were blocked by a hanging storage at the time of the rescale.
func TestDeletionsOutliveARescale(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, _, configure := c.withJournal(nil)
		var hangs atomic.Bool
		x.store = storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{}, func(ctx context.Context, op storage.Op, _ string, data []byte) ([]byte, error) {
			if op == storage.OpDelete && hangs.Load() {
				<-ctx.Done()
				return nil, context.Cause(ctx)
			}
			return data, nil
		})})
		x.write = true
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(11 * time.Second)
		hangs.Store(true)
		time.Sleep(30 * time.Second) // chk-1 and chk-2 are being deleted, chk-3 waits for that
		if err := errors.Join(m.Suspend(t.Context()), m.Close()); err != nil {
			t.Fatal(err)
		}
		hangs.Store(false)
		next, err := m.Successor(c.graph, true)
		if err != nil {
			t.Fatal(err)
		}
		c.masters = append(c.masters, next)
		if err := next.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(21 * time.Second)
		if got := x.jobFiles(); strings.Count(got, "chk-") != 1 {
			t.Errorf("files %q, want one checkpoint", got)
		}
	})
}

func TestFilesOfAPredecessorGoThoughNoCheckpointHasCompleted(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, j, configure := c.withJournal(nil)
		x.manual = true
		first := c.newJob(configure, "source*1")
		time.Sleep(11 * time.Second)
		folder, err := x.store.Open(t.Context(), testDir+"/"+c.graph.ID.String()+"/shared")
		if err == nil {
			err = errors.Join(folder.Put(t.Context(), stateName("written"), nil), first.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		c.kill(a)
		job, was := c.graph, recovery(j, first)
		second := c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job, cfg.Graph, cfg.Epoch, cfg.Recover = job, core.GraphID{}, 2, was
		}, "source*1")
		time.Sleep(5 * time.Second)
		if err := second.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		second.Recorded()
		time.Sleep(5 * time.Second)
		left := x.files(folder.URL())
		if left != "" {
			t.Errorf("shared files are left: %s", left)
		}
	})
}

// Without incremental checkpoints, the shared folder is not swept.
func TestNothingIsListedWithoutSharedFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Incremental = new(false) })
		m := c.newJob(configure, "source*1")
		time.Sleep(11 * time.Second)
		folder, err := x.store.Open(t.Context(), testDir+"/"+c.graph.ID.String())
		if err != nil {
			t.Fatal(err)
		}
		left := strings.Repeat("a", 26)
		if err := folder.Put(t.Context(), "shared/"+left, nil); err != nil {
			t.Fatal(err)
		}
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "killed", Kind: core.Unavailable.String()}, a.in(core.ExecutionRunning)[0])
		time.Sleep(20 * time.Second)
		c.want(m, "RUNNING 1xRUNNING")
		if got := x.files(folder.URL() + "/shared"); got != left {
			t.Errorf("files %q", got)
		}
	})
}
