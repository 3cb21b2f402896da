//go:build e2e

package sqlconnectors

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/testkit/icebergtest"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/s3"
	"github.com/flink-go/flink-go/test/kafka/server"
)

const (
	patience = 2 * time.Minute
	// scriptVariable makes the test binary run a script, as a process that can be killed.
	scriptVariable = "TEST_SQL_SCRIPT"
)

var (
	broker       server.Server
	postgresPort string // "" until the server was started
)

func TestMain(m *testing.M) {
	if script := os.Getenv(scriptVariable); script != "" {
		fmt.Fprintln(os.Stdout, "the script has ended:", serve(script))
		os.Exit(1)
	}
	goleak.VerifyTestMain(leaktest.Patient(m), goleak.Cleanup(stopServers))
}

func stopServers(code int) {
	mysqltest.StopShared()
	icebergtest.Stop()
	err := broker.Stop()
	if postgresPort != "" {
		err = errors.Join(err, controlPostgres("stop"), os.RemoveAll(localeDir()))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func controlPostgres(command string) error {
	cmd := exec.Command("../e2e/servers/postgres.sh", command)
	cmd.Env, cmd.Stderr = append(os.Environ(), "POSTGRES_PORT="+postgresPort, "LOCPATH="+localeDir()), os.Stderr
	return cmd.Run()
}

// localeDir is where the server looks for locales that the machine lacks.
func localeDir() string { return filepath.Join(os.TempDir(), "flink-go-locales-"+postgresPort) }

var startPostgres = sync.OnceValue(func() error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	postgresPort = strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
	return errors.Join(listener.Close(), controlPostgres("start"))
})

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type database struct {
	t    *testing.T
	name string
}

var databases atomic.Int32

func needPostgres(t *testing.T) {
	t.Helper()
	err := startPostgres()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		prereq.Missing(t, "PostgreSQL is not installed")
	}
	must(t, err)
}

// newDatabase creates a database whose zone is neither UTC nor that of the jobs.
func newDatabase(t *testing.T, schema string, clauses ...string) database {
	t.Helper()
	needPostgres(t)
	db := database{t, fmt.Sprint("test_", databases.Add(1))}
	database{t, "postgres"}.query("CREATE DATABASE " + db.name + " " + strings.Join(clauses, " "))
	t.Cleanup(db.dropSlots)
	db.query("ALTER DATABASE " + db.name + " SET TimeZone = 'Asia/Shanghai';" + schema)
	return db
}

// dropSlots frees the database's replication slots, because all tests together create more than the server allows. A
// slot stays in use until the server has noticed that its job has ended.
func (db database) dropSlots() {
	database{db.t, "postgres"}.query(`DO $$ BEGIN LOOP BEGIN
			PERFORM pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = '` + db.name + `';
			RETURN;
		EXCEPTION WHEN object_in_use OR undefined_object THEN PERFORM pg_sleep(0.05);
		END; END LOOP; END $$`)
}

// query returns the rows of the last statement, with | between the values.
func (db database) query(sql string) (rows []string) {
	db.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := pgconn.Connect(ctx, "host=127.0.0.1 user=postgres sslmode=disable timezone=UTC client_encoding=UTF8 "+
		"port="+postgresPort+" dbname="+db.name)
	must(db.t, err)
	defer conn.Close(ctx)
	all, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		db.t.Fatalf("%s: %v", sql, err)
	}
	for _, row := range all[len(all)-1].Rows {
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	return rows
}

// jdbc returns the WITH clause of a table.
func (db database) jdbc(table string, options ...string) string {
	return with(append(options, "connector=jdbc", "table-name="+table, "username=postgres", "password=dummy",
		"url=jdbc:postgresql://127.0.0.1:"+postgresPort+"/"+db.name+"?sslmode=disable")...)
}

func (db database) cdc(table string, options ...string) string {
	if !slices.ContainsFunc(options, func(o string) bool { return strings.HasPrefix(o, "slot.name=") }) {
		options = append(options, "slot.name="+db.name+"_"+table)
	}
	return with(append(options, "connector=postgres-cdc", "hostname=127.0.0.1", "port="+postgresPort,
		"username=postgres", "password=dummy", "database-name="+db.name, "schema-name=public", "table-name="+table)...)
}

func with(options ...string) string {
	for i, o := range options {
		options[i] = "'" + strings.Replace(o, "=", "' = '", 1) + "'"
	}
	return " WITH (" + strings.Join(options, ", ") + ");\n"
}

// awaitEqual waits until two queries have the same rows.
func (db database) awaitEqual(got, want string) {
	db.t.Helper()
	ctx, cancel := context.WithTimeout(db.t.Context(), patience)
	defer cancel()
	for backoff := retry.NewBackoff(10*time.Millisecond, 200*time.Millisecond); ; {
		differing := db.query(fmt.Sprintf(`(SELECT 'surplus', g::text FROM (%[1]s) g EXCEPT ALL
			SELECT 'surplus', w::text FROM (%[2]s) w) UNION ALL
			(SELECT 'missing', w::text FROM (%[2]s) w EXCEPT ALL SELECT 'missing', g::text FROM (%[1]s) g)`, got, want))
		if len(differing) == 0 {
			return
		}
		if backoff.Wait(ctx) != nil {
			db.t.Fatalf("%s differs from %s: %.2000q", got, want, differing)
		}
	}
}

// execute returns the sorted rows of a script's results.
func execute(ctx context.Context, script string) (rows []string, err error) {
	return executeUntil(ctx, script, math.MaxInt)
}

// output cancels a script when it has some lines.
type output struct {
	text    bytes.Buffer
	missing int
	cancel  func()
}

func (o *output) Write(p []byte) (int, error) {
	if o.missing -= bytes.Count(p, []byte("\n")); o.missing <= 0 {
		o.cancel()
	}
	return o.text.Write(p)
}

// executeUntil is execute for a script that does not end. It is canceled after n rows.
func executeUntil(ctx context.Context, script string, n int) (rows []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := output{missing: n, cancel: cancel}
	err = session.Run(ctx, session.Script{Name: "test.sql", Text: []byte(script)}, session.Options{
		Settings: map[string]string{"parallelism.default": "3", "table.local-time-zone": "Europe/Berlin"},
		Results:  func(h session.Header) session.ResultWriter { return results.NewJSON(&out, h.Columns, h.Zone) },
		Execute: func(ctx context.Context, j *session.Job) error {
			_, err := job.Execute(ctx, j.Name, j.Build, job.Storage("s3", s3.Scheme()))
			return err
		},
	})
	plain := strings.NewReplacer(`{"op":"`, "", `","row":[`, " ", "]}\n", "", `"`, "")
	for line := range strings.Lines(out.text.String()) {
		rows = append(rows, plain.Replace(line))
	}
	slices.Sort(rows)
	if len(rows) >= n {
		return rows, nil
	}
	return rows, err
}

func run(t *testing.T, script string, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	got, err := execute(ctx, script)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s:\n got %q, %v\nwant %q", script, got, err, want)
	}
}

func wantError(t *testing.T, script, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := execute(ctx, script); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("%s:\n got %v\nwant %q", script, err, want)
	}
}

// service runs a script in a process that resumes from its checkpoints in dir. kill ends it as a crash would.
func service(t *testing.T, dir, interval, script string, env ...string) (kill func()) {
	t.Helper()
	var log bytes.Buffer
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), scriptVariable+"="+script, "FLINKGO_EXECUTION_STATE_RECOVERY_RESUME=true",
		"FLINKGO_EXECUTION_CHECKPOINTING_INTERVAL="+interval, "FLINKGO_EXECUTION_CHECKPOINTING_DIR="+dir)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, env...), &log, &log
	must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() || cmd.ProcessState.Exited() {
			t.Errorf("the job's log: %.4000s", &log)
		}
	})
	t.Cleanup(kill)
	return kill
}
