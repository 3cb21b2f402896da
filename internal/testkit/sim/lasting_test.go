package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/scheduler"
)

// TestLastingFaults runs the jobs of TestExactlyOnce while a part of the cluster stays broken. Each must commit every
// record once. The seed chooses the scenario.
func TestLastingFaults(t *testing.T) {
	onOneProcessor(t)
	scenarios := []func(*lasting){
		(*lasting).fullDisk, (*lasting).cutLink, (*lasting).isolatedHost, (*lasting).unexplainedFailures,
		(*lasting).lastResort, (*lasting).bugOfTheJob, (*lasting).outageForAll,
	}
	all, struck := seedRange(35, 175), make([]int, len(scenarios))
	for _, seed := range all {
		var l *lasting
		n := int(seed) % len(scenarios)
		judge(t, seed, *oneSeed != 0, replay(t, seed), func(t *testing.T) *exact {
			l = newLasting(t, seed)
			scenarios[n](l)
			return l.exact
		})
		if t.Failed() {
			return
		}
		struck[n] += int(min(l.hits.Load(), 1))
	}
	t.Logf("%d seeds; the fault has struck in %v runs of each scenario", len(all), struck)
	if len(all) >= 35 && slices.Contains(struck, 0) {
		t.Error("the fault of a scenario never struck")
	}
}

// lasting is one job on three TaskManagers, of which two have enough slots for it.
type lasting struct {
	*exact
	sickness
	dice       *rand.Rand
	sick, peer string
	blockable  []string // the TaskManagers that may be blocked
}

func newLasting(t *testing.T, seed uint64) *lasting {
	l := &lasting{exact: newExact(seed, t.TempDir), dice: rand.New(rand.NewPCG(seed, 21))}
	order := l.dice.Perm(3)
	l.sick, l.peer = fmt.Sprint("tm", 1+order[0]), fmt.Sprint("tm", 1+order[1])
	l.from = time.Now().Add(ms(l.dice, 0, 60) * time.Duration(l.dice.IntN(2)))
	l.jobs = l.jobs[:1]
	l.jobs[0].parallelism = 2 + l.dice.IntN(3)
	l.plan.Kill = 0 // That would cure the TaskManager.
	l.plan.Program.Afflict, l.plan.Program.Script = l.afflict, l.run
	l.plan.Program.Settings["heartbeat.interval"], l.plan.Program.Settings["heartbeat.timeout"] = "1 s", "5 s"
	return l
}

// run runs the job, and checks meanwhile that only those TaskManagers are blocked that may be.
func (l *lasting) run(ctx context.Context, c *Client) error {
	done := make(chan error, 1)
	go func() { done <- l.script(ctx, c) }()
	for over := false; !over; {
		select {
		case err := <-done:
			if err != nil {
				return err
			}
			over = true
		case <-time.After(time.Second + 53):
		}
		blocked, err := c.blocked(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(blocked, func(tm string) bool { return !slices.Contains(l.blockable, tm) }) {
			c.cluster.problem(fmt.Errorf("%v are blocked, and only %v may be", blocked, l.blockable))
		}
	}
	return nil
}

// mayAdapt makes half of the jobs adaptive. They want all slots, and so must shrink to leave a TaskManager.
func (l *lasting) mayAdapt() {
	if l.dice.IntN(2) == 0 {
		l.plan.Adaptivity, l.jobs[0].parallelism = eager, 6
		l.plan.Adaptivity.Reactive = l.dice.IntN(2) == 0
	}
}

func failureIf(fails bool, hostFault string) *pb.ErrorInfo {
	if !fails {
		return nil
	}
	return &pb.ErrorInfo{Message: "lasting failure", Kind: core.UserCode.String(), HostFault: hostFault}
}

func (l *lasting) fillDisk(length time.Duration) {
	l.blockable = []string{l.sick}
	l.declines = func(tm string) *pb.ErrorInfo {
		return failureIf(tm == l.sick && time.Since(l.from) < length, "its disk is full")
	}
	l.fails = func(tm string, _ *graph.JobGraph, _ int32) *pb.ErrorInfo { return l.declines(tm) }
}

func (l *lasting) fullDisk() {
	l.mayAdapt()
	l.fillDisk(2 * maxSimulated)
}

// The job needs the TaskManager, whose disk gets room again.
func (l *lasting) lastResort() {
	l.jobs[0].parallelism, l.jobs[0].rescale = 6, 0
	l.fillDisk(ms(l.dice, 500, 3000))
}

func (l *lasting) cutLink() {
	l.mayAdapt()
	l.blockable = []string{l.sick, l.peer}
	l.cuts = func(from, to string) bool { return from == l.sick && to == l.peer }
}

// One broken link does not tell which end is sick, so any TaskManager may be blocked for a while.
func (l *lasting) isolatedHost() {
	l.mayAdapt()
	l.blockable = []string{"tm1", "tm2", "tm3"}
	l.cuts = func(from, _ string) bool { return from == l.sick }
}

// Tasks fail on one TaskManager, as if it alone could not reach a database.
func (l *lasting) unexplainedFailures() {
	l.fails = func(tm string, _ *graph.JobGraph, _ int32) *pb.ErrorInfo { return failureIf(tm == l.sick, "") }
}

// One subtask fails wherever it runs, as at a record that it cannot process.
func (l *lasting) bugOfTheJob() {
	l.mayAdapt()
	length := ms(l.dice, 1000, 5000)
	l.fails = func(_ string, _ *graph.JobGraph, subtask int32) *pb.ErrorInfo {
		return failureIf(subtask == 0 && time.Since(l.from) < length, "")
	}
}

// The checkpoint storage takes no writes, and in half of the runs an outside system fails all tasks too.
func (l *lasting) outageForAll() {
	length, failsTasks := ms(l.dice, 1000, 3000), l.dice.IntN(2) == 0
	lasts := func() bool { return l.hasBegun() && time.Since(l.from) < length }
	l.fails = func(string, *graph.JobGraph, int32) *pb.ErrorInfo { return failureIf(failsTasks && lasts(), "") }
	l.disk.Meets = func(op storage.Op, _ string) error {
		if op == storage.OpWrite && lasts() {
			l.hits.Add(1)
			return errDisk
		}
		return nil
	}
}

// TestAdaptiveIsNoWorseThanFixed runs a job twice through the same absence of TaskManagers. Its state needs some number
// of slots, and it may restart only a few times. The adaptive job must end as well as the fixed one, and not later.
func TestAdaptiveIsNoWorseThanFixed(t *testing.T) {
	onOneProcessor(t)
	const slack = 3 * time.Second // for a move that is under way when the slots return
	adaptive := scheduler.Adaptivity{Enabled: true, Stabilization: time.Minute, Cooldown: 30 * time.Second}
	all, tooSmall := seedRange(10, 50), 0
	for _, seed := range all {
		fixed, _ := runThroughAbsence(t, seed, scheduler.Adaptivity{})
		took, failures := runThroughAbsence(t, seed, adaptive)
		if took > fixed+slack {
			t.Errorf("seed %d: the adaptive job took %s, and the fixed one %s\n%s", seed, took, fixed, replay(t, seed))
		}
		if t.Failed() {
			return
		}
		tooSmall += int(min(failures, 1))
	}
	t.Logf("%d seeds, in %d of which the state did not fit", len(all), tooSmall)
	if len(all) >= 10 && tooSmall == 0 {
		t.Error("the state always fitted")
	}
}

func runThroughAbsence(t *testing.T, seed uint64, a scheduler.Adaptivity) (took time.Duration, failures int64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 22))
	size := 2 + rng.IntN(3)
	lost, needs, absence := 1+rng.IntN(size-1), 1+rng.IntN(size), ms(rng, 100, 50_000)
	s := &sickness{fails: func(_ string, job *graph.JobGraph, _ int32) *pb.ErrorInfo {
		return failureIf(scheduler.SlotsOf(job) < needs, "")
	}}
	judge(t, seed, *oneSeed != 0, replay(t, seed), func(*testing.T) *exact {
		x := newScenario(exactPhase{parallelism: size})
		x.ledger.partitions = []int{100, 100}
		x.plan.TaskManagers, x.plan.Adaptivity, x.plan.Program.Afflict = size, a, s.afflict
		x.plan.Adaptivity.AtStart = 10 * time.Second
		x.plan.Program.Script = func(ctx context.Context, c *Client) error {
			job, err := submitAndRun(ctx, c, x, 1+rng.IntN(4), time.Second)
			if err != nil {
				return err
			}
			began := time.Now()
			for range lost {
				c.inDriver("a TaskManager is lost", (*cluster).loseTaskManager)
			}
			for range lost {
				time.Sleep(absence / time.Duration(lost))
				c.inDriver("a TaskManager joins", func(c *cluster) { c.problem(c.addTaskManager()) })
			}
			err = awaitFinish(ctx, c, job)
			took = time.Since(began)
			return err
		}
		return x
	})
	return took, s.hits.Load()
}

func awaitFinish(ctx context.Context, c *Client, job core.JobID) error {
	r, err := c.Result(ctx, job)
	if err == nil && r.GetStatus() != core.JobFinished.String() {
		err = errors.New("the job has failed: " + r.GetFailure().GetMessage())
	}
	return err
}

// The restart is due before the job can have shrunk.
func TestTheLastRestartAvoidsABlockedTaskManager(t *testing.T) {
	s := &sickness{fails: func(tm string, _ *graph.JobGraph, _ int32) *pb.ErrorInfo {
		return failureIf(tm == "tm1", "its disk is full")
	}}
	judge(t, 1, *oneSeed != 0, "", func(*testing.T) *exact {
		x := newScenario(exactPhase{parallelism: 3})
		x.plan.TaskManagers, x.plan.Adaptivity, x.plan.Program.Afflict = 3, eager, s.afflict
		x.plan.Adaptivity.AtStart = 10 * time.Second
		x.plan.Program.Script = func(ctx context.Context, c *Client) error {
			job, err := submitAndRun(ctx, c, x, 2, time.Millisecond)
			return errors.Join(err, awaitFinish(ctx, c, job))
		}
		return x
	})
	if s.hits.Load() == 0 {
		t.Error("the job never used the sick TaskManager")
	}
}

// One TaskManager cannot write to the checkpoint storage, so the job finishes only if it leaves without a checkpoint.
func TestADrainMovesAJobWhoseCheckpointsFail(t *testing.T) {
	var broken atomic.Bool
	s := &sickness{declines: func(tm string) *pb.ErrorInfo { return failureIf(broken.Load() && tm == "tm1", "") }}
	r := judge(t, 1, *oneSeed != 0, "", func(*testing.T) *exact {
		x := newScenario(exactPhase{parallelism: 2})
		x.ledger.partitions = []int{5000, 5000}
		x.plan.TaskManagers, x.plan.Program.Afflict = 2, s.afflict
		x.plan.Program.Script = func(ctx context.Context, c *Client) error {
			job, err := submitAndRun(ctx, c, x, 1, time.Second)
			broken.Store(true)
			c.inDriver("a TaskManager joins", func(c *cluster) { c.problem(c.addTaskManager()) })
			c.drain(ctx, "tm1", false)
			return errors.Join(err, awaitFinish(ctx, c, job))
		}
		return x
	})
	if r.Recovered != 1 {
		t.Errorf("%d recoveries after %d declined checkpoints", r.Recovered, s.hits.Load())
	}
}

// submitAndRun submits a job that may restart so often, and waits until it has a checkpoint.
func submitAndRun(ctx context.Context, c *Client, x *exact, restarts int, delay time.Duration) (id core.JobID, _ error) {
	x.ledger.began()
	compiled, err := x.compile(0, x.jobs[0].parallelism, "")
	if err != nil {
		return id, err
	}
	job := compiled.Job
	job.Config.Restart = graph.RestartStrategy{Type: "fixed-delay", Attempts: restarts, Delay: delay}
	job.ComputeHash()
	if err := c.Submit(ctx, compiled); err != nil {
		return id, err
	}
	for ctx.Err() == nil {
		if s, err := c.Checkpoints(ctx, job.ID); err == nil && s.Latest.Completed != nil {
			break
		}
		time.Sleep(5*time.Millisecond + 1)
	}
	return job.ID, ctx.Err()
}
