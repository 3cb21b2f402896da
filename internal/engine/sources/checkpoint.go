package sources

import (
	"cmp"
	"math"
	"slices"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// PushReader is a Reader whose records another goroutine queues ahead of the task.
type PushReader interface {
	// PauseQueue stops the queueing and tells whether the queue is empty. It may wait while the queue is.
	PauseQueue() bool
	ResumeQueue()
	// Function is the user's object, which takes part in checkpoints in place of the reader.
	Function() any
}

// provisionalReader is stream.ProvisionalReader.
type provisionalReader interface {
	positioner
	Taken(checkpoint int64)
	Held(checkpoint int64)
}

// Declare implements operator.Declarer. The operator state that the source's functions use is not known.
func (n *Source) Declare(w snapshot.Writer) error {
	w.Section(snapshot.Section{Kind: snapshot.Split, Name: splitsSection})
	w.Section(snapshot.Section{Kind: snapshot.Raw, Name: readerSection})
	return nil
}

// AwaitPending notes whether the task has ended event time for the barrier. No watermark may follow then.
func (n *Source) AwaitPending(b *operator.Barrier) { n.eventTimeEnded = b.Kind == operator.Drain }

// BeforeBarrier implements operator.Forwarder: queued records belong to the checkpoint.
func (n *Source) BeforeBarrier() {
	n.reachJob()
	for _, s := range n.open {
		if p, ok := s.reader.(PushReader); ok {
			n.cfg.enter()
			n.paused = true
			for !p.PauseQueue() {
				n.read(s, math.MaxInt)
			}
		}
	}
	if len(n.open) > 0 && !n.eventTimeEnded {
		for _, e := range n.clocks {
			e.beforeBarrier()
		}
	}
}

func (n *Source) resumeReaders() {
	n.paused = false
	for _, s := range n.open {
		if p, ok := s.reader.(PushReader); ok {
			p.ResumeQueue()
		}
	}
}

// Snapshot implements operator.Snapshotter.
func (n *Source) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	defer n.resumeReaders()
	n.cfg.enter()
	d := &n.discovery
	state := sourceState{
		Format: sourceFormat, Watermark: n.marks.sent, Discovery: d.parallelism, Timed: d.timed, Discovered: d.complete,
		Enumerator: d.state, Unresolved: n.gate.unresolved(),
	}
	if n.own != nil {
		state.Watermark = n.own.sent
	}
	n.taken = b.ID
	n.watchChanges()
	if n.filling != nil { // its readers fail where others would roll back
		n.settle(b.ID)
	}
	var object any = n.subtask.Object
	for _, s := range n.open {
		if p, ok := s.reader.(provisionalReader); ok {
			p.Taken(b.ID)
		}
		if p, ok := s.reader.(PushReader); ok {
			object = p.Function()
		} else if err := function.SnapshotState(n.cfg.ctx, w, b, s.reader); err != nil {
			return err
		}
	}
	var err error
	switch {
	case n.hasSplits():
		err = n.snapshotSplits(w)
	case len(n.open) > 0:
		state.Reader, err = n.stateOf(n.open[0])
	default:
		state.Ended = true
		n.settle(b.ID)
	}
	if err != nil {
		return err
	}
	section := w.Section(snapshot.Section{Operator: n.cfg.Op.Operator, Kind: snapshot.Raw, Name: readerSection})
	if err := writeJSON(w, section, state); err != nil {
		return n.cfg.Failed("snapshot of source", err)
	}
	return function.Snapshot(n.cfg.ctx, w, b, object)
}

func (n *Source) snapshotSplits(w snapshot.Writer) error {
	splits := slices.Concat(n.open, n.pending)
	if len(splits) == 0 {
		return nil
	}
	slices.SortFunc(splits, func(a, b *split) int { return cmp.Compare(a.number, b.number) })
	section := w.Section(snapshot.Section{Operator: n.cfg.Op.Operator, Kind: snapshot.Split, Name: splitsSection})
	for _, s := range splits {
		state, err := n.stateOf(s)
		if err != nil {
			return err
		}
		if err := writeJSON(w, section, state); err != nil {
			return n.cfg.Failed("snapshot of "+s.name(), err)
		}
	}
	return nil
}

func (n *Source) stateOf(s *split) (_ *readerState, err error) {
	unread := readerState{Latest: noTimestamp, Mark: noTimestamp}
	state := unread
	if len(s.clocks) > 0 {
		state = s.clocks[0].state()
	}
	if state.Position, err = n.position(s); err != nil {
		return nil, err
	}
	s.stored = state.Position
	if len(s.head.records) > 0 && state.Position != nil {
		if unread.Head, err = n.clocks[0].encodeHead(&s.head, state); err != nil {
			return nil, n.cfg.Failed("snapshot of "+s.name(), err)
		}
		unread.Position = s.head.before
		state = unread
	}
	state.ID, state.Data = s.ID, s.Data
	return &state, nil
}

// CheckpointCompleted implements operator.Committer.
func (n *Source) CheckpointCompleted(checkpoint int64) error {
	n.openGate(checkpoint)
	return n.notify(checkpoint, function.Completed)
}

// CheckpointAborted implements operator.Aborter.
func (n *Source) CheckpointAborted(checkpoint int64) error {
	return n.notify(checkpoint, function.Aborted)
}

func (n *Source) notify(checkpoint int64, tell func(*function.RuntimeContext, int64, any) error) error {
	for _, s := range n.open {
		object := any(s.reader)
		if p, ok := object.(PushReader); ok {
			object = p.Function()
		}
		if err := tell(n.cfg.ctx, checkpoint, object); err != nil {
			return err
		}
	}
	return tell(n.cfg.ctx, checkpoint, n.subtask.Object)
}

// Uncommitted implements operator.Committer.
func (n *Source) Uncommitted() bool {
	p, ok := n.subtask.Object.(interface{ Unfinished() bool })
	return ok && p.Unfinished()
}

// CheckpointHeld implements operator.Holder.
func (n *Source) CheckpointHeld(checkpoint int64) {
	for _, s := range n.open {
		if p, ok := s.reader.(provisionalReader); ok && n.cfg.Provisional {
			n.cfg.enter()
			p.Held(checkpoint)
		}
	}
}

// settle settles a checkpoint for a provisional reader that has ended, so that no rollback can affect what it has read.
func (n *Source) settle(checkpoint int64) {
	if n.cfg.Provisional && checkpoint > 0 {
		n.cfg.ctx.Settle(checkpoint)
	}
}

// warnOfNoPosition logs, once, that the source cannot resume from a checkpoint.
func (n *Source) warnOfNoPosition(r Reader) {
	_, resumes := r.(positioner)
	if p, ok := r.(PushReader); ok {
		_, resumes = p.Function().(function.Snapshotter)
	}
	if resumes || n.warned || !n.cfg.Op.Checkpointing {
		return
	}
	n.warned = true
	n.cfg.log().Warn("the source has no position in checkpoints: "+
		"after a failure it is read from its beginning, or from what comes then", "source", n.cfg.Name)
}
