package function

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// Prepared is a transaction as Prepare returns it.
type Prepared struct {
	Data []byte // for Commit
	// Durable, if not nil, makes the transaction durable before the checkpoint is acknowledged. It runs on another
	// goroutine, and is called again if ctx interrupts it. Any other error fails the attempt, because data that once
	// failed to be written cannot be trusted.
	Durable func(ctx context.Context) error
}

// Transaction is what Commit is to commit.
type Transaction struct {
	// ID is unique within the job and all jobs started from its savepoints. A sink can store it with the data to
	// recognize a repeated commit.
	ID         string `json:"id"`
	Checkpoint int64  `json:"checkpoint"` // to which it belongs
	Data       []byte `json:"data"`
}

// TransactionsSection is the section of a checkpoint with one Transaction per block, as JSON.
const TransactionsSection = "transactions"

// CommitterPrefix turns the UID of a sink into that of the operator that commits for all its subtasks.
const CommitterPrefix = "committer: "

// RestoredTransactions returns the pending transactions of all subtasks in the restored checkpoint, for a Sink that
// opens a Transactional writer. These will be committed, and any other leftovers of earlier attempts will not.
func (c *RuntimeContext) RestoredTransactions() ([]Transaction, error) {
	if final := FinalTransactions(c.op); final != nil {
		return final, nil
	}
	var all []Transaction
	err := c.op.Restored.Find(snapshot.Split, TransactionsSection, func(p *snapshot.Part, section int) error {
		return p.Read(section, core.KeyGroupRange{}, func(_ int, payload []byte) error {
			var t Transaction
			if err := json.Unmarshal(payload, &t); err != nil {
				return fmt.Errorf("restore transaction: %w", err)
			}
			if s := c.op.Settlement; s == nil || !s.AbortsProvisional || t.Checkpoint <= c.op.Restored.Final() {
				all = append(all, t)
			}
			return nil
		})
	})
	return all, err
}

// Settling reports whether a sink with SinkInfo.Settles opens only because its job has failed or was canceled. It is
// then the only subtask and gets no records. As it opens, it aborts the transactions of all subtasks of this job except
// RestoredTransactions, which are committed afterwards. Another job may already use the same resources: the sink must
// neither fence that job nor abort its transactions.
func (c *RuntimeContext) Settling() bool { return c.op.Settlement != nil }

// FinalTransactions returns what a sink commits in the last attempt of a staged batch job, and nil in other attempts.
func FinalTransactions(op *operator.Context) (all []Transaction) {
	if final := op.FinalCommit; final != nil && final.Commits {
		for _, t := range final.Transactions {
			all = append(all, Transaction{ID: t.ID, Data: t.Data})
		}
	}
	return all
}

// CommitsAtEnd reports whether transactions are committed once, when all tasks of the job have finished.
func CommitsAtEnd(c *RuntimeContext) bool { return c.op.FinalCommit != nil }

// SinkClaims returns to a sink the SinkInfo.Claim of all sinks of its job, so that it can acquire them in one step.
func (c *RuntimeContext) SinkClaims() []string {
	if c.claims == nil {
		return nil
	}
	return *c.claims
}

// DeferRejection is for a Writer that learns only with a later batch that a record is bad. Called in Write, it keeps a
// copy of the record and returns the function that sends it to the sink's dead letters, or nil if the sink has none.
// Call that function in a later Write or Flush. Flush then precedes each checkpoint, also for a Transactional writer.
func (c *RuntimeContext) DeferRejection() (reject func(error)) {
	if c.op.Services.Policy != nil {
		reject = c.op.Services.Policy.DeferRejection()
	}
	c.defers = c.defers || reject != nil
	return reject
}

// DefersRejections tells whether a sink may hold records that are yet to become dead letters.
func DefersRejections(c *RuntimeContext) bool { return c.defers }

// SetSinkClaims makes c the context of a sink.
func SetSinkClaims(c *RuntimeContext, claims *[]string) { c.claims = claims }
