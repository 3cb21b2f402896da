package worker

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/heapguard"
	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/proc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
)

// resizableDisk is a StateDisk whose memory can change up to StateDiskConfig.MaxMemory.
type resizableDisk interface{ Resize(memory int64) }

// Resize tells the Host how many slots its job holds here now.
func (h *Host) Resize(slots int) {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	h.disk.slots.Store(int64(slots))
	h.buffers.Resize(heapLimit())
	if d, ok := h.disk.open.(resizableDisk); ok {
		d.Resize(h.set.managedPerSlot * int64(slots))
	}
}

func (h *Host) slots() int {
	if n := h.disk.slots.Load(); n > 0 {
		return int(n)
	}
	return h.cfg.Slots
}

// heapLimit returns the memory that the Go runtime may use: its limit, or else that of the machine.
func heapLimit() int64 {
	limit := debug.SetMemoryLimit(-1)
	if machine, _ := proc.MachineMemory(); machine > 0 {
		return min(limit, machine)
	}
	return limit
}

// withBuffers adds the metrics of a budget to those of the process.
func withBuffers(process metrics.Provider, buffers *memory.Budget) metrics.Provider {
	return func() []*pb.MetricGroup {
		groups := process()
		groups[0].Metrics = append(groups[0].Metrics,
			metrics.Gauge("Status.Process.Memory.Buffers.Used", float64(buffers.Used())),
			metrics.Gauge("Status.Process.Memory.Buffers.Max", float64(buffers.Limit())))
		return groups
	}
}

// guard returns the guard of a worker process, or nil if its TaskManager has given it no memory limit. The program may
// have set another limit for the Go runtime, but that is not where the process is killed.
func (h *Host) guard(announce func(holder string)) *heapguard.Guard {
	limit, err := strconv.ParseInt(os.Getenv("GOMEMLIMIT"), 10, 64)
	if err != nil {
		return nil
	}
	return heapguard.New(limit, func() (tasks []heapguard.Task) {
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, t := range h.tasks {
			if t, ok := t.(*runningTask); ok {
				tasks = append(tasks, t.Guarded())
			}
		}
		return tasks
	}, announce)
}

// batchMemory returns the memory budget of operators that spill. As in Flink, it is the managed memory of the job's
// slots.
func (h *Host) batchMemory() int64 {
	if h.set.managedSet {
		return h.set.managedPerSlot * int64(max(h.slots(), 1))
	}
	return spill.DefaultBudget(h.slots())
}

// spillDirs returns io.tmp.dirs. In a worker process it omits relative and unusable paths, since the process has its
// own working directory and may be sandboxed. If none remains, the worker spills to its TMPDIR, inside the
// TaskManager's working directory.
func (h *Host) spillDirs() []string {
	if os.Getenv(LocalDirEnv) == "" {
		return h.set.tmpDirs
	}
	return slices.DeleteFunc(slices.Clone(h.set.tmpDirs), func(dir string) bool {
		return !filepath.IsAbs(dir) || !spill.CanCreate(dir)
	})
}

// currentPipelines gives a new task the current number of slots, by which sinks divide the worker's memory.
func (h *Host) currentPipelines() *operator.Pipelines {
	if h.slots() == h.pipelines.Slots {
		return h.pipelines
	}
	p := *h.pipelines
	p.Slots = h.slots()
	return &p
}

// setLimits updates the runtime limits that GOMEMLIMIT and GOMAXPROCS set at the start of the process.
func setLimits(l *pb.WorkerLimits) {
	if memory := l.GetMemoryBytes(); memory > 0 {
		debug.SetMemoryLimit(memory)
		limitStack()
	}
	runtime.GOMAXPROCS(int(l.GetProcessors()))
}
