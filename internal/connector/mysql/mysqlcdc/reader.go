package mysqlcdc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dbbuffer"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/unreadable"
)

// reader is the task's side of a source. It is a sources.PushReader, so that the task reads to the end of a transaction
// or chunk before a barrier.
type reader struct {
	config  *Config
	batches *dbbuffer.Queue[record] // ended after err is set
	err     error
	stop    context.CancelFunc
	done    chan struct{}
	batch   []record // what is left of it

	at       *position
	isPast   bool // records after the position were emitted
	hasRead  bool
	pausing  bool   // a barrier waits for the next position
	followed *place // that of the job which this one refills
	epochs   *dblog.Epochs

	// These are for metrics, which any goroutine reads.
	inSnapshot atomic.Bool
	committed  atomic.Int64 // of the transaction that is being emitted, or 0 while there is none to read

	dueAt     time.Time // of the next record; zero without a limit
	startedAt int64     // in milliseconds since 1970
}

// openReader waits for the first position, which a checkpoint may need at once.
func openReader(rt dblog.Task, log *slog.Logger, config *Config, state []byte) (*reader, error) {
	var restored *position
	if state != nil {
		var err error
		if restored, err = parsePosition(state); err != nil {
			return nil, err
		}
	}
	ctx, stop := context.WithCancel(rt.Context())
	batches := dbbuffer.NewQueue[record](ctx, "changes read from MySQL", func() { rt.Run(func() {}) })
	r := &reader{config: config, batches: batches, stop: stop, done: make(chan struct{})}
	if r.startedAt = time.Now().UnixMilli(); config.RowsPerSecond > 0 {
		r.dueAt = time.Now()
	}
	c := newCapture(ctx, config, log)
	c.out = batches
	go func() { // ends with Close
		defer close(r.done)
		if err := c.run(ctx, restored); err != nil {
			r.err = fmt.Errorf("MySQL: %w", err)
		}
		batches.End()
	}()
	first, ok := batches.Take(true)
	if !ok {
		return nil, cmp.Or(r.err, r.Close())
	}
	r.at = first[0].at
	r.inSnapshot.Store(r.at.inSnapshot)
	return r, nil
}

func (r *reader) addMetrics(ctx *stream.RuntimeContext) {
	ctx.Gauge("isSnapshotting", func() float64 {
		if r.inSnapshot.Load() {
			return 1
		}
		return 0
	})
	ctx.Gauge("binlogLagMillis", func() float64 {
		now := time.Now().UnixMilli()
		return float64(max(now-cmp.Or(r.committed.Load(), now), 0))
	})
}

// peek returns the next record that is no position, or nil with a status or an error.
func (r *reader) peek() (*record, stream.Status, error) {
	for {
		if r.pausing && !r.isInUnit() {
			return nil, stream.Waiting, nil
		}
		if r.hasRead = true; len(r.batch) == 0 {
			var ok bool
			if r.batch, ok = r.batches.Take(false); !ok {
				return nil, stream.End, r.err
			}
			if r.batch == nil {
				if !r.isPast {
					r.committed.Store(0)
				}
				if r.at.inSnapshot {
					return nil, stream.Waiting, nil
				}
				return nil, stream.Idle, nil
			}
		}
		next := &r.batch[0]
		if next.op == 0 {
			r.at, r.isPast, r.batch = next.at, false, r.batch[1:]
			r.inSnapshot.Store(r.at.inSnapshot)
			continue
		}
		if !r.isPast {
			r.committed.Store(next.time)
		}
		if !r.isPast && !r.at.inSnapshot {
			if until := r.epochs.HeldUntil(next.time); !until.IsZero() {
				return nil, stream.IdleUntil(until), nil
			}
		}
		if !r.dueAt.IsZero() && !r.pausing && time.Now().Before(r.dueAt) {
			return nil, stream.IdleUntil(r.dueAt), nil
		}
		return next, stream.Record, nil
	}
}

// advance consumes the record of peek.
func (r *reader) advance() {
	const burst = 100 * time.Millisecond
	r.batch, r.isPast = r.batch[1:], true
	if rate := r.config.RowsPerSecond; rate > 0 {
		r.dueAt = r.dueAt.Add(max(time.Since(r.dueAt)-burst, 0) + time.Duration(float64(time.Second)/rate))
	}
}

// isInUnit reports whether a checkpoint would now cut a transaction, a chunk, or a snapshot that must stay whole.
func (r *reader) isInUnit() bool {
	return r.isPast || r.config.AtomicSnapshot && r.at.inSnapshot && (r.hasRead || !r.config.resolvesStart())
}

// PauseQueue reports whether a barrier may follow. Otherwise it waits until there is more to read.
func (r *reader) PauseQueue() bool {
	if r.pausing = true; !r.isInUnit() {
		return true
	}
	if len(r.batch) == 0 {
		r.batch, _ = r.batches.Take(true) // It ends when the task is canceled; the next read reports the error.
	}
	return false
}

// ResumeQueue lets the source begin the next transaction.
func (r *reader) ResumeQueue() { r.pausing = false }

// Function returns the object that takes part in checkpoints.
func (r *reader) Function() any { return r }

// SnapshotState implements stream.CheckpointedFunction.
func (r *reader) SnapshotState(ctx *stream.SnapshotContext) error {
	r.epochs.Barrier(ctx.CheckpointID())
	return nil
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer. The runtime compares the position.
func (*reader) NeedsCheckpoint() bool { return false }

// Position implements stream.Positioner.
func (r *reader) Position() ([]byte, error) {
	if r.isPast {
		return nil, errors.New("MySQL: the source is within a transaction")
	}
	return json.Marshal(r.at)
}

// stamp is nil within the snapshot, and until the source knows its place in the server's files.
func (r *reader) stamp() epoch.Stamp {
	if r.at.inSnapshot || r.at.Server == "" || r.at.ordinal() < r.at.Changed {
		return nil
	}
	return epoch.Stamp{"binary log of " + r.at.Server: {From: r.at.Changed, To: r.at.ordinal()}}
}

// Follow implements refill.Follower.
func (r *reader) Follow(positions [][]byte) error {
	for _, stored := range positions {
		p, err := parsePosition(stored)
		if err != nil {
			return err
		}
		// A place of a replaced server, or of an older file, is behind, even if the log has been reset since.
		if r.followed = nil; p.Server == r.at.Server && (p.FileCreated == 0 || p.FileCreated >= r.at.FileCreated) {
			r.followed = &p.place
		}
	}
	return nil
}

// HasFollowed implements refill.Follower.
func (r *reader) HasFollowed() bool {
	return !r.at.inSnapshot && (r.followed == nil || r.at.covers(r.followed))
}

// Close implements stream.Reader.
func (r *reader) Close() error {
	r.stop()
	<-r.done
	r.batches.Close()
	return nil
}

// failed names the table and the key of a record in an error. One that is not permanent follows the error policy.
func (r *record) failed(err error) error {
	t := r.shape.table
	if stream.IsPermanent(err) {
		return fmt.Errorf("MySQL table %s: %w", t, err)
	}
	raw := bytes.Join(r.values[:len(r.shape.columns)], []byte("\t"))
	return &stream.BadRecord{Raw: raw, Err: fmt.Errorf("MySQL table %s, %s: %w", t, r.where(), unreadable.Mark(err))}
}

func (r *record) where() string {
	if key := r.key(); key != nil {
		return fmt.Sprintf("the row with the key (%.200s)", bytes.Join(key, []byte(", ")))
	}
	return "a row"
}

// ResumeObstacle says why a source could not continue from a stored position, or returns "".
func ResumeObstacle(ctx context.Context, settings mysql.Settings, state []byte) (string, error) {
	const patience = 30 * time.Second
	at, err := parsePosition(state)
	if err != nil || at.Server == "" {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c := newCapture(ctx, &Config{Settings: settings}, slog.New(slog.DiscardHandler))
	defer c.close()
	if _, err := c.server.session(ctx); err != nil {
		return "", err
	}
	if at.Server != c.server.id && !at.ByGTID { // The workers may reach the right one at the same address.
		return "", errors.New("its address leads to another server than the one that the job has read")
	}
	if err = c.server.resume(ctx, at); err == nil {
		c.at = *at
		err = c.openLog(ctx)
	}
	if stream.IsPermanent(err) {
		return err.Error(), nil
	}
	return "", err
}
