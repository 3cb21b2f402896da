package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/scheduler"
)

var eager = scheduler.Adaptivity{Enabled: true, Cooldown: 15*time.Millisecond + 47}

// TestAdaptiveJobs runs the jobs of TestExactlyOnce under the same faults in a cluster whose slots come and go. They
// start with too few, shrink, grow and leave draining TaskManagers, and each record is committed once.
func TestAdaptiveJobs(t *testing.T) {
	onOneProcessor(t)
	var sum Report
	all := seedRange(4, 60)
	for _, seed := range all {
		r := judge(t, seed, *oneSeed != 0, replay(t, seed), func(t *testing.T) *exact {
			x, rng := newExact(seed, t.TempDir), rand.New(rand.NewPCG(seed, 12))
			for i := range x.ledger.partitions {
				x.ledger.partitions[i] *= 3
			}
			if x.ledger.publisher != nil {
				x.ledger.publisher = newPublisher(seed, x.ledger.partitions[:x.ledger.second])
			}
			x.plan.TaskManagers, x.plan.Slots = 2+rng.IntN(3), 1+rng.IntN(2)
			x.plan.Kill, x.plan.Failover, x.plan.Drains = rng.IntN(4), rng.IntN(3), rng.IntN(4)
			x.plan.Adaptivity, x.plan.Absence = eager, 20*time.Second
			x.plan.Adaptivity.Reactive = rng.IntN(4) == 0
			return x
		})
		sum.Moved, sum.Recovered = sum.Moved+r.Moved, sum.Recovered+r.Recovered
		if t.Failed() {
			return
		}
	}
	t.Logf("%d seeds: %d planned moves, %d recoveries", len(all), sum.Moved, sum.Recovered)
	if len(all) >= 60 && (sum.Moved == 0 || sum.Recovered == 0) {
		t.Error("a kind of move never occurred")
	}
}

// Any process crashes at any step of a job that starts with too few slots, without state and from a savepoint.
func TestCrashAtEveryAdaptiveStep(t *testing.T) {
	onOneProcessor(t)
	for i, step := range []Step{Prepare, Pointer, End, HandOver, Deploy} {
		for j, who := range []string{"JobManager", "TaskManager", "all"} {
			if !prereq.Long() && j != i%3 { // The processes take turns.
				continue
			}
			t.Run(fmt.Sprintf("%s/%s", step, who), func(t *testing.T) {
				times, _ := crashes(t, who, step, 3, func(*testing.T) *exact {
					x := newScenario(exactPhase{parallelism: 4, ending: "stop", after: 150 * time.Millisecond},
						exactPhase{parallelism: 3})
					x.ledger.partitions = []int{100, 100}
					x.plan.Adaptivity = eager
					return x
				})
				if times == 0 && !t.Failed() {
					t.Errorf("no process came to %q", step)
				}
			})
		}
	}
}
