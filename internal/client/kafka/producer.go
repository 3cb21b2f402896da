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
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// Write blocks while this much is unacknowledged.
	maxBufferedBytes   = 2 << 20
	maxBufferedRecords = 10_000
	// recordOverhead bounds the bytes of a batch of one record besides its key, value and headers.
	recordOverhead = 128
	headerOverhead = 10
)

// producer is the writer of one sink subtask, without the record type.
type producer struct {
	task     *stream.RuntimeContext
	config   *SinkConfig
	maxBytes int
	limits   sync.Map     // of topic names to *topicLimits; the clients read it too
	latest   *topicLimits // of the previous record
	fixed    sync.Map     // of topic names to the subtask's partition, for FixedPartitions

	// ctx ends with the attempt or with the first failure. A failure lasts, so that no checkpoint covers a record that
	// was not written, even if an error policy has skipped it.
	ctx    context.Context
	cancel context.CancelCauseFunc
	failed atomic.Bool

	progress atomic.Bool    // a record was acknowledged since watchDelivery last looked
	running  sync.WaitGroup // watchDelivery, and the lanes of senders

	// byBatch says that a sender takes the records. Otherwise client does, because a user's ClientOptions may bring
	// partitioners, hooks and other things that need the producer of franz-go.
	byBatch      bool
	sender       *sender
	shared       *kgo.Client   // for requests
	client       *kgo.Client   // shared, or that of the open transaction; nil: none has begun
	transactions *transactions // nil: at least once

	slab  *slab
	slabs sync.Pool
	// written is the latest acknowledged record. The client's goroutine sets it, and the task reads it after a flush.
	written witness
}

func newProducer(task *stream.RuntimeContext, config *SinkConfig, byBatch bool) (_ *producer, err error) {
	p := &producer{task: task, config: config, maxBytes: cmp.Or(config.MaxMessageBytes, defaultMaxMessageBytes)}
	p.latest, p.byBatch = new(topicLimits), byBatch
	p.ctx, p.cancel = context.WithCancelCause(task.Context())
	p.slabs.New = func() any { return newSlab(p) }
	// The client outlives the attempt's context, to abort the open transaction.
	if p.shared, err = p.connect(context.WithoutCancel(task.Context())); err != nil {
		return nil, err
	}
	err = persistFor(p.ctx, firstContact, p.checkTopic)
	if err == nil && config.ExactlyOnce {
		p.transactions, err = openTransactions(p)
	} else {
		p.use(p.shared, identity{})
		p.running.Go(p.watchDelivery)
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// use directs the next records to a transaction, or to none.
func (p *producer) use(client *kgo.Client, transaction identity) {
	if p.client, p.written = client, (witness{}); p.byBatch {
		p.sender = newSender(p, transaction)
	}
}

func (p *producer) idle() bool {
	if p.byBatch {
		return p.sender.bufferedBytes() == 0
	}
	return p.client.BufferedProduceRecords() == 0
}

func (p *producer) bufferBytes() int { return max(maxBufferedBytes, 2*p.maxBytes) }

// watchDelivery fails an at-least-once sink whose brokers do not answer. The client's own timeout counts from a
// record's timestamp, so it would refuse old event times.
func (p *producer) watchDelivery() {
	timeout := cmp.Or(p.config.DeliveryTimeout, defaultDeliveryTimeout)
	interval := min(timeout/10, 10*time.Second)
	for stalled := time.Duration(0); retry.Sleep(p.ctx, interval) == nil; stalled += interval {
		if p.progress.Swap(false) || p.idle() {
			stalled = 0
		} else if stalled >= timeout {
			p.fail(fmt.Errorf("no record was acknowledged for %v: check the brokers and min.insync.replicas, "+
				"or raise DeliveryTimeout", stalled))
		}
	}
}

func (p *producer) connect(ctx context.Context, more ...kgo.Opt) (*kgo.Client, error) {
	defaults := []kgo.Opt{
		kgo.MaxBufferedBytes(p.bufferBytes()), kgo.MaxBufferedRecords(maxBufferedRecords),
		kgo.ProducerBatchCompression(compressions[p.config.Compression]),
		kgo.UnknownTopicRetries(20), // a broker that is starting may not know the topic yet
	}
	if p.config.ManualPartitions {
		more = append(more, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	} else if p.config.FixedPartitions {
		more = append(more, kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(p.fixedPartition)))
	}
	return p.config.Cluster.connect(ctx, defaults, append(more,
		kgo.ProducerBatchMaxBytesFn(p.batchBytes), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.StopProducerOnDataLossDetected())...)
}

// fixedPartition keeps its first choice when the topic grows, also for the clients of later transactions.
func (p *producer) fixedPartition(topic string) func(*kgo.Record, int) int {
	chosen := -1
	return func(_ *kgo.Record, partitions int) int {
		if chosen < 0 {
			first, _ := p.fixed.LoadOrStore(topic, p.task.SubtaskIndex()%partitions)
			chosen = first.(int)
		}
		return chosen
	}
}

func (p *producer) checkTopic(ctx context.Context) error {
	name := p.config.Topic
	if name == "" {
		return p.shared.Ping(ctx)
	}
	if err := p.findTopic(ctx, name); err != nil {
		return err
	}
	return p.useLimitsOf(name)
}

// findTopic fails until a topic exists. The client is not allowed to create topics by itself, because it would hide
// that one was deleted with the records that this sink has written.
func (p *producer) findTopic(ctx context.Context, name string) error {
	topics, err := requestTopics(ctx, p.shared, []string{name}, p.config.CreateTopics)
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
	if p.slab != nil && p.slab.full() {
		p.slab.release(slabRecords - p.slab.used + 1)
		p.slab = nil
	}
	if p.slab == nil {
		p.slab = p.slabs.Get().(*slab)
		p.slab.reset()
	}
	if p.byBatch { // the sender has copied the previous record, so this one takes its place
		p.slab.arena = p.slab.arena[:0]
	}
	r := &p.slab.records[p.slab.used]
	*r = kgo.Record{Headers: r.Headers[:0]}
	return r, &p.slab.arena
}

// send produces a record, unless it could not be encoded. It must be the reserved one, unless a sender takes it.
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
	if p.client == nil {
		if err := p.transactions.begin(); err != nil {
			p.fail(err)
		}
	}
	if p.failed.Load() {
		return context.Cause(p.ctx)
	}
	if !p.byBatch {
		p.slab.used++
		p.client.Produce(p.ctx, r, p.slab.promise)
		return nil
	}
	if err := p.sender.add(r); err != nil {
		p.fail(err)
		return context.Cause(p.ctx)
	}
	return nil
}

func (p *producer) acknowledged(r *kgo.Record, err error) {
	if err != nil {
		p.failWrite(r.Topic, err)
		return
	}
	if !p.progress.Load() {
		p.progress.Store(true)
	}
	if r.Offset >= 0 {
		p.written = witness{Partition{r.Topic, r.Partition}, r.Offset}
	}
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
	var err error
	switch {
	case p.client == nil:
	case p.byBatch:
		err = p.sender.flush()
	default:
		err = p.client.Flush(p.ctx)
	}
	if err != nil {
		p.fail(err)
	}
	return context.Cause(p.ctx)
}

// Flush implements stream.Writer. The client sends within milliseconds by itself, and a wait whenever the task is idle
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
	if p.transactions != nil {
		p.transactions.close()
	}
	p.shared.Close()
	return nil
}

const (
	slabRecords = 256
	slabBytes   = 64 << 10
)

// slab holds records and their bytes until all of them are acknowledged, and is then reused.
type slab struct {
	producer *producer
	records  [slabRecords]kgo.Record
	used     int
	arena    []byte
	promise  func(*kgo.Record, error)
	holds    atomic.Int32 // one for each record, used or not, and one for the task
}

func newSlab(p *producer) *slab {
	s := &slab{producer: p, arena: make([]byte, 0, slabBytes)}
	s.promise = func(r *kgo.Record, err error) {
		p.acknowledged(r, err)
		if err == nil {
			s.release(1)
		}
	}
	return s
}

func (s *slab) reset() {
	s.used, s.arena = 0, s.arena[:0]
	s.holds.Store(slabRecords + 1)
}

func (s *slab) full() bool { return s.used == slabRecords || len(s.arena) > slabBytes*7/8 }

func (s *slab) release(holds int) {
	if s.holds.Add(-int32(holds)) == 0 && cap(s.arena) <= 4*slabBytes {
		s.producer.slabs.Put(s)
	}
}
