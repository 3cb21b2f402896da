package subscription

import (
	"slices"

	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// loading is a subtask's progress in reading the snapshots of a table.
type loading struct {
	// Done is set once the source has a snapshot from every publisher subtask.
	Done bool `json:"done,omitempty"`
	// From is 1 plus the first era in which a snapshot began, or 0. Changes in later eras may affect rows already read.
	From int64 `json:"from,omitempty"`
}

// snapshotState is the snapshot progress in one stream.
type snapshotState struct {
	Began    bool `json:"began,omitempty"`    // a snapshot began for some groups; earlier changes are skipped
	Open     bool `json:"open,omitempty"`     // all groups are inside the same snapshot
	Complete bool `json:"complete,omitempty"` // all groups have read a whole snapshot
}

// Loaded reports whether the Reader has a snapshot from every publisher subtask. Until then each hello requests one.
func (r *Reader) Loaded() bool { return r.loading.Done }

// merge combines the states of restored subtasks. If they differ, the source reads another snapshot, which is harmless
// for upserts.
func (l *loading) merge(other loading, first bool) {
	l.Done = (first || l.Done) && other.Done
	if l.From == 0 || other.From != 0 && other.From < l.From {
		l.From = other.From
	}
}

// skips reports whether a frame's records are from an unneeded snapshot, or precede the source's snapshot.
func (l *loading) skips(s *stream, i *Item) bool {
	if i.Head.Flags&topicwire.InSnapshot != 0 {
		return !s.Open
	}
	untouched := l.From == 0 || s.ID.Era < l.From
	return i.From.Table && !l.Done && !s.Began && untouched
}

// snapshotMark handles a frame that begins or ends a snapshot. It must run before the positions advance past it.
func (r *Reader) snapshotMark(s *stream, h *frame.Header) {
	switch {
	case r.loading.Done || s.Complete:
		s.Open = false
	case h.Arg == topicwire.SnapshotBegins:
		if !slices.ContainsFunc(s.Shares, func(share topicwire.Share) bool { return share.Number >= h.Seq }) {
			s.Began, s.Open = true, true
			r.loading.merge(loading{From: s.ID.Era + 1}, false)
		}
	case s.Open:
		s.Open, s.Complete = false, true
		era, complete := r.latestEra(), 0
		for id, other := range r.streams {
			if id.Era == era && other.Complete {
				complete++
			}
		}
		r.loading.Done = complete >= r.publisher.parallelism
	}
}

// lostTableChanges reports whether an at-most-once source that has begun to read a table has lost some of its changes.
func (r *Reader) lostTableChanges(c *Conn, invalid bool) bool {
	missing := slices.ContainsFunc(c.Streams, func(s topicwire.StreamWelcome) bool { return s.Missing != nil })
	begun := r.loading.Done || r.loading.From != 0
	return c.Table && r.cfg.Guarantee == AtMostOnce && (invalid || missing) && begun
}
