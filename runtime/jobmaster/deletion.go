package jobmaster

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/unreadable"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	// maxConcurrentDeletes limits the deletions in progress. Further ones are queued.
	maxConcurrentDeletes = 2
	deleteTries          = 3
	// maxFailedDeletes limits the failed deletions that are kept for a retry.
	maxFailedDeletes = 1000
	// cleanupTimeout bounds one deletion, and how long the end of a job waits for all of them.
	cleanupTimeout = 30 * time.Second
)

// deletion is an idempotent removal of files from the checkpoint storage.
type deletion struct {
	what   string // for the log; the folder, if it deletes a checkpoint
	do     func(ctx context.Context) error
	failed bool     // an earlier attempt failed and was logged
	shared []string // the shared files that it deletes, if any
}

// discard deletes a checkpoint. It first stops a metadata write in progress, which could leave metadata without files.
func (c *checkpoints) discard(folder string) {
	w := c.writes[folder]
	c.delete(deletion{what: folder, do: func(ctx context.Context) error {
		if w != nil {
			w.cancel()
			select {
			case <-w.done:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return c.remove(ctx, folder)
	}})
}

// restoreFailed keeps the checkpoints of a job that ends because it could not be restored.
func (c *checkpoints) restoreFailed() {
	if latest := c.core.Latest(); latest != nil {
		c.core.RestoreFailed()
		c.m.log.Warn("the checkpoint is retained because the job could not be restored from it", "folder", latest.Folder)
	}
}

// ended deletes the checkpoints that an ended job does not retain, and calls then when it is done or has timed out.
func (c *checkpoints) ended(status core.JobStatus, then func()) {
	then, c.jobEnded = sync.OnceFunc(then), true
	c.stopping.Store(true)
	var effects []checkpoint.Effect
	suspended := c.m.seat.HandsOver(status)
	if suspended {
		effects = c.core.Halt(time.Now(), errors.New("another JobMaster continues the job"))
	} else {
		isRefill := c.m.cfg.Job.RefillOf != core.JobID{} // No job continues from a refill that has failed.
		if status != core.JobFinished && c.m.exec.StartFailed() {
			c.restoreFailed()
		} else if status == core.JobFailed && !isRefill && unreadable.Caused(c.m.exec.Failure()) {
			c.core.RestoreFailed() // This program cannot continue from the checkpoint, but a corrected one can.
		}
		effects = c.core.Ended(time.Now(), status)
		c.handedOn = c.handOnFallbacks()
	}
	if c.m.cfg.Journal != nil && suspended && status == core.JobFinished {
		then() // the job's output is paused, so do not wait: the successor does the deletions
		return
	}
	if c.m.cfg.Journal != nil && !suspended {
		// Until the end of the job is stored, a new leader would recover the job and need all its checkpoints.
		c.journal.onRecorded = func() { c.cleanUpEnded(effects, then) }
		return
	}
	c.cleanUpEnded(effects, then)
}

// cleanUpEnded runs the final deletions of an ended job, and calls then when they are done or have timed out.
func (c *checkpoints) cleanUpEnded(effects []checkpoint.Effect, then func()) {
	stop := c.m.ep.After(cleanupTimeout, func() {
		c.m.log.Warn("files of checkpoints are still being deleted; the end of the job does not wait for it", "folder", c.folder)
		then()
	})
	c.cleaned = func() { stop(); then() }
	c.requeueFailedDeletes()
	c.run(effects)
	if !c.m.seat.HandsOver(c.m.exec.Status()) {
		c.sweepOrphans()
	}
	c.disown()
	c.nextDelete()
}

func (c *checkpoints) delete(d deletion) {
	c.deletes = append(c.deletes, d)
	c.nextDelete()
}

func (c *checkpoints) nextDelete() {
	if c.core.Halted() {
		return // Close would wait for the deletion, which delays the successor
	}
	if c.readers > 0 && !c.jobEnded {
		return
	}
	if c.watch.marking {
		return // The end of the job must delete that mark too.
	}
	for len(c.deleting) < maxConcurrentDeletes && len(c.deletes) > 0 {
		if c.cleaned != nil && len(c.deleting) > 0 {
			return // final deletions run one at a time, so that the job's folder is deleted last
		}
		d := c.deletes[0]
		if d.shared != nil && slices.ContainsFunc(c.deleting, func(x *deletion) bool { return x.shared == nil }) {
			return // A checkpoint that is being deleted looks complete until its metadata is gone, and needs its files.
		}
		c.deletes = c.deletes[1:]
		c.deleting = append(c.deleting, &d)
		rpc.Await(c.m.ep, func(ctx context.Context) (struct{}, error) {
			if err := c.checkInSight(ctx, c.folder); err != nil {
				return struct{}{}, err // The deletion would find nothing, and pass for done.
			}
			return struct{}{}, d.try(ctx)
		}, func(_ struct{}, err error) {
			c.deleting = slices.DeleteFunc(c.deleting, func(x *deletion) bool { return x == &d })
			if err != nil {
				c.notDeleted(d, err)
			} else {
				c.requeueFailedDeletes()
			}
			c.nextDelete()
		})
	}
	if c.cleaned != nil && len(c.deleting) == 0 && !c.starting {
		cleaned := c.cleaned
		c.cleaned = nil
		cleaned()
	}
}

// notDeleted keeps a failed deletion, to retry it when the storage has recovered.
func (c *checkpoints) notDeleted(d deletion, cause error) {
	if !d.failed {
		c.m.log.Warn("files of a checkpoint that is not needed any more were not deleted", "what", d.what, keyCause, cause)
	}
	d.failed = true
	c.failedDeletes = append(c.failedDeletes, d)
	if over := len(c.failedDeletes) - maxFailedDeletes; over > 0 {
		c.failedDeletes = slices.Delete(c.failedDeletes, 0, over)
	}
}

// hasUnfinishedDeletes reports whether any deletion is queued, in progress or failed.
func (c *checkpoints) hasUnfinishedDeletes() bool { return len(c.unfinishedDeletes()) > 0 }

// unfinishedDeletes returns the deletions that are queued, in progress or failed.
func (c *checkpoints) unfinishedDeletes() []deletion {
	all := slices.Concat(c.deletes, c.failedDeletes)
	for _, d := range c.deleting {
		all = append(all, *d)
	}
	return all
}

// requeueFailedDeletes moves the failed deletions to the front of the queue.
func (c *checkpoints) requeueFailedDeletes() {
	c.deletes, c.failedDeletes = append(c.failedDeletes, c.deletes...), nil
}

func (d deletion) try(ctx context.Context) error {
	return retryStorage(ctx, atMost(deleteTries), func() error {
		once, cancel := context.WithTimeout(ctx, cleanupTimeout)
		defer cancel()
		return d.do(once)
	})
}

func (c *checkpoints) deleteFiles(ctx context.Context, files []string) error {
	var errs []error
	for _, f := range files {
		dir, name := c.folder, f
		if strings.Contains(f, "://") {
			var err error
			if dir, name, err = c.storage.Split(f); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		folder, err := c.storage.Open(ctx, dir)
		if err == nil {
			err = deleteFile(ctx, folder, name)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// deleteFile deletes a file below folder. The file may be an unfinished upload.
func deleteFile(ctx context.Context, folder *storage.Folder, name string) error {
	dir, base := path.Split(name)
	if !strings.HasPrefix(base, storage.UnfinishedPrefix) || dir == "" {
		return folder.Delete(ctx, name)
	}
	sub, err := folder.Sub(path.Clean(dir))
	if err != nil {
		return err
	}
	return sub.DeleteUnfinished(ctx, base)
}
