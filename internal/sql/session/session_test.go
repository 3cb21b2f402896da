package session_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
)

const tables = `CREATE TABLE t (a INT, s STRING, ts TIMESTAMP(3), now AS PROCTIME(), WATERMARK FOR ts AS ts)
WITH ('connector' = 'datagen', 'number-of-rows' = '300', 'fields.a.min' = '1', 'fields.a.max' = '3');
CREATE TABLE hole (a INT, n BIGINT) WITH ('connector' = 'blackhole');
`

// run returns the rows of all results, as JSON lines without their wrapping.
func run(t *testing.T, script []byte) (rows []string, err error) {
	t.Helper()
	return runScript(t, session.Script{Name: "job.sql", Text: script})
}

func runScript(t *testing.T, script session.Script) (rows []string, err error) {
	t.Helper()
	var out bytes.Buffer
	err = session.Run(t.Context(), script, session.Options{
		Settings: map[string]string{"parallelism.default": "1", "table.local-time-zone": "UTC"},
		Results:  func(h session.Header) session.ResultWriter { return results.NewJSON(&out, h.Columns, h.Zone) },
	})
	plain := strings.NewReplacer(`{"op":"`, "", `","row":[`, " ", "]}\n", "", `"`, "")
	for line := range strings.Lines(out.String()) {
		rows = append(rows, plain.Replace(line))
	}
	return rows, err
}

func TestMistakesNameTheirPlaceAndARemedy(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT a FROM t GRUOP BY a":                             "4:17: unexpected GRUOP; did you mean GROUP?\n  SELECT a FROM t GRUOP BY a\n                  ^",
		"SELECT a FORM t":                                        "4:10: unexpected FORM; did you mean FROM?",
		"SELCT 1":                                                "did you mean SELECT?",
		"SELECT tz FROM t":                                       "4:8: unknown column tz",
		"SELECT A FROM t":                                        "names are case-sensitive: did you mean a?",
		"SELECT UPPPER(s) FROM t":                                "did you mean UPPER?",
		"SELECT * FROM holle":                                    "4:15: unknown table holle; did you mean hole?",
		`SELECT "a" FROM t`:                                      "quote a string with ' and a name with `",
		"SELECT 'é' || 'x":                                       "4:15: this string is not closed",
		"SELECT a::STRING FROM t":                                "write CAST(value AS type)",
		"SELECT CAST(a AS STRNIG) FROM t":                        "did you mean STRING?",
		"INSERT INTO hole SELECT a FROM t":                       "the query has 1 columns, but 2 are written",
		"INSERT INTO hole SELECT s, a FROM t":                    "column a of table hole is INT, but the query gives STRING",
		"SELECT COUNT(*), UUID() FROM t GROUP BY a":              "a retraction would not match",
		"SET 'table.local-time-zone' = 'Mars'":                   "4:5: setting table.local-time-zone",
		"SET 'parallelism.default' = 'many'":                     "want a whole number",
		"CREATE TABLE u (a INT, a INT)":                          "two columns are named a",
		"SELECT " + strings.Repeat("(", 300) + "1":               "nested more than 200 levels",
		"SELECT 1" + strings.Repeat(" + a", 3000) + " FROM t":    "operators in a row",
		"SELECT '" + strings.Repeat("x", 5<<20) + "'":            "more than 4 MiB",
		"WITH v AS (SELECT * FROM t) SELECT * FROM v ORDER BY a": "sorted only by a time attribute",
	} {
		if rows, err := run(t, []byte(tables+query)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v and %v, want an error with %q", query, rows, err, want)
		}
	}
}

func TestProcessingTimeOfAChangelogIsNotKeptInState(t *testing.T) {
	path := filepath.Join(t.TempDir(), "changes.json")
	if err := os.WriteFile(path, []byte(`{"before":null,"after":{"id":1},"op":"c"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	table := fmt.Sprintf("CREATE TABLE c (id INT, p AS PROCTIME()) WITH ('connector' = 'filesystem', 'path' = '%s', "+
		"'format' = 'debezium-json');", path)
	for query, refused := range map[string]bool{
		"SELECT c.id, c.p FROM c JOIN (VALUES (1)) v(id) ON c.id = v.id": true,
		"SELECT COUNT(*) FROM c GROUP BY p":                              true,
		"SELECT COUNT(*) FROM c GROUP BY id":                             false,
	} {
		rows, err := run(t, []byte(table+query))
		if refused && (err == nil || !strings.Contains(err.Error(), "PROCTIME")) || !refused && err != nil {
			t.Errorf("%s: got %v and %v", query, rows, err)
		}
	}
}

func TestPlansThatDoubleAreRefusedQuickly(t *testing.T) {
	with := "WITH v0 AS (SELECT a FROM t)"
	for i := range 40 {
		with += fmt.Sprintf(", v%d AS (SELECT a FROM v%d UNION ALL SELECT a FROM v%[2]d)", i+1, i)
	}
	if _, err := run(t, []byte(tables+with+" SELECT * FROM v40")); err == nil ||
		!strings.Contains(err.Error(), "more than") {
		t.Errorf("got %v, want a limit", err)
	}
}

func TestStatements(t *testing.T) {
	dir := t.TempDir()
	files := func(name, format string) string {
		return " WITH ('connector' = 'filesystem', 'path' = '" + filepath.Join(dir, name) + "', 'format' = '" + format + "')"
	}
	for script, want := range map[string][]string{
		"SHOW TABLES":   {"+I hole", "+I t"},
		"DESCRIBE hole": {"+I a,INT,TRUE,,,", "+I n,BIGINT,TRUE,,,"},
		"SET 's3.secret-key' = 'hush'; RESET 'table.local-time-zone'; SET": {
			"+I parallelism.default,1", "+I s3.secret-key,******", "+I table.local-time-zone,UTC",
		},
		"CREATE TABLE c" + files("c", "csv") + " AS SELECT * FROM (VALUES (1, 'a,b')) AS v(n, s); SELECT s, n FROM c": {"+I a,b,1"},
		"CREATE TABLE x (n INT, s STRING)" + files("x", "json") + "; CREATE TABLE y" + files("y", "json") + " LIKE x;" +
			"EXECUTE STATEMENT SET BEGIN INSERT INTO x (s) VALUES ('only'); INSERT INTO y VALUES (2, 'b'); END;" +
			"SELECT * FROM x; SELECT * FROM y": {"+I null,only", "+I 2,b"},
		"SET 'execution.runtime-mode' = 'batch'; SELECT x, COUNT(*) FROM (SELECT a AS x FROM t WHERE a > 3) GROUP BY ROLLUP (x)": {
			"+I null,0",
		},
		"SET 'execution.runtime-mode' = 'automatic'; SELECT COUNT(*) FROM t": {"+I 300"},
		"SELECT DISTINCT 1 FROM (SELECT SUM(n) AS total FROM (SELECT COUNT(*) AS n FROM TUMBLE(TABLE t, DESCRIPTOR(now), " +
			"INTERVAL '0.002' SECOND) GROUP BY window_start, window_end)) WHERE total = 300": {"+I 1"},
		"SELECT PERCENTILE(x, 0.25), AVG(x) FROM (VALUES (1.0), (2.0), (2.0), (8.0)) AS v(x)": {"+I 1.75,3.250000"},

		// Errors recommend these forms in place of PostgreSQL's.
		"SET 'execution.runtime-mode' = 'batch'; SELECT MAX(x > 1), MIN(x > 1), " +
			"TIMESTAMPDIFF(SECOND, DATE '2020-01-01', DATE '2020-01-02') FROM (VALUES (1), (2)) AS v(x)": {
			"+I TRUE,FALSE,86400",
		},
	} {
		if got, err := run(t, []byte(tables+script)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s:\ngot %q, %v\nwant %q", script, got, err, want)
		}
	}
}

func TestExplainShowsUpdatesAndState(t *testing.T) {
	rows, err := run(t, []byte(tables+"EXPLAIN INSERT INTO hole SELECT a, COUNT(*) FROM t WHERE s <> '' GROUP BY a"))
	plan := strings.Join(rows, "\n")
	for _, want := range []string{"Sink hole", "by a  [updating]  [state: accumulators per key, forever]",
		"Scan t (a, s)"} {
		if err != nil || !strings.Contains(plan, want) {
			t.Errorf("the plan lacks %q: %v\n%s", want, err, plan)
		}
	}
}

func TestAutomaticModeStreamsOnlyUnboundedTables(t *testing.T) {
	const script = "SET 'execution.runtime-mode' = 'automatic'; " +
		"CREATE TABLE feed (a INT) WITH ('connector' = 'datagen'); CREATE VIEW fed AS SELECT a FROM feed; " +
		"EXPLAIN SELECT a, COUNT(*) FROM "
	for from, updating := range map[string]bool{"t": false, "(SELECT a FROM t UNION ALL SELECT a FROM fed)": true} {
		rows, err := run(t, []byte(tables+script+from+" GROUP BY a"))
		if plan := strings.Join(rows, "\n"); err != nil || strings.Contains(plan, "[updating]") != updating {
			t.Errorf("from %s: error %v, plan\n%s", from, err, plan)
		}
	}
}

func TestNothingIsWrittenIfALaterStatementIsWrong(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	_, err := run(t, []byte("CREATE TABLE c WITH ('connector' = 'filesystem', 'path' = '"+out+"', 'format' = 'csv') "+
		"AS SELECT 1 AS n; SELECT m FROM c"))
	if _, missing := os.Stat(out); err == nil || missing == nil {
		t.Errorf("got %v, and the output exists: %t", err, missing == nil)
	}
}

func TestEncodingsOfAScript(t *testing.T) {
	const script = "-- é\r\nSELECT 'é'\r\n"
	var little, big []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + script)) {
		little, big = append(little, byte(unit), byte(unit>>8)), append(big, byte(unit>>8), byte(unit))
	}
	for _, text := range [][]byte{[]byte(script), []byte("\uFEFF" + script), little, big, little[2:], big[2:]} {
		if got, err := run(t, text); err != nil || !slices.Equal(got, []string{"+I é"}) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	if _, err := run(t, []byte("SELECT '\xe9'")); err == nil ||
		!strings.Contains(err.Error(), "1:9: the script is not valid UTF-8") {
		t.Errorf("Latin-1: got %v", err)
	}
}

// Planning must end with a graph or an error, and never panic.
func FuzzPlan(f *testing.F) {
	cases, err := filepath.Glob("../../../test/sql/cases/*.sql")
	if err != nil {
		f.Fatal(err)
	}
	ddl, err := os.ReadFile("../../../test/sql/tables.sql")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range cases {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		for _, c := range strings.Split(string(text), "-- case: ")[1:] {
			_, script, _ := strings.Cut(c, "\n")
			f.Add(script)
		}
	}
	f.Fuzz(func(t *testing.T, script string) {
		j, err := session.JobAt(session.Script{Name: "-", Text: append(slices.Clip(ddl), script...)}, nil, 0)
		if err != nil {
			return
		}
		env := stream.NewEnv(j.Name, nil)
		j.Build(env)
		if _, err := env.StreamGraph(); err != nil && j.Query {
			t.Errorf("the planner accepted what is no valid graph: %v", err)
		}
	})
}
