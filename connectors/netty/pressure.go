package netty

import (
	"slices"
	"time"
)

// pressure is how a NettyServer slows its job down and hurries checkpoints. The server's lock guards it.
type pressure struct {
	full      bool      // the buffer reached its limit, and the task has been held since
	heldBeats int       // for which the task has been held without a break
	warned    time.Time // of a full buffer

	requested bool  // a checkpoint, whose barrier has not arrived
	barrier   int64 // the latest checkpoint whose barrier has arrived
	barrierAt int64 // the size of this subtask's journal at that barrier
}

const (
	// behindMost is how many bytes a connected subscriber may lag before a Block sink waits for it.
	behindMost = 1 << 20
	// overdueBeats is when waiting for a slow subscriber stops delaying barriers: it may be waiting for one of them.
	overdueBeats = 2
	warnEvery    = time.Minute
)

// limit is the size of the buffer in bytes.
func (s *NettyServer) limit() int64 { return s.cfg.memory + s.cfg.disk }

// installment is the amount of unacknowledged data for which checkpoints are requested. The rest of the buffer takes
// the records that arrive until those complete.
func (s *NettyServer) installment() int64 { return s.limit() / 4 }

// crowded reports whether the buffer is over its limit, which is lower while the disk fails. The lock is held.
func (s *NettyServer) crowded() bool {
	return s.memory+s.disk > s.limit() || s.memory > 2*s.cfg.memory && time.Now().Before(s.retry)
}

// full reports whether the task should write no more.
func (s *NettyServer) full() bool { return s.held.Load() }

// measure decides whether to spill, to hold the task, and to request a checkpoint. The lock is held.
func (s *NettyServer) measure() {
	if s.memory > s.cfg.memory && !s.spilling && s.maySpill() && time.Now().After(s.retry) {
		s.spilling = true
		s.running.Go(s.spillAll) // ends when little enough is in memory, or the disk takes no more
	}
	if s.crowded() {
		s.sweep() // history goes first
	}
	crowded := s.crowded()
	if crowded && s.waitFor == 0 && s.dropSlowest() {
		return // it has measured again
	}
	full := crowded && s.cfg.onSlow != Drop
	spillLags := s.memory > 2*s.cfg.memory && (full || !crowded)
	held := s.waitFor > 0 || full || spillLags || s.cfg.onSlow == Block && s.someoneReadsSlowly()

	p := &s.pressure
	if !held {
		p.full, p.heldBeats = false, 0
	} else if full && !p.full {
		p.full = true
		s.warnOfFullBuffer()
		s.signalAll() // the handlers ask for acknowledgements
	}
	if s.needsCheckpoint() {
		s.requestCheckpoint()
	}
	// A short wait is plain backpressure. One that may depend on a checkpoint pauses the sources instead.
	stalled := held && (s.stalled.Load() || s.waitFor > 0 || p.full || p.requested || p.heldBeats >= overdueBeats)
	throttled := held && !stalled || spillLags && s.spilling
	s.held.Store(held)
	changed := s.stalled.Swap(stalled) != stalled
	if s.throttled.Swap(throttled) && !throttled || changed {
		s.cfg.wake()
	}
}

// someoneReadsSlowly reports whether a connected subscriber that blocks the sink lags too far. The lock is held.
func (s *NettyServer) someoneReadsSlowly() bool {
	j := s.journals[0]
	for _, h := range s.handlers {
		lag := j.total - j.offset(h.cursors[0].next)
		if lag > behindMost && h.hello.Delivery != ExactlyOnceCommitted && s.slow(h.sub) == Block {
			return true
		}
	}
	return false
}

func (s *NettyServer) signalAll() {
	for _, h := range s.handlers {
		h.signal()
	}
}

// connected reports whether a subscriber with one of these deliveries is. The lock is held.
func (s *NettyServer) connected(deliveries ...Delivery) bool {
	return slices.ContainsFunc(s.handlers, func(h *NettyServerHandler) bool {
		return slices.Contains(deliveries, h.hello.Delivery)
	})
}

// needsCheckpoint reports whether subscribers need a checkpoint of the publisher before they can acknowledge. Until the
// buffer is full, ExactlyOnce subscribers ask for it themselves after their own, which makes it smaller.
func (s *NettyServer) needsCheckpoint() bool {
	fresh := s.journals[0].total - s.pressure.barrierAt
	return fresh >= s.installment() && s.connected(ExactlyOnceCommitted) ||
		fresh > 0 && s.pressure.full && s.connected(ExactlyOnce, ExactlyOnceCommitted)
}

// requestCheckpoint asks for a checkpoint unless nothing waits for one, or it has just done so. The lock is held.
func (s *NettyServer) requestCheckpoint() {
	provisional := func(j *journal) bool { return j.final < j.last() }
	p := &s.pressure
	if p.requested || s.cfg.requestCheckpoint == nil {
		return
	}
	if len(s.departures) > 0 || slices.ContainsFunc(s.journals, provisional) {
		p.requested = true
		s.cfg.requestCheckpoint(p.barrier)
	}
}

// checkpointWanted takes a subscriber's request for a checkpoint.
func (s *NettyServer) checkpointWanted() {
	s.mu.Lock()
	defer s.unlock()
	s.requestCheckpoint()
	s.measure()
}

// beatPressure repeats what may have been lost: a request, or the checkpoint itself. The lock is held.
func (s *NettyServer) beatPressure() {
	p := &s.pressure
	if s.held.Load() {
		p.heldBeats++
	}
	if p.full {
		s.warnOfFullBuffer()
	}
	if p.requested || len(s.departures) > 0 || p.full && s.connected(ExactlyOnce, ExactlyOnceCommitted) {
		p.requested = false
		s.requestCheckpoint()
	}
}

// warnOfFullBuffer names the subscriber that holds the most. The lock is held.
func (s *NettyServer) warnOfFullBuffer() {
	x, records := s.slowest()
	if x == nil || time.Since(s.pressure.warned) < warnEvery {
		return
	}
	s.pressure.warned = time.Now()
	notice(s.cfg.log, "the pipeline buffer is full: the job's sources pause until the subscriber acknowledges",
		"topic", s.cfg.topic, "subscriber", x.Name, "subscriberJob", x.JobName, "connected", len(x.connected) > 0,
		"unacknowledged", int64(records), keyMemory, s.cfg.memory, keyDisk, s.cfg.disk)
}

// wantsAcknowledgement reports whether to ask the subscriber for a checkpoint of what it was sent. The lock of the
// server is held.
func (h *NettyServerHandler) wantsAcknowledgement(caughtUp, dueBeat bool) bool {
	s := h.server
	if !h.hello.Delivery.keeps() {
		return false
	}
	var sent, acknowledged int64
	for gate, j := range s.journals {
		sent += j.offset(h.cursors[gate].next)
	}
	urgent := s.pressure.full && (dueBeat || caughtUp && sent > h.askedAt)
	if !urgent && sent-h.askedAt < s.installment() {
		return false
	}
	for _, j := range s.journals {
		acknowledged += j.offset(j.find(h.sub.needs(j)))
	}
	if h.askedAt = max(h.askedAt, acknowledged); sent <= acknowledged || !urgent && sent-h.askedAt < s.installment() {
		return false
	}
	h.askedAt = sent
	return true
}
