package jobmaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobstart"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// startFacts describes the job for jobstart.For.
func (c *checkpoints) startFacts() jobstart.Facts {
	cfg, seat := &c.m.cfg, &c.m.seat
	facts := jobstart.Facts{Restore: cfg.Job.Restore, Periodic: c.settings.Interval > 0, Journaled: cfg.Journal != nil}
	if !cfg.RestartIsDefault || cfg.Job.Config.Restart.Type != "" {
		facts.Patience = c.m.exec.Patience()
	}
	if cfg.Recover != nil {
		facts.Pointers = cfg.Recover.Pointers
	}
	if seat.Origin == move.HandedOver {
		facts.Predecessor = &jobstart.Predecessor{
			DropsState: c.dropsState(), Refilled: seat.Terms.Joined, Trial: seat.Tried,
		}
		if latest := c.core.Latest(); latest != nil {
			facts.Predecessor.Latest = latest.Folder
		}
	}
	return facts
}

// start claims the checkpoint folder, reads the checkpoint to restore from, and then calls begin. If the restore is
// impossible, the job fails; in a takeover, only the JobMaster stops.
func (c *checkpoints) start(begin func()) {
	c.plan = jobstart.For(c.startFacts())
	if c.plan.SharesNothing {
		c.core.ShareNothing()
	}
	if !c.plan.UsesStorage {
		c.setFirstID(nil)
		begin()
		return
	}
	c.starting, c.self = true, newOwner(c.m.cfg.Service.Address(), c.m.cfg.identity())
	rpc.Await(c.m.ep, c.readStart, func(found startState, err error) {
		if c.started(&found, err) {
			begin()
		}
	})
}

// startState is what the storage holds for the start of a job.
type startState struct {
	meta       *checkpoint.Metadata // of the plan's Restore
	fallbacks  []fallback
	noFallback error            // why there are no earlier ones, if there should be
	kept       []keptCheckpoint // of the plan's Pointers
	there      []int64          // IDs of the checkpoints in the folder
	first      int64            // lowest checkpoint ID of this job; 0 if it is not stored
	fault      error            // error of the Journal, after which this JobMaster must retire
}

// readStart does the storage operations of the plan. It runs on its own goroutine.
func (c *checkpoints) readStart(ctx context.Context) (found startState, err error) {
	steps := []func(context.Context, *startState) error{c.checkDirectory, c.claimAtStart, c.readState}
	if c.plan.HasRun { // Its checkpoint shows that this is the job's storage, before anything is written there.
		slices.Reverse(steps)
	}
	for _, step := range append(steps, c.checkInputs, c.checkClaim, c.retractUnacknowledged) {
		if err = step(ctx, &found); err != nil || found.fault != nil {
			break
		}
	}
	return found, err
}

func (c *checkpoints) claimAtStart(ctx context.Context, found *startState) error {
	if c.folder == "" {
		return nil
	}
	return retryStorage(ctx, c.startRetryPolicy(), func() (err error) {
		found.there, err = c.claim(ctx, c.self, func(there []int64) error {
			found.first, found.fault = c.storeFirst(ctx, jobstart.After(there))
			return found.fault
		})
		if found.fault != nil {
			return nil //nolint:nilerr // another attempt would not mend the Journal
		}
		return err
	})
}

// awaitFiles repeats a read of the checkpoint at location. A job that waits for its storage also waits for missing
// files, because this machine may only lack a mount. They count as lost only if the job's mark is next to them.
func (c *checkpoints) awaitFiles(ctx context.Context, location string, read func() error) error {
	marked := false // It must be seen before and after a read, since the mount may come or go in between.
	return retryStorage(ctx, c.startRetryPolicy(), func() error {
		err := read()
		if !c.plan.WaitsForever || core.KindOf(err) != core.NotFound && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		before := marked
		marked = checkpoint.Below(location, "..") == c.folder && c.hasOwnMark(ctx)
		if before && marked {
			return err
		}
		return core.E("", core.Unavailable, "", fmt.Errorf("%s does not see it (mount the shared directory there, or "+
			"cancel the job if the files are lost): %w", c.jobManager(), err))
	})
}

func (c *checkpoints) hasOwnMark(ctx context.Context) bool {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return false
	}
	mark, err := readOwner(ctx, folder)
	return err == nil && c.self.is(mark)
}

func (c *checkpoints) readState(ctx context.Context, found *startState) (err error) {
	switch c.plan.From {
	case jobstart.Nothing:
	case jobstart.OwnCheckpoints:
		found.kept, err = c.readKept(ctx, c.plan.Pointers)
		if core.KindOf(err) == core.NotFound {
			err = c.whyMissing(ctx, err)
		}
	case jobstart.HandOver:
		found.meta, err = c.read(ctx, c.plan.Restore)
	case jobstart.Snapshot:
		if found.meta, err = c.read(ctx, c.plan.Restore); err == nil {
			found.fallbacks, found.noFallback = c.readFallbacks(ctx, found.meta)
		}
	}
	return err
}

// started applies the result of readStart, and reports whether the job can begin.
func (c *checkpoints) started(found *startState, err error) bool {
	m, stored := c.m, c.plan.Pointers
	if c.waitReason != "" && err == nil {
		m.log.Info("the storage of checkpoints answers again")
	}
	c.starting, c.waitReason = false, ""
	switch {
	case c.jobEnded: // the job was canceled meanwhile
		c.disown()
		c.nextDelete()
		return false
	case found.fault != nil:
		m.retire(fmt.Errorf("store pointers to checkpoints: %w", found.fault))
		return false
	case found.first > 0:
		c.extras.first = found.first
	}
	hasSeenStorage := err == nil
	if !hasSeenStorage && c.plan.IsTakeover() && c.stopping.Load() && !isPermanent(err) {
		m.log.Warn("the job is canceled without its checkpoints, which cannot be read", keyCause, err)
		found.kept, err = keptFromPointers(stored)
	}
	if err == nil {
		err = c.restore(found)
	}
	if err != nil {
		c.startFailed(err)
		return false
	}
	c.orphans, c.orphanSavepoints = orphans(stored, found.there), orphanSavepoints(stored)
	if hasSeenStorage && stored.GetFirst() > 0 {
		c.core.MayHaveOrphans()
	}
	c.setFirstID(found.there)
	c.startWatch()
	c.resumeObsolete(stored)
	return true
}

// restore loads what readStart has found into the coordinator and the split assigners.
func (c *checkpoints) restore(found *startState) error {
	switch {
	case c.plan.From == jobstart.OwnCheckpoints:
		return c.takeOver(found.kept)
	case found.meta == nil: // there is no state, or the job was canceled before it could be read
		return nil
	case c.plan.From == jobstart.HandOver:
		c.core.StartAt(found.meta.GetCheckpoint() + 1)
		c.core.Resumed(time.Now(), found.meta.GetCoordinators())
		return c.m.restoreSources(found.meta.CheckpointMetadata)
	default:
		c.registerFallbacks(found.fallbacks)
		c.core.NoFallback(found.noFallback)
		return c.restoredFrom(time.Now(), found.meta, c.plan.Restore.Claim)
	}
}

func (c *checkpoints) startFailed(err error) {
	m := c.m
	if c.plan.IsTakeover() { // stop only the JobMaster, and keep the job's stored state
		m.log.Error("the job cannot be taken over", keyCause, err)
		m.retire(core.E("take over job", core.Invalid, m.cfg.Job.ID.String(), err))
		return
	}
	m.log.Error("the job cannot start", keyCause, err)
	if !c.stopping.Load() && !m.seat.OnTrial() { // After a failed trial the job continues, and ends as any other.
		c.restoreFailed()
	}
	m.apply(m.exec.Fail(time.Now(), m.failure(core.E("start job", core.Invalid, m.cfg.Job.ID.String(), err))))
}

// storeFirst stores the job's lowest checkpoint ID before any checkpoint is taken, so that a later JobMaster can tell
// orphans from the checkpoints of an earlier job. first is the lowest free ID. In a takeover the write also confirms
// leadership, since a deposed leader must not mark a folder that an ended job has released.
func (c *checkpoints) storeFirst(ctx context.Context, first int64) (int64, error) {
	if !c.plan.StoresFirstID {
		return 0, nil
	}
	pointers := &pb.CheckpointPointers{Next: checkpoint.ReservedAtFirst}
	if c.plan.IsTakeover() {
		pointers = proto.CloneOf(c.plan.Pointers)
	}
	if pointers.First == 0 {
		pointers.First = first
	}
	if err := c.m.cfg.Journal.StorePointers(ctx, pointers, func(error) {}); err != nil {
		return 0, err
	}
	return pointers.GetFirst(), nil
}

// setFirstID sets the coordinator's next checkpoint ID, and records the lowest ID that belongs to the job.
func (c *checkpoints) setFirstID(there []int64) {
	next := c.plan.NextID(there)
	c.core.StartAt(next)
	c.first = next
	if c.extras.first > 0 {
		c.first = c.extras.first
	}
	c.extras.first = c.first
}

// numbersOf returns the ids of checkpoints that have a folder among entries.
func numbersOf(entries []storage.Entry) []int64 {
	var all []int64
	for _, e := range entries {
		if n, ok := checkpointNumber(e.Name); ok {
			all = append(all, n)
		}
	}
	return all
}

// checkpointNumber parses the ID in the name of a checkpoint's folder.
func checkpointNumber(name string) (int64, bool) {
	digits, ok := strings.CutPrefix(name, "chk-")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	return n, err == nil && n > 0
}

// read reads the checkpoint to restore from, and checks that it matches the job and that its files exist.
func (c *checkpoints) read(ctx context.Context, restore graph.Restore) (*checkpoint.Metadata, error) {
	var meta *checkpoint.Metadata
	err := c.awaitFiles(ctx, restore.Path, func() (err error) {
		meta, err = checkpoint.Read(ctx, c.storage, restore.Path, c.roots()...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("restore from %q: %w", restore.Path, err)
	}
	job := *c.m.cfg.Job
	// A successor restores the job's own checkpoint, so the cluster's default backend is not checked.
	if c.plan.From != jobstart.HandOver {
		job.Config.StateBackend = cmp.Or(job.Config.StateBackend, c.m.cfg.StateBackend)
	}
	if err := checkpoint.Match(meta.CheckpointMetadata, &job, restore.AllowNonRestored); err != nil && !job.Dormant {
		return nil, fmt.Errorf("restore from %s: %w", meta.URL, err)
	}
	if err := c.awaitFiles(ctx, meta.URL, func() error { return meta.CheckFiles(ctx) }); err != nil {
		return nil, fmt.Errorf("restore from %s: %w", meta.URL, err)
	}
	newer := meta.Newer(ctx, c.storage)
	if newer != "" && c.m.seat.Origin != move.HandedOver {
		c.m.log.Warn("the job starts from an older checkpoint than the latest: what was committed since is committed again", "folder", meta.URL, "latest", newer)
	}
	return meta, nil
}

// roots returns the directories, besides a checkpoint's own folder, in which its files may be.
func (c *checkpoints) roots() []string {
	if c.settings.Directory == "" {
		return nil
	}
	if c.refilled != "" { // It may be a savepoint.
		return []string{c.settings.Directory, c.refilled}
	}
	return []string{c.settings.Directory}
}

func (c *checkpoints) restoredFrom(now time.Time, meta *checkpoint.Metadata, claim bool) error {
	if err := c.m.restoreSources(meta.CheckpointMetadata); err != nil {
		return fmt.Errorf("restore from %s: %w", meta.URL, err)
	}
	c.restored = meta.URL
	from := completedOf(meta, claim)
	c.core.Restored(now, from, checkpoint.SharedFiles(meta.CheckpointMetadata))
	c.m.log.Info("job starts from a checkpoint", "folder", meta.URL, keyCheckpoint, meta.GetCheckpoint(), "kind", from.Kind)
	return nil
}

func completedOf(meta *checkpoint.Metadata, claim bool) checkpoint.Completed {
	kind, err := checkpoint.ParseKind(meta.GetKind())
	if err != nil {
		kind = checkpoint.Periodic
	}
	return checkpoint.Completed{
		ID: meta.GetCheckpoint(), Kind: kind, Folder: meta.URL, At: meta.GetTimestampMillis(), Foreign: !claim,
		Full: meta.GetFull(), Sources: meta.GetCoordinators(),
	}
}

// startRetryPolicy returns the retry predicate for storage operations at the start. It shows each error to users.
func (c *checkpoints) startRetryPolicy() func(error) bool {
	failures, began := 0, time.Now()
	return func(cause error) bool {
		c.m.ep.Run(func() { c.startWaits(cause) })
		failures++
		return !c.stopping.Load() && c.plan.Retries(failures, time.Since(began), core.KindOf(cause))
	}
}

// startWaits records the storage error that delays the start of the job.
func (c *checkpoints) startWaits(cause error) {
	if !c.starting || c.jobEnded {
		return
	}
	if c.waitReason == "" {
		c.m.log.Warn("the job waits for the storage of its checkpoints", "folder", c.folder, keyCause, cause)
	}
	c.waitReason = fmt.Sprintf("the storage of its checkpoints, to restore the latest: %v", cause)
}
