package session_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// outcome is a script with its sorted rows, which begin with + and have | between them, or else a part of its error.
type outcome struct{ script, want string }

func checkOutcomes(t *testing.T, before string, outcomes []outcome) {
	t.Helper()
	for _, o := range outcomes {
		rows, err := run(t, []byte(tables+before+o.script))
		slices.Sort(rows)
		got := strings.Join(rows, "|")
		if o.want == "" || o.want[0] == '+' {
			if err != nil || got != o.want {
				t.Errorf("%s: got %q, %v, want %q", o.script, got, err, o.want)
			}
		} else if err == nil || !strings.Contains(err.Error(), o.want) {
			t.Errorf("%s: got %q, %v, want an error with %q", o.script, got, err, o.want)
		}
	}
}

const batchMode = "SET 'execution.runtime-mode' = 'batch';"

func TestCreateTableAsWritesOnlyItsNewTable(t *testing.T) {
	for _, o := range []outcome{
		{"CREATE TABLE ledger NEW AS SELECT 99 AS a", "ledger exists already"},
		{"CREATE TABLE IF NOT EXISTS ledger NEW AS SELECT 99 AS a; SELECT * FROM ledger", "+I 1"},
		{"CREATE TEMPORARY TABLE x LIKE ledger; CREATE TABLE x NEW AS SELECT 99 AS a", "would hide the new table"},
		{"CREATE TABLE x NEW AS SELECT color FROM ledger", "unknown column color"},
		{"CREATE TABLE x NEW AS SELECT * FROM color", "unknown table color"},
		{"CREATE OR REPLACE TABLE ledger NEW AS SELECT a + 1 AS b FROM ledger; SELECT b FROM ledger", "+I 2"},
		{"CREATE TEMPORARY TABLE ledger NEW AS SELECT a + 1 AS a FROM ledger; SELECT * FROM ledger", "+I 2"},
		{"EXPLAIN CREATE TABLE x NEW AS SELECT * FROM ledger; SELECT * FROM x", "unknown table x"},
	} {
		dir := t.TempDir()
		old := filepath.Join(dir, "ledger")
		if err := os.CopyFS(old, fstest.MapFS{"old.csv": {Data: []byte("1\n")}}); err != nil {
			t.Fatal(err)
		}
		in := func(path string) string {
			return "WITH ('connector' = 'filesystem', 'format' = 'csv', 'path' = '" + path + "')"
		}
		o.script = strings.Replace(o.script, "NEW", in(filepath.Join(dir, "new")), 1)
		checkOutcomes(t, "CREATE TABLE ledger (a INT) "+in(old)+";", []outcome{o})
		if files, err := os.ReadDir(old); err != nil || len(files) != 1 {
			t.Errorf("%s: the old table has the files %v, %v", o.script, files, err)
		}
	}
}

// Automatic mode binds a statement a second time if it reads an unbounded table.
func TestAutomaticModeRunsEachStatementOnce(t *testing.T) {
	const before = `SET 'execution.runtime-mode' = 'automatic';
		CREATE TABLE endless (a INT) WITH ('connector' = 'datagen');`
	for _, create := range []string{"CREATE TABLE", "CREATE TABLE IF NOT EXISTS"} {
		script := before + create + " x WITH ('connector' = 'blackhole') AS SELECT * FROM endless"
		plan, err := session.NewPlan(session.Script{Text: []byte(script)}, nil, nil)
		if err != nil || len(plan.Jobs()) != 1 {
			t.Errorf("%s: want one job, got %v", create, err)
		}
	}
	answer, _ := session.Answer(sqljob.Question{Script: session.Script{Text: []byte(before + "EXPLAIN TABLE endless")}})
	if answer.Error != "" || len(answer.Rows) != 1 {
		t.Errorf("EXPLAIN gives %q, %s", answer.Rows, answer.Error)
	}
}

func TestNoClauseIsIgnored(t *testing.T) {
	const windows = "TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR)"
	checkOutcomes(t, "", []outcome{
		{"SELECT * FROM t FOR SYSTEM_TIME AS OF TIMESTAMP '2020-01-01 00:00:00'", "right table of a join"},
		{"SELECT * FROM t FOR SYSTEM_TIME AS OF ts AS x JOIN t AS y ON x.a = y.a", "right table of a join"},
		{"WITH v AS (TABLE t) SELECT * FROM v /*+ OPTIONS('number-of-rows' = '1') */", "not an item of WITH"},
		{"SELECT * FROM " + windows + " WITH ORDINALITY", "WITH ORDINALITY needs UNNEST"},
		{"SELECT * FROM " + windows + " FILTER (WHERE a > 1)", "TUMBLE takes no DISTINCT, FILTER or OVER"},
		{"SELECT * FROM UNNEST(DISTINCT ARRAY[1, 1])", "UNNEST takes no DISTINCT"},
		{"SELECT GROUPING(a) FILTER (WHERE a > 1) FROM t GROUP BY ROLLUP (a)", "GROUPING takes no DISTINCT"},
		{"SELECT a FROM t GROUP BY CUBE(DISTINCT a)", "CUBE takes no DISTINCT"},
		{"SELECT LISTAGG(separator => ',', x => 'a') FROM t", "takes no named arguments"},
		{"SELECT LAG(a, otherwise => 2) OVER (ORDER BY ts) FROM t", "takes no named arguments"},
		{"SELECT SUM(a ORDER BY ts) FROM t", "SUM takes no ORDER BY"},
		{"SELECT SUM(a) OVER w FROM t WINDOW w AS (ORDER BY ts), w AS (ORDER BY now)", "w is defined twice"},
		{"SELECT * FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES LAST(x.a) FILTER (WHERE a > 1) AS l PATTERN (x))",
			"LAST takes no DISTINCT"},
		{matching("(x | y?) z*"), "must match at least one row"},
		{matching("x () y"), "expected a name"},
		{matching("x | "), "expected a name"},
		{matching("PERMUTE(x, y)"), "PERMUTE is not supported"},
		{matching(strings.Repeat("(", 9) + "x" + strings.Repeat(")+", 9)), "at most 8 levels of quantifiers"},
		{matching(strings.Repeat("x | ", 100) + "x"), "at most 100 variables"},
		{"SHOW JOBS LIKE 'a%'", "unexpected LIKE"},
		{"CREATE DATABASE test; SELECT test.t.a FROM t", "unknown table test"},
		{"SELECT DISTINCT default_catalog.default_database.t.a > 0, default_database.t.a < 4 FROM t", "+I TRUE,TRUE"},
		{"SELECT r.v.a, r.v.* FROM (SELECT 1 AS a, CAST(ROW(ROW(2)) AS ROW<v ROW<a INT>>) AS r) AS v", "+I 2,2"},
		{`SELECT U&'\D83D\DE00\0041'`, "+I 😀A"},
		{"CREATE TABLE c (a STRING, b AS a -- why\n || 'x  y'); SHOW COLUMNS IN c LIKE 'b'",
			"+I b,STRING,TRUE,,AS a || 'x  y',"},
	})
}

func TestStatementsAboutViewsAndModules(t *testing.T) {
	checkOutcomes(t, "CREATE VIEW v (x) AS SELECT 1; CREATE VIEW w AS SELECT * FROM v;", []outcome{
		{"ALTER VIEW v AS SELECT 2 AS y; SELECT y FROM v", "+I 2"},
		{"ALTER VIEW v AS SELECT 2; SHOW CREATE VIEW v", "+I CREATE VIEW `v` AS|+I SELECT 2"},
		{"ALTER VIEW v RENAME TO u; SHOW VIEWS; SELECT x FROM u", "+I 1|+I u|+I w"},
		{"ALTER VIEW v RENAME TO w", "view w exists already"},
		{"ALTER VIEW v AS SELECT * FROM w", "a view refers to itself"},
		{"ALTER VIEW v AS SELECT z FROM t", "unknown column z"},
		{"ALTER VIEW t RENAME TO u", "t is a table"},
		{"ALTER TABLE hole ADD PRIMARY KEY (a) NOT ENFORCED; ALTER TABLE hole RENAME a TO b; SHOW COLUMNS IN hole LIKE 'b'",
			"+I b,INT,FALSE,PRI(b),,"},
		{"ALTER TABLE t RENAME ts TO at", "unknown column ts"},
		{"ALTER TABLE t RENAME a TO s", "two columns are named s"},
		{"SHOW MODULES; SHOW FULL MODULES; SHOW JARS", "+I core|+I core,TRUE"},
		{"USE MODULES core; ALTER DATABASE default_database SET ('a' = 'b'); ANALYZE TABLE t COMPUTE STATISTICS", ""},
		{"CREATE DATABASE modules; USE modules; CREATE TABLE job (a INT); DESC job", "+I a,INT,TRUE,,,"},
		{"SHOW USER FUNCTIONS IN nowhere", "unknown database nowhere"},
		{"DROP FUNCTION IF EXISTS f; DROP FUNCTION upper", "unknown user-defined function upper"},
		{"ALTER MODEL m RENAME TO n", "ALTER MODEL is not supported"},
		{"CREATE TABLE b (a INT) DISTRIBUTED INTO 4 BUCKETS", "DISTRIBUTED BY is not supported"},
		{"ALTER TABLE t ADD PARTITION (a = 1)", "ADD PARTITION is not supported"},
		{"ALTER TABLE t DROP CONSTRAINT pk", "DROP CONSTRAINT is not supported"},
	})
}

// Flink refuses these queries, or ignores a part of them, so they have no recordings.
func TestQueriesBeyondTheRecordings(t *testing.T) {
	checkOutcomes(t, batchMode+`CREATE VIEW v (k, n, s) AS VALUES (1, 3, 'c'), (1, 1, 'a'), (1, NULL, 'b'), (2, 2, NULL);`,
		[]outcome{
			{"SELECT k, ARRAY_AGG(s ORDER BY n DESC) FROM v GROUP BY k", "+I 1,[c, a, b]|+I 2,[NULL]"},
			{"SELECT ARRAY_AGG(s IGNORE NULLS ORDER BY k DESC, n NULLS LAST) FROM v", "+I [a, c, b]"},
			{"SELECT ARRAY_AGG(DISTINCT k ORDER BY k DESC) FILTER (WHERE n > 0) FROM v", "+I [2, 1]"},
			{"SELECT k, LISTAGG(s, '-') WITHIN GROUP (ORDER BY s) FROM v GROUP BY k", "+I 1,a-b-c|+I 2,null"},
			{"SELECT k, GROUP_ID() FROM v GROUP BY GROUPING SETS ((k), (), (k))", "+I 1,0|+I 1,1|+I 2,0|+I 2,1|+I null,0"},
			{"SELECT n > ALL (1, 2), n = SOME (1, NULL) FROM v", "+I FALSE,TRUE|+I FALSE,null|+I TRUE,null|+I null,null"},
			{"SELECT a.n, b.n FROM v a FULL JOIN v b ON a.n = b.n AND a.k IN (SELECT MAX(k) FROM v) AND " +
				"EXISTS (SELECT * FROM v WHERE n > b.n) WHERE a.n = 2 OR b.n = 3", "+I 2,2|+I null,3"},
			{"SELECT * FROM v a LEFT JOIN v b ON EXISTS (SELECT * FROM v WHERE n = a.n + b.n)", "only one of its sides"},
			{"SELECT n, (WITH x (m) AS (SELECT n FROM v WHERE n < o.n), y AS (SELECT m + 1 AS m FROM x) " +
				"SELECT SUM(m) FROM y) FROM v o", "+I 1,null|+I 2,2|+I 3,5|+I null,null"},
			{"SELECT (WITH x AS (SELECT o.n) SELECT 1 FROM v JOIN x ON TRUE) FROM v o", "column of an enclosing query"},
			{"SELECT (WITH x AS (SELECT o.z) SELECT 1) FROM v o", "unknown column z"},
			{"SELECT DATE '2026-01-01' + INTERVAL (n * 2) MONTH FROM v WHERE n = 3", "+I 2026-07-01"},
			{"SELECT OVERLAY('north' PLACING '#' FROM 3 FOR n) FROM (VALUES (-9), (-1), (0)) AS o(n)",
				"+I no#north|+I no#orth|+I no#rth"},
		})
}

func TestVariant(t *testing.T) {
	dir := t.TempDir()
	in, out := filepath.Join(dir, "in.json"), filepath.Join(dir, "out")
	const lines = `{"id": 1, "v": {"b": [1.50, "\u00e9"], "a": null, "b": [2]}, "all": [1, "x", null, {}]}
		{"id": 2, "v": "text"}
		{"id": 3, "v": null}`
	if err := os.WriteFile(in, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	before := `CREATE TABLE j (id INT, v VARIANT, ` + "`all`" + ` ARRAY<VARIANT>)
		WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '` + in + `');`
	copyAs := func(options string) string {
		return "CREATE TABLE c " + options + " LIKE j; INSERT INTO c SELECT * FROM j"
	}
	const incomparable = "cannot take a VARIANT: use JSON_STRING"
	checkOutcomes(t, before, []outcome{
		{copyAs("WITH ('path' = '"+out+"')") + "; SELECT * FROM c",
			`+I 1,{\a\:null,\b\:[2]},[1, \x\, NULL, {}]|+I 2,\text\,null|+I 3,null,null`},
		{"SELECT JSON_VALUE(JSON_STRING(v), '$.b[0]'), JSON_OBJECT('v' VALUE v) FROM j WHERE id = 1",
			`+I 2,{\v\:{\a\:null,\b\:[2]}}`},
		{batchMode + "SELECT id, (SELECT COUNT(*) FROM j WHERE o.v IS NULL) FROM j o", "+I 1,0|+I 2,0|+I 3,3"},
		{`SELECT PARSE_JSON('{"a":1,"a":2}', TRUE), TRY_PARSE_JSON('{"a":1,"a":2}')`, `+I {\a\:2},null`},
		{`SELECT PARSE_JSON('{"a":1,"a":2}')`, "has the key 'a' twice"},
		{"SELECT PARSE_JSON('1e999')", "too large"},
		{"SELECT PARSE_JSON(REPEAT('[', 2000) || REPEAT(']', 2000))", "at most 1000 levels"},
		{"SELECT v = v FROM j", incomparable},
		{"SELECT v IS DISTINCT FROM v FROM j", incomparable},
		{"SELECT v IN (SELECT v FROM j) FROM j", incomparable},
		{"SELECT * FROM j a JOIN j b USING (v)", incomparable},
		{"SELECT COUNT(*) FROM j GROUP BY ROLLUP (v)", incomparable},
		{"SELECT DISTINCT `all` FROM j", incomparable},
		{"SELECT v FROM j INTERSECT ALL SELECT v FROM j", incomparable},
		{"SELECT * FROM j ORDER BY v LIMIT 1", incomparable},
		{"SELECT COUNT(*) OVER (PARTITION BY v ORDER BY id) FROM j", incomparable},
		{"SELECT MAX(v) FROM j", incomparable},
		{"SELECT COUNT(DISTINCT v) FROM j", incomparable},
		{"SELECT ARRAY_AGG(id ORDER BY v) FROM j", incomparable},
		{"SELECT ARRAY_SORT(`all`) FROM j", incomparable},
		{"SELECT MAP[v, 1] FROM j", incomparable},
		{"SELECT v['a'] FROM j", incomparable},
		{"SELECT v.a FROM j", incomparable},
		{"SELECT CAST(v AS STRING) FROM j", "cannot cast VARIANT to STRING; use JSON_STRING"},
		{"SELECT CAST('1' AS VARIANT)", "use PARSE_JSON"},
		{"CREATE TABLE m (m MAP<VARIANT, INT>)", "cannot be the key of a MAP"},
		{copyAs("WITH ('format' = 'csv')"), "stored only by the formats json"},
		{copyAs("WITH ('format' = 'parquet')"), "stored only by the formats json"},
		{copyAs("PARTITIONED BY (v)"), "cannot be part of a key"},
		{copyAs("(PRIMARY KEY (v) NOT ENFORCED)"), "cannot be part of a key"},
	})
}

// A join of each row with those within the distance is the oracle.
func TestRangeFramesMatchAJoin(t *testing.T) {
	const values = "(VALUES (0, -2.5), (1, -1.0), (2, 0.0), (3, 0.5), (4, 0.5), (5, 1.5), (6, 2.0), (7, 4.0)) AS v(id, x)"
	for _, typ := range []string{"DOUBLE", "FLOAT", "DECIMAL(3, 1)"} {
		for frame, distances := range map[string]string{
			"x RANGE 1.5 PRECEDING":                                 "-1.5 AND 0",
			"x RANGE BETWEEN 1.46 PRECEDING AND 0.96 FOLLOWING":     "-1.46 AND 0.96",
			"x RANGE BETWEEN 0.54 FOLLOWING AND 3 FOLLOWING":        "0.54 AND 3",
			"x DESC RANGE BETWEEN 2.5 PRECEDING AND 0.04 PRECEDING": "0.04 AND 2.5",
		} {
			view := batchMode + "CREATE VIEW v AS SELECT id, CAST(x AS " + typ + ") AS x FROM " + values + ";"
			want, err := run(t, []byte(view+"SELECT a.id, SUM(b.id) FROM v a LEFT JOIN v b ON b.x - a.x BETWEEN "+
				distances+" GROUP BY a.id ORDER BY a.id"))
			if err != nil {
				t.Fatal(err)
			}
			checkOutcomes(t, view, []outcome{
				{"SELECT id, SUM(id) OVER (ORDER BY " + frame + ") FROM v", strings.Join(want, "|")},
			})
		}
	}
	checkOutcomes(t, batchMode, []outcome{{
		`SELECT x, COUNT(*) OVER (ORDER BY CAST(x AS DOUBLE) DESC RANGE 1 PRECEDING)
		FROM (VALUES ('NaN'), ('NaN'), ('Infinity'), ('1'), ('0'), (NULL)) AS v(x)`,
		"+I 0,2|+I 1,1|+I Infinity,1|+I NaN,2|+I NaN,2|+I null,1",
	}})
}

func matching(pattern string) string {
	return "SELECT * FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES COUNT(*) AS n PATTERN (" + pattern + "))"
}
