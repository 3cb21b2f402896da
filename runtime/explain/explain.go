package explain

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// Cause is why a job is slow, behind or not firing.
type Cause string

// The causes.
const (
	None              Cause = "none" // nothing holds the job back
	Ended             Cause = "ended"
	Scheduling        Cause = "scheduling" // never the first finding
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
	CheckpointStuck   Cause = "checkpoint-stuck" // a checkpoint takes too long, or none begins
	IdleSource        Cause = "idle-source"
	BusySource        Cause = "busy-source"
	BusyVertex        Cause = "busy-vertex" // busy for an unknown reason

	SlotFailure        Cause = "slot-failure" // a TaskManager cannot start a slot
	LateRecords        Cause = "late-records"
	SkippedRecords     Cause = "skipped-records"
	MissingPublisher   Cause = "missing-publisher"
	MissingSubscriber  Cause = "missing-subscriber"
	PipelineBufferFull Cause = "pipeline-buffer-full"
	GrowingLag         Cause = "growing-lag"
	NoInput            Cause = "no-input"
	NoOutput           Cause = "no-output"
	WatermarkStalled   Cause = "watermark-stalled"
	Stalled            Cause = "stalled" // backpressure without a known origin
	Unknown            Cause = "unknown" // there are no current metrics

	Blocked           Cause = "blocked" // a subtask hangs in one call, or never gets to read its input
	LowMemory         Cause = "low-memory"
	OpenTransaction   Cause = "open-transaction" // a source waits for a producer's open transaction
	UnreachableSource Cause = "unreachable-source"
	CheckpointStorage Cause = "checkpoint-storage" // the storage does not respond
	Unresponsive      Cause = "unresponsive"       // a TaskManager or a worker process does not answer

	DeadLetters    Cause = "dead-letters"
	CheckpointsOff Cause = "checkpoints-off" // checkpoints are disabled, but a sink needs them to commit

	UnreachableModel Cause = "unreachable-model" // its calls fail and are retried
	SlowModel        Cause = "slow-model"
)

// Health summarizes a cause in one word: healthy, starting, idle, slow, dropping, stalled, failing, unknown or ended.
func (c Cause) Health() string {
	switch c {
	case None, Scheduling:
		return "healthy"
	case Ended, Starting, Unknown, Stalled:
		return string(c)
	case NoInput, NoOutput:
		return "idle"
	case LateRecords, SkippedRecords, DeadLetters:
		return "dropping"
	case Failures, CheckpointFailure, SlotFailure, LowMemory:
		return "failing"
	case MissingSlots, MissingPublisher, MissingSubscriber, PipelineBufferFull, CheckpointsOff, UnreachableModel,
		CheckpointStuck, IdleSource, WatermarkStalled, Blocked, OpenTransaction, UnreachableSource, CheckpointStorage,
		Unresponsive:
		return string(Stalled)
	default:
		return "slow"
	}
}

// Finding is a diagnosis with its evidence.
type Finding struct {
	Cause    Cause
	Sentence string
	Vertex   int // index in Facts.Vertices, or -1 for the whole job
	Subtask  int // -1 for the whole vertex
	Metric   string
	Value    float64
	Since    int64 // Unix milliseconds; 0 if unknown
}

const (
	// Shares of busy time. A saturated vertex is a bottleneck; a busy one only if its inputs are backpressured.
	busy, saturated = 0.6, 0.9
	heldShare       = 0.1 // share of backpressured time from which a subtask counts as backpressured
	// dominantShare is the share of a profile from which an activity counts as the cause.
	dominantShare = 0.4
	// excessiveGC is the share of CPU time from which garbage collection counts as the cause.
	excessiveGC = 0.35
	// leastGCMillis is how many milliseconds of each second it must also take.
	leastGCMillis = 100
	// A subtask has a hot key if it gets this many times the mean input of its peers, and they have spare capacity.
	skewed = 3
	// Buffers are too small if they hold fewer than fewRecords records each, at manyBuffers or more per second.
	fewRecords, manyBuffers = 4, 2000
	fewBytes                = 16 << 10 // a larger buffer has few records because they are wide

	// If fewer records than this were to be expected during a pause, the input is sparse rather than idle.
	fewExpected = 5

	idleAfter = 5 * time.Second // time without records after which a source counts as idle
	longWrite = time.Second     // time from which writing a checkpoint counts as slow
	// longCompletion is that time for the JobManager's part.
	longCompletion = 3 * time.Second
	// A checkpoint is stuck if it is in progress for longer than the interval, clamped to these bounds.
	minStuck, maxStuck = 10 * time.Second, time.Minute
)

// Bottleneck returns the index of the vertex that limits the job: a blocked vertex, or else the busiest one if it is
// busy enough. ok is false if there is none.
func Bottleneck(f *Facts) (vertex int, ok bool) {
	if vertex, _, ok = f.blockedSubtask(); ok {
		return vertex, true
	}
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
	return vertex, most >= saturated || most >= busy && f.backpressures(vertex)
}

// backpressures reports whether any subtask directly upstream of a vertex is backpressured.
func (f *Facts) backpressures(vertex int) bool {
	return slices.ContainsFunc(f.Vertices[vertex].Inputs, func(i int) bool {
		return slices.ContainsFunc(f.Vertices[i].Subtasks, func(t Subtask) bool { return t.Held >= heldShare })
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

// Explain returns the most important finding. Its Cause is None only if there is evidence of progress.
func Explain(f *Facts) Finding { return Findings(f)[0] }

// Findings returns at least one finding, the most important first.
func Findings(f *Facts) []Finding {
	return withScheduling(f, withRecovery(f, withOutages(f, withoutGuesses(f, findings(f)))))
}

func findings(f *Facts) []Finding {
	all := silences(f)
	if found, ok := status(f); ok {
		return append(all, found)
	}
	if len(all) > 0 { // The other checks would draw conclusions from outdated metrics.
		return all
	}
	for _, check := range []func(*Facts) (Finding, bool){
		publisher, unreachableSource, silentModel, pipelineBuffer, blocked, dropping, rejecting, failedCheckpoint,
		lowMemory, openTransaction, checkpointsOff, bottleneck, exchange, eventTime, stuck, slowCheckpoint,
		lagging, // a symptom of the others
	} {
		if found, ok := check(f); ok {
			all = append(all, found)
		}
	}
	// Missing progress outranks a cause of slowness, because slowness does not explain why there are no results at all.
	missing, ok := progress(f)
	switch slow := len(all) > 0 && all[0].Cause.Health() == "slow"; {
	case slow && f.overdueCheckpoint():
		i := slices.IndexFunc(all, func(found Finding) bool { return found.Cause.Health() == string(Stalled) })
		if i < 0 {
			missing, _ = noCheckpoint(f)
			return slices.Insert(all, 0, missing)
		}
		return slices.Concat(all[i:i+1], all[:i], all[i+1:])
	case slow && ok && missing.Cause.Health() == string(Stalled) && missing.Cause != Stalled:
		return slices.Insert(all, 0, missing)
	case len(all) > 0:
		return all
	case ok:
		return []Finding{missing}
	default:
		return []Finding{healthy(f)}
	}
}

// status explains a job that is not fully running.
func status(f *Facts) (Finding, bool) {
	whole := Finding{Vertex: -1, Subtask: -1, Since: f.Since, Metric: "status"}
	switch {
	case f.Status.Terminal():
		whole.Cause, whole.Sentence = Ended, fmt.Sprintf("The job has ended: %s.", f.Status)
		if f.Status == core.JobFailed {
			whole.Sentence = fmt.Sprintf("The job has failed: %s.", firstLine(f.Failure))
		}
	case strings.HasPrefix(f.Waiting, "slots:") && f.SlotFailure:
		whole.Cause, whole.Sentence = SlotFailure, fmt.Sprintf("The job waits for %s.", f.Waiting)
		whole.Metric = "taskSlotsAvailable"
	case strings.HasPrefix(f.Waiting, "slots:"):
		whole.Cause, whole.Sentence = MissingSlots, missingSlots(f)+lastFailure(f)
		whole.Metric = "taskSlotsAvailable"
	case f.Status == core.JobRestarting && f.Failure == "":
		whole.Cause, whole.Sentence = Starting, "The job restarts its tasks without a failure, as for a rescale or upgrade."
	case f.Status == core.JobRestarting || f.Status == core.JobFailing || f.keepsFailing():
		whole.Cause, whole.Sentence = Failures, fmt.Sprintf(
			"The job is failing (restarts so far: %d) because of: %s.", f.Restarts, firstLine(f.Failure))
		whole.Metric, whole.Value, whole.Since = "numRestarts", float64(f.Restarts), f.FailedAt
	case f.Status != core.JobRunning:
		whole.Cause, whole.Sentence = Starting, fmt.Sprintf("The job is not running yet: it is %s.", f.Status)
		if f.Waiting != "" {
			whole.Sentence = fmt.Sprintf("The job is %s and waits for %s.", f.Status, f.Waiting)
		}
	default:
		return starting(f)
	}
	return whole, true
}

// keepsFailing reports whether the job has failed repeatedly and recently, and has completed no checkpoint since. An
// attempt that cannot read also completes one, so that of an idle job does not count if a failure repeats itself.
func (f *Facts) keepsFailing() bool {
	c := f.Checkpoint
	commits := c != nil && c.Failed == "" && c.Trigger > f.FailedAt
	commits = commits || c != nil && c.Failed != "" && f.LastCompleted > f.FailedAt // It has another trouble now.
	if (f.Unchanged || f.input().at == 0) && f.FailedAt-f.FailedBefore < 2*time.Minute.Milliseconds() {
		commits = false
	}
	repeats := f.Restarts > 2 || f.FailedBefore > 0 && f.FailedAt-f.FailedBefore < time.Minute.Milliseconds()
	return repeats && f.Now-f.FailedAt < time.Minute.Milliseconds() && !commits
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
				if found, ok := blockedAtStart(f, i, k); ok {
					return found, true
				}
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
	if f.ago(f.FailedAt) < time.Minute {
		found.Sentence += lastFailure(f)
	}
	return found, true
}

// announcement matches the end of a line whose cause follows in the next.
var announcement = regexp.MustCompile(`: *\n\s*`)

// firstLine returns the first line of s, with those that it announces. A long one loses its middle, because the cause
// comes last, after the names of tasks and files.
func firstLine(s string) string {
	const half = 500
	line, _, more := strings.Cut(announcement.ReplaceAllString(s, ": "), "\n")
	if len(line) > 2*half {
		line = clip.Prefix(line, half) + " … " + line[len(clip.Prefix(line, len(line)-half)):]
	}
	if more {
		line += " …"
	}
	return line
}

// bottleneck explains why the bottleneck vertex is busy.
func bottleneck(f *Facts) (Finding, bool) {
	i, ok := Bottleneck(f)
	if _, _, isBlocked := f.blockedSubtask(); !ok || isBlocked {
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
	factor, hot := v.skew(at)
	if hot {
		found.Subtask, found.Metric, found.Value = at, "numRecordsInPerSecond", t.RecordsIn
		return say(HotKey, "subtask %d gets %.0f times the records of the others, so some keys have "+
			"far more than their share.", at, factor)
	}
	s := tally(f.Samples)
	// The collector can have most of the CPU time of a worker that hardly computes, and then it delays nothing.
	waits := s.share(userWait, asyncWait, lockWait) >= dominantShare
	if s.share(gcAssist) >= dominantShare || t.GC >= excessiveGC && t.GCMillis >= leastGCMillis && !waits {
		gc := max(s.share(gcAssist), t.GC)
		found.Metric, found.Value = "Status.JVM.GarbageCollector.All.TimeMsPerSecond", max(t.GCMillis, 1000*gc)
		by := ""
		if name := cmp.Or(topName(s.functions[gcAssist]), topName(s.functions[computing])); name != "" {
			by = ", for what " + name + " allocates"
		}
		return say(GarbageCollection, "garbage collection takes %s of the time%s.", percent(gc), by)
	}
	switch {
	case s.share(snapshotting) >= dominantShare:
		return say(CheckpointIO, "it spends %s of its time writing state for checkpoints.", percent(s.share(snapshotting)))
	case s.share(lockWait) >= dominantShare:
		return say(LockContention, "%s spends %s of its time waiting for a lock that others hold.", topName(s.functions[lockWait]), percent(s.share(lockWait)))
	case s.share(asyncWait) >= dominantShare:
		return say(SlowLookup, "its asynchronous calls are at capacity, and it waits for their responses.")
	case s.share(computing, userWait) >= dominantShare && 2*s.sinks >= s.by[computing]+s.by[userWait]:
		return say(SlowSink, "its sink takes %s of the time, in %s%s.", percent(s.share(computing, userWait)), cmp.Or(topName(s.functions[userWait]), topName(s.functions[computing])), s.waitsIn())
	case s.share(userWait) >= dominantShare:
		return say(SlowLookup, "%s spends %s of the time waiting%s.", topName(s.functions[userWait]), percent(s.share(userWait)), s.waitsIn())
	case s.share(transporting) >= dominantShare && v.smallBuffers(t):
		found.Metric, found.Value = "numBuffersOutPerSecond", t.BuffersOut
		return say(SmallBuffers, "it sends %.0f buffers a second with %.1f records each: buffers are too small (taskmanager.memory.segment-size).", t.BuffersOut, t.RecordsOut/t.BuffersOut)
	case s.share(computing) >= dominantShare:
		return say(SlowFunction, "%s takes %s of the time of its tasks.", topName(s.functions[computing]), percent(s.share(computing)))
	case len(v.Inputs) == 0:
		return say(BusySource, "this source reads at its maximum rate, and downstream vertices have spare capacity.")
	default:
		return say(BusyVertex, "its busiest subtask is busy %s of the time.", percent(t.Busy))
	}
}

// exchange explains backpressure that comes from sending many tiny buffers, rather than from a busy consumer.
func exchange(f *Facts) (Finding, bool) {
	for i := range f.Vertices {
		v := &f.Vertices[i]
		for k := range v.Subtasks {
			if t := &v.Subtasks[k]; t.Held >= heldShare && v.smallBuffers(t) {
				return Finding{Cause: SmallBuffers, Vertex: i, Subtask: k, Metric: "numBuffersOutPerSecond", Value: t.BuffersOut, Since: t.Since,
					Sentence: fmt.Sprintf("%s is backpressured %s of the time although downstream vertices have spare capacity: it sends buffers with %.1f records each, which are too small (taskmanager.memory.segment-size).",
						v.Name, percent(t.Held), t.RecordsOut/t.BuffersOut)}, true
			}
		}
	}
	return Finding{}, false
}

// waitsIn returns the call in which user functions mostly wait, in parentheses, or "" if they mostly compute.
func (s *timeBreakdown) waitsIn() string {
	if name := topName(s.wait); name != "" && s.by[userWait] > s.by[computing] {
		return " (" + name + ")"
	}
	return ""
}

// HasHotKey reports whether the busiest subtask is busy because it gets far more records than the others.
func (v *Vertex) HasHotKey() bool {
	if len(v.Subtasks) == 0 {
		return false
	}
	_, hot := v.skew(v.busiestIndex())
	return hot
}

// skew returns the ratio of subtask at's input to the mean of the others, and whether that explains its load.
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
	return t.BuffersOut >= manyBuffers && t.RecordsOut < fewRecords*t.BuffersOut && t.BytesOut < fewBytes*t.BuffersOut
}

// eventTime explains windows and timers that do not fire because one subtask holds back the watermark of a vertex whose
// other inputs are ahead. Vertices are in topological order, so the first such subtask is the origin.
func eventTime(f *Facts) (Finding, bool) {
	for i, v := range f.Vertices {
		reached, ahead := maxWatermark, NoWatermark
		for _, t := range v.Subtasks {
			reached = min(reached, t.InWatermark)
		}
		for _, up := range v.Inputs {
			for _, t := range f.Vertices[up].Subtasks {
				ahead = max(ahead, t.OutWatermark)
			}
		}
		for _, up := range v.Inputs {
			// An input without watermarks is harmless if the job has output or no event time, unless an operator waits
			// for them. Inputs that have ended are ahead of it even then, such as the one that a refill adds.
			needed := f.needsWatermarks(i)
			harmless := f.output().rate > 0 || !slices.ContainsFunc(f.Vertices, Vertex.timed)
			if !f.Vertices[up].timed() && harmless && !needed {
				continue
			}
			for k, t := range f.Vertices[up].Subtasks {
				if max(t.OutWatermark, reached) >= ahead || !v.waitsFor(up, &t, reached) || f.stillFor(&t) < idleAfter ||
					t.Held >= heldShare || f.ago(t.Measured) >= stale {
					continue
				}
				if p := f.origin(place{up, k}); needed && f.Vertices[p.vertex].lacksEventTime() {
					return f.stalledBy(p), true
				}
				if found, ok := watermarkHolder(f, up, k, reached, ahead); ok {
					return found, true
				}
			}
		}
	}
	return Finding{}, false
}

// watermarkHolder explains a subtask that holds the watermark back at reached. ahead is the highest watermark among its
// peers.
func watermarkHolder(f *Facts, vertex, subtask int, reached, ahead int64) (Finding, bool) {
	v := &f.Vertices[vertex]
	t := &v.Subtasks[subtask]
	start := eventTimeAt(max(t.OutWatermark, reached)) + ": " + f.name(place{vertex, subtask})
	found := Finding{Cause: IdleSource, Vertex: vertex, Subtask: subtask, Metric: "sourceIdleTime", Value: float64(t.Silent),
		Since: f.Now - t.Silent}
	if quiet := f.ago(found.Since); quiet >= idleAfter {
		if t.InputAt > 0 && v.usualPause(f.ago(f.started()), quiet) {
			return Finding{}, false
		}
		if !v.makesWatermarks() && slices.ContainsFunc(v.Inputs, func(up int) bool { return f.Vertices[up].timed() }) {
			found.Cause = WatermarkStalled
			found.Sentence = fmt.Sprintf("%s has received no record for %s. Check the vertices before it, and the "+
				"network between their TaskManagers.", start, quiet)
			return found, true
		}
		found.Sentence = fmt.Sprintf("%s has had no record for %s and holds the watermark back. WatermarkStrategy.Idle sets "+
			"how long it is waited for.", start, quiet)
		return found, true
	}
	found.Since = max(t.WatermarkAt, t.Started)
	if ahead == maxWatermark || f.ago(found.Since) < stopped { // a finished peer is ahead of everything
		return Finding{}, false
	}
	if p := f.origin(place{vertex, subtask}); p.vertex != vertex || t.Split != "" {
		return f.stalledBy(p), true
	}
	found.Cause, found.Metric, found.Value = WatermarkStalled, "currentOutputWatermark", float64(t.OutWatermark)
	found.Sentence = fmt.Sprintf("%s reads records but has not advanced its watermark for %s. One of its splits may be empty, "+
		"or no record reaches the operator that assigns timestamps; see WatermarkStrategy.Idle.", start, f.ago(found.Since))
	return found, true
}

// usualPause reports whether a vertex's input is so sparse that a pause of this length is normal for a subtask.
func (v *Vertex) usualPause(running, pause time.Duration) bool {
	if len(v.Operators) == 0 || v.Operators[0].In == 0 || running == 0 {
		return false
	}
	return v.Operators[0].In/float64(len(v.Subtasks))*pause.Seconds()/running.Seconds() < fewExpected
}

// stuck explains output that is not committed because a checkpoint hangs or cannot begin.
func stuck(f *Facts) (Finding, bool) {
	found := Finding{Cause: CheckpointStuck, Vertex: -1, Subtask: -1, Metric: "numberOfInProgressCheckpoints"}
	p := f.Pending
	switch {
	case f.Checkpoint != nil && f.Checkpoint.Failed != "":
		return Finding{}, false // failedCheckpoint gives the more useful explanation
	case f.Blocked != "":
		found.Sentence = fmt.Sprintf("No checkpoint begins, so exactly-once sinks commit nothing: %s.", firstLine(f.Blocked))
	case p != nil && p.Duration >= min(max(p.Interval, minStuck.Milliseconds()), maxStuck.Milliseconds()):
		found.Value, found.Since = 1, p.Trigger
		found.Sentence = fmt.Sprintf("Checkpoint %d has been in progress for %s, which delays the commits of sinks: it waits for %s.",
			p.ID, (time.Duration(p.Duration) * time.Millisecond).Round(time.Second), cmp.Or(p.WaitsFor, "its metadata to be written"))
		_, lacksPublisher := publisher(f)
		switch {
		case lacksPublisher: // That finding comes first, and may be the reason.
		case f.CheckpointDirectory != "" && (p.WaitsFor == "" || f.barriersPass()):
			found.Cause = CheckpointStorage
			found.Sentence += " No task is busy or backpressured, so the storage " + f.CheckpointDirectory +
				" probably does not answer, or a sink does not finish its flush."
		case f.backpressured(true):
			found.Sentence += " Its barriers queue behind records; unaligned checkpoints let them overtake."
		case f.backpressured(false):
			found.Sentence += " Its barriers queue behind records that do not move. Check the operators downstream, " +
				"and the network between the TaskManagers."
		}
	default:
		return Finding{}, false
	}
	return found, true
}

// failedCheckpoint explains output that is not committed because checkpoints fail.
func failedCheckpoint(f *Facts) (Finding, bool) {
	c := f.Checkpoint
	if c == nil || c.Failed == "" {
		return Finding{}, false
	}
	return Finding{Cause: CheckpointFailure, Vertex: -1, Subtask: -1, Metric: "numberOfFailedCheckpoints",
		Value: float64(f.FailedCheckpoints), Since: cmp.Or(f.LastCompleted, f.started()), Sentence: fmt.Sprintf(
			"Checkpoints fail and none has completed %s, so exactly-once sinks commit nothing: %s.",
			f.since(f.LastCompleted), firstLine(c.Failed))}, true
}

// slowCheckpoint explains results that are committed late because state takes long to write.
func slowCheckpoint(f *Facts) (Finding, bool) {
	c := f.Checkpoint
	if c == nil {
		return Finding{}, false
	}
	w := c.Slowest
	if c.Completing >= max(longCompletion.Milliseconds(), c.Interval/2, w.Writing) {
		return Finding{Cause: CheckpointIO, Vertex: -1, Subtask: -1, Metric: "lastCheckpointDuration",
			Value: float64(c.Duration), Since: c.Trigger, Sentence: fmt.Sprintf(
				"Checkpoint %d completed only %s after all subtasks had written it. Check the disk of each "+
					"JobManager, and the checkpoint storage.", c.ID, millis(c.Completing))}, true
	}
	if w.Vertex < 0 || w.Writing <= w.Waiting || w.Writing < max(longWrite.Milliseconds(), c.Interval/2) {
		return Finding{}, false
	}
	return Finding{Cause: CheckpointIO, Vertex: w.Vertex, Subtask: w.Subtask, Metric: "lastCheckpointDuration",
		Value: float64(c.Duration), Since: c.Trigger, Sentence: fmt.Sprintf(
			"Checkpoint %d took %s because subtask %d of %s needed %s to write %.1f MB.",
			c.ID, millis(c.Duration), w.Subtask, f.Vertices[w.Vertex].Name, millis(w.Writing), float64(w.Bytes)/1e6)}, true
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

func millis(n int64) string {
	return (time.Duration(n) * time.Millisecond).Round(10 * time.Millisecond).String()
}

func clock(at int64) string { return time.UnixMilli(at).UTC().Format("2006-01-02 15:04:05 UTC") }
