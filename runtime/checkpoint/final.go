package checkpoint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
)

// finality tracks which completed checkpoints are final, that is, contain no records that an upstream job may still
// roll back. In a job without Provisional sources every checkpoint is final. Only a final checkpoint commits side
// effects and subsumes older checkpoints.
type finality struct {
	vertices []int // vertices that have a Provisional source
	sources  int   // number of Provisional sources
	// settled holds, for each subtask of those vertices, the latest checkpoint whose input can no longer be rolled
	// back. This is a property of the records, so it stays valid for later attempts.
	settled      map[subtaskID]int64
	latest       int64            // the latest final checkpoint; 0 if there is none
	rollback     *rollbackRequest // a rollback that waits for the pointer write in flight
	retriedFinal int64            // the final checkpoint that the job restored although a source asked for an earlier one
	refilling    bool             // all completed checkpoints have the state that a refill replaces
}

type subtaskID struct{ vertex, subtask int }

// rollbackRequest means that all checkpoints later than `after` contain records that were rolled back upstream.
type rollbackRequest struct {
	after int64
	by    Task
}

func finalityOf(job *graph.JobGraph) finality {
	f := finality{settled: map[subtaskID]int64{}}
	for v := range job.Vertices {
		for _, op := range job.Vertices[v].Operators {
			if !op.Provisional {
				continue
			}
			f.sources++
			if !slices.Contains(f.vertices, v) {
				f.vertices = append(f.vertices, v)
			}
		}
	}
	return f
}

// provisional reports whether the job has Provisional sources, whose records an upstream job may still roll back.
func (f *finality) provisional() bool { return len(f.vertices) > 0 }

// unsettledBy returns up to `most` subtasks (all, if -1) that have not settled a checkpoint. A finished subtask counts
// as settled, because its input can no longer be rolled back.
func (c *Coordinator) unsettledBy(checkpoint int64, most int) (by []Task) {
	f := &c.final
	var at [][]Subtask
	for _, v := range f.vertices {
		for s := range c.cfg.Job.Vertices[v].Parallelism {
			if f.settled[subtaskID{v, s}] >= checkpoint {
				continue
			}
			if at == nil {
				at = c.cfg.Subtasks()
			}
			if at[v][s].State == core.ExecutionFinished {
				continue
			}
			if by = append(by, Task{v, s, at[v][s].Attempt}); len(by) == most {
				return by
			}
		}
	}
	return by
}

func (c *Coordinator) isSettled(checkpoint int64) bool { return len(c.unsettledBy(checkpoint, 1)) == 0 }

// unsettledNames describes the first few source subtasks that have not settled a checkpoint.
func (c *Coordinator) unsettledNames(checkpoint int64) (names []string) {
	const enough = 5
	for _, t := range c.unsettledBy(checkpoint, enough) {
		names = append(names, taskName(c.cfg.Job, t.Vertex, t.Subtask)+": its upstream job may still roll back")
	}
	return names
}

// Settled records that the records that a subtask had read up to this checkpoint can no longer be rolled back.
func (c *Coordinator) Settled(now time.Time, t Task, checkpoint int64) []Effect {
	c.advanceClock(now)
	id := subtaskID{t.Vertex, t.Subtask}
	if checkpoint = min(checkpoint, c.nextID-1); slices.Contains(c.final.vertices, t.Vertex) && checkpoint > c.final.settled[id] {
		c.final.settled[id] = checkpoint
		c.settle()
	}
	return c.takeEffects()
}

// settle finalizes or completes the checkpoints that were waiting for their sources to settle.
func (c *Coordinator) settle() {
	if !c.final.provisional() || c.halted != nil {
		return
	}
	for _, done := range slices.Backward(c.store.all()) {
		if done.ID <= c.final.latest {
			break
		}
		if c.isSettled(done.ID) {
			c.markFinal(done.ID)
			c.emit(NotifyCompleted{Checkpoint: done.ID, Final: true, Tasks: c.deployed()})
			break
		}
	}
	c.completeWritten()
}

// markFinal marks a completed checkpoint, and all earlier ones, as final.
func (c *Coordinator) markFinal(checkpoint int64) {
	c.final.latest = checkpoint
	for len(c.inherited) > 0 && c.inherited[0].ID <= checkpoint {
		c.emit(DropFallback{c.inherited[0].Folder})
		c.inherited = c.inherited[1:]
	}
	for _, w := range c.waiting {
		switch {
		case w.checkpoint == 0 || w.checkpoint > checkpoint:
		case w.certain:
			w.deadline = c.now.Add(commitTimeout)
		default:
			w.deadline = c.now.Add(shortCommitTimeout)
		}
	}
	c.stats.final(checkpoint)
}

// needsFinality reports whether p completes only once it is final. That holds for savepoints, which a rollback must
// never invalidate, and for checkpoints that the job is halted or rescaled with. It also holds for the first checkpoint
// after a refill, because a rollback to an earlier one would undo the refill.
func (c *Coordinator) needsFinality(p *pending) bool {
	return c.final.provisional() && (p.kind.Savepoint() || p.halts() || c.final.refilling ||
		slices.ContainsFunc(p.requests, (*operation).final))
}

// expired aborts a checkpoint that timed out. If it was only waiting to be final, this does not count as a failure.
func (c *Coordinator) expired(p *pending) {
	cause := p.expired(c.cfg.Job, c.cfg.Settings.Timeout)
	if p.written && c.needsFinality(p) {
		c.abort(p, core.E("take checkpoint", core.Unavailable, fmt.Sprint(p.id), fmt.Errorf("it was not final after %v; %s",
			c.cfg.Settings.Timeout, strings.Join(c.unsettledNames(p.id), ", "))), false)
		c.backOff()
		return
	}
	c.failed(p, cause)
}

// awaitsFinality reports whether a pending checkpoint has to become final. A new one would supersede it, so none
// starts.
func (c *Coordinator) awaitsFinality() bool { return slices.ContainsFunc(c.pending, c.needsFinality) }

// tooManyUnsettled reports whether MaxUnsettled completed checkpoints are waiting to be final. Those that a
// refill replaces do not count, because only the next checkpoint can settle them.
func (c *Coordinator) tooManyUnsettled() bool {
	if !c.final.provisional() || c.final.refilling {
		return false
	}
	waiting := 0
	for _, done := range c.store.all() {
		if done.ID > c.final.latest {
			waiting++
		}
	}
	return waiting >= max(c.cfg.Settings.MaxUnsettled, 1)
}

// Unsettled returns the lowest checkpoint ID whose side effects restored tasks must not commit yet, or 0 if none.
func (c *Coordinator) Unsettled() int64 {
	if l := c.store.latest(); c.final.provisional() && l != nil && l.ID > c.final.latest {
		return c.final.latest + 1
	}
	return 0
}

// Fallback registers an earlier checkpoint to roll back to if the restored one is invalidated. Call it before Restored,
// oldest first.
func (c *Coordinator) Fallback(from Completed, shared []string) { c.register(from, shared) }

// NoFallback records why there is no earlier Fallback, for the error of a rollback that needs one.
func (c *Coordinator) NoFallback(cause error) { c.noFallback = cause }

// GoesBackTo reports whether the job may restore the checkpoint at the URL folder after a failure.
func (c *Coordinator) GoesBackTo(folder string) bool {
	latest := c.store.latest()
	return slices.ContainsFunc(c.store.all(), func(done *Completed) bool {
		return done.Folder == folder && (done == latest || c.final.provisional() && done.ID >= c.final.latest)
	})
}

// Void reports that a subtask read records that were rolled back upstream, which invalidates all checkpoints later than
// after. They are discarded, and all tasks restart from the latest remaining one.
func (c *Coordinator) Void(now time.Time, t Task, after int64) []Effect {
	c.advanceClock(now)
	// All subtasks of a source detect a rollback together, and may report it twice. A restarting one checks again
	// anyway.
	known := after < c.final.latest && c.cfg.Subtasks()[t.Vertex][t.Subtask].State == core.ExecutionCanceling
	if c.halted == nil && !known && slices.Contains(c.final.vertices, t.Vertex) {
		if c.final.rollback == nil || after < c.final.rollback.after {
			c.final.rollback = &rollbackRequest{after, t}
		}
		c.rollBack()
	}
	return c.takeEffects()
}

// rollBack carries out the requested rollback. While a pointer write is in flight it does nothing; Stored retries.
func (c *Coordinator) rollBack() {
	v := c.final.rollback
	if v == nil || c.pointers.inFlight != nil {
		return
	}
	c.final.rollback = nil
	if latest := c.final.latest; v.after < latest && c.final.retriedFinal < latest {
		// The source may not know yet that this checkpoint is final. After restoring it, the source checks whether the
		// publisher restarted without state, and handles that itself.
		c.final.retriedFinal, v.after = latest, latest
	}
	source := taskName(c.cfg.Job, v.by.Vertex, v.by.Subtask)
	kept := slices.DeleteFunc(c.store.all(), func(done *Completed) bool { return done.ID > v.after })
	fails := func(why error) {
		c.emit(FailJob{core.E("roll back to an earlier checkpoint", core.Invalid, c.cfg.Job.ID.String(), why)})
	}
	restored := cmp.Or(c.cfg.Job.Restore.Path, c.startedFrom) // An upgrade removes the path from the graph.
	switch {
	case v.after < c.final.latest:
		fails(fmt.Errorf("%s has read records that were rolled back upstream since checkpoint %d, but checkpoint %d "+
			"is final: its effects are committed", source, v.after, c.final.latest))
		return
	case c.final.refilling && len(kept) < len(c.store.all()):
		fails(fmt.Errorf("%s has read records that were rolled back upstream, and all checkpoints without them have "+
			"the state from before the last refill: refill the job again", source))
		return
	case len(kept) == 0 && restored != "" && (v.after > 0 || !slices.Contains(c.cfg.Job.Fallbacks, graph.Restore{})):
		fails(&RolledBackError{restored, source, v.after, c.noFallback})
		return
	}
	cause := fmt.Errorf("what %s had read since checkpoint %d was rolled back upstream", source, v.after)
	c.steady = false
	c.interrupted(cause)
	forgotten := c.store.cut(v.after)
	c.inherited = slices.DeleteFunc(c.inherited, func(done *Completed) bool { return done.ID > v.after })
	c.stats.rolledBack(forgotten, c.store.latest(), c.final.latest, c.now)
	back := GoBack{Cause: cause}
	if l := c.store.latest(); l != nil {
		back.Sources = l.Sources
		c.forceFull = c.forceFull || !c.sharesWith(l)
	}
	if c.pointers.enabled() && len(forgotten) > 0 {
		c.pointers.finished = nil // unknown for an earlier checkpoint; a new JobMaster finds out for itself
		c.storePointers(&pointerWrite{invalidated: forgotten, final: c.final.latest}, c.store)
	} else {
		c.discardAll(forgotten)
	}
	c.emit(back)
}

// discardAll deletes the invalidated checkpoints that the job owns, once no stored pointer refers to them.
func (c *Coordinator) discardAll(all []*Completed) {
	for _, done := range all {
		if !done.Foreign {
			c.discard(done)
		}
	}
}

// Refilled is called after Move, if the new graph restores a refill's state in place of the latest checkpoint.
func (c *Coordinator) Refilled() { c.final.refilling = true }

// Fallbacks returns how far the next job may roll back from the checkpoints that an ended job retains.
func (c *Coordinator) Fallbacks() (all []Fallback) {
	kept := c.store.all()
	for i := 1; i < len(kept); i++ {
		previous, done := kept[i-1], kept[i]
		if previous.ID >= c.final.latest && c.sharesWith(done) {
			all = append(all, Fallback{Of: done.Folder, Path: previous.Folder, Owned: !previous.Foreign})
		}
	}
	return all
}

// all returns the complete checkpoints, the oldest first.
func (s *store) all() []*Completed {
	all := slices.Concat(s.own, s.foreign)
	slices.SortStableFunc(all, func(a, b *Completed) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// cut removes and returns the checkpoints later than after.
func (s *store) cut(after int64) (gone []*Completed) {
	isLater := func(c *Completed) bool { return c.ID > after }
	gone = slices.DeleteFunc(s.all(), func(c *Completed) bool { return !isLater(c) })
	s.own, s.foreign = slices.DeleteFunc(s.own, isLater), slices.DeleteFunc(s.foreign, isLater)
	return gone
}
