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
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	// deletesAtOnce is how many checkpoints are being deleted at the same time; the others wait.
	deletesAtOnce = 2
	deleteTries   = 3
	// maxUndone bounds how many deletions that failed are remembered.
	maxUndone = 1000
	// cleanupTimeout bounds one deletion, and how long the end of a job waits for all of them.
	cleanupTimeout = 30 * time.Second
)

// deletion removes something from the storage. It can be repeated.
type deletion struct {
	what   string // for the log
	do     func(ctx context.Context) error
	failed bool // before
}

// discard deletes a checkpoint. If its metadata is just being written that ends first: there would be metadata without files.
func (c *checkpoints) discard(folder string) {
	w := c.writes[folder]
	c.delete(deletion{what: folder, do: func(ctx context.Context) error {
		if w != nil {
			w.giveUp()
			select {
			case <-w.over:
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

// ended decides what of the checkpoints of an ended job stays; then is called when the rest is gone, or could not be
// deleted in time.
func (c *checkpoints) ended(status core.JobStatus, then func()) {
	then, c.over = sync.OnceFunc(then), true
	c.quits.Store(true)
	var effects []checkpoint.Effect
	suspended := c.m.suspended(status)
	if suspended {
		effects = c.core.Halt(time.Now(), errors.New("another JobMaster continues the job"))
	} else {
		if status != core.JobFinished && c.m.exec.StartFailed() {
			c.restoreFailed()
		}
		effects = c.core.Ended(time.Now(), status)
	}
	if c.m.cfg.Journal != nil && suspended && status == core.JobFinished {
		then() // the output has stopped, so deletions are left to the successor
		return
	}
	if c.m.cfg.Journal != nil && !suspended {
		// A job that has not ended for whoever leads next must find all that it had.
		c.journal.recorded = func() { c.settle(effects, then) }
		return
	}
	c.settle(effects, then)
}

// settle deletes what an ended job does not keep.
func (c *checkpoints) settle(effects []checkpoint.Effect, then func()) {
	stop := c.m.ep.After(cleanupTimeout, func() {
		c.m.log.Warn("files of checkpoints are still being deleted; the end of the job does not wait for it", "folder", c.folder)
		then()
	})
	c.cleaned = func() { stop(); then() }
	c.deleteAgain()
	c.run(effects)
	if !c.m.suspended(c.m.exec.Status()) {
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
		return // Close would wait for it
	}
	for len(c.deleting) < deletesAtOnce && len(c.deletes) > 0 {
		if c.cleaned != nil && len(c.deleting) > 0 {
			return // at the end in order: the folder goes last
		}
		d := c.deletes[0]
		c.deletes = c.deletes[1:]
		c.deleting = append(c.deleting, &d)
		rpc.Await(c.m.ep, func(ctx context.Context) (struct{}, error) { return struct{}{}, d.try(ctx) }, func(_ struct{}, err error) {
			c.deleting = slices.DeleteFunc(c.deleting, func(x *deletion) bool { return x == &d })
			if err != nil {
				c.notDeleted(d, err)
			} else {
				c.deleteAgain()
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

// notDeleted keeps a deletion for when the storage deletes again.
func (c *checkpoints) notDeleted(d deletion, cause error) {
	if !d.failed {
		c.m.log.Warn("files of a checkpoint that is not needed any more were not deleted", "what", d.what, keyCause, cause)
	}
	d.failed = true
	c.undone = append(c.undone, d)
	if over := len(c.undone) - maxUndone; over > 0 {
		c.undone = slices.Delete(c.undone, 0, over)
	}
}

// unclean tells, after the last deletion, whether there would have been more.
func (c *checkpoints) unclean() bool { return len(c.left()) > 0 }

// left are all deletions that are not done, after the last one.
func (c *checkpoints) left() []deletion {
	all := slices.Concat(c.deletes, c.undone)
	for _, d := range c.deleting {
		all = append(all, *d)
	}
	return all
}

// deleteAgain has done what failed before.
func (c *checkpoints) deleteAgain() {
	c.deletes, c.undone = append(c.undone, c.deletes...), nil
}

func (d deletion) try(ctx context.Context) error {
	return patiently(ctx, atMost(deleteTries), func() error {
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

// deleteFile deletes a file below a folder, which may be unfinished.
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
