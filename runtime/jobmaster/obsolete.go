package jobmaster

import (
	"context"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// maxObsoleteFiles keeps the pointers far below the size of a registry command. Further files are left behind if the
// leader is lost before it has deleted them.
const maxObsoleteFiles = 2000

// keepObsolete adds to the pointers what the last write has named as obsolete, and is not deleted yet.
func (c *checkpoints) keepObsolete(p *pb.CheckpointPointers) {
	if len(c.extras.obsolete)+len(c.extras.obsoleteFiles) > 0 {
		unfinished := map[string]bool{}
		for _, d := range c.unfinishedDeletes() {
			unfinished[d.what] = true
			for _, f := range d.shared {
				unfinished[f] = true
			}
		}
		for _, old := range c.extras.obsolete {
			if unfinished[old.GetFolder()] {
				p.Obsolete = append(p.Obsolete, old)
			}
		}
		for _, f := range c.extras.obsoleteFiles {
			if unfinished[f] {
				p.ObsoleteFiles = append(p.ObsoleteFiles, f)
			}
		}
	}
	p.ObsoleteFiles = p.ObsoleteFiles[:min(len(p.ObsoleteFiles), maxObsoleteFiles)]
	c.extras.obsolete, c.extras.obsoleteFiles = p.GetObsolete(), p.GetObsoleteFiles()
}

// resumeObsolete continues to delete what an earlier leader had claimed and given up.
func (c *checkpoints) resumeObsolete(stored *pb.CheckpointPointers) {
	for _, p := range stored.GetObsolete() {
		c.delete(deletion{what: p.GetFolder(), do: func(ctx context.Context) error { return c.removeObsolete(ctx, p) }})
	}
	c.core.KeptObsolete(stored.GetObsoleteFiles())
}

// removeObsolete deletes a claimed checkpoint, unless another one has been put in its place since it was deleted.
func (c *checkpoints) removeObsolete(ctx context.Context, p *pb.CheckpointPointer) error {
	meta, err := checkpoint.Read(ctx, c.storage, p.GetFolder(), c.roots()...)
	same := err == nil && meta.GetCheckpoint() == p.GetCheckpoint() && meta.GetTimestampMillis() == p.GetAtMillis()
	switch {
	case same, core.KindOf(err) == core.NotFound && c.isHalfDeleted(ctx, p.GetFolder()):
		return c.remove(ctx, p.GetFolder())
	case err == nil, isPermanent(err):
		return nil
	}
	return err
}
