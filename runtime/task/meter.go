package task

import (
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// meter counts what a task does. The task's goroutine writes, any may read what was published. Time is taken only when
// the task begins or ceases to wait.
type meter struct {
	polled        operator.Counter // records of a source
	local, remote operator.Traffic // read from producers in this process, and in others
	sent          []*operator.Traffic
	actions       operator.Counter // of the mailbox
	fired         operator.Counter // timers of keyed state
	published     time.Duration    // when, since the task's start
	measured      time.Duration    // the same of how full the outputs are

	base    time.Time
	idle    atomic.Int64 // nanoseconds of finished waits
	soft    atomic.Int64 // for credits, between two records
	hard    atomic.Int64 // for credits, within one
	since   atomic.Int64 // nanoseconds from base to the begin of the wait under way, 0: none
	counted atomic.Int64 // when the published counters were last up to date
	waits   atomic.Int32 // what that is for
	begin   atomic.Int64 // of RUNNING, and its end
	finish  atomic.Int64
	used    atomic.Int64 // batches and frames under way to consumers, when it was published last
	credits atomic.Int64
	inbox   atomic.Int64 // messages that were taken and not read yet, a little more perhaps
	aligned atomic.Int64 // nanoseconds that the latest checkpoint waited for barriers
	delayed atomic.Int64 // nanoseconds from its begin to its first barrier here
}

// What a task may wait for.
const (
	waitsForWork int32 = iota
	waitsForRoom       // credits, between two records: actions run meanwhile
	waitsInRecord
)

func (m *meter) now() int64 { return max(int64(time.Since(m.base)), 1) }

// bytesIn is how many bytes the task has read; its own goroutine only.
func (m *meter) bytesIn() int64 { return m.local.Bytes.Value() + m.remote.Bytes.Value() }

// entered notes a change of state.
func (m *meter) entered(s core.ExecutionState) {
	switch {
	case s == core.ExecutionRunning:
		m.begin.Store(m.now())
	case s.Terminal():
		m.since.Store(0)
		m.finish.Store(m.now())
	}
}

// resting is called around a wait for work.
func (m *meter) resting(begin bool) { m.wait(begin, waitsForWork, &m.idle) }

// held is called around a wait for credits between two records, blocked around one within a record.
func (m *meter) held(begin bool)    { m.wait(begin, waitsForRoom, &m.soft) }
func (m *meter) blocked(begin bool) { m.wait(begin, waitsInRecord, &m.hard) }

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

// times are how long a task was busy and waited, in nanoseconds.
type times struct {
	busy, idle, soft, hard int64
	waits                  int32 // what it waits for now
	waiting                int64 // for how long, 0: it does not wait
}

// times sums up. While a wait ends the figures may be off by that wait, for one reading.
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

// read is what the task has done in all.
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

// publishEvery is how old counters may be while a task is busy. Before it waits they are published, too.
const publishEvery = 10 * time.Millisecond

// publish makes what was counted known to other goroutines.
func (t *Task) publish() {
	m := &t.meter
	m.inbox.Store(int64(len(t.inbox) - t.at))
	m.polled.Publish()
	m.actions.Publish()
	m.local.Publish()
	m.remote.Publish()
	var fired int64
	for _, n := range t.nodes {
		if n == nil {
			continue // it was not made: the task fails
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
	for _, c := range t.counts {
		c.Publish()
	}
	t.mu.Lock()
	metrics, looked := t.metrics, t.looked
	t.looked = false
	t.mu.Unlock()
	for i := range metrics {
		metrics[i].publish()
	}
	if looked {
		t.publishUsage()
	}
}

const fewCredits = 512

// publishBlocked is publish before a wait for credits. That may be long, and how full the outputs are is of interest.
func (t *Task) publishBlocked() {
	t.publish()
	// With few channels it is cheap. With many the last look will do for a moment: asking each would cost more than the wait.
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
