package kafkatable

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func TestARefillFindsTheRecordsThatTheSinkWouldWriteOtherwise(t *testing.T) {
	base, client := fakeTopics(t, "t")
	target := connecttest.Table(connecttest.IDAndName, "connector=upsert-kafka", "topic=t", "key.format=json",
		"value.format=json", strings.Fields(base)[2])
	target.PrimaryKey = []string{"id"}
	var want, got []bool
	for id := range 40 {
		rest := []string{`,"name":"a"`, `,"name":"a","removed":1`, ``, `,"name":null`}[id%4]
		want = append(want, id%4 == 1 || id%4 == 2)
		record := kgo.KeyStringRecord(fmt.Sprintf(`{"id":%d}`, id), fmt.Sprintf(`{"id":%d%s}`, id, rest))
		record.Topic = "t"
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	present, err := connect.OpenPresent(target, "sink")
	if err != nil {
		t.Fatal(err)
	}
	collect := connecttest.Collector{Add: func(b *vector.Batch) {
		for i := range b.Len {
			got = append(got, b.Op(i) == connect.Differs)
		}
	}}
	_, err = job.Execute(t.Context(), "test", func(env *stream.Env) {
		rows := stream.From(env.Parallelism(1), present)
		stream.To(rows, func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) { return collect, nil })
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the records differ: %v, want %v; %v", got, want, err)
	}
}

func TestARefillRefusesRecordsThatTheSinkCannotReplace(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(5, "t"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	target := connecttest.Table(connecttest.IDAndName, "connector=upsert-kafka", "topic=t", "key.format=json",
		"value.format=json", "properties.bootstrap.servers="+broker.ListenAddrs()[0])
	target.PrimaryKey = []string{"id"}
	opened, err := connect.Open(target)
	if err != nil {
		t.Fatal(err)
	}
	written := &kgo.Record{Topic: "t", Key: []byte(`{"id":1}`)}
	if err := client.ProduceSync(t.Context(), written).FirstErr(); err != nil {
		t.Fatal(err)
	}
	d := opened.(*topic).newPresentMessages("sink")
	d.CheckTarget(t.Context(), &refill.Filling{Plan: &refill.Plan{}})
	for _, c := range []struct {
		key, value string
		moved      int32
		want       string
	}{
		{`{"id":1}`, `{"id":1,"name":"a"}`, 0, "<nil>"},
		{`{"id":1}`, "", 0, "<nil>"},
		{`{"id": 1}`, `{"id":1,"name":"a"}`, 0, `as "{\"id\":1}"`},
		{`{"id":1}`, `{"id":2,"name":"a"}`, 0, `as "{\"id\":2}"`},
		{`{"id":1}`, "", 1, fmt.Sprint("to partition ", written.Partition)},
	} {
		m := &kafka.RawMessage{}
		m.Key, m.Value, m.Tombstone = []byte(c.key), []byte(c.value), c.value == ""
		m.Partition = written.Partition + c.moved
		if _, err := d.Add(m); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestARefillRefusesKeysInAnotherSpellingThanTheSinks(t *testing.T) {
	base, _ := fakeTopics(t, "t")
	target := connecttest.Table([]connect.Column{connecttest.Column("id", types.String())}, "connector=upsert-kafka",
		"topic=t", "key.format=json", "value.format=json", strings.Fields(base)[2])
	target.PrimaryKey = []string{"id"}
	opened, err := connect.Open(target)
	if err != nil {
		t.Fatal(err)
	}
	row := opened.(*topic).NewBatch([]int{0})
	row.Columns[0].Append(vector.Value{Str: "😀"})
	row.EndRow(vector.Insert)
	for _, c := range []struct {
		carried      []string
		stored, want string
	}{
		{nil, "", flinkSpelling},
		{[]string{"sink"}, "", legacySpelling},
		{[]string{"sink"}, legacySpelling, legacySpelling},
		{[]string{"sink"}, flinkSpelling, flinkSpelling},
	} {
		state := new(snapshot.Memory)
		if c.stored != "" {
			section := state.Section(snapshot.Section{Kind: snapshot.Union, Name: "state:" + sqlstate.KeySpelling})
			state.Block(section, 0, append([]byte{byte(len(c.stored))}, c.stored...))
		}
		if err := state.Finish(t.Context()); err != nil {
			t.Fatal(err)
		}
		d := opened.(*topic).newPresentMessages("sink")
		d.CheckTarget(t.Context(), &refill.Filling{
			Plan: &refill.Plan{Carried: c.carried},
			Read: func(_ context.Context, _ string, f func(*snapshot.Restored) error) error {
				return f(snapshot.Restore(1, core.OperatorID{}, []*snapshot.Memory{state}))
			},
		})
		for _, spelling := range []string{flinkSpelling, legacySpelling} {
			m := &kafka.RawMessage{Tombstone: true}
			if m.Key, err = opened.(*topic).newKeyEncoder(spelling).Append(nil, row, 0); err != nil {
				t.Fatal(err)
			}
			_, err = d.Add(m)
			if refused := strings.Contains(fmt.Sprint(err), `" as "`); refused != (spelling != c.want) {
				t.Errorf("%+v: the key %s gives %v", c, m.Key, err)
			}
		}
	}
}
