package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/bench/internal/measure"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// leaderLost is what kills of the JobManager that leads did to clients, and to the output of jobs. Times are milliseconds.
type leaderLost struct {
	Kills    int       `json:"kills"`
	Restarts int       `json:"restarts"` // of all jobs
	REST     []float64 `json:"rest_ms"`  // from each kill until another JobManager has answered a request for the jobs
	RESTP50  float64   `json:"rest_ms_p50"`
	RESTP99  float64   `json:"rest_ms_p99"`
	RESTMax  float64   `json:"rest_ms_max"`

	SilentP50 float64 `json:"silent_ms_p50"` // longest time without a row at the sinks of the job that is at least once
	SilentMax float64 `json:"silent_ms_max"`
	FreshP50  float64 `json:"fresh_ms_p50"` // until a row that was never seen before
	FreshMax  float64 `json:"fresh_ms_max"`

	CommittedP50 float64 `json:"committed_gap_ms_p50,omitempty"` // longest time between two commits of the job that is exactly once
	CommittedMax float64 `json:"committed_gap_ms_max,omitempty"`
}

// haRate is how many records a second each of the two jobs reads.
const haRate = 20_000

// haKeys is how many keys the state of the job that is at least once has.
const haKeys = "100000"

// haRun kills the leader of three JobManagers again and again while two jobs run: one at least once, whose sinks tell which row they saw when, and one
// exactly once, the times of whose commits are those of its files.
func haRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	s.interval = time.Second
	dir, err := os.MkdirTemp(s.work, "ha-")
	if err != nil {
		return nil, fmt.Errorf("make cluster directory: %w", err)
	}
	m, err := machine.Start(machine.Options{Dir: dir, Bin: s.work, JobManagers: 3, TaskManagers: 3})
	if m != nil {
		defer m.Close()
	}
	if err != nil {
		return nil, err
	}
	every := fmt.Sprintf("execution.checkpointing.interval=%d ms", s.interval.Milliseconds())
	endless := uint64(haRate) * 3600
	out := m.Path("trace")
	if err := os.Mkdir(out, 0o700); err != nil {
		return nil, fmt.Errorf("make folder of traces: %w", err)
	}
	atLeastOnce, err := m.Submit(ctx, "-p", "2", "-D", every, "-D", "execution.checkpointing.mode=AT_LEAST_ONCE", filepath.Join(s.work, "state"),
		"-keys", haKeys, "-updates", strconv.FormatUint(endless, 10), "-rate", strconv.Itoa(haRate), "-trace", out, "-p", "2")
	if err != nil {
		return nil, err
	}
	const partitions = 2
	exact, err := m.Run(ctx, machine.Audit{Seed: 1, Partitions: partitions, Records: endless / partitions, Keys: 1000,
		Parallelism: 2,
		Rate:        haRate / partitions, Settings: []string{every}}, "", "out")
	if err != nil {
		return nil, err
	}
	h := ha{m: m, jobs: []string{atLeastOnce, exact}, random: rand.New(rand.NewPCG(1, 2))}
	busy, begin := measure.Machine(), time.Now()
	t := measure.Watch(os.Getpid())
	before := t.CPU()
	err = h.killAll(ctx, s.kills)
	other := measure.Others(busy, t.CPU()-before) / time.Since(begin).Seconds()
	t.End()
	if err != nil {
		return nil, err
	}
	traces := newTraces(out)
	if err := traces.more(); err != nil {
		return nil, err
	}
	commits, err := commitTimes(m.Path("out", "records"))
	if err != nil {
		return nil, err
	}
	l := line{Engine: engine, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: 2, Interval: s.interval.Milliseconds(), OtherCores: other}
	l.LeaderLost, err = h.result(ctx, traces.samples, commits)
	return []line{l}, err
}

// ha is a cluster whose leader is killed.
type ha struct {
	m      *machine.Machine
	jobs   []string
	random *rand.Rand
	kills  []time.Time
	served []time.Duration
}

// killAll kills the leader so many times. Between two kills everything is as it was: three JobManagers, and further checkpoints.
func (h *ha) killAll(ctx context.Context, kills int) error {
	if err := h.m.Settle(h.jobs...); err != nil {
		return err
	}
	for range kills {
		if err := ctx.Err(); err != nil {
			return err
		}
		pause(beforeLeaderKill + time.Duration(h.random.Int64N(int64(time.Second)))) // anywhere between two checkpoints
		p, err := h.m.AwaitLeader()
		if err != nil {
			return err
		}
		h.kills = append(h.kills, time.Now())
		p.Kill()
		if err := h.answered(ctx, p); err != nil {
			return err
		}
		if err := p.Start(); err != nil {
			return err
		}
		next, err := h.m.AwaitLeader()
		if err != nil {
			return err
		}
		if err := h.m.Await(time.Minute, p.Name+" that follows", func(ctx context.Context) (bool, error) { return p.Follows(ctx, next), nil }); err != nil {
			return err
		}
		if err := h.m.Settle(h.jobs...); err != nil {
			return err
		}
	}
	pause(beforeLeaderKill) // the output after the last kill
	return nil
}

// beforeLeaderKill is the time without faults before each kill, at least.
const beforeLeaderKill = 2 * time.Second

// answered waits until one of the other JobManagers has answered for the one that leads. Requests to them wait by themselves.
func (h *ha) answered(ctx context.Context, killed *machine.Process) error {
	client := newClient(10 * time.Second)
	return await(ctx, time.Minute, 2*time.Millisecond, "answer of a JobManager", func() bool {
		for _, p := range h.m.JobManagers {
			if p == killed {
				continue
			}
			if listsJobs(ctx, client, p.REST) {
				h.served = append(h.served, time.Since(h.kills[len(h.kills)-1]))
				return true
			}
		}
		return false
	})
}

// newClient keeps no connection: it may lead to one that was killed.
func newClient(timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
}

// listsJobs says whether a JobManager answers a request for the jobs.
func listsJobs(ctx context.Context, client *http.Client, address string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/jobs/overview", nil)
	if err != nil {
		return false
	}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// result condenses what happened.
func (h *ha) result(ctx context.Context, rows, commits []sample) (*leaderLost, error) {
	r, err := newLeaderLost(h.kills, h.served, rows)
	if err != nil {
		return nil, err
	}
	for _, job := range h.jobs {
		r.Restarts += max(0, h.m.Restarts(ctx, job))
	}
	all, err := outages(commits, h.kills)
	if err != nil {
		return nil, err
	}
	r.CommittedP50, r.CommittedMax = ofOutages(all, func(o outage) time.Duration { return o.silent })
	return r, nil
}

// newLeaderLost condenses how long REST was away after each kill, and what the sinks saw.
func newLeaderLost(kills []time.Time, served []time.Duration, rows []sample) (*leaderLost, error) {
	all, err := outages(rows, kills)
	if err != nil {
		return nil, err
	}
	r := &leaderLost{Kills: len(kills), RESTP50: millis(quantile(served, 0.5)), RESTP99: millis(quantile(served, 0.99)), RESTMax: millis(quantile(served, 1))}
	for _, d := range served {
		r.REST = append(r.REST, millis(d))
	}
	r.SilentP50, r.SilentMax = ofOutages(all, func(o outage) time.Duration { return o.silent })
	r.FreshP50, r.FreshMax = ofOutages(all, func(o outage) time.Duration { return o.fresh })
	return r, nil
}

// ofOutages are the median and the largest of a figure of outages, in milliseconds.
func ofOutages(all []outage, of func(outage) time.Duration) (p50, most float64) {
	var ds []time.Duration
	for _, o := range all {
		ds = append(ds, of(o))
	}
	return millis(quantile(ds, 0.5)), millis(quantile(ds, 1))
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// commitTimes are the times at which the files of a sink got the names under which readers find them.
func commitTimes(dir string) (samples []sample, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("find committed files: %w", err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		i, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("find committed files: %w", err)
		}
		if at, ok := renamedAt(i); ok {
			samples = append(samples, sample{at.UnixNano(), at}) // each is one that was never seen before
		}
	}
	return samples, nil
}
