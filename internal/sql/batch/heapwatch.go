package streaming

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"

	"github.com/flink-go/flink-go/internal/sys/proc"
)

// partitionMemory watches the partition of OVER that a batch job holds, which cannot spill. It fails the job before the
// kernel kills the worker, which would say nothing of the cause and be tried again.
type partitionMemory struct{ bytes, checked int64 }

const (
	entryBytes  = 48 // besides its text, with the spare capacity of a slice
	checkedStep = 1 << 20
)

// add counts a row. A partition is too large if it takes a good part of the memory, and little else is left.
func (m *partitionMemory) add(e entry) error {
	if m.bytes += entryBytes + int64(len(e.Packed)); m.bytes < m.checked+checkedStep {
		return nil
	}
	m.checked = m.bytes
	limit := debug.SetMemoryLimit(-1)
	if machine, _ := proc.MachineMemory(); machine > 0 {
		limit = min(limit, machine/2) // without a limit, garbage takes as much again
	}
	if m.bytes < limit/8 || max(m.bytes, liveHeap()) < limit/4*3 {
		return nil
	}
	return fmt.Errorf("a partition of OVER has more than %d MiB of rows, and must fit into the memory of %d MiB: "+
		"add keys to PARTITION BY, select fewer columns, or raise taskmanager.memory.process.size (embedded: GOMEMLIMIT)",
		m.bytes>>20, limit>>20)
}

func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
