package jobmaster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// journal tracks the writes to the Journal and the actions that wait for them. It belongs to the main goroutine.
type journal struct {
	undecided     []func() // actions that wait until the latest checkpoint is known
	finishPending bool     // the job has ended, and finish waits for a write in progress
	onRecorded    func()   // deletes an ended job's checkpoints; nil before the end and after Recorded
	waitReason    string   // last logged reason why a write is delayed
	restarts      int64
	stored        *pb.CheckpointPointers // most recently written pointers; nil if none
}

// pointerExtras is the data that is stored with checkpoint pointers, besides the checkpoints and the next ID.
type pointerExtras struct {
	first int64 // lowest checkpoint ID that belongs to the job
	// The latest checkpoint's attempts, its already finished subtasks, and the core.GraphID of the run that took it.
	attempts []*pb.VertexAttempts
	finished []*pb.FinishedSubtasks
	run      []byte

	commits []*pb.VertexCommit // see storeCommit

	obsolete      []*pb.CheckpointPointer // see keepObsolete
	obsoleteFiles []string
}

func extrasOf(p *pb.CheckpointPointers) pointerExtras {
	return pointerExtras{
		first: p.GetFirst(), attempts: p.GetAttempts(), finished: p.GetFinished(), run: p.GetRun(),
		commits: p.GetCommits(), obsolete: p.GetObsolete(), obsoleteFiles: p.GetObsoleteFiles(),
	}
}

// reserved returns the limit of the checkpoint IDs that the coordinator may use before it must reserve more.
func reserved(cfg *config) int64 {
	switch {
	case cfg.Journal == nil:
		return 0
	case cfg.Recover != nil:
		return max(cfg.Recover.Pointers.GetNext(), 1)
	default:
		return checkpoint.ReservedAtFirst
	}
}

// store writes checkpoint pointers to the Journal asynchronously. The next leader recovers the job from them.
func (c *checkpoints) store(e checkpoint.StorePointers) {
	m, j := c.m, &c.journal
	if c.core.Undecided() { // otherwise the latest checkpoint is unchanged, and so are its attempts
		generations, finished := m.exec.Generations(), e.Pointers.GetFinished()
		if c.core.StoresHalt() {
			generations, finished = restarted(generations, m.exec.Graph()), nil
		}
		c.extras.attempts, c.extras.finished = attemptsToProto(m.cfg.Job.Vertices, generations), finished
		c.extras.run = m.exec.Graph().Bytes()
	}
	if c.core.StoresCheckpoint() {
		m.applySeat(m.seat.Committing())
	}
	e.Pointers.First, e.Pointers.Run = c.extras.first, c.extras.run
	e.Pointers.Attempts, e.Pointers.Finished = c.extras.attempts, c.extras.finished
	pointers := proto.CloneOf(e.Pointers)
	pointers.Savepoints = append(pointers.Savepoints, c.orphanSavepoints...) // they stay listed until they are deleted
	c.keepObsolete(pointers)
	pointers.Commits, j.stored = c.extras.commits, pointers
	rpc.Await(m.ep, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, m.cfg.Journal.StorePointers(ctx, pointers, func(cause error) {
			m.ep.Run(func() { c.storeWaits(cause) })
		})
	}, func(_ struct{}, err error) {
		if err != nil {
			m.retire(fmt.Errorf("store pointers to checkpoints: %w", err))
			return
		}
		if j.waitReason != "" {
			m.log.Info("pointers to checkpoints are stored again")
			j.waitReason = ""
		}
		c.run(c.core.Stored(time.Now()))
		c.decided()
	})
}

// restarted returns the generations that a restart would create. The pointer of a halting checkpoint names these, so
// that the next leader adopts none of the halted tasks. It would mistake their end for the end of the job.
func restarted(of map[core.VertexID][]scheduler.Generation, run core.GraphID) map[core.VertexID][]scheduler.Generation {
	for _, subtasks := range of {
		for i, g := range subtasks {
			subtasks[i] = scheduler.Generation{Graph: run, Attempt: g.Attempt + 1}
		}
	}
	return of
}

// storeWaits records and logs why the write of a checkpoint's pointer is delayed.
func (c *checkpoints) storeWaits(cause error) {
	c.core.StoreWaits(cause)
	if why := cause.Error(); why != c.journal.waitReason && c.core.Storing() {
		c.journal.waitReason = why
		c.m.log.Warn("checkpoints wait: the JobManagers cannot store that one is complete", keyCause, cause)
	}
}

// whenDecided runs do as soon as the latest checkpoint is known, which it is not while a new pointer is being stored.
func (c *checkpoints) whenDecided(do func()) {
	if c.core.Undecided() || len(c.journal.undecided) > 0 {
		c.journal.undecided = append(c.journal.undecided, do)
		return
	}
	do()
}

// decided resumes the actions and calls that waited for a write of pointers.
func (c *checkpoints) decided() {
	j := &c.journal
	for len(j.undecided) > 0 && !c.core.Undecided() {
		do := j.undecided[0]
		j.undecided = j.undecided[1:]
		do()
	}
	if len(j.undecided) == 0 && !c.core.Undecided() {
		for _, tm := range c.m.tms {
			c.m.next(tm)
		}
	}
	if j.finishPending && !c.core.Storing() {
		j.finishPending = false
		c.m.finish()
	}
}

// finishWhenStored finishes a terminated job as soon as no write of pointers is in progress.
func (m *JobMaster) finishWhenStored() {
	if m.checkpoints.core.Storing() {
		m.checkpoints.journal.finishPending = true
		return
	}
	m.finish()
}

// Recorded tells a JobMaster with a Journal that the end of the job is stored, so that it may delete the checkpoints
// that the job does not retain. It is idempotent.
func (m *JobMaster) Recorded() {
	m.ep.Run(func() {
		if do := m.checkpoints.journal.onRecorded; do != nil {
			m.checkpoints.journal.onRecorded = nil
			do()
		}
	})
}

// retire stops this JobMaster without ending its job, because leadership was lost or the stored state is uncertain.
// Wait returns the cause. Deletions in progress are safe: they only affect checkpoints without a stored pointer.
func (m *JobMaster) retire(cause error) {
	m.log.Warn("the JobMaster is fenced; the next leader recovers its job", keyCause, cause)
	m.fault = cause
	m.monitor.Stop()
	m.rm.stop()
	m.stopTick()
	close(m.broken)
	m.ep.Retire()
}

// journalStatus writes the restart count, the recent exceptions and a terminal failure to the Journal.
func (m *JobMaster) journalStatus(e scheduler.StatusChanged) {
	if m.cfg.Journal == nil {
		return
	}
	if n := int64(m.exec.Restarts()); n != m.checkpoints.journal.restarts {
		m.checkpoints.journal.restarts = n
		exceptions, err := json.Marshal(m.exec.Recent())
		if err != nil {
			panic(err) // cannot happen: the value holds only strings and numbers
		}
		m.cfg.Journal.Restarts(n, exceptions)
	}
	if e.To == core.JobFailing && !m.seat.OnTrial() { // after a failed trial, the job resumes with its previous graph
		m.cfg.Journal.Failing(failureToProto(scheduler.FailureOf(m.exec.Failure(), e.At)))
	}
}

func failureToProto(f scheduler.FailureInfo) *pb.ErrorInfo {
	return &pb.ErrorInfo{Message: f.Message, Stack: f.Stack, Kind: f.Kind, Type: f.Type}
}

// keptCheckpoint is a completed checkpoint that a JobMaster recovers in a takeover.
type keptCheckpoint struct {
	checkpoint.Completed
	meta *pb.CheckpointMetadata
}

// readKept reads the checkpoints that the stored pointers name, oldest first. It skips a missing or damaged checkpoint
// if it is too old for the job to restore from or roll back to. It reads the newest first, which shows that the storage
// is there.
func (c *checkpoints) readKept(ctx context.Context, stored *pb.CheckpointPointers) ([]keptCheckpoint, error) {
	var kept []keptCheckpoint
	for i, p := range slices.Backward(stored.GetCompleted()) {
		done, err := checkpoint.CompletedOf(p)
		if err != nil {
			return nil, err
		}
		older := i < len(stored.GetCompleted())-1 && (stored.GetFinal() == 0 || p.GetCheckpoint() < stored.GetFinal())
		var meta *checkpoint.Metadata
		read := func() (err error) {
			meta, err = checkpoint.Read(ctx, c.storage, p.GetFolder(), c.roots()...)
			return err
		}
		if older {
			err = retryStorage(ctx, c.startRetryPolicy(), read)
		} else {
			err = c.awaitFiles(ctx, p.GetFolder(), read)
		}
		if err == nil && c.isOwn(p.GetFolder(), p.GetCheckpoint()) && !bytes.Equal(meta.GetJobId(), c.m.cfg.Job.ID.Bytes()) {
			err = core.E("read checkpoint", core.Invalid, p.GetFolder(), fmt.Errorf("it is of another job, %x", meta.GetJobId()))
		}
		if err != nil && older && isPermanent(err) {
			c.m.log.Warn("an older checkpoint that the job had kept cannot be read any more", keyCheckpoint, p.GetCheckpoint(), keyCause, err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read checkpoint %d, which the job resumes from: %w", p.GetCheckpoint(), err)
		}
		done.Full, done.Sources = meta.GetFull(), meta.GetCoordinators()
		kept = append(kept, keptCheckpoint{done, meta.CheckpointMetadata})
	}
	slices.Reverse(kept)
	return kept, nil
}

// keptFromPointers lists the stored checkpoints without reading their metadata. That is enough to cancel the job.
func keptFromPointers(stored *pb.CheckpointPointers) ([]keptCheckpoint, error) {
	var kept []keptCheckpoint
	for _, p := range stored.GetCompleted() {
		done, err := checkpoint.CompletedOf(p)
		if err != nil {
			return nil, err
		}
		kept = append(kept, keptCheckpoint{done, nil})
	}
	return kept, nil
}

// takeOver loads the recovered checkpoints into the coordinator, and restores the split assigners from the latest.
// takeSources later adds the splits that readers have received since.
func (c *checkpoints) takeOver(kept []keptCheckpoint) error {
	c.core.Final(c.m.cfg.Recover.Pointers.GetFinal())
	for _, k := range kept {
		c.core.Kept(k.Completed, checkpoint.SharedFiles(k.meta))
		if !c.isOwn(k.Folder, k.ID) {
			c.fallbacks = append(c.fallbacks, k.Folder)
		}
	}
	c.core.Counted(c.m.cfg.Recover.Pointers)
	latest := kept[len(kept)-1]
	c.recoveredID = latest.ID
	if latest.Foreign {
		c.restored = latest.Folder
	}
	c.m.log.Info("job is taken over", "folder", latest.Folder, keyCheckpoint, latest.ID, "kind", latest.Kind)
	c.m.restoreFinished(latest.meta)
	return c.m.restoreSources(latest.meta)
}

// orphans returns the checkpoints among there that an earlier JobMaster of the job began, but stored no pointer to.
// They can never complete, because that JobMaster is fenced. Tasks may still be writing to their folders.
func orphans(stored *pb.CheckpointPointers, there []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(there), func(n int64) bool {
		return n < stored.GetFirst() || n >= stored.GetNext() || slices.ContainsFunc(stored.GetCompleted(), func(p *pb.CheckpointPointer) bool {
			return p.GetCheckpoint() == n
		})
	})
}

// orphanSavepoints returns the folders of savepoints that an earlier JobMaster of the job began, but stored no pointer
// to. No client was told that they are complete.
func orphanSavepoints(stored *pb.CheckpointPointers) []string {
	return slices.DeleteFunc(slices.Clone(stored.GetSavepoints()), func(folder string) bool {
		return slices.ContainsFunc(stored.GetCompleted(), func(p *pb.CheckpointPointer) bool { return p.GetFolder() == folder })
	})
}

// sweepOrphans deletes orphaned checkpoints and savepoints. It runs once a later checkpoint is complete, when no task
// writes to them any more. At the end of the job it searches again, as a deposed leader may have written more.
func (c *checkpoints) sweepOrphans() {
	if c.m.cfg.Recover == nil {
		return
	}
	stored := c.m.cfg.Recover.Pointers
	if c.jobEnded {
		c.orphanSavepoints = orphanSavepoints(stored)
	}
	for _, url := range c.orphanSavepoints {
		c.delete(deletion{what: url, do: func(ctx context.Context) error { return c.removeOrphanSavepoint(ctx, url) }})
	}
	c.orphanSavepoints = nil
	if c.jobEnded && c.folder != "" {
		c.delete(deletion{what: c.folder, do: func(ctx context.Context) error { return c.removeOrphans(ctx, stored) }})
		return
	}
	for _, n := range c.orphans {
		c.delete(deletion{what: checkpointName(n), do: func(ctx context.Context) error { return c.removeOrphan(ctx, n, stored.GetFirst() > 0) }})
	}
	c.orphans = nil
}

// remove deletes the folder of a checkpoint or savepoint, with all files in it that a job writes.
func (c *checkpoints) remove(ctx context.Context, url string) error {
	folder, err := c.storage.Open(ctx, url)
	if err != nil {
		return err
	}
	return checkpoint.Remove(ctx, folder)
}

// removeOrphanSavepoint deletes an incomplete savepoint. One with metadata may be complete, and is left to the user.
func (c *checkpoints) removeOrphanSavepoint(ctx context.Context, url string) error {
	folder, err := c.storage.Open(ctx, url)
	if err != nil {
		return err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name == checkpoint.MetadataName {
			return nil
		}
	}
	return checkpoint.Remove(ctx, folder)
}

// removeOrphans lists the job's folder and deletes the orphaned checkpoints in it.
func (c *checkpoints) removeOrphans(ctx context.Context, stored *pb.CheckpointPointers) error {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return ignoreNotFound(err)
	}
	var errs []error
	for _, n := range orphans(stored, numbersOf(entries)) {
		errs = append(errs, c.removeOrphan(ctx, n, stored.GetFirst() > 0))
	}
	return errors.Join(errs...)
}

// removeOrphan deletes a checkpoint that has no pointer. Unless sure is set, it keeps a complete checkpoint, which may
// belong to an earlier job with the same ID.
func (c *checkpoints) removeOrphan(ctx context.Context, n int64, sure bool) error {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	if !sure {
		if complete, err := c.complete(ctx, folder, checkpointName(n)); err != nil || complete {
			return err
		}
	}
	sub, err := folder.Sub(checkpointName(n))
	if err != nil {
		return err
	}
	return checkpoint.Remove(ctx, sub)
}

func checkpointName(n int64) string { return fmt.Sprintf("chk-%d", n) }

// CleanUp deletes the checkpoints that an ended job does not retain, if its JobMaster was lost before it could do so.
// of.Recover holds the job's stored pointers. CleanUp is idempotent.
func CleanUp(ctx context.Context, of Config, end core.JobStatus) error {
	cfg := config{Config: of}.withDefaults()
	if cfg.Recover == nil {
		return core.E("clean up job", core.Invalid, cfg.Job.ID.String(), errors.New("it is not known what the job had"))
	}
	c, err := settingsOf(&cfg)
	if err != nil || c.folder == "" {
		return err
	}
	stored := cfg.Recover.Pointers
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	mark, err := readOwner(ctx, folder)
	marked := err == nil
	switch {
	case core.KindOf(err) == core.NotFound:
		if len(stored.GetCompleted()) == 0 {
			return removeIfEmpty(ctx, folder) // the job took no checkpoints, or its files are already deleted
		}
	case err != nil:
		return err
	case mark.Job != cfg.identity():
		return nil // another job owns the folder by now
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, url := range orphanSavepoints(stored) {
		errs = append(errs, c.removeOrphanSavepoint(ctx, url))
	}
	for _, n := range orphans(stored, numbersOf(entries)) {
		errs = append(errs, c.removeOrphan(ctx, n, stored.GetFirst() > 0))
	}
	for _, p := range stored.GetObsolete() {
		if err := c.removeObsolete(ctx, p); err != nil {
			return err // It needs its shared files for as long as it looks complete.
		}
	}
	errs = append(errs, c.deleteFiles(ctx, stored.GetObsoleteFiles()))
	var kept []int64
	for _, p := range stored.GetCompleted() {
		switch {
		case p.GetForeign():
		// The job may have failed because it could not be restored, so a failure always keeps the checkpoints.
		case c.settings.Retention.Keeps(end), end == core.JobFailed:
			kept = append(kept, p.GetCheckpoint())
		default:
			errs = append(errs, c.deleteElsewhere(ctx, p.GetFolder()), c.remove(ctx, p.GetFolder()))
		}
	}
	if c.first = stored.GetFirst(); c.first > 0 {
		errs = append(errs, c.clean(ctx, kept))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if !marked { // The JobMaster may have been lost between deleting the owner file and the folder.
		return removeIfEmpty(ctx, folder)
	}
	c.owned.Store(true)
	return c.release(ctx)
}

// deleteElsewhere deletes a checkpoint's shared files outside the job's folder. They exist if the job claimed the
// checkpoint that it started from.
func (c *checkpoints) deleteElsewhere(ctx context.Context, folder string) error {
	meta, err := checkpoint.Read(ctx, c.storage, folder, c.roots()...)
	if err != nil {
		if core.KindOf(err) == core.NotFound {
			return nil // the checkpoint was already deleted
		}
		return err
	}
	return c.deleteFiles(ctx, slices.DeleteFunc(checkpoint.FilesOf(c.folder, folder, meta.CheckpointMetadata), func(f string) bool {
		return !strings.Contains(f, "://")
	}))
}

func attemptsToProto(vertices []graph.JobVertex, of map[core.VertexID][]scheduler.Generation) []*pb.VertexAttempts {
	all := make([]*pb.VertexAttempts, 0, len(vertices))
	for i := range vertices {
		v := &pb.VertexAttempts{Vertex: vertices[i].ID.Bytes()}
		var last *pb.AttemptRun
		var at scheduler.Generation
		for _, g := range of[vertices[i].ID] {
			if last == nil || g != at {
				last, at = &pb.AttemptRun{Graph: g.Graph.Bytes(), Attempt: int32(g.Attempt)}, g
				v.Runs = append(v.Runs, last)
			}
			last.Count++
		}
		all = append(all, v)
	}
	return all
}
