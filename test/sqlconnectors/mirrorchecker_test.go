//go:build e2e

package sqlconnectors

import (
	"database/sql"
	"fmt"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
)

// This file judges a mirror from outside. It reads both sides through database/sql, and uses no code of flink-go.
// MySQL's driver is registered already, because the connector imports it.

// contents has the values of a table by id and column. It leaves out NULL.
type contents map[string]map[string]string

func openOutside(t *testing.T, driver, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

func (db database) outside() *sql.DB {
	return openOutside(db.t, "pgx", "host=127.0.0.1 user=postgres sslmode=disable "+
		"default_query_exec_mode=simple_protocol port="+postgresPort+" dbname="+db.name)
}

// read adds the rows of a table, and returns its columns.
func (c contents) read(db *sql.DB, table string) ([]string, error) {
	rows, err := db.Query("SELECT * FROM " + table)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values, pointers := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		pointers[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(pointers...); err != nil {
			return nil, err
		}
		row := map[string]string{}
		for i, v := range values {
			if v.Valid {
				row[columns[i]] = v.String
			}
		}
		c[row["id"]] = row
	}
	return columns, rows.Err()
}

// includes checks some columns of the rows that another table has.
func (c contents) includes(want contents, columns ...string) error {
	for id, row := range want {
		for _, column := range columns {
			if c[id][column] != row[column] {
				return fmt.Errorf("row %s is %v, want %v", id, c[id], row)
			}
		}
	}
	return nil
}
