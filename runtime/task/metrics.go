package task

import (
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/network"
)

// MetricGroup is the metrics of a task, or of one of its operators.
type MetricGroup struct {
	Operator core.OperatorID // zero for the task's own metrics
	Name     string          // of the operator
	Path     []MetricPath    // user-defined groups within the operator's group
	Metrics  []*pb.Metric
}

// MetricPath is one level of nested metric groups. Its Value may be empty.
type MetricPath struct{ Name, Value string }

// The values of pb.Metric.Kind.
const (
	kindCounter   = "counter"
	kindGauge     = "gauge"
	kindMeter     = "meter"
	kindHistogram = "histogram"
)

// reporter computes a task's metrics from what the task has published. It is safe from any goroutine.
type reporter struct {
	vertex   *graph.JobVertex
	terminal bool // the vertex has no outputs
	gate     *network.Gate
	meter    *meter
	built    atomic.Pointer[built] // nil until the operators are created
	rates    rates
}

// built holds the parts of the operator chain that other goroutines may read.
type built struct {
	inputs []operator.Input
	joint  shownJoint          // nil unless the head of the chain has two inputs
	sent   []*operator.Traffic // by edge
	flows  []flow              // by operator; empty if the subtask was restored as finished
}

// shownJoint is an operator.Joint whose event time any goroutine may read.
type shownJoint interface{ ShownEventTime() int64 }

// flow holds the counters whose sums are an operator's input and output record counts.
type flow struct {
	in, out []*operator.Counter
	sink    bool
}

// written counts the records that the sinks of the chain have received. ok is false if it has none.
func (b *built) written() (n int64, ok bool) {
	for _, f := range b.flows {
		if f.sink {
			n, ok = n+sum(f.in), true
		}
	}
	return n, ok
}

// structure returns the task's inputs and counters, which are empty until the chain is built. It is safe from any
// goroutine.
func (rp *reporter) structure() *built {
	if b := rp.built.Load(); b != nil {
		return b
	}
	return &built{}
}

func sum(counters []*operator.Counter) (n int64) {
	for _, c := range counters {
		n += c.Shown()
	}
	return n
}

// reading collects the metrics of one report, along with the sample of counters for later rates.
type reading struct {
	base, now sample
	operator  int // see total
	metrics   []*pb.Metric
}

func (r *reading) add(name, kind string, value float64) {
	r.metrics = append(r.metrics, &pb.Metric{Name: name, Kind: kind, Value: value})
}

func (r *reading) gauge(name string, value float64) { r.add(name, kindGauge, value) }

// rate returns by how much a published counter has risen per second.
func (r *reading) rate(name string, c *operator.Counter, n int64) float64 {
	return r.slope(total{r.operator, name, c}, n, r.now.counted-r.base.counted)
}

// slope records the value n of a counter, and returns its change per second since the base sample, nanos ago.
func (r *reading) slope(key total, n, nanos int64) float64 {
	r.now.totals[key] = n
	if nanos <= 0 {
		return 0
	}
	return float64(n-r.base.totals[key]) / time.Duration(nanos).Seconds()
}

// counter adds a total and its rate, under Flink's two names.
func (r *reading) counter(name string, n int64) {
	r.add(name, kindCounter, float64(n))
	r.add(name+"PerSecond", kindMeter, r.rate(name, nil, n))
}

func (r *reading) take() []*pb.Metric {
	out := r.metrics
	r.metrics = nil
	return out
}

// readMetrics returns all metrics of the task and its operators. It is safe from any goroutine.
func (rp *reporter) readMetrics(now int64, tm times, io core.IOMetrics, metrics []metric) []MetricGroup {
	r := &reading{base: rp.rates.base(now), now: sample{now, now, map[total]int64{}}, operator: -1}
	if counted := rp.meter.counted.Load(); tm.waiting == 0 && counted > 0 {
		r.now.counted = min(counted, now)
	}
	defer func() { rp.rates.keep(r.now) }()
	rp.taskMetrics(r, tm, io)
	rp.progressMetrics(r, io, metrics)
	groups := append([]MetricGroup{{Metrics: r.take()}}, r.within(core.OperatorID{}, "", metrics)...)
	flows := rp.structure().flows
	for i := range rp.vertex.Operators {
		r.operator = i
		op := &rp.vertex.Operators[i]
		if flows != nil {
			rp.operatorMetrics(r, i, flows[i], tm, metrics)
		}
		for _, m := range metrics {
			if m.group.op == op.ID && len(m.group.path) == 0 {
				r.metric(m)
			}
		}
		groups = append(groups, MetricGroup{Operator: op.ID, Name: op.Name, Metrics: r.take()})
		groups = append(groups, r.within(op.ID, op.Name, metrics)...)
	}
	return groups
}

// within reads the nested metric groups of an operator, or of the task if op is zero.
func (r *reading) within(op core.OperatorID, name string, metrics []metric) (groups []MetricGroup) {
	for k, m := range metrics {
		if m.group.op != op || len(m.group.path) == 0 || slices.ContainsFunc(metrics[:k], m.sameGroup) {
			continue
		}
		for _, other := range metrics[k:] {
			if m.sameGroup(other) {
				r.metric(other)
			}
		}
		groups = append(groups, MetricGroup{Operator: op, Name: name, Path: m.group.path, Metrics: r.take()})
	}
	return groups
}

// sameGroup reports whether other belongs to the same metric group as m.
func (m *metric) sameGroup(other metric) bool {
	return m.group.op == other.group.op && slices.Equal(m.group.path, other.group.path)
}

// countersWithRate count the records that are missing from results. Their rate shows a recent loss after a long run.
var countersWithRate = []string{
	"numLateRecordsDropped", "numRecordsSkipped", "skippedRecords", "numNullRecordsDropped", "numDeadLetters",
}

// metric adds the current value of a metric that an operator registered.
func (r *reading) metric(m metric) {
	switch {
	case m.kind == kindMeter:
		r.add(m.name, kindMeter, r.rate(m.name, m.counter, m.counter.Shown()))
	case m.counter != nil && slices.Contains(countersWithRate, m.name):
		r.counter(m.name, m.counter.Shown())
	case m.counter != nil:
		r.add(m.name, kindCounter, float64(m.counter.Shown()))
	case m.gauge != nil && m.name == "pendingRecords":
		r.backlog(m.readGauge())
	case m.gauge != nil:
		r.gauge(m.name, m.readGauge())
	default:
		d := m.histogram.Distribution()
		one := float64(max(m.unit, 1))
		p := &pb.MetricDistribution{Count: d.Count, Sum: d.Sum / one, Min: d.Min / one, Max: d.Max / one, Mean: d.Mean / one, Stddev: d.StdDev / one}
		for _, q := range quantiles {
			p.Quantiles = append(p.Quantiles, d.Quantile(q)/one)
		}
		r.metrics = append(r.metrics, &pb.Metric{Name: m.name, Kind: kindHistogram, Value: float64(d.Count), Distribution: p})
	}
}

// backlog adds the number of records that a source has yet to read, and its growth per second.
func (r *reading) backlog(pending float64) {
	r.gauge("pendingRecords", pending)
	if math.IsNaN(pending) {
		return
	}
	key := total{operator: r.operator, name: "pendingRecords"}
	growth := r.slope(key, int64(pending), r.now.at-r.base.at)
	if _, known := r.base.totals[key]; known { // The initial backlog does not count as growth.
		r.gauge("pendingRecordsGrowthPerSecond", growth)
	}
}

// progressMetrics adds the time of this reading, and the times when input, output and event time last advanced. They
// are Unix milliseconds, or 0 for never, and only as precise as the interval between readings.
func (rp *reporter) progressMetrics(r *reading, io core.IOMetrics, metrics []metric) {
	now := time.Now().UnixMilli()
	changed := func(name string, value, initial int64) {
		r.gauge(name, float64(rp.rates.changedAt(name, value, initial, now)))
	}
	r.gauge("reportTime", float64(now))
	changed("lastRecordInTime", int64(io.RecordsIn), 0)
	if written, ok := rp.structure().written(); ok {
		changed("lastRecordSendTime", written, 0)
	}
	w, _ := rp.watermarkOf(len(rp.vertex.Operators)-1, metrics)
	changed("lastWatermarkTime", w.out, operator.NoTimestamp)
}

// quantiles are those of pb.MetricDistribution, in its order.
var quantiles = [...]float64{0.5, 0.75, 0.95, 0.98, 0.99, 0.999}

// readGauge calls a user-defined gauge. It runs outside the task's goroutine, so it recovers a panic and returns NaN.
func (m *metric) readGauge() (v float64) {
	defer func() {
		if recover() != nil {
			v = math.NaN()
		}
	}()
	return m.gauge()
}

// taskMetrics adds Flink's metrics of a task.
func (rp *reporter) taskMetrics(r *reading, tm times, io core.IOMetrics) {
	m := rp.meter
	local, remote := &m.local, &m.remote
	r.counter("numRecordsIn", int64(io.RecordsIn))
	r.counter("numRecordsOut", int64(io.RecordsOut))
	r.counter("numBytesIn", int64(io.BytesIn))
	r.counter("numBytesOut", int64(io.BytesOut))
	var buffers int64
	for _, s := range rp.structure().sent {
		buffers += s.Buffers.Shown()
	}
	r.counter("numBuffersOut", buffers)
	r.counter("numFiredTimers", m.fired.Shown())
	for _, old := range []string{"Shuffle.Netty.Input.", ""} { // Flink reports these under both names.
		r.counter(old+"numBuffersInLocal", local.Buffers.Shown())
		r.counter(old+"numBuffersInRemote", remote.Buffers.Shown())
		r.counter(old+"numBytesInLocal", local.Bytes.Shown())
		r.counter(old+"numBytesInRemote", remote.Bytes.Shown())
	}
	queued, credits := rp.gate.Queue()
	queued += int(m.inbox.Load())
	r.gauge("Shuffle.Netty.Input.Buffers.inputQueueLength", float64(queued))
	r.gauge("Shuffle.Netty.Input.Buffers.inPoolUsage", share(queued, credits))
	r.gauge("Shuffle.Netty.Input.Buffers.inputExclusiveBuffersUsage", share(queued, credits))
	r.gauge("Shuffle.Netty.Output.Buffers.outputQueueLength", float64(m.used.Load()))
	r.gauge("Shuffle.Netty.Output.Buffers.outPoolUsage", share(int(m.used.Load()), int(m.credits.Load())))

	const ms = float64(time.Millisecond)
	perSecond := func(name string, nanos int64) float64 {
		return min(r.slope(total{operator: -1, name: name}, nanos, r.now.at-r.base.at)/ms, 1000)
	}
	busy, idle := perSecond("busy", tm.busy), perSecond("idle", tm.idle)
	soft, hard := perSecond("soft", tm.soft), perSecond("hard", tm.hard)
	r.gauge("busyTimeMsPerSecond", busy)
	r.gauge("idleTimeMsPerSecond", idle)
	r.gauge("softBackPressuredTimeMsPerSecond", soft)
	r.gauge("hardBackPressuredTimeMsPerSecond", hard)
	r.gauge("backPressuredTimeMsPerSecond", min(soft+hard, 1000))
	r.gauge("loadSince", float64(rp.rates.load(busy, idle, soft+hard)))
	r.gauge("accumulateBusyTimeMs", float64(io.BusyMillis))
	r.gauge("accumulateIdleTimeMs", float64(io.IdleMillis))
	r.gauge("accumulateBackPressuredTimeMs", float64(io.BackpressuredMillis))
	held := 0.0
	if tm.waiting > 0 && tm.waits != waitsForWork {
		held = 1
	}
	r.gauge("isBackPressured", held)
	r.gauge("currentInputWatermark", float64(rp.inputWatermark()))
	r.gauge("mailboxQueueSize", float64(rp.gate.QueuedActions()))
	r.add("mailboxMailsPerSecond", kindMeter, r.rate("mails", nil, m.actions.Shown()))
	r.gauge("initializationTime", float64(m.begin.Load())/ms)
	r.gauge("checkpointAlignmentTime", float64(m.aligned.Load()))
	r.gauge("checkpointStartDelayNanos", float64(m.delayed.Load()))
}

func share(part, whole int) float64 {
	if whole == 0 {
		return 0
	}
	return float64(part) / float64(whole)
}

// operatorMetrics adds Flink's metrics of operator i of the chain.
func (rp *reporter) operatorMetrics(r *reading, i int, f flow, tm times, registered []metric) {
	in, out := sum(f.in), sum(f.out)
	r.counter("numRecordsIn", in)
	r.counter("numRecordsOut", out)
	if last := i == len(rp.vertex.Operators)-1; f.sink || last && rp.terminal {
		r.add("numRecordsSend", kindCounter, float64(in))
	}
	watermark, own := rp.watermarkOf(i, registered)
	if i > 0 || !rp.vertex.Source {
		r.gauge("currentInputWatermark", float64(watermark.in))
	}
	if inputs := rp.structure().inputs; i == 0 && len(inputs) > 1 {
		for k, input := range inputs {
			r.gauge("currentInput"+strconv.Itoa(k+1)+"Watermark", float64(input.Watermark()))
		}
	}
	if !own { // Otherwise the operator has registered this gauge itself.
		r.gauge("currentOutputWatermark", float64(watermark.out))
	}
	if i == 0 && rp.vertex.Source {
		idle := 0.0
		if tm.waiting > 0 && tm.waits == waitsForWork {
			idle = float64(tm.waiting) / float64(time.Millisecond)
		}
		r.gauge("sourceIdleTime", idle)
		if w := watermark.out; own && w > operator.NoTimestamp && w < operator.MaxWatermark {
			r.gauge("watermarkLag", float64(time.Now().UnixMilli()-w))
		}
	}
}

type watermarks struct{ in, out int64 }

// watermarkOf returns the watermarks of operator i. An operator forwards its input watermark unless it has registered a
// currentOutputWatermark gauge. own reports whether operator i has.
func (rp *reporter) watermarkOf(i int, registered []metric) (w watermarks, own bool) {
	w.out = operator.NoTimestamp
	if !rp.vertex.Source {
		w.out = rp.inputWatermark()
	}
	for k := range i + 1 {
		w.in, own = w.out, false
		for _, m := range registered {
			if m.group.op == rp.vertex.Operators[k].ID && m.name == "currentOutputWatermark" && m.gauge != nil {
				w.out, own = int64(m.readGauge()), true
			}
		}
	}
	return w, own
}

// inputWatermark returns the watermark of the task's inputs together, or NoTimestamp if it has no inputs. It is safe
// from any goroutine.
func (rp *reporter) inputWatermark() int64 {
	if j := rp.structure().joint; j != nil { // It leaves out an input that is idle or untimed.
		return j.ShownEventTime()
	}
	inputs := rp.structure().inputs
	if len(inputs) == 0 {
		return operator.NoTimestamp
	}
	least := operator.MaxWatermark
	for _, in := range inputs {
		least = min(least, in.Watermark())
	}
	return least
}
