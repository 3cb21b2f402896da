package netty

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// eventTime is the latest watermark and idleness of a stream. Each is sent only once, so a subscriber that starts
// after its frame is told when it connects.
type eventTime struct {
	Watermark   int64  `json:"watermark,omitempty"`
	WatermarkAt uint64 `json:"watermarkAt,omitempty"` // the number of its frame; 0 if there was none
	IdleAt      uint64 `json:"idleAt,omitempty"`      // the number of the Idle frame; 0 unless the stream is idle
}

// note follows a numbered frame.
func (t *eventTime) note(h *frame.Header) {
	switch {
	case h.Flags&topicwire.InSnapshot != 0: // A table's snapshot has marks of its own, and does not end idleness.
	case h.Kind == frame.Watermark:
		*t = eventTime{Watermark: int64(h.Arg), WatermarkAt: h.Seq}
	case h.Kind == frame.Idle:
		t.IdleAt = h.Seq
	case h.Kind == frame.Data:
		t.IdleAt = 0
	}
}

// tell adds to a welcome what the client will not read. One that never rolls back gets only a final watermark.
func (t *eventTime) tell(w *topicwire.StreamWelcome, delivery Delivery) {
	start := topicwire.MinNumber(w.Shares)
	w.Idle = t.IdleAt > 0 && t.IdleAt <= start
	if delivery == ExactlyOnceCommitted {
		start = min(start, w.Final)
	}
	if t.WatermarkAt > 0 && t.WatermarkAt <= start {
		w.Watermark = new(t.Watermark)
	}
}

// idleAt reports whether all of some streams are idle, and returns the watermark that they have all reached.
func idleAt(streams []eventTime) (watermark int64, idle bool) {
	watermark = operator.MaxWatermark
	for _, t := range streams {
		if t.IdleAt == 0 {
			return 0, false
		}
		if t.WatermarkAt == 0 {
			t.Watermark = operator.NoTimestamp
		}
		watermark = min(watermark, t.Watermark)
	}
	return watermark, len(streams) > 0
}

// stayIdle begins a stream as idle if those that it succeeds were. The sink's input would say so only after a timeout.
func (s *NettySink[T]) stayIdle(sealed []eventTime) {
	watermark, idle := idleAt(sealed)
	if !idle {
		return
	}
	s.mark, s.marked = watermark, watermark != operator.NoTimestamp
	s.seal()
	s.control(frame.Idle, 0, s.ctx.Now().UnixMilli())
	s.server.push()
}
