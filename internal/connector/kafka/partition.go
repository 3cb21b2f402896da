package kafka

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
)

// position is the stream.Split.Position of a partition. Checkpoints store it.
type position struct {
	Offset int64 `json:"offset"` // of the next record, or logStart
	// TopicID tells a topic from a later one of the same name. It is empty if unknown.
	TopicID string `json:"topicId,omitempty"`
	// Epoch is the leader epoch of the record before Offset, or -1 if unknown. The broker can tell from it whether its
	// log has diverged from the one that was read.
	Epoch int32 `json:"leaderEpoch"`
}

// positionAt is a position that was not reached by reading the record before it.
func positionAt(offset int64, topicID string) position { return position{offset, topicID, -1} }

// chunk is a step forward in a partition: fetched records, or a jump over offsets that have none.
type chunk struct {
	batches []fetchedBatch
	records int   // that were not aborted, with transaction markers
	maxTime int64 // of the last batch, in milliseconds
	after   position
	lost    error // why records before it are skipped; nil: none are
	missing int64 // how many, 0: unknown

	bytes int64 // of memory that it keeps alive; 0 unless it was fetched
	// What it takes to fetch it again:
	from position
	safe time.Time // of the partition's tombstoneWatch
}

// cursor is the place of a record in a chunk.
type cursor struct {
	batch int
	read  int // records of the batch
	at    int // in their bytes
}

// bookmark is what it takes to read a record again.
type bookmark struct {
	cursor
	offset int64
	epoch  int32
}

// partition is the reader of one split, without the record type.
type partition struct {
	Partition
	consumer *consumer
	stop     int64
	metrics  operator.MetricGroup

	// Owned by the task:
	position  position
	current   chunk
	cursor    cursor        // in current
	record    record        // the one before cursor
	batch     *fetchedBatch // of record
	before    bookmark      // of record
	ended     bool          // the task was told that there are no more records
	following *following    // nil unless it is read for a refill

	// Guarded by consumer.mu:
	queue      []chunk
	fetched    position        // after the queue
	assigned   bool            // its position is checked, so it may be fetched
	route      *route          // nil unless it is assigned and its leader is known
	failures   int             // of requests since the last good fetch
	doubts     int             // answers in a row that did not know the epoch of fetched
	servedAt   int64           // consumer.chunks when it last got one
	dormant    bool            // the topic is deleted or no longer subscribed
	pauses     pause           // the reasons why it is not read
	held       int64           // bytes of the queue and of current
	reachable  bool            // end is recent
	lostAt     time.Time       // since when it is not; zero if it is, or has not been asked for yet
	stable     bool            // it has once been fetched up to an open transaction, or to its end
	tombstones *tombstoneWatch // nil unless a refill needs those that compaction removes
	wake       func()

	// Owned by the monitor:
	sampled        int64 // fetched.Offset at the previous sample
	missingSince   time.Time
	blockedSince   time.Time // it has waited at the offset blockedAt for an open transaction since then
	blockedAt      int64
	blockedWarning time.Time

	// For gauges:
	offset, end, committed atomic.Int64
}

// gaugeStride is the number of records after which the gauges see the position. A slow job can take minutes for one
// chunk, and its lag would seem to grow meanwhile.
const gaugeStride = 32

// nextRecord returns the next record, or nil and the reason. The record is valid until the next call.
func (p *partition) nextRecord() (*record, stream.Status) {
	for r, at := &p.record, &p.cursor; ; {
		if at.batch == len(p.current.batches) {
			if status := p.advance(); status != stream.Record {
				return nil, status
			}
			continue
		}
		b := &p.current.batches[at.batch]
		end, ok := b.parse(at.at, r)
		if !ok {
			p.consumer.fail(fmt.Errorf("%v: the record batch at offset %d is malformed", p.Partition, b.baseOffset))
			return nil, stream.Waiting
		}
		if r.Offset >= p.stop {
			p.position = positionAt(p.stop, p.position.TopicID)
			return nil, stream.End
		}
		if p.holdsAt(r.Offset) {
			return nil, stream.Waiting
		}
		// A copy of the whole cursor would stall the processor, which has just stored its fields one by one.
		p.before.batch, p.before.read, p.before.at = at.batch, at.read, at.at
		p.before.offset, p.before.epoch = p.position.Offset, p.position.Epoch
		if at.read, at.at = at.read+1, end; at.read == b.count {
			*at = cursor{batch: at.batch + 1}
		}
		p.batch, p.position.Offset, p.position.Epoch = b, r.Offset+1, b.LeaderEpoch
		if at.read%gaugeStride == 0 {
			p.offset.Store(p.position.Offset)
		}
		if !r.Tombstone || p.consumer.skippedTombstones == nil {
			return r, stream.Record
		}
		p.consumer.skippedTombstones.Add(1)
	}
}

// rewind makes nextRecord return a record of the current chunk again.
func (p *partition) rewind(to bookmark) {
	p.cursor, p.position.Offset, p.position.Epoch = to.cursor, to.offset, to.epoch
}

// advance moves past the rest of the current chunk, which has no records, and on to the next one.
func (p *partition) advance() stream.Status {
	if p.current.after.Offset > p.position.Offset {
		p.moveTo(p.current.after)
	}
	read := p.current.bytes
	p.leaveChunk()
	p.offset.Store(p.position.Offset)
	next, status := p.take(read)
	if status != stream.Record {
		return status
	}
	if next.lost != nil {
		p.consumer.task.ReportMissing(next.missing, next.lost)
	}
	p.current = next
	if len(next.batches) == 0 {
		p.moveTo(next.after)
	}
	return stream.Record
}

// leaveChunk drops all references to the current chunk, which would stay in memory while the partition waits.
func (p *partition) leaveChunk() {
	p.current, p.cursor, p.batch = chunk{after: p.position}, cursor{}, nil
	p.record.Key, p.record.Value, p.record.Headers = nil, nil, nil
}

func (p *partition) moveTo(next position) {
	if p.position = next; next.Offset > p.stop {
		p.position = positionAt(p.stop, next.TopicID)
	}
}

// take releases the bytes that were read, and returns the first chunk of the queue. Without one, the partition is idle
// only if it is known to have no more records, not even in an open transaction.
func (p *partition) take(read int64) (chunk, stream.Status) {
	c := p.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	if read > 0 {
		p.count(-read)
	}
	switch {
	case p.position.Offset >= p.stop:
		return chunk{}, stream.End
	case len(p.queue) > 0:
	case p.dormant && p.stop != unbounded:
		return chunk{}, stream.End
	case p.dormant, p.reachable && p.assigned && p.fetched.Offset >= p.end.Load():
		return chunk{}, stream.Idle
	default:
		return chunk{}, stream.Waiting
	}
	next := p.queue[0]
	p.queue[0] = chunk{}
	p.queue = p.queue[1:]
	return next, stream.Record
}

// push appends to the queue. The lock is held.
func (p *partition) push(c chunk) {
	if p.tombstones != nil {
		if c.safe = p.tombstones.safe; p.tombstones.mayMiss(time.Now(), p.fetched.Offset, c) {
			p.consumer.fail(p.tombstones.failure(p.Partition))
			return
		}
	}
	c.from = p.fetched
	p.queue, p.fetched = append(p.queue, c), c.after
	p.count(c.bytes)
	p.wake()
}

// unassign stops fetching the partition. The lock is held.
func (p *partition) unassign() {
	p.assigned, p.route = false, nil
	p.consumer.room.Broadcast()
}

// SetWake implements stream.Waker.
func (p *partition) SetWake(wake func()) {
	p.consumer.mu.Lock()
	defer p.consumer.mu.Unlock()
	p.wake = wake
}

// Position implements stream.Positioner.
func (p *partition) Position() ([]byte, error) { return json.Marshal(p.position) }

// Close implements stream.Reader.
func (p *partition) Close() error {
	c := p.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	p.unassign()
	delete(c.partitions, p.Partition)
	p.count(-p.held)
	p.queue = nil
	p.leaveChunk()
	p.metrics.Remove()
	return nil
}

// lag is the number of offsets between the position and the end.
func (p *partition) lag() float64 {
	offset := p.offset.Load()
	if offset < 0 {
		return 0
	}
	return float64(max(min(p.end.Load(), p.stop)-offset, 0))
}

func (p *partition) registerMetrics(reader operator.MetricGroup) {
	p.metrics = reader.Group("topic", p.Topic).Group("partition", fmt.Sprint(p.Number))
	p.metrics.Gauge("currentOffset", func() float64 { return float64(max(p.offset.Load(), -1)) })
	p.metrics.Gauge("committedOffset", func() float64 { return float64(p.committed.Load()) })
	p.metrics.Gauge("recordsLag", p.lag)
}
