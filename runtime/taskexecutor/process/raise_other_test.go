//go:build !linux

package process

import (
	"os"
	"syscall"
)

// raise sends a signal to the whole process, because only Linux has tgkill.
func raise(signal syscall.Signal) { _ = syscall.Kill(os.Getpid(), signal) }
