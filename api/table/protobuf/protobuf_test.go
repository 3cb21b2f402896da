package protobuf_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/table"
	_ "github.com/flink-go/flink-go/api/table/protobuf"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

func writeOrderSchema(t *testing.T, fields string) {
	t.Helper()
	text := `syntax = "proto3"; message Order { ` + fields + " }"
	if err := os.WriteFile("order.proto", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFormatsWithSchemas(t *testing.T) {
	t.Chdir(t.TempDir())
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "plain", "keyed", "pb", "js"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	registry := srfake.New()
	defer registry.Close()
	with := func(connector, topic, more string) string {
		if connector == "kafka" {
			more += ", 'scan.startup.mode' = 'earliest-offset'"
		}
		return fmt.Sprintf(" WITH ('connector' = '%s', 'topic' = '%s', 'properties.bootstrap.servers' = '%s', "+
			"'scan.bounded.mode' = 'latest-offset', %s);", connector, topic, broker.ListenAddrs()[0], more)
	}
	format := func(prefix, name, key, value string) string {
		return fmt.Sprintf("'%[1]sformat' = '%[2]s', '%[1]s%[2]s.%[3]s' = '%[4]s'", prefix, name, key, value)
	}
	writeOrderSchema(t, "int64 id = 1; string name = 2;")
	fromFile := func(prefix string) string { return format(prefix, "protobuf", "schema-file", "order.proto") }
	const rows = " VALUES (0, ''), (1, 'a');"
	c, own := newCluster(t), new(session.Script)
	c.expect(inCluster(), "CREATE TABLE stored"+with("kafka", "plain", fromFile("")), "create stored")
	c.expect(own,
		"CREATE TABLE keyed (PRIMARY KEY (id) NOT ENFORCED)"+with("upsert-kafka", "keyed", fromFile("key.")+", "+
			fromFile("value.")), "",
		"SELECT * FROM stored /*+ OPTIONS('protobuf.schema-file' = 'order.proto') */", "!only by CREATE TABLE",
		"CREATE TABLE none (id INT)"+with("kafka", "plain", "'format' = 'protobuf'")+"SELECT * FROM none",
		"!set 'protobuf.schema-file'",
	)
	if err := os.Remove("order.proto"); err != nil {
		t.Fatal(err)
	}
	// The first row is a message without bytes, which is neither a tombstone nor a null key.
	c.expect(own,
		"INSERT INTO stored"+rows+"SELECT * FROM stored", "0,|1,a",
		"INSERT INTO keyed"+rows+"SELECT * FROM keyed", "0,|1,a",
		"CREATE TABLE lost"+with("kafka", "plain", fromFile("")), "!option 'protobuf.schema-file': open order.proto",
	)
	writeOrderSchema(t, "int64 id = 1; reserved 2; string name = 3;")
	c.expect(inCluster(),
		"ALTER TABLE stored SET ('protobuf.schema-file' = 'order.proto'); SELECT * FROM stored", "alter stored|0,|1,")

	for topic, name := range map[string]string{"pb": "protobuf-confluent", "js": "json-confluent"} {
		options := with("upsert-kafka", topic, "'value.fields-include' = 'EXCEPT_KEY', "+
			format("key.", name, "url", registry.URL())+", "+format("value.", name, "url", registry.URL()))
		c.expect(new(session.Script),
			"CREATE TABLE early (PRIMARY KEY (id) NOT ENFORCED)"+options, "!cannot be looked up",
			"CREATE TABLE w (id BIGINT PRIMARY KEY NOT ENFORCED, name STRING)"+options+
				"INSERT INTO w VALUES (0, ''), (1, 'a'), (2, NULL)", "",
			"CREATE TABLE r (PRIMARY KEY (id) NOT ENFORCED)"+options+"SELECT * FROM r", "0,|1,a|2,null",
		)
	}
	// A registry that cannot be opened is no fault of the keys, so they are not ignored.
	keys := format("key.", "protobuf-confluent", "url", registry.URL()) + ", 'key.fields' = 'id', " +
		"'key.protobuf-confluent.ignore-parse-errors' = 'true', " +
		"'key.protobuf-confluent.bearer-auth.token' = '${file:" + t.TempDir() + "/missing}', " +
		"'value.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY'"
	c.expect(new(session.Script),
		"CREATE TABLE k (id BIGINT, v BYTES)"+with("kafka", "pb", keys)+"SELECT id FROM k", "!is unavailable")
}

func TestEditsOfProtobufSchemas(t *testing.T) {
	const orders = "CREATE TABLE orders (id BIGINT, status STRING, unused STRING) WITH ('connector' = 'kafka', " +
		"'topic' = 't', 'properties.bootstrap.servers' = '127.0.0.1:1', 'scan.startup.mode' = 'earliest-offset', " +
		"'format' = 'protobuf', 'protobuf.schema-file' = 'order.proto');"
	const counts = "CREATE MATERIALIZED TABLE counts AS SELECT status, SUM(id) AS total FROM orders GROUP BY status;"
	const first = "enum S { NEW = 0; } int64 id = 1; S status = 2;"
	const unused = "enum U { A = 0; } U unused = 9;"
	t.Chdir(t.TempDir())
	for edited, want := range map[string]string{
		"// A comment.\n" + first:                        "",
		first + "string more = 3;":                       "alter orders|migrate counts",
		first + "enum U { A = 0; B = 1; } U unused = 8;": "alter orders|migrate counts",

		// The state may have the group "1".
		"enum S { NEW = 0; SENT = 1; } int64 id = 1; S status = 2;": "alter orders|refill counts",
		"enum S { NEW = 0; } int64 id = 3; S status = 2;":           "alter orders|refill counts",
		"enum S { NEW = 0; } sint64 id = 1; S status = 2;":          "alter orders|refill counts",
		"enum S { OPEN = 0; } int64 id = 1; S status = 2;":          "alter orders|refill counts",
	} {
		c := newCluster(t)
		writeOrderSchema(t, first+unused)
		c.apply(orders + counts)
		if !strings.Contains(edited, "unused") {
			edited += unused
		}
		writeOrderSchema(t, edited)
		if got := c.apply(orders + counts); got != want {
			t.Errorf("%s: got %q, want %q", edited, got, want)
		}
	}

	// The job of a materialized table has the schemas of its target and of a temporary source.
	c := newCluster(t)
	writeOrderSchema(t, first+unused)
	options := orders[len("CREATE TABLE orders (id BIGINT, status STRING, unused STRING)") : len(orders)-1]
	c.expect(inCluster(), "CREATE TEMPORARY"+orders[len("CREATE"):]+"CREATE MATERIALIZED TABLE copy"+options+
		" AS SELECT * FROM orders", "create copy")
	if err := os.Remove("order.proto"); err != nil {
		t.Fatal(err)
	}
	spec := shipped(sqljob.Maintaining(&c.stored.Find("copy").Definition))
	if _, err := session.JobAt(spec.Script, spec.Settings, 0); err != nil {
		t.Error(err)
	}
}

func TestProgramReadsTheSchemaFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOrderSchema(t, "int64 id = 1; string name = 2;")
	var got collected
	_, err := job.Execute(t.Context(), "test", func(env *stream.Env) {
		tables := table.NewEnv(env.Parallelism(1))
		tables.Connector("list", func(table.ConnectorOptions) (table.Connector, error) {
			return table.Connector{
				Source: collection.From([][]byte{[]byte("\x08\x07\x12\x01a")}),
				Sink:   func(*stream.RuntimeContext) (stream.Writer[[]byte], error) { return &got, nil },
			}, nil
		})
		const with = " WITH ('connector' = 'list', 'format' = 'protobuf', 'protobuf.schema-file' = 'order.proto');"
		tables.Exec("CREATE TABLE a" + with + "CREATE TABLE b" + with + "INSERT INTO b SELECT id + 1, name FROM a")
	})
	if err != nil || !slices.Equal(got, collected{"\x08\x08\x12\x01a"}) {
		t.Errorf("got %q, %v", got, err)
	}
}
