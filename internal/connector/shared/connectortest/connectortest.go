// Package connectortest runs sources and sinks of connectors without a cluster: each subtask on the goroutine of the
// test, with the JobMaster's split assigner. Time stands still unless a source waits for it.
package connectortest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/splits"
	"github.com/flink-go/flink-go/internal/engine/refill"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Start is the time at which tasks begin.
var Start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Task is a task of one subtask.
type Task struct {
	Counters map[string]*operator.Counter

	ctx     context.Context
	cancel  context.CancelFunc
	now     time.Time
	onIdle  []func()
	coord   *coordinator
	source  operator.Source
	subtask int

	mu   sync.Mutex
	todo []func()
	wake chan struct{}
}

// coordinator stands for the JobMaster of a source.
type coordinator struct {
	*splits.Assigner
	tasks []*Task
}

// event takes what a reader sends, on the goroutine of the test.
func (c *coordinator) event(from *Task, payload []byte) {
	var e pb.SourceEvent
	if err := proto.Unmarshal(payload, &e); err != nil {
		panic(err)
	}
	for _, a := range c.Handle(from.subtask, &e) {
		c.tasks[a.Subtask].deliver(a.Event)
	}
}

// deliver gives an event of the coordinator to the source.
func (k *Task) deliver(e *pb.SourceEvent) {
	b, err := proto.Marshal(e)
	if err != nil {
		panic(err)
	}
	k.Run(func() {
		if err := k.source.HandleEvent(b); err != nil {
			k.Fail(err)
		}
	})
}

// failure is what Fail unwinds with.
type failure struct{ err error }

func newTask(t testing.TB) *Task {
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context())) // with its values
	t.Cleanup(cancel)
	return &Task{ctx: ctx, cancel: cancel, now: Start, wake: make(chan struct{}, 1), Counters: map[string]*operator.Counter{}}
}

// Context implements operator.Task.
func (k *Task) Context() context.Context { return k.ctx }

// Run implements operator.Task.
func (k *Task) Run(fn func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.todo = append(k.todo, fn)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Now implements operator.Task.
func (k *Task) Now() time.Time { return k.now }

// At is not for connectors.
func (k *Task) At(time.Time, func()) func() { panic("connectors have no timers") }

// Fail implements operator.Task.
func (k *Task) Fail(err error) { panic(failure{err}) }

// SendEvent implements operator.Task.
func (k *Task) SendEvent(_ core.OperatorID, payload []byte) { k.coord.event(k, payload) }

// OnIdle implements operator.Task.
func (k *Task) OnIdle(fn func()) { k.onIdle = append(k.onIdle, fn) }

// Yield is not for connectors.
func (k *Task) Yield() { panic("connectors have nothing to yield for") }

// Metrics implements operator.Task.
func (k *Task) Metrics(core.OperatorID) operator.MetricGroup { return metrics{task: k} }

// Accumulate implements operator.Task. The values are not reported.
func (k *Task) Accumulate(_ string, a operator.Accumulator) (operator.Accumulator, error) {
	return a, nil
}

type metrics struct {
	operator.Unmeasured
	task *Task
}

func (m metrics) Counter(name string) *operator.Counter {
	if m.task.Counters[name] == nil {
		m.task.Counters[name] = &operator.Counter{}
	}
	return m.task.Counters[name]
}

// actions runs what Run was given and tells whether there was anything.
func (k *Task) actions() bool {
	k.mu.Lock()
	todo := k.todo
	k.todo = nil
	k.mu.Unlock()
	for _, fn := range todo {
		fn()
	}
	return len(todo) > 0
}

// guard turns Fail into an error.
func guard(fn func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.err
		default:
			panic(p)
		}
	}()
	return fn()
}

// Record is a record with its event time.
type Record[T any] struct {
	Value T
	Time  int64
}

// Result is what the subtasks of a source gave.
type Result[T any] struct {
	Subtasks [][]Record[T] // by subtask
	Tasks    []*Task
	Splits   []string // ids
	Now      time.Time
}

// Values are the records of all subtasks, one subtask after the other.
func (r *Result[T]) Values() []T {
	var all []T
	for _, s := range r.Subtasks {
		for _, rec := range s {
			all = append(all, rec.Value)
		}
	}
	return all
}

// Counter is the sum of a counter over all subtasks.
func (r *Result[T]) Counter(name string) (n int64) {
	for _, k := range r.Tasks {
		if c := k.Counters[name]; c != nil {
			n += c.Value()
		}
	}
	return n
}

// collect is the node behind a source.
type collect[T any] struct{ records []Record[T] }

func (c *collect[T]) Record(v *T, ts int64) { c.records = append(c.records, Record[T]{*v, ts}) }
func (c *collect[T]) Watermark(int64)       {}
func (c *collect[T]) Idle()                 {}
func (c *collect[T]) End()                  {}

// readers are the subtasks of one attempt of a source.
type readers[T any] struct {
	coordinator
	instances []operator.Instance
	outs      []*collect[T]
	ended     []bool
}

func newReaders[T any](parallelism int) *readers[T] {
	return &readers[T]{Assigner: splits.NewAssigner(parallelism), ended: make([]bool, parallelism)}
}

// read makes and opens the subtasks, calls run and closes them. place completes the context of a subtask.
func (r *readers[T]) read(t testing.TB, node *graph.StreamNode, place func(*operator.Context), run func() error) (err error) {
	defer func() {
		for i, inst := range r.instances {
			r.tasks[i].cancel()
			err = errors.Join(err, inst.Lifecycle.Close())
		}
	}()
	for i := range r.ended {
		task, out := newTask(t), &collect[T]{}
		ctx := contextOf(task, i, len(r.ended), 0)
		if _, fills := t.(InRefill); fills {
			ctx.Filling = &refill.Filling{Plan: new(refill.Plan)}
		}
		place(ctx)
		inst, err := node.New(ctx, []any{operator.Node[T](out)})
		if err != nil {
			return err
		}
		task.coord, task.source, task.subtask = &r.coordinator, inst.Source, i
		r.tasks, r.instances, r.outs = append(r.tasks, task), append(r.instances, inst), append(r.outs, out)
	}
	return guard(func() error {
		for i, inst := range r.instances {
			if err := inst.Lifecycle.Open(); err != nil {
				return fmt.Errorf("subtask %d: %w", i, err)
			}
		}
		return run()
	})
}

// poll polls each subtask once, for so many records. idle says that the subtasks which have not ended wait for an event.
func (r *readers[T]) poll(records func() int) (idle bool) {
	idle = true
	for i, inst := range r.instances {
		r.tasks[i].actions()
		if r.ended[i] {
			continue
		}
		switch next := inst.Source.Poll(records()); next.State {
		case operator.NextNow:
			idle = false
		case operator.NextAt:
			r.tasks[i].now, idle = next.At, false
		case operator.NextEnd:
			r.ended[i] = true
		case operator.NextEvent:
		}
	}
	return idle && r.running()
}

func (r *readers[T]) running() bool { return slices.Contains(r.ended, false) }

// Read runs a source to its end, or until it has given `most` records if that is more than 0.
func Read[T any](t testing.TB, src stream.Source[T], parallelism, most int) (*Result[T], error) {
	t.Helper()
	env := stream.NewEnv("test", nil)
	stream.Discard(stream.From(env, src).Parallelism(parallelism))
	r := newReaders[T](parallelism)
	err := r.read(t, nodeOf(t, env, 0), func(*operator.Context) {}, func() error {
		for r.running() {
			idle, total := r.poll(func() int { return 100 }), 0
			for _, o := range r.outs {
				total += len(o.records)
			}
			if most > 0 && total >= most {
				break
			}
			if idle {
				if err := await(r.tasks); err != nil {
					return err
				}
			}
		}
		return nil
	})
	res := &Result[T]{Tasks: r.tasks, Splits: r.Known()}
	for i, o := range r.outs {
		res.Subtasks = append(res.Subtasks, o.records)
		if now := res.Tasks[i].now; now.After(res.Now) {
			res.Now = now
		}
	}
	return res, err
}

// await waits for one of the tasks to be woken.
func await(tasks []*Task) error {
	timeout := time.NewTimer(5 * time.Minute)
	defer timeout.Stop()
	woken := make(chan struct{}, len(tasks))
	done := make(chan struct{})
	var wg sync.WaitGroup
	for _, k := range tasks {
		wg.Go(func() {
			select {
			case <-k.wake:
				woken <- struct{}{}
			case <-done:
			}
		})
	}
	defer wg.Wait()
	defer close(done)
	select {
	case <-woken:
		return nil
	case <-timeout.C:
		return errors.New("the source has nothing to do and nothing comes")
	}
}

// Write runs a sink in one subtask over records, then ends it as `how` says.
func Write[T any](t testing.TB, sink stream.Sink[T], at Place, records []T, how Ending) error {
	t.Helper()
	env := stream.NewEnv("test", nil)
	stream.To(stream.From(env, stream.Source[T]{Name: "records", Open: func(*stream.RuntimeContext) (stream.Reader[T], error) {
		return nil, errors.ErrUnsupported
	}}), sink)
	node := nodeOf(t, env, 1)
	task := newTask(t)
	defer task.cancel()
	inst, err := node.New(contextOf(task, at.Subtask, max(at.Parallelism, 1), at.Attempt), nil)
	if err != nil {
		return err
	}
	in := inst.Inputs[0].(operator.Node[T])
	err = guard(func() error {
		if err := inst.Lifecycle.Open(); err != nil {
			return err
		}
		for i := range records {
			in.Record(&records[i], stream.NoTimestamp)
		}
		for _, fn := range task.onIdle {
			fn()
		}
		if how.Wait != nil {
			<-task.wake
			task.actions()
			how.Wait()
		}
		if !how.Canceled {
			in.Watermark(operator.MaxWatermark)
			in.End()
		}
		return nil
	})
	return errors.Join(err, inst.Lifecycle.Close())
}

// InRefill makes the sources of a test those of a filling job.
type InRefill struct{ testing.TB }

// Place is which subtask writes.
type Place struct {
	Subtask, Parallelism, Attempt int
	NoCheckpoints                 bool // of OpenSink
	Skip                          bool // of OpenSink: under the policy stream.Skip
	Other                         bool // of OpenSink: it is not Operator, but another one of the job
}

// Ending is how a sink's input ends.
type Ending struct {
	Canceled bool
	Wait     func() // if set, a function given to Run is waited for, and this called after it
}

// JobID is the job of all tasks.
var JobID = core.JobID{1, 2, 3}

func contextOf(task *Task, subtask, parallelism, attempt int) *operator.Context {
	return &operator.Context{Job: JobID, JobName: "test", Name: "connector", Subtask: subtask, Parallelism: parallelism,
		MaxParallelism: core.DefaultMaxParallelism, Attempt: core.ExecutionAttemptID{Subtask: subtask, Attempt: attempt},
		Log: slog.New(slog.DiscardHandler), Task: task, Pipelines: operator.LocalPipelines()}
}

func nodeOf(t testing.TB, env *stream.Env, index int) *graph.StreamNode {
	t.Helper()
	g, err := env.StreamGraph()
	if err != nil {
		t.Fatal(err)
	}
	return g.Nodes[index]
}
