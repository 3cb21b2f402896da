package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Acknowledge records a task's snapshot for a checkpoint.
func (c *Coordinator) Acknowledge(now time.Time, t Task, checkpoint int64, snap *pb.TaskSnapshot, m *pb.CheckpointMetrics) []Effect {
	c.advanceClock(now)
	p := c.find(checkpoint)
	if p == nil {
		c.discardLate(checkpoint)
		c.deleteLateFiles(checkpoint, snap)
		return c.takeEffects()
	}
	x := p.part(t)
	if x == nil || x.acked || snap == nil {
		return c.takeEffects()
	}
	x.acked, x.ackedAt = true, c.now
	p.missing--
	// The sender may still read snap, so it must not be modified.
	p.meta.Vertices[t.Vertex].Subtasks[t.Subtask] = snap
	if !p.kind.Savepoint() { // the files of a savepoint belong to the user
		names := namesIn(c.cfg.Folder, p.folder)
		for _, f := range snap.GetShared() {
			if f.GetPath() != "" {
				c.shared.use(names.of(f.GetPath()), p.id)
			}
		}
	}
	c.stats.acknowledged(p, t, c.now, snap, m)
	c.writeIfAcknowledged(p)
	return c.takeEffects()
}

func (c *Coordinator) writeIfAcknowledged(p *pending) {
	if p.missing > 0 || p.writing {
		return
	}
	p.writing = true
	c.emit(WriteMetadata{Folder: p.folder, Metadata: p.meta})
}

// discardLate handles a late report about an aborted checkpoint by deleting its folder again.
func (c *Coordinator) discardLate(checkpoint int64) {
	if folder, ok := c.aborted[checkpoint]; ok {
		c.emit(Discard{folder})
	}
}

// deleteLateFiles deletes the unknown shared files of a late acknowledgment. No other checkpoint can refer to them.
func (c *Coordinator) deleteLateFiles(checkpoint int64, snap *pb.TaskSnapshot) {
	folder, aborted := c.aborted[checkpoint]
	if !aborted {
		return
	}
	names := namesIn(c.cfg.Folder, folder)
	var files []string
	for _, f := range snap.GetShared() {
		name := names.of(f.GetPath())
		if _, known := c.shared[name]; !known && path.Dir(name) == storage.SharedDir {
			files = append(files, name)
		}
	}
	if len(files) > 0 {
		c.emit(DeleteFiles{files})
	}
}

// Decline aborts a checkpoint that a task has declined. This counts as a failure unless the kind of cause shows that
// the task merely could not take part.
func (c *Coordinator) Decline(now time.Time, t Task, checkpoint int64, cause *pb.ErrorInfo) []Effect {
	c.advanceClock(now)
	p := c.find(checkpoint)
	if p == nil {
		c.discardLate(checkpoint)
		return c.takeEffects()
	}
	x := p.part(t)
	if x == nil || p.writing {
		return c.takeEffects()
	}
	err := fmt.Errorf("%s declined it: %s", taskName(c.cfg.Job, t.Vertex, t.Subtask), cmp.Or(cause.GetMessage(), "no reason was given"))
	switch kind := cause.GetKind(); {
	// for example, the task has ended
	case kind == core.Canceled.String(), kind == core.Conflict.String(), kind == core.NotFound.String():
		c.abortAndRetry(p, err)
	case c.pending[len(c.pending)-1] != p: // a newer checkpoint's barriers overtook it
		c.abortAndRetry(p, err)
	default:
		c.failed(p, core.E("take checkpoint", core.Unavailable, fmt.Sprint(p.id), err))
	}
	return c.takeEffects()
}

// Waits records that a task's input has ended, and that the task needs a checkpoint to commit its output.
func (c *Coordinator) Waits(now time.Time, t Task) []Effect {
	c.advanceClock(now)
	w := c.waiting[t]
	if w == nil {
		w = &commitWait{}
		c.waiting[t] = w
	}
	for _, p := range c.pending {
		x := p.part(t)
		if x == nil || !x.missing() {
			continue
		}
		w.checkpoint = p.id
		if !x.triggered { // its producers have all ended, so no barrier will reach it
			x.triggered, w.certain = true, true
			c.emit(Trigger{p.barrier, []Task{t}})
		}
	}
	return c.takeEffects()
}

// Written reports the outcome of WriteMetadata.
func (c *Coordinator) Written(now time.Time, checkpoint int64, err error) []Effect {
	c.advanceClock(now)
	p := c.find(checkpoint)
	switch {
	case p == nil:
		c.discardLate(checkpoint) // it was aborted during the write, and must not look complete
	case err != nil:
		_, lost := errors.AsType[*FileError](err)
		if lost && !p.kind.Savepoint() {
			c.forceFull = true // A worker of an earlier release would refer to the lost file again.
		}
		c.failed(p, core.E("take checkpoint", core.KindOf(err), fmt.Sprint(p.id), fmt.Errorf("its metadata was not written: %w", err)))
	default:
		p.written = true
		c.completeWritten()
	}
	return c.takeEffects()
}

// completed makes p the latest checkpoint. latestFinal is the newest one that no upstream job could roll back when p
// was recorded in the registry. Older checkpoints than that can be subsumed.
func (c *Coordinator) completed(p *pending, latestFinal int64) {
	c.drop(p)
	for len(c.pending) > 0 && c.pending[0].id < p.id {
		older := c.pending[0]
		asked := older.requests
		older.requests = nil
		c.abort(older, fmt.Errorf("checkpoint %d is complete, which is newer", p.id), false)
		c.queue = append(asked, c.queue...)
	}
	subsumed := c.store.add(c.completedOf(p), latestFinal)
	c.final.refilling = false
	c.failures.completed()
	c.retries, c.retryDue = 0, false
	c.pausedUntil = c.now.Add(c.cfg.Settings.MinPause)
	c.stats.completed(p, c.now)
	final := c.isSettled(p.id)
	if final {
		c.markFinal(p.id)
	}
	c.sendMark(p)
	c.emit(NotifyCompleted{Checkpoint: p.id, Final: final, Held: !final && c.final.sources == 1, Stop: p.stops(), Tasks: p.tasks()})
	if p.hurried {
		c.requestSettling(p.id)
	}
	for _, old := range subsumed {
		c.discard(old)
	}
	if p.kind.Savepoint() {
		// Until the next checkpoint, a failover restores this savepoint, which the user may delete. So take one soon.
		if c.cfg.Settings.Interval > 0 && !p.kind.Stops() {
			c.nextPeriodic = c.now
		}
	} else {
		c.forceFull = c.forceFull && !p.barrier.GetFull()
		if p.id == c.nextID-1 && p.id >= c.firstSinceRestart {
			c.idle.expect(p, c.now, c.paced() && c.pacer.Stepped())
		}
		c.deleteUnused()
		c.finishSweep(p)
	}
	for _, op := range p.requests {
		op.Location = p.folder
		if op.stops() {
			c.stop = op
			continue
		}
		c.ops.finish(op, c.now, p.folder, nil)
		if op.Cancel {
			// No newer checkpoint may complete, because its pointer would not record the cancellation.
			c.halt(errors.New("the job is being canceled, its savepoint is complete"))
			c.emit(CancelJob{})
		}
	}
	if c.stop != nil {
		c.refuseQueue(errors.New("the job is stopping with a savepoint"))
		if !c.steady && c.halted == nil { // tasks were lost while the pointer was being stored
			c.interrupted(c.restartCause)
		}
	}
}

// failed aborts a checkpoint and counts it as a failure.
func (c *Coordinator) failed(p *pending, cause error) {
	c.abort(p, cause, true)
	c.backOff()
	if p.kind.Savepoint() {
		return
	}
	if l := c.store.latest(); l != nil && l.Kind.Savepoint() {
		c.failedFollowUp = l.ID
	}
	if err := c.failures.failed(p.id, cause); err != nil {
		c.emit(FailJob{err})
	}
}

// abortAndRetry aborts a checkpoint without counting a failure, and retries it soon. A requested checkpoint has its own
// backoff, so that periodic checkpoints continue meanwhile.
func (c *Coordinator) abortAndRetry(p *pending, cause error) {
	asked := p.requests
	p.requests = nil
	c.abort(p, cause, false)
	if len(asked) == 0 {
		c.retryDue = true
		c.backOff()
	}
	for _, op := range asked {
		if op.attempts >= maxAttempts {
			c.ops.finish(op, c.now, "", fmt.Errorf("checkpoint %d was aborted for the %dth time: %w", p.id, op.attempts, cause))
			continue
		}
		op.Checkpoint, op.backoffUntil = 0, c.now.Add(retryDelay(op.attempts-1))
		c.queue = append([]*operation{op}, c.queue...)
	}
}

// abortAll aborts all pending checkpoints, except one whose pointer is being stored.
func (c *Coordinator) abortAll(cause error) {
	for _, p := range slices.Clone(c.pending) {
		if !c.storingPointerTo(p) {
			c.abort(p, cause, false)
		}
	}
}

func (c *Coordinator) abort(p *pending, cause error, fault bool) {
	c.drop(p)
	c.stats.failed(p, c.now, cause)
	others := core.KindOf(cause) == core.AlreadyExists // the folder belongs to another checkpoint
	if others {
		c.folderConflicts = append(c.folderConflicts, p.id)
	} else {
		c.remember(p.id, p.folder)
	}
	for _, w := range c.waiting {
		if w.checkpoint == p.id {
			*w = commitWait{}
		}
	}
	c.emit(NotifyAborted{p.id, cause.Error(), fault, p.tasks()})
	if !others {
		c.emit(Discard{p.folder})
	}
	c.deleteLayers(p)
	if p.kind == Drain && c.halted == nil {
		c.emit(Restart{fmt.Errorf("savepoint %d was aborted after event time had ended for it: %w", p.id, cause)})
	}
	for _, op := range p.requests {
		failure := cause
		if op.Request.Kind.Stops() && c.halted == nil {
			failure = core.E("stop job with savepoint", core.KindOf(cause), c.cfg.Job.ID.String(), fmt.Errorf("the job runs on, the savepoint failed: %w", cause))
		}
		c.ops.finish(op, c.now, "", failure)
	}
}

// remember keeps the folder of an aborted checkpoint, to clean up after late acknowledgments.
func (c *Coordinator) remember(id int64, folder string) {
	c.aborted[id] = folder
	if c.abortedOrder = append(c.abortedOrder, id); len(c.abortedOrder) > maxRememberedAborts {
		delete(c.aborted, c.abortedOrder[0])
		c.abortedOrder = c.abortedOrder[1:]
	}
}

// discard deletes a checkpoint that the job owns.
func (c *Coordinator) discard(old *Completed) {
	c.stats.discarded(old.ID)
	c.emit(Discard{old.Folder})
}

// deleteUnused deletes shared files that no checkpoint needs. It waits while the oldest retained checkpoint is full,
// because the next incremental one may still refer to files from before it.
func (c *Coordinator) deleteUnused() {
	if own := c.store.own; c.cfg.Settings.Incremental && len(own) > 0 && own[0].Full {
		return
	}
	if files := c.shared.unused(c.store.lowest()); len(files) > 0 {
		c.emit(DeleteFiles{files})
	}
}

func (c *Coordinator) find(checkpoint int64) *pending {
	for _, p := range c.pending {
		if p.id == checkpoint {
			return p
		}
	}
	return nil
}

func (c *Coordinator) drop(p *pending) {
	c.pending = slices.DeleteFunc(c.pending, func(x *pending) bool { return x == p })
}
