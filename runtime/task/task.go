package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
	"github.com/flink-go/flink-go/internal/engine/masking"
	"github.com/flink-go/flink-go/internal/engine/services"
	"github.com/flink-go/flink-go/internal/sys/memory"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/network"
)

// Keys of log attributes.
const (
	keyJob     = "job"
	keyVertex  = "vertex"
	keySubtask = "subtask"
	keyAttempt = "attempt"
	keyCause   = "cause"
)

// AttemptLabel is the pprof label that holds the attempt ID on a task's goroutine and the goroutines that it starts.
const AttemptLabel = "attempt_id"

// Task is one attempt of one subtask. It runs until its input ends, it fails, or Cancel is called.
type Task struct {
	clock
	cfg    Config
	vertex *graph.JobVertex
	log    *slog.Logger
	done   chan struct{}

	ctx    context.Context // ends when the attempt must end
	end    context.CancelCauseFunc
	ending atomic.Bool // ctx has ended
	gate   *network.Gate
	memory holdings

	meter        meter
	metrics      registry
	reporter     reporter
	accumulators accumulatorSet
	woken        atomic.Pointer[func()] // see Rest

	mu              sync.Mutex
	state           core.ExecutionState
	failure         error // the first failure, or nil
	canceled        bool
	deferFailures   bool  // halted for a savepoint, so network failures are deferred
	deferredFailure error // the first deferred failure

	completions services.Completions
	epochs      *epoch.Port

	// Only the task's goroutine uses the fields below.
	operatorChain
	inbox     inbox
	phase     phase
	barriers  barriers
	snapshots snapshots
	changes   changes
	timers    timers
	flow      flowControl
	flush     flushPolicy
	polls     int                                // records that the source may emit in one poll
	latencies map[latencyKey]*operator.Histogram // created when the first marker arrives
	result    *pb.TaskResult

	diskClosed bool

	from               *Restored     // the restored checkpoint, or nil
	restoredWatermarks map[int]int64 // by input
	chained            []chained
}

// Start creates a task and starts its goroutine. Config.Events receives all state changes, including a failure to
// start.
func Start(cfg Config) *Task {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	v := cfg.Chain.Vertex
	t := &Task{
		cfg: cfg, vertex: v, done: make(chan struct{}), clock: clock{time.Now()}, meter: meter{base: time.Now()},
		log: cfg.Log.With(keyVertex, v.Name, keySubtask, cfg.Attempt.Subtask, keyAttempt, cfg.Attempt.Attempt),
	}
	t.active, t.metrics.log = -1, t.log
	t.accumulators.warnings.Mask = sync.OnceValue(func() *masking.Masker { return masking.OfProcess(cfg.Job) })
	t.flush.init(cfg.Job.Config.BufferTimeout)
	if t.onlyStores() {
		t.flush.busy = -1
	}
	ctx := storage.WithRegistry(drops.WithLog(context.Background(), t.log), cfg.Storage)
	t.epochs = epoch.NewPort(t.sendEvent)
	t.ctx, t.end = context.WithCancelCause(ctx)
	t.memory.scope = cfg.Buffers.NewScope()
	t.edgesIn = t.edges()
	t.gate = cfg.Network.NewGate(owner{t}, cfg.Attempt, t.edgesIn)
	t.inbox.gate = t.gate
	t.reporter = reporter{vertex: v, terminal: len(cfg.Chain.Outs) == 0, gate: t.gate, meter: &t.meter}
	t.snapshots = snapshots{
		ctx: t.ctx, begin: cfg.Checkpointing.Begin, run: t.gate.Run,
		report:  func(r CheckpointReport) { cfg.Events.Checkpoint(cfg.Attempt, r) },
		uploads: map[int64]*contribution{}, cancels: map[int64]context.CancelCauseFunc{},
	}
	t.barriers = barriers{
		clock: t.clock, task: t, snapshots: &t.snapshots, inbox: &t.inbox, meter: &t.meter, job: cfg.Job, vertex: v,
		chain: cfg.Chain, edges: t.edgesIn, align: newAligner(channelsOf(t.edgesIn), !cfg.Checkpointing.AtLeastOnce),
	}
	t.gate.Notice(t.notice(t.barriers.lookAhead))
	if len(cfg.Chain.Outs) == 0 {
		t.gate.Last()
	}
	labels := pprof.Labels(keyJob, cfg.Job.Name, keyVertex, v.Name, keySubtask, strconv.Itoa(cfg.Attempt.Subtask), AttemptLabel, cfg.Attempt.String())
	// The goroutine ends with the attempt; Done tells its owner.
	go pprof.Do(t.ctx, labels, func(context.Context) { t.run() })
	return t
}

// Done is closed when the task has ended and its last event was reported.
func (t *Task) Done() <-chan struct{} { return t.done }

// Attempt is the attempt that this task runs.
func (t *Task) Attempt() core.ExecutionAttemptID { return t.cfg.Attempt }

// errCanceled is the cause of a context after Cancel without a cause.
var errCanceled = errors.New("task was canceled")

// Cancel ends the attempt in state CANCELED, unless it has already finished or failed. It does not block. cause becomes
// the cause of the task's context.
func (t *Task) Cancel(cause error) {
	if cause == nil {
		cause = errCanceled
	}
	t.mu.Lock()
	t.canceled = t.canceled || t.failure == nil
	t.mu.Unlock()
	t.stop(cause)
}

// fail ends the attempt in state FAILED, unless it has already ended or was canceled. It is safe from any goroutine.
func (t *Task) fail(err error) {
	t.mu.Lock()
	if t.failure == nil && !t.canceled && !t.state.Terminal() {
		t.failure = err
	}
	t.mu.Unlock()
	t.stop(err)
}

func (t *Task) stop(cause error) {
	t.ending.Store(true)
	t.end(cause)
	t.gate.Run(func() {}) // Wake the loop so that it checks ending.
}

// HandleEvent delivers an event from an operator's coordinator. Events and checkpoint triggers must be handled in
// order, or a split could be missing from both the coordinator's and the source's state. A yield defers triggers but
// not events, so operators that yield must never be chained to a source.
func (t *Task) HandleEvent(op core.OperatorID, payload []byte) {
	if m, ok := flowcontrol.Decode(payload); ok {
		t.handleFlow(m)
		return
	}
	if m := epoch.Decode(payload); m != nil {
		t.epochs.Deliver(m)
		return
	}
	t.action(0, func() { // A source is the head of its chain.
		for i, n := range t.nodes {
			if t.vertex.Operators[i].ID != op {
				continue
			}
			if n.instance.Source == nil {
				t.unwind(core.E("deliver event to operator", core.Invalid, op.String(), errors.New("it is not a source")))
			}
			if err := n.instance.Source.HandleEvent(payload); err != nil {
				t.unwind(t.failureOf(n, err))
			}
			return
		}
		t.log.Warn("event for an operator that this task does not have", "operator", op.String())
	})
}

// Report returns the task's state, counters and metrics. Accumulators have the values that were last read. While the
// task runs, each call requests a fresh reading for the next call.
func (t *Task) Report() Report { return t.makeReport(true) }

// Progress is Report without metrics, which are most of its cost.
func (t *Task) Progress() Report { return t.makeReport(false) }

func (t *Task) makeReport(metricsToo bool) Report {
	t.mu.Lock()
	now := t.meter.now()
	tm := t.meter.times(t.state, now)
	r := Report{Attempt: t.cfg.Attempt, State: t.state, Cause: t.failure}
	t.mu.Unlock()
	var ask bool
	r.Accumulators, ask = t.accumulators.report(!r.State.Terminal() && !t.accumulators.current.Load())
	metrics := t.metrics.list(metricsToo)
	r.IO = t.meter.read(tm, t.reporter.structure())
	r.IO.BytesSpilled = spilledBytes(metrics)
	if metricsToo {
		r.Metrics = append(t.reporter.readMetrics(now, tm, r.IO, metrics), t.memoryMetrics()...)
	}
	switch {
	case ask:
		t.gate.Run(func() { t.readAccumulators(); t.accumulators.again = true })
	case tm.waiting > 0 && tm.waits == waitsForRoom:
		t.gate.Run(func() {}) // Wake the task so that it publishes its output buffer usage.
	case tm.waiting == 0 && r.State == core.ExecutionRunning:
		// Interrupt a slow batch, which may take minutes, so that the task publishes its counters.
		t.gate.Run(func() {})
	}
	return r
}

// unwound is the panic value with which a task unwinds its call stack when it must end.
type unwound struct{ err error }

// Unwound implements operator.Unwound.
func (u unwound) Unwound() error { return u.err }

// unwind aborts the work of the task's goroutine with err. A nil err means that ctx has ended.
func (t *Task) unwind(err error) { panic(unwound{err}) }

// guard calls f and turns an unwinding or a panic of user code into an error.
func (t *Task) guard(f func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case unwound:
			if err = p.err; err == nil {
				err = context.Cause(t.ctx)
			}
		default:
			err = t.panicked(p)
		}
	}()
	return f()
}

// run is the task's goroutine. Each shutdown step is deferred separately, so that all run even if user code calls
// runtime.Goexit, as testing.T.FailNow does.
func (t *Task) run() {
	defer close(t.done)
	defer t.closeState()
	defer t.conclude()
	defer t.release()
	defer func() {
		if !t.phase.stopped { // Otherwise a successor may wait for this task's end, and large files take long to remove.
			t.closeState()
		}
	}()
	defer t.barriers.close()
	defer func() {
		if err := t.closeNodes(); err != nil {
			t.fail(err)
		}
	}()
	returned := false
	defer func() {
		if !returned {
			t.fail(core.E("run task", core.UserCode, t.cfg.Attempt.String(), errors.New("user code ended the goroutine of the task")))
		}
	}()
	t.enter(core.ExecutionInitializing, nil)
	if err := t.guard(t.work); err != nil {
		t.fail(err)
	}
	returned = true
}

// release cancels the task's context and closes its gate and outlets.
func (t *Task) release() {
	t.ending.Store(true)
	t.end(errCanceled) // This stops any goroutine that still watches the context.
	t.changes.stopWatchdog()
	t.gate.Close()
	for _, o := range t.outlets {
		o.Close()
	}
	for _, o := range t.blocking {
		o.Close()
	}
	t.memory.scope.Close()
}

// conclude reports how the task ended.
func (t *Task) conclude() {
	t.metrics.wantHistograms()
	t.publish()
	if err := t.guard(func() error { t.readAccumulators(); return nil }); err != nil {
		t.fail(err)
	}
	t.mu.Lock()
	failure, canceled := t.failure, t.canceled
	t.mu.Unlock()
	switch {
	case failure != nil:
		t.enter(core.ExecutionFailed, failure)
	case canceled:
		t.enter(core.ExecutionCanceled, nil)
	default:
		t.enter(core.ExecutionFinished, nil)
	}
}

func (t *Task) enter(s core.ExecutionState, cause error) {
	t.mu.Lock()
	t.state = s
	t.mu.Unlock()
	t.meter.entered(s)
	if cause != nil {
		t.log.Warn("task state", "to", s.String(), keyCause, cause)
	} else {
		t.log.Debug("task state", "to", s.String())
	}
	t.cfg.Events.StateChanged(t.cfg.Attempt, s, cause)
}

// work creates, opens and restores the operators, then runs them until the end of input.
func (t *Task) work() error {
	if len(t.cfg.Commit) > 0 {
		if order := string(t.cfg.Commit[0]); order == operator.Settle || order == operator.SettleAll {
			return t.settle(order == operator.SettleAll)
		}
		return t.commit()
	}
	finished, err := t.readCheckpoint()
	if err != nil {
		return err
	}
	if finished {
		err = t.buildOutputs()
	} else {
		err = t.build()
	}
	if err != nil {
		return err
	}
	// Open from tail to head, so that downstream operators are open before an operator can emit.
	for i, n := range slices.Backward(t.nodes) {
		if n.instance.Lifecycle == nil {
			continue
		}
		n.opened = true
		t.active = int32(i)
		if err := n.instance.Lifecycle.Open(); err != nil {
			if t.from != nil && damaged(err) {
				return t.notRestored(i, err)
			}
			return t.failureOf(n, fmt.Errorf("open: %w", err))
		}
	}
	if err := t.load(); err != nil {
		return err
	}
	if t.ending.Load() {
		return context.Cause(t.ctx)
	}
	if len(t.edgesIn) > 0 {
		t.gate.Count(memory.Open(t.contextOf(0), "records received from other workers"))
	}
	if err := t.gate.Open(t.cfg.Locations); err != nil {
		return core.E("connect task to its producers", core.Internal, t.cfg.Attempt.String(), err)
	}
	t.enter(core.ExecutionRunning, nil)
	if t.phase.restoredEnded {
		t.forwardEnd()
	} else {
		t.watchTimers()
		t.resumeWatermarks()
		t.replayChained()
		if t.source != nil && t.cfg.Latency.Interval > 0 {
			t.emitLatency()
		}
		t.loop()
	}
	t.awaitFinalCommit()
	return t.keepResult()
}

// openState opens the store on disk, if the task has keyed state and its backend is not the heap.
func (t *Task) openState() error {
	stateful := func(n *graph.StreamNode) bool { return n.Stateful }
	if t.cfg.OpenState == nil || !slices.ContainsFunc(t.cfg.Chain.Nodes, stateful) {
		return nil
	}
	store, err := t.cfg.OpenState(fmt.Sprintf("%s-%d", t.vertex.Name, t.cfg.Attempt.Subtask))
	if err != nil {
		return core.E("open state of task", core.Internal, t.cfg.Attempt.String(), err)
	}
	t.disk, t.snapshots.disk = store, store
	if c, ok := store.(StateCheckpoints); ok && t.from != nil {
		c.Restore(t.ctx, t.from.Files, t.from.Reuse)
	}
	return nil
}

func (t *Task) closeState() {
	if t.disk == nil || t.diskClosed {
		return
	}
	t.diskClosed = true
	if err := t.disk.Close(); err != nil {
		t.log.Warn("closing the state of a task", keyCause, err)
	}
}

// closeNodes closes the opened operators from head to tail, and returns the first error.
func (t *Task) closeNodes() error {
	var first error
	for i, n := range t.nodes {
		if n == nil || !n.opened {
			continue
		}
		t.active = int32(i)
		err := t.guard(n.instance.Lifecycle.Close)
		if err == nil {
			continue
		}
		err = t.failureOf(n, fmt.Errorf("close: %w", err))
		if first == nil {
			first = err
		} else {
			t.log.Warn("closing an operator", keyCause, err)
		}
	}
	return first
}

// owner implements network.Owner, the view that the gate and the outlets have of the task.
type owner struct{ t *Task }

// Done implements network.Owner.
func (o owner) Done() <-chan struct{} { return o.t.ctx.Done() }

// Unwind implements network.Owner.
func (o owner) Unwind(err error) { o.t.unwind(err) }

// Fail implements network.Owner.
func (o owner) Fail(err error) {
	t := o.t
	t.mu.Lock()
	deferred := t.deferFailures
	if deferred && t.deferredFailure == nil {
		t.deferredFailure = err
	}
	t.mu.Unlock()
	if !deferred {
		t.fail(err)
	}
}

// Blocked implements network.Owner.
func (o owner) Blocked(begin bool) {
	if begin {
		o.t.publishBlocked()
	}
	o.t.meter.blocked(begin)
}
