package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// idPool manages the transactional IDs of one subtask: <prefix>-<subtask>-<slot>, with the lowest free slot.
//
// An ID is free once no completed checkpoint that the job could restore has its transaction. Until then the coordinator
// remembers the outcome, and a repeated commit succeeds.
//
// A zombie must never abort a transaction that a checkpoint covers, even if it starts after its successor. So each
// attempt takes the epoch of <prefix>-<subtask>-lease, which never has a transaction, and follows three rules:
//   - It renews the lease before it claims an ID, and before a checkpoint may cover its transaction.
//   - It leaves alone the IDs that were open when it took the lease.
//   - It aborts those only after one of its checkpoints has completed, which proves that they are of predecessors.
type idPool struct {
	coordinator coordinator
	prefix      string
	subtask     int
	// restored are the transactions of all subtasks in the checkpoint. Any subtask may commit them at any time, so this
	// attempt never uses their IDs.
	restored map[string]identity

	// Owned by the task:
	inherited     map[string]bool // IDs of other attempts that are yet to be fenced; true: it was open
	firstSnapshot int64

	leasing sync.Mutex
	lease   identity
	begun   atomic.Int64 // renewals
	held    bool         // the last of them has succeeded
	// signature is the transaction timeout that this attempt's renewals ask for. A lease has no transactions, so the
	// value is free to show who has renewed it last.
	signature time.Duration

	mu   sync.Mutex
	used map[string]*idUse
}

type idUse struct {
	committed bool
	snapshots int   // since the commit
	freedBy   int64 // the first checkpoint that surely lacks the transaction; 0: none yet
}

func newIDPool(c coordinator, prefix string, subtask int, restored map[string]identity) *idPool {
	lease := unclaimed(fmt.Sprintf("%s-%d-lease", prefix, subtask))
	return &idPool{
		coordinator: c, prefix: prefix, subtask: subtask, restored: restored, lease: lease, used: map[string]*idUse{},
		signature: time.Duration(1+rand.Int64N(c.timeout.Milliseconds()-1)) * time.Millisecond,
	}
}

// pattern matches the IDs of all subtasks. Its first group is the subtask.
func (p *idPool) pattern() *regexp.Regexp {
	return regexp.MustCompile("^" + regexp.QuoteMeta(p.prefix) + `-(\d{1,9})-(\d+|lease)$`)
}

// takeOver takes the lease and finds the IDs of other attempts. The subtasks share those that a lower parallelism has
// left without an owner.
func (p *idPool) takeOver(ctx context.Context, parallelism int) error {
	if err := p.renewLease(ctx); err != nil {
		return err
	}
	states, err := p.coordinator.list(ctx)
	if err != nil {
		return fmt.Errorf("list transactions, which needs Kafka 3.0 or later: %w", err)
	}
	ours := p.pattern()
	p.inherited = map[string]bool{}
	for id, state := range states {
		match := ours.FindStringSubmatch(id)
		if match == nil || id == p.lease.ID {
			continue
		}
		if subtask, _ := strconv.Atoi(match[1]); subtask%parallelism == p.subtask {
			p.inherited[id] = state == stateOpen
		}
	}
	return nil
}

// fenceInherited fences the producers of other attempts and aborts their transactions, except restored ones.
func (p *idPool) fenceInherited(ctx context.Context) error {
	for id := range p.inherited {
		if err := p.fence(ctx, id); err != nil {
			return fmt.Errorf("abort lingering transaction %s: %w", id, err)
		}
		delete(p.inherited, id)
	}
	return nil
}

func (p *idPool) fence(ctx context.Context, id string) error {
	if t, ok := p.restored[id]; ok {
		// After a restore from an older checkpoint, the ID may have a later transaction that nobody will commit.
		now, state, err := p.coordinator.describe(ctx, id)
		if err != nil || state != stateOpen || now.identity == t {
			return err
		}
	}
	return p.underLease(ctx, func(ctx context.Context) error {
		_, err := p.coordinator.bump(ctx, unclaimed(id))
		return err
	})
}

// underLease retries claim, each time right after a renewal of the lease. The deadline keeps a process that was paused
// in between from acting on a lease that it has lost.
func (p *idPool) underLease(ctx context.Context, claim func(context.Context) error) error {
	window := 2 * time.Second
	return persist(ctx, func(ctx context.Context) error {
		window += time.Second // for slow brokers
		ctx, cancel := context.WithTimeout(ctx, window)
		defer cancel()
		if err := p.renewLease(ctx); err != nil {
			return err
		}
		return claim(ctx)
	})
}

func (p *idPool) renewLease(ctx context.Context) error { return p.renewLeaseAfter(ctx, p.begun.Load()) }

// renewLeaseAfter makes sure that a renewal has succeeded that began after the first so many.
func (p *idPool) renewLeaseAfter(ctx context.Context, earlier int64) (err error) {
	p.leasing.Lock()
	defer p.leasing.Unlock()
	if p.held && p.begun.Load() > earlier {
		return nil
	}
	p.begun.Add(1)
	defer func() { p.held = err == nil }()
	signing := p.coordinator
	if p.lease != unclaimed(p.lease.ID) { // the first request checks TransactionTimeout against the brokers' limit
		signing.timeout = p.signature
	}
	renewed, err := signing.bump(ctx, p.lease)
	if isFenced(err) {
		// If the reply to a renewal was lost and the coordinator has moved, the new one fences the repeated request.
		now, _, describeErr := p.coordinator.describe(ctx, p.lease.ID)
		if describeErr != nil {
			return describeErr
		}
		if now.timeout == p.signature {
			p.lease = now.identity
			return nil
		}
		return fmt.Errorf("another sink or attempt uses the TransactionalIDPrefix %q, which must be unique: %w",
			p.prefix, err)
	}
	if err == nil {
		p.lease = renewed
	}
	return err
}

// take returns a free ID. The caller claims it, which fences its previous holder.
func (p *idPool) take() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for slot := 0; ; slot++ {
		id := fmt.Sprintf("%s-%d-%d", p.prefix, p.subtask, slot)
		if _, restored := p.restored[id]; !restored && !p.inherited[id] && p.used[id] == nil {
			delete(p.inherited, id)
			p.used[id] = new(idUse)
			return id
		}
	}
}

func (p *idPool) committed(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used[id].committed = true
}

// snapshot notes a checkpoint. The first one after a commit may still have the transaction, because the runtime learns
// of the commit a moment later than the pool.
func (p *idPool) snapshot(checkpoint int64) {
	p.firstSnapshot = cmp.Or(p.firstSnapshot, checkpoint)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, use := range p.used {
		if !use.committed {
			continue
		}
		if use.snapshots++; use.snapshots == 2 {
			use.freedBy = checkpoint
		}
	}
}

func (p *idPool) completed(ctx context.Context, checkpoint int64) error {
	if p.firstSnapshot == 0 || checkpoint < p.firstSnapshot {
		return nil
	}
	p.mu.Lock()
	maps.DeleteFunc(p.used, func(_ string, use *idUse) bool { return use.freedBy != 0 && use.freedBy <= checkpoint })
	p.mu.Unlock()
	return p.fenceInherited(ctx)
}
