package kafka

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/connector/shared/sinkkey"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// SinkConfig says where and how a sink writes.
type SinkConfig struct {
	Cluster          Cluster
	Topic            string
	CreateTopics     bool
	Compression      string
	MaxMessageBytes  int
	DeliveryTimeout  time.Duration
	ManualPartitions bool
	FixedPartitions  bool

	ExactlyOnce            bool
	TransactionalIDPrefix  string
	TransactionTimeout     time.Duration
	IgnoreLostTransactions bool
}

const (
	defaultMaxMessageBytes    = 1 << 20 // as in the Java client
	defaultDeliveryTimeout    = 2 * time.Minute
	defaultTransactionTimeout = 15 * time.Minute
)

var (
	compressions = map[string]kgo.CompressionCodec{
		"": kgo.NoCompression(), "none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	legalPrefix = lazy.Regexp(`^[[:graph:]]{1,200}$`)
)

func (c *SinkConfig) faults(needsTopic bool) []string {
	faults := c.Cluster.faults()
	if err := checkTopicName(c.Topic); err != nil && (needsTopic || c.Topic != "") {
		faults = append(faults, err.Error())
	}
	if c.ManualPartitions && needsTopic {
		faults = append(faults, "ManualPartitions needs WriteMessages")
	}
	if c.ManualPartitions && c.FixedPartitions {
		faults = append(faults, "set only one of ManualPartitions and FixedPartitions")
	}
	if _, ok := compressions[c.Compression]; !ok {
		faults = append(faults, fmt.Sprintf("Compression %q: want none, gzip, snappy, lz4 or zstd", c.Compression))
	}
	if n := c.MaxMessageBytes; n != 0 && (n < 1<<10 || n > 64<<20) {
		faults = append(faults, fmt.Sprintf("MaxMessageBytes %d: want 1 KiB to 64 MiB", n))
	}
	if d := c.DeliveryTimeout; d != 0 && d < time.Second {
		faults = append(faults, fmt.Sprintf("DeliveryTimeout %v: want at least one second", d))
	}
	if d := c.TransactionTimeout; d != 0 && (d < time.Second || d > 21*24*time.Hour) {
		faults = append(faults, fmt.Sprintf("TransactionTimeout %v: want one second to 21 days", d))
	}
	switch {
	case c.ExactlyOnce && !legalPrefix().MatchString(c.TransactionalIDPrefix):
		faults = append(faults, "ExactlyOnce needs a TransactionalIDPrefix of 1 to 200 ASCII characters without spaces")
	case !c.ExactlyOnce && (c.TransactionalIDPrefix != "" || c.TransactionTimeout != 0):
		faults = append(faults, "TransactionalIDPrefix and TransactionTimeout need ExactlyOnce")
	}
	return c.Cluster.rewordAll(faults)
}

// claim is equal for two sinks that would fence each other.
func (c *SinkConfig) claim() string {
	if !c.ExactlyOnce {
		return ""
	}
	return fmt.Sprint("kafka/", slices.Sorted(slices.Values(c.Cluster.Brokers)), "/", c.TransactionalIDPrefix)
}

func (c *SinkConfig) describe(faults []string) stream.SinkInfo {
	return stream.SinkInfo{
		Name: strings.TrimSpace("Kafka " + c.Topic), Faults: faults, Claim: c.claim(),
		CleansUp: c.ExactlyOnce, Settles: c.ExactlyOnce,
	}
}

func (c *SinkConfig) checkClaim(ctx *stream.RuntimeContext) error {
	claims := ctx.SinkClaims()
	if first := slices.Index(claims, c.claim()); first >= 0 && slices.Contains(claims[first+1:], c.claim()) {
		return stream.Permanent(fmt.Errorf(
			"two sinks of the job have the TransactionalIDPrefix %q and would fence each other: give each its own",
			c.TransactionalIDPrefix))
	}
	return nil
}

// Write returns a sink that writes each record as the value of a Kafka record without a key.
func Write[T any](config SinkConfig, format formats.Format[T]) stream.Sink[T] {
	return newSink(&config, config.faults(true), format == nil, nil, func(ctx context.Context) encoder[T] {
		values := &perTopic[formats.Encoder[T]]{create: format.NewEncoder}
		return func(v *T, r *kgo.Record, arena *[]byte) (err error) {
			r.Topic = config.Topic
			r.Value, err = encodeField(ctx, values, r.Topic, v, arena)
			return err
		}
	})
}

// WriteMessages is like Write for whole records.
func WriteMessages[K, V any](
	config SinkConfig, key formats.Format[K], value formats.Format[V],
) stream.Sink[Message[K, V]] {
	noFormat := key == nil || value == nil
	order := sinkkey.Of(func(record any, last uint64) uint64 {
		if m := record.(*Message[K, V]); !m.NoKey {
			return sinkkey.Hash(&m.Key)
		}
		return last + 1 // Messages without a key are spread.
	}, reflect.TypeFor[K]())
	return newSink(&config, config.faults(false), noFormat, order, func(ctx context.Context) encoder[Message[K, V]] {
		keys := &perTopic[formats.Encoder[K]]{create: key.NewEncoder, key: true}
		values := &perTopic[formats.Encoder[V]]{create: value.NewEncoder}
		topics := &topicChooser{config: &config}
		return func(m *Message[K, V], r *kgo.Record, arena *[]byte) (err error) {
			if err := topics.address(r, m.Topic, m.Partition); err != nil {
				return err
			}
			r.Timestamp = m.Time
			addHeaders(r, m.Headers, arena)
			if !m.NoKey {
				if r.Key, err = encodeField(ctx, keys, r.Topic, &m.Key, arena); err != nil {
					return fmt.Errorf("key: %w", err)
				}
			}
			if !m.Tombstone {
				r.Value, err = encodeField(ctx, values, r.Topic, &m.Value, arena)
			}
			return err
		}
	})
}

// topicChooser checks each topic name that messages bring once, and keeps a copy of it.
type topicChooser struct {
	config *SinkConfig
	seen   map[string]string
}

// address gives a record the topic and the partition for those of its message.
func (c *topicChooser) address(r *kgo.Record, topic string, partition int32) (err error) {
	if c.config.ManualPartitions && partition < 0 {
		return fmt.Errorf("the message has the negative Partition %d", partition)
	}
	r.Partition = partition
	r.Topic, err = c.choose(topic)
	return err
}

func (c *topicChooser) choose(own string) (string, error) {
	if c.config.Topic != "" {
		return c.config.Topic, nil
	}
	if name, ok := c.seen[own]; ok {
		return name, nil
	}
	if err := checkTopicName(own); err != nil {
		return "", fmt.Errorf("SinkConfig.Topic is empty, and the message has the %w", err)
	}
	if c.seen == nil {
		c.seen = map[string]string{}
	}
	own = strings.Clone(own)
	c.seen[own] = own
	return own, nil
}

func addHeaders(r *kgo.Record, headers []Header, arena *[]byte) {
	for _, h := range headers {
		copied := kgo.RecordHeader{Key: h.Key}
		start := len(*arena)
		if h.Value != nil {
			*arena = append(*arena, h.Value...)
			copied.Value = (*arena)[start:]
		}
		r.Headers = append(r.Headers, copied)
	}
}

// encodeField appends v to the arena and returns its bytes, which are never nil.
func encodeField[T any](
	ctx context.Context, of *perTopic[formats.Encoder[T]], topic string, v *T, arena *[]byte,
) ([]byte, error) {
	encode, err := of.of(ctx, topic)
	if err != nil {
		return nil, err
	}
	start := len(*arena)
	grown, err := encode(*arena, v)
	if err != nil {
		return nil, err
	}
	*arena = grown
	return grown[start:], nil
}

// encoder fills r, whose bytes it appends to the arena.
type encoder[T any] func(v *T, r *kgo.Record, arena *[]byte) error

func newSink[T any](
	config *SinkConfig, faults []string, noFormat bool, order *plan.KeyOrder,
	newEncoder func(context.Context) encoder[T],
) stream.Sink[T] {
	if noFormat {
		faults = append(faults, "the format is nil")
	}
	info := config.describe(faults)
	info.Order = order
	return stream.DescribeSink(info, func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		p, err := openProducer(ctx, config)
		if err != nil {
			return nil, err
		}
		w := &writer[T]{p, newEncoder(ctx.Context())}
		if config.ExactlyOnce {
			return transactionalWriter[T]{w, p.transactions}, nil
		}
		return w, nil
	})
}

func openProducer(ctx *stream.RuntimeContext, config *SinkConfig) (*producer, error) {
	if err := config.checkClaim(ctx); err != nil {
		return nil, config.Cluster.reword(err)
	}
	p, err := newProducer(ctx, config)
	return p, refusal(config.Cluster.explain(err))
}

type writer[T any] struct {
	*producer
	encode encoder[T]
}

type transactionalWriter[T any] struct {
	*writer[T]
	twoPhase
}

func (w *writer[T]) Write(v *T) error { return w.WriteTimed(v, stream.NoTimestamp) }

// WriteTimed implements stream.TimedWriter.
func (w *writer[T]) WriteTimed(v *T, ts int64) error {
	r, arena := w.reserve()
	return w.send(r, ts, w.encode(v, r, arena))
}
