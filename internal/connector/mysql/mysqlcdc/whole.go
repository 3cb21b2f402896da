package mysqlcdc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dbbuffer"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// wholeTable is the Detail of a dblog.Definition.
type wholeTable struct {
	Table   *mysql.Table `json:"table"`
	Parents []parent     `json:"parents,omitempty"`
}

// parent is a table whose changes foreign keys pass on, directly or through others, without a trace in the log.
type parent struct {
	dblog.Name
	Columns  []string `json:"columns"`
	OnDelete bool     `json:"onDelete,omitempty"`
	OnUpdate bool     `json:"onUpdate,omitempty"`
	// The state of release 0.6.0 lacks the rest. Deletes is false for ON DELETE SET NULL.
	Child        dblog.Name `json:"child,omitzero"`
	ChildColumns []string   `json:"childColumns,omitempty"`
	Deletes      bool       `json:"deletes,omitempty"`
	// MariaDB logs a deletion from a system-versioned table as an update.
	IsVersioned bool `json:"isVersioned,omitempty"`
}

// ColumnsIn returns those of a table that a feed has described.
func ColumnsIn(t *dblog.Definition) ([]mysql.Column, error) {
	var detail wholeTable
	if err := json.Unmarshal(t.Detail, &detail); err != nil || detail.Table == nil {
		return nil, cmp.Or(err, errors.New("it has no columns"))
	}
	return detail.Table.Columns, nil
}

// wholeFeed is the task's side of FollowWhole.
type wholeFeed struct {
	*reader
	*whole
	event dblog.Event
}

func newWhole(ctx context.Context, config Config, log *slog.Logger, selects func(dblog.Name) bool) *whole {
	w := &whole{
		tables: map[dblog.Name]*followed{}, unknown: map[dblog.Name]bool{}, ids: map[uint64]dblog.Name{},
		removed: map[dblog.Name]bool{}, ignored: map[dblog.Name]bool{}, searchAt: time.Now().Add(searchInterval),
		lastRead: map[rowChange]int64{},
	}
	config.Start, config.Tables = Start{Mode: Latest}, []Table{{
		Matches: func(database, name string) bool {
			return !slices.Contains([]string{"mysql", "sys"}, database) && selects(dblog.Name{Schema: database, Table: name})
		},
		Columns: w.columns, AllowsUnlogged: true,
	}}
	w.capture = newCapture(ctx, &config, log)
	w.whole, w.byName = w, map[tableName][]*table{}
	return w
}

// ListWhole describes the tables that FollowWhole would follow.
func ListWhole(ctx context.Context, config Config, selects func(dblog.Name) bool) (all []*dblog.Definition, _ error) {
	w := newWhole(ctx, config, slog.New(slog.DiscardHandler), selects)
	defer w.close()
	names, err := w.server.list(ctx, &w.config.Tables[0])
	if err == nil {
		err = w.server.checkLog(ctx)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		var t *dblog.Definition
		if t, err = w.describeWhole(ctx, w.nameOf(names[i])); t != nil {
			all = append(all, t)
		}
	}
	return all, err
}

// FollowWhole follows the selected tables of a server through one connection. The config has no tables.
func FollowWhole(rt *stream.RuntimeContext, config Config, start dblog.Start) (dblog.Feed, error) {
	r := &reader{done: make(chan struct{})}
	if start.Position != nil {
		var err error
		if r.at, err = parsePosition(start.Position); err != nil {
			return nil, err
		}
	}
	ctx, stop := context.WithCancel(rt.Context())
	r.stop, r.batches = stop, dbbuffer.NewQueue[record](ctx, "changes read from MySQL", func() { rt.Run(func() {}) })
	w := newWhole(ctx, config, rt.Log(), start.Selects)
	w.out = r.batches
	go func(restored *position) { // ends with Close
		defer close(r.done)
		defer r.batches.End()
		defer w.close()
		r.err = fmt.Errorf("MySQL: %w", dblog.ForMirror(w.run(ctx, restored, start.Tables)))
	}(r.at)
	return &wholeFeed{reader: r, whole: w}, nil
}

func (w *whole) run(ctx context.Context, restored *position, tables []*dblog.Definition) (err error) {
	names, err := w.server.list(ctx, &w.config.Tables[0])
	if err == nil {
		err = w.server.checkLog(ctx)
	}
	if err == nil && restored != nil {
		w.at = *restored
		err = w.server.resume(ctx, &w.at)
	} else if err == nil {
		if restored, err = w.server.start(ctx, w.config.Start); err == nil {
			w.at = *restored
			names, err = w.server.list(ctx, &w.config.Tables[0]) // The log has the tables that come after this.
		}
	}
	for i := 0; i < len(tables) && err == nil; i++ {
		err = w.adopt(tables[i])
		w.tables[tables[i].Name].blindSince = beforeRestore
		if tables[i].Detail == nil || tables[i].Problem != "" {
			w.doubt(tables[i].Name, "")
			w.removed[tables[i].Name] = tables[i].Removed
		}
	}
	if err != nil {
		return err
	}
	for _, xa := range w.at.Prepared {
		w.heldBytes += xa.size()
	}
	for _, name := range names {
		if w.tables[w.nameOf(name)] == nil {
			w.doubt(w.nameOf(name), "")
		}
	}
	w.mark()
	for err = w.openLog(ctx); err == nil; {
		err = w.atPosition(w.next(ctx))
	}
	return err
}

func (w *whole) next(ctx context.Context) (err error) {
	defer func() {
		if fault := recover(); fault != nil { // as in follow
			err = refusal("an event is not understood (%v): %s", fault, startOver)
		}
	}()
	if !w.tx.begun {
		if err := w.step(ctx); err != nil {
			return err
		}
	}
	if err := w.flushIfDue(ctx); err != nil {
		return err
	}
	e, err := w.dump.next()
	if err != nil {
		return err
	}
	return w.take(ctx, &e)
}

func (f *wholeFeed) Read(wait bool, each func(*dblog.Event)) (bool, error) {
	batch, open := f.batches.Take(wait)
	if !open {
		return false, f.err
	}
	for i := range batch {
		switch r := &batch[i]; {
		case r.event != nil:
			f.event = *r.event
		case r.op == 0:
			f.at, f.event = r.at, dblog.Event{}
		default:
			f.event = dblog.Event{
				Kind: dblog.Changed, Schema: r.shape.table.Database, Table: r.shape.table.Name,
				Op: r.op, Values: r.values, Before: r.before, Committed: r.time,
			}
		}
		each(&f.event)
	}
	return batch != nil, nil
}

func (f *wholeFeed) Position() (json.RawMessage, error) {
	if f.at == nil {
		return nil, nil
	}
	return json.Marshal(f.at)
}

// Confirm does nothing, because the server keeps its log for a fixed time.
func (*wholeFeed) Confirm(json.RawMessage) {}

// Scan reads in chunks, so that no query keeps a migration waiting for long.
func (f *wholeFeed) Scan(ctx context.Context, t *dblog.Definition, keys [][][]byte, each func([][]byte) error) error {
	var detail wholeTable
	if err := json.Unmarshal(t.Detail, &detail); err != nil {
		return err
	}
	for read := f.read.Load(); f.visible.Load() < read; {
		f.wantsVisible.Store(true)
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	conn, err := mysql.Connect(ctx, f.capture.config.Settings)
	if err != nil {
		return err
	}
	defer conn.Close()
	var values, order []string
	d := detail.Table
	for i := range d.Columns {
		values = append(values, d.Columns[i].Selected())
	}
	if keys != nil {
		return lookUp(ctx, conn, d, values, keys, each)
	}
	for _, i := range d.Key {
		values, order = append(values, d.Columns[i].Ordered()), append(order, d.Columns[i].Quoted())
	}
	var after [][]byte
	limit := cmp.Or(f.capture.config.ChunkRows, defaultChunkRows)
	for n := limit; n == limit && err == nil; {
		n = 0
		err = conn.Query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d", strings.Join(values, ", "),
			d.Quoted(), d.Range(after, nil), strings.Join(order, ", "), limit), func(row [][]byte) error {
			if n++; n == limit {
				after = cloneValues(row[len(d.Columns):])
			}
			return each(row[:len(d.Columns)])
		})
	}
	return err
}

// lookUp selects some values of the rows with some keys.
func lookUp(
	ctx context.Context, conn *mysql.Conn, t *mysql.Table, values []string, keys [][][]byte, each func([][]byte) error,
) error {
	const keysPerQuery = 256
	query := "SELECT " + strings.Join(values, ", ") + " FROM " + t.Quoted() + " WHERE "
	for some := range slices.Chunk(keys, keysPerQuery) {
		if err := conn.Query(ctx, query+hasKeyIn(t, some), each); err != nil {
			return err
		}
	}
	return nil
}

// describeWhole gives the Problem unseen to a table that is gone, because that looks like one that is hidden.
func (w *whole) describeWhole(ctx context.Context, name dblog.Name) (*dblog.Definition, error) {
	t, detail := &dblog.Definition{Name: name, WholeRows: true}, wholeTable{}
	probe := &table{Database: name.Schema, Name: name.Table}
	log := w.log
	w.log = slog.New(slog.DiscardHandler) // Its warnings are about cascades, which are followed here.
	described, err := w.describe(ctx, probe)
	if w.log = log; err == nil {
		err = stream.Refused(w.checkLabels(described))
	}
	var facts [][]string
	if err == nil {
		detail.Table, t.Key = described, keyNames(described)
		facts, err = w.server.rows(ctx, "SELECT table_rows FROM information_schema.tables WHERE table_schema = "+
			mysql.QuoteText(name.Schema)+" AND table_name = "+mysql.QuoteText(name.Table))
	}
	if err == nil && len(facts) > 0 {
		t.Rows, _ = strconv.ParseInt(facts[0][0], 10, 64) // It is only an estimate.
		detail.Parents, t.HiddenParents, err = w.ancestorsOf(ctx, name)
		t.HasCascades = slices.ContainsFunc(detail.Parents, func(p parent) bool { return p.OnDelete })
	}
	switch {
	case errors.Is(err, mysql.ErrNoTable) || mysql.Code(err) == noSuchTable || mysql.Code(err) == commandDenied:
		t.Problem = unseen
	case err == nil && t.Key == nil:
		t.Problem = "it has no primary key: add one, or a unique index of NOT NULL columns"
	case stream.IsRefused(err) || stream.IsPermanent(err):
		t.Problem = err.Error()
	case err != nil:
		return nil, err
	}
	t.Detail, err = json.Marshal(detail)
	return t, err
}

func (w *whole) checkLabels(t *mysql.Table) error {
	all := Config{Tables: []Table{{Columns: func(*mysql.Table) (indexes []int, _ error) {
		for i := range t.Columns {
			indexes = append(indexes, i)
		}
		return indexes, nil
	}}}}
	return (&capture{config: &all, server: w.server}).checkColumns(new(table), t, layoutOf(t, ""))
}

const commandDenied, noSuchTable = 1142, 1146

// ancestorsOf also goes through the tables that are not followed.
func (w *whole) ancestorsOf(ctx context.Context, name dblog.Name) (all []parent, hidden []dblog.Name, _ error) {
	versioned := map[dblog.Name]bool{}
	for i, names := 0, []dblog.Name{name}; i < len(names); i++ {
		facts, err := w.showTable(ctx, names[i])
		switch {
		case i > 0 && mysql.Code(err) == commandDenied:
			hidden = append(hidden, names[i])
			continue
		case i > 0 && mysql.Code(err) == noSuchTable:
			continue
		case err != nil:
			return nil, nil, err
		}
		definition := tokenize(facts[0][1], true)
		versioned[names[i]] = namesVersioning(definition)
		for _, p := range w.parentsIn(definition, names[i]) {
			all = append(all, p)
			if !slices.Contains(names, p.Name) {
				names = append(names, p.Name)
			}
		}
	}
	for i := range all {
		all[i].IsVersioned = versioned[all[i].Name]
	}
	return all, hidden, nil
}

func namesVersioning(ts tokens) bool { return ts.seek("SYSTEM", "VERSIONING") }

func (w *whole) showTable(ctx context.Context, name dblog.Name) ([][]string, error) {
	return w.server.rows(ctx, "SHOW CREATE TABLE "+mysql.QuoteName(name.Schema)+"."+mysql.QuoteName(name.Table))
}

// parentsIn reads SHOW CREATE TABLE, because MariaDB's catalog hides foreign keys from a mere reader.
func (w *whole) parentsIn(ts tokens, child dblog.Name) (all []parent) {
	for len(ts) > 0 && !ts[0].is("(") {
		ts.next()
	}
	for _, part := range ts.skip().split() {
		p := parent{Child: child, OnDelete: cascades(part, "DELETE"), OnUpdate: cascades(part, "UPDATE")}
		if w.server.logsCascades() || !p.OnDelete && !p.OnUpdate || !part.seek("FOREIGN", "KEY") {
			continue
		}
		p.ChildColumns = namesIn(part.skip())
		part.seek("REFERENCES")
		p.Name = w.nameOf(part.table(child.Schema))
		p.Columns = namesIn(part.skip())
		p.Deletes = part.seek("ON", "DELETE", "CASCADE")
		all = append(all, p)
	}
	return all
}

func namesIn(list tokens) (names []string) {
	for _, item := range list.split() {
		names = append(names, item.next())
	}
	return names
}
