package monitor

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/scheduler"
)

// fetcher has the metrics of all TaskManagers, as their MetricQueryServices told them at most `every` ago. Those of tasks are many: they are
// asked for job by job.
type fetcher struct {
	registered func(context.Context) ([]*pb.TaskManagerInfo, error)
	ask        func(context.Context, *pb.TaskManagerInfo, core.JobID) (*pb.MetricDump, error) // nil: there is nobody to ask
	every      time.Duration
	now        func() time.Time
	usages     usages

	mu   sync.Mutex
	jobs map[core.JobID]*fetched
}

// fetched are the latest answers about a job.
type fetched struct {
	mu   sync.Mutex // held while TaskManagers are asked: who comes meanwhile waits for the answers
	at   time.Time
	last *Metrics // nil: nobody has been asked yet
}

// fetchTimeout bounds how long TaskManagers are waited for: those that do not answer have no metrics.
const fetchTimeout = 3 * time.Second

// Metrics are metrics by what they are about.
type Metrics struct {
	processes  map[string]*Set // by TaskManager
	workers    map[workerKey]*Set
	tasks      map[taskKey]*measuredTask
	unanswered []*pb.TaskManagerInfo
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
	f.forgetOld()
	f.jobs[job] = &fetched{}
	return f.jobs[job]
}

// ExpireMetrics makes the next call of Metrics ask again, after a request has changed what a job reports.
func (m *Monitor) ExpireMetrics(job core.JobID) {
	m.fetcher.mu.Lock()
	defer m.fetcher.mu.Unlock()
	delete(m.fetcher.jobs, job)
}

// forgetOld needs f.mu.
func (f *fetcher) forgetOld() {
	maps.DeleteFunc(f.jobs, func(_ core.JobID, kept *fetched) bool {
		if !kept.mu.TryLock() {
			return false // it is in use
		}
		defer kept.mu.Unlock()
		return f.now().Sub(kept.at) >= f.every
	})
}

// current returns fresh metrics for diagnoses, which compare them with the clock.
func (f *fetcher) current(ctx context.Context, j *scheduler.ArchivedJob) *Metrics {
	return f.within(ctx, j.ID, min(f.every, time.Second), func() *scheduler.ArchivedJob { return j })
}

// rests returns, by the ID of each job whose workers all rest, a number that changes when one of them has stirred.
func (f *fetcher) rests(ctx context.Context) map[string]float64 {
	f.mu.Lock()
	f.forgetOld() // Nobody asks again about a job that rests.
	f.mu.Unlock()
	rests := map[string]float64{}
	for worker, set := range f.current(ctx, &scheduler.ArchivedJob{}).workers {
		since := set.Values["restingSince"]
		if others, seen := rests[worker.job]; since == 0 || seen && others == 0 {
			rests[worker.job] = 0
		} else {
			rests[worker.job] += since
		}
	}
	return rests
}

// hosts returns the TaskManagers that have the current attempts of a job. Asking only those keeps the cost of a job's
// metrics from growing with the cluster.
func hosts(all []*pb.TaskManagerInfo, j *scheduler.ArchivedJob) []*pb.TaskManagerInfo {
	used := map[string]bool{}
	for i := range j.Vertices {
		for _, a := range CurrentAttempts(&j.Vertices[i]) {
			used[string(a.Resource)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(tm *pb.TaskManagerInfo) bool { return !used[tm.GetResourceId()] })
}

// within returns metrics that are at most maxAge old. It asks all TaskManagers if job is zero or read returns nil.
func (f *fetcher) within(
	ctx context.Context, job core.JobID, maxAge time.Duration, read func() *scheduler.ArchivedJob,
) *Metrics {
	kept := f.of(job)
	kept.mu.Lock()
	defer kept.mu.Unlock()
	if kept.last != nil && f.now().Sub(kept.at) < maxAge {
		return kept.last
	}
	m := &Metrics{processes: map[string]*Set{}, workers: map[workerKey]*Set{}, tasks: map[taskKey]*measuredTask{}}
	if f.ask == nil {
		return m
	}
	all, err := f.registered(ctx)
	if err != nil {
		return m
	}
	if job != (core.JobID{}) {
		if j := read(); j != nil {
			all = hosts(all, j)
		}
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
		if d == nil {
			m.unanswered = append(m.unanswered, all[i])
		}
	}
	kept.last, kept.at = m, f.now()
	if job == (core.JobID{}) {
		f.usages.record(all, m, kept.at)
	}
	return m
}

func (m *Metrics) add(tm string, d *pb.MetricDump) {
	for _, g := range d.GetGroups() {
		if g.GetScope() == metrics.ScopeTaskManager {
			if m.processes[tm] == nil {
				m.processes[tm] = NewSet()
			}
			m.processes[tm].AddGroup("", g)
			continue
		}
		if g.GetScope() == metrics.ScopeWorker {
			set := NewSet()
			set.AddGroup("", g)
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

// Process returns the metrics of a TaskManager, nil if it has not answered.
func (m *Metrics) Process(tm string) *Set { return m.processes[tm] }

// Worker returns the metrics of the process that runs a job on a TaskManager, nil if there are none.
func (m *Metrics) Worker(tm string, job core.JobID) *Set {
	return m.workers[workerKey{tm, job.String()}]
}

// task returns what is known of an attempt, nil if nothing is.
func (m *Metrics) task(job core.JobID, vertex core.VertexID, subtask, attempt int) []*pb.MetricGroup {
	t := m.tasks[taskKey{job.String(), vertex.String(), strconv.Itoa(subtask)}]
	if t == nil || t.attempt != attempt {
		return nil
	}
	return t.groups
}
