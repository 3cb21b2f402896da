package sqlheap

import (
	"os"
	"runtime"
	"syscall"
)

const (
	// hugeBytes is the part of the heap that gets huge pages. It costs no memory until it is used.
	hugeBytes = 64 << 20
	// ballastBytes is how much the heap may grow before its next collection.
	ballastBytes = 16 << 20
)

func init() {
	if len(os.Args) < 2 || os.Args[1] != "sql" || os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	// The runtime hands out the lowest free addresses first, so the ballast after them never becomes resident in vain.
	huge, ballast := make([]byte, hugeBytes), make([]byte, ballastBytes)
	// The advice stays with the addresses when they are used again.
	_ = syscall.Madvise(huge, syscall.MADV_HUGEPAGE) // a kernel may have no huge pages
	runtime.GC()
	runtime.KeepAlive(ballast)
}
