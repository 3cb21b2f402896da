package checkpoint

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// maxAbortedAtOnce limits the abort notifications after a takeover. It exceeds any realistic number of pending
// checkpoints.
const maxAbortedAtOnce = 100

// TakenOver adopts running tasks that a previous JobMaster deployed. It notifies them of the latest final checkpoint,
// in case the predecessor did not, and aborts the incomplete ones up to highest, the highest ID that any task has seen.
// stop means that the latest checkpoint is a stop savepoint in which all tasks took part, so they finish.
func (c *Coordinator) TakenOver(now time.Time, highest int64, stop bool) []Effect {
	c.advanceClock(now)
	c.StartAt(highest + 1)
	l, final := c.store.latest(), c.final.latest
	if stop {
		c.stop = c.operationOf(l)
	}
	for _, op := range c.ops.byID {
		if op != c.stop && op.stops() && !op.Done {
			c.ops.finish(op, c.now, op.Location, core.E("stop job with savepoint", core.Conflict, c.cfg.Job.ID.String(),
				fmt.Errorf("the savepoint %s is complete and can be used, but the job was restarted, and resumes from it", op.Location)))
		}
	}
	tasks := c.deployed()
	// keep the predecessor's schedule, as far as the clocks agree
	if interval := c.cfg.Settings.Interval; l != nil && interval > 0 && len(tasks) > 0 {
		c.nextPeriodic = now.Add(interval - max(now.Sub(time.UnixMilli(l.At)), 0)) // now has the monotonic clock
	}
	if final > 0 && len(tasks) > 0 {
		c.emit(NotifyCompleted{Checkpoint: final, Final: true, Stop: stop, Tasks: tasks})
	}
	if l != nil && l.Cancel {
		c.emit(CancelJob{})
	}
	complete := c.store.all()
	for id := max(final, highest-maxAbortedAtOnce) + 1; id <= highest; id++ {
		if slices.ContainsFunc(complete, func(done *Completed) bool { return done.ID == id }) {
			continue
		}
		c.remember(id, Below(c.cfg.Folder, fmt.Sprintf("chk-%d", id)))
		c.emit(NotifyAborted{Checkpoint: id, Cause: fmt.Sprintf("checkpoint %d was not complete when its JobMaster was lost", id), Tasks: tasks})
	}
	return c.takeEffects()
}

// MayHaveOrphans says that a previous JobMaster may have triggered checkpoints, so Ended cleans up after them even if
// none has completed. Call it only after Kept has registered all stored checkpoints.
func (c *Coordinator) MayHaveOrphans() { c.anyTriggered = true }

// operationOf returns the request that produced l, as far as the previous JobMaster stored it.
func (c *Coordinator) operationOf(l *Completed) *operation {
	for _, id := range l.Triggers {
		if op := c.ops.byID[id]; op != nil {
			return op
		}
	}
	return &operation{Operation: Operation{Kind: l.Kind, Checkpoint: l.ID, Location: l.Folder}}
}

// addInherited adds a previous JobMaster's checkpoint to the statistics, and restores the status of its requests.
func (c *Coordinator) addInherited(from *Completed) {
	if len(from.Triggers) == 0 && from.Folder != Below(c.cfg.Folder, fmt.Sprintf("chk-%d", from.ID)) { // the job was started from it
		c.stats.restored = restoredOf(from, from.At)
		return
	}
	c.stats.addInherited(from)
	for _, id := range from.Triggers {
		op := &operation{
			Request: Request{ID: id, Kind: from.Kind, Cancel: from.Cancel}, Operation: Operation{ID: id, Kind: from.Kind, Checkpoint: from.ID, Location: from.Folder},
		}
		c.ops.byID[id] = op
		if from.Kind.Stops() {
			continue // TakenOver decides the outcome of a stop request
		}
		c.ops.finish(op, time.UnixMilli(from.At), from.Folder, nil)
	}
}

// addInherited adds a checkpoint that is known only from its pointer.
func (s *statistics) addInherited(from *Completed) {
	c := statsOf(from)
	if from.Stats != nil {
		s.sample(c)
	}
	s.history = append([]*core.CheckpointStats{c}, s.history...)
	s.counts.completed++
	if from.Kind.Savepoint() {
		s.latest.savepoint = c
	} else {
		s.latest.completed = c
	}
	s.trim()
}

// deployed returns the tasks that are deployed on a TaskManager.
func (c *Coordinator) deployed() []Task {
	var tasks []Task
	for v, of := range c.cfg.Subtasks() {
		for s, at := range of {
			switch at.State {
			case core.ExecutionDeploying, core.ExecutionInitializing, core.ExecutionRunning:
				tasks = append(tasks, Task{v, s, at.Attempt})
			default:
			}
		}
	}
	return tasks
}
