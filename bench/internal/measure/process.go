// Package measure has what the benchmarks share: the CPU time and memory of processes on Linux, latency histograms, and
// the records whose latency the pipeline benchmarks measure. A process that cannot be read counts as zero.
package measure

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// ticksPerSecond is Linux's USER_HZ, which is 100 on every architecture that Go supports.
const ticksPerSecond = 100

// Process is the state of a process.
type Process struct {
	PID, Parent int
	CPU         float64 // seconds
	Reaped      float64 // CPU seconds of the children that it has waited for
}

func number(text string) float64 {
	v, _ := strconv.ParseFloat(text, 64)
	return v
}

// Of reads a process.
func Of(pid int) Process {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	f := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
	if len(f) < 15 {
		return Process{}
	}
	seconds := func(i int) float64 { return (number(f[i]) + number(f[i+1])) / ticksPerSecond }
	return Process{PID: pid, Parent: int(number(f[1])), CPU: seconds(11), Reaped: seconds(13)}
}

// MiB returns a size from the status of a process, such as VmRSS, or VmHWM for its peak.
func MiB(pid int, field string) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return MiBIn(status, field)
}

// MiBIn is MiB for a text that contains the status.
func MiBIn(status []byte, field string) float64 {
	_, rest, _ := strings.Cut(string(status), field+":")
	kib, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	return number(kib) / 1024
}

// Ended returns the CPU seconds and the peak RSS of a child that has ended. The peak is at least its parent's RSS at
// the time of the fork.
func Ended(p *os.ProcessState) (cpu, peakMiB float64) {
	if usage, ok := p.SysUsage().(*syscall.Rusage); ok {
		peakMiB = float64(usage.Maxrss) / 1024
	}
	return (p.UserTime() + p.SystemTime()).Seconds(), peakMiB
}

func all() map[int]Process {
	found := map[int]Process{}
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders {
		if p := Of(int(number(filepath.Base(folder)))); p.PID != 0 {
			found[p.PID] = p
		}
	}
	return found
}

// Below returns the given processes and all their descendants.
func Below(roots ...int) (members []Process) {
	processes := all()
	for _, p := range processes {
		ancestor := p
		for ancestor.PID != 0 && !slices.Contains(roots, ancestor.PID) {
			ancestor = processes[ancestor.Parent]
		}
		if ancestor.PID != 0 {
			members = append(members, p)
		}
	}
	return members
}

// Tree measures processes with their descendants.
type Tree struct {
	roots   []int
	peaks   map[int]float64 // belongs to the sampling goroutine until End
	stop    chan struct{}
	sampler sync.WaitGroup
}

// Watch samples the processes until End is called, because the peak of a process cannot be read after its end.
func Watch(roots ...int) *Tree {
	t := &Tree{roots: roots, peaks: map[int]float64{}, stop: make(chan struct{})}
	t.sampler.Go(func() {
		for {
			for _, p := range Below(roots...) {
				t.peaks[p.PID] = max(t.peaks[p.PID], MiB(p.PID, "VmHWM"))
			}
			select {
			case <-t.stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	return t
}

// CPU returns the seconds that the processes have used so far, including children that have ended.
func (t *Tree) CPU() (seconds float64) {
	for _, p := range Below(t.roots...) {
		seconds += p.CPU + p.Reaped
	}
	return seconds
}

// End returns the sum of the processes' peak RSS.
func (t *Tree) End() (peakMiB float64) {
	close(t.stop)
	t.sampler.Wait()
	for _, peak := range t.peaks {
		peakMiB += peak
	}
	return peakMiB
}

// Load is the machine's CPU seconds so far. They are counted in two ways, each of which misses something. The sum of the
// processes lacks those that nobody waited for. The kernel's clock ticks miss much of what wakes on a timer and sleeps
// again before the next tick.
type Load struct {
	processes, ticks float64
	Stolen           float64 // by the hypervisor
}

// Machine returns the load so far.
func Machine() (l Load) {
	for _, p := range all() {
		l.processes += p.CPU + p.Reaped
	}
	b, _ := os.ReadFile("/proc/stat")
	if f := strings.Fields(string(b)); len(f) > 8 {
		for _, busy := range []int{1, 2, 3, 6, 7} {
			l.ticks += number(f[busy]) / ticksPerSecond
		}
		l.Stolen = number(f[8]) / ticksPerSecond
	}
	return l
}

// Since returns the CPU seconds between two readings, by the larger of the two counts.
func (l Load) Since(before Load) float64 {
	return max(l.processes-before.processes, l.ticks-before.ticks)
}

// Others returns the CPU seconds since a reading that were stolen, or used by others than those that used own.
func Others(before Load, own float64) float64 {
	now := Machine()
	return now.Since(before) + now.Stolen - before.Stolen - own
}

// Profile calls run, and writes a CPU profile of that time to path.
func Profile(path string, run func() error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := pprof.StartCPUProfile(f); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return run()
}
