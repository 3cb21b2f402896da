package kafka

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// stickyBytes is how much of the records without a key goes to one partition in a row.
	stickyBytes = 64 << 10
	// leaderlessAge is how long a sink may overlook a partition that has got a leader again.
	leaderlessAge = 5 * time.Second
)

// sender builds record batches and sends them, in one transaction or without any. It does the work of the producer of
// franz-go without an object and a callback for each record.
//
// The task appends to the queues of partitions. A queue that has batches is either in exactly one lane, or with the
// goroutine of that lane. So a partition has one batch in flight, which is repeated unchanged until the broker accepts
// it.
type sender struct {
	*producer
	transaction identity // without an ID: at least once
	onlyTopic   string   // if the ClientOptions send all records to one
	linger      time.Duration
	brief       bool           // the transaction is likely to end within the linger
	replication time.Duration  // how long a leader waits for its replicas before it answers
	limit       int            // of load, beyond which the task is throttled; at twice as much, it is blocked
	compressor  kgo.Compressor // nil: none
	settled     chan struct{}  // wakes the task, which alone waits for it

	// Owned by the task:
	topics map[string]*sinkTopic
	topic  *sinkTopic // of the previous record

	mu       sync.Mutex
	lanes    map[int32]*lane // by broker; that of noLeader has the queues that must be retried
	buffered int             // bytes of records that are not acknowledged
	// scaled is the memory that those take, on a scale on which the account is full when it blocks the task.
	scaled   int
	load     int // the larger of the two
	flushing bool
	obstacle error // why a batch was last sent in vain; nil after an acknowledgment
}

// sinkTopic is a topic that a sender writes to.
type sinkTopic struct {
	name       string
	limits     *topicLimits
	maxAge     time.Duration              // how long new partitions may be overlooked
	choose     func(*kgo.Record, int) int // the partition, among so many
	onNewBatch func()                     // lets choose think again before a batch begins; it may be nil

	// Guarded by sender.mu:
	id           string
	queues       []*queue // by partition
	led          []*queue // those that have a leader
	refreshAt    time.Time
	missingSince time.Time
}

// queue has the unacknowledged batches of a partition.
type queue struct {
	topic  *sinkTopic
	number int32

	// Guarded by sender.mu:
	batches  []*queuedBatch
	leader   int32
	epoch    int32 // of the leader, or -1
	failures int   // of the first batch

	// Owned by the goroutine that has the queue:
	head     *queuedBatch // the first batch
	enrolled bool         // it has an identity, which for a transaction includes the partition
	identity identity
	sequence int32 // of head
	end      int64 // the offset after the last acknowledged record, or 0
	endEpoch int32 // no later than the leader epoch of that record
}

type queuedBatch struct {
	outgoingBatch
	began   time.Time
	size    int           // its part of sender.buffered
	sealed  bool          // it takes no more records
	epoch   int32         // of the leader, as known when it was last sent
	held    int           // its part of the account
	records []*kgo.Record // only for hooks
}

var batchPool = sync.Pool{New: func() any { return new(queuedBatch) }}

// recycle keeps a large buffer only if it was needed, or each of many partitions would come to hold one.
func (b *queuedBatch) recycle() {
	if cap(b.data) <= max(8*b.size, 2<<10) {
		batchPool.Put(b)
	}
}

// lane has the queues that wait for the next request to a broker. Its goroutine ends when there are none.
type lane struct {
	broker  int32
	queues  []*queue      // guarded by sender.mu
	hurry   chan struct{} // ends the linger
	scratch bytes.Buffer  // for compression
}

func newSender(p *producer, transaction identity) *sender {
	const unlimited = 128 << 20
	buffer := int(min(cmp.Or(p.client.OptValue(kgo.MaxBufferedBytes).(int64), unlimited), unlimited))
	s := &sender{
		producer: p, transaction: transaction, linger: p.client.OptValue(kgo.ProducerLinger).(time.Duration),
		// A broker has one request at a time, so the next needs as much room. Less would slow writes to distant ones.
		limit: 2 * buffer, settled: make(chan struct{}, 1),
		topics: map[string]*sinkTopic{}, topic: new(sinkTopic), lanes: map[int32]*lane{},
	}
	if always, _ := p.client.OptValue(kgo.DefaultProduceTopicAlways).(bool); always {
		s.onlyTopic = p.client.OptValue(kgo.DefaultProduceTopic).(string)
	}
	s.replication = p.client.OptValue(kgo.ProduceRequestTimeout).(time.Duration)
	s.compressor, _ = p.client.OptValue(kgo.WithCompressor).(kgo.Compressor)
	return s
}

// add copies a record into a batch. It waits only if the task goes on for too long after it was throttled.
func (s *sender) add(r *kgo.Record) error {
	if r.Timestamp.IsZero() {
		r.Timestamp = time.Now()
	}
	if s.onlyTopic != "" {
		r.Topic = s.onlyTopic
	}
	if s.hooks != nil {
		r = s.hooks.buffered(s.ctx, r) // They may choose another topic.
	}
	if r.Topic != s.topic.name {
		if err := s.useTopic(r.Topic); err != nil {
			return err
		}
	}
	load, err := s.place(r)
	if load > 2*s.limit {
		return s.awaitLoad(2 * s.limit)
	}
	return err
}

// place appends a record to the queue of its partition, and returns the load.
func (s *sender) place(r *kgo.Record) (int, error) {
	t, millis, maxBytes := s.topic, r.Timestamp.UnixMilli(), int(s.topic.limits.fillBytes.Load())
	s.mu.Lock()
	defer s.mu.Unlock() // a user's partitioner may panic
	var q *queue
	var b *queuedBatch
	for again := t.onNewBatch != nil; b == nil; again = false {
		number := t.choose(r, len(t.queues))
		if number < 0 || number >= len(t.queues) {
			return 0, fmt.Errorf("write to topic %s: invalid choice of %d from %d partitions",
				t.name, number, len(t.queues))
		}
		q = t.queues[number]
		switch n := len(q.batches); {
		case n > 0 && !q.batches[n-1].sealed && q.batches[n-1].add(r, millis, maxBytes):
			b = q.batches[n-1]
		case again:
			t.onNewBatch()
		default:
			b = s.beginBatch(q)
			b.add(r, millis, maxBytes)
		}
	}
	if s.hooks != nil {
		s.hooks.partitioned(r, q)
		b.records = append(b.records, r)
	}
	s.grown(b)
	return s.load, nil
}

// grown counts the records that were added to a batch. The lock is held.
func (s *sender) grown(b *queuedBatch) {
	s.buffered, b.size = s.buffered+len(b.data)-b.size, len(b.data)
	held := cap(b.data)
	if s.hooks != nil {
		held += b.size + len(b.records)*hookedRecordBytes
	}
	s.count(held - b.held)
	b.held = held
}

// count follows a change of buffered, and of the memory by some bytes. The lock is held.
func (s *sender) count(bytes int) {
	if bytes != 0 {
		s.account.Add(int64(bytes))
		fill := float64(s.account.Held()) / float64(max(s.account.Allowance(), 1))
		s.scaled = int(min(fill, 2) * float64(2*s.limit))
	}
	before := s.load
	if s.load = max(s.buffered, s.scaled); before < s.limit/2 && s.urgent() {
		s.hurry()
	}
	if full := s.load > s.limit; full != (before > s.limit) {
		if s.throttled.Store(full); !full {
			s.task.Run(func() {})
		}
	}
}

// beginBatch appends an empty batch to a queue. The lock is held.
func (s *sender) beginBatch(q *queue) *queuedBatch {
	b := batchPool.Get().(*queuedBatch)
	b.reset()
	b.began, b.size, b.held, b.sealed = time.Now(), 0, 0, false
	if q.batches = append(q.batches, b); len(q.batches) == 1 {
		s.enlist(q, q.leader)
	} else if l := s.lanes[q.leader]; l != nil {
		signal(l.hurry)
	}
	return b
}

// enlist puts a queue into the lane of a broker. The lock is held.
func (s *sender) enlist(q *queue, broker int32) {
	l := s.lanes[broker]
	if l == nil {
		l = &lane{broker: broker, hurry: make(chan struct{}, 1)}
		s.lanes[broker] = l
		s.running.Go(func() { s.serve(l) })
	}
	if l.queues = append(l.queues, q); q.failures > 0 {
		signal(l.hurry)
	}
}

// urgent tells whether lingering would hold up the task. The lock is held.
func (s *sender) urgent() bool { return s.flushing || s.load >= s.limit/2 }

// hurry makes the lanes look at their queues again. The lock is held.
func (s *sender) hurry() {
	for _, l := range s.lanes {
		signal(l.hurry)
	}
}

func (s *sender) currentLoad() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load
}

func (s *sender) lastObstacle() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.obstacle, errors.New("no answer")).Error()
}

func (s *sender) idle() bool { return s.currentLoad() == 0 }

func (s *sender) awaitLoad(atMost int) error {
	for s.currentLoad() > atMost {
		select {
		case <-s.settled:
		case <-s.ctx.Done():
			return context.Cause(s.ctx)
		}
	}
	return nil
}

// flush waits until the brokers have acknowledged all records.
func (s *sender) flush() error {
	s.setFlushing(true)
	defer s.setFlushing(false)
	return s.awaitLoad(0)
}

// discard tells the hooks of the records that were not written. The lanes have ended.
func (s *sender) discard() {
	for _, t := range s.topics {
		for _, q := range t.queues {
			for _, b := range q.batches {
				s.hooks.unbuffered(b, context.Cause(s.ctx))
			}
		}
	}
}

func (s *sender) setFlushing(flushing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushing = flushing
	s.hurry()
}

// useTopic makes s.topic a topic, and asks the brokers for its partitions at its first use.
func (s *sender) useTopic(name string) error {
	if known := s.topics[name]; known != nil {
		s.topic = known
		return nil
	}
	if err := s.useLimitsOf(name); err != nil {
		return err
	}
	t := &sinkTopic{
		name: name, limits: s.latest, maxAge: s.client.OptValue(kgo.MetadataMaxAge).(time.Duration),
	}
	partitioner := s.client.OptValue(kgo.RecordPartitioner).(kgo.Partitioner)
	switch _, own := partitioner.(ownPartitioner); {
	case s.config.ManualPartitions:
		t.choose = func(r *kgo.Record, _ int) int { return int(r.Partition) }
	case s.config.FixedPartitions:
		t.choose = s.fixedPartition(name)
	case own:
		t.choose = t.byKeyOrInTurn()
	default:
		t.usePartitioner(partitioner.ForTopic(name))
	}
	described, err := s.describe(t)
	if err != nil {
		return fmt.Errorf("write to topic %s: %w", name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t.update(described)
	s.topics[name], s.topic = t, t
	return nil
}

// topicMetadata is what the brokers have said of a topic, and when.
type topicMetadata struct {
	*kmsg.MetadataResponseTopic
	at time.Time
}

// describe returns the partitions of a topic. The task waits meanwhile, so transactions in quick succession share one
// answer.
func (s *sender) describe(t *sinkTopic) (*topicMetadata, error) {
	known := t.limits.metadata.Load()
	if known != nil && time.Since(known.at) < s.client.OptValue(kgo.MetadataMinAge).(time.Duration) {
		return known, nil
	}
	timeout := cmp.Or(s.config.DeliveryTimeout, defaultDeliveryTimeout)
	if s.config.ExactlyOnce {
		timeout = s.transactions.coordinator.timeout
	}
	err := persistFor(s.ctx, timeout, func(ctx context.Context) error {
		described, err := describeTopics(ctx, s.client, []string{t.name})
		if err = cmp.Or(err, topicError(t.name, described[t.name])); err != nil {
			return err
		}
		if len(described[t.name].Partitions) == 0 {
			return fmt.Errorf("topic %s has no partitions yet", t.name)
		}
		known = &topicMetadata{described[t.name], time.Now()}
		return nil
	})
	return known, err
}

// byKeyOrInTurn returns a partitioner that hashes keys as the Java client does. Other records go to the partitions in
// turn, except to those that cannot be written now. The lock is held when it is called.
func (t *sinkTopic) byKeyOrInTurn() func(*kgo.Record, int) int {
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(t.name)
	current, room := rand.IntN(1<<20), 0
	return func(r *kgo.Record, partitions int) int {
		if r.Key != nil {
			return byKey.Partition(r, partitions)
		}
		for tries := 0; room <= 0; tries++ {
			current = (current + 1) % partitions
			if q := t.queues[current]; q.leader != noLeader && q.failures == 0 || tries == partitions {
				room = stickyBytes
			}
		}
		room -= bytesSize(len(r.Value))
		return current
	}
}

// update takes the partitions and leaders of a topic from its metadata. The lock is held.
func (t *sinkTopic) update(metadata *topicMetadata) {
	described := metadata.MetadataResponseTopic
	if len(described.Partitions) >= len(t.queues) { // A broker that lags may know fewer.
		t.limits.metadata.Store(metadata)
	}
	t.id, t.missingSince, t.refreshAt = cmp.Or(topicID(described), t.id), time.Time{}, time.Now().Add(t.maxAge)
	for len(t.queues) < len(described.Partitions) {
		t.queues = append(t.queues, &queue{topic: t, number: int32(len(t.queues))})
	}
	for _, q := range t.queues {
		q.leader, q.epoch = leaderOf(described, q.number)
	}
	t.led = slices.DeleteFunc(append(t.led[:0], t.queues...), func(q *queue) bool { return q.leader == noLeader })
	if len(t.led) < len(t.queues) {
		t.refreshAt = time.Now().Add(leaderlessAge)
	}
}
