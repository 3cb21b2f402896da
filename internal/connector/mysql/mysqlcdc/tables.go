package mysqlcdc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/mysql"
)

// table is a table of the server, as one Table reads it. The task reads only its names and its reader.
type table struct {
	tableState
	reader int // an index of Config.Tables

	tableMap []byte      // from which decoder was made
	decoder  *rowDecoder // nil if the rows are of no use
	scan     *scan       // nil until the snapshot has looked at the catalog, and after a statement about the table
	warnings []string
}

// named returns the captured tables of a name.
func (c *capture) named(database, name string) []*table {
	return c.byName[tableName{c.server.fold(database), c.server.fold(name)}]
}

func (c *capture) setTables(tables []*table) {
	c.tables, c.byName, c.tablesChanged = tables, map[tableName][]*table{}, true
	for _, t := range tables {
		name := tableName{c.server.fold(t.Database), c.server.fold(t.Name)}
		c.byName[name] = append(c.byName[name], t)
	}
}

// toolTable has the names of the tables that online schema tools use for a while.
var toolTable = regexp.MustCompile(`^(_.+_(gho|ghc|del|new|old|chkpnt)|lhm[an]_.+)$`)

func (t *Table) matches(name tableName) bool {
	return t.Matches(name.database, name.name) && (name.name == t.Name || !toolTable.MatchString(name.name))
}

func (c *capture) selects(reader *Table, name tableName) bool {
	if reader.Matches != nil {
		return reader.matches(name)
	}
	fold := c.server.fold
	return fold(reader.Database) == fold(name.database) && fold(reader.Name) == fold(name.name)
}

// restoreTables forgets those that the job no longer reads.
func (c *capture) restoreTables(states []tableState) error {
	var tables []*table
	for _, state := range states {
		name := tableName{state.Database, state.Name}
		// The name of a reader only counts where it tells several apart.
		isAlone := len(c.config.Tables) == 1 && !slices.ContainsFunc(states, func(other tableState) bool {
			return other.Reader != state.Reader
		})
		i := slices.IndexFunc(c.config.Tables, func(reader Table) bool {
			return (isAlone || reader.Reader == state.Reader) && c.selects(&reader, name)
		})
		if i >= 0 {
			state.Reader = c.config.Tables[i].Reader
			tables = append(tables, &table{tableState: state, reader: i})
		}
	}
	if len(tables) == 0 && len(states) > 0 {
		return refusal("the state is from another table, %s: %s", &states[0], StartOver)
	}
	c.setTables(tables)
	return nil
}

// findTables checks the tables of the state against the catalog, and adds those that it lacks.
func (c *capture) findTables(ctx context.Context) error {
	for _, t := range c.tables {
		// The log will tell of a table that is gone, and of the columns at each place.
		described, err := c.describe(ctx, t)
		if err == nil {
			if t.After == nil {
				t.Key = keyNames(described)
			}
			if t.Unique == nil {
				t.Unique = uniqueKeysOf(described)
			}
			err = c.adopt(t, layoutOf(described, "").Columns)
		}
		if err != nil && !errors.Is(err, mysql.ErrNoTable) {
			return fmt.Errorf("table %s: %w", t, err)
		}
	}
	for i := range c.config.Tables {
		reader := &c.config.Tables[i]
		names, err := c.server.list(ctx, reader)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := c.addTable(ctx, name); err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(c.tables, func(t *table) bool { return t.reader == i }) {
			return noTable(reader)
		}
	}
	return nil
}

func noTable(reader *Table) error {
	return stream.Refused(fmt.Errorf("table %s.%s: %w: check the names of the table and its database", reader.Database,
		reader.Name, mysql.ErrNoTable))
}

// list returns the names that a reader may select.
func (s *server) list(ctx context.Context, reader *Table) (names []tableName, _ error) {
	if reader.Matches == nil {
		return []tableName{{reader.Database, reader.Name}}, nil
	}
	rows, err := s.rows(ctx, `SELECT table_schema, table_name FROM information_schema.tables WHERE table_type <> 'VIEW'
		AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') ORDER BY 1, 2`)
	for _, row := range rows {
		if name := (tableName{row[0], row[1]}); reader.matches(name) {
			names = append(names, name)
		}
	}
	return names, err
}

// addTable begins to capture a table for each reader that selects it and does not have it, unless it is gone.
func (c *capture) addTable(ctx context.Context, name tableName) error {
	for i := range c.config.Tables {
		reader := &c.config.Tables[i]
		reads := func(t *table) bool { return t.reader == i }
		if !c.selects(reader, name) || slices.ContainsFunc(c.named(name.database, name.name), reads) {
			continue
		}
		t := &table{
			reader: i,
			Reader: reader.Reader, Database: name.database, Name: name.name, Pending: c.config.Start.takesSnapshot(),
		}
		err := c.readLayout(ctx, t)
		if err == nil {
			err = c.adopt(t, t.Columns)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", t, err)
		}
		if t.Columns == nil {
			continue
		}
		c.setTables(append(c.tables, t))
		if t.Pending {
			c.at.Prepared = slices.Clone(c.at.Prepared)
			for i := range c.at.Prepared {
				c.at.Prepared[i].Lacks = append(slices.Clip(c.at.Prepared[i].Lacks), t.String())
			}
		}
	}
	return nil
}

// readLayout takes the layout from the catalog, and notes the place at which the table has it. One that is gone has no
// columns.
func (c *capture) readLayout(ctx context.Context, t *table) error {
	t.layout, t.ReadAt, t.Assumed = layout{}, nil, false
	for {
		described, err := c.describe(ctx, t)
		if errors.Is(err, mysql.ErrNoTable) {
			t.layout = layout{}
			return nil
		}
		if err != nil {
			return err
		}
		collation, err := c.server.value(ctx, "SELECT table_collation FROM information_schema.tables WHERE "+
			"table_schema = "+mysql.QuoteText(t.Database)+" AND table_name = "+mysql.QuoteText(t.Name))
		if err != nil {
			return err
		}
		// The layout is that of a place if it is the same before and after.
		found := layoutOf(described, collation)
		if t.ReadAt != nil && found.equal(t.layout) {
			return nil
		}
		if err := c.checkColumns(t, described, found); err != nil {
			return stream.Refused(err)
		}
		if t.layout, t.Unique = found, uniqueKeysOf(described); t.After == nil {
			t.Key = keyNames(described)
		}
		if c.config.Start.Mode == SnapshotOnly {
			return nil
		}
		end, err := c.server.end(ctx)
		if err != nil {
			return err
		}
		t.ReadAt = &end
	}
}

func (c *capture) checkColumns(t *table, described *mysql.Table, l layout) error {
	read, err := c.config.Tables[t.reader].Columns(described)
	if c.config.Start.Mode == SnapshotOnly {
		return err
	}
	for _, i := range read {
		switch v, column := c.server.variables, l.Columns[i]; {
		case column.lacksLabels() && v["binlog_row_metadata"] != "FULL":
			return fmt.Errorf("column %s: %w: %s", column.Name, errQuestionMark, setFullMetadata)
		case column.Type == "json" && v["binlog_row_value_options"] != "":
			return fmt.Errorf("the server logs only a part of column %s: run SET PERSIST binlog_row_value_options = '', "+
				"and let the applications reconnect", column.Name)
		}
	}
	return err
}

// isAhead reports whether the layout of a table is that of a later place.
func (c *capture) isAhead(t *table) bool {
	if t.ReadAt != nil && c.at.covers(t.ReadAt) {
		t.ReadAt, t.HadRows, t.Assumed, c.tablesChanged = nil, false, false, true
		t.Seen = c.readOf(t, t.Columns)
	}
	return t.ReadAt != nil
}

// describe refuses a table whose changes cannot be captured. The Key of the result may be a unique index.
func (c *capture) describe(ctx context.Context, t *table) (*mysql.Table, error) {
	described, err := c.server.describe(ctx, tableName{t.Database, t.Name})
	switch {
	case err != nil:
		return nil, err
	case described.Engine == "":
		return nil, stream.Refused(errors.New("it is a view, whose changes are not logged: capture its tables"))
	case t.Pending && described.Key == nil:
		return nil, stream.Refused(errors.New("a snapshot needs a primary key, or a unique index of NOT NULL columns: " +
			"add one, such as by ADD id SERIAL INVISIBLE, or begin at the latest offset"))
	case c.config.Start.Mode == SnapshotOnly:
		return described, nil
	}
	if err := cmp.Or(c.checkKey(t, described), c.checkCollations(t, described)); err != nil {
		return nil, err
	}
	for _, column := range described.Columns {
		if strings.Contains(column.Declared, "/* mariadb-5.3 */") {
			return nil, stream.Refused(fmt.Errorf("column %s has the format of MariaDB 5.3, which cannot be read from the "+
				"log: with mysql56_temporal_format = ON, run ALTER TABLE %s FORCE", column.Name, described.Quoted()))
		}
	}
	if filters, err := c.server.checkLogged(ctx, t.Database); err != nil {
		return nil, err
	} else if filters {
		c.warn(t, "with binlog-do-db or binlog-ignore-db, a TRUNCATE or ALTER TABLE is only logged if its session uses "+
			"a database that is logged: run USE before such statements")
	}
	definition, err := c.server.rows(ctx, "SHOW CREATE TABLE "+described.Quoted())
	if err != nil {
		return nil, err
	}
	return described, stream.Refused(c.checkDefinition(t, tokenize(definition[0][1], true)))
}

func (s *server) describe(ctx context.Context, name tableName) (*mysql.Table, error) {
	conn, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	t, err := conn.Describe(ctx, name.database, name.name)
	if err != nil {
		return nil, err
	}
	for _, key := range t.UniqueKeys {
		if t.Key == nil && isWholeKey(t, key) {
			t.Key = key
		}
	}
	return t, nil
}

// isWholeKey reports whether a unique index tells all rows apart.
func isWholeKey(t *mysql.Table, key []int) bool {
	return !slices.ContainsFunc(key, func(i int) bool { return i < 0 || t.Columns[i].Nullable })
}

func keyNames(t *mysql.Table) []string { return columnNames(t, t.Key) }

func columnNames(t *mysql.Table, columns []int) (names []string) {
	for _, i := range columns {
		names = append(names, t.Columns[i].Name)
	}
	return names
}

// checkDefinition takes that of SHOW CREATE TABLE, because MariaDB's catalog hides foreign keys from a mere reader.
func (c *capture) checkDefinition(t *table, ts tokens) error {
	for len(ts) > 0 && !ts[0].is("(") {
		ts.next()
	}
	body := ts.skip()
	if ts.seek("WITH", "SYSTEM", "VERSIONING") {
		return errors.New("it is system-versioned, so the log has its history too: run ALTER TABLE with DROP SYSTEM " +
			"VERSIONING")
	}
	for _, part := range body.split() {
		if rest := part; rest.seek("COMPRESSED") {
			return fmt.Errorf("column %s is COMPRESSED, which cannot be read from the log: remove that", part[0].text)
		}
	}
	if cascades(body, "UPDATE") && !c.server.logsCascades() {
		c.warn(t, "the server does not log the changes of a foreign key with ON UPDATE CASCADE or SET NULL")
	}
	if cascades(body, "DELETE") {
		return c.missCascades(t)
	}
	return nil
}

func (c *capture) missCascades(t *table) error {
	switch {
	case c.server.logsCascades():
	case c.config.Tables[t.reader].AllowsUnlogged:
		c.warn(t, "the server does not log the changes of a foreign key with ON DELETE CASCADE or SET NULL")
	default:
		return fmt.Errorf("it has a foreign key with ON DELETE CASCADE or SET NULL, and this server does not log the "+
			"rows that such a key changes: remove the clause, use MySQL 9.6 or later, or %s", allowUnlogged)
	}
	return nil
}

// warn logs each message about a table once.
func (c *capture) warn(t *table, message string) {
	if !slices.Contains(t.warnings, message) {
		t.warnings = append(t.warnings, message)
		c.log.Warn(message, "table", t.String())
	}
}

// Describe returns the first table that a reader selects.
func Describe(ctx context.Context, settings mysql.Settings, reader Table) (*mysql.Table, error) {
	s := &server{settings: settings}
	defer s.disconnect()
	names, err := s.list(ctx, &reader)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, noTable(&reader)
	}
	return s.describe(ctx, names[0])
}

// keyOrder describes how the server sorts the key of a table.
func keyOrder(t *mysql.Table) string {
	var parts []string
	for _, i := range t.Key {
		c := &t.Columns[i]
		order := cmp.Or(c.Collation, "number")
		if c.Kind != mysql.Integer && c.Collation == "" || c.Kind == mysql.Enum || c.Kind == mysql.Set {
			order = c.Declared
		}
		parts = append(parts, c.Name+" "+order)
	}
	return strings.Join(parts, ", ")
}
