package jobmaster

import (
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

func TestTakeOverRefusesARegistryThatIsOlderThanTheStorage(t *testing.T) {
	for _, retained := range []int{1, 5} {
		inBubble(t, func(t *testing.T, c *cluster) {
			c.addTM("a", 1)
			x, j, configure := c.withJournal(func(s *graph.Checkpointing) { s.Retained = retained })
			m := c.newJob(configure, "source*1")
			time.Sleep(15 * time.Second)
			job, outdated := c.graph, recovery(j, m)
			time.Sleep(20 * time.Second)
			_ = m.Close()
			files := x.jobFiles()
			m = c.newJob(func(cfg *Config) {
				configure(cfg)
				cfg.Job, cfg.Epoch, cfg.Recover = job, 2, outdated
			}, "unused*1")
			if _, err := m.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "registry recover") {
				t.Errorf("with %d retained, the Dispatcher is told %v", retained, err)
			}
			if _, err := checkpoint.Read(t.Context(), x.store, m.CheckpointFolder()+"/chk-3"); err != nil {
				t.Errorf("of %s, the newest is lost: %v", files, err)
			}
		})
	}
}

func TestTakeOverRetractsACheckpointWithoutAPointer(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, j, configure := c.withJournal(nil)
		m := c.newJob(configure, "source*1")
		time.Sleep(15 * time.Second)
		job, was, goOn := c.graph, recovery(j, m), j.hold()
		time.Sleep(10 * time.Second)
		_ = m.Close()
		goOn()
		written := m.CheckpointFolder() + "/chk-2"
		if meta, err := checkpoint.Read(t.Context(), x.store, written); err != nil || meta.GetProvenance().GetFinal() != 1 {
			t.Fatalf("before the takeover: %v, %v", meta, err)
		}
		c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job, cfg.Epoch, cfg.Recover = job, 2, was
		}, "unused*1")
		time.Sleep(time.Second)
		if _, err := checkpoint.Read(t.Context(), x.store, written); core.KindOf(err) != core.NotFound {
			t.Errorf("it still looks complete: %v", err)
		}
	})
}

func TestTakeOverIgnoresTheJoinedCheckpointOfARefill(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, j, configure := c.withJournal(nil)
		m := c.newJob(configure, "source*1")
		time.Sleep(15 * time.Second)
		job, was := c.graph, recovery(j, m)
		_ = m.Close()
		joined, err := checkpoint.Read(t.Context(), x.store, m.CheckpointFolder()+"/chk-1")
		if err != nil {
			t.Fatal(err)
		}
		joined.Checkpoint, joined.Provenance.Final = 9, 8
		folder, err := x.store.Open(t.Context(), m.CheckpointFolder()+"/chk-1000000000")
		if err == nil {
			err = checkpoint.Write(t.Context(), folder, joined.CheckpointMetadata)
		}
		if err != nil {
			t.Fatal(err)
		}
		m = c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job, cfg.Epoch, cfg.Recover = job, 2, was
		}, "unused*1")
		time.Sleep(time.Second)
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		if final, err := m.Wait(t.Context()); err != nil || final.Status != core.JobCanceled {
			t.Errorf("the job was not canceled: %v", err)
		}
	})
}
