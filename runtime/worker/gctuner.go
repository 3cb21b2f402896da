package worker

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/sys/proc"
)

// DefaultGCRoom is the default number of bytes by which the heap may grow between GC cycles. It trades a worker's
// memory against CPU. A fixed GOGC would collect a small heap too often and let a large one double.
const DefaultGCRoom = 32 << 20

// A process that makes garbage fast gets up to maxBusyRoom as its headroom, or its memory divided by busyShare.
const maxBusyRoom, busyShare = 3 * DefaultGCRoom, 16

// startBytes is how much a worker allocates before it gets its headroom. What its tasks keep for life then fills the
// gaps that garbage has left, which cannot be returned to the system.
const startBytes = 16 << 20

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
// the next one, whatever its size. GOMEMLIMIT remains the upper limit. When the process becomes quiet, the tuner
// returns its garbage to the system.
type GCTuner struct {
	room   uint64
	most   uint64 // the headroom of a busy process; 0 if the caller has chosen room
	before int
	cpu    cpuClock
	worker bool // the process is a worker, so the tuner also decides on its huge pages

	mu             sync.Mutex
	stopped        bool
	percent        int
	gcCPU, userCPU float64   // cumulative CPU seconds at the last GC cycle
	cycle          heapState // at that cycle

	quiet   *time.Timer // is stopped while resting
	resting bool        // the garbage has been returned, and little was allocated since
	off     bool        // see suspend
	dirty   bool        // suspend has yet to collect what the tasks have left
	last    heapState   // when quiet was set; while resting, after the last cycle
	trimmed uint64      // cumulative bytes allocated when the last rest began
}

// gcSentinel is allocated as garbage, so that its cleanup runs after the next GC cycle. Its pointer field keeps the
// allocator from batching it with other tiny objects.
type gcSentinel struct{ _ *gcSentinel }

// StartGCTuner starts tuning for a headroom of room bytes. If room <= 0, that is DefaultGCRoom, and up to three times
// as much while the process allocates fast and has ample memory. Stop restores the old setting.
func StartGCTuner(room int64) *GCTuner { return startGCTuner(room, runtimeCPU{}, false) }

// cpuClock returns the CPU time that the process has spent so far on GC and on user code.
type cpuClock interface{ seconds() (gc, user float64) }

type runtimeCPU struct{}

func (runtimeCPU) seconds() (gc, user float64) {
	sample := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/user:cpu-seconds"}}
	metrics.Read(sample)
	return sample[0].Value.Float64(), sample[1].Value.Float64()
}

func startGCTuner(room int64, cpu cpuClock, worker bool) *GCTuner {
	t := &GCTuner{room: uint64(room), cpu: cpu, worker: worker, percent: maxGCPercent, last: readHeap()}
	if room <= 0 {
		machine, _ := proc.MachineMemory()
		t.room, t.most = DefaultGCRoom, uint64(min(maxBusyRoom, min(machine, proc.CgroupMemory())/busyShare))
	}
	t.cycle = t.last
	t.mu.Lock()
	defer t.mu.Unlock()
	t.before = debug.SetGCPercent(t.next(t.last))
	t.arm()
	t.quiet = time.AfterFunc(quietTime(t.last.live), t.restIfQuiet)
	return t
}

// Stop ends the tuning and restores the previous GC percentage.
func (t *GCTuner) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped {
		t.stopped = true
		t.quiet.Stop()
		debug.SetGCPercent(t.before)
	}
}

func (t *GCTuner) arm() { runtime.AddCleanup(new(gcSentinel), (*GCTuner).collected, t) }

// collected runs after each GC cycle, on the runtime's cleanup goroutine.
func (t *GCTuner) collected() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	defer t.arm()
	heap := readHeap()
	p := t.next(heap)
	if t.resting && !t.wake(heap) {
		return
	}
	t.turnOn()
	// SetGCPercent briefly stops the world, so changes of up to 10% are skipped.
	if p < t.percent*9/10 || p > t.percent*11/10 {
		t.percent = p
		debug.SetGCPercent(p)
	}
	if t.worker && heap.live >= largeHeap {
		reserveHugePages()
	}
}

func (t *GCTuner) next(heap heapState) int {
	gc, user := t.cpu.seconds()
	affordable := affordablePercent(t.percent, gc-t.gcCPU, user-t.userCPU)
	// A worker's memory limit changes with its slots.
	busy := min(busyRoom(t.cycle, heap), t.most, uint64(debug.SetMemoryLimit(-1)/busyShare))
	t.gcCPU, t.userCPU, t.cycle = gc, user, heap
	if t.worker && heap.allocated < startBytes {
		return minGCPercent
	}
	// The runtime applies the percentage to the roots too, which must not multiply the larger headroom.
	return max(gcPercent(t.room, heap.live, heap.scan), gcPercent(busy, heap.live+heap.roots, 0), affordable)
}

// busyRoom returns the headroom that would last for a second, at the rate of allocation between two GC cycles. Even a
// small heap takes milliseconds to collect, which is a tenth of the CPU time of a job that reads a backlog. The result
// at most doubles with each cycle, so that a short burst gets no more memory.
func busyRoom(before, now heapState) uint64 {
	const doubling = time.Second / 2
	return uint64(float64(now.allocated-before.allocated) / max(now.at.Sub(before.at), doubling).Seconds())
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
