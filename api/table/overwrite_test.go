package table_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/table"
)

func TestInsertOverwrite(t *testing.T) {
	dir := t.TempDir()
	run := func(mode stream.RuntimeMode, sql string) error {
		_, err := job.Execute(t.Context(), t.Name(), func(env *stream.Env) {
			table.NewEnv(env.RuntimeMode(mode).Parallelism(2)).Exec(fmt.Sprintf(`
				CREATE TABLE t (v INT, d DATE, h INT) PARTITIONED BY (d, h)
				WITH ('connector' = 'filesystem', 'path' = '%s', 'format' = 'csv');
				CREATE TABLE nowhere (v INT) WITH ('connector' = 'blackhole');`, dir) + sql)
		})
		return err
	}
	const day = "d = DATE '2024-01-02'"
	for _, step := range []struct{ sql, want, refusal string }{
		{sql: "INSERT INTO t PARTITION (" + day + ") VALUES (1, 1), (2, 2), (3, 3)", want: "h=1:1 h=2:2 h=3:3"},
		{sql: "INSERT OVERWRITE t PARTITION (" + day + ") VALUES (4, 1), (5, 1)", want: "h=1:4 h=1:5 h=2:2 h=3:3"},
		{sql: "INSERT OVERWRITE t SELECT v * 10, d, h FROM t WHERE h < 3", want: "h=1:40 h=1:50 h=2:20 h=3:3"},
		{sql: "INSERT OVERWRITE t PARTITION (" + day + ", h = 1) SELECT v FROM t WHERE v < 0", want: "h=2:20 h=3:3"},
		{sql: "INSERT OVERWRITE t SELECT CAST(CONCAT('x', CAST(v AS STRING)) AS INT), d, h FROM t", refusal: "x"},
		{sql: "INSERT OVERWRITE t PARTITION (v = 1) SELECT d, h FROM t", refusal: "no partition column"},
		{sql: "INSERT OVERWRITE nowhere VALUES (1)", refusal: "needs a filesystem or iceberg table"},
		{refusal: "one overwrites it", sql: `EXECUTE STATEMENT SET BEGIN
			INSERT OVERWRITE t PARTITION (` + day + `) VALUES (1, 1);
			INSERT INTO t PARTITION (` + day + `, h = 1) VALUES (2); END`},
		{want: "h=2:20 h=3:7 h=4:8", sql: `EXECUTE STATEMENT SET BEGIN
			INSERT OVERWRITE t PARTITION (` + day + `, h = 3) VALUES (7);
			INSERT OVERWRITE t PARTITION (` + day + `, h = 4) VALUES (8); END`},
	} {
		before := partitionRows(t, dir)
		err := run(stream.Batch, step.sql)
		if step.refusal != "" {
			wantText(t, err, step.refusal)
			step.want = before
		} else if err != nil {
			t.Fatalf("%s: %v", step.sql, err)
		}
		if got := partitionRows(t, dir); got != step.want {
			t.Fatalf("after %s the table has %q, want %q", step.sql, got, step.want)
		}
	}
	wantText(t, run(stream.Streaming, "INSERT OVERWRITE t SELECT * FROM t"), "needs batch mode")
}

func partitionRows(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(dir + "/d=2024-01-02/*/*")
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for v := range strings.FieldsSeq(string(content)) {
			rows = append(rows, filepath.Base(filepath.Dir(name))+":"+v)
		}
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}
