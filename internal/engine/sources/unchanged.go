package sources

import (
	"bytes"
	"slices"
)

// progress is what a checkpoint has of a source besides the positions of its readers, in a form that can be compared.
type progress struct {
	added, open, pending int
	mark, watermark      int64
	round                int64
	discovered, noMore   bool
	enumerator           string
}

func (n *Source) progress() progress {
	d := &n.discovery
	p := progress{
		added: n.added, open: len(n.open), pending: len(n.pending), mark: n.marks.sent, round: d.acknowledged,
		discovered: d.complete, noMore: n.assignment.noMore, enumerator: string(d.state),
	}
	if n.own != nil {
		p.watermark = n.own.sent
	}
	return p
}

// watchChanges precedes a snapshot. A poll that emits nothing is no change, unless it moves a position.
func (n *Source) watchChanges() {
	stored := n.progress()
	n.cfg.Op.Services.Watch(func() bool {
		return n.gate.closed || n.postponed || n.filling != nil ||
			n.progress() != stored || slices.ContainsFunc(n.open, n.hasMoved)
	})
}

func (n *Source) hasMoved(s *split) bool {
	if _, provisional := s.reader.(provisionalReader); provisional { // To ask for its position is to take a snapshot.
		_, answers := s.reader.(interface{ NeedsCheckpoint() bool })
		return !answers
	}
	position, err := n.position(s)
	return err != nil || !bytes.Equal(position, s.stored)
}
