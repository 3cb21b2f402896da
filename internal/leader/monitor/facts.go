package monitor

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/scheduler"
)

// Facts gathers what is known of a job.
func (m *Monitor) Facts(ctx context.Context, j *scheduler.ArchivedJob) *explain.Facts {
	f := &explain.Facts{Now: m.cfg.Now().UnixMilli(), Status: j.Status, Since: j.Timestamps[j.Status], Waiting: j.Waiting, Restarts: j.Restarts}
	defer m.storageFacts(ctx, j, f)
	f.SlotFailure, f.Scheduling, f.Adaptive = j.SlotProblem != "", j.Scheduling, j.Adaptive
	cores := m.taskManagerFacts(ctx, f)
	if j.Failure != nil {
		f.Failure, f.FailedAt = j.Failure.Message, j.Failure.At
	}
	if len(j.Exceptions) > 1 {
		f.PreviousFailureAt = j.Exceptions[1].At
		if sameFailure(j.Exceptions[0].Message, j.Exceptions[1].Message) {
			f.FailedBefore = f.PreviousFailureAt
		}
	}
	if j.Status == core.JobRestarting { // Its checkpoints explain nothing, but it still has the state of the latest.
		if all, err := ReadCheckpoints[core.CheckpointStatistics](ctx, m.cfg.Dispatcher, j.ID, 0); err == nil {
			f.LastCompleted, f.StateBytes = latestCompleted(all)
		}
	}
	if j.Graph == nil || len(j.Graph.Vertices) != len(j.Vertices) || j.Status.Terminal() {
		return f
	}
	all := m.fetcher.current(ctx, j)
	f.Silences = silences(all, j, f.Now)
	if j.Status != core.JobRunning {
		return f
	}
	labels, titles := labelsOf(j.Graph), VertexTitles(Operators(j.Graph))
	f.Vertices = make([]explain.Vertex, len(j.Vertices))
	for i := range j.Vertices {
		g := &j.Graph.Vertices[i]
		v := explain.Vertex{ID: g.ID, Name: cmp.Or(titles[g.ID], g.Name)}
		for _, in := range g.Inputs {
			up := slices.IndexFunc(j.Graph.Vertices, func(v graph.JobVertex) bool { return v.ID == in.Source })
			v.Inputs = append(v.Inputs, up)
			if in.Untimed {
				v.Untimed = append(v.Untimed, up)
			}
			v.Hash = v.Hash || in.Strategy == graph.Hash
		}
		var groups metricGroups
		for k, a := range CurrentAttempts(&j.Vertices[i]) {
			queued := j.Graph.Config.Staged() && a.State < core.ExecutionDeploying
			if a.State.Terminal() || queued { // nothing waits for it
				v.Subtasks = append(v.Subtasks, explain.Subtask{Finished: true, InWatermark: math.MaxInt64, OutWatermark: math.MaxInt64})
				continue
			}
			t := subtaskFacts(all.Subtask(j.ID, g.ID, k, a, f.Now), a, f.Now)
			own := all.task(j.ID, g.ID, k, a.Attempt)
			groups, t.Split = append(groups, own...), holdingSplit(own)
			if len(own) > 0 && t.Measured == 0 { // a job binary of an older release
				t.Measured = f.Now
			}
			if a.State < core.ExecutionRunning {
				t.Starting, t.Since = a.State.String(), a.Timestamps[a.State]
			}
			if w := all.workers[workerKey{string(a.Resource), j.ID.String()}]; w != nil {
				t.LiveHeap, t.HeapLimit = w.Values["Status.Process.Memory.LiveHeap"], w.Values["Status.JVM.Memory.Heap.Max"]
				t.GCMillis = w.Values["Status.JVM.GarbageCollector.All.TimeMsPerSecond"]
				if cpu := w.Values["Status.JVM.CPU.Load"] * float64(cores[string(a.Resource)]) * 1000; cpu > 0 {
					t.GC = min(t.GCMillis/cpu, 1)
				}
			}
			v.Subtasks = append(v.Subtasks, t)
		}
		v.Operators, v.Holders = m.operatorFacts(ctx, j, g, labels, groups), holderFacts(g, labels, groups)
		f.Vertices[i] = v
	}
	m.checkpointFacts(ctx, j, f)
	return f
}

// localPort matches the part of a network error that differs with each connection.
var localPort = regexp.MustCompile(`:\d+->`)

func sameFailure(a, b string) bool {
	return localPort.ReplaceAllString(a, "") == localPort.ReplaceAllString(b, "")
}

// silences returns the processes that do not answer, of those that a subtask of the job still runs in.
func silences(all *Metrics, j *scheduler.ArchivedJob, now int64) (found []explain.Silence) {
	used := map[string]bool{}
	for i := range j.Vertices {
		for _, a := range CurrentAttempts(&j.Vertices[i]) {
			if !a.State.Terminal() {
				used[string(a.Resource)] = true
			}
		}
	}
	for _, tm := range all.unanswered {
		if used[tm.GetResourceId()] {
			found = append(found, explain.Silence{TaskManager: tm.GetResourceId(), Since: tm.GetLastHeartbeatMillis()})
		}
	}
	for _, tm := range slices.Sorted(maps.Keys(used)) {
		worker := all.Worker(tm, j.ID)
		if worker != nil && worker.Values["unansweredMillis"] > 0 {
			since := now - int64(worker.Values["unansweredMillis"])
			found = append(found, explain.Silence{TaskManager: tm, Worker: true, Since: since})
		}
	}
	return found
}

// taskManagerFacts adds the blocked TaskManagers to f, and returns the number of cores of each TaskManager.
func (m *Monitor) taskManagerFacts(ctx context.Context, f *explain.Facts) map[string]int32 {
	if m.cfg.TaskManagers == nil {
		return nil
	}
	all, err := m.cfg.TaskManagers(ctx)
	if err != nil {
		return nil // then the share of the collector is not known
	}
	cores := map[string]int32{}
	for _, tm := range all {
		cores[tm.GetResourceId()] = tm.GetHardware().GetCpuCores()
		if tm.GetBlockedReason() != "" {
			blocked := explain.BlockedTaskManager{ID: tm.GetResourceId(), Reason: tm.GetBlockedReason()}
			f.BlockedTaskManagers = append(f.BlockedTaskManagers, blocked)
		}
	}
	return cores
}

func subtaskFacts(m *Set, a *scheduler.ArchivedAttempt, now int64) explain.Subtask {
	const second = 1000
	t := explain.Subtask{
		Busy: m.Values["busyTimeMsPerSecond"] / second, Held: m.Values["backPressuredTimeMsPerSecond"] / second, Idle: m.Values["idleTimeMsPerSecond"] / second,
		Since: int64(m.Values["loadSince"]), RecordsIn: m.Values["numRecordsInPerSecond"], RecordsOut: m.Values["numRecordsOutPerSecond"],
		BuffersOut: m.Values["numBuffersOutPerSecond"], InWatermark: explain.NoWatermark, OutWatermark: explain.NoWatermark,
	}
	t.BytesOut = m.Values["numBytesOutPerSecond"]
	if t.Since == 0 { // its TaskManager has not told yet
		t.Since = a.Timestamps[core.ExecutionRunning]
	}
	if w, ok := m.Values[InputWatermark]; ok {
		t.InWatermark = watermarkOf(w)
	}
	var written float64
	for _, name := range m.Names {
		if strings.HasSuffix(name, ".numActiveSplits") {
			t.HasActiveSplits = m.Values[name] > 0
		}
		if strings.HasSuffix(name, ".currentOutputWatermark") { // the last operator of the chain comes last
			t.OutWatermark = watermarkOf(m.Values[name])
		}
		if sink, ok := strings.CutSuffix(name, ".numRecordsSend"); ok {
			t.Writes, written = true, written+m.Values[name]
			t.Written += m.Values[sink+".numRecordsInPerSecond"]
		}
	}
	t.Started, t.Measured = a.Timestamps[core.ExecutionRunning], int64(m.Values["reportTime"])
	// lastTime falls back on rates for job binaries of older releases, which report no such times.
	lastTime := func(name string, total, rate float64) int64 {
		switch at, ok := m.Values[name]; {
		case ok:
			return int64(at)
		case rate > 0:
			return now
		case total > 0:
			return min(t.Since, now-rateWindow.Milliseconds())
		default:
			return 0
		}
	}
	t.InputAt = lastTime("lastRecordInTime", m.Values["numRecordsIn"], t.RecordsIn)
	t.WatermarkAt = lastTime("lastWatermarkTime", m.Values["numRecordsIn"], t.RecordsIn)
	t.OutputAt = lastTime("lastRecordSendTime", written, t.Written)
	if last := max(t.InputAt, t.Started); last > 0 && t.Idle >= max(t.Busy, t.Held) {
		t.Silent = max(cmp.Or(t.Measured, now)-last, 0)
	}
	return t
}

// rateWindow is the time over which tasks measure rates.
const rateWindow = 10 * time.Second

// watermarkOf reads a watermark that went through a float: the greatest number of 64 bits is none of those.
func watermarkOf(v float64) int64 {
	if v >= 1<<63 {
		return 1<<63 - 1
	}
	return int64(v)
}

// latestCompleted returns the time until which the latest checkpoint is current, and its size.
func latestCompleted(all *core.CheckpointStatistics) (at, stateBytes int64) {
	latest := all.Latest.Completed
	if latest == nil {
		return 0, 0
	}
	return max(latest.Trigger+latest.Duration, all.IdleUntil), latest.StateBytes
}

// checkpointFacts adds what the latest checkpoint costs, and what the next one waits for.
func (m *Monitor) checkpointFacts(ctx context.Context, j *scheduler.ArchivedJob, f *explain.Facts) {
	all, err := ReadCheckpoints[core.CheckpointStatistics](ctx, m.cfg.Dispatcher, j.ID, 0)
	if err != nil {
		return
	}
	f.Blocked, f.FailedCheckpoints = all.Waits, all.Failed
	if u, err := url.Parse(all.Config.Directory); err == nil {
		u.User, u.RawQuery = nil, "" // they may be secret
		f.CheckpointDirectory = u.String()
	}
	if all.Enabled {
		f.CheckpointEvery = (all.Config.Interval + all.Config.MinPause).Milliseconds()
	}
	interval, nobody := all.Config.Interval.Milliseconds(), explain.Writer{Vertex: -1, Subtask: -1}
	latest := all.Latest.Completed
	for _, c := range all.History { // the newest comes first
		if c.Status == core.CheckpointFailed && c.Format == "" && (latest == nil || c.ID > latest.ID) {
			f.FailedInARow++
		}
		if c.Status == core.CheckpointInProgress {
			f.Pending = &explain.Checkpoint{ID: c.ID, Trigger: c.Trigger, Duration: f.Now - c.Trigger, Interval: interval, Slowest: nobody, WaitsFor: strings.Join(c.WaitsFor, ", ")}
		}
	}
	f.LastCompleted, f.StateBytes = latestCompleted(all)
	f.Unchanged = latest != nil && all.IdleSince != 0
	// A savepoint may fail for reasons of its own, such as a wrong target directory.
	if bad := all.Latest.Failed; bad != nil && (latest == nil || latest.ID < bad.ID) && bad.Format == "" {
		f.Checkpoint = &explain.Checkpoint{ID: bad.ID, Trigger: bad.Trigger, Interval: interval, Slowest: nobody, Failed: bad.Failure}
		return
	}
	if latest == nil {
		return
	}
	c := &explain.Checkpoint{ID: latest.ID, Trigger: latest.Trigger, Duration: latest.Duration, Interval: interval, Slowest: nobody}
	f.Checkpoint = c
	// The one before a rescale or an upgrade may have waited for a publisher.
	if latest.LatestAck > 0 && (all.Latest.Restored == nil || all.Latest.Restored.ID < latest.ID) {
		c.Completing = latest.Trigger + latest.Duration - latest.LatestAck
	}
	one, err := ReadCheckpoints[core.CheckpointStats](ctx, m.cfg.Dispatcher, j.ID, latest.ID)
	if err != nil {
		return
	}
	for _, v := range one.Vertices {
		i := slices.IndexFunc(j.Graph.Vertices, func(g graph.JobVertex) bool { return g.ID == v.ID })
		for k, t := range v.Tasks {
			if w := (t.Sync + t.Async).Milliseconds(); w > c.Slowest.Writing {
				c.Slowest = explain.Writer{Vertex: i, Subtask: k, Writing: w, Waiting: (t.StartDelay + t.Alignment).Milliseconds(), Bytes: t.NewBytes}
			}
		}
	}
}
