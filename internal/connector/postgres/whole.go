package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// wholeFeed is the task's side of FollowWhole.
type wholeFeed struct {
	*feed
	*whole
	at    position
	event dblog.Event
}

func newWholeConfig(r Relation, slot string, options []ChangesOption) (*config, error) {
	c := newRelationConfig(r, options)
	c.setSlot(slot)
	if c.faults != nil {
		return nil, refusal("%s", c.faults[0])
	}
	c.tables, c.record = nil, nil
	return c, nil
}

// FollowWhole follows the selected tables of a database through one slot. It adds them to its publication.
func FollowWhole(
	rt *stream.RuntimeContext, r Relation, slot string, start dblog.Start, options ...ChangesOption,
) (dblog.Feed, error) {
	c, err := newWholeConfig(r, slot, options)
	if err != nil {
		return nil, err
	}
	w := &whole{
		selects: start.Selects, tables: map[dblog.Name]*followed{}, byOID: map[uint32]*followed{},
		layouts: map[uint32]*pglogrepl.RelationMessage{},
	}
	w.capture = &capture{
		config: c, attempt: newAttempt(rt, "slot "+slot), log: rt.Log(), notify: make(chan struct{}, 1), slot: slot,
		publication: c.publication, whole: w,
	}
	for _, t := range start.Tables {
		if err := w.adopt(t); err != nil {
			return nil, refusal("the restored state is not that of a mirror of PostgreSQL: %w", err)
		}
	}
	if start.Position != nil {
		if w.at, err = parsePosition(start.Position); err != nil {
			return nil, err
		}
	}
	f := &wholeFeed{whole: w, at: w.at}
	f.feed = startFeed(rt, c, func(ctx context.Context, out *output) error {
		w.out = out
		defer func() { closeConn(ctx, w.conn) }()
		if err := w.prepareSlot(ctx); err != nil {
			return err
		}
		out.batch = append(out.batch, row{at: w.at})
		return w.follow(ctx, 0, nil)
	})
	return f, nil
}

// prepareSlot creates an empty publication and then the slot, which cannot decode what is older than that.
func (w *whole) prepareSlot(ctx context.Context) error {
	conn, err := w.config.connect(ctx, w.attempt.String())
	if err != nil {
		return err
	}
	defer closeConn(ctx, conn)
	inUse := w.config.inUse("slot "+w.slot, "slot.name")
	if err := cmp.Or(w.attempt.fence(ctx, conn, 1, inUse), w.describeTables(ctx, conn)); err != nil {
		return err
	}
	replication, err := w.config.connectReplication(ctx, w.attempt.String())
	if err != nil {
		return err
	}
	defer closeConn(ctx, replication)
	if w.server, err = identify(ctx, replication); err == nil && w.at.LSN != 0 {
		w.at, err = w.at.onServer(w.server)
	}
	if err != nil {
		return err
	}
	lsn, err := w.slotPosition(ctx, conn)
	if err != nil {
		return err
	}
	isMissing, err := w.needsPublication(ctx, conn, lsn != 0)
	if err == nil && isMissing {
		statement := "CREATE PUBLICATION " + pgx.Identifier{w.publication}.Sanitize() + " WITH (publish_via_partition_root"
		if serverVersion(conn) >= generatedColumnsVersion {
			statement += ", publish_generated_columns = stored"
		}
		_, err = conn.Exec(ctx, statement+")")
	}
	if err == nil && lsn == 0 {
		lsn, err = w.createSlot(ctx, conn)
	}
	if w.at.Timeline = w.server.history.current(); w.at.LSN == 0 {
		w.at.System, w.at.LSN, w.at.Needed = w.server.system, lsn, lsn
	}
	return err
}

func (f *wholeFeed) Read(wait bool, each func(*dblog.Event)) (bool, error) {
	if !f.take(wait) {
		return false, dblog.ForMirror(cmp.Or(f.err, context.Canceled))
	}
	for i := range f.batch {
		r := &f.batch[i]
		if r.event == nil {
			f.at, f.event = r.at, dblog.Event{}
		} else {
			f.event = *r.event
			f.event.Op, f.event.Values, f.event.Before, f.event.Committed = r.op, r.values, r.before, r.time
		}
		each(&f.event)
	}
	return f.batch != nil, nil
}

func (f *wholeFeed) Position() (json.RawMessage, error) { return json.Marshal(f.at) }

func (f *wholeFeed) Confirm(stored json.RawMessage) {
	if at, err := parsePosition(stored); err == nil {
		f.confirm(at.LSN)
	}
}

// Scan first waits for the transactions that write to the table. The log may have one before queries see it, and it
// lacks what one has written before the table was published.
func (f *wholeFeed) Scan(ctx context.Context, t *dblog.Definition, _ [][][]byte, each func([][]byte) error) error {
	const writersQuery = `SELECT array(SELECT virtualtransaction FROM pg_locks WHERE granted
		AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
		AND relation = ANY ($1::regclass::oid || array(SELECT relid::oid FROM pg_partition_tree($1::regclass)))
		AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'ShareUpdateExclusiveLock')
		AND ($2::text[] IS NULL OR virtualtransaction = ANY ($2)))`
	columns, err := ColumnsIn(t)
	if err != nil {
		return err
	}
	conn, err := f.config.connect(ctx, tableApplication)
	if err != nil {
		return err
	}
	defer closeConn(ctx, conn)
	name := pgx.Identifier{t.Schema, t.Table}.Sanitize()
	var writers []string
	for backoff := retry.NewBackoff(time.Millisecond, time.Second); err == nil; {
		if err = conn.QueryRow(ctx, writersQuery, name, writers).Scan(&writers); err != nil || len(writers) == 0 {
			break
		}
		err = backoff.Wait(ctx)
	}
	if err == nil { // The log ignores row security, so a scan that it would filter must fail.
		_, err = conn.Exec(ctx, "SET row_security = off")
	}
	if err != nil {
		return classify(err)
	}
	limitRows(ctx, conn, 1)
	rows, _ := conn.Query(ctx, "SELECT "+listColumns(columns)+" FROM "+name, pgx.QueryResultFormats{pgx.TextFormatCode})
	defer rows.Close()
	for rows.Next() {
		if err := each(rows.RawValues()); err != nil {
			closeConn(ctx, conn) // Otherwise the remaining rows would be read.
			return err
		}
	}
	return classify(tooLarge(ctx, rows.Err(), "a row"))
}

func listColumns(columns []Column) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = pgx.Identifier{c.Name}.Sanitize()
	}
	return strings.Join(names, ", ")
}

// decode takes the messages about tables.
func (w *whole) decode(ctx context.Context, tx *pglogrepl.BeginMessage, message pglogrepl.Message) error {
	switch m := message.(type) {
	case *pglogrepl.RelationMessage:
		w.layouts[m.RelationID] = m
		if t := w.byOID[m.RelationID]; t != nil {
			t.places = nil
		}
	case *pglogrepl.InsertMessage:
		return w.change(ctx, tx, m.RelationID, Insert, m.Tuple, nil)
	case *pglogrepl.UpdateMessage:
		return w.change(ctx, tx, m.RelationID, Update, m.NewTuple, m.OldTuple)
	case *pglogrepl.DeleteMessage:
		return w.change(ctx, tx, m.RelationID, Delete, m.OldTuple, nil)
	case *pglogrepl.TruncateMessage:
		for _, oid := range m.RelationIDs {
			if l := w.layouts[oid]; l != nil {
				w.emit(&dblog.Event{Kind: dblog.Truncated, Schema: l.Namespace, Table: l.RelationName})
			}
		}
	}
	return nil
}

// place finds the columns of a table in its tuples. The server describes it again after each ALTER TABLE, which the
// catalog may then show.
func (w *whole) place(ctx context.Context, tx *pglogrepl.BeginMessage, oid uint32) error {
	if err := w.awaitCommit(ctx, tx); err != nil {
		return err
	}
	if name := w.byOID[oid].table.Name; name.Table != w.layouts[oid].RelationName {
		w.doubt(name, wasRemoved)
		return nil
	}
	if err := w.compare(ctx, oid); err != nil || w.byOID[oid] == nil {
		return err
	}
	t, logged := w.byOID[oid], slices.Clone(w.layouts[oid].Columns)
	found, isWhole := 0, true
	t.places = []int{}
	for i, c := range t.Columns {
		place := slices.IndexFunc(logged, func(in *pglogrepl.RelationMessageColumn) bool { return in.Name == c.Name })
		if t.places = append(t.places, place); place >= 0 {
			found++
		}
		isKey := t.table.WholeRows || slices.Contains(t.table.Key, c.Name)
		isWhole = isWhole && (place < 0 && i >= t.Original || place >= 0 && (!isKey || logged[place].Flags&1 != 0))
	}
	logged = slices.DeleteFunc(logged, func(in *pglogrepl.RelationMessageColumn) bool {
		return slices.Contains(t.Generated, in.Name)
	})
	if !isWhole || found < len(logged) {
		w.doubt(t.table.Name, "the log has other columns than the catalog")
	}
	return nil
}

func (w *whole) change(
	ctx context.Context, tx *pglogrepl.BeginMessage, oid uint32, op Op, tuple, old *pglogrepl.TupleData,
) (err error) {
	if t := w.byOID[oid]; t != nil && t.places == nil {
		err = w.place(ctx, tx, oid)
	}
	t := w.byOID[oid]
	if t == nil && op != Insert {
		w.skip(w.layouts[oid], op)
	}
	if err != nil || t == nil {
		return err
	}
	r := row{op: op, time: tx.CommitTime.UnixMilli(), event: &t.changed, values: make([][]byte, len(t.places))}
	if w.at.Needed = w.at.LSN + 1; old != nil {
		r.before = make([][]byte, len(t.places))
	}
	var omitted []int
	for i, place := range t.places {
		if place < 0 {
			continue
		}
		if old != nil && old.Columns[place].DataType == pglogrepl.TupleDataTypeText {
			r.before[i] = old.Columns[place].Data
		}
		switch c := tuple.Columns[place]; {
		case c.DataType == pglogrepl.TupleDataTypeText:
			r.values[i] = c.Data
		case c.DataType != pglogrepl.TupleDataTypeToast:
		case old != nil && r.before[i] != nil:
			r.values[i] = r.before[i]
		default:
			omitted = append(omitted, i)
		}
	}
	if omitted != nil {
		switch err := w.fetch(ctx, tx, t, r.values, omitted); {
		case sqlState(err) != "":
			w.doubt(t.table.Name, fmt.Sprint("a large value could not be read: ", err))
			return nil
		case errors.Is(err, pgx.ErrNoRows) && old == nil:
			return nil
		case errors.Is(err, pgx.ErrNoRows): // The row is unknown, but it has left its old key.
			r.op, r.values, r.before = Delete, r.before, nil
		case err != nil:
			return err
		}
	}
	return w.out.emit(ctx, r)
}

// skip reports the first change of each kind that is left out of a stale table.
func (w *whole) skip(layout *pglogrepl.RelationMessage, op Op) {
	t := w.tables[dblog.Name{Schema: layout.Namespace, Table: layout.RelationName}]
	if t != nil && !slices.Contains(t.skipped, op) {
		t.skipped = append(t.skipped, op)
		w.emit(dblog.LeftOut(t.table.Name, op))
	}
}

// fetch reads the large values that an update has left as they were, and that the log omits. If the row has changed or
// gone since, the log has that change too.
func (w *whole) fetch(
	ctx context.Context, tx *pglogrepl.BeginMessage, t *followed, values [][]byte, omitted []int,
) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if err := w.awaitCommit(ctx, tx); err != nil {
		return err
	}
	var wanted, key []Column
	args := []any{pgx.QueryExecModeExec}
	for i, c := range t.Columns {
		if slices.Contains(omitted, i) {
			wanted = append(wanted, c)
		} else if slices.Contains(t.table.Key, c.Name) {
			key, args = append(key, c), append(args, string(values[i]))
		}
	}
	rows, _ := w.conn.Query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE (%s) = (%s)", listColumns(wanted),
		pgx.Identifier{t.table.Schema, t.table.Table}.Sanitize(), listColumns(key), placeholders(0, len(key))), args...)
	defer rows.Close()
	if !rows.Next() {
		return cmp.Or(rows.Err(), pgx.ErrNoRows)
	}
	for i, value := range cloneValues(rows.RawValues()) {
		values[omitted[i]] = value
	}
	return nil
}
