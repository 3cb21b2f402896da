//go:build e2e

package sql

import (
	"fmt"

	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
)

// mysqlTable creates the table t in a new database, and returns the options with which jdbc reaches it.
func (t *trial) mysqlTable(version, definition string) (db *mysqltest.Database, options string) {
	db = mysqltest.Shared(t, version).Database(t, "CREATE TABLE t "+definition)
	return db, "'connector' = 'jdbc', 'table-name' = 't', 'url' = '" + db.URL() + "&useSSL=false'"
}

func numbersInMySQL(first, last int) string {
	return fmt.Sprintf("WITH RECURSIVE numbers (n) AS (SELECT %d UNION ALL SELECT n + 1 FROM numbers WHERE n < %d) ",
		first, last)
}

func fromMySQLScan(t *trial) (string, func(int)) {
	_, options := t.mysqlTable("8.4", "(PRIMARY KEY (n)) AS "+numbersInMySQL(1, salesCount)+"SELECT n FROM numbers")
	return besideFiles(t, "CREATE TABLE ids (n BIGINT) WITH ("+options+")", "SELECT id FROM files JOIN ids ON id = n")
}

func pricesInMySQL(t *trial) string {
	_, options := t.mysqlTable("8.4", "AS "+numbersInMySQL(0, 9)+"SELECT n AS id, n * n AS price FROM numbers")
	return "CREATE TABLE prices (id BIGINT, price BIGINT) WITH (" + options + ");\n"
}

func toMySQL(version string) sink {
	return func(t *trial) (string, func() []string) {
		db, options := t.mysqlTable(version, "(k BIGINT PRIMARY KEY, v BIGINT)")
		return keyedByK + "WITH (" + options + ")", func() []string { return db.Query("SELECT * FROM t") }
	}
}
