package dispatcher

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/jobmasterapi"
	"github.com/flink-go/flink-go/internal/control/move"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

var _ jobmasterapi.Movable = (*fakeMaster)(nil)

func (m *fakeMaster) step(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.steps = append(m.steps, name)
	return nil
}

func (m *fakeMaster) Prepare(context.Context, jobmasterapi.Switch) error { return m.step("prepare") }
func (m *fakeMaster) Abandon(string)                                     {}
func (m *fakeMaster) Interrupt(string, error)                            {}
func (m *fakeMaster) StandBack(bool)                                     {}
func (m *fakeMaster) Show(*graph.JobGraph)                               {}
func (m *fakeMaster) Unaligned() bool                                    { return m.unaligned }
func (m *fakeMaster) CheckpointFolder() string                           { return "mem://test/job" }
func (m *fakeMaster) MoveLimits() move.Limits                            { return basicMaster{}.MoveLimits() }

func (m *fakeMaster) Reserve(_ context.Context, next jobmasterapi.Switch) error {
	return m.step(fmt.Sprint("reserve", next.Leaves))
}

func (m *fakeMaster) Preload(context.Context, jobmasterapi.Switch) (move.Preloaded, error) {
	return move.Preloaded{}, m.step("preload")
}

func (m *fakeMaster) RestorePoint(context.Context) (move.Checkpoint, error) {
	return move.Checkpoint{Location: m.restoreDir}, nil
}

func (m *fakeMaster) TakeCheckpoint(
	ctx context.Context, in *pb.TriggerCheckpointRequest,
) (scheduler.CheckpointOperation, error) {
	return basicMaster{m}.TakeCheckpoint(ctx, in)
}

func (m *fakeMaster) Halt(ctx context.Context, _ string) (scheduler.CheckpointOperation, error) {
	_ = m.step("halt")
	return scheduler.CheckpointOperation{Done: true, Checkpoint: 3, Location: m.location}, m.Suspend(ctx)
}

func (m *fakeMaster) HandOver(job *graph.JobGraph, _ bool) (JobMaster, error) {
	next := newFakeMaster(job)
	close(next.established)
	return next, m.step("hand over")
}

// foreignMaster has the methods that a JobMaster outside this module can have.
type foreignMaster interface {
	JobMaster
	HandOver(*graph.JobGraph, bool) (JobMaster, error)
}

func TestStepsOfARescaleReachTheJobMaster(t *testing.T) {
	calls := map[bool]string{false: "reserve[], prepare, preload, halt, hand over", true: "hand over"}
	for foreign, want := range calls {
		synctest.Test(t, func(t *testing.T) {
			x := newMover(t, func(cfg *Config) {
				create := cfg.NewJobMaster
				cfg.Successor = nil
				cfg.NewJobMaster = func(job *graph.JobGraph, start Start) (JobMaster, error) {
					m, err := create(job, start)
					if foreign {
						m = struct{ foreignMaster }{m.(foreignMaster)}
					}
					return m, err
				}
			})
			g := job("words")
			m := x.start(g)
			if err := x.rescale(scaled(g, 4), "t"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			o, got := x.operation(g, "t"), strings.Join(m.steps, ", ")
			if !o.GetDone() || o.GetFailure() != nil || !m.suspended || got != want {
				t.Errorf("the outcome is %v after %q, want %q", o, got, want)
			}
		})
	}
}
