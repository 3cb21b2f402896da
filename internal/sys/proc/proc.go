// Package proc tells what Linux knows about processes and the machine. Where there is no /proc, figures are zero.
package proc

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Memory is that of one process, in bytes.
type Memory struct {
	Resident int64
	Private  int64 // resident, and not backed by a file
	Mapped   int64 // writable mappings
}

// MemoryOf returns the memory of a process.
func MemoryOf(pid int) Memory {
	m, _ := read(pid, procfs.Proc.Statm)
	resident := int64(m.ResidentBytes())
	return Memory{Resident: resident, Private: resident - int64(m.SHRBytes()), Mapped: int64(m.DataBytes())}
}

// PeakResident returns the most memory that a running process has had resident, in bytes.
func PeakResident(pid int) int64 {
	status, _ := read(pid, procfs.Proc.NewStatus)
	return int64(status.VmHWM)
}

// Stat returns the state, parent, start and CPU times of a process, or false if it is gone.
func Stat(pid int) (procfs.ProcStat, bool) { return read(pid, procfs.Proc.Stat) }

// All returns the Stat of every process.
func All() (all []procfs.ProcStat) {
	processes, _ := procfs.AllProcs()
	for _, p := range processes {
		if stat, err := p.Stat(); err == nil {
			all = append(all, stat)
		}
	}
	return all
}

// HasVariable reports whether a process was started with NAME=value in its environment.
func HasVariable(pid int, variable string) bool {
	environment, _ := read(pid, procfs.Proc.Environ)
	return slices.Contains(environment, variable)
}

// OpenFiles returns how many file descriptors this process has open, or false if that is unknown.
func OpenFiles() (int, bool) { return read(os.Getpid(), procfs.Proc.FileDescriptorsLen) }

func read[T any](pid int, file func(procfs.Proc) (T, error)) (zero T, ok bool) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return zero, false
	}
	v, err := file(p)
	if err != nil {
		return zero, false
	}
	return v, true
}

// MachineMemory returns the size of the machine's memory and what is available of it, in bytes.
func MachineMemory() (total, available int64) {
	return counter("meminfo", "MemTotal:") << 10, counter("meminfo", "MemAvailable:") << 10
}

// OOMKills counts the processes that the kernel has killed for lack of memory since it started.
func OOMKills() int64 { return counter("vmstat", "oom_kill") }

// counter returns the number after a word of a file in /proc.
func counter(file, word string) int64 {
	text, _ := os.ReadFile("/proc/" + file)
	words := strings.Fields(string(text))
	i := slices.Index(words, word)
	if i < 0 || i+1 == len(words) {
		return 0
	}
	n, _ := strconv.ParseInt(words[i+1], 10, 64)
	return n
}

// Listener names the process that listens on a TCP port, as "jobmanager (pid 4711)", or returns "" if this user cannot
// see one. It looks at all processes.
func Listener(port int) string {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return ""
	}
	const listening = 0x0A
	v4, _ := fs.NetTCP()  //nolint:staticcheck // only for an error message: not worth a netlink client
	v6, _ := fs.NetTCP6() //nolint:staticcheck // likewise
	var sockets []string
	for _, s := range slices.Concat(v4, v6) {
		if s.St == listening && s.LocalPort == uint64(port) {
			sockets = append(sockets, fmt.Sprintf("socket:[%d]", s.Inode))
		}
	}
	processes, _ := fs.AllProcs()
	for _, p := range processes {
		open, _ := p.FileDescriptorTargets()
		if slices.ContainsFunc(sockets, func(s string) bool { return slices.Contains(open, s) }) {
			name, _ := p.Comm()
			return fmt.Sprintf("%s (pid %d)", name, p.PID)
		}
	}
	return ""
}
