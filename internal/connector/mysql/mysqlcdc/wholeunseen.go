package mysqlcdc

import (
	"context"
	"time"

	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

// unseen is the Problem of a table that the catalog does not show.
const unseen = "the user cannot see it, and the log has not dropped it: GRANT SELECT on it, or add it to tables.exclude"

// searchInterval is for privileges that are granted without a trace in the log.
const searchInterval = 30 * time.Second

// searchSoon leaves the server a moment, because it logs a statement before that takes effect.
func (w *whole) searchSoon() {
	if time.Until(w.searchAt) > time.Second {
		w.searchAt = time.Now().Add(time.Second)
	}
}

// search looks for tables that have become visible, if that is due.
func (w *whole) search(ctx context.Context) error {
	if time.Now().Before(w.searchAt) {
		return nil
	}
	clear(w.ignored)
	w.server.disconnect() // A session keeps the roles and the global privileges with which it began.
	names, err := w.server.list(ctx, &w.config.Tables[0])
	for _, listed := range names {
		name := w.nameOf(listed)
		if w.tables[name] == nil || w.tables[name].isUnseen {
			w.doubt(name, "")
		}
	}
	w.searchAt = time.Now().Add(searchInterval)
	if err != nil {
		return err
	}
	return w.searchParents(ctx)
}

// searchParents doubts the tables that may have missed a cascade through one that has become visible.
func (w *whole) searchParents(ctx context.Context) error {
	for name, t := range w.tables {
		for _, hidden := range t.hiddenParents {
			switch _, err := w.showTable(ctx, hidden); {
			case err == nil || mysql.Code(err) == noSuchTable:
				w.doubt(name, "the foreign keys of "+hidden.String()+" have become visible")
				w.emit(&dblog.Event{Kind: dblog.Outdated, Name: name})
			case mysql.Code(err) != commandDenied:
				return err
			}
		}
	}
	return nil
}

// notice takes a table that the log names, which may be one that the catalog hides.
func (w *whole) notice(name dblog.Name) {
	if w.tables[name] == nil && !w.ignored[name] {
		w.doubt(name, "")
		w.ignored[name] = w.tables[name] == nil
	}
}
