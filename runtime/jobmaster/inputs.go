package jobmaster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// advancePause is the least time between two updates of the pointers, which cost about as much as a checkpoint's files.
const advancePause = 200 * time.Millisecond

// inputPointers is what this JobMaster has recorded for the job's pushed inputs. Writes of metadata share it.
type inputPointers struct {
	claimed atomic.Bool // it has recorded a snapshot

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
	return resume.Inputs{Storage: c.storage, Root: c.settings.Directory, Job: job},
		c.folder != "" && job.RefillOf == core.JobID{} && len(resume.InputsOf(job)) > 0
}

func howToContinue(_, url string) string {
	return fmt.Sprintf("Continue with: flink-go run -s %s <program> [arguments]", url)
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
	return retryStorage(ctx, c.startRetryPolicy(), func() error { return inputs.Check(ctx, found.meta, howToContinue) })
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
			c.m.log.Warn("the inputs point to an older checkpoint until the next one", keyCause, err)
		}
		c.m.ep.After(advancePause, func() {
			p.advancing = false
			if p.final > final {
				c.advanceInputs(p.final)
			}
		})
	})
}
