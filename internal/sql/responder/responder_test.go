package responder

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/planner"
	"github.com/flink-go/flink-go/internal/leader/sqlpool"
	"github.com/flink-go/flink-go/internal/sql/serving"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/querywire"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// orders is the task of a table whose row n has n, n modulo 7, and the number of its version as a string.
type orders struct {
	sync.Mutex
	table   *serving.Table
	rows    map[string]string
	version int64
}

func (*orders) Context() context.Context { return context.Background() }
func (*orders) Now() time.Time           { return time.Time{} }
func (*orders) ExactlyOnce() bool        { return true }
func (*orders) IdleTime() time.Duration  { return 0 }
func (*orders) RequestCheckpoint(int64)  {}
func (*orders) Owns(string) bool         { return true }

func (o *orders) Get(key string) (string, bool)        { return o.rows[key], o.rows[key] != "" }
func (o *orders) All(yield func(key, row string) bool) { maps.All(o.rows)(yield) }

func (o *orders) Run(fn func()) {
	o.Lock()
	defer o.Unlock()
	fn()
}

func (o *orders) rewrite() {
	o.version++
	for n := range int64(1000) {
		key := string(vector.PackInt(nil, n))
		if o.table.Needs(key) {
			o.table.Keep(key, o.rows[key], true)
		}
		version := vector.Value{Str: fmt.Sprint("v", o.version)}
		o.rows[key] = string(vector.Pack(vector.PackInt([]byte(key), n%7), vector.Strings, version))
	}
	o.table.Barrier(&operator.Barrier{ID: o.version})
	o.table.Final(o.version)
}

var stored = &catalog.Catalog{Tables: []catalog.Table{{
	Name: "orders", Kind: catalog.Materialized, Topic: "orders", ReadAs: "CREATE TABLE orders (id BIGINT NOT NULL, " +
		"k BIGINT, v STRING, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'netty', 'topic' = 'orders')",
}}}

// leader is a real pool and table, with goroutines for processes.
type leader struct {
	testing.TB
	orders
	pool    *sqlpool.Pool
	tables  *tablereader.Client
	catalog *catalog.Catalog
	started atomic.Int64
	running sync.WaitGroup

	connections atomic.Int64
	lose        atomic.Pointer[func()] // ends the latest process, in a way that only its pipes show
}

var inColumns = []uint8{uint8(vector.Ints), uint8(vector.Ints), uint8(vector.Strings)}

// newLeader takes nil for a publisher of a release that sends only whole rows.
func newLeader(t testing.TB, classes []uint8) *leader {
	l := &leader{TB: t, catalog: stored, rows: map[string]string{}}
	l.table = serving.NewTable(&l.orders, &l.orders)
	l.rewrite()
	port, welcome := must(net.Listen("tcp", "127.0.0.1:0")), tablewire.Welcome{
		Topic: "orders", Job: core.NewJobID(), Parallelism: 1, Groups: 1, Key: []string{"id"}, Classes: classes,
		Columns: []tablewire.Column{
			{Name: "id", Type: "BIGINT NOT NULL"}, {Name: "k", Type: "BIGINT"}, {Name: "v", Type: "STRING"},
		},
	}
	l.running.Go(func() {
		for socket, err := port.Accept(); err == nil; socket, err = port.Accept() {
			l.connections.Add(1)
			l.running.Go(func() {
				defer func() { _ = socket.Close() }()
				if _, err := frame.ReadPreface(socket); err == nil {
					_ = l.table.Serve(t.Context(), socket, new(welcome)) // The client sees a failure.
				}
			})
		}
	})
	l.tables = tablereader.New(func(context.Context, string) (tablereader.Publisher, error) {
		return tablereader.Publisher{Job: welcome.Job, Addresses: []string{port.Addr().String()}}, nil
	})
	l.pool = sqlpool.New(sqlpool.Config{Start: l.start, Tables: l.tables, Memory: 4 << 20, Timeout: time.Minute})
	t.Cleanup(func() {
		l.pool.Close()
		l.tables.Close()
		_ = port.Close()
		l.running.Wait()
	})
	return l
}

func (l *leader) start(ctx context.Context, memory int64, _ bool) (*planner.Process, error) {
	questions, in, inErr := os.Pipe()
	out, answers, outErr := os.Pipe()
	lose := func() { _, _ = questions.Close(), answers.Close() }
	exited, killed := make(chan struct{}), make(chan struct{})
	kill := sync.OnceFunc(func() {
		lose()
		close(killed)
	})
	l.lose.Store(&lose)
	l.started.Add(1)
	l.running.Go(func() {
		defer close(exited)
		defer func() { <-killed }()
		_ = Serve(ctx, querywire.NewConn(questions, answers), session.Answer, memory) // It fails when it is killed.
	})
	p := &planner.Process{In: in, Out: out, Kill: kill, Exited: exited, Output: new(strings.Builder)}
	return p, errors.Join(inErr, outErr)
}

func (l *leader) begin(text string, in *tablereader.Snapshot) (*sqljob.Answer, *sqlpool.Result, error) {
	return l.pool.Answer(l.Context(), sqljob.Question{
		Script:  sqljob.Script{Text: []byte(text), Definitions: sqljob.UseCluster},
		Catalog: l.catalog, TableRows: map[string]int64{"orders": 1024},
		Run: true, Settings: map[string]string{"execution.runtime-mode": "automatic"},
	}, in)
}

// Context is that of the test.
func (l *leader) Context() context.Context { return l.TB.Context() }

// check compares the rows of a query, or a part of its error or of the reason for its job.
func (l *leader) check(text string, in *tablereader.Snapshot, want string) {
	l.Helper()
	a, r, err := l.begin(text, in)
	got := fmt.Sprint(err)
	if r != nil {
		defer r.Close()
		page, _ := r.Next(sqljob.FormatJSON)
		got = strings.NewReplacer(`{"kind":"INSERT","fields":`, "", "},", "").Replace(string(page))
	} else if err == nil {
		got = fmt.Sprintf("%sjob %t: %s", a.Error, a.Job != nil, a.Exceeded)
	}
	if got != want && (r != nil || want == "" || !strings.Contains(got, want)) {
		l.Errorf("%s: got %.200s, want %s", text, got, want)
	}
}

func TestQueriesShareAProcessAndReadBothKindsOfPublishers(t *testing.T) {
	for _, classes := range [][]uint8{inColumns, nil} {
		l := newLeader(t, classes)
		for _, c := range [][2]string{
			{"SELECT 2 + 2", "[4]"},
			{"SELECT COUNT(*) FROM orders", "[1000]"},
			{"SELECT v, k FROM orders WHERE id = 10", `["v1",3]`},
			{"SELECT * FROM orders WHERE id = 1000", ""},
			{"SELECT id FROM orders WHERE k = 6 AND id < 20 AND v <> 'x' ORDER BY id DESC", "[13][6]"},
			{"SELECT COUNT(*) FROM (SELECT * FROM orders a, orders b LIMIT 5)", "[5]"},
			{"SELECT COUNT(*) FROM orders a JOIN orders b ON a.k = b.id WHERE b.k > 5", "[142]"},
			{"WITH r AS (SELECT k, COUNT(*) c FROM orders GROUP BY k) " +
				"SELECT k FROM r WHERE c = (SELECT MIN(c) FROM r)", "[6]"},
			{"SELECT COUNT(*) FROM SESSION((SELECT TO_TIMESTAMP_LTZ(id, 0) t FROM orders), DESCRIPTOR(t), " +
				"INTERVAL '1' HOUR) GROUP BY window_start, window_end", "job true"},
			{"SELECT 1 / k FROM orders", "zero"},
			{"SET 'execution.runtime-mode' = 'streaming'; SELECT COUNT(*) FROM orders", "job true"},
			{"SELECT * FROM orders /*+ OPTIONS('scan.mode' = 'changes') */", "job true"},
		} {
			l.check(c[0], nil, c[1])
		}
		if n := l.started.Load(); n != 1 {
			t.Errorf("%d processes were started", n)
		}
		l.check("SELECT a.id, b.id FROM orders a, orders b ORDER BY a.k", nil, "job true: it needs more memory")
	}
}

func TestAProcessThatWasKilledWhileIdleIsReplaced(t *testing.T) {
	l := newLeader(t, inColumns)
	for range 3 {
		l.check("SELECT COUNT(*) FROM orders", nil, "[1000]")
		(*l.lose.Load())()
	}
}

func TestARepeatedQuerySeesTheClockAndTheCatalog(t *testing.T) {
	l, times := newLeader(t, inColumns), map[string]bool{}
	for i := range 5 {
		l.check("SELECT MAX(k) FROM orders", nil, "[6]")
		<-time.After(2 * time.Millisecond)
		_, r, err := l.begin("SELECT CURRENT_TIMESTAMP", nil)
		times[string(must(must(r, err).Next(sqljob.FormatPacked)))] = true
		if r.Close(); len(times) != i+1 {
			t.Fatalf("run %d has the time of an earlier one", i)
		}
	}
	l.catalog = new(catalog.Catalog)
	for range 2 {
		l.check("SELECT MAX(k) FROM orders", nil, "unknown table")
	}
}

// clientAnswer plans the query of a PostgreSQL client, whose parameter is 7.
func (l *leader) clientAnswer(definitions, text string, postgres bool, oid uint32, declared string) *sqljob.Answer {
	client := &sqljob.Client{Postgres: postgres, Parameters: []uint32{oid}, Settings: map[string]string{
		"search_path": "public",
	}}
	a, _, err := l.pool.Answer(l.Context(), sqljob.Question{
		Script: sqljob.Script{
			Text: []byte(text), Definitions: sqljob.UseCluster + definitions, Client: client,
			Parameters: []sqljob.Parameter{{Type: declared, Value: []byte("7")}},
		},
		Catalog: l.catalog, Settings: map[string]string{"execution.runtime-mode": "automatic"},
	}, nil)
	if must(a, err).Error != "" {
		l.Fatal(a.Error)
	}
	return a
}

func TestOnlyPlainLookupsHoldForAllKeys(t *testing.T) {
	l := newLeader(t, inColumns)
	const lookup = "SELECT v FROM orders WHERE id = $1"
	for _, postgres := range []bool{false, true} {
		for _, c := range []struct {
			definitions, text string
			oid               uint32
			declared, want    string
		}{
			{text: lookup, want: "[2]"},
			{text: lookup, oid: 20, declared: "BIGINT", want: "[2]"},
			{text: "SELECT o.k AS v, * FROM public.orders o WHERE (o.id = $1) LIMIT 5", want: "[1 0 1 2]"},
			{text: lookup, oid: 701, declared: "DOUBLE"},
			{text: lookup, definitions: "CREATE TEMPORARY VIEW w AS SELECT * FROM orders WHERE k = 1;", want: "[2]"},
			{text: "SELECT v FROM w WHERE id = $1", definitions: "CREATE TEMPORARY VIEW w AS SELECT * FROM orders;"},
			{text: lookup, definitions: "CREATE TEMPORARY VIEW orders AS SELECT 7 AS id, 'x' AS v;"},
			{text: "SELECT v FROM orders WHERE k = $1"},
			{text: "SELECT v FROM orders WHERE id = $1 AND k = 0"},
			{text: "SELECT v FROM orders WHERE id = $1 OR id = $1"},
			{text: "SELECT v FROM orders WHERE id = CAST($1 AS SMALLINT)"},
			{text: "SELECT v FROM orders t(k, id, v) WHERE id = $1"},
			{text: "SELECT -k FROM orders WHERE id = $1"},
			{text: lookup + " LIMIT 1 OFFSET 1"},
		} {
			got := ""
			if read := l.clientAnswer(c.definitions, c.text, postgres, c.oid, c.declared).Read; read != nil {
				got = fmt.Sprint(read.Columns)
			}
			if got != c.want {
				t.Errorf("%+v, in PostgreSQL's dialect %t: got %s", c, postgres, got)
			}
		}
	}
}

func TestASubscriptionEndsOnlyIfNoFurtherRowCanCome(t *testing.T) {
	l := newLeader(t, inColumns)
	for text, want := range map[string]string{
		"SELECT * FROM g LIMIT 3": "3", "SELECT n + 1 FROM (SELECT * FROM g LIMIT 5 OFFSET 2) t": "5",
		"SELECT * FROM g LIMIT 0": "0", "SELECT n FROM g WHERE 1 = 0": "0", "SELECT * FROM g": "",
		"SELECT * FROM g ORDER BY n LIMIT 3": "", "SELECT n, COUNT(*) FROM g GROUP BY n LIMIT 3": "",
		"SELECT * FROM (SELECT * FROM g LIMIT 3) t, g": "", "SELECT * FROM g OFFSET 2": "",
	} {
		got := ""
		a := l.clientAnswer("CREATE TEMPORARY TABLE g (n INT) WITH ('connector' = 'datagen');", text, true, 0, "")
		if a.Client.MaxRows != nil {
			got = fmt.Sprint(*a.Client.MaxRows)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestASnapshotOutlastsChanges(t *testing.T) {
	l := newLeader(t, inColumns)
	snapshot := l.tables.Snapshot()
	defer snapshot.Close()
	for _, latest := range []string{`["v1"]`, `["v2"]`, `["v3"]`} {
		for _, text := range []string{
			"SELECT v FROM orders LIMIT 1", "SELECT DISTINCT v FROM orders", "SELECT v FROM orders WHERE id = 3",
		} {
			l.check(text, snapshot, `["v1"]`)
			l.check(text, nil, latest)
		}
		l.Run(l.rewrite)
	}
}

func TestUnfetchedResultsHoldBackOnlyOtherLargeOnes(t *testing.T) {
	const large, open = "SELECT REPEAT(v, 1000) FROM orders", 10
	l, results := newLeader(t, inColumns), make(chan *sqlpool.Result)
	for range 2 * open {
		l.running.Go(func() {
			_, r, err := l.begin(large, nil)
			if r == nil {
				panic(err)
			}
			results <- r
		})
	}
	for range 2 {
		var all []*sqlpool.Result
		for range open {
			all = append(all, <-results)
		}
		l.check("SELECT COUNT(*) FROM orders", nil, "[1000]")
		for _, r := range all {
			size := 0
			for page, err := []byte(nil), error(nil); err == nil; size += len(page) {
				page, err = r.Next(sqljob.FormatPacked)
			}
			if r.Close(); size != 1000*2004 {
				t.Errorf("a result has %d bytes", size)
			}
		}
	}
}

func TestQueriesOfAStalledTableDoNotBlockOthers(t *testing.T) {
	l := newLeader(t, inColumns)
	var waiting sync.WaitGroup
	l.Run(func() { // The table answers nothing meanwhile.
		for range 16 {
			waiting.Go(func() { l.check("SELECT COUNT(*) FROM orders", nil, "[1000]") })
		}
		for l.connections.Load() < 14 {
			<-time.After(time.Millisecond)
		}
		l.check("SELECT 1", nil, "[1]")
	})
	waiting.Wait()
}

func BenchmarkQuery(b *testing.B) {
	l := newLeader(b, inColumns)
	for name, text := range map[string]string{
		"lookup": "SELECT v FROM orders WHERE id = 7",
		"filter": "SELECT id, v FROM orders WHERE id BETWEEN 7 AND 9 ORDER BY id",
		"groups": "SELECT k, COUNT(*), SUM(id) FROM orders WHERE id > 5 GROUP BY k ORDER BY k",
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ { // The comment keeps it from using a plan again.
				_, r, err := l.begin(fmt.Sprint(text, " -- ", i), nil)
				must(r, err).Close()
			}
		})
	}
}
