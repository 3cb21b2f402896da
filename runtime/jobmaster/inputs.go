package jobmaster

import (
	"context"
	"fmt"
	"sync"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/resume"
)

// inputPointers is what this JobMaster has recorded for the job's pushed inputs. Writes of metadata share it.
type inputPointers struct {
	sync.Mutex
	latest int64
}

// inputs reports false if the job can acknowledge no records.
func (c *checkpoints) inputs() (resume.Inputs, bool) {
	job := c.m.cfg.Job
	return resume.Inputs{Storage: c.storage, Root: c.settings.Directory, Job: job},
		c.folder != "" && job.RefillOf == core.JobID{}
}

// checkInputs refuses a new job that would leave acknowledged records behind.
func (c *checkpoints) checkInputs(ctx context.Context, found *startState) error {
	inputs, ok := c.inputs()
	if !ok || c.plan.HasRun {
		return nil
	}
	return retryStorage(ctx, c.startRetryPolicy(), func() error {
		return inputs.Check(ctx, found.meta, func(_, url string) string {
			return fmt.Sprintf("Continue with: flink-go run -s %s <program> [arguments]", url)
		})
	})
}

// recordInputs lets the next job find a snapshot whose metadata is written. It runs on any goroutine.
func (c *checkpoints) recordInputs(ctx context.Context, s resume.Snapshot) error {
	p := &c.inputPointers
	p.Lock()
	defer p.Unlock()
	inputs, ok := c.inputs()
	if !ok || s.ID < p.latest || p.latest > 0 && c.isOwn(s.URL, s.ID) {
		return nil
	}
	err := inputs.Record(ctx, s)
	if err == nil {
		p.latest = s.ID
	}
	return err
}
