package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
	"github.com/flink-go/flink-go/scheduler"
)

// Plan is what may go wrong in a run; chances are per thousand deliveries.
type Plan struct {
	TaskManagers, Slots int
	Jobs                int
	Lose, Repeat, Kill  int
	Failover            int       // another JobManager leads
	Steady              bool      // it does so only while all tasks run: then none of them may restart
	Drain               bool      // Kill asks a TaskManager to stop instead
	TaskFailures        int       // in all
	Log                 io.Writer // of the components; nil: none
	Program             *Program  // what the one job runs; nil: simulated tasks, which process nothing
	Crash               *Crash    // of a process of a Program; nil: none
	Outage              Outage    // of the registry

	Revision     string                              // cluster.revision of the first processes; see Rollout
	ClockJumps   int                                 // a wall clock jumps; unless it is 0, they also differ
	AdaptivityOf map[core.JobID]scheduler.Adaptivity // replaces Adaptivity for single jobs
	MoveTimeout  time.Duration                       // of slot requests and the steps of a move; 0: minutes
	ClientPause  time.Duration                       // between two looks at an operation; 0: 2 ms

	Adaptivity scheduler.Adaptivity // of all jobs
	Absence    time.Duration        // a TaskManager that is killed is replaced up to so much later
	Drains     int                  // a TaskManager is drained, and that is undone up to Absence later

	Blackouts      Blackouts
	RestoreAtOnce  int  // tasks; 0: the default
	RestartAll     bool // a failure restarts all regions
	NoRestartDelay bool
	MoreRegions    int  // than two, in a job without a Program
	EarlyFailures  bool // TaskFailures also strike tasks that initialize
	VerifyOften    bool // all checkpoints are read whenever one is stored, and not only at faults
}

// DefaultPlan has a bit of everything, and enough slots when no more than one TaskManager is missing.
func DefaultPlan() Plan {
	return Plan{TaskManagers: 3, Slots: 2, Jobs: 1, Lose: 15, Repeat: 15, Kill: 4, Failover: 3, TaskFailures: 2}
}

// Report is what a run came to.
type Report struct {
	Steps, Lost, Repeated, Killed, Failovers int
	Rescaled                                 int    // jobs that went on with another parallelism
	Moved, Recovered                         int    // JobMasters that succeeded another with a trial, and without
	Crashed                                  bool   // as planned
	Overlapped                               bool   // files were deleted while a job was restored after the crash
	Trace                                    uint64 // hash over all decisions
	Simulated                                time.Duration
}

// The durations of the components are odd, or timers that were set in one step would go off at the same instant, in no
// certain order.
const (
	heartbeatInterval = time.Second + 1
	heartbeatTimeout  = 5*heartbeatInterval + 3
	rmCallTimeout     = 2*time.Second + 7
	jobCallTimeout    = 2*time.Second + 13
	taskCallTimeout   = 2*time.Second + 19
	clientTimeout     = 3*time.Second + 23
	restartDelay      = 100*time.Millisecond + 29
	slotIdleTimeout   = 2*time.Second + 37
	slotTimeout       = 5*time.Second + 41
	takeOverTimeout   = 4*time.Second + 43
)

// cluster is one simulated cluster: JobManagers of which one leads, TaskManagers, clients, and a registry of which a majority never fails.
type cluster struct {
	plan    Plan
	began   time.Time
	rng     *rand.Rand
	network *Network
	world   *world
	wires   *wires
	log     *slog.Logger
	trace   io.Writer
	report  Report

	programs sync.Map          // by programKey: *graph.Compiled, of jobs with real tasks
	storage  *storage.Registry // as the cluster sees it
	crash    *crasher          // nil: no process crashes at a step
	lingers  []*lingering

	clocks    clocks
	revisions revisions

	registry *registry.Memory
	jm       *jobManager   // leads
	past     []*jobManager // those that led before and do not know yet that they do not
	sessions int
	views    []*view
	tms      []*taskManager // alive
	born     int
	drains   int
	absent   []time.Time // when each killed TaskManager is replaced

	wg       sync.WaitGroup
	faults   bool
	mu       sync.Mutex
	ended    int // jobs whose result came
	problems []error
}

// lingering is a TaskManager that is cut off and has not noticed.
type lingering struct {
	*taskManager
	until time.Time
}

type taskManager struct {
	name string
	te   *taskexecutor.TaskExecutor

	revision string
}

// Run simulates one cluster from start to end. It must be called inside a synctest bubble. The error says which
// invariant does not hold.
func Run(seed uint64, plan Plan) (Report, error) {
	defer new(simtest.Clock).Use()() // The processes can then measure durations from the driver's times.
	out := plan.Log
	if out == nil {
		out = io.Discard
	}
	trace := fnv.New64a()
	c := &cluster{plan: plan, began: time.Now(), rng: rand.New(rand.NewPCG(seed, 1)), network: newNetwork(), wires: newWires(), world: newWorld(seed, plan.TaskFailures), registry: registry.NewMemory(), trace: io.MultiWriter(trace, out),
		log: slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug})), faults: true}
	if plan.Crash != nil {
		c.crash = &crasher{plan: *plan.Crash, tms: plan.TaskManagers, network: c.network, workers: map[string]*simulatedProcess{}, started: map[string]int{}}
		c.wires.crash = c.crash
	}
	c.world.failsEarly = plan.EarlyFailures
	c.clocks.rng = rand.New(rand.NewPCG(seed, 14))
	c.revisions.jobManagers, c.revisions.taskManagers = plan.Revision, plan.Revision
	c.revisions.agreed.Store(plan.Revision)
	begin := time.Now()
	err := c.run()
	c.report.Overlapped = c.crash != nil && c.crash.reads == 3
	c.report.Trace, c.report.Simulated = trace.Sum64(), time.Since(begin)
	return c.report, err
}

func (c *cluster) run() error {
	if err := c.start(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	if p := c.plan.Program; p != nil {
		client := c.client("client")
		c.wg.Go(func() {
			if err := p.Script(ctx, client); err != nil {
				c.problem(err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.ended = c.plan.Jobs
		})
	} else {
		for n := range c.plan.Jobs {
			client := c.client(fmt.Sprintf("client%d", n))
			job, b := c.world.job(n, 1+c.plan.MoreRegions)
			c.wg.Go(func() { c.submit(ctx, client, job, b) })
		}
	}
	err := c.drive()
	cancel()
	// From here nothing waits for the driver any more.
	c.network.open()
	c.end(time.Time{})
	for _, tm := range c.tms {
		tm.te.Close(context.Background()) // one that has given up says so again
	}
	c.jm.stopRollout()
	err = errors.Join(err, c.jm.disp.Close(), c.jm.rm.Close())
	c.wg.Wait()
	return err
}

func (c *cluster) start() error {
	if c.plan.Program != nil {
		c.plan.Program.Disk.Log, c.plan.Program.Disk.Vain = c.log.With("node", "storage"), c.vain
		c.plan.Program.Disk.Superseded = c.superseded
		c.storage = c.plan.Program.Disk.Registry()
	}
	if err := c.lead(); err != nil {
		return err
	}
	for range c.plan.TaskManagers {
		if err := c.addTaskManager(); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) addTaskManager() error {
	c.born++
	name := fmt.Sprintf("tm%d", c.born)
	node, view := c.network.node(name), c.view(name)
	defer c.boot(node)()
	listen := func() net.Listener { return &listener{addr: dataAddr(name + ":1"), gone: make(chan struct{})} }
	var run taskexecutor.Workers = &workers{c.network, name, c.world}
	var settings map[string]string
	if c.plan.Program != nil {
		settings = c.plan.Program.Settings
		listen = func() net.Listener { return c.wires.listen(name) }
		run = c.inProcess(name)
		if c.plan.Program.Afflict != nil {
			run = c.plan.Program.Afflict(name, c.inProcess(name))
		}
		if c.crash != nil {
			run = &processes{c, name}
		}
	}
	te, err := taskexecutor.New(taskexecutor.Config{Resource: core.ResourceID(name), Host: name, DataHost: name, Slots: c.plan.Slots, Service: node,
		ResourceManagers: view.resourceManagers, Leader: view.leader, Revision: c.revisions.taskManagers,
		Listen:  func() (net.Listener, error) { return listen(), nil },
		Random:  rand.New(rand.NewPCG(c.rng.Uint64(), 3)).Float64, // called by one goroutine
		Workers: run, Settings: settings, Log: c.log.With("node", name),
		SlotTimeout: slotTimeout, CancellationTimeout: 30 * time.Second, CallTimeout: taskCallTimeout, RegistrationTimeout: time.Hour})
	if err != nil {
		return err
	}
	if err := te.Start(); err != nil {
		return err
	}
	c.tms = append(c.tms, &taskManager{name: name, te: te, revision: c.revisions.taskManagers})
	return nil
}

// submit hands a job in, again until it is acknowledged, and waits for its result.
func (c *cluster) submit(ctx context.Context, client *Client, job *graph.JobGraph, b []byte) {
	again := func(what string, try func(ctx context.Context) (bool, error)) bool {
		for ctx.Err() == nil {
			once, cancel := context.WithTimeout(ctx, clientTimeout)
			done, err := try(once)
			cancel()
			if done {
				return true
			}
			if err != nil && core.KindOf(err) != core.Unavailable && core.KindOf(err) != core.Canceled && core.KindOf(err) != core.Fenced && !errors.Is(err, context.DeadlineExceeded) {
				c.problem(fmt.Errorf("%s: %w", what, err))
				return false
			}
		}
		return false
	}
	if !again("submit job", func(ctx context.Context) (bool, error) {
		_, err := client.gateway().SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: b})
		return err == nil, err
	}) {
		return
	}
	again("request result", func(ctx context.Context) (bool, error) {
		r, err := client.gateway().RequestJobResult(ctx, &pb.RequestJobResultRequest{JobId: job.ID.Bytes(), WaitMillis: 1000})
		if err != nil || !r.GetDone() {
			return false, err
		}
		if r.GetStatus() != core.JobFinished.String() {
			c.problem(fmt.Errorf("job %s ended %s: %s", job.ID, r.GetStatus(), r.GetFailure().GetMessage()))
		}
		if c.plan.Steady {
			if err := neverRestarted(ctx, client, job.ID); err != nil {
				if core.KindOf(err) != core.Conflict {
					return false, err
				}
				c.problem(err)
			}
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ended++
		return true, nil
	})
}

// neverRestarted checks that all subtasks of a job have finished in their first attempt. The error is of kind Conflict if not.
func neverRestarted(ctx context.Context, client *Client, id core.JobID) error {
	r, err := client.gateway().RequestJob(ctx, &pb.RequestJobRequest{JobId: id.Bytes()})
	if err != nil {
		return err
	}
	var job scheduler.ArchivedJob
	if err := json.Unmarshal(r.GetJob(), &job); err != nil {
		return err
	}
	for v := range job.Vertices {
		for s, sub := range job.Vertices[v].Subtasks {
			if sub.Current.Attempt > 0 || len(sub.Prior) > 0 {
				return core.E("check job", core.Conflict, id.String(), fmt.Errorf("subtask %d of vertex %d is attempt %d: %v", s, v, sub.Current.Attempt, job.Exceptions))
			}
		}
	}
	return nil
}

func (c *cluster) problem(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.problems = append(c.problems, err)
}

func (c *cluster) state() (ended int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended, errors.Join(c.problems...)
}

const (
	maxFaulty    = 100_000 // steps after which nothing goes wrong any more: then every job must end, whatever it had to bear
	maxSteps     = 200_000
	maxSimulated = time.Hour
)

// heal ends all faults.
func (c *cluster) heal() {
	c.faults = false
	if c.plan.Program != nil {
		c.plan.Program.Disk.heal()
	}
}

// drive lets things happen until all jobs have ended, then without faults until the views must agree.
func (c *cluster) drive() error {
	begin := time.Now()
	idle := time.Microsecond
	var quietFrom time.Time
	for c.report.Steps = 0; ; c.report.Steps++ {
		synctest.Wait()
		if err := c.bury(); err != nil {
			return err
		}
		ended, err := c.state()
		if err != nil {
			return err
		}
		if ended == c.plan.Jobs && quietFrom.IsZero() {
			quietFrom = time.Now()
			c.heal()
			c.end(time.Time{})
			continue
		}
		if c.report.Steps == maxFaulty {
			c.heal()
		}
		c.end(time.Now())
		if err := c.replaceAbsent(); err != nil {
			return err
		}
		if !quietFrom.IsZero() && time.Since(quietFrom) > 10*heartbeatInterval {
			return c.agree()
		}
		if c.report.Steps > maxSteps || time.Since(begin) > maxSimulated {
			return fmt.Errorf("%d of %d jobs ended after %d steps and %s", ended, c.plan.Jobs, c.report.Steps, time.Since(begin))
		}
		n := c.network.sorted(time.Now())
		if n == 0 || c.rng.IntN(10) == 0 {
			// Odd nanoseconds keep timers of different components apart.
			time.Sleep(idle + time.Duration(c.rng.IntN(1000)))
			if n == 0 {
				idle = min(2*idle, 200*time.Millisecond)
			}
			continue
		}
		idle = time.Microsecond
		i := c.rng.IntN(n)
		if p := c.plan.Program; p != nil && c.faults && c.rng.IntN(1000) < p.Hold {
			c.network.hold(i, time.Now().Add(time.Duration(c.rng.Int64N(int64(p.Longest)))))
			continue
		}
		if err := c.next(c.network.take(i)); err != nil {
			return err
		}
	}
}

// next decides what becomes of it.
func (c *cluster) next(it *item) error {
	if c.crash.at(it.step, it.from, it.to) != nil {
		if it.lose != nil {
			it.lose()
		}
		return nil
	}
	c.jumpClock()
	if c.plan.VerifyOften && it.step == Subsume {
		if _, err := c.plan.Program.Disk.check(context.Background()); err != nil {
			return err
		}
	}
	if err := c.mayBlackOut(it.step); err != nil {
		return err
	}
	what := "deliver"
	dice := c.rng.IntN(1000)
	switch {
	case !c.faults:
	case dice < c.plan.Lose && it.lose != nil:
		what = "lose"
	case dice < c.plan.Lose+c.plan.Repeat && it.repeat != nil:
		what = "repeat"
	case dice >= 1000-c.plan.Kill && len(c.tms) > 0:
		if err := c.kill(c.rng.IntN(len(c.tms))); err != nil {
			return err
		}
	case dice >= 1000-c.plan.Kill-c.plan.Failover && (!c.plan.Steady || c.world.allRun()):
		if err := c.failover(); err != nil {
			return err
		}
	case c.plan.Drains > 0 && len(c.tms) > 0 && c.rng.IntN(1000) < c.plan.Drains:
		c.drainForAWhile(c.tms[c.rng.IntN(len(c.tms))])
	case c.plan.Program != nil && c.wires.count() > 0 && dice >= 1000-c.plan.Kill-c.plan.Failover-c.plan.Program.Cut:
		c.wires.cut(c.rng.IntN(c.wires.count()))
	}
	_, _ = fmt.Fprintf(c.trace, "%s %s\n", what, it.what)
	switch what {
	case "lose":
		c.report.Lost++
		it.lose()
	case "repeat":
		c.report.Repeated++
		it.deliver()
		c.network.add(&item{what: "again: " + it.what, from: it.from, to: it.to, deliver: it.repeat, lose: func() {}})
	default:
		it.deliver()
	}
	return nil
}

// kill ends a TaskManager as kill -9 does and starts another.
func (c *cluster) kill(i int) error {
	tm := c.tms[i]
	c.tms = slices.Delete(c.tms, i, i+1)
	c.report.Killed++
	_, _ = fmt.Fprintf(c.trace, "kill %s\n", tm.name)
	if c.plan.Drain {
		c.drain(tm)
		return c.replaceKilled()
	}
	c.network.kill(tm.name)
	c.world.nodeGone(tm.name)
	if p := c.plan.Program; p != nil {
		// What is complete now is complete whatever becomes of those who wrote it.
		if _, err := p.Disk.check(context.Background()); err != nil {
			return err
		}
		if c.rng.IntN(100) < p.Linger {
			c.lingers = append(c.lingers, &lingering{tm, time.Now().Add(time.Duration(1 + c.rng.Int64N(int64(heartbeatTimeout))))})
			return c.replaceKilled()
		}
	}
	c.finish(tm)
	return c.replaceKilled()
}

// drainLimit is how long a TaskManager may take to stop.
const drainLimit = 10 * time.Second

// drain stops a TaskManager that is still connected.
func (c *cluster) drain(tm *taskManager) {
	c.wg.Go(func() {
		late := time.AfterFunc(drainLimit, func() {
			c.problem(fmt.Errorf("%s has not stopped after %s", tm.name, drainLimit))
		})
		defer late.Stop()
		if err := tm.te.Close(context.Background()); err != nil {
			c.problem(fmt.Errorf("stop %s: %w", tm.name, err))
		}
		c.network.kill(tm.name)
		c.world.nodeGone(tm.name)
	})
	synctest.Wait()
}

// finish ends a process of which nobody hears any more.
func (c *cluster) finish(tm *taskManager) {
	c.wg.Go(func() { _ = tm.te.Close(context.Background()) })
	synctest.Wait() // or its end would race with what happens next
}

// end ends those that linger and whose time has come; zero: all.
func (c *cluster) end(now time.Time) {
	c.endPast(now)
	c.lingers = slices.DeleteFunc(c.lingers, func(l *lingering) bool {
		over := now.IsZero() || now.After(l.until)
		if over {
			c.finish(l.taskManager)
		}
		return over
	})
}

// agree checks what must hold when all jobs have ended and time has passed: the views of ResourceManager and
// TaskManagers agree, every slot is free, nothing runs.
func (c *cluster) agree() error {
	var errs []error
	if n := c.world.running(); n > 0 {
		errs = append(errs, fmt.Errorf("%d attempts still run: %v", n, c.world.live))
	}
	infos, err := c.jm.rm.RequestTaskManagers(context.Background(), &pb.RequestTaskManagersRequest{})
	if err != nil {
		return err
	}
	known := map[string]bool{}
	for _, tm := range infos.GetTaskManagers() {
		known[tm.GetResourceId()] = true
		if tm.GetSlotsFree() != tm.GetSlotsTotal() {
			errs = append(errs, fmt.Errorf("the ResourceManager sees %d of %d slots of %s free: %v", tm.GetSlotsFree(), tm.GetSlotsTotal(), tm.GetResourceId(), tm.GetSlots()))
		}
	}
	for _, tm := range c.tms {
		if !known[tm.name] {
			errs = append(errs, fmt.Errorf("the ResourceManager does not know %s", tm.name))
		}
		hb, err := tm.te.HeartbeatFromResourceManager(context.Background(), &pb.HeartbeatFromResourceManagerRequest{ResourceManagerToken: c.jm.rm.Address().Token.Bytes()})
		if err != nil {
			errs = append(errs, fmt.Errorf("heartbeat of %s: %w", tm.name, err))
			continue
		}
		for _, s := range hb.GetSlots().GetSlots() {
			if len(s.GetAllocationId()) > 0 {
				errs = append(errs, fmt.Errorf("slot %d of %s is still allocated to job %x", s.GetSlot().GetNumber(), tm.name, s.GetJobId()))
			}
		}
	}
	if len(known) != len(c.tms) {
		errs = append(errs, fmt.Errorf("the ResourceManager knows %d TaskManagers of %d", len(known), len(c.tms)))
	}
	return errors.Join(errs...)
}

// sorted brings what waits into an order that does not depend on which goroutine came first, and counts what can be taken.
func (n *Network) sorted(now time.Time) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	ready := 0
	for _, it := range n.pending {
		if it.held = it.held && now.Before(it.until); !it.held {
			ready++
		}
	}
	slices.SortStableFunc(n.pending, func(a, b *item) int {
		if a.held != b.held {
			if b.held {
				return -1
			}
			return 1
		}
		return cmp.Or(strings.Compare(a.what, b.what), cmp.Compare(a.seq, b.seq))
	})
	return ready
}

// open ends the simulation: calls that wait get an error, later ones too.
func (n *Network) open() {
	n.mu.Lock()
	n.closed = true
	waiting := n.pending
	n.pending = nil
	n.mu.Unlock()
	for _, it := range waiting {
		if it.abandon != nil {
			it.abandon()
		}
	}
}
