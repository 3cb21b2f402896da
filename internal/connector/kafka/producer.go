package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// maxBufferedBytes is how much may be in flight, and how much may wait for the next requests meanwhile.
	maxBufferedBytes = 2 << 20
	// recordOverhead bounds the bytes of a batch of one record besides its key, value and headers.
	recordOverhead = 128
	headerOverhead = 10
)

// producer is the writer of one sink subtask, without the record type.
type producer struct {
	task     *stream.RuntimeContext
	config   *SinkConfig
	maxBytes int
	limits   map[string]*topicLimits
	latest   *topicLimits   // of the previous record
	fixed    map[string]int // the subtask's partition of each topic, for FixedPartitions

	// ctx ends with the attempt or with the first failure. A failure lasts, so that no checkpoint covers a record that
	// was not written, even if an error policy has skipped it.
	ctx    context.Context
	cancel context.CancelCauseFunc
	failed atomic.Bool

	progress atomic.Bool    // a record was acknowledged since watchDelivery last looked
	running  sync.WaitGroup // watchDelivery, and the lanes of senders

	warnedOfID sync.Once

	client       *clusterClient
	hooks        produceHooks
	sender       *sender       // nil: no transaction has begun
	transactions *transactions // nil: at least once

	account   *memory.Account
	throttled atomic.Bool // the task should take no more records

	record kgo.Record // the one that is being written
	arena  []byte     // has its bytes
	// written is the latest acknowledged record. The lanes set it, and the task reads it after a flush.
	written witness
}

func newProducer(task *stream.RuntimeContext, config *SinkConfig) (_ *producer, err error) {
	p := &producer{
		task: task, config: config, maxBytes: cmp.Or(config.MaxMessageBytes, defaultMaxMessageBytes),
		limits: map[string]*topicLimits{}, latest: new(topicLimits), fixed: map[string]int{},
	}
	// The client outlives the attempt's context, to abort the open transaction.
	if p.client, err = p.connect(context.WithoutCancel(task.Context())); err != nil {
		return nil, err
	}
	p.ctx, p.cancel = context.WithCancelCause(task.Context())
	p.hooks, p.account = produceHooksOf(p.client), memory.Open(task.Context(), "records to be written to Kafka")
	task.Throttle(p.throttled.Load)
	err = persistFor(p.ctx, firstContact, p.checkTopic)
	if err == nil && config.ExactlyOnce {
		p.transactions, err = openTransactions(p)
	} else {
		p.use(identity{})
		p.running.Go(p.watchDelivery)
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// use directs the next records to a transaction, or to none.
func (p *producer) use(transaction identity) {
	p.sender, p.written = newSender(p, transaction), witness{}
}

// watchDelivery fails an at-least-once sink whose brokers do not answer.
func (p *producer) watchDelivery() {
	timeout := cmp.Or(p.config.DeliveryTimeout, defaultDeliveryTimeout)
	interval := min(timeout/10, 10*time.Second)
	for stalled := time.Duration(0); retry.Sleep(p.ctx, interval) == nil; stalled += interval {
		if p.progress.Swap(false) || p.sender.idle() {
			stalled = 0
		} else if stalled >= timeout {
			p.fail(fmt.Errorf("no record was acknowledged for %v (%s): check the brokers and min.insync.replicas, "+
				"or raise DeliveryTimeout", stalled, p.sender.lastObstacle()))
		}
	}
}

// connect returns a client whose options a sender follows.
func (p *producer) connect(ctx context.Context) (*clusterClient, error) {
	return p.config.Cluster.connect(ctx, []kgo.Opt{
		kgo.MaxBufferedBytes(max(maxBufferedBytes, 2*p.maxBytes)),
		kgo.ProducerBatchCompression(compressions[p.config.Compression]),
		kgo.RecordPartitioner(ownPartitioner{kgo.StickyKeyPartitioner(nil)}),
	}, kgo.RequiredAcks(kgo.AllISRAcks()))
}

// fixedPartition keeps its first choice when the topic grows, also for later transactions.
func (p *producer) fixedPartition(topic string) func(*kgo.Record, int) int {
	chosen, known := p.fixed[topic]
	return func(_ *kgo.Record, partitions int) int {
		if !known {
			chosen, known = p.task.SubtaskIndex()%partitions, true
			p.fixed[topic] = chosen
		}
		return chosen
	}
}

func (p *producer) createsTopics() bool {
	return p.config.CreateTopics || p.client.OptValue(kgo.AllowAutoTopicCreation).(bool)
}

func (p *producer) checkTopic(ctx context.Context) error {
	name := p.config.Topic
	if name == "" || p.task.Settling() {
		return p.client.Ping(ctx)
	}
	if err := p.findTopic(ctx, name); err != nil {
		return err
	}
	return p.useLimitsOf(name)
}

// findTopic fails until a topic exists. No later request may create it, because that would hide that it was
// deleted with the records that this sink has written.
func (p *producer) findTopic(ctx context.Context, name string) error {
	topics, err := requestTopics(ctx, p.client, []string{name}, p.createsTopics())
	return cmp.Or(err, topicError(name, topics[name]))
}

// fail fails the attempt from any goroutine, and interrupts a task that waits for the brokers.
func (p *producer) fail(err error) {
	if p.ctx.Err() != nil {
		p.failed.Store(true)
		return
	}
	p.cancel(refusal(p.config.Cluster.explain(err)))
	if !p.failed.Swap(true) {
		p.task.Run(func() { p.task.Fail(context.Cause(p.ctx)) })
	}
}

// reserve returns an empty record and the arena for its bytes.
func (p *producer) reserve() (*kgo.Record, *[]byte) {
	if p.arena == nil || cap(p.arena) > 2*p.maxBytes {
		p.arena = make([]byte, 0, 1<<10) // Encoders are faster with room to spare.
	}
	p.record, p.arena = kgo.Record{Headers: p.record.Headers[:0]}, p.arena[:0]
	return &p.record, &p.arena
}

// send copies a record into a batch, unless it could not be encoded.
func (p *producer) send(r *kgo.Record, eventTime int64, encodeErr error) error {
	if encodeErr != nil {
		if errors.Is(encodeErr, formats.ErrUnavailable) {
			p.fail(encodeErr)
		}
		return fmt.Errorf("encode a Kafka record: %w", encodeErr)
	}
	if r.Topic != p.latest.topic {
		if err := p.useLimitsOf(r.Topic); err != nil {
			p.fail(err)
			return context.Cause(p.ctx)
		}
	}
	size := len(r.Key) + len(r.Value) + recordOverhead
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + headerOverhead
	}
	if size > p.latest.maxBytes {
		return fmt.Errorf("a record of about %d bytes for topic %s exceeds MaxMessageBytes or the topic's "+
			"max.message.bytes, %d: raise them", size, r.Topic, p.latest.maxBytes)
	}
	if err := p.stamp(r, eventTime); err != nil {
		return err
	}
	if p.sender == nil {
		if err := p.transactions.begin(); err != nil {
			p.fail(err)
		}
	}
	if p.failed.Load() {
		return context.Cause(p.ctx)
	}
	if err := p.sender.add(r); err != nil {
		p.fail(err)
		return context.Cause(p.ctx)
	}
	return nil
}

// failWrite fails the attempt because records were not written.
func (p *producer) failWrite(topic string, err error) {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		p.fail(topicError(topic, nil))
	case isAny(err, kerr.MessageTooLarge, kerr.RecordListTooLarge):
		p.fail(fmt.Errorf("write to topic %s: set MaxMessageBytes to at most its max.message.bytes: %w", topic, err))
	case errors.Is(err, kerr.InvalidTimestamp):
		p.fail(fmt.Errorf("write to topic %s: a timestamp is outside its message.timestamp.before.max.ms or "+
			"message.timestamp.after.max.ms: raise them, or set Message.Time: %w", topic, err))
	case isFenced(err) && p.config.ExactlyOnce:
		p.fail(fmt.Errorf("write to topic %s: %s: %w", topic, fencedCauses, err))
	default:
		p.fail(fmt.Errorf("write to topic %s: %w", topic, err))
	}
}

// drain waits until the brokers have acknowledged all records.
func (p *producer) drain() error {
	if p.sender != nil {
		if err := p.sender.flush(); err != nil {
			p.fail(err)
		}
	}
	return context.Cause(p.ctx)
}

// Flush implements stream.Writer. The sender sends within milliseconds by itself, and a wait whenever the task is idle
// would only make batches smaller.
func (p *producer) Flush() error { return nil }

// SnapshotState implements stream.CheckpointedFunction.
func (p *producer) SnapshotState(ctx *stream.SnapshotContext) error {
	if p.transactions != nil {
		p.transactions.ids.snapshot(ctx.CheckpointID())
	}
	return p.drain()
}

// NotifyCheckpointComplete implements stream.CheckpointListener.
func (p *producer) NotifyCheckpointComplete(checkpoint int64) error {
	if p.transactions == nil {
		return nil
	}
	return p.config.Cluster.explain(p.transactions.ids.completed(p.ctx, checkpoint))
}

// NeedsCheckpoint implements stream.OnDemandCheckpointer.
func (p *producer) NeedsCheckpoint() bool { return p.Unfinished() }

// Unfinished implements stream.PatientWriter: lingering transactions are aborted when a checkpoint completes.
func (p *producer) Unfinished() bool {
	return p.transactions != nil && len(p.transactions.ids.inherited) > 0
}

// Finish implements stream.Finisher.
func (p *producer) Finish() error { return p.drain() }

// WriteWatermark implements stream.TimedWriter.
func (p *producer) WriteWatermark(int64) error { return nil }

// WriteIdle implements stream.TimedWriter.
func (p *producer) WriteIdle() error { return nil }

// BorrowsRecords implements stream.BorrowingWriter.
func (p *producer) BorrowsRecords() bool { return true }

// Close implements stream.Writer.
func (p *producer) Close() error {
	p.cancel(nil)
	p.running.Wait()
	if p.sender != nil {
		p.sender.discard()
	}
	p.account.Close()
	if p.transactions != nil {
		p.transactions.close()
	}
	p.client.Close()
	return nil
}
