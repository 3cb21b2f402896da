package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const testDir = "mem://test/checkpoints"

// checkpointing simulates and records the checkpoint behavior of the cluster's tasks.
type checkpointing struct {
	c         *cluster
	store     *storage.Registry
	notices   []string // "trigger 3", "completed 3", "aborted 3", in order, each once
	last      *pb.CheckpointBarrier
	restores  []string // per deployment, the restored folder ("chk-3"), or ""
	ids       []int64  // RestoredCheckpoint of each deployment
	unsettled []int64  // Unsettled of each deployment
	manual    bool     // tasks do not acknowledge automatically
	mute      bool     // tasks do not finish automatically after a stop with savepoint
	write     bool     // tasks write a file
	shares    string   // name of a shared file that the tasks write
}

// withCheckpoints makes tasks take checkpoints.
func (c *cluster) withCheckpoints(change func(*graph.Checkpointing)) (*checkpointing, func(*Config)) {
	x := &checkpointing{c: c, store: storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})}
	c.checkpointing = x
	return x, func(cfg *Config) {
		cfg.Storage = x.store
		cfg.Restart = graph.RestartStrategy{Type: "fixed-delay", Attempts: 100, Delay: time.Second}
		cfg.Checkpointing = graph.Checkpointing{Interval: 10 * time.Second, Directory: testDir, SavepointDir: "mem://test/savepoints"}
		if change != nil {
			change(&cfg.Checkpointing)
		}
	}
}

// deployed records the restore point of a deployment. The caller holds the cluster's lock.
func (x *checkpointing) deployed(in *pb.CheckpointContext) {
	x.restores = append(x.restores, in.GetRestore()[strings.LastIndex(in.GetRestore(), "/")+1:])
	x.ids = append(x.ids, in.GetRestoredCheckpoint())
	x.unsettled = append(x.unsettled, in.GetUnsettled())
}

// CheckpointTasks implements rpc.TaskExecutorGateway.
func (tm *fakeTM) CheckpointTasks(_ context.Context, in *pb.CheckpointTasksRequest) (*pb.CheckpointTasksResponse, error) {
	x := tm.c.checkpointing
	tm.c.mu.Lock()
	defer tm.c.mu.Unlock()
	text, fresh := "", false
	note := func(format string, args ...any) {
		text = fmt.Sprintf(format, args...)
		if fresh = !slices.Contains(x.notices, text); fresh {
			x.notices = append(x.notices, text)
		}
	}
	switch e := in.GetEvent().(type) {
	case *pb.CheckpointTasksRequest_Trigger:
		note("trigger %d", e.Trigger.GetId())
		x.last = e.Trigger
		if fresh && !x.manual {
			b := e.Trigger
			tm.c.wg.Go(func() { x.acknowledge(b.GetId(), nil) })
		}
	case *pb.CheckpointTasksRequest_Completed:
		if e.Completed.GetProvisional() {
			break
		}
		note("completed %d", e.Completed.GetCheckpoint())
		if e.Completed.GetStop() && !x.mute {
			var ids []core.ExecutionAttemptID
			for _, a := range in.GetAttempts() {
				id, _ := attemptFromProto(a)
				ids = append(ids, id)
			}
			tm.c.wg.Go(func() { tm.report(core.ExecutionFinished, nil, ids...) })
		}
	case *pb.CheckpointTasksRequest_Aborted:
		note("aborted %d", e.Aborted.GetCheckpoint())
	}
	return &pb.CheckpointTasksResponse{}, nil
}

// acknowledge acknowledges a checkpoint for the running tasks that match which, or for all if which is nil.
func (x *checkpointing) acknowledge(id int64, which func(core.ExecutionAttemptID) bool) {
	x.c.mu.Lock()
	var tms []*fakeTM
	for _, tm := range x.c.tms {
		tms = append(tms, tm)
	}
	var dir string
	if x.last != nil {
		dir = x.last.GetDirectory()
	}
	write, shares := x.write, x.shares
	x.c.mu.Unlock()
	if shares != "" {
		folder, err := x.store.Open(x.c.ctx, dir[:strings.LastIndex(dir, "/")])
		if err == nil {
			err = folder.Put(x.c.ctx, "shared/"+shares, []byte("state"))
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			x.c.t.Error(err)
		}
	}
	for _, tm := range tms {
		in := &pb.ReportCheckpointsRequest{ResourceId: string(tm.id)}
		for _, a := range tm.in(core.ExecutionRunning) {
			if which != nil && !which(a) {
				continue
			}
			snap := &pb.TaskSnapshot{Subtask: int32(a.Subtask), StateBytes: 100, NewBytes: 10}
			if write {
				name := strings.Repeat("a", 20) + strings.ToLower(fmt.Sprintf("%x", []byte{a.Vertex[0], byte(a.Subtask)}))
				name = stateName(name)
				folder, err := x.store.Open(x.c.ctx, dir)
				if err == nil {
					err = folder.Put(x.c.ctx, name, []byte("state"))
				}
				if err != nil && !errors.Is(err, fs.ErrExist) {
					x.c.t.Error(err)
				}
				snap.File = &pb.StateFile{Path: name, Length: 5}
			}
			if shares != "" {
				snap.Shared = []*pb.StateFile{{Path: "../shared/" + shares, Length: 5}}
			}
			in.Reports = append(in.Reports, &pb.CheckpointReport{
				Attempt: attemptToProto(a), Checkpoint: id, Outcome: &pb.CheckpointReport_Snapshot{Snapshot: snap}, Metrics: &pb.CheckpointMetrics{SyncNanos: 5},
			})
		}
		if _, err := tm.master().ReportCheckpoints(x.c.ctx, in); err != nil {
			x.c.t.Logf("report of checkpoints: %v", err)
		}
	}
}

// stateName turns s into a valid name of a state file.
func stateName(s string) string {
	s = strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return 'g' + r - '0'
		}
		return r
	}, s)
	return (s + strings.Repeat("b", 26))[:26]
}

// files returns the names in a folder, separated by spaces, such as "chk-3 shared".
func (x *checkpointing) files(dir string) string {
	folder, err := x.store.Open(x.c.ctx, dir)
	if err != nil {
		x.c.t.Fatal(err)
	}
	entries, err := folder.List(x.c.ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		x.c.t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return strings.Join(names, " ")
}

func (x *checkpointing) jobFiles() string { return x.files(testDir + "/" + x.c.graph.ID.String()) }

func (x *checkpointing) wantNotices(want ...string) {
	x.c.t.Helper()
	synctest.Wait()
	x.c.mu.Lock()
	defer x.c.mu.Unlock()
	if !slices.Equal(x.notices, want) {
		x.c.t.Errorf("tasks were told %q, want %q", x.notices, want)
	}
	x.notices = nil
}

func (x *checkpointing) wantRestores(want ...string) {
	x.c.t.Helper()
	synctest.Wait()
	x.c.mu.Lock()
	defer x.c.mu.Unlock()
	if !slices.Equal(x.restores, want) {
		x.c.t.Errorf("deployments started from %q, want %q", x.restores, want)
	}
}

func (c *cluster) savepoint(m *JobMaster, trigger, kind string) {
	c.t.Helper()
	if err := m.Trigger(c.ctx, &pb.TriggerCheckpointRequest{TriggerId: trigger, Kind: kind}); err != nil {
		c.t.Fatal(err)
	}
	synctest.Wait()
}

// Only the newest periodic checkpoint is kept. A failover restores from it, and the end of the job deletes it.
func TestPeriodicCheckpoints(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 2)
		x, configure := c.withCheckpoints(nil)
		x.write = true
		m := c.newJob(configure, "source*2", "sink*2")
		c.want(m, "RUNNING 4xRUNNING")
		time.Sleep(35 * time.Second)
		x.wantNotices("trigger 1", "completed 1", "trigger 2", "completed 2", "trigger 3", "completed 3")
		if got := x.jobFiles(); got != "_owner chk-3" {
			t.Errorf("files %q", got)
		}
		s, err := m.Checkpoints(t.Context())
		if err != nil || s.Completed != 3 || s.Latest.Completed.ID != 3 || s.Latest.Completed.StateBytes != 400 || s.Summary.StateBytes.P99 != 400 || !s.History[2].Discarded {
			t.Errorf("statistics %+v, %v", s, err)
		}
		if one, err := m.Checkpoint(t.Context(), 3); err != nil || one.Vertices[1].Tasks[1].Sync != 5 {
			t.Errorf("details %+v, %v", one, err)
		}
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom", Kind: core.UserCode.String()}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		c.want(m, "RUNNING 4xRUNNING")
		x.wantRestores("", "chk-3")
		time.Sleep(10 * time.Second)
		x.wantNotices("trigger 4", "completed 4")
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.want(m, "CANCELED 4xCANCELED")
		c.wantReleased(m, "CANCELED")
		if got := x.files(testDir); got != "" {
			t.Errorf("files %q are left", got)
		}
		if s, err := m.Checkpoints(t.Context()); err != nil || s.Completed != 4 || s.Restored != 1 {
			t.Errorf("statistics of the ended job: %+v, %v", s, err)
		}
	})
}

// The retention setting and the way in which the job ends decide whether its checkpoint is kept.
func TestRetention(t *testing.T) {
	for _, test := range []struct {
		retention string
		end       string
		kept      bool
	}{
		{"RETAIN_ON_CANCELLATION", "cancel", true},
		{"RETAIN_ON_CANCELLATION", "fail", true},
		{"RETAIN_ON_CANCELLATION", "finish", false},
		{"DELETE_ON_CANCELLATION", "cancel", false},
		{"DELETE_ON_CANCELLATION", "fail", true},
		{"NO_EXTERNALIZED_CHECKPOINTS", "fail", false},
		{"NO_EXTERNALIZED_CHECKPOINTS", "close", true},
		{"", "fail", true}, // of a subscriber
		{"", "cancel", false},
	} {
		t.Run(test.retention+" "+test.end, func(t *testing.T) {
			inBubble(t, func(t *testing.T, c *cluster) {
				a := c.addTM("a", 1)
				x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Retention = test.retention })
				m := c.newJob(func(cfg *Config) {
					configure(cfg)
					if test.retention == "" {
						cfg.Job.Topics = []graph.TopicUse{{Topic: "orders"}}
					}
				}, "source*1", "sink*1")
				time.Sleep(15 * time.Second)
				switch test.end {
				case "cancel":
					_ = m.Cancel(t.Context())
				case "fail":
					a.end(core.ExecutionFailed, &pb.ErrorInfo{Message: "never", Kind: core.Invalid.String()})
				case "finish":
					a.end(core.ExecutionFinished, nil)
				case "close":
					_ = m.Close()
				}
				synctest.Wait()
				want := ""
				if test.kept {
					want = "chk-1"
				}
				if got := x.jobFiles(); got != want {
					t.Errorf("%q is kept, want %q", got, want)
				}
			})
		})
	}
}

// A failover aborts the checkpoint in progress. Acknowledgments from the failed attempts are ignored, and periodic
// checkpoints continue.
func TestFailoverAbortsCheckpoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		x.manual = true
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(11 * time.Second)
		x.acknowledge(1, func(id core.ExecutionAttemptID) bool { return id.Vertex == c.vertexID(0) })
		old := a.in(core.ExecutionRunning)
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, old[0])
		time.Sleep(2 * time.Second)
		c.want(m, "RUNNING 2xRUNNING")
		x.wantNotices("trigger 1", "aborted 1")
		for _, id := range old {
			_, err := a.master().ReportCheckpoints(c.ctx, &pb.ReportCheckpointsRequest{ResourceId: "a", Reports: []*pb.CheckpointReport{{
				Attempt: attemptToProto(id), Checkpoint: 1, Outcome: &pb.CheckpointReport_Snapshot{Snapshot: &pb.TaskSnapshot{}},
			}}})
			if err != nil {
				t.Error(err)
			}
		}
		time.Sleep(10 * time.Second)
		x.wantNotices("trigger 2")
		x.acknowledge(2, nil)
		x.wantNotices("completed 2")
		x.wantRestores("", "")
		s, err := m.Checkpoints(t.Context())
		if err != nil || s.Failed != 1 || s.Completed != 1 || !strings.Contains(s.Latest.Failed.Failure, "boom") {
			t.Errorf("statistics %+v, %v", s, err)
		}
	})
}

// An expired checkpoint names the subtasks that did not acknowledge it, and the job keeps running.
func TestCheckpointExpires(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 2)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Timeout = 30 * time.Second })
		x.manual = true
		m := c.newJob(configure, "source*2", "sink*1")
		time.Sleep(15 * time.Second)
		x.acknowledge(1, func(id core.ExecutionAttemptID) bool { return id.Vertex == c.vertexID(0) })
		synctest.Wait()
		s, err := m.Checkpoint(t.Context(), 1)
		if err != nil || !slices.Equal(s.WaitsFor, []string{"sink (1/1)"}) || s.Acknowledged != 2 {
			t.Errorf("in progress: %+v, %v", s, err)
		}
		time.Sleep(26 * time.Second)
		c.want(m, "RUNNING 3xRUNNING")
		s, err = m.Checkpoint(t.Context(), 1)
		want := "take checkpoint 1: it expired after 30s; 1 of 3 subtasks have not acknowledged it: sink (1/1)"
		if err != nil || s.Status != core.CheckpointFailed || s.Failure != want {
			t.Errorf("expired: %q, %v", s.Failure, err)
		}
		x.wantNotices("trigger 1", "aborted 1", "trigger 2")
	})
}

// More consecutive checkpoint failures than are tolerated cause a failover under the job's restart strategy.
func TestTolerableFailures(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.TolerableFailures = new(1) })
		x.manual = true
		m := c.newJob(configure, "source*1")
		decline := func(n int64) {
			time.Sleep(10*time.Second + time.Millisecond)
			_, err := a.master().ReportCheckpoints(c.ctx, &pb.ReportCheckpointsRequest{ResourceId: "a", Reports: []*pb.CheckpointReport{{
				Attempt: attemptToProto(a.in(core.ExecutionRunning)[0]), Checkpoint: n, Outcome: &pb.CheckpointReport_Declined{
					Declined: &pb.ErrorInfo{Message: "no space left on device", Kind: core.Unavailable.String()}},
			}}})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		decline(1)
		c.want(m, "RUNNING 1xRUNNING")
		decline(2)
		job := c.want(m, "RESTARTING 1xCANCELED")
		if want := "2 checkpoints failed in a row, 1 are tolerated"; !strings.Contains(job.Failure.Message, want) || !strings.Contains(job.Failure.Message, "no space left") {
			t.Errorf("failure %q", job.Failure.Message)
		}
	})
}

// The job never deletes a savepoint. A savepoint commits output, so a failover restores from it and not from an older
// checkpoint. A repeated request has no effect.
func TestSavepoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Interval, s.MinPause = -1, time.Hour })
		m := c.newJob(configure, "source*1", "sink*1")
		for range 3 {
			c.savepoint(m, "t1", "savepoint")
		}
		o, err := m.CheckpointOperation(t.Context(), "t1")
		id := c.graph.ID.String()[:6]
		if err != nil || !o.Done || o.Failure != nil || !strings.HasPrefix(o.Location, "mem://test/savepoints/savepoint-"+id+"-") || o.Checkpoint != 1 {
			t.Errorf("operation %+v, %v", o, err)
		}
		x.wantNotices("trigger 1", "completed 1")
		if !x.last.GetFull() || x.last.GetFormat() != "canonical" || x.last.GetKind() != "savepoint" {
			t.Errorf("barrier %v", x.last)
		}
		if _, uses := m.GoesBackTo(t.Context(), o.Location); !uses {
			t.Error("a failure would not go back to the savepoint")
		}
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		x.wantRestores("", o.Location[strings.LastIndex(o.Location, "/")+1:])
		c.want(m, "RUNNING 2xRUNNING")
		c.savepoint(m, "t2", "checkpoint")
		if _, uses := m.GoesBackTo(t.Context(), o.Location); uses {
			t.Error("a failure would go back to the savepoint and not to the checkpoint")
		}
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.wantReleased(m, "CANCELED")
		if got := x.files(o.Location); got != "_metadata" {
			t.Errorf("the savepoint has %q", got)
		}
		if o, err := m.CheckpointOperation(t.Context(), "t1"); err != nil || !o.Done {
			t.Errorf("after the end: %+v, %v", o, err)
		}
		if err := m.Trigger(t.Context(), &pb.TriggerCheckpointRequest{TriggerId: "t1", Kind: "savepoint"}); err != nil {
			t.Errorf("a repeated request after the end: %v", err)
		}
		if err := m.Trigger(t.Context(), &pb.TriggerCheckpointRequest{TriggerId: "t9", Kind: "savepoint"}); core.KindOf(err) != core.Conflict {
			t.Errorf("a request after the end: %v", err)
		}
	})
}

// Users may move a savepoint, so a job without periodic checkpoints takes a checkpoint after it and restores from that.
func TestASavepointMayBeMoved(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Interval = -1 })
		m := c.newJob(configure, "source*1", "sink*1")
		time.Sleep(time.Hour)
		x.wantNotices()
		c.savepoint(m, "t", "savepoint")
		time.Sleep(time.Hour)
		x.wantNotices("trigger 1", "completed 1", "trigger 2", "completed 2")
		o, err := m.CheckpointOperation(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		folder, err := x.store.Open(t.Context(), o.Location)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkpoint.Remove(t.Context(), folder); err != nil {
			t.Fatal(err)
		}
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		x.wantRestores("", "chk-2")
		c.want(m, "RUNNING 2xRUNNING")
	})
}

// The job is canceled once its savepoint is complete.
func TestCancelWithSavepoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		_, configure := c.withCheckpoints(nil)
		m := c.newJob(configure, "source*1")
		err := m.Trigger(t.Context(), &pb.TriggerCheckpointRequest{TriggerId: "t", Kind: "savepoint", CancelJob: true, Directory: "mem://test/elsewhere"})
		if err != nil {
			t.Fatal(err)
		}
		c.want(m, "CANCELED 1xCANCELED")
		o, err := m.CheckpointOperation(t.Context(), "t")
		if err != nil || !o.Done || !strings.HasPrefix(o.Location, "mem://test/elsewhere/savepoint-") {
			t.Errorf("operation %+v, %v", o, err)
		}
	})
}

// A stop with savepoint either ends the job or leaves it running, and the operation's result tells which.
func TestStopWithSavepoint(t *testing.T) {
	start := func(t *testing.T, c *cluster) (*checkpointing, *fakeTM, *JobMaster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		m := c.newJob(configure, "source*1", "sink*1")
		c.want(m, "RUNNING 2xRUNNING")
		return x, a, m
	}
	look := func(t *testing.T, m *JobMaster) (done bool, location, failure string) {
		o, err := m.CheckpointOperation(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		if o.Failure != nil {
			failure = o.Failure.Message
		}
		return o.Done, o.Location, failure
	}
	t.Run("stops", func(t *testing.T) {
		inBubble(t, func(t *testing.T, c *cluster) {
			x, _, m := start(t, c)
			c.savepoint(m, "t", "drain")
			c.want(m, "FINISHED 2xFINISHED")
			if done, location, failure := look(t, m); !done || location == "" || failure != "" || x.files(location) != "_metadata" {
				t.Errorf("done %v, %q, %q", done, location, failure)
			}
			if x.last.GetKind() != "drain" {
				t.Errorf("barrier %v", x.last)
			}
		})
	})
	t.Run("declined", func(t *testing.T) {
		inBubble(t, func(t *testing.T, c *cluster) {
			x, a, m := start(t, c)
			x.manual = true
			c.savepoint(m, "t", "stop")
			if done, _, _ := look(t, m); done {
				t.Error("done")
			}
			if err := m.Trigger(t.Context(), &pb.TriggerCheckpointRequest{TriggerId: "u", Kind: "savepoint"}); core.KindOf(err) != core.Conflict {
				t.Errorf("a savepoint while the job stops: %v", err)
			}
			_, err := a.master().ReportCheckpoints(c.ctx, &pb.ReportCheckpointsRequest{ResourceId: "a", Reports: []*pb.CheckpointReport{{
				Attempt: attemptToProto(a.in(core.ExecutionRunning)[0]), Checkpoint: 1, Outcome: &pb.CheckpointReport_Declined{
					Declined: &pb.ErrorInfo{Message: "disk full", Kind: core.Unavailable.String()}},
			}}})
			if err != nil {
				t.Fatal(err)
			}
			c.want(m, "RUNNING 2xRUNNING")
			if done, location, failure := look(t, m); !done || location != "" || !strings.Contains(failure, "the job runs on") || !strings.Contains(failure, "disk full") {
				t.Errorf("done %v, %q, %q", done, location, failure)
			}
			x.wantNotices("trigger 1", "aborted 1")
			time.Sleep(11 * time.Second)
			x.wantNotices("trigger 2")
		})
	})
	t.Run("a task fails while it stops", func(t *testing.T) {
		inBubble(t, func(t *testing.T, c *cluster) {
			x, a, m := start(t, c)
			x.mute = true
			c.savepoint(m, "t", "stop")
			a.report(core.ExecutionFinished, nil, a.in(core.ExecutionRunning)[0])
			a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "commit failed"}, a.in(core.ExecutionRunning)[0])
			time.Sleep(3 * time.Second)
			c.want(m, "RUNNING 2xRUNNING")
			done, location, failure := look(t, m)
			if !done || location == "" || !strings.Contains(failure, "is complete and can be used") || !strings.Contains(failure, "commit failed") {
				t.Errorf("done %v, %q, %q", done, location, failure)
			}
			x.wantRestores("", location[strings.LastIndex(location, "/")+1:])
		})
	})
}

// If a source finishes while the job drains, the savepoint is retried. The job survives even if restarts are disabled.
func TestSourceEndsWhileTheJobDrains(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		m := c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Restart = graph.RestartStrategy{Type: "none"}
		}, "source*1", "sink*1")
		time.Sleep(15 * time.Second)
		c.set(func() { x.manual = true })
		c.savepoint(m, "drain", "drain")
		source, sink := a.in(core.ExecutionRunning)[0], a.in(core.ExecutionRunning)[1]
		if source.Vertex != c.vertexID(0) {
			source, sink = sink, source
		}
		a.report(core.ExecutionFinished, nil, source)
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "drained for nothing", Kind: core.Unavailable.String()}, sink)
		c.set(func() { x.manual = false })
		time.Sleep(5 * time.Second)
		c.want(m, "FINISHED 2xFINISHED")
		if o, err := m.CheckpointOperation(t.Context(), "drain"); err != nil || o.Failure != nil || o.Location == "" {
			t.Errorf("operation %+v, %v", o, err)
		}
	})
}

// makeSavepoint writes a savepoint of job to url, with the checkpoint ID id.
func (x *checkpointing) makeSavepoint(job *graph.JobGraph, url string, id int64, change func(*pb.CheckpointMetadata)) {
	meta := &pb.CheckpointMetadata{Checkpoint: id, JobId: job.ID.Bytes(), Kind: "savepoint"}
	for _, v := range job.Vertices {
		s := &pb.VertexSnapshot{Vertex: v.ID.Bytes(), Name: v.Name, Parallelism: int32(v.Parallelism), MaxParallelism: int32(v.MaxParallelism)}
		for _, op := range v.Operators {
			s.Operators = append(s.Operators, &pb.OperatorRef{Id: op.ID.Bytes(), Name: op.Name, Uid: op.Name + "-uid"})
		}
		for i := range v.Parallelism {
			groups := core.KeyGroupsOf(i, v.MaxParallelism, v.Parallelism)
			s.Subtasks = append(s.Subtasks, &pb.TaskSnapshot{Subtask: int32(i), Sections: []*pb.StateSection{{
				Operator: v.Operators[0].ID.Bytes(), Kind: "disk", Name: "count", FromGroup: int32(groups.From), ToGroup: int32(groups.To),
			}}})
		}
		meta.Vertices = append(meta.Vertices, s)
	}
	if change != nil {
		change(meta)
	}
	folder, err := x.store.Open(x.c.ctx, url)
	if err == nil {
		err = checkpoint.Write(x.c.ctx, folder, meta)
	}
	if err != nil {
		x.c.t.Fatal(err)
	}
}

// A job that fails before its first checkpoint restores from its initial savepoint again. Checkpoint IDs continue after
// the savepoint's, the first checkpoint shares no files with it, and the savepoint is kept.
func TestStartFromSavepoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		x.makeSavepoint(testJob("source*1", "sink*1"), "mem://test/sp/savepoint-7", 7, nil)
		m := c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job.Restore.Path = "mem://test/sp/savepoint-7"
		}, "source*1", "sink*1")
		c.want(m, "RUNNING 2xRUNNING")
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		c.want(m, "RUNNING 2xRUNNING")
		x.wantRestores("savepoint-7", "savepoint-7")
		time.Sleep(10 * time.Second)
		x.wantNotices("trigger 8", "completed 8")
		if !x.last.GetFull() {
			t.Error("the first checkpoint may refer to files of the savepoint")
		}
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		x.wantRestores("savepoint-7", "savepoint-7", "chk-8")
		time.Sleep(10 * time.Second)
		x.wantNotices("trigger 9", "completed 9")
		if x.last.GetFull() {
			t.Error("later checkpoints share nothing either")
		}
		_ = m.Cancel(t.Context())
		synctest.Wait()
		if got := x.files("mem://test/sp/savepoint-7"); got != "_metadata" {
			t.Errorf("the savepoint has %q", got)
		}
	})
}

// The job owns a claimed savepoint, and deletes it once a checkpoint has replaced it.
func TestClaimedSavepoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		x.makeSavepoint(testJob("source*1"), "mem://test/sp/savepoint-7", 7, nil)
		c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job.Restore = graph.Restore{Path: "mem://test/sp/savepoint-7/_metadata", Claim: true}
		}, "source*1")
		time.Sleep(15 * time.Second)
		x.wantNotices("trigger 8", "completed 8")
		if got := x.files("mem://test/sp"); got != "" {
			t.Errorf("%q is still there", got)
		}
	})
}

// A job that cannot restore from its savepoint fails at the start, and reports the reason.
func TestStartRefused(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(x *checkpointing)
		restore graph.Restore
		want    string
	}{
		"missing": {func(*checkpointing) {}, graph.Restore{Path: "mem://test/nothing"}, "restore from \"mem://test/nothing\""},
		"operator gone": {func(x *checkpointing) {
			x.makeSavepoint(testJob("source*1", "old*1"), "mem://test/sp/s", 3, nil)
		}, graph.Restore{Path: "mem://test/sp/s"}, `operator "old" (uid "old-uid"), which the job does not have`},
		"max parallelism": {func(x *checkpointing) {
			job := testJob("source*1", "sink*1")
			job.Vertices[1].MaxParallelism = 64
			x.makeSavepoint(job, "mem://test/sp/s", 3, nil)
		}, graph.Restore{Path: "mem://test/sp/s"}, "had max parallelism 64 and now has 1024"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, c *cluster) {
				c.addTM("a", 1)
				x, configure := c.withCheckpoints(nil)
				test.prepare(x)
				m := c.newJob(func(cfg *Config) {
					configure(cfg)
					cfg.Job.Restore = test.restore
				}, "source*1", "sink*1")
				job := c.want(m, "FAILED 2xCANCELED")
				if !strings.Contains(job.Failure.Message, test.want) {
					t.Errorf("failure %q, want %q in it", job.Failure.Message, test.want)
				}
				if len(x.restores) != 0 {
					t.Error("tasks were deployed")
				}
			})
		})
	}
}

// With AllowNonRestored, the job starts although the savepoint has state of an operator that was removed.
func TestAllowNonRestored(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		x.makeSavepoint(testJob("source*1", "old*1"), "mem://test/sp/s", 3, nil)
		m := c.newJob(func(cfg *Config) {
			configure(cfg)
			cfg.Job.Restore = graph.Restore{Path: "mem://test/sp/s", AllowNonRestored: true}
		}, "source*1", "sink*1")
		c.want(m, "RUNNING 2xRUNNING")
		x.wantRestores("s")
	})
}

// A second JobManager cannot claim the checkpoint folder of a running job.
func TestFolderInUse(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		_, configure := c.withCheckpoints(nil)
		first := c.newJob(configure, "source*1")
		c.want(first, "RUNNING 1xRUNNING")
		id := c.graph.ID
		m, err := New(Config{Job: c.graph, Service: c.net, Log: first.cfg.Log, Storage: first.cfg.Storage, Checkpointing: first.cfg.Checkpointing, ResourceManager: first.cfg.ResourceManager})
		if err != nil {
			t.Fatal(err)
		}
		c.masters = append(c.masters, m)
		if _, err := m.checkpoints.claim(t.Context(), newOwner("jm", ""), func([]int64) error { return nil }); core.KindOf(err) != core.Conflict || !strings.Contains(err.Error(), "another JobManager, jm (pid ") {
			t.Errorf("the second is told %v (job %s)", err, id)
		}
		_ = first.Cancel(t.Context())
		synctest.Wait()
		if _, err := m.checkpoints.claim(t.Context(), newOwner("jm", ""), func([]int64) error { return nil }); err != nil {
			t.Errorf("after the end of the first: %v", err)
		}
		// The owner file of a dead process is replaced.
		folder, err := m.cfg.Storage.Open(t.Context(), "mem://test/killed")
		if err != nil {
			t.Fatal(err)
		}
		o := newOwner("jm", "")
		o.PID = 1 << 30
		if err := errors.Join(o.mark(t.Context(), folder), newOwner("jm", "").mark(t.Context(), folder)); err != nil {
			t.Error(err)
		}
	})
}

// A temporary error in reading the owner file is not reported as a conflict.
func TestMarkCannotBeRead(t *testing.T) {
	broken := false
	store := storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{}, func(_ context.Context, op storage.Op, _ string, data []byte) ([]byte, error) {
		if broken && (op == storage.OpOpen || op == storage.OpRead) {
			return nil, errors.New("try later")
		}
		return data, nil
	})})
	folder, err := store.Open(t.Context(), testDir)
	if err != nil {
		t.Fatal(err)
	}
	o := newOwner("jm", "")
	if err := o.mark(t.Context(), folder); err != nil {
		t.Fatal(err)
	}
	broken = true
	if err := o.mark(t.Context(), folder); err == nil || core.KindOf(err) == core.Conflict {
		t.Errorf("while it cannot be read: %v", err)
	}
	broken = false
	if err := o.mark(t.Context(), folder); err != nil {
		t.Errorf("it is ours: %v", err)
	}
}

// A job that is canceled while its folder is still being prepared leaves nothing there.
func TestCanceledAtTheStart(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		x.store = storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{}, func(_ context.Context, op storage.Op, _ string, data []byte) ([]byte, error) {
			if op == storage.OpCommit {
				time.Sleep(time.Second)
			}
			return data, nil
		})})
		m := c.newJob(configure, "source*1")
		time.Sleep(time.Second / 2)
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := m.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		<-m.Done() // the folder is marked and released only after Wait has returned
		if got := x.jobFiles(); got != "" {
			t.Errorf("left in the folder of the job: %s", got)
		}
	})
}

// A task that needs a final checkpoint to commit gets one at once, without waiting for the interval.
func TestTaskWaitsForCheckpoint(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		x, configure := c.withCheckpoints(func(s *graph.Checkpointing) { s.Interval = time.Hour })
		m := c.newJob(configure, "source*1", "sink*1")
		sink := a.in(core.ExecutionRunning)
		i := slices.IndexFunc(sink, func(id core.ExecutionAttemptID) bool { return id.Vertex == c.vertexID(1) })
		a.report(core.ExecutionFinished, nil, sink[1-i])
		_, err := a.master().ReportCheckpoints(c.ctx, &pb.ReportCheckpointsRequest{ResourceId: "a", Reports: []*pb.CheckpointReport{{
			Attempt: attemptToProto(sink[i]), Outcome: &pb.CheckpointReport_Waits{Waits: true},
		}}})
		if err != nil {
			t.Fatal(err)
		}
		x.wantNotices("trigger 1", "completed 1")
		a.report(core.ExecutionFinished, nil, sink[i])
		c.want(m, "FINISHED 2xFINISHED")
		if s, err := m.Checkpoint(t.Context(), 1); err != nil || !s.Vertices[0].Tasks[0].Finished {
			t.Errorf("checkpoint %+v, %v", s, err)
		}
	})
}

// After a failover, splits that were assigned before the restored checkpoint stay with their reader. Splits that were
// assigned after it are assigned again.
func TestSplitsAndCheckpoints(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 1)
		_, configure := c.withCheckpoints(nil)
		m := c.newJob(configure, "source*1", "sink*1")
		request := &pb.SourceEvent{Event: &pb.SourceEvent_Request{Request: &pb.SplitRequest{}}}
		a.sourceEvent(0, &pb.SourceEvent{Event: &pb.SourceEvent_Discovered{Discovered: &pb.SplitsDiscovered{
			Splits: []*pb.Split{{Id: "s1"}, {Id: "s2"}, {Id: "s3"}}, Complete: true,
		}}})
		a.sourceEvent(0, request)
		time.Sleep(11 * time.Second)
		a.sourceEvent(0, request)
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		c.want(m, "RUNNING 2xRUNNING")
		for range 3 {
			a.sourceEvent(0, request)
		}
		want := []string{"0#0: s1", "0#0: s2", "0#1: s2", "0#1: s3", "0#1: no more"}
		if !slices.Equal(a.events, want) {
			t.Errorf("events %q, want %q", a.events, want)
		}
	})
}

// The successor of a suspended job restores from the latest checkpoint with another graph, and keeps the checkpoint
// IDs, requests and statistics. A trial whose tasks never run changes nothing.
func TestSuccession(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		a := c.addTM("a", 3)
		x, configure := c.withCheckpoints(nil)
		m := c.newJob(configure, "source*2", "sink*2")
		began := time.Now().UnixMilli()
		a.report(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom", Kind: core.UserCode.String()}, a.in(core.ExecutionRunning)[0])
		time.Sleep(2 * time.Second)
		c.want(m, "RUNNING 4xRUNNING")
		x.restores = nil
		c.savepoint(m, "t1", "savepoint")
		time.Sleep(15 * time.Second)
		if err := m.Suspend(t.Context()); err != nil {
			t.Fatal(err)
		}
		if a.ended != "" || a.frees > 0 {
			t.Error("a suspended job has given its slots back")
		}
		succeed := func(old *JobMaster, trial bool, p int) *JobMaster {
			if err := old.Close(); err != nil {
				t.Fatal(err)
			}
			job := *c.graph
			job.Vertices = slices.Clone(job.Vertices)
			for i := range job.Vertices {
				job.Vertices[i].Parallelism = p
			}
			next, err := old.Successor(&job, trial)
			if err != nil {
				t.Fatal(err)
			}
			c.set(func() { c.rm.declared = nil })
			c.masters = append(c.masters, next)
			if err := next.Start(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return next
		}
		latest := m.checkpoints.core.Latest().ID
		if got := x.jobFiles(); got != fmt.Sprintf("chk-%d", latest) {
			t.Errorf("files of the suspended job: %q", got)
		}
		// The cluster has too few slots, so the trial fails without touching the checkpoints.
		trial := succeed(m, true, 4)
		time.Sleep(6 * time.Minute)
		c.want(trial, "FAILED 6xCANCELED 2xFAILED")
		if err := trial.Settled(t.Context()); core.KindOf(err) != core.Conflict {
			t.Errorf("settled: %v", err)
		}
		last := succeed(trial, false, 3)
		c.want(last, "RUNNING 6xRUNNING")
		if err := last.Settled(t.Context()); err != nil {
			t.Error(err)
		}
		// Users see a single job, with its original start time and all its exceptions, including that of the trial.
		j, err := last.Snapshot(t.Context())
		if err != nil || j.Start != began || j.Restarts != 1 || len(j.Exceptions) != 2 || !strings.Contains(j.Exceptions[1].Message, "boom") {
			t.Errorf("the job began at %d, want %d; %d restarts; exceptions %+v, %v", j.Start, began, j.Restarts, j.Exceptions, err)
		}
		x.wantRestores(fmt.Sprintf("chk-%d", latest))
		x.wantNotices("trigger 1", "completed 1", "trigger 2", "completed 2", "trigger 3", "completed 3",
			"trigger 4", "completed 4") // checkpoint 4 was overdue, so it is taken at once
		time.Sleep(11 * time.Second)
		x.wantNotices("trigger 5", "completed 5")
		if o, err := last.CheckpointOperation(t.Context(), "t1"); err != nil || !o.Done || o.Checkpoint != 1 {
			t.Errorf("the request of the first: %+v, %v", o, err)
		}
		if s, err := last.Checkpoints(t.Context()); err != nil || s.Completed != 5 || s.Restored != 2 {
			t.Errorf("statistics %+v, %v", s, err)
		}
		if err := last.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.wantReleased(last, "CANCELED")
		if got := x.files(testDir); got != "" {
			t.Errorf("files %q are left", got)
		}
	})
}

// Cleanup keeps files that the job did not write, even inside checkpoint folders.
func TestForeignFilesStay(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, configure := c.withCheckpoints(nil)
		m := c.newJob(configure, "source*1")
		time.Sleep(11 * time.Second)
		folder, err := x.store.Open(t.Context(), testDir+"/"+c.graph.ID.String())
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"notes.txt", "chk-1/notes.txt", "chk-99/notes.txt"} {
			if err := folder.Put(t.Context(), name, []byte("mine")); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if err := m.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.wantReleased(m, "CANCELED")
		if got := x.jobFiles(); got != "chk-1 chk-99 notes.txt" {
			t.Errorf("files %q", got)
		}
		if got := x.files(folder.URL() + "/chk-1"); got != "notes.txt" {
			t.Errorf("files of a checkpoint that was deleted: %q", got)
		}
	})
}
