package checkpoint

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// When one change wakes hundreds of tables, each message takes longer than their checkpoint interval.
func TestAStepTakesOneCheckpointOnAnOverloadedCluster(t *testing.T) {
	const lag = 5 * time.Second
	x := newFixture(t, settings(func(s *Settings) { s.Interval, s.IdleInterval = time.Second, time.Hour }))
	report := func(goal int64) []Effect {
		return x.c.Epoch(x.now, everyTask[0], &epoch.Message{Status: &epoch.Status{
			Parallelism: 1, Marks: []epoch.Mark{{Checkpoint: 7, Tick: 1}}, Goal: goal, Reached: goal != 0,
		}})
	}
	finish := func(id int64, lag time.Duration) {
		x.after(lag)
		for _, task := range everyTask {
			x.c.Acknowledge(x.now, task, id, &pb.TaskSnapshot{StateBytes: 1, Epoch: []byte(`{"publishes":true}`)}, nil)
		}
		x.c.Written(x.now, id, nil)
		x.after(lag)
		for _, task := range everyTask {
			x.want(x.c.Unchanged(x.now, task, id))
		}
		x.after(10 * time.Minute)
	}
	x.after(time.Second, "trigger 1: source0 source1")
	finish(1, 0)
	x.want(report(0))
	x.after(lag)
	x.want(report(7), "trigger 2: source0 source1")
	finish(2, lag)
	if x.c.NextID() != 3 {
		t.Errorf("the step has taken %d checkpoints", x.c.NextID()-2)
	}
}
