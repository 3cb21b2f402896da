package jobmaster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// fallback is a snapshot that the job can roll back to, and that is older than the one it starts from.
type fallback struct {
	meta  *checkpoint.Metadata
	claim bool
}

// readFallbacks reads the fallbacks of start, newest first. It stops at the first that cannot be restored: that one may
// have been final, and rolling back past it would repeat committed output.
func (c *checkpoints) readFallbacks(ctx context.Context, start *checkpoint.Metadata) (all []fallback, stopped error) {
	job := *c.m.cfg.Job
	if !slices.ContainsFunc(job.Vertices, hasProvisionalSource) {
		return nil, nil
	}
	job.Config.StateBackend = cmp.Or(job.Config.StateBackend, c.m.cfg.StateBackend)
	for later := (fallback{start, c.plan.Restore.Claim}); ; later = all[len(all)-1] {
		var from graph.Restore
		var meta *checkpoint.Metadata
		err := retryStorage(ctx, c.startRetryPolicy(), func() (err error) {
			if from, err = c.fallbackOf(ctx, later, len(all)); err != nil || from.Path == "" {
				return err
			}
			if meta, err = checkpoint.Read(ctx, c.storage, from.Path, c.roots()...); err != nil {
				return err
			}
			return meta.CheckFiles(ctx)
		})
		if err == nil && meta != nil && !job.Dormant {
			err = checkpoint.Match(meta.CheckpointMetadata, &job, from.AllowNonRestored)
		}
		if err != nil {
			c.m.log.Info("the job cannot roll back to an earlier snapshot", "folder", from.Path, keyCause, err)
			return all, err
		}
		if meta == nil || meta.GetCheckpoint() >= later.meta.GetCheckpoint() { // That is not of this job's history.
			return all, nil
		}
		all = append(all, fallback{meta, from.Claim})
	}
}

// fallbackOf returns the snapshot before later, which is the nth fallback. Its path is empty if there is none.
func (c *checkpoints) fallbackOf(ctx context.Context, later fallback, n int) (graph.Restore, error) {
	job := c.m.cfg.Job
	if n < len(job.Fallbacks) {
		return job.Fallbacks[n], nil
	} else if c.m.cfg.Resumes { // Its checkpoints say themselves whether they are final.
		return graph.Restore{}, nil
	}
	f, err := checkpoint.ReadFallback(ctx, c.storage, later.meta.URL)
	if err != nil || f.Path == "" {
		return graph.Restore{}, err
	}
	if !f.IsIn(c.settings.Directory, c.settings.SavepointDir) { // The cluster may forbid other locations.
		return graph.Restore{}, core.E("", core.Invalid, "",
			fmt.Errorf("%s is outside the job's checkpoint and savepoint directories: start from it", f.Path))
	}
	from := job.Restore
	from.Path, from.Claim = f.Path, later.claim && f.Owned
	return from, nil
}

// handOnFallbacks stores those of a job that commits nothing more. It returns a channel that is closed then, or nil if
// there are none. A job that resumes needs none; see markFinal.
func (c *checkpoints) handOnFallbacks() <-chan struct{} {
	all := c.core.Fallbacks()
	if len(all) == 0 || c.m.cfg.Resumes {
		return nil
	}
	done := make(chan struct{})
	rpc.Await(c.m.ep, func(ctx context.Context) (struct{}, error) {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, closeTimeout)
		defer cancel()
		err := c.checkInSight(ctx, c.folder)
		for _, f := range slices.Backward(all) {
			if err == nil {
				err = retryStorage(ctx, atMost(deleteTries), func() error { return f.Write(ctx, c.storage) })
			}
		}
		if err != nil {
			c.m.log.Warn("a job that starts from the retained checkpoint fails if its publisher rolls back",
				keyCause, err)
		}
		return struct{}{}, nil
	}, func(struct{}, error) {})
	return done
}

// awaitFallbacks delays the news of the job's end, because the next job may start at once.
func awaitFallbacks(ctx context.Context, handedOn <-chan struct{}) {
	if handedOn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout) // A call to a mount that hangs ignores its context.
	defer cancel()
	select {
	case <-handedOn:
	case <-ctx.Done():
	}
}

func (c *checkpoints) dropFallback(folder string) {
	c.delete(deletion{what: "the fallback of " + folder, do: func(ctx context.Context) error {
		return checkpoint.RemoveFallback(ctx, c.storage, folder)
	}})
}

func (c *checkpoints) registerFallbacks(all []fallback) {
	for _, f := range slices.Backward(all) {
		c.fallbacks = append(c.fallbacks, f.meta.URL)
		c.core.Fallback(completedOf(f.meta, f.claim), checkpoint.SharedFiles(f.meta.CheckpointMetadata))
	}
}

// markFinal records in the storage that a checkpoint is final, before the tasks commit it. After a crash, the job would
// otherwise take an earlier one for a fallback, and commit the same input again. It runs on any goroutine.
func (c *checkpoints) markFinal(ctx context.Context, notice *pb.CheckpointCompleted) error {
	if !c.marksFinal || notice == nil || notice.GetProvisional() || notice.GetStop() {
		return nil
	}
	folder, err := c.storage.Open(ctx, checkpoint.Below(c.folder, checkpointName(notice.GetCheckpoint())))
	if err == nil {
		err = checkpoint.MarkFinal(ctx, folder)
	}
	if err != nil && ctx.Err() == nil {
		c.m.log.Warn("output is committed only with the next checkpoint", keyCheckpoint, notice.GetCheckpoint(),
			keyCause, err)
	}
	return err
}

func hasProvisionalSource(v graph.JobVertex) bool {
	return slices.ContainsFunc(v.Operators, func(op graph.Operator) bool { return op.Provisional })
}
