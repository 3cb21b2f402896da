package explain

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
)

const now = 1_700_000_000_000

// running returns a healthy job of three vertices (source, work and sink) with two subtasks each.
func running() *Facts {
	f := &Facts{Now: now, Status: core.JobRunning, Since: now - 60_000}
	for i, name := range []string{"source", "work", "sink"} {
		v := Vertex{Name: name, Hash: i == 1}
		if i > 0 {
			v.Inputs = []int{i - 1}
		}
		for range 2 {
			v.Subtasks = append(v.Subtasks, Subtask{Busy: 0.1, Idle: 0.9, Since: now - 5000, RecordsIn: 1000, RecordsOut: 1000, BuffersOut: 10,
				InWatermark: now, OutWatermark: now, Started: now - 60_000, Measured: now,
				InputAt: now, WatermarkAt: now, Writes: i == 2, Written: 1000, OutputAt: now})
		}
		v.Operators = []Operator{{Name: name, In: 100_000, InRate: 2000, OutRate: 2000}}
		f.Vertices = append(f.Vertices, v)
	}
	return f
}

// saturate makes a vertex the bottleneck: it is fully busy, and all upstream vertices are backpressured.
func saturate(f *Facts, vertex int) *Facts {
	for i := range vertex + 1 {
		for k := range f.Vertices[i].Subtasks {
			t := &f.Vertices[i].Subtasks[k]
			t.Busy, t.Held, t.Idle = 0.2, 0.8, 0
			if i == vertex {
				t.Busy, t.Held = 1, 0
			}
		}
	}
	return f
}

const (
	task   = "github.com/flink-go/flink-go/runtime/task."
	mapper = "github.com/flink-go/flink-go/api/stream.(*mapOperator[...]).Record:38"
	flat   = "github.com/flink-go/flink-go/api/stream.(*flatMapOperator[...]).Record:126"
	output = "github.com/flink-go/flink-go/api/stream.(*sinkOperator[...]).Record:69"
)

func seen(waiting bool, stack ...string) []Sample {
	return []Sample{{Waiting: waiting, Micros: 900_000, Stack: append([]string{task + "(*Task).run:250", task + "(*Task).loop:40"}, stack...)},
		{Waiting: true, Micros: 9_000_000, Stack: []string{task + "(*Task).run:250", task + "(*Task).idle:200", "runtime.gopark:1"}},
		{Waiting: true, Micros: 9_000_000, Stack: []string{"main.background:1", "runtime.gopark:1"}}}
}

// Each cause is attributed to the vertex where it originates, not to the vertices that it slows down.
func TestExplain(t *testing.T) {
	for name, c := range map[string]struct {
		facts  func() *Facts
		cause  Cause
		vertex int
		words  string
	}{
		"nothing": {running, None, -1, "Nothing holds the job back"},
		"a function": {func() *Facts {
			f := saturate(running(), 1)
			f.Samples = seen(false, flat, "main.split:7", "github.com/flink-go/flink-go/api/stream.(*emitter[...]).send:147", mapper, "main.slow:9", "crypto/sha256.Sum256:1")
			return f
		}, SlowFunction, 1, "main.slow takes 100 %"},
		"a function that waits": {func() *Facts {
			f := saturate(running(), 1)
			f.Samples = seen(true, mapper, "main.(*lookup).Map:9", "net.(*conn).Read:170", "runtime.gopark:1")
			return f
		}, SlowLookup, 1, "main.(*lookup).Map spends 100 % of the time waiting (net.(*conn).Read)"},
		"asynchronous calls": {func() *Facts {
			f := saturate(running(), 1)
			f.Samples = seen(true, "github.com/flink-go/flink-go/api/stream.(*asyncOperator[...]).take:121", task+"(*Task).yield:217", "runtime.gopark:1")
			return f
		}, SlowLookup, 1, "asynchronous calls"},
		"a lock": {func() *Facts {
			f := saturate(running(), 1)
			f.Samples = seen(true, mapper, "main.count:9", "sync.(*Mutex).Lock:45", "internal/sync.(*Mutex).lockSlow:90", "runtime.gopark:1")
			return f
		}, LockContention, 1, "main.count spends 100 % of its time waiting for a lock"},
		"a sink": {func() *Facts {
			f := saturate(running(), 2)
			f.Samples = seen(true, output, "example.com/shop/db.(*Table).Insert:9", "runtime.gopark:1")
			return f
		}, SlowSink, 2, "in db.(*Table).Insert"},
		"a hot key": {func() *Facts {
			f := saturate(running(), 1)
			f.Vertices[1].Subtasks[0].Busy, f.Vertices[1].Subtasks[0].RecordsIn = 0.1, 100
			f.Samples = seen(false, mapper, "main.slow:9")
			return f
		}, HotKey, 1, "subtask 1 gets 10 times the records"},
		"the collector": {func() *Facts {
			f := saturate(running(), 1)
			f.Vertices[1].Subtasks[0].GC, f.Vertices[1].Subtasks[0].GCMillis = 0.6, 900
			f.Samples = seen(false, mapper, "main.hoard:9", "runtime.mallocgc:1", "runtime.gcAssistAlloc:1")
			return f
		}, GarbageCollection, 1, "for what main.hoard allocates"},
		"buffers": {func() *Facts {
			f := saturate(running(), 0)
			f.Vertices[0].Subtasks[0].BuffersOut, f.Vertices[0].Subtasks[0].RecordsOut = 50_000, 50_000
			f.Samples = seen(false, "github.com/flink-go/flink-go/graph/operator.(*writer[...]).Record:170", "runtime.memmove:1")
			return f
		}, SmallBuffers, 0, "with 1.0 records each"},
		"buffers that are waited for": {func() *Facts {
			f := running()
			f.Vertices[0].Subtasks[1] = Subtask{Busy: 0.5, Held: 0.5, Since: now - 5000, BuffersOut: 50_000, RecordsOut: 50_000, OutWatermark: now}
			return f
		}, SmallBuffers, 0, "is backpressured 50 % of the time"},
		"state that is written": {func() *Facts {
			f := saturate(running(), 1)
			f.Samples = seen(false, task+"(*Task).capturing:321", "github.com/flink-go/flink-go/graph/snapshot.(*Section).Write:9")
			return f
		}, CheckpointIO, 1, "writing state for checkpoints"},
		"a checkpoint": {func() *Facts {
			f := running()
			f.Checkpoint = &Checkpoint{ID: 7, Duration: 9000, Interval: 10_000, Trigger: now - 9000, Slowest: Writer{Vertex: 1, Writing: 8500, Waiting: 10, Bytes: 5e6}}
			return f
		}, CheckpointIO, 1, "needed 8.5s to write 5.0 MB"},
		"a checkpoint that waits for barriers": {func() *Facts {
			f := running()
			f.Checkpoint = &Checkpoint{ID: 7, Duration: 9000, Interval: 10_000, Slowest: Writer{Vertex: 1, Writing: 10, Waiting: 8500}}
			return f
		}, None, -1, ""},
		"a first checkpoint that hangs": {func() *Facts {
			f := running()
			f.Pending = &Checkpoint{ID: 1, Trigger: now - 125_000, Duration: 125_000, Interval: 10_000, WaitsFor: "work (1/2)"}
			return f
		}, CheckpointStuck, -1, "Checkpoint 1 has been in progress for 2m5s, which delays the commits of sinks: it waits for work (1/2)."},
		"a checkpoint within its interval": {func() *Facts {
			f := running()
			f.Pending = &Checkpoint{ID: 1, Trigger: now - 15_000, Duration: 15_000, Interval: 20_000}
			return f
		}, None, -1, ""},
		"no checkpoint": {func() *Facts {
			f := running()
			f.Blocked = "3 complete checkpoints wait to be final"
			return f
		}, CheckpointStuck, -1, "No checkpoint begins"},
		"a silent split": {func() *Facts {
			f := running()
			f.Vertices[0].Subtasks[1] = Subtask{Idle: 1, Since: now - 20_000, Silent: 20_000, Measured: now,
				InWatermark: NoWatermark, OutWatermark: now - 20_000}
			for k := range f.Vertices[1].Subtasks {
				f.Vertices[1].Subtasks[k].InWatermark = now - 20_000
			}
			return f
		}, IdleSource, 0, "subtask 1 of source has had no record for 20s"},
		"a silent split that nobody waits for": {func() *Facts {
			f := running()
			f.Vertices[0].Subtasks[1] = Subtask{Idle: 1, Since: now - 90_000, Silent: 90_000, Measured: now, OutWatermark: now - 90_000}
			return f
		}, None, -1, ""},
		"slots": {func() *Facts {
			return &Facts{Now: now, Status: core.JobRunning, Waiting: "slots: needs 8, has 4, the cluster has 4 (0 free) on 2 TaskManagers"}
		}, MissingSlots, -1, "needs 8, has 4"},
		"a subtask that reads its state": {func() *Facts {
			f := running()
			f.Vertices[1].Subtasks[1].Starting = "INITIALIZING"
			return f
		}, Starting, 1, "1 of 6 subtasks do not run yet: subtask 1 of work is INITIALIZING."},
		"failures": {func() *Facts {
			f := running()
			f.Restarts, f.Failure, f.FailedAt = 5, "boom\nat main.go", now-1000
			return f
		}, Failures, -1, "because of: boom …"},
		"the end": {func() *Facts { return &Facts{Status: core.JobFailed, Failure: "boom"} }, Ended, -1, "has failed: boom"},
	} {
		t.Run(name, func(t *testing.T) {
			f := c.facts()
			got := Explain(f)
			if got.Cause != c.cause || got.Vertex != c.vertex || !strings.Contains(got.Sentence, c.words) {
				t.Errorf("got %+v, want %s at %d with %q", got, c.cause, c.vertex, c.words)
			}
			if got.Vertex >= 0 && (got.Metric == "" || got.Value == 0 || got.Since == 0) {
				t.Errorf("no proof: %+v", got)
			}
		})
	}
}

func TestSubtaskWithoutMetricsIsNotBlamedForTheWatermark(t *testing.T) {
	f := running()
	f.Vertices[0].Subtasks[1] = Subtask{Started: now - 20_000, InWatermark: NoWatermark, OutWatermark: NoWatermark}
	for k := range f.Vertices[1].Subtasks {
		f.Vertices[1].Subtasks[k].InWatermark = NoWatermark
	}
	found := Explain(f)
	if found.Cause != Unknown {
		t.Errorf("got %+v, want an unknown cause", found)
	}
}
