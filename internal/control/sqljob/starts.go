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

// Start says from which snapshot a job starts.
type Start struct {
	Setting
	Sinks   []string // the UIDs
	IsQuery bool
}

// Setting is one setting of a snapshot in a session.
type Setting struct {
	Snapshot string
	// Number counts the session's SETs of a snapshot, up to this one. It is 0 if the session has begun with it.
	Number int
}

// Starts has, for each setting of a session, the sinks of the first job that has used it.
type Starts map[Setting][]string

// ReadSnapshot returns the metadata of a snapshot.
type ReadSnapshot func(ctx context.Context, snapshot string) (*pb.CheckpointMetadata, error)

// Admit notes a job, which is nil if it has no snapshot. It refuses an INSERT that has its snapshot only because a SET
// for another job is still in effect. It would take over the other's positions in the sources, and skip rows. A query
// loses such a snapshot from its settings, also if that job is yet to come.
func (s Starts) Admit(ctx context.Context, job *Start, settings map[string]string, read ReadSnapshot) error {
	if job == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, SnapshotPatience)
	defer cancel()
	if job.IsQuery {
		if s[job.Setting] != nil || isOfAnotherJob(ctx, job, read) {
			settings[conf.ExecutionStateRecoveryPath.Key] = ""
		}
		return nil
	}
	first := s[job.Setting]
	if first == nil {
		s[job.Setting] = job.Sinks
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(job.Sinks), func(uid string) bool { return slices.Contains(first, uid) })
	if len(others) == 0 {
		return nil
	}
	meta, err := read(ctx, job.Snapshot)
	problem := "it has not taken that snapshot, so rows would be skipped or repeated"
	if err != nil {
		problem = fmt.Sprintf("it is not known whether it has taken that snapshot (%v)", err)
	} else if HasOperators(meta, others) {
		return nil // A statement set is being split.
	}
	return fmt.Errorf("this job would start from %s, which is still set for an earlier INSERT, but %s: SET '%s' "+
		"again, to the job's own snapshot or to '' for a new job", job.Snapshot, problem,
		conf.ExecutionStateRecoveryPath.Key)
}

// isOfAnotherJob reports whether a job's snapshot can be read here, and lacks its sinks.
func isOfAnotherJob(ctx context.Context, job *Start, read ReadSnapshot) bool {
	meta, err := read(ctx, job.Snapshot)
	return err == nil && !HasOperators(meta, job.Sinks)
}

// HasOperators reports whether a snapshot has an operator for each UID.
func HasOperators(meta *pb.CheckpointMetadata, uids []string) bool {
	has := map[string]bool{}
	for _, v := range meta.GetVertices() {
		for _, op := range v.GetOperators() {
			has[op.GetUid()] = true
		}
	}
	return !slices.ContainsFunc(uids, func(uid string) bool { return !has[uid] })
}
