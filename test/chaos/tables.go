package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/test/chaos/model"
)

// table is a materialized table on the topic of a job.
type table struct {
	model.Table
	name      string
	publisher *job
}

func (t *table) String() string { return t.name }

// These wrap a query in an operator that changes no result.
var subqueries = []string{
	"SELECT K, Seq, Val FROM (%s)",
	"SELECT K, Seq, SUM(Val) AS Val FROM (%s) GROUP BY K, Seq",
	"SELECT K, Seq, Val FROM (%s) QUALIFY ROW_NUMBER() OVER (PARTITION BY K, Seq ORDER BY Val) <= 2",
}

// These compute a model.Row for each key.
var aggregations = []string{
	"SELECT K, COUNT(*) AS n, SUM(Val) AS total, MIN(Seq) AS lo, MAX(Seq) AS hi FROM (%s) GROUP BY K",
	"SELECT K, COUNT(DISTINCT Seq) AS n, SUM(Val) AS total, MIN(Seq) AS lo, MAX(Seq) AS hi FROM (%s) GROUP BY K",
	"SELECT K, SUM(n) AS n, SUM(total) AS total, MIN(lo) AS lo, MAX(hi) AS hi FROM (SELECT K, COUNT(*) AS n, " +
		"SUM(Val) AS total, MIN(Seq) AS lo, MAX(Seq) AS hi FROM (%s) GROUP BY K, MOD(Seq, 3)) GROUP BY K",
}

func sql(script string) []string {
	return []string{"sql", "-t", "remote", "--format", "csv", "-e", script}
}

func (r *run) createTable(rng *rand.Rand) error {
	publisher, err := r.pickPublisher(rng)
	if err != nil {
		return err
	}
	if len(r.tables) == maxTables {
		return errSkipped
	}
	t := &table{model.Table{Skips: oneOf[int64](rng, 3, 7, 11)}, r.newName("table", rng), publisher}
	query := fmt.Sprintf("SELECT * FROM %s WHERE MOD(Seq, %d) <> 0", publisher, t.Skips)
	query = fmt.Sprintf(oneOf(rng, aggregations...), fmt.Sprintf(oneOf(rng, subqueries...), query))
	var script strings.Builder
	for _, setting := range append(drawSettings(rng), fmt.Sprint("parallelism.default=", 1+rng.IntN(2))) {
		fmt.Fprintf(&script, "SET '%s'; ", strings.Replace(setting, "=", "'='", 1))
	}
	fmt.Fprintf(&script, "CREATE OR ALTER MATERIALIZED TABLE %s AS %s", t, query)
	r.tables = append(r.tables, t)
	statement := script.String()
	return r.insist(func() error {
		_, err := r.command(sql(statement)...)
		if err != nil { // A fault may have failed the new table, which then waits for the operator.
			statement = cmp.Or(resumeAdvice.FindString(err.Error()), statement)
		}
		return err
	}, nil)
}

var resumeAdvice = regexp.MustCompile(`ALTER MATERIALIZED TABLE \w+ RESUME`)

func (r *run) suspendTable(rng *rand.Rand) error {
	t, err := pick(rng, r.tables, func(t *table) bool { return t.publisher.runs() })
	if err != nil {
		return err
	}
	alter := "ALTER MATERIALIZED TABLE " + t.name
	if err := r.insist(r.trying(sql(alter+" SUSPEND")...), nil); err != nil {
		return err
	}
	r.pause(between(rng, 0, 3*time.Second))
	return r.insist(r.trying(sql(alter+" RESUME")...), nil)
}

func (r *run) dropAnyTable(rng *rand.Rand) error {
	chosen, err := pick(rng, r.tables, func(*table) bool { return true })
	if err != nil {
		return err
	}
	return r.dropTables(func(t *table) bool { return t == chosen })
}

func (r *run) dropTables(goes func(*table) bool) error {
	for _, t := range r.tables {
		if goes(t) {
			if err := r.insist(r.trying(sql("DROP MATERIALIZED TABLE IF EXISTS "+t.name)...), nil); err != nil {
				return err
			}
		}
	}
	r.tables = slices.DeleteFunc(r.tables, goes)
	return nil
}

func (r *run) checkTable(t *table, reach int64) error {
	out, err := r.query(sql("SELECT K, n, total, lo, hi FROM " + t.name)...)
	if err != nil {
		return err
	}
	_, body, _ := strings.Cut(out, "\n")
	var rows []model.Row
	for line := range strings.Lines(body) {
		var row model.Row
		_, err := fmt.Sscanf(line, "%d,%d,%d,%d,%d", &row.K, &row.Count, &row.Sum, &row.First, &row.Last)
		if err != nil {
			return model.Violated("count", "the row %q is damaged: %v", line, err)
		}
		rows = append(rows, row)
	}
	return t.Check(r.expected(t.publisher, nil), rows, reach)
}
