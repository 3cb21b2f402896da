package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
)

const (
	fencedCauses = "the transaction has expired, or another sink or attempt uses the same TransactionalIDPrefix"
	// closeTimeout is how long a subtask that ends waits for a claim in progress, and for the abort of its transaction.
	closeTimeout = 2 * time.Second
	// reclaimAfter is the time without a transaction after which the next ID is claimed again. The brokers forget an
	// unused one after transactional.id.expiration.ms.
	reclaimAfter = 5 * time.Second
	// While checkpoints are less than briefTransaction apart, records linger until the next one. It then waits for one
	// request, and not also for the one before.
	briefTransaction = 50 * time.Millisecond
)

// prepared is the stream.Transaction.Data of a Kafka transaction. Checkpoints store it.
type prepared struct {
	identity
	Last witness `json:"last"`
}

// transaction is a transaction of this attempt.
type transaction struct {
	identity
	err    error       // why it could not be set up
	expiry *time.Timer // nil: it has not begun
	// renewals counts those of the lease that had begun when it was prepared.
	renewals int64
}

// twoPhase is what an exactly-once writer has besides the methods of its producer.
type twoPhase interface {
	stream.Transactional
	stream.TransactionAborter
}

// transactions is the twoPhase of a producer. Commit runs on its own goroutine, the rest on the task's.
type transactions struct {
	producer    *producer
	coordinator coordinator
	signed      coordinator // claims the IDs of transactions; see signedTimeout
	ids         *idPool
	lost        atomic.Int64

	open     *transaction      // nil: nothing was written since Prepare
	closedAt time.Time         // when the last one was prepared, or the sink was opened
	brief    bool              // the last one has ended within briefTransaction of the one before
	spare    chan *transaction // the next one, which is set up in the background
	running  sync.WaitGroup
	// claims outlives the attempt briefly: a claim that was abandoned in flight could fence the next attempt.
	claims    context.Context
	endClaims context.CancelFunc

	mu      sync.Mutex
	pending map[identity]*transaction // prepared and not committed
}

func openTransactions(p *producer) (*transactions, error) {
	if !p.task.Checkpointing() && p.task.SubtaskIndex() == 0 && !p.task.Settling() {
		p.task.Log().Warn("checkpointing is off, so the exactly-once Kafka sink commits only at the end of its input " +
			"and blocks read_committed consumers until then: turn on checkpoints, or write at least once")
	}
	stored, err := p.task.RestoredTransactions()
	if err != nil {
		return nil, err
	}
	restored := map[string]identity{}
	for _, t := range stored {
		data, err := decodePrepared(t)
		if err != nil {
			return nil, err
		}
		restored[data.ID] = data.identity
	}
	x := &transactions{
		closedAt: time.Now(), producer: p, spare: make(chan *transaction, 1), pending: map[identity]*transaction{},
		coordinator: coordinator{p.client, cmp.Or(p.config.TransactionTimeout, defaultTransactionTimeout)},
	}
	x.signed = coordinator{p.client, signedTimeout(x.coordinator.timeout, p.task.JobID())}
	x.ids = newIDPool(x.coordinator, p.config.TransactionalIDPrefix, p.task.SubtaskIndex(), restored)
	if p.task.Settling() {
		err = x.abortOwn(p.ctx)
	} else if err = x.ids.takeOver(p.ctx, p.task.Parallelism()); err == nil && !p.task.Checkpointing() {
		err = x.ids.fenceInherited(p.ctx)
	}
	if err != nil {
		return nil, err
	}
	p.task.Gauge("numTransactionsLost", func() float64 { return float64(x.lost.Load()) })
	x.claims, x.endClaims = context.WithCancel(context.WithoutCancel(p.ctx))
	if !p.task.Settling() {
		x.setUpSpare()
	}
	return x, nil
}

func decodePrepared(t stream.Transaction) (data prepared, err error) {
	if err := json.Unmarshal(t.Data, &data); err != nil || data.ID == "" {
		return data, stream.Permanent(errors.New("the restored state is not of a Kafka sink: give the sink a new UID"))
	}
	return data, nil
}

// setUpSpare takes a new epoch of a free transactional ID. The previous ID cannot serve: its transaction stays open
// until its checkpoint completes.
func (x *transactions) setUpSpare() { x.claimSpare(&transaction{ID: x.ids.take()}) }

func (x *transactions) claimSpare(t *transaction) {
	x.running.Go(func() {
		defer func() { x.spare <- t }()
		t.err = x.ids.underLease(x.claims, func(ctx context.Context) error {
			claimed, err := x.signed.bump(ctx, unclaimed(t.ID))
			t.Producer, t.Epoch = claimed.Producer, claimed.Epoch
			return err
		})
	})
}

// begin opens a transaction for the producer's next record.
func (x *transactions) begin() error {
	p := x.producer
	if p.ctx.Err() != nil {
		return context.Cause(p.ctx)
	}
	var t *transaction
	select {
	case t = <-x.spare:
	case <-p.ctx.Done():
		return context.Cause(p.ctx)
	}
	if t.err == nil && time.Since(x.closedAt) > reclaimAfter {
		x.claimSpare(t)
		select {
		case <-x.spare:
		case <-p.ctx.Done():
			return context.Cause(p.ctx)
		}
	}
	x.open = t
	if t.err != nil {
		return fmt.Errorf("begin transaction %s: %w", t.ID, t.err)
	}
	// If the job restarts before the broker aborts the transaction, nothing is lost: either the checkpoint is complete
	// and the transaction is committed in time, or the records are written again.
	limit := x.coordinator.timeout * 4 / 5
	t.expiry = time.AfterFunc(limit, func() {
		p.fail(fmt.Errorf("transaction %s is not committed after %v and would expire: "+
			"make sure that checkpoints complete more often, or raise TransactionTimeout", t.ID, limit))
	})
	p.use(t.identity)
	if x.brief {
		p.sender.brief, p.sender.linger = true, max(p.sender.linger, briefTransaction)
	}
	x.setUpSpare()
	return nil
}

// Prepare implements stream.Transactional. It waits for the brokers, so that the records of the next transaction cannot
// overtake those of this one.
func (x *transactions) Prepare() ([]stream.Prepared, error) {
	p, t := x.producer, x.open
	if err := p.drain(); err != nil || t == nil {
		return nil, err
	}
	data, err := json.Marshal(prepared{t.identity, p.written})
	if err != nil {
		return nil, err
	}
	x.brief, t.renewals = time.Since(x.closedAt) < briefTransaction, x.ids.begun.Load()
	x.open, p.sender, x.closedAt = nil, nil, time.Now()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pending[t.identity] = t
	return []stream.Prepared{{Data: data, Durable: func(ctx context.Context) error { return x.checkOpen(ctx, t) }}}, nil
}

// checkOpen keeps a checkpoint from completing with a transaction that can no longer be committed.
func (x *transactions) checkOpen(ctx context.Context, t *transaction) error {
	open, err := x.coordinator.isOpen(ctx, t.identity)
	if err == nil && !open {
		err = fmt.Errorf("transaction %s is no longer open: %s", t.ID, fencedCauses)
	}
	if err == nil {
		err = x.ids.renewLeaseAfter(ctx, t.renewals) // The claim of the next ID has often done so.
	}
	return x.producer.config.Cluster.explain(err)
}

// Commit implements stream.Transactional.
func (x *transactions) Commit(ctx context.Context, stored stream.Transaction) error {
	data, err := decodePrepared(stored)
	if err != nil {
		return err
	}
	x.mu.Lock()
	own := x.pending[data.identity]
	x.mu.Unlock()
	p := x.producer
	err = x.coordinator.commit(ctx, data)
	if errors.As(err, new(forgotten)) && own == nil && p.task.RestoredAfterStop() {
		p.task.Log().Info("Kafka no longer knows a restored transaction, which was committed when the job stopped",
			"id", data.ID, "checkpoint", stored.Checkpoint)
		return nil
	}
	if errors.Is(err, ErrDataLoss) && stored.Checkpoint == 0 { // no checkpoint has it, so the usual remedies are wrong
		return p.config.Cluster.explain(stream.Permanent(fmt.Errorf("%w: transaction %s cannot be committed at the "+
			"end of the job, so the output is incomplete: %s; raise TransactionTimeout above the duration of the job",
			ErrDataLoss, data.ID, fencedCauses)))
	}
	if errors.Is(err, ErrDataLoss) && own == nil && p.config.IgnoreLostTransactions {
		x.lost.Add(1)
		p.task.Log().Error("a restored Kafka transaction is ignored", "checkpoint", stored.Checkpoint, "error", err)
		return nil
	}
	if err != nil || own == nil {
		return p.config.Cluster.explain(err)
	}
	own.expiry.Stop()
	x.mu.Lock()
	delete(x.pending, data.identity)
	x.mu.Unlock()
	x.ids.committed(data.ID)
	return nil
}

// AbortTransaction implements stream.TransactionAborter.
func (x *transactions) AbortTransaction(ctx context.Context, stored stream.Transaction) error {
	data, err := decodePrepared(stored)
	if err == nil {
		err = x.coordinator.end(ctx, data.identity, false)
	}
	if isFenced(err) { // it is no longer open
		return nil
	}
	return x.producer.config.Cluster.explain(err)
}

// close aborts the open transaction, which would block read_committed consumers until it expires. Prepared ones stay,
// because their checkpoint may be complete.
func (x *transactions) close() {
	defer x.endClaims()
	defer time.AfterFunc(closeTimeout, x.endClaims).Stop()
	x.running.Wait()
	for _, t := range x.pending {
		t.expiry.Stop()
	}
	t := x.open
	if t == nil || t.expiry == nil {
		return
	}
	t.expiry.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := x.coordinator.end(ctx, t.identity, false); err != nil {
		x.producer.task.Log().Debug("the open Kafka transaction is left to the next attempt", "id", t.ID, "error", err)
	}
}
