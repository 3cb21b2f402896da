package sources_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// checkpointed is a subtask of a job with periodic checkpoints.
type checkpointed struct {
	*subtask
	requests []int64
}

func (c *checkpointed) RequestCheckpoint(after int64) { c.requests = append(c.requests, after) }
func (*checkpointed) PauseSources(func() bool)        {}
func (*checkpointed) OnSettleRequest(func())          {}

func startCheckpointed(t *testing.T, src stream.Source[event], from *snapshot.Memory) *checkpointed {
	c := &checkpointed{subtask: &subtask{
		t: t, ctx: t.Context(), index: 1, now: time.UnixMilli(1e12),
		mailbox: make(chan func(), 100), watermark: stream.NoTimestamp,
	}}
	ctx := &operator.Context{Subtask: 1, Parallelism: 2, Task: c, Active: new(int32), Checkpointing: true}
	ctx.Services.Flow = c
	if from != nil {
		ctx.Restored = snapshot.Restore(1, core.OperatorID{}, []*snapshot.Memory{{}, from})
	}
	instance, err := chain(t, src, nil)[0].New(ctx, []any{operator.Node[event](c)})
	check(t, err)
	c.operators = []operator.Instance{instance}
	check(t, instance.Lifecycle.Open())
	return c
}

func (c *checkpointed) snapshot(id int64) *snapshot.Memory {
	m := &snapshot.Memory{Subtask: c.index}
	check(c.t, c.operators[0].Lifecycle.(operator.Snapshotter).Snapshot(m, &operator.Barrier{ID: id}))
	check(c.t, m.Finish(context.Background()))
	return m
}

func (c *checkpointed) complete(id int64) {
	check(c.t, c.operators[0].Lifecycle.(operator.Committer).CheckpointCompleted(id))
}

func (c *checkpointed) wantRead(t *testing.T, records int, requests ...int64) {
	t.Helper()
	c.drain(10)
	if len(c.records) != records || !slices.Equal(c.requests, requests) {
		t.Fatalf("%d records and requests after %v, want %d and %v", len(c.records), c.requests, records, requests)
	}
}

func TestNothingIsReadBeforeACheckpointHasTheStart(t *testing.T) {
	in := &input{splits: [][]int64{{1, 2}, {3}}, unbounded: true}
	c := startCheckpointed(t, in.source(), nil)
	c.assign(0, 1, &pb.SplitsAssigned{More: true})
	c.wantRead(t, 0)
	early := c.snapshot(1)
	c.assign(1, 2, &pb.SplitsAssigned{Round: 1})
	c.wantRead(t, 0, 1)
	c.complete(1) // it lacks a split
	c.wantRead(t, 0, 1)
	covering := c.snapshot(2) // its notice is lost
	c.now = c.now.Add(5 * time.Second)
	c.wantRead(t, 0, 1, 1)
	c.snapshot(3)
	c.complete(3)
	c.wantRead(t, 3, 1, 1)

	startCheckpointed(t, in.source(), covering).wantRead(t, 3)
	c = startCheckpointed(t, in.source(), early)
	c.assign(1, 2, &pb.SplitsAssigned{Round: 1})
	c.wantRead(t, 0, 0)
	c.snapshot(2)
	c.complete(2)
	c.wantRead(t, 3, 0)
}

func TestOtherSourcesWaitOnlyIfTheyResolveTheirStart(t *testing.T) {
	for _, resolves := range []bool{false, true} {
		in := &input{splits: [][]int64{{1, 2}}}
		single := stream.Source[event]{Open: func(*stream.RuntimeContext) (stream.Reader[event], error) {
			return &reader{in: in}, nil
		}}
		for _, src := range []stream.Source[event]{in.source(), single} {
			src.ResolvesStart = resolves
			c := startCheckpointed(t, src, nil)
			if src.Enumerate != nil {
				c.assignLast(1)
			}
			if !resolves {
				c.wantRead(t, 2)
				continue
			}
			c.wantRead(t, 0, 0)
			c.snapshot(1)
			c.complete(1)
			c.wantRead(t, 2, 0)
		}
	}
}
