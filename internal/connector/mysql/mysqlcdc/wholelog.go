package mysqlcdc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// whole is the server's side of FollowWhole. It follows no layout through statements: after one that may change a
// table, it asks the catalog, and goes on from the end of the log. Apart from the atomic fields, it belongs to the
// feed's goroutine.
type whole struct {
	*capture
	dblog.Delays
	tables   map[dblog.Name]*followed
	unknown  map[dblog.Name]bool   // those that are yet to be described
	ids      map[uint64]dblog.Name // of the table maps in this transaction
	children map[dblog.Name][]child
	routes   map[dblog.Name][]route // by the table that loses rows; valid as long as children
	removed  map[dblog.Name]bool    // those that the log has dropped or renamed, until they are gone or described
	ignored  map[dblog.Name]bool    // those in the log that are not selected, since the last search
	searchAt time.Time              // see search
	lastRead map[rowChange]int64    // the value of read at the last such change

	// read counts the events that a scan must see, and visible is the count that queries are known to see.
	read, visible atomic.Int64
	wantsVisible  atomic.Bool
}

// followed is a table whose changes are emitted, unless it has no Table.
type followed struct {
	wholeTable
	log           *table
	isUnseen      bool
	hiddenParents []dblog.Name
	// blindSince is the value of whole.read when it began to miss cascades, or beforeRestore.
	blindSince int64
	// formerParents are those that it had then. Their keys may have cascaded before they were dropped.
	formerParents []parent
}

type child struct {
	parent
	name dblog.Name
}

func (w *whole) nameOf(n tableName) dblog.Name {
	return dblog.Name{Schema: w.server.fold(n.database), Table: w.server.fold(n.name)}
}

// emit counts an event within a transaction as one of its changes, so that a rollback takes it back.
func (w *whole) emit(e *dblog.Event) {
	if w.batch = append(w.batch, record{op: changelog.Evict, event: e}); w.tx.open && !w.tx.isXA {
		w.tx.changes++
	}
}

func (w *whole) adopt(t *dblog.Definition) error {
	f := &followed{log: &table{Database: t.Schema, Name: t.Table}}
	f.isUnseen, f.hiddenParents = t.Problem == unseen, t.HiddenParents
	f.blindSince = w.read.Load()
	before := w.tables[t.Name]
	if before != nil && before.missesCascades() {
		f.blindSince, f.formerParents = before.blindSince, before.formerParents
	} else if before != nil {
		f.formerParents = before.Parents
	}
	w.tables[t.Name], w.byName[tableName{t.Schema, t.Table}], w.children = f, []*table{f.log}, nil
	if t.Detail == nil || t.Problem != "" {
		return nil
	}
	if err := json.Unmarshal(t.Detail, &f.wholeTable); err != nil || f.Table == nil {
		return refusal("the restored state is not that of a mirror of MySQL: start without state")
	}
	f.log.layout = layoutOf(f.Table, "")
	return nil
}

// doubt leaves out the changes of a table until it is described again. The table need not exist.
func (w *whole) doubt(name dblog.Name, reason string) {
	if w.config.Tables[0].matches(tableName{name.Schema, name.Table}) {
		_ = w.adopt(&dblog.Definition{Name: name}) // It has nothing to unmarshal.
		w.Cancel(name)
		w.unknown[name] = true
		w.emit(&dblog.Event{Kind: dblog.Stale, Name: name, Reason: reason})
	}
}

// columns finds those of the catalog among those of the log.
func (w *whole) columns(logged *mysql.Table) (indexes []int, _ error) {
	t := w.tables[dblog.Name{Schema: logged.Schema, Table: logged.Name}]
	if t == nil || t.Table == nil {
		return nil, nil
	}
	for _, c := range t.Table.Columns {
		indexes = append(indexes, logged.Index(c.Name))
	}
	if slices.Contains(indexes, -1) || len(indexes) != len(logged.Columns) {
		return nil, fmt.Errorf("%w that the catalog had, or has another", mysql.ErrNoColumn)
	}
	return indexes, nil
}

// step runs between transactions, and at least with each heartbeat.
func (w *whole) step(ctx context.Context) error {
	clear(w.ids)
	if err := w.search(ctx); err != nil {
		return fmt.Errorf("look for tables that have become visible: %w", err)
	}
	if read := w.read.Load(); w.wantsVisible.Swap(false) || len(w.unknown) > 0 {
		if err := w.awaitVisible(ctx); err != nil {
			return err
		}
		w.visible.Store(read)
	}
	var events []*dblog.Event
	for name := range w.unknown {
		t, err := w.describeWhole(ctx, name)
		if err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
		e := &dblog.Event{Kind: dblog.Described, Name: name, Definition: t}
		if t.Problem == unseen && w.removed[name] {
			e.Kind = dblog.Gone
		}
		events = append(events, e)
	}
	clear(w.unknown)
	if mark := w.Asked(); mark != nil {
		events = append(events, mark)
	}
	if events != nil {
		end, err := w.server.end(ctx)
		if err != nil {
			return err
		}
		for _, e := range events {
			w.Add(end.ordinal(), e)
		}
	}
	w.Release(w.reached, func(e *dblog.Event) {
		delete(w.removed, e.Name)
		if e.Kind == dblog.Described {
			w.emit(&dblog.Event{Kind: dblog.Stale, Name: e.Name}) // A rollback may have taken the first back.
			_ = w.adopt(e.Definition)                             // It was just marshaled.
			w.reportMissedCascades(e.Name)
		}
		if e.Kind == dblog.Gone {
			delete(w.tables, e.Name)
			delete(w.byName, tableName{e.Schema, e.Table})
		}
		w.emit(e)
	})
	return nil
}

// takeRowsOrMap reports whether an event is one of those. An XA transaction comes here when it commits.
func (w *whole) takeRowsOrMap(ctx context.Context, e *event) (handled bool, err error) {
	form, hasRows := rowsForms[e.Type]
	if w.tx.isXA || !hasRows && e.Type != replication.TABLE_MAP_EVENT {
		return false, nil
	}
	if !hasRows {
		database := e.Body[9:][:e.Body[8]]
		table := e.Body[11+len(database):][:e.Body[10+len(database)]]
		w.ids[tableID(e.Body)] = w.nameOf(tableName{string(database), string(table)})
		w.notice(w.ids[tableID(e.Body)])
	}
	name, first := w.ids[tableID(e.Body)], len(w.batch)
	t := w.tables[name]
	switch {
	case t == nil || t.Table == nil:
		t = nil
	case hasRows:
		err = w.decodeRows(ctx, t.log.decoder, e, form)
	case !bytes.Equal(t.log.tableMap, e.Body[8:]):
		err = w.plan(ctx, t.log, e.Body)
	}
	if stream.IsPermanent(err) {
		w.doubt(name, err.Error())
		t, err = nil, nil
	}
	if err != nil || !hasRows {
		return true, err
	}
	w.lastRead[rowChange{name, form.op}] = w.read.Add(1)
	w.cascade(name, form.op, t, w.batch[first:])
	if t == nil && w.tables[name] != nil && form.op != changelog.Insert {
		w.emit(dblog.LeftOut(name, form.op))
	}
	return true, w.flushIfDue(ctx)
}

func (w *whole) childrenOf(name dblog.Name) []child {
	if w.children == nil {
		w.children, w.routes = map[dblog.Name][]child{}, map[dblog.Name][]route{}
		for name, t := range w.tables {
			for _, p := range t.Parents {
				w.children[p.Name] = append(w.children[p.Name], child{p, name})
			}
		}
	}
	return w.children[name]
}

// doubtFamily is for a statement that may change the name or the foreign keys of a table.
func (w *whole) doubtFamily(name dblog.Name, reason string) {
	for _, c := range w.childrenOf(name) {
		w.doubt(c.name, "the foreign keys that lead to it may have changed")
	}
	w.doubt(name, reason)
}

// remove is for a statement after which the name of a table no longer stands for its rows.
func (w *whole) remove(name dblog.Name, reason string) {
	w.notice(name)
	w.emit(&dblog.Event{Kind: dblog.Dropped, Name: name})
	w.vacate(name, reason)
}

// vacate is for a statement after which no table has a name. Only then does its absence from the catalog count.
func (w *whole) vacate(name dblog.Name, reason string) {
	w.doubtFamily(name, reason)
	if w.tables[name] != nil {
		w.removed[name] = true
	}
}

// occupy is for a statement that gives a name to a table.
func (w *whole) occupy(name dblog.Name, reason string) {
	w.doubtFamily(name, reason)
	delete(w.removed, name)
}

// driftAll is for changes that may concern any table of some databases, or with nil of all.
func (w *whole) driftAll(databases []string, reason string) {
	w.read.Add(1)
	isWritten := func(name dblog.Name) bool {
		return slices.ContainsFunc(databases, func(db string) bool { return w.server.fold(db) == name.Schema })
	}
	for name, t := range w.tables {
		isReached := slices.ContainsFunc(t.Parents, func(p parent) bool { return isWritten(p.Name) })
		if databases == nil || isWritten(name) || isReached {
			w.emit(&dblog.Event{Kind: dblog.Drifted, Name: name, Reason: reason})
		}
	}
}

// takeDDL finds the tables that a statement may change.
func (w *whole) takeDDL(ctx context.Context, ts tokens, database string) error {
	if w.read.Add(1); ts.accept("SET", "STATEMENT") {
		ts.seek("FOR")
	}
	next := func(ts *tokens) dblog.Name {
		ts.accept("IF", "EXISTS")
		return w.nameOf(ts.table(database))
	}
	switch statement := ts; {
	case ts.acceptAny("INSERT", "UPDATE", "DELETE", "REPLACE", "LOAD", "WITH", "SELECT", "DO", "CALL"):
		w.driftAll(writtenDatabases(statement, database), "a session has logged a statement in place of its rows")
	case ts.acceptAny("GRANT", "FLUSH"), ts.accept("ALTER", "USER"), ts.accept("SET", "DEFAULT", "ROLE"):
		w.searchSoon()
	case ts.accept("TRUNCATE"):
		ts.accept("TABLE")
		w.emit(&dblog.Event{Kind: dblog.Truncated, Name: next(&ts)})
	case ts.accept("ALTER"):
		ts.accept("ONLINE")
		if ignores := ts.accept("IGNORE"); ts.accept("TABLE") {
			name := next(&ts)
			return w.alterWhole(ctx, name, ts, database, ignores)
		}
	case ts.accept("DROP", "INDEX") || ts.accept("CREATE", "UNIQUE", "INDEX"):
		if ts.seek("ON") {
			return w.alterWhole(ctx, next(&ts), nil, database, false)
		}
	case ts.accept("RENAME", "TABLE"), ts.accept("RENAME", "TABLES"),
		ts.accept("DROP", "TABLE"), ts.accept("DROP", "TABLES"):
		for _, part := range ts.split() {
			from, to := next(&part), dblog.Name{}
			if part.seek("TO") {
				to = next(&part)
			}
			w.rename(from, to)
		}
	case ts.accept("DROP", "DATABASE"), ts.accept("DROP", "SCHEMA"), ts.accept("CREATE", "OR", "REPLACE", "DATABASE"):
		dropped := next(&ts).Table
		for name := range w.tables {
			if name.Schema == dropped {
				w.remove(name, "its database was dropped")
			}
		}
	case ts.accept("CREATE", "OR", "REPLACE", "TABLE"):
		w.remove(next(&ts), "it was replaced")
	case ts.accept("CREATE", "TABLE"):
		optional := ts.accept("IF", "NOT", "EXISTS")
		name := next(&ts)
		if !optional || w.tables[name] == nil || w.removed[name] {
			w.occupy(name, "")
		}
	}
	return nil
}

// rename takes no new name for a table that is dropped. An online schema tool swaps a table for a copy of its rows.
func (w *whole) rename(from, to dblog.Name) {
	if toolTable.MatchString(to.Table) {
		w.vacate(from, "an online schema tool has swapped it")
	} else {
		w.remove(from, "it was renamed or dropped")
	}
	if to.Table != "" {
		w.occupy(to, "another table has taken its name")
	}
}

// prune reports the tables from which an alteration takes rows without logging them.
func (w *whole) prune(name dblog.Name, a *alteration) {
	clause, _, _ := strings.Cut(a.unlogged, ",")
	switch clause {
	case "":
		return
	case "CONVERT TABLE":
		w.remove(w.nameOf(*a.exchanged), "it has become a partition")
		return
	}
	w.emit(&dblog.Event{Kind: dblog.Pruned, Name: name, Reason: clause})
	if a.exchanged != nil {
		w.emit(&dblog.Event{Kind: dblog.Pruned, Name: w.nameOf(*a.exchanged), Reason: clause})
		w.doubt(w.nameOf(*a.exchanged), "it was exchanged with a partition")
	}
}

// alterWhole lets a table go on if it keeps its rows, its columns and its keys, and at most gains empty columns.
func (w *whole) alterWhole(ctx context.Context, name dblog.Name, clauses tokens, database string, ignores bool) error {
	const reason = "it was altered"
	a, t := parseAlteration(clauses, database), w.tables[name]
	w.prune(name, &a)
	renamesParent := func(e columnEdit) bool {
		return e.old != e.name && slices.ContainsFunc(w.childrenOf(name), func(c child) bool { return c.refersTo(e.old) })
	}
	switch {
	case a.unlogged == "DROP PARTITION" || a.unlogged == "TRUNCATE PARTITION": // These allow no other clause.
		return nil
	case a.newName != nil && w.nameOf(*a.newName) != name:
		w.rename(name, w.nameOf(*a.newName))
		return nil
	case a.cascades || cascades(clauses, "UPDATE") || namesVersioning(clauses) ||
		slices.ContainsFunc(a.edits, renamesParent):
		w.doubtFamily(name, reason)
		return nil
	}
	hasValues := func(e columnEdit) bool {
		return e.old != "" || slices.ContainsFunc(e.definition, func(t token) bool {
			return slices.ContainsFunc([]string{"NOT", "DEFAULT", "AS", "AUTO_INCREMENT", "SERIAL", "KEY", "TIMESTAMP"}, t.is)
		})
	}
	if t == nil || t.Table == nil || ignores || a.unknown || a.converts || a.unlogged != "" ||
		slices.ContainsFunc(a.edits, hasValues) {
		w.doubt(name, reason)
		return nil
	}
	// The catalog may lack the statement for a moment, or have later ones too. It then differs from what is expected.
	described, err := w.describeWhole(ctx, name)
	if err != nil {
		return err
	}
	var now wholeTable
	if described.Problem != "" || !slices.Equal(described.HiddenParents, t.hiddenParents) {
		w.doubt(name, reason)
		return nil
	}
	if err := json.Unmarshal(described.Detail, &now); err != nil {
		return fmt.Errorf("read the description of table %s: %w", name, err)
	}
	after, ok := a.apply(t.log.layout)
	isNew := func(c mysql.Column) bool { return t.Table.Index(c.Name) < 0 }
	kept := slices.DeleteFunc(slices.Clone(now.Table.Columns), isNew)
	isNamed := func(c column, in mysql.Column) bool { return c.Name == in.Name }
	if !ok || !slices.EqualFunc(after.Columns, now.Table.Columns, isNamed) || !slices.Equal(kept, t.Table.Columns) ||
		!slices.Equal(described.Key, keyNames(t.Table)) || !reflect.DeepEqual(now.Parents, t.Parents) {
		w.doubt(name, reason)
		return nil
	}
	w.emit(&dblog.Event{Kind: dblog.Described, Name: name, Definition: described})
	return w.adopt(described)
}
