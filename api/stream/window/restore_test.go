package window

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// attempt is the subtasks of an operator that counts clicks, which begin with a checkpoint if there is one.
type attempt struct {
	rig[click, Result[int64, int64]]
	contexts  []*operator.Context
	instances []operator.Instance
}

func newAttempt(t *testing.T, spec Spec, subtasks int, from []*snapshot.Memory) *attempt {
	t.Helper()
	return newAttemptWith(t, spec, subtasks, from, func(*operator.Context) {})
}

// newAttemptWith lets adapt change the context of each subtask.
func newAttemptWith(
	t *testing.T, spec Spec, subtasks int, from []*snapshot.Memory, adapt func(*operator.Context),
) *attempt {
	t.Helper()
	nodes := rigProgram(t, func(in *stream.Stream[click]) { stream.Discard(Counts(stream.KeyBy(in, clickKey), spec)) })
	a := &attempt{task: newRigTask(), out: &gather[Result[int64, int64]]{}, route: routeBy(clickKey, subtasks)}
	for i := range subtasks {
		ctx := &operator.Context{Operator: core.OperatorID{1}, Name: "it", Subtask: i, Parallelism: subtasks,
			MaxParallelism: core.DefaultMaxParallelism, Task: a.task, Log: slog.New(slog.DiscardHandler)}
		if adapt(ctx); from != nil {
			ctx.Restored = snapshot.Restore(1, ctx.Operator, from)
			ctx.KeyedState().Restore(ctx.Restored)
		}
		in, err := nodes[len(nodes)-1].New(ctx, []any{operator.Node[Result[int64, int64]](a.out)})
		if err != nil {
			t.Fatal(err)
		}
		if err := in.Lifecycle.Open(); err != nil {
			t.Fatal(err)
		}
		if from != nil {
			if err := ctx.Keyed().Load(); err != nil {
				t.Fatal(err)
			}
			if err := in.Lifecycle.(operator.Restorer).AfterRestore(); err != nil {
				t.Fatal(err)
			}
		}
		a.contexts, a.instances = append(a.contexts, ctx), append(a.instances, in)
		a.ins = append(a.ins, in.Inputs[0].(operator.Node[click]))
	}
	return a
}

// checkpoint ends the attempt and returns what the next one begins with.
func (a *attempt) checkpoint(t *testing.T) (all []*snapshot.Memory) {
	t.Helper()
	for i, ctx := range a.contexts {
		m := &snapshot.Memory{Subtask: i, Groups: core.KeyGroupsOf(i, ctx.MaxParallelism, ctx.Parallelism)}
		capture, err := ctx.Keyed().Snapshot(ctx.Operator, m, true)
		if err != nil {
			t.Fatal(err)
		}
		for !capture.Advance(1) {
		}
		if err := a.instances[i].Lifecycle.(operator.Snapshotter).Snapshot(m, &operator.Barrier{ID: 1}); err != nil {
			t.Fatal(err)
		}
		if err := m.Finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := a.instances[i].Lifecycle.Close(); err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
	return all
}

// keyOf returns a key that belongs to a subtask.
func (a *attempt) keyOf(subtask int) int64 {
	for k := int64(0); ; k++ {
		if a.route(&click{Key: k}) == subtask {
			return k
		}
	}
}

// TestProcessingTimeGoesOn: nothing is late in processing time, also when the clock of the next attempt's machine is
// behind.
func TestProcessingTimeGoesOn(t *testing.T) {
	spec := Tumbling(ms(10)).ProcessingTime()
	first := newAttempt(t, spec, 1, nil)
	first.task.pass(time.UnixMilli(5003))
	first.send(click{Key: 1}, stream.NoTimestamp)
	first.task.pass(time.UnixMilli(5010))
	wantText(t, first.out.take(), "[5000,5010)=1 @5009")

	next := newAttempt(t, spec, 1, first.checkpoint(t))
	next.task.pass(time.UnixMilli(2000))
	next.send(click{Key: 1}, stream.NoTimestamp)
	next.task.pass(time.UnixMilli(5020))
	wantText(t, next.out.take(), "[5010,5020)=1 @5019")
	if next.dropped() != 0 {
		t.Errorf("%d records were late", next.dropped())
	}
}

// TestWindowsGoOnAfterADrain: event time had ended before the savepoint, and what comes next is not late.
func TestWindowsGoOnAfterADrain(t *testing.T) {
	for _, spec := range []Spec{Tumbling(ms(10)), Sliding(ms(10), ms(5)), Tumbling(ms(10)).ProcessingTime()} {
		first := newAttempt(t, spec, 1, nil)
		first.send(click{Key: 1}, 5)
		first.watermark(operator.MaxWatermark)
		next := newAttempt(t, spec, 1, first.checkpoint(t))
		next.send(click{Key: 1}, 25)
		next.watermark(100)
		next.task.pass(time.UnixMilli(100))
		if got := next.out.take(); len(got) == 0 || next.dropped() != 0 {
			t.Errorf("%v: results %v, %d records were late", spec, got, next.dropped())
		}
	}
}

// TestLateRecordsFireAgainAfterARescale: of two subtasks one was ahead. The windows that it had fired do not fire again
// for its keys, unless a record comes for them.
func TestLateRecordsFireAgainAfterARescale(t *testing.T) {
	spec := Tumbling(ms(10)).Lateness(time.Second)
	two := newAttempt(t, spec, 2, nil)
	ahead, behind := two.keyOf(0), two.keyOf(1)
	for _, k := range []int64{ahead, behind} {
		two.send(click{Key: k}, 5)
		two.send(click{Key: k}, 45)
	}
	two.ins[0].Watermark(100)
	two.ins[1].Watermark(20)
	wantText(t, two.out.take(), "[0,10)=1 @9 [0,10)=1 @9 [40,50)=1 @49")

	one := newAttempt(t, spec, 1, two.checkpoint(t))
	one.send(click{Key: ahead}, 6)
	wantText(t, one.out.take(), "[0,10)=2 @9")
	one.send(click{Key: ahead}, 46)
	wantText(t, one.out.take(), "[40,50)=2 @49")
	one.send(click{Key: behind}, 46)
	wantText(t, one.out.take(), "")
	one.watermark(100)
	wantText(t, one.out.take(), "[40,50)=2 @49")
}

// A window that had expired in the subtask that was ahead never fires again, so a record for it is late.
func TestRecordsForExpiredWindowsAreLateAfterARescale(t *testing.T) {
	two := newAttempt(t, Tumbling(ms(10)), 2, nil)
	two.ins[0].Watermark(100)
	two.ins[1].Watermark(20)
	one := newAttempt(t, Tumbling(ms(10)), 1, two.checkpoint(t))
	one.send(click{Key: two.keyOf(0)}, 45)
	one.send(click{Key: two.keyOf(1)}, 45)
	one.end()
	wantText(t, one.out.take(), "[40,50)=1 @49")
	if one.dropped() != 1 {
		t.Errorf("%d records were late, want 1", one.dropped())
	}
}

// TestStoresDoNotGrowWithRescales: subtasks hold the same slices in different stores, time and again.
func TestStoresDoNotGrowWithRescales(t *testing.T) {
	spec := Tumbling(ms(10))
	var saved []*snapshot.Memory
	for at := int64(0); at < 1000; at += 100 {
		two := newAttempt(t, spec, 2, saved)
		a, b := two.keyOf(0), two.keyOf(1)
		two.send(click{Key: a}, at)
		two.send(click{Key: a}, at+10)
		two.send(click{Key: b}, at+10)
		two.send(click{Key: b}, at)
		one := newAttempt(t, spec, 1, two.checkpoint(t))
		one.watermark(at + 90)
		wantText(t, one.out.take(), fmt.Sprintf("[%d,%d)=1 @%d [%[1]d,%d)=1 @%d [%d,%d)=1 @%d [%[4]d,%d)=1 @%d", at, at+10, at+9, at+10, at+20, at+19))
		if n := len(one.contexts[0].Keyed().States()); n > 4 {
			t.Fatalf("%d stores after %d rescales, for two slices", n, at/100+1)
		}
		saved = one.checkpoint(t)
	}
}
