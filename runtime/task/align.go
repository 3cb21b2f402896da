package task

import (
	"slices"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
)

// aligner aligns checkpoint barriers across a task's input channels. It is a pure state machine that decides which
// messages may be processed and when a barrier has arrived on all channels.
//
// In exactly-once mode a channel is blocked after its barrier, and its messages are buffered until all other channels
// have delivered theirs. Only one alignment runs at a time. In at-least-once mode nothing is buffered, and several
// checkpoints may be in progress.
type aligner struct {
	exactlyOnce bool
	base        []int
	ended       []bool // indexed by channel, like blocked and alignment.seen
	blocked     []bool
	open        []*alignment // alignments in progress, ordered by checkpoint ID
	held        []operator.Message
	done        int64   // this checkpoint and all earlier ones need no more alignment
	aborted     []int64 // aborted checkpoints that are newer than done
}

// alignment tracks a checkpoint that was triggered directly or whose barrier has arrived on some channels.
type alignment struct {
	barrier  *operator.Barrier
	seen     []bool
	missing  int           // channels that have neither ended nor delivered the barrier
	begun    time.Duration // start of the alignment, relative to the task's start
	bytesIn  int64         // bytes that the task had read when the alignment began
	buffered int64         // size of the buffered messages; only frames are counted
}

// alignResult tells the task what to do after the aligner has seen a message or a trigger.
type alignResult struct {
	read     bool                // pass the message to the operators
	complete []*alignment        // then take a snapshot for each of these
	failed   []*operator.Barrier // checkpoints that can no longer complete
	replay   []operator.Message  // buffered messages to process right after the snapshot
}

// newAligner returns an aligner for a task whose input i has channels[i] channels.
func newAligner(channels []int, exactlyOnce bool) aligner {
	a := aligner{exactlyOnce: exactlyOnce}
	n := 0
	for _, c := range channels {
		a.base = append(a.base, n)
		n += c
	}
	a.ended, a.blocked = make([]bool, n), make([]bool, n)
	return a
}

// quiet reports whether no alignment is in progress. Only barriers and end-of-channel messages must then go through the
// aligner.
func (a *aligner) quiet() bool { return len(a.open) == 0 }

// allEnded reports whether all channels have ended. It is true for a task without channels.
func (a *aligner) allEnded() bool { return !slices.Contains(a.ended, false) }

// message updates the alignment with the next input message, and buffers the message if its channel is blocked.
func (a *aligner) message(m *operator.Message, now time.Duration, bytesIn int64) alignResult {
	c := a.channel(m)
	if a.blocked[c] {
		a.held = append(a.held, *m)
		if f, ok := m.Data.(*operator.Frame); ok {
			a.open[0].buffered += int64(len(f.Payload))
		}
		return alignResult{}
	}
	switch m.Kind {
	case frame.Barrier:
		return a.barrier(m.Data.(*operator.Barrier), c, now, bytesIn)
	case frame.End:
		return a.end(m, c)
	default:
		return alignResult{read: true}
	}
}

// trigger starts a checkpoint that the JobMaster triggered directly. Each channel is still read up to its end or its
// own barrier, and that input belongs to the checkpoint.
func (a *aligner) trigger(b *operator.Barrier, now time.Duration, bytesIn int64) alignResult {
	return a.barrier(b, -1, now, bytesIn)
}

// barrier registers a barrier on channel c. For a direct trigger c is -1.
func (a *aligner) barrier(b *operator.Barrier, c int, now time.Duration, bytesIn int64) alignResult {
	var v alignResult
	if b.ID <= a.done || slices.Contains(a.aborted, b.ID) {
		return v
	}
	at, known := slices.BinarySearchFunc(a.open, b.ID, func(al *alignment, id int64) int { return int(al.barrier.ID - id) })
	if !known {
		if a.exactlyOnce && len(a.open) > 0 {
			// The older checkpoint cannot complete, because a channel has already skipped its barrier.
			if at == 0 {
				a.markAborted(b.ID)
				v.failed = append(v.failed, b)
				return v
			}
			if at > 0 && c >= 0 && a.ended[c] {
				// An ended channel cannot be blocked, so its barrier may be early. The running channels will deliver it
				// too.
				return v
			}
			v.failed = append(v.failed, a.open[0].barrier)
			v.replay = a.drop(0)
			at = 0
		}
		a.open = slices.Insert(a.open, at, a.begin(b, now, bytesIn))
	}
	al := a.open[at]
	if c >= 0 && !a.ended[c] && !al.seen[c] {
		al.seen[c] = true
		al.missing--
		a.blocked[c] = a.exactlyOnce
	}
	a.completeAligned(&v)
	return v
}

// begin creates an alignment that waits for every channel that has not ended.
func (a *aligner) begin(b *operator.Barrier, now time.Duration, bytesIn int64) *alignment {
	al := &alignment{barrier: b, seen: make([]bool, len(a.ended)), begun: now, bytesIn: bytesIn}
	for _, ended := range a.ended {
		if !ended {
			al.missing++
		}
	}
	return al
}

// end marks channel c as ended, which counts as its barrier for every checkpoint.
func (a *aligner) end(m *operator.Message, c int) alignResult {
	v := alignResult{read: true}
	if a.ended[c] {
		return v
	}
	a.ended[c] = true
	for _, al := range a.open {
		if !al.seen[c] {
			al.missing--
		}
	}
	// In at-least-once mode a channel can end after its barrier, and its producer goes on from there after a restore.
	// The task must then still accept records, so it takes the snapshot before it reads the end of its last channel.
	hasBarrier := func(al *alignment) bool { return slices.Contains(al.seen, true) }
	if a.allEnded() && slices.ContainsFunc(a.open, hasBarrier) {
		v = alignResult{replay: []operator.Message{*m}}
	}
	a.completeAligned(&v)
	return v
}

// completeAligned moves fully aligned checkpoints from open to v, and fails the older ones that they overtook.
func (a *aligner) completeAligned(v *alignResult) {
	for i := 0; i < len(a.open); {
		al := a.open[i]
		if al.missing > 0 {
			i++
			continue
		}
		for _, older := range a.open[:i] {
			v.failed = append(v.failed, older.barrier)
		}
		v.complete = append(v.complete, al)
		a.open = slices.Delete(a.open, 0, i+1)
		i = 0
		a.done = al.barrier.ID
		a.aborted = slices.DeleteFunc(a.aborted, func(id int64) bool { return id <= a.done })
		v.replay = append(v.replay, a.release()...)
	}
}

// abort cancels the alignment of a checkpoint. It returns the buffered messages, which the task must process next.
func (a *aligner) abort(checkpoint int64) (replay []operator.Message) {
	for i, al := range a.open {
		if al.barrier.ID == checkpoint {
			return a.drop(i)
		}
	}
	a.markAborted(checkpoint)
	return nil
}

func (a *aligner) drop(i int) (replay []operator.Message) {
	a.markAborted(a.open[i].barrier.ID)
	a.open = slices.Delete(a.open, i, i+1)
	return a.release()
}

// markAborted makes the aligner ignore later barriers of a checkpoint.
func (a *aligner) markAborted(checkpoint int64) {
	// The list is bounded, because a barrier may never follow an abort. The oldest entries have no barriers in flight.
	const most = 1000
	if checkpoint <= a.done || slices.Contains(a.aborted, checkpoint) {
		return
	}
	if len(a.aborted) >= most {
		a.aborted = slices.Delete(a.aborted, 0, 1)
	}
	a.aborted = append(a.aborted, checkpoint)
}

// release unblocks all channels and returns the buffered messages.
func (a *aligner) release() []operator.Message {
	if !a.exactlyOnce {
		return nil
	}
	clear(a.blocked)
	held := a.held
	a.held = nil
	return held
}
