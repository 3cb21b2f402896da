package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/sys/plural"
)

const (
	// stopped is how long a job may go without input before it is no longer called healthy.
	stopped = 10 * time.Second
	// overdue is that limit for watermarks and output. It is longer because they advance in bursts.
	overdue = 30 * time.Second
	// stale is the age from which metrics no longer count as evidence.
	stale = 30 * time.Second
)

// ago is the time since an instant in milliseconds since 1970.
func (f *Facts) ago(at int64) time.Duration {
	return (time.Duration(max(f.Now-at, 0)) * time.Millisecond).Round(time.Second)
}

// since formats the time since an event for a sentence. at is 0 if the event never happened.
func (f *Facts) since(at int64) string {
	if at == 0 {
		return fmt.Sprintf("since the job last started %s ago", f.ago(f.started()))
	}
	return "for " + f.ago(at).String()
}

// started is when the last subtask began to run.
func (f *Facts) started() int64 {
	at := f.Since
	for i := range f.Vertices {
		for _, t := range f.Vertices[i].Subtasks {
			at = max(at, t.Started)
		}
	}
	return at
}

func (f *Facts) orStart(at int64) int64 {
	if at == 0 {
		return f.started()
	}
	return at
}

// flow summarizes the input or the output of a job.
type flow struct {
	vertex int     // the first vertex that contributes; -1 if none does
	rate   float64 // records per second
	at     int64   // time of the latest record; 0 if there was none
}

// input summarizes the records that the running sources read.
func (f *Facts) input() flow {
	in := flow{vertex: -1}
	for i := range f.Vertices {
		for _, t := range f.Vertices[i].Subtasks {
			if len(f.Vertices[i].Inputs) == 0 && !t.Finished {
				in.add(i, t.RecordsIn, t.InputAt)
			}
		}
	}
	return in
}

// output summarizes the records that the sinks receive.
func (f *Facts) output() flow {
	out := flow{vertex: -1}
	for i := range f.Vertices {
		for _, t := range f.Vertices[i].Subtasks {
			if t.Writes {
				out.add(i, t.Written, t.OutputAt)
			}
		}
	}
	return out
}

func (w *flow) add(vertex int, rate float64, at int64) {
	if w.vertex < 0 {
		w.vertex = vertex
	}
	w.rate, w.at = w.rate+rate, max(w.at, at)
}

// stoppedFor reports whether a flow has never had a record, or has had none for d.
func (f *Facts) stoppedFor(w flow, d time.Duration) bool {
	return w.vertex >= 0 && (w.at == 0 || f.ago(w.at) >= d)
}

// progress checks metrics, input, watermark, output and checkpoints, and reports the first that does not advance. Each
// branch of the job is checked separately, so that a healthy branch does not hide a stalled one.
func progress(f *Facts) (Finding, bool) {
	branches := f.branches()
	for _, check := range []func(*Facts) (Finding, bool){
		unmeasured, outlasting, noInput, noWatermark, heldWatermark, noOutput, noCheckpoint,
	} {
		for _, branch := range branches {
			if found, ok := check(branch); ok {
				if len(branches) > 1 && found.Vertex >= 0 {
					found.Sentence = "In the branch of " + f.Vertices[found.Vertex].Name + ": " + found.Sentence
				}
				return found, true
			}
		}
	}
	return Finding{}, false
}

// branches returns the facts of each set of connected vertices. The other vertices keep their index, and are empty.
func (f *Facts) branches() (branches []*Facts) {
	first := make([]int, len(f.Vertices)) // for each vertex, the lowest vertex index in its branch
	for i, v := range f.Vertices {
		first[i] = i
		for _, in := range v.Inputs {
			kept, merged := min(first[i], first[in]), max(first[i], first[in])
			for k := range first[:i+1] {
				if first[k] == merged {
					first[k] = kept
				}
			}
		}
	}
	for _, root := range slices.Compact(slices.Sorted(slices.Values(first))) {
		branch := *f
		branch.Vertices = make([]Vertex, len(f.Vertices))
		for i, v := range f.Vertices {
			if first[i] == root {
				branch.Vertices[i] = v
			}
		}
		branches = append(branches, &branch)
	}
	return branches
}

func unmeasured(f *Facts) (Finding, bool) {
	for i := range f.Vertices {
		for k, t := range f.Vertices[i].Subtasks {
			if t.Finished || t.Measured > 0 && f.ago(t.Measured) < stale {
				continue
			}
			found := Finding{Cause: Unknown, Vertex: i, Subtask: k, Metric: "reportTime", Value: float64(t.Measured),
				Since: max(t.Measured, t.Started)}
			if f.ago(found.Since) < stopped {
				found.Cause = Starting
			}
			found.Sentence = fmt.Sprintf("It is unknown whether the job makes progress: subtask %d of %s has reported no "+
				"metrics %s.", k, f.Vertices[i].Name, f.since(t.Measured))
			if f.ago(f.FailedAt) < time.Minute {
				found.Sentence += lastFailure(f)
			}
			return found, true
		}
	}
	return Finding{}, false
}

func noInput(f *Facts) (Finding, bool) {
	in := f.input()
	if !f.stoppedFor(in, stopped) {
		return Finding{}, false
	}
	found := Finding{Cause: NoInput, Vertex: in.vertex, Subtask: -1, Metric: "numRecordsInPerSecond", Since: f.orStart(in.at)}
	// Backpressure originates at the backpressured vertex that is furthest downstream.
	for i, v := range slices.Backward(f.Vertices) {
		if k := slices.IndexFunc(v.Subtasks, func(t Subtask) bool { return t.Held >= saturated }); k >= 0 {
			found.Cause, found.Vertex, found.Subtask = Stalled, i, k
			found.Metric, found.Value = "backPressuredTimeMsPerSecond", 1000*v.Subtasks[k].Held
			found.Sentence = fmt.Sprintf("The job has read no record %s: subtask %d of %s is backpressured, although no "+
				"vertex downstream is busy. The cause is unknown; check its sinks.", f.since(in.at), k, v.Name)
			return found, true
		}
	}
	found.Sentence = fmt.Sprintf("No source has read a record %s.", f.since(in.at))
	if in.at == 0 && f.Failure != "" && f.ago(f.FailedAt) < time.Minute {
		found.Sentence += fmt.Sprintf(" It restarted after a failure %s ago: %s.",
			f.ago(f.FailedAt), firstLine(f.Failure))
	}
	if slices.ContainsFunc(f.Vertices, Vertex.timed) {
		found.Sentence += " Watermarks advance only with records, so open windows and timers do not fire."
	}
	return found, true
}

// timed reports whether a running subtask has emitted a watermark.
func (v Vertex) timed() bool {
	return slices.ContainsFunc(v.Subtasks, func(t Subtask) bool { return !t.Finished && t.OutWatermark != NoWatermark })
}

// watermark returns the highest watermark that a running subtask has emitted, and when one last advanced.
func (v Vertex) watermark() (watermark, at int64) {
	watermark = NoWatermark
	for _, t := range v.Subtasks {
		if !t.Finished {
			watermark, at = max(watermark, t.OutWatermark), max(at, t.WatermarkAt)
		}
	}
	return watermark, at
}

func noWatermark(f *Facts) (Finding, bool) {
	for i, v := range f.Vertices {
		w, at := v.watermark()
		reads := slices.ContainsFunc(v.Subtasks, func(t Subtask) bool { return t.RecordsIn > 0 })
		if w == NoWatermark || w == maxWatermark || !reads || f.ago(f.orStart(at)) < overdue {
			continue
		}
		why := strings.Replace(f.holding(f.origin(f.slowest(i))), " of "+v.Name+" ", " ", 1) // It is named below.
		switch {
		case w > f.Now+time.Minute.Milliseconds():
			why = "it is in the future, so one timestamp was probably wrong (see WatermarkStrategy.MaxAhead)"
		case v.usualPause(f.ago(f.started()), f.ago(f.orStart(at))):
			continue
		}
		return Finding{Cause: WatermarkStalled, Vertex: i, Subtask: -1, Metric: "currentOutputWatermark", Value: float64(w),
			Since: f.orStart(at), Sentence: fmt.Sprintf("The watermark of %s has stayed at %s %s although records arrive, "+
				"so windows and timers do not fire: %s.", v.Name, clock(w), f.since(at), why)}, true
	}
	return Finding{}, false
}

func noOutput(f *Facts) (Finding, bool) {
	out := f.output()
	if !f.stoppedFor(out, overdue) {
		return Finding{}, false
	}
	found := Finding{Cause: NoOutput, Vertex: out.vertex, Subtask: -1, Metric: "numRecordsSend", Since: f.orStart(out.at)}
	found.Sentence = fmt.Sprintf("The job reads records, but no sink has received one %s", f.since(out.at))
	for i, v := range f.Vertices {
		for _, op := range v.Operators {
			if op.InRate == 0 || op.OutRate > 0 {
				continue
			}
			found.Vertex, found.Metric = i, "numRecordsOutPerSecond"
			found.Sentence += fmt.Sprintf(": %s receives %s and emits none", op.Name, perSecond(op.InRate))
			if w, _ := v.watermark(); w == NoWatermark {
				found.Sentence += ", and it has no watermark"
			} else if w != maxWatermark {
				found.Sentence += ". Its watermark is at " + clock(w) + "; a window fires when the watermark passes its end"
			}
			found.Sentence += "."
			return found, true
		}
	}
	found.Sentence += "."
	return found, true
}

func (f *Facts) lastCheckpoint() int64 {
	if c := f.Checkpoint; c != nil {
		return max(c.Trigger+c.Duration, f.LastCompleted)
	}
	return 0
}

// overdueCheckpoint reports whether the job has committed nothing for far longer than its checkpoint interval.
func (f *Facts) overdueCheckpoint() bool {
	limit := time.Duration(3*f.CheckpointEvery)*time.Millisecond + maxStuck
	return f.CheckpointEvery > 0 && f.ago(max(f.lastCheckpoint(), f.started())) >= limit
}

// noCheckpoint reports overdue checkpoints when none is known to have failed or to be stuck.
func noCheckpoint(f *Facts) (Finding, bool) {
	if !f.overdueCheckpoint() {
		return Finding{}, false
	}
	last := f.lastCheckpoint()
	return Finding{Cause: CheckpointStuck, Vertex: -1, Subtask: -1, Metric: "lastCheckpointCompletedTimestamp",
		Value: float64(last), Since: f.orStart(last), Sentence: fmt.Sprintf(
			"No checkpoint has completed %s, so exactly-once sinks commit nothing. The cause is unknown.", f.since(last))}, true
}

// withRecovery does not call a job healthy right after a series of failures. Its results may still be late, which the
// metrics do not show if its sources report no lag.
func withRecovery(f *Facts, all []Finding) []Finding {
	series := f.PreviousFailureAt > 0 && f.FailedAt-f.PreviousFailureAt < time.Minute.Milliseconds()
	if all[0].Cause != None || !series || f.ago(f.FailedAt) >= overdue {
		return all
	}
	return []Finding{{Cause: Starting, Vertex: -1, Subtask: -1, Metric: "numRestarts", Value: float64(f.Restarts),
		Since: f.started(), Sentence: "The job runs again after repeated failures, and may still be catching up: " +
			evidenceOfProgress(f) + "." + lastFailure(f) + lagAndDrops(f)}}
}

func evidenceOfProgress(f *Facts) string {
	evidence := []string{"its sources have finished"}
	flowing := func(w flow, rate, last string) string {
		if w.rate > 0 {
			return rate + perSecond(w.rate)
		}
		return fmt.Sprintf("%s a record %s ago", last, f.ago(w.at))
	}
	if in := f.input(); in.vertex >= 0 {
		evidence[0] = flowing(in, "it reads ", "it read")
	}
	if out := f.output(); out.vertex >= 0 {
		evidence = append(evidence, flowing(out, "its sinks receive ", "a sink received"))
	}
	for _, v := range slices.Backward(f.Vertices) {
		if w, _ := v.watermark(); w != NoWatermark && w != maxWatermark {
			evidence = append(evidence, "the watermark is at "+clock(w))
			break
		}
	}
	if c := f.Checkpoint; c != nil {
		evidence = append(evidence, fmt.Sprintf("checkpoint %d completed %s ago", c.ID, f.ago(c.Trigger+c.Duration)))
	}
	if f.Unchanged {
		evidence = append(evidence, "nothing has changed since")
	}
	return strings.Join(evidence, ", ")
}

// healthy returns the finding for a healthy job, which lists the evidence of progress.
func healthy(f *Facts) Finding {
	return Finding{Cause: None, Vertex: -1, Subtask: -1,
		Sentence: "Nothing holds the job back: " + evidenceOfProgress(f) + "." + lagAndDrops(f)}
}

// lagAndDrops returns the sentences that count the records which a job is behind or has left out, if there are any.
func lagAndDrops(f *Facts) string {
	var sentence string
	var dropped, letters, behind float64
	for _, v := range f.Vertices {
		for _, op := range v.Operators {
			letters += op.DeadLetters
			dropped += op.Late + op.Skipped
			if op.Pending > 0 && op.Pending >= backlog.Seconds()*op.InRate {
				behind += op.Pending
			}
		}
	}
	if behind > 0 {
		sentence += fmt.Sprintf(" It is %s behind, and that lag does not grow.", records(behind))
	}
	if dropped > 0 {
		sentence += fmt.Sprintf(" Late or skipped records so far: %.0f.", dropped)
	}
	if letters > 0 {
		sentence += fmt.Sprintf(" Dead letters so far: %.0f.", letters)
	}
	return sentence
}

func records(n float64) string { return plural.Of(int(n), "record") }

func perSecond(rate float64) string {
	if rate < 10 {
		return fmt.Sprintf("%.1f records/s", rate)
	}
	return fmt.Sprintf("%.0f records/s", rate)
}
