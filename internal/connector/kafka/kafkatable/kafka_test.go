package kafkatable

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func TestKafkaTablesAreWrittenAndRead(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "changes", "latest"),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "app", "dummy"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	t.Setenv("TEST_KAFKA_PASSWORD", "dummy")
	input := filepath.Join(t.TempDir(), "in.json")
	const changes = `{"op":"c","after":{"id":1,"name":"a","at":"2024-01-01 00:00:01Z","tags":{"k":"dg=="}}}
{"op":"d","before":{"id":2,"name":"b","at":"2024-01-01 00:00:02Z"}}`
	if err := os.WriteFile(input, []byte(changes), 0o600); err != nil {
		t.Fatal(err)
	}
	columns := append(slices.Clone(connecttest.IDAndName),
		connecttest.Column("at", types.Type{Kind: types.TimestampLTZ}),
		connecttest.Column("tags", types.MapOf(types.String(), types.Bytes())))
	from := connecttest.Table(slices.Clone(columns), "connector=filesystem", "path="+input, "format=debezium-json")
	columns[2].Metadata, columns[3].Metadata = "timestamp", "headers"
	const first = "+I 1 a 2024-01-01 00:00:01 {k=x'76'} 0"
	for options, deleted := range map[string]string{
		"connector=upsert-kafka topic=latest key.format=json value.format=csv": "-D 2 NULL 2024-01-01 00:00:02 {} 1",
		"connector=kafka topic=changes format=debezium-json key.format=raw key.fields=id value.fields-include=EXCEPT_KEY " +
			"scan.startup.mode=earliest-offset": "-D 2 b 2024-01-01 00:00:02 {} 1",
	} {
		topic := connecttest.Table(columns,
			append(strings.Fields(options), "properties.bootstrap.servers="+broker.ListenAddrs()[0],
				"scan.bounded.mode=latest-offset", "properties.security.protocol=SASL_PLAINTEXT",
				"properties.sasl.mechanism=PLAIN",
				`properties.sasl.jaas.config=PlainLoginModule required username="app" password="${env:TEST_KAFKA_PASSWORD}";`,
				"properties.fetch.min.bytes=1")...)
		topic.PrimaryKey = []string{"id"}
		sink, err := connect.OpenSink(topic, false)
		if err != nil || len(sink.Warnings) != 1 {
			t.Fatalf("got %+v, %v; want one warning", sink, err)
		}
		connecttest.Transfer(t, from, from.AllColumns(), sink.Open)
		topic.Columns = append(slices.Clone(columns),
			connect.Column{Name: "n", Type: types.Of(types.BigInt), Metadata: "offset"})
		if got := connecttest.Read(t, topic, topic.AllColumns()...); !slices.Equal(got, []string{first, deleted}) {
			t.Errorf("%s: got %q", options, got)
		}
	}
}

func TestAnUpsertWithoutItsPrimaryKeyIsAnError(t *testing.T) {
	for include, key := range map[string]string{"ALL": `{"id":1}`, "EXCEPT_KEY": `{"ID":1}`} {
		upserts := connecttest.Table(connecttest.IDAndName, "connector=upsert-kafka", "topic=t", "key.format=json",
			"value.format=json",
			"properties.bootstrap.servers=localhost:1", "value.fields-include="+include)
		upserts.PrimaryKey = []string{"id"}
		c, err := connect.Open(upserts)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.(*topic).newDecoder(upserts.AllColumns()).Add(&kafka.RawMessage{Key: []byte(key),
			Value: []byte(`{"name":"a"}`)})
		if err == nil || !strings.Contains(err.Error(), "`id` is NOT NULL") {
			t.Errorf("%s: %v", include, err)
		}
	}
}

// fakeTopics returns a broker with topics of four partitions, and a client that writes where it is told to.
func fakeTopics(t *testing.T, topics ...string) (options string, _ *kgo.Client) {
	t.Helper()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, topics...), kfake.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	options = "connector=kafka scan.bounded.mode=latest-offset properties.bootstrap.servers="
	return options + broker.ListenAddrs()[0] + " ", client
}

// readTexts reads a table of one string, with checkpoints.
func readTexts(t *testing.T, options string) (string, error) {
	t.Helper()
	src, err := connect.OpenSource(connecttest.Table(connecttest.IDAndName[1:], strings.Fields(options)...), []int{0})
	if err != nil {
		return "", err
	}
	var texts []string
	_, err = job.Execute(t.Context(), "test", func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(20 * time.Millisecond))
		stream.To(stream.From(env, src.Source), func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) {
			return connecttest.Collector{Add: func(b *vector.Batch) {
				for i := range b.Len {
					texts = append(texts, string(display.Append(nil, types.String(), b.Columns[0].Get(i), nil)))
				}
			}}, nil
		})
	})
	slices.Sort(texts)
	return strings.Join(texts, " "), err
}

func TestKafkaOffsetOptions(t *testing.T) {
	base, client := fakeTopics(t, "t")
	for i, value := range [][]byte{[]byte("a"), []byte("b"), []byte("c"), []byte("x"), []byte("y"), nil} {
		record := &kgo.Record{Topic: "t", Partition: int32(i / 3), Value: value}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	base += "topic=t format=raw properties.group.id=g "
	check := func(options, want string) {
		t.Helper()
		got, err := readTexts(t, base+options)
		if err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q, %v; want %q", options, got, err, want)
		}
	}
	const trial = "properties.commit.offsets.on.checkpoint=false "
	check(trial, "NULL a b c x y")
	check("properties.auto.offset.reset=none", "set 'properties.auto.offset.reset' to 'earliest' or 'latest'")
	check("scan.bounded.mode=specific-offsets scan.bounded.specific-offsets=partition:0,offset:1;partition:1,offset:2",
		"a x y")
	check(trial+"scan.startup.mode=specific-offsets scan.startup.specific-offsets=partition:0,offset:2", "NULL c")
	check(trial+"scan.startup.mode=earliest-offset scan.bounded.mode=group-offsets", "a x y")

	request := kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}},
	}}
	if _, err := request.RequestWith(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	const remedy = "set 'scan.skip-lost-records' = 'true' to continue"
	check(trial, remedy)
	check(trial+"properties.auto.offset.reset=earliest scan.skip-lost-records=false", remedy)
	check(trial+"properties.auto.offset.reset=earliest", "NULL c")
	check(trial+"scan.skip-lost-records=true", "NULL c")
}

// Values are decoded many at a time, and the odd ones among them alone.
func TestRowsKeepTheKeyAndOffsetOfTheirRecord(t *testing.T) {
	base, client := fakeTopics(t, "t")
	var records []*kgo.Record
	var want []string
	for i := range 300 {
		value, rows := fmt.Sprintf(`{"name":"n%d"}`, i), 1
		switch i * i % 23 {
		case 1:
			value, rows = "["+value+","+value+"]", 2
		case 2:
			value, rows = value[:5], 0
		case 3:
			value = "\n" + value
		}
		records = append(records, &kgo.Record{Topic: "t", Key: fmt.Appendf(nil, `{"id":%d}`, -i), Value: []byte(value)})
		want = append(want, slices.Repeat([]string{fmt.Sprintf("+I %d n%d %d", -i, i, i)}, rows)...)
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	columns := append(slices.Clone(connecttest.IDAndName), connecttest.MetaColumn("n", types.Of(types.BigInt), "offset"))
	topic := connecttest.Table(columns, strings.Fields(base+"topic=t format=json json.ignore-parse-errors=true "+
		"key.format=json key.fields=id value.fields-include=EXCEPT_KEY scan.startup.mode=earliest-offset")...)
	if got := connecttest.Read(t, topic, topic.AllColumns()...); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestKafkaSinksCreateTheirTopic(t *testing.T) {
	base, _ := fakeTopics(t, "other")
	created := connecttest.Table(connecttest.IDAndName,
		strings.Fields(base+"topic=new format=json scan.startup.mode=earliest-offset")...)
	sink, err := connect.OpenSink(created, false)
	if err != nil {
		t.Fatal(err)
	}
	rows := connecttest.Table(connecttest.IDAndName, "connector=datagen", "number-of-rows=3")
	connecttest.Transfer(t, rows, rows.AllColumns(), sink.Open)
	if got := connecttest.Read(t, created, 0); len(got) != 3 {
		t.Errorf("the topic has %q", got)
	}
}

func TestKafkaSinksChooseTopicAndPartition(t *testing.T) {
	base, _ := fakeTopics(t, "t1", "t2")
	base += "scan.startup.mode=earliest-offset format=json key.format=json key.fields=id sink.partitioner=fixed "
	rows := connecttest.Table(connecttest.IDAndName, "connector=datagen", "number-of-rows=20", "fields.name.length=1")
	sink, err := connect.OpenSink(connecttest.Table(connecttest.IDAndName, strings.Fields(base+"topic=t1")...), false)
	if err != nil {
		t.Fatal(err)
	}
	connecttest.Transfer(t, rows, rows.AllColumns(), sink.Open)
	columns := []connect.Column{
		connecttest.IDAndName[0], connecttest.MetaColumn("name", types.String(), "topic"),
		connecttest.MetaColumn("p", types.Of(types.Int), "partition"),
	}
	all := connecttest.Table(columns, strings.Fields(base+"topic-pattern=t.")...)
	if got := connecttest.Read(t, all, 1, 2); !slices.Equal(got, slices.Repeat([]string{"+I t1 0"}, 20)) {
		t.Errorf("one subtask has written to %q", got)
	}

	input := filepath.Join(t.TempDir(), "in.csv")
	if err := os.WriteFile(input, []byte("1,t2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if sink, err = connect.OpenSink(connecttest.Table(columns[:2], strings.Fields(base+"topic=t1;t2")...),
		false); err != nil {
		t.Fatal(err)
	}
	connecttest.Transfer(t, connecttest.Table(connecttest.IDAndName, "connector=filesystem", "format=csv",
		"path="+input), []int{0, 1}, sink.Open)
	if got := connecttest.Read(t, all, 0, 1); !slices.Contains(got, "+I 1 t2") {
		t.Errorf("the topics have %q", got)
	}
}

func TestTimestampTypeAndLeaderEpoch(t *testing.T) {
	base, client := fakeTopics(t, "t")
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	columns := []connect.Column{
		connecttest.IDAndName[1], connecttest.MetaColumn("k", types.String(), "timestamp-type"),
		connecttest.MetaColumn("e", types.Of(types.Int), "leader-epoch"),
	}
	records := connecttest.Table(columns, strings.Fields(base+"topic=t format=raw scan.startup.mode=earliest-offset")...)
	if got := connecttest.Read(t, records, records.AllColumns()...); !slices.Equal(got, []string{"+I a CreateTime 0"}) {
		t.Errorf("got %q", got)
	}
	if _, err := connect.OpenSink(records, false); err == nil || !strings.Contains(err.Error(), "declare it VIRTUAL") {
		t.Errorf("writing them gives %v", err)
	}
	c, err := connect.Open(records)
	if err != nil {
		t.Fatal(err)
	}
	d := c.(*topic).newDecoder(records.AllColumns())
	d.UseAttributes(&kafka.RecordAttributes{LeaderEpoch: -1})
	if _, err := d.Add(&kafka.RawMessage{}); err != nil || !d.batch.Columns[2].IsNull(0) {
		t.Errorf("a record without an epoch has %+v, %v", d.batch.Columns[2], err)
	}
}

func TestKafkaOptionsHaveTheirClass(t *testing.T) {
	const base = "connector=kafka topic=t properties.bootstrap.servers=127.0.0.1:1 format=json "
	for options, want := range map[string]string{
		"properties.acks=all properties.client.id=a properties.linger.ms=20 sink.semantic=none": "",
		"properties.acks=1":                                                       "has no effect",
		"properties.ssl.truststore.location=x":                                    "is PLAINTEXT",
		"properties.unheard.of=1":                                                 "would ignore it too",
		"sink.partitioner=com.example.Mine":                                       "Java classes",
		"properties.partitioner.class=com.example.Mine":                           "set 'sink.partitioner'",
		"sink.semantic=exactly-once sink.transactional-id-prefix=":                "is missing",
		"properties.security.protocol=SSL properties.ssl.enabled.protocols=TLSv1": "TLSv1.2 or TLSv1.3",
		"properties.security.protocol=SSL properties.ssl.cipher.suites=TLS_NULL":  "a secure suite",
		"properties.security.protocol=SASL_SSL properties.sasl.mechanism=GSSAPI":  "use PLAIN, SCRAM",
	} {
		sink, err := connect.OpenSink(connecttest.Table(connecttest.IDAndName, strings.Fields(base+options)...), false)
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(sink.Warnings, "; ")
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}

// The connector's errors name fields of its Go API. Each text that kafkaWording replaces must still be among them.
func TestKafkaWordingIsCurrent(t *testing.T) {
	files, err := filepath.Glob("../*.go")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, "../../../../connectors/kafka/msk/msk.go")
	var source []byte
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	joined := regexp.MustCompile(`"\s*\+\s*"`).ReplaceAllString(string(source), "")
	for pair := range slices.Chunk(kafkaWording, 2) {
		if !strings.Contains(joined, pair[0]) {
			t.Errorf("no error of the connector says %q", pair[0])
		}
	}
}

func TestIgnoringParseErrorsOfKeysAndValues(t *testing.T) {
	base, client := fakeTopics(t, "t")
	for _, key := range []string{`{"name":"a"}`, "\x00\x00\x00\x00\x01\x00"} {
		record := &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte("{}\n")}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	base += "topic=t scan.startup.mode=earliest-offset format=json key.fields=name value.fields-include=EXCEPT_KEY "
	if got, err := readTexts(t, base+"key.format=json key.json.ignore-parse-errors=true"); got != "NULL a" || err != nil {
		t.Errorf("got %q, %v; want a row with a NULL key", got, err)
	}
	// The registry cannot be opened, which is no fault of the records.
	src, err := connect.OpenSource(connecttest.Table(connecttest.IDAndName[1:],
		append(strings.Fields(base), "json.ignore-parse-errors=true", "key.format=avro-confluent",
			"key.avro-confluent.url=http://127.0.0.1:1",
			"key.avro-confluent.bearer-auth.token=${file:"+filepath.Join(t.TempDir(), "missing")+"}")...), []int{0})
	if err != nil {
		t.Fatal(err)
	}
	_, err = job.Execute(t.Context(), "test", func(env *stream.Env) {
		stream.To(stream.From(env, src.Source), func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) {
			return connecttest.Collector{Add: func(*vector.Batch) {}}, nil
		})
	})
	if err == nil || !strings.Contains(err.Error(), "is unavailable") {
		t.Errorf("without its registry, the job ends with %v", err)
	}
}

func TestFetchesHaveTheSizesOfTheProperties(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "sized"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	record := &kgo.Record{Topic: "sized", Value: []byte("1,a")}
	if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	sizes := make(chan [2]int32, 1)
	broker.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		broker.DropControl()
		fetch := r.(*kmsg.FetchRequest)
		sizes <- [2]int32{fetch.MaxBytes, fetch.Topics[0].Partitions[0].PartitionMaxBytes}
		return nil, nil, false
	})
	topic := connecttest.Table(connecttest.IDAndName, "connector=kafka", "topic=sized", "format=csv",
		"properties.bootstrap.servers="+broker.ListenAddrs()[0], "scan.startup.mode=earliest-offset",
		"scan.bounded.mode=latest-offset", "properties.fetch.max.bytes=5000",
		"properties.max.partition.fetch.bytes=700")
	rows := connecttest.Read(t, topic, topic.AllColumns()...)
	if got := <-sizes; len(rows) != 1 || got != [2]int32{5000, 700} {
		t.Errorf("got %q with the sizes %d", rows, got)
	}
}
