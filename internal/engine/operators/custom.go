package operators

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// CheckCustom validates the optional methods of an operator that a program has written itself. If that does not declare
// its keyed state, the fields of the state are judged when it is loaded.
func CheckCustom(b *Base, o any) error {
	declares, snapshots := function.Is[operator.Declarer](o), function.Is[operator.Snapshotter](o)
	commits := function.Is[operator.Committer](o)
	m := function.Methods{Object: o}
	m.Expect("Snapshot(w snapshot.Writer, b *operator.Barrier) error", snapshots)
	m.Expect("AfterRestore() error", function.Is[operator.Restorer](o))
	m.Expect("BeforeBarrier()", function.Is[operator.Forwarder](o))
	m.Expect("CheckpointCompleted(checkpoint int64) error, together with Uncommitted() bool", commits)
	m.Expect("Uncommitted() bool, together with CheckpointCompleted(checkpoint int64) error", commits)
	m.Expect("CheckpointAborted(checkpoint int64) error", function.Is[operator.Aborter](o))
	m.Expect("CheckpointHeld(checkpoint int64)", function.Is[operator.Holder](o))
	m.Advise("Declare(w snapshot.Writer) error", declares)
	m.Advise("Latency(m *operator.LatencyMarker)", function.Is[operator.LatencyReceiver](o))
	m.Advise("Passes()", function.Is[operator.Passer](o))
	// An operator may pass these calls on to the methods of a function object, but only if it gets them itself.
	if !snapshots {
		m.Unsupported("an operator without Snapshot", "SnapshotState")
	}
	if !commits {
		m.Unsupported("an operator without CheckpointCompleted", "NotifyCheckpointComplete")
	}
	if !declares && b.Op.Keyed() != nil {
		backend.JudgeFieldsAtLoad(b.Op.Keyed(), b.Op.Log)
	}
	return m.Report(b.Runtime)
}
