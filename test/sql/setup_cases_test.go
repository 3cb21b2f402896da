//go:build e2e

package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/internal/sql/physical"
)

var (
	fileTable = regexp.MustCompile(
		`(?s)CREATE TABLE (\w+) ([^;]*?)'connector' ?= ?'filesystem', ?'path' ?= ?'([^']*)', ?'format' ?= ?'([^']*)'`)
	// A case that names the options of a file needs one.
	needsFiles = regexp.MustCompile(`'path'|OPTIONS\s*\(|\) LIKE \w|ALTER TABLE`)
	// CAST does not give the text that a client displays for these.
	castsOtherwise = regexp.MustCompile(` (VARIANT|BYTES|(VAR)?BINARY|INTERVAL)`)
	// Unlike Flink, a published table has a row for an aggregate of no rows.
	emptyTotals   = map[string]row{"no_input_rows": {new("0"), nil, nil}, "everything_retracted": {new("0"), nil}}
	slidingWindow = regexp.MustCompile(`\b(HOP|CUMULATE)\s*\(`)
)

// split returns the last statement of a script, and what is before it.
func split(text string) script {
	var s script
	var statement strings.Builder
	for _, token := range tokens.FindAllString(text, -1) {
		switch {
		case token == ";":
			s.definitions += s.statement
			s.statement = statement.String() + ";"
			statement.Reset()
		case !strings.HasPrefix(token, "--"):
			statement.WriteString(token)
		}
	}
	return script{s.definitions + "\n", strings.TrimSpace(strings.TrimSuffix(s.statement, ";"))}
}

func corpusWorkloads(t *testing.T) (all []*workload) {
	t.Helper()
	data, err := filepath.Abs("data")
	must(t, err)
	for area, c := range corpus(t) {
		c.script = strings.ReplaceAll(c.script, "'data/", "'"+data+"/")
		w := caseWorkload(c, !needsFiles.MatchString(c.body))
		w.name = area + "/" + c.name + "/" + c.mode
		all = append(all, w)
	}
	return all
}

// generatedWorkloads expect the result of batch mode in this process, which another test compares with DuckDB's.
func generatedWorkloads(t *testing.T) (all []*workload) {
	t.Helper()
	for i := range *seeds {
		seed, mode := *firstSeed+i, "streaming"
		if i%4 == 0 {
			mode = "batch"
			seed += i % 8 / 4 * rewriteSeeds
		}
		s := newScenario(seed)
		c := testCase{
			mode: mode, script: s.files(t, mode == "streaming", 1) + s.query() + ";",
			Columns: []string{"a INT", "b INT", "s STRING"},
		}
		if mode == "batch" {
			c.script = batchMode + c.script
		}
		w := caseWorkload(c, true)
		w.run = func(t *trial) {
			s, expected := newScenario(seed), c // Several trials can run this workload at once.
			output, err := execute(t.T, batchMode+s.files(t.T, false, 1)+s.query())
			must(t.T, err)
			expected.rows, err = materialize(output, true)
			must(t.T, err)
			caseWorkload(expected, true).run(t)
		}
		w.name = fmt.Sprint(seed, "/", mode)
		all = append(all, w)
	}
	return all
}

// caseWorkload runs a query whose rows are known. A query that is not disturbed reads files, and returns its rows to
// the client. The others read Kafka, which has only half of the records until the job was disturbed, and write a table.
func caseWorkload(c testCase, canReadKafka bool) *workload {
	s := split(c.script)
	var sinks []*physical.Node
	if c.Error == "" {
		sinks, _ = planOf(c.script, false, false) // A trial reports a mistake.
	}
	has, scanned := featuresOf(sinks), scannedTables(sinks)
	canWrite := sinks != nil && !slices.ContainsFunc(c.Columns, castsOtherwise.MatchString)
	isBatch := c.mode == "batch"
	// In batch mode a LIMIT can end the job before its input.
	waits := canWrite && canReadKafka && (!isBatch || !strings.Contains(s.statement, "LIMIT")) &&
		slices.ContainsFunc(fileTable.FindAllStringSubmatch(s.definitions, -1), func(table []string) bool {
			return fitsKafka(table) && slices.Contains(scanned, table[1])
		})
	return &workload{
		has: has, hasIn: map[bool]string{true: noCheckpoints}[isBatch], // Batch operators take no checkpoints.
		fits: func(in setup) bool {
			switch {
			case in.has(materialized) && (!canWrite || isBatch):
				return false
			case in.has(materialized) && in.release() == "8dce904" && slidingWindow.MatchString(c.script):
				return false // A cluster of that release cannot run these.
			default:
				return in.has(undisturbed) || waits && (in.has(killed) || !isBatch)
			}
		},
		run: func(t *trial) {
			if t.setup.has(undisturbed) && !t.setup.has(materialized) {
				t.Log(c.script)
				must(t.T, c.judge(t.query(s)))
			} else {
				t.writeCase(c, s, scanned)
			}
		},
	}
}

// fitsKafka takes a match of fileTable. Kafka has a primary key only for a changelog.
func fitsKafka(table []string) bool {
	return !strings.Contains(table[2], "PRIMARY KEY") || table[4] == "debezium-json"
}

// fedTopic has the lines of a file, and then a null value, which a source skips. So it is unfinished even if empty.
type fedTopic struct {
	name    string
	records []*kgo.Record
	before  int // the number of those that the job gets before it is disturbed
}

// moveToKafka returns definitions whose scanned tables read topics, up to an offset that these do not have yet.
func (t *trial) moveToKafka(definitions string, scanned []string) (string, []fedTopic) {
	var topics []fedTopic
	return fileTable.ReplaceAllStringFunc(definitions, func(text string) string {
		table := fileTable.FindStringSubmatch(text)
		if !fitsKafka(table) || !slices.Contains(scanned, table[1]) {
			// A job cannot be rescaled while only some subtasks of a source have finished.
			return text + ", 'scan.parallelism' = '1'"
		}
		topic, path := fedTopic{name: t.name + "_" + table[1]}, table[3]
		if files, _ := filepath.Glob(path + "/*"); len(files) == 1 {
			path = files[0]
		}
		for line := range strings.Lines(readFile(t.T, path)) {
			topic.records = append(topic.records, kgo.StringRecord(strings.TrimRight(line, "\n")))
		}
		topic.before = (len(topic.records) + t.IntN(len(topic.records)+1)) / 3
		topic.records = append(topic.records, new(kgo.Record))
		topics = append(topics, topic)
		t.feed.create(t, topic.name)
		t.feed.produce(t, topic.name, topic.records[:topic.before]...)
		return fmt.Sprintf("CREATE TABLE %s %s%s, 'scan.parallelism' = '1', 'scan.startup.mode' = 'earliest-offset', "+
			"'scan.bounded.mode' = 'specific-offsets', 'scan.bounded.specific-offsets' = 'partition:0,offset:%d', "+
			"'format' = '%s'", table[1], table[2], t.feed.options("kafka", topic.name), len(topic.records), table[4])
	}), topics
}

func (t *trial) writeCase(c testCase, s script, scanned []string) {
	if commit := t.setup.release(); commit != "" {
		if err := t.command(t.releases[commit].Bin(t, "flink-go"), "sql", "-e", c.script).Run(); err != nil {
			t.killInstead("fails on this case even undisturbed")
		}
	}
	var topics []fedTopic
	if !t.setup.has(undisturbed) {
		s.definitions, topics = t.moveToKafka(s.definitions, scanned)
	}
	var names, cells []string
	for i := range c.Columns {
		names, cells = append(names, fmt.Sprint("c", i)), append(cells, fmt.Sprintf("CAST(c%d AS STRING)", i))
	}
	query := fmt.Sprintf("SELECT JSON_ARRAY(%s NULL ON NULL) AS cells FROM (%s) AS q (%s)",
		strings.Join(cells, ", "), s.statement, strings.Join(names, ", "))
	publishes := t.setup.has(materialized) && t.setup.has(chained) // A published table is always chained.
	switch {
	case publishes && t.setup.release() != "8dce904":
		s.statement = fmt.Sprintf("CREATE TABLE %s AS\nSELECT cells, 1 AS n FROM (%s)", t.name, query)
		if total := emptyTotals[c.name]; total != nil {
			c.rows = []row{total}
		}
	case publishes: // That release needs a key, and an input that does not end.
		t.feed.create(t, t.name+"_endless")
		s.definitions += "CREATE TABLE endless (cells STRING) WITH (" + t.feed.options("kafka", t.name+"_endless") +
			", 'format' = 'raw', 'scan.startup.mode' = 'earliest-offset');\n"
		s.statement = fmt.Sprintf("CREATE TABLE %s (PRIMARY KEY (cells) NOT ENFORCED) WITH ('connector' = 'netty', "+
			"'topic' = '%[1]s') AS\nSELECT cells, COUNT(*) AS n FROM (%s UNION ALL SELECT * FROM endless) GROUP BY cells",
			t.name, query)
	default:
		s.statement = fmt.Sprintf("CREATE TABLE %s WITH ('connector' = 'filesystem', 'format' = 'debezium-json', "+
			"'path' = '%s') AS\n%s", t.name, t.path("out"), query)
	}
	t.start(s)
	if topics != nil {
		t.await("the first records", func() error {
			fetched := 0
			for _, topic := range topics {
				if t.feed.hasFetched(topic.name, topic.before) {
					fetched++
				}
			}
			// Batch mode reads one input after the other.
			return want(fetched == len(topics) || fetched > 0 && c.mode == "batch", "%d topics were read", fetched)
		})
		t.disturb()
	}
	for _, topic := range topics {
		t.feed.produce(t, topic.name, topic.records[topic.before:]...)
	}
	c.Ordered = false
	if publishes {
		t.await("the right rows", func() error { return c.judge(t.publishedRows()) })
		must(t.T, t.failure())
	} else {
		t.awaitEnd()
		must(t.T, c.judge(t.writtenRows(), nil))
	}
}

// publishedRows reads the materialized table, and returns its rows as insertions.
func (t *trial) publishedRows() (output []byte, err error) {
	lines, err := t.onCluster("SELECT * FROM "+t.name, "--json")
	must(t.T, err)
	rows, err := materialize(lines, true)
	for _, r := range rows {
		var n int
		_, err := fmt.Sscan(*r[1], &n)
		must(t.T, err)
		output = append(output, strings.Repeat(`{"op":"+I","row":`+*r[0]+"}\n", n)...)
	}
	return output, err
}

// writtenRows returns the changes in the committed files. These have no common order, so the insertions come first.
func (t *trial) writtenRows() []byte {
	files, err := filepath.Glob(t.path("out/part-*"))
	must(t.T, err)
	var insertions, deletions bytes.Buffer
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t.T, err)
		for line := range bytes.Lines(text) {
			var change struct{ Before, After *struct{ Cells string } }
			must(t.T, json.Unmarshal(line, &change))
			if change.After != nil {
				fmt.Fprintf(&insertions, `{"op":"+I","row":%s}`+"\n", change.After.Cells)
			} else {
				fmt.Fprintf(&deletions, `{"op":"-D","row":%s}`+"\n", change.Before.Cells)
			}
		}
	}
	return append(insertions.Bytes(), deletions.Bytes()...)
}
