package subscription

import (
	"maps"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// publisher is what the Reader knows of the publisher's subtasks.
type publisher struct {
	conns       []*Conn                     // at most one per subtask; some may have closed
	ended       map[topicwire.StreamID]bool // streams whose subtasks have finished
	known       knowledge
	parallelism int // 0 until known
	groups      int // 0 until known
	table       bool
}

// knowledge says how many of the publisher's streams the Reader has seen.
type knowledge uint8

const (
	partly knowledge = iota // some subtask has neither connected nor finished
	// unverified is like partly, for an exact subscriber after a restore or a change of the publishing job. It reads
	// nothing, because a subtask that is not connected may yet reveal that the publisher has lost its state.
	unverified
	completely
)

// Conns returns the latest connection to each publisher subtask.
func (r *Reader) Conns() []*Conn { return r.publisher.conns }

// HasAllConns reports whether each subtask of the publisher has one of Conns, or has ended.
func (r *Reader) HasAllConns() (all bool) {
	if conns := r.Conns(); len(conns) > 0 {
		_, all = r.publisher.served(conns[len(conns)-1])
	}
	return all
}

// served returns the publisher's current streams. all is false while an unconnected subtask may serve further ones.
func (p *publisher) served(latest *Conn) (ids map[topicwire.StreamID]bool, all bool) {
	era, subtasks := latest.stream().Era, 0
	ids = map[topicwire.StreamID]bool{}
	for id := range p.ended {
		if id.Era == era {
			subtasks++
			ids[id] = true
		}
	}
	for _, c := range p.conns {
		if c.Parallelism != latest.Parallelism || c.stream().Era != era || p.ended[c.stream()] {
			continue // The connection predates a rescale, or its subtask has ended.
		}
		subtasks++
		for i := range c.Streams {
			ids[c.Streams[i].ID] = true
		}
	}
	return ids, subtasks >= latest.Parallelism
}

// Verdict is what a change means for the records that the subscriber has read.
type Verdict uint8

// The verdicts.
const (
	Continue Verdict = iota
	// RollBack means that the job must go back to Outcome.Checkpoint, or to its beginning if that is 0.
	RollBack
	// NoValidCheckpoint means that the job would have to go back to before the snapshot that it was started from.
	NoValidCheckpoint
	// FinalRecordsLost means that the publisher has restarted without records that the job has committed. The Reader
	// can continue with the new records, unless Config.FailOnMissing is set.
	FinalRecordsLost
	// TableChangesLost means that an at-most-once subscriber's copy of a table is no longer right.
	TableChangesLost
)

// Outcome is the result of Apply.
type Outcome struct {
	Verdict    Verdict
	Checkpoint int64
	Repeats    bool // the Reader continues, although the publisher has gone back behind records that it has read
}

// findings describes how a publisher's rollback affects the records that the source has read.
type findings struct {
	invalid   bool
	restarted []topicwire.StreamID // streams in which even a final position is invalid
}

// Apply checks the read positions against a new connection or the end of publisher subtasks.
func (r *Reader) Apply(receiver *Receiver, change *Item) Outcome {
	defer r.queue.requeue()
	var found findings
	latest := change.From
	if change.Kind == Connected {
		r.connected(latest, &found)
	} else {
		latest = r.publisher.dropEnded(change.ended)
	}
	if latest == nil {
		return Outcome{}
	}
	changesLost := change.Kind == Connected && r.lostTableChanges(latest, found.invalid)
	r.removeUnserved(receiver, latest, &found)
	switch {
	case changesLost:
		return Outcome{Verdict: TableChangesLost}
	case !found.invalid:
		return Outcome{}
	case receiver.EndFinal: // A publisher that is rescaled after its end only repeats the end of input.
		return Outcome{}
	case !r.cfg.Guarantee.exact():
		return Outcome{Repeats: true}
	case len(found.restarted) > 0:
		r.forgetFinal(found.restarted)
		return Outcome{Verdict: FinalRecordsLost}
	}
	to := receiver.rollbackTarget()
	switch {
	case r.final != nil:
		to = max(to, r.final.ID)
	case to == 0: // Going back to the beginning would wrongly assume that nothing was ever committed.
		return Outcome{Verdict: NoValidCheckpoint}
	}
	return Outcome{Verdict: RollBack, Checkpoint: to}
}

func (r *Reader) connected(c *Conn, found *findings) {
	p := &r.publisher
	p.parallelism, p.groups, p.table = c.Parallelism, c.Groups, c.Table
	p.conns = slices.DeleteFunc(p.conns, func(old *Conn) bool {
		if old.Job != c.Job && r.cfg.Guarantee.exact() {
			p.known = unverified
		}
		return old.Job != c.Job || old.stream().Subtask == c.stream().Subtask
	})
	p.conns = append(p.conns, c)
	for gate := range c.Streams {
		served := &c.Streams[gate]
		s := r.streams[served.ID]
		if s == nil {
			if served.Over() {
				continue // The stream ended before this source subscribed.
			}
			s = &stream{ID: served.ID, Mark: operator.NoTimestamp}
			r.streams[served.ID] = s
		}
		r.compare(found, s, served.Generations)
		s.Sealed, s.Last, s.epoch, s.since = served.Sealed, served.Last, 0, 0
		r.ended = r.ended && s.over()
		kept := slices.DeleteFunc(r.queue.deferred, func(i Item) bool { return i.invalidatedBy(served) })
		// The connection continues after frames that may still be deferred, so its start position is deferred too.
		r.queue.deferred = append(kept, Item{Kind: start, From: c, Head: frame.Header{Gate: uint32(gate)}})
	}
}

// dropEnded drops the connections to finished subtasks, and returns one of the latest era among the others, or nil.
func (p *publisher) dropEnded(ended map[topicwire.StreamID]bool) (latest *Conn) {
	p.ended = ended
	p.conns = slices.DeleteFunc(p.conns, func(c *Conn) bool { return ended[c.stream()] })
	for _, c := range p.conns {
		if latest == nil || latest.stream().Era < c.stream().Era {
			latest = c
		}
	}
	return latest
}

// compare checks the read position of a stream against its generations.
func (r *Reader) compare(found *findings, s *stream, with []topicwire.Generation) {
	invalid := !s.Unread && !topicwire.AllValid(with, s.Shares)
	found.invalid = found.invalid || invalid
	finalInvalid := slices.ContainsFunc(r.restoredFinal, func(at topicwire.Shares) bool {
		return at.ID == s.ID && !topicwire.AllValid(with, at.Shares)
	})
	if r.cfg.Guarantee == ExactlyOnce && finalInvalid || r.cfg.Guarantee == Committed && invalid {
		found.restarted = append(found.restarted, s.ID)
	}
}

// removeUnserved removes the streams that the publisher no longer has, once all of its streams are known.
func (r *Reader) removeUnserved(receiver *Receiver, latest *Conn, found *findings) {
	served, all := r.publisher.served(latest)
	r.openEra = 0
	if !all {
		if r.publisher.known != unverified {
			r.publisher.known = partly
		}
		return
	}
	r.publisher.known = completely
	maps.DeleteFunc(r.streams, func(id topicwire.StreamID, s *stream) bool {
		if served[id] {
			return false
		}
		over := r.over(s) && id.Era < latest.stream().Era
		if !over { // The publisher has rolled back to before a rescale.
			r.compare(found, s, invalidateAll)
		}
		receiver.streamRemoved(id, over)
		return true
	})
}

// forgetFinal discards the final positions of streams that the publisher has restarted without state.
func (r *Reader) forgetFinal(restarted []topicwire.StreamID) {
	others := func(all []topicwire.Shares) []topicwire.Shares {
		isRestarted := func(at topicwire.Shares) bool { return slices.Contains(restarted, at.ID) }
		return slices.DeleteFunc(slices.Clone(all), isRestarted)
	}
	r.restoredFinal = others(r.restoredFinal)
	if r.final != nil {
		r.final = &Checkpoint{ID: r.final.ID, Streams: others(r.final.Streams)}
	}
}
