package worker

import (
	"runtime"
	"runtime/debug"

	"github.com/flink-go/flink-go/graph/operator"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// resizableDisk is a StateDisk whose memory can change up to StateDiskConfig.MaxMemory.
type resizableDisk interface{ Resize(memory int64) }

// Resize tells the Host how many slots its job holds here now.
func (h *Host) Resize(slots int) {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	h.disk.slots.Store(int64(slots))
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

// currentPipelines gives a new task the current number of slots, by which sinks divide the worker's memory.
func (h *Host) currentPipelines() *operator.Pipelines {
	if h.slots() == h.pipelines.Slots {
		return h.pipelines
	}
	p := *h.pipelines
	p.Slots = h.slots()
	return &p
}

// setLimits applies to the Go runtime what GOMEMLIMIT and GOMAXPROCS said at the start of the process.
func setLimits(l *pb.WorkerLimits) {
	if memory := l.GetMemoryBytes(); memory > 0 {
		debug.SetMemoryLimit(memory)
		limitStack()
	}
	runtime.GOMAXPROCS(int(l.GetProcessors()))
}
