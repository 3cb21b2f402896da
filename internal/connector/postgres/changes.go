package postgres

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"reflect"

	"github.com/jackc/pglogrepl"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/refill"
)

// Change is a change to a table, or a row of its initial snapshot.
type Change[T any] = changelog.Change[T]

// Op is the kind of a [Change].
type Op = changelog.Op

// The kinds of change, which package changelog describes.
const (
	Insert   = changelog.Insert
	Update   = changelog.Update
	Delete   = changelog.Delete
	Truncate = changelog.Truncate
	Evict    = changelog.Evict
)

// Changes emits the rows of a table from a consistent snapshot, and then its changes in commit order.
func Changes[T any](dsn, table, slot string, options ...ChangesOption) stream.Source[Change[T]] {
	c := newConfig(reflect.TypeFor[T](), dsn, table, options)
	c.setSlot(slot)
	return stream.Source[Change[T]]{
		Name: "PostgreSQL changes of " + c.table, Parallelism: 1, FreshRecords: true, Faults: c.faults,
		ResolvesStart: c.resolvesStart(),
		Open: func(ctx *stream.RuntimeContext) (stream.Reader[Change[T]], error) {
			r, err := openChanges(ctx, c)
			return changeReader[T]{r}, c.failed(err)
		},
	}
}

// logReader is the task's side of a change source.
type logReader struct {
	*feed
	config   *config
	decoders []*decoder // by table
	capture  *capture
	at       position
	pending  map[int64]pglogrepl.LSN // by checkpoint
	followed pglogrepl.LSN           // the position of the job that this one refills
	drained  int64                   // the checkpoint after which the slot is dropped, or 0
	pausing  bool                    // a barrier waits for the end of the transaction
	hasRead  bool
	epochs   *dblog.Epochs
}

func openChanges(rt *stream.RuntimeContext, c *config) (*logReader, error) {
	if !rt.Checkpointing() && c.dropOnStop {
		temporary := *c
		temporary.temporarySlot, c = true, &temporary
	}
	if !rt.Checkpointing() && !c.temporarySlot {
		return nil, refusal("change capture needs checkpoints, or the slot would retain WAL forever: " +
			"set execution.checkpointing.interval")
	}
	a := newAttempt(rt, "slot "+c.slot)
	a.job = hash48(rt.JobID().String() + rt.OperatorID().String()) // two sources of a job must not fence each other
	filling := function.FillingOf(rt)
	if c.temporarySlot || filling != nil {
		a.owner = a.job
	}
	r, err := startLogReader(rt, rt.Log(), c, a, rt.RestoredPosition(), filling)
	if err != nil {
		return r, err
	}
	if err := r.joinEpochs(rt); err != nil {
		return nil, cmp.Or(err, r.Close())
	}
	rt.Gauge("slotLagBytes", func() float64 { return float64(r.capture.lag.Load()) })
	rt.Gauge("slotRetainedBytes", func() float64 { return float64(r.capture.retained.Load()) })
	return r, nil
}

func startLogReader(
	rt task, log *slog.Logger, c *config, a attempt, state []byte, filling *refill.Filling,
) (*logReader, error) {
	r := &logReader{config: c, pending: map[int64]pglogrepl.LSN{}}
	for _, t := range c.tables {
		r.decoders = append(r.decoders, newDecoder(t.fields))
	}
	if state != nil {
		var err error
		if r.at, err = parsePosition(state); err != nil {
			return nil, err
		}
	}
	r.capture = &capture{
		config: c, attempt: a, log: log, at: r.at, notify: make(chan struct{}, 1), slot: c.slot, publication: c.publication,
		filling: filling,
	}
	r.feed = startFeed(rt, c, r.capture.run)
	// After a refill, the trial must not pass before the slot is known to have what follows the position.
	if c.resolvesStart() && r.at.LSN == 0 && filling == nil || r.at.Original != "" {
		return r, r.awaitStart()
	}
	return r, nil
}

// awaitStart waits for the first position, which a checkpoint must store before any change is read.
func (r *logReader) awaitStart() error {
	if !r.take(true) {
		return cmp.Or(r.err, r.Close())
	}
	r.at = r.batch[0].at
	return nil
}

// nextChange skips the rows that only move the position.
func (r *logReader) nextChange() (*row, stream.Status, error) {
	for {
		if r.pausing && !r.inTransaction() {
			return nil, stream.Waiting, nil
		}
		r.hasRead = true
		next, status, err := r.next()
		if status == stream.Idle && (r.at.LSN == 0 || r.at.Snapshot) {
			return nil, stream.Waiting, nil
		}
		if next == nil {
			return nil, status, err
		}
		if until := r.heldUntil(next); !until.IsZero() {
			r.unread()
			return nil, stream.IdleUntil(until), nil
		}
		r.at = next.at
		if next.op != 0 {
			return next, status, nil
		}
	}
}

// fill sets the fields of a zero change.
func (r *logReader) fill(c dblog.Change, next *row) (err error) {
	*c.Op, *c.Snapshot, *c.LSN, *c.Index = next.op, next.at.Done == 0, uint64(next.at.LSN), next.at.Done
	decoder := r.decoders[next.table]
	if next.op != Truncate {
		err = decoder.decode(c.Row, next.columns, next.values, next.keyOnly)
	}
	if err == nil && next.before != nil {
		c.Before.Set(reflect.New(c.Row.Type()))
		err = decoder.decode(c.Before.Elem(), next.columns, next.before, false)
	}
	if err != nil {
		return next.bad(r.config.tables[next.table], fmt.Errorf("%s at LSN %s: %w", next.op, next.at.LSN, err))
	}
	return nil
}

// SnapshotState implements stream.CheckpointedFunction.
func (r *logReader) SnapshotState(ctx *stream.SnapshotContext) error {
	r.pending[ctx.CheckpointID()] = r.at.LSN
	if c := r.config; c.dropOnStop && !c.temporarySlot && function.BarrierOf(ctx).Kind == operator.Drain {
		r.drained = ctx.CheckpointID()
	}
	r.epochs.Barrier(ctx.CheckpointID())
	return nil
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer. The runtime compares the position, so the slot
// advances whenever the database does.
func (*logReader) NeedsCheckpoint() bool { return false }

// Position implements stream.Positioner.
func (r *logReader) Position() ([]byte, error) { return json.Marshal(r.at) }

// NotifyCheckpointComplete implements stream.CheckpointListener.
func (r *logReader) NotifyCheckpointComplete(checkpoint int64) error {
	if lsn, ok := r.pending[checkpoint]; ok {
		r.capture.confirm(lsn)
	}
	maps.DeleteFunc(r.pending, func(id int64, _ pglogrepl.LSN) bool { return id <= checkpoint })
	if r.drained != 0 && checkpoint == r.drained {
		r.dropDrained()
	}
	return nil
}

type changeReader[T any] struct{ *logReader }

func (r changeReader[T]) Next(v *Change[T]) (int64, stream.Status, error) {
	next, status, err := r.nextChange()
	if next == nil {
		return 0, status, err
	}
	*v = Change[T]{}
	return next.time, status, r.fill(dblog.ChangeOf(reflect.ValueOf(v).Elem()), next)
}
