package task

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// maxMetrics limits the metrics that a task's functions may register, so that a program that derives names from its
// data cannot overload the processes that collect them.
const maxMetrics = 1000

// metric is one metric that an operator registered; one of counter, gauge and histogram is set.
type metric struct {
	group     *metricGroup
	name      string
	kind      string
	counter   *operator.Counter
	gauge     func() float64
	histogram *operator.Histogram
	unit      time.Duration // reporting unit of a histogram of nanoseconds; 0 reports raw values
}

func (m *metric) publish() {
	switch {
	case m.counter != nil:
		m.counter.Publish()
	case m.histogram != nil:
		m.histogram.Publish()
	}
}

// registry holds the metrics that a task's operators have registered. It is safe from any goroutine.
type registry struct {
	log     *slog.Logger
	mu      sync.Mutex
	metrics []metric
	warned  bool // the warning about maxMetrics was logged
	wasRead bool // a report has read the metrics since the last publish
}

// list returns the metrics. If reading is set, the next publish says so.
func (r *registry) list(reading bool) []metric {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wasRead = r.wasRead || reading
	return r.metrics
}

// publish makes the current values visible to other goroutines, and reports whether anybody has read the earlier ones.
// Only the task's goroutine may call it.
func (r *registry) publish() (wasRead bool) {
	r.mu.Lock()
	metrics := r.metrics
	wasRead, r.wasRead = r.wasRead, false
	r.mu.Unlock()
	for i := range metrics {
		metrics[i].publish()
	}
	return wasRead
}

// wantHistograms makes the next publish include the histograms, which it otherwise does only after a report.
func (r *registry) wantHistograms() {
	for _, m := range r.list(false) {
		if m.histogram != nil {
			m.histogram.Want()
		}
	}
}

// metricGroup implements operator.MetricGroup.
type metricGroup struct {
	registry *registry
	op       core.OperatorID
	path     []MetricPath
}

// find returns the metric with this name and kind, and registers it with create if it is new. It returns nil if the
// task already has maxMetrics.
func (g *metricGroup) find(name, kind string, create func(*metric)) *metric {
	r := g.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.metrics {
		m := &r.metrics[i]
		if m.name == name && m.kind == kind && m.group.op == g.op && slices.Equal(m.group.path, g.path) {
			return m
		}
	}
	if len(r.metrics) == maxMetrics {
		if !r.warned {
			r.warned = true
			r.log.Warn("the task has too many metrics; further ones are not reported", "limit", maxMetrics, "metric", name)
		}
		return nil
	}
	m := metric{group: g, name: name, kind: kind}
	create(&m)
	r.metrics = append(r.metrics, m)
	return &m
}

// Counter implements operator.MetricGroup.
func (g *metricGroup) Counter(name string) *operator.Counter { return g.counter(name, kindCounter) }

// Meter implements operator.MetricGroup.
func (g *metricGroup) Meter(name string) *operator.Counter { return g.counter(name, kindMeter) }

func (g *metricGroup) counter(name, kind string) *operator.Counter {
	if m := g.find(name, kind, func(m *metric) { m.counter = new(operator.Counter) }); m != nil {
		return m.counter
	}
	return new(operator.Counter)
}

// Gauge implements operator.MetricGroup.
func (g *metricGroup) Gauge(name string, value func() float64) {
	g.find(name, kindGauge, func(m *metric) { m.gauge = value })
}

// Histogram implements operator.MetricGroup.
func (g *metricGroup) Histogram(name string) *operator.Histogram {
	if m := g.find(name, kindHistogram, func(m *metric) { m.histogram = new(operator.Histogram) }); m != nil {
		return m.histogram
	}
	return new(operator.Histogram)
}

// Group implements operator.MetricGroup.
func (g *metricGroup) Group(name, value string) operator.MetricGroup {
	return &metricGroup{g.registry, g.op, append(slices.Clip(g.path), MetricPath{name, value})}
}

// Remove implements operator.MetricGroup.
func (g *metricGroup) Remove() {
	r := g.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	// Readers may still be using the old slice, so modify a copy.
	r.metrics = slices.DeleteFunc(slices.Clone(r.metrics), func(m metric) bool {
		return m.group.op == g.op && len(m.group.path) >= len(g.path) && slices.Equal(m.group.path[:len(g.path)], g.path)
	})
}
