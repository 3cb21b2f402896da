package checkpoint

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// maxAbortedAtOnce bounds of how many checkpoints tasks are told that they are over: of all that may have been under way, and more.
const maxAbortedAtOnce = 100

// TakenOver says that tasks go on that were deployed by another JobMaster of the job: they learn that the latest final checkpoint is
// complete, since whoever wrote it may not have said so, and that all others up to the highest id that any of them has seen, are not.
// stop says that the latest is a savepoint to stop with, in which all of them took part: they end.
func (c *Coordinator) TakenOver(now time.Time, highest int64, stop bool) []Effect {
	c.begin(now)
	c.StartAt(highest + 1)
	l, final := c.store.latest(), c.final.latest
	if stop {
		c.stop = c.kept(l)
	}
	for _, op := range c.ops.byID {
		if op != c.stop && op.stops() && !op.Done {
			c.ops.finish(op, c.now, op.Location, core.E("stop job with savepoint", core.Conflict, c.cfg.Job.ID.String(),
				fmt.Errorf("the savepoint %s is complete and can be used, but the job was restarted, and resumes from it", op.Location)))
		}
	}
	tasks := c.deployed()
	if interval := c.cfg.Settings.Interval; l != nil && interval > 0 && len(tasks) > 0 { // no later than without the change, as far as clocks agree
		c.next = time.UnixMilli(min(l.At, now.UnixMilli())).Add(interval)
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
	return c.end()
}

// kept is what became of the request for a checkpoint, as far as another JobMaster has stored it.
func (c *Coordinator) kept(l *Completed) *operation {
	for _, id := range l.Triggers {
		if op := c.ops.byID[id]; op != nil {
			return op
		}
	}
	return &operation{Operation: Operation{Kind: l.Kind, Checkpoint: l.ID, Location: l.Folder}}
}

// shown makes a checkpoint that another JobMaster has taken known to people, and to those who asked for it.
func (c *Coordinator) shown(from *Completed) {
	if len(from.Triggers) == 0 && from.Folder != Below(c.cfg.Folder, fmt.Sprintf("chk-%d", from.ID)) { // the job was started from it
		c.stats.restored = &core.RestoredCheckpoint{ID: from.ID, At: from.At, Savepoint: from.Kind.Savepoint(), Path: from.Folder}
		return
	}
	c.stats.kept(from)
	for _, id := range from.Triggers {
		op := &operation{
			Request: Request{ID: id, Kind: from.Kind, Cancel: from.Cancel}, Operation: Operation{ID: id, Kind: from.Kind, Checkpoint: from.ID, Location: from.Folder},
		}
		c.ops.byID[id] = op
		if from.Kind.Stops() {
			continue // TakenOver tells what came of it
		}
		c.ops.finish(op, time.UnixMilli(from.At), from.Folder, nil)
	}
}

// kept enters a checkpoint of which no more is known than what its pointer says.
func (s *statistics) kept(from *Completed) {
	c := from.Stats
	if c == nil {
		c = &core.CheckpointStats{
			ID: from.ID, Kind: string(from.Kind), Status: core.CheckpointCompleted, Trigger: from.At, LatestAck: -1, Path: from.Folder,
		}
	} else {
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

// deployed are the tasks that are at a TaskManager.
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
