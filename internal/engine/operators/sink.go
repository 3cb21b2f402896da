package operators

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/records"
)

// Writer is an open writer of a sink. It also has the method Write of a recordWriter.
type Writer interface {
	Flush() error
	Close() error
}

// Adapter is embedded by a Writer that wraps a function object, which has the optional methods in its place.
type Adapter struct{ Object any }

func (a Adapter) adapted() any { return a.Object }

// The methods of writers that the sink looks for. api/stream documents them. P is a pointer to a record, see
// records.Output.
type (
	recordWriter[P any] interface{ Write(v P) error }
	timedWriter[P any]  interface {
		WriteTimed(v P, ts int64) error
		watermarkWriter
	}
	watermarkWriter interface {
		WriteWatermark(ts int64) error
		WriteIdle() error
	}
	latencyWriter interface{ WriteLatency(*operator.LatencyMarker) }
	patientWriter interface{ Unfinished() bool }
	finisher      interface{ Finish() error }
	transactional interface {
		Prepare() ([]function.Prepared, error)
		Commit(ctx context.Context, t function.Transaction) error
	}
	transactionAborter interface {
		AbortTransaction(ctx context.Context, t function.Transaction) error
	}
	checkpointPreparer interface {
		PrepareCheckpoint(checkpoint int64) ([]function.Prepared, error)
	}
)

// Stager is a Writer whose output a committer makes visible for all subtasks at once. That is a second sink, with
// parallelism 1, which reads the main output of this one.
type Stager interface {
	// Stage makes the records since its last call durable, and emits what the committer must know of them. It is called
	// before each checkpoint and after the last record.
	Stage(emit func([]byte)) error
}

// earlyPublisher is a transactional writer whose output can become visible without Prepare. Any goroutine asks it.
type earlyPublisher interface{ PublishesEarly() bool }

// OpenWriter opens the Writer of one subtask.
type OpenWriter func(ctx *function.RuntimeContext) (Writer, error)

// Sink returns the operator of a sink whose Writer takes records as a P.
func Sink[P any](b *Base, open OpenWriter) operator.Instance {
	sink := &sinkOperator{base: b, open: open, muted: mutedWriter[P]{}}
	n := &typedSink[P]{Wrapper: records.Wrap(sink), sink: sink}
	sink.bind = func() {
		n.w = sink.w.(recordWriter[P])
		n.timed, _ = sink.object.(timedWriter[P])
		sink.timed = n.timed
	}
	return operator.Instance{Inputs: []any{n}, Lifecycle: sink}
}

// mutedWriter takes the place of each Writer in the job that fills the state of a refill.
type mutedWriter[P any] struct{}

func (mutedWriter[P]) Write(P) error { return nil }
func (mutedWriter[P]) Flush() error  { return nil }
func (mutedWriter[P]) Close() error  { return nil }

// typedSink is the per-record path of a sinkOperator.
type typedSink[P any] struct {
	records.Wrapper
	sink  *sinkOperator
	w     recordWriter[P]
	timed timedWriter[P]
}

func (n *typedSink[P]) Record(v P, ts int64) {
	*n.sink.base.active = n.sink.base.index
	n.sink.dirty = true
	if n.timed != nil {
		n.sink.check(n.timed.WriteTimed(v, ts))
	} else if err := n.w.Write(v); err != nil {
		n.sink.base.Fail(err)
	}
}

// sinkOperator feeds a Writer.
type sinkOperator struct {
	base   *Base
	open   OpenWriter
	muted  Writer
	bind   func() // connects the typedSink to w
	w      Writer
	object any // w, or the function object that it adapts: has the optional methods
	timed  watermarkWriter
	stager Stager // nil: w is none

	// Of a transactional writer:
	tx    transactional // nil: w is none
	txs   *transactions
	dirty bool  // records came since the last Prepare
	last  bool  // no record will come any more
	stop  int64 // the checkpoint with which the task stops, 0: none
}

var errNeedsCheckpoints = &operator.PermanentError{Err: errors.New("the sink commits at checkpoints, but the job " +
	"has unbounded input and takes none, so no row would ever appear: set execution.checkpointing.interval")}

// Open implements operator.Lifecycle.
func (n *sinkOperator) Open() error {
	n.base.Enter()
	filling := n.base.Op.Filling != nil
	if filling {
		n.open = func(*function.RuntimeContext) (Writer, error) { return n.muted, nil }
	}
	if n.base.Stages && n.base.Endless && !n.base.Op.Checkpointing && !filling {
		return n.base.Failed("open sink", errNeedsCheckpoints)
	}
	w, err := n.open(n.base.Runtime)
	if err != nil {
		return n.base.Failed("open sink", err)
	}
	n.w, n.object = w, w
	if a, ok := w.(interface{ adapted() any }); ok {
		n.object = a.adapted()
	}
	if s := n.base.Op.Settlement; s != nil {
		return n.settle(s)
	}
	n.bind()
	if err := writerMethods(n.object, n.timed != nil).Report(n.base.Runtime); err != nil {
		return n.base.Failed("open sink", err)
	}
	n.stager, _ = n.object.(Stager)
	if err := function.Open(n.base.Runtime, nil); err != nil {
		return err
	}
	if _, ok := n.object.(interface{ Flush() error }); ok { // else the task need not wake for it
		n.base.Op.Task.OnIdle(n.flush)
	}
	if n.tx, _ = n.object.(transactional); n.tx == nil {
		return n.refuseTransactions()
	}
	n.reportNeedForCheckpoints()
	n.txs = newTransactions(n.base, n.tx.Commit)
	err = n.txs.restore()
	// A refill, whose restore may drop state, reads the target once all tasks run. The commits must be in it by then.
	edited := n.base.Op.Restored != nil && n.base.Op.Restored.AllowNonRestored
	if err == nil && (!n.base.Op.Checkpointing || n.base.Op.FinalCommit != nil || edited) {
		err = n.txs.wait(0) // the task may end without a record, or an End, and waits for no checkpoint
	}
	if err != nil {
		return n.base.Failed("open sink", err)
	}
	if n.base.Op.Checkpointing { // The writer may block the task until a commit releases a lock.
		n.base.Op.Services.Completions.Listen(n.txs.begin)
	}
	return nil
}

// settle commits the transactions of final checkpoints. The writer has aborted the job's others as it opened.
func (n *sinkOperator) settle(s *operator.Settlement) error {
	all, err := n.base.Runtime.RestoredTransactions()
	if err != nil {
		return n.base.Failed("settle transactions", err)
	}
	tx, ok := n.object.(transactional)
	if !ok {
		return n.refuseTransactions()
	}
	slices.SortStableFunc(all, func(a, b function.Transaction) int { return cmp.Compare(a.Checkpoint, b.Checkpoint) })
	var failures []error
	for _, t := range all {
		if t.Checkpoint > n.base.Op.Restored.Final() {
			s.Left = append(s.Left, operator.PendingTransaction{ID: t.ID, Data: t.Data})
			continue
		}
		err := tx.Commit(n.base.Op.Task.Context(), t)
		if err == nil {
			continue
		}
		failures = append(failures, fmt.Errorf("commit transaction %s of checkpoint %d: %w", t.ID, t.Checkpoint, err))
		if !errors.As(err, new(*operator.PermanentError)) { // The next try keeps the order.
			break
		}
	}
	if failures != nil {
		return n.base.Failed("settle transactions", errors.Join(failures...))
	}
	return nil
}

// reportNeedForCheckpoints lets explain find a sink that commits at the end of an input that has no end.
func (n *sinkOperator) reportNeedForCheckpoints() {
	if n.base.Op.Checkpointing || !n.base.Endless {
		return
	}
	early, _ := n.object.(earlyPublisher)
	n.base.Runtime.Gauge("needsCheckpoints", func() float64 {
		if early != nil && early.PublishesEarly() {
			return 0
		}
		return 1
	})
}

// refuseTransactions says that there is nobody to commit what a checkpoint has.
func (n *sinkOperator) refuseTransactions() error {
	all, err := n.base.Runtime.RestoredTransactions()
	if err == nil && len(all) > 0 && !n.base.Op.Restored.AllowNonRestored {
		err = fmt.Errorf("the checkpoint has %d transactions to be committed, but the sink is of another kind now: give it another uid and allow state that is not restored to lose them", len(all))
	}
	if err != nil {
		return n.base.Failed("open sink", err)
	}
	return nil
}

// BorrowsRecords implements records.Borrower.
func (n *sinkOperator) BorrowsRecords() bool {
	return records.Borrows(n.w) || records.Borrows(n.object)
}

// Watermark implements operator.Node.
func (n *sinkOperator) Watermark(ts int64) {
	if n.timed != nil {
		n.base.Enter()
		n.check(n.timed.WriteWatermark(ts))
	}
}

// Idle implements operator.Node.
func (n *sinkOperator) Idle() {
	if n.timed != nil {
		n.base.Enter()
		n.check(n.timed.WriteIdle())
	}
}

// Latency implements operator.LatencyReceiver.
func (n *sinkOperator) Latency(m *operator.LatencyMarker) {
	if w, ok := n.object.(latencyWriter); ok {
		n.base.Enter()
		w.WriteLatency(m)
	}
}

func (n *sinkOperator) check(err error) {
	if err != nil {
		n.base.Fail(err)
	}
}

func (n *sinkOperator) flush() {
	n.base.Enter()
	if err := n.w.Flush(); err != nil {
		n.base.Fail(err)
	}
}

func (n *sinkOperator) stage() {
	if n.stager != nil {
		n.base.Enter()
		n.check(n.stager.Stage(func(staged []byte) { n.base.Emit(&staged, operator.NoTimestamp) }))
	}
}

// End implements operator.Node. Transactions wait for the last checkpoint, if there will be one.
func (n *sinkOperator) End() {
	n.last = true
	n.flush()
	if n.base.Stages {
		n.stage()
		n.base.out.Watermark(operator.MaxWatermark)
		n.base.out.End()
	}
	if n.tx != nil {
		if n.base.Op.Checkpointing {
			return
		}
		prepared, err := n.prepare(0)
		if err == nil {
			err = n.txs.end(prepared)
		}
		if err != nil {
			n.base.Fail(err)
		}
		return
	}
	n.finish()
}

// Passes implements operator.Passer. Who waits for others after the end goes on with that; all else was done before.
func (n *sinkOperator) Passes() {
	n.last = true
	if _, ok := n.object.(patientWriter); ok {
		n.finish()
	}
}

func (n *sinkOperator) finish() {
	if f, ok := n.w.(finisher); ok {
		n.base.Enter()
		if err := f.Finish(); err != nil {
			n.base.Fail(err)
		}
	}
}

// BeforeBarrier implements operator.Forwarder: what came before a checkpoint does not come again.
func (n *sinkOperator) BeforeBarrier() {
	if (n.tx == nil || function.DefersRejections(n.base.Runtime)) && !n.last { // Finish follows the last Flush
		n.flush()
		n.stage()
	}
}

func (n *sinkOperator) prepare(checkpoint int64) (prepared []function.Prepared, err error) {
	n.dirty = false
	n.base.Enter()
	if w, ok := n.tx.(checkpointPreparer); ok {
		prepared, err = w.PrepareCheckpoint(checkpoint)
	} else {
		prepared, err = n.tx.Prepare()
	}
	if err != nil {
		return nil, fmt.Errorf("prepare: %w", err)
	}
	return prepared, nil
}

// Snapshot implements operator.Snapshotter.
func (n *sinkOperator) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	if n.tx != nil {
		prepared, err := n.prepare(b.ID)
		if err != nil {
			n.base.Fail(err) // another Prepare would not have what this one lost
		}
		n.txs.prepare(b.ID, prepared)
		if err := n.txs.snapshot(w); err != nil {
			return n.base.Failed("snapshot", err)
		}
		// A restore commits the stored transactions again, and their system may have forgotten them after a long time.
		_, onDemand := n.object.(function.OnDemand)
		stored := len(n.txs.all) > 0
		n.base.Op.Services.Watch(func() bool { return !onDemand || stored || n.dirty })
		n.stop = 0
		if b.Kind.Stops() {
			n.stop = b.ID
		}
	}
	return function.Snapshot(n.base.Runtime, w, b, n.object)
}

// CheckpointCompleted implements operator.Committer. While records come commits are made beside them; in the end the
// task waits for them.
func (n *sinkOperator) CheckpointCompleted(checkpoint int64) error {
	if n.tx != nil {
		n.txs.begin(checkpoint)
		pending := maxPendingCommits
		if n.last || n.stop != 0 && checkpoint >= n.stop {
			pending = 0
		}
		if err := n.txs.wait(pending); err != nil {
			return n.base.Failed(fmt.Sprintf("commit checkpoint %d", checkpoint), err)
		}
	}
	return function.Completed(n.base.Runtime, checkpoint, n.object)
}

// CheckpointAborted implements operator.Aborter. The transactions of the checkpoint wait for a later one.
func (n *sinkOperator) CheckpointAborted(checkpoint int64) error {
	return function.Aborted(n.base.Runtime, checkpoint, n.object)
}

// Uncommitted implements operator.Committer.
func (n *sinkOperator) Uncommitted() bool {
	if !n.base.Op.Checkpointing {
		return false
	}
	if p, ok := n.object.(patientWriter); ok && p.Unfinished() {
		return true
	}
	if n.tx == nil {
		return false
	}
	n.txs.forget()
	return n.dirty || len(n.txs.all) > 0
}

// Close implements operator.Lifecycle.
func (n *sinkOperator) Close() error {
	if n.w == nil {
		return nil
	}
	n.base.Enter()
	if n.txs != nil {
		n.txs.close()
		if w, ok := n.object.(transactionAborter); ok {
			n.txs.abortLast(w)
		}
	}
	if err := n.w.Close(); err != nil {
		return n.base.Failed("close sink", err)
	}
	return nil
}

// Declare implements operator.Declarer. What the function that opens the sink uses besides is not known.
func (n *sinkOperator) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Split, Name: function.TransactionsSection})
	return nil
}
