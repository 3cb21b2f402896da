package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/flink-go/flink-go/bench/internal/measure"
)

// The variants of moves.
const (
	movesPlanned   = "planned, 100 MB"
	movesKilled    = "killed, 100 MB"
	movesSmallDisk = "disk, 100 MB"
	movesLargeDisk = "disk, large"
)

const movesKeys = 1_000_000 // of 100 bytes

// noWaits turns off the waits of the adaptive scheduler and of restarts, which both engines know by the same keys.
const noWaits = `jobmanager.scheduler: adaptive
jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling: 0 s
jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout: 0 s
jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout: 0 s
restart-strategy.type: fixed-delay
restart-strategy.fixed-delay.attempts: 1000000
restart-strategy.fixed-delay.delay: 0 ms
`

// gaps is what one kind of move did to the output, in milliseconds.
type gaps struct {
	Silent     []int64 `json:"silent_ms"`
	Fresh      []int64 `json:"fresh_ms"`    // until a row that was never seen before
	StateBytes []int64 `json:"state_bytes"` // of the last checkpoint before each move
}

func median(all []int64) float64 {
	return measure.Median(all, func(v int64) float64 { return float64(v) })
}

func movesCases() []bcase {
	c := func(variant string, oursOnly bool) bcase {
		return bcase{job: "moves", setup: "2x1", variant: variant, oursOnly: oursOnly}
	}
	return []bcase{c(movesPlanned, false), c(movesKilled, false), c(movesSmallDisk, true), c(movesLargeDisk, true)}
}

// mover changes the slots or the bounds of an adaptive job. Its keyed vertex runs in up to three slots.
type mover struct {
	trial
	names      []string // of trial.kills; "" for a change that only prepares the next
	sizes      []int64  // of the checkpoint before each
	keys, rate int
	keepsUp    bool // each change waits until the job has no backlog
}

// movesRun builds the state once, and then repeats each move in the same cluster.
func movesRun(ctx context.Context, s settings, c bcase, engineName string) ([]line, error) {
	s.interval, s.onDisk = time.Second, c.oursOnly
	keys, rate, sp, start := movesKeys, stateRate, c.spec(), startOurs
	if s.onDisk {
		rate = s.diskRate
	}
	if c.variant == movesLargeDisk {
		keys = s.largeKeys
	}
	sp.conf = noWaits
	if s.onDisk { // Each poll fetches the whole history, which would burden the longer run more.
		sp.conf += "web.checkpoints.history: 2\n"
	}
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
	args, err := movesProgram(ctx, s, engineName, keys, rate, out)
	if err != nil {
		return nil, err
	}
	m := &mover{keys: keys, rate: rate, keepsUp: s.onDisk}
	m.trial = trial{cl: cl, traces: newTraces(out), variant: killTaskManager}
	if m.id, err = cl.submit(ctx, args...); err != nil {
		return nil, err
	}
	err = await(ctx, 10*time.Minute, 100*time.Millisecond, "end of the first update of each key", func() bool {
		return m.traces.more() != nil || m.traces.last > int64(keys+3*rate)
	})
	if err == nil {
		err = m.settled(ctx, time.Time{}, 2)
	}
	round := m.planned
	if c.variant == movesKilled {
		round = m.killed
	}
	busy, begin, tree := measure.Machine(), time.Now(), measure.Watch(os.Getpid())
	tree.End() // Only its CPU time is needed, and sampling the memory would compete with the moves.
	before := tree.CPU()
	for i := 0; err == nil && i < s.moves; i++ {
		err = round(ctx)
	}
	other := measure.Others(busy, tree.CPU()-before) / time.Since(begin).Seconds()
	if err != nil {
		return nil, err
	}
	l := line{Engine: engineName, Job: c.job, Variant: c.variant, Setup: c.setup, Parallelism: 2, OtherCores: other}
	err = m.finish(ctx, &l, keys)
	return []line{l}, err
}

func movesProgram(ctx context.Context, s settings, engineName string, keys, perS int, out string) ([]string, error) {
	n, rate := strconv.Itoa(keys), strconv.Itoa(perS)
	if engineName == engine {
		return []string{filepath.Join(s.work, "state"), "-fill", "-keys", n, "-rate", rate, "-trace", out, "-p", "3"}, nil
	}
	jar, err := buildPeer(ctx, s)
	return []string{
		"-c", "bench.Load", jar, "--job", "fill", "--keys", n, "--rate", rate, "--out", out, "--parallelism", "3",
		"--checkpoint", strconv.FormatInt(s.interval.Milliseconds(), 10),
	}, err
}

// planned begins and ends with two TaskManagers in use.
func (m *mover) planned(ctx context.Context) error {
	if err := m.do(ctx, "grow", 3, m.cl.startTaskManager); err != nil {
		return err
	}
	if err := m.do(ctx, "rescale of one vertex", 2, func() error { return m.bound(ctx, 2) }); err != nil {
		return err
	}
	if err := m.do(ctx, "drain", 2, func() error { return m.drain(ctx) }); err != nil {
		return err
	}
	return m.bound(ctx, 3)
}

func (m *mover) killed(ctx context.Context) error {
	if err := m.do(ctx, "kill", 1, func() error {
		m.kills = m.kills[:len(m.kills)-1] // one notes the time itself
		return m.one(ctx)
	}); err != nil {
		return err
	}
	return m.do(ctx, "", 2, m.cl.startTaskManager)
}

// do makes a change, after which the keyed vertex has a certain parallelism.
func (m *mover) do(ctx context.Context, name string, parallelism int, change func() error) error {
	began := time.Now()
	m.kills, m.names, m.sizes = append(m.kills, began), append(m.names, name), append(m.sizes, m.stateBytes)
	if err := change(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return m.settled(ctx, began, parallelism)
}

// settled waits until tasks that have started after a time have completed two checkpoints and made new results.
func (m *mover) settled(ctx context.Context, since time.Time, parallelism int) error {
	if err := m.cl.awaitJob(ctx, m.id, 5*time.Minute, func(j jobState) bool {
		keyed := j.Vertices[len(j.Vertices)-1]
		return j.running() && keyed.Parallelism == parallelism && keyed.Start > since.UnixMilli()
	}); err != nil {
		return err
	}
	if err := m.traces.more(); err != nil {
		return err
	}
	seen, completed := m.traces.last, map[int64]bool{}
	var failed error
	err := m.cl.awaitJob(ctx, m.id, 5*time.Minute, func(jobState) bool {
		if c, err := m.cl.checkpointsOf(ctx, m.id); err == nil && c.Latest.Completed != nil {
			completed[c.Latest.Completed.ID], m.stateBytes = true, c.Latest.Completed.StateBytes
		}
		failed = m.traces.more()
		return failed != nil || len(completed) > 2 && m.traces.last > seen && (!m.keepsUp || m.caughtUp())
	})
	return errors.Join(err, failed)
}

// caughtUp tells whether the output is at most half a second behind the rate, which counts from the last new key.
func (m *mover) caughtUp() bool {
	i := slices.IndexFunc(m.traces.samples, func(s sample) bool { return s.number >= int64(m.keys) })
	if i < 0 {
		return false
	}
	first := m.traces.samples[i]
	return time.Since(first.at).Seconds()-float64(m.traces.last-first.number)/float64(m.rate) < 0.5
}

// bound sets the upper bound of the keyed vertex. The source stays at 1.
func (m *mover) bound(ctx context.Context, upper int) error {
	var j jobState
	if err := m.cl.get(ctx, "/jobs/"+m.id, &j); err != nil {
		return err
	}
	all := map[string]any{}
	for i, v := range j.Vertices {
		all[v.ID] = map[string]any{"parallelism": map[string]int{"lowerBound": 1, "upperBound": []int{1, upper}[i]}}
	}
	body, err := json.Marshal(all)
	if err != nil {
		return fmt.Errorf("encode the bounds: %w", err)
	}
	return m.cl.send(ctx, http.MethodPut, "/jobs/"+m.id+"/resource-requirements", bytes.NewReader(body), nil)
}

// drain stops a TaskManager that is in use, while another is spare. Flink can only be told by the signal.
func (m *mover) drain(ctx context.Context) error {
	var j jobState
	var keyed struct { // A slot that is not free need not be in use: Flink keeps an idle one for a while.
		Subtasks []struct {
			On string `json:"taskmanager-id"`
		} `json:"subtasks"`
	}
	if err := m.cl.get(ctx, "/jobs/"+m.id, &j); err != nil {
		return err
	}
	if err := m.cl.get(ctx, "/jobs/"+m.id+"/vertices/"+j.Vertices[1].ID, &keyed); err != nil {
		return err
	}
	i := slices.IndexFunc(m.cl.tms, func(tm *taskManager) bool { return tm.id == keyed.Subtasks[0].On })
	if i < 0 {
		return errors.New("no TaskManager is in use")
	}
	tm := m.cl.tms[i]
	if m.cl.engine == engine {
		if out, err := m.cl.cli(ctx, "drain", tm.id).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	m.cl.tms = slices.Delete(m.cl.tms, i, i+1)
	end(tm.cmd)
	return nil
}

// finish ends the job's input, and puts its result and the gaps into l.
func (m *mover) finish(ctx context.Context, l *line, keys int) error {
	dir, ended := m.traces.dir, time.Now()
	if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
		return fmt.Errorf("end the input: %w", err)
	}
	if err := m.cl.awaitJob(ctx, m.id, time.Minute, func(j jobState) bool { return j.State == "FINISHED" }); err != nil {
		return err
	}
	made, err := os.ReadFile(filepath.Join(dir, "made"))
	if err != nil {
		return fmt.Errorf("read the number of updates: %w", err)
	}
	updates, err := strconv.ParseUint(string(made), 10, 64)
	if err != nil {
		return fmt.Errorf("read the number of updates: %w", err)
	}
	l.want = new(countsOf(uint64(keys), updates))
	if l.Count, l.Checksum, err = sinkResult(dir); err != nil {
		return err
	}
	all, err := outages(slices.DeleteFunc(m.traces.samples, func(s sample) bool { return s.at.After(ended) }), m.kills)
	l.Gaps = map[string]*gaps{}
	for i, o := range all {
		if name := m.names[i]; name != "" {
			if l.Gaps[name] == nil {
				l.Gaps[name] = new(gaps)
			}
			g := l.Gaps[name]
			g.StateBytes = append(g.StateBytes, m.sizes[i])
			g.Silent, g.Fresh = append(g.Silent, o.silent.Milliseconds()), append(g.Fresh, o.fresh.Milliseconds())
		}
	}
	return err
}

// countsOf computes the result of examples/state with -fill.
func countsOf(keys, updates uint64) outcome {
	mix := func(x uint64) uint64 {
		x += 0x9E3779B97F4A7C15
		x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
		x = (x ^ x>>27) * 0x94D049BB133111EB
		return x ^ x>>31
	}
	counts, sum := make([]uint32, keys), uint64(0)
	for n := range updates {
		key := n
		if n >= keys {
			key = mix(n*16) % keys
		}
		counts[key]++
		sum += mix(uint64(counts[key]))
	}
	return outcome{int64(updates), fmt.Sprintf("%016x", sum)}
}

// moveGaps prints the median gaps, with the ratios that have targets.
func moveGaps(w io.Writer, all []line) {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer func() { _ = tw.Flush() }()
	header := "\nmove\tcase\tengine\tMB\tgap ms\tof\tnew rows after\tcompared\n"
	other := func(name, engineName, variant string) float64 {
		for _, l := range all {
			if g := l.Gaps[name]; g != nil && l.Engine == engineName && l.Variant == variant {
				return median(g.Silent)
			}
		}
		return 0
	}
	for _, l := range all {
		for _, name := range slices.Sorted(maps.Keys(l.Gaps)) {
			g, compared := l.Gaps[name], ""
			if peer := other(name, flink, l.Variant); peer > 0 && l.Engine == engine {
				compared = "Flink's is " + verdict(peer/median(g.Silent), 10)
			}
			for _, small := range []string{movesPlanned, movesSmallDisk} {
				if ours := other(name, engine, small); ours > 0 && l.Variant == movesLargeDisk {
					compared += fmt.Sprintf("%.2fx that of %q (at most 4)  ", median(g.Silent)/ours, small)
				}
			}
			_, _ = fmt.Fprintf(tw, "%s%s\t%s\t%s\t%.0f\t%.0f\t%v\t%.0f\t%s\n", header, name, l.Variant, l.Engine,
				median(g.StateBytes)/1e6, median(g.Silent), g.Silent, median(g.Fresh), compared)
			header = ""
		}
	}
}
