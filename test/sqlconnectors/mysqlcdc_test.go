//go:build e2e

package sqlconnectors

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
)

// capturing returns the WITH clause of a table of mysql-cdc.
func capturing(db *mysqltest.Database, table string, options ...string) string {
	return with(append(options, "connector=mysql-cdc", "hostname=127.0.0.1", "port="+db.Port, "username=root",
		"database-name="+db.Name, "table-name="+table, "jdbc.properties.useSSL=false")...)
}

// fromNow returns the options that start a source at the present end of the log.
func fromNow(db *mysqltest.Database) []string {
	return []string{
		"scan.startup.mode=specific-offset",
		"scan.startup.specific-offset.gtid-set=" + db.Query("SELECT @@global.gtid_executed")[0],
	}
}

func runUntil(t *testing.T, script string, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	got, err := executeUntil(ctx, script, len(want))
	if slices.Sort(want); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s:\n got %q, %v\nwant %q", script, got, err, want)
	}
}

func TestMySQLCaptureConvertsValues(t *testing.T) {
	db := mysqltest.Shared(t, "8.4").Database(t, `CREATE TABLE t (id BIGINT UNSIGNED PRIMARY KEY, paid TINYINT(1),
		amount DECIMAL(6, 2), at TIMESTAMP(3) NULL, local DATETIME, day DATE, tags SET('a', 'b'), raw BINARY(2), doc JSON)`)
	fromLog := fromNow(db)
	db.Exec(`SET sql_mode = ''; INSERT INTO t VALUES (18446744073709551615, 2, -1.5, '2026-07-01 12:00:00.25',
		'2026-07-01 12:00:00', '0000-00-00', 'a,b', x'ff', '[1,2]')`)
	for _, start := range [][]string{nil, fromLog} {
		// The session is in Berlin, and the server in Kathmandu.
		runUntil(t, "CREATE TABLE t"+capturing(db, "t", start...)+
			"SELECT id, paid, amount, CAST(`at` AS STRING), `local`, `day`, tags, doc FROM t",
			"+I 18446744073709551615,TRUE,-1.50,2026-07-01 14:00:00.250,2026-07-01 12:00:00,null,a,b,[1, 2]")
		runUntil(t, "CREATE TABLE t (`at` TIMESTAMP(3), tags ARRAY<STRING>, raw STRING, `day` STRING, source STRING "+
			"METADATA FROM 'table_name')"+capturing(db, "t", append(start, "server-time-zone=Asia/Shanghai",
			"debezium.binary.handling.mode=hex", "server-id=5400-5404")...)+
			"SELECT `at`, tags[2], raw, `day`, source FROM t", "+I 2026-07-01 20:00:00.250,b,ff00,0000-00-00,t")
	}
	wantError(t, "CREATE TABLE t (`day` DATE)"+capturing(db, "t", "jdbc.properties.zeroDateTimeBehavior=EXCEPTION")+
		"SELECT * FROM t", "the row with the key (18446744073709551615): column `day`: 0000-00-00 is a zero date")
}

func TestMySQLCaptureOfChanges(t *testing.T) {
	db := mysqltest.Shared(t, "8.4").Database(t, `CREATE TABLE part1 (id INT PRIMARY KEY, v TEXT);
		CREATE TABLE part2 (v TEXT, id INT PRIMARY KEY); CREATE TABLE parts LIKE part1`)
	start := fromNow(db)
	db.Exec(`INSERT INTO part1 VALUES (1, '5'); UPDATE part1 SET v = 'bad'; UPDATE part1 SET v = '6';
		INSERT INTO part2 VALUES ('7', 2); INSERT INTO parts VALUES (3, '8'); UPDATE part2 SET v = '9'`)
	table := func(columns, name string, options ...string) string {
		return "CREATE TABLE t (" + columns + ")" + capturing(db, name, append(options, start...)...) + "SELECT * FROM t"
	}
	runUntil(t, "SET 'table.exec.on-error' = 'skip';"+table("id INT, v INT", `part\d`),
		"+I 1,5", "-D 1,5", "+I 1,6", "+I 2,7", "-U 2,7", "+U 2,9")
	runUntil(t, table("v STRING PRIMARY KEY NOT ENFORCED", "part2"), "+I 7", "-D 7", "+I 9")
	runUntil(t, table("v INT, kind STRING METADATA FROM 'row_kind'", "part2",
		"scan.read-changelog-as-append-only.enabled=true"), "+I 7,+I", "+I 7,-U", "+I 9,+U")
	run(t, "SET 'execution.runtime-mode' = 'batch'; CREATE TABLE t (v INT)"+
		capturing(db, "part.", "scan.startup.mode=snapshot")+"SELECT SUM(v) FROM t", "+I 23")

	db.Exec("TRUNCATE parts; INSERT INTO parts VALUES (4, '1')")
	wantError(t, table("id INT", "parts"), "the table was truncated")
	runUntil(t, table("id INT", "parts", "debezium.skipped.operations=t"), "+I 3", "+I 4")
}

// Two tables of one log reader are joined and upserted into the same database, which computes the answer too.
func TestMySQLCaptureSurvivesCrashes(t *testing.T) {
	const numbers = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) "
	db := mysqltest.Shared(t, "mariadb").Database(t, `CREATE TABLE customers (id INT PRIMARY KEY, region INT);
		CREATE TABLE orders (id INT PRIMARY KEY, customer INT, amount DECIMAL(10, 2));
		CREATE TABLE totals (region INT PRIMARY KEY, amount DECIMAL(38, 2));
		INSERT INTO customers `+numbers+`SELECT i, i % 20 FROM n; INSERT INTO orders `+numbers+
		`SELECT i, i % 300, i / 4 FROM n`)
	const query = "SELECT region, SUM(amount) AS amount FROM orders JOIN customers c ON customer = c.id GROUP BY region"
	script := "CREATE TABLE customers" + capturing(db, "customers", "scan.incremental.snapshot.chunk.size=10") +
		"CREATE TABLE orders" + capturing(db, "orders") +
		"CREATE TABLE totals" + with("connector=jdbc", "table-name=totals", "url="+db.URL()) +
		"INSERT INTO totals " + query
	isEqual := "SELECT NOT EXISTS (SELECT 1 FROM (SELECT * FROM totals UNION ALL " + query + ") both_ " +
		"GROUP BY region, amount HAVING COUNT(*) <> 2)"
	dir := t.TempDir()
	for round := range 3 {
		kill := service(t, dir, "100ms", fmt.Sprintf("SET 'parallelism.default' = '%d';", 1+round)+script)
		db.Await(isEqual)
		db.Exec(fmt.Sprintf(`UPDATE customers SET region = 30 + %[1]d WHERE id %% 7 = %[1]d; ALTER TABLE orders ADD
			extra%[1]d INT FIRST; DELETE FROM customers WHERE region = %[1]d; UPDATE orders SET amount = amount + 1`, round))
		kill()
	}
	service(t, dir, "100ms", script)
	db.Await(isEqual)
}
