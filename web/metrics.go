package web

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
	"github.com/flink-go/flink-go/scheduler"
)

// maxNames bounds the metric names of one request (B-30).
const maxNames = 1000

// metricNames are the names of ?get=.
func (q *query) metricNames() ([]string, error) {
	names := q.list("get")
	if len(names) > maxNames {
		return nil, invalid("%d metric names in one request, the limit is %d", len(names), maxNames)
	}
	return names, nil
}

// metricSet is an ordered list of metrics of one subject.
type metricSet struct {
	names  []string
	values map[string]float64
	texts  map[string]string // of the few metrics that are no numbers; their value is 0
}

func newMetricSet() *metricSet { return &metricSet{values: map[string]float64{}} }

func (m *metricSet) add(name string, v float64) {
	if _, ok := m.values[name]; !ok {
		m.names = append(m.names, name)
	}
	m.values[name] = v
}

// answer lists the ids, or the values of those that were asked for; unknown ones are left out.
func (m *metricSet) answer(names []string) []rest.Metric {
	out := []rest.Metric{}
	if len(names) == 0 {
		for _, n := range m.names {
			out = append(out, rest.Metric{ID: n})
		}
		return out
	}
	for _, n := range names {
		if v, ok := m.values[n]; ok {
			out = append(out, rest.Metric{ID: n, Value: cmp.Or(m.texts[n], formatMetric(v))})
		}
	}
	return out
}

// formatMetric writes whole numbers as such: watermarks are the least and the greatest of 64 bits, where there is none
// and after the last.
func formatMetric(v float64) string {
	switch {
	case v == 1<<63:
		return strconv.FormatInt(math.MaxInt64, 10)
	case v == math.Trunc(v) && math.Abs(v) <= 1<<63:
		return strconv.FormatInt(int64(v), 10)
	default:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
}

// taskMetrics are the metrics of one attempt that its counters in the JobManager tell, with Flink's names. Rates are means
// over its time, because the counters are totals, and 0 once it has ended; what the TaskManager says (metricsOf) is better.
func taskMetrics(a *scheduler.ArchivedAttempt, now int64) *metricSet {
	m := newMetricSet()
	io := a.IO
	m.add("numRecordsIn", float64(io.RecordsIn))
	m.add("numRecordsOut", float64(io.RecordsOut))
	m.add("numBytesIn", float64(io.BytesIn))
	m.add("numBytesOut", float64(io.BytesOut))
	running, _, duration := span(a, now)
	if at, ok := a.Timestamps[core.ExecutionRunning]; ok && running >= 0 {
		duration -= at - running
	}
	perSecond := func(n float64) float64 {
		if duration <= 0 || a.State.Terminal() {
			return 0
		}
		return n * 1000 / float64(duration)
	}
	m.add("numRecordsInPerSecond", perSecond(float64(io.RecordsIn)))
	m.add("numRecordsOutPerSecond", perSecond(float64(io.RecordsOut)))
	m.add("numBytesInPerSecond", perSecond(float64(io.BytesIn)))
	m.add("numBytesOutPerSecond", perSecond(float64(io.BytesOut)))
	held, idle, busy := ratios(io)
	if a.State.Terminal() {
		held, idle, busy = 0, 0, 0
	}
	m.add("backPressuredTimeMsPerSecond", math.Round(1000*held))
	m.add("idleTimeMsPerSecond", math.Round(1000*idle))
	m.add("busyTimeMsPerSecond", math.Round(1000*busy))
	m.add("accumulateBackPressuredTimeMs", float64(io.BackpressuredMillis))
	m.add("accumulateIdleTimeMs", float64(io.IdleMillis))
	m.add("accumulateBusyTimeMs", float64(io.BusyMillis))
	return m
}

// metricsOf are all metrics of the current attempt of a subtask: totals as the JobManager knows them, which is
// never less than others have seen, and the rest as the TaskManager has told.
func (m *measured) metricsOf(job core.JobID, vertex core.VertexID, subtask int, a *scheduler.ArchivedAttempt, now int64) *metricSet {
	set := taskMetrics(a, now)
	groups := m.task(job, vertex, subtask, a.Attempt)
	if a.State.Terminal() {
		return set // its rates are over
	}
	for _, g := range groups {
		told := newMetricSet()
		told.addAll(prefixOf(g), g)
		for _, name := range told.names {
			if !slices.Contains(totals[:], name) {
				set.add(name, told.values[name])
			}
		}
	}
	return set
}

// totals are what reports of TaskManagers to the JobMaster carry.
var totals = [...]string{"numRecordsIn", "numRecordsOut", "numBytesIn", "numBytesOut",
	"accumulateBackPressuredTimeMs", "accumulateIdleTimeMs", "accumulateBusyTimeMs"}

// none turns 404 into the empty list that Flink answers for metrics of what does not exist.
func none(err error) (any, error) {
	if e, ok := errors.AsType[*statusError](err); ok && e.status == http.StatusNotFound {
		return []rest.Metric{}, nil
	}
	return nil, err
}

func (s *Server) noMetrics(context.Context, *query) (any, error) { return []rest.Metric{}, nil }

// subtaskSets are the metrics of the current attempts of a vertex, by subtask.
func (s *Server) subtaskSets(ctx context.Context, q *query) ([]*metricSet, error) {
	g, v, err := s.vertexOf(ctx, q)
	if err != nil {
		return nil, err
	}
	job, err := q.job()
	if err != nil {
		return nil, err
	}
	now, all := s.now().UnixMilli(), s.fetcher.get(ctx, job)
	var sets []*metricSet
	for i, a := range currentAttempts(v) {
		set := all.metricsOf(job, g.ID, i, a, now)
		set.addFlinkIDs(g)
		sets = append(sets, set)
	}
	return sets, nil
}

// addFlinkIDs repeats the metrics of sources and sinks under the ids that Flink gives them, such as
// Source__orders.pendingRecords.
func (m *metricSet) addFlinkIDs(v *graph.JobVertex) {
	for i, op := range v.Operators {
		prefix, kind := idOf(op.Name)+".", "Sink__"
		if i == 0 && v.Source {
			kind = "Source__"
		} else if _, sink := m.values[prefix+"numRecordsSend"]; !sink {
			continue
		}
		for _, name := range m.names { // as they were before this loop
			if strings.HasPrefix(name, prefix) {
				m.add(kind+name, m.values[name])
			}
		}
	}
}

func (s *Server) vertexMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	sets, err := s.subtaskSets(ctx, q)
	if err != nil {
		return none(err)
	}
	all := newMetricSet()
	for i, m := range sets {
		for _, n := range m.names {
			all.add(strconv.Itoa(i)+"."+n, m.values[n])
		}
	}
	return all.answer(names), nil
}

func (s *Server) subtaskMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	index, err := q.pathInt("subtaskindex")
	if err != nil {
		return nil, err
	}
	sets, err := s.subtaskSets(ctx, q)
	if err != nil {
		return none(err)
	}
	if index >= len(sets) {
		return []rest.Metric{}, nil
	}
	return sets[index].answer(names), nil
}

// watermarks are those of the subtasks of a vertex; a source has none, and neither has a task that was told none.
func (s *Server) watermarks(ctx context.Context, q *query) (any, error) {
	g, _, err := s.vertexOf(ctx, q)
	if err != nil {
		return none(err)
	}
	out := []rest.Metric{}
	if g.Source {
		return out, nil
	}
	sets, err := s.subtaskSets(ctx, q)
	if err != nil {
		return none(err)
	}
	for i, m := range sets {
		if w, ok := m.values[currentInputWatermark]; ok {
			out = append(out, rest.Metric{ID: strconv.Itoa(i) + "." + currentInputWatermark, Value: formatMetric(w)})
		}
	}
	return out, nil
}

// jobWatermarks tells of each vertex that runs the least watermark that its subtasks have read; of a source, that they have sent; and what they have to do.
func (s *Server) jobWatermarks(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return rest.JobWatermarks{Vertices: s.vertexWatermarks(ctx, j)}, nil
}

func (s *Server) vertexWatermarks(ctx context.Context, j *scheduler.ArchivedJob) []rest.VertexWatermark {
	out := []rest.VertexWatermark{}
	if j.Graph == nil || len(j.Graph.Vertices) != len(j.Vertices) {
		return out
	}
	now, all := s.now().UnixMilli(), s.fetcher.current(ctx, j.ID)
	senders := map[core.VertexID][]sender{} // a vertex comes after those that it reads
	for i := range j.Graph.Vertices {
		g, least, at := &j.Graph.Vertices[i], int64(math.MaxInt64), -1
		v := rest.VertexWatermark{ID: g.ID}
		for k, a := range currentAttempts(&j.Vertices[i]) {
			if a.State != core.ExecutionRunning {
				continue
			}
			t := subtaskFacts(all.metricsOf(j.ID, g.ID, k, a, now), a, now)
			w := t.InWatermark
			if g.Source {
				w = t.OutWatermark
			}
			if at < 0 || w < least {
				least, at = w, k
			}
			if w != explain.NoWatermark && w != math.MaxInt64 {
				// Measured against the time of the reading, the lag does not depend on how old the reading is.
				if lag := max(cmp.Or(t.Measured, now)-w, 0); v.Lag == nil || lag > *v.Lag {
					v.Lag = &lag
				}
			}
			v.Busy, v.Backpressured = max(v.Busy, t.Busy), max(v.Backpressured, t.Held)
			v.RecordsIn, v.RecordsOut = v.RecordsIn+t.RecordsIn, v.RecordsOut+t.RecordsOut
			senders[g.ID] = append(senders[g.ID], sender{g.ID, k, t.OutWatermark})
		}
		if at < 0 {
			continue
		}
		var before []sender
		for _, in := range g.Inputs {
			before = append(before, senders[in.Source]...)
		}
		if least == explain.NoWatermark {
			v.Lag = nil
		}
		v.Watermark, v.Subtask, v.WaitsFor = strconv.FormatInt(least, 10), at, waitsFor(before, least)
		out = append(out, v)
	}
	return out
}

// sender is a subtask that sends watermarks to others.
type sender struct {
	vertex    core.VertexID
	subtask   int
	watermark int64
}

// waitsFor finds the last of those before a vertex whose event time is at. Who is further behind than the vertex itself is idle, and nobody waits for it.
func waitsFor(before []sender, at int64) *rest.WatermarkSender {
	const (
		none  = explain.NoWatermark
		slack = 1000 // ms: TaskManagers do not answer all at once
	)
	at = max(at, none+slack) - slack
	var last *sender
	first := none
	for i := range before {
		w := before[i].watermark
		if w < math.MaxInt64 {
			first = max(first, w)
		}
		if w >= at && (last == nil || w < last.watermark) {
			last = &before[i]
		}
	}
	if last == nil || first == none || last.watermark == math.MaxInt64 { // without event time, or at the end of all input
		return nil
	}
	return &rest.WatermarkSender{ID: last.vertex, Subtask: last.subtask, Watermark: strconv.FormatInt(last.watermark, 10), First: strconv.FormatInt(first, 10)}
}

const currentInputWatermark = "currentInputWatermark"

// subtasksMetrics aggregates over the subtasks of a vertex.
func (s *Server) subtasksMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	want, err := aggregates(q.list("agg"))
	if err != nil {
		return nil, err
	}
	all, err := s.subtaskSets(ctx, q)
	if err != nil {
		return none(err)
	}
	chosen, err := chooseSubtasks(q.list("subtasks"), len(all))
	if err != nil {
		return nil, err
	}
	var sets []*metricSet
	for i, m := range all {
		if chosen == nil || chosen[i] {
			sets = append(sets, m)
		}
	}
	return aggregateSets(sets, names, want), nil
}

// aggregateSets aggregates over subjects, or lists the names of all. One unknown name makes Flink's answer empty, and so
// ours.
func aggregateSets(sets []*metricSet, names []string, want map[string]bool) any {
	if len(names) == 0 {
		all := newMetricSet()
		for _, m := range sets {
			for _, n := range m.names {
				all.add(n, 0)
			}
		}
		return all.answer(nil)
	}
	out := []rest.AggregatedMetric{}
	for _, n := range names {
		values := make([]float64, 0, len(sets))
		for _, m := range sets {
			if v, ok := m.values[n]; ok {
				values = append(values, v)
			}
		}
		if len(values) == 0 {
			return []rest.AggregatedMetric{}
		}
		out = append(out, aggregateMetric(n, values, want))
	}
	return out
}

// aggregates reads ?agg=, all of them if there is none.
func aggregates(names []string) (map[string]bool, error) {
	known := []string{"min", "max", "avg", "sum", "skew"}
	if len(names) == 0 {
		names = known
	}
	want := map[string]bool{}
	for _, n := range names {
		n = strings.ToLower(n)
		if !slices.Contains(known, n) {
			return nil, invalid("Cannot resolve query parameter (agg) from value %q: expected one of %s", show(n), strings.Join(known, ", "))
		}
		want[n] = true
	}
	return want, nil
}

// chooseSubtasks reads ranges such as 0-3,7; nil means all.
func chooseSubtasks(ranges []string, n int) (map[int]bool, error) {
	if len(ranges) == 0 {
		return nil, nil
	}
	chosen := map[int]bool{}
	for _, r := range ranges {
		from, to, isRange := strings.Cut(r, "-")
		lo, err := strconv.ParseUint(from, 10, 31)
		hi := lo
		if err == nil && isRange {
			hi, err = strconv.ParseUint(to, 10, 31)
		}
		if err != nil || hi < lo {
			return nil, invalid("Cannot resolve query parameter (subtasks) from value %q: expected ranges such as 0-3,7", show(r))
		}
		for i := int(lo); i <= int(hi) && i < n; i++ {
			chosen[i] = true
		}
	}
	return chosen, nil
}

func aggregateMetric(name string, values []float64, want map[string]bool) rest.AggregatedMetric {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	mean := sum / float64(len(values))
	m := rest.AggregatedMetric{ID: name}
	pick := func(agg string, v float64) *float64 {
		if !want[agg] {
			return nil
		}
		return &v
	}
	m.Min = pick("min", slices.Min(values))
	m.Max = pick("max", slices.Max(values))
	m.Avg = pick("avg", mean)
	m.Sum = pick("sum", sum)
	m.Skew = pick("skew", skew(values, mean))
	return m
}

// skew is the mean absolute deviation over the mean, in percent, at most 100.
func skew(values []float64, mean float64) float64 {
	if mean == 0 {
		return 0
	}
	deviation := 0.0
	for _, v := range values {
		deviation += math.Abs(v - mean)
	}
	return min(100, 100*deviation/float64(len(values))/mean)
}

// jobSet are the metrics of a job.
func (s *Server) jobSet(ctx context.Context, id core.JobID) (*metricSet, error) {
	j, c, err := jobs.Ask(ctx, s.cfg.Dispatcher, id)
	if err != nil {
		return nil, notFoundJob(id, err)
	}
	m := newMetricSet()
	m.addAll("", &pb.MetricGroup{Metrics: jobs.Job(j, c, s.now())})
	if c != nil {
		m.texts = map[string]string{jobs.ExternalPath: cmp.Or(jobs.LastCheckpoint(c).Path, "n/a")}
	}
	return m, nil
}

func (s *Server) jobMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	m, err := s.jobSet(ctx, id)
	if err != nil {
		return none(err)
	}
	return m.answer(names), nil
}

// jobsMetrics aggregates over the jobs that run, or those of ?jobs=.
func (s *Server) jobsMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	want, err := aggregates(q.list("agg"))
	if err != nil {
		return nil, err
	}
	var ids []core.JobID
	for _, text := range q.list("jobs") {
		id, err := core.ParseJobID(text)
		if err != nil {
			return nil, invalid("Cannot resolve query parameter (jobs) from value %q: expected 32 hex digits", show(text))
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		if ids, err = jobs.Running(ctx, s.cfg.Dispatcher); err != nil {
			return nil, err
		}
	}
	var sets []*metricSet
	for _, id := range ids[:min(len(ids), maxNames)] {
		if m, err := s.jobSet(ctx, id); err == nil { // else it is not there any more
			sets = append(sets, m)
		}
	}
	return aggregateSets(sets, names, want), nil
}

func (s *Server) jobManagerMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	m := newMetricSet()
	o, err := s.cfg.Dispatcher.RequestClusterOverview(ctx, &pb.RequestClusterOverviewRequest{})
	switch {
	case err == nil:
		m.addAll("", &pb.MetricGroup{Metrics: jobs.Cluster(o)})
	case core.KindOf(err) != core.Unavailable || !q.values.Has("member"): // one that does not lead knows itself alone
		return nil, err
	}
	for _, g := range s.process() {
		m.addAll("", g)
	}
	m.addJVMPools()
	return m.answer(names), nil
}

// addJVMPools reports as unused the memory pools that only a JVM has. Flink's web UI shows NaN without them. It divides
// by their limits, and shows -1 as a dash.
func (m *metricSet) addJVMPools() {
	if _, ok := m.values["Status.JVM.Memory.Heap.Used"]; !ok {
		return // the process has reported no memory at all
	}
	for _, name := range []string{
		"Metaspace.Used", "Direct.Count", "Direct.MemoryUsed", "Direct.TotalCapacity",
		"Mapped.Count", "Mapped.MemoryUsed", "Mapped.TotalCapacity",
	} {
		m.add("Status.JVM.Memory."+name, 0)
	}
	m.add("Status.JVM.Memory.Metaspace.Max", -1)
}

// taskManagerSet are the metrics of a TaskManager.
func (s *Server) taskManagerSet(ctx context.Context, tm *pb.TaskManagerInfo) *metricSet {
	m := newMetricSet()
	if told := s.fetcher.get(ctx, core.JobID{}).processes[tm.GetResourceId()]; told != nil {
		for _, n := range told.names {
			m.add(n, told.values[n])
		}
	}
	m.addJVMPools()
	m.add("Status.Shuffle.Netty.UsedMemory", 0)
	m.add("Status.Shuffle.Netty.TotalMemory", -1)
	m.add("Status.Flink.Memory.Managed.Used", 0)
	m.add("Status.Flink.Memory.Managed.Total", float64(cmp.Or(tm.GetMemoryBytes(), -1)))
	m.add("slotsTotal", float64(tm.GetSlotsTotal()))
	m.add("slotsFree", float64(tm.GetSlotsFree()))
	return m
}

func (s *Server) taskManagerMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	tm, err := s.taskManagerInfo(ctx, q)
	if err != nil {
		return none(err)
	}
	return s.taskManagerSet(ctx, tm).answer(names), nil
}

// taskManagersMetrics aggregates over the TaskManagers, or those of ?taskmanagers=.
func (s *Server) taskManagersMetrics(ctx context.Context, q *query) (any, error) {
	names, err := q.metricNames()
	if err != nil {
		return nil, err
	}
	want, err := aggregates(q.list("agg"))
	if err != nil {
		return nil, err
	}
	all, err := s.registered(ctx)
	if err != nil {
		return nil, err
	}
	chosen := q.list("taskmanagers")
	var sets []*metricSet
	for _, tm := range all {
		if len(chosen) == 0 || slices.Contains(chosen, tm.GetResourceId()) {
			sets = append(sets, s.taskManagerSet(ctx, tm))
		}
	}
	return aggregateSets(sets, names, want), nil
}
