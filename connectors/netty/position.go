package netty

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/flink-go/flink-go/core"
)

// streamID names what one subtask of a sink sends. Era is the checkpoint at which the sink had its parallelism changed last.
type streamID struct {
	Era     int64 `json:"era,omitempty"`
	Subtask int   `json:"subtask"`
}

func (id streamID) String() string { return fmt.Sprintf("%d-%d", id.Era, id.Subtask) }

func (id streamID) compare(other streamID) int {
	return cmp.Or(cmp.Compare(id.Era, other.Era), cmp.Compare(id.Subtask, other.Subtask))
}

// generation is one attempt of a stream. Records behind Begins that earlier generations have sent are void.
type generation struct {
	ID     int64  `json:"id"`
	Begins uint64 `json:"begins"` // number of the last record before it
}

// share is a range of groups of a stream with the position in it: all of their records up to Number were read, the last of them from
// Generation.
type share struct {
	From       int    `json:"from"` // first group
	To         int    `json:"to"`   // behind the last
	Generation int64  `json:"generation,omitempty"`
	Number     uint64 `json:"number"`
}

// shares are those of one stream.
type shares struct {
	ID     streamID `json:"id"`
	Shares []share  `json:"shares"`
}

// holdsTo returns how much of a position is not void: its number if all is.
func holdsTo(generations []generation, at *share) uint64 {
	n := at.Number
	for _, g := range generations {
		if g.ID > at.Generation {
			n = min(n, g.Begins)
		}
	}
	return n
}

// hold tells whether all positions in a stream do.
func hold(generations []generation, all []share) bool {
	return !slices.ContainsFunc(all, func(s share) bool { return holdsTo(generations, &s) < s.Number })
}

// least is the number up to which all shares are read.
func least(all []share) uint64 {
	if len(all) == 0 {
		return 0
	}
	return slices.MinFunc(all, func(a, b share) int { return cmp.Compare(a.Number, b.Number) }).Number
}

// beyond reports whether any share is past number n.
func beyond(all []share, n uint64) bool {
	return slices.ContainsFunc(all, func(s share) bool { return s.Number > n })
}

// cut returns the shares of the groups in r, cut to them, neighbors with the same position joined.
func cut(all []share, r core.KeyGroupRange) []share {
	var out []share
	for _, s := range all {
		s.From, s.To = max(s.From, r.From), min(s.To, r.To)
		if s.From < s.To {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b share) int { return cmp.Compare(a.From, b.From) })
	return join(out)
}

// without returns what all has of groups that others do not have.
func without(all, others []share) []share {
	for _, o := range others {
		all = append(cut(all, core.KeyGroupRange{To: o.From}), cut(all, core.KeyGroupRange{From: o.To, To: math.MaxInt})...)
	}
	return all
}

// join makes one share of neighbors with the same position.
func join(all []share) []share {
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

// advance moves the position of the groups of one share forward in all.
func advance(all []share, to share) []share {
	var out []share
	add := func(s share, from, to int) {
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
