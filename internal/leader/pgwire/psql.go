package pgwire

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

type catalogQuery struct {
	shape  *regexp.Regexp
	answer func(c *conn, ctx context.Context, captured []string) (*result, error)
}

// shape matches a whole query. In its text, … stands for anything, and § for a string that is captured. ¶ captures
// a list, ¤ the kinds of tables that pgjdbc asks for, and «» enclose what may be missing.
func shape(text string) *regexp.Regexp {
	holes := strings.NewReplacer("…", ".*", "§", "'((?:[^']|'')*)'", "¶", `([\w',]*)`, "«", "(?:", "»", ")?",
		"¤", `((?: OR \( c\.relkind [^$]*? \))*)`)
	return regexp.MustCompile("^" + holes.Replace(regexp.QuoteMeta(text)) + "$")
}

// catalogQueries are those that psql sends to serverVersion.
var catalogQueries = []catalogQuery{
	{shape(`SELECT n.nspname as "Schema", c.relname as "Name", CASE c.relkind … as "Owner" FROM pg_catalog.pg_class c ` +
		`… WHERE c.relkind IN (¶) AND n.nspname <> 'pg_catalog' AND n.nspname !~ '^pg_toast' AND n.nspname <> ` +
		`'information_schema' AND pg_catalog.pg_table_is_visible(c.oid) ORDER BY 1,2`), (*conn).listTables},
	{shape(`SELECT c.oid, n.nspname, c.relname FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON ` +
		`n.oid = c.relnamespace WHERE c.relname OPERATOR(pg_catalog.~) § COLLATE pg_catalog.default AND ` +
		`pg_catalog.pg_table_is_visible(c.oid) ORDER BY 2, 3`), (*conn).findTables},
	{shape(`SELECT c.relchecks, c.relkind, … c.relispartition, '', c.reltablespace, … WHERE c.oid = §`), (*conn).kindOf},
	{shape(`SELECT a.attname, pg_catalog.format_type(a.atttypid, a.atttypmod), … a.attidentity, a.attgenerated FROM ` +
		`pg_catalog.pg_attribute a WHERE a.attrelid = § AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`),
		(*conn).listColumns},
	{shape(`SELECT d.datname as "Name", … "Access privileges" FROM pg_catalog.pg_database d ORDER BY 1`),
		(*conn).listCatalogs},
	// No table has policies, extended statistics, publications, foreign keys or parents.
	{shape(`SELECT pol.polname, … FROM pg_catalog.pg_policy pol WHERE pol.polrelid = § ORDER BY 1`), (*conn).none},
	{shape(`SELECT oid, stxrelid::… FROM pg_catalog.pg_statistic_ext WHERE stxrelid = § ORDER BY …`), (*conn).none},
	{shape(`SELECT pubname … AND pg_catalog.pg_relation_is_publishable(§) ORDER BY 1`), (*conn).none},
	{shape(`SELECT … AND …contype = 'f' AND conparentid = 0 ORDER BY conname`), (*conn).none},
	{shape(`SELECT c.oid::pg_catalog.regclass… FROM pg_catalog.pg_class c, pg_catalog.pg_inherits i …`), (*conn).none},
}

func (*conn) none(context.Context, []string) (*result, error) { return table([]string{"none"}), nil }

func (*conn) listCatalogs(context.Context, []string) (*result, error) {
	return table([]string{"Name", "Owner", "Encoding"}, []any{databaseName, nil, encoding}), nil
}

// tables returns the schema, name and kind of the session's tables and views, and of the topics that they do not hide.
func (c *conn) tables(ctx context.Context) (all [][3]string, _ error) {
	database, err := c.ask(ctx, "SHOW CURRENT DATABASE")
	if err != nil {
		return nil, err
	}
	for _, of := range [][2]string{{"SHOW VIEWS", "view"}, {"SHOW TABLES", "table"}, {"SHOW TOPICS", "table"}} {
		names, err := c.ask(ctx, of[0])
		if err != nil {
			return nil, err
		}
		for _, row := range names {
			if !slices.ContainsFunc(all, func(t [3]string) bool { return t[1] == row[0] }) {
				all = append(all, [3]string{database[0][0].(string), row[0].(string), of[1]})
			}
		}
	}
	slices.SortFunc(all, func(a, b [3]string) int { return strings.Compare(a[1], b[1]) })
	return all, nil
}

var relkinds = map[string]string{"table": "r", "view": "v"}

func (c *conn) listTables(ctx context.Context, kinds []string) (*result, error) {
	all, err := c.tables(ctx)
	var materialized [][]any
	if err == nil && strings.Contains(kinds[0], "m") && !strings.Contains(kinds[0], "r") { // They also count as tables.
		materialized, err = c.ask(ctx, "SHOW MATERIALIZED TABLES")
	}
	var rows [][]any
	for _, t := range all {
		if strings.Contains(kinds[0], relkinds[t[2]]) {
			rows = append(rows, []any{t[0], t[1], t[2], nil})
		}
	}
	for _, t := range materialized {
		rows = append(rows, []any{"default_database", t[0], "materialized table", nil})
	}
	return table([]string{"Schema", "Name", "Type", "Owner"}, rows...), err
}

// findTables numbers the tables that match a pattern. The numbers hold until the next search.
func (c *conn) findTables(ctx context.Context, captured []string) (*result, error) {
	pattern, err := regexp.Compile(strings.ReplaceAll(captured[0], "''", "'"))
	if err != nil {
		return nil, err
	}
	c.found, err = c.tables(ctx)
	var rows [][]any
	for i, t := range c.found {
		if pattern.MatchString(t[1]) {
			rows = append(rows, []any{strconv.Itoa(i), t[0], t[1]})
		}
	}
	return table([]string{"oid", "nspname", "relname"}, rows...), err
}

func (c *conn) tableAt(oid string) ([3]string, error) {
	i, err := strconv.Atoi(oid)
	if err != nil || i < 0 || i >= len(c.found) {
		return [3]string{}, refuse("42P01", "no table has the OID %s", oid)
	}
	return c.found[i], nil
}

func (c *conn) kindOf(_ context.Context, oid []string) (*result, error) {
	t, err := c.tableAt(oid[0])
	row := []any{"0", relkinds[t[2]], "f", "f", "f", "f", "f", "f", "f", "", "0", "", "p", "d", nil}
	return table(make([]string, len(row)), row), err
}

func (c *conn) listColumns(ctx context.Context, oid []string) (*result, error) {
	t, err := c.tableAt(oid[0])
	if err != nil {
		return nil, err
	}
	rows, err := c.columnsIn(ctx, t[1])
	for i, row := range rows {
		rows[i] = []any{row[0], row[1], nil, row[2], nil, "", ""}
	}
	return table([]string{"attname", "format_type", "default", "attnotnull", "attcollation", "attidentity",
		"attgenerated"}, rows...), err
}

// columnsIn returns the name and type of each column of a table, and t if it is NOT NULL, or else f.
func (c *conn) columnsIn(ctx context.Context, name string) ([][]any, error) {
	rows, err := c.ask(ctx, "DESCRIBE `"+strings.ReplaceAll(name, "`", "``")+"`")
	for _, row := range rows {
		row[2] = map[any]string{"FALSE": "t", "TRUE": "f"}[row[2]]
	}
	return rows, err
}
