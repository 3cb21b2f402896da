package explain

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
)

// each changes all subtasks of the given vertices.
func each(f *Facts, change func(t *Subtask), vertices ...int) {
	for _, i := range vertices {
		for k := range f.Vertices[i].Subtasks {
			change(&f.Vertices[i].Subtasks[k])
		}
	}
}

// A job whose tasks all have spare capacity is not healthy unless it makes progress.
func TestNoProgress(t *testing.T) {
	silence := func(t *Subtask) { t.RecordsIn, t.InputAt = 0, now-45_000 }
	dry := func(t *Subtask) { t.Written, t.OutputAt = 0, 0 }
	for name, c := range map[string]struct {
		change func(f *Facts)
		cause  Cause
		vertex int
		words  string
	}{
		"healthy": {func(f *Facts) { f.Checkpoint = &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 1000} }, None, -1,
			"it reads 2000 records/s, its sinks receive 2000 records/s, the watermark is at 2023-11-14 22:13:20 UTC, " +
				"checkpoint 7 completed 2s ago."},
		"a few late records": {func(f *Facts) { f.Vertices[1].Operators[0].Late = 3 }, None, -1, "skipped records so far: 3."},
		"late records": {func(f *Facts) {
			f.Vertices[1].Operators[0] = Operator{Name: "windows", In: 1638, Late: 1636, DropCause: "see MaxAhead"}
		}, LateRecords, 1, "windows has dropped 1636 of 1638 records as late; likely cause: see MaxAhead."},
		"late records behind a watermark in the future": {func(f *Facts) {
			f.Vertices[1].Operators[0].Late, f.Vertices[1].Subtasks[0].OutWatermark = 50_000, now+3_600_000
		}, LateRecords, 1, "start the corrected job from an earlier savepoint"},
		"late records after a long run": {func(f *Facts) {
			f.Vertices[1].Operators[0] = Operator{Name: "windows", In: 1e9, InRate: 100, Late: 900, LateRate: 90}
		}, LateRecords, 1, "dropped 900 of"},
		"skipped records": {func(f *Facts) { f.Vertices[0].Operators[0].Skipped = 50_000 }, SkippedRecords, 0, "after errors"},
		"a few dead letters": {func(f *Facts) { f.Vertices[1].Operators[0].DeadLetters = 3000 }, None, -1,
			"Dead letters so far: 3000."},
		"only dead letters": {func(f *Facts) { f.Vertices[1].Operators[0].DeadLetters = 100_000 }, DeadLetters, 1,
			"work has failed on 100000 of 100000 records"},
		"only dead letters after a long run": {func(f *Facts) {
			f.Vertices[1].Operators[0].DeadLetters, f.Vertices[1].Operators[0].DeadLetterRate = 3000, 2000
		}, DeadLetters, 1, "now fails on 100 % of its records"},
		"a model that has just failed": {func(f *Facts) {
			f.Vertices[1].Operators[0].ModelSilence, f.Vertices[1].Operators[0].FailingModelCalls = 500, 1
		}, None, -1, "Nothing holds"},
		"a model that keeps failing": {func(f *Facts) {
			f.Vertices[1].Operators[0].ModelSilence, f.Vertices[1].Operators[0].FailingModelCalls = 3000, 1
		}, UnreachableModel, 1, "work has had no answer from its model for 3s: calls fail"},
		"a model that hangs": {func(f *Facts) { f.Vertices[1].Operators[0].ModelSilence = 12_000 }, SlowModel, 1,
			"for 12s: its server is slow or hangs"},
		"a sink without checkpoints": {func(f *Facts) { f.Vertices[2].Operators[0].NeedsCheckpoints = true },
			CheckpointsOff, 2, "sink has received 100000 records, but has committed none"},
		"no commit since the last failure": {func(f *Facts) {
			f.Restarts, f.FailedAt, f.Checkpoint = 5, now-5000, &Checkpoint{ID: 7, Trigger: now - 6000, Duration: 100}
		}, Failures, -1, "restarts so far: 5"},
		"a failed checkpoint since the last failure": {func(f *Facts) {
			f.Restarts, f.FailedAt, f.Checkpoint = 5, now-5000, &Checkpoint{Trigger: now - 3000, Failed: "disk full"}
		}, Failures, -1, "restarts so far: 5"},
		"a commit since the last failure": {func(f *Facts) {
			f.Restarts, f.FailedAt, f.Checkpoint = 5, now-5000, &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 100}
		}, None, -1, "checkpoint 7 completed"},
		"a commit right after a series of failures": {func(f *Facts) {
			f.Failure, f.FailedAt, f.PreviousFailureAt = "input/output error", now-10_000, now-22_000
			f.Checkpoint = &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 1000}
		}, Starting, -1, "checkpoint 7 completed 2s ago. It last failed 10s ago: input/output error."},
		"dead letters right after a series of failures": {func(f *Facts) {
			f.Failure, f.FailedAt, f.PreviousFailureAt = "input/output error", now-10_000, now-22_000
			f.Checkpoint = &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 1000}
			f.Vertices[1].Operators[0].DeadLetters = 3000
		}, Starting, -1, "input/output error. Dead letters so far: 3000."},
		"a commit long after a series of failures": {func(f *Facts) {
			f.Failure, f.FailedAt, f.PreviousFailureAt = "input/output error", now-30_000, now-42_000
			f.Checkpoint = &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 1000}
		}, None, -1, "Nothing holds"},
		"only an idle checkpoint since a repeated failure": {func(f *Facts) {
			f.Restarts, f.FailedAt, f.Checkpoint = 5, now-5000, &Checkpoint{ID: 7, Trigger: now - 3000, Duration: 100}
			f.Unchanged, f.FailedBefore = true, now-46000
		}, Failures, -1, "restarts so far: 5"},
		"listings that keep failing": {func(f *Facts) { f.Vertices[0].Operators[0].FailingListings = 2 },
			UnreachableSource, 0, "has failed 2 times in a row to look for new input"},
		"no publisher": {func(f *Facts) {
			each(f, func(t *Subtask) { t.InputAt = 0 }, 0)
			f.Vertices[0].Operators[0].Subscription = &Subscription{Topic: "orders"}
		}, MissingPublisher, 0, `nothing from topic "orders" since the job last started 1m0s ago: no job publishes it`},
		"a publisher that is gone": {func(f *Facts) {
			each(f, silence, 0)
			f.Vertices[0].Operators[0].Subscription = &Subscription{Topic: "orders", Publisher: "shop", PublisherState: "FAILED"}
		}, MissingPublisher, 0, "for 45s: its publisher shop is gone (FAILED)"},
		"a full pipeline buffer": {func(f *Facts) {
			saturate(f, 2).Vertices[2].Operators[0].Publication = &Publication{Topic: "orders", Full: true, Subscriber: "billing"}
		}, PipelineBufferFull, 2, "is full (0.0 MB), so the job is paused: subscriber billing is disconnected"},
		"a publisher that waits for subscribers": {func(f *Facts) {
			f.Vertices[2].Operators[0].Publication = &Publication{Topic: "orders", Awaited: 2}
		}, MissingSubscriber, 2, "until 2 more"},
		"growing lag": {func(f *Facts) {
			f.Vertices[0].Operators[0].Pending, f.Vertices[0].Operators[0].PendingGrowth = 50_000, 500
		}, GrowingLag, 0, "50000 records behind"},
		"a short burst": {func(f *Facts) {
			f.Vertices[0].Operators[0].Pending, f.Vertices[0].Operators[0].PendingGrowth = 900, 90
		}, None, -1, ""},
		"failing checkpoints of a busy job": {func(f *Facts) {
			saturate(f, 1).Checkpoint, f.LastCompleted = &Checkpoint{Failed: "disk full", Slowest: Writer{Vertex: -1}}, now-40_000
		}, CheckpointFailure, -1, "none has completed for 40s"},
		"no checkpoints at all": {func(f *Facts) { f.Now, f.CheckpointEvery = now+5000, 1000 }, CheckpointStuck, -1, "No checkpoint has completed"},
		"a slot that cannot start": {func(f *Facts) {
			f.Status, f.Waiting = core.JobCreated, "slots: needs 1, has 0, but TaskManager a cannot start a slot: address in use"
			f.SlotFailure = true
		}, SlotFailure, -1, "address in use"},
		"no input": {func(f *Facts) { each(f, silence, 0, 1, 2) }, NoInput, 0, "No source has read a record for 45s."},
		"backpressure without an origin": {func(f *Facts) {
			each(f, func(t *Subtask) { silence(t); t.Held = 1 }, 0, 1)
		}, Stalled, 1, "read no record for 45s"},
		"an empty subtask after the source": {func(f *Facts) {
			each(f, func(t *Subtask) { t.InWatermark, t.OutWatermark = NoWatermark, NoWatermark }, 0, 2)
			f.Vertices[1].Subtasks[1] = Subtask{Idle: 1, Silent: 20_000, Measured: now, OutWatermark: NoWatermark}
			each(f, func(t *Subtask) { t.InWatermark = NoWatermark }, 1)
		}, IdleSource, 1, "subtask 1 of work has had no record for 20s"},
		"an empty split beside a busy one": {func(f *Facts) {
			each(f, func(t *Subtask) { t.InWatermark = NoWatermark }, 1)
			f.Vertices[0].Subtasks[0].OutWatermark, f.Vertices[0].Subtasks[0].WatermarkAt = NoWatermark, 0
		}, WatermarkStalled, 0, "subtask 0 of source reads records but has not advanced its watermark for 1m0s"},
		"timestamps that stand still": {func(f *Facts) {
			each(f, func(t *Subtask) { t.WatermarkAt = now - 40_000 }, 0, 1, 2)
		}, WatermarkStalled, 0, "for 40s although records arrive"},
		"no output": {func(f *Facts) {
			each(f, dry, 2)
			f.Vertices[1].Operators[0].OutRate = 0
		}, NoOutput, 1, "work receives 2000 records/s and emits none. Its watermark is at"},
		"no metrics": {func(f *Facts) { f.Vertices[1].Subtasks[0].Measured = now - 50_000 }, Unknown, 1, "no metrics for 50s"},
	} {
		t.Run(name, func(t *testing.T) {
			f := running()
			c.change(f)
			got := Explain(f)
			if got.Cause != c.cause || got.Vertex != c.vertex || !strings.Contains(got.Sentence, c.words) {
				t.Errorf("got %+v, want %s at %d with %q", got, c.cause, c.vertex, c.words)
			}
			if got.Cause != None && got.Since == 0 {
				t.Errorf("no start time: %+v", got)
			}
		})
	}
}

func TestLagAccompaniesItsCause(t *testing.T) {
	f := saturate(running(), 1)
	f.Vertices[0].Operators[0].Pending, f.Vertices[0].Operators[0].PendingGrowth = 50_000, 500
	if all := Findings(f); len(all) != 2 || all[0].Cause != BusyVertex || all[1].Cause != GrowingLag {
		t.Errorf("%+v, want the bottleneck and then the lag", all)
	}
}
