package session_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

func planError(statement string) error {
	_, err := session.NewPlan(session.Script{Name: "job.sql", Text: []byte(tables + statement)}, nil, nil)
	return err
}

// namedInManual returns what is in backticks in a row of the manual's table of missing features.
func namedInManual(t *testing.T, row string) (names []string) {
	manual, err := os.ReadFile("../../../docs/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n### Missing from Flink's language\n")
	_, line, _ := strings.Cut(section, "\n| "+row+" |")
	line, _, _ = strings.Cut(line, "\n")
	for _, match := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(line, -1) {
		names = append(names, match[1])
	}
	slices.Sort(names)
	return names
}

// functionsOfClauses use the functions that are part of a clause, and so are in no table of functions.
var functionsOfClauses = []string{
	"SELECT CAST(a AS STRING), TRY_CAST(s AS INT), CURRENT_DATABASE() FROM t",
	"SELECT GROUPING(a), GROUPING_ID(a), GROUP_ID() FROM t GROUP BY ROLLUP (a)",
	`SELECT ROW_NUMBER() OVER w, RANK() OVER w, DENSE_RANK() OVER w, PERCENT_RANK() OVER w, CUME_DIST() OVER w,
		NTILE(2) OVER w, LAG(a) OVER w, LEAD(a) OVER w FROM t WINDOW w AS (ORDER BY a)`,
	`SELECT * FROM t MATCH_RECOGNIZE (ORDER BY ts MEASURES FIRST(x.a) AS f, LAST(x.a) AS l, MATCH_ROWTIME() AS r,
		MATCH_PROCTIME() AS p PATTERN (x) DEFINE x AS TRUE)`,
	"SELECT * FROM CUMULATE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR, INTERVAL '1' DAY)",
	groupWindow("TUMBLE", ""), groupWindow("SESSION", ""), groupWindow("HOP", ", INTERVAL '1' DAY"),
	"CREATE TABLE u (ts TIMESTAMP(3), WATERMARK FOR ts AS SOURCE_WATERMARK())",
	priceModel + `SELECT * FROM ML_PREDICT(TABLE t, MODEL price, DESCRIPTOR(a, s)),
		ML_EVALUATE(TABLE t, MODEL price, DESCRIPTOR(a), DESCRIPTOR(a, s), 'regression')`,
	`CREATE TABLE v (e ARRAY<FLOAT>) WITH ('connector' = 'jdbc', 'url' = 'jdbc:postgresql://127.0.0.1/d',
		'table-name' = 'v'); SELECT * FROM VECTOR_SEARCH(TABLE v, DESCRIPTOR(e), ARRAY[1], 1)`,
}

func groupWindow(name, size string) string {
	return strings.NewReplacer("W_", name+"_", "W(", name+"(", "?", "ts, INTERVAL '1' HOUR"+size).Replace(
		"SELECT W_START(?), W_END(?), W_ROWTIME(?), W_PROCTIME(?) FROM t GROUP BY W(?)")
}

func TestEachFunctionOfFlinkExistsOrIsNamedAsMissing(t *testing.T) {
	present, err := run(t, []byte("SHOW FUNCTIONS"))
	if err != nil {
		t.Fatal(err)
	}
	for _, statement := range functionsOfClauses {
		if err := planError(statement); err != nil {
			t.Error(err)
		}
		for _, call := range regexp.MustCompile(`(\w+)\(`).FindAllStringSubmatch(statement, -1) {
			present = append(present, "+I "+call[1])
		}
	}
	flink, err := os.ReadFile("testdata/flink-functions.txt")
	if err != nil {
		t.Fatal(err)
	}
	var missing []string
	for name := range strings.SplitSeq(strings.TrimSpace(string(flink)), "\n") {
		if name[0] != '#' && !slices.Contains(present, "+I "+name) {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	manual := namedInManual(t, "Functions")
	if !slices.Equal(missing, manual) || !slices.Equal(missing, binder.MissingFunctions()) {
		t.Errorf("%v are missing, but the manual names %v, and the binder %v", missing, manual, binder.MissingFunctions())
	}
	for _, name := range missing {
		for _, query := range []string{"SELECT ?(a) FROM t", "SELECT * FROM TABLE(?(TABLE t))", "SELECT ?(TABLE t)"} {
			err := planError(strings.Replace(query, "?", name, 1))
			if err == nil || !strings.Contains(err.Error(), name+" is not supported") {
				t.Errorf("%s in %s: got %v", name, query, err)
			}
		}
	}
}

func TestMissingStatementsAreNamed(t *testing.T) {
	missing := syntax.MissingStatements()
	if manual := namedInManual(t, "Statements"); !slices.Equal(missing, manual) {
		t.Errorf("the parser names %q, but the manual %q", missing, manual)
	}
	for _, statement := range missing {
		err := planError(statement + " x")
		if err == nil || !strings.Contains(err.Error(), statement+" is not supported") {
			t.Errorf("%s: got %v", statement, err)
		}
	}
}

func TestSpellingsOfRisingWaveAndPostgresGetARemedy(t *testing.T) {
	for statement, want := range map[string]string{
		"SELECT BOOL_OR(s = '') FROM t GROUP BY a":           "4:8: unknown function BOOL_OR; use MAX(condition)",
		"SELECT a FROM t GROUP BY a HAVING bool_and(s = '')": "unknown function BOOL_AND; use MIN(condition)",
		"SELECT BOOL_OR(s = '') FILTER (WHERE a > 1) FROM t": "unknown function BOOL_OR; use MAX(condition)",
		"SELECT BOOL_OR(s = '') OVER (ORDER BY ts) FROM t":   "unknown window function BOOL_OR; use MAX(condition)",
		"SELECT CUONT(s) FROM t GROUP BY a":                  "unknown function CUONT; did you mean COUNT?",
		"SELECT CUONT(DISTINCT s) FROM t GROUP BY a":         "unknown function CUONT; did you mean COUNT?",
		"SELECT UPPER(s) FROM t GROUP BY a":                  "s is neither in GROUP BY",
		"SELECT UPPER(DISTINCT s) FROM t":                    "UPPER is no aggregate function",
		"SELECT ARRAY_LENGTH(ARRAY[a], 1) FROM t":            "unknown function ARRAY_LENGTH; use CARDINALITY(array)",
		"SELECT EXTRACT(EPOCH FROM (ts - ts)) FROM t":        "write TIMESTAMPDIFF(SECOND, b, a)",
		"SELECT CURRENT_DATE - DATE '2020-01-01'":            "cannot apply - to DATE and DATE; for a - b",
		"SELECT ts - INTERVAL '24 HOURS' FROM t":             "write INTERVAL '24' HOUR",
		"SELECT INTERVAL '-1day' AS d":                       "write INTERVAL '-1' DAY",
		"SELECT INTERVAL '1 hour 30 min'":                    "as in INTERVAL '90' MINUTE",
		"CREATE MATERIALIZED VIEW m AS SELECT 1":             "write CREATE MATERIALIZED TABLE",
		"DROP MATERIALIZED VIEW IF EXISTS m":                 "write DROP MATERIALIZED TABLE",
		"SHOW CREATE MATERIALIZED VIEW m":                    "write SHOW CREATE MATERIALIZED TABLE",
		"CREATE MATERIALIZED TABLE IF NOT EXISTS m":          "write CREATE OR ALTER MATERIALIZED TABLE",
		"DROP MATERIALIZED TABLE IF EXISTS m CASCADE":        "first drop the tables and views that read it",
		"CREATE SOURCE c WITH (connector = 'kafka')":         "declare the source with CREATE TABLE",
		"CREATE SINK c INTO hole FROM t":                     "fill it with INSERT INTO",
		"CREATE INDEX i ON t (a)":                            "looked up by its primary key",
		"CREATE UNIQUE INDEX i ON t (a)":                     "looked up by its primary key",

		"CREATE MATERIALIZED TABLE m FRESHNESS = INTERVAL '5 seconds' AS SELECT 1": "write INTERVAL '5' SECOND",
	} {
		if err := planError(statement); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", statement, err, want)
		}
	}
}
