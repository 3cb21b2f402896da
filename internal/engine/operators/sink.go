package operators

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/records"
)

// OpenWriter opens the Writer of one subtask.
type OpenWriter func(ctx *function.RuntimeContext) (Writer, error)

// Sink returns the operator of a sink whose Writer takes records as a P.
func Sink[P any](b *Base, open OpenWriter) operator.Instance {
	sink := &sinkOperator{base: b, open: open, muted: mutedWriter[P]{}}
	n := &typedSink[P]{Wrapper: records.Wrap(sink), sink: sink}
	sink.bind = func() {
		n.w = sink.w.Writer.(recordWriter[P])
		n.timed, _ = sink.w.object.(timedWriter[P])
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
	base  *Base
	open  OpenWriter
	muted Writer
	bind  func()   // connects the typedSink to w
	w     Resolved // has no Writer before Open
	timed watermarkWriter

	// Of a transactional writer:
	txs   *transactions // nil: w is none
	dirty bool          // records came since the last Prepare
	last  bool          // no record will come any more
	stop  int64         // the checkpoint with which the task stops, 0: none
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
	n.w = *Resolve(w)
	if s := n.base.Op.Settlement; s != nil {
		return n.settle(s)
	}
	n.bind()
	if err := writerMethods(n.w.object, n.timed != nil).Report(n.base.Runtime); err != nil {
		return n.base.Failed("open sink", err)
	}
	if err := function.Open(n.base.Runtime, nil); err != nil {
		return err
	}
	if n.w.flusher != nil { // else the task need not wake for it
		n.base.Op.Task.OnIdle(n.flush)
	}
	if !n.w.Transactional() {
		return n.refuseTransactions()
	}
	n.reportNeedForCheckpoints()
	n.txs = newTransactions(n.base, n.w.Commit)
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
	if !n.w.Transactional() {
		return n.refuseTransactions()
	}
	slices.SortStableFunc(all, func(a, b function.Transaction) int { return cmp.Compare(a.Checkpoint, b.Checkpoint) })
	var failures []error
	for _, t := range all {
		if t.Checkpoint > n.base.Op.Restored.Final() {
			s.Left = append(s.Left, operator.PendingTransaction{ID: t.ID, Data: t.Data})
			continue
		}
		err := n.w.Commit(n.base.Op.Task.Context(), t)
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
	early := n.w.early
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
	return records.Borrows(n.w.Writer) || records.Borrows(n.w.object)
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
	if n.w.latency != nil {
		n.base.Enter()
		n.w.latency.WriteLatency(m)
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
	if n.w.Stager != nil {
		n.base.Enter()
		n.check(n.w.Stager.Stage(func(staged []byte) { n.base.Emit(&staged, operator.NoTimestamp) }))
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
	if n.txs != nil {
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
	if n.w.patient != nil {
		n.finish()
	}
}

func (n *sinkOperator) finish() {
	n.base.Enter()
	n.check(n.w.Finish())
}

// BeforeBarrier implements operator.Forwarder: what came before a checkpoint does not come again.
func (n *sinkOperator) BeforeBarrier() {
	if (n.txs == nil || function.DefersRejections(n.base.Runtime)) && !n.last { // Finish follows the last Flush
		n.flush()
		n.stage()
	}
}

func (n *sinkOperator) prepare(checkpoint int64) ([]function.Prepared, error) {
	n.dirty = false
	n.base.Enter()
	return n.w.Prepare(checkpoint)
}

// Snapshot implements operator.Snapshotter.
func (n *sinkOperator) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	if n.txs != nil {
		prepared, err := n.prepare(b.ID)
		if err != nil {
			n.base.Fail(err) // another Prepare would not have what this one lost
		}
		n.txs.prepare(b.ID, prepared)
		if err := n.txs.snapshot(w); err != nil {
			return n.base.Failed("snapshot", err)
		}
		// A restore commits the stored transactions again, and their system may have forgotten them after a long time.
		stored := len(n.txs.all) > 0
		n.base.Op.Services.Watch(func() bool { return n.w.onDemand == nil || stored || n.dirty })
		n.stop = 0
		if b.Kind.Stops() {
			n.stop = b.ID
		}
	}
	return function.Snapshot(n.base.Runtime, w, b, n.w.object)
}

// CheckpointCompleted implements operator.Committer. While records come commits are made beside them; in the end the
// task waits for them.
func (n *sinkOperator) CheckpointCompleted(checkpoint int64) error {
	if n.txs != nil {
		n.txs.begin(checkpoint)
		pending := maxPendingCommits
		if n.last || n.stop != 0 && checkpoint >= n.stop {
			pending = 0
		}
		if err := n.txs.wait(pending); err != nil {
			return n.base.Failed(fmt.Sprintf("commit checkpoint %d", checkpoint), err)
		}
	}
	return function.Completed(n.base.Runtime, checkpoint, n.w.object)
}

// CheckpointAborted implements operator.Aborter. The transactions of the checkpoint wait for a later one.
func (n *sinkOperator) CheckpointAborted(checkpoint int64) error {
	return function.Aborted(n.base.Runtime, checkpoint, n.w.object)
}

// Uncommitted implements operator.Committer.
func (n *sinkOperator) Uncommitted() bool {
	if !n.base.Op.Checkpointing {
		return false
	}
	if n.w.patient != nil && n.w.patient.Unfinished() {
		return true
	}
	if n.txs == nil {
		return false
	}
	n.txs.forget()
	return n.dirty || len(n.txs.all) > 0
}

// Close implements operator.Lifecycle.
func (n *sinkOperator) Close() error {
	if n.w.Writer == nil {
		return nil
	}
	n.base.Enter()
	if n.txs != nil {
		n.txs.close()
		if n.w.aborter != nil {
			n.txs.abortLast(n.w.aborter)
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
