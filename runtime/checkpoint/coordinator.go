package checkpoint

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/epoch"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

const (
	// requestTimeout is how long a request waits for all tasks of the job to be running.
	requestTimeout = 30 * time.Second
	// minRetryDelay and maxRetryDelay bound the backoff after consecutive aborted checkpoints.
	minRetryDelay, maxRetryDelay = 50 * time.Millisecond, 5 * time.Second
	// A task that waits to commit gets commitTimeout to finish after a checkpoint, before another one is triggered for
	// it. It gets shortCommitTimeout if that checkpoint may have started before the task's input ended.
	commitTimeout, shortCommitTimeout = 5 * time.Second, 100 * time.Millisecond
	// maxRememberedAborts is how many aborted checkpoints are remembered, to clean up after late acknowledgments.
	maxRememberedAborts = 64
)

// Config describes the job of a Coordinator. All fields except History and Backend must be set.
type Config struct {
	Job      *graph.JobGraph
	Settings Settings
	Folder   string // URL of the folder of all checkpoints of the job
	// Nearby means that Folder is the unconfigured local default, which other machines may not reach.
	Nearby  bool
	Release string // flink-go version, recorded in the metadata
	History int    // number of checkpoints kept in the statistics, at least 1
	Backend string // name of the state backend, for display
	// Reserved is the Next field of the stored pointers (see StorePointers), or 0 if the job stores none.
	Reserved int64

	// Subtasks returns the current attempts, by vertex and subtask.
	Subtasks func() [][]Subtask
	// Sources is called when a checkpoint is triggered. It returns the state of the JobMaster's split assigners.
	Sources func(checkpoint int64) []*pb.CoordinatorSnapshot
}

// Coordinator coordinates the checkpoints of one job, and must be used from one goroutine. Each method that takes the
// time is an event, and returns the effects to carry out in order. Checkpoint IDs increase and are never reused.
type Coordinator struct {
	cfg               Config
	nextID            int64
	anyTriggered      bool  // the job has triggered a checkpoint
	steady            bool  // all tasks are running or have finished
	firstSinceRestart int64 // ID of the first checkpoint since tasks last (re)started
	halted            error // if set, the reason why no more checkpoints start
	pending           []*pending
	store             store
	pointers          pointers
	final             finality
	inherited         []*Completed // registered and not final yet, so they may have a Fallback
	startedFrom       string       // URL of the newest registered snapshot that is not the job's own checkpoint
	noFallback        error        // see NoFallback
	shared            sharedFiles
	sweep             sweep
	failures          failures
	stats             statistics
	ops               operations
	queue             []*operation         // requests whose checkpoint has not started
	stop              *operation           // the stop request whose savepoint is complete, while the job ends
	restartCause      error                // cause of the latest restart
	waiting           map[Task]*commitWait // tasks whose input has ended and that wait for a checkpoint to commit
	aborted           map[int64]string
	abortedOrder      []int64 // keys of aborted, oldest first
	folderConflicts   []int64 // aborted checkpoints whose folder already held another checkpoint
	failedFollowUp    int64   // savepoint whose follow-up checkpoint failed; see needsFollowUp

	pacer        *epoch.Pacer // nil unless the job is known to be that of a materialized table
	phase        phaseLock
	idle         idleness
	nextPeriodic time.Time // when the next periodic checkpoint is due; zero if none is
	pausedUntil  time.Time // end of the MinPause, which delays unrequested checkpoints only
	backoffUntil time.Time // end of the backoff after an aborted checkpoint
	retries      int       // consecutive aborted checkpoints
	retryDue     bool      // an aborted checkpoint is to be retried
	hurry        bool      // the next checkpoint does not wait for the interval
	preloading   bool      // see Preloading
	forceFull    bool      // the next checkpoint must be full, as the job does not own the earlier files

	restoreFailed bool

	now time.Time
	out []Effect
}

// commitWait tracks a task that waits for a checkpoint in order to commit.
type commitWait struct {
	checkpoint int64     // the checkpoint that will let it commit; 0 if none has started
	certain    bool      // the checkpoint was triggered after the task began to wait
	deadline   time.Time // set once the checkpoint is final; the task should have finished by then
}

// New makes a Coordinator for a job that has no checkpoint yet; see Restored.
func New(cfg Config) *Coordinator {
	if cfg.Reserved <= 0 {
		cfg.Reserved = math.MaxInt64
	}
	return &Coordinator{
		cfg: cfg, nextID: 1, pointers: pointers{reserved: cfg.Reserved}, store: store{retained: cfg.Settings.Retained}, shared: sharedFiles{},
		final:    finalityOf(cfg.Job),
		failures: failures{tolerable: cfg.Settings.TolerableFailures}, stats: statistics{keep: cfg.History},
		ops: operations{byID: map[string]*operation{}}, waiting: map[Task]*commitWait{}, aborted: map[int64]string{},
	}
}

// StartAt sets the lowest ID for future checkpoints, because lower ones have been used.
func (c *Coordinator) StartAt(id int64) { c.nextID = max(c.nextID, id) }

// Move resumes a halted Coordinator with a new graph of the same job, whose tasks restore the latest checkpoint.
// Earlier requests and retained checkpoints are kept.
func (c *Coordinator) Move(job *graph.JobGraph, subtasks func() [][]Subtask, sources func(int64) []*pb.CoordinatorSnapshot) {
	c.cfg.Job, c.cfg.Subtasks, c.cfg.Sources = job, subtasks, sources
	c.halted, c.steady, c.preloading = nil, false, false
	clear(c.waiting)
	c.phase, c.pacer = phaseLock{}, nil
	if c.sweep.listing { // the old JobMaster will not deliver the listing
		c.sweep = sweep{wanted: true}
	}
	latest := c.final.latest
	c.final = finalityOf(job) // the new subtasks have to settle the restored checkpoint themselves
	c.final.latest = latest
}

// Latest returns the checkpoint that tasks restore, or nil if they start without state.
func (c *Coordinator) Latest() *Completed { return c.store.latest() }

// Restored records that the job starts from an existing checkpoint. shared are its SharedFiles, which the job now owns
// unless from is Foreign. For a job that restarts under its own ID, call it for each retained checkpoint, oldest first.
func (c *Coordinator) Restored(now time.Time, from Completed, shared []string) {
	c.register(from, shared)
	c.stats.restoredFrom(&from, now)
}

// ShareNothing makes the next checkpoint share no file with earlier ones.
func (c *Coordinator) ShareNothing() { c.forceFull = true }

// register adds a checkpoint that existed before this Coordinator.
func (c *Coordinator) register(from Completed, shared []string) {
	c.nextID = max(c.nextID, from.ID+1)
	if !c.final.provisional() { // otherwise the sources report when it is final
		c.final.latest, from.Sources = from.ID, nil
	}
	c.store.add(&from, c.final.latest)
	names := namesIn(c.cfg.Folder, from.Folder)
	c.forceFull = !c.sharesWith(&from)
	if c.forceFull {
		c.startedFrom = from.Folder
	}
	if from.ID > c.final.latest && !from.Kind.Savepoint() {
		c.inherited = append(c.inherited, &from)
	}
	newest := from.ID
	if from.Foreign {
		newest = forever
	}
	for _, file := range shared {
		c.shared.use(names.of(file), newest)
	}
	c.sweep.wanted = true
}

// sharesWith reports whether the next checkpoint may refer to the files of a restored one.
func (c *Coordinator) sharesWith(restored *Completed) bool {
	_, inside := below(c.cfg.Folder, restored.Folder)
	return inside && !restored.Foreign
}

// Recovered records in the statistics that tasks restart from the latest checkpoint.
func (c *Coordinator) Recovered(now time.Time) {
	if l := c.store.latest(); l != nil {
		c.stats.restoredFrom(l, now)
	}
}

func (c *Coordinator) advanceClock(now time.Time) {
	if now.After(c.now) {
		c.now = now
	}
}

func (c *Coordinator) takeEffects() []Effect {
	c.pace()
	c.noteIdleness()
	c.triggerDue()
	out := c.out
	c.out = nil
	return out
}

func (c *Coordinator) emit(e Effect) { c.out = append(c.out, e) }

// Follow updates the state of the job's tasks, and must be called after every possible change. steady means that all
// tasks are running or have finished. Otherwise cause is the failure, if there was one.
func (c *Coordinator) Follow(now time.Time, steady bool, cause error) []Effect {
	c.advanceClock(now)
	switch {
	case steady:
		if !c.steady && c.cfg.Settings.Interval > 0 && c.nextPeriodic.IsZero() {
			c.nextPeriodic = c.now.Add(c.cfg.Settings.Interval)
		}
		if !c.steady {
			c.steady, c.firstSinceRestart, c.idle.checkpoint = true, c.nextID, 0
		}
		c.startSweep()
		c.abortForFinishedTasks()
		c.settle() // a source may have finished
	case c.steady || c.stop != nil: // after a takeover, the job may be stopping although some tasks are gone
		c.steady = false
		if cause == nil {
			cause = errors.New("not all tasks of the job run any more")
		}
		c.interrupted(cause)
	}
	return c.takeEffects()
}

// interrupted aborts the pending checkpoints, because some tasks will restart from the latest completed one.
func (c *Coordinator) interrupted(cause error) {
	for _, w := range c.waiting {
		*w = commitWait{} // tasks of other regions keep running, and report only once that they wait
	}
	c.sweep.wanted = true
	c.abortAll(fmt.Errorf("tasks restart: %w", cause))
	c.restartCause = cause
	if op := c.stop; op != nil {
		c.stop = nil
		if op.Halt { // some tasks may have finished while others wait to, so all must restart
			cause = fmt.Errorf("the job failed while it stopped at checkpoint %d: %w", op.Checkpoint, cause)
			c.ops.finish(op, c.now, op.Location, cause)
			c.emit(Restart{cause})
			return
		}
		c.ops.finish(op, c.now, op.Location, core.E("stop job with savepoint", core.Conflict, c.cfg.Job.ID.String(),
			fmt.Errorf("the savepoint %s is complete and can be used, but the job failed while it stopped, and resumes from it: %w", op.Location, cause)))
		// Some tasks have stopped and others are still running, so all must restart.
		c.emit(FailJob{fmt.Errorf("the job failed while it stopped with savepoint %s: %w", op.Location, cause)})
	}
}

// abortForFinishedTasks aborts and retries the checkpoints that wait for a task that has since finished.
func (c *Coordinator) abortForFinishedTasks() {
	if len(c.pending) == 0 && len(c.waiting) == 0 {
		return
	}
	at := c.cfg.Subtasks()
	over := func(t Task) bool { return at[t.Vertex][t.Subtask] != Subtask{t.Attempt, core.ExecutionRunning} }
	maps.DeleteFunc(c.waiting, func(t Task, _ *commitWait) bool { return over(t) })
	for _, p := range slices.Clone(c.pending) {
		if t, without := p.first(over); without {
			c.abortAndRetry(p, fmt.Errorf("%s finished without it", taskName(c.cfg.Job, t.Vertex, t.Subtask)))
		}
	}
}

// Halt aborts the pending checkpoints and prevents new ones, because the job is ending.
func (c *Coordinator) Halt(now time.Time, cause error) []Effect {
	c.advanceClock(now)
	c.halt(cause)
	return c.takeEffects()
}

func (c *Coordinator) halt(cause error) {
	if c.halted != nil {
		return
	}
	c.halted, c.steady = cause, false
	c.abortAll(cause)
	c.refuseQueue(cause)
}

// RestoreFailed makes Ended keep the checkpoints of a failed or canceled job, whatever its retention. The cause may be
// repairable, and they are the only copy of the job's state.
func (c *Coordinator) RestoreFailed() { c.restoreFailed = true }

// Ended records that the job has ended, and deletes the checkpoints that are not retained.
func (c *Coordinator) Ended(now time.Time, status core.JobStatus) []Effect {
	c.advanceClock(now)
	c.halt(fmt.Errorf("the job is %s", status))
	if op := c.stop; op != nil {
		c.stop = nil
		var failure error
		if status != core.JobFinished {
			failure = core.E("stop job with savepoint", core.Conflict, c.cfg.Job.ID.String(),
				fmt.Errorf("the savepoint %s is complete and can be used, but the job is %s", op.Location, status))
		}
		c.ops.finish(op, c.now, op.Location, failure)
	}
	for _, id := range c.abortedOrder { // tasks may have written files after the abort
		c.emit(Discard{c.aborted[id]})
	}
	if !c.cfg.Settings.Retention.Keeps(status) && !c.restoreFailed {
		for _, own := range c.store.own {
			c.discard(own)
		}
		c.store = store{retained: c.store.retained}
		c.deleteUnused()
	}
	elsewhere := c.shared.unusedElsewhere(c.store.lowest()) // Clean finds only the files in the job's folder.
	if len(elsewhere) > 0 {
		c.emit(DeleteFiles{elsewhere})
	}
	if c.anyTriggered {
		c.emit(Clean{append(c.store.ids(), c.folderConflicts...)})
	}
	return c.takeEffects()
}
