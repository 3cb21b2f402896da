package mysqlcdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/connector/shared/dbschema"
)

// A source remembers the columns that it reads as they are at its position, and compares them with what each ALTER
// TABLE, table map and swap makes of them. The catalog may be ahead of the position, so it can stop the job, but is
// remembered only once the position has come as far.

// tableCopy is what the statements of an online schema tool have made of its copy of a table.
type tableCopy struct {
	Name        string   `json:"name"`
	Columns     []column `json:"columns"` // see tableState.Seen
	Dropped     []string `json:"dropped,omitempty"`
	Constrained bool     `json:"constrained,omitempty"`
}

// is may be called on nil.
func (c *tableCopy) is(name tableName) bool { return c != nil && c.Name == name.name }

// of returns what has become of some columns. The copy does not know those that an upgrade has added to the job.
func (c *tableCopy) of(columns []column) (now []column) {
	for _, column := range columns {
		if i := indexOf(c.Columns, column.Name); i >= 0 {
			column = c.Columns[i]
		}
		if !slices.Contains(c.Dropped, strings.ToLower(column.Name)) {
			now = append(now, column)
		}
	}
	return now
}

// uniqueKey has the collation of each column by its name in lower case.
type uniqueKey map[string]string

func uniqueKeysOf(t *mysql.Table) (keys []uniqueKey) {
	for _, parts := range t.UniqueKeys {
		key := uniqueKey{}
		for _, i := range parts {
			if i < 0 {
				key[""] = "an expression"
			} else {
				key[strings.ToLower(t.Columns[i].Name)] = t.Columns[i].Collation
			}
		}
		keys = append(keys, key)
	}
	return keys
}

// readers returns how the job reads each column of a layout, by the column's index. It is empty if one is missing.
func (c *capture) readers(t *table, columns []column) map[int]dbschema.Reader {
	config, all := &c.config.Tables[t.reader], map[int]dbschema.Reader{}
	read, _ := config.Columns(t.namesOf(columns))
	for at, i := range read {
		if all[i] = (dbschema.Reader{}); at < len(config.Readers) {
			all[i] = config.Readers[at]
		}
	}
	return all
}

// readOf returns the columns of a layout that the job reads.
func (c *capture) readOf(t *table, columns []column) (read []column) {
	readers := c.readers(t, columns)
	for i, column := range columns {
		if _, ok := readers[i]; ok {
			read = append(read, column)
		}
	}
	return read
}

// judge fails if the job must stop because some columns have become others. A column of was may have only its name.
func (c *capture) judge(t *table, was, now []column, how dbschema.Evidence) error {
	readers := c.readers(t, was)
	for i, old := range was {
		next, r, how := columnNamed(now, old.Name), readers[i], how
		r.AllowsUnlogged = c.config.Tables[t.reader].AllowsUnlogged || !c.hasEmitted(t)
		switch {
		case next.Name != "" && next.Declared == "": // Neither the log nor the state has told its type.
			continue
		case next.Computed:
			how = dbschema.Rewritten
		case strings.HasPrefix(next.Declared, "timestamp"): // Even a strict server gives it the time for a NULL.
			how = dbschema.Converted
		}
		if slices.Contains(t.Key, old.Name) { // It is NOT NULL without saying so.
			next.NotNull = false
		}
		v := dbschema.Compare(old.schema(c.server.mariaDB), next.schema(c.server.mariaDB), how, r)
		if err := v.Err(old.Name, StartOver, allowUnlogged); err != nil {
			return stream.Permanent(err)
		}
		if v.Reason != "" && (c.hasEmitted(t) || v.Outcome == dbschema.Harmless) {
			c.warn(t, "column "+old.Name+" "+v.Reason)
		}
	}
	return nil
}

// hasEmitted also counts the rows that a failed attempt may have left in a sink.
func (c *capture) hasEmitted(t *table) bool { return t.hasBegun() || c.evicts }

// mayHaveRows is false while the position has yet to reach the place at which the job has found the table, unless the
// job has read rows on the way.
func (t *tableState) mayHaveRows() bool {
	return t.ReadAt == nil || t.HadRows || slices.ContainsFunc(t.Seen, func(c column) bool { return c.Declared != "" })
}

// advance judges the columns that a table has from the position on, and remembers them.
func (c *capture) advance(t *table, now []column, how dbschema.Evidence) error {
	if !t.mayHaveRows() {
		return nil
	}
	if err := c.judge(t, t.Seen, now, how); err != nil {
		return err
	}
	seen := slices.Clone(t.Seen)
	for i := range seen {
		seen[i] = columnNamed(now, seen[i].Name)
		seen[i].Computed = false
	}
	if !slices.EqualFunc(seen, t.Seen, column.equal) {
		t.Seen, c.tablesChanged = seen, true
	}
	return nil
}

// adopt begins to remember the columns that the job did not read before, or for which its state has no types. One whose
// start lies before the layout learns them from the log.
func (c *capture) adopt(t *table, layout []column) error {
	var seen []column
	for _, now := range c.readOf(t, layout) {
		was := columnNamed(t.Seen, now.Name)
		if was.Declared == "" {
			if was = now; t.ReadAt != nil {
				was = column{Name: now.Name}
			}
		}
		seen = append(seen, was)
	}
	if seen == nil { // The log will tell of the column that is missing.
		return nil
	}
	unseen := slices.Clone(seen)
	for i := range unseen {
		unseen[i] = column{Name: seen[i].Name}
	}
	t.Seen = seen
	return c.judge(t, unseen, layout, dbschema.Converted)
}

// followMap compares the columns of a table map, which also shows an ALTER TABLE that was not logged.
func (c *capture) followMap(t *table) error {
	now := slices.Clone(t.Seen)
	for _, logged := range t.decoder.columns {
		i := indexOf(now, logged.Name)
		if declared := loggedType(&logged); i >= 0 && declared != "" {
			now[i].Numbered = now[i].Numbered || now[i].Declared == "" && columnNamed(t.Columns, logged.Name).Numbered
			now[i].Declared, now[i].Unsigned = declared, logged.Unsigned
		}
	}
	return c.advance(t, now, dbschema.Converted)
}

// originals returns the captured tables of which a name is that of an online schema tool's copy.
func (c *capture) originals(name tableName) (all []*table) {
	parts := onlineCopy.FindStringSubmatch(name.name)
	for i := 0; parts != nil && i < len(name.name); i++ { // The name of the table may begin with underscores too.
		all = append(all, c.named(name.database, strings.Repeat("_", i)+parts[1]+parts[2])...)
	}
	return all
}

// alterCopy notes what an ALTER TABLE does to a copy. The catalog would not show a column that was replaced.
func (c *capture) alterCopy(name tableName, a *alteration) {
	for _, t := range c.originals(name) {
		if !t.Copy.is(name) {
			continue
		}
		c.isAhead(t)
		now := *t.Copy
		now.Columns, now.Constrained = a.redefine(now.of(t.Seen), t.Charset), now.Constrained || a.constrains
		for _, e := range a.edits {
			if e.old != "" && !strings.EqualFold(e.old, e.name) {
				now.Dropped = append(slices.Clip(now.Dropped), strings.ToLower(e.old))
			}
		}
		t.Copy, c.tablesChanged = &now, true
	}
}

// swap follows the replacement of a table by its copy. The tools fill that with INSERT IGNORE, which cuts the values
// that do not fit, and leaves out the rows that violate a constraint.
func (c *capture) swap(ctx context.Context, t *table, from tableName) (err error) {
	c.isAhead(t)
	const omits = ", which may have left out rows"
	before, cause := t.tableState, "that the job has not seen created, so a column may have been replaced"
	if t.Copy = nil; before.Copy.is(from) {
		if cause, err = "", c.advance(t, before.Copy.of(t.Seen), dbschema.Converted); before.Copy.Constrained {
			cause = "with a new constraint" + omits
		}
	}
	if err == nil {
		err = c.alterColumns(ctx, t, &alteration{unknown: true})
	}
	if err == nil {
		err = c.judgeInputs(t, before.Columns, t.Columns, dbschema.Converted)
	}
	if err != nil {
		return fmt.Errorf("table %s was swapped for a copy: %w", t, err)
	}
	for _, key := range t.Unique {
		if !slices.ContainsFunc(before.Unique, func(old uniqueKey) bool { return c.implies(old, key, &before, t) }) {
			cause = "with a new or changed unique key (" + strings.Join(slices.Sorted(maps.Keys(key)), ", ") + ")" + omits
		}
	}
	if cause == "" || !before.mayHaveRows() || !c.hasEmitted(t) {
		return nil
	}
	return c.refuseUnlogged(t, "it was swapped for a copy "+cause)
}

// lookAhead reads the log up to the place of a layout from the catalog, and emits nothing. It so fails before any row
// is decoded with the columns of a later ALTER TABLE.
func (c *capture) lookAhead(ctx context.Context, t *table) error {
	if c.server.variables["binlog_row_metadata"] == "FULL" || !c.hasEmitted(t) {
		return nil
	}
	reader := c.config.Tables[t.reader]
	reader.Matches, reader.Database, reader.Name = nil, t.Database, t.Name
	config := &Config{Settings: c.config.Settings, Tables: []Table{reader}, Start: Start{Mode: Latest}}
	scout := newCapture(ctx, config, slog.New(slog.DiscardHandler))
	defer scout.close()
	if _, err := scout.server.session(ctx); err != nil {
		return err
	}
	scout.at = position{place: c.at.place, Prepared: slices.Clone(c.at.Prepared)}
	scout.setTables([]*table{{
		Database: t.Database, Name: t.Name, layout: t.layout, ReadAt: t.ReadAt,
	}})
	if err := scout.openLog(ctx); err != nil {
		return err
	}
	return scout.follow(ctx, t.ReadAt.ordinal())
}

// implies reports whether rows that differed in an old key still differ in a new one.
func (c *capture) implies(old, key uniqueKey, before *tableState, t *table) bool {
	for name, collation := range old {
		was, now := columnNamed(before.Columns, name).schema(c.server.mariaDB), columnNamed(t.Columns, name)
		was.NotNull = was.NotNull || slices.Contains(before.Key, now.Name)
		v := dbschema.Compare(was, now.schema(c.server.mariaDB), dbschema.Converted, dbschema.Reader{})
		if kept, ok := key[name]; !ok || kept != collation || v.Outcome == dbschema.Wrong {
			return false
		}
	}
	return true
}

// readKeys follows a statement that may have changed the unique keys, but that cannot have removed rows.
func (c *capture) readKeys(ctx context.Context, t *table) error {
	described, err := c.server.describe(ctx, tableName{t.Database, t.Name})
	if errors.Is(err, mysql.ErrNoTable) {
		return nil
	}
	if err != nil {
		return err
	}
	t.Unique = uniqueKeysOf(described)
	return cmp.Or(c.checkKey(t, described), c.checkCollations(t, described))
}

// checkCollations takes them from the catalog alone, because it does not matter to which rows they have applied.
func (c *capture) checkCollations(t *table, described *mysql.Table) error {
	var exact []string
	readers := c.readers(t, layoutOf(described, "").Columns)
	for i, column := range described.Columns {
		r, name := readers[i], strings.ToLower(column.Name)
		r.AllowsUnlogged = c.config.Tables[t.reader].AllowsUnlogged
		switch {
		case !r.Compares || column.Collation == "":
		case strings.HasSuffix(column.Collation, "_bin") || strings.HasSuffix(column.Collation, "_cs"):
			exact = append(exact, name)
		case slices.Contains(t.Exact, name):
			if err := r.CheckCollation(column.Name, column.Collation, StartOver, allowUnlogged); err != nil {
				return stream.Permanent(err)
			}
		}
	}
	t.Exact, c.tablesChanged = exact, c.tablesChanged || !slices.Equal(exact, t.Exact)
	return nil
}

// checkKey fails if the job reads all columns of its key, and the catalog lets rows share them.
func (c *capture) checkKey(t *table, described *mysql.Table) error {
	var key []string
	for _, name := range t.Key {
		i := described.Index(name)
		if i < 0 || indexOf(t.Seen, name) < 0 {
			return nil
		}
		key = append(key, described.Columns[i].Name)
	}
	if key == nil || !c.hasEmitted(t) || c.config.Tables[t.reader].AllowsUnlogged {
		return nil
	}
	var unique [][]string
	for _, parts := range described.UniqueKeys {
		if isWholeKey(described, parts) {
			unique = append(unique, columnNames(described, parts))
		}
	}
	return stream.Permanent(dbschema.CheckKey(key, unique, StartOver, allowUnlogged))
}

// judgeInputs fails if the job reads a generated column, and an alteration may change the values of any other column.
// The server then computes it again.
func (c *capture) judgeInputs(t *table, before, after []column, how dbschema.Evidence) error {
	i := slices.IndexFunc(t.Seen, func(c column) bool { return c.Generated })
	if i < 0 || !c.hasEmitted(t) {
		return nil
	}
	for _, was := range before {
		now := columnNamed(after, was.Name)
		v := dbschema.Compare(was.schema(c.server.mariaDB), now.schema(c.server.mariaDB), how, dbschema.Reader{})
		if v.Outcome == dbschema.Wrong || now.Computed {
			return c.refuseUnlogged(t, "column "+t.Seen[i].Name+" may be generated from "+was.Name+", which was redefined")
		}
	}
	return nil
}
