package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topic settings that bound what a sink may write.
const (
	maxBytesSetting = "max.message.bytes"
	maxAheadSetting = "message.timestamp.after.max.ms"
	maxSkewSetting  = "message.timestamp.difference.max.ms" // in its place before Kafka 3.6
)

const (
	// defaultMaxAhead is that of Kafka 4, for a topic whose settings the sink may not read.
	defaultMaxAhead = int64(time.Hour / time.Millisecond)
	// assumedMaxBytes is for such a topic too. Some brokers and services take a little less than 1 MiB.
	assumedMaxBytes = 1_000_000
	// compressionHeaders is more than the bytes that a codec adds to a short input.
	compressionHeaders = 128
)

// topicLimits is what a topic accepts.
type topicLimits struct {
	metadata atomic.Pointer[topicMetadata] // the latest that any sender has got

	topic    string
	maxBytes int   // of a batch with one record
	maxAhead int64 // of a timestamp over the broker's clock, in milliseconds
	assumed  bool  // maxAhead is a guess

	fillBytes atomic.Int64 // up to which a batch takes further records; a refused batch lowers it

	// Owned by the task:
	horizon int64 // timestamps up to here are accepted; it spares most records a look at the clock
	warned  bool
}

// useLimitsOf makes p.latest the limits of a topic, and asks the brokers for them at its first use.
func (p *producer) useLimitsOf(topic string) error {
	if known, ok := p.limits[topic]; ok {
		p.latest = known
		return nil
	}
	var settings map[string]int64
	err := persist(p.ctx, func(ctx context.Context) (err error) {
		if p.createsTopics() && p.config.Topic == "" {
			if err := p.findTopic(ctx, topic); err != nil {
				return err
			}
		}
		settings, err = topicSettings(ctx, p.client, topic)
		if errors.Is(err, errNoTopic) && p.config.Topic == "" {
			return nil // the write reports it
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read the settings of topic %s: %w", topic, err)
	}
	ahead := cmp.Or(settings[maxAheadSetting], settings[maxSkewSetting])
	l := &topicLimits{topic: topic, maxBytes: p.maxBytes, maxAhead: cmp.Or(ahead, defaultMaxAhead), assumed: ahead == 0}
	// The topic's limit counts compressed bytes, and only the user knows how well the records compress.
	compressed := compressions[p.config.Compression] != kgo.NoCompression()
	if n := settings[maxBytesSetting]; n > 0 && (p.config.MaxMessageBytes == 0 || !compressed) {
		l.maxBytes = int(min(n, int64(l.maxBytes)))
	} else if p.config.MaxMessageBytes == 0 {
		l.maxBytes = assumedMaxBytes
	}
	// A topic with a compression.type compresses batches again, and the limit applies also if that makes them larger.
	accepted := int(cmp.Or(settings[maxBytesSetting], assumedMaxBytes))
	l.fillBytes.Store(int64(min(l.maxBytes, accepted-accepted/32-compressionHeaders)))
	p.limits[topic], p.latest = l, l
	return nil
}

// topicSettings returns those of the settings above that the brokers show. Writing does not need the permission for it.
func topicSettings(ctx context.Context, c *clusterClient, topic string) (map[string]int64, error) {
	texts, err := describeTopic(ctx, c, topic, maxBytesSetting, maxAheadSetting, maxSkewSetting)
	settings := map[string]int64{}
	for name, text := range texts {
		settings[name], _ = strconv.ParseInt(text, 10, 64)
	}
	return settings, err
}

func describeTopic(ctx context.Context, c *clusterClient, topic string, names ...string) (map[string]string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names,
	}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		// Some services that speak Kafka's protocol lack the request. Whether the brokers answer, the write will show.
		return nil, ctx.Err()
	}
	settings := map[string]string{}
	for _, resource := range response.Resources {
		if errors.Is(kerr.ErrorForCode(resource.ErrorCode), kerr.UnknownTopicOrPartition) {
			if isBeingCreated(ctx, c, topic) {
				return nil, fmt.Errorf("topic %s: %w", topic, kerr.LeaderNotAvailable)
			}
			return nil, topicError(topic, nil)
		}
		for _, setting := range resource.Configs {
			if setting.Value != nil {
				settings[setting.Name] = *setting.Value
			}
		}
	}
	return settings, nil
}

// stamp gives a record without a timestamp its event time. It leaves the current time to one that the broker would
// refuse, such as the result of a window that ends tomorrow.
func (p *producer) stamp(r *kgo.Record, eventTime int64) error {
	l := p.latest
	switch {
	case !r.Timestamp.IsZero():
		if at := r.Timestamp.UnixMilli(); at > l.horizon && !l.assumed && at-l.advance() > l.maxAhead {
			return fmt.Errorf("the Time %v of a message is further ahead than the %s of topic %s allows",
				r.Timestamp, maxAheadSetting, l.topic)
		}
	case eventTime < 0:
	case eventTime <= l.horizon || l.accepts(eventTime):
		r.Timestamp = time.UnixMilli(eventTime)
	case !l.warned:
		l.warned = true
		p.task.Log().Warn("records whose event time is too far ahead for "+maxAheadSetting+" get the current time",
			"topic", l.topic, "eventTime", time.UnixMilli(eventTime).UTC())
	}
	return nil
}

func (l *topicLimits) accepts(timestamp int64) bool {
	l.advance()
	return timestamp <= l.horizon
}

// advance moves the horizon with the clock, and returns the time. It leaves a margin for a broker's clock that lags.
func (l *topicLimits) advance() (now int64) {
	const maxMargin = int64(time.Minute / time.Millisecond)
	now = time.Now().UnixMilli()
	l.horizon = now + min(l.maxAhead-min(l.maxAhead/2, maxMargin), math.MaxInt64-now)
	return now
}
