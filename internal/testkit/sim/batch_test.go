package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/testkit/shapes"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
)

// TestBatchShapes runs generated jobs in stages, without checkpoints. Every operator fails once, and for even seeds
// TaskManagers, leaders, messages and connections are lost too. The committed output must equal the model.
func TestBatchShapes(t *testing.T) {
	onOneProcessor(t)
	all, killed, failovers := seedRange(8, 40), 0, 0
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simtest.Run(t, seed, func(t *testing.T) {
				report := runBatchShape(t, seed)
				killed, failovers = killed+report.Killed, failovers+report.Failovers
			})
		})
	}
	t.Logf("%d seeds: %d TaskManagers killed, %d failovers", len(all), killed, failovers)
	if len(all) > 20 && (killed == 0 || failovers == 0) {
		t.Error("a kind of fault never took place")
	}
}

func runBatchShape(t *testing.T, seed uint64) Report {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 13))
	s := &shaped{job: shapes.NewBounded(seed), id: core.JobID{15: 1}}
	s.variant = shapes.Variant{Parallelism: 1 + random.IntN(shapes.MaxParallelism), Unchained: random.IntN(4) == 0}
	settings := map[string]string{
		"execution.runtime-mode": "batch", "restart-strategy.type": "fixed-delay",
		"restart-strategy.fixed-delay.attempts": "10000", "restart-strategy.fixed-delay.delay": "10 ms",
	}
	if random.IntN(3) == 0 {
		settings["execution.batch.adaptive.auto-parallelism.max-parallelism"] = "6"
		settings["execution.batch.adaptive.auto-parallelism.avg-data-volume-per-task"] = "300 b"
	}
	env := stream.NewEnv("batch shape", settings)
	s.job.Build(env, s.variant)
	sg, err := env.StreamGraph()
	if err != nil {
		t.Fatal(err)
	}

	plan := Plan{TaskManagers: 1 + random.IntN(3), Slots: 1 + random.IntN(2), Jobs: 1}
	if random.IntN(3) == 0 { // mixed exchanges need the slots of their widest region
		plan.TaskManagers, plan.Slots = shapes.MaxSlots/3+1, 3
		for _, n := range sg.Nodes {
			for i := range n.Inputs {
				n.Inputs[i].Exchange = []graph.ExchangeMode{graph.Blocking, graph.Pipelined}[random.IntN(2)]
			}
		}
	}
	compiled, err := graph.Translate(sg)
	if err != nil || !compiled.Job.Config.Staged() {
		t.Fatalf("the job is not staged: %v", err)
	}
	compiled.Job.ID = s.id

	s.job.Patience = 15 * time.Second
	plan.Program = &Program{Disk: NewDisk(seed, DiskPlan{Slowest: 1}), Script: func(ctx context.Context, c *Client) error {
		if err := c.Submit(ctx, compiled); err != nil {
			return err
		}
		if err := s.ended(ctx, c, core.JobFinished); err != nil {
			return errors.Join(err, s.describe(ctx, c))
		}
		return nil
	}}
	if seed%2 == 0 {
		s.job.Patience = 20 * time.Minute
		plan.Lose, plan.Repeat, plan.Kill, plan.Failover = random.IntN(3), 10, random.IntN(3), random.IntN(4)
		plan.Program.Cut, plan.Program.Hold, plan.Program.Longest, plan.Program.Linger = 5, 20, 20*time.Millisecond, 30
	}
	if *oneSeed != 0 {
		plan.Log = t.Output()
	}
	report, err := Run(seed, plan)
	if err == nil {
		err = s.job.Check(s.variant)
	}
	if err != nil {
		t.Errorf("seed %d: %v\n%s%+v %v\n%s", seed, err, s.job, s.variant, settings, replay(t, seed))
	}
	return report
}
