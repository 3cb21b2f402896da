package sql

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sql/sqltest"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var editSeeds = flag.Uint64("edits", prereq.Size[uint64](50, 300), "the number of generated scripts that are edited")

// record is a change in a file. For shops, the fact has the code as its id.
type record struct {
	fact
	op vector.Op
}

// reader is a source of the job. Like one of watched files, it forgets its position when its path changes.
type reader struct {
	table   *connect.Table
	columns []int
	path    string
	next    int
}

// editedJob runs the versions of a script in a harness, in place of its connectors.
type editedJob struct {
	*rand.Rand
	oracle
	gates
	t       *testing.T
	script  *editable
	job     *session.Job
	graph   *graph.JobGraph
	harness *streamtest.Harness

	files   map[string][]record // by path
	live    map[string][]fact   // the rows of each changelog
	read    map[string]int      // by path: how many records the job has ever read
	readers map[string]*reader  // by UID
	sinks   map[string]string   // topics by UID; "" for the append-only table
	written map[string]map[string]sinkRow
	stored  map[string]map[string]string // the same rows, packed
	log     map[int]map[int64]int        // as oracle.logged
	ids     int64
}

func newEditedJob(t *testing.T, random *rand.Rand, s *editable) *editedJob {
	t.Helper()
	j := &editedJob{
		Rand: random, t: t, script: s, files: map[string][]record{}, live: map[string][]fact{},
		read: map[string]int{}, written: map[string]map[string]sinkRow{}, stored: map[string]map[string]string{},
		log:   map[int]map[int64]int{},
		facts: map[bool]map[int64]fact{false: {}, true: {}}, regions: map[int64]int64{},
		promises: map[string]*promise{}, logged: map[int]map[int64]int{},
	}
	j.job, j.graph = j.plan(s)
	j.harness = streamtest.New(t, j.build)
	return j
}

func (j *editedJob) Source(uid string, s *logical.Source, columns []int) stream.Source[vector.Batch] {
	if refill.KindOf(uid) == refill.Present {
		j.targets[uid] = s.Table
	} else {
		path := cmp.Or(s.Table.Options["path"], s.Table.Options["topic"])
		j.readers[uid] = &reader{table: s.Table, columns: columns, path: path}
	}
	source := streamtest.Source[vector.Batch]()
	source.Parallelism = 1
	return source
}

func (j *editedJob) Sink(uid string, table *connect.Table, _ connect.Changes) stream.Sink[vector.Batch] {
	j.sinks[uid] = table.Options["topic"]
	return func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) { return phasedWriter{}, nil }
}

func (*editedJob) Lookup(*connect.Table, []int) *connect.Lookup { return nil }

// build keeps the positions of the sources that stay.
func (j *editedJob) build(env *stream.Env) {
	before := j.readers
	j.readers, j.sinks, j.job.Connectors = map[string]*reader{}, map[string]string{}, j
	j.targets = map[string]*connect.Table{}
	j.job.Build(env)
	if j.job.Script.Refill != nil {
		j.takeOverGates(env)
	}
	for uid, r := range j.readers {
		if old := before[uid]; old != nil && old.path == r.path {
			r.next = old.next
		}
	}
}

func (j *editedJob) plan(s *editable) (*session.Job, *graph.JobGraph) {
	job, err := session.JobAt(session.Script{Name: "-", Text: []byte(s.text())}, nil, 0)
	if err != nil {
		j.t.Fatalf("%v\n%s", err, s.text())
	}
	return job, graphOf(j.t, job)
}

func (j *editedJob) newFact() fact {
	j.ids++
	return fact{
		id: j.ids, shop: j.Int64N(5), qty: 1 + j.Int64N(4), amount: 1000*(10+j.Int64N(10)) + j.Int64N(100),
		epoch: 7 * 3600 * j.Int64N(8), seen: j.Int64N(100_000_000), note: []string{"x", "y", "z"}[j.IntN(3)],
	}
}

// change appends an insertion, an update or a deletion to a changelog.
func (j *editedJob) change(path string, f fact) {
	i := slices.IndexFunc(j.live[path], func(old fact) bool { return old.id == f.id })
	op := vector.Insert
	if i >= 0 {
		old := j.live[path][i]
		j.live[path] = slices.Delete(j.live[path], i, i+1)
		if j.IntN(4) == 0 {
			j.files[path] = append(j.files[path], record{old, vector.Delete})
			return
		}
		j.files[path], op = append(j.files[path], record{old, vector.UpdateBefore}), vector.UpdateAfter
	}
	j.files[path], j.live[path] = append(j.files[path], record{f, op}), append(j.live[path], f)
}

// produce adds some records to each file, and has the job read them.
func (j *editedJob) produce(n int) {
	for range n {
		sales, stock := fmt.Sprint("sales", j.script.path), j.newFact()
		j.files[sales] = append(j.files[sales], record{j.newFact(), vector.Insert})
		stock.id = j.Int64N(14)
		j.change("stock", stock)
		if j.IntN(2) == 0 {
			j.change("shops", fact{id: j.Int64N(5), region: j.Int64N(3)})
		}
		j.deliverAll()
	}
}

func (j *editedJob) deliverAll() {
	for _, uid := range slices.Sorted(maps.Keys(j.readers)) {
		j.deliver(uid)
	}
}

// feed produces some records, and compares the sinks with the oracle.
func (j *editedJob) feed(n int) {
	j.produce(n)
	if j.IntN(4) == 0 { // after an edit, that is before its first checkpoint
		j.harness.Crash(0)
	}
	j.harness.Checkpoint()
	j.compare()
}

func (j *editedJob) compare() {
	j.collect()
	if got, want := j.log[j.script.logPath], j.logged[j.script.logPath]; !maps.Equal(got, want) {
		j.t.Fatalf("the append-only table has %v, want %v", got, want)
	}
	for _, in := range j.script.inserts {
		if faults := j.faults(j.script, in, j.written[in.target()]); faults != nil && !j.promise(in).void {
			j.t.Fatal(strings.Join(faults, "\n"))
		}
	}
}

func (j *editedJob) deliver(uid string) {
	for r := j.readers[uid]; r.next < len(j.files[r.path]); r.next++ {
		if r.next < j.read[r.path] {
			j.t.Fatalf("%s is read twice", r.path)
		}
		j.read[r.path]++
		next := j.files[r.path][r.next]
		j.harness.Send(uid, r.decode(j.t, next))
		switch {
		case r.path == "shops" && next.op.Retracts():
			delete(j.regions, next.id)
		case r.path == "shops":
			j.regions[next.id] = next.region
		case next.op.Retracts():
			delete(j.facts[true], next.id)
		default:
			j.add(j.script, next.fact, r.path == "stock")
		}
	}
}

// csv returns the fact as a line of a file.
func (f fact) csv(path string) string {
	if path == "shops" {
		return fmt.Sprintf("%d,%d", f.id, f.region)
	}
	return fmt.Sprintf("%d,%d,%d,%d.%04d,%d,%s,%s", f.id, f.shop, f.qty, f.amount/unit, f.amount%unit,
		f.epoch, time.UnixMicro(f.seen).UTC().Format("2006-01-02 15:04:05.000000"), f.note)
}

// decode uses a real format, with the types and options of the table.
func (r *reader) decode(t *testing.T, next record) vector.Batch {
	format := codec.CSV{Delimiter: ",", ArrayDelimiter: ";"}
	if literal, ok := r.table.Options["csv.null-literal"]; ok {
		format.NullLiteral = &literal
	}
	var fields []codec.Field
	b := new(vector.Batch)
	for i, c := range r.table.Columns {
		fields = append(fields, codec.Field{Name: c.Name, Type: c.Type, Column: slices.Index(r.columns, i)})
	}
	for _, i := range r.columns {
		b.Columns = append(b.Columns, vector.New(r.table.Columns[i].Type))
	}
	must(t, format.NewDecoder(fields).Decode(next.csv(r.path), b))
	b.Ops = []vector.Op{next.op}
	return *b
}

// collect applies the output to the targets, and returns the number of its rows.
func (j *editedJob) collect() (rows int) {
	for uid, topic := range j.sinks {
		for _, b := range streamtest.Output[vector.Batch](j.harness, uid) {
			for i := range b.Len {
				j.write(topic, &b, i)
			}
			rows += b.Len
		}
	}
	return rows
}

func (j *editedJob) write(topic string, b *vector.Batch, i int) {
	if path := j.script.logPath; topic == "" {
		if j.log[path] == nil {
			j.log[path] = map[int64]int{}
		}
		j.log[path][b.Columns[0].Get(i).Int]++
		return
	}
	if j.written[topic] == nil {
		j.written[topic], j.stored[topic] = map[string]sinkRow{}, map[string]string{}
	}
	key := strings.Clone(b.Columns[0].Get(i).Str)
	before := j.written[topic][key]
	delete(j.written[topic], key)
	delete(j.stored[topic], key)
	if !b.Op(i).Retracts() {
		j.stored[topic][key] = string(b.PackRow(nil, i))
		j.written[topic][key] = sinkRowOf(func(c int) (int64, bool) {
			return b.Columns[1+c].Get(i).Int, b.Columns[1+c].IsNull(i)
		})
	}
	if j.differences && j.written[topic][key] == before {
		j.t.Fatalf("%s gets [%s] for %s, which is no difference", topic, before, key)
	}
}

// switchTo upgrades or rolls back with consent, unless that is refused. It returns the verdict.
func (j *editedJob) switchTo(next *editable, rollback bool) (verdict string) {
	job, planned := j.plan(next)
	report, before := sqltest.Check(j.graph, planned), j.script
	j.t.Logf("%s\nthe report is %v", next.text(), slices.DeleteFunc(slices.Clone(report.States),
		func(s compat.State) bool { return s.Outcome == compat.Kept && s.Details == nil }))
	switch {
	case report.Err(true) != nil, rollback && report.Rereads() != nil:
		return "refused"
	case report.Err(false) != nil:
		verdict = "consent"
	default:
		verdict = "kept"
	}
	j.script, j.job, j.graph = next, job, planned
	j.harness.Crash(1 + j.IntN(3))
	for _, r := range j.readers {
		isNew := slices.ContainsFunc(report.States, func(s compat.State) bool {
			return s.Operator == "table "+r.table.Name && s.Outcome == compat.Added
		})
		if isNew && !rollback { // the report says that it is read from its start
			j.forget(r.path)
		}
	}
	if report.Result == compat.Same && verdict == "kept" { // The oracle then allows no exception.
		report = new(compat.Report)
	}
	j.believe(report, before, next, j.written)
	return verdict
}

func (j *editedJob) forget(path string) {
	j.read[path] = 0
	switch path {
	case "shops":
		clear(j.regions)
	default:
		clear(j.facts[path == "stock"])
	}
}

// TestGeneratedEdits changes one thing in a generated script at a random point of its input, by an upgrade or a refill,
// and then rolls back or changes another. Each time, the sinks must have what the report has promised.
func TestGeneratedEdits(t *testing.T) {
	verdicts, compared, seeds := map[string]int{}, 0, *editSeeds
	if prereq.Quick() {
		seeds /= 10
	}
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 41))
			first := newEditable(random)
			t.Log(first.text())
			j := newEditedJob(t, random, first)
			j.feed(j.IntN(40))
			for step := range 2 {
				next, what, harmless := j.script.edited(j.Rand)
				rollback := step == 1 && j.script != first && (j.IntN(2) == 0 || j.script.path != first.path)
				if rollback {
					next, what, harmless = first, "a rollback", false
				}
				t.Log("the edit:", what)
				verdict := "refilled"
				if rollback || j.IntN(4) > 0 || !j.refill(next) {
					if verdict = j.switchTo(next, rollback); harmless && verdict != "kept" {
						t.Fatalf("the verdict on a harmless edit is %q", verdict)
					}
				}
				if verdict == "refused" && !rollback && j.refill(next) {
					verdict = "refilled"
				}
				verdicts[verdict]++
				j.feed(1 + j.IntN(25))
			}
			if !j.promise(j.script.inserts[0]).void {
				compared++
			}
		})
	}
	t.Log(verdicts, compared)
	if n := int(seeds); n >= 50 && len(verdicts) > 1 && (verdicts["kept"] < n/2 || verdicts["refilled"] < n/4 ||
		compared < n/2) {
		t.Errorf("the verdicts are %v, and only %d of %d results were compared to the end", verdicts, compared, n)
	}
}
