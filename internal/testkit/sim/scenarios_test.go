package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/worker"
)

// newScenario is a run without any fault but those that a test adds: two sources of 30 records each, counted by key and committed.
func newScenario(jobs ...exactPhase) *exact {
	x := &exact{seed: 1, rng: rand.New(rand.NewPCG(1, 6)), shape: "plain", bounded: true, jobs: jobs}
	x.ledger = &exactLedger{keys: 3, partitions: []int{30, 30}, second: 2}
	for i := range x.jobs {
		p := &x.jobs[i]
		p.parallelism, p.timeout, p.concurrent, p.keep, p.unaligned = max(p.parallelism, 2), time.Minute, 1, 1, -1
		p.interval = max(p.interval, 20*time.Millisecond)
	}
	x.disk = NewDisk(1, DiskPlan{Slowest: 1})
	x.plan = Plan{TaskManagers: 2, Slots: 1, Jobs: 1, Program: &Program{Script: x.script, Disk: x.disk, Settings: map[string]string{
		"execution.checkpointing.data-inline-threshold": "0",
	}}}
	return x
}

// crashes runs what scenario makes again and again, and ends a process each time so much further: when it is at the step for the first time,
// for the second if stride is 1, until a run has no more of them. It returns how often a process came there, and in how many runs files were deleted
// while the job was restored.
func crashes(t *testing.T, who string, at Step, stride int, scenario func(t *testing.T) *exact) (times, overlapped int) {
	t.Helper()
	for n := 1; !t.Failed(); n = nextCrash(n, stride) {
		crash := Crash{who, at, n}
		r := judge(t, 1, false, fmt.Sprintf("%s crashes, %q for the %dth time", who, at, n), func(t *testing.T) *exact {
			x := scenario(t)
			x.plan.Crash = &crash
			return x
		})
		if r.Overlapped {
			overlapped++
		}
		if !r.Crashed {
			break
		}
		times = n
	}
	return times, overlapped
}

// nextCrash returns the time after the nth at which a process crashes. The short form takes growing strides, so that
// a few runs reach the end of a job. Its times are among every fifth, which the long form adds to those of its stride.
func nextCrash(n, stride int) int {
	return prereq.Size(3*n+3, n+min(stride-(n-1)%stride, 5-(n-1)%5))
}

func onOneProcessor(t *testing.T) {
	procs := runtime.GOMAXPROCS(1) // goroutines then run in nearly the same order each time
	t.Cleanup(func() { runtime.GOMAXPROCS(procs) })
}

// Wherever a process crashes during a checkpoint, the job goes on from the newest that is complete, and all that are there are whole.
func TestCrashAtEveryCheckpointStep(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, step := range []Step{Trigger, Barrier, SyncPart, Upload, Acknowledge, Metadata, Fsync, Rename, Pointer, Subsume, Notify, Delete} {
		t.Run(string(step), func(t *testing.T) {
			// Tasks survive the JobManager; what it has stored shows when all are gone.
			for _, who := range []string{"JobManager", "TaskManager", "worker", "all"} {
				times, _ := crashes(t, who, step, 1, func(*testing.T) *exact { return newScenario(exactPhase{}) })
				if times == 0 && !t.Failed() {
					t.Errorf("no process came to %q", step)
				}
				t.Logf("%s: %d times", who, times)
			}
		})
	}
}

// What checkpoints do not need any more is deleted while a job is restored, and by a JobManager that has not begun it. Checkpoints
// share files.
func TestCleanupDuringRestoreKeepsNeededFiles(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, who := range []string{"JobManager", "worker"} {
		var shared atomic.Int64
		times, overlapped := crashes(t, who, Delete, 5, func(t *testing.T) *exact {
			x := newScenario(exactPhase{interval: 50 * time.Millisecond})
			x.ledger.partitions, x.ledger.keys, x.ledger.ballast = []int{200, 200}, 50, 5000
			x.pebble = true
			x.plan.Program.OpenStateDisk = func(c worker.StateDiskConfig) (worker.StateDisk, error) {
				c.Subtasks = 1000 // that share the memory: none has enough for its state
				return openPebble(c)
			}
			x.plan.Program.Settings["state.backend.pebble.localdir"] = t.TempDir()
			x.disk.Meets = func(op storage.Op, name string) error {
				switch op {
				case storage.OpDelete:
					if strings.HasPrefix(name, storage.SharedDir+"/") {
						shared.Add(1)
					}
					time.Sleep(50 * time.Millisecond)
				case storage.OpOpen, storage.OpRead:
					time.Sleep(20 * time.Millisecond)
				default:
				}
				return nil
			}
			return x
		})
		if t.Failed() {
			return
		}
		t.Logf("%s: %d times, deletion and restore at once in %d, %d shared files deleted", who, times, overlapped, shared.Load())
		if shared.Load() == 0 || who == "worker" && overlapped == 0 {
			t.Error("no shared files were deleted, or nothing while the job was restored")
		}
	}
}

// A process crashes while a job is restored from a savepoint. It starts from the savepoint again, never empty.
func TestCrashDuringRestoreKeepsTheSavepoint(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, who := range []string{"JobManager", "TaskManager", "worker"} {
		times, _ := crashes(t, who, Restore, 1, func(*testing.T) *exact {
			return newScenario(exactPhase{ending: "stop", after: 30 * time.Millisecond}, exactPhase{})
		})
		if times == 0 && !t.Failed() {
			t.Error("no job was restored")
		}
		t.Logf("%s: %d times", who, times)
	}
}

// The JobManager dies in each phase of a stop with a savepoint. Either the job has stopped and the next one goes on from there, or it
// runs on; the answer tells which.
func TestJobManagerDiesInEachPhaseOfAStop(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, step := range []Step{Request, Trigger, Barrier, SyncPart, Upload, Acknowledge, Metadata, Fsync, Rename, Pointer, Subsume, Notify, End} {
		t.Run(string(step), func(t *testing.T) {
			times, _ := crashes(t, "JobManager", step, 1, func(*testing.T) *exact {
				return newScenario(exactPhase{interval: time.Hour, ending: "stop", after: 30 * time.Millisecond}, exactPhase{})
			})
			if times == 0 && !t.Failed() {
				t.Errorf("the stop did not come to %q", step)
			}
			t.Logf("%d times", times)
		})
	}
}

// The disk needs 200 ms to make a file durable, and for a while it cannot. Records go on meanwhile, checkpoints fail, and no file
// counts that was synced again.
func TestSlowOrFailingSyncAffectsOnlyCheckpoints(t *testing.T) {
	var mu sync.Mutex
	failed := map[string]bool{}
	var x *exact
	judge(t, 1, false, "slow and broken sync", func(*testing.T) *exact {
		x = newScenario(exactPhase{})
		x.ledger.partitions = []int{1000, 1000}
		began := time.Now()
		x.disk.Meets = func(op storage.Op, name string) error {
			if op != storage.OpCommit {
				return nil
			}
			time.Sleep(200 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			if failed[name] && name != checkpoint.MetadataName {
				t.Errorf("%s is synced again", name)
			}
			if at := time.Since(began); at > 500*time.Millisecond && at < time.Second {
				failed[name] = true
				return syscall.EIO
			}
			return nil
		}
		return x
	})
	if len(failed) == 0 {
		t.Error("no sync has failed")
	}
	if x.ledger.gap > 50*time.Millisecond {
		t.Errorf("no record was processed for %s", x.ledger.gap)
	}
}

// A commit that fails is tried again, by the next attempt in the end, and the job has not finished before it has succeeded.
func TestFailedCommitIsRetried(t *testing.T) {
	for _, refusals := range []int{5, 15} {
		judge(t, 1, false, fmt.Sprintf("%d commits fail", refusals), func(*testing.T) *exact {
			x := newScenario(exactPhase{})
			x.ledger.refusals = refusals
			x.plan.Program.Script = func(ctx context.Context, c *Client) error {
				err := x.script(ctx, c)
				if err == nil && x.ledger.refusals > 0 {
					err = fmt.Errorf("%d commits have not been tried", x.ledger.refusals)
				}
				return errors.Join(err, x.ledger.check(false, false))
			}
			return x
		})
	}
}

// A job commits, and never hears that it has. The next one, with another id and parallelism, goes on from its checkpoint and commits
// the same transactions, which are known by their ids.
func TestRestoredTransactionsAreNotCommittedTwice(t *testing.T) {
	var x *exact
	judge(t, 1, false, "answers to commits are lost", func(*testing.T) *exact {
		x = newScenario(exactPhase{ending: "cancel", after: 50 * time.Millisecond}, exactPhase{parallelism: 3})
		x.plan.Slots = 2
		x.ledger.unheard = true
		return x
	})
	if x.ledger.again == 0 {
		t.Error("the second job has committed nothing of the first")
	}
}
