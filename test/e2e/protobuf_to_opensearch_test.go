//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flink-go/flink-go/internal/testkit/opensearchtest"
	"github.com/flink-go/flink-go/internal/testkit/pytest"
	"github.com/flink-go/flink-go/test/chaos/machine"
	kafkaserver "github.com/flink-go/flink-go/test/kafka/server"
)

const (
	orderProto = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";

message Order {
  enum Status { NEW = 0; PAID = 1; }
  message Line { string item = 1; int32 count = 2; }
  int64 id = 1;
  Status status = 2;
  repeated Line lines = 3;
  optional string coupon = 4;
  google.protobuf.Timestamp placed = 5;
}`

	// The arguments are the login, the schema's file and the search server.
	segmentsScript = `CREATE TABLE orders WITH (
  'connector' = 'kafka', 'topic' = 'orders', 'scan.startup.mode' = 'earliest-offset', %s,
  'format' = 'protobuf', 'protobuf.schema-file' = '%s', 'protobuf.message-class-name' = 'shop.Order');
CREATE TABLE segments (PRIMARY KEY (segment, status) NOT ENFORCED) WITH (
  'connector' = 'opensearch', 'hosts' = '%s', 'index' = 'segments') AS
SELECT segment_of(id, coupon) AS segment, status, COUNT(DISTINCT id) AS orders, SUM(line.pieces) AS pieces,
  MAX(placed) AS latest
FROM orders CROSS JOIN UNNEST(lines) AS line (item, pieces) GROUP BY segment_of(id, coupon), status`

	// The arguments are the file of the orders and the function's body. It prints each document's address and source.
	segmentsInDuckDB = `import duckdb, sys
duckdb.sql("SET enable_progress_bar = false")  # A slow query would print one among the answers.
duckdb.sql("CREATE MACRO segment_of(id, coupon) AS " + sys.argv[2])
for row, in duckdb.execute("""
  SELECT 'segments/' || segment || '_' || status || ' ' || to_json(documents) FROM (
    SELECT segment_of(id, coupon) AS segment, status, COUNT(DISTINCT id) AS orders, SUM(line.count)::INT AS pieces,
      strftime(MAX(placed), '%Y-%m-%d %H:%M:%SZ') AS latest
    FROM read_json(?), UNNEST(lines) AS t (line) GROUP BY ALL) documents""", [sys.argv[1]]).fetchall():
  print(row)`
)

// segments has orders as Protobuf in Kafka, and their totals in OpenSearch.
type segments struct {
	*shop
	sent     strings.Builder // the orders as lines of JSON, for DuckDB
	function string          // the body with which the job is to compute
}

func numberField(field protowire.Number, value int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), uint64(value))
}

func bytesField(field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), value)
}

// send generates some orders.
func (s *segments) send() error {
	var records []*kgo.Record
	for range 20 {
		s.orders++
		status, placed := s.random.IntN(2), s.random.IntN(2e9)
		value := slices.Concat(numberField(1, s.orders), bytesField(5, numberField(1, placed)))
		if status != 0 { // Writers leave out a zero.
			value = append(value, numberField(2, status)...)
		}
		var lines []string
		for range s.random.IntN(4) {
			count := s.random.IntN(10) - 2
			value = append(value, bytesField(3, append(bytesField(1, []byte("tea")), numberField(2, count)...))...)
			lines = append(lines, fmt.Sprintf(`{"count": %d}`, count))
		}
		coupon := []string{"null", `""`, `"spring"`, `"été"`}[s.random.IntN(4)]
		if coupon != "null" {
			value = append(value, bytesField(4, []byte(strings.Trim(coupon, `"`)))...)
		}
		fmt.Fprintf(&s.sent, `{"id": %d, "status": %q, "lines": [%s], "coupon": %s, "placed": %q}`+"\n", s.orders,
			[]string{"NEW", "PAID"}[status], strings.Join(lines, ","), coupon,
			time.Unix(int64(placed), 0).UTC().Format(time.DateTime))
		records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, s.orders), Value: value})
	}
	return s.kafka.ProduceSync(s.t.Context(), records...).FirstErr()
}

// survives calls f while orders arrive, and then waits until the index is DuckDB's answer.
func (s *segments) survives(what string, f func()) {
	s.t.Helper()
	func() {
		var sending sync.WaitGroup
		done := make(chan struct{})
		defer func() { close(done); sending.Wait() }()
		sending.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); ; {
				if err := s.send(); err != nil {
					s.t.Error(err)
					return
				}
				select {
				case <-tick:
				case <-done:
					return
				}
			}
		})
		f()
	}()
	s.must(s.send()) // Only a job that still works after f can count these.
	s.must(os.WriteFile(s.m.Path("orders.json"), []byte(s.sent.String()), 0o600))
	want := map[string]int{}
	answer := pytest.RunWithDuckDB(s.t, "-c", segmentsInDuckDB, s.m.Path("orders.json"), s.function)
	for row := range strings.Lines(string(answer)) {
		want[strings.TrimSpace(row)]++
	}
	s.awaitRows(what, want, func() map[string]int {
		got := map[string]int{}
		for id, source := range opensearchtest.Documents(s.t, "segments") {
			got[id+" "+source]++
		}
		return got
	})
	s.t.Logf("after %s, %d orders are in %d documents", what, s.orders, len(want))
}

// define stores the function in the cluster's catalog.
func (s *segments) define(body string) {
	s.flinkGo("sql", "-t", "remote", "-e",
		"CREATE OR REPLACE FUNCTION cluster.segment_of(id BIGINT, coupon STRING) RETURNS STRING RETURN "+body)
}

func newSegments(t *testing.T, broker *kafkaserver.Server) *segments {
	var starting sync.WaitGroup
	t.Cleanup(func() {
		starting.Wait()
		if err := broker.Stop(); err != nil {
			t.Error(err)
		}
	})
	starting.Go(func() { _, _ = broker.Start() }) // Need reports the error.
	s := &segments{shop: &shop{chain: &chain{t: t, random: rand.New(rand.NewPCG(7, 2))}}}
	opensearchtest.URL(t)
	var err error
	s.kafka, err = kgo.NewClient(kgo.SeedBrokers(broker.Need(t)))
	s.must(err)
	t.Cleanup(s.kafka.Close)
	s.must(kafkaserver.CreateTopic(t.Context(), s.kafka, "orders", 3))
	s.m = cluster(t, machine.Options{JobManagers: 3, TaskManagers: 1,
		Settings: []string{"taskmanager.numberOfTaskSlots=4"}})
	return s
}

func TestProtobufBehindOAuthIsAggregatedIntoOpenSearch(t *testing.T) {
	t.Parallel()
	var broker kafkaserver.Server
	s, tokens := newSegments(t, &broker), kafkaserver.NewTokenEndpoint(t, 3*time.Second)
	schema, secret := s.m.Path("order.proto"), s.m.Path("secret")
	s.must(os.WriteFile(schema, []byte(orderProto), 0o600))
	s.must(os.WriteFile(secret, []byte(kafkaserver.ClientSecret+"\n"), 0o600))
	login := strings.Replace(tokens.TableOptions(&broker), kafkaserver.ClientSecret, "${file:"+secret+"}", 1)
	script := fmt.Sprintf(segmentsScript, login, schema, opensearchtest.URL(t))

	var job string
	s.function = "COALESCE(coupon, 'none') || '-' || CAST(MOD(id, 11) AS STRING)"
	s.define(s.function)
	s.survives("the end of some tokens", func() {
		job = s.start("segments", script)
		// A token serves for at least half of its life, so the first ones are over by then.
		enough := tokens.Issued() + 3
		s.must(s.m.Await(time.Minute, "new tokens", func(context.Context) (bool, error) {
			return tokens.Issued() >= enough, nil
		}))
	})
	if restarts := s.m.Restarts(t.Context(), job); restarts > 0 {
		t.Errorf("the job has restarted %d times while its tokens were renewed", restarts)
	}

	// The edit keeps some keys, changes the totals of others, and replaces the rest.
	const edited = "CASE WHEN coupon = 'été' THEN 'summer' ELSE COALESCE(NULLIF(coupon, ''), 'none') END || '-' || " +
		"CAST(MOD(id, 11) AS STRING)"
	s.define(edited) // The job keeps the old body until it is upgraded.
	s.must(os.Remove(schema))
	s.survives("kills of the worker and the leader", func() {
		s.killWorkers()
		s.progress(job)
		leader, err := s.m.AwaitLeader()
		s.must(err)
		leader.Kill()
		s.killWorkers()
		s.progress(job)
	})

	s.must(os.WriteFile(schema, []byte(orderProto), 0o600))
	s.function = edited
	s.survives("a refill with the new function, and a kill", func() {
		path := s.script("segments", script)
		s.says(false, []string{"upgrade", job, path}, "--refill")
		s.says(true, refilling(job, path), "runs version")
		s.killWorkers()
		s.progress(job)
	})
}
