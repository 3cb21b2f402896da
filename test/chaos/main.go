package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/ledger"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// options are the flags.
type options struct {
	seed    uint64
	seconds int
	kinds   string
	keep    bool
	bin     string
}

func main() {
	var o options
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "what the plan of the first round is made from; the next rounds count on")
	flag.IntVar(&o.seconds, "seconds", 60, "begin rounds for so long")
	flag.StringVar(&o.kinds, "faults", "", "only these kinds of faults, with commas between them; \"none\": none")
	flag.BoolVar(&o.keep, "keep", false, "keep the folder with logs and output of a round that went wrong")
	flag.StringVar(&o.bin, "bin", "", "folder with flink-go and audit; built if empty")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		stop()
		os.Exit(1)
	}
}

// tally is what happened in all rounds.
type tally struct {
	rounds, faults, recoveries, checkpoints, restored int
	audit                                             ledger.Audit
}

func run(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp("", "flink-go-chaos-")
	if err != nil {
		return err
	}
	if !o.keep {
		defer func() { _ = os.RemoveAll(dir) }()
	}
	if o.bin == "" {
		o.bin = filepath.Join(dir, "bin")
		build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", o.bin+string(filepath.Separator), "./cmd/flink-go", "./test/chaos/audit")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build: %w: %s", err, out)
		}
	}
	if syscall.Geteuid() != 0 {
		fmt.Println("full disks are left out: they need root")
	}
	if _, err := exec.LookPath("strace"); err != nil {
		fmt.Println("fsync that fails is left out: it needs strace")
	}
	var t tally
	end := time.Now().Add(time.Duration(o.seconds) * time.Second)
	for seed := o.seed; time.Now().Before(end) && ctx.Err() == nil; seed++ {
		own := filepath.Join(dir, strconv.FormatUint(seed, 10))
		err := round(ctx, o, seed, own, &t)
		if err == nil {
			err = t.audit.Err()
		}
		if err == nil { // a long run would fill the disk
			err = os.RemoveAll(own)
		}
		if err != nil {
			t.print()
			again := fmt.Sprintf("go run ./test/chaos -seed %d -seconds 1 -keep", seed)
			if o.kinds != "" {
				again += " -faults " + o.kinds
			}
			return fmt.Errorf("seed %d: %w\nrepeat it with: %s", seed, err, again)
		}
	}
	t.print()
	return nil
}

func (t *tally) print() {
	fmt.Printf("rounds %d, faults injected %d, recoveries %d, checkpoints %d, retained ones restored %d, records checked %d, lost %d, repeated %d, wrong %d\n",
		t.rounds, t.faults, t.recoveries, t.checkpoints, t.restored, t.audit.Checked, t.audit.Lost, t.audit.Repeated, t.audit.Wrong)
}

// round runs the audit program once, from its start to its end, among faults.
func round(ctx context.Context, o options, seed uint64, dir string, t *tally) error {
	r := rand.New(rand.NewPCG(seed, 0))
	p := planOf(r, seed)
	t.rounds++
	if err := os.MkdirAll(filepath.Join(dir, "checkpoints"), 0o700); err != nil {
		return err
	}
	if err := ownFileSystem(filepath.Join(dir, "checkpoints")); err == nil {
		defer func() { _ = unmount(filepath.Join(dir, "checkpoints")) }()
	}
	m, err := machine.Start(machine.Options{Dir: dir, Bin: o.bin, JobManagers: p.jobManagers, TaskManagers: 3, Networks: machine.NoNetworks() == nil})
	if m != nil {
		defer m.Close()
	}
	if err != nil {
		return err
	}
	fmt.Printf("seed %d: %d JobManagers, %d partitions of %d records, %d keys, parallelism %d, commits take %s, %s\n", seed, p.jobManagers, p.Partitions, p.Records, p.Keys,
		p.Parallelism, p.Commit, strings.Join(p.Settings, ", "))
	j := &jobs{m: m, plan: p}
	if err := j.submit(ctx, ""); err != nil {
		return err
	}
	if err := torment(ctx, j, o, r, t); err != nil {
		return err
	}
	err = m.AwaitEnd(j.id)
	t.count(ctx, m, j.id)
	if err != nil {
		return err
	}
	if err := judge(p, m, t); err != nil {
		return err
	}
	if err := j.after(ctx, t); err != nil {
		return err
	}
	if err := m.Stop(); err != nil {
		return err
	}
	if left := m.Left(); len(left) > 0 {
		return fmt.Errorf("%d files are left in %s, such as %s", len(left), dir, left[0])
	}
	return nil
}

// judge adds up what is wrong in the output of a job that has ended.
func judge(p plan, m *machine.Machine, t *tally) error {
	a, err := ledger.Check(p.Plan, m.Path("out"), true)
	if err != nil {
		return err
	}
	t.audit.Checked += a.Checked
	t.audit.Lost += a.Lost
	t.audit.Repeated += a.Repeated
	t.audit.Wrong += a.Wrong
	if t.audit.First == "" {
		t.audit.First = a.First
	}
	return nil
}

// torment injects faults while the job should be running, and now and then moves it to another parallelism.
func torment(ctx context.Context, j *jobs, o options, r *rand.Rand, t *tally) error {
	kinds := chosen(o.kinds)
	end := time.Now().Add(time.Duration(j.plan.Records/uint64(j.plan.Rate))*time.Second + 10*time.Second)
	for time.Now().Before(end) && ctx.Err() == nil {
		pause(ctx, time.Duration(200+r.IntN(2500))*time.Millisecond)
		if state, _ := j.m.State(ctx, j.id); state == "FINISHED" {
			return nil
		}
		if len(kinds) == 0 {
			continue
		}
		if r.IntN(8) == 0 {
			before := j.id
			if err := j.move(ctx, r); err != nil {
				return err
			}
			if j.id != before { // else it runs on, and is counted at its end
				t.count(ctx, j.m, before)
			}
			t.faults++
			continue
		}
		f := kinds[r.IntN(len(kinds))]
		if did := f.do(ctx, j.m, r); did != "" {
			t.faults++
			fmt.Println("  ", did)
		}
	}
	return ctx.Err()
}

func chosen(names string) []fault {
	if names == "" {
		return faults()
	}
	var kinds []fault
	for _, f := range faults() {
		if strings.Contains(","+names+",", ","+f.name+",") {
			kinds = append(kinds, f)
		}
	}
	return kinds
}
