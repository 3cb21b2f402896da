package task

import (
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// meter holds a task's I/O counters and its busy, idle and backpressured times. The task's goroutine writes it, and any
// goroutine may read the published values. The clock is read only at the start and end of a wait.
type meter struct {
	polled        operator.Counter // records emitted by the source
	local, remote operator.Traffic // input from producers in this process and in other processes
	sent          []*operator.Traffic
	counts        []*operator.Counter // per-operator record counters
	actions       operator.Counter    // mailbox actions run
	fired         operator.Counter    // keyed timers fired
	published     time.Duration       // time of the last publish, relative to the task's start
	measured      time.Duration       // time of the last measurement of output buffer usage

	base    time.Time
	idle    atomic.Int64 // nanoseconds spent waiting for work, excluding the current wait
	soft    atomic.Int64 // nanoseconds spent waiting for credits between records
	hard    atomic.Int64 // nanoseconds spent waiting for credits within a record
	since   atomic.Int64 // start of the current wait in nanoseconds since base, or 0
	counted atomic.Int64 // when the published counters were last up to date
	waits   atomic.Int32 // reason for the current wait, such as waitsForWork
	begin   atomic.Int64 // when the task became RUNNING; finish is when it ended
	finish  atomic.Int64
	used    atomic.Int64 // batches and frames in flight to consumers, as last published
	credits atomic.Int64
	inbox   atomic.Int64 // messages taken from the gate but not read yet; may be slightly too high
	aligned atomic.Int64 // nanoseconds that the latest checkpoint waited for barriers
	delayed atomic.Int64 // nanoseconds from that checkpoint's trigger to its first barrier here
}

// The reasons for which a task waits.
const (
	waitsForWork int32 = iota
	waitsForRoom       // for credits between records; mailbox actions still run
	waitsInRecord
)

func (m *meter) now() int64 { return max(int64(time.Since(m.base)), 1) }

// bytesIn returns how many bytes the task has read. Only the task's goroutine may call it.
func (m *meter) bytesIn() int64 { return m.local.Bytes.Value() + m.remote.Bytes.Value() }

// entered records when the task starts running and when it ends.
func (m *meter) entered(s core.ExecutionState) {
	switch {
	case s == core.ExecutionRunning:
		m.begin.Store(m.now())
		m.counted.Store(m.begin.Load()) // A task that finds input at once may not wait or publish for a long time.
	case s.Terminal():
		m.since.Store(0)
		m.finish.Store(m.now())
	}
}

// idling is called before and after a wait for work.
func (m *meter) idling(begin bool) { m.wait(begin, waitsForWork, &m.idle) }

// backpressured is called before and after a wait for credits between records. blocked is the same for a wait within a
// record.
func (m *meter) backpressured(begin bool) { m.wait(begin, waitsForRoom, &m.soft) }
func (m *meter) blocked(begin bool)       { m.wait(begin, waitsInRecord, &m.hard) }

func (m *meter) wait(begin bool, what int32, total *atomic.Int64) {
	now := m.now()
	if begin {
		m.waits.Store(what)
		m.since.Store(now)
		return
	}
	total.Store(total.Load() + now - m.since.Load())
	m.counted.Store(now)
	m.since.Store(0)
}

// times holds how long a task has been busy, idle and backpressured, in nanoseconds.
type times struct {
	busy, idle, soft, hard int64
	waits                  int32 // reason for the current wait
	waiting                int64 // duration of the current wait, or 0 if the task is not waiting
}

// times returns the totals, including the current wait. A reading that races with the end of a wait may be off by that
// wait.
func (m *meter) times(s core.ExecutionState, now int64) times {
	t := times{idle: m.idle.Load(), soft: m.soft.Load(), hard: m.hard.Load(), waits: m.waits.Load()}
	if since := m.since.Load(); since > 0 {
		t.waiting = max(now-since, 1)
		switch t.waits {
		case waitsForRoom:
			t.soft += t.waiting
		case waitsInRecord:
			t.hard += t.waiting
		default:
			t.idle += t.waiting
		}
	}
	if begin := m.begin.Load(); begin > 0 {
		end := now
		if s.Terminal() {
			end = m.finish.Load()
		}
		t.busy = max(end-begin-t.idle-t.soft-t.hard, 0)
	}
	return t
}

// read returns the task's cumulative I/O metrics.
func (m *meter) read(t times, b *built) core.IOMetrics {
	const millisecond = int64(time.Millisecond)
	io := core.IOMetrics{
		RecordsIn:  uint64(m.polled.Shown() + m.local.Records.Shown() + m.remote.Records.Shown()),
		BytesIn:    uint64(m.local.Bytes.Shown() + m.remote.Bytes.Shown()),
		BusyMillis: t.busy / millisecond, IdleMillis: t.idle / millisecond, BackpressuredMillis: (t.soft + t.hard) / millisecond,
	}
	for _, s := range b.sent {
		io.RecordsOut += uint64(s.Records.Shown())
		io.BytesOut += uint64(s.Bytes.Shown())
	}
	written, _ := b.written()
	io.RecordsOut += uint64(written)
	return io
}

// publishEvery is how often a busy task publishes its counters. A task also publishes them before each wait.
const publishEvery = 10 * time.Millisecond

// publish makes the task's counters visible to other goroutines.
func (t *Task) publish() {
	m := &t.meter
	m.inbox.Store(int64(len(t.inbox.unread())))
	m.polled.Publish()
	m.actions.Publish()
	m.local.Publish()
	m.remote.Publish()
	var fired int64
	for _, n := range t.nodes {
		if n == nil {
			continue // The task failed before it created this operator.
		}
		if k := n.context.Keyed(); k != nil {
			fired += k.Fired()
		}
	}
	m.fired.Add(fired - m.fired.Value())
	m.fired.Publish()
	for _, s := range m.sent {
		s.Publish()
	}
	for _, c := range m.counts {
		c.Publish()
	}
	if t.metrics.publish() {
		t.publishUsage()
	}
}

const fewCredits = 512

// publishBlocked publishes the counters and the output buffer usage before a wait for credits, which may be long.
func (t *Task) publishBlocked() {
	t.publish()
	// Measuring usage visits every channel. With many channels that costs more than the wait, so it is rate-limited.
	if now := t.elapsed(); t.meter.credits.Load() <= fewCredits || now-t.meter.measured >= publishEvery {
		t.meter.measured = now
		t.publishUsage()
	}
}

func (t *Task) publishUsage() {
	var used, credits int
	for _, o := range t.outputs {
		u, c := o.Usage()
		used, credits = used+u, credits+c
	}
	t.meter.used.Store(int64(used))
	t.meter.credits.Store(int64(credits))
}
