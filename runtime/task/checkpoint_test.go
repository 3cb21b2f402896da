package task_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/runtime/state/pebble"
	"github.com/flink-go/flink-go/runtime/task"
)

const testTimeout = 2 * time.Minute

// tallying builds a job whose result shows whether a record was lost or counted twice.
func tallying(t testing.TB, sources, counters, n int, pace func(int) bool) (*plan, *totals) {
	p, total := newPlan(t), newTotals()
	p.storage = newMemoryStorage()
	p.vertex("numbers", sources, numbersNode(t, n, pace))
	p.vertex("tally", counters, tallyNode(total))
	p.edge("numbers", "tally", graph.Hash, operator.Partition[item](byTally), 0)
	return p, total
}

// sometimes makes a source wait now and then.
func sometimes(int) bool { return rand.IntN(2000) > 0 }

// runToTheEnd takes checkpoints until the job has ended.
func (p *plan) runToTheEnd(r *run, co *coordinator) {
	p.t.Helper()
	for !r.ended() {
		if b, ok := co.checkpoint(operator.Checkpoint, testTimeout); ok {
			p.from = b.ID
		}
	}
	r.finish()
}

// killSometimes kills the given number of attempts at random moments, then runs one more to completion.
func (p *plan) killSometimes(workers, attempts int) {
	p.t.Helper()
	for ; ; p.attempt++ {
		c := newCluster(p.t, p.job.ID, workers)
		r, co := p.deployWithCheckpoints(c, nil)
		if p.attempt == attempts {
			p.runToTheEnd(r, co)
			return
		}
		r.awaitRunning()
		for range rand.IntN(4) {
			if b, ok := co.checkpoint(operator.Checkpoint, testTimeout); ok {
				p.from = b.ID
			}
		}
		switch b := co.trigger(operator.Checkpoint); rand.IntN(3) {
		case 0: // The checkpoint is left pending.
		case 1:
			if co.await(b, testTimeout) {
				p.from = b.ID // It completed, but the tasks are not notified.
			}
		default:
			co.end(b, false)
		}
		for _, tk := range r.tasks {
			tk.Cancel(nil)
		}
		r.wait()
		c.close()
	}
}

// A job that is killed repeatedly at random moments still counts every record exactly once.
func TestCountsAreExactAfterFailures(t *testing.T) {
	for _, workers := range []int{0, 2} {
		t.Run(fmt.Sprintf("%d workers", workers), func(t *testing.T) {
			const n, sources = 60_000, 3
			p, total := tallying(t, sources, 2, n, sometimes)
			p.segment = 1 << 10
			p.killSometimes(workers, 6)
			total.check(t, sources, n)
		})
	}
}

// Counts also stay exact with state on disk, whose checkpoints share files.
func TestCountsOnDiskAreExactAfterFailures(t *testing.T) {
	const n, sources = 60_000, 3
	p, total := tallying(t, sources, 2, n, sometimes)
	disk, err := pebble.Open(pebble.Config{Dir: t.TempDir(), Memory: 16 << 20, Subtasks: 2, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	p.openState = func(name string) (task.StateStore, error) { return disk.Store(name) }
	p.killSometimes(0, 5)
	total.check(t, sources, n)
	if err := disk.Close(); err != nil {
		t.Error(err)
	}
}

// Despite failures, a sink commits every record exactly once, including the last ones. This holds for a chained sink
// and for a sink in its own task.
func TestCommitsAreExactAfterFailures(t *testing.T) {
	for _, chained := range []bool{false, true} {
		t.Run(fmt.Sprintf("chained %v", chained), func(t *testing.T) {
			const n, sources = 20_000, 2
			p, l, done := newPlan(t), newLedger(), &sync.Map{}
			p.storage = newMemoryStorage()
			if chained {
				p.vertex("all", sources, numbersNode(t, n, sometimes), committerNode(l, done))
			} else {
				p.vertex("numbers", sources, numbersNode(t, n, sometimes))
				p.vertex("commit", 2, committerNode(l, done))
				p.edge("numbers", "commit", graph.Rebalance, nil, 0)
			}
			p.killSometimes(0, 6)
			l.check(t, sources, n)
		})
	}
}

// At the end of its input, a task with uncommitted data requests a checkpoint and becomes FINISHED only after the
// commit. A checkpoint that was triggered before the end is not enough.
func TestLastDataIsCommittedBeforeFinished(t *testing.T) {
	p, l := newPlan(t), newLedger()
	p.storage = newMemoryStorage()
	p.vertex("numbers", 1, numbersNode(t, 10, nil))
	p.vertex("commit", 1, committerNode(l, &sync.Map{}))
	p.edge("numbers", "commit", graph.Forward, nil, 0)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	eventually(t, func() bool { return co.waiting(r.tasks[1].Attempt()) })
	<-r.tasks[0].Done()                      // Otherwise the source could finish without acknowledging.
	r.tasks[1].CheckpointCompleted(0, false) // a notification from an earlier attempt
	b := co.trigger(operator.Checkpoint)
	if !co.await(b, testTimeout) {
		t.Fatalf("the last checkpoint failed: %+v", co.got[b.ID])
	}
	co.end(b, false)
	b = co.trigger(operator.Checkpoint)
	if !co.await(b, testTimeout) || r.ended() {
		t.Fatalf("ended %v before the commit: %+v", r.ended(), co.got[b.ID])
	}
	co.end(b, true)
	r.finish()
	l.check(t, 1, 10)
}

func (co *coordinator) waiting(a core.ExecutionAttemptID) bool {
	co.mu.Lock()
	defer co.mu.Unlock()
	return co.waits[a]
}

// A stop-with-savepoint covers every record that was read, and nothing is read after it. A job that is restored from it
// resumes at the same position.
func TestStopWithSavepointAndResume(t *testing.T) {
	for _, workers := range []int{0, 2} {
		t.Run(fmt.Sprintf("%d workers", workers), func(t *testing.T) {
			const n, sources = 30_000, 2
			var stopped atomic.Bool // Until this is set, the input does not end.
			p, total := tallying(t, sources, 3, n, func(i int) bool { return (i < n/2 || stopped.Load()) && sometimes(i) })
			c := newCluster(t, p.job.ID, workers)
			r, co := p.deployWithCheckpoints(c, nil)
			r.awaitRunning()
			b, ok := co.checkpoint(operator.Stop, testTimeout)
			if !ok {
				t.Fatalf("the savepoint failed: %+v", co.got[b.ID])
			}
			r.finish()
			c.close()
			if len(total.counts()) > 0 {
				t.Error("the input ended, though the job was to stop where it was")
			}
			stopped.Store(true)
			p.from, p.attempt = b.ID, 1
			r, co = p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil)
			p.runToTheEnd(r, co)
			total.check(t, sources, n)
		})
	}
}

// When a stop-with-savepoint fails, the job resumes without losing or repeating records, wherever the barrier was.
func TestJobResumesAfterFailedStop(t *testing.T) {
	const n, sources = 30_000, 2
	for _, workers := range []int{0, 2} {
		for _, everywhere := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d workers, halted everywhere %v", workers, everywhere), func(t *testing.T) {
				p, total := tallying(t, sources, 3, n, sometimes)
				r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil)
				r.awaitRunning()
				for range 3 {
					b := co.trigger(operator.Stop)
					if everywhere {
						co.await(b, testTimeout)
					}
					co.end(b, false)
				}
				p.runToTheEnd(r, co)
				total.check(t, sources, n)
			})
		}
	}
}

// If the abort notification of a stop-with-savepoint is lost, tasks infer the failure from the next checkpoint.
func TestFailedStopIsDetectedWithoutNotification(t *testing.T) {
	const n = 10_000
	var heard atomic.Bool // Until this is set, the input does not end.
	p, total := tallying(t, 1, 2, n, func(i int) bool { return i < n/2 || heard.Load() })
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	r.awaitRunning()
	co.await(co.trigger(operator.Stop), testTimeout)
	if b := co.trigger(operator.Checkpoint); !co.await(b, testTimeout) {
		t.Fatalf("the next checkpoint failed: %+v", co.got[b.ID])
	}
	heard.Store(true)
	r.finish()
	total.check(t, 1, n)
}

// A job can be stopped with a savepoint while a sink accepts no records, for example because it waits for subscribers.
func TestStopWhileASinkIsFull(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	full := sinkNode(func(*operator.Context, *item, int64) {}, nil)
	open := full.New
	full.New = func(ctx *operator.Context, outs []any) (operator.Instance, error) {
		ctx.Task.(operator.Throttled).Throttle(func() bool { return true })
		return open(ctx, outs)
	}
	p.vertex("numbers", 1, numbersNode(t, 1<<40, sometimes), full)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	r.awaitRunning()
	b := co.trigger(operator.Stop)
	if !co.await(b, testTimeout) {
		t.Fatalf("the savepoint failed: %+v", co.got[b.ID])
	}
	co.end(b, true)
	r.finish()
}

// Draining emits the final watermark before the barrier. If the savepoint then fails, the tasks must restart, because
// all further records would be late.
func TestDrainEmitsFinalWatermarkBeforeBarrier(t *testing.T) {
	for _, complete := range []bool{true, false} {
		p := newPlan(t)
		p.storage = newMemoryStorage()
		var drained atomic.Int32
		p.vertex("numbers", 1, numbersNode(t, 1<<40, sometimes))
		p.vertex("marks", 2, sinkNode(func(*operator.Context, *item, int64) {
			if drained.Load() == 2 {
				panic("a record after the end of event time")
			}
		}, func(_ *operator.Context, ts int64) {
			if ts == operator.MaxWatermark {
				drained.Add(1)
			}
		}))
		p.edge("numbers", "marks", graph.Rebalance, nil, 0)
		r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
		r.awaitRunning()
		b := co.trigger(operator.Drain)
		if !co.await(b, testTimeout) || drained.Load() != 2 {
			t.Fatalf("%d sinks have seen the end of event time: %+v", drained.Load(), co.got[b.ID])
		}
		co.end(b, complete)
		got := r.wait()
		if complete && got[core.ExecutionFinished] != 3 || !complete && got[core.ExecutionFailed] != 3 {
			t.Errorf("complete %v: ended as %v", complete, got)
		}
		if !complete && !strings.Contains(r.cause().Error(), "event time had ended") {
			t.Errorf("cause %v", r.cause())
		}
	}
}

// Checkpoints continue after some subtasks have finished, and a restored job runs only the unfinished ones.
func TestFinishedTasksDoNotRunAgain(t *testing.T) {
	const n = 5000
	p, total := newPlan(t), newTotals()
	p.storage = newMemoryStorage()
	var hold, opened atomic.Bool
	hold.Store(true)
	p.vertex("short", 1, numbersNode(t, n, func(int) bool { opened.Store(true); return true }))
	p.vertex("map", 1, mapNode(t, "copy", func(v *item) item { return *v }))
	p.vertex("long", 1, numbersNode(t, n, func(i int) bool { return i < n/2 || !hold.Load() }))
	p.vertex("tally", 2, tallyNode(total))
	p.edge("short", "map", graph.Forward, nil, 0)
	p.edge("map", "tally", graph.Hash, operator.Partition[item](byTally), 0)
	p.edge("long", "tally", graph.Hash, operator.Partition[item](byTally), 0)
	for ; p.attempt < 3; p.attempt++ {
		opened.Store(false)
		c := newCluster(t, p.job.ID, 2)
		r, co := p.deployWithCheckpoints(c, nil)
		<-r.tasks[0].Done()
		<-r.tasks[1].Done()
		b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
		if !ok {
			t.Fatalf("attempt %d: no checkpoint with finished tasks: %+v", p.attempt, co.got[b.ID])
		}
		if opened.Load() != (p.attempt == 0) {
			t.Errorf("attempt %d: the finished source ran: %v", p.attempt, opened.Load())
		}
		p.from = b.ID
		if p.attempt < 2 {
			for _, tk := range r.tasks {
				tk.Cancel(nil)
			}
			r.wait()
			c.close()
			continue
		}
		hold.Store(false)
		r.finish()
	}
	total.check(t, 2, n)
}

// A checkpoint that is aborted during its upload is not reported and does not block the task.
func TestAbortEndsTheUpload(t *testing.T) {
	p, total := tallying(t, 1, 1, 5000, sometimes)
	p.storage.hold = make(chan struct{})
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	r.awaitRunning()
	b := co.trigger(operator.Checkpoint)
	co.end(b, false)
	r.finish()
	total.check(t, 1, 5000)
	if len(co.got[b.ID]) > 0 {
		t.Errorf("reports after the abort: %+v", co.got[b.ID])
	}
}

// Stalled storage delays a checkpoint but not the job, and an abort during the stall cancels the snapshot.
func TestSlowStorageDoesNotStopTheJob(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	var stop atomic.Bool
	var seen pauses
	p.vertex("numbers", 1, endlessNode(t, &stop))
	p.vertex("tally", 1, watchedTallyNode(newTotals(), 50_000, &seen))
	p.edge("numbers", "tally", graph.Forward, nil, 0)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	goOn := func() {
		t.Helper()
		from := seen.records.Load()
		eventually(t, func() bool { return seen.records.Load() > from+200_000 })
	}
	goOn()
	p.storage.full.Store(true)
	b := co.trigger(operator.Checkpoint)
	goOn()
	co.end(b, false)
	b = co.trigger(operator.Checkpoint)
	goOn()
	if ok, all := co.outcome(b); all {
		t.Fatalf("the checkpoint has ended (%v) without room", ok)
	}
	p.storage.full.Store(false)
	if !co.await(b, testTimeout) {
		t.Fatalf("failed: %+v", co.got[b.ID])
	}
	co.end(b, true)
	stop.Store(true)
	r.finish()
}

// A task that ends during an upload leaves no goroutine running and reports nothing.
func TestEndDuringTheUpload(t *testing.T) {
	p, _ := tallying(t, 1, 1, 1<<40, sometimes)
	p.storage.hold = make(chan struct{})
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	r.awaitRunning()
	b := co.trigger(operator.Checkpoint)
	time.AfterFunc(5*time.Millisecond, func() {
		for _, tk := range r.tasks {
			tk.Cancel(nil)
		}
	})
	if got := r.wait(); got[core.ExecutionCanceled] != 2 || len(co.got[b.ID]) > 0 {
		t.Errorf("ended as %v with %+v", got, co.got[b.ID])
	}
}

// A failing snapshot declines the checkpoint but does not fail the task.
func TestSnapshotFails(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	var held atomic.Bool
	held.Store(true)
	p.vertex("all", 1, numbersNode(t, 10, func(i int) bool { return i < 5 || !held.Load() }), &graph.StreamNode{
		Kind: graph.Sink, Name: "broken",
		New: func(*operator.Context, []any) (operator.Instance, error) {
			return operator.Instance{Inputs: []any{brokenSink{}}, Lifecycle: brokenSink{}}, nil
		},
	})
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
	if ok {
		t.Fatal("the checkpoint is complete")
	}
	err := co.got[b.ID][r.tasks[0].Attempt()].Declined
	if !strings.Contains(err.Error(), `operator "broken": create "x": the state is gone`) {
		t.Errorf("declined with %v", err)
	}
	if kind := core.KindOf(err); kind != core.Unavailable { // NotFound would mean that the task does not exist.
		t.Errorf("declined as %v", kind)
	}
	held.Store(false)
	r.finish()
}

type brokenSink struct{}

func (brokenSink) Record(*item, int64) {}
func (brokenSink) Watermark(int64)     {}
func (brokenSink) Idle()               {}
func (brokenSink) End()                {}
func (brokenSink) Open() error         { return nil }
func (brokenSink) Close() error        { return nil }

func (brokenSink) Snapshot(snapshot.Writer, *operator.Barrier) error {
	return core.E("create", core.NotFound, `"x"`, errors.New("the state is gone"))
}

// A task restores the watermark of its inputs, so records that were late stay late.
func TestWatermarkIsRestored(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	var first atomic.Int64
	var late atomic.Int32
	var hold atomic.Bool
	hold.Store(true)
	p.vertex("numbers", 1, markedNode(t, &hold))
	p.vertex("marks", 2, sinkNode(func(_ *operator.Context, v *item, ts int64) {}, func(ctx *operator.Context, ts int64) {
		if ctx.Subtask == 0 {
			first.CompareAndSwap(0, ts)
		}
		if ts == 1000 {
			late.Add(1)
		}
	}))
	p.edge("numbers", "marks", graph.Broadcast, nil, 0)
	c := newCluster(t, p.job.ID, 0)
	r, co := p.deployWithCheckpoints(c, nil)
	eventually(t, func() bool { return late.Load() == 2 })
	b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
	if !ok {
		t.Fatalf("no checkpoint: %+v", co.got[b.ID])
	}
	for _, tk := range r.tasks {
		tk.Cancel(nil)
	}
	r.wait()
	first.Store(0)
	hold.Store(false)
	p.from, p.attempt = b.ID, 1
	r, _ = p.deployWithCheckpoints(c, nil)
	r.finish()
	if first.Load() != 1000 {
		t.Errorf("event time began with %d", first.Load())
	}
}

// The combined watermark of all inputs is restored too. It can be ahead of an input that was idle.
func TestCombinedWatermarkIsRestored(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	var hold atomic.Bool
	hold.Store(true)
	var joint fixedJoint
	p.vertex("numbers", 1, markedNode(t, &hold))
	sink := sinkNode(func(*operator.Context, *item, int64) {}, nil)
	create := sink.New
	sink.New = func(ctx *operator.Context, outs []any) (operator.Instance, error) {
		in, err := create(ctx, outs)
		in.Joint = &joint
		return in, err
	}
	p.vertex("sink", 1, sink)
	p.edge("numbers", "sink", graph.Rebalance, nil, 0)
	c := newCluster(t, p.job.ID, 0)
	r, co := p.deployWithCheckpoints(c, nil)
	b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
	if !ok {
		t.Fatalf("no checkpoint: %+v", co.got[b.ID])
	}
	for _, tk := range r.tasks {
		tk.Cancel(nil)
	}
	r.wait()
	hold.Store(false)
	p.from, p.attempt = b.ID, 1
	r, _ = p.deployWithCheckpoints(c, nil)
	r.finish()
	if joint.resumed != joint.EventTime() {
		t.Errorf("event time began with %d, want %d", joint.resumed, joint.EventTime())
	}
}

// fixedJoint is a combined watermark that is ahead of every input.
type fixedJoint struct{ resumed int64 }

func (*fixedJoint) EventTime() int64         { return 5000 }
func (j *fixedJoint) Resume(eventTime int64) { j.resumed = eventTime }

// markedNode is a source that emits one record and watermark 1000. After a restore it emits nothing.
func markedNode(t testing.TB, hold *atomic.Bool) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Source, Name: "marked", Outputs: []operator.Type{typeOf[item](t)},
		New: func(ctx *operator.Context, outs []any) (operator.Instance, error) {
			return operator.Instance{Source: &marked{ctx: ctx, out: outs[0].(operator.Node[item]), hold: hold}}, nil
		},
	}
}

type marked struct {
	ctx  *operator.Context
	out  operator.Node[item]
	hold *atomic.Bool
	said bool
}

func (s *marked) Poll(int) operator.Next {
	if s.ctx.Restored == nil && !s.said {
		s.said = true
		s.out.Record(&item{}, 1000)
		s.out.Watermark(1000)
	}
	if s.hold.Load() {
		return operator.Next{State: operator.NextAt, At: s.ctx.Task.Now().Add(time.Millisecond)}
	}
	return operator.Next{State: operator.NextEnd}
}

func (s *marked) HandleEvent([]byte) error { return nil }

// Restoring state that the program no longer declares fails with the names of the operator and the state, unless
// non-restored state is allowed.
func TestUndeclaredStateFailsRestoreUnlessAllowed(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		p, _ := tallying(t, 1, 1, 10, nil)
		m := &snapshot.Memory{Groups: core.KeyGroupRange{To: p.job.Vertices[0].MaxParallelism}}
		section := m.Section(snapshot.Section{Operator: p.job.Vertices[0].Operators[0].ID, Kind: snapshot.Union, Name: "offsets of old"})
		m.Block(section, 0, []byte("x"))
		p.storage.add(7, p.job.Vertices[0].ID, m)
		p.from, p.allowNonRestored = 7, allowed
		r, _ := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
		if allowed {
			r.finish()
			continue
		}
		<-r.tasks[0].Done()
		r.tasks[1].Cancel(nil)
		r.wait()
		if err := r.cause(); err == nil || !strings.Contains(err.Error(), `operator "numbers", checkpoint 7`) || !strings.Contains(err.Error(), `"offsets of old"`) ||
			core.KindOf(err) != core.Invalid {
			t.Errorf("cause %v", err)
		}
	}
}

// A restore fails if a finished operator is now chained to an unfinished one, since running it again would repeat its
// output.
func TestChainingFinishedAndUnfinishedOperatorsFailsRestore(t *testing.T) {
	p := newPlan(t)
	p.storage = newMemoryStorage()
	p.vertex("all", 1, numbersNode(t, 10, nil), mapNode(t, "copy", func(v *item) item { return *v }), sinkNode(func(*operator.Context, *item, int64) {
		t.Error("a record of a source that had finished")
	}, nil))
	ops := p.job.Vertices[0].Operators
	ended, going := core.HashVertexID("ended"), core.HashVertexID("going")
	p.storage.add(1, ended, &snapshot.Memory{Finished: true})
	p.storage.add(1, going, &snapshot.Memory{})
	p.was = map[core.OperatorID]core.VertexID{ops[0].ID: ended, ops[2].ID: going}
	p.from = 1
	r, _ := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	r.wait()
	if err := r.cause(); err == nil || !strings.Contains(err.Error(), `operator "numbers" had finished, and operator "sink" had not`) {
		t.Errorf("cause %v", err)
	}
}

// AT_LEAST_ONCE loses no records, although it does not block channels during alignment.
func TestAtLeastOnceLosesNothing(t *testing.T) {
	const n, sources = 30_000, 3
	p, total := tallying(t, sources, 2, n, sometimes)
	p.atLeastOnce = true
	p.killSometimes(0, 3)
	counts := total.counts()
	for k := range uint64(tallyKeys) {
		if counts[k] < sources*n/tallyKeys {
			t.Errorf("key %d was counted %d times", k, counts[k])
		}
	}
}

// With AT_LEAST_ONCE, a task can read a producer from its barrier to its end before the checkpoint is aligned. That
// producer repeats those records after a restore, so the task must still accept records then.
func TestAtLeastOnceRestoresAProducerThatEndedAfterItsBarrier(t *testing.T) {
	const n = 3000
	for _, workers := range []int{0, 2} {
		t.Run(fmt.Sprintf("%d workers", workers), func(t *testing.T) {
			p, total := newPlan(t), newTotals()
			p.storage, p.atLeastOnce = newMemoryStorage(), true
			var ended, released atomic.Int32
			for rank, name := range []string{"first", "second"} {
				pace := func(i int) bool { return i < n/2 || int(released.Load()) > rank }
				p.vertex(name, 1, numbersNode(t, n, pace), holderNode(t, &ended))
			}
			p.vertex("tally", 1, tallyNode(total))
			p.edge("first", "tally", graph.Hash, operator.Partition[item](byTally), 0)
			p.edge("second", "tally", graph.Hash, operator.Partition[item](byTally), 0)
			c := newCluster(t, p.job.ID, workers)
			r, co := p.deployWithCheckpoints(c, nil)
			r.awaitRunning()

			// The trigger reaches the first source before its end, and the second source after its end.
			b := &operator.Barrier{ID: 1, At: time.Now().UnixMilli(), Kind: operator.Checkpoint}
			r.tasks[0].TriggerCheckpoint(b)
			eventually(t, func() bool { return len(p.storage.of(b.ID, r.tasks[0].Attempt().Vertex)) > 0 })
			for _, source := range r.tasks[:2] {
				released.Add(1)
				eventually(t, func() bool { return co.waiting(source.Attempt()) })
			}
			r.tasks[1].TriggerCheckpoint(b)
			if !co.await(b, testTimeout) {
				t.Fatalf("failed: %+v", co.got[b.ID])
			}
			for _, tk := range r.tasks {
				tk.Cancel(nil)
			}
			r.wait()
			c.close()

			p.from, p.attempt = b.ID, 1
			p.runToTheEnd(p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil))
			counts := total.counts()
			for k := range uint64(tallyKeys) {
				if counts[k] < 2*n/tallyKeys {
					t.Errorf("key %d was counted %d times", k, counts[k])
				}
			}
		})
	}
}

func (r *run) ended() bool {
	for _, tk := range r.tasks {
		select {
		case <-tk.Done():
		default:
			return false
		}
	}
	return true
}

// holder forwards records. After the end of its input it stays uncommitted until a later checkpoint completes.
type holder struct {
	ctx    *operator.Context
	out    operator.Node[item]
	ended  *atomic.Int32
	over   bool
	latest int64 // the latest checkpoint taken after the end of input
	done   bool
}

func holderNode(t testing.TB, ended *atomic.Int32) *graph.StreamNode {
	return &graph.StreamNode{
		Name: "holder", Outputs: []operator.Type{typeOf[item](t)},
		New: func(ctx *operator.Context, outs []any) (operator.Instance, error) {
			h := &holder{ctx: ctx, out: outs[0].(operator.Node[item]), ended: ended}
			return operator.Instance{Inputs: []any{h}, Lifecycle: h}, nil
		},
	}
}

func (h *holder) Open() error              { return nil }
func (h *holder) Close() error             { return nil }
func (h *holder) Record(v *item, ts int64) { h.out.Record(v, ts) }
func (h *holder) Watermark(ts int64)       { h.out.Watermark(ts) }
func (h *holder) Idle()                    { h.out.Idle() }

func (h *holder) End() {
	h.over = true
	h.ended.Add(1)
	// This timer must never fire, because operators may not emit after End.
	h.ctx.Task.At(h.ctx.Task.Now(), func() { h.out.Record(&item{Seq: 1}, 0) })
	h.out.End()
}

func (h *holder) Snapshot(_ snapshot.Writer, b *operator.Barrier) error {
	if h.over {
		h.latest = b.ID
	}
	return nil
}

func (h *holder) CheckpointCompleted(id int64) error {
	h.done = h.done || h.latest > 0 && id >= h.latest
	return nil
}

func (h *holder) Uncommitted() bool { return h.over && !h.done }

// A task that waits for the final checkpoint sends that barrier after the end of its output. Running consumers gain
// nothing from it, but consumers that also wait learn of the checkpoint this way. After a restore from such a
// checkpoint, operators do not see End a second time.
func TestBarriersAfterEndOfInput(t *testing.T) {
	const n = 3000
	for _, kind := range []operator.BarrierKind{operator.Checkpoint, operator.Stop} {
		for _, workers := range []int{0, 2} {
			t.Run(fmt.Sprintf("%s, %d workers", kind, workers), func(t *testing.T) {
				p, total := newPlan(t), newTotals()
				p.storage = newMemoryStorage()
				var ended atomic.Int32
				var hold atomic.Bool
				hold.Store(true)
				p.vertex("short", 1, numbersNode(t, n, nil), holderNode(t, &ended))
				p.vertex("middle", 1, holderNode(t, &ended))
				p.vertex("long", 1, numbersNode(t, n, func(i int) bool { return i < n/2 || !hold.Load() }))
				p.vertex("tally", 2, tallyNode(total))
				p.edge("short", "middle", graph.Forward, nil, 0)
				p.edge("middle", "tally", graph.Hash, operator.Partition[item](byTally), 0)
				p.edge("long", "tally", graph.Hash, operator.Partition[item](byTally), 0)
				c := newCluster(t, p.job.ID, workers)
				r, co := p.deployWithCheckpoints(c, nil)
				eventually(t, func() bool { return co.waiting(r.tasks[0].Attempt()) && co.waiting(r.tasks[1].Attempt()) })
				b := co.trigger(kind)
				if !co.await(b, testTimeout) {
					t.Fatalf("failed: %+v", co.got[b.ID])
				}
				if kind.Stops() {
					co.end(b, true)
					r.finish()
				} else {
					for _, tk := range r.tasks {
						tk.Cancel(nil)
					}
					r.wait()
				}
				c.close()
				hold.Store(false)
				p.from, p.attempt = b.ID, 1
				r, co = p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil)
				p.runToTheEnd(r, co)
				total.check(t, 2, n)
				if ended.Load() != 2 {
					t.Errorf("the holders heard of the end %d times", ended.Load())
				}
			})
		}
	}
}

// A trigger that arrives while an operator yields at the end of input is not lost. Otherwise the job would stall until
// the checkpoint expires.
func TestTriggerDuringTheLastCall(t *testing.T) {
	p, l := newPlan(t), newLedger()
	p.storage = newMemoryStorage()
	called, answer := make(chan struct{}), make(chan struct{})
	p.vertex("source", 1, source(t, 1, genValue))
	p.vertex("caller", 1, callerNode(t, func(small) { close(called); <-answer }),
		mapNode(t, "map", func(v *small) item { return item{Seq: int(v.Value)} }), committerNode(l, &sync.Map{}))
	p.edge("source", "caller", graph.Rebalance, nil, 0)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	<-called
	for !co.ended()[r.tasks[0].Attempt()] {
		pause(time.Millisecond)
	}
	b := co.trigger(operator.Checkpoint)
	time.AfterFunc(20*time.Millisecond, func() { close(answer) })
	if !co.await(b, testTimeout) {
		t.Fatalf("failed: %+v", co.got[b.ID])
	}
	co.end(b, true)
	r.finish()
	if n := l.committed[item{}]; n != 1 {
		t.Errorf("committed %d times", n)
	}
}
