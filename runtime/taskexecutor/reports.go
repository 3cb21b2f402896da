package taskexecutor

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
)

// The reports of a busy worker come with each heartbeat. One that rests is only pinged, with rarer heartbeats, and
// reports when somebody asks for its metrics.

const (
	// reportTimeout bounds how long a heartbeat waits for the counters of the worker.
	reportTimeout = 500 * time.Millisecond
	// refreshAfter is the age from which the metrics of a resting worker are fetched again, within refreshTimeout.
	refreshAfter   = 2 * time.Second
	refreshTimeout = time.Second
)

// restful is a Worker that can rest. It calls Stirred of its events when it stops doing so.
type restful interface {
	Rests() bool
	Ping(ctx context.Context) (*pb.WorkerReport, error)
}

// workerMetrics holds the metrics that a worker has reported for its process and its tasks.
type workerMetrics struct {
	process *pb.MetricGroup
	tasks   func() []*pb.MetricGroup
	at      time.Time // of tasks
	resting bool      // so no heartbeat has renewed tasks since
	// silentSince is when the worker began to miss requests. It is zero if it has answered the last one.
	silentSince time.Time
}

// processWithSilence adds what a worker cannot report itself. A duration does not depend on this machine's clock.
func (m *workerMetrics) processWithSilence() *pb.MetricGroup {
	if m.silentSince.IsZero() {
		return m.process
	}
	g := proto.CloneOf(m.process)
	g.Metrics = append(g.Metrics, metrics.Gauge("unansweredMillis", float64(time.Since(m.silentSince).Milliseconds())))
	return g
}

// rests is safe from any goroutine. w may be nil.
func (w *workerEntry) rests() bool {
	if w == nil {
		return false
	}
	worker, ok := w.worker.(restful)
	m := w.metrics.Load()
	return ok && m != nil && m.resting && worker.Rests()
}

// report asks the worker, and keeps its metrics. It returns nil if there is no answer in time. It may be called from
// any goroutine.
func (w *workerEntry) report(ctx context.Context, ping bool, timeout time.Duration) *pb.WorkerReport {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ask := w.worker.Report
	if ping {
		ask = w.worker.(restful).Ping
	}
	r, err := ask(ctx)
	var m workerMetrics
	if last := w.metrics.Load(); last != nil {
		m = *last
	}
	if err != nil {
		r, m.silentSince = nil, cmp.Or(m.silentSince, time.Now())
		if m.resting { // It may hang, which the next heartbeats find out.
			m.resting = false
			defer w.Stirred()
		}
	}
	if r.GetProcess() != nil { // otherwise keep the metrics of the previous report
		m.process, m.silentSince = r.GetProcess(), time.Time{}
		if !ping || len(r.GetMetrics()) > 0 {
			m.at, m.resting, m.tasks = time.Now(), r.GetResting(), sync.OnceValue(func() []*pb.MetricGroup {
				var d pb.MetricDump
				if err := proto.Unmarshal(r.GetMetrics(), &d); err != nil {
					w.t.log.Warn("metrics of a worker cannot be read", keyJob, w.job.id, keyCause, err)
				}
				return d.GetGroups()
			})
		}
	}
	if m.tasks != nil {
		w.metrics.Store(&m)
	}
	return r
}

// Stirred resumes the reports. Their times are spread, because one change can wake many jobs at once.
func (w *workerEntry) Stirred() {
	w.t.ep.Run(func() {
		if j := w.job; j.monitor != nil && j.slowed {
			j.slowed = false
			j.monitor.BeatIn(j.id, j.heartbeats.Interval/4+rand.N(j.heartbeats.Interval/2+1))
		}
	})
}

// pace follows a heartbeat, whose answer took some time. Those of all resting jobs go together, at the cluster's
// heartbeat interval. A JobManager that answers slowly gets fewer too, or hundreds of jobs would keep it overloaded.
func (t *TaskExecutor) pace(j *job, took time.Duration) {
	rare := min(t.rm.interval, j.heartbeats.Timeout/5)
	relief := min(10*took, rare-took)
	if j.slowed = j.monitor != nil && j.worker.rests() && rare > j.heartbeats.Interval; j.slowed {
		j.monitor.BeatIn(j.id, retry.Aligned(rare))
	} else if j.monitor != nil && relief > j.heartbeats.Interval {
		j.monitor.BeatIn(j.id, relief)
	}
}

// publish makes the workers known to Metrics.
func (t *TaskExecutor) publish() { t.published.Store(new(t.workers())) }

// allRest reports whether there are workers, and all of them rest. It may be called from any goroutine.
func (t *TaskExecutor) allRest() bool {
	all := t.published.Load()
	return all != nil && len(*all) > 0 && !slices.ContainsFunc(*all, func(w *workerEntry) bool { return !w.rests() })
}

// Metrics returns the latest process metrics of all workers, and the task metrics of the jobs that of selects. It may
// be called from any goroutine. The result is read-only.
func (t *TaskExecutor) Metrics(of func(core.JobID) bool) []*pb.MetricGroup {
	all := t.published.Load()
	if all == nil {
		return nil
	}
	var refreshing sync.WaitGroup
	for _, w := range *all {
		if m := w.metrics.Load(); m != nil && m.resting && of(w.job.id) && time.Since(m.at) >= refreshAfter {
			refreshing.Go(func() { w.report(context.Background(), false, refreshTimeout) })
		}
	}
	refreshing.Wait()
	var groups []*pb.MetricGroup
	for _, w := range *all {
		if m := w.metrics.Load(); m != nil {
			groups = append(groups, m.processWithSilence())
			if of(w.job.id) {
				groups = append(groups, m.tasks()...)
			}
		}
	}
	return groups
}
