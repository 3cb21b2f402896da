package jobmaster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// subscriber runs jobs with a provisional source one after the other, on one storage.
type subscriber struct {
	*checkpointing
	tm        *fakeTM
	configure func(*Config)
	job       *JobMaster
}

func (c *cluster) newSubscriber() *subscriber {
	tm := c.addTM("a", 1)
	x, configure := c.withCheckpoints(func(s *graph.Checkpointing) {
		s.Retention, s.Retained, s.Incremental = "RETAIN_ON_CANCELLATION", 3, new(true)
	})
	return &subscriber{checkpointing: x, tm: tm, configure: provisional(configure)}
}

// start returns the directory of the new job.
func (s *subscriber) start(from graph.Restore) string {
	s.job = s.c.newJob(func(cfg *Config) {
		s.configure(cfg)
		cfg.Job.Restore = from
	}, "source*1", "sink*1")
	time.Sleep(time.Second)
	return testDir + "/" + s.c.graph.ID.String()
}

func (s *subscriber) cancel() {
	err := s.job.Cancel(s.c.ctx)
	if err != nil {
		s.c.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

// retain returns the directory of a canceled job with four checkpoints, which are final up to the given one.
func (s *subscriber) retain(final int64) string {
	dir := s.start(graph.Restore{})
	time.Sleep(20 * time.Second)
	s.tm.settle(0, min(final, 2))
	time.Sleep(20 * time.Second)
	s.tm.settle(0, final)
	s.cancel()
	return dir
}

// wantRollback invalidates the input after a checkpoint, and checks that the job runs from there, or has failed.
func (s *subscriber) wantRollback(after int64, possible bool) {
	s.c.t.Helper()
	s.tm.void(0, after)
	time.Sleep(time.Second)
	if !possible {
		s.c.want(s.job, "FAILED 2xCANCELED")
		return
	}
	s.c.want(s.job, "RUNNING 2xRUNNING")
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.restores[len(s.restores)-1] != fmt.Sprint("chk-", after) {
		s.c.t.Errorf("deployments started from %q, want checkpoint %d last", s.restores, after)
	}
}

// A job that starts from a retained checkpoint can go back as far as the job before it could, and no further.
func TestRollsBackToBeforeItsStart(t *testing.T) {
	for _, claim := range []bool{false, true} {
		for final := int64(1); final <= 4; final++ {
			for after := int64(1); after < 4; after++ {
				t.Run(fmt.Sprintf("claim %t, final %d, after %d", claim, final, after), func(t *testing.T) {
					inBubble(t, func(t *testing.T, c *cluster) {
						s := c.newSubscriber()
						dir := s.retain(final)
						want := strings.Fields(s.files(dir))
						s.start(graph.Restore{Path: dir + "/chk-4", Claim: claim})
						s.wantRollback(after, after >= final)
						if claim && after >= final {
							want = want[:slices.Index(want, fmt.Sprint("chk-", after))+1]
						}
						got := strings.Fields(s.files(dir))
						if !slices.Equal(got, want) {
							t.Errorf("the first job's directory has %q, want %q", got, want)
						}
					})
				})
			}
		}
	}
}

func TestShutdownOfTheClusterStoresTheFallbacks(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		dir := s.start(graph.Restore{})
		time.Sleep(30 * time.Second)
		s.tm.settle(0, 2)
		s.job.Dissolve(t.Context())
		if s.files(dir+"/chk-2") != "_metadata" || s.files(dir+"/chk-3") != "_fallback _metadata" {
			t.Errorf("final: %q, not final: %q", s.files(dir+"/chk-2"), s.files(dir+"/chk-3"))
		}
	})
}

func TestRollsBackThroughSeveralJobs(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		first := s.retain(2)
		second := s.start(graph.Restore{Path: first + "/chk-4"})
		time.Sleep(10 * time.Second)
		s.cancel()
		s.start(graph.Restore{Path: second + "/chk-5", Claim: true})
		time.Sleep(10 * time.Second)
		s.wantRollback(3, true)
		if s.files(second) != "" || s.files(first) != "chk-1 chk-2 chk-3 chk-4" {
			t.Errorf("claimed %q, not claimed %q", s.files(second), s.files(first))
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		c.mu.Lock()
		defer c.mu.Unlock()
		if !s.last.GetFull() {
			t.Error("the next checkpoint may share files with one that the job does not own")
		}
	})
}

// Its output is committed then, and a rollback would repeat it.
func TestRetainedCheckpointBecomesFinalInTheNextJob(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		from := graph.Restore{Path: s.retain(2) + "/chk-4"}
		s.start(from)
		s.tm.settle(0, 4)
		time.Sleep(10 * time.Second)
		s.tm.settle(0, 5)
		time.Sleep(10 * time.Second) // The job forgets where it has started.
		s.cancel()
		s.start(from)
		s.wantRollback(3, false)
	})
}

func TestFallbacksAreStoredBeforeTheEndIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		before := s.configure
		s.configure = func(cfg *Config) {
			before(cfg)
			cfg.Journal, cfg.Graph, cfg.Epoch = &fakeJournal{}, core.NewGraphIDOf(1, 0), 1
		}
		dir := s.start(graph.Restore{})
		time.Sleep(20 * time.Second)
		err := s.job.Cancel(t.Context())
		if err == nil {
			_, err = s.job.Wait(t.Context())
		}
		if err != nil || s.files(dir+"/chk-2") != "_fallback _metadata" {
			t.Errorf("files %q, %v", s.files(dir+"/chk-2"), err)
		}
	})
}

func TestFallbackOutsideTheJobsDirectoriesIsNotUsed(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		first := s.retain(2)
		second := s.start(graph.Restore{Path: first + "/chk-4"})
		time.Sleep(10 * time.Second)
		s.cancel()
		before := s.configure
		s.configure = func(cfg *Config) {
			before(cfg)
			cfg.Checkpointing.Directory = "mem://test/elsewhere"
		}
		s.start(graph.Restore{Path: second + "/chk-5"})
		f, err := checkpoint.ReadFallback(t.Context(), s.store, second+"/chk-5")
		if err != nil || f.Path != first+"/chk-4" {
			t.Fatal(f, err)
		}
		s.wantRollback(4, false)
		ended, err := s.job.Wait(t.Context())
		if err != nil || !strings.Contains(ended.Failure.Message, first+"/chk-4 is outside") {
			t.Fatalf("%+v, %v", ended.Failure, err)
		}
		advice := history.ResumeFrom(ended)
		if advice != "" {
			t.Errorf("after a failure of type %s, the advice is to resume from %s", ended.Failure.Type, advice)
		}
	})
}

func TestTakeOverKeepsTheFallbacks(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		s := c.newSubscriber()
		dir := s.retain(2)
		_, j, configure := c.withJournal(nil)
		c.checkpointing = s.checkpointing
		s.configure = func(cfg *Config) {
			provisional(configure)(cfg)
			cfg.Storage = s.store
		}
		s.start(graph.Restore{Path: dir + "/chk-4"})
		time.Sleep(10 * time.Second)
		job, was := s.job.cfg.Job, recovery(j, s.job)
		err := s.job.Close()
		if err != nil {
			t.Fatal(err)
		}
		s.job = c.newJob(func(cfg *Config) {
			s.configure(cfg)
			cfg.Job, cfg.Epoch, cfg.Recover = job, 2, was
		}, "source*1", "sink*1")
		_, err = s.tm.reportTo(s.job, nil)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s.wantRollback(2, true)
		if len(j.pointers().GetObsolete()) > 0 || s.files(dir) != "chk-1 chk-2 chk-3 chk-4" {
			t.Errorf("pointers %v, files %q", j.pointers(), s.files(dir))
		}
	})
}
