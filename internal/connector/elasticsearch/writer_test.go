package elasticsearch_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/connectortest"
	es "github.com/flink-go/flink-go/connectors/elasticsearch"
	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/internal/connector/elasticsearch"
	harness "github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/testkit/frozen"
)

type row struct{ K, V string }

func keyOf(r row) string { return r.K }

var alone = harness.Place{Parallelism: 1}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Fatalf("got %v, want %q", got, want)
	}
}

func open[T any](t *testing.T, sink stream.Sink[T], at harness.Place) *harness.Writing[T] {
	t.Helper()
	w, err := harness.OpenSink(t, sink, at, nil)
	must(t, err)
	t.Cleanup(func() { _ = w.Close() })
	return w
}

func write[T any](t *testing.T, sink stream.Sink[T], records ...T) error {
	return harness.Write(t, sink, alone, records, harness.Ending{})
}

func TestConformance(t *testing.T) {
	var records []row
	for i := range 48 {
		records = append(records, row{fmt.Sprint("\"\\\n/é", i), "v"})
	}
	connectortest.TestSink(t, connectortest.SinkCase[row]{
		Records: records,
		New: func(t *testing.T) (stream.Sink[row], func() []row) {
			f := newFake(t)
			return es.Upsert(f.URL, "i", keyOf), func() (all []row) {
				f.Lock()
				defer f.Unlock()
				for id := range f.documents {
					all = append(all, row{id, "v"})
				}
				return all
			}
		},
	})
}

// Requests fail as a whole or in parts, or lose their answers. At the end, all of them arrive once more.
func TestGeneratedChangesKeepTheirOrder(t *testing.T) {
	for seed := range uint64(10) {
		f, faults, random := newFake(t), rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
		f.onRequest = func(body string) int {
			status := []int{0, 0, 0, 0, 429, 503, -1, -1}[faults.IntN(8)]
			if status == -1 && faults.IntN(2) == 0 {
				f.apply(body)
			}
			if len(body) > 800 {
				return 413
			}
			return status
		}
		f.onItem = func(string) (int, string) { return []int{0, 0, 0, 0, 429, 503}[faults.IntN(6)], "" }
		want := map[string]string{}
		var changes []changelog.Change[row]
		for i := range 200 {
			c := changelog.Change[row]{Op: changelog.Update, Row: row{fmt.Sprint(random.IntN(12)), fmt.Sprint(i)}}
			switch random.IntN(4) {
			case 0:
				c.Before = &row{K: fmt.Sprint(random.IntN(12))}
				delete(want, c.Before.K)
			case 1:
				c.Op = changelog.Delete
			}
			if want[c.Row.K] = fmt.Sprintf(`{"K":%q,"V":%q}`, c.Row.K, c.Row.V); c.Op == changelog.Delete {
				delete(want, c.Row.K)
			}
			changes = append(changes, c)
		}
		must(t, write(t, es.Mirror(f.URL, "i", keyOf, es.Retries(1000, 0), es.Bulk(1+random.IntN(10), 1<<20)), changes...))
		f.Lock()
		for _, body := range slices.Backward(f.requests) {
			f.apply(body)
		}
		f.Unlock()
		if f.held() != fmt.Sprint(want) {
			t.Fatalf("seed %d:\n got %s\nwant %v", seed, f.held(), want)
		}
	}
}

func TestAnEarlierAttemptCannotOverwrite(t *testing.T) {
	for _, before := range []harness.Place{alone, {Subtask: 1, Parallelism: 2}, {Subtask: 63, Parallelism: 64}} {
		for _, after := range []harness.Place{before, {Subtask: 2, Parallelism: 3}} {
			f := newFake(t)
			sink := es.Upsert(f.URL, "i", keyOf)
			old := open(t, sink, before)
			<-time.After(time.Millisecond) // Versions have a coarser clock.
			next := open(t, sink, after)
			must(t, errors.Join(next.Write(row{"a", "new"}), next.End()))
			<-time.After(time.Millisecond)
			wantText(t, fmt.Sprint(old.Write(row{"a", "old"}), old.End()), "another attempt of this sink")
			wantText(t, f.held(), "new")
		}
	}
}

func TestNoConflictLosesAWrite(t *testing.T) {
	f := newFake(t)
	sink := es.Upsert(f.URL, "i", keyOf)
	first := open(t, sink, harness.Place{Subtask: 1, Parallelism: 2})
	<-time.After(time.Millisecond)
	second := open(t, sink, harness.Place{Parallelism: 2})
	must(t, errors.Join(second.Write(row{"a", "of another subtask"}), second.End()))
	f.Lock()
	f.versions["b"] = f.versions["a"] + 1<<50 // An earlier attempt had a clock that was days ahead.
	f.Unlock()
	must(t, first.Write(row{"a", "last"}))
	must(t, first.End())
	must(t, write(t, sink, row{"b", "last"}))
	wantText(t, f.held(), `map[a:{"K":"a","V":"last"} b:{"K":"b","V":"last"}]`)
}

func TestRejectedDocumentsBecomeDeadLetters(t *testing.T) {
	f, letters := newFake(t), newFake(t)
	f.onRequest = func(body string) int { return map[bool]int{true: 413}[strings.Contains(body, "huge")] }
	records := []row{
		{"a", "good"},
		{"a", "bad"},
		{"", "empty"},
		{strings.Repeat("x", 513), "long"},
		{"\xff", "broken"},
		{"b", "huge"},
		{"c", "good"},
	}
	_, err := job.Execute(t.Context(), "test", func(env *stream.Env) {
		env.Parallelism(1)
		sink := stream.To(stream.From(env, collection.From(records)), es.Upsert(f.URL, "i", keyOf))
		values := stream.Map(stream.DeadLetters[row](sink), func(l stream.Letter[row]) row {
			return row{K: strings.ToUpper(l.Record.V)}
		})
		stream.To(values, es.Upsert(letters.URL, "i", keyOf))
	})
	must(t, err)
	wantText(t, f.held(), `map[a:{"K":"a","V":"good"} c:{"K":"c","V":"good"}]`)
	for _, value := range []string{"BAD", "EMPTY", "LONG", "BROKEN", "HUGE"} {
		wantText(t, letters.held(), value)
	}
}

func TestFailuresAreNotSkipped(t *testing.T) {
	for _, c := range []struct {
		request, item int
		kind, want    string
		tries         int
	}{
		{item: 400, kind: "mapper_parsing_exception", want: `rejects the document {"_index":"i","_id":"a"}`, tries: 1},
		{item: 400, kind: "index_closed_exception", want: "index_closed_exception", tries: 1},
		{item: 404, kind: "index_not_found_exception", want: "index_not_found_exception", tries: 1},
		{item: 403, kind: "cluster_block_exception", want: "cluster_block_exception", tries: 1},
		{item: 403, kind: "security_exception", want: "check the user", tries: 1},
		{item: 429, kind: "rejected_execution_exception", want: "gave up after try 3", tries: 3},
		{request: 401, want: "not with ******; check the user", tries: 1},
		{request: 302, want: "status 302", tries: 1},
		{request: 502, want: "gave up after try 3", tries: 3},
		{request: 200, want: "0 of the 1 items", tries: 1},
	} {
		f := newFake(t)
		f.onRequest, f.onItem = func(string) int { return c.request }, func(string) (int, string) { return c.item, c.kind }
		sink := es.Upsert(f.URL, "i", keyOf, es.Retries(2, 0), es.Bulk(1, 1), es.Login("user", "hunter2"))
		w := open(t, sink, harness.Place{Parallelism: 1, Skip: true})
		err := fmt.Sprint(w.Write(row{"a", "v"}), w.End())
		wantText(t, err, c.want)
		if f.held(); len(f.requests) != c.tries || strings.Contains(err, "hunter2") ||
			strings.Contains(err, "check the user") != strings.Contains(c.want, "check the user") {
			t.Errorf("%+v: %d tries and %s", c, len(f.requests), err)
		}
	}
}

func TestHosts(t *testing.T) {
	f, hung := newFake(t), "http://"+frozen.Listener(t)
	impatient := es.Append[row](hung, "i", es.Timeout(20*time.Millisecond), es.Retries(99, 0))
	_, err := harness.OpenSink(t, impatient, alone, nil)
	wantText(t, err, "index i: gave up after try 2: "+hung+" has not answered for 20ms")
	broken := "http://" + frozen.Serve(t, func(net.Conn) {})
	must(t, write(t, es.Append[row](broken+";"+f.URL, "i"), row{"a", "v"}))
	wantText(t, f.held(), `0:{"K":"a","V":"v"}`)

	_, err = job.Execute(t.Context(), "test", func(env *stream.Env) {
		const url = "http://user:hunter2@127.0.0.1:1"
		stream.To(stream.From(env, collection.Of(row{})), es.Append[row](url, url))
	})
	if wantText(t, err, "must not have a user or password"); strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}

// The harness never tells the sink that it is idle.
func TestABusyTaskSendsAfterTheInterval(t *testing.T) {
	f := newFake(t)
	soon := func(c *elasticsearch.Config) error { c.Interval = time.Millisecond; return nil }
	w := open(t, es.Append[row](f.URL, "i", soon), alone)
	must(t, errors.Join(w.Write(row{"a", "v"}), w.Await()))
	wantText(t, f.held(), `"K":"a"`)
}

func TestRequestsStaySmall(t *testing.T) {
	f := newFake(t)
	wide := slices.Repeat([]row{{"a", strings.Repeat("x", 300<<10)}}, 20)
	must(t, write(t, es.Append[row](f.URL, "i"), wide...))
	isLarge := func(request string) bool { return len(request) > 2400<<10 }
	if f.held(); len(f.documents) != 20 || slices.ContainsFunc(f.requests, isLarge) {
		t.Errorf("%d requests wrote %d documents", len(f.requests), len(f.documents))
	}
}

type Base struct{ At time.Time }

type product struct {
	Base
	Price  float64 `json:"price,omitempty"`
	Hidden int     `json:"-"`
	Tags   []string
	Rates  map[string]float64
	Any    any
	Raw    json.RawMessage
	Part   *struct{ N int32 }
	Next   *product
}

func TestMapping(t *testing.T) {
	const text = `{"type":"text","fields":{"keyword":{"type":"keyword","ignore_above":256}}}`
	const known = `"At":{"type":"date"},"Rates":{},"Tags":{"type":"keyword"}`
	const templates = `{"a":{"mapping":{"type":"keyword"},"match":["x","T*"],"match_mapping_type":"string"}},` +
		`{"b":{"mapping":{"type":"geo_point"},"match":"[Pp].*","match_pattern":"regex","path_unmatch":"pri.e"}},` +
		`{"c":{"mapping":{"type":"float"},"match_mapping_type":"double"}},{"d":{"mapping":{"index":false},"match":"*"}}`
	for have, want := range map[string]string{
		`{}`: `{"properties":{"At":{"type":"date"},"Part":{"properties":{"N":{"type":"integer"}}},` +
			`"Rates":{"type":"object"},"Tags":` + text + `,"price":{"type":"double"}},"dynamic_templates":[{"Rates:long":` +
			`{"mapping":{"type":"double"},"match_mapping_type":"long","path_match":"Rates.*"}},{"Rates:double":` +
			`{"mapping":{"type":"double"},"match_mapping_type":"double","path_match":"Rates.*"}}]} <nil>`,
		`{"properties":{` + known + `,"price":{"type":"float"},"Part":{"type":"nested"}}}`: `{"properties":{"Part":` +
			`{"type":"nested","properties":{"N":{"type":"integer"}}}}} <nil>`,
		`{"properties":{"At":{},"Rates":{}},"dynamic_templates":[` + templates + `]}`: `{"properties":{"price":` +
			`{"type":"double"}},"dynamic_templates":[` + templates + `]} <nil>`,
		`{"dynamic":"false"}`:                      " <nil>",
		`{"dynamic":"strict"}`:                     "is strict and lacks the field",
		`{"properties":{"price":{"type":"long"}}}`: `i maps the field "price" as long`,
	} {
		f := newFake(t)
		f.mapping = have
		err := write[product](t, es.Append[product](f.URL, "i"))
		f.held()
		if got := fmt.Sprint(f.added, " ", err); got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%s:\n got %s\nwant %s", have, got, want)
		}
	}
}

func TestMappingHasTheKeysThatJSONWrites(t *testing.T) {
	type price struct{ Net, Extra float64 }
	type offer struct {
		Price price          `json:",embed"`
		Rest  map[string]int `json:",embed"`
		Extra any
	}
	f := newFake(t)
	f.mapping = `{}`
	err := write[offer](t, es.Append[offer](f.URL, "i"))
	f.held()
	wantText(t, fmt.Sprint(f.added, " ", err), `{"properties":{"Net":{"type":"double"}}} <nil>`)
}

func TestMappingWithoutSubobjects(t *testing.T) {
	type metric struct {
		Max  float64 `json:"time.max"`
		Host struct{ Load float64 }
		Tags map[string]int
	}
	for have, want := range map[string]string{
		``: `{"properties":{"Host.Load":{"type":"double"},"time.max":{"type":"double"}}} <nil>`,
		`"time.max":{"type":"double"},"Host.Load":{"type":"double"}`: " <nil>",
		`"time.max":{"type":"long"}`:                                 `maps the field "time.max" as long`,
		`"Host.Load":{"type":"long"}`:                                `maps the field "Host.Load" as long`,
	} {
		f := newFake(t)
		f.mapping = `{"subobjects":false,"properties":{` + have + `}}`
		err := write[metric](t, es.Append[metric](f.URL, "i"))
		f.held()
		if got := fmt.Sprint(f.added, " ", err); got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%s:\n got %s\nwant %s", have, got, want)
		}
	}
}

func TestAWideRecordHasNoSubfields(t *testing.T) {
	type wide struct {
		A string
		B struct{ C string }
	}
	for limit, want := range map[int]string{
		1: "raise index.mapping.total_fields.limit of i",
		2: `{"properties":{"A":{"type":"text"},"B":{"properties":{"C":{"type":"text"}}}}} <nil>`,
		4: "keyword",
	} {
		f := newFake(t)
		f.maxFields = limit
		err := write[wide](t, es.Append[wide](f.URL, "i"))
		f.held()
		wantText(t, fmt.Sprint(f.added, " ", err), want)
	}
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func TestErrorsHaveRemedies(t *testing.T) {
	for answer, want := range map[string]string{
		"<html>Please sign in</html>": `answers with "text/html; charset=utf-8" that is not JSON`,
		`{"items":[{"create":{"status":400,"error":{"type":"mapper_parsing_exception",` +
			`"reason":"Existing mapping for [m.app] must be of type object but found [text]."}}}]}`: "flat_object",
	} {
		url := serve(t, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, map[bool]string{true: answer, false: `{"i":{}}`}[r.URL.Path == "/_bulk"])
		})
		wantText(t, write(t, es.Append[row](url, "i"), row{"a", "v"}), want)
	}
}

// The answers are those of OpenSearch while a shard is unassigned: none has failed.
func TestAMissingShardIsNotEmpty(t *testing.T) {
	c := elasticsearch.Defaults()
	c.Hosts = []string{serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("allow_partial_search_results") == "false" {
			http.Error(w, `{"error":{"caused_by":{"reason":"missing shards"}}}`, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"count":0,"_shards":{"total":2,"successful":1,"failed":0},"hits":{"hits":[]}}`)
	})}
	err := c.Scan(t.Context(), "i", slog.New(slog.DiscardHandler), func(elasticsearch.Hit) error { return nil })
	wantText(t, err, "missing shards")
	_, err = c.HasDocuments(t.Context(), "i")
	wantText(t, err, "only 1 of the 2 shards")
}
