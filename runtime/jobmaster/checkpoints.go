package jobmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/control/jobstart"
	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
	"github.com/flink-go/flink-go/internal/engine/masking"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// keyCheckpoint is the log key of a checkpoint's id.
const keyCheckpoint = "checkpoint"

// checkpoints executes the effects of the checkpoint coordinator. It calls tasks through their outboxes and does
// storage I/O asynchronously. The main goroutine owns its state.
type checkpoints struct {
	*checkpointLegacy
	flow    *flowcontrol.Controller // lets barriers pass full buffers; created on first use
	chooser epoch.Chooser
	flush   flushing
	watch   watch
	readers int // calls of Preload; deletions wait for them, because their checkpoint may be subsumed

	m                *JobMaster
	storage          *storage.Registry
	settings         checkpoint.Settings
	folder           string // URL of the job's checkpoint folder; "" if none is configured
	vertices         map[core.VertexID]int
	refilled         string      // URL of the snapshot whose files the checkpoint of a refill refers to
	marksFinal       bool        // see markFinal
	first            int64       // lowest checkpoint ID that belongs to this job
	self             owner       // identity for the owner file; zero until start tries to claim the folder
	owned            atomic.Bool // the owner file in the folder names this job
	journal          journal
	inputPointers    inputPointers
	orphans          []int64  // IDs of uncommitted checkpoints of an earlier JobMaster
	orphanSavepoints []string // URLs of uncommitted savepoints of an earlier JobMaster
	recoveredID      int64    // latest checkpoint found in a takeover; 0 if none
	program          []byte   // see jobstart.Program; set at the first checkpoint

	effects []checkpoint.Effect // queue of effects to execute
	running bool

	writes     map[string]*metadataWrite // metadata writes in progress, by folder
	starting   bool                      // start is still preparing the folder
	plan       jobstart.Plan             // how the job starts
	waitReason string                    // latest storage error that delays the start
	stopping   atomic.Bool               // the job is ending, so retries should stop
	jobEnded   bool                      // the job has ended
	deletes    []deletion                // queued deletions
	deleting   []*deletion               // deletions in progress
	handedOn   <-chan struct{}           // see handOnFallbacks; nil if there are none
	cleaned    func()                    // set when the job ends; called once no deletion is left
}

func newCheckpoints(m *JobMaster) (*checkpoints, error) {
	c, err := settingsOf(&m.cfg)
	if err != nil {
		return nil, err
	}
	c.m, c.checkpointLegacy, c.refilled = m, m.stock, m.seat.Replaced.Location
	job := m.cfg.Job
	c.inputPointers.warnings.Mask = func() *masking.Masker { return masking.New(job, nil) }
	c.marksFinal = m.cfg.Resumes && slices.ContainsFunc(job.Vertices, hasProvisionalSource)
	for i := range job.Vertices {
		c.vertices[job.Vertices[i].ID] = i
	}
	if r := m.cfg.Recover; r != nil {
		c.journal.stored = r.Pointers
		c.journal.restarts = r.Job.GetRestarts()
	}
	if c.core != nil { // It is inherited.
		c.core.Move(job, c.subtasks, m.snapshotSources)
		if m.seat.Terms.Joined != "" {
			c.core.Refilled()
		}
		c.core.Reconfigure(c.settings, cmp.Or(job.Config.StateBackend, m.cfg.StateBackend))
		if m.seat.Terms.Upgrade { // the trial of an upgrade must process some records before its first checkpoint
			c.core.Postpone()
		}
		return c, nil
	}
	c.core = checkpoint.New(checkpoint.Config{
		Job: job, Settings: c.settings, Folder: c.folder, Nearby: m.cfg.Nearby, Release: m.cfg.Release, History: m.cfg.CheckpointHistory,
		Backend: cmp.Or(job.Config.StateBackend, m.cfg.StateBackend), Subtasks: c.subtasks, Sources: m.snapshotSources, Reserved: reserved(&m.cfg),
	})
	return c, nil
}

// settingsOf merges and validates the checkpoint settings of job and cluster, and resolves their directories.
func settingsOf(cfg *config) (*checkpoints, error) {
	job := cfg.Job
	c := &checkpoints{
		storage: cfg.Storage, settings: checkpoint.Merge(job.Config.Checkpointing, cfg.Checkpointing),
		vertices: map[core.VertexID]int{}, writes: map[string]*metadataWrite{}, first: 1,
		checkpointLegacy: new(checkpointLegacy),
	}
	if job.Config.Staged() { // the cluster's interval is for streaming jobs
		c.settings.Interval = 0
	}
	subscribes := slices.ContainsFunc(job.Topics, func(use graph.TopicUse) bool { return use.Type == nil })
	if subscribes && job.Config.Checkpointing.Retention == "" && c.settings.Retention == checkpoint.NoExternalized {
		// A mistake in its publisher can fail the job, and the topic no longer has the records to rebuild its state.
		c.settings.Retention = checkpoint.DeleteOnCancellation
	}
	if job.RefillOf != (core.JobID{}) {
		if c.settings.Interval <= 0 {
			return nil, core.E("refill job", core.Invalid, job.RefillOf.String(),
				errors.New("a refill needs checkpoints: set execution.checkpointing.interval"))
		}
		c.settings = c.settings.ForFilling()
	}
	if c.settings.Directory == "" && c.settings.Interval > 0 {
		return nil, core.E("set up checkpoints", core.Invalid, job.ID.String(),
			errors.New("no folder is configured for them (execution.checkpointing.dir)"))
	}
	if err := checkProvisional(job, c.settings); err != nil {
		return nil, err
	}
	if c.settings.Directory != "" {
		dir, err := c.storage.Clean(c.settings.Directory)
		if err != nil {
			return nil, fmt.Errorf("set up checkpoints: execution.checkpointing.dir: %w", err)
		}
		c.settings.Directory, c.folder = dir, checkpoint.Below(dir, job.ID.String())
	}
	if c.settings.SavepointDir != "" {
		dir, err := c.storage.Clean(c.settings.SavepointDir)
		if err != nil {
			return nil, fmt.Errorf("set up checkpoints: execution.checkpointing.savepoint-dir: %w", err)
		}
		c.settings.SavepointDir = dir
	}
	return c, nil
}

func (c *checkpoints) subtasks() [][]checkpoint.Subtask {
	from := c.m.exec.Subtasks()
	out := make([][]checkpoint.Subtask, len(from))
	for v := range from {
		out[v] = make([]checkpoint.Subtask, len(from[v]))
		for s, at := range from[v] {
			out[v][s] = checkpoint.Subtask{Attempt: at.Attempt, State: at.State}
		}
	}
	return out
}

// context returns the checkpoint settings and the restore point that are sent with a deployment.
func (c *checkpoints) context() *pb.CheckpointContext {
	out := &pb.CheckpointContext{Enabled: c.settings.Interval > 0, Directory: c.folder, AtLeastOnce: c.settings.AtLeastOnce, Roots: c.roots()}
	if l := c.core.Latest(); l != nil {
		out.Restore, out.RestoredCheckpoint, out.Unsettled = l.Folder, l.ID, c.core.Unsettled()
		out.AllowNonRestored = c.dropsState()
	}
	seat := &c.m.seat
	if seat.Terms.Joined != "" && c.latest() == seat.Replaced.ID {
		out.Restore, out.RestoredCheckpoint, out.AllowNonRestored = seat.Terms.Joined, seat.Replaced.ID, true
		if !seat.Terms.Provisional { // The differences will correct whatever the sinks commit.
			out.Unsettled = 0
		}
	}
	return out
}

// dropsState reports whether non-restored state is allowed in the latest checkpoint. A submission allows it in the
// snapshot that it names, and an upgrade in the job's own checkpoints.
func (c *checkpoints) dropsState() bool {
	r, l := c.m.cfg.Job.Restore, c.core.Latest()
	started := l != nil && (l.Folder == c.restored || slices.Contains(c.fallbacks, l.Folder))
	return r.AllowNonRestored && (r.Path == "" || started)
}

// latest returns the ID of the checkpoint that tasks restore from, or 0 if they start without state.
func (c *checkpoints) latest() int64 {
	if l := c.core.Latest(); l != nil {
		return l.ID
	}
	return c.m.seat.Replaced.ID
}

// syncJobState passes the current status of the job and its tasks to the coordinator.
func (c *checkpoints) syncJobState() {
	x, now := c.m.exec, time.Now()
	switch s := x.Status(); {
	case s.Terminal():
	case s == core.JobCancelling && c.m.seat.Suspended():
		c.run(c.core.Halt(now, errRescaled))
	case s == core.JobCancelling:
		c.run(c.core.Halt(now, errors.New("the job is being canceled")))
	case s == core.JobFailing:
		c.run(c.core.Halt(now, fmt.Errorf("the job has failed: %w", x.Failure())))
	default:
		steady := x.Steady()
		if !c.m.seat.Ran() && (steady || x.StageRuns()) {
			c.m.onAllRunning()
		}
		c.run(c.core.Follow(now, steady, x.Failure()))
	}
}

// run executes the coordinator's effects in order. A reentrant call only queues them.
func (c *checkpoints) run(effects []checkpoint.Effect) {
	if c.core.Latest() != nil {
		c.m.exec.Checkpointed()
	}
	c.effects = append(c.effects, effects...)
	if c.running {
		return
	}
	c.running = true
	for len(c.effects) > 0 {
		e := c.effects[0]
		c.effects = c.effects[1:]
		c.carryOut(e)
	}
	c.running = false
	c.m.wakeAwaited()
	if !c.m.running {
		c.m.armTimer()
	}
}

func (c *checkpoints) carryOut(e checkpoint.Effect) {
	m := c.m
	switch e := e.(type) {
	case checkpoint.Trigger:
		c.trigger(e)
	case checkpoint.WriteMetadata:
		c.write(e)
	case checkpoint.StorePointers:
		c.store(e)
	case checkpoint.NotifyCompleted:
		c.completed(e)
		if e.Final {
			c.advanceInputs(e.Checkpoint)
		}
		if m.cfg.Journal == nil {
			m.applySeat(m.seat.Committing())
		}
		if e.Checkpoint > c.recoveredID { // a takeover announces the recovered checkpoint again; that one is not new
			c.sweepOrphans()
		}
	case checkpoint.NotifyAborted:
		level := slog.LevelInfo
		if e.Fault {
			level = slog.LevelWarn
		}
		m.log.Log(context.Background(), level, "checkpoint aborted", keyCheckpoint, e.Checkpoint, keyCause, e.Cause)
		event := &pb.CheckpointTasksRequest_Aborted{Aborted: &pb.CheckpointAborted{Checkpoint: e.Checkpoint, Cause: e.Cause}}
		c.notifyTasks(e.Tasks, func(in *pb.CheckpointTasksRequest) { in.Event = event }, func([]checkpoint.Task, error) {})
		if e.Fault {
			c.look(false)
			m.applySeat(m.seat.CheckpointFailed(e.Cause))
		}
	case checkpoint.Discard:
		c.discard(e.Folder)
	case checkpoint.DeleteFiles:
		for files := range slices.Chunk(e.Files, 100) {
			c.delete(deletion{what: strings.Join(files, ", "), shared: files, do: func(ctx context.Context) error {
				return c.deleteFiles(ctx, files)
			}})
		}
	case checkpoint.ListShared:
		c.listShared(e)
	case checkpoint.Clean:
		if c.folder != "" {
			c.delete(deletion{what: c.folder, do: func(ctx context.Context) error { return c.clean(ctx, e.Kept) }})
		}
	case checkpoint.DropFallback:
		c.dropFallback(e.Folder)
	case checkpoint.RequestSettling:
		c.requestSettling(e)
	case checkpoint.SendEpoch:
		m.sendToTask(c.attempt(e.Task), e.Message.Encode())
	case checkpoint.GoBack:
		c.rollBack(e)
	case checkpoint.Restart:
		m.apply(m.exec.GoBack(time.Now(), m.failure(core.E("run job", core.Unavailable, m.cfg.Job.ID.String(), e.Cause))))
	case checkpoint.FailJob:
		m.apply(m.exec.Fail(time.Now(), m.failure(e.Cause)))
	case checkpoint.CancelJob:
		m.applySeat(m.seat.CancelAtSavepoint())
	default:
		panic(fmt.Sprintf("jobmaster: unknown effect %T", e))
	}
}

// notifyTasks sends a checkpoint event in one call per TaskManager. If a call fails, failed receives its tasks.
func (c *checkpoints) notifyTasks(tasks []checkpoint.Task, event func(*pb.CheckpointTasksRequest), failed func([]checkpoint.Task, error)) {
	m := c.m
	byTM := map[core.ResourceID][]checkpoint.Task{}
	for _, t := range tasks {
		id, on, ok := m.exec.CurrentOf(m.cfg.Job.Vertices[t.Vertex].ID, t.Subtask)
		if ok && id.Attempt == t.Attempt {
			byTM[on] = append(byTM[on], t)
		}
	}
	for _, on := range slices.Sorted(maps.Keys(byTM)) {
		there, tm := byTM[on], m.tms[on]
		if tm == nil {
			continue // the TaskManager was lost, and its tasks are about to restart
		}
		in := &pb.CheckpointTasksRequest{JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes()}
		for _, t := range there {
			in.Attempts = append(in.Attempts, attemptToProto(c.attempt(t)))
		}
		event(in)
		m.post(tm, func(ctx context.Context) error {
			if err := c.markFinal(ctx, in.GetCompleted()); err != nil {
				return err
			}
			_, err := tm.gateway.CheckpointTasks(ctx, in)
			return err
		}, func(err error) {
			if err != nil {
				failed(there, fmt.Errorf("TaskManager %s was not reached: %w", tm.id, err))
			}
		})
	}
}

func (c *checkpoints) attempt(t checkpoint.Task) core.ExecutionAttemptID {
	return c.m.exec.AttemptOf(t.Vertex, t.Subtask, t.Attempt)
}

func (c *checkpoints) trigger(e checkpoint.Trigger) {
	id := e.Barrier.GetId()
	if err := c.watch.refusal; err != nil && c.isOwn(e.Barrier.GetDirectory(), id) {
		c.run(c.core.Written(time.Now(), id, err)) // The tasks would write files that nobody could use or delete.
		return
	}
	c.m.log.Debug("checkpoint begins", keyCheckpoint, id, "kind", e.Barrier.GetKind(), "tasks", len(e.Tasks))
	event := &pb.CheckpointTasksRequest_Trigger{Trigger: e.Barrier}
	c.notifyTasks(e.Tasks, func(in *pb.CheckpointTasksRequest) { in.Event = event }, func(tasks []checkpoint.Task, err error) {
		c.run(c.core.Decline(time.Now(), tasks[0], id, &pb.ErrorInfo{Message: err.Error(), Kind: core.Unavailable.String()}))
	})
}

func (c *checkpoints) completed(e checkpoint.NotifyCompleted) {
	c.m.log.Debug("checkpoint is complete", keyCheckpoint, e.Checkpoint, "final", e.Final)
	if e.Final {
		for op, s := range c.m.sources {
			c.m.sendSourceEvents(op, s, s.splits.Completed(e.Checkpoint))
		}
	}
	event := &pb.CheckpointTasksRequest_Completed{Completed: &pb.CheckpointCompleted{Checkpoint: e.Checkpoint, Provisional: !e.Final, Held: e.Held, Stop: e.Stop}}
	c.notifyTasks(e.Tasks, func(in *pb.CheckpointTasksRequest) { in.Event = event }, func(tasks []checkpoint.Task, err error) {
		if !e.Stop {
			return // the next completion notice, or a restore, also covers this checkpoint
		}
		ids := make([]core.ExecutionAttemptID, len(tasks))
		for i, t := range tasks {
			ids[i] = c.attempt(t)
		}
		c.m.apply(c.m.exec.FailAttempts(time.Now(), ids, c.m.failure(fmt.Errorf("stop with savepoint %d: %w", e.Checkpoint, err))))
	})
}

// report passes a task's acknowledgment, decline or request for a checkpoint to the coordinator.
func (c *checkpoints) report(r *pb.CheckpointReport) error {
	id, err := attemptFromProto(r.GetAttempt())
	if err != nil {
		return core.E("take report of checkpoint", core.Invalid, "", err)
	}
	v, known := c.vertices[id.Vertex]
	if !known || !c.m.exec.Knows(id) {
		return nil // the report is from an earlier run of the job
	}
	t, now := checkpoint.Task{Vertex: v, Subtask: id.Subtask, Attempt: id.Attempt}, time.Now()
	switch o := r.GetOutcome().(type) {
	case *pb.CheckpointReport_Snapshot:
		c.run(c.core.Acknowledge(now, t, r.GetCheckpoint(), o.Snapshot, r.GetMetrics()))
	case *pb.CheckpointReport_Declined:
		c.m.log.Info("task declined a checkpoint", keyCheckpoint, r.GetCheckpoint(), keyAttempt, id, keyCause, o.Declined.GetMessage())
		cause := &pb.ErrorInfo{Message: o.Declined.GetMessage(), Kind: o.Declined.GetKind()}
		tm := c.taskManagerOf(v, id.Subtask)
		if tm != nil && cause.GetMessage() != "" {
			cause.Message += fmt.Sprintf(" (TaskManager %s on %s)", tm.id, tm.host)
		}
		c.run(c.core.Decline(now, t, r.GetCheckpoint(), cause))
	case *pb.CheckpointReport_Waits:
		if c.m.exec.Current(id) {
			c.run(c.core.Waits(now, t))
		}
	default:
		return core.E("take report of checkpoint", core.Invalid, id.String(), fmt.Errorf("unknown outcome %T", o))
	}
	return nil
}
