package web

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
)

// fetcher has the metrics of all TaskManagers, as their MetricQueryServices told them at most `every` ago. Those of tasks are many: they are
// asked for job by job.
type fetcher struct {
	registered func(context.Context) ([]*pb.TaskManagerInfo, error)
	ask        func(context.Context, *pb.TaskManagerInfo, core.JobID) (*pb.MetricDump, error) // nil: there is nobody to ask
	every      time.Duration
	now        func() time.Time

	mu   sync.Mutex
	jobs map[core.JobID]*fetched
}

// fetched are the latest answers about a job.
type fetched struct {
	mu   sync.Mutex // held while TaskManagers are asked: who comes meanwhile waits for the answers
	at   time.Time
	last *measured // nil: nobody has been asked yet
}

// fetchTimeout bounds how long TaskManagers are waited for: those that do not answer have no metrics.
const fetchTimeout = 3 * time.Second

// measured are metrics by what they are about.
type measured struct {
	processes map[string]*metricSet // by TaskManager
	workers   map[workerKey]*metricSet
	tasks     map[taskKey]*measuredTask
}

type taskKey struct{ job, vertex, subtask string }

// workerKey names the process that runs the tasks of a job on a TaskManager.
type workerKey struct{ tm, job string }

// measuredTask is the latest attempt of a subtask.
type measuredTask struct {
	attempt int
	groups  []*pb.MetricGroup
}

// of returns what is kept of a job, and forgets what is too old of others.
func (f *fetcher) of(job core.JobID) *fetched {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.jobs[job]; known != nil {
		return known
	}
	maps.DeleteFunc(f.jobs, func(_ core.JobID, kept *fetched) bool {
		if !kept.mu.TryLock() {
			return false // it is in use
		}
		defer kept.mu.Unlock()
		return f.now().Sub(kept.at) >= f.every
	})
	f.jobs[job] = &fetched{}
	return f.jobs[job]
}

// get returns the metrics of all TaskManagers and their workers, and of the tasks of a job if one is named, after asking for them if the last
// answers are too old.
func (f *fetcher) get(ctx context.Context, job core.JobID) *measured {
	return f.within(ctx, job, f.every)
}

// current is get for diagnoses, which compare metrics with the clock.
func (f *fetcher) current(ctx context.Context, job core.JobID) *measured {
	return f.within(ctx, job, min(f.every, time.Second))
}

func (f *fetcher) within(ctx context.Context, job core.JobID, maxAge time.Duration) *measured {
	kept := f.of(job)
	kept.mu.Lock()
	defer kept.mu.Unlock()
	if kept.last != nil && f.now().Sub(kept.at) < maxAge {
		return kept.last
	}
	m := &measured{processes: map[string]*metricSet{}, workers: map[workerKey]*metricSet{}, tasks: map[taskKey]*measuredTask{}}
	if f.ask == nil {
		return m
	}
	all, err := f.registered(ctx)
	if err != nil {
		return m
	}
	// Who asked may go away; the answers are for those who come after, too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
	defer cancel()
	dumps := make([]*pb.MetricDump, len(all))
	var asked sync.WaitGroup
	for i, tm := range all {
		asked.Go(func() {
			if dump, err := f.ask(ctx, tm, job); err == nil {
				dumps[i] = dump
			}
		})
	}
	asked.Wait()
	for i, d := range dumps {
		m.add(all[i].GetResourceId(), d)
	}
	kept.last, kept.at = m, f.now()
	return m
}

func (m *measured) add(tm string, d *pb.MetricDump) {
	for _, g := range d.GetGroups() {
		if g.GetScope() == metrics.ScopeTaskManager {
			if m.processes[tm] == nil {
				m.processes[tm] = newMetricSet()
			}
			m.processes[tm].addAll("", g)
			continue
		}
		if g.GetScope() == metrics.ScopeWorker {
			set := newMetricSet()
			set.addAll("", g)
			m.workers[workerKey{tm, metrics.VarOf(g, metrics.VarJob)}] = set
			continue
		}
		if !strings.HasPrefix(g.GetScope(), metrics.ScopeTask) {
			continue
		}
		attempt, err := strconv.Atoi(metrics.VarOf(g, metrics.VarAttemptNum))
		if err != nil {
			continue
		}
		key := taskKey{metrics.VarOf(g, metrics.VarJob), metrics.VarOf(g, metrics.VarTask), metrics.VarOf(g, metrics.VarSubtask)}
		t := m.tasks[key]
		if t == nil || t.attempt < attempt {
			t = &measuredTask{attempt: attempt}
			m.tasks[key] = t
		}
		if t.attempt == attempt {
			t.groups = append(t.groups, g)
		}
	}
}

// task returns what is known of an attempt, nil if nothing is.
func (m *measured) task(job core.JobID, vertex core.VertexID, subtask, attempt int) []*pb.MetricGroup {
	t := m.tasks[taskKey{job.String(), vertex.String(), strconv.Itoa(subtask)}]
	if t == nil || t.attempt != attempt {
		return nil
	}
	return t.groups
}

// prefixOf is what stands before the names of a group in Flink's ids: operator, groups within.
func prefixOf(g *pb.MetricGroup) string {
	var prefix strings.Builder
	rest, ok := strings.CutPrefix(g.GetScope(), metrics.ScopeOperator)
	if ok {
		prefix.WriteString(idOf(metrics.VarOf(g, metrics.VarOperatorName)) + ".")
	} else if rest, ok = strings.CutPrefix(g.GetScope(), metrics.ScopeTask); !ok {
		return ""
	}
	for word := range strings.SplitSeq(strings.TrimPrefix(rest, "."), ".") {
		if word == "" {
			continue
		}
		prefix.WriteString(idOf(word) + ".")
		if v := metrics.VarOf(g, word); v != "" {
			prefix.WriteString(idOf(v) + ".")
		}
	}
	return prefix.String()
}

// metricID makes the id of a metric out of its name, in which points stay: an id with a comma could not be asked for.
func metricID(name string) string {
	parts := strings.Split(name, ".")
	for i := range parts {
		parts[i] = idOf(parts[i])
	}
	return strings.Join(parts, ".")
}

// idOf makes a name part of an id.
func idOf(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '-' {
			return r
		}
		return '_'
	}, name)
}

// quantileNames are Flink's, in the order of pb.MetricDistribution.
var quantileNames = [...]string{"_median", "_p75", "_p95", "_p98", "_p99", "_p999"}

// addAll adds the metrics of a group; a histogram is several.
func (m *metricSet) addAll(prefix string, g *pb.MetricGroup) {
	for _, metric := range g.GetMetrics() {
		name := prefix + metricID(metric.GetName())
		d := metric.GetDistribution()
		if d == nil {
			m.add(name, metric.GetValue())
			continue
		}
		m.add(name+"_count", float64(d.GetCount()))
		m.add(name+"_min", d.GetMin())
		m.add(name+"_max", d.GetMax())
		m.add(name+"_mean", d.GetMean())
		m.add(name+"_stddev", d.GetStddev())
		for i, q := range d.GetQuantiles() {
			if i < len(quantileNames) {
				m.add(name+quantileNames[i], q)
			}
		}
	}
}
