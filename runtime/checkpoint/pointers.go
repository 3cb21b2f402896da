package checkpoint

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// reserveAhead is how many checkpoint IDs are reserved at a time.
const reserveAhead = 16

// ReservedAtFirst is Config.Reserved for a job without checkpoints, and the Next field of its first pointers.
const ReservedAtFirst = 1 + reserveAhead

// pointers tracks the checkpoint pointers that a job stores in the high-availability registry. A checkpoint completes
// when its pointer is stored. While that write is in flight the outcome is unknown, so the checkpoint cannot be
// aborted, none of its files are deleted, and no task may restore an earlier one. Only IDs below the stored Next are
// used. A deposed JobMaster therefore never shares an ID with its successor, and deletes only its own checkpoints.
type pointers struct {
	reserved   int64 // IDs below it may be used; math.MaxInt64 if the job stores no pointers
	inFlight   *pointerWrite
	stale      bool  // a savepoint has started that the last write does not list
	delayCause error // why the write in flight has not finished
	finished   []*pb.FinishedSubtasks
}

// pointerWrite is a StorePointers that has not been confirmed, but may have taken effect.
type pointerWrite struct {
	completes   *pending     // the checkpoint that it completes; nil for other updates
	invalidated []*Completed // rolled-back checkpoints that it removes
	final       int64        // the latest final checkpoint at the time of the write
	reserved    int64
}

// enabled reports whether the job stores pointers.
func (s *pointers) enabled() bool { return s.reserved != math.MaxInt64 }

// storingPointerTo reports whether the write in flight completes p.
func (c *Coordinator) storingPointerTo(p *pending) bool {
	return c.pointers.inFlight != nil && c.pointers.inFlight.completes == p
}

// waitsForID reports whether the reserved IDs are used up, so that no checkpoint can start before Stored.
func (c *Coordinator) waitsForID() bool {
	return c.pointers.inFlight != nil && c.nextID >= c.pointers.reserved
}

// Storing reports whether a StorePointers is in flight. No other Coordinator may take over the job until it ends.
func (c *Coordinator) Storing() bool { return c.pointers.inFlight != nil }

// Undecided reports whether the write in flight may change which checkpoint is the latest. If so, no task may restore
// and the job may not end before Stored.
func (c *Coordinator) Undecided() bool {
	sent := c.pointers.inFlight
	return sent != nil && (sent.completes != nil || len(sent.invalidated) > 0 || c.final.rollback != nil)
}

// completeWritten completes the newest checkpoint whose metadata is durable, and drops older ones that are pending.
// With high availability it only asks to store a pointer to it in the registry, and Stored then completes it.
func (c *Coordinator) completeWritten() {
	if c.pointers.inFlight != nil {
		return
	}
	for _, p := range slices.Backward(c.pending) {
		if !p.written || c.needsFinality(p) && !c.isSettled(p.id) {
			continue
		}
		final := c.final.latest
		if c.isSettled(p.id) {
			final = p.id
		}
		if !c.pointers.enabled() {
			c.completed(p, final)
			return
		}
		kept := c.store.clone()
		kept.add(c.completedOf(p), final)
		c.pointers.finished = finishedIn(c.cfg.Job, p.parts)
		c.storePointers(&pointerWrite{completes: p, final: final}, kept)
		return
	}
}

// reserve reports whether a reserved ID is left. If not, it starts to reserve more.
func (c *Coordinator) reserve() bool {
	if c.nextID < c.pointers.reserved {
		return true
	}
	if c.pointers.inFlight == nil {
		c.storePointers(&pointerWrite{final: c.final.latest}, c.store)
	}
	return false
}

func (c *Coordinator) storePointers(what *pointerWrite, kept store) {
	what.reserved = c.nextID + reserveAhead
	c.pointers.inFlight, c.pointers.stale = what, false
	out := kept.pointers(c.now, what.reserved, c.pointers.finished)
	if c.final.provisional() {
		out.Final = what.final
	}
	out.Obsolete, out.ObsoleteFiles = c.obsolete(kept, what.invalidated), c.shared.unusedElsewhere(kept.lowest())
	for _, x := range c.pending {
		if x != what.completes && x.kind.Savepoint() {
			out.Savepoints = append(out.Savepoints, x.folder)
		}
	}
	n := c.stats.counts
	out.NumCompleted, out.NumFailed, out.NumRestored = int64(n.completed), int64(n.failed), int64(n.restored)
	if what.completes != nil {
		out.NumCompleted++
	}
	c.emit(StorePointers{out})
}

// savepointBegins stores the folder of a new savepoint, so that a successor can clean it up after a failover.
func (c *Coordinator) savepointBegins() {
	if c.pointers.stale = c.pointers.enabled(); c.pointers.stale && c.pointers.inFlight == nil {
		c.storePointers(&pointerWrite{final: c.final.latest}, c.store)
	}
}

// Final sets the stored ID of the latest final checkpoint during a takeover. Call it before Kept.
func (c *Coordinator) Final(checkpoint int64) {
	if c.final.provisional() {
		c.final.latest = checkpoint
	}
}

// Kept registers a checkpoint from the stored pointers during a takeover. Call it for each one, oldest first, with its
// SharedFiles.
func (c *Coordinator) Kept(from Completed, shared []string) {
	c.anyTriggered = c.anyTriggered || !from.Foreign
	c.register(from, shared)
	c.addInherited(&from)
	c.stats.final(c.final.latest)
}

// Counted restores the checkpoint counters of earlier JobMasters for the statistics. Call it after Kept.
func (c *Coordinator) Counted(stored *pb.CheckpointPointers) {
	n := &c.stats.counts
	n.completed, n.failed, n.restored = max(n.completed, int(stored.GetNumCompleted())), int(stored.GetNumFailed()), int(stored.GetNumRestored())
}

// Stored reports that the write requested by StorePointers is durable.
func (c *Coordinator) Stored(now time.Time) []Effect {
	c.advanceClock(now)
	sent := c.pointers.inFlight
	if sent == nil {
		return c.takeEffects()
	}
	c.pointers.inFlight, c.pointers.reserved, c.pointers.delayCause = nil, sent.reserved, nil
	if sent.completes != nil {
		c.completed(sent.completes, sent.final)
	}
	c.discardAll(sent.invalidated)
	c.rollBack()
	c.completeWritten()
	if c.pointers.stale && c.pointers.inFlight == nil {
		c.storePointers(&pointerWrite{final: c.final.latest}, c.store)
	}
	return c.takeEffects()
}

// StoreWaits records why the pointer write is delayed, for display.
func (c *Coordinator) StoreWaits(cause error) {
	if c.pointers.inFlight != nil {
		c.pointers.delayCause = cause
	}
}

// completionBlocker explains why a fully written checkpoint is not complete yet, or returns "" if it is about to be.
func (c *Coordinator) completionBlocker(p *pending) string {
	if p.written && c.needsFinality(p) && !c.isSettled(p.id) {
		return strings.Join(c.unsettledNames(p.id), ", ")
	}
	if !p.written || c.pointers.delayCause == nil {
		return ""
	}
	return fmt.Sprintf("the JobManagers, to store that it is complete: %v", c.pointers.delayCause)
}

func (c *Coordinator) completedOf(p *pending) *Completed {
	done := &Completed{ID: p.id, Kind: p.kind, Folder: p.folder, At: p.began.UnixMilli(), Foreign: p.kind.Savepoint(), Full: p.barrier.GetFull(), Stats: p.stats}
	for _, op := range p.requests {
		done.Triggers = append(done.Triggers, op.Request.ID)
		done.Cancel = done.Cancel || op.Cancel
	}
	if c.final.provisional() {
		done.Sources = p.meta.GetCoordinators()
	}
	return done
}

// pointers returns the stored form of s.
func (s *store) pointers(now time.Time, next int64, finished []*pb.FinishedSubtasks) *pb.CheckpointPointers {
	out := &pb.CheckpointPointers{Next: next}
	add := func(c *Completed) {
		out.Completed = append(out.Completed, &pb.CheckpointPointer{
			Checkpoint: c.ID, Kind: string(c.Kind), Folder: c.Folder, AtMillis: c.At, Foreign: c.Foreign,
			Triggers: c.Triggers, Cancel: c.Cancel, Stats: c.encodeStats(now),
		})
	}
	for _, c := range s.all() {
		add(c)
	}
	for _, f := range finished {
		out.Finished = append(out.Finished, proto.CloneOf(f))
	}
	return out
}

// encodeStats returns the statistics to store with the pointer, for a later JobMaster to display.
func (c *Completed) encodeStats(now time.Time) []byte {
	if c.Stats == nil {
		return nil
	}
	x := *c.Stats
	x.Vertices, x.WaitsFor, x.Final = nil, nil, false // the pointers store the final ID separately
	if x.Status == core.CheckpointInProgress {
		x.Status, x.Path, x.Duration = core.CheckpointCompleted, c.Folder, max(now.UnixMilli()-x.Trigger, 0)
	}
	b, err := json.Marshal(&x)
	if err != nil {
		panic(err) // cannot happen: the struct holds only numbers and strings
	}
	return b
}

// CompletedOf decodes a pointer. It leaves Full unset, because only the metadata records that.
func CompletedOf(p *pb.CheckpointPointer) (Completed, error) {
	kind, err := ParseKind(p.GetKind())
	if err != nil {
		return Completed{}, core.E("read pointer", core.Invalid, fmt.Sprint(p.GetCheckpoint()), err)
	}
	c := Completed{ID: p.GetCheckpoint(), Kind: kind, Folder: p.GetFolder(), At: p.GetAtMillis(), Foreign: p.GetForeign(),
		Triggers: p.GetTriggers(), Cancel: p.GetCancel()}
	if stats := new(core.CheckpointStats); json.Unmarshal(p.GetStats(), stats) == nil && stats.ID == c.ID {
		c.Stats = stats
	}
	return c, nil
}

// finishedIn returns the subtasks that had finished when a checkpoint started.
func finishedIn(job *graph.JobGraph, parts [][]part) []*pb.FinishedSubtasks {
	var all []*pb.FinishedSubtasks
	for v := range parts {
		f := &pb.FinishedSubtasks{Vertex: job.Vertices[v].ID.Bytes()}
		for s := range parts[v] {
			if parts[v][s].finished {
				f.Subtasks = append(f.Subtasks, int32(s))
			}
		}
		if len(f.Subtasks) > 0 {
			all = append(all, f)
		}
	}
	return all
}
