//go:build e2e

package sqlconnectors

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/elasticsearch"
	"github.com/flink-go/flink-go/formats/changelog"
	search "github.com/flink-go/flink-go/internal/testkit/opensearchtest"
)

func inIndex(t *testing.T, index string, options ...string) string {
	return with(append(options, "connector=elasticsearch-7", "hosts="+search.URL(t), "index="+index)...)
}

func wantDocuments(t *testing.T, pattern, want string) {
	t.Helper()
	if got := fmt.Sprint(search.Documents(t, pattern)); got != want {
		t.Errorf("%s:\n got %s\nwant %s", pattern, got, want)
	}
}

// The parts share one server, so they take their turn in CI together.
func TestOpenSearch(t *testing.T) {
	t.Cleanup(search.Stop)
	t.Run("types", testSearchedTypes)
	t.Run("indexes", testKindsOfIndexes)
	t.Run("rejections", testRejectedDocuments)
	t.Run("blame", testOnlyBadRowsAreDeadLetters)
	t.Run("large_numbers", testLargeNumbersAreSearchedExactly)
	t.Run("guesses", testGuessedFields)
	t.Run("taken_over", testIndexOfOtherWriters)
	t.Run("mirror", testMirrorToAnIndex)
	t.Run("crashes", testIndexAfterCrashes)
}

func testSearchedTypes(t *testing.T) {
	run(t, `CREATE TABLE t (id INT PRIMARY KEY NOT ENFORCED, price DECIMAL(10, 2), name STRING, ts TIMESTAMP(6),
		ltz TIMESTAMP_LTZ(3), d DATE, tm TIME, b BYTES, ok BOOLEAN, r ROW<x DOUBLE, ts ARRAY<TIMESTAMP(3)>>,
		m MAP<STRING, INT>, v VARIANT)`+inIndex(t, "types", "json.encode.decimal-as-plain-number=false")+`
		INSERT INTO t SELECT id, price, name, ts, CAST(ts AS TIMESTAMP_LTZ(3)), CAST(ts AS DATE), TIME '10:00:00', x'00ff',
			TRUE, ROW(1e0, ARRAY[CAST(ts AS TIMESTAMP(3))]), MAP['a', 1], PARSE_JSON(json)
		FROM (VALUES (1, 3.00, '2024-01-01', TIMESTAMP '2024-01-31 10:00:00', '1'),
			(2, 0.25, 'no date', TIMESTAMP '2024-01-31 10:00:00.12', '{"a": 1}'),
			(3, 0.50, 'no date', TIMESTAMP '2024-02-01 10:00:00.123456', '["x"]')) AS s (id, price, name, ts, json)`)
	search.Documents(t, "types")
	got := search.Call(t, "GET /types/_search?size=0&filter_path=aggregations.*.value", `{"aggs": {
		"a": {"sum": {"field": "price"}}, "b": {"max": {"field": "ts"}}, "c": {"min": {"field": "ltz"}},
		"d": {"cardinality": {"field": "name.keyword"}}, "e": {"cardinality": {"field": "r.ts"}}}}`)
	const want = `{"aggregations":{"a":{"value":3.75},"b":{"value":1.706781600123E12},"c":{"value":1.7066916E12},` +
		`"d":{"value":2},"e":{"value":3}}}`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	got = search.Call(t, "GET /types/_search?docvalue_fields=ts", "")
	if !strings.Contains(got, `"ts":["2024-01-31T10:00:00.120Z"]`) {
		t.Errorf("the server prints the times as in %s", got)
	}
	search.Call(t, "PUT /guessed", `{"mappings": {"properties": {"price": {"type": "long"}, "ts": {"type": "date"}}}}`)
	wantError(t, "CREATE TABLE t (price DOUBLE)"+inIndex(t, "guessed")+"INSERT INTO t VALUES (0.5)", "lose the fractions")
	const times = "INSERT INTO t VALUES (TIMESTAMP '2024-01-31 10:00:00')"
	wantError(t, "CREATE TABLE t (ts TIMESTAMP(3))"+inIndex(t, "guessed")+times, "'ISO-8601'")
	run(t, "CREATE TABLE t (ts TIMESTAMP(3))"+inIndex(t, "guessed", "json.timestamp-format.standard=ISO-8601")+times)
}

func testKindsOfIndexes(t *testing.T) {
	const growing = `INSERT INTO t SELECT k, COUNT(*) FROM (VALUES ('a'), ('b'), ('a'), ('a')) AS s (k) GROUP BY k`
	const sizes = "SET 'parallelism.default' = '1'; CREATE TABLE t (k STRING, n BIGINT, PRIMARY KEY (%s) NOT ENFORCED)"
	search.Call(t, "PUT /_index_template/sizes", `{"index_patterns": ["size-*"],
		"template": {"mappings": {"properties": {"k": {"type": "keyword"}}}}}`)
	wantError(t, fmt.Sprintf(sizes, "k")+inIndex(t, "size-{n}")+growing, "all that 'index' depends on")
	run(t, fmt.Sprintf(sizes, "k, n")+inIndex(t, "size-{n}", "sink.bulk-flush.max-actions=1")+growing)
	wantDocuments(t, "size-*", `map[size-1/b_1:{"k":"b","n":1} size-3/a_3:{"k":"a","n":3}]`)
	got := search.Call(t, "GET /size-3/_mapping", "")
	if !strings.Contains(got, `"k":{"type":"keyword"},"n":{"type":"long"}`) {
		t.Errorf("the mapping is %s", got)
	}

	search.Call(t, "PUT /_index_template/logs", `{"index_patterns": ["logs"], "data_stream": {}}`)
	logs := inIndex(t, "logs", "json.timestamp-format.standard=ISO-8601") +
		"INSERT INTO t VALUES (1, TIMESTAMP '2024-01-31 10:00:00'), (2, TIMESTAMP '2024-01-31 10:00:00')"
	run(t, "CREATE TABLE t (id INT, `@timestamp` TIMESTAMP(3))"+logs)
	if got := search.Documents(t, "logs"); len(got) != 2 {
		t.Errorf("the data stream has %v", got)
	}
	wantError(t, "CREATE TABLE t (id INT PRIMARY KEY NOT ENFORCED, `@timestamp` TIMESTAMP(3))"+logs, "a data stream")
}

func testRejectedDocuments(t *testing.T) {
	search.Call(t, "PUT /small", `{"mappings": {"properties": {"n": {"type": "byte"}}}}`)
	table := "CREATE TABLE t (a STRING, b STRING, n INT, PRIMARY KEY (a, b) NOT ENFORCED)" + inIndex(t, "small")
	wantError(t, table+"INSERT INTO t VALUES ('x', 'y', 300)", "set 'table.exec.dead-letter-table'")
	run(t, table+"CREATE TABLE letters (error STRING)"+inIndex(t, "letters")+`
		SET 'table.exec.dead-letter-table' = 'letters';
		INSERT INTO t VALUES ('a_b', 'c', 1), ('a', 'b_c', 2), (REPEAT('x', 600), 'y', 3), ('x', 'y', 300),
			('/?"', '..', 5)`)
	wantDocuments(t, "small", `map[small//?"_..:{"a":"/?\"","b":"..","n":5} small/a_b%5Fc:{"a":"a","b":"b_c","n":2} `+
		`small/a_b_c:{"a":"a_b","b":"c","n":1}]`)

	search.Call(t, "PUT /day-1", "")
	search.Call(t, "POST /day-1/_close", "")
	search.Call(t, "PUT /day-2", `{"settings": {"blocks.write": true}}`)
	insert := "CREATE TABLE letters (error STRING)" + inIndex(t, "letters") +
		"SET 'table.exec.dead-letter-table' = 'letters'; INSERT INTO t VALUES "
	wantError(t, "CREATE TABLE t (n INT)"+inIndex(t, "day-{n}", "sink.bulk-flush.backoff.max-retries=1")+insert+"(2)",
		"set index.blocks.write to false")
	search.Call(t, "PUT /day-2/_settings", `{"index.blocks.read_only": true}`)
	run(t, "CREATE TABLE t (n INT)"+inIndex(t, "day-{n}")+insert+"(1), (2), (3)")
	search.Call(t, "PUT /day-2/_settings", `{"index.blocks.read_only": false}`)
	if got := search.Documents(t, "letters"); len(got) != 4 || len(search.Documents(t, "day-3")) != 1 {
		t.Errorf("the dead letters are %v", got)
	}
	wantError(t, "CREATE TABLE t (_id STRING)"+inIndex(t, "small")+"INSERT INTO t VALUES ('x')", "rename the column")
}

func testGuessedFields(t *testing.T) {
	search.Call(t, "PUT /ruled", `{"mappings": {"dynamic_templates": [
		{"strings": {"match_mapping_type": "string", "mapping": {"type": "keyword"}}}]}}`)
	run(t, "CREATE TABLE t (s STRING, ts TIMESTAMP(3), m MAP<STRING, STRING>)"+inIndex(t, "ruled")+`INSERT INTO t VALUES
		('x', TIMESTAMP '2024-01-31 10:00:00', MAP['due', '2024-01-31']), ('y', NULL, MAP['due', 'soon'])`)
	got := search.Call(t, "GET /ruled/_mapping", "")
	if !strings.Contains(got, `"s":{"type":"keyword"},"ts":{"type":"date"`) {
		t.Errorf("the mapping is %s", got)
	}
}

// One document is as Flink has left it, and one has a version from the future. The Flink ID of a later key is ours.
func testIndexOfOtherWriters(t *testing.T) {
	search.Call(t, "PUT /old/_doc/u_page_view", `{"a": "u", "b": "page_view", "n": 0}`)
	search.Call(t, "PUT /old/_doc/a_b_c?version_type=external&version=4000000000000000000", `{"n": 0}`)
	table := "CREATE TABLE t (a STRING, b STRING, n INT, PRIMARY KEY (a, b) NOT ENFORCED)" + inIndex(t, "old")
	run(t, table+"INSERT INTO t VALUES ('u', 'page_view', 1), ('a_b', 'c', 2), ('x_y', 'z', 3)")
	run(t, table+"INSERT INTO t VALUES ('x', 'y_z', 4), ('a_b', 'c', 5)")
	wantDocuments(t, "old", `map[old/a_b_c:{"a":"a_b","b":"c","n":5} old/u_page%5Fview:{"a":"u","b":"page_view","n":1} `+
		`old/x_y%5Fz:{"a":"x","b":"y_z","n":4} old/x_y_z:{"a":"x_y","b":"z","n":3}]`)
}

func testMirrorToAnIndex(t *testing.T) {
	type item struct {
		ID    uint64
		Rates map[string]float64
	}
	var changes []changelog.Change[item]
	for id := range uint64(600) {
		changes = append(changes, changelog.Change[item]{Op: changelog.Insert, Row: item{ID: id}})
	}
	changes = append(changes, changelog.Change[item]{Op: changelog.Truncate},
		changelog.Change[item]{Op: changelog.Insert, Row: item{7, map[string]float64{"a": 1}}})
	_, err := job.Execute(t.Context(), "mirror", func(env *stream.Env) {
		id := func(i item) string { return fmt.Sprint(i.ID) }
		sink := elasticsearch.Mirror(search.URL(t), "items", id)
		stream.To(stream.From(env, collection.From(changes)), sink).Parallelism(1)
	})
	must(t, err)
	wantDocuments(t, "items", `map[items/7:{"ID":7,"Rates":{"a":1}}]`)
	if got := search.Call(t, "GET /items/_mapping", ""); !strings.Contains(got, `"a":{"type":"double"}`) {
		t.Errorf("the mapping is %s", got)
	}
}

// generatedChanges returns a changelog in Debezium's format, and the documents that it leaves.
func generatedChanges(n int) (log []byte, want map[string]string) {
	random, want := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	for i := range n {
		shop, id := fmt.Sprint("s_", random.IntN(10)), random.IntN(30)
		key, row := fmt.Sprint("changes/", shop, "_", id), fmt.Sprintf(`{"shop":%q,"id":%d,"v":%d}`, shop, id, i)
		before, exists := want[key]
		switch want[key] = row; {
		case !exists:
			log = fmt.Appendf(log, `{"op":"c","after":%s}`+"\n", row)
		case random.IntN(3) == 0:
			log = fmt.Appendf(log, `{"op":"d","before":%s}`+"\n", before)
			delete(want, key)
		default:
			log = fmt.Appendf(log, `{"op":"u","before":%s,"after":%s}`+"\n", before, row)
		}
	}
	return log, want
}

// A proxy fails some requests. It also holds one back whenever the job is killed, and those arrive after all others.
func testIndexAfterCrashes(t *testing.T) {
	const kills = 3
	search.Call(t, "PUT /changes", `{"settings": {"gc_deletes": "1h", "number_of_shards": 2}}`)
	server, err := url.Parse(search.URL(t))
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(server)
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	var requests, untilHeld atomic.Int64
	held := make(chan []byte, kills)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.Body = io.NopCloser(bytes.NewReader(body)); {
		case r.URL.Path != "/_bulk":
			forward.ServeHTTP(w, r)
		case untilHeld.Add(-1) == 0:
			held <- body
			<-r.Context().Done()
		case requests.Add(1)%9 == 0:
			forward.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusGatewayTimeout)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)

	input, checkpoints := t.TempDir(), t.TempDir()
	log, want := generatedChanges(12_000)
	must(t, os.WriteFile(filepath.Join(input, "log"), log, 0o600))
	const columns = " (shop STRING, id INT, v INT, PRIMARY KEY (shop, id) NOT ENFORCED)"
	// In one chain, checkpoints come between the requests.
	script := "SET 'parallelism.default' = '1';" +
		"CREATE TABLE log" + columns + with("connector=filesystem", "format=debezium-json", "path="+input) +
		"CREATE TABLE t" + columns + with("connector=opensearch", "hosts="+proxy.URL, "index=changes",
		"sink.bulk-flush.max-actions=60", "sink.bulk-flush.backoff.delay=1 ms") + "INSERT INTO t SELECT * FROM log"
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var late [][]byte
	for i := range kills {
		untilHeld.Store(int64(30 + 10*i))
		kill := service(t, checkpoints, "20ms", script)
		select {
		case body := <-held:
			late = append(late, body)
		case <-ctx.Done():
			t.Fatal("the job makes too few requests")
		}
		kill()
	}
	run(t, "SET 'execution.state-recovery.resume' = 'true'; SET 'execution.checkpointing.interval' = '20 ms';"+
		"SET 'execution.checkpointing.dir' = '"+checkpoints+"';"+script)
	for _, body := range late {
		search.Call(t, "POST /_bulk", string(body))
	}
	wantDocuments(t, "changes", fmt.Sprint(want))
}

func testOnlyBadRowsAreDeadLetters(t *testing.T) {
	insert := func(index, values string) string {
		return "CREATE TABLE t (s STRING)" + inIndex(t, index) + "CREATE TABLE letters (error STRING)" +
			inIndex(t, "blamed") + "SET 'table.exec.dead-letter-table' = 'letters'; INSERT INTO t VALUES " + values
	}
	search.Call(t, "PUT /piped", `{"settings": {"default_pipeline": "numbers"}}`)
	wantError(t, insert("piped", "('1')"), "pipeline with id [numbers] does not exist")
	search.Call(t, "PUT /aliased", `{"aliases": {"unwritable": {"is_write_index": false}}}`)
	wantError(t, insert("unwritable", "('1')"), "no write index")

	search.Call(t, "PUT /terms", `{"mappings": {"properties": {"s": {"type": "keyword"}}}}`)
	run(t, insert("terms", "(REPEAT('x', 40000))"))
	letters := search.Documents(t, "blamed")
	if len(letters) != 1 {
		t.Errorf("the dead letters are %v", letters)
	}
}

func testLargeNumbersAreSearchedExactly(t *testing.T) {
	table := "CREATE TABLE t (id DECIMAL(20, 0), wide DECIMAL(30, 0))" + inIndex(t, "large")
	run(t, table+`INSERT INTO t SELECT CAST(s AS DECIMAL(20, 0)), CAST(s AS DECIMAL(30, 0))
		FROM (VALUES ('18446744073709551615'), ('18446744073709551610'), ('-1')) AS v (s)`)
	search.Documents(t, "large")
	for _, query := range []string{"id.keyword:18446744073709551615", "id.keyword:18446744073709551610",
		"wide.keyword:18446744073709551610", "id:%3C0"} {
		got := search.Call(t, "GET /large/_count?filter_path=count&q="+query, "")
		if got != `{"count":1}` {
			t.Errorf("%s: got %s", query, got)
		}
	}
}
