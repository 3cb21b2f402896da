package subscription

import (
	"cmp"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Checkpoint is a checkpoint of the subscriber with its positions.
type Checkpoint struct {
	ID      int64              `json:"checkpoint"`
	Streams []topicwire.Shares `json:"streams"`
	Ended   bool               `json:"ended,omitempty"` // the checkpoint includes the end of input

	from, to int64 // minimum and maximum epoch of the streams; from is 0 if any is unknown
}

// cut restricts the positions to the given groups.
func (c *Checkpoint) cut(own core.KeyGroupRange) {
	for i := range c.Streams {
		c.Streams[i].Shares = topicwire.Cut(c.Streams[i].Shares, own)
	}
}

// checkpoints lists checkpoints, oldest first.
type checkpoints []Checkpoint

// merge adds one subtask's positions in a checkpoint to those of the other subtasks.
func (all checkpoints) merge(c Checkpoint) checkpoints {
	i, found := slices.BinarySearchFunc(all, c, func(a, b Checkpoint) int { return cmp.Compare(a.ID, b.ID) })
	if !found {
		return slices.Insert(all, i, c)
	}
	have := &all[i]
	have.Ended = have.Ended && c.Ended
	for _, st := range c.Streams {
		if k := slices.IndexFunc(have.Streams, func(x topicwire.Shares) bool { return x.ID == st.ID }); k >= 0 {
			have.Streams[k].Shares = append(have.Streams[k].Shares, st.Shares...)
		} else {
			have.Streams = append(have.Streams, st)
		}
	}
	return all
}

// Holding returns what to tell the publishers about a checkpoint that is complete but not yet final, or nil.
func (r *Receiver) Holding(checkpoint int64) *topicwire.Holding {
	for _, c := range r.open {
		if c.ID == checkpoint && c.from != 0 {
			return &topicwire.Holding{Checkpoint: c.ID, From: c.from, To: c.to, Streams: c.Streams}
		}
	}
	return nil
}

// Final records that a checkpoint and all earlier ones are final. It returns the one whose positions to acknowledge, or
// nil.
func (r *Reader) Final(receiver *Receiver, checkpoint int64) (last *Checkpoint) {
	receiver.final = max(receiver.final, checkpoint)
	for len(receiver.open) > 0 && receiver.open[0].ID <= checkpoint {
		last, receiver.open = &receiver.open[0], receiver.open[1:]
	}
	receiver.EndFinal = receiver.EndFinal || last != nil && last.Ended
	if last == nil || !r.cfg.Guarantee.retains() {
		return nil
	}
	r.final = &Checkpoint{ID: last.ID, Streams: last.Streams}
	return last
}

// PublisherStopped records the last final lines of a publisher, which a disconnected subscriber has not received.
func (r *Receiver) PublisherStopped(stops []topicwire.Stop) {
	r.stops = stops
	r.settle()
}

// settle settles the latest checkpoint whose positions are now final upstream.
func (r *Receiver) settle() {
	if r.cfg.Guarantee != ExactlyOnce {
		return
	}
	for _, c := range slices.Backward(r.open) {
		if c.ID <= r.settled {
			return
		}
		if r.EndFinal || r.isValid(&c) && r.isFinal(&c) {
			r.settled, r.effects.Settle = c.ID, c.ID
			return
		}
	}
}

// isValid reports whether none of a checkpoint's records is known to have been rolled back.
func (r *Receiver) isValid(c *Checkpoint) bool {
	return !slices.ContainsFunc(c.Streams, func(at topicwire.Shares) bool {
		got := r.Streams[at.ID]
		return got != nil && !topicwire.AllValid(got.Generations, at.Shares)
	})
}

// isFinal reports whether all of a checkpoint's positions are at or before the publisher's final lines.
func (r *Receiver) isFinal(c *Checkpoint) bool {
	return !slices.ContainsFunc(c.Streams, func(at topicwire.Shares) bool {
		if slices.ContainsFunc(r.stops, func(s topicwire.Stop) bool { return s.Covers(at) }) {
			return false
		}
		got := r.Streams[at.ID]
		if got != nil && got.Generations == nil { // Without a connection, nothing was read since the restore.
			return !r.beganFinal
		}
		return got == nil || topicwire.Beyond(at.Shares, got.Final)
	})
}

// rollbackTarget returns the latest checkpoint with valid positions, or 0. It never returns one older than a final
// checkpoint, or than a settled one, which may already be final without this source knowing.
func (r *Receiver) rollbackTarget() int64 {
	final := max(r.final, r.settled)
	for _, c := range slices.Backward(r.open) {
		if c.ID > final && r.isValid(&c) {
			return c.ID
		}
	}
	return final
}
