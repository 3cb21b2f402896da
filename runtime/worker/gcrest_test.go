package worker

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"
)

func TestOnlyWorkEndsARest(t *testing.T) {
	before := heapState{at: time.Now(), allocated: 50 << 20, cycles: 7}
	for what, c := range map[string]struct {
		after             time.Duration
		allocated, cycles uint64
		want              bool
	}{
		"the rest's own cycle":         {time.Millisecond, 1 << 10, 0, false},
		"the runtime's periodic cycle": {2 * time.Minute, 100 << 10, 1, false},
		"a burst after a long time":    {110 * time.Second, 2 << 20, 1, true},
		"little work on many cores":    {time.Second, 300 << 10, 1, true},
	} {
		now := heapState{at: before.at.Add(c.after), allocated: before.allocated + c.allocated, cycles: 7 + c.cycles}
		if got := endsRest(before, now); got != c.want {
			t.Errorf("%s: got %t", what, got)
		}
	}
	before.live = 70 << 20
	if !endsRest(before, heapState{at: before.at.Add(2 * time.Minute), live: 6 << 20, allocated: 50 << 20, cycles: 8}) {
		t.Error("buffers that were given up during a rest are not returned")
	}
}

// retainedHeap returns the bytes of objects, dead or alive, and of free pages that the system has not got back.
func retainedHeap() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() + s[1].Value.Uint64())
}

var garbage []byte

func TestARestReturnsWhatABurstHasTaken(t *testing.T) {
	const burst = 96 << 20 // More than the headroom, so the last cycle has seen a large heap.
	runtime.GC()
	tuner := startGCTuner(0, new(scriptedCPU), false)
	defer tuner.Stop()
	state := func() (resting, timed bool) { // It also takes the timer's place, so that the test decides on the time.
		tuner.mu.Lock()
		defer tuner.mu.Unlock()
		return tuner.resting, tuner.quiet.Stop()
	}
	state()
	tuner.restIfQuiet()
	small := retainedHeap()
	var pool sync.Pool
	for range 2 {
		if resting, timed := state(); !resting || timed {
			t.Fatalf("a quiet process rests: %t, and has a timer: %t", resting, timed)
		}
		for resting, timed := true, false; resting; garbage = make([]byte, 64<<10) {
			if resting, timed = state(); resting == timed {
				t.Fatalf("a working process rests: %t, and has a timer: %t", resting, timed)
			}
		}
		buffer := new([burst]byte)
		runtime.GC() // A cycle that is still running would count as work during the rest.
		pool.Put(buffer)
		tuner.restIfQuiet()
		if resting, timed := state(); resting || !timed {
			t.Fatalf("right after a burst, the process rests: %t, and has a timer: %t", resting, timed)
		}
		tuner.restIfQuiet()
		if kept := retainedHeap() - small; kept > burst/8 {
			t.Errorf("%d bytes of the burst are kept", kept)
		}
	}
}

func TestASuspendedCollectorStillBoundsTheGarbage(t *testing.T) {
	tuner := startGCTuner(0, new(scriptedCPU), false)
	defer tuner.Stop()
	isOff := func() bool {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64()) < 0
	}
	if tuner.suspend(); isOff() {
		t.Fatal("the collector of a process that does not rest is off")
	}
	garbage = nil
	tuner.quiet.Stop()
	tuner.restIfQuiet()
	if tuner.suspend(); !isOff() {
		t.Fatal("the collector of a resting process is on")
	}
	if tuner.resume(); isOff() {
		t.Fatal("the collector stays off when the worker stirs")
	}
	tuner.suspend()
	garbage = make([]byte, restRoom)
	for isOff() { // The cycle's cleanup ends the rest.
		tuner.suspend()
		runtime.Gosched()
	}
}

func TestALittleWorkBetweenRestsCostsOneCycle(t *testing.T) {
	garbage = nil
	runtime.GC()
	tuner := startGCTuner(0, new(scriptedCPU), false)
	defer tuner.Stop()
	cycles := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	tuner.quiet.Stop()
	began := time.Now()
	tuner.restIfQuiet()
	for seen := false; !seen; runtime.Gosched() { // A late cleanup of that cycle would take the work for its cause.
		tuner.mu.Lock()
		seen = tuner.cycle.at.After(began)
		tuner.mu.Unlock()
	}
	tuner.suspend()
	before := cycles()
	tuner.resume()
	for range 48 {
		garbage = make([]byte, 64<<10)
	}
	for i, want := range []uint64{0, 1, 1} {
		tuner.suspend()
		got := cycles() - before
		if got != want {
			t.Fatalf("%d cycles at heartbeat %d, want %d", got, i, want)
		}
	}
}

func TestARestHasNoBusyHeadroom(t *testing.T) {
	for live, want := range map[uint64]uint64{8 << 20: restRoom, 40 << 20: DefaultGCRoom} {
		if got := uint64(restPercent(DefaultGCRoom, heapState{live: live})) * live / 100; got != want {
			t.Errorf("%d bytes alive have %d of headroom, want %d", live, got, want)
		}
	}
}
