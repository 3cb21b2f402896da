package task

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// flowControl is the task's side of package flowcontrol. Its times are relative to the task's start.
type flowControl struct {
	// The goroutine that delivers a pause sets this directly, since the task may be blocked in the middle of a record
	// until the drain begins.
	pausedUntil atomic.Int64 // 0: not paused
	mu          sync.Mutex
	expiry      *time.Timer // wakes the task at pausedUntil

	asked, answered atomic.Int64 // the Args of the latest IsCurrent and Current

	// Only the task's goroutine uses the fields below.
	buffers    []func() bool
	settlers   []func()
	full       bool // the buffer state last reported to the JobMaster
	drainUntil time.Duration
	beating    bool // a heartbeat is scheduled
}

// PauseSources implements flowcontrol.Task.
func (h handle) PauseSources(full func() bool) { h.t.flow.buffers = append(h.t.flow.buffers, full) }

// RequestCheckpoint implements flowcontrol.Task.
func (h handle) RequestCheckpoint(after int64) { h.t.sendFlow(flowcontrol.Checkpoint, after) }

// OnSettleRequest implements flowcontrol.Task.
func (h handle) OnSettleRequest(fn func()) { h.t.flow.settlers = append(h.t.flow.settlers, fn) }

// confirmAttempt is the service of that name. It repeats its question, which may be lost.
func (h handle) confirmAttempt(ctx context.Context) bool {
	question, backoff := h.t.flow.asked.Add(1), retry.NewBackoff(5*time.Millisecond, time.Second)
	for h.t.flow.answered.Load() < question {
		h.t.sendFlow(flowcontrol.IsCurrent, question)
		if backoff.Wait(ctx) != nil {
			return false
		}
	}
	return true
}

func (t *Task) sendFlow(kind flowcontrol.Kind, arg int64) {
	t.sendEvent(flowcontrol.Message{Kind: kind, Arg: arg}.Encode())
}

// sendEvent sends the JobMaster an event of the task as a whole.
func (t *Task) sendEvent(payload []byte) {
	t.cfg.Events.OperatorEvent(t.cfg.Attempt, core.OperatorID{}, payload)
}

// handleFlow handles a flow control message from the JobMaster. It is safe from any goroutine.
func (t *Task) handleFlow(m flowcontrol.Message) {
	switch m.Kind {
	case flowcontrol.Pause:
		t.pause()
		t.sendFlow(flowcontrol.Paused, m.Arg)
	case flowcontrol.Resume:
		t.flow.pausedUntil.Store(0)
		t.wake()
	case flowcontrol.Drain:
		until := t.elapsed() + flowcontrol.DrainLease
		t.gate.Run(func() { t.flow.drainUntil = until })
	case flowcontrol.Settle:
		t.event(func() {
			for _, fn := range t.flow.settlers {
				fn()
			}
		})
	case flowcontrol.Current:
		t.flow.answered.Store(m.Arg)
	default: // Ignore message kinds of later releases.
	}
}

func (t *Task) wake() { t.gate.Run(func() {}) }

func (t *Task) pause() {
	f := &t.flow
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pausedUntil.Store(int64(t.elapsed() + flowcontrol.PauseLease))
	if f.expiry != nil {
		f.expiry.Stop()
	}
	f.expiry = time.AfterFunc(flowcontrol.PauseLease, t.wake)
}

func (t *Task) paused() bool {
	until := t.flow.pausedUntil.Load()
	return until != 0 && int64(t.elapsed()) < until
}

// flowBlocked reports whether flow control keeps the task from reading.
func (t *Task) flowBlocked() bool {
	if t.source != nil { // A source has no queued input to delay its barriers, so plain backpressure is enough.
		return t.paused() || t.bufferFull()
	}
	return t.reportBuffers() && t.elapsed() >= t.flow.drainUntil
}

// timersPaused reports whether processing-time timers must wait, since they can emit without any input.
func (t *Task) timersPaused() bool { return !t.phase.yielding && (t.flow.full || t.paused()) }

func (t *Task) bufferFull() bool {
	return slices.ContainsFunc(t.flow.buffers, func(full func() bool) bool { return full() })
}

// reportBuffers returns whether a buffer is full, and notifies the JobMaster if that has changed.
func (t *Task) reportBuffers() bool {
	f := &t.flow
	full := t.source == nil && !t.phase.inputEnded && t.bufferFull()
	if full == f.full {
		return full
	}
	f.full, f.drainUntil = full, 0
	if full {
		t.reportFull()
	} else {
		t.sendFlow(flowcontrol.Free, 0)
	}
	return full
}

// reportFull sends Full now, and again at every heartbeat while a buffer stays full.
func (t *Task) reportFull() {
	f := &t.flow
	t.sendFlow(flowcontrol.Full, 0)
	if f.beating {
		return
	}
	f.beating = true
	time.AfterFunc(flowcontrol.Heartbeat, func() {
		t.gate.Run(func() {
			f.beating = false
			if f.full && t.reportBuffers() {
				t.reportFull()
			}
		})
	})
}
