package operator

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/records"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/engine/services"
	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// NoTimestamp is the event time of a record that has none.
const NoTimestamp int64 = math.MinInt64

// MaxWatermark is the watermark after which no record comes: sent at the end of input.
const MaxWatermark int64 = math.MaxInt64

// Node is one input of an operator, as its upstream sees it.
//
// Record hands over one record by pointer. The pointer is valid during the call only: to keep the record, copy it.
// Strings and slices inside may be kept, but they may hold a whole network frame in memory: clone what stays long.
// The callee may modify the record unless it is ReadOnly. No other operator sees the change.
//
// A Node reports a failure with Task.Fail, which does not return. End marks the end of this input. It comes after a
// final Watermark(MaxWatermark), and nothing follows it.
type Node[T any] interface {
	Record(v *T, ts int64)
	// Watermark says that no record with an earlier or equal event time (Unix milliseconds) will follow. Repeating the
	// last watermark ends idleness.
	Watermark(ts int64)
	// Idle says that this input does not hold back event time until its next Record or Watermark.
	Idle()
	End()
}

// ReadOnly is a Node that may declare that it does not modify records. Several such Nodes share one record, if its type
// has no mutable memory.
type ReadOnly interface {
	// ReadsOnly reports whether neither this Node nor any Node to which it passes the same record modifies it.
	ReadsOnly() bool
}

// ReadsOnly reports whether node implements ReadOnly and does not modify records.
func ReadsOnly(node any) bool { return records.ReadsOnly(node) }

// Factory creates the operator of one subtask. outs holds a Node[U] for each output of the stream node: first the main
// output, then the side outputs. An output without consumers is a Node that discards its records.
type Factory func(ctx *Context, outs []any) (Instance, error)

// Instance is an operator of one subtask, ready to be opened.
type Instance struct {
	Inputs    []any     // a Node[T] for each input; none for a source
	Lifecycle Lifecycle // nil if there is nothing to open or close
	Source    Source    // for source nodes only
	Joint     Joint     // nil unless the operator combines the watermarks of several inputs
}

// Joint is the combined event time of an operator's inputs. It can exceed the minimum of their watermarks, because idle
// inputs are ignored.
type Joint interface {
	// EventTime returns the combined watermark, or NoTimestamp if there is none yet.
	EventTime() int64
	// Resume restores the event time from a checkpoint. It is called before the inputs receive anything.
	Resume(eventTime int64)
}

// Lifecycle opens and closes an operator. The task opens a chain from its end to its head, and closes it from head to
// end. Close is called once for every operator whose Open was called, also after a failure or a cancellation, and must
// not emit.
type Lifecycle interface {
	Open() error
	Close() error
}

// Source produces records on the task's goroutine, when polled.
type Source interface {
	// Poll emits at most max records to the Factory's output, and returns when to poll next. It must not block for
	// long: a source that has to wait starts its own goroutine and uses Task.Run.
	Poll(max int) Next
	// HandleEvent receives what the source's coordinator in the JobMaster sent.
	HandleEvent(payload []byte) error
}

// Next is the result of a Poll. It tells the task when to poll again.
type Next struct {
	Records int // number of records emitted, which count as the task's input records
	State   NextState
	At      time.Time // for NextAt: when to poll again
}

// NextState is the kind of a Next.
type NextState uint8

// The states of a source after a Poll.
const (
	NextNow   NextState = iota // there is more: poll again
	NextAt                     // nothing is due before Next.At
	NextEvent                  // nothing to do until an event or a mailbox action arrives
	NextEnd                    // the source is exhausted; the task sends MaxWatermark and End downstream
)

// Emission says how a task learns how many records an operator sends to its main output.
type Emission uint8

// The ways to count emitted records.
const (
	EmissionUnknown Emission = iota // the task counts the records as they pass
	EmissionOne                     // exactly one output record per input record
	EmissionCounted                 // the operator counts in Context.Emitted, which saves a call per record
)

// Context is what the operator of one subtask knows about its place in the job.
type Context struct {
	Job            core.JobID
	JobName        string
	Attempt        core.ExecutionAttemptID
	TaskName       string // name of the vertex
	Operator       core.OperatorID
	Name           string // name of the operator
	UID            string
	Subtask        int // 0 to Parallelism-1
	Parallelism    int
	MaxParallelism int               // number of key groups
	Params         map[string]string // global job parameters
	Log            *slog.Logger
	Task           Task

	// Services are what the task offers beyond its methods. They are for this module's operators.
	Services services.Set

	// Index is the operator's position in its chain. An operator stores it in *Active before it calls user code, so
	// that the task can name the operator in which a panic began. A deferred call per record would cost more than the
	// operator. Active is shared by the chain, is used only on the task's goroutine, and may be nil.
	Index  int32
	Active *int32

	// Preceding is ReaderConfig.Preceding at the head of a chain, and may be nil. It is for this module's operators.
	Preceding *int64

	// Widened reports whether the operator's input comes from more subtasks than the program has planned. The field may
	// be nil. It is for this module's operators.
	Widened func() bool

	// Key returns the key that user code is processing, or nil, for error messages. The field itself may be nil.
	Key func() any

	// Emitted counts the records of the main output for an operator with EmissionCounted. It is never nil in a task.
	Emitted *Counter

	// Restored is the operator's state in the restored checkpoint, or nil if the attempt starts without state.
	Restored *snapshot.Restored
	// Checkpoint finds the restored state of any operator by its UID. It may be nil; see RestoredOf.
	Checkpoint func(uid string) *snapshot.Restored
	// Passes means that the input had ended in the checkpoint. The operator gets no records and only commits.
	Passes bool
	// Checkpointing is set if the job takes periodic checkpoints. Otherwise side effects need not wait for one.
	Checkpointing bool

	// FinalCommit takes the transactions of a sink in a staged batch job; nil in other jobs.
	FinalCommit *FinalCommit
	// Settlement is nil unless the attempt only ends the transactions of a sink.
	Settlement *Settlement
	// Filling is nil unless the job computes the state of another in a refill. It is for this module's operators.
	Filling *refill.Filling
	// Pipelines is for the sinks and sources of job pipelines; never nil in a task.
	Pipelines *Pipelines

	// Memory is the pool that the worker's batch operators share; see Spill.
	Memory *spill.Pool

	// Disk stores the subtask's keyed state. It is nil if the job keeps state on the heap.
	Disk  keyed.KeyValue
	state *keyed.Backend

	declares bool // see Declaring; Task cannot tell, because a factory may wrap it
}

// RestoredOf returns what another operator of the job restores, or nil. It is for the operators of this module.
func (c *Context) RestoredOf(uid string) *snapshot.Restored {
	if c.Checkpoint == nil {
		return nil
	}
	return c.Checkpoint(uid)
}

// Spill opens an account that tracks an operator's share of the memory pool, and its spill files. The caller must close
// the account. It is meant for flink-go's own operators.
func (c *Context) Spill() *spill.Account {
	if c.Memory == nil {
		c.Memory = spill.NewPool(func() int64 { return spill.DefaultBudget(1) }, nil)
	}
	spilled := c.Task.Metrics(c.Operator).Counter("spillInBytes")
	return c.Memory.Open(c.Task.Context(), func(bytes int64) {
		spilled.Add(bytes)
		spilled.Publish() // a long merge keeps the task from publishing metrics
	})
}

// AtKey adds the key that user code is processing to an error.
func (c *Context) AtKey(err error) error {
	if c.Key == nil {
		return err
	}
	key := c.Key()
	if key == nil {
		return err
	}
	const most = 100
	return fmt.Errorf("key %s: %w", clip.Text(fmt.Sprint(key), most), err)
}

// KeyedState returns the keyed state of the operator, the same at every call.
func (c *Context) KeyedState() *keyed.Backend {
	if c.state == nil {
		owned := core.KeyGroupsOf(c.Subtask, c.MaxParallelism, c.Parallelism)
		// Chained operators share one store, so a prefix of the operator ID separates their keys. The position in the
		// chain would not work, because it may change after a restore.
		const unique = 6
		c.state = keyed.NewBackend(owned, c.MaxParallelism, c.Disk, slices.Clone(c.Operator[:unique]))
	}
	return c.state
}

// Keyed returns the keyed state if KeyedState was called, else nil.
func (c *Context) Keyed() *keyed.Backend { return c.state }

// Task is the running task, as operators see it. Unless noted otherwise, its methods may be called only on the task's
// goroutine.
type Task interface {
	// Context is cancelled when the attempt must end, and blocking work must watch it. Safe on any goroutine.
	Context() context.Context
	// Run calls fn on the task's goroutine between two records, unless the task has ended. Safe on any goroutine.
	Run(fn func())
	// Now is the processing time. It never runs backwards inside a task.
	Now() time.Time
	// At calls fn on the task's goroutine as soon as the processing time reaches t. stop cancels the timer.
	At(t time.Time, fn func()) (stop func())
	// Fail ends the attempt with err and does not return. It unwinds the chain.
	Fail(err error)
	// SendEvent sends payload to the coordinator of operator op in the JobMaster. Safe on any goroutine.
	SendEvent(op core.OperatorID, payload []byte)
	// OnIdle registers fn to be called whenever the task has nothing to do, before its outputs are flushed.
	OnIdle(fn func())
	// Yield waits until a mailbox action or a timer is due and runs it, without reading records. An operator calls it
	// if it cannot accept the current record until one of its actions has run. Only the head of a chain
	// (graph.ChainHead) may yield, because the action may emit and must not reach an operator that is in the middle of
	// a record.
	Yield()
	// Metrics registers counters, gauges and the like of the operator op.
	Metrics(op core.OperatorID) MetricGroup
	// Accumulate registers an accumulator of this subtask; its value is read on the task's goroutine. A second
	// registration of a name within the task returns the first one if the kinds agree, else it fails.
	Accumulate(name string, a Accumulator) (Accumulator, error)
}

// Throttled is a Task that accepts backpressure from an operator that sends records elsewhere.
type Throttled interface {
	// Throttle registers a function that reports whether the operator is full. The task calls it between batches, and
	// stops reading until it returns false after a mailbox action. Checkpoints proceed as with a full output.
	Throttle(full func() bool)
}

// Unwound is the panic value that unwinds the chain after Task.Fail or at the end of the attempt. Code that recovers
// from panics of user code must panic with it again.
type Unwound interface {
	Unwound() error // the failure, or nil if the attempt is just ending
}

// MetricGroup registers the metrics of one operator in one subtask. Names follow Flink's rules, and registering a name
// again returns the same metric. Its methods are safe on any goroutine, but the returned metrics may be updated only on
// the task's goroutine. Metrics beyond the task's limit are not reported.
type MetricGroup interface {
	// Counter registers a monotonically increasing count.
	Counter(name string) *Counter
	// Meter registers a counter that is reported as a rate per second.
	Meter(name string) *Counter
	// Gauge registers a function that returns the current value. It may be called on any goroutine and must be fast.
	Gauge(name string, value func() float64)
	// Histogram registers a distribution of values.
	Histogram(name string) *Histogram
	// Group returns a subgroup. A non-empty value also becomes a label of its metrics, as in Group("sensor", "7").
	Group(name, value string) MetricGroup
	// Remove unregisters the metrics of this group and its subgroups while the task keeps running.
	Remove()
}

// Unmeasured is a MetricGroup that reports nothing.
type Unmeasured struct{}

// Counter implements MetricGroup.
func (Unmeasured) Counter(string) *Counter { return new(Counter) }

// Meter implements MetricGroup.
func (Unmeasured) Meter(string) *Counter { return new(Counter) }

// Gauge implements MetricGroup.
func (Unmeasured) Gauge(string, func() float64) {}

// Histogram implements MetricGroup.
func (Unmeasured) Histogram(string) *Histogram { return new(Histogram) }

// Group implements MetricGroup.
func (Unmeasured) Group(string, string) MetricGroup { return Unmeasured{} }

// Remove implements MetricGroup.
func (Unmeasured) Remove() {}

// Accumulator collects a value in each subtask. The values are reported with heartbeats and at the end of the task,
// merged by kind and name, and returned with the job's result.
type Accumulator interface {
	Kind() string // see core.Accumulator
	JSON() string
}

// Failure wraps an error of a user function with the operator in which it happened.
type Failure struct {
	Operator string
	UID      string // "" if it has none
	Err      error
	Stack    string // stack of a panic, starting in user code; otherwise ""
}

func (f *Failure) Error() string {
	if f.UID == "" || f.UID == f.Operator {
		return fmt.Sprintf("operator %q: %v", f.Operator, f.Err)
	}
	return fmt.Sprintf("operator %q (uid %q): %v", f.Operator, f.UID, f.Err)
}

func (f *Failure) Unwrap() error { return f.Err }

// Partition makes the selector of one producer subtask: it maps a record to a target in [0, parallelism).
type Partition[T any] func(parallelism, maxParallelism int) func(v *T) int
