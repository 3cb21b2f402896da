package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// line is one run of one engine, with the fields that the peers print.
type line struct {
	Engine      string          `json:"engine"`
	Job         string          `json:"job"`
	Parallelism int             `json:"parallelism"`
	Setup       string          `json:"setup"` // TaskManagers x slots, or "embedded"
	Variant     string          `json:"variant,omitempty"`
	Events      float64         `json:"events,omitempty"`
	Count       int64           `json:"count,omitempty"`
	Checksum    string          `json:"checksum,omitempty"`
	Seconds     float64         `json:"seconds,omitempty"`
	EventsPerS  float64         `json:"events_per_s,omitempty"`
	CPU         float64         `json:"cpu_s,omitempty"`
	PeakRSS     json.RawMessage `json:"peak_rss_mib,omitempty"` // {"jm":..,"tm":..}, or one number
	Latency     *latency        `json:"latency,omitempty"`
	Interval    int64           `json:"checkpoint_ms,omitempty"` // between two checkpoints, 0: none
	Checkpoints *checkpoints    `json:"checkpoints,omitempty"`
	Fits        float64         `json:"fits_memory,omitempty"` // managed memory of all TaskManagers, as a share of the state of all keys
	OtherCores  float64         `json:"other_cores,omitempty"` // used by other programs meanwhile: much of it is no baseline

	// start and scale
	SlotsMs   float64         `json:"slots_ms,omitempty"`
	FirstMs   float64         `json:"first_ms,omitempty"`
	RunningMs float64         `json:"running_ms,omitempty"`
	CancelMs  float64         `json:"cancel_ms,omitempty"`
	JMCPU     float64         `json:"jm_cpu_s,omitempty"`
	IdleRSS   json.RawMessage `json:"idle_rss_mib,omitempty"`

	Failover     *failover        `json:"failover,omitempty"`
	Gaps         map[string]*gaps `json:"gaps,omitempty"` // by the kind of move
	LeaderLost   *leaderLost      `json:"leader_lost,omitempty"`
	Backpressure *backpressured   `json:"backpressure,omitempty"`
	Restored     *restored        `json:"restored,omitempty"`
	Stalls       *stalls          `json:"sync,omitempty"`
	Churn        *churned         `json:"churn,omitempty"`
	Looked       *looked          `json:"dashboard,omitempty"`

	want *outcome // what is right, if the oracle does not know it
}

// outcome is what a run must end with.
type outcome struct {
	Count    int64  `json:"count"`
	Checksum string `json:"checksum"`
}

// checkpoints are those of a run. Times are milliseconds, sizes bytes.
type checkpoints struct {
	Completed int          `json:"completed"`
	Failed    int          `json:"failed"`
	Duration  distribution `json:"end_to_end_duration"`
	Written   distribution `json:"checkpointed_size"`
	State     distribution `json:"state_size"`
}

type distribution struct {
	Min float64 `json:"min"`
	Avg float64 `json:"avg"`
	Max float64 `json:"max"`
}

type latency struct {
	P50  float64 `json:"p50_us"`
	P99  float64 `json:"p99_us"`
	P999 float64 `json:"p99_9_us"`
	Max  float64 `json:"max_us"`
}

func (l line) rss() float64 {
	var one float64
	if json.Unmarshal(l.PeakRSS, &one) == nil {
		return one
	}
	var parts map[string]float64
	if json.Unmarshal(l.PeakRSS, &parts) != nil {
		return 0
	}
	for _, v := range parts {
		one += v
	}
	return one
}

// workloads are the names that may be given. q5panes is q5 beside a Flink program that shares panes by hand.
const workloads = "q0 q1 q2 q3 q5 q5panes q7 q8 q11 q18 q20 wordcount latency state start scale failover failover-state upgrade moves backpressure restore sync ha dashboard churn"

type settings struct {
	flinkHome, peer, text, expected, out, work  string
	oracle                                      string // folder of the program that computes right results
	events                                      int64
	pairs, parallelism                          int
	setups                                      []string
	seconds, timeout                            int
	rates                                       []string
	scales                                      []string
	interval                                    time.Duration // of checkpoints, 0: none
	keys                                        int
	onDisk                                      bool   // state is
	managed                                     int    // MiB for state on disk of each TaskManager
	keep                                        bool   // what the clusters leave
	variant                                     string // part of the names of those that run
	kills, upgrades, moves, largeKeys, diskRate int
	under                                       time.Duration // how long backpressure is looked at
	duration                                    time.Duration // of a churn run
	restore                                     int64         // bytes of state
	jobs                                        int           // that a dashboard run looks at
	faultless                                   faultless
}

func main() {
	var s settings
	s.faultless = faultless{}
	var setups, rates, scales string
	var gigabytes float64
	flag.StringVar(&s.flinkHome, "flink-home", os.Getenv("FLINK_HOME"), "directory of a Flink distribution; empty: flink-go alone")
	flag.StringVar(&s.peer, "peer", "bench/peers/flink", "directory of the workloads for Flink")
	flag.StringVar(&s.expected, "expected", "bench/expected.json", "right counts and checksums")
	flag.StringVar(&s.text, "text", "", "directory of the text of wordcount (oracle -words)")
	flag.StringVar(&s.out, "out", "bench-results.jsonl", "file to append one JSON line per run to")
	flag.Int64Var(&s.events, "events", 20_000_000, "Nexmark events")
	flag.IntVar(&s.pairs, "pairs", 3, "runs of each engine, taken in turns")
	flag.IntVar(&s.parallelism, "parallelism", 2, "parallelism")
	flag.IntVar(&s.seconds, "seconds", 20, "seconds of a latency or sync run after 10 s of warm-up")
	flag.IntVar(&s.timeout, "timeout", -1, "buffer timeout in ms of flink-go's latency runs; -1: its default. Flink's is 0, its lowest latency")
	flag.StringVar(&setups, "setups", "embedded,1x2,2x1", "TaskManagers x slots, comma-separated. Embedded queries run beside their bare loops")
	flag.StringVar(&rates, "rates", "10000,100000,300000", "records per second of latency runs")
	flag.StringVar(&scales, "scales", "100,500,1000", "parallelisms of scale runs")
	flag.DurationVar(&s.interval, "checkpoints", 0, "interval of checkpoints, of queries and wordcount in runs beside those without; 0: none, but for state, which takes one every 5 s")
	flag.IntVar(&s.keys, "keys", 10_000_000, "keys of state")
	flag.IntVar(&s.managed, "managed", 1024, "MiB of each TaskManager for state on disk, of both engines")
	flag.StringVar(&s.variant, "variant", "", "only variants with this in their name: worker, TaskManager, heartbeat, unaligned, heap, disk, session, planned, killed")
	flag.IntVar(&s.kills, "kills", 10, "kills of a failover or ha run; of Flink's leader 5 at most")
	flag.IntVar(&s.upgrades, "upgrades", 20, "upgrades of an upgrade run")
	flag.IntVar(&s.moves, "moves", 3, "rounds of a moves run, in each of which every move is made once")
	flag.IntVar(&s.diskRate, "disk-rate", 20_000, "updates per second in a moves run on disk, of both sizes")
	flag.IntVar(&s.largeKeys, "large-keys", 20*movesKeys, "keys of 100 bytes in the large state of a moves run")
	flag.DurationVar(&s.under, "under", time.Minute, "how long the checkpoints of a backpressure run are looked at")
	flag.DurationVar(&s.duration, "duration", 30*time.Minute, "length of a churn run")
	flag.Float64Var(&gigabytes, "gigabytes", 4, "state of a restore run; three times of it must be free on the disk")
	flag.IntVar(&s.jobs, "jobs", 200, "jobs that a dashboard run looks at")
	flag.BoolVar(&s.keep, "keep", false, "keep the folder of the clusters with their logs")
	flag.StringVar(&s.oracle, "oracle", "bench/oracle", "program that computes right results of other numbers of events")
	flag.Parse()
	s.restore = int64(gigabytes * 1e9)
	s.setups, s.rates, s.scales = strings.Split(setups, ","), strings.Split(rates, ","), strings.Split(scales, ",")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, s, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, s settings, jobs []string) error {
	if len(jobs) == 0 {
		return errors.New("name workloads: " + workloads)
	}
	if jobs[0] == "serve" {
		return serve(ctx, s, os.Stdin, os.Stdout)
	}
	for _, job := range jobs {
		if !slices.Contains(strings.Fields(workloads), job) {
			return fmt.Errorf("unknown workload %q: there are %s", job, workloads)
		}
	}
	if slices.Contains(jobs, "wordcount") && s.text == "" {
		return errors.New("wordcount needs -text: the directory that `oracle -words DIR` wrote")
	}
	expected, err := readExpected(s.expected)
	if err != nil {
		return err
	}
	if s.flinkHome != "" {
		if s.flinkHome, err = filepath.Abs(s.flinkHome); err != nil {
			return fmt.Errorf("find Flink: %w", err)
		}
	}
	work, err := os.MkdirTemp("", "flink-go-bench-")
	if err != nil {
		return fmt.Errorf("make work directory: %w", err)
	}
	if s.keep {
		fmt.Fprintln(os.Stderr, "bench: logs and files are in", work)
	} else {
		defer func() { _ = os.RemoveAll(work) }()
	}
	s.work = work
	if s.peer, err = filepath.Abs(s.peer); err != nil {
		return fmt.Errorf("find the workloads for Flink: %w", err)
	}
	if err := buildExamples(ctx, work, jobs); err != nil {
		return err
	}
	out, err := os.OpenFile(s.out, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("open results: %w", err)
	}
	defer func() { _ = out.Close() }()
	b := &benchmark{settings: s, expected: expected, out: io.MultiWriter(out, os.Stderr)}
	for _, job := range jobs {
		if err := b.workload(ctx, job); err != nil {
			b.failed = append(b.failed, err)
			break
		}
	}
	report(os.Stdout, b.lines)
	compare(os.Stdout, b.lines)
	overheads(os.Stdout, b.lines)
	losses(os.Stdout, b.lines)
	judge(os.Stdout, b.lines)
	moveGaps(os.Stdout, b.lines)
	return errors.Join(b.failed...)
}

// benchmark collects what runs have measured. A run that fails has no figure; the others go on.
type benchmark struct {
	settings
	expected expectations
	out      io.Writer
	lines    []line
	failed   []error
}

// workload runs all cases of a workload; an error ends everything.
func (b *benchmark) workload(ctx context.Context, job string) error {
	s := b.settings
	if job == "state" {
		s.onDisk = true
		if s.interval == 0 {
			s.interval = 5 * time.Second
		}
	}
	if job == "moves" { // it repeats them within a run
		s.pairs = 1
	}
	for _, c := range cases(job, s) {
		if !strings.Contains(c.variant, s.variant) {
			continue
		}
		for _, s.interval = range intervals(job, s.interval) {
			for range s.pairs {
				if s.flinkHome != "" && !c.oursOnly {
					ls, err := runCase(ctx, s, c, flink)
					b.take(ctx, flink, c, ls, err)
				}
				if !c.flinkOnly {
					ls, err := runCase(ctx, s, c, engine)
					b.take(ctx, engine, c, ls, err)
				}
				if c.setup == embedded && strings.HasPrefix(job, "q") && s.interval == 0 {
					ls, err := bareRun(ctx, s, c)
					b.take(ctx, bare, c, ls, err)
				}
				if err := ctx.Err(); err != nil {
					return fmt.Errorf("interrupted: %w", err)
				}
			}
		}
	}
	return nil
}

// take notes the outcome of a run.
func (b *benchmark) take(ctx context.Context, engineName string, c bcase, ls []line, err error) {
	for i := range ls {
		if err != nil {
			break
		}
		err = b.note(ctx, &ls[i])
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w", engineName, c, err)
		fmt.Fprintln(os.Stderr, "bench:", err)
		b.failed = append(b.failed, err)
	}
}

// note keeps and prints a line whose result is right.
func (b *benchmark) note(ctx context.Context, l *line) error {
	if l.Job == "state" {
		n, _ := bcase{setup: l.Setup}.taskManagers()
		l.Fits = min(1, float64(n*b.managed)*(1<<20)/(float64(b.keys)*(8+100)))
	}
	if err := b.expected.check(ctx, l, b.settings); err != nil {
		return err
	}
	b.lines = append(b.lines, *l)
	text, err := json.Marshal(l)
	if err != nil {
		return fmt.Errorf("encode result: %w", err)
	}
	if _, err := fmt.Fprintf(b.out, "%s\n", text); err != nil {
		return fmt.Errorf("write result: %w", err)
	}
	return nil
}

// bcase is one workload in one setup.
type bcase struct {
	job, setup string
	variant    string // what else tells runs of a workload apart
	rate       string
	timeout    string // Flink's buffer timeout in ms, "" the default
	scale      string
	oursOnly   bool
	flinkOnly  bool
}

func (c bcase) String() string {
	return strings.TrimSpace(strings.Join([]string{c.job, c.setup, c.variant, c.rate, c.timeout, c.scale}, " "))
}

// queryOf is the query of a workload: q5 of q5panes.
func queryOf(job string) string { return strings.TrimSuffix(job, "panes") }

func (c bcase) taskManagers() (n, slots int) {
	a, b, _ := strings.Cut(c.setup, "x")
	n, _ = strconv.Atoi(a)
	slots, _ = strconv.Atoi(b)
	return n, slots
}

// intervals are those between checkpoints that a workload runs with: queries without checkpoints first, to compare.
func intervals(job string, set time.Duration) []time.Duration {
	if set > 0 && (strings.HasPrefix(job, "q") || job == "wordcount") {
		return []time.Duration{0, set}
	}
	return []time.Duration{set}
}

// spec is the cluster of a case.
func (c bcase) spec() spec {
	n, slots := c.taskManagers()
	return spec{taskManagers: n, slots: slots}
}

func cases(job string, s settings) []bcase {
	var cs []bcase
	switch job {
	case "latency":
		for _, r := range s.rates {
			cs = append(cs, bcase{job: job, setup: "2x1", rate: r, timeout: "0"})
		}
	case "state":
		for _, setup := range s.setups {
			if setup != embedded {
				cs = append(cs, bcase{job: job, setup: setup})
			}
		}
	case "failover", "failover-state":
		return failoverCases(job)
	case "moves":
		return movesCases()
	case "upgrade":
		cs = append(cs, bcase{job: job, setup: "2x1"})
	case "backpressure":
		for _, how := range []string{aligned, unaligned} {
			cs = append(cs, bcase{job: job, setup: "2x1", variant: how})
		}
	case "restore", "churn":
		cs = append(cs, bcase{job: job, setup: "1x2", oursOnly: true})
	case "sync":
		for _, where := range []string{"heap", "disk"} {
			cs = append(cs, bcase{job: job, setup: "1x2", variant: where, oursOnly: true})
		}
	case "ha":
		cs = append(cs, bcase{job: job, setup: "3x2", variant: "3 JobManagers", oursOnly: true},
			bcase{job: job, setup: "1x2", variant: longSession, flinkOnly: true}, bcase{job: job, setup: "1x2", variant: shortSession, flinkOnly: true})
	case "dashboard":
		cs = append(cs, bcase{job: job, setup: "1x" + strconv.Itoa(s.jobs), oursOnly: true})
	case "start":
		cs = append(cs, bcase{job: job, setup: "1x2"})
	case "scale":
		for _, p := range s.scales {
			cs = append(cs, bcase{job: job, setup: "1x" + p, scale: p})
		}
	default:
		for _, setup := range s.setups {
			cs = append(cs, bcase{job: job, setup: setup, oursOnly: setup == embedded})
		}
	}
	return cs
}

func buildExamples(ctx context.Context, dir string, jobs []string) error {
	programs := []string{"./cmd/flink-go", "./examples/state"}
	if !slices.Equal(jobs, []string{"moves"}) {
		programs = append(programs, "./examples/nexmark", "./examples/wordcount", "./examples/latency",
			"./examples/scale", "./examples/backpressure", "./test/chaos/audit")
	}
	for _, p := range programs {
		cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", filepath.Join(dir, filepath.Base(p)), p)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("build %s: %w", p, err)
		}
	}
	return nil
}

type expectations map[string]json.RawMessage

func readExpected(path string) (expectations, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read expected results: %w", err)
	}
	var e expectations
	if err := json.Unmarshal(b, &e); err != nil {
		return nil, fmt.Errorf("read expected results %s: %w", path, err)
	}
	return e, nil
}

// of is the right result of a query. One that is not known is computed, which takes about as long as a run of Flink.
func (e expectations) of(ctx context.Context, query string, s settings) (want outcome, err error) {
	n := strconv.FormatInt(s.events, 10)
	byQuery := map[string]outcome{}
	if known, ok := e[n]; ok {
		if err := json.Unmarshal(known, &byQuery); err != nil {
			return want, fmt.Errorf("expected results for %s events: %w", n, err)
		}
	}
	if want, ok := byQuery[query]; ok {
		return want, nil
	}
	program := filepath.Join(s.work, "oracle")
	build := exec.CommandContext(ctx, "go", "build", "-o", program, ".")
	build.Dir = s.oracle
	if out, err := build.CombinedOutput(); err != nil {
		return want, fmt.Errorf("no expected result of %s for %s events, and no oracle to compute it: %w: %s", query, n, err, out)
	}
	out, err := exec.CommandContext(ctx, program, "-n", n, query).Output()
	if err != nil {
		return want, fmt.Errorf("compute the result of %s for %s events: %w", query, n, err)
	}
	if err := json.Unmarshal(out, &want); err != nil {
		return want, fmt.Errorf("compute the result of %s for %s events: %w", query, n, err)
	}
	byQuery[query] = want
	e[n], err = json.Marshal(byQuery)
	return want, err
}

// check compares count and checksum of a result with what the oracle computed.
func (e expectations) check(ctx context.Context, l *line, s settings) error {
	var want outcome
	switch {
	case l.want != nil:
		want = *l.want
	case slices.Contains([]string{"latency", "state", "start", "scale", "backpressure", "sync", "ha", "dashboard", "churn"}, l.Job): // as many results as there is time for, or none
		return nil
	case l.Job == "wordcount":
		if err := json.Unmarshal(e["wordcount"], &want); err != nil {
			return fmt.Errorf("no expected result of wordcount: %w", err)
		}
	default:
		var err error
		if want, err = e.of(ctx, queryOf(l.Job), s); err != nil {
			return err
		}
	}
	if got := (outcome{l.Count, l.Checksum}); got != want {
		return fmt.Errorf("%s %s %s: count and checksum are %+v, want %+v: no figure", l.Engine, l.Job, l.Setup, got, want)
	}
	return nil
}
