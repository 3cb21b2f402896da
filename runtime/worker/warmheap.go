package worker

import (
	"os"
	"runtime"
)

// warmHeap takes the page faults of a restore while the previous worker still runs the job. On a virtual machine they
// can be half of the time that heap state takes to restore. The runtime slowly returns unused pages to the system.
func warmHeap(size int64) {
	if size <= 0 {
		return
	}
	pages := make([]byte, size)
	preferHugePages(pages)
	for i := 0; i < len(pages); i += os.Getpagesize() {
		pages[i] = 1
	}
	runtime.KeepAlive(pages)
	runtime.GC() // frees them for the next allocations
}
