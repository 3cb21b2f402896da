package main

import (
	"fmt"
	"syscall"
)

// ownFileSystem puts a small file system below a folder, so that it can be full without harm. It needs root.
func ownFileSystem(dir string) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", diskSize))
}

func unmount(dir string) error { return syscall.Unmount(dir, syscall.MNT_DETACH) }
