//go:build e2e

package sql

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func editWorkloads() (all []*workload) {
	for seed := *firstSeed; seed < *firstSeed+*editSeeds; seed++ {
		all = append(all, &workload{
			name: fmt.Sprint(seed), slots: 3, fits: func(setup) bool { return true },
			run: func(t *trial) { runEdit(t, rand.New(rand.NewPCG(seed, 41))) },
		})
	}
	return all
}

// editTrial edits a real job. Its model gets the same input and the same edit, and knows what was promised.
type editTrial struct {
	*trial
	model  *editedJob
	sent   map[string]int // by path: the number of records that the real input has
	topics map[string]bool
	atKill map[string]map[string]sinkRow // by target: its rows when the job was killed early
	atEdit map[string]map[string]sinkRow // by target: the result in the snapshot of the edit
}

func runEdit(t *trial, random *rand.Rand) {
	first := newEditable(random)
	if t.setup.has(materialized) {
		first.inserts = first.inserts[:1]
	}
	if t.setup.has(materialized) || t.setup.has(noCheckpoints) { // Only a checkpoint commits files.
		first.logFilter = -1
	}
	next, what, _ := first.edited(random)
	for t.setup.has(materialized) && len(next.inserts) > 1 {
		next, what, _ = first.edited(random)
	}
	e := &editTrial{t, newEditedJob(t.T, random, first), map[string]int{}, map[string]bool{}, nil, nil}
	e.start(e.real(first))
	e.model.feed(5 + random.IntN(30))
	e.send()
	e.awaitAllRead()
	if t.setup.release() != "" {
		e.disturb()
	}
	t.Log("the edit:", what)
	e.edit(next)
	e.atEdit = map[string]map[string]sinkRow{}
	for _, in := range e.model.script.inserts {
		e.atEdit[in.target()] = e.model.result(e.model.script, in)
	}
	e.feedAndCompare()
	if t.setup.release() == "" {
		e.disturb()
	}
	if t.killedEarly {
		e.atKill = map[string]map[string]sinkRow{}
		for _, in := range e.model.script.inserts {
			e.atKill[in.target()] = e.rowsOf(in)
		}
	}
	e.feedAndCompare()
	must(t.T, t.failure())
}

var (
	placeOption  = regexp.MustCompile(`'(path|topic)' = '([^']*)'`)
	insertedInto = regexp.MustCompile(`(?s)^INSERT INTO \w+ \(([^)]*)\) (.*)`)
)

// real returns a script with real folders and topics, which it creates.
func (e *editTrial) real(s *editable) script {
	i := strings.Index(s.text(), "EXECUTE STATEMENT SET")
	job := script{s.text()[:i], s.text()[i:]}
	if e.setup.has(materialized) {
		in := s.inserts[0]
		insert := insertedInto.FindStringSubmatch(s.statement(in))
		job.statement = fmt.Sprintf("CREATE TABLE %s %sWITH (%s%s) AS\nSELECT * FROM (%s) AS q (%s)", e.name, keyedByK,
			e.feed.options("upsert-kafka", in.target()), jsonFormats, insert[2], insert[1])
	}
	for _, text := range []*string{&job.definitions, &job.statement} {
		*text = strings.NewReplacer("127.0.0.1:1'", e.feed.address+"'", " s');", "00 ms');").Replace(*text)
		*text = placeOption.ReplaceAllStringFunc(*text, func(option string) string {
			match := placeOption.FindStringSubmatch(option)
			if match[1] == "topic" {
				return "'topic' = '" + e.topic(match[2]) + "'"
			}
			must(e.T, os.MkdirAll(e.path(match[2]), 0o700))
			return "'path' = '" + e.path(match[2]) + "'"
		})
	}
	return job
}

func (e *editTrial) topic(name string) string {
	if name = e.name + "_" + name; !e.topics[name] {
		e.topics[name] = true
		e.feed.create(e.trial, name)
	}
	return name
}

// send writes the records that the model has got since the last call.
func (e *editTrial) send() {
	columns := map[string][]string{
		"stock": {"id", "shop", "qty", "amount", "epoch", "seen", "note"}, "shops": {"code", "region"},
	}
	for path, records := range e.model.files {
		var lines strings.Builder
		var changes []*kgo.Record
		for _, r := range records[e.sent[path]:] {
			lines.WriteString(r.csv(path) + "\n")
			fields := map[string]string{}
			for i, name := range columns[path] {
				fields[name] = strings.Split(r.csv(path), ",")[i]
			}
			change := map[string]any{"op": "c", "after": fields}
			if r.op.Retracts() {
				change = map[string]any{"op": "d", "before": fields}
			}
			value, err := json.Marshal(change)
			must(e.T, err)
			changes = append(changes, kgo.SliceRecord(value))
		}
		if e.sent[path] = len(records); columns[path] != nil {
			e.feed.produce(e.trial, e.topic(path), changes...)
		} else if lines.Len() > 0 {
			e.addFile(e.path(path), lines.String())
		}
	}
}

// awaitAllRead lets the edit come at the same point of the input as in the model.
func (e *editTrial) awaitAllRead() {
	total := 0
	for _, n := range e.model.read {
		total += n
	}
	e.await("the end of the input", func() error {
		read, err := e.recordsRead()
		return errors.Join(err, want(read == total, "%d of %d records were read", read, total))
	})
}

// edit applies a new version as a user of the deployment would. The product must give the model's verdict.
func (e *editTrial) edit(next *editable) {
	s, before := e.real(next), e.script
	if e.setup.has(materialized) {
		// A table takes an edit only if its rows are then as if it had always had the new query.
		if err := e.submit(s, ""); err != nil {
			e.Log("the table keeps its query:", err)
			must(e.T, want(strings.Contains(err.Error(), "refill"), "%w", err))
		} else {
			job, planned := e.model.plan(next)
			e.model.startOver(next, job, planned)
		}
		return
	}
	canRefill := e.setup.has(cluster) && !e.setup.has(noCheckpoints)
	verdict, flags := "refilled", []string{"--refill"}
	if !canRefill || e.model.IntN(2) == 0 || !e.model.refill(next) {
		verdict, flags = e.model.switchTo(next, false), nil
	}
	e.Log("the verdict:", verdict)
	apply := func(flags ...string) error { return e.upgrade(s, flags...) }
	savepoint := ""
	if !e.setup.has(cluster) {
		savepoint = e.stop()
		apply = func(flags ...string) error { return e.submit(s, savepoint, flags...) }
	}
	if verdict == "consent" && apply() == nil {
		e.Fatal("the edit was accepted without consent")
	}
	if verdict == "consent" || verdict == "refused" {
		flags = []string{"-n"}
	}
	switch err := apply(flags...); {
	case verdict != "refused":
		must(e.T, err)
	case err == nil:
		e.Fatal("the edit was accepted")
	case savepoint != "":
		must(e.T, e.submit(before, savepoint))
	}
}

func (e *editTrial) feedAndCompare() {
	e.model.produce(1 + e.model.IntN(20))
	e.send()
	s := e.model.script
	e.await("the promised rows", func() error {
		for _, in := range s.inserts {
			if faults := e.model.faults(s, in, e.promisedRowsOf(in)); faults != nil && !e.model.promise(in).void {
				return errors.New(strings.Join(faults, "\n"))
			}
		}
		got, logged := e.loggedIDs(s), e.model.logged[s.logPath]
		return want(maps.Equal(got, logged), "the append-only table has %v, want %v", got, logged)
	})
}

// promisedRowsOf leaves out the keys that only the killed attempt has produced. The sink is at-least-once, so if a
// deletion on one input of a join overtakes the replay of the other, the next attempt neither writes nor deletes them.
// In the same way, it may not write a key whose result is again the one that it has restored.
func (e *editTrial) promisedRowsOf(in insert) map[string]sinkRow {
	rows, result := e.rowsOf(in), e.model.result(e.model.script, in)
	maps.DeleteFunc(rows, func(key string, row sinkRow) bool {
		return result[key] == "" && e.atKill[in.target()][key] == row
	})
	for key, row := range rows {
		if in.joined && e.atKill[in.target()][key] == row && e.atEdit[in.target()][key] == result[key] {
			rows[key] = result[key]
		}
	}
	return rows
}

func (e *editTrial) rowsOf(in insert) map[string]sinkRow {
	rows := map[string]sinkRow{}
	for _, value := range e.feed.latest(e.trial, e.topic(in.target())) {
		var cells map[string]json.RawMessage
		must(e.T, json.Unmarshal(value, &cells))
		rows[strings.Trim(string(cells["k"]), `"`)] = sinkRowOf(func(column int) (int64, bool) {
			cell := string(cells[fmt.Sprint("c", column)])
			if at, err := time.Parse(`"`+time.DateTime+`"`, cell); err == nil {
				return at.UnixMicro(), false
			} else if x, ok := new(big.Rat).SetString(cell); ok {
				return x.Mul(x, big.NewRat(unit, 1)).Num().Int64(), false
			}
			return 0, true
		})
	}
	return rows
}

func (e *editTrial) loggedIDs(s *editable) map[int64]int {
	files, err := filepath.Glob(e.path(fmt.Sprint("log", s.logPath, "/part-*")))
	must(e.T, err)
	counts := map[int64]int{}
	for _, file := range files {
		for line := range strings.FieldsSeq(readFile(e.T, file)) {
			id, err := strconv.ParseInt(line, 10, 64)
			must(e.T, err)
			counts[id]++
		}
	}
	return counts
}
