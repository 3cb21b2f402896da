package streaming

import (
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/sql/serving"
)

// rowFinder is a rowKeeper whose rows can be read one at a time.
type rowFinder interface {
	// currentRow returns the row of the current key, and changes nothing.
	currentRow() (packed string, exists bool)
	// rowState names a state that has something for each key with a row.
	rowState() string
}

var _, _ rowFinder = (*normalizer)(nil), (*materializer)(nil)

func (n *normalizer) currentRow() (string, bool) {
	if row := n.state.get(); row != nil {
		return *row, true
	}
	return "", false
}

func (n *normalizer) rowState() string { return n.state.name }

// openReads lets the clients of the sink read the operator's rows.
func (k *keyed) openReads() {
	k.reads = serving.NewTable(readTask{k.Op.Task, k}, currentRows{k})
	k.reads.Port = epoch.PortOf(&k.Op.Services)
	k.snapshots.ReadFrom(k.Op.Subtask, k.reads)
}

// beforeChange must precede each change to the row of the current key, except those before the first barrier.
func (k *keyed) beforeChange() {
	if k.reads == nil {
		return
	}
	if key := *k.rows.Key().(*string); k.reads.Needs(key) {
		row, exists := k.logic.(rowFinder).currentRow()
		k.reads.Keep(key, row, exists)
	}
}

type readTask struct {
	operator.Task
	k *keyed
}

// Run does not count as a change, so that reads cause no checkpoints.
func (t readTask) Run(fn func()) {
	if t.k.Op.Services.Activity == nil {
		t.Task.Run(fn)
		return
	}
	t.k.Op.Services.Activity.RunUnchanged(fn)
}

func (t readTask) ExactlyOnce() bool { return t.k.Op.Services.ExactlyOnce }

func (t readTask) IdleTime() time.Duration {
	if t.k.Op.Services.IdleTime == nil {
		return 0
	}
	return t.k.Op.Services.IdleTime()
}

func (t readTask) RequestCheckpoint(after int64) { t.k.Runtime.RequestCheckpoint(after) }

// currentRows implements serving.Rows.
type currentRows struct{ k *keyed }

func (r currentRows) Owns(key string) bool {
	op := r.k.Op
	group := core.KeyGroup(r.k.HashOwn(&key), op.MaxParallelism)
	return core.SubtaskOfKeyGroup(group, op.MaxParallelism, op.Parallelism) == op.Subtask
}

func (r currentRows) Get(key string) (string, bool) {
	r.k.setKey(key)
	return r.k.logic.(rowFinder).currentRow()
}

func (r currentRows) All(yield func(key, row string) bool) {
	finder := r.k.logic.(rowFinder)
	r.k.eachKeyWhile(finder.rowState(), func() bool {
		row, exists := finder.currentRow()
		return !exists || yield(r.k.key, row)
	})
}

// served is a keyed whose rows are read as of checkpoints.
type served struct{ *keyed }

// Snapshot implements operator.Snapshotter.
func (s served) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	s.reads.Barrier(b)
	return s.keyed.Snapshot(w, b)
}

// CheckpointCompleted implements operator.Committer.
func (s served) CheckpointCompleted(checkpoint int64) error {
	s.reads.Final(checkpoint)
	return nil
}

// Uncommitted implements operator.Committer.
func (served) Uncommitted() bool { return false }
