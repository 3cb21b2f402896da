package task

import (
	"container/heap"
	"time"
)

// clock measures the time since a task's start.
type clock struct{ start time.Time }

// elapsed reads the monotonic clock.
func (c *clock) elapsed() time.Duration { return time.Since(c.start) }

// never is later than any timer.
const never = time.Duration(1<<63 - 1)

// timers holds a task's processing-time callbacks. Its times are relative to the task's start. Only the task's
// goroutine uses it.
type timers struct {
	queue  timerQueue
	seq    uint64
	firing bool // a callback is running
}

// timer is a callback and its due time.
type timer struct {
	at    time.Duration
	seq   uint64 // timers with the same due time fire in the order in which they were set
	fn    func()
	index int // position in the queue, or -1 if not queued
}

func (ts *timers) set(at time.Duration, fn func()) (stop func()) {
	ts.seq++
	tm := &timer{at: at, seq: ts.seq, fn: fn}
	heap.Push(&ts.queue, tm)
	return func() {
		if tm.index >= 0 {
			heap.Remove(&ts.queue, tm.index)
		}
	}
}

// next returns when the earliest timer is due, or never.
func (ts *timers) next() time.Duration {
	if len(ts.queue) == 0 {
		return never
	}
	return ts.queue[0].at
}

// fire runs the timers that are due. A timer that a callback sets waits for the next call, even if it is already due.
func (ts *timers) fire(now time.Duration) {
	last := ts.seq
	for ts.next() <= now && ts.queue[0].seq <= last {
		ts.firing = true
		heap.Pop(&ts.queue).(*timer).fn()
		ts.firing = false
	}
}

type timerQueue []*timer

func (q timerQueue) Len() int { return len(q) }
func (q timerQueue) Less(i, j int) bool {
	if q[i].at != q[j].at {
		return q[i].at < q[j].at
	}
	return q[i].seq < q[j].seq
}

func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

// Push implements heap.Interface.
func (q *timerQueue) Push(x any) {
	tm := x.(*timer)
	tm.index = len(*q)
	*q = append(*q, tm)
}

// Pop implements heap.Interface.
func (q *timerQueue) Pop() any {
	last := len(*q) - 1
	tm := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	tm.index = -1
	return tm
}
