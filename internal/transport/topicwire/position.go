package topicwire

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/flink-go/flink-go/core"
)

// StreamID identifies the output of one sink subtask. Era is the checkpoint at which the sink last changed its
// parallelism or record type.
type StreamID struct {
	Era     int64 `json:"era,omitempty"`
	Subtask int   `json:"subtask"`
}

func (id StreamID) String() string { return fmt.Sprintf("%d-%d", id.Era, id.Subtask) }

// Compare orders streams by era, and then by subtask.
func (id StreamID) Compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Era, other.Era), cmp.Compare(id.Subtask, other.Subtask))
}

// Generation is one attempt of a stream. It invalidates the records after Begins that earlier generations sent.
type Generation struct {
	ID     int64  `json:"id"`
	Begins uint64 `json:"begins"` // number of the last record before this generation
}

// Share is a read position for a range of a stream's groups. All their records up to Number have been read, and the
// last of them came from Generation.
type Share struct {
	From       int    `json:"from"` // first group
	To         int    `json:"to"`   // last group + 1
	Generation int64  `json:"generation,omitempty"`
	Number     uint64 `json:"number"`
}

// Shares holds the positions in one stream.
type Shares struct {
	ID     StreamID `json:"id"`
	Shares []Share  `json:"shares"`
}

// ValidUpTo returns the number up to which a position is still valid. That is at.Number if nothing was rolled back.
func ValidUpTo(generations []Generation, at *Share) uint64 {
	n := at.Number
	for _, g := range generations {
		if g.ID > at.Generation {
			n = min(n, g.Begins)
		}
	}
	return n
}

// AllValid reports whether none of the positions includes records that were rolled back.
func AllValid(generations []Generation, all []Share) bool {
	return !slices.ContainsFunc(all, func(s Share) bool { return ValidUpTo(generations, &s) < s.Number })
}

// MinNumber returns the number up to which all shares have been read.
func MinNumber(all []Share) uint64 {
	if len(all) == 0 {
		return 0
	}
	return slices.MinFunc(all, func(a, b Share) int { return cmp.Compare(a.Number, b.Number) }).Number
}

// Beyond reports whether any share is past number n.
func Beyond(all []Share, n uint64) bool {
	return slices.ContainsFunc(all, func(s Share) bool { return s.Number > n })
}

// Cut restricts shares to the groups in r, sorts them, and joins neighbors that have the same position.
func Cut(all []Share, r core.KeyGroupRange) []Share {
	var out []Share
	for _, s := range all {
		s.From, s.To = max(s.From, r.From), min(s.To, r.To)
		if s.From < s.To {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Share) int { return cmp.Compare(a.From, b.From) })
	return join(out)
}

// Without returns the parts of all whose groups are not covered by others.
func Without(all, others []Share) []Share {
	for _, o := range others {
		all = append(Cut(all, core.KeyGroupRange{To: o.From}), Cut(all, core.KeyGroupRange{From: o.To, To: math.MaxInt})...)
	}
	return all
}

// join merges adjacent shares that have the same position.
func join(all []Share) []Share {
	out := all[:0]
	for _, s := range all {
		if n := len(out); n > 0 && out[n-1].To == s.From && out[n-1].Number == s.Number && out[n-1].Generation == s.Generation {
			out[n-1].To = s.To
			continue
		}
		out = append(out, s)
	}
	return out
}

// Advance moves the groups that to covers forward to its position. No position moves backward.
func Advance(all []Share, to Share) []Share {
	var out []Share
	add := func(s Share, from, to int) {
		if s.From, s.To = max(s.From, from), min(s.To, to); s.From < s.To {
			out = append(out, s)
		}
	}
	for _, s := range all {
		add(s, 0, to.From)
		if moved := s; to.Number >= s.Number {
			moved.Number, moved.Generation = to.Number, to.Generation
			add(moved, to.From, to.To)
		} else {
			add(s, to.From, to.To)
		}
		add(s, to.To, s.To)
	}
	return join(out)
}

// Stop is where a stream stood when its publisher was stopped.
type Stop struct {
	ID          StreamID     `json:"id"`
	Generations []Generation `json:"generations"` // the latest ones
	Final       uint64       `json:"final"`
}

// Covers reports whether positions in the stream were final at the stop. It cannot tell for other generations.
func (s *Stop) Covers(at Shares) bool {
	isOutside := func(share Share) bool {
		return share.Generation < s.Generations[0].ID || share.Generation > s.Generations[len(s.Generations)-1].ID
	}
	return at.ID == s.ID && len(s.Generations) > 0 && !slices.ContainsFunc(at.Shares, isOutside) &&
		AllValid(s.Generations, at.Shares) && !Beyond(at.Shares, s.Final)
}
