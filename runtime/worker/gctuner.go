package worker

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// DefaultGCRoom is the default number of bytes by which the heap may grow between GC cycles. It trades a worker's
// memory against CPU. A fixed GOGC would collect a small heap too often and let a large one double.
const DefaultGCRoom = 32 << 20

// Bounds of the GC percentage that the tuner sets.
const (
	minGCPercent = 10
	maxGCPercent = 800
	// scanPercent is the minimum heap growth, in percent of the work of a GC cycle. State without pointers is almost
	// free to collect, however large, so it needs no extra headroom.
	scanPercent = 30
	// reachedPerScanned estimates the bytes of GC work per scanned byte. It includes marking strings, which are not
	// scanned.
	reachedPerScanned = 5
)

// GCTuner adjusts the GC percentage after each cycle, so that the heap grows by about the same number of bytes until
// the next one, whatever its size. GOMEMLIMIT remains the upper limit.
type GCTuner struct {
	room   uint64
	before int
	cpu    cpuClock

	mu             sync.Mutex
	stopped        bool
	percent        int
	sample         [2]metrics.Sample
	gcCPU, userCPU float64 // cumulative CPU seconds at the last GC cycle

	trimming           *time.Timer
	allocated, trimmed uint64 // cumulative bytes at the last call of trim, and when it last returned memory
}

// gcSentinel is allocated as garbage, so that its cleanup runs after the next GC cycle. Its pointer field keeps the
// allocator from batching it with other tiny objects.
type gcSentinel struct{ _ *gcSentinel }

// StartGCTuner starts tuning for a headroom of room bytes, or DefaultGCRoom if room <= 0. Stop restores the old
// setting.
func StartGCTuner(room int64) *GCTuner { return startGCTuner(room, runtimeCPU{}) }

// cpuClock returns the CPU time that the process has spent so far on GC and on user code.
type cpuClock interface{ seconds() (gc, user float64) }

type runtimeCPU struct{}

func (runtimeCPU) seconds() (gc, user float64) {
	sample := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/user:cpu-seconds"}}
	metrics.Read(sample)
	return sample[0].Value.Float64(), sample[1].Value.Float64()
}

func startGCTuner(room int64, cpu cpuClock) *GCTuner {
	if room <= 0 {
		room = DefaultGCRoom
	}
	t := &GCTuner{room: uint64(room), cpu: cpu}
	t.sample[0].Name = "/gc/heap/live:bytes"
	t.sample[1].Name = "/gc/scan/heap:bytes"
	t.percent = maxGCPercent
	t.before = debug.SetGCPercent(t.next())
	t.arm()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trimming = time.AfterFunc(trimInterval, t.trim)
	return t
}

// Stop ends the tuning and restores the previous GC percentage.
func (t *GCTuner) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped {
		t.stopped = true
		t.trimming.Stop()
		debug.SetGCPercent(t.before)
	}
}

const trimInterval = 5 * time.Second

// trim returns the garbage of a nearly idle worker to the system. It would otherwise fill its headroom too, which adds
// up where many small jobs run, such as materialized tables.
func (t *GCTuner) trim() {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	allocated := sample[0].Value.Uint64()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	if worthTrimming(t.room, sample[1].Value.Uint64(), allocated-t.allocated, allocated-t.trimmed) {
		debug.FreeOSMemory()
		t.trimmed = allocated
	}
	t.allocated = allocated
	t.trimming.Reset(trimInterval)
}

// worthTrimming reports whether a heap is cheap to collect, grows slowly, and has some garbage. It is given the bytes
// that were allocated in the last trimInterval, and since the heap was last trimmed.
func worthTrimming(room, live, lately, since uint64) bool {
	return live < room && lately < room/4 && since >= room/8
}

func (t *GCTuner) arm() { runtime.AddCleanup(new(gcSentinel), (*GCTuner).collected, t) }

// collected runs after each GC cycle, on the runtime's cleanup goroutine.
func (t *GCTuner) collected() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	// SetGCPercent briefly stops the world, so changes of up to 10% are skipped.
	if p := t.next(); p < t.percent*9/10 || p > t.percent*11/10 {
		t.percent = p
		debug.SetGCPercent(p)
	}
	t.arm()
}

func (t *GCTuner) next() int {
	metrics.Read(t.sample[:])
	gc, user := t.cpu.seconds()
	affordable := affordablePercent(t.percent, gc-t.gcCPU, user-t.userCPU)
	t.gcCPU, t.userCPU = gc, user
	return max(gcPercent(t.room, t.sample[0].Value.Uint64(), t.sample[1].Value.Uint64()), affordable)
}

// affordablePercent returns the GC percentage at which GC would take gcShare of the program's CPU time, given the CPU
// seconds of the last cycle at percent. Thus only a job with large state and much garbage uses extra memory, and never
// more than with Go's default.
func affordablePercent(percent int, gc, user float64) int {
	const gcShare, goDefault = 0.05, 100
	if user <= 0 {
		return 0
	}
	return int(min(float64(percent)*gc/user/gcShare+0.5, goDefault))
}

// gcPercent returns the GC percentage that lets a heap with the given live and scannable bytes grow by room, or by more
// if it is expensive to scan.
func gcPercent(room, live, scan uint64) int {
	if live == 0 {
		return maxGCPercent
	}
	grow := max(100*room, scanPercent*min(reachedPerScanned*scan, live))
	return int(min(max(grow/live, minGCPercent), maxGCPercent))
}
