package worker

import (
	"reflect"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/state"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const hoarded = 20_000

// hoarder is a keeper with keyed state, which it fills unless it is restored.
type hoarder struct {
	keeper
	store *state.Store
	keys  chan int
}

func (h *hoarder) Declare(snapshot.Writer) (err error) {
	h.store, err = state.NewStore(h.ctx.KeyedState(), "all", reflect.TypeFor[int64](), reflect.TypeFor[uint64]())
	return err
}

func (h *hoarder) Open() error {
	if err := h.Declare(nil); err != nil {
		return err
	}
	owned := h.store.KeyGroups()
	for k := int64(0); k < hoarded && h.ctx.Restored == nil; k++ {
		hash := state.TypeOf(reflect.TypeFor[int64]()).Hash(&k)
		if g := core.KeyGroup(hash, h.ctx.MaxParallelism); g >= owned.From && g < owned.To {
			v, _ := h.store.Ref(&k, hash)
			*v.(*uint64) = hash
		}
	}
	return h.keeper.Open()
}

func (h *hoarder) AfterRestore() error {
	h.keys <- h.store.Len()
	return nil
}

// Tasks get all their state, whether it was preloaded for them, for others, or not at all.
func TestPreloadingFallsBack(t *testing.T) {
	c, restored := keeping(nil)
	keys, node := make(chan int, 2), c.Chains[c.Job.Vertices[0].ID].Nodes[0]
	node.Stateful, node.New = true, func(ctx *operator.Context, _ []any) (operator.Instance, error) {
		h := &hoarder{ctx: ctx, restored: restored, keys: keys}
		return operator.Instance{Source: h, Lifecycle: h}, nil
	}
	files := func(cfg *HostConfig) { cfg.Storage = storage.NewRegistry(nil) }
	dir := "file://" + t.TempDir()
	in := deployment(c, &pb.TaskDeployment{}, &pb.TaskDeployment{Subtask: 1})
	folder := takeCheckpoint(t, c, files, dir)
	in.Checkpoints = &pb.CheckpointContext{Directory: dir, Restore: folder, RestoredCheckpoint: 3}
	for name, test := range map[string]struct {
		tasks   int
		memory  int64
		restore string
		skipped string
	}{
		"all":       {tasks: 2},
		"one":       {tasks: 1},
		"no room":   {tasks: 2, memory: 1, skipped: "no room for a second copy"},
		"lost file": {tasks: 2, restore: "-gone", skipped: "chk-3-gone"},
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := newTestHost(t, c, files)
			asked := deployment(c, in.GetTasks()[:test.tasks]...)
			asked.Checkpoints = &pb.CheckpointContext{
				Directory: dir, Restore: in.GetCheckpoints().GetRestore() + test.restore, RestoredCheckpoint: 3,
			}
			out, err := h.Inspect(t.Context(), &pb.InspectTasksRequest{
				What: &pb.InspectTasksRequest_Preload{Preload: &pb.PreloadState{Tasks: asked, MemoryBytes: test.memory}},
			})
			p := out.GetPreloaded()
			if fails := test.skipped != ""; err != nil || !strings.Contains(p.GetSkipped(), test.skipped) ||
				fails != (p.GetSkipped() != "") || fails != (p.GetBytes() == 0) {
				t.Fatalf("preloaded %v: %v", p, err)
			}
			h.Deploy(in)
			all := func(int) bool { return true }
			if got := await(t, keys, all) + await(t, keys, all); got != hoarded {
				t.Errorf("%d keys were restored, want %d", got, hoarded)
			}
		})
	}
}
