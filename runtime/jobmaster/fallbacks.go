package jobmaster

import (
	"cmp"
	"context"
	"slices"

	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// fallback is a snapshot of graph.JobGraph.Fallbacks.
type fallback struct {
	meta  *checkpoint.Metadata
	claim bool
}

// readFallbacks reads the snapshots older than the one that the job starts from, newest first. It stops at the first
// that cannot be restored: that one may have been final, and rolling back past it would repeat committed output.
func (c *checkpoints) readFallbacks(ctx context.Context, before int64) (all []fallback) {
	job := *c.m.cfg.Job
	job.Config.StateBackend = cmp.Or(job.Config.StateBackend, c.m.cfg.StateBackend)
	for _, from := range job.Fallbacks {
		if from.Path == "" {
			break
		}
		var meta *checkpoint.Metadata
		err := retryStorage(ctx, c.startRetryPolicy(), func() (err error) {
			if meta, err = checkpoint.Read(ctx, c.storage, from.Path, c.roots()...); err != nil {
				return err
			}
			return meta.CheckFiles(ctx)
		})
		if err == nil {
			err = checkpoint.Match(meta.CheckpointMetadata, &job, from.AllowNonRestored)
		}
		if err != nil {
			c.m.log.Info("the job cannot roll back to an earlier snapshot", "folder", from.Path, keyCause, err)
			break
		}
		if meta.GetCheckpoint() >= before { // the snapshot is not part of this job's history
			break
		}
		all, before = append(all, fallback{meta, from.Claim}), meta.GetCheckpoint()
	}
	return all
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
