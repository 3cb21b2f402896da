package metrics

import (
	"fmt"
	"os"
	"syscall"
)

// residentBytes is the memory of the process that is in RAM, 0 if unknown.
func residentBytes() int64 {
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(statm), &size, &resident); err != nil {
		return 0
	}
	return resident * int64(os.Getpagesize())
}

// openFiles is how many descriptors the process has open, and may have.
func openFiles() (open int, limit uint64, ok bool) {
	d, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0, 0, false
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return 0, 0, false
	}
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0, 0, false
	}
	return len(names) - 1, l.Cur, true // without the one that reads the folder
}

// machineBytes is the RAM of the machine, -1 if unknown.
func machineBytes() float64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return -1
	}
	return float64(info.Totalram) * float64(info.Unit)
}
