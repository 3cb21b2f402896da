// Package jobstart decides from which state a JobMaster starts its job, and how long it waits for the storage. A
// JobMaster runs a new job, takes one over from a lost leader, or succeeds another in an upgrade or rescale. The
// package is pure: runtime/jobmaster carries out the Plan.
package jobstart

import (
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Facts are what a JobMaster knows before it has touched the storage.
type Facts struct {
	Restore     graph.Restore          // as the job was submitted
	Periodic    bool                   // the job takes periodic checkpoints
	Journaled   bool                   // the job can outlive its JobMaster
	Patience    time.Duration          // how long the restart strategy keeps trying; 0 if the user chose none
	Pointers    *pb.CheckpointPointers // what an earlier leader has stored, or nil
	Predecessor *Predecessor           // nil unless the job is upgraded or rescaled
}

// Predecessor is what a JobMaster inherits from the previous one in the same process.
type Predecessor struct {
	Latest     string // folder of its latest checkpoint; "" if it has none
	Refilled   string // folder of a refill's checkpoint, which replaces that one
	DropsState bool   // the new graph may leave state behind
	Trial      bool   // the previous graph resumes if this one fails to start
}

// Source is where a job's state comes from.
type Source uint8

// The sources of state.
const (
	Nothing        Source = iota // the job starts from the beginning
	Snapshot                     // the checkpoint or savepoint that it was submitted with, in Plan.Restore
	OwnCheckpoints               // the checkpoints in Plan.Pointers
	HandOver                     // the predecessor's checkpoint, in Plan.Restore
)

// Plan says how a job starts.
type Plan struct {
	From     Source
	Restore  graph.Restore
	Pointers *pb.CheckpointPointers // nil unless the job is taken over

	UsesStorage   bool // the JobMaster must claim the job's folder, and read its state, before any task is deployed
	StoresFirstID bool // the job's lowest checkpoint ID goes into the journal before the folder is claimed
	SharesNothing bool // the restored files will be deleted, so later checkpoints must not refer to them
	HasRun        bool // an earlier JobMaster ran the job
	WaitsForever  bool // the job waits out any outage of the storage, and for files that it cannot find

	retryFor time.Duration
}

// For returns the plan for a job.
func For(f Facts) Plan {
	p := Plan{retryFor: f.Patience, HasRun: f.Predecessor != nil || f.Pointers != nil}
	if before := f.Predecessor; before != nil {
		p.From, p.Restore = HandOver, graph.Restore{Path: before.Latest, AllowNonRestored: before.DropsState}
		if before.Refilled != "" {
			p.Restore, p.SharesNothing = graph.Restore{Path: before.Refilled, AllowNonRestored: true}, true
		}
		// A trial gives up soon, because no output is produced until it starts or the previous graph resumes.
		p.WaitsForever, p.retryFor = !before.Trial, 0
	} else {
		p.From, p.Restore, p.Pointers, p.StoresFirstID = Snapshot, f.Restore, f.Pointers, f.Journaled
		p.WaitsForever = p.IsTakeover()
	}
	switch {
	case len(p.Pointers.GetCompleted()) > 0: // They supersede the snapshot of the submission.
		p.From, p.Restore = OwnCheckpoints, graph.Restore{}
	case p.Restore.Path == "":
		p.From, p.Restore = Nothing, graph.Restore{}
	}
	p.UsesStorage = p.From != Nothing || f.Periodic
	return p
}

// IsTakeover reports whether an earlier leader ran the job. If such a job cannot start, only its JobMaster stops, so
// that its stored state is kept.
func (p *Plan) IsTakeover() bool { return p.Pointers != nil }

// tries is how often a job that has not run before tries each storage operation, so that a wrong folder is reported
// soon.
const tries = 5

// Retries reports whether to repeat a storage operation that has failed so often, over that time. A job that has run
// before waits out any outage.
func (p *Plan) Retries(failures int, elapsed time.Duration, cause core.Kind) bool {
	return p.WaitsForever || failures < tries || elapsed < p.retryFor && cause != core.PermissionDenied
}

// After returns the lowest checkpoint ID above those in the job's folder.
func After(there []int64) int64 {
	next := int64(1)
	for _, id := range there {
		next = max(next, id+1)
	}
	return next
}

// NextID returns the ID of the job's next checkpoint. An earlier leader may have used IDs that left no folder.
func (p *Plan) NextID(there []int64) int64 { return max(After(there), p.Pointers.GetNext()) }
