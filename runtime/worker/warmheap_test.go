package worker

import (
	"runtime"
	"testing"
)

func TestWarmHeapKeepsNothingAlive(t *testing.T) {
	const size = 64 << 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	warmHeap(size)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated < size {
		t.Errorf("%d bytes were allocated, want %d", allocated, size)
	}
	if after.HeapAlloc >= before.HeapAlloc+size {
		t.Errorf("the heap grew from %d to %d bytes", before.HeapAlloc, after.HeapAlloc)
	}
}
