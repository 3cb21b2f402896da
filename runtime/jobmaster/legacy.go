package jobmaster

import (
	"crypto/rand"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/move"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// legacy is all that a JobMaster inherits from its predecessor in a move, besides its Config. A field that is added
// here or to checkpointLegacy reaches the successor unchanged, unless bequeath replaces it.
type legacy struct {
	seat     move.Seat
	secret   []byte // authenticates the job's workers to each other, also the prepared ones; never logged
	handOver handOver
	stock    *checkpointLegacy      // shared with JobMaster.checkpoints
	planned  scheduler.Placement    // where the predecessor has placed the subtasks
	past     *scheduler.ArchivedJob // the predecessor's final status, whose history continues; nil if there is none
}

// checkpointLegacy is the part of checkpoints that belongs to the job, and not to one of its graphs.
type checkpointLegacy struct {
	core          *checkpoint.Coordinator
	extras        pointerExtras // stored with every write of pointers
	restored      string        // URL of the snapshot that the job was started from
	fallbacks     []string      // URLs of older snapshots that the job can roll back to
	failedDeletes []deletion    // retried after the next successful deletion
}

// firstLegacy is that of a JobMaster without a predecessor.
func firstLegacy(stored *Recovery) legacy {
	l := legacy{seat: move.FirstSeat(move.Submitted), secret: []byte(rand.Text()), stock: new(checkpointLegacy)}
	if stored != nil {
		l.seat, l.stock.extras = move.FirstSeat(move.TakenOver), extrasOf(stored.Pointers)
	}
	return l
}

// bequeath returns the legacy for a successor with this graph. m is closed, so any goroutine may read its state. It is
// not changed, because it gets a second successor if the first does not start.
func (m *JobMaster) bequeath(job *graph.JobGraph, trial bool) legacy {
	l := m.legacy
	l.seat = m.seat.Successor(trial, m.checkpoints.restorePoint())
	l.handOver = m.handOver.passOn(m.token, l.seat.Terms.Leaves)
	l.planned, l.handOver.surplus = m.placeSuccessor(job, &l.seat.Arrival)
	l.stock = new(*m.stock)
	l.stock.failedDeletes = m.checkpoints.unfinishedDeletes()
	l.past = m.final
	return l
}
