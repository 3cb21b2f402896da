package resume

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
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
	used      []string // the names of all inputs so far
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
	if err := in.RecordRemoved(t.Context(), l.latest(), s, func(err error) { t.Error(err) }); err != nil {
		t.Fatal(err)
	}
	vertex := new(pb.VertexSnapshot)
	for _, name := range InputsOf(in.Job) {
		l.used = append(l.used, name)
		vertex.Operators = append(vertex.Operators, &pb.OperatorRef{Uid: "input:" + name})
	}
	meta := &pb.CheckpointMetadata{JobId: in.Job.ID.Bytes(), Checkpoint: s.ID, Vertices: []*pb.VertexSnapshot{vertex}}
	l.snapshots = append(l.snapshots, &checkpoint.Metadata{CheckpointMetadata: meta, URL: s.URL})
}

func TestOnlyStartsThatLoseRecordsAreRefusedWhateverInputsComeAndGo(t *testing.T) {
	remedy := func(_, url string) string { return url }
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := new(lineage)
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
			wantRefusal := func(from *checkpoint.Metadata, name string) {
				err := l.with(core.NewJobID(), name).Check(t.Context(), from, remedy)
				if core.KindOf(err) != core.Invalid || !strings.Contains(err.Error(), l.latest().URL) {
					t.Fatalf("seed %d: a start with the input %q is not sent to the latest: %v", seed, name, err)
				}
			}
			for _, name := range l.used {
				wantRefusal(nil, name)
			}
			for _, older := range l.snapshots[:len(l.snapshots)-1] {
				for _, name := range append(names, "new") {
					wantRefusal(older, name)
				}
			}
		}
	}
}

func TestRemedyThatGoesBackSaysWhatItGivesUp(t *testing.T) {
	l := new(lineage)
	l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+t.TempDir()
	l.stop(t, l.with(core.NewJobID(), "orders"))
	meta := &pb.CheckpointMetadata{JobId: core.NewJobID().Bytes(), Checkpoint: 9}
	later := &checkpoint.Metadata{CheckpointMetadata: meta, URL: "file:///later"}
	err := l.with(core.NewJobID(), "orders").Check(t.Context(), later, func(_, url string) string { return url })
	if err == nil || !strings.Contains(err.Error(), "gives up any records that are only in file:///later") {
		t.Error(err)
	}
}

// unreadable puts a link to itself at the path, which not even root can open.
func unreadable(t *testing.T, path ...string) {
	name := filepath.Join(path...)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Symlink(name, name)); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyAnUnreadableInputOfTheJobItselfFailsItsSnapshot(t *testing.T) {
	for name, wantError := range map[string]bool{"old": true, "unrelated": false} {
		l, dir := new(lineage), t.TempDir()
		l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+dir
		l.stop(t, l.with(core.NewJobID(), "old"))
		if err := os.RemoveAll(filepath.Join(dir, inputFolderPrefix+name)); err != nil {
			t.Fatal(err)
		}
		unreadable(t, dir, inputFolderPrefix+name)
		next := l.with(core.NewJobID(), "new")
		err := next.RecordRemoved(t.Context(), l.latest(), Snapshot{ID: 2, URL: l.Root + "/next"}, func(error) {})
		if (err != nil) != wantError {
			t.Errorf("the input %q cannot be read: %v", name, err)
		}
	}
}

func TestLastSnapshotThatCannotBeReadIsNotTakenForMoved(t *testing.T) {
	l, dir := new(lineage), t.TempDir()
	l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+dir
	in := l.with(core.NewJobID(), "orders")
	l.stop(t, in)
	elsewhere := &checkpoint.Metadata{CheckpointMetadata: l.latest().CheckpointMetadata, URL: "file:///elsewhere"}
	remedy := func(_, url string) string { return url }
	if err := in.Check(t.Context(), elsewhere, remedy); err != nil {
		t.Errorf("a moved snapshot is refused: %v", err)
	}
	unreadable(t, strings.TrimPrefix(l.latest().URL, "file://"), checkpoint.MetadataName)
	if err := in.Check(t.Context(), elsewhere, remedy); err == nil {
		t.Error("a snapshot is accepted without being compared with the last one")
	}
}

func TestRunningJobWritesADeletedPointerAgainWhileItsCheckpointIsThere(t *testing.T) {
	l, dir := new(lineage), t.TempDir()
	l.Storage, l.Root = storage.RegistryOf(t.Context()), "file://"+dir
	in, s := l.with(core.NewJobID(), "orders"), Snapshot{ID: 1, URL: l.Root + "/chk-1"}
	isProtected := func() bool {
		if err := in.Advance(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		next := l.with(core.NewJobID(), "orders")
		return next.Check(t.Context(), nil, func(_, url string) string { return url }) != nil
	}
	if isProtected() {
		t.Error("a pointer was written into a directory that has lost the checkpoint")
	}
	metadata := filepath.Join(dir, "chk-1", checkpoint.MetadataName)
	if err := errors.Join(os.Mkdir(filepath.Dir(metadata), 0o700), os.WriteFile(metadata, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if !isProtected() {
		t.Error("a start without state is accepted")
	}
}
