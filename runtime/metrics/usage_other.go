//go:build !linux

package metrics

// residentBytes is not known here.
func residentBytes() int64 { return 0 }

// openFiles is not known here.
func openFiles() (open int, limit uint64, ok bool) { return 0, 0, false }

// machineBytes is not known here.
func machineBytes() float64 { return -1 }
