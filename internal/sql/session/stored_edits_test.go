package session_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// apply returns the changes for which a project needs requests, or its error.
func (c *cluster) apply(dir string, files ...string) string {
	project := session.Project{Name: "shop", Dir: dir, Settings: map[string]string{"parallelism.default": "1"}}
	for i, text := range files {
		project.Scripts = append(project.Scripts, session.Script{Name: fmt.Sprint(i), Text: []byte(text)})
	}
	steps, err := project.Plan(shipped(c.stored))
	if err != nil {
		return err.Error()
	}
	var done []string
	for _, step := range steps {
		if c.stored.Fulfills(step.Changes[0]) {
			continue
		}
		some, err := c.accept(step)
		if err != nil {
			return err.Error()
		}
		done = append(done, some...)
	}
	return strings.Join(done, "|")
}

func TestOneApplyEditsAGraph(t *testing.T) {
	const top = "CREATE MATERIALIZED TABLE top AS SELECT * FROM large;"
	const graph = orders + paid + totals + large + top
	for _, edit := range []struct {
		replaced []string
		want     string // the last changes
	}{
		{[]string{"AS total", "AS spent", "usr, total FROM totals WHERE total", "usr, spent FROM totals WHERE spent"},
			"totals|refill large|refill top"},
		{[]string{"SUM(amount) AS total, ", "", "usr, total FROM totals WHERE total", "usr FROM totals WHERE n"},
			"totals|refill large|refill top"},
		{[]string{"amount INT", "amount BIGINT"}, "totals|refill large|refill top"},
		{[]string{"AS n", "AS n, MIN(amount) AS low", "usr, total", "usr, total, low"}, "totals|refill large|refill top"},
		{[]string{"usr, SUM", "usr, amount, SUM", "BY usr", "BY usr, amount", "usr, total", "usr, amount, total"},
			"totals|refill large|refill top"},
		{[]string{"* FROM large", "usr, total FROM totals", large, ""}, "refill top|drop large"},
	} {
		c, edited := newCluster(t), strings.NewReplacer(edit.replaced...).Replace(graph)
		c.apply("", graph)
		if got := c.apply("", edited); !strings.HasSuffix(got, edit.want) {
			t.Errorf("%q: got %s, want %s", edit.replaced, got, edit.want)
		}
		c.stored.Find("top").Run.Ended = catalog.Failed
		if got := c.apply("", edited); got != "resume top" {
			t.Errorf("%q: after a failure, got %s", edit.replaced, got)
		}
	}
}

func TestAReaderFollowsWhatItsStarMeans(t *testing.T) {
	const bounds = "CREATE OR ALTER MATERIALIZED TABLE bounds AS SELECT usr, %s FROM orders GROUP BY usr;"
	const low, high = "MIN(amount) AS low", "MAX(amount) AS high"
	newCluster(t).expect(inCluster(), orders+fmt.Sprintf(bounds, low+", "+high)+
		"CREATE VIEW v (k, a, b) AS SELECT * FROM bounds; CREATE MATERIALIZED TABLE firsts AS SELECT k, a FROM v;"+
		"CREATE MATERIALIZED TABLE named AS SELECT usr, low FROM bounds",
		"create orders|create bounds|create v|create firsts|create named",
		fmt.Sprintf(bounds, high+", "+low), "migrate bounds|refill firsts",
		"DROP MATERIALIZED TABLE firsts; DROP VIEW v; CREATE MATERIALIZED TABLE copy AS SELECT * FROM bounds",
		"drop firsts|drop v|create copy",
		fmt.Sprintf(bounds, high+", "+low+", COUNT(*) AS n"), "refill bounds|refill copy",
	)
}

func TestApplyReturnsToTheLastGoodProject(t *testing.T) {
	const good = orders + paid + totals + large
	c := newCluster(t)
	c.apply("", good)
	before := c.stored.Find("large").Definition
	c.apply("", strings.NewReplacer("AS total", "AS spent", "total FROM totals WHERE total", "n FROM totals WHERE n").
		Replace(good))
	c.stored.Set(before) // Its refill has failed.
	run := &c.stored.Find("large").Run
	run.Ended, run.Outdated = catalog.Failed, "totals no longer has the column total"
	if got, want := c.apply("", good), "migrate totals|refresh large"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRepeatedEditReachesAReaderThatHasNotFollowed(t *testing.T) {
	const alter = "ALTER VIEW paid AS SELECT * FROM orders WHERE amount > 1"
	c := newCluster(t)
	c.expect(inCluster(), orders+paid+totals, "create orders|create paid|create totals")
	before := c.stored.Find("totals").Definition
	c.expect(inCluster(), alter, "alter paid|refill totals")
	c.stored.Set(before) // The refill was refused.
	c.expect(inCluster(), alter, "keep paid|refill totals", alter, "keep paid")

	c = newCluster(t)
	c.apply("", orders, paid)
	c.expect(inCluster(), totals, "create totals")
	before = c.stored.Find("totals").Definition
	for _, want := range []string{"alter paid|refill totals", "refill totals"} {
		c.stored.Set(before)
		if got := c.apply("", orders, strings.Replace(paid, "> 0", "> 1", 1)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSettingsThatHaveChangedRowsRefill(t *testing.T) {
	for _, edit := range [][4]string{
		{"state.ttl", "1 h", "0", "refill"}, {"state.ttl", "1 h", "60 min", "migrate"},
		{"on-error", "skip", "fail", "refill"}, {"on-error", "fail", "skip", "migrate"},
		{"sink.not-null-enforcer", "DROP", "ERROR", "refill"}, {"overflow", "report", "error", "refill"},
		{"sink.type-length-enforcer", "IGNORE", "ERROR", "refill"}, {"source.idle-timeout", "1 s", "0", "refill"},
		{"sink.upsert-materialize", "NONE", "AUTO", "refill"}, {"batch-rows", "1", "2", "migrate"},
	} {
		set := func(value string) string { return fmt.Sprintf("SET 'table.exec.%s' = '%s';", edit[0], value) }
		c := newCluster(t)
		c.expect(inCluster(), orders+paid+set(edit[1])+totals, "create orders|create paid|create totals")
		c.expect(inCluster(), set(edit[2])+orAlter+perUser, edit[3]+" totals")
	}
	c := newCluster(t)
	c.expect(inCluster(), orders+paid+totals, "create orders|create paid|create totals")
	c.expect(inCluster(), "SET 'table.exec.state.ttl' = '0 s'; SET 'table.exec.overflow' = 'report';"+orAlter+perUser,
		"migrate totals")
	c.expect(inCluster(), "SET 'table.exec.state.ttl' = '1 h';"+orAlter+perUser, "refill totals")
	c.expect(inCluster(), "ALTER MATERIALIZED TABLE totals"+perUser, "keep totals") // It keeps its settings.
	c.expect(inCluster(), orAlter+perUser, "refill totals")
}

func TestAnotherDatabaseUserRefills(t *testing.T) {
	newCluster(t).expect(inCluster(),
		"CREATE TABLE a (n INT) WITH ('connector' = 'jdbc', 'url' = 'jdbc:postgresql://db/d?user=${env:A}', "+
			"'table-name' = 'a');"+
			"CREATE MATERIALIZED TABLE m WITH ('connector' = 'blackhole') AS SELECT n FROM a", "create a|create m",
		"ALTER TABLE a SET ('url' = 'jdbc:postgresql://db/d?user=${env:B}')", "alter a|refill m",
		"ALTER TABLE a SET ('username' = '${env:C}')", "alter a|refill m",
		"ALTER TABLE a SET ('password' = '${env:P}')", "alter a|migrate m",
	)
}

func TestOptionsThatHaveChosenTheInputRefill(t *testing.T) {
	newCluster(t).expect(inCluster(),
		"CREATE TABLE a (n INT) WITH ('connector' = 'kafka', 'topic' = 'a', 'format' = 'json', "+
			"'properties.bootstrap.servers' = 'broker:9092', 'scan.startup.mode' = 'latest-offset');"+
			"CREATE MATERIALIZED TABLE m AS SELECT n, COUNT(*) AS c FROM a GROUP BY n", "create a|create m",
		"ALTER TABLE a SET ('scan.startup.mode' = 'earliest-offset')", "alter a|refill m",
		"ALTER TABLE a SET ('json.ignore-parse-errors' = 'false')", "alter a|migrate m",
		"ALTER TABLE a SET ('json.ignore-parse-errors' = 'true')", "alter a|migrate m",
		"ALTER TABLE a SET ('properties.client.id' = 'shop')", "alter a|migrate m",
		"ALTER TABLE a RESET ('json.ignore-parse-errors')", "alter a|refill m",
	)
}

func TestWorkersReplayDefinitionsUnderTheirOwnSettings(t *testing.T) {
	c := newCluster(t)
	c.expect(inCluster(), "CREATE TEMPORARY TABLE a (n INT, f STRING METADATA FROM 'file.name' VIRTUAL) WITH ("+
		"'connector' = 'filesystem', 'path' = '/in', 'format' = 'csv', 'source.monitor-interval' = '1 s');"+
		"CREATE TEMPORARY VIEW v AS SELECT * FROM a;"+
		"SET 'table.column-expansion-strategy' = 'EXCLUDE_ALIASED_VIRTUAL_METADATA_COLUMNS';"+
		"CREATE MATERIALIZED TABLE m AS SELECT DISTINCT n, f FROM v", "create m")
	spec := sqljob.Maintaining(&c.stored.Find("m").Definition)
	if _, err := session.JobAt(spec.Script, spec.Settings, 0); err != nil {
		t.Error(err)
	}
}

func TestNameOfATopicAndOfAStoredTable(t *testing.T) {
	c := newCluster(t)
	live := func(s *session.Script) *session.Script {
		s.Topics = func() ([]string, error) { return []string{"a", "totals"}, nil }
		return s
	}
	c.expect(live(inCluster()), numbers("a", 1)+numbers("b", 2)+orders+paid+totals+"SELECT * FROM a",
		"create a|create b|create orders|create paid|create totals|1")
	for script, want := range map[string]string{
		"SELECT * FROM a":                          "!write cluster.`a` for the table, or declare the topic",
		"CREATE TABLE copy LIKE a":                 "!'topic' = 'a'",
		"SELECT * FROM cluster.a; SELECT * FROM b": "1|2",
		numbers("a", 3) + "SELECT * FROM a":        "3",
		"CREATE VIEW v AS SELECT * FROM totals":    "",

		"CREATE MATERIALIZED TABLE m AS SELECT DISTINCT n FROM a": "!both a topic and a table",
	} {
		c.expect(live(new(session.Script)), script, want)
	}
	// The gateway passes topics as facts.
	c.expect(&session.Script{Facts: map[string]string{sqljob.TopicFact("a"): "{}"}}, "SELECT * FROM a", "!both a topic")
}

func TestScriptInASubfolderIsNotDropped(t *testing.T) {
	c, dir := newCluster(t), t.TempDir()
	c.apply(dir, orders, paid, totals)
	moved := filepath.Join(dir, "marts", "daily", "totals.sql")
	if err := os.MkdirAll(filepath.Dir(moved), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, file := range [][2]string{{totals, moved}, {totals + "(", moved}, {"SELECT * FROM totals", "drop totals"}} {
		if err := os.WriteFile(moved, []byte(file[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := c.apply(dir, orders, paid); !strings.Contains(got, file[1]) {
			t.Errorf("with %s: got %s, want %s", file[0], got, file[1])
		}
	}
}

func TestUnchangedProjectNeedsNoRequest(t *testing.T) {
	c, files := newCluster(t), []string{large, totals, paid, orders}
	c.apply("", files...)
	if got := c.apply("", files...); got != "" || len(c.stored.Tables) != len(files) {
		t.Errorf("got %q with %d tables", got, len(c.stored.Tables))
	}
}

func BenchmarkPlanOfAnUnchangedProject(b *testing.B) {
	project := session.Project{Name: "shop"}
	for i := range 1000 {
		text := fmt.Sprintf("CREATE MATERIALIZED TABLE t%d AS SELECT DISTINCT usr FROM orders", i)
		project.Scripts = append(project.Scripts, session.Script{Name: fmt.Sprint(i), Text: []byte(text)})
	}
	project.Scripts = append(project.Scripts, session.Script{Name: "orders", Text: []byte(orders)})
	stored := newCluster(nil).stored
	steps, err := project.Plan(stored)
	for _, step := range steps {
		stored.Set(*step.Changes[0].To)
	}
	for err == nil && b.Loop() {
		_, err = project.Plan(stored)
	}
	if err != nil {
		b.Fatal(err)
	}
}

func TestEditsThatNeedNoHistory(t *testing.T) {
	const (
		source = "CREATE TABLE s (k INT, v INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', " +
			"'topic' = 's', 'format' = 'json', 'properties.bootstrap.servers' = 'broker:9092', 'properties.group.id' = 'g');"
		sums    = " AS SELECT k, SUM(v) AS a, COUNT(*) AS b FROM s GROUP BY k"
		windows = " (PRIMARY KEY (k, window_end) NOT ENFORCED) AS SELECT k, window_end, SUM(v) AS a, COUNT(*) AS b " +
			"FROM TUMBLE(TABLE s, DESCRIPTOR(ts), INTERVAL '1' DAY) GROUP BY k, window_start, window_end"
		outside = " (PRIMARY KEY (k) NOT ENFORCED) WITH ('connector' = 'jdbc', 'url' = 'jdbc:postgresql://127.0.0.1:1/d', " +
			"'table-name' = 'm')" + sums
		define = "CREATE OR ALTER MATERIALIZED TABLE m"
	)
	for _, e := range []struct{ from, to, want string }{ // It wants an action for each of those three tables.
		{"AS b", "AS c", "migrate migrate refill"},
		{", COUNT(*) AS b", "", "migrate migrate refill"},
		{"AS b", "AS b, SUM(v) / COUNT(*) AS c, 'x' AS d", "migrate migrate refill"},
		{"SUM(v) AS a, COUNT(*) AS b", "COUNT(*) AS b, SUM(v) AS a", "migrate migrate migrate"},
		{"SUM(v) AS a, COUNT(*) AS b", "SUM(v) AS b, COUNT(*) AS a", "refill refill refill"},
		{"SUM(v)", "SUM(v) + 1", "migrate refill refill"},
		{"SUM(v)", "SUM(v + 1)", "refill refill refill"},
		{"AS b", "AS b, MAX(v) AS c", "refill refill refill"},
		{"GROUP", "WHERE v > 0 GROUP", "refill refill refill"},
		{"SELECT k,", "SELECT k AS id,", "migrate"},
		{"BY k", "BY k HAVING COUNT(*) > 1", "migrate"},
	} {
		for i, want := range strings.Fields(e.want) {
			table := []string{sums, windows, outside}[i]
			newCluster(t).expect(inCluster(), source+define+table, "create s|create m",
				"ALTER TABLE s ADD unused STRING", "alter s|migrate m",
				define+strings.Replace(table, e.from, e.to, 1), want+" m")
		}
	}
	const later = "ALTER TABLE s MODIFY WATERMARK FOR ts AS ts - INTERVAL '1' HOUR"
	newCluster(t).expect(inCluster(), source+define+windows, "create s|create m", later, "alter s|refill m")
}

func TestAModelIsPartOfATable(t *testing.T) {
	c, path := newCluster(t), filepath.Join(t.TempDir(), "model.json")
	define := "CREATE TEMPORARY MODEL m INPUT (amount DOUBLE, payments BIGINT, average DOUBLE) OUTPUT (score DOUBLE) " +
		"WITH ('provider' = 'xgboost', 'path' = '" + path + "');" + orAlter + " AS SELECT usr, MAX(score) AS score FROM " +
		"ML_PREDICT((SELECT usr, 1e0 AS a, CAST(amount AS BIGINT) AS b, 2e0 AS c FROM orders), MODEL m, " +
		"DESCRIPTOR(a, b, c)) GROUP BY usr"
	install := func(version string) {
		content, err := os.ReadFile("../../../examples/fraud/" + version)
		if err = errors.Join(err, os.WriteFile(path, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	start := func() error {
		spec, env := sqljob.Maintaining(&c.stored.Find("totals").Definition), stream.NewEnv("totals", nil)
		j, err := session.JobAt(spec.Script, spec.Settings, 0)
		if err == nil {
			j.Build(env)
			_, err = env.StreamGraph()
		}
		return err
	}
	install("v1.json")
	c.expect(inCluster(), orders+define, "create orders|create totals")
	c.expect(inCluster(), define, "keep totals")
	install("v2.json")
	if err := start(); !strings.Contains(fmt.Sprint(err), "put that version back") {
		t.Errorf("the start with another model: %v", err)
	}
	c.expect(inCluster(), define, "refill totals")
	if err := errors.Join(start(), os.Remove(path)); err != nil {
		t.Error(err)
	}
	c.expect(inCluster(), define, "keep totals")
}
