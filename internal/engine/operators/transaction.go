package operators

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// How a commit is tried again.
const (
	commitRetries = 10
	commitBackoff = 100 * time.Millisecond // doubled each time
	commitMost    = 10 * time.Second       // between two
)

// abortTimeout is how long a subtask that ends waits for the abort of its last transactions.
const abortTimeout = 5 * time.Second

// transactions are those of one subtask that have not been committed. They belong to the task's goroutine, except
// that work runs on its own, and that any goroutine may call begin.
type transactions struct {
	base   *Base
	commit func(context.Context, function.Transaction) error

	mu    sync.Mutex     // guards the next three fields; the task, which alone changes all, reads it unlocked
	all   []*transaction // in order
	told  int            // of all, those that the goroutine may commit
	taken int            // of those, the ones that it has taken

	last []*transaction // those of the end of input, which no checkpoint or later attempt knows

	life    context.Context // of the goroutine
	stop    context.CancelCauseFunc
	wake    chan struct{} // has room for the one signal that is needed
	running sync.WaitGroup
}

// transaction is one of transactions.
type transaction struct {
	function.Transaction
	done chan struct{} // closed when it is committed
	err  error         // that the goroutine gave up with, before done is closed

	mu      sync.Mutex
	durable func(context.Context) error // nil: it is
}

// secure calls Durable unless it has succeeded.
func (t *transaction) secure(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.durable == nil {
		return nil
	}
	if err := t.durable(ctx); err != nil {
		return fmt.Errorf("make transaction %s durable: %w", t.ID, err)
	}
	t.durable = nil
	return nil
}

// maxPendingCommits bounds how many transactions wait for the goroutine before the task does.
const maxPendingCommits = 1000

func newTransactions(b *Base, commit func(context.Context, function.Transaction) error) *transactions {
	x := &transactions{base: b, commit: commit, wake: make(chan struct{}, 1)}
	x.life, x.stop = context.WithCancelCause(b.Op.Task.Context())
	x.running.Go(x.work) // ends when close ends its context
	return x
}

// close ends the goroutine and waits for it.
func (x *transactions) close() {
	x.stop(nil)
	x.running.Wait()
}

// restore begins to commit what a checkpoint has, before anything else. What is not final waits for CheckpointCompleted.
func (x *transactions) restore() error {
	op := x.base.Op
	if final := function.FinalTransactions(op); final != nil {
		for _, t := range final {
			x.all = append(x.all, &transaction{Transaction: t, done: make(chan struct{})})
		}
		x.begin(math.MaxInt64)
		return nil
	}
	err := op.Restored.Deal(function.TransactionsSection, op.Subtask, op.Parallelism, func(payload []byte) error {
		t := &transaction{done: make(chan struct{})}
		if err := json.Unmarshal(payload, &t.Transaction); err != nil {
			return fmt.Errorf("restore transaction: %w", err)
		}
		x.all = append(x.all, t)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(x.all, func(a, b *transaction) int { return cmp.Compare(a.Checkpoint, b.Checkpoint) })
	x.begin(op.Restored.Final())
	return nil
}

// prepare adds what a writer has prepared for a checkpoint.
func (x *transactions) prepare(checkpoint int64, prepared []function.Prepared) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, p := range prepared {
		t := function.Transaction{ID: rand.Text(), Checkpoint: checkpoint, Data: p.Data}
		x.all = append(x.all, &transaction{Transaction: t, done: make(chan struct{}), durable: p.Durable})
	}
}

// snapshot writes the transactions that are not known to be committed.
func (x *transactions) snapshot(w snapshot.Writer) error {
	x.forget()
	if len(x.all) == 0 {
		return nil
	}
	section := w.Section(snapshot.Section{
		Operator: x.base.Op.Operator, Kind: snapshot.Split, Name: function.TransactionsSection,
	})
	for _, t := range x.all {
		payload, err := json.Marshal(t.Transaction)
		if err != nil {
			return err
		}
		w.Block(section, 0, payload)
		w.Later(func(ctx context.Context, _ func(int, int, []byte) error) error {
			err := t.secure(ctx)
			if err != nil && ctx.Err() == nil {
				x.base.Op.Task.Run(func() { x.base.Fail(err) })
			}
			return err
		})
	}
	return nil
}

// forget drops the transactions that were committed.
func (x *transactions) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.taken > 0 && x.all[0].committed() {
		x.all[0], x.all = nil, x.all[1:] // Its data may be rows.
		x.told--
		x.taken--
	}
}

// committed tells whether the goroutine is through with it.
func (t *transaction) committed() bool {
	select {
	case <-t.done:
		return t.err == nil
	default:
		return false
	}
}

// begin begins to commit all transactions of a checkpoint and those before it. It never waits.
func (x *transactions) begin(checkpoint int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.told < len(x.all) && x.all[x.told].Checkpoint <= checkpoint {
		x.told++
		select {
		case x.wake <- struct{}{}:
		default:
		}
	}
}

// wait waits until at most pending of the commits that were begun remain.
func (x *transactions) wait(pending int) error {
	x.mu.Lock()
	begun := x.all[:max(x.told-pending, 0)]
	x.mu.Unlock()
	for _, t := range begun {
		select {
		case <-t.done:
			if t.err != nil {
				return t.err
			}
		case <-x.life.Done():
			return context.Cause(x.life)
		}
	}
	x.forget()
	return nil
}

// work commits one transaction after the other.
func (x *transactions) work() {
	for t := x.next(); t != nil; t = x.next() {
		t.err = x.try(t.Transaction)
		close(t.done)
		if t.err == nil {
			x.base.Op.Task.Run(x.forget) // This also wakes a task that has ended and waits for it.
			continue
		}
		if x.life.Err() == nil {
			x.base.Op.Task.Run(func() { x.base.Fail(t.err) })
			x.stop(t.err)
		}
		return // those behind it keep their order
	}
}

// next waits for a transaction to commit, and returns nil when the attempt ends.
func (x *transactions) next() *transaction {
	for x.life.Err() == nil {
		if t := x.take(); t != nil {
			return t
		}
		select {
		case <-x.wake:
		case <-x.life.Done():
		}
	}
	return nil
}

func (x *transactions) take() *transaction {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.taken == x.told {
		return nil
	}
	x.taken++
	return x.all[x.taken-1]
}

// try commits until it has succeeded or no retry is left.
func (x *transactions) try(t function.Transaction) (err error) {
	backoff := retry.NewBackoff(commitBackoff, commitMost)
	for tries := range commitRetries + 1 {
		if tries > 0 {
			delay := backoff.Next()
			if log := x.base.Op.Log; log != nil {
				log.Warn("commit failed and is tried again", "transaction", t.ID, "checkpoint", t.Checkpoint, "tries", tries, "in", delay, "reason", err)
			}
			if err := retry.Sleep(x.life, delay); err != nil {
				return err
			}
		}
		if err = Catch(func() error { return x.commit(x.life, t) }); err == nil {
			return nil
		}
		if x.life.Err() != nil {
			return context.Cause(x.life)
		}
		if errors.As(err, new(*operator.PermanentError)) {
			return fmt.Errorf("commit transaction %s of checkpoint %d: %w", t.ID, t.Checkpoint, err)
		}
	}
	return fmt.Errorf("commit transaction %s of checkpoint %d, tried %d times: %w", t.ID, t.Checkpoint, commitRetries+1, err)
}

// end makes the last transactions of a job without checkpoints durable. It commits them, unless the job does so when
// all its tasks have finished.
func (x *transactions) end(prepared []function.Prepared) error {
	x.prepare(0, prepared)
	x.last = slices.Clone(x.all[len(x.all)-len(prepared):])
	for _, t := range x.all[x.told:] {
		if err := t.secure(x.life); err != nil {
			return err
		}
	}
	if final := x.base.Op.FinalCommit; final != nil {
		for _, t := range x.all[x.told:] {
			final.Transactions = append(final.Transactions, operator.PendingTransaction{ID: t.ID, Data: t.Data})
		}
		x.last = nil
		return nil
	}
	x.begin(math.MaxInt64)
	return x.wait(0)
}

// abortLast rolls back what end has prepared and nobody will commit. It follows close.
func (x *transactions) abortLast(w transactionAborter) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(x.life), abortTimeout)
	defer cancel()
	for _, t := range x.last {
		if t.committed() {
			continue
		}
		err := Catch(func() error { return w.AbortTransaction(ctx, t.Transaction) })
		if log := x.base.Op.Log; err != nil && log != nil {
			log.Warn("a prepared transaction was not aborted, and may still be open", "transaction", t.ID, "error", err)
		}
	}
}
