package stream

import (
	"context"

	"github.com/flink-go/flink-go/internal/operators"
)

// Transactional is for a Writer, or the object of RichSink, whose records become visible to others exactly once: by
// checkpoints, in two phases. At a checkpoint Prepare ends what Write has begun, so that it can be committed whatever
// happens, and what it takes to commit it becomes part of the checkpoint. When the checkpoint is complete Commit makes
// it visible. After a failure before that the job goes on from an earlier checkpoint, and what was prepared is never
// committed. After a failure behind that the transaction is in the checkpoint and is committed, perhaps for the second
// time.
//
// A job that takes no checkpoints by itself commits with savepoints and at the end of its input; Finish is not called.
type Transactional interface {
	// Prepare ends the current transaction and returns what Commit will need; nil if nothing was written since the
	// last call. It must be quick: what takes long, such as to wait for a disk, is for the Durable of the transaction. An
	// error fails the attempt.
	Prepare() ([]Prepared, error)
	// Commit makes a transaction visible. It is called on a goroutine of its own, for one transaction at a time and in
	// their order, and must use nothing that Write and Prepare use. After an error it is called again, perhaps in
	// another subtask of another attempt: also when it had been committed. ctx ends with the attempt. An error that is
	// Permanent fails the job at once.
	Commit(ctx context.Context, t Transaction) error
}

// CheckpointPreparer is for a Transactional that needs the checkpoint's ID. PrepareCheckpoint is called in place of
// Prepare. The ID is 0 at the end of a job without checkpoints.
type CheckpointPreparer interface {
	PrepareCheckpoint(checkpoint int64) ([]Prepared, error)
}

// Prepared is a transaction as Prepare returns it.
type Prepared struct {
	Data []byte // for Commit
	// Durable makes sure that the transaction survives everything, before the checkpoint counts; nil: it does already. It
	// runs on another goroutine. It is called until it has succeeded, but an error other than that of ctx fails the attempt:
	// what could not be written once cannot be trusted.
	Durable func(ctx context.Context) error
}

// Transaction is what Commit is to commit.
type Transaction struct {
	// ID is used for this transaction alone, in this job and any that is started from its savepoints: where the sink
	// cannot tell by itself what it has committed, it stores the id with it.
	ID         string `json:"id"`
	Checkpoint int64  `json:"checkpoint"` // to which it belongs
	Data       []byte `json:"data"`
}

// RestoredTransactions are, for a Sink when it opens a Transactional writer, the transactions of all subtasks that the
// checkpoint has: those will be committed, anything else that an earlier attempt left behind never will.
func (c *RuntimeContext) RestoredTransactions() ([]Transaction, error) {
	restored, err := operators.RestoredTransactions(c.op)
	var all []Transaction
	for _, t := range restored {
		all = append(all, Transaction(t))
	}
	return all, err
}

// twoPhaseCommit is a Transactional as an operators.Transactional.
type twoPhaseCommit struct{ writer Transactional }

func (c twoPhaseCommit) Prepare(checkpoint int64) (all []operators.Prepared, err error) {
	var prepared []Prepared
	if w, ok := c.writer.(CheckpointPreparer); ok {
		prepared, err = w.PrepareCheckpoint(checkpoint)
	} else {
		prepared, err = c.writer.Prepare()
	}
	for _, p := range prepared {
		all = append(all, operators.Prepared(p))
	}
	return all, err
}

func (c twoPhaseCommit) Commit(ctx context.Context, t operators.Transaction) error {
	return c.writer.Commit(ctx, Transaction(t))
}
