package web

import (
	"fmt"
	"os"
	"syscall"

	"github.com/flink-go/flink-go/internal/sys/memory"
)

// checkRoom refuses a program that cannot fit on the disk of the store. A materialized table tries again and again, and
// each failed copy would briefly take the space that is left for the registry.
func checkRoom(blobs Blobs, size int64) error {
	store, onDisk := blobs.(interface{ Dir() string })
	if !onDisk {
		return nil
	}
	free, known := freeSpace(store.Dir())
	if !known || free >= size {
		return nil
	}
	return fmt.Errorf("store the job's program of %s in %s, which has %s free: %w",
		memory.Format(size), store.Dir(), memory.Format(free), syscall.ENOSPC)
}

// freeSpace returns how much this process can write to a folder. Some network file systems do not tell.
func freeSpace(dir string) (free int64, known bool) {
	var disk syscall.Statfs_t
	known = syscall.Statfs(dir, &disk) == nil && disk.Blocks > 0
	blocks := disk.Bavail
	if os.Geteuid() == 0 { // Only root may use the reserve.
		blocks = disk.Bfree
	}
	return int64(blocks * uint64(disk.Bsize)), known
}
