package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// maxRequestBytes keeps a request below the brokers' default socket.request.max.bytes.
	maxRequestBytes = 64 << 20
	// goneAfter is how long a sink's topic must be missing to count as deleted. A starting broker may not know it yet.
	goneAfter = 15 * time.Second
)

// serve is the goroutine of a lane.
func (s *sender) serve(l *lane) {
	for s.ctx.Err() == nil {
		queues, linger := s.take(l)
		switch {
		case linger > 0:
			timer := time.NewTimer(linger)
			if s.brief {
				s.enrollAhead(l)
			}
			select {
			case <-timer.C:
			case <-l.hurry:
			case <-s.ctx.Done():
			}
			timer.Stop()
		case len(queues) == 0:
			return
		case l.broker == noLeader:
			s.relocate(queues)
		default:
			s.produce(l, queues)
			s.refresh(s.ctx, queues, false)
		}
	}
}

// take returns the queues for a request, or how long to wait for more records. It closes a lane that is empty.
func (s *sender) take(l *lane) (queues []*queue, linger time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.queues) == 0 {
		delete(s.lanes, l.broker)
		return nil, 0
	}
	oldest := slices.MinFunc(l.queues, func(a, b *queue) int { return a.batches[0].began.Compare(b.batches[0].began) })
	linger = s.linger - time.Since(oldest.batches[0].began)
	if linger > 0 && !s.urgent() &&
		!slices.ContainsFunc(l.queues, func(q *queue) bool { return len(q.batches) > 1 || q.failures > 0 }) {
		return nil, linger
	}
	for size := 0; len(l.queues) > 0; l.queues = l.queues[1:] {
		q := l.queues[0]
		if size += q.batches[0].size; size > maxRequestBytes && len(queues) > 0 {
			break
		}
		q.head, queues = q.batches[0], append(queues, q)
		q.head.sealed, q.head.epoch = true, q.epoch
	}
	return queues, 0
}

// relocate looks up the leaders of queues after a pause, and hands the queues to their lanes.
func (s *sender) relocate(queues []*queue) {
	s.mu.Lock()
	failures := slices.MinFunc(queues, func(a, b *queue) int { return cmp.Compare(a.failures, b.failures) }).failures
	s.mu.Unlock()
	if retry.Sleep(s.ctx, backoff(max(failures-1, 0))) != nil {
		return
	}
	s.refresh(s.ctx, queues, true)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range queues {
		if q.leader == noLeader {
			q.failures++
		}
		s.enlist(q, q.leader)
	}
}

// refresh updates the metadata of the queues' topics: of all, or of those for which that is due.
func (s *sender) refresh(ctx context.Context, queues []*queue, all bool) {
	var topics []*sinkTopic
	var names []string
	s.mu.Lock()
	for _, q := range queues {
		if t := q.topic; (all || time.Now().After(t.refreshAt)) && !slices.Contains(topics, t) {
			topics, names, t.refreshAt = append(topics, t), append(names, t.name), time.Now().Add(leaderlessAge)
		}
	}
	s.mu.Unlock()
	if topics == nil {
		return
	}
	described, err := describeTopics(ctx, s.client, names)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range topics {
		switch err := cmp.Or(err, topicError(t.name, described[t.name])); {
		case errors.Is(err, errNoTopic):
			if t.missingSince.IsZero() {
				t.missingSince = time.Now()
			} else if time.Since(t.missingSince) > goneAfter {
				s.fail(err)
			}
		case err != nil && !isTransient(err):
			s.failWrite(t.name, err)
		case err != nil:
			s.obstacle = err
		case isOtherTopic(t.id, topicID(described[t.name])):
			s.failWrite(t.name, errors.New("it was deleted and created again, so written records may be lost"))
		default:
			t.update(&topicMetadata{described[t.name], time.Now()})
		}
	}
}

func (q *queue) partition() Partition { return Partition{q.topic.name, q.number} }

func topicOf(q *queue) string { return q.topic.name }

// produce sends the first batch of each queue, and gives the queues back.
func (s *sender) produce(l *lane, queues []*queue) {
	if err := s.enroll(queues); err != nil {
		for _, q := range queues {
			s.settle(q, nil, err)
		}
		return
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1 // all replicas that are in sync
	request.TimeoutMillis = int32(s.replication.Milliseconds())
	if s.transaction.ID != "" {
		request.TransactionID = &s.transaction.ID
	}
	size := 0
	for _, group := range groupByTopic(queues, topicOf) {
		t := kmsg.ProduceRequestTopic{Topic: group[0].topic.name}
		for _, q := range group {
			if s.compressor != nil && q.head.compression == kgo.CodecNone {
				q.head.compress(s.compressor, &l.scratch)
			}
			size += len(q.head.data)
			t.Partitions = append(t.Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: q.number, Records: q.head.encode(q.identity, q.sequence)})
		}
		request.Topics = append(request.Topics, t)
	}
	response, err := s.deliver(l.broker, queues, request, size)
	answers := map[Partition]*kmsg.ProduceResponseTopicPartition{}
	for _, t := range cmp.Or(response, new(kmsg.ProduceResponse)).Topics {
		for i, p := range t.Partitions {
			answers[Partition{t.Topic, p.Partition}] = &t.Partitions[i]
		}
	}
	for _, q := range queues {
		if answer := answers[q.partition()]; answer != nil && err == nil {
			refusal := kerr.ErrorForCode(answer.ErrorCode)
			if s.hooks != nil && (refusal == nil || errors.Is(refusal, kerr.DuplicateSequenceNumber)) {
				s.hooks.written(l.broker, q, answer.BaseOffset)
			}
			if isForgotten(refusal) && s.transaction.ID == "" {
				refusal = s.startOver(l.broker, q, answer, refusal)
			}
			s.settle(q, answer, refusal)
		} else {
			s.settle(q, nil, cmp.Or(err, errUnanswered))
		}
	}
}

// deliver sends a request with batches of some size, which the client copies. It gives up on a broker that is late and
// no longer leads any of the queues.
func (s *sender) deliver(
	broker int32, queues []*queue, request *kmsg.ProduceRequest, size int,
) (*kmsg.ProduceResponse, error) {
	count := func(bytes int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.count(bytes)
	}
	count(size)
	defer count(-size)
	answer, err := s.client.ask(s.ctx, broker, request, func(ctx context.Context) bool {
		s.refresh(ctx, queues, true)
		s.mu.Lock()
		defer s.mu.Unlock()
		return !slices.ContainsFunc(queues, func(q *queue) bool { return q.leader == broker })
	})
	response, _ := answer.(*kmsg.ProduceResponse)
	return response, err
}

// enrollAhead adds the partitions that linger in a lane to the transaction, so that no checkpoint waits for that.
func (s *sender) enrollAhead(l *lane) {
	s.mu.Lock()
	queues := slices.Clone(l.queues)
	s.mu.Unlock()
	_ = s.enroll(queues) // produce tries again, and handles the error.
}

// enroll gives an identity to the queues that have none.
func (s *sender) enroll(queues []*queue) (err error) {
	queues = slices.DeleteFunc(slices.Clone(queues), func(q *queue) bool { return q.enrolled })
	if len(queues) == 0 {
		return nil
	}
	by := s.transaction
	if by.ID != "" {
		err = s.addToTransaction(queues)
	} else {
		by, err = s.newIdentity()
	}
	for _, q := range queues {
		q.enrolled, q.identity, q.sequence = err == nil, by, 0
	}
	return err
}

// newIdentity returns a producer ID, by which brokers know a repeated batch.
func (s *sender) newIdentity() (identity, error) {
	none := identity{Producer: -1, Epoch: -1} // so a retry may repeat records
	if s.client.OptValue(kgo.DisableIdempotentWrite).(bool) {
		return none, nil
	}
	response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(s.ctx, s.client)
	if err != nil && lacks(s.ctx, s.client, kmsg.InitProducerID) {
		return none, nil
	} else if err != nil {
		return identity{}, err
	}
	if response.ErrorCode == kerr.ClusterAuthorizationFailed.Code { // before Kafka 2.8, Write does not suffice
		s.warnedOfID.Do(func() {
			s.task.Log().Warn("Kafka denies a producer ID, so a retry may repeat records: grant IdempotentWrite")
		})
		return none, nil
	}
	return identity{Producer: response.ProducerID, Epoch: response.ProducerEpoch}, kerr.ErrorForCode(response.ErrorCode)
}

func (s *sender) addToTransaction(queues []*queue) error {
	request := kmsg.NewPtrAddPartitionsToTxnRequest()
	request.TransactionalID, request.ProducerID = s.transaction.ID, s.transaction.Producer
	request.ProducerEpoch = s.transaction.Epoch
	for _, group := range groupByTopic(queues, topicOf) {
		t := kmsg.AddPartitionsToTxnRequestTopic{Topic: group[0].topic.name}
		for _, q := range group {
			t.Partitions = append(t.Partitions, q.number)
		}
		request.Topics = append(request.Topics, t)
	}
	response, err := request.RequestWith(s.ctx, s.client)
	if err != nil {
		return err
	}
	added := 0
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				added++
			} else if p.ErrorCode != kerr.OperationNotAttempted.Code { // which says that another partition is at fault
				return fmt.Errorf("add %v to the transaction: %w", Partition{t.Topic, p.Partition},
					kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	if added < len(queues) {
		return cmp.Or(kerr.ErrorForCode(response.ErrorCode), errUnanswered)
	}
	return nil
}

// settle applies the outcome for the first batch of a queue. answer is nil if the leader has given none.
func (s *sender) settle(q *queue, answer *kmsg.ProduceResponseTopicPartition, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil: // the client may still read the batch
		return
	case err == nil, errors.Is(err, kerr.DuplicateSequenceNumber):
		s.acknowledge(q, answer, err == nil)
		return
	case isAny(err, kerr.MessageTooLarge, kerr.RecordListTooLarge) && q.head.count > 1:
		if err := s.split(q); err != nil {
			s.failWrite(q.topic.name, err)
		}
		return
	case !isTransient(err), errors.Is(err, kerr.CorruptMessage) && q.failures >= warnAfterFailures:
		s.failWrite(q.topic.name, err)
		return
	}
	s.obstacle = err
	if q.failures++; q.failures == warnAfterFailures {
		s.task.Log().Warn("a Kafka partition cannot be written, and is tried again", "partition", q.partition(),
			"error", s.config.Cluster.explain(err))
	}
	s.enlist(q, noLeader)
}

// acknowledge drops the first batch of a queue. The lock is held.
func (s *sender) acknowledge(q *queue, answer *kmsg.ProduceResponseTopicPartition, hasOffset bool) {
	b := q.head
	if hasOffset && answer.BaseOffset >= 0 {
		q.end, q.endEpoch = answer.BaseOffset+int64(b.count), b.epoch
		s.written = witness{q.partition(), q.end - 1}
	}
	q.sequence = (q.sequence + b.count) & math.MaxInt32 // it wraps around to 0
	q.batches, q.head, q.failures, s.obstacle = slices.Delete(q.batches, 0, 1), nil, 0, nil
	s.buffered -= b.size
	s.count(-b.held)
	b.recycle()
	s.progress.Store(true)
	signal(s.settled)
	if len(q.batches) > 0 {
		s.enlist(q, q.leader)
	}
}
