package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
)

// lastCommitTimeout is how long a subtask that ends waits for its last commit.
const lastCommitTimeout = 10 * time.Second

// commitPause is the least time between two commits. It spares the brokers when checkpoints are frequent.
const commitPause = 200 * time.Millisecond

// committer commits offsets to a consumer group, asynchronously. A failed commit is repeated but fails no job, because
// restores do not use these offsets. Its methods run on the task's goroutine.
type committer struct {
	task   *stream.RuntimeContext
	client *clusterClient
	group  string // "": nothing is committed

	tracked   []*partition // including those that have ended
	pending   map[int64]offsets
	completed offsets
	stopTimer func() // nil unless it commits at an interval
	atEnd     bool   // it commits when all partitions have ended

	next              chan offsets // holds the latest only
	ending, done      chan struct{}
	cancel            context.CancelFunc
	succeeded, failed atomic.Int64
}

type offsets map[*partition]position

func newCommitter(
	task *stream.RuntimeContext, client *clusterClient, group string, metrics operator.MetricGroup,
) *committer {
	c := &committer{
		task: task, client: client, group: group, pending: map[int64]offsets{},
		next: make(chan offsets, 1), ending: make(chan struct{}), done: make(chan struct{}),
	}
	metrics.Gauge("commitsSucceeded", func() float64 { return float64(c.succeeded.Load()) })
	metrics.Gauge("commitsFailed", func() float64 { return float64(c.failed.Load()) })
	ctx, cancel := context.WithCancel(context.WithoutCancel(task.Context()))
	c.cancel = cancel
	go c.run(ctx)
	return c
}

func (c *committer) commitWithoutCheckpoints(config *SourceConfig) {
	warning := "Kafka offsets are not committed, because checkpointing is off: turn it on, or set AutoCommitInterval"
	if config.AutoCommitInterval > 0 {
		if c.atEnd = config.bounded(); !c.atEnd {
			c.commitEvery(config.AutoCommitInterval)
		}
		warning = "Kafka offsets are committed as records are read, so a failure can lose some: turn checkpointing on"
	}
	if c.task.SubtaskIndex() == 0 {
		c.task.Log().Warn(config.Cluster.rewordAll([]string{warning})[0], "group", c.group)
	}
}

func (c *committer) commitEvery(interval time.Duration) {
	c.stopTimer = c.task.At(c.task.Now().Add(interval), func() {
		c.submit(c.current())
		c.commitEvery(interval)
	})
}

// submit replaces the offsets that wait to be committed.
func (c *committer) submit(covered offsets) {
	if len(covered) == 0 {
		return
	}
	c.completed = covered
	select {
	case <-c.next:
	default:
	}
	c.next <- covered
}

func (c *committer) track(p *partition) {
	if c.group != "" {
		c.tracked = append(c.tracked, p)
	}
}

func (c *committer) current() offsets {
	current := offsets{}
	for _, p := range c.tracked {
		p.offset.Store(p.position.Offset)
		if p.position.Offset >= 0 {
			current[p] = p.position
		}
	}
	return current
}

// SnapshotState implements stream.CheckpointedFunction.
func (c *committer) SnapshotState(ctx *stream.SnapshotContext) error {
	const maxPending = 100 // the notices of aborted checkpoints may be lost
	c.pending[ctx.CheckpointID()] = c.current()
	if len(c.pending) > maxPending {
		delete(c.pending, slices.Min(slices.Collect(maps.Keys(c.pending))))
	}
	return nil
}

// NotifyCheckpointComplete implements stream.CheckpointListener.
func (c *committer) NotifyCheckpointComplete(checkpoint int64) error {
	c.submit(c.pending[checkpoint])
	maps.DeleteFunc(c.pending, func(id int64, _ offsets) bool { return id <= checkpoint })
	return nil
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer. The runtime compares the positions.
func (*committer) NeedsCheckpoint() bool { return false }

// Unfinished makes a bounded source wait for the checkpoint that commits its last offsets.
func (c *committer) Unfinished() bool { return !maps.Equal(c.current(), c.completed) }

func (c *committer) finishCommits() {
	if c.stopTimer != nil {
		c.stopTimer()
	}
	// A subtask that stops early may have failed on the last records that it has read.
	if c.atEnd && !slices.ContainsFunc(c.tracked, func(p *partition) bool { return !p.ended }) {
		c.submit(c.current())
	}
	close(c.next)
	close(c.ending)
	timeout := lastCommitTimeout
	if c.task.Context().Err() != nil { // a restart must not wait for an unreachable broker
		timeout = time.Second
	}
	defer time.AfterFunc(timeout, c.cancel).Stop()
	<-c.done
	c.cancel()
}

func (c *committer) run(ctx context.Context) {
	defer close(c.done)
	var warned time.Time
	var covered offsets
	var again <-chan time.Time // An idle job takes no further checkpoint that would repeat a failed commit.
	for pause := time.Second; ; {
		select {
		case newer, open := <-c.next:
			if covered = newer; !open {
				return
			}
		case <-again:
		}
		if err := persist(ctx, func(ctx context.Context) error { return c.commit(ctx, covered) }); err != nil {
			c.failed.Add(1)
			again, pause = time.After(pause), min(2*pause, warnInterval)
			if time.Since(warned) > warnInterval {
				warned = time.Now()
				c.task.Log().Warn("Kafka offsets were not committed; the group must have no active members",
					"group", c.group, "error", err)
			}
			continue
		}
		c.succeeded.Add(1)
		again, pause = nil, time.Second
		for p, at := range covered {
			p.committed.Store(at.Offset)
		}
		select {
		case <-time.After(commitPause):
		case <-c.ending:
		}
	}
}

func (c *committer) commit(ctx context.Context, covered offsets) error {
	topics := map[string][]kmsg.OffsetCommitRequestTopicPartition{}
	for p, at := range covered {
		entry := kmsg.NewOffsetCommitRequestTopicPartition()
		entry.Partition, entry.Offset, entry.LeaderEpoch = p.Number, at.Offset, at.Epoch
		topics[p.Topic] = append(topics[p.Topic], entry)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = c.group
	for topic, partitions := range topics {
		request.Topics = append(request.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if e := kerr.ErrorForCode(p.ErrorCode); !isAny(e, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID) {
				err = cmp.Or(err, e) // a deleted topic is the monitor's concern
			}
		}
	}
	return err
}
