package sql

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// adaptiveScript runs a statement in stages of up to 8 subtasks, each of which gets about the given volume.
func adaptiveScript(volume, statement string) string {
	const key = "SET 'execution.batch.adaptive.auto-parallelism."
	return key + "max-parallelism' = '8';" + key + "avg-data-volume-per-task' = '" + volume + "';" +
		batchScript(statement)
}

func batchScript(statement string) string {
	return `SET 'execution.runtime-mode' = 'batch';
		CREATE TABLE numbers (id INT) WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000',
		  'fields.id.kind' = 'sequence', 'fields.id.start' = '1', 'fields.id.end' = '3000');
		CREATE VIEW t AS SELECT id, MOD(id, 50) AS k, MOD(id * 7919, 1000) AS v FROM numbers;` + statement
}

func TestTheParallelismOfAStageFollowsItsInput(t *testing.T) {
	for volume, want := range map[string]int{"1 b": 8, "1 gb": 1} {
		dir := t.TempDir()
		_, err := execute(t, adaptiveScript(volume, fmt.Sprintf(`
			CREATE TABLE sums WITH ('connector' = 'filesystem', 'path' = '%s', 'format' = 'csv')
			AS SELECT v, SUM(id) AS total FROM t GROUP BY v`, filepath.Join(dir, "sums"))))
		must(t, err)
		files, err := os.ReadDir(filepath.Join(dir, "sums"))
		must(t, err)
		if len(files) != want {
			t.Errorf("with %s per subtask, the sink has written %d files, want %d", volume, len(files), want)
		}
	}
}

func TestResultsDoNotDependOnTheParallelismOfAStage(t *testing.T) {
	sortedRows := func(script string) []string {
		output, err := execute(t, script)
		must(t, err)
		return slices.Sorted(strings.Lines(string(output)))
	}
	for _, query := range []string{
		"SELECT k, COUNT(DISTINCT v), SUM(id) FROM t GROUP BY ROLLUP (k)",
		"SELECT a.id, b.id FROM t a FULL JOIN (SELECT * FROM t WHERE k < 9) b ON a.v = b.id",
		"SELECT id FROM t WHERE v NOT IN (SELECT id FROM t WHERE k < 25)",
		"SELECT id, SUM(v) OVER (PARTITION BY k ORDER BY id), MAX(id) OVER (PARTITION BY v) FROM t",
		"SELECT id, total FROM t JOIN (SELECT k, SUM(v) AS total FROM t GROUP BY k) USING (k) ORDER BY v, id LIMIT 20",
	} {
		want := sortedRows(batchScript(query))
		for _, volume := range []string{"1 b", "16 kb", "1 gb"} {
			if got := sortedRows(adaptiveScript(volume, query)); len(got) < 20 || !slices.Equal(got, want) {
				t.Errorf("%s\nwith %s per subtask: its %d rows are not the %d of a fixed parallelism",
					query, volume, len(got), len(want))
			}
		}
	}
}
