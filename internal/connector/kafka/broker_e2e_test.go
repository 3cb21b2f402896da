//go:build e2e

package kafka

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/test/kafka/server"
)

var realBroker server.Server

func TestMain(m *testing.M) {
	code := m.Run()
	if err := realBroker.Stop(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func newBroker(t *testing.T) *broker {
	return connectTo(t, Cluster{Brokers: []string{realBroker.Need(t)}})
}

func TestSASLOnARealBroker(t *testing.T) {
	b := newBroker(t)
	for _, mechanism := range []Mechanism{Plain, ScramSHA512} {
		cluster := Cluster{
			Brokers: []string{realBroker.SASLAddress()}, SASL: &SASL{Mechanism: mechanism, User: "alice"},
		}
		checkPassword(t, b, cluster, "alice-secret")
	}
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"sub":"alice","exp":%d}`, time.Now().Add(time.Hour).Unix())
	cluster := Cluster{Brokers: []string{realBroker.SASLAddress()}, SASL: &SASL{Mechanism: OAuthBearer}}
	checkPassword(t, b, cluster, encode([]byte(`{"alg":"none"}`))+"."+encode(claims)+".")
}

// The broker closes a connection whose token has expired, so the records show that all clients have logged in again.
func TestAJobOutlivesItsTokens(t *testing.T) {
	t.Parallel()
	b, endpoint := newBroker(t), server.NewTokenEndpoint(t, 4*time.Second)
	cluster := Cluster{Brokers: []string{realBroker.SASLAddress()}, SASL: OAuth{
		TokenURL: endpoint.URL, ClientID: server.ClientID,
		SecretFunc: func(context.Context) (string, error) { return server.ClientSecret, nil },
	}.SASL()}
	from, sink := b.topic(2), b.exactlyOnce(2)
	sink.Cluster = cluster
	r := start(t, 2, func(env *stream.Env) *stream.Stream[string] {
		env.RestartStrategy(stream.NoRestart())
		records := stream.From(env, Read(SourceConfig{Cluster: cluster, Topics: []string{from}}, formats.Text()))
		stream.To(records, Write(sink, formats.Text()))
		return records
	})
	var want []string
	for i := 0; endpoint.Issued() < 4; i++ {
		want = append(want, fmt.Sprint(i))
		b.produce(from, int32(i%2), want[i])
		r.want(want...)
		must(t, retry.Sleep(t.Context(), 200*time.Millisecond))
	}
	b.awaitValues(sink.Topic, want...)
}

// Kafka's console producer and the sink must put each key into the same partition.
func TestKeysArePartitionedAsInJava(t *testing.T) {
	b := newBroker(t)
	java, ours := b.topic(7), b.topic(7)
	var messages []Message[string, string]
	input := ""
	for i := range 300 {
		key := fmt.Sprint("user-", i*i*i)
		messages, input = append(messages, Message[string, string]{Key: key, Value: "v"}), input+key+"\tv\n"
	}
	_, err := realBroker.Java(input, "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", realBroker.Need(t),
		"--topic", java, "--property", "parse.key=true")
	must(t, err)
	must(t, writeAll(t, WriteMessages(SinkConfig{Cluster: b.Cluster, Topic: ours}, formats.Text(), formats.Text()),
		messages...))
	partitions := map[string]int32{}
	for _, r := range b.records(java) {
		partitions[string(r.Key)] = r.Partition
	}
	records := b.records(ours)
	if len(records) != len(messages) || len(partitions) != len(messages) {
		t.Fatalf("%d and %d records of %d", len(records), len(partitions), len(messages))
	}
	for _, r := range records {
		if want := partitions[string(r.Key)]; r.Partition != want {
			t.Errorf("key %s is in partition %d, with Java in %d", r.Key, r.Partition, want)
		}
	}
}

// The coordinator has renewed the lease, its reply is lost, and its successor fences the repeated request.
func TestLeaseSurvivesALostRenewal(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	prefix := b.exactlyOnce(1).TransactionalIDPrefix
	pool, rival := newIDPool(b.coordinator(), prefix, 0, nil), newIDPool(b.coordinator(), prefix, 0, nil)
	must(t, pool.renewLease(t.Context()))
	stale := pool.lease
	for range 2 { // a coordinator that has not moved remembers one epoch
		must(t, pool.renewLease(t.Context()))
	}
	pool.lease = stale
	for range 2 {
		must(t, pool.renewLease(t.Context()))
	}
	rival.signature = pool.signature + time.Millisecond
	for range 2 {
		must(t, rival.renewLease(t.Context()))
		wantError(t, pool.renewLease(t.Context()), "another sink or attempt")
	}
}

func TestOnlyALaterRenewalThatSucceededIsShared(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	prefix := b.exactlyOnce(1).TransactionalIDPrefix
	pool, rival := newIDPool(b.coordinator(), prefix, 0, nil), newIDPool(b.coordinator(), prefix, 0, nil)
	must(t, pool.renewLease(t.Context()))
	first := pool.lease
	must(t, pool.renewLeaseAfter(t.Context(), 0))
	if pool.lease != first {
		t.Error("the lease was renewed twice")
	}
	must(t, rival.renewLease(t.Context()))
	for range 2 {
		wantError(t, pool.renewLeaseAfter(t.Context(), 1), "another sink or attempt")
	}
}
