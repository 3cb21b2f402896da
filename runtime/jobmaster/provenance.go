package jobmaster

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobstart"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// This file keeps the job's folder fit to stand in for a registry that is lost or outdated.

// provenance returns what the next checkpoint records for that case.
func (c *checkpoints) provenance() *pb.CheckpointProvenance {
	if c.m.cfg.Journal == nil {
		return nil
	}
	if c.program == nil {
		c.program = jobstart.Program(c.m.cfg.Job)
	}
	p := &pb.CheckpointProvenance{Program: c.program, Epoch: int64(binary.BigEndian.Uint64(c.m.exec.Graph().Bytes()))}
	switch {
	case c.core.Unsettled() > 0:
		p.Final = c.core.Unsettled() - 1
	case c.core.Latest() != nil:
		p.Final = c.core.Latest().ID
	}
	return p
}

// unacknowledged returns the checkpoints in the folder that have metadata, and are newer than all that the registry
// knows. The error is of kind Invalid if one proves that the registry is outdated, as a copy of its directory is. The
// job would repeat its output then.
func (c *checkpoints) unacknowledged(ctx context.Context, found *startState) (ids []int64, err error) {
	stored := c.plan.Pointers
	if stored.GetFirst() == 0 {
		return nil, nil
	}
	known := stored.GetFirst() - 1
	for _, p := range stored.GetCompleted() {
		known = max(known, p.GetCheckpoint())
	}
	if found.meta != nil { // The snapshot of the submission is final without a pointer.
		known = max(known, found.meta.GetCheckpoint())
	}
	for _, n := range slices.DeleteFunc(slices.Clone(found.there), func(n int64) bool { return n <= known }) {
		meta, err := checkpoint.Read(ctx, c.storage, checkpoint.Below(c.folder, checkpointName(n)), c.roots()...)
		switch {
		case err == nil && meta.GetCheckpoint() != n: // A refill keeps one of another job in the filling job's folder.
		case err == nil && meta.GetProvenance().GetFinal() > known:
			return nil, core.E("read checkpoint", core.Invalid, meta.URL, fmt.Errorf("the registry is older than this "+
				"checkpoint, and knows none after %d: stop the JobManagers, and run flink-go registry recover", known))
		case err == nil && n < stored.GetNext():
			ids = append(ids, n)
		case err != nil && !isPermanent(err):
			return nil, err
		}
	}
	return ids, nil
}

// whyMissing returns a better error than missing if the registry's checkpoint is gone because later ones replaced it.
func (c *checkpoints) whyMissing(ctx context.Context, missing error) error {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return missing
	}
	entries, _ := folder.List(ctx) // Without a listing, the first error stands.
	if _, err := c.unacknowledged(ctx, &startState{there: numbersOf(entries)}); core.KindOf(err) == core.Invalid {
		return err
	}
	return missing
}

// retractUnacknowledged deletes the metadata of checkpoints that never completed. Tasks that restart discard the
// transactions of these, so nothing may take one for the job's newest checkpoint. Their other files go with the orphans.
func (c *checkpoints) retractUnacknowledged(ctx context.Context, found *startState) error {
	return retryStorage(ctx, c.startRetryPolicy(), func() error {
		ids, err := c.unacknowledged(ctx, found)
		for _, n := range ids {
			folder, err := c.storage.Open(ctx, checkpoint.Below(c.folder, checkpointName(n)))
			if err == nil {
				err = folder.Delete(ctx, checkpoint.MetadataName)
			}
			if err != nil {
				return err
			}
		}
		return err
	})
}
