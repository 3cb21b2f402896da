package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/clip"
)

// Cause is why a job is slow, behind or not firing.
type Cause string

// The causes.
const (
	None              Cause = "none" // nothing holds the job back
	Ended             Cause = "ended"
	Starting          Cause = "starting"
	MissingSlots      Cause = "missing-slots"
	Failures          Cause = "failures"
	SlowFunction      Cause = "slow-function"
	SlowSink          Cause = "slow-sink"
	SlowLookup        Cause = "slow-lookup"
	HotKey            Cause = "hot-key"
	LockContention    Cause = "lock-contention"
	GarbageCollection Cause = "garbage-collection"
	SmallBuffers      Cause = "small-buffers"
	CheckpointIO      Cause = "checkpoint-io"
	CheckpointFailure Cause = "checkpoint-failure"
	CheckpointStuck   Cause = "checkpoint-stuck" // one is under way for long, or none begins
	IdleSource        Cause = "idle-source"
	BusySource        Cause = "busy-source"
	BusyVertex        Cause = "busy-vertex" // it is not known what with
)

// Finding is the answer, with its proof.
type Finding struct {
	Cause    Cause
	Sentence string
	Vertex   int // index, -1: it is about the whole job
	Subtask  int // -1: it is about all of the vertex
	Metric   string
	Value    float64
	Since    int64 // milliseconds since 1970, 0: not known
}

const (
	// A vertex whose busiest subtask works so much of its time holds others back if they wait, and limits the job if it is a source.
	busy, saturated = 0.6, 0.9
	held            = 0.1 // from here on waiting for those behind counts
	// A share of the profile that is reason enough.
	enough = 0.4
	// collecting is the share of the CPU time in garbage collection that is more than it should be.
	collecting = 0.35
	// A subtask that gets so many times the records of an average other one, while those have time left, has a hot key.
	skewed = 3
	// Buffers with so few records each, and so many of them a second, cost more than the records.
	fewRecords, manyBuffers = 4, 2000

	silent    = 5 * time.Second // of a source, after which it is what event time waits for
	longWrite = time.Second     // of a checkpoint
	// A checkpoint that is under way for longer than the interval is worth a word, within these bounds.
	leastStuck, mostStuck = 10 * time.Second, time.Minute
)

// Bottleneck returns the index of the vertex that holds the others back: one that is busy, while all behind it have time left. ok
// is false if there is none.
func Bottleneck(f *Facts) (vertex int, ok bool) {
	vertex = -1
	for i := range f.Vertices {
		if v := &f.Vertices[i]; len(v.Subtasks) > 0 && (vertex < 0 || v.busiest().Busy >= f.Vertices[vertex].busiest().Busy) {
			vertex = i
		}
	}
	if vertex < 0 || f.Status != core.JobRunning {
		return -1, false
	}
	most := f.Vertices[vertex].busiest().Busy
	return vertex, most >= saturated || most >= busy && f.waitsFor(vertex)
}

// waitsFor tells whether subtasks before a vertex wait for room.
func (f *Facts) waitsFor(vertex int) bool {
	return slices.ContainsFunc(f.Vertices[vertex].Inputs, func(i int) bool {
		return slices.ContainsFunc(f.Vertices[i].Subtasks, func(t Subtask) bool { return t.Held >= held })
	})
}

func (v *Vertex) busiest() *Subtask { return &v.Subtasks[v.busiestIndex()] }

func (v *Vertex) busiestIndex() int {
	best := 0
	for i := range v.Subtasks {
		if v.Subtasks[i].Busy > v.Subtasks[best].Busy {
			best = i
		}
	}
	return best
}

// Explain says why the job is slow, behind or not firing; the Cause is None if it is not.
func Explain(f *Facts) Finding {
	for _, why := range []func(*Facts) (Finding, bool){status, bottleneck, exchange, eventTime, stuck, checkpoint} {
		if found, ok := why(f); ok {
			return found
		}
	}
	return Finding{Cause: None, Vertex: -1, Subtask: -1, Sentence: "Nothing holds the job back: its tasks have time left, and event time is not held up."}
}

// status explains a job that does not run as a whole.
func status(f *Facts) (Finding, bool) {
	whole := Finding{Vertex: -1, Subtask: -1, Since: f.Since, Metric: "status"}
	switch {
	case f.Status.Terminal():
		whole.Cause, whole.Sentence = Ended, fmt.Sprintf("The job has ended: %s.", f.Status)
		if f.Status == core.JobFailed {
			whole.Sentence = fmt.Sprintf("The job has failed: %s.", firstLine(f.Failure))
		}
	case strings.HasPrefix(f.Waiting, "slots:"):
		whole.Cause, whole.Sentence = MissingSlots, fmt.Sprintf("The job waits for %s: start more TaskManagers, or lower its parallelism.", f.Waiting)
		whole.Metric = "taskSlotsAvailable"
	case f.Status == core.JobRestarting || f.Status == core.JobFailing || f.Restarts > 2 && f.Now-f.FailedAt < time.Minute.Milliseconds():
		whole.Cause, whole.Sentence = Failures, fmt.Sprintf("The job fails again and again, and has restarted %d times, because of: %s.", f.Restarts, firstLine(f.Failure))
		whole.Metric, whole.Value, whole.Since = "numRestarts", float64(f.Restarts), f.FailedAt
	case f.Status != core.JobRunning:
		whole.Cause, whole.Sentence = Starting, fmt.Sprintf("The job does not run yet: it is %s.", f.Status)
		if f.Waiting != "" {
			whole.Sentence = fmt.Sprintf("The job is %s and waits for %s.", f.Status, f.Waiting)
		}
	default:
		return starting(f)
	}
	return whole, true
}

// starting explains a job that has its slots while some of its subtasks read their state, or wait for others that do.
func starting(f *Facts) (Finding, bool) {
	found := Finding{Cause: Starting, Vertex: -1, Subtask: -1, Since: f.Since, Metric: "subtasks that do not run"}
	all, first := 0, ""
	for i := range f.Vertices {
		v := &f.Vertices[i]
		for k := range v.Subtasks {
			all++
			if state := v.Subtasks[k].Starting; state != "" {
				if found.Value++; found.Value == 1 {
					found.Vertex, found.Subtask = i, k
					first = fmt.Sprintf("subtask %d of %s is %s", k, v.Name, state)
				}
			}
		}
	}
	if found.Value == 0 {
		return Finding{}, false
	}
	found.Sentence = fmt.Sprintf("%.0f of %d subtasks do not run yet: %s", found.Value, all, first)
	if f.Waiting != "" {
		found.Sentence += ", and the job waits for " + f.Waiting
	}
	found.Sentence += "."
	return found, true
}

// firstLine returns the start of the first line of s.
func firstLine(s string) string {
	line, _, _ := strings.Cut(clip.Prefix(s, 300), "\n")
	if line != s {
		line += " …"
	}
	return line
}

// bottleneck explains why a vertex holds others back.
func bottleneck(f *Facts) (Finding, bool) {
	i, ok := Bottleneck(f)
	if !ok {
		return Finding{}, false
	}
	v := &f.Vertices[i]
	at := v.busiestIndex()
	t := &v.Subtasks[at]
	found := Finding{Cause: BusyVertex, Vertex: i, Subtask: -1, Metric: "busyTimeMsPerSecond", Value: 1000 * t.Busy, Since: t.Since}
	say := func(cause Cause, format string, args ...any) (Finding, bool) {
		found.Cause, found.Sentence = cause, fmt.Sprintf("%s holds the job back: ", v.Name)+fmt.Sprintf(format, args...)
		return found, true
	}
	s := tally(f.Samples)
	if gc := max(s.share(collects), t.GC); s.share(collects) >= enough || t.GC >= collecting {
		found.Metric, found.Value = "Status.JVM.GarbageCollector.All.TimeMsPerSecond", max(t.GCMillis, 1000*gc)
		by := ""
		if name := cmp.Or(most(s.functions[collects]), most(s.functions[computes])); name != "" {
			by = ", for what " + name + " allocates"
		}
		return say(GarbageCollection, "garbage collection takes %s of the time%s.", percent(gc), by)
	}
	if factor, ok := v.skew(at); ok {
		found.Subtask, found.Metric, found.Value = at, "numRecordsInPerSecond", t.RecordsIn
		return say(HotKey, "subtask %d gets %.0f times the records of the others, so some keys have far more than their share.", at, factor)
	}
	switch {
	case s.share(snapshots) >= enough:
		return say(CheckpointIO, "it spends %s of its time writing state for checkpoints.", percent(s.share(snapshots)))
	case s.share(locks) >= enough:
		return say(LockContention, "%s spends %s of its time waiting for a lock that others hold.", most(s.functions[locks]), percent(s.share(locks)))
	case s.share(asks) >= enough:
		return say(SlowLookup, "all its asynchronous calls are under way, and it waits for their answers.")
	case s.share(computes, waits) >= enough && 2*s.sinks >= s.by[computes]+s.by[waits]:
		return say(SlowSink, "its sink takes %s of the time, in %s%s.", percent(s.share(computes, waits)), cmp.Or(most(s.functions[waits]), most(s.functions[computes])), s.waitsIn())
	case s.share(waits) >= enough:
		return say(SlowLookup, "%s spends %s of the time waiting%s.", most(s.functions[waits]), percent(s.share(waits)), s.waitsIn())
	case s.share(transports) >= enough && v.smallBuffers(t):
		found.Metric, found.Value = "numBuffersOutPerSecond", t.BuffersOut
		return say(SmallBuffers, "it sends %.0f buffers a second with %.1f records each: buffers are too small (taskmanager.memory.segment-size).", t.BuffersOut, t.RecordsOut/t.BuffersOut)
	case s.share(computes) >= enough:
		return say(SlowFunction, "%s takes %s of the time of its tasks.", most(s.functions[computes]), percent(s.share(computes)))
	case len(v.Inputs) == 0:
		return say(BusySource, "this source gives all it can, and what is behind it has time left.")
	default:
		return say(BusyVertex, "its busiest subtask works %s of the time.", percent(t.Busy))
	}
}

// exchange explains tasks that wait for room while those behind them have time left: each buffer is sent, and waited for, by itself.
func exchange(f *Facts) (Finding, bool) {
	for i := range f.Vertices {
		v := &f.Vertices[i]
		for k := range v.Subtasks {
			if t := &v.Subtasks[k]; t.Held >= held && v.smallBuffers(t) {
				return Finding{Cause: SmallBuffers, Vertex: i, Subtask: k, Metric: "numBuffersOutPerSecond", Value: t.BuffersOut, Since: t.Since,
					Sentence: fmt.Sprintf("%s waits %s of the time for room, though those behind it have time left: it sends buffers with %.1f records each, which are too small (taskmanager.memory.segment-size).",
						v.Name, percent(t.Held), t.RecordsOut/t.BuffersOut)}, true
			}
		}
	}
	return Finding{}, false
}

// waitsIn names what functions that wait have called, "" if they do not wait.
func (s *spent) waitsIn() string {
	if name := most(s.wait); name != "" && s.by[waits] > s.by[computes] {
		return " (" + name + ")"
	}
	return ""
}

// skew tells by which factor the records of subtask at exceed the mean of the others, and whether that is why it is busy.
func (v *Vertex) skew(at int) (factor float64, ok bool) {
	others := float64(len(v.Subtasks) - 1)
	if !v.Hash || others == 0 {
		return 0, false
	}
	var records, work float64
	for i := range v.Subtasks {
		if i != at {
			records += v.Subtasks[i].RecordsIn / others
			work += v.Subtasks[i].Busy / others
		}
	}
	t := &v.Subtasks[at]
	factor = t.RecordsIn / max(records, 1)
	return factor, factor >= skewed && work <= 0.7*t.Busy
}

func (v *Vertex) smallBuffers(t *Subtask) bool {
	return t.BuffersOut >= manyBuffers && t.RecordsOut < fewRecords*t.BuffersOut
}

// eventTime explains windows and timers that do not fire: a source that is silent holds all others back.
func eventTime(f *Facts) (Finding, bool) {
	last, first := -1, NoWatermark // vertex and subtask that are furthest behind, and the event time of the one that is ahead
	sub := -1
	for i := range f.Vertices {
		v := &f.Vertices[i]
		if len(v.Inputs) > 0 {
			continue
		}
		for k := range v.Subtasks {
			t := &v.Subtasks[k]
			first = max(first, t.OutWatermark)
			if last < 0 || t.OutWatermark < f.Vertices[last].Subtasks[sub].OutWatermark {
				last, sub = i, k
			}
		}
	}
	if last < 0 || first == NoWatermark {
		return Finding{}, false
	}
	t := &f.Vertices[last].Subtasks[sub]
	quiet := time.Duration(t.Silent) * time.Millisecond
	if t.OutWatermark >= first || first == maxWatermark && t.OutWatermark == maxWatermark || quiet < silent || !f.heldAt(last, t.OutWatermark) {
		return Finding{}, false
	}
	where := "has not begun"
	if t.OutWatermark != NoWatermark {
		where = "stands at " + clock(t.OutWatermark)
	}
	return Finding{Cause: IdleSource, Vertex: last, Subtask: sub, Metric: "sourceIdleTime", Value: float64(t.Silent), Since: f.Now - t.Silent,
		Sentence: fmt.Sprintf("Event time %s, so windows and timers do not fire: subtask %d of %s has had no record for %s, and is waited for (WatermarkStrategy.Idle says how long).",
			where, sub, f.Vertices[last].Name, quiet.Round(time.Second))}, true
}

// heldAt tells whether the event time of a vertex behind a source has come no further than that.
func (f *Facts) heldAt(source int, watermark int64) bool {
	return slices.ContainsFunc(f.Vertices, func(v Vertex) bool {
		return slices.Contains(v.Inputs, source) && slices.ContainsFunc(v.Subtasks, func(t Subtask) bool { return t.InWatermark <= watermark })
	})
}

// stuck explains results that do not come, because the checkpoint that commits them does not.
func stuck(f *Facts) (Finding, bool) {
	found := Finding{Cause: CheckpointStuck, Vertex: -1, Subtask: -1, Metric: "numberOfInProgressCheckpoints"}
	p := f.Pending
	switch {
	case f.Checkpoint != nil && f.Checkpoint.Failed != "":
		return Finding{}, false // why the last one failed says more
	case f.Blocked != "":
		found.Sentence = fmt.Sprintf("No checkpoint begins, so what sinks commit with them is not seen: %s.", firstLine(f.Blocked))
	case p != nil && p.Duration >= min(max(p.Interval, leastStuck.Milliseconds()), mostStuck.Milliseconds()):
		found.Value, found.Since = 1, p.Trigger
		found.Sentence = fmt.Sprintf("Checkpoint %d has been under way for %s, and what sinks commit with it is not seen before it is complete: it waits for %s.",
			p.ID, (time.Duration(p.Duration) * time.Millisecond).Round(time.Second), cmp.Or(p.WaitsFor, "its metadata to be written"))
	default:
		return Finding{}, false
	}
	return found, true
}

// checkpoint explains results that come late, or never, because they wait for a checkpoint.
func checkpoint(f *Facts) (Finding, bool) {
	c := f.Checkpoint
	if c == nil {
		return Finding{}, false
	}
	found := Finding{Vertex: c.Slowest.Vertex, Subtask: c.Slowest.Subtask, Metric: "lastCheckpointDuration", Value: float64(c.Duration), Since: c.Trigger}
	w := c.Slowest
	switch {
	case c.Failed != "":
		found.Cause, found.Vertex, found.Subtask, found.Metric = CheckpointFailure, -1, -1, "numberOfFailedCheckpoints"
		found.Sentence = fmt.Sprintf("Checkpoints fail, so what sinks commit with them is not seen: %s.", firstLine(c.Failed))
	case w.Vertex >= 0 && w.Writing > w.Waiting && w.Writing >= max(longWrite.Milliseconds(), c.Interval/2):
		found.Cause = CheckpointIO
		found.Sentence = fmt.Sprintf("Checkpoint %d has taken %s, because subtask %d of %s needed %s to write %.1f MB.", c.ID, millis(c.Duration), w.Subtask,
			f.Vertices[w.Vertex].Name, millis(w.Writing), float64(w.Bytes)/1e6)
	default:
		return Finding{}, false
	}
	return found, true
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

func millis(n int64) string {
	return (time.Duration(n) * time.Millisecond).Round(10 * time.Millisecond).String()
}

func clock(at int64) string { return time.UnixMilli(at).UTC().Format("2006-01-02 15:04:05 UTC") }
