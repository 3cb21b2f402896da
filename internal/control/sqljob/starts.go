package sqljob

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/conf"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// SnapshotPatience limits the reading of a snapshot's metadata.
const SnapshotPatience = 10 * time.Second

// Start says from which snapshot the job of an INSERT starts.
type Start struct {
	Snapshot string
	// Sets counts how often the session has set a snapshot so far. Jobs with the same count have theirs from one SET.
	Sets  int
	Sinks []string // the UIDs
}

// Starts has the first job of a session that has started from each snapshot since that was last set.
type Starts map[string]*Start

// Admit notes a job, which is nil if it has no snapshot. It refuses one that has its snapshot only because a SET for
// another job is still in effect. Such a job would take over the other's positions in the sources, and skip rows.
func (s Starts) Admit(
	ctx context.Context, job *Start, read func(ctx context.Context, snapshot string) (*pb.CheckpointMetadata, error),
) error {
	if job == nil {
		return nil
	}
	first := s[job.Snapshot]
	if first == nil || first.Sets != job.Sets {
		s[job.Snapshot] = job
		return nil
	}
	if slices.ContainsFunc(job.Sinks, func(uid string) bool { return slices.Contains(first.Sinks, uid) }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, SnapshotPatience)
	defer cancel()
	meta, err := read(ctx, job.Snapshot)
	problem := "it has not taken that snapshot, so rows would be skipped or repeated"
	if err != nil {
		problem = fmt.Sprintf("it is not known whether it has taken that snapshot (%v)", err)
	} else if HasOperator(meta, job.Sinks) { // A statement set is being split.
		return nil
	}
	return fmt.Errorf("this job would start from %s, which is still set for an earlier INSERT, but %s: SET '%s' "+
		"again, to the job's own snapshot or to '' for a new job", job.Snapshot, problem,
		conf.ExecutionStateRecoveryPath.Key)
}

// HasOperator reports whether a snapshot has an operator with one of some UIDs.
func HasOperator(meta *pb.CheckpointMetadata, uids []string) bool {
	for _, v := range meta.GetVertices() {
		for _, op := range v.GetOperators() {
			if slices.Contains(uids, op.GetUid()) {
				return true
			}
		}
	}
	return false
}
