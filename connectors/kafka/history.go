package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/internal/engine/sqlhooks"
)

func init() {
	sqlhooks.Kafka = func(config any) sqlhooks.Topics { return sqlTopics{config.(*SourceConfig)} }
}

// sqlTopics implements sqlhooks.Topics.
type sqlTopics struct{ *SourceConfig }

func (c sqlTopics) ReadAs(role sqlhooks.Role) { c.role = role }

func (c sqlTopics) MissingHistory(ctx context.Context, read map[string][][]byte) (string, error) {
	client, err := c.Cluster.connect(ctx, nil)
	if err != nil {
		return "", c.Cluster.reword(err)
	}
	defer client.Close()
	if gone, err := c.replacedTopic(ctx, client, read); err != nil || gone != "" {
		return gone, err
	}
	partitions, err := c.listPartitions(ctx, client)
	if err != nil || len(partitions) == 0 {
		return "", err
	}
	oldest, err := listOffsets(ctx, client, partitions, logStart, readUncommitted)
	if err != nil {
		return "", err
	}
	ends := func(ctx context.Context, of []Partition) (map[Partition]int64, error) {
		return listOffsets(ctx, client, of, logEnd, c.isolation())
	}
	start := c.Start.ofHistory()
	starts, err := lookups{client, "", ends, logStart}.resolve(ctx, start, partitions)
	if err != nil {
		return "", err
	}
	for _, p := range partitions {
		from := lookup(starts, p, logStart)
		// A time that leads to the oldest record may have led to an earlier one.
		if oldest[p] > 0 && (from < oldest[p] || from == oldest[p] && start.kind == timestamp) {
			return fmt.Sprintf("the records before offset %d of %v were deleted", oldest[p], p), nil
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic(partitions))) {
		// With upserts, the refill itself goes by the retention, and here it only counts that this can be looked up.
		retention, err := tombstoneRetention(ctx, client, topic)
		if err != nil {
			return "", err
		}
		if retention != forever && c.role == sqlhooks.Events {
			return "topic " + topic + " is compacted", nil
		}
	}
	return "", nil
}

// replacedTopic names a topic that was deleted after the job had read from it, or returns "".
func (c *SourceConfig) replacedTopic(ctx context.Context, client *kgo.Client, read map[string][][]byte) (string, error) {
	topics, err := describeTopics(ctx, client, slices.Compact(slices.Sorted(slices.Values(c.Topics))))
	if err != nil {
		return "", err
	}
	subscribed := c.subscription()
	for _, split := range slices.Sorted(maps.Keys(read)) {
		name, _, _ := strings.Cut(split, "/")
		for _, stored := range read[split] {
			var at position
			if err := json.Unmarshal(stored, &at); err != nil {
				return "", fmt.Errorf("position in %s: %w", split, err)
			}
			if t := topics[name]; at.Offset > 0 && subscribed(name) &&
				(t == nil || errors.Is(topicError(name, t), errNoTopic) || isOtherTopic(at.TopicID, topicID(t))) {
				return "topic " + name + " was deleted after the job had read from it", nil
			}
		}
	}
	return "", nil
}

func (c sqlTopics) HasRecords(ctx context.Context) (bool, error) {
	client, err := c.Cluster.connect(ctx, nil)
	if err != nil {
		return false, c.Cluster.reword(err)
	}
	defer client.Close()
	partitions, err := c.listPartitions(ctx, client)
	if errors.Is(err, errNoTopic) && len(c.Topics) == 1 {
		return false, nil
	}
	if err != nil || len(partitions) == 0 {
		return false, err
	}
	starts, startErr := listOffsets(ctx, client, partitions, logStart, readUncommitted)
	ends, endErr := listOffsets(ctx, client, partitions, logEnd, readUncommitted)
	filled := func(p Partition) bool { return ends[p] > starts[p] }
	return slices.ContainsFunc(partitions, filled), errors.Join(startErr, endErr)
}

func (c sqlTopics) KeyPartitioner(ctx context.Context) (func(key []byte) int32, error) {
	client, err := c.Cluster.connect(ctx, nil)
	if err != nil {
		return nil, c.Cluster.reword(err)
	}
	defer client.Close()
	partitions, err := c.listPartitions(ctx, client)
	if err != nil {
		return nil, err
	}
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic(c.Topics[0])
	return func(key []byte) int32 {
		return partitions[partitioner.Partition(&kgo.Record{Key: key}, len(partitions))].Number
	}, nil
}
