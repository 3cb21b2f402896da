//go:build e2e

package icebergsink

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/iceberg"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/testkit/icebergtest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

func TestMain(m *testing.M) {
	// The tests' keys come from the catalog's properties. The SDK must not look for others.
	for _, entry := range []string{"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=no",
		"AWS_SECRET_ACCESS_KEY=no"} {
		name, value, _ := strings.Cut(entry, "=")
		_ = os.Setenv(name, value)
	}
	code := m.Run()
	icebergtest.Stop()
	os.Exit(code)
}

type item struct {
	ID      int64
	Kind    *string
	Version int64
}

func (i item) row() []any { return []any{i.ID, i.Kind, i.Version} }

type change = changelog.Change[item]

// checkpointed is a transaction with the changes that it stands for.
type checkpointed struct {
	stream.Transaction
	changes []change
	applied bool
}

// world plays the engine for a sink, and has the rows that its table must have.
type world struct {
	*icebergtest.Server
	t      *testing.T
	name   string
	config *Config
	record *Record
	ctx    context.Context // of the writers

	writers   []*writer
	collector *collector
	changes   []change // since the last barrier
	barriers  int64
	unchanged []*checkpointed // the attempt has found that these change nothing

	mu      sync.Mutex // The proxy of the catalog uses the rest too.
	rows    map[int64][]item
	current *checkpointed
	before  func(merges bool) // runs once, before the catalog gets a snapshot
	fault   string            // of the next request with a snapshot
	down    bool
}

func newWorld(t *testing.T, key []string, partitions []string, properties ...string) *world {
	s := icebergtest.Start(t)
	w := &world{Server: s, t: t, ctx: t.Context(), name: s.Namespace(t) + ".t", rows: map[int64][]item{}}
	proxy := httptest.NewServer(w)
	t.Cleanup(proxy.Close)
	w.record = must(NewRecord(reflect.TypeFor[item](), key))
	w.config = &Config{
		Catalog: iceberg.Config{Properties: map[string]string{"uri": proxy.URL}},
		Table:   must(iceberg.ParseName(w.name)),
		Schema:  w.record.Schema, Spec: must(w.record.Spec(partitions)), Properties: map[string]string{},
		BufferMemory: defaultBufferMemory, IndexMemory: defaultIndexMemory,
	}
	for pair := range slices.Chunk(properties, 2) {
		w.config.Properties[pair[0]] = pair[1]
	}
	t.Cleanup(w.stop)
	return w
}

// ServeHTTP forwards to the catalog, and applies a transaction to the model when the catalog accepts it.
func (w *world) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	body := must(io.ReadAll(r.Body))
	forward := func() *httptest.ResponseRecorder {
		answer := httptest.NewRecorder()
		r.Body = io.NopCloser(bytes.NewReader(body))
		httputil.NewSingleHostReverseProxy(must(url.Parse(w.URI))).ServeHTTP(answer, r)
		return answer
	}
	fault, merges := "", bytes.Contains(body, []byte(`"replace"`))
	isSnapshot := bytes.Contains(body, []byte("add-snapshot"))
	if isSnapshot {
		if w.before != nil {
			w.before(merges)
		}
		fault, w.fault = w.fault, ""
	}
	if w.down || fault == "lose request" {
		http.Error(out, "down", http.StatusInternalServerError)
		return
	}
	answer := forward()
	if isSnapshot && !merges && answer.Code == http.StatusOK {
		if w.current.applied {
			w.t.Errorf("checkpoint %d is committed twice", w.current.Checkpoint)
		}
		w.apply(w.current.changes)
		for _, c := range append(w.unchanged, w.current) {
			c.applied = true
		}
	}
	if w.down = strings.HasSuffix(fault, "and go down"); strings.HasPrefix(fault, "repeat") {
		answer = forward()
	} else if fault != "" {
		http.Error(out, "lost", http.StatusBadGateway)
		return
	}
	maps.Copy(out.Header(), answer.Header())
	out.WriteHeader(answer.Code)
	_, _ = answer.Body.WriteTo(out)
}

func (w *world) apply(changes []change) {
	for _, c := range changes {
		switch {
		case c.Op == changelog.Truncate:
			clear(w.rows)
		case c.Op == changelog.Delete:
			delete(w.rows, c.Row.ID)
		case len(w.record.key) > 0:
			w.rows[c.Row.ID] = []item{c.Row}
		default:
			w.rows[c.Row.ID] = append(w.rows[c.Row.ID], c.Row)
		}
	}
}

func (w *world) want() []string {
	rows := [][]any{}
	for _, all := range w.rows {
		for _, i := range all {
			rows = append(rows, i.row())
		}
	}
	return icebergtest.Rows(w.t, rows...)
}

// start begins a new attempt.
func (w *world) start(parallelism int) {
	w.stop()
	for range parallelism {
		w.writers = append(w.writers, must(newWriter(must(open(w.ctx, w.config)), parallelism)))
	}
	w.collector = newCollector(must(open(w.t.Context(), w.config)), slog.New(slog.NewTextHandler(w.t.Output(), nil)))
	w.collector.sink = "sink"
}

// hold lets each writer stage so many bytes of rows without a file.
func (w *world) hold(bytes int64) {
	for _, writer := range w.writers {
		writer.maxHeld = bytes
	}
}

func (w *world) stop() {
	for _, writer := range w.writers {
		_ = writer.Close()
	}
	if w.collector != nil {
		_ = w.collector.Close()
	}
	w.writers, w.changes, w.unchanged = nil, nil, nil
}

func (w *world) write(changes ...change) {
	for _, c := range changes {
		rows := &w.writers[int(c.Row.ID)%len(w.writers)].rows
		check(w.record.Apply(rows, c.Op, reflect.ValueOf(c.Row), reflect.Value{}))
	}
	w.changes = append(w.changes, changes...)
}

// barrier returns the transaction of a checkpoint, if it has one.
func (w *world) barrier() (all []*checkpointed) {
	for _, writer := range w.writers {
		check(writer.Stage(func(encoded []byte) { check(w.collector.Write(&encoded)) }))
	}
	w.barriers++
	for _, p := range must(w.collector.Prepare()) {
		all = append(all, &checkpointed{stream.Transaction{Checkpoint: w.barriers, Data: p.Data}, w.changes, false})
	}
	w.changes = nil
	return all
}

func (w *world) try(c *checkpointed) error {
	w.mu.Lock()
	w.current = c
	w.mu.Unlock()
	err := w.collector.Commit(w.t.Context(), c.Transaction)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.down, w.fault, w.before = false, "", nil; err == nil && !c.applied {
		before := maps.Clone(w.rows)
		if w.apply(c.changes); !reflect.DeepEqual(before, w.rows) {
			w.t.Fatalf("checkpoint %d changes rows, but was not committed", c.Checkpoint)
		}
		w.unchanged = append(w.unchanged, c)
	}
	return err
}

func (w *world) commit(all ...*checkpointed) {
	for _, c := range all {
		check(w.try(c))
	}
}

// put commits changes in a checkpoint of their own.
func (w *world) put(changes ...change) []*checkpointed {
	w.write(changes...)
	all := w.barrier()
	w.commit(all...)
	return all
}

func (w *world) table() *iceberg.Table {
	return must(w.Catalog(w.t).Load(w.t.Context(), w.config.Table))
}

func (w *world) files() []iceberg.Task {
	table := w.table()
	return must(table.Plan(w.t.Context(), table.Head(""), table.Schema(), nil))
}

func upserts(from, to, version int64) (all []change) {
	for id := from; id < to; id++ {
		all = append(all, change{Op: changelog.Insert, Row: item{id, new(fmt.Sprint("k", (id+version)%2)), version}})
	}
	return all
}

func deletion(id int64) change { return change{Op: changelog.Delete, Row: item{ID: id}} }

// generator draws what happens to a world.
type generator struct {
	*world
	*rand.Rand
	keys, version int64
	equalities    bool // the table may have equality deletes
}

func (g *generator) item() item {
	g.version++
	return item{g.Int64N(g.keys), []*string{nil, new(""), new("a"), new("b/ü")}[g.IntN(4)], g.version}
}

func (g *generator) change() change {
	switch n := g.IntN(2000); {
	case n == 0 && len(g.writers) == 1:
		return change{Op: changelog.Truncate}
	case n < 500 && len(g.record.key) > 0:
		return deletion(g.item().ID)
	default:
		return change{Op: changelog.Update, Row: g.item()}
	}
}

// foreign lets Iceberg's Java library commit.
func (g *generator) foreign() {
	i, op, args := g.item(), "append", icebergtest.Op{}
	switch n := g.IntN(8); {
	case n < 2 || len(g.rows) == 0:
		g.rows[i.ID], args["rows"] = append(g.rows[i.ID], i), [][]any{i.row()}
	case n < 4:
		other := g.item().ID
		op, args["column"], args["values"] = "delete", "id", []int64{i.ID, other}
		g.apply([]change{deletion(i.ID), deletion(other)})
	case n == 4 && g.equalities:
		op, args["key"], args["rows"] = "upsert", []string{"id"}, [][]any{i.row()}
		g.rows[i.ID] = []item{i}
	default:
		op = []string{"compact", "compact", "expire", "rewrite-manifests"}[g.IntN(4)]
	}
	if _, err := g.Try(context.Background(), g.name, op, args); err != nil {
		g.t.Error(err)
	}
}

var faults = []string{"lose request", "lose answer", "lose answer and go down", "repeat", "repeat and go down"}

// run takes checkpoints, with crashes before and after each of their steps.
func (g *generator) run(steps int) {
	var pending, completed []*checkpointed // the committer's state now, and in the last complete checkpoint
	var savepoints [][]*checkpointed
	restore := func(state []*checkpointed) {
		g.config.BufferMemory = []int64{1500, defaultBufferMemory}[g.IntN(2)]
		g.start(1 + g.IntN(3))
		g.hold([]int64{0, 1000, maxHeldBytes}[g.IntN(3)])
		pending, completed = state, state
	}
	crashes := func() (crashed bool) {
		if crashed = g.IntN(12) == 0; crashed {
			restore(completed)
		}
		return crashed
	}
	restore(nil)
	for range steps {
		for range []int{0, 1, 3, 3, 40, 300}[g.IntN(6)] {
			g.write(g.change())
		}
		if crashes() {
			continue
		}
		if pending = slices.Concat(pending, g.barrier()); crashes() || g.IntN(8) == 0 { // The checkpoint may also fail.
			continue
		}
		if completed = pending; crashes() || g.IntN(8) == 0 { // Its notification may be lost.
			continue
		}
		for len(pending) > 0 {
			switch g.IntN(8) {
			case 0:
				g.foreign()
			case 1, 2:
				mergesOnly := g.IntN(2) == 0
				g.before = func(merges bool) {
					if merges || !mergesOnly {
						g.before = nil
						g.foreign()
					}
				}
			case 3, 4:
				g.fault = faults[g.IntN(len(faults))]
			}
			faulty := g.fault != ""
			if err := g.try(pending[0]); err == nil {
				pending = pending[1:]
			} else if !faulty || stream.IsPermanent(err) {
				g.t.Fatal(err)
			}
			crashes()
		}
		icebergtest.Equal(g.t, "Java", g.Java(g.t, g.name), g.want())
		if savepoints = append(savepoints, completed); g.t.Failed() {
			g.t.FailNow()
		} else if older := savepoints[g.IntN(len(savepoints))]; g.IntN(10) == 0 {
			restore(older)
		}
	}
}

// Whatever fails and whoever else commits, the table has each checkpoint's changes once, in the order of the commits.
func TestGeneratedChangelogs(t *testing.T) {
	for seed := range uint64(prereq.Size(4, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			key, partitions := []string{"id"}, [][]string{{"kind"}, nil, {"bucket(2, id)", "truncate(1, kind)"}}[seed%3]
			if seed%4 == 3 {
				key = nil
			}
			w := newWorld(t, key, partitions, "format-version", fmt.Sprint(2+seed/2%2),
				"history.expire.max-snapshot-age-ms", fmt.Sprint(1+seed%2*1e6))
			if seed%4 != 1 { // The index is on disk, or moves there within a commit.
				w.config.IndexMemory = 1 + int64(seed%4)*3000
			}
			g := &generator{world: w, Rand: rand.New(rand.NewPCG(seed, 0)), keys: 420 - int64(seed%5)*100}
			g.equalities = partitions == nil
			g.run(prereq.Size(20, 60))
			icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())
			icebergtest.Equal(t, "DuckDB", w.DuckDB(t, w.name), w.want())
			if !g.equalities {
				icebergtest.Equal(t, "PyIceberg", w.PyIceberg(t, w.name), w.want())
			}
		})
	}
}

// A table that is written for long keeps few files and snapshots, and no file that they do not need.
func TestTableStaysSmall(t *testing.T) {
	for _, version := range []string{"2", "3"} {
		w := newWorld(t, []string{"id"}, nil, "format-version", version, "history.expire.max-snapshot-age-ms", "1")
		w.start(2)
		w.put(upserts(0, 2*manyDeletes, 0)...)
		w.put(upserts(0, manyDeletes/2, 1)...)
		for i := range int64(12) {
			w.put(upserts(manyDeletes+2*i, manyDeletes+2*i+4, i+2)...)
			for _, f := range w.files() {
				own := slices.DeleteFunc(slices.Clone(f.Deletes), func(d iceberg.DataFile) bool { return d.IsShared() })
				if len(own) > 2 || len(f.Deletes) > len(own)+1 {
					t.Fatalf("a data file has the deletes %+v", f.Deletes)
				}
			}
		}
		var sum int64
		for id, rows := range w.rows {
			sum += id * rows[0].Version
		}
		icebergtest.Equal(t, "DuckDB", w.Query(t, w.name, "SELECT count(*), sum(id * version)::BIGINT FROM t"),
			icebergtest.Rows(t, []any{len(w.rows), sum}))
		c := w.collector
		check(c.reload(t.Context()))
		own := func(*iceberg.Snapshot) bool { return true }
		if n := len(c.table.Snapshots); n > 3 {
			t.Errorf("format %s: %d snapshots are left", version, n)
		}
		must(c.table.Expire(t.Context(), time.Now().Add(time.Second), iceberg.Retention{}, own))
		needed, files := map[string]bool{}, w.files()
		for _, f := range files {
			for _, d := range append(f.Deletes, f.File) {
				needed[filepath.Base(d.Path)] = true
			}
		}
		stored := must(os.ReadDir(strings.TrimPrefix(c.table.DataLocation(""), "file:")))
		if len(files) > 2*mergeFiles || len(stored) != len(needed) || c.index.live != 2*manyDeletes {
			t.Errorf("format %s: %d data files; %d of %d stored files are needed; %d keys", version, len(files),
				len(needed), len(stored), c.index.live)
		}
	}
}

func TestMergedRowsKeepTheirLineage(t *testing.T) {
	w := newWorld(t, nil, nil, "format-version", "3")
	w.start(1)
	var want [][]any
	for i := range int64(mergeFiles + 1) {
		w.put(upserts(i, i+1, 0)...)
		want = append(want, []any{i, i, i + 1})
	}
	if n := len(w.files()); n != 1 {
		t.Errorf("%d files", n)
	}
	lineage := fmt.Sprintf("SELECT id, _row_id, _last_updated_sequence_number FROM read_parquet('%s')",
		strings.TrimPrefix(w.files()[0].File.Path, "file:"))
	icebergtest.Equal(t, "DuckDB", w.Query(t, w.name, lineage), icebergtest.Rows(t, want...))
}

func TestRestartsFollowRenamedAndDroppedColumns(t *testing.T) {
	w := newWorld(t, []string{"id"}, nil)
	w.start(1)
	w.put(upserts(0, 2, 0)...)
	w.Do(t, w.name, "rename-column", icebergtest.Op{"name": "id", "to": "key"})
	w.Do(t, w.name, "rename-column", icebergtest.Op{"name": "version", "to": "v"})
	w.start(1)
	w.put(upserts(1, 3, 1)...)
	icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())

	w.Do(t, w.name, "drop-column", icebergtest.Op{"name": "kind"})
	_, err := open(t.Context(), w.config)
	wantPermanent(t, err, "its column `kind` was dropped")
	w.Do(t, w.name, "add-column", icebergtest.Op{"name": "version", "type": "long"})
	w.config.FromCatalog = true
	w.start(1)
	w.put(append(upserts(2, 3, 2), deletion(1))...)
	icebergtest.Equal(t, "Java", w.Java(t, w.name), icebergtest.Rows(t, []any{0, 0, nil}, []any{2, 2, nil}))
}

func TestAColumnThatIsAddedAgainFailsTheCommit(t *testing.T) {
	const want = "its column `kind` was dropped and added again"
	for _, fromCatalog := range []bool{false, true} {
		w := newWorld(t, nil, nil)
		w.start(1)
		w.config.FromCatalog = fromCatalog
		w.Do(t, w.name, "drop-column", icebergtest.Op{"name": "kind"})
		w.put(upserts(0, 1, 0)...)
		w.Do(t, w.name, "add-column", icebergtest.Op{"name": "kind", "type": "string"})
		w.write(upserts(1, 2, 0)...)
		state := w.barrier()
		wantPermanent(t, w.try(state[0]), want)
		w.start(1)
		wantPermanent(t, w.try(state[0]), want)
		w.collector.acceptsLoss = true
		w.commit(state...)
		if w.write(upserts(2, 3, 0)...); fromCatalog { // It keeps the columns that it was submitted with.
			wantPermanent(t, w.try(w.barrier()[0]), want)
			continue
		}
		w.put()
		icebergtest.Equal(t, "Java", w.Java(t, w.name), icebergtest.Rows(t, []any{0, 0, nil}, []any{1, 0, nil},
			[]any{2, 0, "k0"}))
	}
}

// The buffer is larger than the budget, so rows wait on disk, and each partition still gets one file.
func TestWritersStayWithinTheBudget(t *testing.T) {
	for _, key := range [][]string{nil, {"id"}} {
		w, budget := newWorld(t, key, []string{"bucket(7, id)"}), memory.NewBudget(4<<20, 1)
		w.ctx = budget.NewScope().Context(t.Context(), "sink", 0)
		w.start(1)
		r, peak := rand.New(rand.NewPCG(1, 1)), int64(0)
		for version := range int64(600) {
			c := change{Op: changelog.Insert, Row: item{r.Int64N(400), nil, version}}
			if c.Row.Kind = new(strings.Repeat(fmt.Sprint(version), r.IntN(10_000))); key != nil && r.IntN(9) == 0 {
				c.Op = changelog.Delete
			}
			w.write(c)
			peak = max(peak, budget.Used())
		}
		w.put()
		if files := len(w.files()); peak == 0 || peak > 2<<20 || files != 7 {
			t.Errorf("key %q: %d files, with up to %d bytes in the budget", key, files, peak)
		}
		icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())
	}
}

func TestNoEmptyCommits(t *testing.T) {
	w := newWorld(t, []string{"id"}, nil)
	w.start(1)
	w.put(upserts(0, 1, 0)...)
	w.put()
	state := w.put(deletion(7))
	w.put(upserts(8, 9, 0)[0], deletion(8))
	if n := len(w.table().Snapshots); n != 1 {
		t.Errorf("%d snapshots, want 1", n)
	}
	// The deletion without effect must not be repeated after a later commit has inserted its key.
	w.start(1)
	w.commit(state...)
	state = append(state, w.put(upserts(7, 8, 0)...)...)
	w.start(1)
	w.commit(state...)
	icebergtest.Equal(t, "Java", w.Java(t, w.name), icebergtest.Rows(t, []any{0, "k0", 0}, []any{7, "k1", 0}))
}

func TestLimitsAreEnforced(t *testing.T) {
	w := newWorld(t, []string{"id"}, nil)
	w.config.IndexMemory = 160 << 10
	w.start(1)
	for version := range int64(5) { // Keys that are gone take no room.
		w.put(upserts(2000*version, 2000*version+2000, version)...)
		w.Do(t, w.name, "truncate", nil)
		clear(w.rows)
	}
	if w.collector.index.rows.Spilled() {
		t.Error("the index has spilled keys that fit")
	}
	w.put(upserts(0, 12_000, 0)...)
	state := w.put(upserts(9_000, 15_000, 1)...)
	if x := w.collector.index; !x.rows.Spilled() || x.live != 15_000 {
		t.Errorf("the index has %d keys, and should have spilled some", x.live)
	}
	icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())

	must(w.table().SetProperties(t.Context(), map[string]string{ledgerProperty: `{"earlier": 9999999999999}`}, nil))
	w.start(1)
	wantPermanent(t, w.try(state[0]), "no longer tells")
	w.put(upserts(0, 1, 9)...)

	check(w.Catalog(t).Drop(t.Context(), w.config.Table, true))
	w.start(1)
	wantPermanent(t, w.try(state[0]), "one that was dropped")
	w.collector.acceptsLoss = true
	w.commit(state...)
	icebergtest.Equal(t, "Java", w.Java(t, w.name), nil)
}

func TestRestoreOfAnOlderSavepoint(t *testing.T) {
	w := newWorld(t, nil, nil)
	w.start(1)
	var states [][]*checkpointed
	var snapshots []int64
	for i := range int64(3) {
		states = append(states, w.put(upserts(i, i+1, 0)...))
		snapshots = append(snapshots, w.table().Head("").ID)
	}
	restore := func() (warnings string, _ error) {
		w.start(1)
		var log strings.Builder
		w.collector.log = slog.New(slog.NewTextHandler(&log, nil))
		w.collector.warnOfLaterCommits(2)
		return log.String(), w.try(states[1][0])
	}
	if warnings, err := restore(); err != nil || !strings.Contains(warnings, fmt.Sprint("rollBackTo=", snapshots[1])) {
		t.Errorf("got the warnings %q and the error %v", warnings, err)
	}
	w.Do(t, w.name, "rollback", icebergtest.Op{"snapshot": snapshots[1]})
	if warnings, err := restore(); err != nil || warnings != "" {
		t.Errorf("after the rollback, got the warnings %q and the error %v", warnings, err)
	}
	w.barriers = 2
	w.put(upserts(2, 3, 0)...)
	icebergtest.Equal(t, "Java", w.Java(t, w.name), icebergtest.Rows(t, []any{0, "k0", 0}, []any{1, "k1", 0},
		[]any{2, "k0", 0}))

	w.Do(t, w.name, "rollback", icebergtest.Op{"snapshot": snapshots[0]})
	w.Do(t, w.name, "append", icebergtest.Op{"rows": [][]any{{9, nil, 9}}})
	_, err := restore()
	wantPermanent(t, err, fmt.Sprint("which snapshot ", snapshots[1]))
}

func TestLostFilesAreNotCommitted(t *testing.T) {
	for _, key := range [][]string{nil, {"id"}} {
		w := newWorld(t, key, nil)
		w.start(1)
		w.write(upserts(0, 1, 0)...)
		state := w.barrier()
		w.collector.deleteFiles(t.Context(), filesOf(must(decodeTransaction(state[0].Data)).Staged, stagedRows))
		w.start(1)
		wantPermanent(t, w.try(state[0]), "perhaps as an orphan file")
		w.collector.acceptsLoss = true
		if check(w.collector.Commit(t.Context(), state[0].Transaction)); w.table().Head("") != nil {
			t.Errorf("key %v: the table has a snapshot", key)
		}
	}
}

// The memory of a writer is its buffer and a few open files, however many partitions there are.
func TestManyPartitions(t *testing.T) {
	w := newWorld(t, nil, []string{"bucket(20, id)"}, FileSizeProperty, "6000")
	w.config.BufferMemory = 100 << 10
	w.start(1)
	for _, c := range upserts(0, 6000, 0) {
		w.write(c)
		if writer := w.writers[0]; writer.open > maxOpenFiles ||
			int64(len(writer.rows.packed)) > w.config.BufferMemory {
			t.Fatalf("%d open files and %d bytes", writer.open, len(writer.rows.packed))
		}
	}
	w.put()
	icebergtest.Equal(t, "Java", w.Java(t, w.name), w.want())
}
