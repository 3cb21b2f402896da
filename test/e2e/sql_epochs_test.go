//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// Each transaction credits and debits the same sum. The two sides come through different slots, and meet again in
// tables and in queries. The tables have both backends, and different parallelisms and freshness.
func TestGraphsOfTablesShowWholeTransactions(t *testing.T) {
	t.Parallel()
	s, sqlPort := newBank(t, 1)
	connect := func() *pgx.Conn {
		c, err := pgx.Connect(t.Context(),
			fmt.Sprintf("postgresql://ann@127.0.0.1:%d?default_query_exec_mode=exec", sqlPort))
		s.must(err)
		t.Cleanup(func() { _ = c.Close(context.Background()) }) // A canceled read has closed it.
		return c
	}
	admin := connect()
	run := func(script string) {
		t.Helper()
		_, err := admin.Exec(t.Context(), script)
		s.must(err)
	}
	for name, table := range map[string]string{"credits": "credits", "debits": "debits", "debits2": "debits"} {
		run(fmt.Sprintf(`CREATE TABLE %s (id INT PRIMARY KEY NOT ENFORCED, amount BIGINT) WITH (
			'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'username' = 'postgres', 'port' = '%s',
			'database-name' = 'postgres', 'schema-name' = 'public', 'table-name' = '%s', 'slot.name' = '%[1]s')`,
			name, s.port, table))
	}
	const sums = "SELECT MOD(id, 5) AS k, SUM(%s) AS amount FROM balances GROUP BY MOD(id, 5)"
	run(`SET 'parallelism.default' = '1';
		CREATE MATERIALIZED TABLE c AS SELECT * FROM credits;
		CREATE MATERIALIZED TABLE d FRESHNESS = INTERVAL '1' HOUR AS SELECT * FROM debits;
		CREATE MATERIALIZED TABLE balances (PRIMARY KEY (id) NOT ENFORCED) AS
		SELECT c.id, c.amount AS credit, d.amount AS debit FROM c JOIN debits2 d ON c.id = d.id;
		CREATE MATERIALIZED TABLE lft AS ` + fmt.Sprintf(sums, "credit") + `;
		SET 'state.backend.type' = 'pebble'; SET 'parallelism.default' = '2';
		CREATE MATERIALIZED TABLE rgt AS ` + fmt.Sprintf(sums, "debit") + `;
		CREATE MATERIALIZED TABLE diamond (PRIMARY KEY (k) NOT ENFORCED) AS
		SELECT l.k, l.amount AS credit, r.amount AS debit FROM lft l JOIN rgt r ON l.k = r.k`)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer func() { stop(); running.Wait() }()
	repeat := func(pause time.Duration, f func()) {
		running.Go(func() {
			for tick := time.Tick(pause); ctx.Err() == nil && !t.Failed(); <-tick {
				f()
			}
		})
	}
	database, err := pgx.Connect(ctx, "postgresql://postgres@127.0.0.1:"+s.port)
	s.must(err)
	t.Cleanup(func() { _ = database.Close(context.Background()) })
	var transfers atomic.Int64
	repeat(20*time.Millisecond, func() {
		_, err := database.Exec(ctx, "UPDATE credits SET amount = amount + 1 WHERE id <= 14; "+
			"UPDATE debits SET amount = amount + 2 WHERE id BETWEEN 11 AND 17")
		if transfers.Add(1); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	})

	const opening = bankAccounts * (bankAccounts + 1) / 2
	shown := map[string]*atomic.Int64{} // the transfers that each query has seen
	var switches atomic.Int64           // odd while rgt is suspended
	for _, query := range []string{
		"SELECT credit, debit FROM balances",
		"SELECT credit, debit FROM diamond",
		"SELECT c.amount, d.amount FROM c JOIN d ON c.id = d.id",
		"SELECT l.amount, d.debit FROM lft l JOIN diamond d ON l.k = d.k",
		"BEGIN ISOLATION LEVEL REPEATABLE READ;SELECT amount, 0 AS n FROM c;SELECT 0 AS n, amount FROM d;ROLLBACK",
	} {
		c, latest := connect(), new(atomic.Int64)
		shown[query] = latest
		repeat(prereq.Size[time.Duration](500, 50)*time.Millisecond, func() {
			began, before := time.Now(), switches.Load()
			credit, debit, err := sumColumns(ctx, c, query)
			// While rgt is suspended, diamond cannot follow lft, and a query of both waits for a minute at most.
			gaveUp := (before%2 == 1 || switches.Load() != before) && time.Since(began) > time.Minute
			switch n := (credit - opening) / 14; {
			case ctx.Err() != nil:
			case err != nil && strings.Contains(err.Error(), "repeat it"): // A fault has ended a read that had begun.
			case gaveUp && strings.Contains(fmt.Sprint(err), "table diamond is behind table lft"):
			case err != nil || credit != debit || (credit-opening)%14 != 0 || n < latest.Load():
				t.Errorf("%s: %d credits and %d debits after %d transfers: %v", query, credit, debit, latest.Load(), err)
			default:
				latest.Store(n)
			}
		})
	}
	goesOn := func(after string) {
		t.Helper()
		want := transfers.Load()
		for query, latest := range shown {
			s.must(s.m.Await(2*time.Minute, query+" after "+after, func(context.Context) (bool, error) {
				return latest.Load() > want || t.Failed(), nil
			}))
		}
	}
	goesOn("the start")
	const asJob = "SET 'execution.runtime-mode' = 'batch'; SET 'parallelism.default' = '1';" +
		"SELECT (SELECT SUM(amount) FROM c) - (SELECT SUM(debit) FROM diamond) AS balance"
	s.says(true, []string{"sql", "-m", s.m.JobManagers[0].REST, "--json", "-e", asJob}, `["0"]`)
	s.query("CREATE TABLE report (balance bigint)")
	s.flinkGo(s.onCluster(`SET 'execution.runtime-mode' = 'batch'; SET 'parallelism.default' = '1';
		CREATE TEMPORARY TABLE report (balance BIGINT) WITH ('connector' = 'jdbc', 'username' = 'postgres',
			'url' = 'jdbc:postgresql://127.0.0.1:` + s.port + `/postgres', 'table-name' = 'report');
		INSERT INTO report SELECT (SELECT SUM(amount) FROM c /*+ OPTIONS('scan.mode' = 'snapshot') */) -
			(SELECT SUM(debit) FROM diamond /*+ OPTIONS('scan.mode' = 'snapshot') */)`)...)
	s.awaitRows("an INSERT", map[string]int{"0": 1}, func() map[string]int { return s.query("TABLE report") })
	s.flinkGo("rescale", "-p", "2", "balances")
	goesOn("a rescale")
	s.flinkGo("cancel", "balances")
	goesOn("a cancellation")
	switches.Add(1)
	run("ALTER MATERIALIZED TABLE rgt SUSPEND")
	suspendedAt := transfers.Load()
	s.must(s.m.Await(time.Minute, "later transfers", func(ctx context.Context) (bool, error) {
		credit, _, err := sumColumns(ctx, admin, "SELECT amount, amount AS again FROM lft")
		return credit > opening+14*(suspendedAt+1), err
	}))
	run("ALTER MATERIALIZED TABLE lft AS " + fmt.Sprintf(sums, "ABS(credit)"))
	_, _, err = sumColumns(ctx, admin, "SELECT l.amount, r.amount FROM lft l JOIN rgt r ON l.k = r.k")
	if !strings.Contains(fmt.Sprint(err), "table rgt is behind table lft") {
		t.Errorf("a join with a suspended table: %v", err)
	}
	run("ALTER MATERIALIZED TABLE rgt RESUME")
	switches.Add(1)
	goesOn("a refill during a suspension")
	for range prereq.Size(1, 10) {
		for i, pid := range s.m.Workers() {
			if i%2 == 0 {
				_ = syscall.Kill(pid, syscall.SIGKILL) // It may have ended.
			}
		}
		goesOn("kills")
	}
}

// sumColumns adds up the two columns of all rows that some statements return.
func sumColumns(ctx context.Context, c *pgx.Conn, statements string) (credit, debit int64, failed error) {
	for statement := range strings.SplitSeq(statements, ";") {
		var a, b int64
		rows, _ := c.Query(ctx, statement)
		_, err := pgx.ForEachRow(rows, []any{&a, &b}, func() error {
			credit, debit = credit+a, debit+b
			return nil
		})
		if failed == nil { // A transaction is ended even so.
			failed = err
		}
	}
	return credit, debit, failed
}
