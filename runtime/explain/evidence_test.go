package explain

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
)

// In each case a symptom suggests a cause for which there is no evidence.
func TestNoCauseIsNamedWithoutEvidence(t *testing.T) {
	collects := func(f *Facts, millis float64) {
		each(saturate(f, 1), func(t *Subtask) { t.GC, t.GCMillis = 0.72, millis }, 1)
	}
	hangs := func(f *Facts) {
		f.CheckpointDirectory = "/checkpoints"
		f.Pending = &Checkpoint{ID: 3, Trigger: now - 70_000, Duration: 70_000, Interval: 1000, WaitsFor: "work"}
	}
	for name, c := range map[string]struct {
		change       func(*Facts)
		cause        Cause
		says, spares string
	}{
		"a function waits while the collector works": {func(f *Facts) {
			collects(f, 900)
			f.Samples = seen(true, mapper, "main.fetch:9", "time.Sleep:1")
		}, SlowLookup, "main.fetch", "garbage"},
		"the collector has most of very little CPU time": {
			func(f *Facts) { collects(f, 30) }, BusyVertex, "is busy", "garbage"},
		"a hot key allocates": {func(f *Facts) {
			collects(f, 900)
			f.Vertices[1].Subtasks[0].Busy, f.Vertices[1].Subtasks[0].RecordsIn = 0.1, 100
		}, HotKey, "subtask 1", "garbage"},
		"a long error": {func(f *Facts) {
			f.Status, f.Failure = core.JobFailed, "write "+strings.Repeat("/földer", 300)+": no space left on device"
		}, Ended, "no space left on device", strings.Repeat("/földer", 200)},
		"a link carries nothing": {func(f *Facts) {
			hangs(f)
			each(f, func(t *Subtask) { t.Busy, t.Held, t.Idle, t.RecordsOut = 0, 1, 0, 0 }, 0)
		}, CheckpointStuck, "network", "unaligned"},
		"a checkpoint waits while the publisher is stopped": {func(f *Facts) {
			hangs(f)
			f.Vertices[0].Operators[0].Subscription = &Subscription{Topic: "orders"}
		}, MissingPublisher, "its publisher is gone", "storage"},
		"a checkpoint waits for a frozen worker": {func(f *Facts) {
			hangs(f)
			f.Silences = []Silence{{TaskManager: "tm1", Worker: true, Since: now - 20_000}}
		}, Unresponsive, "worker process on TaskManager tm1 has not answered for 20s", "storage"},
		"a worker has only just frozen": {func(f *Facts) {
			saturate(f, 1).Vertices[1].Subtasks[0].Busy, f.Vertices[1].Subtasks[0].RecordsIn = 0.1, 100
			f.Silences = []Silence{{TaskManager: "tm1", Worker: true, Since: now - 5000}}
		}, Unknown, "tm1 has not answered for 5s", "keys"},
		"a sink waits for its broker at a checkpoint": {func(f *Facts) {
			saturate(f, 2).Samples = seen(true, task+"(*Task).snapshot:9",
				project+"internal/engine/operators.(*Resolved).Prepare:9",
				project+"internal/connector/kafka.(*transactions).Prepare:9", "runtime.selectgo:1")
		}, SlowSink, "in kafka.(*transactions).Prepare", "writing state"},
		"tasks have no metrics yet after a failure": {func(f *Facts) {
			f.Restarts, f.Failure, f.FailedAt = 1, "fenced", now-2000
			each(f, func(t *Subtask) { t.Measured, t.Started = 0, now-1000 }, 0)
		}, Starting, "failed 2s ago: fenced", "Nothing holds"},
		"a restart waits for a silent TaskManager": {func(f *Facts) {
			f.Status, f.Failure = core.JobRestarting, "timeout"
			f.Silences = []Silence{{TaskManager: "tm1", Since: now - 9000}, {TaskManager: "tm2", Since: now - 30_000}}
		}, Unresponsive, "TaskManager tm2 does not answer", "tm1"},
		"an error has its cause in the second line": {func(f *Facts) {
			f.Status, f.Failure = core.JobRestarting, "failed to connect:\n\tdb:5432: timeout\ngoroutine 1"
		}, Failures, "connect: db:5432: timeout", "goroutine"},
		"a sink opens again after a failure": {func(f *Facts) {
			f.Failure, f.FailedAt, f.Vertices[2].Subtasks[0].Starting = "status 429", now-9000, "INITIALIZING"
		}, Starting, "failed 9s ago: status 429", "Nothing holds"},
		"a source that keeps timing out completes checkpoints": {func(f *Facts) {
			f.Restarts, f.Failure, f.FailedAt, f.FailedBefore = 3, "timeout", now-19_000, now-50_000
			f.Checkpoint = &Checkpoint{ID: 9, Trigger: now - 1000}
			each(f, func(t *Subtask) { t.InputAt, t.RecordsIn = 0, 0 }, 0)
		}, Failures, "timeout", "No source"},
		"a checkpoint has just completed on a slow registry": {func(f *Facts) {
			f.Checkpoint = &Checkpoint{ID: 9, Trigger: now - 15_000, Duration: 15_000, Completing: 14_000}
		}, CheckpointIO, "disk of each JobManager", "Nothing holds"},
		"a part of a topic still arrives": {func(f *Facts) {
			f.Vertices[0].Operators[0].Subscription = &Subscription{Topic: "orders", Publisher: "shop"}
		}, MissingPublisher, "cannot read all", "has read nothing"},
		"nothing reaches one subtask": {func(f *Facts) {
			f.Vertices[1].Subtasks[1] = Subtask{Idle: 1, Silent: 20_000, Measured: now, OutWatermark: now - 20_000}
			each(f, func(t *Subtask) { t.InWatermark = now - 20_000 }, 2)
		}, WatermarkStalled, "network", "WatermarkStrategy"},
		"checkpoints fail after the job has recovered": {func(f *Facts) {
			f.Restarts, f.Failure, f.FailedAt, f.LastCompleted = 5, "input/output error", now-41_000, now-30_000
			f.Checkpoint = &Checkpoint{ID: 9, Trigger: now - 1000, Failed: "no mount"}
		}, CheckpointFailure, "no mount", "input/output"},
		"a source has failed twice": {func(f *Facts) {
			f.Restarts, f.Failure, f.FailedAt, f.FailedBefore = 2, "refused", now-1000, now-5000
		}, Failures, "refused", "No source"},
		"a source has read nothing since it failed": {func(f *Facts) {
			f.Restarts, f.Failure, f.FailedAt = 1, "refused", now-3000
			each(f, func(t *Subtask) { t.InputAt, t.RecordsIn = 0, 0 }, 0)
		}, NoInput, "after a failure 3s ago: refused", "Nothing holds"},
	} {
		t.Run(name, func(t *testing.T) {
			f := running()
			c.change(f)
			all := Findings(f)
			if all[0].Cause != c.cause || !strings.Contains(all[0].Sentence, c.says) {
				t.Errorf("got %+v, want %s with %q", all[0], c.cause, c.says)
			}
			for _, found := range all {
				if strings.Contains(found.Sentence, c.spares) {
					t.Errorf("%q has %q", found.Sentence, c.spares)
				}
			}
		})
	}
}
