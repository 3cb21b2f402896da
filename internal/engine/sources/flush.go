package sources

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/flush"
)

// flushLookupTimeout bounds the question where the input ends.
const flushLookupTimeout = 30 * time.Second

// flushing is the latest flush. The subtask takes its share of a new listing, looks up where the input ends, and reads
// that far.
type flushing struct {
	flush.Message      // its answer so far
	looks         bool // the lookup has begun
	splits        int  // that had been assigned then
	reached       flush.Reached
}

func (f *flushing) ended() bool { return f.Reached || f.Refusal != "" }

// flushEvent takes a message of the JobMaster. It answers a repetition again.
func (n *Source) flushEvent(m flush.Message) {
	if n.flush == nil || n.flush.ID != m.ID {
		n.flush = &flushing{ID: m.ID}
	}
	f := n.flush
	switch {
	case m.Round != 0:
		f.Round = m.Round
	case f.ended() || f.Round != 0 && n.cfg.Op.Subtask == 0:
		n.cfg.Op.Task.SendEvent(n.cfg.Op.Operator, f.Encode())
	default:
		select {
		case n.discovery.listings.Wanted <- m.ID:
		default: // It has no discovery, or that has yet to take the wish before.
		}
	}
	n.followFlush(false)
}

// listed follows the report of a discovery round that a flush has asked for.
func (n *Source) listed(id, round int64) {
	if f := n.flush; f != nil && f.ID == id {
		f.Round = round
		n.cfg.Op.Task.SendEvent(n.cfg.Op.Operator, f.Encode())
	}
}

// listingFailed runs on the goroutine of Enumerate. It refuses the flush that has asked for the listing.
func (n *Source) listingFailed(cause error) {
	d := &n.discovery
	d.failures.Add(1)
	id := d.listings.Begun
	if d.listings.Begun = 0; id == 0 {
		return
	}
	n.cfg.Op.Task.Run(func() {
		if f := n.flush; f != nil && f.ID == id && !f.ended() {
			f.Refusal = fmt.Sprintf("operator %q cannot list its input: %v", n.cfg.Op.Name, cause)
			n.cfg.Op.Task.SendEvent(n.cfg.Op.Operator, f.Encode())
		}
	})
}

// followFlush is called after each Poll, and tells the JobMaster when the flush has ended.
func (n *Source) followFlush(inputEnded bool) {
	f := n.flush
	if f == nil || f.ended() {
		return
	}
	var err error
	if f.Reached = inputEnded; !inputEnded && !n.cfg.Bounded {
		f.Reached, err = n.hasFlushed(f)
	}
	if err != nil {
		f.Refusal = fmt.Sprintf("operator %q: %v", n.cfg.Op.Name, err)
	}
	if f.ended() {
		n.cfg.Op.Task.SendEvent(n.cfg.Op.Operator, f.Encode())
	}
}

func (n *Source) hasFlushed(f *flushing) (bool, error) {
	var object any = n.subtask.Object
	if !n.hasSplits() && len(n.open) == 0 {
		return true, nil
	} else if !n.hasSplits() {
		object = n.open[0].reader
	}
	source, ok := object.(flush.Source)
	if !ok {
		return false, errors.New("its connector cannot tell where the committed input ends: flush other tables by name")
	}
	if a := &n.assignment; !f.looks && (!n.hasSplits() || f.Round != 0 && a.round >= f.Round && !a.partial) {
		f.looks, f.splits = true, n.added
		go n.findEnd(source, f) // It ends with the task.
	}
	counts := func(s *split) bool { return s.number <= f.splits }
	if f.reached == nil || slices.ContainsFunc(n.pending, counts) {
		return false, nil
	}
	for _, s := range n.open {
		if counts(s) {
			if reached, err := f.reached(s.reader); !reached {
				return false, err
			}
		}
	}
	return true, nil
}

func (n *Source) findEnd(source flush.Source, f *flushing) {
	task := n.cfg.Op.Task
	ctx, cancel := context.WithTimeout(task.Context(), flushLookupTimeout)
	defer cancel()
	reached, err := source.Committed(ctx)
	if err != nil {
		reached = func(any) (bool, error) { return false, fmt.Errorf("find the end of the input: %w", err) }
	}
	task.Run(func() {
		f.reached = reached
		n.followFlush(false)
	})
}
