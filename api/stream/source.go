package stream

import (
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

// NoTimestamp is the event time of a record that has none.
const NoTimestamp = operator.NoTimestamp

// Source describes an input, and is what connectors return. It is stateless: Open or OpenSplit creates what a subtask
// needs at run time.
//
// A source without Enumerate is uncoordinated: each subtask calls Open once and reads to the end. A source with
// Enumerate consists of splits. Subtask 0 discovers them, the JobMaster assigns each to one subtask, and that subtask
// reads it through OpenSplit.
type Source[T any] struct {
	Name    string // shown in plans; "Source" if empty
	Bounded bool   // the input ends by itself
	// Parallelism is the only parallelism that the source supports, or 0 for any.
	Parallelism int
	// Faults are validation errors in the connector's options. From reports them with its caller's file and line.
	Faults []string

	// Open makes the reader of one subtask of an uncoordinated source, at RestoredPosition of ctx if there is one. It runs
	// on the task's goroutine.
	Open func(ctx *RuntimeContext) (Reader[T], error)
	// Redistribute declares that Open of an uncoordinated source can resume from RestoredPositions after a rescale.
	// Without it such a restore is refused.
	Redistribute bool
	// Unrepeatable explains why the input cannot be replayed, such as "a socket sends each line once". Submitting a job
	// with checkpoints then prints a warning.
	Unrepeatable string
	// Provisional declares that an upstream job can invalidate records by a rollback. A checkpoint is then final, and
	// its output committed, only when all readers have settled it. The readers must be ProvisionalReaders, the source
	// must have no splits, and the job must take periodic checkpoints.
	Provisional bool
	// Topic is the pipeline topic that the source reads, if any. A job must not read its own output; see
	// Pipelines.Reads.
	Topic string
	// TopicUse is for package netty. Others leave it nil.
	TopicUse *graph.TopicUse

	// Enumerate discovers splits and hands them to found, in as many calls as it likes. It runs in subtask 0 on a
	// goroutine of its own, so it may block; of ctx it uses what says where it is, Log, and Context, which ends with the
	// attempt. A bounded source returns when all splits were found, an unbounded one when no more will come, not
	// even for jobs restored from its savepoints. Splits
	// found again after a restart must have the same ids; Parallelism of ctx is then that of the first time. Report
	// splits that exist together in one call: a split holds back the watermark only once it is reported.
	Enumerate func(ctx *RuntimeContext, found func(splits ...Split)) error
	// OpenSplit makes the reader of one split. It runs on the task's goroutine. A subtask of an unbounded source has
	// all its splits open. One of a bounded source reads one split after the other, unless it has watermarks: then it
	// reads them in the order of event time, has up to 64 open, and may close a reader that is a Positioner and open
	// the split again at that position.
	OpenSplit func(ctx *RuntimeContext, split Split) (Reader[T], error)
	// OpenSubtask replaces OpenSplit where the splits of a subtask share something, such as a connection. It runs on the
	// task's goroutine when the subtask starts.
	OpenSubtask func(ctx *RuntimeContext) (SubtaskReader[T], error)
	// Interleaved makes a bounded source read like an unbounded one: each subtask has all its splits open.
	Interleaved bool
	// Owner chooses the subtask, from 0 to parallelism-1, that reads a new split. Without it, and after a rescale, splits
	// are distributed evenly. It runs on the goroutine of Enumerate.
	Owner func(split Split, parallelism int) int
	// FullListings says that each call of found reports all splits that exist now. The ids that are missing from it are
	// forgotten after the next checkpoint, so state does not grow with the age of the job. Their splits are still read to
	// the end, and an id that comes back later is a new split.
	FullListings bool
	// ResolvesStart declares that Open or Enumerate looks up where to begin, such as at the current end of a log, so a
	// second start could skip input. In a job with checkpoints, Next is then not called until a checkpoint has the
	// splits and the readers' first positions; the source requests one at once. An unbounded source with Enumerate and
	// without FullListings needs no declaration.
	ResolvesStart bool

	// FreshRecords promises that readers neither keep nor reuse the slices, maps and pointers of a record, which saves
	// the runtime a deep copy.
	FreshRecords bool

	// NoEventTime declares that the records have no timestamps that matter, and that the readers return no Mark. Without
	// an EventTime, an unbounded source then does not hold back the watermark of a stream that it joins by Union or
	// Connect. If its records have timestamps all the same, they can be late there.
	NoEventTime bool
	// Watermarks, if set, adjusts the strategy of an EventTime that directly follows From. With it, a connector's own
	// options can set an idle timeout or an alignment.
	Watermarks func(WatermarkStrategy[T]) WatermarkStrategy[T]

	badRecords *operators.Type
}

// WithBadRecords returns src with a second type of dead letters besides []byte: an R holds the undecodable input with
// its context, such as a key and a position. The readers of src put a *R into the Record of each BadRecord.
func WithBadRecords[R, T any](src Source[T]) Source[T] {
	src.badRecords = operators.TypeOf[R]()
	return src
}

// Split is a part of a source's input that one subtask reads: a range of a file, a partition of a topic. It has
// these fields:
//
//	ID       string // unique within the source, the same at every discovery
//	Data     []byte // for OpenSplit; the runtime does not look inside
//	Position []byte // where to resume, or nil for the beginning; see Positioner
type Split = sources.Split

// Reader reads records of one subtask or split. All methods run on the task's goroutine.
type Reader[T any] interface {
	// Next stores the next record in *v and returns its timestamp in milliseconds, or NoTimestamp, with the status
	// Record. *v is reused for every record, so Next must overwrite all of it. With any other status, *v is ignored.
	// Next must not block for long: a reader that has to wait returns Idle, waits on its own goroutine and then calls
	// RuntimeContext.Run. An error fails the attempt.
	Next(v *T) (ts int64, s Status, err error)
	// Close frees what Next uses. It is called once, also after a failure or a cancellation.
	Close() error
}

// SubtaskReader opens the splits of one subtask, see Source.OpenSubtask. All methods run on the task's goroutine. It
// may be a CheckpointedFunction, a CheckpointListener and a CheckpointAbortListener, and is notified also when its
// readers have ended. If it has the method Unfinished of a PatientWriter, the subtask waits for checkpoints at the end
// of its input while that returns true. If an unbounded source's has the method Full() bool, further splits stay closed
// while that returns true, and hold back the watermark.
type SubtaskReader[T any] interface {
	// OpenSplit is as Source.OpenSplit.
	OpenSplit(split Split) (Reader[T], error)
	// Close is called once, after all readers were closed.
	Close() error
}

// Pauser is for a Reader that fetches ahead. Between Pause and Resume, watermark alignment does not call Next.
type Pauser interface {
	Pause()
	Resume()
}

// Waker is for a Reader that knows when it has records again. After Next has returned Idle or Waiting, it is not called
// again before wake is, from any goroutine. SetWake is called before the first Next.
type Waker interface {
	SetWake(wake func())
}

// Positioner is for a Reader that can resume where another one stopped: with it a source takes part in checkpoints.
// Without it a split, or what a subtask of an uncoordinated source reads, is read from its beginning after a failure.
// A reader that is a CheckpointedFunction learns the checkpoint's ID from SnapshotState, just before Position.
type Positioner interface {
	// Position is where the next record will be read, for Split.Position or RuntimeContext.RestoredPosition. It is
	// called on the task's goroutine before or between calls of Next, and must not be nil. A source without
	// records is also asked between checkpoints, to learn whether it needs another.
	Position() ([]byte, error)
}

// Status says what Reader.Next found: Record, End, Idle or IdleUntil a time.
type Status = sources.Status

// The statuses besides IdleUntil.
const (
	Record = sources.Record // *v is a record, call again
	End    = sources.End    // there is no more
	Idle   = sources.Idle   // call again after a function given to RuntimeContext.Run has run
	// Mark means that ts is a watermark. It is for input with its own watermarks, such as another job's. A
	// WatermarkStrategy on the source takes precedence.
	Mark = sources.Mark
	// Rest marks the reader as idle for event time until its next Record or Mark.
	Rest = sources.Rest
	// Waiting is like Idle for a reader whose input may have records that have not arrived, such as during an outage of
	// its server. The idle timeout does not run, so the reader keeps holding back event time.
	Waiting = sources.Waiting
)

// IdleUntil is the status of a reader that has no record before t.
func IdleUntil(t time.Time) Status { return Status(max(t.UnixNano(), 1)) }

// From adds a source to the program and returns its stream.
func From[T any](env *Env, src Source[T]) *Stream[T] {
	p := &plan.Source{
		Output: operators.TypeOf[T](), New: sources.New[*T], BadRecords: src.badRecords,
		Parallelism: src.Parallelism, Unrepeatable: src.Unrepeatable, Topic: src.Topic, Faults: src.Faults,
		NoEventTime: src.NoEventTime, TopicUse: src.TopicUse,
	}
	p.Spec = sources.Spec{
		Name: src.Name, Bounded: src.Bounded, Redistribute: src.Redistribute, Provisional: src.Provisional,
		Interleaved: src.Interleaved, FullListings: src.FullListings, FreshRecords: src.FreshRecords,
		Enumerate: src.Enumerate, Owner: src.Owner, ResolvesStart: src.ResolvesStart, Watermarks: src.Watermarks,
	}
	if src.Open != nil {
		p.Open = func(ctx *RuntimeContext) (sources.Reader, error) { return src.Open(ctx) }
	}
	if src.OpenSplit != nil {
		p.OpenSplit = func(ctx *RuntimeContext, s Split) (sources.Reader, error) { return src.OpenSplit(ctx, s) }
	}
	if src.OpenSubtask != nil {
		p.OpenSubtask = func(ctx *RuntimeContext) (sources.Subtask, error) {
			r, err := src.OpenSubtask(ctx)
			open := func(s Split) (sources.Reader, error) { return r.OpenSplit(s) }
			return sources.Subtask{Object: r, OpenSplit: open}, err
		}
	}
	env.plan().NextCalls(src.Open, src.OpenSplit, src.OpenSubtask)
	return (*Stream[T])(env.plan().From(p))
}
