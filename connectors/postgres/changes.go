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
)

// Op is the kind of a [Change].
type Op uint8

// The kinds of change. An update of the key is a Delete followed by an Insert.
const (
	Insert Op = iota + 1
	Update
	Delete
	// Truncate removes all rows. Its Row is zero.
	Truncate
	// Evict occurs only when a snapshot resumes after a failure. The failed attempt may have emitted this row after the
	// restored checkpoint, and the row was deleted since. An at-least-once sink must delete it. State and exactly-once
	// sinks were rolled back and ignore it.
	Evict
)

func (o Op) String() string {
	if o < Insert || o > Evict {
		return fmt.Sprintf("Op(%d)", uint8(o))
	}
	return [...]string{"insert", "update", "delete", "truncate", "evict"}[o-Insert]
}

// Change is a change to a table, or a row of its initial snapshot.
type Change[T any] struct {
	Op Op
	// Row is the new row. For Delete and Evict it is the old one: only its key, without REPLICA IDENTITY FULL.
	Row T
	// Before is the old row of an Update if the table has REPLICA IDENTITY FULL, and otherwise nil.
	Before *T
	// Snapshot is true for an Insert of the initial snapshot.
	Snapshot bool
	// LSN is the WAL position of the commit or snapshot, and Index counts the changes of a transaction from 1. Together
	// they order the changes.
	LSN   uint64
	Index int64
}

// Changes emits the rows of a table from a consistent snapshot, and then its changes in commit order. Event time is
// the commit time, or the time of the snapshot. It runs with parallelism 1 and needs checkpoints.
//
// It creates the replication slot if the job starts without state, and advances it when a checkpoint completes. The
// slot makes the server retain WAL until it is dropped. The table needs a primary key, and REPLICA IDENTITY FULL if T
// has columns of variable length.
func Changes[T any](dsn, table, slot string, options ...ChangesOption) stream.Source[Change[T]] {
	c := newConfig(reflect.TypeFor[T](), dsn, table, options)
	c.slot = c.checkName("slot", slot)
	c.publication = cmp.Or(c.publication, slot)
	return stream.Source[Change[T]]{
		Name: "PostgreSQL changes of " + c.table, Parallelism: 1, FreshRecords: true, Faults: c.faults,
		Open: func(ctx *stream.RuntimeContext) (stream.Reader[Change[T]], error) {
			r, err := openChanges(ctx, c)
			return changeReader[T]{r}, c.failed(err)
		},
	}
}

// position is the state of a change source, stored as JSON. The zero value is that of a source that has not begun.
type position struct {
	System string `json:"system,omitempty"` // the database cluster's identifier
	Table  uint32 `json:"table,omitempty"`  // OID
	// Transactions that committed before LSN were emitted, and so were Done changes of the one that committed at LSN.
	LSN  pglogrepl.LSN `json:"lsn,omitempty"`
	Done int64         `json:"done,omitempty"`
	// While Snapshot is true, that holds only for the rows up to Key. The others are yet to be read from a snapshot.
	Snapshot bool     `json:"snapshot,omitempty"`
	Key      [][]byte `json:"key,omitempty"`
}

// logReader is the task's side of a change source.
type logReader struct {
	*feed
	config  *config
	decoder *decoder
	capture *capture
	at      position
	pending map[int64]pglogrepl.LSN // by checkpoint
}

func openChanges(rt *stream.RuntimeContext, c *config) (*logReader, error) {
	if !rt.Checkpointing() {
		return nil, refusal("change capture needs checkpoints, or the slot would retain WAL forever: " +
			"set execution.checkpointing.interval")
	}
	return startLogReader(rt, rt.Log(), c, newAttempt(rt, "slot "+c.slot), rt.RestoredPosition())
}

func startLogReader(rt task, log *slog.Logger, c *config, a attempt, state []byte) (*logReader, error) {
	r := &logReader{config: c, decoder: newDecoder(c.fields), pending: map[int64]pglogrepl.LSN{}}
	if state != nil {
		if err := json.Unmarshal(state, &r.at); err != nil {
			return nil, refusal("the restored state is not that of a change source: %w", err)
		}
	}
	r.capture = &capture{config: c, attempt: a, log: log, at: r.at, notify: make(chan struct{}, 1)}
	r.feed = startFeed(rt, c, r.capture.run)
	return r, nil
}

// nextChange skips the rows that only move the position.
func (r *logReader) nextChange() (*row, stream.Status, error) {
	for {
		next, status, err := r.next()
		if status == stream.Idle && (r.at.LSN == 0 || r.at.Snapshot) {
			return nil, stream.Waiting, nil
		}
		if next == nil {
			return nil, status, err
		}
		if r.at = next.at; next.op != 0 {
			return next, status, nil
		}
	}
}

// SnapshotState implements stream.CheckpointedFunction.
func (r *logReader) SnapshotState(ctx *stream.SnapshotContext) error {
	r.pending[ctx.CheckpointID()] = r.at.LSN
	return nil
}

// Position implements stream.Positioner.
func (r *logReader) Position() ([]byte, error) { return json.Marshal(r.at) }

// NotifyCheckpointComplete implements stream.CheckpointListener.
func (r *logReader) NotifyCheckpointComplete(checkpoint int64) error {
	if lsn, ok := r.pending[checkpoint]; ok {
		r.capture.confirm(lsn)
	}
	maps.DeleteFunc(r.pending, func(id int64, _ pglogrepl.LSN) bool { return id <= checkpoint })
	return nil
}

type changeReader[T any] struct{ *logReader }

func (r changeReader[T]) Next(v *Change[T]) (int64, stream.Status, error) {
	next, status, err := r.nextChange()
	if next == nil {
		return 0, status, err
	}
	*v = Change[T]{Op: next.op, Snapshot: next.at.Done == 0, LSN: uint64(next.at.LSN), Index: next.at.Done}
	if next.op != Truncate {
		err = r.decoder.decode(reflect.ValueOf(&v.Row).Elem(), next.columns, next.values, next.keyOnly)
	}
	if err == nil && next.before != nil {
		v.Before = new(T)
		err = r.decoder.decode(reflect.ValueOf(v.Before).Elem(), next.columns, next.before, false)
	}
	if err != nil {
		return 0, status, next.bad(r.config, fmt.Errorf("%s at LSN %s: %w", next.op, next.at.LSN, err))
	}
	return next.time, status, nil
}
