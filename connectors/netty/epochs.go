package netty

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// This file carries the epochs of a materialized table to the tables that read it; see docs/design/epochs.md.

// epochEncoder is the BatchEncoder of a materialized table. The task calls its methods.
type epochEncoder interface {
	// Reconciles reports whether the subtask has rows that it has yet to publish.
	Reconciles(subtask int) bool
	// Publish makes a final checkpoint readable.
	Publish(subtask int, m epoch.Mark)
}

// epochDecoder is the BatchDecoder of an input of a materialized table.
type epochDecoder interface {
	// ReadsMaterialized reports whether the input is known to be one too.
	ReadsMaterialized() bool
}

// marks are those of a server's attempt. Its lock guards them.
type marks struct {
	open   []openMark
	offers []epoch.Offer
	since  int64 // that of the latest barrier
	// published says that entries other than a snapshot have followed that barrier.
	published bool
}

// openMark is a checkpoint that is not final yet.
type openMark struct {
	epoch.Offer
	since int64 // see Mark.Published
}

// publishEpochs makes the JobMaster send the mark of each checkpoint.
func (s *NettyServer) publishEpochs() {
	s.cfg.epochs.Report(func() epoch.Part {
		s.mu.Lock()
		defer s.mu.Unlock()
		return epoch.Part{Publishes: true, Since: s.marks.since}
	})
	s.cfg.epochs.Listen(func(m *epoch.Message) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for i := range s.marks.open {
			if open := &s.marks.open[i]; m.Completed != nil && open.Checkpoint == m.Completed.Mark.Checkpoint {
				open.Mark = m.Completed.Mark
			}
		}
	})
}

// openMark follows snapshot. The checkpoint counts as torn until the JobMaster says otherwise.
func (s *NettyServer) openMark(reconciles bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	barriers := s.journals[0].barriers
	b := &barriers[len(barriers)-1]
	offer := epoch.Offer{Checkpoint: b.Checkpoint, Torn: true, Last: b.Last}
	switch m := &s.marks; {
	case reconciles:
		m.since = epoch.Unpublished
	case m.published || m.since == 0 || m.since == epoch.Unpublished: // A snapshot for a new subscriber changes no row.
		m.since = b.first()
	}
	s.marks.published = false
	s.marks.open = append(s.marks.open, openMark{offer, s.marks.since})
}

// offerMarks follows complete. It offers the marks up to a final checkpoint, and returns those that can be read.
func (s *NettyServer) offerMarks(checkpoint int64) (readable []epoch.Mark) {
	defer s.push()
	s.mu.Lock()
	defer s.mu.Unlock()
	for m := &s.marks; len(m.open) > 0 && m.open[0].Checkpoint <= checkpoint; m.open = m.open[1:] {
		open := &m.open[0]
		readers, subscribers := open.Published(s.cfg.topic, open.since)
		m.offers = epoch.AddOffer(m.offers, epoch.Offer{Mark: subscribers, Last: open.Last})
		if !readers.Torn {
			readable = append(readable, readers)
		}
	}
	return readable
}

func (s *NettyServer) demandEpochs(byReader bool) {
	if s.cfg.epochs != nil && s.cfg.subtask == 0 {
		s.cfg.epochs.Send(epoch.Message{Demand: true, ByReader: byReader})
	}
}

func (h *NettyServerHandler) inEpochs() bool { return h.hello.Epochs && h.server.cfg.epochs != nil }

// delivery returns the guarantee by which records are sent. An epoch is read only when it is final.
func (h *NettyServerHandler) delivery() Delivery {
	if h.inEpochs() {
		return ExactlyOnceCommitted
	}
	return h.hello.Delivery
}

const (
	// maxEpochLag is how many bytes of earlier epochs may wait for a subscriber. Each checkpoint stores them again.
	maxEpochLag = 16 << 20
	// restingAfter is the time without reading after which a subscriber is taken to wait for its other inputs.
	restingAfter = 5 * time.Second
)

// lags reports whether the sink should wait for the subscriber. One that rests between epochs may need the sink to go
// on, and one that reads the latest epoch does so while the next is written. The server's lock is held.
func (h *NettyServerHandler) lags() bool {
	j, offers := h.server.journals[0], h.server.marks.offers
	sent := j.offset(h.cursors[0].next)
	if !h.inEpochs() {
		return j.total-sent > maxLag && h.hello.Delivery != ExactlyOnceCommitted
	}
	return len(offers) > 1 && j.offset(j.find(offers[len(offers)-2].Last))-sent > maxEpochLag &&
		time.Since(h.advancedAt) < restingAfter
}

// currentPressure needs the server's lock.
func (h *NettyServerHandler) currentPressure() epoch.Pressure {
	s := h.server
	var unacknowledged int64
	for _, j := range s.journals {
		unacknowledged += j.total - j.offset(j.find(h.sub.consumed(j)))
	}
	pressure := epoch.Relaxed
	if unacknowledged >= s.ackThreshold() && s.pressure.full || s.journals[0].ended {
		pressure = epoch.Full
	} else if unacknowledged >= min(s.ackThreshold(), maxEpochLag) {
		pressure = epoch.Filling
	}
	return pressure
}

// gatherMarks adds an announcement if there is news. h.writing and the server's lock are held.
func (h *NettyServerHandler) gatherMarks() {
	all, pressure := h.server.marks.offers, h.currentPressure()
	var offers []epoch.Offer
	if i := slices.IndexFunc(all, func(o epoch.Offer) bool { return o.Checkpoint > h.offered.Checkpoint }); i >= 0 {
		offers = slices.Clone(all[i:])
		h.offered = offers[len(offers)-1]
	}
	if offers != nil || pressure != h.pressure {
		h.pressure = pressure
		h.stir(time.Now())
		h.out = append(h.out, outgoing{announcement: &epoch.Announcement{Offers: offers, Pressure: pressure}})
	}
}

// readInEpochs lets the JobMaster decide how far the source reads. No client runs yet.
func (s *NettySource[T]) readInEpochs(d epochDecoder) {
	in := s.in
	in.port = epoch.PortOf(function.Services(s.ctx))
	if in.port == nil {
		return
	}
	in.hello.Epochs, in.onBarrier = true, nil
	in.maySettle = function.FillingOf(s.ctx) == nil // A refill must reach every position of the job that it follows.
	in.gate = subscription.NewGate(subscription.GateConfig{
		Parallelism: s.ctx.Parallelism(), Prefetch: window / 2, Materialized: d.ReadsMaterialized(),
	}, in.receiver)
	in.port.Report(func() (part epoch.Part) {
		in.withGate(func(g *subscription.Gate) { part = g.Barrier() })
		return part
	})
	// In the task, a goal cannot overtake the trigger of the checkpoint at the goal before.
	in.port.Listen(func(m *epoch.Message) { s.ctx.Run(func() { s.obey(m) }) })
}

func (s *NettySource[T]) obey(m *epoch.Message) {
	var err error
	if m.Goal != 0 {
		s.in.withGate(func(g *subscription.Gate) { err = g.Advance(m.Goal) })
	}
	if err != nil {
		s.in.fail(fmt.Errorf("read topic %q: %w", s.topic, err))
	}
	by := uint64(demandOfTable)
	if m.ByReader {
		by = demandOfReader
	}
	for _, c := range s.reader.Conns() {
		if m.Demand && c.Epochs {
			handlerOf(c).wantEpochs.Or(by)
			handlerOf(c).signal()
		}
	}
}

// withGate does nothing unless the source reads in epochs.
func (in *inbox) withGate(use func(*subscription.Gate)) {
	if in.gate != nil {
		in.lock()
		defer in.unlock()
		use(in.gate)
	}
}

func (in *inbox) announced(from *subscription.Conn, payload []byte) error {
	var a epoch.Announcement
	if err := json.Unmarshal(payload, &a); err != nil {
		return fmt.Errorf("read the publisher's epochs: %w", err)
	}
	if a.Answers != 0 {
		handlerOf(from).answer.Store(&a)
		in.wakeTask()
		return nil
	}
	in.withGate(func(g *subscription.Gate) { g.Announced(from, &a) })
	return nil
}
