package pgwire

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/sqlgateway"
	"github.com/flink-go/flink-go/internal/sql/serving"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

const totalsRows, totalsLookup = 20, "SELECT * FROM totals WHERE usr = $1"

func planLookup(a *sqljob.Answer) {
	total := sqljob.ResultColumn{Name: "total", Type: json.RawMessage(`{"type": "BIGINT"}`)}
	a.Columns = append(sqljob.TextColumns("usr"), total)
	a.Read = &sqljob.PlainRead{
		Topic: "totals", Stored: []sqljob.Column{{Name: "usr", Type: "STRING"}, {Name: "total", Type: "BIGINT"}},
		Columns: []int{0, 1}, Key: []sqljob.KeyPart{{Column: "usr", Parameter: 1}}, Limit: -1,
	}
}

func withTotals() *catalog.Catalog {
	return &catalog.Catalog{Tables: []catalog.Table{{Name: "totals", Topic: "totals"}}}
}

var totalsJob = core.NewJobID()

// totals is the task of a table whose rows never change. The row of the key u7 has the total 7.
type totals struct {
	sync.Mutex
	rows map[string]string
}

func (*totals) Context() context.Context { return context.Background() }
func (*totals) Now() time.Time           { return time.Time{} }
func (*totals) ExactlyOnce() bool        { return true }
func (*totals) IdleTime() time.Duration  { return 0 }
func (*totals) RequestCheckpoint(int64)  {}
func (*totals) Owns(string) bool         { return true }

func (t *totals) Run(fn func()) {
	t.Lock()
	defer t.Unlock()
	fn()
}

func (t *totals) Get(key string) (string, bool) { return t.rows[key], t.rows[key] != "" }

func (t *totals) All(yield func(key, row string) bool) {
	for key, row := range t.rows {
		if !yield(key, row) {
			return
		}
	}
}

func serveTotals(ctx context.Context, l net.Listener) {
	task := &totals{rows: map[string]string{}}
	for i := range totalsRows {
		key := packText("u" + strconv.Itoa(i))
		task.rows[key] = string(vector.PackInt([]byte(key), int64(i)))
	}
	table := serving.NewTable(task, task)
	table.Barrier(&operator.Barrier{ID: 1})
	table.Final(1)
	var running sync.WaitGroup
	defer running.Wait()
	for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
		running.Go(func() {
			defer func() { _ = socket.Close() }()
			if _, err := frame.ReadPreface(socket); err == nil {
				_ = table.Serve(ctx, socket, &tablewire.Welcome{ // The client sees a failure.
					Topic: "totals", Job: totalsJob, Parallelism: 1, Groups: 1, Key: []string{"usr"},
					Columns: []tablewire.Column{{Name: "usr", Type: "STRING"}, {Name: "total", Type: "BIGINT"}},
				})
			}
		})
	}
}

func TestLookupsShareAPlanAndStartNoJob(t *testing.T) {
	c := newCluster(t, nil)
	conn := must(pgx.Connect(t.Context(), c.url("")))
	defer func() { _ = conn.Close(t.Context()) }()
	for i := range totalsRows {
		var usr string
		var total int
		if err := conn.QueryRow(t.Context(), totalsLookup, fmt.Sprint("u", i)).Scan(&usr, &total); err != nil || total != i {
			t.Errorf("key %d: %d, %v", i, total, err)
		}
		check(t, conn.PgConn(), fmt.Sprintf("SELECT *\nFROM totals WHERE usr='u%d' -- x", i), fmt.Sprintf("[[u%d %[1]d]]", i))
	}
	check(t, conn.PgConn(), "SELECT * FROM totals WHERE usr = 'u1'' OR ''a'", "SELECT 0")
	// One plan has described the prepared statement.
	if planned, submitted := c.counts(); planned != 3 || submitted != 0 {
		t.Errorf("%d statements were planned, and %d jobs started", planned, submitted)
	}
}

func TestALookupIsPlannedAgainWhenItsNamesMayHaveChanged(t *testing.T) {
	const lookup = "SELECT * FROM totals WHERE usr = 'u7'"
	c := newCluster(t, nil)
	conn := c.connect("")
	for name, change := range map[string]func(){
		"the catalog":     func() { c.catalog.Store(withTotals()) },
		"the dialect":     func() { check(t, conn, "SET sql_dialect = postgresql", "SET") },
		"the search path": func() { check(t, conn, "SET search_path = other", "SET") },
		"a definition":    func() { check(t, conn, "CREATE TEMPORARY VIEW v AS SELECT 1", "CREATE") },
	} {
		check(t, conn, lookup, "[[u7 7]]")
		change()
		before, _ := c.counts()
		check(t, conn, lookup, "[[u7 7]]", lookup, "[[u7 7]]")
		if after, _ := c.counts(); after != before+1 {
			t.Errorf("after a change of %s, it was planned %d times", name, after-before)
		}
	}
}

func TestQueriesAreAudited(t *testing.T) {
	var log auditLog
	conn := newCluster(t, func(h *sqlgateway.Host) { h.Log = slog.New(slog.NewTextHandler(&log, nil)) }).connect("")
	check(t, conn, "SELECT 1", "[[1]]", "SELECT 1", "[[1]]", "SELECT wrong", "42000",
		"SELECT * FROM totals WHERE usr = 'u1'", "[[u1 1]]", "SELECT * FROM totals WHERE usr = 'u2'", "[[u2 2]]")
	if n := log.statements.Load(); n != 4 {
		t.Errorf("%d lines were logged for three queries and two lookups of one plan", n)
	}
}

type auditLog struct{ statements atomic.Int64 }

func (l *auditLog) Write(line []byte) (int, error) {
	l.statements.Add(int64(bytes.Count(line, []byte(`"PostgreSQL statement" audit=true`))))
	return len(line), nil
}

func TestLiteralsOfAKeyBecomeParameters(t *testing.T) {
	for text, want := range map[string]string{
		`SELECT "a b" FROM t WHERE (a=-5) AND b = 'it''s' AND c = $1 LIMIT 3`: "SELECT `a b` FROM t WHERE " +
			"( a = $2 ) AND b = $3 AND c = $1 LIMIT 3 [{BIGINT -5} {STRING it's}]",
		"SELECT * FROM t WHERE a = 1.5": "", "SELECT * FROM t WHERE a <= 1": "", "SELECT * FROM t WHERE a = 1e3": "",
		"SELECT * FROM t WHERE a = 1 - 1": "", "SELECT * FROM t WHERE a = 'x' 'y'": "", "SELECT * FROM t WHERE a = '": "",
		"SELECT * FROM t WHERE a = 'xy": "", "SELECT * FROM t /*+ OPTIONS() */ WHERE a = 1": "",
	} {
		got := ""
		if p := split(text)[0].pick; p != nil {
			got = fmt.Sprintf("%s %s", p.text, p.literals)
		}
		if got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}
