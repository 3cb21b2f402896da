package web

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
)

const (
	monitorInterval = 5 * time.Second
	// The monitor pauses at least monitorPause times as long as a round took, which bounds its cost on large clusters.
	monitorPause  = 20
	longestPause  = time.Minute
	historyLength = 120 // samples per vertex
	healthMaxAge  = 2 * monitorInterval
	jobsAtOnce    = 8
)

// monitor remembers the health and the recent load of running jobs. It exists in the leader's memory only.
type monitor struct {
	mu   sync.Mutex
	jobs map[core.JobID]*observed
}

type observed struct {
	at      time.Time
	health  rest.JobHealth
	history map[core.VertexID][]rest.VertexSample
}

// watchJobs samples all running jobs until the server closes.
func (s *Server) watchJobs() {
	for pause := monitorInterval; ; {
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(pause):
		}
		begin := time.Now()
		_, _ = s.observeJobs(s.ctx, monitorInterval/2) // it fails on a standby, which has no jobs
		pause = min(max(monitorInterval, monitorPause*time.Since(begin)), longestPause)
	}
}

// observeJobs returns the health of all running jobs, after sampling those whose last sample is maxAge old.
func (s *Server) observeJobs(ctx context.Context, maxAge time.Duration) ([]rest.JobHealth, error) {
	ids, err := jobs.Running(ctx, s.cfg.Dispatcher)
	if err != nil {
		return nil, err
	}
	m := &s.monitor
	m.mu.Lock()
	maps.DeleteFunc(m.jobs, func(id core.JobID, _ *observed) bool { return !slices.Contains(ids, id) })
	due := slices.DeleteFunc(slices.Clone(ids), func(id core.JobID) bool {
		return m.jobs[id] != nil && s.now().Sub(m.jobs[id].at) < maxAge
	})
	m.mu.Unlock()
	var sampling errgroup.Group
	sampling.SetLimit(jobsAtOnce)
	for _, id := range due {
		sampling.Go(func() error {
			s.observe(ctx, id)
			return nil
		})
	}
	_ = sampling.Wait() // none has an error
	m.mu.Lock()
	defer m.mu.Unlock()
	health := []rest.JobHealth{}
	for _, id := range ids {
		if o := m.jobs[id]; o != nil {
			health = append(health, o.health)
		}
	}
	return health, nil
}

func (s *Server) observe(ctx context.Context, id core.JobID) {
	j, err := s.readJob(ctx, id)
	if err != nil {
		j = nil // it has just ended, or the leader has changed: an earlier diagnosis no longer holds
	}
	health := rest.JobHealth{ID: id, Health: explain.Unknown.Health(), Cause: string(explain.Unknown),
		Sentence: "The job's status is unavailable."}
	var marks []rest.VertexWatermark
	if j != nil {
		found := explain.Explain(s.facts(ctx, j))
		health.Health, health.Cause = found.Cause.Health(), string(found.Cause)
		health.Sentence, health.Since = found.Sentence, found.Since
		marks = s.vertexWatermarks(ctx, j)
	}
	m := &s.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.jobs[id]
	if o == nil {
		o = &observed{history: map[core.VertexID][]rest.VertexSample{}}
		m.jobs[id] = o
	}
	o.at, o.health = s.now(), health
	for _, v := range marks {
		samples := append(o.history[v.ID], rest.VertexSample{Time: o.at.UnixMilli(), RecordsIn: v.RecordsIn,
			RecordsOut: v.RecordsOut, Busy: v.Busy, Backpressured: v.Backpressured, Lag: v.Lag})
		o.history[v.ID] = samples[max(0, len(samples)-historyLength):]
	}
}

func (s *Server) jobsHealth(ctx context.Context, _ *query) (any, error) {
	health, err := s.observeJobs(ctx, healthMaxAge)
	return rest.JobsHealth{Jobs: health}, err
}

func (s *Server) vertexHistory(ctx context.Context, q *query) (any, error) {
	g, _, err := s.vertexOf(ctx, q)
	if err != nil {
		return nil, err
	}
	job, err := q.job()
	if err != nil {
		return nil, err
	}
	out := rest.VertexHistory{Samples: []rest.VertexSample{}}
	s.monitor.mu.Lock()
	defer s.monitor.mu.Unlock()
	if o := s.monitor.jobs[job]; o != nil {
		out.Samples = append(out.Samples, o.history[g.ID]...)
	}
	return out, nil
}
