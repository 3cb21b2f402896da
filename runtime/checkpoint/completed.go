package checkpoint

import (
	"math"
	"slices"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Completed is a checkpoint that a job can restore from.
type Completed struct {
	ID     int64
	Kind   Kind
	Folder string // URL
	At     int64  // trigger time in Unix milliseconds
	// Foreign marks a checkpoint that the job must not delete: a savepoint, or one that it was started from.
	Foreign bool
	// Full means that it shares no file with earlier checkpoints. Later checkpoints may still use their files.
	Full bool
	// Triggers are the IDs of the requests for it. Cancel means that a request asked to cancel the job afterwards.
	Triggers []string
	Cancel   bool
	Stats    *core.CheckpointStats // for display; nil if unknown
	// Sources holds the state of the split assigners, if the job may roll back to this checkpoint from a later one.
	Sources []*pb.CoordinatorSnapshot
}

// StopsJob reports whether this job was asked to stop with c. It is false for another job's stop savepoint.
func (c *Completed) StopsJob() bool { return c.Kind.Stops() && len(c.Triggers) > 0 }

// store keeps a job's completed checkpoints, oldest first: all that are not final yet, and the newest `retained` final
// ones that the job owns. It also holds each foreign checkpoint until a newer checkpoint is final. Side effects may
// have been committed with a foreign one, so restoring an earlier checkpoint would repeat them.
type store struct {
	retained int
	own      []*Completed
	foreign  []*Completed
}

// latest returns the checkpoint to restore after a failure, or nil if the job restarts without state.
func (s *store) latest() *Completed {
	n, f := len(s.own), len(s.foreign)
	if f > 0 && (n == 0 || s.own[n-1].ID <= s.foreign[f-1].ID) {
		return s.foreign[f-1]
	}
	if n > 0 {
		return s.own[n-1]
	}
	return nil
}

// add adds the newest checkpoint and returns those that it subsumes. final is the ID of the latest final checkpoint.
func (s *store) add(c *Completed, final int64) (subsumed []*Completed) {
	s.foreign = slices.DeleteFunc(s.foreign, func(old *Completed) bool { return old.ID < final })
	if c.Foreign {
		s.foreign = append(s.foreign, c)
		return nil
	}
	s.own = append(s.own, c)
	waiting := 0 // checkpoints that are not final yet
	for _, own := range s.own {
		if own.ID > final {
			waiting++
		}
	}
	if over := len(s.own) - waiting - max(s.retained, 1); over > 0 {
		subsumed = append(subsumed, s.own[:over]...)
		s.own = append([]*Completed(nil), s.own[over:]...)
	}
	return subsumed
}

// ids returns the IDs of the checkpoints that the job owns.
func (s *store) ids() []int64 {
	ids := make([]int64, len(s.own))
	for i, own := range s.own {
		ids[i] = own.ID
	}
	return ids
}

func (s *store) clone() store { return store{s.retained, slices.Clone(s.own), slices.Clone(s.foreign)} }

// lowest returns the ID of the oldest checkpoint whose files must be kept.
func (s *store) lowest() int64 {
	if len(s.own) == 0 {
		return math.MaxInt64
	}
	return s.own[0].ID
}
