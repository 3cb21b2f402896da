package sql

import (
	"fmt"
	"strings"
	"testing"
)

const inBatchMode = "SET 'execution.runtime-mode' = 'batch'; SET 'parallelism.default' = '2';\n"

func sequenceTable(name string, rows int64) string {
	return fmt.Sprintf("CREATE TABLE %s (id BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000', "+
		"'fields.id.kind' = 'sequence', 'fields.id.start' = '1', 'fields.id.end' = '%d');\n", name, rows)
}

func TestLimitEndsASourceThatNothingElseReads(t *testing.T) {
	tables := inBatchMode + sequenceTable("endless", 1e15) + sequenceTable("few", 20000)
	for query, want := range map[string]string{
		"SELECT COUNT(*) FROM (SELECT id FROM endless WHERE MOD(id, 1001) = 0 LIMIT 7 OFFSET 2)": "7",
		"SELECT COUNT(*) FROM (SELECT id FROM endless LIMIT 300000)":                             "300000",
		"SELECT COUNT(*) FROM (SELECT id FROM endless LIMIT 0)":                                  "0",
		"SELECT COUNT(id) FROM ((SELECT id FROM few LIMIT 1) UNION ALL SELECT id FROM few)":      "20001",
	} {
		output, err := execute(t, tables+query)
		must(t, err)
		if got := finalRows(t, output); len(got) != 1 || strings.Trim(got[0], `[]()"`) != want {
			t.Errorf("%s: got %q, want %s", query, got, want)
		}
	}
}

// Parquet files skip rows for a Top-N, and answer from their footers. JSON files have neither shortcut.
func TestShortcutsOfParquetKeepResults(t *testing.T) {
	script := inBatchMode + sequenceTable("ids", 3000)
	for _, format := range []string{"json", "parquet"} {
		script += fmt.Sprintf("CREATE TABLE in_%s (id BIGINT, n BIGINT, x DOUBLE, s STRING, p BIGINT) PARTITIONED BY (p) "+
			"WITH ('connector' = 'filesystem', 'path' = '%s', 'format' = '%[1]s');\n", format, t.TempDir())
	}
	tables := script
	for _, format := range []string{"json", "parquet"} {
		script += "INSERT INTO in_" + format + " SELECT id, NULLIF(id / 100 * 50 + MOD(id * 31, 997), 1500), " +
			"NULLIF(MOD(id * 7919, 1499), 7) / 4e0, CAST(NULLIF(id, 2950) AS STRING), NULLIF(id / 200, 9) FROM ids;\n"
	}
	_, err := execute(t, script)
	must(t, err)
	queries := []string{
		"SELECT MIN(id), MAX(n), MIN(p) FROM @",
		"SELECT p, COUNT(*), COUNT(n), MIN(n), MAX(s), MAX(x) FROM @ WHERE p <> 3 GROUP BY p",
		"SELECT p, COUNT(*), COUNT(n), MIN(n), MAX(id) FROM @ WHERE p <> 3 GROUP BY p",
		"SELECT MAX(id), MAX(n - id) FROM @",
		"SELECT COUNT(*), MIN(id) FROM @ WHERE n > 700",
		"SELECT MAX(id) FROM @ GROUP BY n",
		"SELECT MAX(id) FROM @ UNION ALL SELECT SUM(id) FROM @",
		"(SELECT id FROM @ ORDER BY id LIMIT 3) UNION ALL SELECT SUM(id) FROM @",
	}
	for _, key := range []string{"n", "x", "s", "p"} {
		for _, direction := range []string{"ASC", "DESC", "ASC NULLS LAST", "DESC NULLS FIRST"} {
			queries = append(queries, fmt.Sprintf("SELECT * FROM @ WHERE id <> 5 ORDER BY %s %s, id LIMIT 9", key, direction))
		}
	}
	for _, query := range queries {
		sameInBothFormats(t, tables, query)
	}
}

// The fields of a ROW are scanned as columns, also from files that lack some or store them as another type.
func TestFieldsOfRowsInParquetAreColumns(t *testing.T) {
	const (
		table = "CREATE TABLE %s (id BIGINT, r %s, ts AS TO_TIMESTAMP_LTZ(id, 3), WATERMARK FOR ts AS ts) " +
			"WITH ('connector' = 'filesystem', 'path' = '%s', 'format' = '%s');\n"
		place = "CASE WHEN MOD(id, 5) > 0 THEN ROW(CAST(MOD(id, 3) AS STRING), id * 2) END"
	)
	script, tables := inBatchMode+sequenceTable("ids", 500), inBatchMode
	for _, format := range []string{"json", "parquet"} {
		dir := t.TempDir()
		tables += fmt.Sprintf(table, "in_"+format, "ROW<n BIGINT, place ROW<s STRING, x BIGINT>, t TIME>", dir, format)
		script += fmt.Sprintf(table, "old_"+format, "ROW<n INT>", dir, format) +
			fmt.Sprintf(table, "new_"+format, "ROW<place ROW<s STRING, x BIGINT>, n BIGINT, t TIME>", dir, format) +
			"INSERT INTO old_" + format + " SELECT -id, ROW(CAST(id AS INT)) FROM ids WHERE id < 20;\n" +
			"INSERT INTO new_" + format + " SELECT id, CASE WHEN MOD(id, 7) > 0 THEN ROW(" + place +
			", NULLIF(MOD(id, 11), 4), TIME '10:00:00') END FROM ids;\n"
	}
	_, err := execute(t, script)
	must(t, err)
	for _, query := range []string{
		"SELECT a.r.n, COUNT(*), SUM(a.r.place.x), MAX(a.r.t), MAX(ts) FROM @ AS a GROUP BY a.r.n",
		"SELECT id, a.r.place.s, a.r.place, r FROM @ AS a WHERE a.r.n BETWEEN 3 AND 5 OR a.r.place.x IS NULL",
		"SELECT id, a.r.place.x FROM @ AS a WHERE a.r.n > 8 AND a.r.place.s = '1'",
		"SELECT id, a.r.n FROM @ AS a ORDER BY a.r.n, id LIMIT 150",
		"SELECT MIN(a.r.n), COUNT(a.r.n), COUNT(a.r.place.x) FROM @ AS a",
	} {
		sameInBothFormats(t, tables, query)
	}
	plan, err := execute(t, tables+"EXPLAIN SELECT SUM(a.r.place.x) FROM in_parquet AS a")
	if err != nil || !strings.Contains(string(plan), "Scan in_parquet (r.place.x)") {
		t.Errorf("got %s, %v", plan, err)
	}
}

func sameInBothFormats(t *testing.T, tables, query string) {
	t.Helper()
	var rows [2][]string
	for i, table := range []string{"in_parquet", "in_json"} {
		output, err := execute(t, tables+strings.ReplaceAll(query, "@", table))
		must(t, err)
		rows[i] = finalRows(t, output)
	}
	sameRows(t, query, rows[0], rows[1])
}
