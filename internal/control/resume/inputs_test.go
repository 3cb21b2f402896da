package resume

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// lineage is a job and its successors. Each continues from the snapshot of the one before, with any inputs.
type lineage struct {
	Inputs
	snapshots []*checkpoint.Metadata
	served    map[string]int // by input, the index of the last snapshot of a job that had it
}

func (l *lineage) with(job core.JobID, names ...string) Inputs {
	in := l.Inputs
	in.Job = &graph.JobGraph{ID: job, Vertices: make([]graph.JobVertex, 1)}
	for _, name := range names {
		in.Job.Vertices[0].Operators = append(in.Job.Vertices[0].Operators, graph.Operator{Input: name})
	}
	return in
}

func (l *lineage) latest() *checkpoint.Metadata {
	if len(l.snapshots) == 0 {
		return nil
	}
	return l.snapshots[len(l.snapshots)-1]
}

func (l *lineage) stop(t *testing.T, in Inputs) {
	s := Snapshot{ID: int64(len(l.snapshots) + 1), URL: fmt.Sprintf("%s/savepoint-%d-", in.Root, len(l.snapshots))}
	if err := in.Record(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if err := in.RecordRemoved(t.Context(), l.latest(), s); err != nil {
		t.Fatal(err)
	}
	for _, name := range InputsOf(in.Job) {
		l.served[name] = len(l.snapshots)
	}
	meta := &pb.CheckpointMetadata{JobId: in.Job.ID.Bytes(), Checkpoint: s.ID}
	l.snapshots = append(l.snapshots, &checkpoint.Metadata{CheckpointMetadata: meta, URL: s.URL})
}

func TestOnlyStartsThatLoseRecordsAreRefusedWhateverInputsComeAndGo(t *testing.T) {
	remedy := func(_, url string) string { return url }
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := &lineage{served: map[string]int{}}
		l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+t.TempDir()
		job := core.NewJobID()
		for range 6 {
			names := []string{"a", "b", "c"}
			random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			if random.IntN(2) == 0 { // Otherwise it is an upgrade.
				job = core.NewJobID()
			}
			next := l.with(job, names[:1+random.IntN(2)]...)
			if err := next.Check(t.Context(), l.latest(), remedy); err != nil {
				t.Fatalf("seed %d: the latest snapshot is refused: %v", seed, err)
			}
			l.stop(t, next)
			for name, served := range l.served {
				for _, from := range slices.Concat([]*checkpoint.Metadata{nil}, l.snapshots[:served]) {
					err := l.with(core.NewJobID(), name).Check(t.Context(), from, remedy)
					if core.KindOf(err) != core.Invalid || !strings.Contains(err.Error(), l.latest().URL) {
						t.Fatalf("seed %d: a start without records of %q is not sent to the latest: %v", seed, name, err)
					}
				}
			}
		}
	}
}

func TestStartMayGoBackToWhereItsInputWasRemoved(t *testing.T) {
	l := &lineage{served: map[string]int{}}
	l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+t.TempDir()
	for _, name := range []string{"orders", "typo", "typo"} {
		l.stop(t, l.with(core.NewJobID(), name))
	}
	remedy := func(_, url string) string { return url }
	if err := l.with(core.NewJobID(), "orders").Check(t.Context(), l.snapshots[0], remedy); err != nil {
		t.Error(err)
	}
}

func TestRemedyThatGoesBackSaysWhatItGivesUp(t *testing.T) {
	l := &lineage{served: map[string]int{}}
	l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+t.TempDir()
	l.stop(t, l.with(core.NewJobID(), "orders"))
	meta := &pb.CheckpointMetadata{JobId: core.NewJobID().Bytes(), Checkpoint: 9}
	later := &checkpoint.Metadata{CheckpointMetadata: meta, URL: "file:///later"}
	err := l.with(core.NewJobID(), "orders").Check(t.Context(), later, func(_, url string) string { return url })
	if err == nil || !strings.Contains(err.Error(), "That gives up whatever only file:///later has") {
		t.Error(err)
	}
}
