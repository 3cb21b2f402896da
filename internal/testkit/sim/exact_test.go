package sim

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/simtest"
)

// TestExactlyOnce runs jobs of real tasks in simulated clusters in which messages are lost, repeated and reordered,
// connections break, functions fail and TaskManagers are killed, and looks at what sinks committed: each record once,
// each state of a key once (docs/design/failure-model.md).
func TestExactlyOnce(t *testing.T) {
	onOneProcessor(t)
	all := seedRange(12, 300)
	begin := time.Now()
	var sum Report
	for _, seed := range all {
		r := exactSeed(t, seed)
		sum.Steps += r.Steps
		sum.Lost += r.Lost
		sum.Killed += r.Killed
		sum.Failovers += r.Failovers
		sum.Rescaled += r.Rescaled
		sum.Simulated += r.Simulated
		if t.Failed() {
			return
		}
	}
	t.Logf("%d seeds, %.0f per second: %d steps, %d messages lost, %d TaskManagers killed, %d JobManagers replaced, %d jobs rescaled, %s simulated",
		len(all), float64(len(all))/time.Since(begin).Seconds(), sum.Steps, sum.Lost, sum.Killed, sum.Failovers, sum.Rescaled, sum.Simulated.Round(time.Second))
}

func exactSeed(t *testing.T, seed uint64) Report {
	t.Helper()
	return judge(t, seed, *oneSeed != 0, replay(t, seed), func(t *testing.T) *exact {
		return newExact(seed, t.TempDir)
	})
}

// judge runs a scenario in a bubble, and looks at what it has committed and left. about is for the message of a failure.
func judge(t *testing.T, seed uint64, log bool, about string, scenario func(t *testing.T) *exact) (r Report) {
	t.Helper()
	onDisk := false
	simtest.Run(t, seed, func(t *testing.T) {
		x := scenario(t)
		onDisk = x.pebble
		plan := x.plan
		if log {
			plan.Log = t.Output()
		}
		var err error
		if r, err = Run(seed, plan); err == nil {
			err = errors.Join(x.ledger.check(x.shape == "broadcast", x.windows), x.disk.CheckLeft(t.Context(), x.kept, x.may, r.Failovers > 0))
		}
		if err != nil {
			t.Errorf("seed %d: %v\nplan: %s\n%s", seed, err, x, about)
		}
	})
	if onDisk { // Pebble pools channels, which no other bubble may use. Two collections empty a sync.Pool.
		runtime.GC()
		runtime.GC()
	}
	return r
}
