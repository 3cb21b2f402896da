package batch

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/proc"
)

// heapWatch watches the accumulators that keep the values of a frame, which cannot spill. It fails the job before the
// kernel kills the worker, which would say nothing of the cause and be tried again.
type heapWatch struct{ checked int64 }

const (
	valueBytes  = 48 // besides its text
	checkedStep = 1 << 20
)

// check takes a frame of so many rows like those of a batch. It is too large if it may take a good part of the memory,
// and little else is left.
func (w *heapWatch) check(rows int, like *vector.Batch) error {
	bytes := int64(rows) * int64(valueBytes+textBytes(like)/max(like.Len, 1))
	if w.checked = min(w.checked, bytes); bytes < w.checked+checkedStep {
		return nil
	}
	w.checked = bytes
	limit := debug.SetMemoryLimit(-1)
	if machine, _ := proc.MachineMemory(); machine > 0 {
		limit = min(limit, machine/2) // without a limit, garbage takes as much again
	}
	if bytes < limit/8 || liveHeap() < limit/4*3 {
		return nil
	}
	return stream.Permanent(fmt.Errorf("DISTINCT, PERCENTILE and collecting aggregates keep the values of a frame, which "+
		"has more than %d rows, and must fit into the memory of %d MiB: add keys to PARTITION BY, or raise "+
		"taskmanager.memory.process.size (embedded: GOMEMLIMIT)", rows, limit>>20))
}

func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
