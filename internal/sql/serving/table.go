// Package serving answers reads of a keyed topic as of a final checkpoint, from the operator that has its current rows.
// docs/design/materialized-tables.md explains it.
//
// A Table belongs to the task's goroutine, from the operator's Open to its Close. Only Serve runs on the goroutine of a
// connection, and it reaches the state through the task's mailbox.
package serving

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	epochs "github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

const (
	// maxEarlierRows limits the bytes of the earlier rows that a subtask keeps.
	maxEarlierRows = 256 << 20
	// idleAfter is the time without a read after which it keeps none, or unreadBytes of a materialized table.
	idleAfter   = 10 * time.Minute
	unreadBytes = 2 << 20
	// maxHistory limits the checkpoints that are kept for the later queries of transactions.
	maxHistory = 256
	// recentBarrier is the age up to which a checkpoint will do for the first read after an idle time.
	recentBarrier = 2 * time.Second
)

// earlierBytes is the size of the earlier rows of all tables in the process.
var earlierBytes atomic.Int64

// Rows are the current rows of a subtask. The strings that it returns never change.
type Rows interface {
	Owns(key string) bool
	Get(key string) (row string, exists bool)
	// All may be suspended while rows change. It must yield each key that does not change exactly once.
	All(yield func(key, row string) bool)
}

// Task is the task in which a Table lives.
type Task interface {
	Context() context.Context
	Run(fn func())
	Now() time.Time
	ExactlyOnce() bool
	IdleTime() time.Duration
	RequestCheckpoint(after int64)
}

// Table is one subtask's part of a table.
type Table struct {
	// Reconciles says that a refill has yet to publish some of the rows.
	Reconciles bool
	// Port leads to the JobMaster, if the task has one. It is set before the Table is served.
	Port *epochs.Port

	task        Task
	rows        Rows
	exactlyOnce bool // never changes
	awaitsMarks bool // nor does this, once the Table is served

	versions  versions
	earlier   *memory.Account // of versions
	counted   int             // their part of earlierBytes
	taken     int64           // the last barrier
	takenAt   time.Time
	awaited   int64         // the first checkpoint that reads get after an idle time
	unaligned bool          // of that barrier
	lastRead  time.Time     // zero before the first
	expiry    *time.Timer   // calls expire; nil while nobody reads
	finalized chan struct{} // closed and replaced when a read may stop waiting
	scans     map[*scan]bool
	pace      pace
	image     *image // or nil
	flushes   flushes
}

// NewTable returns a Table that keeps little until it is read.
func NewTable(task Task, rows Rows) *Table {
	t := &Table{
		task: task, rows: rows, exactlyOnce: task.ExactlyOnce(),
		finalized: make(chan struct{}), scans: map[*scan]bool{}, pace: pace{since: task.Now()},
		earlier: memory.Track(task.Context(), "earlier rows that reads of a table need", "take checkpoints more often"),
	}
	t.count()
	return t
}

// count reports the size of the earlier rows, and sets their limit. Those of all tables share an eighth of the worker's
// memory, of which each gets at least an eighth. They do not draw on the budget, where backpressure would fail reads.
func (t *Table) count() {
	share := int(t.earlier.Budget().Worker() / 8)
	bytes := t.versions.bytes
	others := int(earlierBytes.Add(int64(bytes-t.counted))) - bytes
	t.counted, t.versions.limit = bytes, min(max(share-others, share/8), maxEarlierRows)
	t.earlier.Set(int64(bytes))
	if v := &t.versions; t.awaitsMarks && t.unread() {
		v.limit, v.spare = min(v.limit, unreadBytes), unreadBytes/2
	} else if t.awaitsMarks {
		v.spare = v.limit / 4
	}
}

func (t *Table) unread() bool {
	return t.task.Now().Sub(t.lastRead) > idleAfter && !t.versions.pinned()
}

// noteRead precedes a read. The first one needs a fresh checkpoint, but avoids one out of turn, which other tables
// would not match.
func (t *Table) noteRead() {
	if t.expiry == nil {
		t.expireAfter(idleAfter)
	}
	unread := t.unread()
	if t.lastRead = t.task.Now(); !unread {
		return
	}
	if t.awaited = t.taken; t.taken <= 1 || t.lastRead.Sub(t.takenAt) > recentBarrier {
		t.awaited++
	}
	t.count()
}

func (t *Table) expireAfter(d time.Duration) {
	t.expiry = time.AfterFunc(d+time.Second, func() { t.task.Run(t.expire) })
}

// expire frees what only readers need. A barrier does that too, but an idle table gets none.
func (t *Table) expire() {
	if t.expiry == nil { // The table was closed.
		return
	}
	t.expireImage()
	t.count()
	t.versions.trim()
	t.count()
	if t.expiry = nil; !t.unread() {
		t.expireAfter(max(idleAfter-t.task.Now().Sub(t.lastRead), time.Minute))
	}
}

// Needs reports whether Keep must be called before the row of a key changes. The Table may be nil.
func (t *Table) Needs(key string) bool { return t != nil && t.versions.needs(key) }

// Keep takes the row that a key has before its change.
func (t *Table) Keep(key, row string, exists bool) {
	t.versions.keep(key, row, exists)
	if t.outdateInImage(key); t.versions.bytes >= t.counted+sliceBytes {
		t.count()
	}
}

// Barrier says that the current rows are those of a checkpoint.
func (t *Table) Barrier(b *operator.Barrier) {
	t.expireImage()
	t.taken, t.takenAt, t.unaligned = b.ID, t.task.Now(), b.Unaligned || b.AlignedTimeout > 0
	if t.unaligned || !t.awaitsMarks && t.unread() {
		t.versions.reset()
		t.wake()
	} else {
		t.versions.barrier(b.ID)
	}
	t.count()
}

// Final says that a checkpoint is final.
func (t *Table) Final(checkpoint int64) {
	if !t.awaitsMarks {
		t.Publish(epochs.Mark{Checkpoint: checkpoint})
	}
}

func (t *Table) wake() {
	close(t.finalized)
	t.finalized = make(chan struct{})
}

// Close ends the scans in progress.
func (t *Table) Close() {
	if t.expiry != nil {
		t.expiry.Stop()
		t.expiry = nil
	}
	t.dropImage(t.image)
	earlierBytes.Add(int64(-t.counted))
	t.counted = 0
	t.earlier.Close()
	for s := range t.scans {
		t.endScan(s)
	}
}

// get returns the row of a key at a checkpoint that is kept.
func (t *Table) get(checkpoint int64, key string) (row string, exists bool) {
	if old := t.versions.at(checkpoint, key); old != nil {
		return old.row, old.exists
	}
	return t.rows.Get(key)
}

// scan is a pass over the current rows.
type scan struct {
	checkpoint int64
	next       func() (struct{}, bool) // fills the slice, and is false after the last one
	stop       func()

	// The latest slice.
	keys, rows []string // that have not changed since the checkpoint
	last       bool
	changed    [][]*version  // of the last slice
	pause      time.Duration // before the next one
}

// A slice is small enough not to delay records and barriers.
const (
	sliceRows  = 1024
	sliceBytes = 256 << 10
)

// advance fills the next slice. It returns false if the checkpoint was given up.
func (t *Table) advance(s *scan) bool {
	if t.versions.epoch(s.checkpoint) == nil {
		return false
	}
	began := t.task.Now()
	if s.next == nil {
		s.next, s.stop = iter.Pull(t.slices(s))
		t.scans[s] = true
	}
	s.keys, s.rows = s.keys[:0], s.rows[:0]
	if _, more := s.next(); !more {
		s.last, s.changed = true, t.versions.since(s.checkpoint)
	}
	s.pause = t.pace.after(began, t.task.Now(), t.task.IdleTime())
	if t.versions.bytes > t.versions.limit/2 { // To slow the job is better than to fail.
		s.pause = 0
	}
	return true
}

// slices yields whenever a slice is full.
func (t *Table) slices(s *scan) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		visited, bytes := 0, 0
		t.rows.All(func(key, row string) bool {
			if !t.versions.changedSince(s.checkpoint, key) {
				s.keys, s.rows, bytes = append(s.keys, key), append(s.rows, row), bytes+len(row)
			}
			if visited++; visited < sliceRows && bytes < sliceBytes {
				return true
			}
			visited, bytes = 0, 0
			return yield(struct{}{})
		})
	}
}

func (t *Table) endScan(s *scan) {
	if t.scans[s] {
		delete(t.scans, s)
		s.stop()
	}
}
