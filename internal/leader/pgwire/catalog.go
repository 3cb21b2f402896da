package pgwire

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

var (
	shows       = regexp.MustCompile(`(?i)^SHOW (\w+)$`)
	usesCatalog = regexp.MustCompile(`(?i)\b(FROM|JOIN) (pg_catalog\.|information_schema\.)`)
)

const listsSchemas = `select n.nspname as "name", pg_catalog.pg_get_userbyid(n.nspowner) as "owner" from ` +
	`pg_catalog.pg_namespace n where n.nspname !~ '^pg_' and n.nspname <> 'information_schema' order by 1`

// answer returns the result of a query about the server, which needs no job, or nil for another statement.
func (c *conn) answer(ctx context.Context, s *portal) (*result, error) {
	switch strings.ToLower(s.plain) {
	case "select 1":
		r := table([]string{"EXPR$0"}, []any{1})
		r.columns[0].Type.Type = "INTEGER"
		return r, nil
	case "select version()", "select pg_catalog.version()":
		return table([]string{"version"}, []any{"PostgreSQL " + serverVersion + " (flink-go)"}), nil
	case "select current_catalog":
		return table([]string{"current_catalog"}, []any{databaseName}), nil
	case "show transaction isolation level":
		return table([]string{"transaction_isolation"}, []any{isolation}), nil
	case "show time zone":
		return table([]string{timeZone}, []any{c.settings[timeZone]}), nil
	case "show transaction_read_only":
		return table([]string{"transaction_read_only"}, []any{onOrOff(c.isReadOnly())}), nil
	case "select current_schema()":
		rows, err := c.ask(ctx, "SHOW CURRENT DATABASE")
		return table([]string{"current_schema"}, rows...), err
	case listsSchemas:
		rows, err := c.ask(ctx, "SHOW DATABASES")
		for i := range rows {
			rows[i] = append(rows[i], nil)
		}
		return table([]string{"Name", "Owner"}, rows...), err
	}
	if m := shows.FindStringSubmatch(s.plain); m != nil {
		if known := findSetting(m[1]); known != nil {
			return table([]string{known.name}, []any{c.settings[known.name]}), nil
		}
	}
	if !usesCatalog.MatchString(s.plain) {
		return nil, nil
	}
	for _, q := range slices.Concat(catalogQueries, jdbcQueries) {
		if m := q.shape.FindStringSubmatch(withValues(s)); m != nil {
			return q.answer(c, ctx, m[1:])
		}
	}
	return nil, refuse("0A000", "this query of PostgreSQL's catalog is not supported: use SHOW TABLES, SHOW TOPICS "+
		"or DESCRIBE")
}

// ask returns all rows of a statement.
func (c *conn) ask(ctx context.Context, text string) ([][]any, error) {
	r, err := c.submit(ctx, &portal{statement: &statement{text: text}})
	if err != nil {
		return nil, err
	}
	return r.all(ctx)
}
