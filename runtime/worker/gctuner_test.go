package worker

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"
)

func TestGCPercent(t *testing.T) {
	const room = 16 << 20
	for _, tc := range []struct {
		live, scan uint64
		want       int
	}{
		{0, 0, 800}, {1 << 20, 1 << 20, 800}, {4 << 20, 0, 400}, {16 << 20, 0, 100}, {32 << 20, 32 << 20, 50}, {1 << 30, 1 << 30, 30},
		{1 << 30, 1 << 20, 10}, {64 << 20, 0, 25}, {1 << 30, 2 << 30, 30}, {1 << 30, 1 << 27, 18},
	} {
		if got := gcPercent(room, tc.live, tc.scan); got != tc.want {
			t.Errorf("%d bytes alive, %d to scan: %d %%, want %d", tc.live, tc.scan, got, tc.want)
		}
	}
}

func TestCostlyCollectionsBecomeRarer(t *testing.T) {
	for _, tc := range []struct {
		percent  int
		gc, user float64
		want     int
	}{{30, 0, 0, 0}, {30, 0.1, 10, 6}, {30, 1, 10, 60}, {30, 5, 10, 100}, {100, 0.25, 10, 50}} {
		if got := affordablePercent(tc.percent, tc.gc, tc.user); got != tc.want {
			t.Errorf("%+v: got %d", tc, got)
		}
	}
}

func TestHeadroomFollowsTheRateOfAllocation(t *testing.T) {
	const fast, slow = 50 * time.Millisecond, 5 * time.Second
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	heap := heapState{live: 16 << 20}
	tuner := &GCTuner{room: DefaultGCRoom, most: maxBusyRoom, cpu: new(scriptedCPU)}
	for _, step := range []struct {
		name                   string
		after                  time.Duration
		allocated, limit, want uint64 // in MiB
	}{
		{"a short burst", time.Millisecond, 4, 8192, 32},
		{"a backlog begins", fast, 32, 8192, 64},
		{"it lasts", fast, 64, 8192, 96},
		{"less memory", fast, 96, 1024, 64},
		{"a small worker", fast, 64, 512, 32},
		{"a moderate rate", time.Second, 48, 8192, 48},
		{"a trickle", slow, 48, 8192, 32},
	} {
		debug.SetMemoryLimit(int64(step.limit << 20))
		heap.at, heap.allocated = heap.at.Add(step.after), heap.allocated+step.allocated<<20
		if got := uint64(tuner.next(heap)) * heap.live / 100 >> 20; got != step.want {
			t.Errorf("%s: %d MiB of headroom, want %d", step.name, got, step.want)
		}
	}
	heap.roots, heap.allocated = heap.live, heap.allocated+maxBusyRoom
	if got := uint64(tuner.next(heap)) * (heap.live + heap.roots) / 100; got != maxBusyRoom {
		t.Errorf("with large stacks: %d bytes of headroom", got)
	}
}

// scriptedCPU fakes the CPU times. With real ones, GC would always look expensive in a test that does little else.
type scriptedCPU struct {
	costly   atomic.Bool
	gc, user float64
}

func (c *scriptedCPU) seconds() (gc, user float64) {
	c.user++
	if c.costly.Load() {
		c.gc++
	}
	return c.gc, c.user
}

func TestGCTunerFollowsTheHeapAndTheCostOfCollecting(t *testing.T) {
	before := debug.SetGCPercent(77)
	defer debug.SetGCPercent(before)
	var cpu scriptedCPU
	tuner := startGCTuner(8<<20, &cpu, false)
	keep := make([]byte, 64<<20)
	percent := func() int {
		tuner.mu.Lock()
		defer tuner.mu.Unlock()
		return tuner.percent
	}
	collectUntil := func(what string, low, high int) {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for deadline := time.Now().Add(time.Minute); percent() < low || percent() > high; <-tick.C {
			if time.Now().After(deadline) {
				t.Fatalf("%s: %d %% with 64 MiB alive and room for 8, want %d to %d", what, percent(), low, high)
			}
			runtime.GC()
		}
	}
	collectUntil("cheap collections", minGCPercent, 40)
	cpu.costly.Store(true)
	collectUntil("costly collections", 100, 100)
	cpu.costly.Store(false)
	collectUntil("cheap collections again", minGCPercent, 40)
	runtime.KeepAlive(keep)
	tuner.Stop()
	tuner.Stop()
	if got := debug.SetGCPercent(77); got != 77 {
		t.Errorf("%d %% after Stop, want 77", got)
	}
}

func TestCPUSecondsCountCollections(t *testing.T) {
	before, _ := runtimeCPU{}.seconds()
	runtime.GC()
	if gc, user := (runtimeCPU{}).seconds(); gc <= before || user <= 0 {
		t.Errorf("collections took %g s before and %g s after one more, and the program %g s", before, gc, user)
	}
}
