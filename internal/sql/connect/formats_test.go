package connect

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/flink-go/flink-go/internal/sql/types"
)

func TestAvroTablesAndDebeziumMetadata(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "plain", "keyed", "changes", "events"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	registry := srfake.New()
	defer registry.Close()
	dir := t.TempDir()
	input := filepath.Join(dir, "in.json")
	const event = `{"id":1,"name":"a","op":"c","after":{"id":1},"ts_ms":2000,"source":{"ts_ms":1000,"table":"t"}}`
	if err := os.WriteFile(input, []byte(event), 0o600); err != nil {
		t.Fatal(err)
	}
	servers := " scan.bounded.mode=latest-offset properties.bootstrap.servers=PLAINTEXT://" + broker.ListenAddrs()[0]
	kafka := "connector=kafka scan.startup.mode=earliest-offset" + servers
	write := func(from, to *Table) {
		sink, err := OpenSink(to, false)
		if err != nil {
			t.Fatal(err)
		}
		transfer(t, from, from.all(), sink.Open)
	}
	for _, options := range []string{
		"connector=filesystem format=avro path=" + filepath.Join(dir, "out"),
		kafka + " topic=plain format=avro",
		kafka + " topic=changes format=debezium-avro-confluent debezium-avro-confluent.url=" + registry.URL(),
		"connector=upsert-kafka topic=keyed value.fields-include=EXCEPT_KEY key.format=avro-confluent " +
			"value.format=avro-confluent key.avro-confluent.url=" + registry.URL() +
			" value.avro-confluent.schema-registry.url=" + registry.URL() + servers,
	} {
		to := table(idAndName, strings.Fields(options)...)
		if strings.Contains(options, "upsert") {
			to.PrimaryKey = []string{"id"}
		}
		write(table(idAndName, "connector=filesystem", "path="+input, "format=json"), to)
		if got := read(t, to, 1, 0); !slices.Equal(got, []string{"+I a 1"}) {
			t.Errorf("%s: got %q", options, got)
		}
	}

	write(table(idAndName[1:], "connector=filesystem", "path="+input, "format=raw"),
		table(idAndName[1:], strings.Fields(kafka+" topic=events format=raw")...))
	instant := types.Type{Kind: types.TimestampLTZ}
	events := table([]Column{
		idAndName[0], metaColumn("a", instant, "value.source.timestamp"),
		metaColumn("b", instant, "value.ingestion-timestamp"),
		metaColumn("c", types.String(), "value.source.table"), metaColumn("d", types.String(), "value.source.schema"),
	}, strings.Fields(kafka+" topic=events format=debezium-json")...)
	if got := read(t, events, events.all()...); !slices.Equal(got,
		[]string{"+I 1 1970-01-01 00:00:01 1970-01-01 00:00:02 t NULL"}) {
		t.Errorf("got %q", got)
	}
}

func metaColumn(name string, t types.Type, key string) Column {
	return Column{Name: name, Type: t, Metadata: key}
}
