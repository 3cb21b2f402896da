//go:build e2e

package sql

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// smallWorker is the memory of each worker under pressure, in MiB. Its TaskManager kills one that takes more.
const smallWorker = 256

// load is a backlog of documents with the IDs from 1 to rows.
type load struct {
	name                string
	rows, width, splits int
}

// loads returns those of the short or the long form. All but the narrow one are larger than a worker.
func loads() []load {
	all := []load{
		{"100kB", 3000, 100_000, 300},
		{"1MB", 400, 1_000_000, 1},
		{"1MB_1000_splits", 1000, 1_000_000, 1000},
		{"100B_1000_splits", 200_000, 100, 1000},
	}
	return prereq.Size(all[:1], all)
}

// pressureWorkloads have a backlog wait in small workers for a sink that stalls: in SQL with each connector of the
// kit, and in Go.
func pressureWorkloads() (all []*workload) {
	add := func(name string, needs, events []string, run func(*trial, load)) {
		for _, l := range loads() {
			all = append(all, &workload{
				name: name + "/" + l.name, isSmall: true, peersHang: true, backlog: l.rows * l.width,
				run: func(t *trial) { run(t, l) },
				fits: func(s setup) bool {
					return s.hasAll([]string{cluster, disk}) && s.hasAll(needs) && slices.ContainsFunc(events, s.has) &&
						!s.has(noCheckpoints)
				},
			})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(fixtures)) {
		if f := fixtures[name].wide; f.never == "" {
			add(name, f.needs, []string{undisturbed}, f.run)
		}
	}
	add("huge_pages", nil, []string{undisturbed}, wideFixture{source: documentsInIceberg("")}.run)
	add("go_kafka", nil, []string{killed}, runRelayOfKafka)
	add("go_files", nil, []string{undisturbed, killed}, runRelayOfFiles)
	add("go_pipeline", []string{serial}, []string{undisturbed}, runRelayPipeline)
	return all
}

// wideFixture is the part of a fixture for documents.
type wideFixture struct {
	source documentSource // nil for files
	sink   documentSink   // nil for PostgreSQL
	// updates says that the source is a changelog, and isRandom that only the length of its documents is known.
	updates, isRandom bool
	// needs are values of its set-up.
	needs []string
	// never says why the connector has no wide rows, or is "".
	never string
}

// gatedQuery takes each document through a lookup that waits for the test. Before it, rows without updates pass a keyed
// exchange and an operator with little state.
func (f wideFixture) gatedQuery() string {
	input, doc := "docs", "doc"
	if !f.updates {
		input = "(SELECT * FROM (SELECT *, COUNT(*) OVER (PARTITION BY shop ORDER BY pt ROWS UNBOUNDED PRECEDING) " +
			"AS n FROM docs) WHERE n > 0)"
	}
	if f.isRandom {
		doc = "CAST(CHAR_LENGTH(doc) * one AS STRING)"
	}
	return "SELECT d.id AS k, " + doc + " AS doc FROM " + input +
		" AS d JOIN gate FOR SYSTEM_TIME AS OF d.pt ON gate.shop = d.shop"
}

func (f wideFixture) run(t *trial, l load) {
	if f.source == nil && f.sink == nil {
		t.Fatal("the fixture needs a source or a sink of documents")
	}
	if f.source == nil {
		f.source = documentsInFiles
	}
	if f.sink == nil {
		f.sink = documentsToPostgres
	}
	definitions, addRest := f.source(t, l)
	clauses, read := f.sink(t)
	gate, open := t.closedGate()
	t.start(script{definitions + gate, "CREATE TABLE " + t.name + " " + clauses + " AS\n" + f.gatedQuery()})
	t.awaitStall(l)
	if addRest != nil {
		addRest()
		t.awaitStall(l)
	}
	open()
	t.awaitBacklog("the end of the backlog", l.rows, func() (int, error) {
		n, err := t.recordsRead()
		return n, errors.Join(err, want(n == l.rows, "%d rows were read", n))
	})
	switch {
	case read == nil:
		t.awaitCheckpoint()
	case f.isRandom:
		t.awaitDocuments(read, l.digests(func(int) string { return fmt.Sprint(l.width) }))
	default:
		t.awaitDocuments(read, l.digests(l.document))
	}
}

// closedGate declares the table gate, which has each shop. A lookup in it waits until open is called.
func (t *trial) closedGate() (definition string, open func()) {
	lock := t.Int32()
	t.inPostgres("CREATE VIEW %s_gate AS SELECT n::bigint AS shop, 1 AS one FROM generate_series(0, 9) n "+
		"WHERE pg_advisory_xact_lock_shared(%d)::text = ''", t.name, lock)
	holder := t.connectToPostgres()
	t.Cleanup(func() { _ = holder.Close(t.Context()) }) // With the ended context, it still closes the socket.
	_, err := holder.Exec(t.Context(), fmt.Sprintf("SELECT pg_advisory_lock(%d)", lock)).ReadAll()
	must(t.T, err)
	return "CREATE TABLE gate (shop BIGINT, one INT) WITH (" + t.jdbc(t.name+"_gate") +
		", 'lookup.cache.max-rows' = '10');\n", func() { must(t.T, holder.Close(t.Context())) }
}

// awaitStall lets a stall last until the sources have stopped, and have had the time to fill their own buffers.
// A source may count what it has read only at the end of a chunk.
func (t *trial) awaitStall(l load) {
	t.Helper()
	const lasts = 1500 * time.Millisecond
	read, since := 0, time.Now()
	t.await("backpressure", func() error {
		n, written, err := t.sourceRecords()
		if n = max(n, written); n != read || n == 0 || err != nil {
			read, since = n, time.Now()
		}
		return errors.Join(err, want(time.Since(since) > lasts, "%d rows were read", n))
	})
	must(t.T, t.failure())
	must(t.T, want(read < l.rows || l.rows*l.width < smallWorker<<20, "the stall has left no backlog"))
}

// awaitBacklog is like await, but its patience begins anew with each tenth of the rows. A gigabyte that passes through
// Pebble takes minutes of CPU time, so one deadline for all of it would test the speed of the machine.
func (t *trial) awaitBacklog(what string, rows int, check func() (done int, objection error)) {
	t.Helper()
	var done int
	var objection error
	for {
		next := done + max(rows/10, 1)
		t.await(what, func() error {
			done, objection = check()
			if next <= done && done <= rows {
				return nil
			}
			return objection
		})
		if objection == nil {
			return
		}
	}
}

// awaitDocuments waits until a sink has each of the digests once, and fails if a job has failed meanwhile.
func (t *trial) awaitDocuments(read func() []string, expected []string) {
	t.Helper()
	slices.Sort(expected)
	t.awaitBacklog("the right documents", len(expected), func() (int, error) {
		got := slices.Sorted(slices.Values(read()))
		for i := range min(len(got), len(expected)) {
			if got[i] != expected[i] {
				return len(got), fmt.Errorf("%s is in the place of %s, among %d documents",
					got[i], expected[i], len(got))
			}
		}
		return len(got), want(len(got) == len(expected), "there are %d of %d documents", len(got), len(expected))
	})
	must(t.T, t.failure())
}

// startRelay starts a Go job. The one with the name of the trial becomes its job.
func (t *trial) startRelay(name string, args ...string) {
	t.Helper()
	run := []string{"run", "-d", "-m", t.withHungPeer(t.cluster.JobManagers[0].REST)}
	for key, value := range t.setup.configuration(t.parallelism) {
		run = append(run, "-D", fmt.Sprint(key, "=", value))
	}
	_, err := t.flinkGo(slices.Concat(run, []string{filepath.Join(t.today, "relay"), "-name", name}, args)...)
	must(t.T, err)
	t.rest = t.cluster.JobManagers[0].REST
	if name == t.name {
		must(t.T, t.findJob(""))
	}
}

// relay runs a Go job whose sink stalls, and which is disturbed meanwhile.
func (t *trial) relay(l load, read func() []string, args ...string) {
	gate := t.path("gate")
	must(t.T, os.WriteFile(gate, nil, 0o600))
	t.startRelay(t.name, append([]string{"-gate", gate, "-documents", fmt.Sprint(l.rows)}, args...)...)
	t.awaitStall(l)
	if t.setup.has(killed) {
		t.kill()
		t.awaitStall(l)
	}
	must(t.T, os.Remove(gate))
	expected, sums := l.digests(l.document), map[int]int{}
	for id := 1; id <= l.rows; id++ {
		sums[id%10] += id
	}
	for key, sum := range sums {
		expected = append(expected, digestOf(fmt.Sprint(-1-key, ",", sum)))
	}
	t.awaitDocuments(read, expected)
}

func runRelayOfKafka(t *trial, l load) {
	b := t.servers.kafka(t)
	t.relay(l, t.documentsInTopic(b, l.splits), "-brokers", b.seeds, "kafka:"+t.fillTopic(b, l), "kafka:"+t.name)
}

func runRelayOfFiles(t *trial, l load) {
	out := t.TempDir()
	t.relay(l, t.documentsIn(out), "files:"+t.fillFiles(l), "files:"+out)
}

// runRelayPipeline has the backlog wait in a publisher.
func runRelayPipeline(t *trial, l load) {
	out := t.TempDir()
	t.startRelay(t.name+"_publisher", "files:"+t.fillFiles(l), "pipeline:"+t.name)
	t.relay(l, t.documentsIn(out), "pipeline:"+t.name, "files:"+out)
}

// othersFailure says why another job that runs on the cluster has failed.
func (t *trial) othersFailure() error {
	jobs, err := t.jobs()
	for _, j := range jobs {
		if j.Jid != t.job && !j.hasEnded() {
			causes, failed := t.causes(j.Jid)
			err = cmp.Or(err, failed,
				want(len(causes) == 0, "the job %s has failed: %s", j.Name, strings.Join(causes, "\n")))
		}
	}
	return err
}
