package kafka

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/flink-go/flink-go/formats"
	harness "github.com/flink-go/flink-go/internal/connector/shared/connectortest"
)

// wantInOrder checks that a topic has each value once, and that each partition has them in their order.
func (b *broker) wantInOrder(topic string, want []string) {
	b.t.Helper()
	b.awaitValues(topic, want...)
	next := map[int32]int{}
	for _, r := range b.records(topic) {
		skipped := slices.Index(want[next[r.Partition]:], string(r.Value))
		if next[r.Partition] += skipped + 1; skipped < 0 {
			b.t.Fatalf("offset %d of partition %d is out of order", r.Offset, r.Partition)
		}
	}
}

// The fake appends the batches that it answers with a timeout, so only their sequence numbers keep them from repeating.
func TestRetriesAndNewLeadersNeitherRepeatNorReorder(t *testing.T) {
	t.Parallel()
	faults := []kfake.Fault{
		{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.RequestTimedOut, Count: 2},
		{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicasAfterAppend, Partitions: []int32{1}},
		{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotLeaderForPartition, Partitions: []int32{0, 2}},
		{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.ConcurrentTransactions},
		{Keys: []kmsg.Key{kmsg.Metadata}, Err: kerr.LeaderNotAvailable},
	}
	for seed, compression := range []string{"none", "none", "gzip", "snappy", "lz4", "zstd"} {
		t.Run(fmt.Sprint(seed, compression), func(t *testing.T) {
			t.Parallel()
			b, fake := newFake(t)
			config, random := b.exactlyOnce(3), rand.New(rand.NewPCG(uint64(seed), 1))
			if config.Compression, config.MaxMessageBytes = compression, 32<<10; seed%2 == 0 {
				config.ExactlyOnce, config.TransactionalIDPrefix = false, ""
			}
			a, want := open(t, config, harness.Place{}), texts(strings.Repeat("x", 500), 1200)
			for id, part := range slices.Collect(slices.Chunk(want, 400)) {
				fake.Fault(faults[0], faults[1+random.IntN(len(faults)-1)])
				fake.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
					return nil, errors.New("the connection breaks"), true
				})
				for values := range slices.Chunk(part, 100) {
					must(t, a.Write(values...))
					fake.ShufflePartitionLeaders()
				}
				a.commit(int64(id + 1))
			}
			b.client = b.newClient()
			b.wantInOrder(config.Topic, want)
		})
	}
}

func TestRecordsWithoutKeysReachAllPartitions(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	config := SinkConfig{Cluster: b.Cluster, Topic: b.topic(4)}
	want := texts(strings.Repeat("x", 10_000), 5*maxBufferedBytes/10_000) // so the task must wait for room
	must(t, writeAll(t, Write(config, formats.Text()), want...))
	b.wantInOrder(config.Topic, want)
	for p, end := range b.ends(config.Topic) {
		if end < int64(len(want)/5) {
			t.Errorf("%v has %d of %d records", p, end, len(want))
		}
	}
}

func TestASinkNoticesThatItsTopicWasReplaced(t *testing.T) {
	t.Parallel()
	b, fake := newFake(t)
	config := SinkConfig{Cluster: b.Cluster, Topic: b.topic(1)}
	a := open(t, config, harness.Place{})
	a.commit(1, "a")
	b.deleteTopic(config.Topic)
	b.create(config.Topic, 1)
	fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnknownTopicOrPartition})
	wantError(t, a.failure(2, "b"), config.Topic, "deleted and created again")
}

func TestAtLeastOnceNeedsNoProducerIDs(t *testing.T) {
	t.Parallel()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.InitProducerID.Int16(), -1)
	b := connectTo(t, Cluster{Brokers: startFake(t, kfake.MaxVersions(versions)).ListenAddrs()})
	config := SinkConfig{Cluster: b.Cluster, Topic: b.topic(1)}
	a := open(t, config, harness.Place{})
	a.commit(1, "a")
	a.commit(2, "b")
	b.awaitValues(config.Topic, "a", "b")
}

func TestPartitionersThatFollowBatchesAndBacklogsWork(t *testing.T) {
	t.Parallel()
	b, _ := newFake(t)
	for _, partitioner := range []kgo.Partitioner{
		kgo.StickyPartitioner(), kgo.LeastBackupPartitioner(), kgo.UniformBytesPartitioner(1000, true, true, nil),
	} {
		config := SinkConfig{Cluster: b.Cluster, Topic: b.topic(2), MaxMessageBytes: 1 << 10}
		config.Cluster.ClientOptions = []kgo.Opt{kgo.RecordPartitioner(partitioner)}
		want := texts(strings.Repeat("x", 300), 200)
		must(t, writeAll(t, Write(config, formats.Text()), want...))
		b.wantInOrder(config.Topic, want)
		for p, end := range b.ends(config.Topic) {
			if end == 0 {
				t.Errorf("%T has left %v empty", partitioner, p)
			}
		}
	}
}

type countingHook struct{ produced, batches atomic.Int64 }

func (h *countingHook) OnProduceRecordUnbuffered(*kgo.Record, error) { h.produced.Add(1) }

func (h *countingHook) OnFetchRecordBuffered(r *kgo.Record) {
	r.Value = []byte("seen " + string(r.Value))
}

func (h *countingHook) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	h.batches.Add(1)
}

func TestClientOptionsBringPartitionersAndHooks(t *testing.T) {
	t.Parallel()
	b, hook := newBroker(t), new(countingHook)
	config, want := b.exactlyOnce(3), texts("", 768)
	config.Cluster.ClientOptions = []kgo.Opt{kgo.WithHooks(hook), kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(
		func(string) func(*kgo.Record, int) int {
			return func(r *kgo.Record, _ int) int { return len(r.Value) - 1 }
		}))}
	open(t, config, harness.Place{}).commit(1, want...)
	b.wantInOrder(config.Topic, want)
	for _, r := range b.records(config.Topic) {
		if int(r.Partition) != len(r.Value)-1 {
			t.Fatalf("%s is in partition %d", r.Value, r.Partition)
		}
	}
	source := b.source(config.Topic)
	source.Cluster = config.Cluster
	got, err := readAll(t, Read(source, formats.Text()))
	must(t, err)
	if wantSame(t, got, texts("seen ", len(want))); hook.produced.Load() != int64(len(want)) || hook.batches.Load() < 3 {
		t.Errorf("the hook has seen %d written records and %d read batches", hook.produced.Load(), hook.batches.Load())
	}
}

// redirection is a hook that sends all records to the topic of that name.
type redirection string

func (topic redirection) OnProduceRecordBuffered(r *kgo.Record) { r.Topic = string(topic) }

func TestClientOptionsCanChooseAnotherTopic(t *testing.T) {
	t.Parallel()
	b, _ := newFake(t)
	byHook, byDefault, want := b.topic(1), b.topic(1), texts("", 10)
	for topic, options := range map[string][]kgo.Opt{
		byHook:    {kgo.WithHooks(redirection(byHook))},
		byDefault: {kgo.DefaultProduceTopic(byDefault), kgo.DefaultProduceTopicAlways()},
	} {
		config := SinkConfig{Cluster: b.Cluster, Topic: b.topic(1)}
		config.Cluster.ClientOptions = options
		must(t, writeAll(t, Write(config, formats.Text()), want...))
		b.wantInOrder(topic, want)
	}
}

func TestTransactionsInQuickSuccessionShareTheirMetadata(t *testing.T) {
	t.Parallel()
	b, _ := newFake(t)
	config := b.exactlyOnce(3)
	var asked metadataCounter
	config.Cluster.ClientOptions = []kgo.Opt{kgo.MetadataMinAge(time.Minute), kgo.WithHooks(&asked)}
	a, want := open(t, config, harness.Place{}), texts("r", 40)
	for i, value := range want {
		a.commit(int64(i+1), value)
	}
	b.wantInOrder(config.Topic, want)
	if asked.Load() == 0 || asked.Load() >= 20 {
		t.Errorf("40 transactions have asked %d times for metadata", asked.Load())
	}
}

type metadataCounter struct{ atomic.Int64 }

func (c *metadataCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Metadata.Int16() {
		c.Add(1)
	}
}
