package worker

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/flink-go/flink-go/internal/sys/hugeheap"
)

// This file lets a GCTuner rest. A quiet process would otherwise keep its garbage and fill its headroom, which adds up
// where many small jobs run. No timer runs during a rest: the GC cycle that new work causes ends it.

// restRoom is the headroom of a small heap at rest.
const restRoom = 2 << 20

// suspendedRoom is the garbage at which suspend collects. It is too little to end the rest.
const suspendedRoom = restRoom / 4

// heapState is the heap at one time.
type heapState struct {
	at         time.Time
	live, scan uint64 // bytes at the last GC cycle
	roots      uint64 // bytes of stacks and globals
	allocated  uint64 // bytes so far
	cycles     uint64 // so far, without those that the program has asked for
}

func readHeap() heapState {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/cycles/automatic:gc-cycles"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(s)
	return heapState{
		at: time.Now(), live: s[0].Value.Uint64(), scan: s[1].Value.Uint64(), allocated: s[2].Value.Uint64(),
		cycles: s[3].Value.Uint64(), roots: s[4].Value.Uint64() + s[5].Value.Uint64(),
	}
}

// quietTime is how long a process must allocate little before it rests. It grows with the cost of collecting, so that
// short pauses between bursts of work cost little.
func quietTime(live uint64) time.Duration { return time.Duration(5+live/(32<<20)) * time.Second }

// endsRest reports whether a GC cycle was caused by work, or has freed more to return. The runtime also collects after
// two minutes without a cycle, and may then find buffers that their owner has given up during the rest.
func endsRest(before, now heapState) bool {
	return now.allocated-before.allocated >= restRoom/2 ||
		now.cycles > before.cycles && (now.at.Sub(before.at) < time.Minute || now.live+restRoom < before.live)
}

// restIfQuiet returns the garbage to the system if the process has allocated little since the timer was set.
func (t *GCTuner) restIfQuiet() {
	t.mu.Lock()
	heap := readHeap()
	lately, since := heap.allocated-t.last.allocated, heap.allocated-t.trimmed
	rests := !t.stopped && lately < t.room/4
	if t.last, t.resting = heap, rests; rests {
		t.trimmed = heap.allocated
	} else if !t.stopped {
		t.quiet.Reset(quietTime(heap.live))
	}
	t.mu.Unlock()
	if !rests {
		return
	}
	if since >= t.room/4 {
		runtime.GC() // Pools keep their buffers for one cycle.
	}
	debug.FreeOSMemory()

	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = readHeap()
	if !t.resting || t.stopped {
		return
	}
	t.percent, t.off = restPercent(t.room, t.last), false
	debug.SetGCPercent(t.percent)
	if t.worker && t.last.live < t.room {
		hugeheap.Suspend(true)
	}
}

// restPercent returns the GC percentage during a rest. A large heap gives up only what it has got for being busy.
func restPercent(room uint64, heap heapState) int {
	if heap.live >= room {
		return gcPercent(room, heap.live, heap.scan)
	}
	return int(min(max(100*restRoom/max(heap.live, 1), minGCPercent), 100))
}

// wake ends the rest if the last GC cycle calls for that, and reports whether it has. t.mu is held.
func (t *GCTuner) wake(heap heapState) bool {
	t.last, t.resting = heap, !endsRest(t.last, heap)
	if !t.resting {
		t.quiet.Reset(quietTime(heap.live))
		if t.worker {
			hugeheap.Suspend(false)
		}
	}
	return !t.resting
}

// suspend turns automatic GC cycles off for a small heap at rest. That is the only way to avoid the runtime's cycle
// every two minutes, which would be most of an idle worker's CPU time. The caller has a memory limit, and repeats the
// call every few seconds, which collects the garbage once there is enough.
func (t *GCTuner) suspend() {
	t.mu.Lock()
	defer t.mu.Unlock()
	heap := readHeap()
	enough := heap.allocated-t.last.allocated >= suspendedRoom
	switch {
	case t.stopped || !t.resting || heap.live >= largeHeap:
	case !t.off:
		t.off = true
		debug.SetGCPercent(-1)
		if enough { // The work that has left this garbage is over, so it does not end the rest.
			t.dirty, t.last.allocated = true, heap.allocated
		}
	case enough || t.dirty:
		t.dirty = false
		debug.FreeOSMemory()
	}
}

// resume ends what suspend has begun. The headroom lets a little work, such as a checkpoint, pass without a GC cycle,
// which would cost more than that work.
func (t *GCTuner) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.off {
		t.percent = gcPercent(t.room/4, t.last.live, t.last.scan)
	}
	t.turnOn()
}

func (t *GCTuner) turnOn() {
	if t.off && !t.stopped {
		t.off = false
		debug.SetGCPercent(t.percent)
	}
}
