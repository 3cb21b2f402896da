package jobmaster

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// advancePause is the least time between two updates of the pointers, which cost about as much as a checkpoint's files.
const advancePause = 200 * time.Millisecond

// releaseTries is how often a start looks for the mark of its predecessor, which is deleted just after that has ended.
const releaseTries = 5

// inputPointers is what this JobMaster has recorded for the job's pushed inputs. Writes of metadata share it.
type inputPointers struct {
	claimed  atomic.Bool // it has recorded a snapshot
	unnoted  sync.Once
	warnings drops.Journal

	sync.Mutex
	latest int64
	from   *checkpoint.Metadata // what this JobMaster has started from; nil for no state

	// Owned by the JobMaster's goroutine:
	final     int64
	advancing bool
}

// outdatedStartError says that another job has served an input since this job's snapshot was taken.
type outdatedStartError struct{ error }

// inputs reports false if the job can acknowledge no records.
func (c *checkpoints) inputs() (resume.Inputs, bool) {
	job := c.m.cfg.Job
	return resume.Inputs{Storage: c.storage, Root: c.settings.Directory, Job: job, Unnoted: c.warnOfNote},
		c.folder != "" && job.RefillOf == core.JobID{} && len(resume.InputsOf(job)) > 0
}

// warnOfInputs adds to the warnings of the job, in the name of its first input. It runs on any goroutine.
func (c *checkpoints) warnOfInputs(message string, cause error) {
	uid := "input:" + resume.InputsOf(c.m.cfg.Job)[0]
	c.inputPointers.warnings.Logger(c.m.log, uid, uid).Warn(message, keyCause, cause)
}

func (c *checkpoints) addInputWarnings(a *scheduler.ArchivedJob) {
	a.Accumulators = append(a.Accumulators, c.inputPointers.warnings.Accumulators()...)
}

func (c *checkpoints) warnOfNote(cause error) {
	c.inputPointers.unnoted.Do(func() {
		c.warnOfInputs("a later start would not notice a missing mount of the checkpoint directory: set "+
			"XDG_STATE_HOME to a writable directory on another disk, for the JobManager or the embedded job", cause)
	})
}

func howToContinue(_, url string) string {
	// A whole command would leave out the job's other options, such as its checkpoint directory.
	return fmt.Sprintf("To continue, start the job with the same options, and with -s %s", url)
}

// checkDirectory refuses a new job if the checkpoint directory with its inputs' records is out of sight.
func (c *checkpoints) checkDirectory(context.Context, *startState) error {
	inputs, ok := c.inputs()
	if !ok || c.plan.HasRun {
		return nil
	}
	root, err := c.storage.Clean(inputs.Root)
	if err != nil {
		return err
	}
	if c.plan.Restore.Path == "" {
		return resume.CheckDirectory(root)
	}
	return resume.CheckDirectory(root, resume.InputsOf(inputs.Job)...)
}

// checkInputs refuses a new job that would leave acknowledged records behind.
func (c *checkpoints) checkInputs(ctx context.Context, found *startState) error {
	inputs, ok := c.inputs()
	if !ok {
		return nil
	}
	c.inputPointers.from = found.meta // No checkpoint has begun yet.
	if c.plan.HasRun {
		return nil
	}
	return retryStorage(ctx, c.startRetryPolicy(), func() error {
		if err := inputs.Check(ctx, found.meta, howToContinue); err != nil {
			return err
		}
		folder, err := inputs.Predecessor(ctx, found.meta)
		if folder == "" {
			return err
		}
		return c.awaitRelease(ctx, folder)
	})
}

// awaitRelease refuses, with an error of kind Invalid, to continue the job in a folder while that may still run. Both
// jobs would acknowledge records, and the next start could continue only one of them.
func (c *checkpoints) awaitRelease(ctx context.Context, location string) error {
	folder, err := c.storage.Open(ctx, location)
	if err != nil {
		return err
	}
	for range releaseTries {
		var other owner
		other, err = readOwner(ctx, folder)
		// A job that can outlive its JobMaster keeps the mark of the first one.
		if core.KindOf(err) == core.NotFound || err == nil && other.Job == "" && c.self.outlives(other) {
			return nil
		} else if err != nil {
			return err
		}
		dir := jobfolder.Shown(location)
		err = core.E("", core.Invalid, "", fmt.Errorf("job %s, which this job would continue, may still run or be "+
			"recovered, and both would accept pushed records. Process %d on host %q has started it. Stop it, and "+
			"continue from its last checkpoint or savepoint. A copy of it needs its own execution.checkpointing.dir. "+
			"If it has ended for good, delete the file %s/%s", path.Base(dir), other.PID, other.Host, dir, ownerName))
		if retry.Sleep(ctx, storagePause) != nil {
			break
		}
	}
	return err
}

// checkClaim refuses a new job that would drop the state of an input, and then delete its only copy.
func (c *checkpoints) checkClaim(ctx context.Context, found *startState) error {
	restore := c.plan.Restore
	if c.plan.HasRun || c.folder == "" || !restore.Claim || !restore.AllowNonRestored {
		return nil
	}
	inputs, _ := c.inputs()
	return retryStorage(ctx, c.startRetryPolicy(), func() error { return inputs.CheckClaim(ctx, found.meta) })
}

// recordInputs lets the next job find a snapshot whose metadata is written. It runs on any goroutine.
func (c *checkpoints) recordInputs(ctx context.Context, s resume.Snapshot) error {
	p := &c.inputPointers
	inputs, ok := c.inputs()
	if !ok || p.claimed.Load() && c.isOwn(s.URL, s.ID) {
		return nil
	}
	p.Lock()
	defer p.Unlock()
	if s.ID < p.latest {
		return nil
	}
	if !p.claimed.Load() { // The job may have waited for its slots while another served the input.
		err := inputs.CheckOthers(ctx, p.from, howToContinue)
		if core.KindOf(err) == core.Invalid {
			return outdatedStartError{err}
		} else if err != nil {
			return err
		}
	}
	unreadable := func(err error) {
		c.m.log.Info("cannot tell whether another input in the checkpoint directory was this job's", keyCause, err)
	}
	// An error discards the snapshot, so the job's own inputs move last.
	if err := inputs.RecordRemoved(ctx, p.from, s, unreadable); err != nil {
		return err
	}
	if err := inputs.Record(ctx, s); err != nil {
		return err
	}
	p.latest = s.ID
	p.claimed.Store(true)
	return nil
}

// advanceInputs moves the pointers to a final checkpoint in the background, so that its loss would be noticed.
func (c *checkpoints) advanceInputs(final int64) {
	p := &c.inputPointers
	p.final = final
	if !p.claimed.Load() || p.advancing || c.jobEnded {
		return
	}
	p.advancing = true
	inputs, _ := c.inputs()
	rpc.Await(c.m.ep, func(ctx context.Context) (_ struct{}, err error) {
		p.Lock()
		defer p.Unlock()
		if final > p.latest {
			p.latest = final
			err = inputs.Advance(ctx, resume.Snapshot{URL: checkpoint.Below(c.folder, checkpointName(final)), ID: final})
		}
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		if err != nil {
			c.warnOfInputs("the folder of an input in the checkpoint directory cannot be updated: repair it, or "+
				"the next start may be refused", err)
		}
		c.m.ep.After(advancePause, func() {
			p.advancing = false
			if p.final > final {
				c.advanceInputs(p.final)
			}
		})
	})
}
