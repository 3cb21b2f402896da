package session_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// starSchema writes tables of 3,000, 300 and 3 rows. Each row refers to one of the next table.
func starSchema(t *testing.T) (dir, script string) {
	t.Helper()
	dir, script = t.TempDir(), "SET 'execution.runtime-mode' = 'batch';"
	for name, rows := range map[string]int{"large": 3000, "medium": 300, "small": 3} {
		var lines strings.Builder
		for id := range rows {
			fmt.Fprintf(&lines, "%d,%d\n", id, id%map[int]int{3000: 300, 300: 3, 3: 1}[rows])
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(lines.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		script += fmt.Sprintf("CREATE TABLE %s (%[1]s_id INT, %[1]s_ref INT) WITH ('connector' = 'filesystem', "+
			"'path' = '%s', 'format' = 'csv');", name, filepath.Join(dir, name))
	}
	return dir, script
}

const starJoin = "SELECT COUNT(*) FROM large, medium, small " +
	"WHERE large_ref = medium_id AND medium_ref = small_id AND small_id = 1"

func TestBatchPlans(t *testing.T) {
	_, tables := starSchema(t)
	for _, c := range []struct {
		query, result string
		has           []string // in this order
		lacks         string
	}{
		{
			query: starJoin, result: "+I 1000",
			has: []string{"Join INNER on large_ref = medium_id  [state: the right input, broadcast",
				"RuntimeFilter large_ref in medium_id", "Scan large", "Join INNER on medium_ref = small_id"},
		},
		{
			query: "SELECT COUNT(*) FROM small LEFT JOIN large ON small_id = large_ref", result: "+I 30",
			has: []string{"[state: the left input, until", "RuntimeFilter large_ref in small_id"},
		},
		{
			query: "SELECT COUNT(*) FROM large LEFT JOIN small ON small_id = large_ref", result: "+I 3000",
			has: []string{"the right input, broadcast"}, lacks: "RuntimeFilter",
		},
		{
			query:  "SELECT COUNT(*) FROM medium WHERE EXISTS (SELECT 1 FROM small WHERE small_id > medium_ref)",
			result: "+I 200", has: []string{"Join SEMI on small_id > medium_ref"}, lacks: "INNER",
		},
		{
			query: "SELECT COUNT(*) FROM large JOIN medium ON large_ref = medium_id " +
				"WHERE large_id = 1 AND medium_ref = 1 OR large_id = 2 AND medium_ref = 0",
			result: "+I 1", has: []string{"Filter large_id = 1 OR large_id = 2"},
		},
		{
			query:  "SELECT COUNT(*) FROM small WHERE small_id < (SELECT COUNT(*) FROM large WHERE large_ref = small_id)",
			result: "+I 3", has: []string{"GroupAggregate COUNT(*) by", "RuntimeFilter large_ref in"},
		},
		{
			query:  "SELECT COUNT(DISTINCT large_ref), SUM(DISTINCT MOD(large_id, 3)), COUNT(*) FROM large",
			result: "+I 300,3,3000", lacks: "Aggregate COUNT(DISTINCT",
			has: []string{"Union", "LocalHashGroupAggregate by large_ref", "LocalHashGroupAggregate by large_id % 3"},
		},
	} {
		rows, err := run(t, []byte(tables+c.query+"; EXPLAIN "+c.query))
		if err != nil || rows[0] != c.result {
			t.Fatalf("%s: got %v, %v, want %s", c.query, rows, err, c.result)
		}
		plan := strings.Join(rows[1:], "\n")
		rest, found := plan, true
		for i := 0; i < len(c.has) && found; i++ {
			_, rest, found = strings.Cut(rest, c.has[i])
		}
		if !found || c.lacks != "" && strings.Contains(plan, c.lacks) {
			t.Errorf("%s: want %q and not %q in\n%s", c.query, c.has, c.lacks, plan)
		}
	}
}

func TestAnUnusableSpillDirectoryIsNamed(t *testing.T) {
	dir, tables := starSchema(t)
	noDirectory := filepath.Join(dir, "small")
	t.Setenv(job.EnvSettings, fmt.Sprintf(`{"taskmanager.memory.managed.size": "64 b", "io.tmp.dirs": %q}`, noDirectory))
	for _, query := range []string{
		"SELECT DISTINCT large_id FROM large", "SELECT 1 FROM large JOIN large AS other USING (large_id)",
	} {
		_, err := run(t, []byte(tables+"SET 'table.exec.batch-rows' = '100';"+query))
		if err == nil || !strings.Contains(err.Error(), noDirectory) || !strings.Contains(err.Error(), "io.tmp.dirs") {
			t.Errorf("%s: got %v, want the directory and its setting", query, err)
		}
	}
}

func graphOf(t *testing.T, script session.Script) (*session.Job, *graph.JobGraph) {
	t.Helper()
	j, err := session.JobAt(script, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	env := stream.NewEnv("test", nil)
	j.Build(env)
	g, err := env.StreamGraph()
	if err != nil {
		t.Fatal(err)
	}
	compiled, err := graph.Translate(g)
	if err != nil {
		t.Fatal(err)
	}
	return j, compiled.Job
}

func TestWorkersPlanWithTheStatisticsOfTheClient(t *testing.T) {
	dir, tables := starSchema(t)
	script := session.Script{Name: "-", Text: []byte(tables + starJoin)}
	j, client := graphOf(t, script)
	if err := os.Rename(filepath.Join(dir, "large"), filepath.Join(dir, "small")); err != nil {
		t.Fatal(err)
	}
	if _, worker := graphOf(t, j.Script); worker.Hash != client.Hash {
		t.Error("the worker built another graph")
	}
	if _, later := graphOf(t, script); later.Hash == client.Hash {
		t.Error("the files do not affect the graph")
	}
}

func TestBatchJobsWithCheckpointsKeepKeyedState(t *testing.T) {
	_, tables := starSchema(t)
	for setting, want := range map[string]bool{"": false, "SET 'execution.checkpointing.interval' = '10 ms';": true} {
		_, g := graphOf(t, session.Script{Name: "-", Text: []byte(tables + setting + starJoin)})
		keyed := slices.ContainsFunc(g.Vertices, func(v graph.JobVertex) bool { return !v.Source && v.Operators[0].Stateful })
		if keyed != want || g.Config.Checkpointing.Interval > 0 != want || g.Config.Checkpointing.Interval == 0 {
			t.Errorf("%q: keyed state: %v, interval: %s", setting, keyed, g.Config.Checkpointing.Interval)
		}
		if rows, err := run(t, []byte(tables+setting+starJoin)); err != nil || !slices.Equal(rows, []string{"+I 1000"}) {
			t.Errorf("%q: got %v, %v", setting, rows, err)
		}
	}
}
