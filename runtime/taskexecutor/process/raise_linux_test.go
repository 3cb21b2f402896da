package process

import (
	"os"
	"runtime"
	"syscall"
)

// raise sends a signal to the calling thread. A fatal signal to the whole process can interrupt another thread inside
// the Go runtime, whose handler may then hang instead of exiting.
func raise(signal syscall.Signal) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Tgkill(os.Getpid(), syscall.Gettid(), signal)
}
