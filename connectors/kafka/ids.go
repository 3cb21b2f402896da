package kafka

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"sync"
)

// idPool manages the transactional IDs of one subtask: <prefix>-<subtask>-<slot>, with the lowest free slot.
//
// An ID is free once no completed checkpoint that the job could restore has its transaction. Until then the coordinator
// remembers the outcome, and a repeated commit succeeds.
//
// <prefix>-<subtask>-lease never has a transaction. Each attempt bumps its epoch, and renews it before it takes an ID.
// So a zombie learns that it is one before it can fence its successor.
type idPool struct {
	coordinator coordinator
	prefix      string
	subtask     int
	// restored are the transactions of all subtasks in the checkpoint. Any subtask may commit them at any time, so this
	// attempt never uses their IDs.
	restored map[string]identity
	lease    identity // used by one goroutine at a time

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
	return &idPool{coordinator: c, prefix: prefix, subtask: subtask, restored: restored, lease: lease, used: map[string]*idUse{}}
}

// takeOver fences earlier attempts and aborts their transactions, except restored ones. It also does so for a share of
// the subtasks that a lower parallelism has removed.
func (p *idPool) takeOver(ctx context.Context, parallelism int) (err error) {
	if p.lease, err = p.coordinator.bump(ctx, p.lease); err != nil {
		return err
	}
	all, err := p.coordinator.list(ctx)
	if err != nil {
		return fmt.Errorf("list transactions, which needs Kafka 3.0 or later: %w", err)
	}
	ours := regexp.MustCompile("^" + regexp.QuoteMeta(p.prefix) + `-(\d{1,9})-(\d+|lease)$`)
	for _, id := range all {
		match := ours.FindStringSubmatch(id)
		if match == nil || id == p.lease.ID {
			continue
		}
		if subtask, _ := strconv.Atoi(match[1]); subtask%parallelism != p.subtask {
			continue
		}
		if err := p.fence(ctx, id); err != nil {
			return fmt.Errorf("abort lingering transaction %s: %w", id, err)
		}
	}
	return nil
}

func (p *idPool) fence(ctx context.Context, id string) error {
	if t, ok := p.restored[id]; ok {
		// After a restore from an older checkpoint, the ID may have a later transaction that nobody will commit.
		now, state, err := p.coordinator.describe(ctx, id)
		if err != nil || state != stateOpen || now == t {
			return err
		}
	}
	_, err := p.coordinator.bump(ctx, unclaimed(id))
	return err
}

func (p *idPool) renewLease(ctx context.Context) error {
	renewed, err := p.coordinator.bump(ctx, p.lease)
	if isFenced(err) {
		return fmt.Errorf("another sink or attempt uses the TransactionalIDPrefix %q, which must be unique: %w", p.prefix, err)
	}
	if err == nil {
		p.lease = renewed
	}
	return err
}

func (p *idPool) take() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for slot := 0; ; slot++ {
		id := fmt.Sprintf("%s-%d-%d", p.prefix, p.subtask, slot)
		if _, restored := p.restored[id]; !restored && p.used[id] == nil {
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

func (p *idPool) completed(checkpoint int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.used, func(_ string, use *idUse) bool { return use.freedBy != 0 && use.freedBy <= checkpoint })
}
