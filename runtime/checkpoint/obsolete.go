package checkpoint

import (
	"slices"
	"strings"

	pb "github.com/flink-go/flink-go/rpc/proto"
)

// A claimed checkpoint and its shared files are outside the job's folder, where no sweep finds them. So the pointers
// name them from the write that makes them obsolete until they are deleted, and a new leader finishes the deletion.

// obsolete returns the checkpoints outside the job's folder that a write of kept gives up.
func (c *Coordinator) obsolete(kept store, invalidated []*Completed) (gone []*pb.CheckpointPointer) {
	for _, old := range slices.Concat(c.store.own, invalidated) {
		_, inside := below(c.cfg.Folder, old.Folder)
		if !inside && !old.Foreign && !slices.Contains(kept.own, old) {
			gone = append(gone, &pb.CheckpointPointer{Checkpoint: old.ID, Folder: old.Folder, AtMillis: old.At})
		}
	}
	return gone
}

// unusedElsewhere returns, sorted, the files outside the job's folder that no checkpoint from lowest on refers to.
func (s sharedFiles) unusedElsewhere(lowest int64) (files []string) {
	for f, newest := range s {
		if newest < lowest && strings.Contains(f, "://") {
			files = append(files, f)
		}
	}
	slices.Sort(files)
	return files
}

// KeptObsolete registers the obsolete files of the stored pointers during a takeover. They are deleted as other shared
// files are, because a task that still runs may refer to them again.
func (c *Coordinator) KeptObsolete(files []string) {
	for _, f := range files {
		c.shared.use(f, 0)
	}
}
