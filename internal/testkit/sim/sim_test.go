package sim

import (
	"cmp"
	"flag"
	"fmt"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }

var (
	seeds    = flag.Int("seeds", 0, "number of seeds per test; 0: its default")
	oneSeed  = flag.Uint64("seed", 0, "run this seed alone, with its log")
	firstOne = flag.Uint64("first", 1, "the first seed")
)

// TestSeeds runs clusters in which messages are lost, repeated and reordered, tasks fail and TaskManagers are killed.
// Every job must finish, and afterwards the views of all components agree.
func TestSeeds(t *testing.T) {
	all := seedRange(20, 300)
	var sum Report
	for _, seed := range all {
		r := runSeed(t, seed, DefaultPlan())
		sum.Steps += r.Steps
		sum.Lost += r.Lost
		sum.Repeated += r.Repeated
		sum.Killed += r.Killed
		sum.Failovers += r.Failovers
		sum.Simulated += r.Simulated
		if t.Failed() {
			return
		}
	}
	t.Logf("%d seeds, %d steps, %d messages lost, %d repeated, %d TaskManagers killed, %d JobManagers replaced, %s simulated", len(all), sum.Steps, sum.Lost, sum.Repeated, sum.Killed, sum.Failovers, sum.Simulated)
}

// seedRange returns the seeds that the flags ask for. sample and long are their default numbers, as in prereq.Size.
func seedRange(sample, long int) []uint64 {
	if *oneSeed != 0 {
		return []uint64{*oneSeed}
	}
	all := make([]uint64, cmp.Or(*seeds, prereq.Size(sample, long)))
	for i := range all {
		all[i] = *firstOne + uint64(i)
	}
	return all
}

func replay(t *testing.T, seed uint64) string {
	t.Helper()
	return simtest.Replay(t, "./internal/testkit/sim", fmt.Sprint("-seed ", seed))
}

func runSeed(t *testing.T, seed uint64, plan Plan) (r Report) {
	t.Helper()
	if *oneSeed != 0 {
		plan.Log = t.Output()
	}
	simtest.Run(t, seed, func(t *testing.T) {
		var err error
		if r, err = Run(seed, plan); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, replay(t, seed))
		}
	})
	return r
}

// More of everything: several jobs that compete for slots while a tenth of all messages meet a fault.
func TestHarshSeeds(t *testing.T) {
	plan := Plan{TaskManagers: 3, Slots: 2, Jobs: 3, Lose: 60, Repeat: 40, Kill: 3, TaskFailures: 6}
	for _, seed := range seedRange(12, 60) {
		runSeed(t, seed, plan)
	}
}

// Another JobManager leads again and again while all tasks run, the ones before die, are cut off or do not notice, and messages are
// repeated: no task is restarted.
func TestTakeOverRestartsNothing(t *testing.T) {
	plan := Plan{TaskManagers: 3, Slots: 2, Jobs: 1, Repeat: 15, Failover: 300, Steady: true}
	all, failovers := seedRange(100, 100), 0 // the first 20 have no change of leader
	for _, seed := range all {
		failovers += runSeed(t, seed, plan).Failovers
	}
	if n := len(all); failovers < n/10 {
		t.Errorf("only %d changes of leader in %d runs", failovers, n)
	}
}

// A run without faults, with more jobs than slots at a time.
func TestManyJobsTakeTurns(t *testing.T) {
	plan := Plan{TaskManagers: 2, Slots: 4, Jobs: 4}
	runSeed(t, 7, plan)
}

// A TaskManager that is asked to stop, as by SIGTERM, is gone within drainLimit, and its tasks move.
func TestTaskManagersDrainInTime(t *testing.T) {
	drained := 0
	for _, seed := range seedRange(6, 30) {
		drained += runSeed(t, seed, Plan{TaskManagers: 3, Slots: 2, Jobs: 1, Lose: 15, Kill: 20, Drain: true}).Killed
	}
	if drained == 0 {
		t.Error("no TaskManager was stopped")
	}
}

// A failure can be replayed only if a seed repeats its run. That takes the seeded runtime: goroutines race within a
// step, and the network delivers calls of the same name in the order of their arrival.
func TestSeedsRepeat(t *testing.T) {
	if !simtest.Seeded {
		t.Skip("make sim runs this test with the seeded runtime")
	}
	runs := []func(uint64) Report{
		func(seed uint64) Report { return runSeed(t, seed, DefaultPlan()) },
		func(seed uint64) Report { return exactSeed(t, seed) },
		func(seed uint64) Report { return movesSeed(t, seed, new(moveCounts)) },
	}
	for _, seed := range seedRange(8, 40) {
		for i, run := range runs {
			if first, second := run(seed), run(seed); first != second {
				t.Errorf("seed %d of simulation %d: %+v, then %+v", seed, i, first, second)
			}
		}
	}
}
