package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// failover is what kills of a process did to the output of a job. Times are milliseconds.
type failover struct {
	Kills      int     `json:"kills"`
	SilentP50  float64 `json:"silent_ms_p50"` // longest time without any row
	SilentP99  float64 `json:"silent_ms_p99"`
	SilentMax  float64 `json:"silent_ms_max"`
	FreshP50   float64 `json:"fresh_ms_p50"` // until a row that was never seen before
	FreshP99   float64 `json:"fresh_ms_p99"`
	FreshMax   float64 `json:"fresh_ms_max"`
	All        []int64 `json:"silent_ms"`
	RowsEach   float64 `json:"row_every_ms"` // while nothing is wrong
	StateBytes int64   `json:"state_bytes"`  // of a checkpoint
}

// The load of failover: events of q5, or updates of state, per second.
const (
	q5Rate        = 500_000
	stateRate     = 100_000
	failoverKeys  = 1_200_000 // of 100 bytes: 100 MB
	beforeKills   = 20 * time.Second
	afterKills    = 5 * time.Second
	betweenTrials = 2 * time.Second // from a recovery to the next kill, at least
)

// variants of failover: what is killed. Heartbeats are the defaults, which are the same, unless they are named.
const (
	killWorker       = "worker"
	killTaskManager  = "TaskManager"
	killOfHeartbeats = "TaskManager, heartbeat 1 s / 5 s"
)

func failoverCases(job string) []bcase {
	return []bcase{
		{job: job, setup: "3x1", variant: killWorker, oursOnly: true},
		{job: job, setup: "3x1", variant: killTaskManager},
		{job: job, setup: "3x1", variant: killOfHeartbeats},
	}
}

// each is the time for a kill and what follows. The run has a fixed number of events, so it is known beforehand.
func each(engineName, variant string) time.Duration {
	switch {
	case engineName == engine:
		return 6 * time.Second
	case variant == killOfHeartbeats:
		return 40 * time.Second
	default:
		return time.Minute
	}
}

// failoverRun kills one process of three TaskManagers with one slot each, of which two are in use, again and again.
// The workload upgrade replaces the program of failover-state instead.
func failoverRun(ctx context.Context, s settings, c bcase, engineName string) ([]line, error) {
	s.interval = time.Second
	sp := c.spec()
	// Every failure is answered at once: the default waits longer after each.
	sp.conf = "restart-strategy.type: fixed-delay\nrestart-strategy.fixed-delay.attempts: 1000000\nrestart-strategy.fixed-delay.delay: 0 ms\n"
	if c.variant == killOfHeartbeats {
		sp.conf += "heartbeat.interval: 1000\nheartbeat.timeout: 5000\n"
	}
	rate := int64(q5Rate)
	if c.job != "failover" {
		rate = stateRate
	}
	times, period := s.kills, each(engineName, c.variant)
	if c.job == "upgrade" {
		times, period = s.upgrades, upgradePeriod(engineName)
	}
	duration := beforeKills + time.Duration(times)*period + afterKills
	n := rate * int64(duration/time.Second)
	want, err := s.faultless.of(ctx, s, c.job, n)
	if err != nil {
		return nil, err
	}
	start := startOurs
	if engineName == flink {
		start = startFlink
	}
	cl, err := start(ctx, s, sp)
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	out := filepath.Join(cl.dir, "out")
	if err := os.Mkdir(out, 0o700); err != nil {
		return nil, fmt.Errorf("make folder of traces: %w", err)
	}
	args, err := failoverProgram(ctx, s, c.job, engineName, n, rate, out)
	if err != nil {
		return nil, err
	}
	busy, begin := measure.Machine(), time.Now()
	t := measure.Watch(os.Getpid()) // all below it: TaskManagers come and go
	before := t.CPU()
	id, err := cl.submit(ctx, args...)
	if err != nil {
		t.End()
		return nil, err
	}
	f := trial{cl: cl, id: id, traces: newTraces(out), variant: c.variant, random: rand.New(rand.NewPCG(1, 2))}
	disturb := f.killAndRecover
	if c.job == "upgrade" {
		disturb = func(ctx context.Context) error { return f.upgrade(ctx, args) }
	}
	err = f.repeat(ctx, times, period, disturb)
	other := measure.Others(busy, t.CPU()-before) / time.Since(begin).Seconds()
	t.End()
	if err == nil {
		err = cl.awaitJob(ctx, f.id, duration+5*time.Minute, func(j jobState) bool { return j.State == "FINISHED" })
	}
	if err == nil {
		err = f.traces.more()
	}
	if err != nil {
		return nil, err
	}
	l := line{Engine: engineName, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: s.parallelism, Events: float64(n), Interval: s.interval.Milliseconds(),
		OtherCores: other, want: &want}
	if l.Count, l.Checksum, err = sinkResult(out); err != nil {
		return nil, err
	}
	if l.Failover, err = f.result(); err != nil {
		return nil, err
	}
	return []line{l}, nil
}

// failoverProgram is what a client is told to run.
func failoverProgram(ctx context.Context, s settings, job, engineName string, n, rate int64, out string) ([]string, error) {
	events, perSecond, p := strconv.FormatInt(n, 10), strconv.FormatInt(rate, 10), strconv.Itoa(s.parallelism)
	keys := strconv.Itoa(failoverKeys)
	if engineName == engine {
		if job == "failover" {
			return []string{filepath.Join(s.work, "nexmark"), "-query", "q5", "-events", events, "-rate", perSecond, "-trace", out, "-p", p}, nil
		}
		return []string{filepath.Join(s.work, "state"), "-keys", keys, "-updates", events, "-rate", perSecond, "-trace", out, "-p", p}, nil
	}
	jar, err := buildPeer(ctx, s)
	if err != nil {
		return nil, err
	}
	common := []string{jar, "--out", out, "--n", events, "--rate", perSecond, "--parallelism", p, "--checkpoint", strconv.FormatInt(s.interval.Milliseconds(), 10)}
	if job == "failover" {
		return append([]string{"-c", "bench.Main"}, append(common, "--job", "q5", "--trace", "true", "--types", "hand")...), nil
	}
	return append([]string{"-c", "bench.Load"}, append(common, "--job", "state", "--keys", keys)...), nil
}

// trial is a job whose processes are killed.
type trial struct {
	cl         *cluster
	id         string
	traces     *traces
	variant    string
	random     *rand.Rand
	kills      []time.Time
	stateBytes int64
}

// repeat disturbs the job so many times, once in each period, or until it has finished.
func (f *trial) repeat(ctx context.Context, times int, period time.Duration, disturb func(context.Context) error) error {
	if err := f.cl.awaitJob(ctx, f.id, time.Minute, jobState.running); err != nil {
		return err
	}
	next := time.Now().Add(beforeKills)
	for range times {
		// Anywhere between two checkpoints.
		pause(time.Until(next) + time.Duration(f.random.Int64N(int64(time.Second))))
		if err := disturb(ctx); errors.Is(err, errFinished) {
			return nil // recoveries took longer than thought: as many kills as there were time for
		} else if err != nil {
			return err
		}
		next = next.Add(period)
		if soonest := time.Now().Add(betweenTrials); next.Before(soonest) {
			next = soonest
		}
	}
	return nil
}

// killAndRecover kills once and waits until everything is as it was.
func (f *trial) killAndRecover(ctx context.Context) error {
	if err := f.cl.awaitJob(ctx, f.id, time.Minute, jobState.running); err != nil {
		return err
	}
	before, err := f.cl.checkpointsOf(ctx, f.id)
	if err != nil {
		return err
	}
	if done := before.Latest.Completed; done != nil {
		f.stateBytes = done.StateBytes
	}
	if err := f.one(ctx); err != nil {
		return err
	}
	if err := f.recovered(ctx, before.Counts.Restored); err != nil || f.variant == killWorker {
		return err
	}
	// The spare one is in use now; the next kill finds another.
	if err := f.cl.startTaskManager(); err != nil {
		return err
	}
	return f.cl.awaitSlots(ctx, 3)
}

// one kills a process that runs tasks.
func (f *trial) one(ctx context.Context) error {
	var all struct {
		TaskManagers []struct {
			ID   string `json:"id"`
			Free int    `json:"freeSlots"`
		} `json:"taskmanagers"`
	}
	if err := f.cl.get(ctx, "/taskmanagers", &all); err != nil {
		return err
	}
	used := map[string]bool{}
	for _, tm := range all.TaskManagers {
		used[tm.ID] = tm.Free == 0
	}
	for i, tm := range f.cl.tms {
		if !used[tm.id] {
			continue
		}
		if f.variant == killWorker {
			pid := tm.cmd.Process.Pid
			for _, m := range measure.Below(pid) {
				if m.Parent == pid {
					f.kills = append(f.kills, time.Now())
					return syscall.Kill(m.PID, syscall.SIGKILL)
				}
			}
			continue
		}
		f.cl.tms = append(f.cl.tms[:i:i], f.cl.tms[i+1:]...)
		f.kills = append(f.kills, time.Now())
		if err := tm.cmd.Process.Kill(); err != nil {
			return fmt.Errorf("kill TaskManager: %w", err)
		}
		_ = tm.cmd.Wait() // "signal: killed"
		return nil
	}
	return fmt.Errorf("no %s runs tasks of job %s", f.variant, f.id)
}

// recovered waits until the job has gone on from a checkpoint and makes new results.
func (f *trial) recovered(ctx context.Context, restored int) error {
	if err := f.traces.more(); err != nil {
		return err
	}
	seen, kill := f.traces.last, f.kills[len(f.kills)-1]
	var failed error
	err := f.cl.awaitJob(ctx, f.id, 5*time.Minute, func(j jobState) bool {
		if !j.running() || time.Since(kill) < time.Second {
			return false
		}
		c, err := f.cl.checkpointsOf(ctx, f.id)
		if err != nil || c.Counts.Restored <= restored {
			return false
		}
		failed = f.traces.more()
		return failed != nil || f.traces.last > seen
	})
	return errors.Join(err, failed)
}

// result condenses what happened.
func (f *trial) result() (*failover, error) {
	all, err := outages(f.traces.samples, f.kills)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errors.New("the job finished before the first kill")
	}
	r := &failover{Kills: len(all), StateBytes: f.stateBytes, RowsEach: every(f.traces.samples, f.kills[0])}
	var silent, fresh []time.Duration
	for _, o := range all {
		silent, fresh = append(silent, o.silent), append(fresh, o.fresh)
		r.All = append(r.All, o.silent.Milliseconds())
	}
	ms := func(all []time.Duration, q float64) float64 { return float64(quantile(all, q).Milliseconds()) }
	r.SilentP50, r.SilentP99, r.SilentMax = ms(silent, 0.5), ms(silent, 0.99), ms(silent, 1)
	r.FreshP50, r.FreshP99, r.FreshMax = ms(fresh, 0.5), ms(fresh, 0.99), ms(fresh, 1)
	return r, nil
}

// sinkResult adds up what the sinks of a job that has ended have written.
func sinkResult(dir string) (count int64, checksum string, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "sink-*"))
	if err != nil || len(files) == 0 {
		return 0, "", fmt.Errorf("no results of sinks in %s: %w", dir, err)
	}
	var sum int64
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			return 0, "", fmt.Errorf("read result of a sink: %w", err)
		}
		var n, part, at int64
		if _, err := fmt.Sscan(string(b), &n, &part, &at); err != nil {
			return 0, "", fmt.Errorf("read result of a sink: %q: %w", b, err)
		}
		count, sum = count+n, sum+part
	}
	return count, fmt.Sprintf("%016x", uint64(sum)), nil
}

// faultless knows the results of runs without faults, as fast as they go, by job and number of events.
type faultless map[string]outcome

func (k faultless) of(ctx context.Context, s settings, job string, n int64) (outcome, error) {
	key := fmt.Sprint(job, " ", n)
	if o, ok := k[key]; ok {
		return o, nil
	}
	events, p := strconv.FormatInt(n, 10), strconv.Itoa(s.parallelism)
	args := []string{filepath.Join(s.work, "nexmark"), "-query", "q5", "-events", events, "-p", p, "--json"}
	if job != "failover" {
		args = []string{filepath.Join(s.work, "state"), "-keys", strconv.Itoa(failoverKeys), "-updates", events, "-p", p, "--json"}
	}
	ls, err := execute(ctx, args)
	if err != nil {
		return outcome{}, fmt.Errorf("run without faults: %s: %w", strings.Join(args, " "), err)
	}
	if len(ls) != 1 {
		return outcome{}, fmt.Errorf("run without faults printed %d results", len(ls))
	}
	k[key] = outcome{ls[0].Count, ls[0].Checksum}
	return k[key], nil
}
