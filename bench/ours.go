package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/bench/internal/measure"
	"github.com/flink-go/flink-go/core"
)

// The names of the engines in the lines that they print.
const (
	engine = "flink-go"
	flink  = "flink-2.2.1"
	bare   = "bare" // a plain Go loop
)

// embedded is the setup without a cluster.
const embedded = "embedded"

// stateSeconds is how long the peer runs state.
const stateSeconds = "60"

// runOurs runs one case on a cluster of its own.
func runOurs(ctx context.Context, s settings, c bcase) ([]line, error) {
	switch c.job {
	case "start":
		return startRun(ctx, s, c)
	case "scale":
		return scaleRun(ctx, s, c)
	case "failover", "failover-state", "upgrade":
		return failoverRun(ctx, s, c, engine)
	case "ha":
		return haRun(ctx, s, c)
	case "backpressure":
		return backpressureRun(ctx, s, c, engine)
	case "restore":
		return restoreRun(ctx, s, c)
	case "sync":
		return syncRun(ctx, s, c)
	case "churn":
		return churnRun(ctx, s, c)
	case "dashboard":
		return dashboardRun(ctx, s, c)
	}
	if c.setup == embedded {
		return embeddedRun(ctx, s, c)
	}
	cl, err := startOurs(ctx, s, c.spec())
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	return cl.measure(ctx, s, c)
}

// program is the command line of a workload.
func program(s settings, c bcase) []string {
	p := strconv.Itoa(s.parallelism)
	switch c.job {
	case "wordcount":
		return []string{filepath.Join(s.work, "wordcount"), "--input", s.text, "-p", p, "--json"}
	case "state":
		return []string{filepath.Join(s.work, "state"), "--keys", strconv.Itoa(s.keys), "--seconds", stateSeconds, "-p", p, "--json"}
	case "latency":
		return []string{filepath.Join(s.work, "latency"), "--rate", c.rate, "--seconds", strconv.Itoa(s.seconds), "--timeout", strconv.Itoa(s.timeout), "--json"}
	default:
		return []string{filepath.Join(s.work, "nexmark"), "-query", queryOf(c.job), "-events", strconv.FormatInt(s.events, 10), "-p", p, "--json"}
	}
}

func embeddedRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	var env []string
	if s.interval > 0 {
		env = append(env, fmt.Sprintf("FLINKGO_SETTINGS={\"execution.checkpointing.interval\":\"%d ms\"}", s.interval.Milliseconds()))
	}
	ls, err := execute(ctx, program(s, c), env...)
	for i := range ls {
		ls[i].Job, ls[i].Interval = c.job, s.interval.Milliseconds()
	}
	return ls, err
}

// bareRun computes the result of a query without an engine.
func bareRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	ls, err := execute(ctx, append(program(s, c), "-bare"))
	for i := range ls {
		ls[i].Engine, ls[i].Job, ls[i].Parallelism = bare, c.job, s.parallelism // that of the runs it is compared with
	}
	return ls, err
}

// execute runs a program by itself, with more variables in its environment.
func execute(ctx context.Context, args []string, env ...string) ([]line, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), env...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	busy, start := measure.Machine(), time.Now()
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, errs.String())
	}
	used, peak := measure.Ended(cmd.ProcessState)
	other := measure.Others(busy, used) / time.Since(start).Seconds()
	ls, err := parseLines(&out)
	for i := range ls {
		ls[i].Engine, ls[i].Setup, ls[i].CPU, ls[i].OtherCores = engine, embedded, used, other
		ls[i].PeakRSS = mustJSON(peak)
	}
	return ls, err
}

func mustJSON(v any) json.RawMessage {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // numbers and maps of numbers only
	}
	return b
}

func (cl *cluster) measure(ctx context.Context, s settings, c bcase) ([]line, error) {
	var ls []line
	for run := range 2 { // the first warms page caches and the worker's program up, as the peer's does
		t := measure.Watch(cl.pids()...)
		cpu, busy, start := t.CPU(), measure.Machine(), time.Now()
		cmd := cl.run(ctx, program(s, c)...)
		var out, errs bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &errs
		err := cmd.Run()
		cpu = t.CPU() - cpu
		peak := t.End()
		if err != nil {
			return nil, fmt.Errorf("%w: %s", err, errs.String())
		}
		if run == 0 && c.job != "latency" && c.job != "state" {
			continue
		}
		client := (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
		printed := out.String() // parsing takes it out of the buffer
		if ls, err = parseLines(&out); err != nil {
			return nil, err
		}
		for i := range ls {
			ls[i].Engine, ls[i].Job, ls[i].Setup, ls[i].CPU, ls[i].PeakRSS = engine, c.job, c.setup, cpu, mustJSON(peak)
			ls[i].Interval = s.interval.Milliseconds()
			if s.interval > 0 {
				ls[i].Checkpoints = cl.checkpoints(ctx, printed)
			}
			ls[i].OtherCores = measure.Others(busy, cpu+client) / time.Since(start).Seconds()
		}
		break
	}
	return ls, nil
}

// checkpoints reads what REST knows of the checkpoints of the job that a client has just run; nil if it says nothing.
func (cl *cluster) checkpoints(ctx context.Context, output string) *checkpoints {
	m := jobID.FindStringSubmatch(output)
	if m == nil {
		return nil
	}
	r, err := cl.checkpointsOf(ctx, m[1])
	if err != nil {
		return nil
	}
	return summarized(r)
}

// startRun measures what a user waits for: cluster ready, built binary submitted to first result, idle memory.
func startRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	cl, err := startOurs(ctx, s, c.spec())
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	pause(2 * time.Second)
	idle := map[string]float64{"jm": measure.MiB(cl.jm.Process.Pid, "VmRSS")}
	for _, tm := range cl.tms {
		idle["tm"] += measure.MiB(tm.cmd.Process.Pid, "VmRSS")
	}
	l := line{Engine: engine, Job: c.job, Parallelism: s.parallelism, Setup: c.setup, SlotsMs: cl.slotsMs, IdleRSS: mustJSON(idle)}
	begin := time.Now()
	cmd := cl.run(ctx, filepath.Join(s.work, "nexmark"), "-query", "q0", "-events", "1000000", "-p", strconv.Itoa(s.parallelism), "--json")
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, errs.String())
	}
	var r struct {
		First int64 `json:"first_result_unix_nanos"`
	}
	if err := json.Unmarshal(out.Bytes()[max(bytes.IndexByte(out.Bytes(), '{'), 0):], &r); err != nil {
		return nil, fmt.Errorf("read result: %w", err)
	}
	l.FirstMs = float64(r.First-begin.UnixNano()) / 1e6
	return []line{l}, nil
}

// scaleRun measures submit to all RUNNING and cancel to CANCELED of five vertices with all-to-all edges.
func scaleRun(ctx context.Context, s settings, c bcase) ([]line, error) {
	cl, err := startOurs(ctx, s, c.spec())
	if err != nil {
		return nil, err
	}
	defer cl.stop()
	p, err := strconv.Atoi(c.scale)
	if err != nil {
		return nil, fmt.Errorf("scale %q: %w", c.scale, err)
	}
	client, err := rest.New(cl.url, rest.Options{})
	if err != nil {
		return nil, fmt.Errorf("reach cluster: %w", err)
	}
	defer client.Close()
	st0 := measure.Of(cl.jm.Process.Pid)
	begin := time.Now()
	text, err := cl.submit(ctx, filepath.Join(s.work, "scale"), "-p", c.scale)
	if err != nil {
		return nil, err
	}
	id, err := core.ParseJobID(text)
	if err != nil {
		return nil, fmt.Errorf("read output of run -d: %w", err)
	}
	job := func(want func(state string, running int) bool) error {
		for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); pause(10 * time.Millisecond) {
			d, err := client.Job(ctx, id)
			if err != nil {
				return err
			}
			running := 0
			for _, v := range d.Vertices {
				running += v.Tasks["RUNNING"]
			}
			if want(d.State.String(), running) {
				return nil
			}
		}
		return fmt.Errorf("job %s did not get there in 3 minutes", id)
	}
	l := line{Engine: engine, Job: c.job, Parallelism: p, Setup: c.setup}
	if err := job(func(_ string, running int) bool { return running == 5*p }); err != nil {
		return nil, err
	}
	l.RunningMs = float64(time.Since(begin).Milliseconds())
	st1 := measure.Of(cl.jm.Process.Pid)
	l.JMCPU = st1.CPU - st0.CPU
	pause(3 * time.Second)
	rss := map[string]float64{"jm": measure.MiB(cl.jm.Process.Pid, "VmHWM")}
	for _, m := range measure.Below(cl.tms[0].cmd.Process.Pid) {
		rss["tm"] += measure.MiB(m.PID, "VmHWM")
	}
	l.PeakRSS = mustJSON(rss)
	begin = time.Now()
	if err := client.Cancel(ctx, id); err != nil {
		return nil, err
	}
	if err := job(func(state string, _ int) bool { return state == "CANCELED" }); err != nil {
		return nil, err
	}
	l.CancelMs = float64(time.Since(begin).Milliseconds())
	return []line{l}, nil
}
