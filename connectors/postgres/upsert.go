package postgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/flink-go/flink-go/api/stream"
)

// Upsert inserts each record, or updates the row that has its key. Records are written in order, in batches of one
// transaction each. After a failure they are written again, which leads to the same rows. With a parallelism above 1,
// KeyBy must send the records of a key to one subtask.
func Upsert[T any](dsn, table string, options ...UpsertOption) stream.Sink[T] {
	record := reflect.TypeFor[T]()
	return describeSink(newConfig(record, dsn, table, options), record, func(w *writer) (stream.Writer[T], error) {
		u, err := openUpserter(w)
		return upsertWriter[T]{u}, err
	})
}

// deadlockTries bounds the repeats of a batch that deadlocks with another writer.
const deadlockTries = 5

// The names of the prepared statements.
const (
	upsertRow = "flink_go_upsert"
	deleteRow = "flink_go_delete"
	deleteAll = "flink_go_delete_all"
)

// upserter sends batches of statements in one round trip.
type upserter struct {
	*writer
	key   []int // indexes of encoder.columns
	batch []statement
	size  int
}

type statement struct {
	name   string
	params [][]byte
}

func openUpserter(w *writer) (_ *upserter, err error) {
	u, key, columns := &upserter{writer: w}, w.table.key, w.encoder.columns
	if w.config.key != nil {
		if key, err = w.table.named(w.config.key); err != nil {
			return nil, err
		}
	}
	if len(key) == 0 {
		return nil, refusal("it has no primary key: add one, or name the columns of a unique index with Key")
	}
	for _, c := range key {
		if !slices.Contains(columns, c) {
			return nil, refusal("the record has no field for key column %s: add one, or choose columns with Key",
				c.quoted())
		}
		u.key = append(u.key, slices.Index(columns, c))
	}
	var updates []string
	for _, c := range columns {
		if !slices.Contains(key, c) {
			updates = append(updates, c.quoted()+" = excluded."+c.quoted())
		}
	}
	action := "NOTHING"
	if len(updates) > 0 {
		action = "UPDATE SET " + strings.Join(updates, ", ")
	}
	for name, sql := range map[string]string{
		upsertRow: fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE VALUES (%s) ON CONFLICT (%s) DO %s",
			w.table.name, list(columns), placeholders(0, len(columns)), list(key), action),
		deleteRow: fmt.Sprintf("DELETE FROM %s WHERE (%s) = (%s)", w.table.name, list(key), placeholders(0, len(key))),
		deleteAll: "DELETE FROM " + w.table.name,
	} {
		if _, err := w.conn.PgConn().Prepare(w.rt.Context(), name, sql, nil); err != nil {
			return nil, err
		}
	}
	return u, nil
}

// keyOf returns the values of the key columns. A NULL would never conflict, so each repeat would add a row.
func (u *upserter) keyOf(record reflect.Value) ([][]byte, error) {
	key := make([][]byte, len(u.key))
	for i, column := range u.key {
		var err error
		if key[i], err = u.encoder.append([]byte{}, record, column); err != nil {
			return nil, u.config.failed(err)
		}
		if key[i] == nil {
			return nil, u.config.failed(fmt.Errorf("key column %s is NULL", u.encoder.columns[column].quoted()))
		}
	}
	return key, nil
}

func (u *upserter) upsert(record reflect.Value, key [][]byte) error {
	params := make([][]byte, len(u.encoder.columns))
	for i := range params {
		var err error
		if k := slices.Index(u.key, i); k >= 0 {
			params[i] = key[k]
		} else if params[i], err = u.encoder.append([]byte{}, record, i); err != nil {
			return u.config.failed(err)
		}
	}
	return u.queue(upsertRow, params)
}

func (u *upserter) queue(name string, params [][]byte) error {
	u.batch = append(u.batch, statement{name, params})
	for _, p := range params {
		u.size += len(p)
	}
	if len(u.batch) < batchRows && u.size < batchBytes {
		return nil
	}
	return u.Flush()
}

// Flush implements stream.Writer.
func (u *upserter) Flush() (err error) {
	if len(u.batch) == 0 || u.err != nil {
		return u.err
	}
	for range deadlockTries {
		var batch pgconn.Batch
		for _, s := range u.batch {
			batch.ExecPrepared(s.name, s.params, nil, nil)
		}
		if err = u.conn.PgConn().ExecBatch(u.rt.Context(), &batch).Close(); sqlState(err) != deadlockDetected {
			break
		}
	}
	clear(u.batch)
	u.batch, u.size = u.batch[:0], 0
	return u.lose(err)
}

type upsertWriter[T any] struct{ *upserter }

func (w upsertWriter[T]) Write(v *T) error {
	record := reflect.ValueOf(v).Elem()
	key, err := w.keyOf(record)
	if err != nil {
		return err
	}
	return w.upsert(record, key)
}
