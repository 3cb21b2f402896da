//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/test/chaos/machine"
)

func (s *shop) onCluster(statements string) []string {
	return []string{"sql", "-m", s.m.JobManagers[0].REST, "-e", statements}
}

// shows waits until the output of some statements matches a pattern.
func (s *shop) shows(statements, pattern string) {
	s.t.Helper()
	var out string
	if s.m.Await(time.Minute, pattern, func(context.Context) (bool, error) {
		out = s.flinkGo(s.onCluster(statements)...)
		return regexp.MatchString(pattern, out)
	}) != nil {
		s.t.Fatalf("%s does not print %s: %s", statements, pattern, out)
	}
}

// items creates a table of that name, and returns its declaration.
func (s *shop) items() string {
	s.query(`CREATE TABLE items (id int PRIMARY KEY, v int); ALTER TABLE items REPLICA IDENTITY FULL;
		INSERT INTO items SELECT i, 1 + i * i % 97 FROM generate_series(1, 300) i`)
	return "CREATE TABLE items (id INT PRIMARY KEY NOT ENFORCED, v INT) WITH ('connector' = 'postgres-cdc', " +
		"'hostname' = '127.0.0.1', 'username' = 'postgres', 'port' = '" + s.port + "', 'database-name' = 'postgres', " +
		"'schema-name' = 'public', 'table-name' = 'items', 'slot.name' = 'items');\n"
}

func TestRefillOfBrokenJobs(t *testing.T) {
	t.Parallel()
	s := newDatabase(t)
	s.m = cluster(t, machine.Options{JobManagers: 1, TaskManagers: 1,
		Settings: []string{"taskmanager.numberOfTaskSlots=4"}})
	rest := s.m.JobManagers[0].REST
	tables := s.items() + "CREATE TABLE shares (id INT PRIMARY KEY NOT ENFORCED, r INT) WITH ('connector' = 'jdbc', " +
		"'username' = 'postgres', 'url' = 'jdbc:postgresql://127.0.0.1:" + s.port + "/postgres', 'table-name' = 'shares');"
	s.query("CREATE TABLE shares (id int PRIMARY KEY, r int); INSERT INTO shares VALUES (-1, 1); " +
		"UPDATE items SET v = 0 WHERE id = 200")
	refill := func(query string) []string {
		return []string{"upgrade", "--refill", "-m", rest, "shares", s.script("shares", tables+"INSERT INTO shares "+query)}
	}
	repair := func(after, status, query string) {
		t.Helper()
		s.shows("SHOW JOBS", ",shares,"+status+`,\S*\n(.*,(Refill of|Stand-in for) .*\n)*$`)
		s.flinkGo(refill(query)...)
		s.query("DELETE FROM items WHERE id = (SELECT min(id) FROM items)")
		s.agree(after, "TABLE shares", query)
	}
	s.flinkGo("sql", "-m", rest, "-d", "-f", s.script("shares", tables+
		"SET 'execution.checkpointing.interval' = '1 h'; INSERT INTO shares SELECT id, 1000 / v FROM items"))
	repair("a poisoned row before the first checkpoint", "RESTARTING", "SELECT id, 1000 / (v + 1) FROM items")

	s.query("UPDATE items SET v = -1 WHERE id = 100; DELETE FROM items WHERE id > 250")
	const safe = "SELECT id, 1000 / NULLIF(v, 0) FROM items"
	repair("a poisoned row", "RESTARTING", safe)

	s.query("TRUNCATE items; INSERT INTO items SELECT i, i % 7 FROM generate_series(240, 260) i")
	s.shows("SHOW JOBS", ",shares,FAILED")
	s.says(false, []string{"check", "-m", rest, "--from", "shares", s.m.Path("shares.sql")}, "check --refill")
	s.says(false, refill("SELECT id, 1 / v FROM items"), "division by zero")
	repair("TRUNCATE", "FAILED", safe)

	// The slot passes a savepoint of a job that goes on running.
	check := func(from string, flags ...string) []string {
		return slices.Concat([]string{"check", "-m", rest, "--from", from}, flags, []string{s.m.Path("shares.sql")})
	}
	savepoint := regexp.MustCompile(`file:\S*/savepoint-[\w-]+`)
	passed := savepoint.FindString(s.flinkGo("savepoint", "-m", rest, "shares", s.m.Path("savepoints")))
	s.query("CREATE TABLE mark AS SELECT pg_current_wal_lsn() AS lsn; UPDATE items SET v = v + 1")
	s.awaitRows("a savepoint", map[string]int{"t": 1}, func() map[string]int {
		return s.query("SELECT confirmed_flush_lsn > lsn FROM pg_replication_slots, mark WHERE NOT temporary")
	})
	s.says(true, check("shares"), "Yes:")
	s.says(false, check(passed), "No:", "ahead of the state", "--refill <job>")
	s.says(false, check(passed, "--json"), `"outcome":"refused"`)

	latest := savepoint.FindString(s.flinkGo("stop", "-m", rest, "-p", s.m.Path("savepoints"), "shares"))
	s.says(true, check(latest), "Yes:")
	s.query("CREATE ROLE reader LOGIN")
	s.script("shares", strings.Replace(tables, "'username' = 'postgres'", "'username' = 'reader'", 1)+
		"INSERT INTO shares "+safe)
	s.says(true, check(passed), "cannot find out whether table items can still resume", "can continue")
	s.script("shares", tables+"INSERT INTO shares "+safe)
	s.query("SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots; " +
		"SELECT pg_drop_replication_slot('items'); ALTER TABLE items RENAME v TO w; DELETE FROM items WHERE id > 255")
	s.says(false, check("shares"), "No:", "slot items is missing", "Next: flink-go upgrade", "--refill shares")
	tables = strings.Replace(tables, "v INT", "w INT", 1)
	repair("a lost slot and a new name", "FINISHED", "SELECT id, w FROM items")

	// No consent supplies a column that the target lacks.
	tables = strings.Replace(tables, "r INT", "r INT, d INT", 1)
	s.script("shares", tables+"INSERT INTO shares SELECT id, w, 2 * w FROM items")
	s.says(false, check("shares", "--refill", "-n"), "No:", `no column "d"`, "Next: add the column")
	const table = " MATERIALIZED TABLE copied "
	s.query("CREATE TABLE copied (id int PRIMARY KEY)")
	s.flinkGo(s.onCluster(strings.Replace(tables, "'slot.name' = 'items'", "'slot.name' = 'copied'", 1) + "CREATE" +
		table + "(PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'jdbc', 'username' = 'postgres', 'url' = " +
		"'jdbc:postgresql://127.0.0.1:" + s.port + "/postgres', 'table-name' = 'copied') AS SELECT id FROM items")...)
	alter := "ALTER" + table + "AS SELECT id, w FROM items WHERE w > 2"
	s.says(false, s.onCluster(alter+" WITH INCOMPLETE HISTORY"), `no column "w"`, "add the column to the target first")
	s.query("ALTER TABLE copied ADD w int")
	s.flinkGo(s.onCluster(alter)...)
	s.agree("a new column", "TABLE copied", "SELECT id, w FROM items WHERE w > 2")

	s.query("ALTER TABLE items ALTER w TYPE bigint")
	s.says(false, s.onCluster("ALTER"+table+"REFRESH; SELECT only_planned"), "column w of table items does not fit")
	s.flinkGo(s.onCluster("DROP" + table)...)
	s.migrations()
}

// migrations repairs a job whose columns are from the database, and whose script has a password.
func (s *shop) migrations() {
	rest := s.m.JobManagers[0].REST
	s.query(`CREATE TABLE moved (id int PRIMARY KEY, at timestamp, old int); ALTER TABLE moved REPLICA IDENTITY FULL;
		INSERT INTO moved VALUES (1, '2020-01-02', NULL);
		CREATE TABLE mirror (LIKE moved INCLUDING ALL); INSERT INTO mirror VALUES (-1)`)
	const login = "'username' = 'postgres', 'password' = 'sesame', "
	script := func(columns string) string {
		return s.script("mirror", "SET 'execution.checkpointing.interval' = '200 ms'; CREATE TABLE moved WITH ("+login+
			"'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '"+s.port+"', 'database-name' = 'postgres', "+
			"'schema-name' = 'public', 'table-name' = 'moved', 'slot.name' = 'moved'); CREATE TABLE mirror WITH ("+login+
			"'connector' = 'jdbc', 'url' = 'jdbc:postgresql://127.0.0.1:"+s.port+"/postgres', 'table-name' = 'mirror');"+
			"INSERT INTO mirror SELECT "+columns+" FROM moved")
	}
	s.says(true, []string{"sql", "-m", rest, "-d", "-f", script("*")}, "has rows already", "upgrade --refill")
	s.agree("the snapshot", "SELECT id FROM mirror WHERE id > 0", "SELECT id FROM moved")
	s.flinkGo("checkpoint", "-m", rest, "mirror")
	s.query("INSERT INTO moved VALUES (2, 'infinity')")
	s.shows("SHOW JOBS", ",mirror,FAILED")
	s.says(true, []string{"explain", "-m", rest, "mirror"}, "infinity", "A restart cannot read")
	s.says(true, []string{"state", "-m", rest, "mirror"}, "source moved") // The checkpoint is retained.
	s.query("UPDATE moved SET at = NULL WHERE id = 2; ALTER TABLE moved DROP old")
	s.flinkGo("upgrade", "--refill", "-m", rest, "mirror", script("*, CAST(NULL AS INT)"))
	s.agree("a dropped column", "SELECT id, at FROM mirror", "TABLE moved")
}

func TestBrokenTablesAreRepaired(t *testing.T) {
	t.Parallel()
	s := newDatabase(t)
	s.m = cluster(t, machine.Options{JobManagers: 1, TaskManagers: 1, Settings: []string{
		"taskmanager.numberOfTaskSlots=10", "state.backend.type=pebble",
	}})
	const show = "SHOW MATERIALIZED TABLES"
	rest, dir, items := s.m.JobManagers[0].REST, t.TempDir(), s.items()
	a := "SELECT MOD(id, 50) AS k, MIN(v) AS low, COUNT(*) AS n FROM items GROUP BY MOD(id, 50)"
	b, c := "SELECT k, 1000 / low AS r FROM a", "SELECT MOD(k, 7) AS g, SUM(r) AS total FROM b GROUP BY MOD(k, 7)"
	apply := func() []string {
		text := fmt.Sprintf("SET 'execution.checkpointing.interval' = '300 ms';%s CREATE MATERIALIZED TABLE a AS %s;"+
			"CREATE MATERIALIZED TABLE b AS %s; CREATE MATERIALIZED TABLE c AS %s", items, a, b, c)
		s.must(os.WriteFile(dir+"/all.sql", []byte(text), 0o600))
		return []string{"sql", "apply", "-m", rest, dir}
	}
	agree := func(after, table string) {
		t.Helper()
		want := s.query(fmt.Sprintf("WITH a AS (%s), b AS (%s), c AS (%s) TABLE %s", a, b, c, table))
		s.awaitRows(after, want, func() map[string]int {
			rows, out := map[string]int{}, s.flinkGo(s.onCluster("SELECT * FROM "+table)...)
			for _, row := range regexp.MustCompile(`(?m)^[\d,]+$`).FindAllString(out, -1) {
				rows[row]++
			}
			return rows
		})
	}
	jobOfC := func() string {
		return regexp.MustCompile(`\nc,\w+,(\w+)`).FindStringSubmatch(s.flinkGo(s.onCluster(show)...))[1]
	}
	s.flinkGo(apply()...)
	agree("the start", "c")
	reader := jobOfC()

	s.query("UPDATE items SET v = 0 WHERE id = 7")
	s.shows(show, "c,STALE,.*stale since .*because b keeps failing")
	// The failing table leaves these changes unread, in a stream that the rescale ends.
	s.query("UPDATE items SET v = v + 3 WHERE id > 7")
	s.flinkGo("rescale", "-m", rest, "-p", "2", "a")
	s.query("DELETE FROM items WHERE id % 50 > 40")
	b = strings.Replace(b, "low", "NULLIF(low, 0)", 1)
	s.says(true, apply(), "keep     a\nrefill   b\nkeep     c")
	agree("a poisoned row", "c")

	s.query("TRUNCATE items; INSERT INTO items SELECT i, 1 + i % 11 FROM generate_series(20, 45) i")
	s.shows(show, "c,STALE,.*because a has failed")
	s.says(true, s.onCluster("SELECT * FROM c"), "table c is stale since")
	var gauges []struct{ Value string }
	s.must(s.m.Get(t.Context(), "/jobmanager/metrics?get=table.c.isStale", &gauges))
	if len(gauges) != 1 || gauges[0].Value != "1" {
		t.Errorf("isStale is %v", gauges)
	}
	s.says(false, s.onCluster("ALTER MATERIALIZED TABLE b REFRESH"), "a has failed: resume or repair")
	s.flinkGo(s.onCluster("ALTER MATERIALIZED TABLE a REFRESH")...)
	agree("TRUNCATE", "c")

	s.flinkGo(s.onCluster("ALTER MATERIALIZED TABLE a SUSPEND")...)
	agree("SUSPEND", "a")
	s.flinkGo("sql", "-m", rest, "-d", "-e", "SET 'pipeline.name' = 'plain'; SET 'execution.checkpointing.interval' = "+
		"'1 s'; CREATE TABLE hole (n BIGINT) WITH ('connector' = 'blackhole'); INSERT INTO hole SELECT n FROM a")
	// The suspended table gets another key, and a column of another name and type.
	a = "SELECT MOD(id, 9) AS m, CAST(MIN(v) AS BIGINT) AS lowest FROM items GROUP BY MOD(id, 9)"
	b = "SELECT m AS k, CAST(1000 / lowest AS INT) AS r FROM a"
	s.says(false, apply(), "is read by job plain")
	s.flinkGo("cancel", "-m", rest, "plain")
	s.says(true, apply(), "refill   a\nrefill   b\nkeep     c")
	s.says(true, s.onCluster(show+"; ALTER MATERIALIZED TABLE a RESUME"), "a,SUSPENDED", "because a is suspended")
	s.query("DELETE FROM items WHERE id % 9 = 3 OR v = 1")
	agree("another key", "c")
	if now := jobOfC(); now != reader {
		t.Errorf("the reader was job %s, and is job %s", reader, now)
	}
	s.says(true, []string{"topics", "-m", rest, "--json", "a"}, `"parallelism":2`)

	c = "SELECT MOD(m, 7) AS g, SUM(lowest) AS total FROM a GROUP BY MOD(m, 7)"
	s.says(true, apply(), "refill   c")
	s.query("UPDATE items SET v = v + id")
	agree("another input", "c")
}
