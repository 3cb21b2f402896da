package process

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/sys/proc"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
	"github.com/flink-go/flink-go/runtime/worker"
)

func errorInfo(err error) *pb.ErrorInfo { return worker.ErrorInfo(err) }

// child is one worker process and implements taskexecutor.Worker.
type child struct {
	l         *Launcher
	spec      taskexecutor.WorkerSpec
	events    taskexecutor.WorkerEvents
	name      string          // unique name of its directory and cgroup
	local     string          // see Launcher.localDir
	ctx       context.Context // canceled to abort the child before its process has started
	cancel    context.CancelFunc
	conn      net.Conn // our end of the control socket; nil if it could not be made
	childEnd  *os.File // the child's end; closed here after the fork
	sender    *worker.Sender
	recheck   chan struct{} // capacity 1; makes watchMemory check now
	socketErr error         // why the control socket could not be created

	mu           sync.Mutex
	process      *os.Process // set while the process may be signaled
	slots        int
	limit        int64   // memory limit currently enforced
	group        *cgroup // nil without a cgroup
	exceeded     bool    // it was killed for exceeding limit
	holder       string  // what holds most of its memory, as it has last announced
	stopped      bool    // Stop was called
	jobOver      bool    // the argument of Stop
	killed       error   // cause of Kill
	failed       *pb.ErrorInfo
	exited       bool
	resting      bool
	readyAt      time.Time // zero until it has called Execute
	reportedAt   time.Time
	reports      waiters[*pb.WorkerReport]
	stacks       waiters[string]
	inspectCount int64                              // number of Inspect requests so far
	inspections  map[int64]chan *pb.WorkerInspected // pending Inspect requests by ID; each channel has capacity 1
	timers       []*time.Timer
}

func newChild(l *Launcher, spec taskexecutor.WorkerSpec, events taskexecutor.WorkerEvents) *child {
	// spec.Number is not unique: it restarts at 0 when a job returns, while an earlier worker may still be exiting.
	c := &child{l: l, spec: spec, events: events, name: fmt.Sprintf("worker-%s-%d", spec.Job, l.started.Add(1))}
	c.slots, c.local, c.recheck = spec.Slots, l.localDir(spec.Job), make(chan struct{}, 1)
	c.ctx, c.cancel = context.WithCancel(l.ctx)
	c.conn, c.childEnd, c.socketErr = controlSocket()
	w := io.Discard
	if c.socketErr == nil {
		w = c.conn
	}
	// Ignore write errors: they mean that the process has exited, and its exit status gives the better cause.
	c.sender = worker.NewSender(w, func(error) {})
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Start{Start: &pb.WorkerStart{
		JobId:         spec.Job.Bytes(),
		JobGraph:      spec.Graph,
		Config:        spec.Settings,
		DataAddress:   spec.DataAddress,
		DataSecret:    spec.Secret,
		Slots:         int32(spec.Slots),
		WarmHeapBytes: warmHeap(spec.Predecessor),
	}}})
	c.spec.Predecessor = nil // or every worker would keep all earlier ones alive
	return c
}

func controlSocket() (ours net.Conn, theirs *os.File, err error) {
	fds, err := socketPair()
	if err != nil {
		return nil, nil, fmt.Errorf("making the control socket: %w", err)
	}
	theirs = os.NewFile(uintptr(fds[1]), "control socket of a worker")
	f := os.NewFile(uintptr(fds[0]), "control socket")
	defer f.Close() // FileConn has its own duplicate
	ours, err = net.FileConn(f)
	if err != nil {
		theirs.Close()
		return nil, nil, fmt.Errorf("making the control socket: %w", err)
	}
	return rawio.Conn(ours), theirs, nil
}

// run manages the child from fetching its program to its exit.
func (c *child) run() {
	c.finish(c.runProcess())
}

// finish cleans up and sends the Exited event, after the child's other goroutines have ended.
func (c *child) finish(cause *pb.ErrorInfo) {
	c.mu.Lock()
	c.exited = true
	for _, t := range c.timers {
		t.Stop()
	}
	switch {
	case c.stopped:
		cause = nil
	case c.killed != nil:
		cause = errorInfo(c.killed)
	case c.failed != nil:
		cause = c.failed
	}
	c.reports.fail()
	c.stacks.fail()
	for id, answer := range c.inspections {
		close(answer)
		delete(c.inspections, id)
	}
	c.mu.Unlock()
	c.cancel()
	if c.conn != nil {
		_ = c.conn.Close() // also unblocks a pending write of the Sender
		_ = c.childEnd.Close()
	}
	c.sender.Close()
	c.events.Exited(cause)
}

// runProcess runs the process and returns why it ended or could not start.
func (c *child) runProcess() *pb.ErrorInfo {
	const op = "start worker of job"
	id := c.spec.Job.String()
	if c.socketErr != nil {
		return startFailure(core.E(op, core.Internal, id, c.socketErr))
	}
	var job graph.JobGraph
	if err := json.Unmarshal(c.spec.Graph, &job); err != nil {
		return errorInfo(core.E(op, core.Invalid, id, fmt.Errorf("reading the job graph: %w", err)))
	}
	if job.Program.Blob.IsZero() {
		return errorInfo(core.E(op, core.Invalid, id, errors.New("the job names no program")))
	}
	path, err := c.l.cfg.Fetch(c.ctx, c.spec.Blobs, job.Program.Blob)
	if err != nil {
		err = fmt.Errorf("fetching the program %s: %w", job.Program.Blob, err)
		return startFailure(core.E(op, core.KindOf(err), id, err))
	}
	dir := filepath.Join(c.l.cfg.Dir, c.name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return startFailure(core.E(op, core.Internal, id, err))
	}
	defer func() {
		if err := os.RemoveAll(dir); err != nil {
			c.l.log.Warn("removing the directory of a worker", "job", id, "cause", err)
		}
	}()
	cause, err := c.exec(&job, path, dir)
	if err != nil {
		return startFailure(core.E(op, core.Internal, id, err))
	}
	return cause
}

// startDir is where a worker starts: the client's working directory if this machine has it, else its own.
func startDir(client, own string) string {
	if filepath.IsAbs(client) {
		if info, err := os.Stat(client); err == nil && info.IsDir() {
			return client
		}
	}
	return own
}

// exec starts the process, serves it and waits for its end.
func (c *child) exec(job *graph.JobGraph, path, dir string) (*pb.ErrorInfo, error) {
	listener, err := listenerFile(c.spec.Listener)
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	out, errs, err := c.l.outputs.open(c.spec.Job, c.spec.Number)
	if err != nil {
		return nil, err
	}
	defer out.close()
	defer errs.close()
	out.forward.to, errs.forward.to = c.l.cfg.Stdout, c.l.cfg.Stderr
	env, err := c.environment(job, dir)
	if err != nil {
		return nil, err
	}
	group := c.l.cgroups.make(c.name, c.memoryLimit(c.spec.Slots))
	defer group.remove()

	launch := jobbinary.Launch{
		Path: path, Name: cmp.Or(job.Program.Name, filepath.Base(path)), Args: job.Program.Args, Environ: env,
		Role: jobbinary.Worker(),
	}
	cmd := launch.Command(context.WithoutCancel(c.ctx)) // a worker is asked to end before it is killed
	cmd.Dir = startDir(job.Program.Dir, dir)
	cmd.Stdout, cmd.Stderr = out.w, errs.w
	cmd.ExtraFiles = []*os.File{c.childEnd, listener}
	cmd.SysProcAttr = sysProcAttr(group)

	c.mu.Lock()
	ended := c.ctx.Err() != nil || c.stopped
	c.mu.Unlock()
	if ended {
		return errorInfo(core.E("start worker of job", core.Canceled, c.spec.Job.String(), context.Cause(c.ctx))), nil
	}
	start, kills := time.Now(), proc.OOMKills()
	exited, err := c.l.spawn(cmd, group)
	if errors.Is(err, syscall.EACCES) {
		return nil, fmt.Errorf("running the program: %w (is that file system mounted noexec? Set process.working-dir "+
			"to another one)", err)
	}
	if err != nil {
		return nil, fmt.Errorf("running the program: %w", err)
	}
	c.mu.Lock()
	c.process, c.group = cmd.Process, group
	c.enforce()
	switch { // handle a Kill or Stop that arrived during the fork
	case c.killed != nil:
		killGroup(cmd.Process.Pid)
	case c.stopped:
		c.stopGracefully()
	}
	c.mu.Unlock()
	if err := prepareProcess(cmd.Process.Pid); err != nil {
		c.l.log.Debug("preparing a worker", "job", c.spec.Job, "cause", err)
	}
	group.add(cmd.Process.Pid)
	c.l.log.Info("worker started", "job", c.spec.Job, "worker", c.spec.Number, "pid", cmd.Process.Pid,
		"output", out.path, "took", time.Since(start))
	_ = c.childEnd.Close()
	_ = listener.Close()

	var streams sync.WaitGroup
	streams.Go(out.copy)
	streams.Go(errs.copy)
	var reading sync.WaitGroup
	reading.Go(c.read)
	stopKill := context.AfterFunc(c.l.ctx, func() {
		c.Kill(core.E("run worker", core.Canceled, c.spec.Job.String(), errors.New("the TaskManager shuts down")))
	})
	defer stopKill()
	late := time.AfterFunc(c.l.cfg.StartLimit, c.notStarted)
	defer late.Stop()

	// Kill the process group before reaping the worker. That ends its leftover children, and its PID cannot have been
	// reused by an unrelated process.
	c.watchMemory(exited)
	c.mu.Lock()
	killGroup(cmd.Process.Pid)
	c.process = nil
	c.mu.Unlock()
	waitErr := c.l.orphans.wait(cmd, c.marker())
	if _, ok := errors.AsType[*exec.ExitError](waitErr); waitErr != nil && !ok {
		c.l.log.Warn("waiting for a worker", "job", c.spec.Job, "cause", waitErr)
	}

	// Drain the output for a limited time only: a grandchild that left the process group may hold the pipes open.
	drained := time.AfterFunc(drainGrace, func() {
		_ = c.conn.SetReadDeadline(time.Now())
		out.abandon()
		errs.abandon()
	})
	defer drained.Stop()
	reading.Wait()
	streams.Wait()
	c.mu.Lock()
	ready, memory, exceeded, holder := !c.readyAt.IsZero(), c.limit, c.exceeded, c.holder
	c.mu.Unlock()
	return exitCause(c.spec.Job, exit{
		state:      cmd.ProcessState,
		stderr:     errs.tail(byRuntime(cmd.ProcessState)),
		ready:      ready,
		limit:      memory,
		overLimit:  exceeded || group.oomKilled(),
		holder:     holder,
		machineOOM: proc.OOMKills() != kills,
	}), nil
}

// notStarted kills a program that has not called Execute within StartLimit.
func (c *child) notStarted() {
	c.mu.Lock()
	ready := !c.readyAt.IsZero()
	c.mu.Unlock()
	if !ready {
		c.Kill(core.E("start worker of job", core.UserCode, c.spec.Job.String(),
			fmt.Errorf("the program did not call Execute within %s of its start", c.l.cfg.StartLimit)))
	}
}

// drainGrace is how long an exited worker's output is still read if another process keeps the pipes open. The last
// output explains the exit, so the time must suffice on a busy machine.
const drainGrace = 3 * time.Second

// inheritedEnv lists the environment variables that every worker inherits.
var inheritedEnv = [...]string{"PATH", "HOME", "LANG", "LC_ALL", "TZ", "SSL_CERT_FILE", "SSL_CERT_DIR", "GODEBUG", "GOTRACEBACK"}

func (c *child) environment(job *graph.JobGraph, dir string) ([]string, error) {
	var env []string
	for _, name := range append(inheritedEnv[:], c.l.cfg.Env...) {
		if strings.Contains(name, "=") {
			env = append(env, name)
		} else if v, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+v)
		}
	}
	forwarded, err := shipped.Environ(&job.Program, dir)
	if err != nil {
		return nil, err
	}
	env = append(append(env, forwarded...),
		jobbinary.Settings(job.Program.Settings),
		"TMPDIR="+dir,
		worker.LocalDirEnv+"="+c.local,
		"GOMAXPROCS="+strconv.Itoa(c.processors(c.spec.Slots)),
		c.marker(),
	)
	if limit := c.memoryLimit(c.spec.Slots); limit > 0 {
		env = append(env, "GOMEMLIMIT="+strconv.FormatInt(softLimit(limit), 10))
	}
	return env, nil
}

// marker is the environment variable by which the descendants of the worker are recognized.
func (c *child) marker() string { return "FLINKGO_WORKER=" + c.name }

// read handles the worker's frames until its socket closes.
func (c *child) read() {
	calls := c.newCalls()
	defer calls.close()
	r := bufio.NewReaderSize(c.conn, 16<<10)
	for {
		m := new(pb.FromWorker)
		if err := worker.ReadFrame(r, m); err != nil {
			if errors.Is(err, worker.ErrFrame) {
				c.Kill(core.E("read from worker", core.UserCode, c.spec.Job.String(), err))
			}
			return
		}
		switch m := m.GetMessage().(type) {
		case *pb.FromWorker_Ready:
			c.mu.Lock()
			c.readyAt = time.Now()
			c.mu.Unlock()
		case *pb.FromWorker_Failed:
			c.mu.Lock()
			c.failed = m.Failed.GetCause()
			c.mu.Unlock()
		case *pb.FromWorker_MemoryHolder:
			c.mu.Lock()
			c.holder = m.MemoryHolder.GetDescription()
			c.mu.Unlock()
		case *pb.FromWorker_State:
			c.events.TaskState(m.State)
		case *pb.FromWorker_Event:
			c.events.OperatorEvent(m.Event)
		case *pb.FromWorker_Checkpoint:
			c.events.Checkpoint(m.Checkpoint)
		case *pb.FromWorker_Call:
			calls.begin(m.Call)
		case *pb.FromWorker_Report:
			c.mu.Lock()
			c.setResting(m.Report.GetResting())
			c.reportedAt = time.Now()
			c.reports.answer(m.Report)
			c.mu.Unlock()
		case *pb.FromWorker_Stirred:
			c.mu.Lock()
			c.setResting(false)
			c.mu.Unlock()
			if events, ok := c.events.(interface{ Stirred() }); ok {
				events.Stirred()
			}
		case *pb.FromWorker_Stacks:
			c.mu.Lock()
			c.stacks.answer(m.Stacks.GetDump())
			c.mu.Unlock()
		case *pb.FromWorker_Inspected:
			c.inspected(m.Inspected)
		}
	}
}

// Deploy implements taskexecutor.Worker.
func (c *child) Deploy(in *pb.SubmitTasksRequest) {
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Deploy{Deploy: in}})
}

// Cancel implements taskexecutor.Worker.
func (c *child) Cancel(attempts []*pb.ExecutionAttemptID) {
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Cancel{Cancel: &pb.CancelTasksRequest{Attempts: attempts}}})
}

// Deliver implements taskexecutor.Worker.
func (c *child) Deliver(events []*pb.OperatorEvent) {
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Events{Events: &pb.DeliverOperatorEventsRequest{Events: events}}})
}

// Checkpoint implements taskexecutor.Worker.
func (c *child) Checkpoint(in *pb.CheckpointTasksRequest) {
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Checkpoint{Checkpoint: in}})
}

// Report implements taskexecutor.Worker. A worker that leaves requests unanswered for too long is killed, since it is
// suspended or deadlocked.
func (c *child) Report(ctx context.Context) (*pb.WorkerReport, error) {
	return c.report(ctx, &pb.WorkerReportRequest{MayRest: true})
}

// Ping is Report without the metrics of tasks that still rest.
func (c *child) Ping(ctx context.Context) (*pb.WorkerReport, error) {
	return c.report(ctx, &pb.WorkerReportRequest{MayRest: true, Ping: true})
}

func (c *child) report(ctx context.Context, in *pb.WorkerReportRequest) (*pb.WorkerReport, error) {
	return ask(ctx, c, &c.reports, &pb.ToWorker{Message: &pb.ToWorker_Report{Report: in}})
}

// Rests reports whether the worker has said that it rests, and has not stirred since.
func (c *child) Rests() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resting
}

// setResting checks the memory at each report of a resting worker, and when it stirs. c.mu is held.
func (c *child) setResting(resting bool) {
	if c.resting {
		select {
		case c.recheck <- struct{}{}:
		default:
		}
	}
	c.resting = resting
}

// Stacks implements taskexecutor.Worker.
func (c *child) Stacks(ctx context.Context) (string, error) {
	return ask(ctx, c, &c.stacks, &pb.ToWorker{Message: &pb.ToWorker_Stacks{Stacks: &pb.WorkerStackRequest{}}})
}

// Stop implements taskexecutor.Worker.
func (c *child) Stop(over bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || c.exited {
		return
	}
	c.stopped, c.jobOver = true, over
	if c.process == nil {
		c.cancel() // the process has not started yet
		return
	}
	c.stopGracefully()
}

// stopGracefully asks the process to stop, and schedules SIGTERM and SIGKILL in case it does not. c.mu is held.
func (c *child) stopGracefully() {
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Stop{Stop: &pb.WorkerStop{Over: c.jobOver}}})
	c.timers = append(c.timers,
		time.AfterFunc(c.l.cfg.StopGrace, func() { c.signal(syscall.SIGTERM) }),
		time.AfterFunc(c.l.cfg.StopGrace+c.l.cfg.TermGrace, func() { c.signal(syscall.SIGKILL) }),
	)
}

// Kill implements taskexecutor.Worker.
func (c *child) Kill(cause error) {
	c.mu.Lock()
	if c.killed == nil {
		c.killed = cause
	}
	if c.process == nil {
		c.cancel()
	}
	c.mu.Unlock()
	c.signal(syscall.SIGKILL)
}

// signal signals the process, unless it may already have been reaped, in which case its PID could be reused.
func (c *child) signal(sig syscall.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.process == nil {
		return
	}
	if sig == syscall.SIGKILL {
		killGroup(c.process.Pid)
		return
	}
	if err := c.process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		c.l.log.Warn("signaling a worker", "job", c.spec.Job, "signal", sig, "cause", err)
	}
}

// listenerFile returns a duplicate of the listener's descriptor for the child.
func listenerFile(l net.Listener) (*os.File, error) {
	f, ok := l.(interface{ File() (*os.File, error) })
	if !ok {
		return nil, fmt.Errorf("a %T cannot be handed to another process", l)
	}
	file, err := f.File()
	if err != nil {
		return nil, fmt.Errorf("duplicating the data listener: %w", err)
	}
	return file, nil
}
