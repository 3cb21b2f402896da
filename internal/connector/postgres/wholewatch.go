package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// The log has nothing about most migrations, so the catalog is compared this often, and for a table whenever the log
// describes it. A Problem may end without a trace in the fingerprint, such as by a GRANT.
const (
	compareInterval = 5 * time.Second
	problemInterval = time.Minute
)

// whole is the server's side of FollowWhole. It belongs to the feed's goroutine.
type whole struct {
	*capture
	dblog.Delays
	selects func(dblog.Name) bool
	tables  map[dblog.Name]*followed
	byOID   map[uint32]*followed // those whose changes are emitted
	layouts map[uint32]*pglogrepl.RelationMessage
	conn    *pgx.Conn     // see catalog
	due     time.Time     // of the next comparison
	visible pglogrepl.LSN // of the last transaction that queries are known to see
}

// followed is a table as the catalog last had it. Without a fingerprint, it is yet to be described.
type followed struct {
	wholeTable
	table   *dblog.Definition
	changed dblog.Event
	places  []int // of the columns in a tuple, or -1; nil until the layout was compared
	since   time.Time
	// isBehind says that the catalog has changed. Its changes are still emitted, until the log has come that far.
	isBehind  bool
	formerOID uint32 // that it had before it was doubted
	// parts has all Parts that were seen since it was last adopted. It is nil if those of that time are unknown.
	parts   map[string]bool
	skipped []Op
}

const wasRemoved = "it was renamed or dropped"

func (f *followed) lastOID() uint32 { return cmp.Or(f.Fingerprint.OID, f.formerOID) }

// removed returns the event for a table that the catalog no longer has. It must wait for the log, which alone has the
// table's last rows.
func (f *followed) removed() *dblog.Event {
	f.isBehind = true
	return &dblog.Event{Kind: dblog.Stale, Name: f.table.Name, Reason: wasRemoved}
}

func (w *whole) isEmitted(t *followed) bool { return t != nil && w.byOID[t.Fingerprint.OID] == t }

func (w *whole) emit(e *dblog.Event) { w.out.batch = append(w.out.batch, row{event: e}) }

// adopt begins to emit the changes of a table, unless it is stale or has a problem.
func (w *whole) adopt(t *dblog.Definition) (err error) {
	f := &followed{table: t, changed: dblog.Event{Kind: dblog.Changed, Name: t.Name}, since: time.Now()}
	if w.tables[t.Name] = f; t.Detail != nil {
		if err = json.Unmarshal(t.Detail, &f.wholeTable); t.Problem == "" {
			w.byOID[f.Fingerprint.OID] = f
		}
	}
	if len(f.Fingerprint.Parts) > 0 {
		f.parts = map[string]bool{}
		f.seeParts(f.Fingerprint.Parts)
	}
	return err
}

// doubt leaves out the changes of a table until it is described again.
func (w *whole) doubt(name dblog.Name, reason string) {
	t := cmp.Or(w.tables[name], new(followed))
	if w.isEmitted(t) {
		delete(w.byOID, t.Fingerprint.OID)
	}
	w.Cancel(name)
	w.tables[name] = &followed{table: &dblog.Definition{Name: name}, formerOID: t.lastOID(), parts: t.parts}
	w.due = time.Time{}
	w.emit(&dblog.Event{Kind: dblog.Stale, Name: name, Reason: reason})
}

// catalog returns the session for that. It waits only briefly for a lock, because that holds up all tables.
func (w *whole) catalog(ctx context.Context) (_ *pgx.Conn, err error) {
	if w.conn == nil {
		if w.conn, err = w.config.connect(ctx, w.attempt.String()); err == nil {
			_, err = w.conn.Exec(ctx, "SET lock_timeout = '200ms'; SET row_security = off; SET jit = off")
		}
	}
	return w.conn, err
}

// awaitCommit waits until queries see a transaction. The server logs it before that, and may wait for a standby.
func (w *whole) awaitCommit(ctx context.Context, tx *pglogrepl.BeginMessage) error {
	ctx, cancel := context.WithTimeout(ctx, silenceLimit)
	defer cancel()
	conn, err := w.catalog(ctx)
	for backoff := retry.NewBackoff(time.Millisecond, time.Second); err == nil && w.visible != tx.FinalLSN; {
		var running bool
		const query = `SELECT EXISTS (SELECT FROM pg_locks WHERE transactionid = $1 AND granted)`
		if err = conn.QueryRow(ctx, query, tx.Xid).Scan(&running); running {
			err = backoff.Wait(ctx)
		} else {
			w.visible = tx.FinalLSN
		}
	}
	return err
}

// step runs between transactions, and at least with each keepalive.
func (w *whole) step(ctx context.Context) error {
	mark := w.Asked()
	if mark != nil || time.Now().After(w.due) {
		if err := w.compare(ctx, 0); err != nil {
			return err
		}
		if err := w.unpublishKeyless(ctx); err != nil {
			return err
		}
		w.due = time.Now().Add(compareInterval)
	}
	if mark != nil {
		if err := w.delay(ctx, mark); err != nil {
			return err
		}
	}
	w.Release(int64(w.at.LSN), func(e *dblog.Event) {
		if e.Kind == dblog.Described {
			w.reportLostParts(e.Definition)
		}
		if e.Kind == dblog.Stale {
			w.doubt(e.Name, e.Reason)
		} else if w.emit(e); e.Kind == dblog.Described {
			_ = w.adopt(e.Definition) // It was just marshaled.
		} else if e.Kind == dblog.Gone {
			delete(w.tables, e.Name)
		}
		if e.Kind == dblog.Described && e.Definition.Problem != "" {
			w.due = time.Time{} // It may have to leave the publication.
		}
	})
	return nil
}

// delay holds events until the log has reached its present end. The query commits, so that there is a record after it.
func (w *whole) delay(ctx context.Context, events ...*dblog.Event) error {
	var end pglogrepl.LSN
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := w.catalog(ctx)
	if err == nil && len(events) > 0 {
		err = conn.QueryRow(ctx, "SELECT pg_current_wal_insert_lsn()::text, pg_current_xact_id()::text").Scan(&end, nil)
	}
	for _, e := range events {
		w.Add(int64(end), e)
	}
	return err
}

// compare looks for migrations of all tables, or of the one with an OID.
func (w *whole) compare(ctx context.Context, only uint32) error {
	const patience = 10 * time.Minute // for the first description of thousands of tables
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	w.out.blocked.Store(true) // The log is not silent, but unread.
	defer w.out.blocked.Store(false)
	conn, err := w.catalog(ctx)
	if err != nil {
		return err
	}
	all, err := w.config.listTables(ctx, conn, w.selects, only)
	if err != nil {
		return err
	}
	gone := maps.Clone(w.tables)
	if only != 0 {
		t := w.byOID[only]
		gone = map[dblog.Name]*followed{t.table.Name: t}
		all = slices.DeleteFunc(all, func(l *listed) bool { return l.Name != t.table.Name })
	}
	events := w.watchParts(all)
	all = slices.DeleteFunc(all, func(l *listed) bool {
		t := w.tables[l.Name]
		if w.isEmitted(t) && t.Fingerprint.OID != l.detail.Fingerprint.OID {
			return true // The other table of this name is described once this one is stale.
		}
		delete(gone, l.Name)
		return t != nil && (t.isBehind || l.detail.Fingerprint.equal(&t.Fingerprint) &&
			(t.table.Problem == "" || time.Since(t.since) < problemInterval))
	})
	for name, t := range gone {
		switch {
		case t.isBehind:
		case w.isEmitted(t):
			events = append(events, t.removed())
		case t.Fingerprint.Storage != "gone":
			w.doubt(name, wasRemoved)
			w.tables[name].Fingerprint.Storage = "gone"
			events = append(events, &dblog.Event{Kind: dblog.Gone, Name: name})
		}
	}
	if len(all) > 0 {
		described, err := w.describeAll(ctx, conn, all)
		if events = append(events, described...); err != nil {
			return fmt.Errorf("describe the tables: %w", err)
		}
	}
	return w.delay(ctx, events...)
}

// describeAll takes tables that have changed, and returns the events that must wait for the log.
func (w *whole) describeAll(ctx context.Context, conn *pgx.Conn, all []*listed) (events []*dblog.Event, _ error) {
	locked := map[*listed]bool{}
	try := func(l *listed, err error) error {
		if locked[l] = sqlState(err) == lockNotAvailable; locked[l] {
			return nil
		}
		return err
	}
	var usable []*table
	for _, l := range all {
		if err := try(l, w.config.describeListed(ctx, conn, l)); err != nil {
			return nil, err
		} else if l.table != nil && !locked[l] {
			usable = append(usable, l.table)
		}
	}
	p, err := readPublication(ctx, conn, w.publication, usable)
	if err == nil && p == nil {
		err = w.checkPublication(nil, position{})
	}
	for i := 0; i < len(all) && err == nil; i++ {
		if l := all[i]; l.table != nil && !locked[l] {
			err = try(l, l.blame(w.publishOne(ctx, conn, p, l.table)))
		}
	}
	if err != nil {
		return nil, err
	}
	after, err := w.config.fingerprints(ctx, conn, all)
	if err != nil {
		return nil, err
	}
	names, err := presentNames(ctx, conn, all)
	if err != nil {
		return nil, err
	}
	for _, l := range all {
		was, f := w.tables[l.Name], &l.detail.Fingerprint
		if w.isEmitted(was) && names[f.OID] != l.Name { // It has gone since it was listed.
			events = append(events, was.removed())
			continue
		}
		now := after[f.OID]
		if now != nil {
			f.Published = now.Published
		}
		if was != nil && was.lastOID() != 0 && was.lastOID() != f.OID {
			w.emit(&dblog.Event{Kind: dblog.Dropped, Name: l.Name})
			w.doubt(l.Name, wasRemoved)
			was = w.tables[l.Name]
			was.formerOID = f.OID
		}
		switch reason := "its definition or its files have changed"; {
		case now == nil || !now.equal(f) || locked[l]: // The next comparison tries again.
			w.doubt(l.Name, reason)
		case was != nil && was.table.Problem != "" && was.table.Problem == l.Problem:
			was.Fingerprint, was.since = *f, time.Now()
		case w.isEmitted(was) && l.Problem == "" && f.gainsEmptyColumns(&was.Fingerprint):
			l.detail.Original = was.Original
			w.emit(&dblog.Event{Kind: dblog.Described, Name: l.Name, Definition: l.described()})
			_ = w.adopt(l.described()) // It was just marshaled.
		case w.isEmitted(was) && l.Problem == "" && was.isLoggedLike(l): // As after TRUNCATE or VACUUM FULL.
			was.isBehind = true
			events = append(events, &dblog.Event{Kind: dblog.Described, Name: l.Name, Definition: l.described()},
				&dblog.Event{Kind: dblog.Drifted, Name: l.Name, Reason: reason})
		default:
			if was == nil || was.table.Detail == nil {
				reason = ""
			}
			w.doubt(l.Name, reason)
			w.tables[l.Name].Fingerprint = *f
			events = append(events, &dblog.Event{Kind: dblog.Described, Name: l.Name, Definition: l.described()})
		}
	}
	return events, nil
}

// presentNames returns the names of those tables that still exist, by OID.
func presentNames(ctx context.Context, conn *pgx.Conn, tables []*listed) (map[uint32]dblog.Name, error) {
	const query = `SELECT c.oid, nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE c.oid = ANY ($1)`
	var ids []uint32
	for _, l := range tables {
		ids = append(ids, l.detail.Fingerprint.OID)
	}
	names, oid, name := map[uint32]dblog.Name{}, uint32(0), dblog.Name{}
	rows, _ := conn.Query(ctx, query, ids)
	_, err := pgx.ForEachRow(rows, []any{&oid, &name.Schema, &name.Table}, func() error {
		names[oid] = name
		return nil
	})
	return names, err
}

func (f *followed) isLoggedLike(l *listed) bool {
	return slices.Equal(f.Columns, l.detail.Columns) && slices.Equal(f.Generated, l.detail.Generated) &&
		slices.Equal(f.table.Key, l.Key) && f.table.WholeRows == l.WholeRows &&
		f.Fingerprint.Published == l.detail.Fingerprint.Published
}

// unpublishKeyless takes the tables that it does not follow out of its own publication, if they have lost their replica
// identity. The server would otherwise reject the application's updates and deletes.
func (w *whole) unpublishKeyless(ctx context.Context) error {
	const query = `SELECT nspname, relname FROM pg_publication p JOIN pg_publication_rel ON prpubid = p.oid
		JOIN pg_class c ON c.oid = prrelid JOIN pg_namespace n ON n.oid = relnamespace
		WHERE pubname = $1 AND relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid
			AND indimmediate AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident))`
	if w.config.keepPublication || w.config.namedPublication { // Others may read it.
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	rows, _ := w.conn.Query(ctx, query, w.publication)
	names, err := pgx.CollectRows(rows, pgx.RowToStructByPos[dblog.Name])
	for _, name := range names {
		if t := w.tables[name]; err == nil && (t == nil || t.table.Problem != "") {
			_, err = w.conn.Exec(ctx, "ALTER PUBLICATION "+pgx.Identifier{w.publication}.Sanitize()+" DROP TABLE ONLY "+
				pgx.Identifier{name.Schema, name.Table}.Sanitize())
		}
		if sqlState(err) != "" { // It is locked, or has just been dropped.
			err = nil
		}
	}
	return err
}

// publishOne adds a table to the publication, unless it is there or the source must leave that as it is.
func (w *whole) publishOne(ctx context.Context, conn *pgx.Conn, p *publication, t *table) error {
	if !p.lacks(t) || !p.allOperations || w.config.keepPublication {
		return p.checkComplete([]*table{t})
	}
	if err := checkWritable(t, serverVersion(conn), p.generated); err != nil {
		return err
	}
	name, viaRoot := pgx.Identifier{p.name}.Sanitize(), false
	err := conn.QueryRow(ctx, "SELECT pubviaroot FROM pg_publication WHERE oid = $1", p.OID).Scan(&viaRoot)
	if err == nil && t.kind == "p" && !viaRoot {
		return p.checkComplete([]*table{t})
	}
	if err == nil {
		_, err = conn.Exec(ctx, "ALTER PUBLICATION "+name+" ADD TABLE "+t.name)
	}
	if err != nil {
		return fmt.Errorf("add it to publication %s: %w", name, err)
	}
	return nil
}
