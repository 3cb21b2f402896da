package subscription

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Receiver tracks what has arrived from the publisher. Call TakeEffects after each event.
type Receiver struct {
	Streams   map[topicwire.StreamID]*Received
	JoinedEra int64  // the publisher's era when the subscriber first connected
	EndFinal  bool   // the end of input is in a final checkpoint, so nothing more is read
	Missing   uint64 // number of records skipped because they were no longer retained

	cfg     Config
	queue   []Item
	epoch   int64 // latest publisher checkpoint seen in a frame
	losses  []Loss
	effects Effects

	reconnected bool // since the last snapshot

	gate         *Gate // nil unless it reads in epochs
	restoredGoal *goal

	open    checkpoints // the subscriber's checkpoints that are not yet known to be final
	settled int64       // latest checkpoint that was settled
	final   int64       // latest checkpoint that is known to be final

	beganFinal bool             // the restored positions are final upstream, so no publisher has to confirm them
	stops      []topicwire.Stop // see PublisherStopped
}

// Received tracks how far a stream has been received. A new connection resumes from there.
type Received struct {
	Shares      []topicwire.Share
	Generation  int64                  // latest connected publisher attempt; frames of older ones are dropped
	Generations []topicwire.Generation // nil until the first connection
	Final       uint64                 // the final line
	truncated   bool                   // the loss of the stream's last records has been recorded
}

// Effects are what the caller must do after events.
type Effects struct {
	Settle  int64 // if positive, tell the JobMaster that this checkpoint's positions are final upstream
	Barrier bool  // the publisher has started a checkpoint
	Review  bool  // a change is queued, which the task must apply even if it is backpressured
}

// Loss is a range of a stream that the publisher no longer has.
type Loss struct {
	Stream topicwire.StreamID
	// Entries is 0 if unknown. It includes watermarks and the records of other subtasks, so it is an upper bound.
	Entries   uint64
	Last      uint64 // number of the last lost entry
	Restarted bool   // the publisher restarted without its state, so exact positions mean nothing to it
}

// TakeEffects returns the effects since the last call.
func (r *Receiver) TakeEffects() Effects {
	effects := r.effects
	r.effects = Effects{}
	return effects
}

// TakeLosses returns the losses that were skipped since the last call.
func (r *Receiver) TakeLosses() []Loss {
	losses := r.losses
	r.losses = nil
	return losses
}

// Queued returns the number of items that Take would return.
func (r *Receiver) Queued() int { return len(r.queue) }

// Take returns the queued items, and reuses empty for the next ones.
func (r *Receiver) Take(empty []Item) []Item {
	if len(r.queue) == 0 {
		return empty
	}
	items := r.queue
	r.queue = empty
	return items
}

func (r *Receiver) put(i Item) {
	r.queue = append(r.queue, i)
	r.effects.Review = r.effects.Review || i.IsChange()
}

// Positions returns where a new connection resumes.
func (r *Receiver) Positions() (all []topicwire.Shares) {
	for _, id := range slices.SortedFunc(maps.Keys(r.Streams), topicwire.StreamID.Compare) {
		all = append(all, topicwire.Shares{ID: id, Shares: slices.Clone(r.Streams[id].Shares)})
	}
	return all
}

// Connected registers a new connection, and discards the queued frames that the publisher has rolled back.
func (r *Receiver) Connected(c *Conn) {
	if !r.EndFinal {
		if len(r.Streams) == 0 {
			r.JoinedEra = c.stream().Era
		}
		for gate := range c.Streams {
			r.resumeStream(c.Generation, &c.Streams[gate])
		}
		r.settle()
	}
	r.reconnected = true
	r.put(Item{Kind: Connected, From: c})
}

func (r *Receiver) resumeStream(generation int64, s *topicwire.StreamWelcome) {
	got := r.Streams[s.ID]
	if got == nil {
		if s.Over() {
			return // The stream ended before this source subscribed.
		}
		got = &Received{}
		r.Streams[s.ID] = got
	}
	if got.Generation > generation {
		return // Another subtask of a newer attempt serves the stream.
	}
	if !topicwire.AllValid(s.Generations, got.Shares) {
		r.queue = slices.DeleteFunc(r.queue, func(i Item) bool { return i.invalidatedBy(s) })
	}
	// An earlier attempt's final line still applies, unless the publisher was restored from an older savepoint.
	earlier := topicwire.Share{Generation: got.Generation, Number: got.Final}
	got.Final = max(s.Final, topicwire.ValidUpTo(s.Generations, &earlier))
	if generation > got.Generation {
		r.epoch = 0 // A new publisher job may have lower checkpoint IDs.
	}
	got.Shares, got.Generation, got.Generations = slices.Clone(s.Shares), generation, s.Generations
	if gap := s.Missing; gap != nil {
		entries := gap.Last - gap.First + 1
		r.Missing += entries
		r.losses = append(r.losses, Loss{Stream: s.ID, Entries: entries, Last: gap.Last})
	}
}

// Marker queues a latency marker.
func (r *Receiver) Marker(m *operator.LatencyMarker) { r.put(Item{Kind: Latency, Marker: m}) }

// Frame queues a frame and advances the received position. It returns an error if the frame breaks the protocol.
func (r *Receiver) Frame(from *Conn, h frame.Header, payload []byte) error {
	streams := from.Streams
	if int(h.Gate) >= len(streams) || h.Kind == frame.Data && int(h.Channel) >= len(streams[h.Gate].Shares) {
		return fmt.Errorf("%s frame of stream %d, share %d, which were not agreed on", h.Kind, h.Gate, h.Channel)
	}
	got := r.Streams[streams[h.Gate].ID]
	if r.EndFinal || got == nil || got.Generation > from.Generation {
		return nil // The frame repeats the end of input, or is from a superseded attempt of the publisher.
	}
	last := h.Seq
	if h.Kind == frame.Data {
		last += uint64(h.Records) - 1
	}
	for i := range got.Shares {
		if share := &got.Shares[i]; (h.Kind != frame.Data || i == int(h.Channel)) && share.Number < last {
			share.Number, share.Generation = last, from.Generation
		}
	}
	if epoch := int64(h.Epoch); epoch > r.epoch {
		r.effects.Barrier = r.effects.Barrier || r.epoch > 0 // The first checkpoint seen may have started long ago.
		r.epoch = epoch
	}
	if h.Kind == frame.Line && h.Arg > got.Final {
		got.Final = h.Arg
		r.settle()
	}
	r.put(Item{Kind: Frame, Head: h, Payload: payload, From: from})
	return nil
}

// End is the position at which a stream ended. First is its first generation.
type End struct {
	First      int64
	Generation int64
	Number     uint64
}

// SubtasksEnded records which publisher subtasks have finished, and at which position. A source that subscribed later
// misses nothing. A source that read only part of such a stream was dropped, and has lost the rest. That loss is
// returned if the subscriber must fail for it.
func (r *Receiver) SubtasksEnded(all map[topicwire.StreamID]End) *Loss {
	ended := make(map[topicwire.StreamID]bool, len(all))
	for _, id := range slices.SortedFunc(maps.Keys(all), topicwire.StreamID.Compare) {
		ended[id] = true
		got := r.Streams[id]
		if got == nil || r.EndFinal {
			continue
		}
		switch loss := r.lossAtEnd(id, all[id]); {
		case loss == nil:
		case r.cfg.FailOnMissing:
			return loss
		case !got.truncated:
			got.truncated, r.losses = true, append(r.losses, *loss)
		}
		got.Generations = []topicwire.Generation{}
		for _, share := range got.Shares {
			got.Final = max(got.Final, share.Number)
		}
	}
	r.settle()
	r.put(Item{Kind: SubtasksEnded, ended: ended})
	return nil
}

// lossAtEnd returns what the subscriber lacks of a stream that has ended, or nil.
func (r *Receiver) lossAtEnd(id topicwire.StreamID, end End) *Loss {
	guarantee, shares := r.cfg.Guarantee, r.Streams[id].Shares
	ofEarlierRun := func(s topicwire.Share) bool { return s.Generation < end.First }
	lacks := func(s topicwire.Share) bool {
		whole := s.Generation == end.Generation && s.Number+1 >= end.Number // At most the End frame is missing.
		return !whole && (guarantee != AtLeastOnce || !ofEarlierRun(s))
	}
	if !guarantee.retains() || !slices.ContainsFunc(shares, lacks) {
		return nil
	}
	restarted := guarantee.exact() && slices.ContainsFunc(shares, ofEarlierRun)
	return &Loss{Stream: id, Last: end.Number, Restarted: restarted}
}

// invalidateAll is the generation list of a stream that the publisher does not know. It invalidates every record.
var invalidateAll = []topicwire.Generation{{ID: math.MaxInt64}}

// streamRemoved records that no publisher subtask serves a stream any more. If over is true, the stream was read to its
// end. Otherwise the publisher has rolled back to before the stream existed.
func (r *Receiver) streamRemoved(id topicwire.StreamID, over bool) {
	switch got := r.Streams[id]; {
	case got == nil:
	case over:
		got.Generations, got.Final = []topicwire.Generation{}, math.MaxUint64
		r.settle()
	default:
		got.Generations = invalidateAll
	}
}
