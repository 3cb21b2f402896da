package subscription

import (
	"math"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Reader tracks what the task has emitted.
type Reader struct {
	cfg       Config
	streams   map[topicwire.StreamID]*stream
	publisher publisher
	queue     queue
	openEra   int64 // all streams before this era have ended
	loading   loading

	final         *Checkpoint        // latest checkpoint known to be final; nil if unknown
	restoredFinal []topicwire.Shares // restored final positions, which no failover of the publisher can invalidate

	stored state // of the last Snapshot

	watermark int64 // the last one emitted
	idle      bool
	woken     bool // records were emitted since EmitIdle, which have made the source active again
	ended     bool // all streams have ended
}

// stream is the task's read state in one stream.
type stream struct {
	ID     topicwire.StreamID `json:"id"`
	Shares []topicwire.Share  `json:"shares"`
	Sealed bool               `json:"sealed,omitempty"` // nothing follows Last
	Last   uint64             `json:"last,omitempty"`
	Ended  bool               `json:"ended,omitempty"` // the publisher's input has ended
	Mark   int64              `json:"mark"`
	Idle   bool               `json:"idle,omitempty"`
	// Unread says that the position is where the subscriber joined, beyond the final line. A failure of the publisher
	// may invalidate it although a Committed subscriber has read nothing that was not final.
	Unread bool `json:"unread,omitempty"`
	snapshotState

	// Publisher checkpoints seen on the current connection; 0 if unknown.
	epoch int64 // latest checkpoint before the most recently read frame
	since int64 // a checkpoint that precedes the last read frame of every share
}

// over reports whether the stream has been read to its end.
func (s *stream) over() bool { return s.Ended || s.Sealed && topicwire.MinNumber(s.Shares) >= s.Last }

// over reports whether a stream has been read to its end or its publisher subtask has finished.
func (r *Reader) over(s *stream) bool { return r.publisher.ended[s.ID] || s.over() }

// Ended reports whether all streams have ended.
func (r *Reader) Ended() bool { return r.ended }

// Action is what the task does for an item.
type Action uint8

// The actions.
const (
	Nothing        Action = iota
	Deferred              // Next will return the item again, so its credit is not due yet
	EmitRecords           // emit the frame's records
	EmitWatermark         // emit Step.Watermark
	EmitIdle              // mark the source as idle
	SnapshotMissed        // fail: a table ended before its snapshot was read
)

// Step is the result of reading an item.
type Step struct {
	Action    Action
	Watermark int64
	// Position is just before the frame's records. The task adds one to its Number for each record that it decodes, so
	// that it can take a checkpoint within the frame.
	Position *topicwire.Share
	// Repeated is how many of the first records were already emitted before a reconnect.
	Repeated uint64
}

// Read advances the positions past an item from Next.
func (r *Reader) Read(i *Item) Step {
	switch i.Kind {
	case Frame, start:
	case SubtasksEnded, recheck:
		return r.eventTime()
	default:
		return Step{}
	}
	served := &i.From.Streams[i.Head.Gate]
	s := r.streams[served.ID]
	switch {
	case s == nil: // The stream has been removed.
		return Step{}
	case r.mustDefer(s.ID.Era):
		r.queue.postpone(i, s.ID.Era)
		return Step{Action: Deferred}
	case i.Kind == start:
		r.startAt(s, served)
		if s.catchUp(served) {
			return r.eventTime()
		}
		return Step{}
	}
	s.Unread = s.Unread && i.Head.Kind == frame.Line && topicwire.Beyond(s.Shares, i.Head.Arg)
	if i.Head.Kind == frame.Data {
		return r.readRecords(s, i)
	}
	return r.readControl(s, i)
}

// startAt moves a stream's position to where a new connection begins to send.
func (r *Reader) startAt(s *stream, served *topicwire.StreamWelcome) {
	if topicwire.MinNumber(served.Shares) < topicwire.MinNumber(s.Shares) {
		s.Ended, r.ended = false, false // Records will be resent, including the end of input.
	}
	joins := s.Unread || len(s.Shares) == 0 || served.Missing != nil
	s.Shares, r.openEra = slices.Clone(served.Shares), 0
	s.Unread = r.cfg.Guarantee == Committed && joins && topicwire.Beyond(s.Shares, served.Final)
}

// catchUp takes the watermark and idleness that precede a new connection, and reports whether they are news.
func (s *stream) catchUp(served *topicwire.StreamWelcome) bool {
	mark, idle := s.Mark, s.Idle
	if served.Watermark != nil {
		s.Mark = max(s.Mark, *served.Watermark)
	}
	s.Idle = s.Idle || served.Idle
	return s.Mark != mark || s.Idle != idle
}

func (r *Reader) readRecords(s *stream, i *Item) Step {
	share := &s.Shares[i.Head.Channel]
	before := i.Head.Seq - 1
	last := before + uint64(i.Head.Records)
	if last <= share.Number {
		return Step{}
	}
	share.Generation = i.From.Generation
	if r.loading.skips(s, i) {
		share.Number = last
		return Step{}
	}
	s.epoch = int64(i.Head.Epoch)
	if len(s.Shares) == 1 {
		s.since = s.epoch
	}
	repeated := max(share.Number, before) - before
	share.Number, r.woken = before, true
	return Step{Action: EmitRecords, Position: share, Repeated: repeated}
}

// readControl handles a frame without records.
func (r *Reader) readControl(s *stream, i *Item) Step {
	h := &i.Head
	switch {
	case h.Kind == frame.Watermark && h.Flags&topicwire.InSnapshot != 0:
		r.snapshotMark(s, h)
	case h.Kind == frame.Watermark:
		// Earlier releases send the last watermark when they are drained, although the publisher may resume.
		if mark := int64(h.Arg); mark != operator.MaxWatermark {
			s.Mark = max(s.Mark, mark)
		}
		s.Idle = false
	case h.Kind == frame.Idle:
		s.Idle, r.idle = true, r.idle && !r.woken
	case h.Kind == frame.End:
		s.Ended = true
	}
	s.pass(h, i.From.Generation)
	if h.Kind == frame.End && i.From.Table && !r.loading.Done && !s.Complete {
		return Step{Action: SnapshotMissed}
	}
	return r.eventTime()
}

// pass advances all shares of the stream to a frame that has no records.
func (s *stream) pass(h *frame.Header, generation int64) {
	all := true
	for i := range s.Shares {
		if share := &s.Shares[i]; share.Number <= h.Seq {
			share.Number, share.Generation, s.epoch = h.Seq, generation, int64(h.Epoch)
		} else {
			all = false
		}
	}
	if all {
		s.since = s.epoch
	}
}

// mustDefer reports whether frames of an era must wait for the streams of earlier eras to end. This keeps the records
// of each key in order across a rescale.
func (r *Reader) mustDefer(era int64) bool {
	switch known := r.publisher.known; {
	case known == unverified:
		return true
	case era <= r.openEra:
		return false
	case known == partly:
		return true // A subtask that is not connected may have older streams.
	}
	for id, s := range r.streams {
		if id.Era < era && !r.over(s) {
			return true
		}
	}
	r.openEra = era
	return false
}

// eventTime combines the watermarks and idleness of all streams, and returns any change to emit.
func (r *Reader) eventTime() Step {
	if !r.hasAllStreams() {
		return Step{} // The watermarks of some streams are still unknown.
	}
	mark, idle, ended := int64(math.MaxInt64), true, true
	reached := mark // by the idle streams too
	for _, s := range r.streams {
		if !r.over(s) {
			reached = min(reached, s.Mark)
		}
		if !s.Idle && !r.over(s) {
			mark, idle = min(mark, s.Mark), false
		}
		ended = ended && r.over(s)
	}
	switch {
	case ended:
		r.ended = true
	case r.publisher.table && !r.loading.Done: // Hold back the watermark, so that the snapshot's rows are not late.
	case idle && reached > r.watermark: // The source has joined after that watermark, or has held it back.
		r.watermark, r.idle = reached, false
		r.Queue([]Item{{Kind: recheck}})
		return Step{Action: EmitWatermark, Watermark: reached}
	case idle && !r.idle:
		r.idle, r.woken = true, false
		return Step{Action: EmitIdle}
	case !idle && (mark > r.watermark || r.idle && mark > operator.NoTimestamp):
		r.watermark, r.idle = max(mark, r.watermark), false
		return Step{Action: EmitWatermark, Watermark: r.watermark}
	}
	return Step{}
}

// hasAllStreams reports whether the stream of every publisher subtask is known or has ended.
func (r *Reader) hasAllStreams() bool {
	era, n := r.latestEra(), 0
	for id := range r.streams {
		if id.Era == era {
			n++
		}
	}
	for id := range r.publisher.ended {
		if id.Era == era && r.streams[id] == nil {
			n++
		}
	}
	return r.publisher.parallelism > 0 && n >= r.publisher.parallelism
}

func (r *Reader) latestEra() (era int64) {
	for id := range r.streams {
		era = max(era, id.Era)
	}
	return era
}
